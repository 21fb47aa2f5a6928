"""Encode the Axis-Recipients header, in which a peer lists the addresses that it forwards for."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final
from urllib.parse import quote, unquote

#: Reverse proxies commonly refuse header lines of more than 8 KiB.
MAX_HEADER_LENGTH: Final = 7500


def format_forwarded_addresses(addresses: Iterable[str]) -> str | None:
    """Return the value of the header, or None if it would be too long."""
    value = ",".join(quote(address, safe="") for address in addresses)
    return value if len(value) <= MAX_HEADER_LENGTH else None


def parse_forwarded_addresses(value: str | None) -> tuple[str, ...] | None:
    """Return the addresses in the header. None means all recipients of the package."""
    return tuple(unquote(address.strip()) for address in value.split(",")) if value else None
