"""Check and route a change before it is accepted. Nothing here changes a document."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime

from axis import VIETNAM_TIMEZONE
from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.admission.routes import build_no_local_recipient_error
from axis.delivery.matching.change_targets import ChangeTargets, list_receivers
from axis.delivery.matching.references import DocumentMatch
from axis.delivery.model.document import (
    parse_issue_date,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.submission import PackageSubmission
from axis.delivery.planning.history import DocumentRows, read_intent
from axis.delivery.planning.retries import has_document
from axis.delivery.planning.routes import DocumentRouter
from axis.envelope.values import DocumentEnvelope, ReceiverType
from axis.errors import AxisError


def follow_document(
    documents: DocumentSet,
    admission: AdmissionResult,
    matches: Sequence[DocumentMatch],
    now: datetime,
) -> AdmissionResult:
    """Route a change where its document went, if the rule of a divided office chooses otherwise."""
    routes = {str(route.address): route for route in admission.routes}
    indirect = [route for route in admission.routes if route.served or route.held_reason]
    for match in matches if indirect else ():
        rows = DocumentRows(documents, match.document)
        router = DocumentRouter(rows, now)
        for route in (route for route in indirect if rows.list_papers(route.address)):
            own = router.find_route(route.address)
            if own.office_id != route.office_id and not (own.to_peer and admission.from_peer):
                routes[route.address] = replace(own, group=route.group, is_holder=True)
    return replace(admission, routes=tuple(routes.values()))


def check_change(
    documents: DocumentSet, submission: PackageSubmission, targets: ChangeTargets
) -> None:
    """Refuse a change that cannot have its effect.

    Raises:
        AxisError: ``change.content-purged``, ``change.content-unknown``: an added office could not
            be given the document.
        AxisError: ``recipient.not-here``: a peer's change concerns no office of this axis.
    """
    admission, envelope = submission.admission, submission.admission.envelope
    assert isinstance(envelope, DocumentEnvelope)  # noqa: S101  only these are changes
    if not (
        admission.routes
        or admission.added
        or _concerns_local_office(documents, submission, targets)
    ):
        raise build_no_local_recipient_error(envelope, submission.system_id)
    if admission.from_peer or envelope.attachments or admission.parts or not admission.added:
        return
    text, served = None, set[str]()
    for match in targets.known:  # an update has at most one
        intent, versions = (
            read_intent(documents, match.document),
            documents.list_versions(match.document),
        )
        earlier = [p for p in versions if p.received_at <= submission.received_at]
        standing = intent.list_standing()
        text = next((p for p in reversed(earlier) if intent.indexes[p.id] in standing), None)
        is_late = text is None and bool(versions)  # the original has been validated already
        served = {
            delivery.office_id
            for delivery in documents.list_deliveries(earlier)
            if documents.get_address(delivery).is_wanted and has_document(documents, delivery)
        }
        if is_late:
            return
    packages = [package for match in targets.known for package in match.packages]
    issued_on = parse_issue_date(envelope.business.document_id or envelope.document_id)
    moved_at = submission.moved_at if submission.may_lack_recipients(packages) else None
    moved_on = moved_at and moved_at.astimezone(VIETNAM_TIMEZONE).date()
    for route in (route for route in admission.added if route.office_id not in served):
        if text and text.id in documents.purged:
            raise AxisError("change.content-purged", address=route.address)
        is_relisted = route.address in list_receivers(envelope, ReceiverType.REMOVED)
        if issued_on and moved_on and issued_on <= moved_on and not (text or is_relisted):
            raise AxisError("change.content-unknown", address=route.address)


def _concerns_local_office(
    documents: DocumentSet, submission: PackageSubmission, targets: ChangeTargets
) -> bool:
    """Return whether a change without a local addressee names an office that has its document."""
    admission = submission.admission
    offices = {office for served in submission.offices.values() for office in served}
    codes = {*submission.offices, *(route.address for route in admission.unnamed)}
    unlisted = {route.office_id for route in admission.unlisted}
    is_replacement = (
        isinstance(envelope := admission.envelope, DocumentEnvelope)
        and envelope.business.replacements
    )
    for match in targets.known:
        for delivery in documents.list_deliveries(documents.list_packages(match.document)):
            is_named = delivery.office_id in offices or delivery.address in codes
            is_named |= documents.get_address(delivery).group in codes
            is_local = (
                delivery.system_id != submission.system_id and delivery.office_id not in unlisted
            )
            if is_local and (is_named or is_replacement):
                return True
    return False
