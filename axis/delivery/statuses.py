"""Find the delivery that a business status refers to, and the effect of the status.

A status package names its document by DocumentId (QCVN 102, ResponseFor). Several packages may
share one DocumentId: the document, its update, its replacement, or an unrelated document
(:mod:`axis.delivery.documents`). The status applies to the latest package of the document that it
advances, or else to the latest package that it repeats. If it fits none, the latest package
determines the error.

An office reports on its own deliveries and on the deliveries of closed offices whose documents it
now receives. Only the sender can ask for a document back (status 13).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

from axis.delivery.documents import (
    BUSINESS_TYPE_RECALL,
    DocumentDelivery,
    filter_by_receivers,
    filter_documents,
    group_by_document,
)
from axis.delivery.status_rules import (
    ANSWER_STATUSES,
    REFUSED_STATUS,
    ChangeOutcome,
    ChangeRequest,
    StatusEffect,
    evaluate_change_answer,
    evaluate_status,
)
from axis.errors import AxisError

#: Statuses that the document's sender reports; all others come from receivers.
SENDER_STATUSES: Final = frozenset({"13"})


@dataclass(frozen=True, slots=True, kw_only=True)
class StatusMatch:
    """The delivery that a status report refers to, and the report's effect on it."""

    package_id: UUID  #: the document package
    delivery_id: UUID
    effect: StatusEffect
    request: ChangeRequest | None = None  #: for 15 and 16, the request that is answered
    document: frozenset[UUID] = frozenset()  #: for 15 and 16, the packages of the document
    #: for 13, the deliveries that this receiver is asked to return
    asks: tuple[DocumentDelivery, ...] = ()


def match_status(
    *,
    status_code: str,
    document_id: str,
    reporter: str,
    reporter_office: str,
    target: Mapping[str, Collection[str]],
    deliveries: Sequence[DocumentDelivery],
    requests: Sequence[ChangeRequest],
    inherited: Collection[str] = (),
    sign: str | None = None,
    received_at: datetime | None = None,
) -> StatusMatch:
    """Find the delivery that a status report refers to, and determine the report's effect.

    Args:
        status_code: two digits.
        document_id: the DocumentId in ResponseFor.
        reporter: OrganId in From.
        reporter_office: the office that ``reporter`` identifies. For a closed office, the successor
            that receives its documents.
        target: ResponseFor/OrganId with its office, if the directory knows it, and the closed
            offices whose documents that office receives.
        deliveries: all deliveries of accepted document packages with this DocumentId, oldest first.
        requests: the change requests to the reporter about these documents, oldest first.
        inherited: closed offices whose documents the reporter receives.
        sign: number and notation in ResponseFor.
        received_at: when the axis received the status.

    Raises:
        AxisError: ``status.unknown-document``: no such document was accepted.
        AxisError: ``status.not-addressed``: the document was never addressed to the office.
        AxisError: ``status.not-sender``: a recall that does not come from the sender.
        AxisError: ``status.ambiguous``: several different documents match.
        AxisError: the status contradicts an earlier one; the error code identifies the conflict.
    """
    if not deliveries:
        raise AxisError("status.unknown-document", document_id=document_id)
    if status_code in SENDER_STATUSES:
        senders = {reporter_office, *inherited}
        before = [
            d
            for d in deliveries
            if received_at is None or d.received_at is None or d.received_at <= received_at
        ]
        return _match_take_back_request(document_id, reporter, senders, target, before, sign)
    # An update with a DocumentId of its own has statuses of its own.
    named = {d.package_id: d.document_id for d in deliveries}
    deliveries = [
        d for d in deliveries if d.changed is None or named.get(d.changed) == d.document_id
    ]
    # Later deliveries take precedence. Inherited ones come first, then the office's own, then
    # deliveries to the exact code that the reporter uses, which may belong to a closed office.
    received = [
        d for d in deliveries if d.office_id in inherited and d.office_id != reporter_office
    ]
    received += [d for d in deliveries if d.office_id == reporter_office]
    received.sort(key=lambda delivery: delivery.address == reporter)
    if not received and not (requests and status_code in ANSWER_STATUSES):
        raise AxisError("status.not-addressed", document_id=document_id, reporter=reporter)
    if status_code in ANSWER_STATUSES:
        return _match_change_answer(status_code, document_id, reporter, deliveries, requests, sign)
    return _match_receiver_status(status_code, document_id, reporter, received, sign)


def _match_change_answer(
    status_code: str,
    document_id: str,
    reporter: str,
    deliveries: Sequence[DocumentDelivery],
    requests: Sequence[ChangeRequest],
    sign: str | None,
) -> StatusMatch:
    """Match an agreement or refusal (status 15 or 16) to the change request it answers.

    The status must identify a single document.
    """
    pending = {
        request.target_package_id
        for request in requests
        if request.outcome is ChangeOutcome.PENDING
    }
    all_groups = group_by_document(deliveries)
    groups = [group for group in all_groups if any(d.package_id in pending for d in group)]
    if len(groups) > 1:
        groups = filter_documents(groups, signs=(sign,))
        if len(groups) > 1:
            raise _build_ambiguous_error(document_id, groups)
        package_ids = {d.package_id for d in groups[0]}
        requests = [request for request in requests if request.target_package_id in package_ids]
    effect, request = evaluate_change_answer(
        requests, comes=status_code, document_id=document_id, reporter=reporter
    )
    packages = [frozenset(d.package_id for d in group) for group in all_groups]
    return StatusMatch(
        package_id=request.target_package_id,
        delivery_id=request.delivery_id,
        effect=effect,
        request=request,
        document=next(
            (document for document in packages if request.target_package_id in document),
            frozenset(),
        ),
    )


def _build_ambiguous_error(
    document_id: str, groups: Sequence[Sequence[DocumentDelivery]]
) -> AxisError:
    return AxisError(
        "status.ambiguous",
        document_id=document_id,
        count=len(groups),
        candidates=", ".join(str(group[0].package_id) for group in groups),
    )


def _match_receiver_status(
    status_code: str,
    document_id: str,
    reporter: str,
    received: Sequence[DocumentDelivery],
    sign: str | None,
) -> StatusMatch:
    """Match a receiver's status report to a document, and determine the report's effect.

    Documents that the receiver's system has not fetched count only if it has fetched none. If the
    status would advance several documents, it applies to the latest, but a refusal (02) is then
    ambiguous.
    """
    groups = filter_documents(group_by_document(received), signs=(sign,))
    groups = [group for group in groups if any(d.fetched for d in group)] or groups
    matches: list[StatusMatch] = []
    refusal: AxisError | None = None
    for document in reversed(groups):
        try:
            matches.append(_match_within_document(status_code, document_id, reporter, document))
        except AxisError as error:
            refusal = refusal or error
    advanced = [found for found in matches if found.effect is StatusEffect.ADVANCE]
    if len(advanced) > 1 and status_code == REFUSED_STATUS:
        raise _build_ambiguous_error(document_id, groups)
    if matches:
        return (advanced or matches)[0]
    assert refusal is not None  # noqa: S101  each of them was refused
    raise refusal


def _match_within_document(
    status_code: str, document_id: str, reporter: str, document: Sequence[DocumentDelivery]
) -> StatusMatch:
    repeats: StatusMatch | None = None
    refusal: AxisError | None = None
    for delivery in reversed(document):
        try:
            effect = evaluate_status(
                delivery.status_code,
                comes=status_code,
                state=delivery.state,
                fetched=delivery.fetched,
                document_id=document_id,
                reporter=reporter,
            )
        except AxisError as error:
            refusal = refusal or error
            continue
        found = StatusMatch(
            package_id=delivery.package_id, delivery_id=delivery.delivery_id, effect=effect
        )
        if effect is StatusEffect.ADVANCE:
            return found
        repeats = repeats or found
    if repeats is None:
        assert refusal is not None  # noqa: S101  each of them was refused
        raise refusal
    return repeats


def _match_take_back_request(
    document_id: str,
    reporter: str,
    senders: Collection[str],
    target: Mapping[str, Collection[str]],
    deliveries: Sequence[DocumentDelivery],
    sign: str | None,
) -> StatusMatch:
    sent = [d for d in deliveries if d.sender_office in senders]
    if not sent:
        raise AxisError("status.not-sender", document_id=document_id, reporter=reporter)
    targets = filter_by_receivers(sent, addresses=target)
    if not targets:
        raise AxisError("status.not-addressed", document_id=document_id, reporter=reporter)
    groups = group_by_document([d for d in targets if d.business_type != BUSINESS_TYPE_RECALL]) or [
        targets[-1:]
    ]
    # Documents that nobody has or will receive need no request, unless there is no other.
    left = [group for group in groups if any(d.may_reach_receiver for d in group)]
    groups = filter_documents(left or groups[-1:], signs=(sign,))
    if len(groups) > 1:
        raise _build_ambiguous_error(document_id, groups)
    (document,) = groups
    return StatusMatch(
        package_id=document[-1].package_id,
        delivery_id=document[-1].delivery_id,
        effect=StatusEffect.ADVANCE,
        asks=tuple(document),
    )
