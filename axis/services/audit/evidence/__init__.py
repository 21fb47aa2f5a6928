"""Create and verify evidence files, which are ASiC-E containers (EN 319 162-1).

An evidence file holds all evidence about one document, and a page that presents and verifies it in
a browser. It can be opened with any ZIP program and verified without the axis: the seal with XAdES
tools, the receipts with any tlog-proof verifier, and the timestamps with OpenSSL.
"""
