"""Match an office's agreement or refusal (status 15 or 16) to the request that it answers."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final

from axis.delivery.matching.references import DocumentMatch, build_ambiguity_error, narrow_matches
from axis.delivery.model.document import is_change, is_recall, is_update
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import (
    NOT_HANDED_OVER_STATES,
    REFUSED_STATUS,
    STOPPING_CHANGE_KINDS,
    UNANSWERED_OUTCOMES,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
    StatusEffect,
    evaluate_change_answer,
)
from axis.delivery.model.values import Package
from axis.envelope.values import BusinessType, StatusCode, StatusEnvelope

_KIND_BY_BUSINESS_TYPE: Final[dict[int | None, ChangeKind]] = {
    BusinessType.RECALL: ChangeKind.RECALL,
    BusinessType.UPDATE: ChangeKind.UPDATE,
    BusinessType.REPLACE: ChangeKind.REPLACE,
}


def match_answer(
    documents: DocumentSet,
    matches: Sequence[DocumentMatch],
    status: StatusEnvelope,
    offices: Collection[str],
) -> tuple[StatusEffect, ChangeRequestRecord]:
    """Return the effect of an answer by the given offices, and the request that it answers.

    Raises:
        AxisError: ``status.ambiguous``: requests about several documents are pending.
        AxisError: see :func:`evaluate_change_answer`.
    """
    name = status.response_for.name
    requests = {m.document.id: _list_requests(documents, m, offices) for m in matches}
    pending = [m for m in matches if any(map(_is_pending, requests[m.document.id]))]
    candidates = narrow_matches(pending, signs=(status.response_for.code,))
    if len(candidates) > 1:
        raise build_ambiguity_error("status.ambiguous", name, candidates)
    known = [request for m in candidates or matches for request in requests[m.document.id]]
    known.sort(key=lambda request: _rank_request(documents, request))
    implied = _list_implied_requests(documents, candidates or matches, offices)
    # A successor answers for its own copy, rather than for that of a closed office.
    reporter = status.sender.organ_id
    implied.sort(
        key=lambda r: (r.asked_at, documents.get_delivery(r.delivery_id).address == reporter)
    )
    if candidates or not any(_has_fetched_change(documents, r, offices) for r in known):
        # They count only if the office names them, or has fetched nothing that asks it
        asking = {request.package_id for request in known}
        known[:0] = [
            r
            for r in implied
            if r.package_id not in asking and _has_fetched_change(documents, r, offices)
        ]
    if not candidates:
        known += [r for r in implied if all(other.asked_at < r.asked_at for other in known)]
    known = [request for request in known if str(request.package_id) == name] or _select_meant(
        documents, known, [p for m in candidates or matches for p in m.named], status, offices
    )
    effect, request = evaluate_change_answer(
        known, comes=status.status_code.value, document_id=name, reporter=status.sender.organ_id
    )
    if request.outcome is ChangeOutcome.MOOT and _is_about_returned(documents, request):
        effect = StatusEffect.ADVANCE  # the office owes no answer, but one that it gives counts
    return effect, request


def _rank_request(documents: DocumentSet, request: ChangeRequestRecord) -> tuple[object, ...]:
    """Return a request's sort key. An answer is recorded on the last request that it can mean.

    Of one change's requests, that about a returned package comes last, so that the answer counts.
    Otherwise it is that about the original, so that the answer is among the original's receipts.
    """
    is_about_original = not is_update(documents.packages[request.target_package_id])
    is_returned = request.outcome is not ChangeOutcome.STOPPED
    is_returned &= _is_about_returned(documents, request)
    return request.asked_at, request.package_id, is_returned, is_about_original, request.delivery_id


def _select_meant(
    documents: DocumentSet,
    requests: Sequence[ChangeRequestRecord],
    named: Sequence[Package],
    status: StatusEnvelope,
    offices: Collection[str],
) -> list[ChangeRequestRecord]:
    """Return the requests that an answer can mean.

    An answer that names a recall or update is about it, or about a recall of just that update.
    Changes that the office has not fetched count only if it has fetched none.
    """
    named = [package for package in named if package.sign == status.response_for.code] or named
    if named and all(is_update(package) or is_recall(package) for package in named):
        ids = {package.id for package in named}
        own = [request for request in requests if request.package_id in ids]
        wider = {
            request.package_id
            for request in documents.iter_requests()
            if not is_change(documents.packages[request.target_package_id])
        }
        recalls = [
            r for r in requests if r.kind in STOPPING_CHANGE_KINDS and r.package_id not in wider
        ]
        # Status 13 has no name of its own, so an office that has fetched it names the update.
        is_taken_back = any(
            r.kind is ChangeKind.TAKE_BACK
            and _is_pending(r)
            and _has_fetched_change(documents, r, offices)
            for r in recalls
        )
        if own and not is_taken_back and (any(map(_is_pending, own)) or not recalls):
            return own
        requests = [r for r in requests if r in own or r in recalls] if own else requests
    fetched = [r for r in requests if _has_fetched_change(documents, r, offices)] or list(requests)
    # Systems that send updates under the document's own name do not answer them. A replacement
    # can be answered under its own name, but a status 13 or a namesake has none.
    namesakes = {package.id for package in named}
    withdrawals = [r for r in fetched if r.kind in STOPPING_CHANGE_KINDS and not r.answered_at]
    asked = list(filter(_is_pending, withdrawals))
    if any(r.kind is ChangeKind.TAKE_BACK or r.package_id in namesakes for r in asked):
        fetched = [r for r in fetched if r.kind is not ChangeKind.REPLACE]
    if withdrawals:
        return [
            request
            for request in fetched
            if request.kind is not ChangeKind.UPDATE
            or request.package_id not in namesakes
            or (_is_pending(request) and not asked)
        ]
    return fetched


def _has_fetched_change(
    documents: DocumentSet, request: ChangeRequestRecord, offices: Collection[str]
) -> bool:
    digest = documents.packages[request.package_id].digest
    notices = documents.list_deliveries(
        p for p in documents.packages.values() if p.digest == digest
    )
    own = [notice for notice in notices if notice.office_id in {request.office_id, *offices}]
    is_elsewhere = not own and request.outcome is not ChangeOutcome.MOOT
    return is_elsewhere or any(
        documents.has_fetched(documents.get_carrier(notice)) for notice in own
    )


def apply_answer(
    documents: DocumentSet,
    request: ChangeRequestRecord,
    answer: Package,
    offices: Collection[str],
    now: datetime,
) -> None:
    """Settle a request, and the other requests to the offices that the same answer covers."""
    is_agreed = answer.status_code == StatusCode.CHANGE_AGREED
    outcome = ChangeOutcome.AGREED if is_agreed else ChangeOutcome.REFUSED
    by_change: dict[bytes, list[ChangeRequestRecord]] = defaultdict(list)
    owner = documents.get_owner(request.target_package_id)
    is_about_change = answer.document_id == documents.packages[request.package_id].document_id
    for other in filter(_is_pending, documents.iter_requests()):
        # An answer that names one of the replaced documents says nothing about the others.
        is_apart = other.kind is ChangeKind.REPLACE and not is_about_change
        is_apart &= documents.get_owner(other.target_package_id) is not owner
        if not is_apart and (other.office_id in offices or other.office_id == request.office_id):
            by_change[documents.packages[other.package_id].digest].append(other)
    others = by_change.pop(documents.packages[request.package_id].digest, [])
    answered = {r.delivery_id for r in others if r.kind in STOPPING_CHANGE_KINDS}
    for requests in by_change.values():  # further recalls of the same packages
        recalls = [
            r for r in requests if r.kind in STOPPING_CHANGE_KINDS and r.delivery_id in answered
        ]
        asked = {
            r.delivery_id for r in requests if documents.get_owner(r.target_package_id) is owner
        }
        if asked == answered or (is_agreed and asked < answered):
            others = [*others, *recalls]
    for settled in (request, *others):
        documents.answers.append(
            replace(settled, outcome=outcome, answered_at=now, answer_package_id=answer.id)
        )


def _is_about_returned(documents: DocumentSet, request: ChangeRequestRecord) -> bool:
    if (target := documents.find_delivery(request.delivery_id)) is None:
        return False
    change = documents.find_delivery_to(request.package_id, target.address)
    is_rejected = change is not None and change.status_code == REFUSED_STATUS
    return documents.is_returned(target) or (is_rejected and documents.is_missing(target))


def _is_pending(request: ChangeRequestRecord) -> bool:
    return request.outcome in UNANSWERED_OUTCOMES


def _list_requests(
    documents: DocumentSet, match: DocumentMatch, offices: Collection[str]
) -> list[ChangeRequestRecord]:
    """Return the requests to some offices that a document makes or that concern it."""
    ids = {package.id for package in match.packages}
    changes = set(match.document.change_ids) if match.is_whole else set()
    return [
        request
        for request in documents.iter_requests()
        if request.office_id in offices
        and (
            not ids.isdisjoint({request.package_id, request.target_package_id})
            or (request.target_package_id == request.package_id and request.package_id in changes)
        )
    ]


def _list_implied_requests(
    documents: DocumentSet,
    matches: Sequence[DocumentMatch],
    offices: Collection[str],
) -> list[ChangeRequestRecord]:
    """Return a request for each change that the offices have received, in case it has made none.

    The axis records no request if it has not carried the document to the office. The office can
    still answer, and the request then refers to the delivery of the change itself.
    """
    changes = [
        package
        for match in matches
        for package in (
            *match.packages,
            *(documents.packages[key] for key in match.document.change_ids if match.is_whole),
        )
        if package.business_type in _KIND_BY_BUSINESS_TYPE
    ]
    return [
        ChangeRequestRecord(
            package_id=change.id,
            delivery_id=delivery.id,
            target_package_id=change.id,
            office_id=delivery.office_id,
            kind=_KIND_BY_BUSINESS_TYPE[change.business_type],
            outcome=ChangeOutcome.PENDING,
            asked_at=change.decided_at,
        )
        for change in sorted(changes, key=lambda package: package.decided_at)
        for delivery in documents.list_deliveries([change])
        if delivery.office_id in offices
        and (documents.has_fetched(delivery) or delivery.state not in NOT_HANDED_OVER_STATES)
    ]
