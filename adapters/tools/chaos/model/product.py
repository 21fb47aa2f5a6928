"""Wrap all calls from the model into the production code."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Container, Coroutine, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, Final, TypeVar
from uuid import UUID, uuid5

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from adapters.peer.process import Links
from adapters.tools.chaos.model.broker import Broker
from adapters.tools.chaos.model.country import Axis
from axis.broker.consumer import Taken
from axis.broker.notices import DeliveryNotice, IntakeNotice, parse_notice
from axis.broker.topology import intake_queue, system_queue
from axis.delivery.ids import NAMESPACE
from axis.delivery.lanes import Lane
from axis.directory.snapshot import Directory
from axis.envelope.limits import Limits
from axis.errors import AxisError, Refusal
from axis.services.attachments.inspection.guard import AttachmentGuard
from axis.services.attachments.inspection.signatures import SignatureChecker
from axis.services.audit.consistency import check
from axis.services.deliveries import mailbox as take
from axis.services.deliveries.actions import Act as Order
from axis.services.deliveries.actions import Order as Ordered
from axis.services.deliveries.actions import perform
from axis.services.deliveries.due import Due
from axis.services.deliveries.notification import Notifier
from axis.services.packages.commit import Committed, commit
from axis.services.packages.intake import submit
from axis.services.packages.reference_data import ReferenceSource
from axis.services.packages.validation import Reference, judge
from axis.services.retention.classes import classes
from axis.services.retention.purge import purge
from axis.settings import RetentionSettings, Settings
from axis.store import webhooks
from axis.store.deliveries import Round, mark_offered, save_round
from axis.store.engine import transaction
from axis.store.peers import peers
from axis.store.systems import queued_systems
from axis.trust.inspection.inspect import Inspection
from axis.workers.notary.term import NotaryTerm
from axis.workers.relay.inspectors import Examiners
from axis.workers.relay.pipeline import Pipeline
from axis.workers.webhooks.process import Courier

T = TypeVar("T")
Run = Callable[[Coroutine[Any, Any, T]], T]

_EXAMINERS: Final = Examiners(processes=0, limits=Limits(), second_opinion=False)


# --- the relay ---


def examine(body: bytes) -> Inspection | Refusal:
    """Inspect a package and return the inspection result or the refusal."""
    (inspection,) = _EXAMINERS.examine([body])
    return inspection


def references_of(axis: Axis) -> ReferenceSource:
    """Return the source of directory and certificates for the relay of an axis."""
    return ReferenceSource(axis.engine, limits=Limits(), trust=axis.trust)


def relay(
    axis: Axis,
    batch: Sequence[tuple[IntakeNotice, Inspection | Refusal]],
    reference: Reference,
    *,
    now: datetime,
) -> Committed:
    """Validate and record one batch as :mod:`axis.workers.relay.pipeline` does."""
    validated = [judge(notice, examined, reference, now=now) for notice, examined in batch]
    return commit(
        axis.engine,
        validated,
        redelivered=(),
        sealer=axis.sealer,
        clock=lambda: now,
        types=reference.types,
    )


def offered(axis: Axis, committed: Committed, *, now: datetime) -> None:
    """Mark the deliveries whose notices are in the receivers' queues as offered."""
    with transaction(axis.engine) as connection:
        queued = queued_systems(connection)
        notified = [notice.delivery_id for system, notice in committed.deliveries if system in queued]
        mark_offered(connection, notified, at=now)


def hand_in(
    axis: Axis, broker: Broker, body: bytes, system_id: str, run: Run[Any], *, now: datetime
) -> None:
    """Submit a package as an API does, by storing it and publishing an intake notice."""

    async def pieces() -> AsyncIterator[bytes]:
        yield body

    publisher: Any = broker
    run(
        submit(
            pieces(),
            system_id=system_id,
            door="model",
            now=now,
            bodies=axis.bodies,
            publisher=publisher,
            max_bytes=1 << 26,
        )
    )


def work_off(
    axis: Axis,
    broker: Broker,
    references: ReferenceSource,
    run: Run[Any],
    *,
    known: Container[UUID],
    now: datetime,
) -> list[UUID]:
    """Run the relay on the intake queues and return the ids of the validated packages.

    A redelivered notice of a package that already has a verdict is left out, because a redelivery
    after a crash is not a second submission.
    """

    async def have_queues(_systems: frozenset[str]) -> None:
        return None

    queues: Any = broker
    validated: list[UUID] = []
    checker = SignatureChecker(
        engine=axis.engine,
        settings=Settings(),
        bodies=axis.bodies,
        trust=references.trust,
        clock=lambda: now,
    )
    for lane in Lane:
        batch = broker.take(intake_queue(lane))
        if not batch:
            continue
        pipeline = Pipeline(
            engine=axis.engine,
            bodies=axis.bodies,
            reference=references,
            examiners=_EXAMINERS,
            guard=AttachmentGuard(checker),
            sealer=axis.sealer,
            consumer=queues,
            publisher=queues,
            have_queues=have_queues,
            clock=lambda: now,
            urgent=lane is Lane.EXPRESS,
        )

        async def work(pipeline: Pipeline = pipeline, batch: list[Taken] = batch) -> None:
            examined = await pipeline.examine(batch)
            validated.extend(
                package.notice.package_id
                for taken, package in examined.judged
                if not taken.redelivered or package.notice.package_id not in known
            )
            await pipeline.finish(examined)
            await pipeline.flush()

        run(work())
    return validated


def notices_for(broker: Broker, system_id: str) -> list[tuple[Taken, UUID]]:
    """Consume the notices in a system's queues and return each with its delivery id."""
    notices = []
    for lane in Lane:
        queue = system_queue(system_id, lane)
        for taken in broker.take(queue):
            notice = parse_notice(taken.body, queue=queue)
            assert isinstance(notice, DeliveryNotice)  # noqa: S101  nothing else goes there
            notices.append((taken, notice.delivery_id))
    return notices


# --- the receivers ---


def fetch(axis: Axis, delivery_id: UUID, system_id: str, now: datetime) -> bytes:
    """Fetch a delivery on behalf of a system and return its body."""
    _, body = take.fetch(
        axis.engine,
        axis.bodies,
        axis.sealer,
        delivery_id=delivery_id,
        system_id=system_id,
        now=now,
    )
    return body


def confirm(axis: Axis, delivery_id: UUID, system_id: str, now: datetime) -> None:
    """Confirm a delivery on behalf of a system."""
    take.confirm(axis.engine, axis.sealer, delivery_id=delivery_id, system_id=system_id, now=now)


def refuse(axis: Axis, delivery_id: UUID, system_id: str, now: datetime) -> None:
    """Refuse a delivery on behalf of a system."""
    take.refuse(
        axis.engine,
        axis.sealer,
        delivery_id=delivery_id,
        system_id=system_id,
        why="disk full",
        now=now,
    )


# --- the operator ---


def order(
    axis: Axis, act: str, deliveries: Sequence[UUID], *, now: datetime, to: str | None = None
) -> list[str]:
    """Apply an operator action to deliveries and return the codes of any refusals."""
    done = perform(
        axis.engine,
        axis.sealer,
        Ordered(act=Order(act), who="operator", why="model", to=to),
        deliveries,
        chosen={},
        act_id=uuid5(NAMESPACE, f"{act} {now}"),
        now=now,
    )
    return [refusal.code for _, refusal in done.refused]


def forget_bodies(axis: Axis, *, days: int, now: datetime) -> None:
    """Purge the documents that ended ``days`` days ago.

    Only the records change. With ``wall`` at 0, the files count as new and are kept.
    """
    kept = classes(RetentionSettings(documents_days=days), {"document": "documents"})
    purge(axis.engine, axis.bodies, axis.sealer, kept, now=now, wall=lambda: 0.0)


# --- the scheduler and the webhook sender ---


def schedule(axis: Axis, known: Directory, *, now: datetime) -> None:
    """Run one round of the scheduler at the time ``now``.

    ``known`` is the directory that it has cached, as in a scheduler that has run for long.
    """
    Due(
        engine=axis.engine,
        settings=axis.settings.clock,
        sealer=axis.sealer,
        clock=lambda: now,
        _directory=known,
    ).round()


def note_scheduler(axis: Axis, *, now: datetime) -> None:
    """Record that the scheduler has run until now."""
    with transaction(axis.engine) as connection:
        save_round(connection, Round(now))


def tell_queues(axis: Axis, broker: Broker, run: Run[int], *, now: datetime) -> None:
    """Run the scheduler's notifier to republish unqueued or unanswered notices."""
    queues: Any = broker
    notifier = Notifier(
        engine=axis.engine,
        publisher=queues,
        channel=queues,
        sealer=axis.sealer,
        settings=axis.settings.clock,
        clock=lambda: now,
        chance=lambda: 0.5,
    )
    with transaction(axis.engine) as connection:
        systems = queued_systems(connection)
    run(notifier.round(systems))


class _Courier(Courier):
    """A webhook sender with in-memory endpoints, so that no request leaves the process."""

    answers: bool = True

    async def push(self, *args: Any, **_words: Any) -> int:
        """Return the HTTP status code of the simulated endpoint."""
        if not self.answers:
            raise AxisError("webhook.failed", url=args[0].url, reason="HTTP 503")
        return 200


def push(axis: Axis, run: Run[None], *, answers: bool, now: datetime) -> None:
    """Send the due webhook notifications to endpoints that either accept them or fail."""
    settings = axis.settings

    async def rounds() -> None:
        courier = _Courier(axis.engine, settings, _COURIER_KEY, clock=lambda: now)
        courier.answers = answers
        await courier.round(wait=True)
        await courier.close()

    run(rounds())


_COURIER_KEY: Final = Ed25519PrivateKey.from_private_bytes(b"k" * 32)


def note_told(axis: Axis, system_id: str, deliveries: Sequence[UUID], *, now: datetime) -> None:
    """Record the deliveries that a webhook system has to be notified of."""
    with transaction(axis.engine) as connection:
        webhooks.note_pushes(connection, system_id, deliveries, at=now)


# --- the link ---


def link_round(axis: Axis, client: object, run: Run[int], *, now: datetime) -> None:
    """Run one round of the peer link, with ``client`` in place of its HTTP client."""
    links: Any = Links(axis.engine, axis.settings, axis.sealer, clock=lambda: now)
    links.client = lambda _peer: client
    with transaction(axis.engine) as connection:
        (peer,) = peers(connection)
    run(links.round(replace(peer)))


# --- the ledger ---


def place_entries(axis: Axis, *, now: datetime) -> None:
    """Run the notary to sequence all ledger entries, without signing a checkpoint."""
    office = NotaryTerm(
        axis.engine, axis.settings, holder="model", now=lambda: now, elapsed=lambda: 0.0
    )
    office.round()


def contradictions(axis: Axis) -> list[str]:
    """Return the findings of the product's consistency check."""
    findings = check(axis.engine, axis.bodies, axis.sealer)
    return [f"{finding.invariant} {finding.what}: {finding.name}" for finding in findings]
