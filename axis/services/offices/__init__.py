"""Query and change offices, and sign the list of all offices."""
