"""Check the invariants of recalls, updates and statuses after one event of the model."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from uuid import UUID

from adapters.tools.chaos.model.country import NATIONAL_AXIS
from adapters.tools.chaos.model.moment import FETCHABLE_STATES, EventSnapshot
from adapters.tools.chaos.model.offices import resolve_office
from adapters.tools.chaos.model.packages import GROUP_ADDRESS
from adapters.tools.chaos.model.records import DatabaseSnapshot
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import STOPPING_CHANGE_KINDS, ChangeKind, ChangeOutcome
from axis.delivery.values import Delivery, Package
from axis.envelope.values import BusinessType, StatusEnvelope


def check_change_target(moment: EventSnapshot) -> Iterator[str]:
    """Check that a recall or update affects only one document.

    It must not affect a document that was sent later.
    """
    for axis, records in moment.after.items():
        known = set(moment.before[axis].requests)
        reached: dict[UUID, set[UUID]] = {}
        for request in records.requests:
            old = moment.before[axis].deliveries.get(request.delivery_id)
            was_recalled = old is not None and old.state is DeliveryState.RECALLED
            if request in known or request.outcome is ChangeOutcome.MOOT or was_recalled:
                continue
            change = records.packages[request.package_id]
            target = records.packages[request.target_package_id]
            if target.received_at > change.received_at:
                yield (
                    f"{moment.get_package_name(change)} was applied to "
                    f"{moment.get_package_name(target)}, which was sent later"
                )
            receivers = set(moment.get_envelope(change).addresses)
            delivery = records.deliveries[request.delivery_id]
            is_recall = change.business_type == BusinessType.RECALL or change.status_code == "13"
            if is_recall and not receivers & _get_receiver_codes(moment, axis, delivery):
                yield (
                    f"{moment.get_package_name(change)} also affected the delivery to "
                    f"{delivery.address}, which is not one of its recipients"
                )
            if target.business_type == BusinessType.NEW:
                reached.setdefault(change.id, set()).add(target.id)
        for change_id, targets in reached.items():
            if len(targets) > 1:
                change = records.packages[change_id]
                yield (
                    f"{moment.get_package_name(change)} was applied to {len(targets)} documents "
                    "instead of one"
                )


def check_recall_coverage(moment: EventSnapshot) -> Iterator[str]:
    """Check that a recall takes effect for every affected delivery.

    Unfetched deliveries must be stopped. Offices that already fetched the document must receive a
    recall request.
    """
    records = moment.after[NATIONAL_AXIS]
    new = {package.id for package in moment.iter_newly_validated()}
    again = {package.id for package in moment.iter_validated()} - new
    for change in records.packages.values():
        envelope = moment.get_envelope(change)
        if isinstance(envelope, StatusEnvelope):
            if envelope.status_code.value != "13":
                continue
            target = envelope.response_for.document_id
        elif envelope.business.doc_type is BusinessType.RECALL:
            target = envelope.business.document_id
        else:
            continue
        candidates = [
            document
            for document in records.packages.values()
            if document.document_id == target
            and document.accepted
            and document.business_type == BusinessType.NEW
            and document.received_at < change.received_at
        ]
        is_news = change.id in new or any(document.id in new for document in candidates)
        if not is_news or not moment.is_clock_right:
            continue
        due = {
            document.id: concerned
            for document in candidates
            if (concerned := list(_find_recalled_deliveries(moment, document, envelope.addresses)))
        }
        if len(due) != 1:
            continue  # nothing is left to recall, or it is ambiguous which document is meant
        if not change.accepted:
            code = change.refusal.code if change.refusal else "–"
            if (
                not code.endswith(".ambiguous")
                or _find_recall_candidates(records, candidates) <= due.keys()
            ):
                yield f"{moment.get_package_name(change)} was refused unexpectedly: {code}"
            continue
        outcomes = {
            request.delivery_id: request.outcome
            for request in records.requests
            if request.package_id == change.id
        }
        for delivery in next(iter(due.values())):
            outcome, after = outcomes.get(delivery.id), records.deliveries[delivery.id]
            is_again = delivery.package_id in again or after.routed_at != delivery.routed_at
            if after.state is DeliveryState.RECALLED or is_again:
                continue  # another recall of the batch stopped it, or its sender sent it again
            if (
                outcome is None
                and outcomes
                and len(candidates) > 1
                and _has_recall_request(records, delivery)
            ):
                continue  # it was recalled before, so this recall means the other document
            if outcome is None:
                yield (
                    f"{moment.get_package_name(change)} was accepted, but no recall request "
                    f"was created for {delivery.address}"
                )
            elif delivery.fetched_at is not None and outcome in {
                ChangeOutcome.STOPPED,
                ChangeOutcome.MOOT,
            }:
                yield (
                    f"{delivery.address} has already fetched the document, but the sender sees "
                    f"the recall outcome {outcome.value}"
                )
            elif not _is_received(delivery) and after.state in FETCHABLE_STATES:
                yield (
                    f"{moment.get_package_name(change)} was accepted, but "
                    f"{delivery.address} can still fetch the recalled document"
                )


def _find_recall_candidates(records: DatabaseSnapshot, documents: Iterable[Package]) -> set[UUID]:
    """Return the ids of the given documents that have received an update or a status."""
    targets = {r.target_package_id for r in records.requests if r.kind is ChangeKind.UPDATE}
    targets |= {d.package_id for d in records.deliveries.values() if d.status_code is not None}
    return targets & {document.id for document in documents}


def _has_recall_request(records: DatabaseSnapshot, delivery: Delivery) -> bool:
    """Return whether an office was asked to return a document and has not refused."""
    return any(
        request.kind in STOPPING_CHANGE_KINDS
        and request.outcome in {ChangeOutcome.PENDING, ChangeOutcome.AGREED}
        for request in records.requests
        if request.delivery_id == delivery.id
    )


def _find_recalled_deliveries(
    moment: EventSnapshot, document: Package, receivers: Iterable[str]
) -> Iterator[Delivery]:
    """Yield the deliveries that are affected by recalling a document from the given offices.

    Each delivery is yielded in the state that it had before the event.
    """
    before = moment.before[NATIONAL_AXIS].deliveries
    for now in moment.after[NATIONAL_AXIS].list_deliveries(document.id):
        delivery = before.get(now.id, now)
        has_it = delivery.fetched_at is not None and delivery.state is not DeliveryState.REFUSED
        if _get_receiver_codes(moment, NATIONAL_AXIS, delivery) & set(receivers) and (
            has_it or delivery.state in FETCHABLE_STATES
        ):
            yield delivery


def _get_receiver_codes(moment: EventSnapshot, axis: str, delivery: Delivery) -> set[str]:
    """Return the recipient office codes of a delivery and of any deliveries that it replaced."""
    records, origin = moment.after[axis], delivery
    names = {delivery.address, moment.get_receiver_code(delivery)}
    while origin.redirect_of is not None:
        origin = records.deliveries[origin.redirect_of]
        names |= {origin.address, moment.get_receiver_code(origin)}
    if origin.address not in moment.get_envelope(records.packages[origin.package_id]).addresses:
        names.add(GROUP_ADDRESS)
    return names


def _is_received(delivery: Delivery) -> bool:
    """Return whether an office has fetched a document or sent a status for it."""
    return delivery.fetched_at is not None or delivery.status_code is not None


def check_receiver_can_report(moment: EventSnapshot) -> Iterator[str]:
    """Check that an office holding a document can send statuses and answer change requests."""
    before = moment.before[NATIONAL_AXIS]
    for package in moment.iter_newly_validated():
        envelope = moment.get_envelope(package)
        if not isinstance(envelope, StatusEnvelope):
            continue
        code, about = envelope.status_code.value, envelope.response_for.document_id
        reporter = envelope.sender.organ_id
        mine = {
            delivery.id: delivery
            for delivery in before.deliveries.values()
            if moment.get_receiver_code(delivery) == reporter
        }
        refusal = package.refusal.code if package.refusal else "accepted"
        if refusal.startswith("sender."):
            continue  # the office is closed, or another system acts for it
        if code in {"15", "16"}:
            redirected = {
                d.package_id for d in mine.values() if d.state is DeliveryState.REDIRECTED
            }
            waits = {
                (request.package_id, request.delivery_id)
                for request in before.requests
                if request.delivery_id in mine
                and request.package_id not in redirected  # then the other office answers
                and request.outcome is ChangeOutcome.PENDING
                and about
                in {
                    _get_document_id(before, request.package_id),
                    _get_document_id(before, request.target_package_id),
                }
            }
            after = moment.after[NATIONAL_AXIS].requests
            asked = {
                r.delivery_id for r in after if r.outcome is ChangeOutcome.PENDING
            } & mine.keys()
            if _is_ambiguous(refusal, before, (mine[key] for key in asked)):
                continue
            # A package of the same batch may have ended a request before.
            waits &= {
                (r.package_id, r.delivery_id) for r in after if r.outcome is ChangeOutcome.PENDING
            }
            if waits and all(request.answer_package_id != package.id for request in after):
                yield (
                    f"{moment.get_package_name(package)} was not recorded as the response "
                    f"to a pending request (validation result: {refusal})"
                )
        elif code in {"01", "02", "03"} and not package.accepted:
            had = [
                delivery
                for delivery in mine.values()
                if _get_document_id(before, delivery.package_id) == about
                and before.packages[delivery.package_id].business_type is not None
                and delivery.fetched_at is not None
                and delivery.state is not DeliveryState.REFUSED
            ]
            is_first = any(delivery.status_code is None for delivery in had)
            if is_first and not (code == "02" and _is_ambiguous(refusal, before, had)):
                yield f"{moment.get_package_name(package)} was refused unexpectedly: {refusal}"


def _is_ambiguous(refusal: str, records: DatabaseSnapshot, deliveries: Iterable[Delivery]) -> bool:
    """Return whether a status was correctly refused because it matches several documents."""
    packages = [records.packages[delivery.package_id] for delivery in deliveries]
    documents = {package.id for package in packages if package.business_type == BusinessType.NEW}
    return refusal == "status.ambiguous" and len(documents) > 1


def _get_document_id(records: DatabaseSnapshot, package_id: UUID) -> str | None:
    return records.packages[package_id].document_id


def check_recall_request_delivery(moment: EventSnapshot) -> Iterator[str]:
    """Check that a recall request reaches every office that must answer it."""
    records = moment.after[NATIONAL_AXIS]
    for request in records.requests:
        if (
            request.outcome is not ChangeOutcome.PENDING
            or request.kind not in STOPPING_CHANGE_KINDS
        ):
            continue
        code = moment.offices[request.office_id]
        if code in moment.divided:
            continue  # the rules of the split determine the successor
        asked = moment.successors.get(code, code)
        if all(
            moment.get_receiver_code(delivery) != asked
            for delivery in records.list_deliveries(request.package_id)
        ):
            name = moment.get_package_name(records.packages[request.package_id])
            yield f"{name} requires a response from {asked}, but has no delivery to that office"


def check_added_receivers(moment: EventSnapshot) -> Iterator[str]:
    """Check that a document reaches every recipient that an update adds.

    The document may go to the recipient's successor instead.
    """
    records = moment.after[NATIONAL_AXIS]
    for package in moment.iter_newly_validated() if moment.is_clock_right else ():
        envelope = moment.get_envelope(package)
        if not package.accepted or isinstance(envelope, StatusEnvelope) or not envelope.added:
            continue
        target = envelope.business.document_id
        documents = {
            document.id
            for document in records.packages.values()
            if document.accepted
            and document.document_id == target
            and document.received_at < package.received_at
        }
        versions = documents | {  # the receiver gets the latest version
            request.package_id
            for request in records.requests
            if request.kind is ChangeKind.UPDATE and request.target_package_id in documents
        }
        stopped = {  # by a package sent after the update and validated in the same batch
            request.delivery_id
            for request in records.requests
            if records.packages[request.package_id].received_at > package.received_at
        }
        for address in envelope.added if documents else ():
            office_id = resolve_office(moment.directory, address, envelope, now=moment.now)
            has_some = any(
                (delivery.address == address or delivery.office_id == office_id)
                and delivery.package_id in versions | {package.id}
                and (
                    delivery.state in FETCHABLE_STATES
                    or delivery.fetched_at is not None
                    or delivery.id in stopped
                )
                for delivery in records.deliveries.values()
            )
            if not has_some:
                yield (
                    f"{moment.get_package_name(package)} was accepted, but the added recipient "
                    f"{address} does not receive the document"
                )
