"""Create receipts, which are proof files for the ledger entries about a document."""

from __future__ import annotations

import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Delivery, Package
from axis.delivery.visibility import DocumentScope, drop_confidential
from axis.directory.codes import list_code_spellings
from axis.errors import AxisError
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.merkle import make_inclusion_prover
from axis.ledger.opening import verify_entry_opening
from axis.ledger.proof import InclusionProof
from axis.ledger.receipt import make_receipt
from axis.ledger.tiles import TileNodes
from axis.services.documents.history import DocumentHistory, load_unambiguous_history
from axis.services.installation.cache import CACHE_TTL_S
from axis.services.ledger.log_tiles import open_log_tiles
from axis.services.ledger.tilefolder import TileFolder
from axis.settings import Settings
from axis.store.checkpoints import (
    SignedCheckpoint,
    find_covering_timestamp,
    find_last_checkpoint,
    find_last_cosigned_checkpoint,
    select_cosigned_note,
)
from axis.store.deliveries import find_deliveries_with_bodies, list_package_deliveries
from axis.store.engine import open_read_connection, transaction
from axis.store.ledger import find_entry_by_id
from axis.store.ledger_pages import list_entries_about, select_entry_pages
from axis.store.mailbox import has_delivery
from axis.store.notary_signal import wake_notary
from axis.store.packages import find_package, find_sending_systems

#: The number of tiles, of 37 kB each, whose hashes a :class:`ReceiptSource` caches.
MAX_CACHED_TILES: Final = 256
_ATTACHMENT_CHECK_MARKER: Final = f'"event":"{LedgerEvent.ATTACHMENT_CHECK}"'.encode()


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerReceipt:
    """A receipt for one ledger entry.

    It includes an inclusion proof as soon as a checkpoint covers the entry.
    """

    entry: StoredLedgerEntry
    proof: InclusionProof | None

    @property
    def name(self) -> str:
        """The receipt's file name, such as ``2026-00001234-ContentHandover.tlog-proof``.

        File names sort in log order.
        """
        event = parse_leaf(self.entry.leaf).event.rsplit("/", 1)[-1].rsplit(":", 1)[-1]
        return f"{self.entry.log}-{self.entry.leaf_index:08}-{event}.tlog-proof"


def iter_document_receipts(
    engine: sa.Engine, settings: Settings, document: str, office: str
) -> Iterator[LedgerReceipt]:
    """Yield an office's receipts for a document, in log order.

    An office gets receipts for the packages that it sent, with all their deliveries, and for the
    deliveries to it, with the acceptance of their package.

    Raises:
        AxisError: ``document.unknown``: no document has this id or number.
        AxisError: ``document.ambiguous``: the office has several documents with this number.
        AxisError: ``ledger.tile-missing``: this machine does not have the log's tiles.
        AxisError: ``ledger.opening-mismatch``: the stored entry was modified.
    """
    history = load_unambiguous_history(engine, document, party=office)
    entries = [entry for entry in history.entries if _is_office_party(history, entry, office)]
    yield from ReceiptSource(engine, settings).iter_receipts(entries)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceiptPage:
    """One page of a package's receipts, in log order."""

    receipts: list[LedgerReceipt]
    count: int  #: the total number of the package's receipts

    def is_signed(self) -> bool:
        """Return whether every receipt on the page has its proof."""
        return all(receipt.proof for receipt in self.receipts)


@dataclass(frozen=True, slots=True, kw_only=True)
class ReceiptsRequest:
    """A sender's request for a package's receipts."""

    package_id: UUID
    system_id: str
    skip: int = 0
    limit: int = 200
    is_own: bool = False  #: the caller already knows that this system has sent the package


def list_sender_receipts(
    source: ReceiptSource, requests: Sequence[ReceiptsRequest]
) -> list[ReceiptPage | AxisError]:
    """Return a page of receipts or an error for each request from a sending system.

    The error is ``package.unknown`` if the system did not send the package.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    senders = {request.package_id: request.system_id for request in requests if request.is_own}
    pages = {}
    with open_read_connection(source.engine) as connection:
        if ids := {request.package_id for request in requests} - senders.keys():
            senders |= find_sending_systems(connection, ids)
        allowed = [r for r in requests if senders.get(r.package_id) == r.system_id]
        own = list_entries_about(connection, {(r.package_id, None) for r in allowed})
        hidden = {entry.entry_id for entry in own} - {e.entry_id for e in _select_steps(own)}
        for skip, limit in {(request.skip, request.limit) for request in allowed}:
            wanted = {r.package_id for r in allowed if (r.skip, r.limit) == (skip, limit)}
            pages[skip, limit] = select_entry_pages(
                connection, wanted, without=hidden, skip=skip, limit=limit
            )
    loaded_at = time.monotonic()

    def page(request: ReceiptsRequest) -> ReceiptPage | AxisError:
        if senders.get(request.package_id) != request.system_id:
            return AxisError("package.unknown", package_id=str(request.package_id))
        entries, counts = pages[request.skip, request.limit]
        shown = _select_steps(e for e in entries if e.package_id == request.package_id)
        try:
            receipts = list(source.iter_receipts(shown, loaded_at=loaded_at))
        except AxisError as error:
            return error
        return ReceiptPage(receipts=receipts, count=counts.get(request.package_id, 0))

    return [page(request) for request in requests]


def _select_steps(entries: Iterable[StoredLedgerEntry]) -> list[StoredLedgerEntry]:
    """Drop legal holds, and attachment checks, which are recorded at any time between the steps."""
    return [e for e in drop_confidential(entries) if _ATTACHMENT_CHECK_MARKER not in e.leaf]


class RecipientReceiptsRequest(NamedTuple):
    """A recipient's request for a page of a delivery's receipts."""

    delivery: Delivery
    skip: int
    limit: int


def list_recipient_receipts(
    source: ReceiptSource, delivery: Delivery, *, skip: int, limit: int
) -> ReceiptPage:
    """Return a page of the recipient's receipts for a delivery and its package.

    If the delivery replaces other deliveries, their redirections are included, because only these
    prove why it belongs to this recipient.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
        AxisError: ``ledger.tile-missing``: this machine does not have the log's tiles.
    """
    (page,) = list_receipts_of_recipients(source, [RecipientReceiptsRequest(delivery, skip, limit)])
    if isinstance(page, AxisError):
        raise page
    return page


def list_receipts_of_recipients(
    source: ReceiptSource, requests: Sequence[RecipientReceiptsRequest]
) -> list[ReceiptPage | AxisError]:
    """Return the result of :func:`list_recipient_receipts` or an error for each request."""
    with open_read_connection(source.engine) as connection:
        chains = [[r.delivery.id, *_iter_replaced(connection, r.delivery)] for r in requests]
        subjects = {
            (request.delivery.package_id, key)
            for request, chain in zip(requests, chains, strict=True)
            for key in (None, *chain)
        }
        entries = _select_steps(list_entries_about(connection, subjects))
    loaded_at = time.monotonic()
    positions: dict[UUID, list[int]] = defaultdict(list)
    for position, entry in enumerate(entries):
        positions[entry.delivery_id or entry.package_id].append(position)

    def page(request: RecipientReceiptsRequest, chain: list[UUID]) -> ReceiptPage | AxisError:
        shown = positions[request.delivery.package_id] + positions[chain[0]]
        shown += [
            position
            for key in chain[1:]
            for position in positions[key]
            if parse_leaf(entries[position].leaf).event == LedgerEvent.CONSIGNMENT_REDIRECTED.value
        ]
        try:
            listed = [entries[at] for at in sorted(shown)]
            return source.build_page(listed, request.skip, request.limit, loaded_at=loaded_at)
        except AxisError as error:
            return error

    return list(map(page, requests, chains))


def get_entry_receipt(
    source: ReceiptSource,
    entry_id: UUID,
    *,
    system_id: str | None = None,
    can_read_package: Callable[[Package], bool] = lambda _package: False,
) -> LedgerReceipt:
    """Return the receipt for a ledger entry if the given system is allowed to see it.

    If the system neither submitted nor received the package, ``can_read_package`` decides whether
    it acts for the sender.

    Raises:
        AxisError: ``ledger.unknown``: there is no such entry, no checkpoint covers it yet, or the
            system is not a party to it.
        DatabaseUnavailableError: the database cannot be reached.
        AxisError: ``ledger.tile-missing``: this machine does not have the log's tiles.
    """
    with transaction(source.engine) as connection:
        entry = find_entry_by_id(connection, entry_id)
        if entry is None:
            raise AxisError("ledger.unknown", name=str(entry_id))
        is_party = system_id is None or _is_system_party(connection, entry, system_id)
        package = None if is_party else find_package(connection, entry.package_id)
    if not is_party and (entry.is_confidential or package is None or not can_read_package(package)):
        raise AxisError("ledger.unknown", name=str(entry_id))
    for receipt in source.iter_receipts([entry]):
        if receipt.proof is not None:
            return receipt
    raise AxisError("ledger.unknown", name=str(entry_id))


def get_visible_receipt(
    source: ReceiptSource, entry_id: UUID, scope: DocumentScope
) -> LedgerReceipt:
    """Return the receipt for a ledger entry that is in a history that the scope may see.

    Raises:
        AxisError: ``ledger.unknown``: there is no such entry in the scope, or no checkpoint covers
            it yet.
        DatabaseUnavailableError: the database cannot be reached.
        AxisError: ``ledger.tile-missing``: this machine does not have the log's tiles.
    """
    with transaction(source.engine) as connection:
        entry = find_entry_by_id(connection, entry_id)
        is_visible = entry is not None and _is_in_scope(connection, entry, scope)
    if not is_visible:
        raise AxisError("ledger.unknown", name=str(entry_id))
    return get_entry_receipt(source, entry_id)


def _is_in_scope(connection: sa.Connection, entry: StoredLedgerEntry, scope: DocumentScope) -> bool:
    package = find_package(connection, entry.package_id)
    deliveries = list_package_deliveries(connection, [entry.package_id])
    return package is not None and bool(scope.filter_entries([entry], [package], deliveries))


class ReceiptSource:
    """A thread-safe factory for ledger receipts.

    It caches the hashes of tiles, which never change, and the newest checkpoints and proofs.
    """

    def __init__(self, engine: sa.Engine, settings: Settings) -> None:
        """Initialise the source with the configured tile folder and witness quorum."""
        self.engine = engine
        self._settings = settings
        self._newest: dict[int, _CheckpointCache] = {}
        self._lock = threading.Lock()
        self._woken_at = float("-inf")  #: when the notary was last asked for a checkpoint
        self._nodes = lru_cache(maxsize=4)(
            lambda log: TileNodes(
                open_log_tiles(engine, settings, log).read, 0, kept=MAX_CACHED_TILES
            )
        )
        self._provers = lru_cache(maxsize=4)(self._make_prover)
        self._prove = lru_cache(maxsize=256)(self._make_proof)  # recipients share an acceptance

    def iter_receipts(
        self,
        entries: Iterable[StoredLedgerEntry],
        *,
        stamped: bool = False,
        within: SignedCheckpoint | None = None,
        loaded_at: float | None = None,
    ) -> Iterator[LedgerReceipt]:
        """Yield a receipt for each of the given ledger entries.

        With ``stamped`` the earliest checkpoint with a time stamp is preferred. ``within`` is a
        checkpoint to use for all entries. ``loaded_at`` is the monotonic time at which the entries
        were read. Checkpoints that were read after it are not read again for an unsigned entry.
        An unsigned entry wakes the notary.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
            AxisError: ``ledger.tile-missing``: this machine does not have the log's tiles.
            AxisError: ``ledger.opening-mismatch``: the stored entry was modified.
        """
        last: _CheckpointLookup | None = None
        began = loaded_at or time.monotonic()
        for entry in entries:
            signed = None
            if (log := entry.log) is not None and (index := entry.leaf_index) is not None:
                if last is None or not last.applies_to(log, index):
                    signed = self._find_stamped_checkpoint(log, index) if stamped else None
                    signed = within or signed or self._find_checkpoint(log, index, loaded_at)
                    last = _CheckpointLookup(log, index, signed)
                signed = last.signed
            if signed is None and self._woken_at <= began:
                self._woken_at = time.monotonic()
                wake_notary(self.engine)
            yield LedgerReceipt(entry=entry, proof=self._prove(entry, signed) if signed else None)

    def _make_proof(self, entry: StoredLedgerEntry, signed: SignedCheckpoint) -> InclusionProof:
        return make_receipt(entry, self._provers(signed)(entry.leaf_index or 0), signed.note)

    def _make_prover(self, signed: SignedCheckpoint) -> Callable[[int], Sequence[bytes]]:
        return make_inclusion_prover(self._nodes(signed.log).with_size(signed.size), signed.size)

    def get_checkpoint_marker(self) -> object:
        """Return a value that changes whenever a new checkpoint is published.

        It reflects the newest log on this machine.
        """
        folders = self._settings.path(self._settings.notary.tiles).glob("[0-9][0-9][0-9][0-9]")
        return max((TileFolder(path).published_at for path in folders), default=0)

    def build_page(
        self,
        entries: Sequence[StoredLedgerEntry],
        skip: int,
        limit: int,
        *,
        loaded_at: float | None = None,
    ) -> ReceiptPage:
        """Return one page of receipts for the given entries.

        See :meth:`iter_receipts` for the errors.
        """
        entries = [entry for entry in entries if _ATTACHMENT_CHECK_MARKER not in entry.leaf]
        receipts = list(self.iter_receipts(entries[skip : skip + limit], loaded_at=loaded_at))
        return ReceiptPage(receipts=receipts, count=len(entries))

    def _find_checkpoint(
        self, log: int, leaf_index: int, loaded_at: float | None
    ) -> SignedCheckpoint | None:
        """Return a checkpoint that covers a ledger entry, or None if there is none yet."""
        with self._lock:
            newest = self._newest.get(log)
            now = time.monotonic()
            if newest is None or now - newest.complete_at >= CACHE_TTL_S:
                newest = _CheckpointCache(now, now, *self._read_newest(log))
            elif newest.read_at <= (loaded_at or now) and not newest.find_covering(leaf_index):
                # A checkpoint this new has no signatures yet but its own.
                with open_read_connection(self.engine) as connection:
                    last = find_last_checkpoint(connection, log)
                is_same = last and newest.last and last.size == newest.last.size
                newest = newest._replace(read_at=now, last=newest.last if is_same else last)
            self._newest[log] = newest
        return newest.find_covering(leaf_index)

    def _find_stamped_checkpoint(self, log: int, leaf_index: int) -> SignedCheckpoint | None:
        with transaction(self.engine) as connection:
            timestamp = find_covering_timestamp(connection, log, leaf_index)
            signed = (
                find_last_checkpoint(connection, log, below=timestamp.size) if timestamp else None
            )
            if signed is None or signed.size <= leaf_index:
                return None
            return signed._replace(note=select_cosigned_note(connection, signed))

    def _read_newest(self, log: int) -> list[SignedCheckpoint | None]:
        """Return the newest cosigned checkpoint, followed by the newest signed checkpoint."""
        quorum = max(self._settings.notary.witness_quorum, 1)
        with open_read_connection(self.engine) as connection:
            return [
                signed and signed._replace(note=select_cosigned_note(connection, signed))
                for signed in (
                    find_last_cosigned_checkpoint(connection, log, at_least=quorum),
                    find_last_checkpoint(connection, log),
                )
            ]


class _CheckpointLookup(NamedTuple):
    """The checkpoint that was chosen for an entry, if one covers it."""

    log: int
    leaf_index: int
    signed: SignedCheckpoint | None

    def applies_to(self, log: int, leaf_index: int) -> bool:
        """Return whether a lookup for another entry would have the same result."""
        is_later = log == self.log and leaf_index >= self.leaf_index
        return is_later and (self.signed is None or leaf_index < self.signed.size)


class _CheckpointCache(NamedTuple):
    """A cache of a log's latest checkpoints."""

    complete_at: float  #: when the signatures of witnesses and later keys were read
    read_at: float  #: when the last checkpoint was read
    cosigned: SignedCheckpoint | None = None
    last: SignedCheckpoint | None = None

    def find_covering(self, leaf_index: int) -> SignedCheckpoint | None:
        preferred = self.cosigned, self.last
        return next((signed for signed in preferred if signed and signed.size > leaf_index), None)


def _is_office_party(history: DocumentHistory, entry: StoredLedgerEntry, office: str) -> bool:
    if entry.is_confidential:
        return False
    values = verify_entry_opening(entry.leaf, entry.salt, entry.opening)
    codes = list_code_spellings(office)
    if codes & {values.get("from"), values.get("to"), values.get("served")}:
        return True
    if any(p.id == entry.package_id and p.sender in codes for p in history.packages):
        return True
    return any(
        delivery.package_id == entry.package_id
        and (delivery.address in codes or delivery.office_id in codes)
        and entry.delivery_id in (None, delivery.id)
        for delivery in history.deliveries
    )


def _iter_replaced(connection: sa.Connection, delivery: Delivery) -> Iterator[UUID]:
    """Yield the deliveries that a delivery replaces, directly or indirectly."""
    seen, before = {delivery.id}, delivery.redirect_of
    while before is not None and before not in seen:
        yield before
        seen.add(before)
        found = find_deliveries_with_bodies(connection, [before]).get(before)
        before = found.delivery.redirect_of if found else None


def _is_system_party(connection: sa.Connection, entry: StoredLedgerEntry, system_id: str) -> bool:
    """Return whether a system is the sender or recipient that a ledger entry concerns.

    An entry about the package itself concerns the systems of all its deliveries.
    """
    if entry.is_confidential:
        return False
    package = find_package(connection, entry.package_id)
    if package is not None and package.system_id == system_id:
        return True
    return has_delivery(connection, entry.package_id, system_id, entry.delivery_id)
