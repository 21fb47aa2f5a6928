"""Recognise numbers that are written with a Vietnamese thousands separator."""

from __future__ import annotations

import re
from typing import Final

#: In Vietnam this is a thousand, in TOML one.
THOUSANDS: Final = re.compile(r"\b\d{1,3}\.\d{3}\b(?![.\w])")
