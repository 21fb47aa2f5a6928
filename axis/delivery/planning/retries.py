"""Note which failed deliveries a sender asks for again. The planner starts the needed ones."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from typing import Final

from axis.delivery.model.document import Document
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.statements import Statement
from axis.delivery.model.status_rules import REFUSED_STATUS
from axis.delivery.model.values import Delivery
from axis.delivery.planning.history import DocumentRows
from axis.delivery.rules.wishes import select_current
from axis.delivery.transport.routing import DeliveryRoute
from axis.delivery.transport.states import DeliveryState
from axis.ledger.events import RECEIVER_ADDED

#: Maximum tolerated difference between the clocks of two machines.
MAX_CLOCK_SKEW: Final = timedelta(minutes=1)


def retry_failures(documents: DocumentSet, deliveries: Iterable[Delivery], at: datetime) -> None:
    """Ask for another attempt at the deliveries that had failed when the sender spoke.

    A submission from before the failure is a retry, or a message that a crash left behind.
    """
    for carrier in map(documents.get_carrier, deliveries):
        ended_at = carrier.ended_at or carrier.confirmed_at or carrier.routed_at
        refused_at = documents.refused_at.get(carrier.id, ended_at - MAX_CLOCK_SKEW)
        failed_at = max(refused_at, ended_at - MAX_CLOCK_SKEW) if carrier.ended_at else refused_at
        is_due = at > failed_at and carrier.state is not DeliveryState.RECALLED
        if is_due and (documents.is_missing(carrier) or documents.is_returned(carrier)):
            documents.retried.add(carrier.id)


def retry_for_added(
    documents: DocumentSet,
    document: Document,
    statement: Statement,
    routes: Sequence[DeliveryRoute],
) -> None:
    """Ask for another attempt at what the offices that an update adds need, but have missed."""
    if not routes:
        return
    rows = DocumentRows(documents, document)
    for route in routes:
        wish, sent = rows.intent.wishes[route.address], rows.list_papers(route.address)
        earlier = [d for d in sent if d.package_id != statement.package_id]
        has_text = any(
            has_document(documents, delivery)
            for delivery in earlier
            if documents.has_content(documents.packages[delivery.package_id])
        )
        if has_text and all(d.package_id != statement.package_id for d in wish.decisions):
            continue  # it has been a recipient all along
        current = select_current(rows.intent.papers, wish.papers)
        needed = [d for d in earlier if rows.intent.indexes[d.package_id] in current]
        retry_failures(documents, needed, statement.at)
        # The sender wants the office to have what an operator has sent to another one.
        moved = [d for d in earlier if d.state is DeliveryState.REDIRECTED and not d.carried_by]
        if moved := [d for d in moved if (d.ended_at or statement.at) < statement.at]:
            documents.retried.update(delivery.id for delivery in moved if delivery in needed)
            documents.expected.append((statement.package_id, route, RECEIVER_ADDED))


def has_document(documents: DocumentSet, delivery: Delivery) -> bool:
    """Return whether an office may have or get a package, and has not returned it with 02 or 15."""
    carrier = documents.get_carrier(delivery)
    is_gone = carrier.status_code == REFUSED_STATUS or documents.is_given_back(carrier)
    return documents.may_reach_office(delivery) and not is_gone
