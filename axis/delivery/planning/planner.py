"""Complete an event: make deliveries and requests equal to what the rules derive.

An event records only facts, such as a statement, an answer or a new route.
:func:`plan_deliveries` then draws the consequences, in the same way after every event.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator
from dataclasses import replace
from datetime import datetime
from itertools import groupby
from typing import Final
from uuid import UUID

from axis.delivery.model.document import Document, is_replacement
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.statements import Statement, StatementKind
from axis.delivery.model.status_rules import REFUSED_STATUS
from axis.delivery.model.values import Delivery
from axis.delivery.planning.addresses import write_addresses
from axis.delivery.planning.attempts import AttemptReader
from axis.delivery.planning.conversion import is_recall_document, list_missing_statements
from axis.delivery.planning.deliveries import add_delivery, apply_step, restart_delivery
from axis.delivery.planning.history import DocumentRows
from axis.delivery.planning.office import OfficePlan
from axis.delivery.planning.recording import lift_omissions
from axis.delivery.planning.requests import write_answers, write_requests
from axis.delivery.planning.revocations import void_revoked_facts
from axis.delivery.planning.routes import DocumentRouter
from axis.delivery.transport.causes import CONTENT_DELETED_CAUSE, EARLIER_VERSION_CAUSE
from axis.delivery.transport.quarantine import can_quarantine, quarantine_delivery
from axis.delivery.transport.rerouting import MISDELIVERED_REASON
from axis.delivery.transport.routing import NO_ROUTING_FACTS, route_delivery, to_delivery_route
from axis.delivery.transport.states import (
    OPEN_STATES,
    UNDELIVERED_STATES,
    DeliveryEvent,
    DeliveryState,
)
from axis.delivery.transport.transitions import TIMESTAMP_STEP
from axis.delivery.versions import QUEUED_STATES, STALLED_STATES, filter_blocked_updates

#: A new order needs another pass, and so does a replacement, which has a place in two documents.
_MAX_PASSES: Final = 6
_PLAIN_STATES: Final = OPEN_STATES | {DeliveryState.CONFIRMED}


def plan_deliveries(documents: DocumentSet, now: datetime) -> None:
    """Plan for every office that the events since the last plan concern."""
    documents.reviewed.update(request.delivery_id for request in documents.answers)
    write_answers(documents)
    if documents.directory is None or not is_planning_needed(documents):
        return
    convert_documents(documents, now)
    documents.began = documents.began or now
    for package_id, route, role in documents.expected:
        if documents.find_delivery_to(package_id, route.address) is None:
            add_delivery(documents, documents.packages[package_id], route, now, role)
    for document in documents.documents.values() if documents.is_after_revocation else ():
        void_revoked_facts(DocumentRows(documents, document), now)
    write_answers(documents)
    _restart_misrouted(documents, now)
    _retry_unplanned(documents, now)
    touched = list(_list_touched(documents))
    for _ in range(_MAX_PASSES):  # pragma: no branch
        touched = _run_pass(documents, touched, now)
        if not documents.is_partial:
            lift_omissions(documents)
        if not (touched or documents.concerned):
            break
    documents.mark_planned()


def _run_pass(documents: DocumentSet, touched: list[Delivery], now: datetime) -> list[Delivery]:
    """Plan once, and return the deliveries whose new place or state calls for another pass."""
    offices: list[OfficePlan] = []
    replacements = (p for p in documents.packages.values() if is_replacement(p))
    waiting = [d for d in documents.list_deliveries(replacements) if d.state in UNDELIVERED_STATES]
    planned = (d for d in documents.documents.values() if not is_recall_document(documents, d))
    all_rows = [DocumentRows(documents, document) for document in planned]
    # Mailboxes sort by time, so each document gets one of its own.
    for rows in sorted(
        all_rows, key=lambda r: min((p.decided_at for p in r.packages), default=now)
    ):
        if plans := list_office_plans(rows, now, touched):
            offices += plans
            now += TIMESTAMP_STEP
    for office in offices:
        office.carry_out()
    _screen_new_deliveries(documents, now)
    for office in offices:
        write_requests(office)
    _park_blocked_updates(documents, offices, now)
    moved = [delivery for office in offices for delivery in office.sort_mailbox()]
    for rows, own in groupby(offices, key=lambda office: office.rows):
        write_addresses(rows, [code for office in own for code in office.codes])
    documents.concerned.clear()
    documents.retried.clear()
    ended = [documents.get_delivery(delivery.id) for delivery in waiting]
    return moved + [delivery for delivery in ended if delivery.state not in UNDELIVERED_STATES]


def is_planning_needed(documents: DocumentSet) -> bool:
    """Return whether an event has done anything that the rules must look at."""
    has_facts = documents.concerned or documents.expected or documents.answers
    return bool(documents.packages and (has_facts or any(_list_touched(documents))))


def _list_touched(documents: DocumentSet) -> Iterator[Delivery]:
    """Yield the deliveries that have changed other than by an offer, a fetch or a confirmation."""
    for key in (*documents.retried, *documents.restarts, *documents.reviewed):
        yield documents.get_delivery(key)
    for key in (*documents.arrived, *documents.changes.added, *documents.changes.updated):
        before, after = documents.find_planned(key), documents.get_delivery(key)
        is_plain = before and (
            (before.state is after.state or {before.state, after.state} <= _PLAIN_STATES)
            and (before.office_id, before.routed_at) == (after.office_id, after.routed_at)
            and (after.status_code != REFUSED_STATUS or before.status_code == REFUSED_STATUS)
        )
        if not is_plain:
            yield from filter(None, (before, after))


def list_office_plans(
    rows: DocumentRows,
    now: datetime,
    touched: Collection[Delivery] | None = None,
) -> list[OfficePlan]:
    """Return plans for the offices that some deliveries or new statements concern, or for all."""
    documents, document = rows.documents, rows.document
    codes = dict.fromkeys(rows.list_codes())
    if not documents.is_partial:
        codes |= dict.fromkeys(document.index_addresses())
    concerned = documents.concerned.get(document.id, set())
    if touched is None or concerned is None:
        concerned = set(codes)
    else:
        ids = {package.id for package in rows.packages}
        own = [delivery for delivery in touched if delivery.package_id in ids]
        offices = {delivery.office_id for delivery in own}
        concerned = {*concerned, *(delivery.address for delivery in own)}
        if concerned:
            deliveries = documents.list_deliveries(rows.packages)
            offices.update(d.office_id for d in deliveries if d.address in concerned)
            concerned.update(d.address for d in deliveries if d.office_id in offices)
            moved = (d for d in deliveries if d.redirect_of or d.state is DeliveryState.REDIRECTED)
            concerned.update(delivery.address for delivery in moved)
    if not concerned:
        return []
    router, reader = DocumentRouter(rows, now), AttemptReader(rows)
    by_office: dict[str, list[str]] = defaultdict(list)
    for code in codes:
        by_office[router.find_route(code).office_id].append(code)
    statements = {statement.package_id for statement in document.statements}
    return [
        OfficePlan(rows, router, reader, own_codes, statements, now)
        for own_codes in by_office.values()
        if any(code in concerned for code in own_codes)
    ]


def convert_documents(documents: DocumentSet, now: datetime) -> None:
    """Store the statements that earlier releases have left out, before an event changes anything.

    The conversion sends nothing. Where the plan differs from the rows, the rows stand.
    """
    if documents.is_converted or documents.is_partial or documents.directory is None:
        return
    documents.is_converted = True
    for document in documents.documents.values():
        missing = list_missing_statements(documents, document)
        if not is_conversion_needed(document, missing):
            continue
        for statement in missing:
            documents.put_statement(document, statement)
        documents.concerned.pop(document.id)
        rows, settled = DocumentRows(documents, document), defaultdict[UUID, set[str]](set)
        for office in list_office_plans(rows, now):
            needs, surplus = office.compare()
            for key, code in (
                *((office.choose_package(need.item), need.code) for need in needs),
                *((delivery.package_id, delivery.address) for delivery in surplus),
            ):
                settled[key].add(code)
        at = max(statement.at for statement in document.statements)
        for key, codes in settled.items():
            settlement = Statement(
                kind=StatementKind.SETTLEMENT,
                package_id=key,
                number=document.count_statements(key),
                at=at,
                recorded_at=now,
                to=frozenset(codes),
            )
            documents.put_statement(document, settlement)
            documents.concerned.pop(document.id)


def is_conversion_needed(document: Document, missing: Collection[Statement]) -> bool:
    """Return whether statements are missing, other than that of a document's only package."""
    is_single = len(document.package_ids) == 1 and not document.change_ids
    return any(not (is_single and s.key == (document.id, 0)) for s in missing)


def _restart_misrouted(documents: DocumentSet, now: datetime) -> None:
    """Start again what has gone the wrong way. The plan then stops it if it is not needed."""
    deliveries = documents.list_deliveries(documents.packages.values())
    for delivery in deliveries:
        if (carrier := documents.get_carrier(delivery)).id == delivery.id:
            continue
        has_left = carrier.office_id != delivery.office_id or carrier.id in documents.restarts
        if has_left and delivery.id not in documents.restarts:
            route = to_delivery_route(
                route_delivery(delivery, documents.get_directory(), now, NO_ROUTING_FACTS)
            )
            documents.restarts[delivery.id] = route, None
            if carrier.fetched_at and route.office_id == carrier.office_id:
                documents.put_former_fetch(delivery, carrier.routed_at)  # the copy was its own too
                documents.changes.update(replace(delivery, status_code=carrier.status_code))
    for key, (route, reason) in documents.restarts.items():
        delivery = documents.get_delivery(key)
        is_same = route.office_id == delivery.office_id and reason != MISDELIVERED_REASON
        status_code = delivery.status_code if is_same else None
        restart_delivery(documents, delivery, route, now, reason=reason, status_code=status_code)


def _retry_unplanned(documents: DocumentSet, now: datetime) -> None:
    """Retry the failures of packages that belong to no document, such as most statuses."""
    stated = {s.package_id for d in documents.documents.values() for s in d.statements}
    for delivery in map(documents.get_delivery, sorted(documents.retried)):
        if delivery.package_id not in stated and not documents.get_owner(delivery.package_id):
            route = route_delivery(delivery, documents.get_directory(), now, NO_ROUTING_FACTS)
            restart_delivery(documents, delivery, to_delivery_route(route), now)


def _screen_new_deliveries(documents: DocumentSet, now: datetime) -> None:
    """Fail each new delivery whose content has been deleted, and quarantine the harmful ones."""
    deleted, sealer = documents.purged - documents.changes.restored, documents.sealer
    keys = dict.fromkeys((*documents.arrived, *documents.changes.list_opened()))
    for delivery in map(documents.get_delivery, keys) if deleted or documents.quarantined else ():
        if delivery.id in documents.screened or not can_quarantine(delivery):
            continue
        if delivery.package_id in deleted:
            apply_step(documents, delivery, DeliveryEvent.EXPIRE, CONTENT_DELETED_CAUSE, now)
        elif delivery.package_id in documents.quarantined:
            transition = quarantine_delivery(delivery, sealer, now, None, None)
            documents.changes.record(delivery, transition)


def _park_blocked_updates(
    documents: DocumentSet, offices: Collection[OfficePlan], now: datetime
) -> None:
    """Park the updates that must wait for an earlier package. The scheduler releases them."""
    queued: dict[UUID, Delivery] = {}
    for deliveries in (office.list_deliveries() for office in offices):
        if any(delivery.state in STALLED_STATES for delivery in deliveries):
            queued |= {d.id: d for d in deliveries if d.state in QUEUED_STATES}
    while queued and (blocked := filter_blocked_updates(documents, list(queued.values()))):
        for key in sorted(blocked):  # a later update may have relied on one of these
            apply_step(documents, queued.pop(key), DeliveryEvent.PARK, EARLIER_VERSION_CAUSE, now)
