"""Recognise numbers that are written with a Vietnamese thousands separator."""

from __future__ import annotations

import re
from typing import Final

#: ``1.000`` means one thousand in Vietnam, but one in TOML.
DOTTED_THOUSANDS: Final = re.compile(r"\b\d{1,3}\.\d{3}\b(?![.\w])")
