"""Publish the directory to eOffice systems as an incremental list or a signed list.

A system remembers the version of its last response and asks for later changes: offices that are new
or different, and closed ones (``state`` closed). Entries are ordered by the version that last
changed them, so the next page continues where the previous one ended. ``since=0`` returns the whole
list.

Systems that are rarely online use the signed list. It consists of a signed note (C2SP signed-note)
over the version, the expiry date and the hash of the entries, followed by the entries as JSON
Lines.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

import msgspec

from axis.directory.records import get_office_at
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeState, to_micros
from axis.errors import AxisError
from axis.ledger.note import NoteSigner, VerifierKey, parse_exact_note, verify_note
from axis.structs import prepare_struct_type

_TITLE: Final = "axis directory v1"
WITHDRAWN_STATE: Final = "withdrawn"  #: the office was recorded by mistake and must be removed


class Entry(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An office in the directory listing that eOffice systems download.

    The field names are part of the API.
    """

    office_id: str  #: The office's permanent ID, which survives a change of its code.
    version: int  #: The version of the directory in which the office last changed.
    #: `planned`, `active`, `suspended` or `closed`. Remove a `withdrawn` office from your copy.
    state: str
    code: str = ""  #: The office's current code.
    name: str = ""  #: Its current name.
    level: str = ""  #: `central`, `provincial`, `district` or `commune`.
    kind: str = ""  #: Its kind, such as `committee`, `ministry` or `department`.
    codes: list[str] = []  #: All codes that it has had. Documents to any of them are routed.
    parent: str | None = None  #: The code of its parent office.
    system: str | None = None  #: The ID of the system that serves it.
    email: str = ""  #: Its email address.
    phone: str = ""  #: Its telephone number.
    address: str = ""  #: Its postal address.


@dataclass(frozen=True, slots=True, kw_only=True)
class DirectoryPage:
    """One page of the incremental directory listing."""

    entries: Sequence[Entry]
    version: int  #: ``since`` for the next request, once ``next`` is None
    next: str | None  #: cursor of the next page; None on the last page

    @property
    def etag(self) -> str:
        """The HTTP entity tag of the page."""
        encoded = msgspec.json.encode([self.version, self.next, list(self.entries)])
        return f'"{hashlib.sha256(encoded).hexdigest()[:32]}"'


def build_listing_entry(directory: Directory, office_id: str, version: int, at: datetime) -> Entry:
    """Build an office's entry in the directory listing as of the given time.

    An office that was recorded by mistake has the state ``withdrawn``.
    """
    record = directory.get_record(office_id)
    if record is None:
        return Entry(office_id=office_id, version=version, state=WITHDRAWN_STATE)
    t = to_micros(at)
    office = get_office_at(record, t)
    parent = directory.get_office(office.parent_id, at) if office.parent_id else None
    system = directory.get_office_system(office_id, at)
    contact = next((c for c in record.contacts if c.start <= t < c.end), None)
    return Entry(
        office_id=office_id,
        version=version,
        code=office.code,
        name=office.name,
        level=office.level.value,
        kind=office.kind.value,
        state=office.state.value,
        codes=sorted({fact.code for fact in record.codes}),
        parent=parent.code if parent else None,
        system=system.system_id if system and office.state != OfficeState.CLOSED else None,
        email=contact.email if contact else "",
        phone=contact.phone if contact else "",
        address=contact.address if contact else "",
    )


def build_listing_page(
    directory: Directory,
    touched: Mapping[str, int],
    *,
    at: datetime,
    limit: int,
    after: str | None = None,
) -> DirectoryPage:
    """Return the next page of the incremental directory listing.

    Args:
        directory: the current snapshot.
        touched: the offices to list, with the version that last changed each.
        at: the time at which the entries are valid.
        limit: maximum number of entries on a page.
        after: the ``next`` cursor of the previous page.
    """
    order = sorted(touched.items(), key=lambda item: (item[1], item[0]))
    if after is not None:
        version, _, office_id = after.partition(".")
        order = [item for item in order if (item[1], item[0]) > (int(version), office_id)]
    entries = [build_listing_entry(directory, office_id, v, at) for office_id, v in order[:limit]]
    last = order[limit - 1] if len(order) > limit else None
    return DirectoryPage(
        entries=entries,
        version=directory.version,
        next=f"{last[1]}.{last[0]}" if last else None,
    )


def sign_listing(
    entries: Iterable[Entry],
    signer: NoteSigner,
    *,
    version: int,
    made_at: datetime,
    valid_until: datetime,
) -> bytes:
    """Serialise and sign the directory listing for offline use."""
    body = b"".join(msgspec.json.encode(entry) + b"\n" for entry in entries)
    lines = [
        _TITLE,
        str(version),
        hashlib.sha256(body).hexdigest(),
        made_at.isoformat(),
        valid_until.isoformat(),
    ]
    text = "\n".join(lines) + "\n"
    return f"{signer.sign_note(text)}\n".encode() + body


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifiedListing:
    """A signed directory listing whose signature and expiry date were verified."""

    version: int
    made_at: datetime
    valid_until: datetime
    entries: Sequence[Entry]


def verify_signed_listing(
    data: bytes, keys: Sequence[VerifierKey], now: datetime
) -> VerifiedListing:
    """Verify a signed directory listing and return its contents.

    Raises:
        AxisError: ``directory.seal-broken``: not a sealed list, not signed by one of ``keys``, or
            modified.
        AxisError: ``directory.seal-expired``: the list has expired.
    """
    text, _, rest = data.partition(b"\n\n")
    signatures, _, body = rest.partition(b"\n\n")
    note: Any = parse_exact_note(text + b"\n\n" + signatures + b"\n")
    verify_note(note, [key.follow(str(note)) for key in keys])
    lines = note.text.splitlines()
    if len(lines) != 5 or lines[0] != _TITLE:
        raise AxisError("directory.seal-broken", reason="the file is not a directory listing")
    if hashlib.sha256(body).hexdigest() != lines[2]:
        raise AxisError(
            "directory.seal-broken", reason="the entries do not match the signed digest"
        )
    valid_until = datetime.fromisoformat(lines[4])
    if now >= valid_until:
        raise AxisError("directory.seal-expired", valid_until=lines[4])
    decoder = msgspec.json.Decoder(prepare_struct_type(Entry))
    return VerifiedListing(
        version=int(lines[1]),
        made_at=datetime.fromisoformat(lines[3]),
        valid_until=valid_until,
        entries=[decoder.decode(line) for line in body.splitlines()],
    )
