"""The axis: receives, validates, records, relays, follows and answers for official documents.

The table in ``CONTRIBUTING.md`` says what each folder contains and what it may import.
"""

from axis._moved import install

__version__ = "0.1.0"

install()
