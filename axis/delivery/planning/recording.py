"""Add statements to documents. Nothing here changes a delivery."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from datetime import datetime

from msgspec import structs

from axis.delivery.model.document import (
    Document,
    RecipientAddress,
    is_real_document_number,
    is_update,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.statements import Statement, StatementKind
from axis.delivery.planning.conversion import list_missing_statements
from axis.delivery.planning.history import DocumentRows
from axis.delivery.planning.routes import DocumentRouter
from axis.delivery.transport.states import ENDED_STATES
from axis.directory.inheritance import find_written_office


def prepare_document(documents: DocumentSet, document: Document) -> None:
    """Store the statement of a document's only package, before a second one joins it."""
    if not documents.is_partial and not any(s.key == (document.id, 0) for s in document.statements):
        for statement in list_missing_statements(documents, document):
            documents.put_statement(document, statement)


def record_statement(
    documents: DocumentSet,
    document: Document,
    statement: Statement,
    new_codes: Collection[str] = (),
) -> None:
    """Add a statement. Later ones may stand for the addresses that it is the first to name."""
    now = statement.recorded_at
    later = [other for other in document.statements if other.place > statement.place and new_codes]
    documents.put_statement(document, statement)
    rows = DocumentRows(documents, document)
    router = DocumentRouter(rows, now)
    addresses = document.index_addresses()
    # A replacement also goes to addresses that only the replaced document lists.
    unlisted = filter(rows.list_papers, (c for c in rows.list_codes() if c not in addresses))
    addresses |= {code: RecipientAddress(code) for code in unlisted}
    for other in (statement, *later):
        codes = addresses.keys() if other is statement else addresses.keys() & new_codes
        found = _find_meant_addresses(documents, other, router, map(addresses.__getitem__, codes))
        if other is statement:
            found |= _find_redirected_addresses(rows, structs.replace(statement, stands_for=found))
        if found:
            amended = structs.replace(other, stands_for=other.stands_for | found, recorded_at=now)
            documents.put_statement(document, amended)


def _find_meant_addresses(
    documents: DocumentSet,
    statement: Statement,
    router: DocumentRouter,
    addresses: Iterable[RecipientAddress],
) -> dict[str, str]:
    """Return the addresses that a change names by their group, another code or their successor."""
    named = statement.takes | statement.lists
    if statement.kind is StatementKind.UPDATE and not statement.is_repeated:
        named |= statement.to | statement.adds
    exact = statement.takes | statement.adds  # only these outweigh the removal of their group
    others = [
        a for a in addresses if a.code not in (exact if a.group in statement.takes else named)
    ]
    if not (named and others) or statement.number:  # a resubmission names nobody else
        return {}
    # A removal outweighs the rest, so it comes last.
    ordered = sorted(named, key=lambda code: (code in statement.takes, code))
    at = statement.recorded_at
    by_office = {find_written_office(documents.get_directory(), code, at): code for code in ordered}
    found = {}
    for address in others:
        codes = (by_office.get(office_id) for office_id in router.list_offices(address.code))
        if code := address.group if address.group in named else next(filter(None, codes), None):
            found[address.code] = code
    return found


def _find_redirected_addresses(rows: DocumentRows, change: Statement) -> dict[str, str]:
    """Map each source or substitute of a redirection to the other one, if a change names that."""
    named, taken = change.takes | change.adds, change.expand(change.takes)
    if change.kind is StatementKind.UPDATE:
        named |= change.to
    found = {}
    for code in sorted(filter(rows.list_sources, rows.list_codes())):
        for share in rows.list_shares(code, change.at)[1:]:
            source = share.source
            if share.wish is not rows.intent.wishes[source]:
                continue  # the redirection has ended
            moved = {d.package_id for d in rows.list_papers(source) if rows.is_redirected(d)}
            is_moved = rows.is_address_redirected(source) or change.recalled_update in moved
            if is_moved and code in named and source not in taken | change.adds:
                found[source] = code
            elif source in taken and _is_only_substitute(rows, code, change):
                found[code] = change.stands_for.get(source, source)
    return found


def _is_only_substitute(rows: DocumentRows, code: str, change: Statement) -> bool:
    """Return whether the sender has addressed an office only in place of another one."""
    is_named = code in change.takes or code in change.adds or rows.is_listed(code, change)
    return bool(rows.intent.wishes[code].is_wanted) and not is_named


def lift_omissions(documents: DocumentSet) -> None:
    """Stop omitting a cancelled package for added offices once it is delivered again."""
    for document in documents.documents.values():
        for statement in document.statements:
            omitted = (documents.packages[k] for k in statement.omits if k in documents.packages)
            revived = {
                delivery.package_id
                for delivery in documents.list_deliveries(omitted)
                if delivery.routed_at > statement.at
                if not (delivery.state in ENDED_STATES or documents.is_withdrawn(delivery))
            }
            if revived:
                amended = structs.replace(statement, omits=statement.omits - revived)
                documents.put_statement(document, amended)


def list_early_changes(documents: DocumentSet, document: Document) -> list[Statement]:
    """Return the recalls and replacements of the stubs that have the name of a document or update.

    They named it before it reached the axis, or before it was validated.
    """
    found = []
    updates = [
        p for key in document.package_ids if (p := documents.packages.get(key)) and is_update(p)
    ]
    first = documents.packages.get(document.id)
    for stub in documents.documents.values():
        if not stub.is_stub or stub is document or stub.sender_office != document.sender_office:
            continue
        for statement in stub.statements:
            if statement.kind in {StatementKind.UPDATE, StatementKind.SETTLEMENT}:
                continue
            named = (p for p in updates if p.document_id == stub.name != document.name)
            # A placeholder such as N/A is also the name of the sender's next document.
            is_own = is_real_document_number(document.sign) or (
                first is not None and first.received_at <= statement.at
            )
            if is_own and stub.is_stub_of(document) and not statement.recalled_update:
                found.append(statement)
            elif update := next((p for p in named if p.received_at <= statement.at), None):
                found += [structs.replace(statement, recalled_update=update.id)][
                    : statement.is_recall
                ]
    return found


def adopt_early_changes(documents: DocumentSet, now: datetime) -> None:
    """Give each document the statements that named it too early."""
    if not any(document.is_stub for document in documents.documents.values()):
        return
    for document in documents.documents.values():
        for statement in list_early_changes(documents, document) if document.package_ids else ():
            if all(other.key != statement.key for other in document.statements):
                prepare_document(documents, document)
                documents.link(document, statement.package_id, is_part=False)
                documents.shared_changes.add(statement.package_id)  # the stub keeps it too
                adopted = structs.replace(statement, recorded_at=now, stands_for={})
                record_statement(documents, document, adopted)
