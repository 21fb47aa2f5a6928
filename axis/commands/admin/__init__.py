"""The ``axis admin`` commands."""
