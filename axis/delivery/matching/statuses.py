"""Find the delivery that a business status refers to, and apply the status to it.

Several documents may share one DocumentId. A status applies to the latest document that it
advances, or else to the latest one that it repeats. Otherwise it is refused: as too early if a
registration can still make it valid, or else with the error for the latest document.

An office reports on its own deliveries and on those of the closed offices that it succeeds. Only
the sender can ask for a document back (status 13).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final
from uuid import UUID

from axis.delivery.matching.answers import apply_answer, match_answer
from axis.delivery.matching.references import (
    DocumentMatch,
    DocumentReference,
    build_ambiguity_error,
    find_documents,
    narrow_matches,
    select_deliveries,
    select_recipients,
    to_number_reference,
    to_reference,
)
from axis.delivery.model.document import (
    is_change,
    is_real_document_number,
    is_recall,
    is_update,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import (
    ANSWER_STATUSES,
    NOT_HANDED_OVER_STATES,
    REFUSED_STATUS,
    REGISTERED_STATUSES,
    SENDER_STATUSES,
    ChangeOutcome,
    ChangeRequestRecord,
    StatusEffect,
    evaluate_status,
    is_early_status,
    list_receiver_statuses,
)
from axis.delivery.model.submission import PackageSubmission
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.outcomes import confirm_by_status
from axis.delivery.transport.causes import UNKNOWN_RECEPTION_CAUSE, VXP_LINK_DOOR
from axis.delivery.transport.states import ENDED_STATES, DeliveryState
from axis.envelope.values import StatusCode, StatusEnvelope
from axis.errors import AxisError
from axis.ledger.entry import LedgerEntry
from axis.ledger.events import get_event_for_status

#: Errors that mean only that this axis has not carried the document to the office.
_NO_RECORD_ERRORS: Final = frozenset({"status.unknown-document", "status.not-addressed"})
_NO_HISTORY_ERRORS: Final = _NO_RECORD_ERRORS | {"status.no-request"}


@dataclass(frozen=True, slots=True, kw_only=True)
class StatusMatch:
    """The delivery that a status refers to, and the effect of the status."""

    delivery: Delivery
    effect: StatusEffect
    document_id: str  #: the DocumentId under which the status is stored
    request: ChangeRequestRecord | None = None  #: for 15 and 16, the request that is answered
    recalled: DocumentMatch | None = None  #: for 13, the document or update to take back
    #: further deliveries of the document that the status advances
    further: Sequence[Delivery] = ()


def list_status_references(status: StatusEnvelope) -> list[DocumentReference]:
    """Return the references to try, in order. Some systems rebuild the DocumentId incorrectly."""
    response = status.response_for
    has_number = response.document_id and is_real_document_number(response.code)
    return [to_reference(response), *([to_number_reference(response)] if has_number else [])]


def find_status_documents(documents: DocumentSet, status: StatusEnvelope) -> list[DocumentMatch]:
    """Return the documents that a status can refer to."""
    found = (find_documents(documents, reference) for reference in list_status_references(status))
    return next(filter(None, found), [])


def match_status(
    documents: DocumentSet, submission: PackageSubmission, status: StatusEnvelope
) -> StatusMatch | None:
    """Return the delivery that a status refers to, and the effect of the status.

    The result is None if only a peer has a record of the delivery, because the sender or the
    recipient has moved from one axis to the other. The status is then relayed without any effect.

    Raises:
        AxisError: ``status.unknown-document``: no such document was accepted.
        AxisError: ``status.not-addressed``: the document was never addressed to the office.
        AxisError: ``status.not-sender``: a status 13 does not come from the sender.
        AxisError: ``status.ambiguous``: several different documents match.
        AxisError: the status contradicts an earlier one; the error code identifies the conflict.
    """
    matches = find_status_documents(documents, status)
    try:
        return _StatusMatcher(documents, submission, status).match(matches)
    except AxisError as error:
        if error.code in _NO_RECORD_ERRORS and _is_judged_by_peer(submission, matches):
            return None
        if error.code in _NO_HISTORY_ERRORS and _is_from_before_move(submission, matches):
            return None
        if error.code == "status.never-given" and submission.moved_at is not None:
            return None  # its former system may have fetched a copy from the national axis
        if submission.admission.is_national and error.code != "status.not-sender":
            return None  # the national axis has accepted it, and its sender cannot be told
        raise


def _is_judged_by_peer(submission: PackageSubmission, matches: Sequence[DocumentMatch]) -> bool:
    """Return whether a peer has checked the status or will, and the document is not from here."""
    admission = submission.admission
    peers = {route.system_id for route in admission.routes if route.to_peer}
    if admission.from_peer and submission.reports_for is not None:
        peers.add(submission.system_id)
    originals = [p for match in matches for p in match.packages if not is_change(p)]
    return bool(peers) and all(package.system_id in peers for package in originals)


def _is_from_before_move(submission: PackageSubmission, matches: Sequence[DocumentMatch]) -> bool:
    """Return whether a document or its change may have reached an office without this axis."""
    packages = [package for match in matches for package in match.packages]
    is_national = all(map(is_change, packages)) or any(p.door == VXP_LINK_DOOR for p in packages)
    return submission.is_before_move and is_national


def apply_status(
    documents: DocumentSet,
    match: StatusMatch,
    submission: PackageSubmission,
    package: Package,
    *,
    entry_id: UUID,
    now: datetime,
) -> None:
    """Apply an accepted status, whose ledger entry is ``entry_id``, to its delivery."""
    delivery, advances = match.delivery, match.effect is StatusEffect.ADVANCE
    is_progress = advances and match.request is None and not match.recalled
    status_code = package.status_code if is_progress else delivery.status_code
    documents.changes.update(replace(delivery, last_entry=entry_id, status_code=status_code))
    for other in match.further:
        entry = documents.sealer.seal(build_status_entry(package, other, now))
        advanced = replace(other, last_entry=entry.entry_id, status_code=package.status_code)
        documents.changes.update(advanced, entry)
    if _is_over_link(submission, delivery) and package.status_code in list_receiver_statuses():
        for reported in (delivery, *match.further):
            confirm_by_status(documents, documents.get_delivery(reported.id), now)
    if is_progress and status_code == REFUSED_STATUS:
        documents.refused_at[delivery.id] = package.received_at
    if match.request is not None and advances:
        apply_answer(documents, match.request, package, submission.senders, now)


def _is_over_link(submission: PackageSubmission, delivery: Delivery) -> bool:
    """Return whether a status is about a delivery that a VXP link carries."""
    is_same = submission.admission.is_national and delivery.system_id == submission.system_id
    return is_same or (
        submission.moved_at is not None and delivery.system_id in submission.vxp_links
    )


def build_status_entry(status: Package, about: Delivery, now: datetime) -> LedgerEntry:
    """Return the ledger entry that records an accepted status for a delivery."""
    return LedgerEntry(
        event=get_event_for_status(status.status_code or ""),
        at=now,
        package_id=about.package_id,
        delivery_id=about.id,
        occurrence=str(status.id),
        prev=about.last_entry,
        status=status.status_code,
        body_sha256=status.digest,
        sender=status.sender,
        document=status.document_id,
        weak=status.weak if status.door == VXP_LINK_DOOR else None,
    )


@dataclass(frozen=True, slots=True)
class _StatusMatcher:
    documents: DocumentSet
    submission: PackageSubmission
    status: StatusEnvelope

    def match(self, matches: Sequence[DocumentMatch]) -> StatusMatch:
        code = self.status.status_code.value
        if code not in ANSWER_STATUSES:
            matches = [match for match in matches if match.packages]
        if not matches:
            raise AxisError("status.unknown-document", document_id=self.status.response_for.name)
        if code in SENDER_STATUSES:
            return self._match_take_back(matches)
        if code in ANSWER_STATUSES:
            return self._match_answer(matches)
        # An update with a DocumentId of its own has statuses of its own. An office that has only
        # the update may still use the DocumentId of the original.
        received = self._select_received([(match, match.named) for match in matches])
        changed = [(m, [p for p in m.packages if not is_recall(p)]) for m in matches]
        return self._match_progress(received or self._select_received(changed))

    def _select_received(
        self, candidates: Sequence[tuple[DocumentMatch, Sequence[Package]]]
    ) -> list[DocumentMatch]:
        selected = [
            replace(match, deliveries=self._rank(self._list_own(deliveries)))
            for match, packages in candidates
            if (deliveries := self.documents.list_deliveries(packages))
        ]
        return [match for match in selected if match.deliveries]

    def _may_be_fetched(self, delivery: Delivery) -> bool:
        is_unknown = delivery.held_reason == UNKNOWN_RECEPTION_CAUSE
        return is_unknown or self.documents.has_fetched(delivery)

    def _rank(self, own: list[Delivery]) -> list[Delivery]:
        """Return those deliveries of one document that a status can mean, the most likely last.

        A recall or update may have the DocumentId and number of its document.
        """
        packages, number = self.documents.packages, self.status.response_for.code
        own = [
            d for d in own if self._may_be_fetched(d) or d.state not in NOT_HANDED_OVER_STATES
        ] or own
        own = [d for d in own if packages[d.package_id].sign == number] or own
        if self.status.status_code is not StatusCode.ARRIVED:
            own = [d for d in own if not is_recall(packages[d.package_id])] or own
        if self.status.status_code.value == REFUSED_STATUS:
            # Without an original, the first text of an update stands for the document.
            texts = (d for d in own if self.documents.has_content(packages[d.package_id]))
            updates = [d for d in texts if is_update(packages[d.package_id])]
            own = [*(d for d in own if d not in updates), *reversed(updates)]
        return sorted(
            own,
            key=lambda d: (
                self.documents.has_fetched(d),
                not self.documents.is_given_back(d),
                d.state not in ENDED_STATES,
                d.held_reason != UNKNOWN_RECEPTION_CAUSE,
                not is_recall(packages[d.package_id]),
                not is_change(packages[d.package_id]),
            ),
        )

    def _list_further(self, match: DocumentMatch, main: Delivery) -> list[Delivery]:
        """Return the other fetched deliveries of a document that a status advances."""
        code, reporter = self.status.status_code.value, self.status.sender.organ_id
        is_for_closed_office = (
            main.address == reporter and main.office_id != self.submission.admission.sender_office
        )
        return [
            other
            for other in match.deliveries
            if other.id != main.id
            and other.state in {DeliveryState.FETCHED, DeliveryState.CONFIRMED}
            and not self.documents.is_missing(other)
            and (other.address == reporter or not is_for_closed_office)
            and (other.status_code or "") < code
            and (
                code in REGISTERED_STATUSES
                or (other.package_id == main.package_id and other.status_code in {None, "01"})
            )
        ]

    def _list_own(self, deliveries: Sequence[Delivery]) -> list[Delivery]:
        """Return the deliveries for which the reporter answers, the most likely one last."""
        submission, reporter = self.submission, self.status.sender.organ_id
        own = [d for d in deliveries if d.office_id in submission.senders and not d.carried_by]
        if not own and submission.reports_for is not None:
            # The peer knows of a redirection or merger of its offices that this axis does not.
            vouched = select_deliveries(self.documents, deliveries, {submission.reports_for: ()})
            carriers = map(self.documents.get_carrier, vouched)
            own = [d for d in carriers if d.system_id == submission.system_id]
        office_id = submission.admission.sender_office
        return sorted(own, key=lambda d: (d.address == reporter, d.office_id == office_id))

    def _match_progress(self, matches: Sequence[DocumentMatch]) -> StatusMatch:
        """Match a status from 01 to 06.

        Documents that the office's system has not fetched count only if it has fetched none. If the
        status would advance several, it applies to the latest, but a refusal (02) is ambiguous.
        """
        if not matches:
            raise self._build_error("status.not-addressed")
        matches = narrow_matches(matches, signs=(self.status.response_for.code,))
        fetched = [m for m in matches if any(map(self.documents.has_fetched, m.deliveries))]
        matches = fetched or matches
        results = [
            (match, self._evaluate(delivery))
            for match in reversed(matches)
            for delivery in reversed(match.deliveries)
        ]
        accepted = [(match, found) for match, found in results if isinstance(found, StatusMatch)]
        advanced = [pair for pair in accepted if pair[1].effect is StatusEffect.ADVANCE]
        is_refusal = self.status.status_code.value == REFUSED_STATUS
        if is_refusal and len({match.document.id for match, _ in advanced}) > 1:
            raise self._build_ambiguity_error(matches)
        early = [pair for pair in results if is_early_status(pair[1])]
        match, result = (advanced or accepted or early or results)[0]
        if isinstance(result, AxisError):
            raise result
        if result.delivery.status_code == REFUSED_STATUS:
            return result
        return replace(result, further=self._list_further(match, result.delivery))

    def _evaluate(self, delivery: Delivery) -> StatusMatch | AxisError:
        try:
            effect = evaluate_status(
                delivery.status_code,
                comes=self.status.status_code.value,
                state=delivery.state,
                fetched=self._may_be_fetched(delivery),
                document_id=self.status.response_for.name,
                reporter=self.status.sender.organ_id,
                is_national=self._may_lack_statuses(delivery),
            )
        except AxisError as error:
            return error
        return StatusMatch(delivery=delivery, effect=effect, document_id=self._get_name(delivery))

    def _may_lack_statuses(self, delivery: Delivery) -> bool:
        """Return whether an office's other statuses may have gone through the national axis."""
        submission, package = self.submission, self.documents.packages[delivery.package_id]
        has_moved = submission.moved_at is not None and submission.moved_at > package.received_at
        if (
            submission.moved_at
            and is_update(package)
            and delivery.state not in NOT_HANDED_OVER_STATES
        ):
            return True  # it may have reported on the document itself before its move
        is_given = self.documents.has_fetched(delivery) or _is_over_link(submission, delivery)
        is_national = submission.admission.is_national or _is_over_link(submission, delivery)
        return is_given and (is_national or has_moved)

    def _match_answer(self, matches: Sequence[DocumentMatch]) -> StatusMatch:
        documents, offices, is_recipient = self.documents, set(self.submission.senders), False
        for match in matches:
            changes = [documents.packages[key] for key in match.document.change_ids]
            own = self._list_own(documents.list_deliveries([*match.packages, *changes]))
            offices |= {delivery.office_id for delivery in own}
            is_recipient |= bool(own)
        try:
            effect, request = match_answer(documents, matches, self.status, offices)
        except AxisError as error:
            if error.code == "status.no-request" and not is_recipient:
                raise self._build_error("status.not-addressed") from None
            raise
        may_have_copy = (
            self.submission.moved_at is not None or self.submission.admission.is_national
        )
        is_declined = self.status.status_code is StatusCode.CHANGE_REFUSED
        if may_have_copy and is_declined and request.outcome is ChangeOutcome.STOPPED:
            effect = StatusEffect.ADVANCE  # it has the document from the other axis
        delivery = documents.get_delivery(request.delivery_id)
        named = [p for match in matches for p in match.named if p.id == request.package_id]
        name = named[0].document_id if named else None
        return StatusMatch(
            delivery=delivery,
            effect=effect,
            document_id=name or self._get_name(delivery),
            request=request,
        )

    def _match_take_back(self, matches: Sequence[DocumentMatch]) -> StatusMatch:
        submission, documents = self.submission, self.documents
        sent = [
            replace(match, packages=packages)
            for match in matches
            if match.document.sender_office in submission.senders
            if (packages := [p for p in match.packages if p.received_at <= submission.received_at])
        ]
        if not sent:
            raise self._build_error("status.not-sender")
        selected = select_recipients(documents, sent, submission.resolve(self.status.addresses))
        if not selected:
            raise self._build_error("status.not-addressed")
        left = [m for m in selected if any(map(documents.may_reach_office, m.deliveries))]
        narrowed = narrow_matches(left or selected[-1:], signs=(self.status.response_for.code,))
        if len(narrowed) > 1:
            raise self._build_ambiguity_error(narrowed)
        recalled = narrowed[0].deliveries
        return StatusMatch(
            delivery=recalled[-1],
            effect=StatusEffect.ADVANCE,
            document_id=self._get_name(recalled[-1]),
            recalled=narrowed[0],
        )

    def _get_name(self, delivery: Delivery) -> str:
        return self.documents.packages[delivery.package_id].document_id or ""

    def _build_error(self, code: str) -> AxisError:
        name, reporter = self.status.response_for.name, self.status.sender.organ_id
        return AxisError(code, document_id=name, reporter=reporter)

    def _build_ambiguity_error(self, matches: Sequence[DocumentMatch]) -> AxisError:
        return build_ambiguity_error("status.ambiguous", self.status.response_for.name, matches)
