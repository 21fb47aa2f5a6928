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
=====  ==========================================================================================

``axis ledger verify`` verifies the Merkle tree and its signatures.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.broker.connection import connected, open_channel
from axis.broker.topology import PARKED_QUEUE, UNROUTED_QUEUE, declare_topology
from axis.ledger.entry import Sealer
from axis.ledger.events import Event
from axis.ledger.merkle import leaf_hash
from axis.services.accounts.access_log_days import changed_days
from axis.services.accounts.admin_actions import changed_acts
from axis.settings import Settings
from axis.store.bodies import Bodies
from axis.store.bodies.errors import BodyCorruptError, BodyMissingError
from axis.store.checkpoints import checkpoints_of
from axis.store.detached_attachments import package_parts_after
from axis.store.engine import transaction
from axis.store.invariants import contradictions, missing_entries, packages_after
from axis.store.ledger import entries_between, head_size, latest_log

#: The invariant that each kind of contradiction violates.
INVARIANTS: Final[Mapping[str, str]] = {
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
}

_FROM_RECORDS: Final = (
    "accepted-without-delivery",
    "delivery-without-evidence",
    "delivered-twice",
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
CHUNK: Final = 1000


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """A violation of a consistency invariant."""

    what: str
    name: str  #: the id of a package, delivery, entry or admin action, a day, or a queue name

    @property
    def invariant(self) -> str:
        """The identifier of the violated invariant, from I1 to I8."""
        return INVARIANTS[self.what]


def check(
    engine: sa.Engine,
    bodies: Bodies,
    sealer: Sealer,
    *,
    deep: bool = False,
    queues: Mapping[str, int] | None = None,
    told: Callable[[int], None] = lambda _count: None,
) -> Iterator[Finding]:
    """Check the database, bodies, queues and ledger, and yield each invariant violation.

    Args:
        engine: the database.
        bodies: the store of package bytes.
        sealer: calculates the expected ids of ledger entries.
        deep: read every body and check its digest, not only its size.
        queues: number of messages in queues that should be empty, by kind of finding.
        told: a progress callback that receives the number of packages checked.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    for name in _FROM_RECORDS:
        with transaction(engine) as connection:
            record_ids = contradictions(connection, name)
        yield from (Finding(what=name, name=str(record_id)) for record_id in record_ids)
    yield from _packages(engine, bodies, sealer, deep=deep, told=told)
    yield from _parts(engine, bodies, deep=deep)
    yield from _ledger(engine)
    yield from (Finding(what=what, name=str(action_id)) for what, action_id in changed_acts(engine))
    yield from (Finding(what="readings-changed", name=str(day)) for day in changed_days(engine))
    for what, count in (queues or {}).items():
        if count:
            yield Finding(what=what, name=f"{count} notices")


def count_parked(settings: Settings) -> Mapping[str, int]:
    """Return the number of messages in queues that should be empty, for :func:`check`.

    Raises:
        BusUnavailableError: RabbitMQ cannot be reached.
    """

    async def count() -> Mapping[str, int]:
        async with connected(settings.amqp.url, name="axis audit") as connection:
            channel = await open_channel(connection, confirms=False)
            await declare_topology(channel)
            parked = await channel.queue_declare(PARKED_QUEUE, passive=True)
            unrouted = await channel.queue_declare(UNROUTED_QUEUE, passive=True)
            return {
                "notice-parked": parked.message_count or 0,
                "notice-unrouted": unrouted.message_count or 0,
            }

    return asyncio.run(count())


def _packages(
    engine: sa.Engine,
    bodies: Bodies,
    sealer: Sealer,
    *,
    deep: bool,
    told: Callable[[int], None],
) -> Iterator[Finding]:
    last: UUID | None = None
    while True:
        # One short transaction per chunk: on SQLite a long one would block the relay.
        findings: list[Finding] = []
        with transaction(engine) as connection:
            rows = packages_after(connection, last, limit=CHUNK)
            for accepted, event, what in (
                (True, Event.SUBMISSION_ACCEPTANCE, "acceptance-without-evidence"),
                (False, Event.SUBMISSION_REJECTION, "rejection-without-evidence"),
            ):
                wanted = {
                    row.id: sealer.entry_id(event, row.id)
                    for row in rows
                    if row.accepted is accepted
                }
                missing = missing_entries(connection, wanted)
                findings += [Finding(what=what, name=str(record_id)) for record_id in missing]
        if not rows:
            return
        last = rows[-1].id
        yield from findings
        for row in rows:
            if row.accepted and not row.purged:
                yield from _body(bodies, row.id, row.digest, row.size_bytes, deep=deep)
        told(len(rows))


def _body(
    bodies: Bodies, package_id: object, digest: bytes, size_bytes: int, *, deep: bool
) -> Iterator[Finding]:
    try:
        if deep:
            bodies.read(digest)
            return
        if bodies.size_of(digest) != size_bytes:
            yield Finding(what="body-corrupt", name=str(package_id))
    except BodyMissingError:
        yield Finding(what="body-missing", name=str(package_id))
    except BodyCorruptError:
        yield Finding(what="body-corrupt", name=str(package_id))


def _parts(engine: sa.Engine, bodies: Bodies, *, deep: bool) -> Iterator[Finding]:
    """Check the sizes of detached attachments and, with ``deep``, their digests."""
    last: tuple[UUID, str] | None = None
    while True:
        with transaction(engine) as connection:
            attachments = package_parts_after(connection, last, limit=CHUNK)
        if not attachments:
            return
        last = (attachments[-1].package_id, attachments[-1].content_id)
        for attachment in attachments:
            name = f"{attachment.package_id} cid:{attachment.content_id}"
            try:
                size = bodies.check(attachment.digest) if deep else bodies.size_of(attachment.digest)
                if size != attachment.size_bytes:
                    yield Finding(what="part-corrupt", name=name)
            except BodyMissingError:
                yield Finding(what="part-missing", name=name)
            except BodyCorruptError:
                yield Finding(what="part-corrupt", name=name)


def _ledger(engine: sa.Engine) -> Iterator[Finding]:
    with transaction(engine) as connection:
        log = latest_log(connection)
        size = head_size(connection, log) or 0 if log is not None else 0
        checkpoints = checkpoints_of(connection, log) if log is not None else []
    expected = 0
    for start in range(0, size, CHUNK):
        with transaction(engine) as connection:
            entries = list(entries_between(connection, log or 0, start, min(start + CHUNK, size)))
        for entry in entries:
            if entry.leaf_index != expected:
                yield Finding(what="ledger-gap", name=f"{log}/{expected}")
                expected = entry.leaf_index or 0
            if leaf_hash(entry.leaf) != entry.leaf_hash:
                yield Finding(what="ledger-hash", name=f"{log}/{entry.leaf_index}")
            expected += 1
    if expected != size:
        yield Finding(what="ledger-gap", name=f"{log}/{expected}")
    for checkpoint in checkpoints:
        if checkpoint.size > size:
            yield Finding(what="checkpoint-beyond-ledger", name=f"{log}/{checkpoint.size}")
