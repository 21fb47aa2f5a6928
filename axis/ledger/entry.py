"""Ledger entries: public events whose confidential values are hidden in salted commitments.

An entry is an evidence event in RFC 8785 JSON. Names of documents and offices are replaced by
salted commitments (commitments.py); the parties get the salts and values with their receipts. Ids
and salts are derived from a secret key by keyed BLAKE2b. So a step that is repeated after a crash
gives the same entry, and outsiders cannot guess the id of a document's entry.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime
from hashlib import blake2b, sha256, sha512
from typing import Final
from uuid import UUID

import msgspec

from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.commitments import COMMITMENT_NAMES, SALT_SLICES, derive_field_salts
from axis.ledger.events import LedgerEvent
from axis.ledger.merkle import hash_leaf
from axis.structs import describe_json_error, prepare_struct_type

ENTRY_VERSION: Final = 1
MAX_ENTRY_BYTES: Final = 65_535  #: limit of C2SP tlog-tiles: lengths in a bundle have 16 bits
_SALT_KEY_BYTES: Final = 32
_MAC_KEY_BYTES: Final = 64
_ID_BYTES: Final = 16
_NO_DELIVERY: Final = bytes(16)
_CONFIDENTIAL_EVENTS: Final = frozenset({LedgerEvent.LEGAL_HOLD, LedgerEvent.LEGAL_HOLD_LIFTED})


class LedgerEntry(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """An event to record in the ledger.

    The second group of fields is published only as commitments.
    """

    event: LedgerEvent
    at: datetime  #: timezone-aware; written in UTC with milliseconds
    package_id: UUID
    delivery_id: UUID | None = None
    occurrence: str = ""  #: distinguishes repeated events of one delivery; else empty
    prev: UUID | None = None  #: id of the preceding entry (:meth:`EntrySealer.entry_id`)
    reason: str | None = None  #: error code; required for every negative event
    status: str | None = None  #: business status of QCVN 102, two digits
    weak: str | None = None  #: why the signature is weak under the current profile, if it is
    #: further public facts, such as the revocation lists used; keys in ASCII
    facts: Mapping[str, str | int] | None = None

    body_sha256: bytes | None = None  #: SHA-256 of the exact bytes received (32 bytes)
    sender: str | None = None  #: OrganId of the sending office
    recipient: str | None = None  #: OrganId as the sender wrote it
    served: str | None = None  #: receiving office, if it differs
    system: str | None = None  #: id of the system that acted
    document: str | None = None  #: DocumentId, or number/notation such as 7816/VPCP-TTĐT
    parts: tuple[bytes, ...] = ()  #: SHA-256 of each attachment (32 bytes each)
    who: str | None = None  #: the user who caused the event manually
    why: str | None = None  #: the reason given by that user


class SealedLedgerEntry(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """An encoded ledger entry that is ready to be appended.

    It includes the salt and the values behind the entry's commitments.
    """

    entry_id: UUID
    package_id: UUID
    delivery_id: UUID | None
    leaf: bytes  #: RFC 8785 bytes, at most 65,535
    leaf_hash: bytes  #: 32 bytes
    salt: bytes  #: 32 bytes; the salt of each commitment is derived from it
    opening: bytes  #: RFC 8785 JSON object, name of each commitment to its value


class StoredLedgerEntry(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A ledger entry stored in the database.

    ``leaf_index`` is None until the notary has assigned the entry its position in the log.
    """

    log: int | None  #: year of the log
    leaf_index: int | None  #: index in the log, consecutive from 0
    entry_id: UUID
    package_id: UUID
    delivery_id: UUID | None
    leaf: bytes
    leaf_hash: bytes
    salt: bytes
    opening: bytes

    @property
    def is_confidential(self) -> bool:
        """Whether the entry is hidden from offices because it concerns a legal hold.

        A legal hold may be part of an investigation.
        """
        return self.delivery_id is None and parse_leaf(self.leaf).event in _CONFIDENTIAL_EVENTS


class LedgerLeaf(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True, gc=False):
    """The public fields of a ledger entry.

    Unset fields are omitted from the JSON encoding.
    """

    # Sorted by their JSON names, so that they are written in canonical order.
    body: str | msgspec.UnsetType = msgspec.UNSET
    delivery: str | msgspec.UnsetType = msgspec.UNSET
    doc: str | msgspec.UnsetType = msgspec.UNSET
    event: str
    facts: dict[str, str | int] | msgspec.UnsetType = msgspec.UNSET
    sender: str | msgspec.UnsetType = msgspec.field(name="from", default=msgspec.UNSET)
    id: str
    package: str | msgspec.UnsetType = msgspec.UNSET
    parts: str | msgspec.UnsetType = msgspec.UNSET
    prev: str | msgspec.UnsetType = msgspec.UNSET
    reason: str | msgspec.UnsetType = msgspec.UNSET
    served: str | msgspec.UnsetType = msgspec.UNSET
    status: str | msgspec.UnsetType = msgspec.UNSET
    system: str | msgspec.UnsetType = msgspec.UNSET
    time: str
    recipient: str | msgspec.UnsetType = msgspec.field(name="to", default=msgspec.UNSET)
    v: int
    weak: str | msgspec.UnsetType = msgspec.UNSET
    who: str | msgspec.UnsetType = msgspec.UNSET
    why: str | msgspec.UnsetType = msgspec.UNSET


#: The field of each commitment in :class:`LedgerLeaf`.
LEAF_FIELDS: Final = {
    name: {"from": "sender", "to": "recipient"}.get(name, name) for name in COMMITMENT_NAMES
}
_ENCODER: Final = msgspec.json.Encoder()
_LEAF_DECODER: Final = msgspec.json.Decoder(prepare_struct_type(LedgerLeaf))


class EntrySealer:
    """A ledger entry encoder that derives entry ids and salts from a secret key."""

    def __init__(self, salt_key: bytes) -> None:
        """Store the secret key from which ids and salts are derived.

        Raises:
            AxisError: ``ledger.salt-key``: the key is shorter than 32 bytes.
        """
        if len(salt_key) < _SALT_KEY_BYTES:
            raise AxisError("ledger.salt-key", got=len(salt_key))
        # BLAKE2b takes keys of up to 64 bytes
        self._key = salt_key if len(salt_key) <= _MAC_KEY_BYTES else sha512(salt_key).digest()

    def entry_id(
        self,
        event: LedgerEvent,
        package_id: UUID,
        delivery_id: UUID | None = None,
        occurrence: str = "",
    ) -> UUID:
        """Return the deterministic id (UUID version 8) of the ledger entry for an event."""
        return _derive_entry_id(self._derive_secret(event, package_id, delivery_id, occurrence))

    def _derive_secret(
        self, event: LedgerEvent, package_id: UUID, delivery_id: UUID | None, occurrence: str
    ) -> bytes:
        """Derive the public entry id and secret salt for an event, as 48 bytes in that order."""
        delivery = delivery_id.bytes if delivery_id else _NO_DELIVERY
        step = package_id.bytes + delivery + f"{event}\x00{occurrence}".encode()
        return blake2b(step, digest_size=48, key=self._key, person=b"axis entry v1").digest()

    def digest(self, value: bytes, *, size: int = 32) -> bytes:
        """Return the keyed hash of a secret value.

        The hash cannot be brute-forced without the key.
        """
        return blake2b(value, digest_size=size, key=self._key, person=b"axis secret v1").digest()

    def seal(self, entry: LedgerEntry) -> SealedLedgerEntry:
        """Encode a ledger entry, replacing its confidential values with salted commitments.

        Raises:
            AxisError: ``ledger.entry-too-large``: the entry does not fit into an entry bundle.
        """
        secret = self._derive_secret(
            entry.event, entry.package_id, entry.delivery_id, entry.occurrence
        )
        entry_id, salt = _derive_entry_id(secret), secret[_ID_BYTES:]
        values = _collect_committed_values(entry)
        fields: dict[str, object] = {
            "v": ENTRY_VERSION,
            "event": entry.event.value,
            "id": entry_id,
            "time": format_entry_time(entry.at),
        }
        if entry.prev is not None:
            fields["prev"] = entry.prev
        if entry.reason is not None:
            fields["reason"] = entry.reason
        if entry.status is not None:
            fields["status"] = entry.status
        if entry.weak is not None:
            fields["weak"] = entry.weak
        if entry.facts is not None:
            fields["facts"] = entry.facts
        salts, encode = derive_field_salts(salt), _ENCODER.encode
        for name, value in values.items():
            # inlined for speed: commitment(field_salt(salt, name), name, value); see opening.py
            fields[name] = (
                "sha256:" + sha256(encode((salts[SALT_SLICES[name]], name, value))).hexdigest()
            )
        leaf = encode_canonical(fields)
        if len(leaf) > MAX_ENTRY_BYTES:
            raise AxisError("ledger.entry-too-large", limit=MAX_ENTRY_BYTES, got=len(leaf))
        return SealedLedgerEntry(
            entry_id=entry_id,
            package_id=entry.package_id,
            delivery_id=entry.delivery_id,
            leaf=leaf,
            leaf_hash=hash_leaf(leaf),
            salt=salt,
            opening=encode_canonical(values),
        )


def parse_leaf(leaf: bytes) -> LedgerLeaf:
    """Parse the canonical JSON bytes of a ledger entry.

    Raises:
        AxisError: ``ledger.entry-malformed``: the bytes are not a canonical entry of a known
            version.
    """
    try:
        value = _LEAF_DECODER.decode(leaf)
    except (msgspec.DecodeError, UnicodeError) as error:
        raise AxisError("ledger.entry-malformed", reason=describe_json_error(error)) from error
    if value.v != ENTRY_VERSION:
        raise AxisError("ledger.entry-malformed", reason=f"unsupported version {value.v}")
    if encode_canonical(value) != leaf:
        raise AxisError("ledger.entry-malformed", reason="the entry is not in canonical form")
    return value


def _derive_entry_id(secret: bytes) -> UUID:
    number = int.from_bytes(secret[:_ID_BYTES])
    return UUID(int=number & ~(0xF << 76 | 0x3 << 62) | 0x8 << 76 | 0x2 << 62)


def _collect_committed_values(entry: LedgerEntry) -> dict[str, str | UUID]:
    """Return the confidential values of an entry, keyed by commitment name.

    Ids are not converted: the encoder writes them as text in a fifth of the time of ``str``.
    """
    values: dict[str, str | UUID] = {"package": entry.package_id}
    if entry.delivery_id is not None:
        values["delivery"] = entry.delivery_id
    if entry.body_sha256 is not None:
        values["body"] = f"sha256:{entry.body_sha256.hex()}"
    if entry.parts:
        values["parts"] = ",".join(f"sha256:{part.hex()}" for part in entry.parts)
    if entry.document is not None:
        values["doc"] = entry.document
    if entry.sender is not None:
        values["from"] = entry.sender
    if entry.recipient is not None:
        values["to"] = entry.recipient
    if entry.served is not None:
        values["served"] = entry.served
    if entry.system is not None:
        values["system"] = entry.system
    if entry.who is not None:
        values["who"] = entry.who
    if entry.why is not None:
        values["why"] = entry.why
    return values


def format_entry_time(at: datetime) -> str:
    """Return a time as entries have it. Such texts sort chronologically."""
    if at.tzinfo is None:
        raise ValueError("the timestamp must include a time zone")
    text = at.astimezone(UTC).isoformat(timespec="milliseconds")
    return text.removesuffix("+00:00") + "Z"
