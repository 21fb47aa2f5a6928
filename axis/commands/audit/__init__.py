"""The ``axis audit`` commands."""
