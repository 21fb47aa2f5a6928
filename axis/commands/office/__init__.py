"""The ``axis office`` commands."""
