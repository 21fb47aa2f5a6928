"""Describe the complete history of a document in plain language, based on the ledger."""
