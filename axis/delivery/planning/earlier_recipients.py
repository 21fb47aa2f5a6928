"""Record the offices that got a document through the national axis, before a move to this one."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime

from msgspec import structs

from axis.delivery.matching.statuses import build_status_entry, find_status_documents
from axis.delivery.model.document import (
    Document,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.statements import Statement, StatementKind
from axis.delivery.model.status_rules import list_receiver_statuses
from axis.delivery.model.submission import PackageSubmission
from axis.delivery.model.values import Package
from axis.delivery.national.doubts import UNKNOWN_HISTORY_DOUBT
from axis.delivery.national.outcomes import record_handover, record_link_note, record_reception
from axis.delivery.planning.deliveries import add_delivery
from axis.delivery.planning.placement import add_addresses
from axis.delivery.planning.planner import plan_deliveries
from axis.delivery.planning.recording import record_statement
from axis.delivery.transport.causes import LinkCause
from axis.delivery.transport.routing import DeliveryRoute
from axis.directory.inheritance import find_written_office
from axis.envelope.values import OrganId, StatusEnvelope


def add_presumed_holders(
    documents: DocumentSet, submission: PackageSubmission, document: Document, statement: Statement
) -> Statement:
    """Return a recall or removal with the addresses that may have the document from elsewhere."""
    admission = submission.admission
    earlier = [p for p in documents.list_packages(document) if p.id != statement.package_id]
    is_withdrawal = statement.kind in {StatementKind.RECALL, StatementKind.UPDATE}
    if admission.from_peer or statement.recalled_update or not is_withdrawal:
        return statement
    if not (statement.takes and submission.may_lack_recipients(earlier)):
        return statement
    known = {delivery.office_id for delivery in documents.list_deliveries(earlier)}
    to = statement.to.union(r.address for r in admission.removed if r.office_id not in known)
    named = submission.resolve(statement.takes & to)
    unknown = frozenset(code for code, offices in named.items() if known.isdisjoint(offices))
    # Anybody can answer the recall of an unknown document, which needs no request.
    is_asked = submission.moved_at and not (document.is_stub and statement.is_recall)
    return structs.replace(statement, to=to, presumed=unknown if is_asked else frozenset())


def note_unknown_history(
    documents: DocumentSet, submission: PackageSubmission, document: Document, statement: Statement
) -> None:
    """Record which deliveries of a change rest on a guess about what was sent before the move."""
    change, now = documents.packages[statement.package_id], statement.recorded_at
    if submission.moved_at is None or submission.admission.from_peer:
        return
    plan_deliveries(documents, now)
    doubtful = [d for d in documents.list_deliveries([change]) if d.address in statement.presumed]
    earlier = [package for package in documents.list_packages(document) if package is not change]
    if not documents.has_content(change) and submission.may_lack_recipients(earlier):
        # An added office may lack a correction that went only to outside offices.
        given = filter(documents.is_queued_now, documents.list_deliveries(earlier))
        added = statement.adds.intersection(delivery.address for delivery in given)
        doubtful += [d for d in documents.list_deliveries([*earlier, change]) if d.address in added]
    for delivery in doubtful:
        if delivery.doubt is None:
            record_link_note(documents, delivery, UNKNOWN_HISTORY_DOUBT, now)


def add_reporting_recipient(
    documents: DocumentSet, envelope: StatusEnvelope, status: Package, now: datetime
) -> None:
    """Add an office that reports on a national document addressed to it (rule 8)."""
    matches = find_status_documents(documents, envelope)
    if (
        len(matches) != 1
        or status.status_code not in list_receiver_statuses()
        or documents.directory is None
    ):
        return
    document, office_id = matches[0].document, status.sender_office
    for statement in (s for s in document.statements if s.kind is StatementKind.FILE):
        file, directory = documents.packages[statement.package_id], documents.directory
        codes = (
            c for c in statement.unlisted if find_written_office(directory, c, now) == office_id
        )
        code = min(codes, default=None)
        if code and office_id and not documents.find_delivery_to(file.id, code):
            route = DeliveryRoute(
                address=OrganId(code),
                office_id=office_id,
                served=None,
                system_id=file.system_id,
                held_reason=None,
            )
            delivery = record_handover(
                documents, add_delivery(documents, file, route, now, None), now
            )
            entry = documents.sealer.seal(build_status_entry(status, delivery, now))
            delivery = replace(delivery, status_code=status.status_code, last_entry=entry.entry_id)
            documents.changes.update(delivery, entry)
            record_reception(documents, delivery, LinkCause.REPORTED_BY_RECIPIENT, now)
            add_addresses(documents, document, [route])
            amended = structs.replace(
                statement, to=statement.to | {code}, unlisted=statement.unlisted - {code}
            )
            record_statement(documents, document, amended, [code])
            plan_deliveries(documents, now)
            return
