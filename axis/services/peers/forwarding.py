"""Forward packages to a peer axis, and record their delivery status at that peer.

Every step is idempotent, because the peer also identifies a package by its bytes. All functions
raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

import itertools
import logging
import random
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import asdict, dataclass, replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.errors import DeliveryEndedError, DeliveryUnknownError, TransitionRefusedError
from axis.delivery.forwarding import (
    PeerDeliveryReport,
    apply_peer_outcome,
    compute_routing_time,
    fetch_for_peer,
    follow_peer_redirection,
    is_being_withdrawn,
    list_blocked_deliveries,
    recall_forwarded_delivery,
)
from axis.delivery.model.change_set import DeliveryChanges
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.backoff import RetryPolicy, compute_backoff
from axis.delivery.transport.states import OPEN_STATES, DeliveryEvent
from axis.directory.moves import is_outside_office
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.deliveries.mailbox import apply_delivery_step, lock_system_delivery
from axis.services.documents.events import (
    load_documents,
    load_documents_for_offices,
    save_link_event,
)
from axis.services.packages.peer_headers import PeerHeaders
from axis.store.bodies import BodyStore
from axis.store.bodies.threads import enter_in_thread
from axis.store.deliveries import (
    find_deliveries_with_bodies,
    lock_deliveries,
    lock_delivery_with_digest,
)
from axis.store.delivery_changes import save_changes
from axis.store.detached_attachments import select_detached_attachments
from axis.store.directory import load_latest_directory
from axis.store.documents import LoadDepth, LoadScope
from axis.store.engine import transaction
from axis.store.ledger import find_entry_by_id
from axis.store.peers import (
    ForwardedDelivery,
    ForwardingBundle,
    PeerRefusalRecord,
    PendingForward,
    count_peer_refusals,
    delete_forwarded_deliveries,
    list_deliveries_to_poll,
    list_pending_forwards,
    list_unaccepted_deliveries,
    mark_delivery_polled,
    mark_package_resent,
    save_forwarded_deliveries,
    save_peer_refusal,
    select_vxp_link_ids,
)
from axis.store.recovery import find_lost_period

log = logging.getLogger(__name__)

#: Deliveries that are read at once.
BATCH_SIZE: Final = 500
#: The retry intervals for a package that the peer does not accept at the moment.
FORWARD_RETRY_POLICY: Final = RetryPolicy(first=timedelta(seconds=30), most=timedelta(hours=1))
#: The delay before a delivery's status is first polled. Intervals grow up to ``MAX_POLL_INTERVAL``.
FIRST_POLL_DELAY: Final = timedelta(seconds=2)
MAX_POLL_INTERVAL: Final = timedelta(minutes=5)

_POLL_SCOPE: Final = LoadScope(depth=LoadDepth.RECIPIENTS)

#: Errors that mean that the delivery has meanwhile ended here or was redirected.
_STALE_DELIVERY_ERRORS: Final = (DeliveryEndedError, DeliveryUnknownError, TransitionRefusedError)


@dataclass(frozen=True, slots=True, kw_only=True)
class OutgoingPeerPackage:
    """A package that is being forwarded to a peer."""

    system_id: str  #: the other axis
    bundle: ForwardingBundle  #: with the deliveries that may still be forwarded
    parts: Sequence[bytes]  #: digests of the separately uploaded attachments
    acceptance: UUID  #: our ledger entry for the acceptance of the package
    log: int  #: the year of the log that contains this entry
    headers: PeerHeaders


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerRefusal:
    """The reason why a peer did not accept a package."""

    code: str
    title: str
    hint: str  #: the next step
    absent: bool  #: the other axis itself stated that it does not have the package


def open_body_as_file(bodies: BodyStore, digest: bytes) -> AbstractAsyncContextManager[Path]:
    """Return a context manager that provides the file path of a package or attachment."""
    return enter_in_thread(bodies.as_file(digest))


def list_packages_to_forward(
    engine: sa.Engine, sealer: EntrySealer, system_id: str, *, now: datetime
) -> Sequence[ForwardingBundle]:
    """Return the packages to forward to a peer, ordered by urgency and then by age.

    A package that the peer did not accept waits for its retry time, unless the sender recalls it.
    """
    with transaction(engine) as connection:
        for skip in itertools.count(0, BATCH_SIZE):
            page = list_pending_forwards(
                connection, system_id, now=now, skip=skip, limit=BATCH_SIZE
            )
            bundles = _build_bundles(connection, sealer, system_id, page, now) if page else []
            if bundles or len(page) < BATCH_SIZE:
                break
    return bundles


def load_forwarded_documents(
    connection: sa.Connection, sealer: EntrySealer, ids: set[UUID]
) -> DocumentSet:
    """Load, without locks, all packages that have a place in the order of the given ones."""
    scope = LoadScope(depth=LoadDepth.RECIPIENTS, is_locked=False)
    return load_documents(connection, sealer, ids, scope)


def _build_bundles(
    connection: sa.Connection,
    sealer: EntrySealer,
    system_id: str,
    page: Sequence[PendingForward],
    now: datetime,
) -> list[ForwardingBundle]:
    documents = load_forwarded_documents(connection, sealer, {p.delivery.package_id for p in page})
    unaccepted = list_unaccepted_deliveries(connection, system_id, list(documents.packages))
    is_national = system_id in select_vxp_link_ids(connection)
    blocked = list_blocked_deliveries(
        documents,
        {delivery.id for delivery in unaccepted if documents.find_delivery(delivery.id)},
        reaches_all=is_national,
    )
    if is_national:  # the scheduler routes these to the offices that have moved here
        directory = load_latest_directory(connection)
        unsent = (delivery for delivery in unaccepted if delivery.fetched_at is None)
        blocked |= {d.id for d in unsent if not is_outside_office(directory, d.office_id, now)}
    ready: dict[UUID, list[Delivery]] = {}
    withdrawn = set()
    for delivery, is_due, is_absent in page:
        if is_absent and is_being_withdrawn(documents, delivery):
            withdrawn.add(delivery.id)
        if delivery.id in withdrawn or (is_due and delivery.id not in blocked):
            ready.setdefault(delivery.package_id, []).append(delivery)
    return [
        ForwardingBundle(
            package_id=package_id,
            digest=documents.packages[package_id].digest,
            size_bytes=documents.packages[package_id].size_bytes,
            deliveries=tuple(deliveries),
            withdrawn=frozenset(withdrawn.intersection(d.id for d in deliveries)),
            thread=(documents.packages[package_id].sender, documents.packages[package_id].sign),
        )
        for package_id, deliveries in ready.items()
    ]


def begin_forwarding(
    engine: sa.Engine,
    sealer: EntrySealer,
    system_id: str,
    bundle: ForwardingBundle,
    *,
    now: datetime,
    fetch: Callable[[DocumentSet, Delivery, datetime], Delivery] = fetch_for_peer,
) -> OutgoingPeerPackage | None:
    """Mark a package as being forwarded to a peer.

    Return None if none of its deliveries is pending. From this point a recall cannot stop the
    delivery locally and must go to the office at the peer.
    """
    fetched = []
    with transaction(engine) as connection:
        documents = load_documents_for_offices(connection, sealer, bundle.deliveries)
        for pending in bundle.deliveries:
            delivery = documents.find_delivery(pending.id)
            if delivery is None or delivery.system_id != system_id:
                continue
            with suppress(*_STALE_DELIVERY_ERRORS):
                if delivery.id in bundle.withdrawn:
                    recall_forwarded_delivery(documents, delivery, now)
                else:
                    fetched.append(fetch(documents, delivery, now))
        save_link_event(connection, documents, now)
        if not fetched:
            return None
        mark_package_resent(connection, bundle.package_id, system_id)
        parts = select_detached_attachments(connection, [bundle.package_id]).get(
            bundle.package_id, ()
        )
        acceptance = sealer.entry_id(LedgerEvent.SUBMISSION_ACCEPTANCE, bundle.package_id)
        logged = find_entry_by_id(connection, acceptance)
        documents.lost_period = find_lost_period(connection, documents.packages.values())
        headers = PeerHeaders(
            forwarded_to=tuple(delivery.address for delivery in fetched),
            routed_at=compute_routing_time(documents, fetched),
            reports_for=_find_reported_address(connection, documents.packages[bundle.package_id]),
        )
    return OutgoingPeerPackage(
        system_id=system_id,
        bundle=replace(bundle, deliveries=tuple(fetched)),
        parts=[part.digest for part in parts],
        acceptance=acceptance,
        # An entry that has no index yet will be added to the current year's log.
        log=(logged.log if logged else None) or now.year,
        headers=headers,
    )


def _find_reported_address(connection: sa.Connection, status: Package) -> str | None:
    """Return the address that the sender wrote for the delivery that a status refers to."""
    key, address = status.about_delivery_id, None
    while key is not None:
        delivery = find_deliveries_with_bodies(connection, [key])[key].delivery
        key, address = delivery.redirect_of, delivery.address
    return address


def record_peer_acceptance(
    engine: sa.Engine,
    sealer: EntrySealer,
    sent: OutgoingPeerPackage,
    package_id: UUID,
    entry: str,
    *,
    now: datetime,
) -> None:
    """Record that a peer accepted a package, with the package id and entry that it assigned."""
    with transaction(engine) as connection:
        locked = lock_deliveries(connection, [delivery.id for delivery in sent.bundle.deliveries])
        deliveries = [d for d in locked.values() if d.system_id == sent.system_id]
        save_peer_acceptance(
            connection, sealer, DeliveryChanges(), deliveries, sent, (package_id, entry), now=now
        )


def save_peer_acceptance(
    connection: sa.Connection,
    sealer: EntrySealer,
    changes: DeliveryChanges,
    deliveries: Sequence[Delivery],
    sent: OutgoingPeerPackage,
    remote: tuple[UUID, str],
    *,
    now: datetime,
    reason: str | None = None,
) -> None:
    """Save the acceptance of locked deliveries, together with earlier changes to them."""
    accepted, (package_id, entry) = [], remote
    for delivery in deliveries:
        sealed = sealer.seal(
            LedgerEntry(
                event=LedgerEvent.RELAY_ACCEPTANCE,
                at=max(now, delivery.fetched_at or now),
                package_id=delivery.package_id,
                delivery_id=delivery.id,
                occurrence=now.isoformat(),  # the peer may lose the package and accept it again
                prev=delivery.last_entry,
                body_sha256=sent.bundle.digest,
                recipient=delivery.address,
                system=sent.system_id,
                reason=reason,
                facts={"relayed": entry},
            )
        )
        changes.update(replace(delivery, last_entry=sealed.entry_id), sealed)
        accepted.append(
            ForwardedDelivery(
                delivery_id=delivery.id,
                system_id=sent.system_id,
                package_id=package_id,
                entry=entry,
                accepted_at=now,
                asked_at=now,
                ask_at=now + FIRST_POLL_DELAY,
            )
        )
    save_changes(connection, changes)
    save_forwarded_deliveries(connection, accepted)


def record_peer_refusal(
    engine: sa.Engine,
    sealer: EntrySealer,
    system_id: str,
    bundle: ForwardingBundle,
    why: str,
    *,
    now: datetime,
) -> None:
    """Mark a package's deliveries as refused after a peer has permanently rejected it."""
    with transaction(engine) as connection:
        for pending in bundle.deliveries:
            try:
                delivery, _ = lock_system_delivery(connection, pending.id, system_id)
                reason = "refused-by-system"
                apply_delivery_step(
                    connection,
                    delivery,
                    DeliveryEvent.REFUSE,
                    sealer,
                    now=now,
                    reason=reason,
                    why=why,
                )
            except _STALE_DELIVERY_ERRORS:
                continue


def postpone_forwarding(
    engine: sa.Engine, system_id: str, package_id: UUID, refusal: PeerRefusal, *, now: datetime
) -> None:
    """Record why a peer did not accept a package, and schedule a retry."""
    log.warning(
        "a peer did not accept a package; forwarding will be retried later",
        extra={"peer": system_id, "package": str(package_id), "code": refusal.code},
    )
    with transaction(engine) as connection:
        times = count_peer_refusals(connection, package_id, system_id) + 1
        wait = compute_backoff(times, FORWARD_RETRY_POLICY, chance=random.random())  # noqa: S311  not for security: spreads retries
        refused = PeerRefusalRecord(
            package_id=package_id,
            system_id=system_id,
            tries=times,
            refused_at=now,
            again_at=now + wait,
            **asdict(refusal),
        )
        save_peer_refusal(connection, refused)


def list_due_status_polls(
    engine: sa.Engine, system_id: str, *, now: datetime
) -> Mapping[UUID, Sequence[ForwardedDelivery]]:
    """Return the forwarded deliveries that are due for a status poll.

    They are grouped by the package id that the peer assigned.
    """
    packages: dict[UUID, list[ForwardedDelivery]] = {}
    with transaction(engine) as connection:
        for relayed in list_deliveries_to_poll(connection, system_id, now=now, limit=BATCH_SIZE):
            packages.setdefault(relayed.package_id, []).append(relayed)
    return packages


def reschedule_status_poll(
    engine: sa.Engine, deliveries: Iterable[ForwardedDelivery], *, now: datetime
) -> None:
    """Schedule another status poll for deliveries whose status the peer did not report."""
    with transaction(engine) as connection:
        for relayed in deliveries:
            mark_delivery_polled(
                connection, relayed.delivery_id, at=now, again=_compute_next_poll_time(relayed, now)
            )


def schedule_reforwarding(
    engine: sa.Engine,
    deliveries: Collection[ForwardedDelivery],
    refusal: PeerRefusal,
    *,
    now: datetime,
) -> None:
    """Schedule deliveries to be forwarded again because the peer no longer has them."""
    packages = set()
    with transaction(engine) as connection:
        for relayed in deliveries:
            found = lock_delivery_with_digest(connection, relayed.delivery_id, relayed.system_id)
            if found is not None:
                packages.add((relayed.system_id, found[0].package_id))
        delete_forwarded_deliveries(connection, [relayed.delivery_id for relayed in deliveries])
    for system_id, package_id in packages:
        postpone_forwarding(engine, system_id, package_id, refusal, now=now)


def record_peer_progress(
    engine: sa.Engine,
    sealer: EntrySealer,
    deliveries: Sequence[ForwardedDelivery],
    there: Mapping[str, PeerDeliveryReport],
    *,
    now: datetime,
) -> int:
    """Record the delivery states reported by a peer, and return how many deliveries ended.

    ``there`` maps each address to the peer's report about it. Open deliveries to an
    address that is missing from it are forwarded again later.
    """
    ended, absent = 0, dict[ForwardedDelivery, str]()
    with transaction(engine) as connection:
        stored = find_deliveries_with_bodies(connection, [item.delivery_id for item in deliveries])
        packages = {found.delivery.package_id for found in stored.values()}
        documents = load_documents(connection, sealer, packages, _POLL_SCOPE)
        redirected = []
        for relayed in deliveries:
            delivery = documents.get_delivery(relayed.delivery_id)
            report = there.get(delivery.address)
            if delivery.system_id != relayed.system_id:  # it was rerouted meanwhile
                report = None
            elif report is None and delivery.state in OPEN_STATES:
                absent[relayed] = delivery.address
                continue
            if report is not None and report.holder != delivery.address:
                directory = load_latest_directory(connection)
                delivery = follow_peer_redirection(
                    documents, delivery, report.holder, directory, now
                )
            # Deliveries that ended here are queried too: the office may still confirm them.
            is_over = report is None or report.is_final
            if report is not None and is_over:
                apply_peer_outcome(documents, delivery, report, now)
            again = None if is_over else _compute_next_poll_time(relayed, now)
            if delivery.id != relayed.delivery_id:
                redirected.append(replace(relayed, delivery_id=delivery.id, ask_at=again))
                again = None
            mark_delivery_polled(connection, relayed.delivery_id, at=now, again=again)
            ended += is_over
        save_link_event(
            connection, documents, now, screened=[item.delivery_id for item in redirected]
        )
        if redirected:
            save_forwarded_deliveries(connection, redirected)
    if absent:
        why = AxisError("peer.not-delivered-there", address=", ".join(absent.values())).refusal
        refusal = PeerRefusal(code=why.code, title=why.text(), hint=why.hint(), absent=True)
        schedule_reforwarding(engine, absent, refusal, now=now)
    return ended


def _compute_next_poll_time(relayed: ForwardedDelivery, now: datetime) -> datetime:
    """Return the time of the next status poll for a forwarded delivery."""
    return now + min(2 * (now - relayed.accepted_at), MAX_POLL_INTERVAL)
