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

from axis.delivery.backoff import Pace, delay
from axis.delivery.causes import CAUSES
from axis.delivery.errors import DeliveryOverError, DeliveryUnknownError, TransitionRefusedError
from axis.delivery.states import OPEN, State, advance
from axis.delivery.states import Event as Step
from axis.delivery.values import Delivery
from axis.errors import AxisError
from axis.ledger.entry import Entry, Sealer
from axis.ledger.events import Event
from axis.services.deliveries.mailbox import find_delivery, take_step
from axis.store.bodies import Bodies
from axis.store.bodies.threads import in_threads
from axis.store.deliveries import delivery_for, save_deliveries
from axis.store.detached_attachments import parts_of_packages
from axis.store.engine import transaction
from axis.store.ledger import append, entry_by_id
from axis.store.peers import (
    Bundle,
    RefusedThere,
    Relayed,
    add_relayed,
    begin_again,
    bundles,
    forget_relayed,
    note_asked,
    relayed_due,
    save_refusal,
    times_refused,
)
from axis.store.requests import stop_requests

log = logging.getLogger(__name__)

#: Deliveries that are read at once.
LIMIT: Final = 500
#: The retry intervals for a package that the peer does not accept at the moment.
PACE: Final = Pace(first=timedelta(seconds=30), most=timedelta(hours=1))
#: The delay before a delivery's status is first polled. Intervals grow up to ``ASK_MOST``.
FIRST_ASK: Final = timedelta(seconds=2)
ASK_MOST: Final = timedelta(minutes=5)

#: Errors that mean that the delivery has meanwhile ended here or was redirected.
_GONE: Final = (DeliveryOverError, DeliveryUnknownError, TransitionRefusedError)

#: The local step and the default cause for each final state at the peer.
_ENDS: Final[Mapping[str, tuple[Step, str | None]]] = {
    State.CONFIRMED: (Step.CONFIRM, None),
    State.REFUSED: (Step.REFUSE, "refused-by-system"),
    State.EXPIRED: (Step.EXPIRE, "expired"),
    State.UNDELIVERABLE: (Step.GIVE_UP, "given-up"),
    State.RECALLED: (Step.RECALL, "recalled"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Outgoing:
    """A package that is being forwarded to a peer axis."""

    system_id: str  #: the other axis
    bundle: Bundle  #: with the deliveries that may still be forwarded
    parts: Sequence[bytes]  #: digests of the separately uploaded attachments
    acceptance: UUID  #: our ledger entry for the acceptance of the package
    log: int  #: the year of the log that contains this entry


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerRefusal:
    """The reason why a peer axis did not accept a package."""

    code: str
    title: str
    hint: str  #: the next step
    absent: bool  #: the other axis itself stated that it does not have the package


def body_file(bodies: Bodies, digest: bytes) -> AbstractAsyncContextManager[Path]:
    """Return a context manager that provides the file path of a package or attachment."""
    return in_threads(bodies.as_file(digest))


def waiting_packages(engine: sa.Engine, system_id: str, *, now: datetime) -> Sequence[Bundle]:
    """Return the packages to forward to a peer axis, urgent first and then oldest first."""
    with transaction(engine) as connection:
        return bundles(connection, system_id, now=now, limit=LIMIT)


def begin_forwarding(
    engine: sa.Engine, sealer: Sealer, system_id: str, bundle: Bundle, *, now: datetime
) -> Outgoing | None:
    """Record that a package is being forwarded, or return None if no delivery is pending.

    From this point a recall cannot stop the delivery here, and must go to the office at the peer.
    """
    fetched = []
    with transaction(engine) as connection:
        for pending in bundle.deliveries:
            try:
                delivery, digest = find_delivery(connection, pending.id, system_id)
                advance(delivery.state, Step.FETCH)
            except _GONE:
                continue
            if delivery.id in bundle.withdrawn:
                _recall(connection, delivery, sealer, now=now)
                continue
            fetched.append(
                take_step(connection, delivery, Step.FETCH, sealer, now=now, digest=digest)
            )
        if not fetched:
            return None
        begin_again(connection, bundle.package_id, system_id)
        parts = parts_of_packages(connection, [bundle.package_id]).get(bundle.package_id, ())
        acceptance = sealer.entry_id(Event.SUBMISSION_ACCEPTANCE, bundle.package_id)
        logged = entry_by_id(connection, acceptance)
    return Outgoing(
        system_id=system_id,
        bundle=replace(bundle, deliveries=tuple(fetched)),
        parts=[part.digest for part in parts],
        acceptance=acceptance,
        # An entry that has no index yet will be added to the current year's log.
        log=(logged.log if logged else None) or now.year,
    )


def record_acceptance(
    engine: sa.Engine,
    sealer: Sealer,
    sent: Outgoing,
    package_id: UUID,
    entry: str,
    *,
    now: datetime,
) -> None:
    """Record that a peer axis accepted a package, with the peer's id and ledger entry."""
    accepted = []
    with transaction(engine) as connection:
        for forwarded in sent.bundle.deliveries:
            try:
                delivery, _ = find_delivery(connection, forwarded.id, sent.system_id)
            except DeliveryUnknownError:
                continue  # redirected meanwhile
            sealed = sealer.seal(
                Entry(
                    event=Event.RELAY_ACCEPTANCE,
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
            append(connection, [sealed])
            save_deliveries(connection, [replace(delivery, last_entry=sealed.entry_id)])
            accepted.append(
                Relayed(
                    delivery_id=delivery.id,
                    system_id=sent.system_id,
                    package_id=package_id,
                    entry=entry,
                    accepted_at=now,
                    asked_at=now,
                    ask_at=now + FIRST_ASK,
                )
            )
        add_relayed(connection, accepted)


def refuse(
    engine: sa.Engine, sealer: Sealer, system_id: str, bundle: Bundle, why: str, *, now: datetime
) -> None:
    """Mark the deliveries of a package as refused because the peer can never accept it."""
    with transaction(engine) as connection:
        for pending in bundle.deliveries:
            try:
                delivery, _ = find_delivery(connection, pending.id, system_id)
                reason = "refused-by-system"
                take_step(
                    connection, delivery, Step.REFUSE, sealer, now=now, reason=reason, why=why
                )
            except _GONE:
                continue


def postpone(
    engine: sa.Engine, system_id: str, package_id: UUID, refusal: PeerRefusal, *, now: datetime
) -> None:
    """Record why a peer axis did not accept a package, and schedule a retry."""
    log.warning(
        "another axis has not taken a package; it is sent again later",
        extra={"peer": system_id, "package": str(package_id), "code": refusal.code},
    )
    with transaction(engine) as connection:
        times = times_refused(connection, package_id, system_id) + 1
        wait = delay(times, PACE, chance=random.random())  # noqa: S311  not for security: spreads retries
        refused = RefusedThere(
            package_id=package_id,
            system_id=system_id,
            tries=times,
            refused_at=now,
            again_at=now + wait,
            **asdict(refusal),
        )
        save_refusal(connection, refused)


def due_progress(
    engine: sa.Engine, system_id: str, *, now: datetime
) -> Mapping[UUID, Sequence[Relayed]]:
    """Return the forwarded deliveries due for a status poll, by the peer's package id."""
    packages: dict[UUID, list[Relayed]] = {}
    with transaction(engine) as connection:
        for relayed in relayed_due(connection, system_id, now=now, limit=LIMIT):
            packages.setdefault(relayed.package_id, []).append(relayed)
    return packages


def ask_later(engine: sa.Engine, deliveries: Iterable[Relayed], *, now: datetime) -> None:
    """Schedule another status poll for deliveries whose status the peer did not report."""
    with transaction(engine) as connection:
        for relayed in deliveries:
            note_asked(connection, relayed.delivery_id, at=now, again=_again(relayed, now))


def forward_again(
    engine: sa.Engine, deliveries: Collection[Relayed], refusal: PeerRefusal, *, now: datetime
) -> None:
    """Schedule deliveries to be forwarded again because the peer no longer has them."""
    packages = set()
    with transaction(engine) as connection:
        for relayed in deliveries:
            found = delivery_for(connection, relayed.delivery_id, relayed.system_id)
            if found is not None:
                packages.add((relayed.system_id, found[0].package_id))
        forget_relayed(connection, [relayed.delivery_id for relayed in deliveries])
    for system_id, package_id in packages:
        postpone(engine, system_id, package_id, refusal, now=now)


def record_progress(
    engine: sa.Engine,
    sealer: Sealer,
    deliveries: Iterable[Relayed],
    there: Mapping[str, tuple[str, str | None]],
    *,
    now: datetime,
) -> int:
    """Record the states that a peer reports for deliveries, and return how many ended.

    ``there`` maps each address to its state at the peer and the cause. Open deliveries to an
    address that is missing from it are forwarded again later.
    """
    ended, absent = 0, dict[Relayed, str]()
    with transaction(engine) as connection:
        for relayed in deliveries:
            found = delivery_for(connection, relayed.delivery_id, relayed.system_id)
            if found is None:  # it was redirected meanwhile
                note_asked(connection, relayed.delivery_id, at=now, again=None)
                continue
            delivery, digest = found
            state, cause = there.get(delivery.address, (None, None))
            if state is None and delivery.state in OPEN:
                absent[relayed] = delivery.address
                continue
            # Deliveries that ended here are queried too: the office may still confirm them.
            is_over = state is None or state in _ENDS
            if state is not None and is_over:
                _end(connection, sealer, delivery, digest, state, cause, now)
            again = None if is_over else _again(relayed, now)
            note_asked(connection, relayed.delivery_id, at=now, again=again)
            ended += is_over
    if absent:
        why = AxisError("peer.not-delivered-there", address=", ".join(absent.values())).refusal
        refusal = PeerRefusal(code=why.code, title=why.text(), hint=why.hint(), absent=True)
        forward_again(engine, absent, refusal, now=now)
    return ended


def _end(
    connection: sa.Connection,
    sealer: Sealer,
    delivery: Delivery,
    digest: bytes,
    state: str,
    cause: str | None,
    now: datetime,
) -> None:
    """End a local delivery with the final state that the peer reported."""
    step, reason = _ENDS[state]
    why = f"{state} there: {cause or '–'}" if reason else None
    if reason and cause in CAUSES:
        reason = cause
    body = digest if step is Step.CONFIRM else None
    # If it has ended here meanwhile (given up or expired), both final states stay recorded.
    with suppress(DeliveryOverError, TransitionRefusedError):
        if step is Step.RECALL:
            _recall(connection, delivery, sealer, now=now)
        else:
            take_step(
                connection, delivery, step, sealer, now=now, digest=body, reason=reason, why=why
            )


def _recall(
    connection: sa.Connection, delivery: Delivery, sealer: Sealer, *, now: datetime
) -> None:
    """Recall a delivery that only the peer link has fetched, without involving an office.

    The state table leads from fetched to recalled through the parked state.

    Raises:
        DeliveryOverError, TransitionRefusedError: it has already ended in another way.
    """
    parked = take_step(connection, delivery, Step.PARK, sealer, now=now, reason="recalled")
    parked = replace(parked, fetched_at=None)
    take_step(connection, parked, Step.RECALL, sealer, now=now, reason="recalled")
    stop_requests(connection, delivery.id)


def _again(relayed: Relayed, now: datetime) -> datetime:
    """Return the time of the next status poll for a forwarded delivery."""
    return now + min(2 * (now - relayed.accepted_at), ASK_MOST)
