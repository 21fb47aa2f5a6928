"""Create receipts, which are proof files for the ledger entries about a document."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from typing import Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.values import Delivery
from axis.errors import AxisError
from axis.ledger.entry import LoggedEntry, parse_leaf
from axis.ledger.events import Event
from axis.ledger.merkle import inclusion_proof
from axis.ledger.opening import open_entry
from axis.ledger.proof import Proof
from axis.ledger.receipt import make_receipt
from axis.ledger.tiles import TileNodes
from axis.services.installation.cache import FRESH_S
from axis.services.ledger.signing import folder_of
from axis.services.search.trace.history import DocumentHistory, gather_one
from axis.settings import Settings
from axis.store.checkpoints import (
    SignedCheckpoint,
    last_checkpoint,
    last_cosigned,
    note_of,
    timestamp_covering,
)
from axis.store.deliveries import deliveries_of
from axis.store.engine import reading, transaction
from axis.store.ledger import entries_of, entry_by_id
from axis.store.packages import package_by_id, senders_of

#: The number of tiles, of 37 kB each, whose hashes a :class:`ReceiptSource` caches.
TILES: Final = 256
_ATTACHMENT_CHECK: Final = f'"event":"{Event.ATTACHMENT_CHECK}"'.encode()


@dataclass(frozen=True, slots=True, kw_only=True)
class Receipt:
    """A receipt for one ledger entry, with a proof once a checkpoint covers the entry."""

    entry: LoggedEntry
    proof: Proof | None

    @property
    def name(self) -> str:
        """A file name that sorts by log index: ``2026-00001234-ContentHandover.tlog-proof``."""
        event = parse_leaf(self.entry.leaf).event.rsplit("/", 1)[-1].rsplit(":", 1)[-1]
        return f"{self.entry.log}-{self.entry.leaf_index:08}-{event}.tlog-proof"


def receipts_of(
    engine: sa.Engine, settings: Settings, document: str, office: str
) -> Iterator[Receipt]:
    """Yield the receipts of a document for an office, in the order of the log.

    An office gets receipts for the packages that it sent, with all their deliveries, and for the
    deliveries to it, with the acceptance of their package.

    Raises:
        AxisError: ``document.unknown``: no document has this id or number.
        AxisError: ``document.ambiguous``: the office has several documents with this number.
        AxisError: ``ledger.tile-missing``: this machine does not have the log's tiles.
        AxisError: ``ledger.opening-mismatch``: the stored entry was modified.
    """
    history = gather_one(engine, document, party=office)
    entries = [entry for entry in history.entries if _is_party(history, entry, office)]
    yield from ReceiptSource(engine, settings).receipts(entries)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceiptPage:
    """One page of the receipts of a package, in log order."""

    receipts: list[Receipt]
    count: int  #: the total number of the package's receipts


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceiptsRequest:
    """A sender's request for receipts of a package."""

    package_id: UUID
    system_id: str
    skip: int = 0
    limit: int = 200


def receipts_sent(
    source: ReceiptSource, requests: Sequence[ReceiptsRequest]
) -> list[ReceiptPage | AxisError]:
    """Return a page of receipts, or an error, for each sender's request.

    The error is ``package.unknown`` if the system did not send the package.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    ids = list({request.package_id for request in requests})
    with reading(source.engine) as connection:
        senders = senders_of(connection, ids)
        entries: dict[UUID, list[LoggedEntry]] = {package_id: [] for package_id in ids}
        for entry in entries_of(connection, ids):
            if not entry.is_confidential:
                entries[entry.package_id].append(entry)

    def page(request: ReceiptsRequest) -> ReceiptPage | AxisError:
        if senders.get(request.package_id) != request.system_id:
            return AxisError("package.unknown", package_id=str(request.package_id))
        try:
            return source.page(entries[request.package_id], request.skip, request.limit)
        except AxisError as error:
            return error

    return [page(request) for request in requests]


def receipts_received(
    source: ReceiptSource, delivery: Delivery, *, skip: int, limit: int
) -> ReceiptPage:
    """Return a page of the receipts of a delivery and its package, for the recipient.

    If the delivery replaces other deliveries, their redirections are included, because only these
    prove why it belongs to this recipient.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
        AxisError: ``ledger.tile-missing``: this machine does not have the log's tiles.
    """
    with transaction(source.engine) as connection:
        replaced = _replaced(connection, delivery)
        entries = entries_of(connection, [delivery.package_id])
    shown = [
        entry
        for entry in entries
        if (entry.delivery_id in (None, delivery.id) and not entry.is_confidential)
        or (
            entry.delivery_id in replaced
            and parse_leaf(entry.leaf).event == Event.CONSIGNMENT_REDIRECTED.value
        )
    ]
    return source.page(shown, skip, limit)


def receipt_of_entry(
    source: ReceiptSource, entry_id: UUID, *, system_id: str | None = None
) -> Receipt:
    """Return the receipt for one ledger entry, if the system with ``system_id`` is a party to it.

    Raises:
        AxisError: ``ledger.unknown``: there is no such entry, no checkpoint covers it yet, or the
            system is not a party to it.
        DatabaseUnavailableError: the database cannot be reached.
        AxisError: ``ledger.tile-missing``: this machine does not have the log's tiles.
    """
    with transaction(source.engine) as connection:
        entry = entry_by_id(connection, entry_id)
        if entry is None or not (system_id is None or _concerns(connection, entry, system_id)):
            raise AxisError("ledger.unknown", name=str(entry_id))
    for receipt in source.receipts([entry]):
        if receipt.proof is not None:
            return receipt
    raise AxisError("ledger.unknown", name=str(entry_id))


class ReceiptSource:
    """A thread-safe builder of receipts for ledger entries.

    It caches the hashes of tiles, which never change, and the newest checkpoints.
    """

    def __init__(self, engine: sa.Engine, settings: Settings) -> None:
        """Use the tile folder and the witness quorum from ``settings``."""
        self.engine = engine
        self._settings = settings
        self._newest: dict[int, _Newest] = {}
        self._turn = threading.Lock()
        self._nodes = lru_cache(maxsize=4)(
            lambda log: TileNodes(folder_of(settings, log).read, 0, kept=TILES)
        )

    def receipts(
        self, entries: Iterable[LoggedEntry], *, stamped: bool = False
    ) -> Iterator[Receipt]:
        """Yield the receipts for ledger entries from the database.

        With ``stamped`` the earliest checkpoint with a time stamp is preferred.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
            AxisError: ``ledger.tile-missing``: this machine does not have the log's tiles.
            AxisError: ``ledger.opening-mismatch``: the stored entry was modified.
        """
        for entry in entries:
            signed = None
            if entry.log is not None and entry.leaf_index is not None:
                signed = self._checkpoint(entry.log, entry.leaf_index, stamped=stamped)
            if entry.leaf_index is None or signed is None:
                yield Receipt(entry=entry, proof=None)
                continue
            nodes = self._nodes(signed.log).at(signed.size)
            path = inclusion_proof(nodes, entry.leaf_index, signed.size)
            yield Receipt(entry=entry, proof=make_receipt(entry, path, signed.note))

    def published(self) -> object:
        """Return a marker that changes when this machine has a new checkpoint this year."""
        return folder_of(self._settings, datetime.now(UTC).year).published_at

    def page(self, entries: Sequence[LoggedEntry], skip: int, limit: int) -> ReceiptPage:
        """Return one page of receipts for the given entries.

        Attachment checks are omitted, because they are not delivery steps and are recorded at any
        time between those steps. See :meth:`receipts` for the errors.
        """
        entries = [entry for entry in entries if _ATTACHMENT_CHECK not in entry.leaf]
        receipts = list(self.receipts(entries[skip : skip + limit]))
        return ReceiptPage(receipts=receipts, count=len(entries))

    def _checkpoint(self, log: int, leaf_index: int, *, stamped: bool) -> SignedCheckpoint | None:
        """Return a checkpoint that covers a ledger entry, or None if there is none yet."""
        first = self._stamped(log, leaf_index) if stamped else None
        if first is not None:
            return first
        with self._turn:
            newest = self._newest.get(log)
            now = time.monotonic()
            if newest is None or now - newest.read_at >= FRESH_S or not newest.covering(leaf_index):
                newest = self._newest[log] = _Newest(now, self._read_newest(log))
        return newest.covering(leaf_index)

    def _stamped(self, log: int, leaf_index: int) -> SignedCheckpoint | None:
        with transaction(self.engine) as connection:
            timestamp = timestamp_covering(connection, log, leaf_index)
            signed = last_checkpoint(connection, log, below=timestamp.size) if timestamp else None
            if signed is None or signed.size <= leaf_index:
                return None
            return signed._replace(note=note_of(connection, signed))

    def _read_newest(self, log: int) -> list[SignedCheckpoint]:
        """Return the newest cosigned checkpoint, followed by the newest signed checkpoint."""
        quorum = max(self._settings.notary.witness_quorum, 1)
        with transaction(self.engine) as connection:
            return [
                signed._replace(note=note_of(connection, signed))
                for signed in (
                    last_cosigned(connection, log, at_least=quorum),
                    last_checkpoint(connection, log),
                )
                if signed is not None
            ]


class _Newest(NamedTuple):
    """The cached newest checkpoints of a log, in order of preference."""

    read_at: float
    checkpoints: Sequence[SignedCheckpoint]

    def covering(self, leaf_index: int) -> SignedCheckpoint | None:
        return next((signed for signed in self.checkpoints if signed.size > leaf_index), None)


def _is_party(history: DocumentHistory, entry: LoggedEntry, office: str) -> bool:
    if entry.is_confidential:
        return False
    values = open_entry(entry.leaf, entry.salt, entry.opening)
    if office in (values.get("from"), values.get("to"), values.get("served")):
        return True
    if any(p.id == entry.package_id and p.sender == office for p in history.packages):
        return True
    return any(
        delivery.package_id == entry.package_id
        and office in (delivery.address, delivery.office_id)
        and entry.delivery_id in (None, delivery.id)
        for delivery in history.deliveries
    )


def _replaced(connection: sa.Connection, delivery: Delivery) -> set[UUID]:
    """Return the deliveries that a delivery replaces, directly or indirectly."""
    replaced: set[UUID] = set()
    if delivery.redirect_of is None:
        return replaced
    known = {other.id: other for other in deliveries_of(connection, [delivery.package_id])}
    before: UUID | None = delivery.redirect_of
    while before is not None and before not in replaced:
        replaced.add(before)
        before = known[before].redirect_of if before in known else None
    return replaced


def _concerns(connection: sa.Connection, entry: LoggedEntry, system_id: str) -> bool:
    """Return whether a system sent the entry's package, or receives the delivery of the entry.

    An entry about the package itself concerns the systems of all its deliveries.
    """
    if entry.is_confidential:
        return False
    package = package_by_id(connection, entry.package_id)
    if package is not None and package.system_id == system_id:
        return True
    return any(
        delivery.system_id == system_id and entry.delivery_id in (None, delivery.id)
        for delivery in deliveries_of(connection, [entry.package_id])
    )
