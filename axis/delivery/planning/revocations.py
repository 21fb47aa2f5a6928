"""Forget what rested on a merger or division that has since been revoked."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from typing import Final

from msgspec import structs

from axis.delivery.model.statements import Statement
from axis.delivery.model.status_rules import ChangeOutcome
from axis.delivery.planning.history import DocumentRows
from axis.delivery.planning.routes import DocumentRouter
from axis.delivery.transport.states import DeliveryState
from axis.directory.inheritance import find_written_office

#: States in which no check of the routes brings a delivery back.
_RESTING_STATES: Final = {DeliveryState.RECALLED, DeliveryState.UNDELIVERABLE, DeliveryState.PARKED}


def void_revoked_facts(rows: DocumentRows, now: datetime) -> None:
    """Void what an office has got, answered or been named for, unless the address leads to it."""
    documents, document = rows.documents, rows.document
    router, addresses = DocumentRouter(rows, now), document.index_addresses()
    directory = documents.get_directory()
    documents.concerned[document.id] = None  # a former office may have no delivery to check
    for statement in document.statements:
        kept = {
            code: named
            for code, named in statement.stands_for.items()
            if code not in addresses
            or named == addresses[code].group
            or code in rows.list_sources(named)
            or named in rows.list_sources(code)
            or _means_predecessor(rows, statement, code)
            or find_written_office(directory, named, statement.at) in router.list_offices(code)
        }
        if kept != statement.stands_for:
            amended = structs.replace(statement, stands_for=kept, recorded_at=now)
            documents.put_statement(document, amended)
    for delivery in documents.list_deliveries(rows.packages):
        for office_id in documents.former_fetches[delivery.id].keys() - router.list_offices(
            delivery.address
        ):
            documents.put_former_fetch(replace(delivery, office_id=office_id), None)
        if delivery.state in _RESTING_STATES and router.is_astray(delivery):
            route = router.find_route(delivery.address)
            moved = replace(delivery, office_id=route.office_id, system_id=route.system_id)
            documents.changes.update(replace(moved, fetched_at=None, status_code=None))
    substitutes = {d.office_id for d in documents.list_deliveries(rows.packages) if d.redirect_of}
    for delivery in documents.list_deliveries(rows.packages):
        for request in documents.list_requests_about(delivery):
            answer = documents.packages.get(request.answer_package_id or delivery.id)
            if answer is None or directory.is_peer(answer.system_id):
                continue
            if answer.sender_office not in {*router.list_offices(delivery.address), *substitutes}:
                is_implied = request.package_id == request.target_package_id
                outcome = ChangeOutcome.MOOT if is_implied else ChangeOutcome.PENDING
                void = replace(request, outcome=outcome, answered_at=None, answer_package_id=None)
                documents.answers.append(void)
                documents.reviewed.add(delivery.id)


def _means_predecessor(rows: DocumentRows, statement: Statement, code: str) -> bool:
    """Return whether a change has named a successor only in place of a former office."""
    named = statement.stands_for[code]
    if named not in statement.takes | statement.lists or rows.is_listed(named, statement):
        return False
    # It adds nothing to an earlier withdrawal from that address.
    standing = [change.statement for change in rows.intent.wishes[code].standing]
    return not (standing and standing[0].place < statement.place)
