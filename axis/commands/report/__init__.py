"""The ``axis report`` commands."""
