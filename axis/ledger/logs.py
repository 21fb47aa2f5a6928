"""Number and name the logs of a ledger.

A log's number is its year plus 100 for each recovery so far. Numbers therefore grow with time and
keep the four digits that the agents of all releases expect at the end of an origin.
"""

from __future__ import annotations

import re
from typing import Final

SEGMENT_STEP: Final = 100
_FIRST_YEAR: Final = 2000
_LOG_SUFFIX: Final = re.compile(r"/([0-9]{4})(?=(/export)?\Z)")


def get_segment(log: int) -> int:
    """Return the number of a log's segment, which is 0 until the first recovery."""
    return max(log - _FIRST_YEAR, 0) // SEGMENT_STEP


def get_log_year(log: int) -> int:
    """Return the calendar year of a log."""
    return log - SEGMENT_STEP * get_segment(log)


def make_log_number(year: int, segment: int) -> int:
    """Return the number of a year's log in a segment."""
    return year + SEGMENT_STEP * segment


def parse_log_number(origin: str) -> int:
    """Return the number at the end of an origin, or 0 if there is none."""
    match = _LOG_SUFFIX.search(origin)
    return int(match[1]) if match else 0


def get_ledger_name(origin: str) -> str:
    """Return an origin without the number of its log."""
    return _LOG_SUFFIX.sub("", origin)


def is_same_ledger(origin: str, other: str) -> bool:
    """Return whether two origins differ at most in the number of their log."""
    return get_ledger_name(origin) == get_ledger_name(other)
