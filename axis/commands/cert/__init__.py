"""The ``axis cert`` commands."""
