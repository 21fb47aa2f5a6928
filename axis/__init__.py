"""Receive, validate, record, relay and track official documents.

The table in ``CONTRIBUTING.md`` lists the contents and allowed imports of each folder.
"""

from axis._moved import install_aliases

__version__ = "0.1.0"

install_aliases()
