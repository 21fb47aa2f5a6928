"""Record a recall, update or replacement package and apply it to the affected deliveries."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.admission.admit import (
    AdmissionResult,
    DeliveryRoute,
    build_no_local_recipient_error,
)
from axis.delivery.change_requests import (
    add_delivery,
    add_holder_routes,
    build_routes_to_removed_receivers,
    request_change,
)
from axis.delivery.change_set import DeliveryChanges
from axis.delivery.changes import (
    EMPTY_CHANGE_PLAN,
    ChangeContext,
    list_referenced_documents,
    list_referenced_receivers,
    plan_change,
)
from axis.delivery.documents import BUSINESS_TYPE_UPDATE
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import STOPPING_CHANGE_KINDS, ChangeKind, ChangeOutcome
from axis.envelope.values import DocumentEnvelope
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.packages.records import build_accepted_records, build_refused_records
from axis.services.packages.validation import ValidatedPackage
from axis.store.addressed import (
    find_attachment_digests,
    find_group_deliveries,
    find_referenced_deliveries,
    find_successor_deliveries,
    include_update_deliveries,
    insert_update_without_original,
)
from axis.store.deliveries import (
    list_package_deliveries,
    lock_deliveries,
)
from axis.store.delivery_changes import save_changes
from axis.store.packages import find_packages
from axis.store.recording import PackageRecords
from axis.store.requests import (
    insert_early_recall,
    list_change_requests,
    list_early_recalls,
    list_request_outcomes,
)
from axis.store.retention import filter_purged_packages


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentChange:
    """The database records of a recall, update or replacement, and its effects.

    The records of the package are written before the effects.
    """

    records: PackageRecords
    changes: DeliveryChanges = field(default_factory=DeliveryChanges)
    waits_for: str | None = None  #: DocumentId of a recalled document that has not arrived yet
    #: DocumentId of an update's original that will never arrive
    missing_original: str | None = None

    def apply(self, connection: sa.Connection) -> None:
        """Write the effects of the change in the same transaction as its package records."""
        save_changes(connection, self.changes)
        if self.waits_for is not None:
            insert_early_recall(connection, self.records.package, self.waits_for)
        if self.missing_original is not None:
            insert_update_without_original(
                connection, self.records.package.id, self.missing_original
            )


def build_change_records(
    connection: sa.Connection,
    judged: ValidatedPackage,
    sealer: EntrySealer,
    *,
    papers: Collection[str],
    now: datetime,
) -> DocumentChange:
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
            known=_load_known_documents(connection, judged, admission, envelope, senders, papers),
            received_at=judged.notice.received_at,
            reachable=[route.address for route in admission.added],
        )
    except AxisError as error:
        return DocumentChange(records=build_refused_records(judged, error.refusal, sealer, now=now))
    locked = lock_deliveries(connection, {requested.target.delivery_id for requested in plan.asked})
    concerned = [(requested.kind, locked[requested.target.delivery_id]) for requested in plan.asked]
    admission, request_offices = add_holder_routes(admission, concerned, judged.offices)
    # The sender's axis cannot know that a removed office has not fetched the document, and waits
    # for a delivery of the update to it. That delivery is recorded, and stopped below.
    withheld = (
        build_routes_to_removed_receivers(admission, concerned, request_offices)
        if admission.from_peer
        else {}
    )
    admission = replace(admission, routes=(*admission.routes, *withheld.values()))
    if not admission.routes:
        refusal = build_no_local_recipient_error(envelope, judged.notice.system_id).refusal
        return DocumentChange(records=build_refused_records(judged, refusal, sealer, now=now))
    records = build_accepted_records(judged, admission, sealer, about=None, follows=None, now=now)
    if plan.waits_for is not None:
        return DocumentChange(records=records, waits_for=plan.waits_for)
    if plan == EMPTY_CHANGE_PLAN:
        return DocumentChange(records=records)
    concerned += [
        (ChangeKind.REMOVAL, delivery)
        for delivery in records.deliveries
        if delivery.address in withheld
    ]
    changes = DeliveryChanges()
    for kind, delivery in concerned:
        request_change(
            delivery,
            kind=kind,
            by_package=judged.notice.package_id,
            sealer=sealer,
            now=now,
            office_id=request_offices.get(delivery.office_id),
        ).add_to(changes)
    routes: dict[str, DeliveryRoute] = {route.address: route for route in admission.added}
    originals = list_package_deliveries(connection, {sent.package_id for sent, _ in plan.added})
    for original, address in plan.added:
        siblings = [sibling for sibling in originals if sibling.package_id == original.package_id]
        add_delivery(changes, siblings, routes[address], sealer, now=now)
    addressed = {delivery.address for delivery in records.deliveries}
    for address in plan.back:
        if address not in addressed:
            add_delivery(changes, records.deliveries, routes[address], sealer, now=now)
    return DocumentChange(
        records=records,
        changes=changes,
        # Only a peer link preserves order. Any other update may have overtaken its document.
        missing_original=plan.missing_original if admission.from_peer else None,
    )


def _load_known_documents(
    connection: sa.Connection,
    validated: ValidatedPackage,
    admission: AdmissionResult,
    envelope: DocumentEnvelope,
    senders: Collection[str],
    papers: Collection[str],
) -> ChangeContext:
    """Look up the documents that a change may refer to, with their deliveries and requests."""
    names = dict.fromkeys(list_referenced_documents(envelope), senders)
    deliveries = include_update_deliveries(
        connection, find_referenced_deliveries(connection, names, papers=papers), names
    )
    all_deliveries = [delivery for group in deliveries.values() for delivery in group]
    packages = {delivery.package_id for delivery in all_deliveries}
    requests = list_request_outcomes(connection, packages)
    groups = {
        code for code in list_referenced_receivers(envelope) if not validated.offices.get(code)
    }
    added: dict[str, str] = {route.address: route.office_id for route in admission.added}
    updates = {
        delivery.package_id
        for delivery in (all_deliveries if envelope.added else ())
        if delivery.business_type == BUSINESS_TYPE_UPDATE
    }
    return ChangeContext(
        without_content=updates - find_attachment_digests(connection, updates).keys()
        if updates
        else (),
        deliveries=deliveries,
        taken_off={key for key, kind, _ in requests if kind is ChangeKind.REMOVAL},
        asked_back={
            delivery.delivery_id
            for delivery in all_deliveries
            if delivery.state is DeliveryState.RECALLED
        }
        | {
            key
            for key, kind, outcome in requests
            if kind in STOPPING_CHANGE_KINDS
            and outcome in {ChangeOutcome.PENDING, ChangeOutcome.AGREED}
        },
        by_group=find_group_deliveries(connection, packages, groups) if groups and packages else {},
        purged=filter_purged_packages(connection, packages) if envelope.added else (),
        offices={**{code: (office_id,) for code, office_id in added.items()}, **validated.offices},
        added=added,
        added_at_peers={
            route.address: route.system_id for route in admission.added if route.to_peer
        },
        addressed_systems={route.system_id for route in admission.routes},
    )


def apply_early_recalls(
    connection: sa.Connection,
    documents: Sequence[PackageRecords],
    sealer: EntrySealer,
    *,
    now: datetime,
) -> set[UUID]:
    """Apply recalls that arrived before their documents, and return the recalled delivery ids.

    A recall can overtake its document when several relays run, or when it uses the express lane. It
    stops only the first document that arrives. If several different documents arrive together, it
    stops none of them.
    """
    names = {document.package.document_id for document in documents if document.package.document_id}
    changes = DeliveryChanges()
    for recall in list_early_recalls(connection, names) if names else ():
        matching = [document for document in documents if recall.is_about(document.package)]
        before = {
            r.target_package_id for r in list_change_requests(connection, [recall.package_id])
        }
        packages = [*find_packages(connection, before).values(), *(d.package for d in matching)]
        if len({(package.sign, package.subject) for package in packages}) != 1:
            continue
        receivers = list_package_deliveries(connection, [recall.package_id])
        addresses = {delivery.address for delivery in receivers}
        # The code of a closed office stands for that office, not for its successor's own copy.
        inherited = find_successor_deliveries(connection, recall.package_id)
        offices = {delivery.office_id for delivery in receivers if delivery.id not in inherited}
        for delivery in (delivery for document in matching for delivery in document.deliveries):
            if delivery.address in addresses or delivery.office_id in offices:
                request_change(
                    changes.get_current(delivery),
                    kind=ChangeKind.RECALL,
                    by_package=recall.package_id,
                    sealer=sealer,
                    now=now,
                ).add_to(changes)
    save_changes(connection, changes)
    return set(changes.updated)
