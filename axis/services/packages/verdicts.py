"""Define the result of validating a package, with what the rules for documents need to know."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime

from axis.broker.notices import IntakeNotice
from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.admission.context import ReferenceData
from axis.delivery.matching.change_targets import list_referenced_receivers
from axis.delivery.matching.references import to_number_reference
from axis.delivery.model.status_rules import list_receiver_statuses
from axis.delivery.model.submission import PackageSubmission
from axis.directory.inheritance import (
    find_inherited_offices,
    find_offices_for_code,
    find_receiving_successor,
)
from axis.directory.moves import REGISTRATION_PERIOD, find_last_time_outside
from axis.envelope.values import CustomMessage, DocumentEnvelope, StatusEnvelope
from axis.errors import Refusal
from axis.trust.inspection.inspect import PackageInspection


@dataclass(frozen=True, slots=True, kw_only=True)
class ValidatedPackage:
    """A validated package with its verdict, which is either an admission or a refusal."""

    notice: IntakeNotice
    inspection: PackageInspection | None  #: None if the package could not be read
    admission: AdmissionResult | None
    refusal: Refusal | None
    refused_before: str | None = None  #: the earlier refusal code, if these bytes were refused
    #: For changes, statuses and revisions, the closed offices whose documents the sender receives.
    inherited: frozenset[str] = frozenset()
    successor: str | None = (
        None  #: for a revision from a closed office, the office that succeeds it
    )
    #: For changes and statuses, the offices that each address in the package resolves to.
    offices: Mapping[str, frozenset[str]] = field(default_factory=dict)
    is_before_move: bool = False  #: a status about a document from before the move to this axis
    moved_at: datetime | None = None  #: see :class:`PackageSubmission`
    vxp_links: frozenset[str] = frozenset()

    def to_submission(self) -> PackageSubmission:
        """Return the facts that the rules for documents need. The package must be admitted."""
        assert self.admission is not None  # noqa: S101
        notice, from_peer = self.notice, self.admission.from_peer
        return PackageSubmission(
            admission=self.admission,
            system_id=notice.system_id,
            received_at=notice.received_at,
            inherited=self.inherited,
            offices=self.offices,
            forwarded_to=notice.forwarded_to if from_peer else None,
            reports_for=notice.reports_for if from_peer else None,
            is_before_move=self.is_before_move,
            moved_at=self.moved_at,
            vxp_links=self.vxp_links,
            is_repair=notice.is_repair and not from_peer,
        )


def build_acceptance(
    notice: IntakeNotice,
    inspection: PackageInspection,
    admission: AdmissionResult,
    reference: ReferenceData,
    now: datetime,
) -> ValidatedPackage:
    """Return the verdict on an admitted package.

    A change, status or revision also gets the facts that are needed to find its document, because
    the transaction that records it has no directory.
    """
    validated = ValidatedPackage(
        notice=notice,
        inspection=inspection,
        admission=admission,
        refusal=None,
        vxp_links=reference.vxp_links,
    )
    envelope, directory = admission.envelope, reference.directory
    is_revision = isinstance(envelope, CustomMessage) and envelope.order_key is not None
    if not (envelope.is_change or envelope.is_status or is_revision):
        return validated
    codes = (
        list_referenced_receivers(envelope)
        if isinstance(envelope, DocumentEnvelope)
        else envelope.addresses
    )
    # After a division without a rule, any successor may finish the former office's work.
    is_progress = (
        isinstance(envelope, StatusEnvelope)
        and envelope.status_code.value in list_receiver_statuses()
    )
    validated = replace(
        validated,
        inherited=find_inherited_offices(
            directory, admission.sender_office, now, undecided=is_progress
        ),
        successor=find_receiving_successor(directory, envelope.sender.organ_id, now)
        if is_revision
        else None,
        offices={code: find_offices_for_code(directory, code, now) for code in codes},
    )
    return _add_move_history(validated, admission, reference, now)


def _add_move_history(
    validated: ValidatedPackage, admission: AdmissionResult, reference: ReferenceData, now: datetime
) -> ValidatedPackage:
    """Add whether the document of a status or change may have been sent without this axis."""
    status, links = admission.envelope, reference.vxp_links
    senders = {admission.sender_office, *validated.inherited}
    if not (links or reference.moved_on):
        return validated
    if not isinstance(status, StatusEnvelope):
        at = find_last_time_outside(reference.directory, senders, links, now)
        return replace(validated, moved_at=at)
    issued_on = to_number_reference(status.response_for).issued_on

    def find_move(office_ids: Iterable[str]) -> datetime | None:
        at = find_last_time_outside(reference.directory, office_ids, links, now)
        is_earlier = at and (issued_on is None or issued_on <= (at + REGISTRATION_PERIOD).date())
        return at if is_earlier else None

    moved_at = find_move(senders)
    is_old = bool(issued_on and reference.moved_on and issued_on <= reference.moved_on)
    is_old |= bool(moved_at and find_move(validated.offices[status.addresses[0]]))
    return replace(validated, is_before_move=is_old, moved_at=moved_at)
