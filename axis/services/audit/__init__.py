"""Export ledger entries for auditors as rows, each with its index in the log.

An export is a folder with part files in one format, each complete or absent, a manifest with counts
and digests, and a signed note over the manifest. ``axis ledger export`` exports the log itself.
"""
