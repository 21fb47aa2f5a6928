"""The enrollment API, a single endpoint for offices that have a one-time code."""
