"""Load documents with their recipients, deliveries and requests, and write their rows."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import Any, Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.model.change_set import DeliveryChanges
from axis.delivery.model.document import (
    Document,
    Recipient,
    RecipientAddress,
    is_change,
    is_recall,
    is_replacement,
    is_update,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.ids import derive_delivery_id
from axis.delivery.model.status_rules import REFUSED_STATUS, SENDER_STATUSES
from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import DeliveryState
from axis.store.attachments import filter_quarantined_packages
from axis.store.bulk import (
    InsertBatch,
    insert_batches,
    insert_rows,
    prefer_indexes,
    upsert_rows,
)
from axis.store.deliveries import row_to_delivery
from axis.store.ledger import find_attachment_digests
from axis.store.packages import find_packages
from axis.store.requests import row_to_request
from axis.store.retention import filter_purged_packages
from axis.store.statements import load_statements, save_statements
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.tables.documents import DOCUMENT, DOCUMENT_LINK, RECIPIENT
from axis.store.visibility import build_id_filter
from axis.structs import prepare_struct_type

_DOCUMENT_COLUMNS: Final = {
    "id": "uuid",
    "sender_office": "varchar",
    "name": "varchar",
    "sign": "varchar",
    "issued_on": "date",
    "fingerprint": "bytea",
}
_RECIPIENT_COLUMNS: Final = {"document_id": "uuid", "office_id": "varchar", "addresses": "text"}
_ENCODER: Final = msgspec.json.Encoder()
_ADDRESS_DECODER: Final = msgspec.json.Decoder(prepare_struct_type(tuple[RecipientAddress, ...]))

_IDS: Final[Any] = sa.bindparam("ids", expanding=True)
#: Selects the documents that packages or documents with the given ids belong to or change.
_IS_RELATED: Final = DOCUMENT.c.id.in_(
    sa.union(
        sa.select(DOCUMENT.c.id).where(DOCUMENT.c.id.in_(_IDS)).correlate(None),
        sa.select(DOCUMENT_LINK.c.document_id)
        .where(DOCUMENT_LINK.c.package_id.in_(_IDS))
        .correlate(None),
    )
)
_LOCK_DOCUMENTS: Final = (
    sa.select(DOCUMENT.c.id).where(_IS_RELATED).order_by(DOCUMENT.c.id).with_for_update()
)
_SELECT_DOCUMENTS: Final = (
    sa.select(DOCUMENT, DOCUMENT_LINK.c.package_id, DOCUMENT_LINK.c.is_part)
    .outerjoin(DOCUMENT_LINK, DOCUMENT_LINK.c.document_id == DOCUMENT.c.id)
    .where(_IS_RELATED)
)
_SELECT_CHANGED: Final = sa.union(
    *(
        sa.select(column).where(column.in_(_IDS))
        for column in (
            *(DOCUMENT_LINK.c.package_id, DOCUMENT_LINK.c.document_id),
            CHANGE_REQUEST.c.target_package_id,
        )
    )
)


class LoadDepth(IntEnum):
    """How much of a document an event needs. Each level includes the previous ones."""

    DELIVERIES = 1  #: packages and deliveries; the documents themselves are not locked
    RECIPIENTS = 2  #: recipients, change requests, and the digests of attachments
    HISTORY = 3  #: which packages were purged or quarantined, and when offices refused them


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadScope:
    """The part of some documents that is loaded."""

    depth: LoadDepth = LoadDepth.HISTORY
    #: If set, only the deliveries to these offices or addresses, and those related to them.
    offices: frozenset[str] | None = None
    addresses: frozenset[str] = frozenset()
    is_locked: bool = True


def load_document_set(
    connection: sa.Connection, documents: DocumentSet, ids: Collection[UUID], scope: LoadScope
) -> None:
    """Fill a set with packages, and with the documents that they belong to or change.

    ``ids`` are ids of packages or documents. Documents are locked before deliveries, each in the
    order of their ids, so that processes do not deadlock.
    """
    prefer_indexes(connection)
    wanted, is_deep = set(ids), scope.depth >= LoadDepth.RECIPIENTS
    if is_deep:
        request = CHANGE_REQUEST.c
        targets = sa.select(request.target_package_id).where(request.package_id.in_(wanted))
        wanted |= set(connection.scalars(targets.distinct()))
        if scope.is_locked:
            connection.execute(_LOCK_DOCUMENTS, {"ids": list(wanted)})
    found = _select_documents(connection, wanted)
    wanted.update(*(d.package_ids + d.change_ids for d in found.values()), found)
    is_event = scope.depth >= LoadDepth.HISTORY and scope.is_locked
    documents.packages |= find_packages(connection, wanted)
    # A replacement has a place in the order of two documents, so an event needs both.
    replacements = {
        key
        for key, package in documents.packages.items()
        if is_replacement(package) and key not in ids
    }
    if is_event and replacements:
        load_document_set(connection, documents, {*ids, *replacements}, scope)
        return
    for document in found.values():
        if document.id in documents.packages:
            document.package_ids.insert(0, document.id)
        documents.load_document(document)
    documents.is_partial = scope.offices is not None
    package_ids = list(documents.packages)
    deliveries = _select_deliveries(connection, package_ids, scope)
    if is_deep:
        if scope.offices is not None:
            deliveries, scope = _complete_addresses(connection, package_ids, deliveries, scope)
        _load_requests(connection, documents, deliveries, scope)
        _load_recipients(connection, documents, scope.offices)
        is_changed = len(package_ids) > len(found) or any(documents.iter_requests())
        if found and (is_changed or scope.is_locked):
            codes = {d.address for d in deliveries} if documents.is_partial else None
            load_statements(connection, found, codes)
        if take_backs := _load_deciding_packages(connection, documents):
            deliveries += _select_deliveries(connection, take_backs, scope)
        _load_contents(connection, documents, is_event=is_event)
    documents.load_deliveries(sorted(deliveries, key=lambda delivery: delivery.position))
    if scope.depth >= LoadDepth.HISTORY:
        load_history(connection, documents)


def find_owner_ids(connection: sa.Connection, package_ids: Collection[UUID]) -> dict[UUID, UUID]:
    """Return the document id of each package. A package without a link stands for itself."""
    c = DOCUMENT_LINK.c
    query = sa.select(c.package_id, c.document_id).where(c.package_id.in_(package_ids), c.is_part)
    linked = {row[0]: row[1] for row in connection.execute(query)} if package_ids else {}
    return {key: linked.get(key, key) for key in package_ids}


def filter_changed_packages(connection: sa.Connection, ids: Collection[UUID]) -> set[UUID]:
    """Return those of the packages that are linked to another package or subject to a request."""
    return set(connection.scalars(_SELECT_CHANGED, {"ids": list(ids)})) if ids else set()


def select_document_packages(document_ids: Collection[UUID]) -> sa.CompoundSelect[Any]:
    """Build a query for the ids of the packages that are part of documents or change them."""
    c = DOCUMENT_LINK.c
    return sa.union(
        sa.select(PACKAGE.c.id).where(PACKAGE.c.id.in_(document_ids)).correlate(None),
        sa.select(c.package_id).where(c.document_id.in_(document_ids)).correlate(None),
    )


def find_related_ids(connection: sa.Connection, package_ids: Collection[UUID]) -> set[UUID]:
    """Return the ids of all packages of some packages' documents, with their statuses 13."""
    parts = select_document_packages(set(find_owner_ids(connection, package_ids).values()))
    ids = set(connection.scalars(parts))
    is_take_back = PACKAGE.c.about_package_id.in_(ids) & PACKAGE.c.status_code.in_(SENDER_STATUSES)
    return ids.union(connection.scalars(sa.select(PACKAGE.c.id).where(is_take_back)))


def _select_documents(connection: sa.Connection, ids: Collection[UUID]) -> dict[UUID, Document]:
    found: dict[UUID, Document] = {}
    for row in connection.execute(_SELECT_DOCUMENTS, {"ids": list(ids)}):
        if row.id not in found:
            found[row.id] = Document(**{name: getattr(row, name) for name in _DOCUMENT_COLUMNS})
        if row.package_id is not None:
            document = found[row.id]
            (document.package_ids if row.is_part else document.change_ids).append(row.package_id)
    return found


def _select_deliveries(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    scope: LoadScope,
    ids: Collection[UUID] = (),
) -> list[Delivery]:
    c = DELIVERY.c
    query = sa.select(DELIVERY).where(c.package_id.in_(package_ids)).order_by(c.id)
    if scope.offices is not None:
        conditions = [c.office_id.in_(scope.offices)]
        if scope.addresses:
            conditions += [c.address.in_(scope.addresses), c.redirect_of.is_not(None)]
        query = query.where(sa.or_(*conditions, *([build_id_filter(c.id, ids)] if ids else [])))
    rows = connection.execute(query.with_for_update() if scope.is_locked else query)
    return [row_to_delivery(row) for row in rows]


def _complete_addresses(
    connection: sa.Connection, package_ids: list[UUID], deliveries: list[Delivery], scope: LoadScope
) -> tuple[list[Delivery], LoadScope]:
    """Add the other deliveries to the same addresses and offices, and return that scope."""
    tried = set[UUID]()
    while True:
        tried.update(delivery.id for delivery in deliveries)
        codes = {delivery.address for delivery in deliveries}
        ids = {derive_delivery_id(key, code) for key in package_ids for code in codes}
        ids.update(delivery.redirect_of for delivery in deliveries if delivery.redirect_of)
        offices = frozenset(d.office_id for d in deliveries).union(scope.offices or ())
        moved = (d for d in deliveries if d.state is DeliveryState.REDIRECTED and not d.carried_by)
        addresses = scope.addresses.union(delivery.address for delivery in moved)
        wider = replace(scope, offices=offices, addresses=addresses)
        if wider == scope and ids <= tried:
            return deliveries, scope
        scope, tried = wider, tried | ids
        deliveries = _select_deliveries(connection, package_ids, scope, ids)


def _load_requests(
    connection: sa.Connection,
    documents: DocumentSet,
    deliveries: list[Delivery],
    scope: LoadScope,
) -> None:
    c = CHANGE_REQUEST.c
    query = sa.select(CHANGE_REQUEST).where(c.target_package_id.in_(list(documents.packages)))
    if scope.offices is not None:
        query = query.where(build_id_filter(c.delivery_id, [d.id for d in deliveries]))
    documents.load_requests(map(row_to_request, connection.execute(query)))


def _load_recipients(
    connection: sa.Connection, documents: DocumentSet, offices: Collection[str] | None
) -> None:
    query = sa.select(RECIPIENT).where(RECIPIENT.c.document_id.in_(documents.documents))
    if offices is not None:
        query = query.where(RECIPIENT.c.office_id.in_(offices))
    for document_id, office_id, addresses in connection.execute(query):
        recipient = Recipient(office_id, decode_addresses(addresses))
        documents.documents[document_id].recipients[office_id] = recipient
        documents.load_former_fetches(office_id, recipient.addresses)


def load_former_fetches(
    connection: sa.Connection, documents: DocumentSet, offices: Collection[str]
) -> None:
    """Load when offices got the packages that they must fetch again, without locking documents.

    These times change only together with their deliveries, which the caller has locked.
    """
    deliveries, c = documents.list_deliveries(documents.packages.values()), RECIPIENT.c
    if unfetched := [delivery for delivery in deliveries if delivery.fetched_at is None]:
        owners = find_owner_ids(connection, {delivery.package_id for delivery in unfetched})
        query = sa.select(c.office_id, c.addresses).where(
            c.document_id.in_(set(owners.values())), c.office_id.in_(offices)
        )
        for office_id, addresses in connection.execute(query):
            documents.load_former_fetches(office_id, decode_addresses(addresses))


def decode_addresses(text: str) -> tuple[RecipientAddress, ...]:
    """Return the addresses in a row of the recipient table."""
    addresses: tuple[RecipientAddress, ...] = _ADDRESS_DECODER.decode(text)
    return addresses


def _load_deciding_packages(connection: sa.Connection, documents: DocumentSet) -> list[UUID]:
    """Load the statuses that have made or answered requests, and return the statuses 13."""
    ids = {key for r in documents.iter_requests() for key in (r.package_id, r.answer_package_id)}
    ids.update(
        s.package_id for document in documents.documents.values() for s in document.statements
    )
    missing = [key for key in ids if key is not None and key not in documents.packages]
    found = find_packages(connection, missing) if missing else {}
    documents.packages |= found
    return [key for key, package in found.items() if package.status_code in SENDER_STATUSES]


def _load_contents(connection: sa.Connection, documents: DocumentSet, *, is_event: bool) -> None:
    """Load the attachments' digests that are needed to compare a document's versions."""
    ids = [key for key, package in documents.packages.items() if is_update(package)]
    for document in documents.documents.values():
        files = [key for key in document.package_ids if not is_change(documents.packages[key])]
        ids += files if len(document.package_ids) > 1 or is_event else ()
    if ids:
        documents.contents |= find_attachment_digests(connection, ids)


def load_history(connection: sa.Connection, documents: DocumentSet) -> None:
    """Load what :attr:`LoadDepth.HISTORY` adds to the other levels."""
    package_ids, c = list(documents.packages), DOCUMENT_LINK.c
    documents.purged |= filter_purged_packages(connection, package_ids)
    documents.quarantined |= filter_quarantined_packages(connection, package_ids)
    load_refusal_times(connection, documents, package_ids)
    if changes := [k for k, p in documents.packages.items() if is_recall(p) or is_replacement(p)]:
        query = sa.select(c.package_id).where(c.package_id.in_(changes)).group_by(c.package_id)
        documents.shared_changes.update(connection.scalars(query.having(sa.func.count() > 1)))


def load_refusal_times(
    connection: sa.Connection, documents: DocumentSet, package_ids: Collection[UUID]
) -> None:
    """Load the times at which offices last answered the deliveries of packages with status 02."""
    c = PACKAGE.c
    refusals = (
        sa.select(c.about_delivery_id, sa.func.max(c.received_at, type_=c.received_at.type))
        .where(c.about_package_id.in_(package_ids), c.status_code == REFUSED_STATUS)
        .group_by(c.about_delivery_id)
    )
    documents.refused_at |= {row[0]: row[1] for row in connection.execute(refusals)}


def build_document_rows(documents: Sequence[Document]) -> list[InsertBatch]:
    """Build the rows of new documents and their recipients."""
    rows = [(d.id, d.sender_office, d.name, d.sign, d.issued_on, d.fingerprint) for d in documents]
    recipients = [
        (document.id, office_id, _ENCODER.encode(recipient.addresses).decode())
        for document in documents
        for office_id, recipient in document.recipients.items()
        if recipient.addresses
    ]
    return [
        InsertBatch(DOCUMENT.name, _DOCUMENT_COLUMNS, rows),
        InsertBatch(RECIPIENT.name, _RECIPIENT_COLUMNS, recipients),
    ]


def save_documents(connection: sa.Connection, changes: DeliveryChanges) -> None:
    """Write the new and changed documents, links and recipients."""
    new = changes.new_documents
    insert_batches(connection, build_document_rows(list(new.values())))
    for stub in changes.filled_stubs.values():
        values = {name: getattr(stub, name) for name in _DOCUMENT_COLUMNS}
        connection.execute(sa.update(DOCUMENT).where(DOCUMENT.c.id == stub.id).values(values))
    save_statements(connection, changes.statements)
    insert_rows(connection, DOCUMENT_LINK, [link._asdict() for link in changes.links])
    _save_recipients(
        connection, ((key, item) for (key, _), item in changes.recipients.items() if key not in new)
    )


def _save_recipients(
    connection: sa.Connection, recipients: Iterable[tuple[UUID, Recipient]]
) -> None:
    c, rows = RECIPIENT.c, []
    for document_id, recipient in recipients:
        if recipient.addresses:
            values = document_id, recipient.office_id, _ENCODER.encode(recipient.addresses).decode()
            rows.append(dict(zip(_RECIPIENT_COLUMNS, values, strict=True)))
        else:
            key = (c.document_id == document_id, c.office_id == recipient.office_id)
            connection.execute(sa.delete(RECIPIENT).where(*key))
    upsert_rows(connection, RECIPIENT, rows)
