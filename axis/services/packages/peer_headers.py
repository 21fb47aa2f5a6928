"""Encode and parse what a peer says about a package that it forwards."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from typing import Final, NamedTuple
from urllib.parse import quote, unquote

from axis.delivery.model.restores import REPAIR_ROUTED_AT

#: Reverse proxies commonly refuse header lines of more than 8 KiB.
MAX_HEADER_LENGTH: Final = 7500
#: Precedes a DocId of a VXP peer in the ledger's fact ``relayed``.
DOC_ID_PREFIX: Final = "vxp "


class PeerHeaders(NamedTuple):
    """The details of a forwarded submission. See ``IntakeNotice`` for their meaning."""

    forwarded_to: tuple[str, ...] | None = None
    routed_at: datetime | None = None
    reports_for: str | None = None
    former_office: str | None = None  #: no request can set this
    sent_at: datetime | None = None  #: nor this


NO_PEER_HEADERS: Final = PeerHeaders()
REPAIR_HEADERS: Final = PeerHeaders(routed_at=REPAIR_ROUTED_AT)


def format_peer_headers(details: PeerHeaders) -> dict[str, str]:
    """Return the headers. A list of recipients that is too long is omitted, and then means all."""
    recipients = ",".join(quote(address, safe="") for address in details.forwarded_to or ())
    headers = {
        "Axis-Recipients": recipients if len(recipients) <= MAX_HEADER_LENGTH else "",
        "Axis-Routed-At": details.routed_at.isoformat() if details.routed_at else "",
        "Axis-Reports-For": quote(details.reports_for or "", safe=""),
    }
    return {name: value for name, value in headers.items() if value}


def parse_peer_headers(get_header: Callable[[str], str | None]) -> PeerHeaders:
    """Parse the headers, which are looked up by lower-case name. An invalid time is ignored."""
    recipients, reports_for = get_header("axis-recipients"), get_header("axis-reports-for")
    addresses = [unquote(part.strip()) for part in recipients.split(",")] if recipients else []
    return PeerHeaders(
        forwarded_to=tuple(addresses) or None,
        routed_at=_parse_time(get_header("axis-routed-at")),
        reports_for=unquote(reports_for) if reports_for else None,
    )


def format_download_name(doc_id: str, source: bytes | None) -> str:
    """Name a VXP link's download, with the digest of the bytes from which it was converted."""
    return DOC_ID_PREFIX + doc_id + (f" {source.hex()}" if source else "")


def parse_download_name(name: str) -> tuple[str, str]:
    """Return the DocId and the hexadecimal digest, if any, of :func:`format_download_name`."""
    doc_id, _, source = name.removeprefix(DOC_ID_PREFIX).partition(" ")
    return doc_id, source


def _parse_time(text: str | None) -> datetime | None:
    try:
        at = datetime.fromisoformat(text) if text else None
    except ValueError:
        return None
    return at if at is not None and at.tzinfo is not None else None
