"""The ``axis type`` commands."""
