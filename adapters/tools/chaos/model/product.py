"""Wrap all calls from the model into the production code."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from functools import partial
from hashlib import sha256
from typing import Any, Final, TypeVar
from uuid import UUID, uuid5

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from adapters.peer.process import PeerLinkManager
from adapters.tools.chaos.model.broker import InMemoryBroker
from adapters.tools.chaos.model.country import START_TIME, SimulatedAxis
from axis.broker.consumer import ConsumedMessage
from axis.broker.notices import DeliveryNotice, IntakeNotice, parse_notice
from axis.broker.topology import get_intake_queue, get_system_queue
from axis.delivery.admission.context import ReferenceData
from axis.delivery.document_state import DocumentState
from axis.delivery.model.ids import PACKAGE_ID_NAMESPACE
from axis.delivery.model.values import Delivery
from axis.delivery.tasks.derivation import OfficeTask
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import OperatorAction
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError, Refusal
from axis.services.attachments.cleanup import clean_up_attachments
from axis.services.attachments.inspection.guard import AttachmentGuard
from axis.services.attachments.inspection.quarantine import block_file
from axis.services.attachments.inspection.signatures import SignatureChecker
from axis.services.attachments.storage import record_stored_attachment
from axis.services.audit.consistency import check_consistency
from axis.services.certificates.trust_source import TrustSource
from axis.services.deliveries import mailbox, stuck
from axis.services.deliveries.actions import apply_operator_action
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.deliveries.notification import DeliveryNotifier
from axis.services.documents.history import load_document_history
from axis.services.offices.queries import load_current_directory
from axis.services.packages.commit import RecordedBatch, commit_batch
from axis.services.packages.detached_attachments import load_detached_attachments
from axis.services.packages.intake import submit_package
from axis.services.packages.reference_data import ReferenceDataCache
from axis.services.packages.validation import validate_inspected_package
from axis.services.reports import tasks
from axis.services.retention.classes import build_retention_rules
from axis.services.retention.purge import purge_expired_bodies
from axis.settings import RetentionSettings
from axis.store import webhooks
from axis.store.deliveries import mark_offered
from axis.store.delivery_filter import DeliveryFilter
from axis.store.engine import transaction
from axis.store.peers import select_peers
from axis.store.scheduler import SchedulerRun, save_scheduler_run
from axis.store.systems import list_queued_systems
from axis.trust.inspection.inspect import PackageInspection
from axis.workers.notary.term import ActiveNotary
from axis.workers.relay.contents import PackageContents
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.pipeline import RelayPipeline
from axis.workers.webhooks.process import WebhookSender

T = TypeVar("T")
CoroutineRunner = Callable[[Coroutine[Any, Any, T]], T]

_INSPECTORS: Final = PackageInspectors(processes=0, limits=PackageLimits(), second_opinion=False)


# --- the relay ---


def inspect_body(body: bytes, reference: ReferenceData) -> PackageInspection | Refusal:
    """Inspect a package and return the inspection result or the refusal."""
    (inspection,) = _INSPECTORS.inspect_packages([body], reference.types)
    return inspection


def create_reference_source(axis: SimulatedAxis) -> ReferenceDataCache:
    """Create the cache that supplies a relay with the directory and certificates."""
    grace = timedelta(days=axis.settings.directory.grace_days)
    return ReferenceDataCache(axis.engine, limits=PackageLimits(), trust=axis.trust, grace=grace)


def relay_batch(
    axis: SimulatedAxis,
    batch: Sequence[tuple[IntakeNotice, PackageInspection | Refusal]],
    reference: ReferenceData,
    *,
    now: datetime,
) -> RecordedBatch:
    """Validate and record one batch as :mod:`axis.workers.relay.pipeline` does."""
    inspections = [(notice.system_id, examined) for notice, examined in batch]
    uploads = load_detached_attachments(axis.engine, inspections, now=now)
    guard = _create_guard(axis, TrustSource(axis.engine, axis.trust), now)
    policy = guard.choose_policy(reference.blocked, is_upgraded=reference.is_upgraded)
    validated = []
    for notice, examined in batch:
        parts = uploads.get(notice.system_id, {})
        package = validate_inspected_package(notice, examined, reference, now=now, parts=parts)
        if package.admission is not None:
            read = partial(axis.bodies.read, bytes.fromhex(notice.digest))
            admission = guard.inspect(package.admission, read, notice.system_id, policy)
            package = replace(package, admission=admission)
        validated.append(package)
    return commit_batch(
        axis.engine,
        validated,
        redelivered=(),
        sealer=axis.sealer,
        clock=lambda: now,
        types=reference.types,
    )


def _create_guard(axis: SimulatedAxis, trust: TrustSource, now: datetime) -> AttachmentGuard:
    checker = SignatureChecker(
        engine=axis.engine,
        settings=axis.settings,
        bodies=axis.bodies,
        trust=trust,
        clock=lambda: now,
    )
    return AttachmentGuard(checker)


def record_offered(axis: SimulatedAxis, committed: RecordedBatch, *, now: datetime) -> None:
    """Mark deliveries as offered if their notices have been queued for the receivers."""
    with transaction(axis.engine) as connection:
        queued = list_queued_systems(connection)
        notified = [
            notice.delivery_id for system, notice in committed.deliveries if system in queued
        ]
        mark_offered(connection, notified, at=now)


def submit_to_broker(
    axis: SimulatedAxis,
    broker: InMemoryBroker,
    body: bytes,
    system_id: str,
    run: CoroutineRunner[Any],
    *,
    now: datetime,
) -> None:
    """Store a package and publish its intake notice, as the APIs do."""

    async def pieces() -> AsyncIterator[bytes]:
        yield body

    publisher: Any = broker
    run(
        submit_package(
            pieces(),
            system_id=system_id,
            door="model",
            now=now,
            bodies=axis.bodies,
            publisher=publisher,
            max_bytes=1 << 26,
        )
    )


def upload_attachment(
    axis: SimulatedAxis, content: bytes, system_id: str, *, now: datetime
) -> None:
    """Store a detached attachment on behalf of a system."""
    record_stored_attachment(axis.engine, system_id, axis.bodies.put(content), {}, now)


def process_intake_queues(
    axis: SimulatedAxis,
    broker: InMemoryBroker,
    references: ReferenceDataCache,
    run: CoroutineRunner[Any],
    *,
    now: datetime,
) -> None:
    """Run the relay on the intake queues."""

    async def declare_queues(_systems: frozenset[str]) -> None:
        return None

    queues: Any = broker
    stopped = asyncio.Event()
    stopped.set()  # the pipeline never pauses
    for lane in PriorityLane:
        if not broker.count_messages(get_intake_queue(lane)):
            continue
        broker.consumed_queue = get_intake_queue(lane)
        is_urgent = lane is PriorityLane.EXPRESS
        pipeline = RelayPipeline(
            engine=axis.engine,
            contents=PackageContents(bodies=axis.bodies, inspectors=_INSPECTORS, urgent=is_urgent),
            reference=references,
            inspectors=_INSPECTORS,
            guard=_create_guard(axis, references.trust, now),
            sealer=axis.sealer,
            consumer=queues,
            publisher=queues,
            declare_queues=declare_queues,
            clock=lambda: now,
            urgent=is_urgent,
        )

        run(pipeline.run(axis.settings.relay, stopped, lambda _: None))


def consume_notices(broker: InMemoryBroker, system_id: str) -> list[tuple[ConsumedMessage, UUID]]:
    """Consume the notices in a system's queues and return each with its delivery id."""
    notices = []
    for lane in PriorityLane:
        queue = get_system_queue(system_id, lane)
        for taken in broker.consume_batch(queue):
            notice = parse_notice(taken.body, queue=queue)
            assert isinstance(notice, DeliveryNotice)  # noqa: S101  nothing else goes there
            notices.append((taken, notice.delivery_id))
    return notices


# --- the receivers ---


def list_mailbox(axis: SimulatedAxis, system_id: str) -> list[Delivery]:
    """Return the deliveries that a system sees in its mailbox, in their order."""
    listed = mailbox.list_pending_deliveries(axis.engine, system_id, limit=None)
    return [item.delivery for item in listed]


def fetch_delivery(axis: SimulatedAxis, delivery_id: UUID, system_id: str, now: datetime) -> bytes:
    """Fetch a delivery on behalf of a system and return its body."""
    _, body = mailbox.fetch_delivery(
        axis.engine,
        axis.bodies,
        axis.sealer,
        delivery_id=delivery_id,
        system_id=system_id,
        now=now,
    )
    return body


def confirm_delivery(axis: SimulatedAxis, delivery_id: UUID, system_id: str, now: datetime) -> None:
    """Confirm a delivery on behalf of a system."""
    mailbox.confirm_delivery(
        axis.engine, axis.sealer, delivery_id=delivery_id, system_id=system_id, now=now
    )


def refuse_delivery(axis: SimulatedAxis, delivery_id: UUID, system_id: str, now: datetime) -> None:
    """Refuse a delivery on behalf of a system."""
    mailbox.refuse_delivery(
        axis.engine,
        axis.sealer,
        delivery_id=delivery_id,
        system_id=system_id,
        why="disk full",
        now=now,
    )


# --- the operator ---


def run_operator_action(
    axis: SimulatedAxis,
    act: str,
    deliveries: Sequence[UUID],
    *,
    now: datetime,
    to: str | None = None,
    cause: str | None = None,
) -> list[str]:
    """Apply an operator action to deliveries and return the codes of any refusals.

    ``cause`` is the cause by which the operator has selected them.
    """
    done = apply_operator_action(
        axis.engine,
        axis.sealer,
        ActionRequest(act=OperatorAction(act), who="operator", why="model", to=to),
        deliveries,
        chosen={"cause": cause} if cause else {},
        act_id=uuid5(PACKAGE_ID_NAMESPACE, f"{act} {now}"),
        now=now,
    )
    return [refusal.code for _, refusal in done.refused]


def block_attachment(axis: SimulatedAxis, content: bytes, *, now: datetime) -> None:
    """Block a file, as ``axis attachment block`` does."""
    digest = sha256(content).digest()
    block_file(axis.engine, axis.sealer, digest, who="operator", why="model", now=now)


def purge_old_bodies(axis: SimulatedAxis, *, days: int, now: datetime) -> None:
    """Purge the documents that ended ``days`` days ago, and the unused attachments.

    Only the records change. With ``wall`` at 0, the files count as new and are kept.
    """
    kept = build_retention_rules(RetentionSettings(documents_days=days), {"document": "documents"})
    purge_expired_bodies(axis.engine, axis.bodies, axis.sealer, kept, now=now, wall=lambda: 0.0)
    clean_up_attachments(axis.engine, axis.bodies, axis.settings.parts, now=now, wall=lambda: 0.0)


# --- the scheduler and the webhook sender ---


def create_scheduler(axis: SimulatedAxis) -> DeliveryScheduler:
    """Create a scheduler that has not run yet. The caller sets its clock before each round."""
    return DeliveryScheduler(
        engine=axis.engine,
        settings=axis.settings.clock,
        sealer=axis.sealer,
        clock=lambda: START_TIME,
    )


def record_scheduler_round(axis: SimulatedAxis, *, now: datetime) -> None:
    """Record the given time as the scheduler's most recent run."""
    with transaction(axis.engine) as connection:
        save_scheduler_run(connection, SchedulerRun(now))


def republish_notices(
    axis: SimulatedAxis, broker: InMemoryBroker, run: CoroutineRunner[int], *, now: datetime
) -> None:
    """Republish the delivery notices that were never queued or never answered.

    This runs the scheduler's notifier.
    """
    queues: Any = broker
    notifier = DeliveryNotifier(
        engine=axis.engine,
        publisher=queues,
        channel=queues,
        sealer=axis.sealer,
        settings=axis.settings.clock,
        clock=lambda: now,
        chance=lambda: 0.5,
    )
    with transaction(axis.engine) as connection:
        systems = list_queued_systems(connection)
    run(notifier.run_round(systems))


class _InMemoryWebhookSender(WebhookSender):
    """A webhook sender that calls in-memory endpoints instead of using the network."""

    answers: bool = True

    async def push(self, *args: Any, **_words: Any) -> int:
        """Return the HTTP status code of the simulated endpoint."""
        if not self.answers:
            raise AxisError("webhook.failed", url=args[0].url, reason="HTTP 503", timeout_s=10)
        return 200


def send_webhooks(
    axis: SimulatedAxis, run: CoroutineRunner[None], *, answers: bool, now: datetime
) -> None:
    """Send all due webhook notifications to simulated endpoints.

    The endpoints accept them if ``answers`` is true, and fail otherwise.
    """
    settings = axis.settings

    async def rounds() -> None:
        courier = _InMemoryWebhookSender(axis.engine, settings, _WEBHOOK_KEY, clock=lambda: now)
        courier.answers = answers
        await courier.run_round(wait=True)
        if answers:  # an open circuit breaker lets only one notification through at first
            await courier.run_round(wait=True)
        await courier.close()

    run(rounds())


_WEBHOOK_KEY: Final = Ed25519PrivateKey.from_private_bytes(b"k" * 32)


def record_pending_webhooks(
    axis: SimulatedAxis, system_id: str, deliveries: Sequence[UUID], *, now: datetime
) -> None:
    """Record pending webhook notifications for a system's deliveries."""
    with transaction(axis.engine) as connection:
        webhooks.save_webhook_pushes(connection, system_id, deliveries, at=now)


# --- the link ---


def run_link_round(
    axis: SimulatedAxis, client: object, run: CoroutineRunner[int], *, now: datetime
) -> None:
    """Synchronise once with the peer, using ``client`` instead of a real HTTP client."""
    links: Any = PeerLinkManager(axis.engine, axis.settings, axis.sealer, clock=lambda: now)
    links.create_client = lambda _peer: client
    with transaction(axis.engine) as connection:
        (peer,) = select_peers(connection)
    run(links.run_once(replace(peer)))


# --- the readers ---

_MAX_ROWS: Final = 1000


def trace_document(axis: SimulatedAxis, package_id: UUID) -> DocumentState:
    """Return the state with which ``axis trace`` starts."""
    return load_document_history(axis.engine, str(package_id)).derive_states()[0]


def list_tasks(axis: SimulatedAxis, *, now: datetime) -> list[OfficeTask]:
    """Return the tasks that ``axis report tasks`` lists."""
    directory = load_current_directory(axis.engine)
    return tasks.list_tasks(axis.engine, directory, now=now, first=START_TIME.date())


def list_stuck(axis: SimulatedAxis, *, now: datetime) -> list[Delivery]:
    """Return the deliveries that ``axis stuck`` lists."""
    chosen = stuck.build_report_filter(DeliveryFilter(), axis.settings, now)
    return [match.delivery for match in stuck.find_deliveries(axis.engine, chosen, limit=_MAX_ROWS)]


# --- the ledger ---


def sequence_ledger_entries(axis: SimulatedAxis, *, now: datetime) -> None:
    """Assign ledger positions to all pending entries without signing a checkpoint."""
    office = ActiveNotary(
        axis.engine, axis.settings, holder="model", now=lambda: now, elapsed=lambda: 0.0
    )
    office.run_round()


def list_inconsistencies(axis: SimulatedAxis) -> list[str]:
    """Run the built-in consistency check and return its findings."""
    findings = check_consistency(axis.engine, axis.bodies, axis.sealer)
    return [f"{finding.invariant} {finding.what}: {finding.name}" for finding in findings]
