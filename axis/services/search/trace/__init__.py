"""Trace a document: its complete history from the ledger, in plain language."""
