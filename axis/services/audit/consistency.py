"""Check the invariants of database, bodies, queues and ledger, and report violations.

=====  ==========================================================================================
I1     every accepted package has its bytes, its ledger entry and its deliveries
I2     no step takes effect twice
I3     no delivery of a refused package; no ledger entry or request without a package
I4     the ledger has no gaps, and every entry has its hash
I5     no checkpoint covers more entries than the ledger has
I6     states and timestamps are consistent
I7     every refusal has a reason and a ledger entry; no message stays in a parking queue
I8     the admin actions and the access log match the ledger
I9     the delivery invariants hold; a second copy for an office belongs to I2
=====  ==========================================================================================

``axis ledger verify`` verifies the Merkle tree and its signatures.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import chain
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.broker.connection import open_channel, open_connection
from axis.broker.queues import read_queue_counts
from axis.broker.topology import PARKED_QUEUE, UNROUTED_QUEUE, declare_topology
from axis.delivery.invariant_names import DeliveryInvariant
from axis.errors import Refusal
from axis.ledger.entry import EntrySealer
from axis.ledger.events import LedgerEvent
from axis.ledger.merkle import hash_leaf
from axis.services.accounts.access_log_days import find_tampered_days
from axis.services.accounts.admin_actions import find_tampered_admin_actions
from axis.services.deliveries.invariants import FAILURE_CODE, iter_all_violations
from axis.settings import Settings
from axis.store.bodies import BodyStore
from axis.store.bodies.errors import BodyCorruptError, BodyMissingError
from axis.store.checkpoints import list_checkpoints
from axis.store.detached_attachments import list_unpurged_attachments
from axis.store.engine import transaction
from axis.store.invariants import (
    find_invariant_violations,
    find_missing_ledger_entries,
    list_package_summaries,
)
from axis.store.ledger import find_latest_log, find_log_size, list_entries_in_range
from axis.store.recovery import select_items

#: The invariant that each kind of contradiction violates.
INVARIANT_BY_VIOLATION: Final[Mapping[str, str]] = {
    "accepted-without-delivery": "I1",
    "delivery-without-evidence": "I1",
    "acceptance-without-evidence": "I1",
    "body-missing": "I1",
    "body-corrupt": "I1",
    "part-missing": "I1",
    "part-corrupt": "I1",
    "delivered-twice": "I2",
    "entry-twice": "I2",
    "delivery-of-a-refused-package": "I3",
    "entry-without-package": "I3",
    "request-without-package": "I3",
    "ledger-gap": "I4",
    "ledger-hash": "I4",
    "checkpoint-beyond-ledger": "I5",
    "state-without-its-instant": "I6",
    "confirmed-before-fetched": "I6",
    "recalled-and-given-out": "I6",
    "redirected-without-another": "I6",
    "refused-without-reason": "I7",
    "accepted-with-reason": "I7",
    "rejection-without-evidence": "I7",
    "notice-parked": "I7",
    "notice-unrouted": "I7",
    "act-without-evidence": "I8",
    "act-changed": "I8",
    "readings-changed": "I8",
    "delivery-invariant": "I9",
    "document-unchecked": "I9",
}

_DATABASE_CHECKS: Final = (
    "accepted-without-delivery",
    "delivery-without-evidence",
    "entry-twice",
    "delivery-of-a-refused-package",
    "entry-without-package",
    "request-without-package",
    "state-without-its-instant",
    "confirmed-before-fetched",
    "recalled-and-given-out",
    "redirected-without-another",
    "refused-without-reason",
    "accepted-with-reason",
)


#: Number of rows that are read at once.
BATCH_SIZE: Final = 1000


@dataclass(frozen=True, slots=True, kw_only=True)
class InvariantViolation:
    """A violation of a consistency invariant."""

    what: str
    name: str  #: the id of a package, delivery, entry or admin action, a day, or a queue name
    problem: Refusal | None = field(default=None, compare=False)  #: for a delivery invariant

    @property
    def invariant(self) -> str:
        """The identifier of the violated invariant, from I1 to I9."""
        return INVARIANT_BY_VIOLATION[self.what]


def check_consistency(
    engine: sa.Engine,
    bodies: BodyStore,
    sealer: EntrySealer,
    *,
    deep: bool = False,
    with_documents: bool = True,
    queues: Mapping[str, int] | None = None,
    told: Callable[[int], None] = lambda _count: None,
) -> Iterator[InvariantViolation]:
    """Yield each inconsistency in the database, package storage, queues and ledger.

    Args:
        engine: the database.
        bodies: the store of package bytes.
        sealer: calculates the expected ids of ledger entries.
        deep: read every body and check its digest, not only its size.
        with_documents: also check the documents against the delivery invariants.
        queues: number of messages in queues that should be empty, by kind of finding.
        told: a progress callback that receives the number of packages checked.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    for name in _DATABASE_CHECKS:
        with transaction(engine) as connection:
            record_ids = find_invariant_violations(connection, name)
        yield from (InvariantViolation(what=name, name=str(record_id)) for record_id in record_ids)
    with transaction(engine) as connection:  # an operator has recorded the loss of this content
        closed = {i.subject for i in select_items(connection, with_closed=True) if i.closed_at}
    for found in chain(
        _check_packages(engine, bodies, sealer, deep=deep, told=told),
        _check_attachments(engine, bodies, deep=deep),
    ):
        if found.what not in ("body-missing", "part-missing") or found.name[:36] not in closed:
            yield found
    for problem in iter_all_violations(engine, datetime.now(UTC)) if with_documents else ():
        yield _to_finding(problem)
    yield from _check_ledger(engine)
    yield from (
        InvariantViolation(what=what, name=str(action_id))
        for what, action_id in find_tampered_admin_actions(engine)
    )
    yield from (
        InvariantViolation(what="readings-changed", name=str(day))
        for day in find_tampered_days(engine)
    )
    for what, count in (queues or {}).items():
        if count:
            yield InvariantViolation(what=what, name=f"{count} notices")


def _to_finding(problem: Refusal) -> InvariantViolation:
    if problem.code == FAILURE_CODE:
        return InvariantViolation(what="document-unchecked", name=str(problem.facts["document"]))
    is_copy = problem.facts["invariant"] == DeliveryInvariant.ONCE
    what = "delivered-twice" if is_copy else "delivery-invariant"
    return InvariantViolation(what=what, name=str(problem.facts["delivery"]), problem=problem)


def count_parked_notices(settings: Settings) -> Mapping[str, int]:
    """Return the message count of each RabbitMQ queue that should be empty.

    Raises:
        BusUnavailableError: RabbitMQ cannot be reached.
    """

    async def count() -> Mapping[str, int]:
        async with open_connection(settings.amqp.url, name="axis audit") as connection:
            channel = await open_channel(connection, confirms=False)
            await declare_topology(channel)
            return {
                "notice-parked": (await read_queue_counts(channel, PARKED_QUEUE)).messages,
                "notice-unrouted": (await read_queue_counts(channel, UNROUTED_QUEUE)).messages,
            }

    return asyncio.run(count())


def _check_packages(
    engine: sa.Engine,
    bodies: BodyStore,
    sealer: EntrySealer,
    *,
    deep: bool,
    told: Callable[[int], None],
) -> Iterator[InvariantViolation]:
    last: UUID | None = None
    while True:
        # One short transaction per chunk: on SQLite a long one would block the relay.
        findings: list[InvariantViolation] = []
        with transaction(engine) as connection:
            rows = list_package_summaries(connection, last, limit=BATCH_SIZE)
            for accepted, event, what in (
                (True, LedgerEvent.SUBMISSION_ACCEPTANCE, "acceptance-without-evidence"),
                (False, LedgerEvent.SUBMISSION_REJECTION, "rejection-without-evidence"),
            ):
                wanted = {
                    row.id: sealer.entry_id(event, row.id)
                    for row in rows
                    if row.accepted is accepted
                }
                missing = find_missing_ledger_entries(connection, wanted)
                findings += [
                    InvariantViolation(what=what, name=str(record_id)) for record_id in missing
                ]
        if not rows:
            return
        last = rows[-1].id
        yield from findings
        for row in rows:
            if row.accepted and not row.purged:
                yield from _check_body(bodies, row.id, row.digest, row.size_bytes, deep=deep)
        told(len(rows))


def _check_body(
    bodies: BodyStore, package_id: object, digest: bytes, size_bytes: int, *, deep: bool
) -> Iterator[InvariantViolation]:
    try:
        if deep:
            bodies.read(digest)
            return
        if bodies.get_size(digest) != size_bytes:
            yield InvariantViolation(what="body-corrupt", name=str(package_id))
    except BodyMissingError:
        yield InvariantViolation(what="body-missing", name=str(package_id))
    except BodyCorruptError:
        yield InvariantViolation(what="body-corrupt", name=str(package_id))


def _check_attachments(
    engine: sa.Engine, bodies: BodyStore, *, deep: bool
) -> Iterator[InvariantViolation]:
    """Check that separately uploaded attachments have their recorded sizes.

    If ``deep`` is true, their digests are checked as well.
    """
    last: tuple[UUID, str] | None = None
    while True:
        with transaction(engine) as connection:
            attachments = list_unpurged_attachments(connection, last, limit=BATCH_SIZE)
        if not attachments:
            return
        last = (attachments[-1].package_id, attachments[-1].content_id)
        for attachment in attachments:
            name = f"{attachment.package_id} cid:{attachment.content_id}"
            try:
                size = (
                    bodies.check(attachment.digest) if deep else bodies.get_size(attachment.digest)
                )
                if size != attachment.size_bytes:
                    yield InvariantViolation(what="part-corrupt", name=name)
            except BodyMissingError:
                yield InvariantViolation(what="part-missing", name=name)
            except BodyCorruptError:
                yield InvariantViolation(what="part-corrupt", name=name)


def _check_ledger(engine: sa.Engine) -> Iterator[InvariantViolation]:
    with transaction(engine) as connection:
        log = find_latest_log(connection)
        size = find_log_size(connection, log) or 0 if log is not None else 0
        checkpoints = list_checkpoints(connection, log) if log is not None else []
    expected = 0
    for start in range(0, size, BATCH_SIZE):
        with transaction(engine) as connection:
            entries = list(
                list_entries_in_range(connection, log or 0, start, min(start + BATCH_SIZE, size))
            )
        for entry in entries:
            if entry.leaf_index != expected:
                yield InvariantViolation(what="ledger-gap", name=f"{log}/{expected}")
                expected = entry.leaf_index or 0
            if hash_leaf(entry.leaf) != entry.leaf_hash:
                yield InvariantViolation(what="ledger-hash", name=f"{log}/{entry.leaf_index}")
            expected += 1
    if expected != size:
        yield InvariantViolation(what="ledger-gap", name=f"{log}/{expected}")
    for checkpoint in checkpoints:
        if checkpoint.size > size:
            yield InvariantViolation(
                what="checkpoint-beyond-ledger", name=f"{log}/{checkpoint.size}"
            )
