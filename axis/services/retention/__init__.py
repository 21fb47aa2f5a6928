"""Delete old package bodies by retention class and age.

Digests, ledger entries and receipts are kept forever.
"""
