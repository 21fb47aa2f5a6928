"""Forward packages to a peer axis, and record their delivery status at that peer.

Every step is idempotent, because the peer also identifies a package by its bytes. All functions
raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

import logging
import random
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from dataclasses import asdict, dataclass, replace
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.backoff import RetryPolicy, compute_backoff
from axis.delivery.causes import DELIVERY_CAUSES
from axis.delivery.change_set import DeliveryChanges
from axis.delivery.errors import DeliveryEndedError, DeliveryUnknownError, TransitionRefusedError
from axis.delivery.states import OPEN_STATES, DeliveryEvent, DeliveryState, get_next_state
from axis.delivery.values import Delivery
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.deliveries.mailbox import apply_delivery_step, lock_system_delivery
from axis.store.bodies import BodyStore
from axis.store.bodies.threads import enter_in_thread
from axis.store.deliveries import lock_delivery_with_digest
from axis.store.delivery_changes import save_changes
from axis.store.detached_attachments import select_detached_attachments
from axis.store.engine import transaction
from axis.store.ledger import find_entry_by_id
from axis.store.peers import (
    ForwardedDelivery,
    ForwardingBundle,
    PeerRefusalRecord,
    count_peer_refusals,
    delete_forwarded_deliveries,
    list_bundles_to_forward,
    list_deliveries_to_poll,
    mark_delivery_polled,
    mark_package_resent,
    save_forwarded_deliveries,
    save_peer_refusal,
)
from axis.store.requests import mark_requests_stopped

log = logging.getLogger(__name__)

#: Deliveries that are read at once.
BATCH_SIZE: Final = 500
#: The retry intervals for a package that the peer does not accept at the moment.
FORWARD_RETRY_POLICY: Final = RetryPolicy(first=timedelta(seconds=30), most=timedelta(hours=1))
#: The delay before a delivery's status is first polled. Intervals grow up to ``MAX_POLL_INTERVAL``.
FIRST_POLL_DELAY: Final = timedelta(seconds=2)
MAX_POLL_INTERVAL: Final = timedelta(minutes=5)

#: Errors that mean that the delivery has meanwhile ended here or was redirected.
_STALE_DELIVERY_ERRORS: Final = (DeliveryEndedError, DeliveryUnknownError, TransitionRefusedError)

#: The local step and the default cause for each final state at the peer.
_FINAL_STATE_STEPS: Final[Mapping[str, tuple[DeliveryEvent, str | None]]] = {
    DeliveryState.CONFIRMED: (DeliveryEvent.CONFIRM, None),
    DeliveryState.REFUSED: (DeliveryEvent.REFUSE, "refused-by-system"),
    DeliveryState.EXPIRED: (DeliveryEvent.EXPIRE, "expired"),
    DeliveryState.UNDELIVERABLE: (DeliveryEvent.GIVE_UP, "given-up"),
    DeliveryState.RECALLED: (DeliveryEvent.RECALL, "recalled"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class OutgoingPeerPackage:
    """A package that is being forwarded to a peer."""

    system_id: str  #: the other axis
    bundle: ForwardingBundle  #: with the deliveries that may still be forwarded
    parts: Sequence[bytes]  #: digests of the separately uploaded attachments
    acceptance: UUID  #: our ledger entry for the acceptance of the package
    log: int  #: the year of the log that contains this entry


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
    engine: sa.Engine, system_id: str, *, now: datetime
) -> Sequence[ForwardingBundle]:
    """Return the packages to forward to a peer, ordered by urgency and then by age."""
    with transaction(engine) as connection:
        return list_bundles_to_forward(connection, system_id, now=now, limit=BATCH_SIZE)


def begin_forwarding(
    engine: sa.Engine,
    sealer: EntrySealer,
    system_id: str,
    bundle: ForwardingBundle,
    *,
    now: datetime,
) -> OutgoingPeerPackage | None:
    """Mark a package as being forwarded to a peer.

    Return None if none of its deliveries is pending. From this point a recall cannot stop the
    delivery locally and must go to the office at the peer.
    """
    fetched = []
    with transaction(engine) as connection:
        for pending in bundle.deliveries:
            try:
                delivery, digest = lock_system_delivery(connection, pending.id, system_id)
                get_next_state(delivery.state, DeliveryEvent.FETCH)
            except _STALE_DELIVERY_ERRORS:
                continue
            if delivery.id in bundle.withdrawn:
                _recall_forwarded_delivery(connection, delivery, sealer, now=now)
                continue
            fetched.append(
                apply_delivery_step(
                    connection, delivery, DeliveryEvent.FETCH, sealer, now=now, digest=digest
                )
            )
        if not fetched:
            return None
        mark_package_resent(connection, bundle.package_id, system_id)
        parts = select_detached_attachments(connection, [bundle.package_id]).get(
            bundle.package_id, ()
        )
        acceptance = sealer.entry_id(LedgerEvent.SUBMISSION_ACCEPTANCE, bundle.package_id)
        logged = find_entry_by_id(connection, acceptance)
    return OutgoingPeerPackage(
        system_id=system_id,
        bundle=replace(bundle, deliveries=tuple(fetched)),
        parts=[part.digest for part in parts],
        acceptance=acceptance,
        # An entry that has no index yet will be added to the current year's log.
        log=(logged.log if logged else None) or now.year,
    )


def record_peer_acceptance(
    engine: sa.Engine,
    sealer: EntrySealer,
    sent: OutgoingPeerPackage,
    package_id: UUID,
    entry: str,
    *,
    now: datetime,
) -> None:
    """Record that a peer accepted a package.

    The package id and the ledger entry that the peer assigned are stored.
    """
    accepted, changes = [], DeliveryChanges()
    with transaction(engine) as connection:
        for forwarded in sent.bundle.deliveries:
            try:
                delivery, _ = lock_system_delivery(connection, forwarded.id, sent.system_id)
            except DeliveryUnknownError:
                continue  # redirected meanwhile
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
    deliveries: Iterable[ForwardedDelivery],
    there: Mapping[str, tuple[str, str | None]],
    *,
    now: datetime,
) -> int:
    """Record the delivery states reported by a peer, and return how many deliveries ended.

    ``there`` maps each address to its state at the peer and the cause. Open deliveries to an
    address that is missing from it are forwarded again later.
    """
    ended, absent = 0, dict[ForwardedDelivery, str]()
    with transaction(engine) as connection:
        for relayed in deliveries:
            found = lock_delivery_with_digest(connection, relayed.delivery_id, relayed.system_id)
            if found is None:  # it was redirected meanwhile
                mark_delivery_polled(connection, relayed.delivery_id, at=now, again=None)
                continue
            delivery, digest = found
            state, cause = there.get(delivery.address, (None, None))
            if state is None and delivery.state in OPEN_STATES:
                absent[relayed] = delivery.address
                continue
            # Deliveries that ended here are queried too: the office may still confirm them.
            is_over = state is None or state in _FINAL_STATE_STEPS
            if state is not None and is_over:
                _apply_peer_final_state(connection, sealer, delivery, digest, state, cause, now)
            again = None if is_over else _compute_next_poll_time(relayed, now)
            mark_delivery_polled(connection, relayed.delivery_id, at=now, again=again)
            ended += is_over
    if absent:
        why = AxisError("peer.not-delivered-there", address=", ".join(absent.values())).refusal
        refusal = PeerRefusal(code=why.code, title=why.text(), hint=why.hint(), absent=True)
        schedule_reforwarding(engine, absent, refusal, now=now)
    return ended


def _apply_peer_final_state(
    connection: sa.Connection,
    sealer: EntrySealer,
    delivery: Delivery,
    digest: bytes,
    state: str,
    cause: str | None,
    now: datetime,
) -> None:
    """End a local delivery with the final state that the peer reported."""
    step, reason = _FINAL_STATE_STEPS[state]
    why = f"{state} there: {cause or '–'}" if reason else None
    if reason and cause in DELIVERY_CAUSES:
        reason = cause
    body = digest if step is DeliveryEvent.CONFIRM else None
    # If it has ended here meanwhile (given up or expired), both final states stay recorded.
    with suppress(DeliveryEndedError, TransitionRefusedError):
        if step is DeliveryEvent.RECALL:
            _recall_forwarded_delivery(connection, delivery, sealer, now=now)
        else:
            apply_delivery_step(
                connection, delivery, step, sealer, now=now, digest=body, reason=reason, why=why
            )


def _recall_forwarded_delivery(
    connection: sa.Connection, delivery: Delivery, sealer: EntrySealer, *, now: datetime
) -> None:
    """Recall a delivery that was fetched for forwarding but has not reached an office.

    The state table leads from fetched to recalled through the parked state.

    Raises:
        DeliveryEndedError, TransitionRefusedError: it has already ended in another way.
    """
    parked = apply_delivery_step(
        connection, delivery, DeliveryEvent.PARK, sealer, now=now, reason="recalled"
    )
    parked = replace(parked, fetched_at=None)
    apply_delivery_step(
        connection, parked, DeliveryEvent.RECALL, sealer, now=now, reason="recalled"
    )
    mark_requests_stopped(connection, delivery.id)


def _compute_next_poll_time(relayed: ForwardedDelivery, now: datetime) -> datetime:
    """Return the time of the next status poll for a forwarded delivery."""
    return now + min(2 * (now - relayed.accepted_at), MAX_POLL_INTERVAL)
