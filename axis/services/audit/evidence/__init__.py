"""Create and verify evidence packages, which are ASiC-E containers (EN 319 162-1).

An evidence package holds all evidence about one document. It can be opened with any ZIP program and
verified without the axis: the signature with XAdES tools, the receipts with any tlog-proof
verifier, and the timestamps with OpenSSL.
"""
