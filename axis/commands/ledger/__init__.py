"""The ``axis ledger`` commands."""
