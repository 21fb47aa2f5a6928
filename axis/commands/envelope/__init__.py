"""The ``axis envelope`` commands."""
