"""The ``axis bench`` commands."""
