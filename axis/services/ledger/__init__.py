"""Sign, cosign, timestamp, verify and export the ledger, and create receipts from it."""
