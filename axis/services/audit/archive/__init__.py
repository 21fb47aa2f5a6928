"""Create and verify audit files, which are ZIP files with the rows of a period and their proofs.

``docs/reference/audit-file.md`` defines the format. ``assets/`` repeats the checks for browsers.
"""
