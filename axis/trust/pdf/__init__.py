"""Check the signatures inside PDF files.

:mod:`.reading` extracts facts from an untrusted file with pyHanko and belongs in a resource-limited
process. :mod:`.validation` turns those facts into a report, using the trust material.
"""
