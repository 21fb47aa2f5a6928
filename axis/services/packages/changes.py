"""Record a recall, update or replacement package and apply it to the affected deliveries."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.admission.admit import Admission, Route, not_here
from axis.delivery.changes import NOTHING, Known, Plan, named_in, plan_change, receivers_in
from axis.delivery.states import State
from axis.delivery.status_rules import STOPS, Kind, Outcome
from axis.delivery.values import Delivery
from axis.envelope.values import DocumentEnvelope
from axis.errors import AxisError
from axis.ledger.entry import SealedEntry, Sealer
from axis.services.packages.change_requests import (
    ChangeResult,
    further_delivery,
    request_change,
    routes_to_removed,
    with_holders,
)
from axis.services.packages.records import write_accepted, write_refused
from axis.services.packages.validation import ValidatedPackage
from axis.store.addressed import (
    add_update_without_original,
    addressed_as_members,
    addressed_under,
    served_by_successors,
    with_updates,
)
from axis.store.deliveries import add_deliveries, deliveries_of, lock_deliveries, save_deliveries
from axis.store.ledger import append
from axis.store.packages import packages_by_id
from axis.store.recording import Records
from axis.store.requests import (
    add_early_recall,
    add_requests,
    early_recalls,
    end_requests,
    requests_among,
    requests_to,
)
from axis.store.retention import packages_purged


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """The database records of a recall, update or replacement, and its effects.

    The records of the package are written before the effects.
    """

    records: Records
    asked: tuple[ChangeResult, ...] = ()
    added: tuple[Delivery, ...] = ()  #: deliveries of the original to newly added receivers
    entries: tuple[SealedEntry, ...] = ()
    waits_for: str | None = None  #: DocumentId of a recalled document that has not arrived yet
    #: DocumentId of an update's original that will never arrive
    missing_original: str | None = None

    @property
    def stopped(self) -> set[UUID]:
        """The ids of deliveries that the change recalled before they were handed out."""
        return {delivery.id for delivery in self._stopped()}

    def _stopped(self) -> list[Delivery]:
        return [change.delivery for change in self.asked if change.delivery.state is State.RECALLED]

    def apply(self, connection: sa.Connection) -> None:
        """Write the effects of the change in the same transaction as its package records."""
        save_deliveries(connection, [result.delivery for result in self.asked])
        add_requests(connection, [result.request for result in self.asked])
        add_deliveries(connection, self.added)
        end_requests(connection, self._stopped())
        append(connection, [*(result.entry for result in self.asked), *self.entries])
        if self.waits_for is not None:
            add_early_recall(connection, self.records.package, self.waits_for)
        if self.missing_original is not None:
            add_update_without_original(connection, self.records.package.id, self.missing_original)


def write_change(
    connection: sa.Connection,
    judged: ValidatedPackage,
    sealer: Sealer,
    *,
    papers: Collection[str],
    now: datetime,
) -> Change:
    """Lock the deliveries affected by an admitted change package and return its effects."""
    admission = judged.admission
    assert admission is not None  # noqa: S101  only admitted packages are passed in
    envelope = admission.envelope
    assert isinstance(envelope, DocumentEnvelope)  # noqa: S101
    senders = {admission.sender_office, *judged.inherited}
    try:
        plan = plan_change(
            envelope,
            senders=senders,
            known=_known(connection, judged, admission, envelope, senders, papers),
            received_at=judged.notice.received_at,
            reachable=[route.address for route in admission.added],
        )
    except AxisError as error:
        return Change(records=write_refused(judged, error.refusal, sealer, now=now))
    locked = lock_deliveries(connection, {requested.target.delivery_id for requested in plan.asked})
    concerned = [(requested.kind, locked[requested.target.delivery_id]) for requested in plan.asked]
    admission, request_offices = with_holders(admission, concerned, judged.offices)
    # The sender's axis cannot know that a removed office has not fetched the document, and waits
    # for a delivery of the update to it. That delivery is recorded, and stopped below.
    withheld = routes_to_removed(admission, concerned, request_offices) if admission.from_peer else {}
    admission = replace(admission, routes=(*admission.routes, *withheld.values()))
    if not admission.routes:
        refusal = not_here(envelope, judged.notice.system_id).refusal
        return Change(records=write_refused(judged, refusal, sealer, now=now))
    records = write_accepted(judged, admission, sealer, about=None, follows=None, now=now)
    if plan.waits_for is not None:
        return Change(records=records, waits_for=plan.waits_for)
    if plan == NOTHING:
        return Change(records=records)
    concerned += [
        (Kind.REMOVAL, delivery) for delivery in records.deliveries if delivery.address in withheld
    ]
    requested = tuple(
        request_change(
            delivery,
            kind=kind,
            by_package=judged.notice.package_id,
            sealer=sealer,
            now=now,
            office_id=request_offices.get(delivery.office_id),
        )
        for kind, delivery in concerned
    )
    added, entries = _add(connection, plan, admission, sealer, now=now)
    addressed = {delivery.address for delivery in records.deliveries}
    update_deliveries = [
        _give_back(records, address, number, admission, sealer, now=now)
        for number, address in enumerate(plan.back)
        if address not in addressed
    ]
    return Change(
        records=records,
        asked=requested,
        added=(*added, *(delivery for delivery, _ in update_deliveries)),
        entries=(*entries, *(entry for _, entry in update_deliveries)),
        # Only a peer link preserves order. Any other update may have overtaken its document.
        missing_original=plan.missing_original if admission.from_peer else None,
    )


def _known(
    connection: sa.Connection,
    validated: ValidatedPackage,
    admission: Admission,
    envelope: DocumentEnvelope,
    senders: Collection[str],
    papers: Collection[str],
) -> Known:
    """Look up the documents that a change may refer to, with their deliveries and requests."""
    names = dict.fromkeys(named_in(envelope), senders)
    deliveries = with_updates(connection, addressed_under(connection, names, papers=papers), names)
    all_deliveries = [delivery for group in deliveries.values() for delivery in group]
    packages = {delivery.package_id for delivery in all_deliveries}
    requests = requests_to(connection, packages)
    groups = {code for code in receivers_in(envelope) if not validated.offices.get(code)}
    added: dict[str, str] = {route.address: route.office_id for route in admission.added}
    return Known(
        deliveries=deliveries,
        taken_off={key for key, kind, _ in requests if kind is Kind.REMOVAL},
        asked_back={delivery.delivery_id for delivery in all_deliveries if delivery.state is State.RECALLED}
        | {
            key
            for key, kind, outcome in requests
            if kind in STOPS and outcome in {Outcome.PENDING, Outcome.AGREED}
        },
        by_group=addressed_as_members(connection, packages, groups) if groups and packages else {},
        purged=packages_purged(connection, packages) if envelope.added else (),
        offices={**{code: (office_id,) for code, office_id in added.items()}, **validated.offices},
        added=added,
        added_at_peers={
            route.address: route.system_id for route in admission.added if route.to_peer
        },
        addressed_systems={route.system_id for route in admission.routes},
    )


def _add(
    connection: sa.Connection,
    plan: Plan,
    admission: Admission,
    sealer: Sealer,
    *,
    now: datetime,
) -> tuple[tuple[Delivery, ...], tuple[SealedEntry, ...]]:
    """Return deliveries of the original document to the receivers that an update adds."""
    if not plan.added:
        return (), ()
    routes: Mapping[str, Route] = {route.address: route for route in admission.added}
    originals: dict[UUID, Sequence[Delivery]] = {}
    added, entries = [], []
    for number, (original, address) in enumerate(plan.added):
        siblings = originals.setdefault(
            original.package_id, deliveries_of(connection, [original.package_id])
        )
        position = max(sibling.position for sibling in siblings) + 1 + number
        route = routes[address]
        delivery, entry = further_delivery(siblings[0], route, position, sealer, now=now)
        added.append(delivery)
        entries.append(entry)
    return tuple(added), tuple(entries)


def _give_back(
    records: Records,
    address: str,
    number: int,
    admission: Admission,
    sealer: Sealer,
    *,
    now: datetime,
) -> tuple[Delivery, SealedEntry]:
    """Return a delivery of an update to a receiver that has no earlier version."""
    (route,) = [route for route in admission.added if route.address == address]
    position = max(sibling.position for sibling in records.deliveries) + 1 + number
    return further_delivery(records.deliveries[0], route, position, sealer, now=now)


def stop_recalled_before(
    connection: sa.Connection, documents: Sequence[Records], sealer: Sealer, *, now: datetime
) -> set[UUID]:
    """Apply recalls that arrived before their documents; return the ids of recalled deliveries.

    A recall can overtake its document when several relays run, or when it uses the express lane. It
    stops only the first document that arrives. If several different documents arrive together, it
    stops none of them.
    """
    names = {document.package.document_id for document in documents if document.package.document_id}
    results: list[ChangeResult] = []
    for recall in early_recalls(connection, names) if names else ():
        matching = [document for document in documents if recall.is_about(document.package)]
        before = {r.target_package_id for r in requests_among(connection, [recall.package_id])}
        packages = [*packages_by_id(connection, before).values(), *(d.package for d in matching)]
        if len({(package.sign, package.subject) for package in packages}) != 1:
            continue
        receivers = deliveries_of(connection, [recall.package_id])
        addresses = {delivery.address for delivery in receivers}
        # The code of a closed office stands for that office, not for its successor's own copy.
        inherited = served_by_successors(connection, recall.package_id)
        offices = {delivery.office_id for delivery in receivers if delivery.id not in inherited}
        results += [
            request_change(
                delivery, kind=Kind.RECALL, by_package=recall.package_id, sealer=sealer, now=now
            )
            for document in matching
            for delivery in document.deliveries
            if delivery.address in addresses or delivery.office_id in offices
        ]
    save_deliveries(connection, [result.delivery for result in results])
    add_requests(connection, [result.request for result in results])
    append(connection, [result.entry for result in results])
    return {result.delivery.id for result in results}
