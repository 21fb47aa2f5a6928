"""Evidence packages: everything about one document in an ASiC-E container (EN 319 162-1).

It can be opened with any ZIP program and verified without the axis: the signature with XAdES tools,
the receipts with any tlog-proof verifier, the time stamps with OpenSSL.
"""
