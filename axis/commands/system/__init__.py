"""The ``axis system`` commands."""
