"""Describe the current state of a document in words and as JSON, for all readers alike."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any, Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize
from axis.delivery.document_state import (
    DocumentOutcome,
    DocumentState,
    ReceptionState,
    RecipientState,
    RequestState,
)
from axis.delivery.labels import BUSINESS_STATUS_LABELS, REQUEST_OUTCOME_LABELS
from axis.delivery.model.document import is_recall, is_update
from axis.delivery.model.status_rules import (
    REFUSED_STATUS,
    UNANSWERED_OUTCOMES,
    ChangeKind,
    ChangeOutcome,
)
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.delivery.transport.causes import DELIVERY_CAUSES, LINK_CAUSES
from axis.delivery.transport.transitions import MAX_DOWNLOADS
from axis.errors import Lang

OUTCOME_LABELS: Final[Mapping[DocumentOutcome, BilingualText]] = {
    DocumentOutcome.IN_FORCE: localize("Not recalled"),
    DocumentOutcome.PARTLY_RECALLED: localize("Recalled from some recipients"),
    DocumentOutcome.RECALLED: localize("Recalled by the sender"),
    DocumentOutcome.REPLACED: localize("Replaced by another document"),
}

RECEPTION_LABELS: Final[Mapping[ReceptionState, BilingualText]] = {
    ReceptionState.RECEIVED: localize("has the document"),
    ReceptionState.IN_TRANSIT: localize("in transit"),
    ReceptionState.STUCK: localize("held or parked"),
    ReceptionState.FAILED: localize("not delivered"),
    ReceptionState.RETURNED: localize("returned the document"),
    ReceptionState.RECALLED: localize("withdrawn"),
    ReceptionState.UNKNOWN: localize(
        "may have received the document before a restore or its sender's move"
    ),
}

_REQUEST_LABELS: Final[Mapping[ChangeKind, BilingualText]] = {
    ChangeKind.RECALL: localize("recall", context="search"),
    ChangeKind.TAKE_BACK: localize("recall (13)", context="search"),
    ChangeKind.REMOVAL: localize("removal from the recipients"),
    ChangeKind.UPDATE: localize("update", context="search"),
    ChangeKind.REPLACE: localize("replacement", context="search"),
}
_UPDATE_RECALL: Final = localize("recall of an update")
_SENT_AGAIN: Final = localize(", then sent again")
_SUCCESSOR: Final = localize("through its successor {}")
_WITHDRAWN: Final = localize(", then recalled")
_NOT_DELIVERED: Final = localize("not received yet")
_OTHER_VERSION: Final = localize("does not have the version in force")
_UPDATE_RETURNED: Final = localize("has returned the update (02)")
_SENT_TWICE: Final = localize("Sent twice with different content.")
_SENT_OFTEN: Final = localize("Sent {} times with different content.")
_SEVERAL_VERSIONS: Final = localize("received {} versions")
_FETCH_COUNT: Final = localize("fetched the same package {} times")
_RECEIVED_COUNT: Final = localize("Recipients that now have the document: {} of {}.")
_UNKNOWN_COUNT: Final = localize("{} more may have it.")
_FURTHER_RECIPIENTS: Final = localize(
    "The original was not submitted to this axis, so it may have further recipients."
)
_ONLY_RECALL: Final = localize("This describes a recall, and not the document that it recalls.")
_ANSWER_COUNTS: Final = localize("Answers: {}.")
_RECALL_REQUESTED: Final = localize("Recall requested: {}")
_VERSION: Final = localize("The version in force was sent on {}.")
_DUE: Final = localize("Due date: {:%d/%m/%Y}.")
_OWN_DUE: Final = localize("due {:%d/%m/%Y}")


def describe_withdrawal(outcome: DocumentOutcome, lang: Lang) -> str | None:
    """Return a phrase for a document that was recalled or replaced, or else None."""
    is_in_force = outcome is DocumentOutcome.IN_FORCE
    return None if is_in_force else OUTCOME_LABELS[outcome].in_language(lang)


def summarize_withdrawal(state: DocumentState | None, lang: Lang) -> str | None:
    """Return a short state for lists, which calls a recall a request until all offices agree."""
    if state is None:
        return None
    is_recall = state.outcome in {DocumentOutcome.RECALLED, DocumentOutcome.PARTLY_RECALLED}
    outcomes = {request.outcome for request, _ in _list_withdrawals(state)} if is_recall else set()
    if outcomes & {*UNANSWERED_OUTCOMES, ChangeOutcome.REFUSED}:
        return _RECALL_REQUESTED.in_language(lang).format(_count_answers(state, lang))
    return describe_withdrawal(state.outcome, lang)


def describe_outcome(state: DocumentState, lang: Lang) -> list[str]:
    """Return sentences that say what became of a document, the most important one first."""
    sentences = []
    if label := describe_withdrawal(state.outcome, lang):
        changes = ", ".join(map(_name_change, state.withdrawals[-3:]))
        sentences.append(f"{label} ({changes})." if changes else f"{label}.")
        if answers := _count_answers(state, lang):
            sentences.append(_ANSWER_COUNTS.in_language(lang).format(answers))
    # An office that an update has removed is not counted, unless it still has the document.
    receptions = Counter[ReceptionState]()
    for recipient in state.recipients:
        is_removed = not recipient.is_wanted and recipient.reception is ReceptionState.RECALLED
        if not (is_removed and state.outcome is DocumentOutcome.IN_FORCE):
            receptions[recipient.reception] += recipient.count
    received = receptions[ReceptionState.RECEIVED]
    sentences.append(_RECEIVED_COUNT.in_language(lang).format(received, receptions.total()))
    if unknown := receptions[ReceptionState.UNKNOWN]:
        sentences.append(_UNKNOWN_COUNT.in_language(lang).format(unknown))
    sentences += describe_versions(state, lang) + describe_gaps(state, lang)
    if state.outcome not in {DocumentOutcome.RECALLED, DocumentOutcome.REPLACED}:
        if state.version is not state.packages[0]:
            sent = f"{state.version.decided_at.astimezone(VIETNAM_TIMEZONE):%d/%m/%Y %H:%M}"
            sentences.append(_VERSION.in_language(lang).format(sent))
        if state.due_on is not None:
            sentences.append(_DUE.in_language(lang).format(state.due_on))
    return sentences


def describe_versions(state: DocumentState, lang: Lang) -> list[str]:
    """Return a sentence if the sender has sent different attachments under one DocumentId."""
    count = len(set(state.contents.values()))
    text = _SENT_TWICE if count == 2 else _SENT_OFTEN
    return [text.in_language(lang).format(count)] if count > 1 else []


def describe_downloads(delivery: Delivery, lang: Lang) -> list[str]:
    """Return a phrase if a system has downloaded a package more than once."""
    count = f"{MAX_DOWNLOADS}+" if delivery.downloads == MAX_DOWNLOADS else delivery.downloads
    return [_FETCH_COUNT.in_language(lang).format(count)] if delivery.downloads > 1 else []


def describe_gaps(state: DocumentState, lang: Lang) -> list[str]:
    """Return the sentences that say what a state cannot tell about its document."""
    if is_recall(state.version):
        return [_ONLY_RECALL.in_language(lang)]
    return [_FURTHER_RECIPIENTS.in_language(lang)] if state.may_lack_recipients else []


def describe_recipient(recipient: RecipientState, state: DocumentState, lang: Lang) -> str:
    """Return one line that says where a document stands at a recipient."""
    return "; ".join(_iter_recipient_phrases(recipient, state, lang))


def group_recipients(state: DocumentState, lang: Lang) -> list[tuple[str, list[str]]]:
    """Return each distinct line of :func:`describe_recipient` with its addresses, largest first."""
    groups: dict[str, list[str]] = {}
    counts = Counter[str]()
    for recipient in state.recipients:
        text = describe_recipient(recipient, state, lang)
        groups.setdefault(text, []).append(recipient.addresses[0])
        counts[text] += recipient.count
    return [(text, groups[text]) for text, _ in counts.most_common()]


def _iter_recipient_phrases(
    recipient: RecipientState, state: DocumentState, lang: Lang
) -> Iterator[str]:
    reception = RECEPTION_LABELS[recipient.reception].in_language(lang)
    cause = DELIVERY_CAUSES.get(recipient.delivery.held_reason or "")
    is_explained = recipient.reception in {ReceptionState.STUCK, ReceptionState.FAILED}
    # The outcome of a link replaces the general words, unless a status or a recall says more.
    is_decisive = is_explained or recipient.reception is ReceptionState.IN_TRANSIT
    is_decisive |= recipient.version is not None and recipient.delivery.confirmed_at is not None
    if cause and is_decisive and recipient.delivery.held_reason in LINK_CAUSES:
        yield cause.get_text(lang)
    else:
        yield f"{reception} ({cause.get_text(lang)})" if cause and is_explained else reception
    if recipient.successor is not None:
        yield _SUCCESSOR.in_language(lang).format(recipient.successor)
    version, expected = recipient.version, recipient.expected_version
    confirmed = {d.package_id for d in recipient.deliveries if d.confirmed_at or d.status_code}
    if (
        version
        and expected
        and expected.id not in confirmed
        and any(map(is_update, (version, expected)))
    ):
        yield _OTHER_VERSION.in_language(lang)
    returned = {d.package_id for d in recipient.deliveries if d.status_code == REFUSED_STATUS}
    if version and expected and expected.id in returned and is_update(expected):
        yield _UPDATE_RETURNED.in_language(lang)
    texts = {state.contents[key] for key in confirmed if key in state.contents}
    if len(texts) > 1:
        yield _SEVERAL_VERSIONS.in_language(lang).format(len(texts))
    yield from describe_downloads(max(recipient.deliveries, key=lambda d: d.downloads), lang)
    if recipient.status_code is not None:
        yield BUSINESS_STATUS_LABELS[recipient.status_code].in_language(lang)
    if recipient.is_wanted and recipient.due_on not in {None, state.due_on}:
        yield _OWN_DUE.in_language(lang).format(recipient.due_on)
    for request in recipient.requests:
        yield describe_request(request, lang)
    doubts = {delivery.doubt for delivery in recipient.deliveries}
    yield from (text.in_language(lang) for key, text in DELIVERY_DOUBTS.items() if key in doubts)


def describe_request(request: RequestState, lang: Lang) -> str:
    """Return a phrase such as ``recall: declined (16)``."""
    return _describe_serialized_request(_serialize_request(request), lang)


def _describe_serialized_request(request: Mapping[str, Any], lang: Lang) -> str:
    kind = _UPDATE_RECALL if request["concerns_update"] else _REQUEST_LABELS[request["kind"]]
    outcome = _describe_answer(request, lang)
    suffix = _SENT_AGAIN.in_language(lang) if request["overridden"] else ""
    if request["kind"] == ChangeKind.REPLACE and request.get("withdrawn"):
        suffix = _WITHDRAWN.in_language(lang)
    return f"{kind.in_language(lang)}: {outcome}{suffix}"


def _describe_answer(request: Mapping[str, Any], lang: Lang) -> str:
    is_reached = request.get("confirmed", request.get("delivered", True))  # an older axis lacks it
    if request["outcome"] == ChangeOutcome.PENDING and not is_reached:
        return _NOT_DELIVERED.in_language(lang)
    return REQUEST_OUTCOME_LABELS[request["outcome"]].in_language(lang)


def describe_serialized_state(
    document: Mapping[str, Any], lang: Lang
) -> tuple[str | None, dict[str, str]]:
    """Describe the result of :func:`serialize_document_state` for a client of the API.

    Return the document's withdrawal, and a line for each address that has a status or a request.
    """
    lines = {}
    for recipient in document["recipients"]:
        code, requests = recipient["status_code"], recipient["requests"]
        phrases = [BUSINESS_STATUS_LABELS[code].in_language(lang)] if code else []
        phrases += [_describe_serialized_request(request, lang) for request in requests]
        if phrases:
            reception = RECEPTION_LABELS[recipient["reception"]].in_language(lang)
            lines[recipient["addresses"][0]] = "; ".join([reception, *phrases])
    return describe_withdrawal(DocumentOutcome(document["outcome"]), lang), lines


def _list_withdrawals(state: DocumentState) -> list[tuple[RequestState, int]]:
    """Return each recipient's last request among those that decide the outcome, and its count."""
    changes = {package.id for package in state.withdrawals}
    return [
        (requests[-1], recipient.count)
        for recipient in state.recipients
        if (requests := [r for r in recipient.requests if r.package_id in changes])
    ]


def _count_answers(state: DocumentState, lang: Lang) -> str:
    order, counts = list(ChangeOutcome), Counter[str]()
    for request, count in sorted(_list_withdrawals(state), key=lambda r: order.index(r[0].outcome)):
        counts[_describe_answer(_serialize_request(request), lang)] += count
    return ", ".join(f"{count} {text}" for text, count in counts.items())


def _name_change(change: Package) -> str:
    is_numbered = change.sign and change.status_code is None
    return f"{change.sign}, {_format_day(change)}" if is_numbered else _format_day(change)


def _format_day(package: Package) -> str:
    return f"{package.decided_at.astimezone(VIETNAM_TIMEZONE):%d/%m/%Y}"


def serialize_document_state(state: DocumentState) -> dict[str, Any]:
    """Return the state of a document as JSON values, as commands and APIs show it."""
    return {
        "id": str(state.document.id),
        "outcome": state.outcome.value,
        "version": str(state.version.id),
        "due_date": state.due_on and state.due_on.isoformat(),
        "withdrawn_by": [str(package.id) for package in state.withdrawals],
        "recipients": [_serialize_recipient(recipient) for recipient in state.recipients],
        "may_lack_recipients": state.may_lack_recipients,
    }


def _serialize_recipient(recipient: RecipientState) -> dict[str, Any]:
    return {
        "addresses": list(recipient.addresses),
        "office_id": recipient.office_id,
        "wanted": recipient.is_wanted,
        "reception": recipient.reception.value,
        "version": recipient.version and str(recipient.version.id),
        "status_code": recipient.status_code,
        "due_date": recipient.due_on and recipient.due_on.isoformat(),
        "requests": list(map(_serialize_request, recipient.requests)),
    }


def _serialize_request(request: RequestState) -> dict[str, Any]:
    return {
        "package_id": str(request.package_id),
        "kind": request.kind.value,
        "outcome": request.outcome.value,
        "concerns_update": request.concerns_update,
        "overridden": request.is_overridden,
        "delivered": request.is_delivered,
        "confirmed": request.awaited is None,
        "withdrawn": request.is_withdrawn,
    }
