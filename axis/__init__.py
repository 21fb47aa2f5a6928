"""Receive, validate, record, relay and track official documents.

``ARCHITECTURE.md`` has the map of the code, and the allowed imports of each folder.
"""

from datetime import timedelta, timezone
from typing import Final

from axis._moved import install_aliases

__version__ = "1.3.0"

#: Vietnam has one time zone and no summer time. Every layer uses it, including the lowest.
VIETNAM_TIMEZONE: Final = timezone(timedelta(hours=7), "ICT")

install_aliases()
