"""The ``axis alert`` commands."""
