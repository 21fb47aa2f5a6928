"""Add, check, activate and retire versions of message types, and record subscribers."""
