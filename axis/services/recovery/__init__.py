"""Return the axis to service after a restore, and keep the list of what is missing."""
