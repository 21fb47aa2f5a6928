"""Decide which packages of a document must wait for another upload.

The national axis knows no versions, so an office gets packages in the order of their uploads.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator
from uuid import UUID

from axis.delivery.model.document import is_recall
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import LinkCause


def list_waiting_uploads(documents: DocumentSet, unsent: Collection[UUID]) -> set[UUID]:
    """Return those of the unsent deliveries whose package must follow another one.

    An upload reaches every office that it names, so it precedes all later packages. While it is
    refused, it delays only those for the offices that still wait for it. It delays no recall,
    because that has stopped the unsent packages of its offices.
    """
    waiting: dict[UUID, list[Delivery]] = defaultdict(list)
    for delivery in map(documents.get_delivery, unsent):
        waiting[delivery.package_id].append(delivery)
    blocked = set[UUID]()
    for order in _list_upload_orders(documents):
        stalled, is_busy = set[str](), False
        for deliveries in filter(None, map(waiting.get, order)):
            offices = {delivery.office_id for delivery in deliveries}
            package = documents.packages[deliveries[0].package_id]
            is_withdrawal = is_recall(package) or package.status_code is not None
            is_behind_refusal = not (is_withdrawal or stalled.isdisjoint(offices))
            if is_busy or is_behind_refusal:
                blocked.update(delivery.id for delivery in deliveries)
            if is_behind_refusal or any(d.held_reason == LinkCause.REFUSED for d in deliveries):
                stalled |= offices
            else:
                is_busy = True
    return blocked


def list_preceding_packages(documents: DocumentSet, package_id: UUID) -> set[UUID]:
    """Return the packages that an office must get before the given one."""
    orders = (order for order in _list_upload_orders(documents) if package_id in order)
    return {key for order in orders for key in order[: order.index(package_id)]}


def _list_upload_orders(documents: DocumentSet) -> Iterator[list[UUID]]:
    """Yield each document's versions in order, with each change behind the last that it concerns.

    A recall thus precedes the corrected file, and what the sender has sent again since.
    """
    changes: dict[UUID, dict[UUID, bool]] = defaultdict(dict)  #: by target, whether each applies
    for request in documents.iter_requests():
        own = changes[request.target_package_id]
        own[request.package_id] = own.get(request.package_id, False) or not request.cancelled_at
    for document in documents.documents.values():
        versions = [p.id for p in documents.list_packages(document) if not is_recall(p)]
        ranks = dict.fromkeys((*document.package_ids, *document.change_ids), -1.0)
        for place, version in enumerate(versions):
            for key, applies in changes[version].items():
                ranks[key] = place + 0.5 if applies else ranks.get(key, -1.0)
        ranks |= {version: place for place, version in enumerate(versions)}
        known = filter(None, map(documents.packages.get, ranks))
        yield [p.id for p in sorted(known, key=lambda p: (ranks[p.id], p.received_at, p.id))]
