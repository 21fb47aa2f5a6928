"""Convert the history of a document into lines of text, in English or Vietnamese."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from axis.bilingual import BilingualText, localize, untranslated
from axis.delivery.document_state import DocumentState, show_reported_statuses
from axis.delivery.labels import BUSINESS_STATUS_LABELS
from axis.delivery.model.document import is_recall
from axis.delivery.model.status_rules import (
    ANSWER_STATUSES,
    REGISTERED_STATUSES,
    ChangeRequestRecord,
)
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.delivery.transport.causes import (
    DUPLICATE_CAUSE,
    OUTCOME_CAUSES,
    UNWANTED_COPY_CAUSE,
    describe_reason,
)
from axis.delivery.transport.progress import DocumentProgress, summarize_progress
from axis.delivery.transport.states import DeliveryState
from axis.errors import Lang
from axis.ledger.entry import LedgerLeaf, StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.opening import verify_entry_opening
from axis.services.documents.history import DocumentHistory
from axis.services.status.descriptions import (
    MessageField,
    format_message_title,
    get_type_title,
    list_message_fields,
)
from axis.store.detached_attachments import PackageAttachmentRecord
from axis.store.messages import MessageRecord
from axis.trust.attachments import AttachmentReport
from axis.trust.weaknesses import mark_sender

#: Texts of the events; ``{to}`` is the addressee, ``{by}`` the acting system.
EVENT_TEXTS: Final[Mapping[LedgerEvent, BilingualText]] = {
    LedgerEvent.SUBMISSION_ACCEPTANCE: localize("the axis accepted the package from {by}"),
    LedgerEvent.SUBMISSION_REJECTION: localize("refused by the axis: {why}"),
    LedgerEvent.RELAY_ACCEPTANCE: localize("accepted by the peer for delivery to {to}"),
    LedgerEvent.CONTENT_CONSIGNMENT: localize("queued for delivery to {to}"),
    LedgerEvent.CONSIGNMENT_HELD: localize("delivery to {to} held: {why}"),
    LedgerEvent.CONSIGNMENT_RELEASED: localize("released for delivery to {to}"),
    LedgerEvent.CONTENT_FETCH: localize("fetched by the system serving {to}"),
    LedgerEvent.CONTENT_HANDOVER: localize("receipt confirmed by the system serving {to}"),
    LedgerEvent.CONSIGNMENT_ACCEPTANCE: localize("{by} reports {status}"),
    LedgerEvent.CONSIGNMENT_REJECTION: localize("{by} reports {status}"),
    LedgerEvent.BUSINESS_STATUS: localize("{by} reports {status}"),
    LedgerEvent.CONSIGNMENT_PARKED: localize("delivery to {to} parked: {why}"),
    LedgerEvent.CONSIGNMENT_RECALLED: localize(
        "delivery stopped before {to} fetched the package: {why}"
    ),
    LedgerEvent.CONSIGNMENT_REDIRECTED: localize("redirected from {to} to {served}: {why}"),
    LedgerEvent.CONTENT_CONSIGNMENT_FAILURE: localize("not delivered to {to}: {why}"),
    LedgerEvent.CONTENT_HANDOVER_FAILURE: localize(
        "not accepted by the system serving {to}: {why}"
    ),
    LedgerEvent.CHANGE_REQUEST: localize("change request sent to {to}: {kind}"),
    LedgerEvent.DEADLINE_REMINDER: localize("overdue at {to}: {why}"),
    LedgerEvent.ATTACHMENT_CHECK: localize("verified the signatures of a PDF attachment: {why}"),
    LedgerEvent.BODY_PURGE: localize("the content was deleted at the end of its retention period"),
    LedgerEvent.LEGAL_HOLD: localize("legal hold placed: {why}"),
    LedgerEvent.LEGAL_HOLD_LIFTED: localize("legal hold lifted: {why}"),
}

#: Texts of the reminders, by reason.
REMINDER_TEXTS: Final[Mapping[str, BilingualText]] = {
    "due-soon": localize("a reply from {to} is due soon"),
    "late-remind": localize("overdue at {to}"),
    "late-escalate": localize("still overdue at {to}"),
}

#: All texts that depend on the reason of an event, not only on the event.
TEXTS_BY_REASON: Final[Mapping[str, BilingualText]] = {
    **REMINDER_TEXTS,
    "misdelivered": localize(
        "queued again for {to}, because a revoked directory change had sent it elsewhere"
    ),
    "moved-here": localize(
        "returned by the national axis and queued for {to}, which has moved to this axis"
    ),
    "reordered": localize(
        "queued again for {to}, so that the versions of the document arrive in order"
    ),
    "given-again": localize("queued again for {to}, which had been asked to return the document"),
    "national-sender": localize(
        "received from the national axis, which reports {by} as the sender"
    ),
    **{
        code: cause.text.map(lambda text: f"{{to}}: {text}{{note}}")
        for code, cause in OUTCOME_CAUSES.items()
    },
    **{code: doubt.map(lambda text: f"{{to}}: {text}") for code, doubt in DELIVERY_DOUBTS.items()},
    DUPLICATE_CAUSE: localize(
        "{to} may receive the package twice, because the national axis may have another copy"
    ),
    UNWANTED_COPY_CAUSE: localize(
        "sent to the national axis for other recipients, so {to} may receive the package too"
    ),
    "registered": localize("treated as received because {to} has registered the document"),
}


#: Names of the actions of document packages, by BussinessDocType.
BUSINESS_TYPE_LABELS: Final = (
    localize("document"),
    localize("recall"),
    localize("update"),
    localize("replacement"),
)

#: Names of requests to receivers.
REQUEST_KIND_LABELS: Final[Mapping[str, BilingualText]] = {
    "recall": localize("recall"),
    "update": localize("update"),
    "removal": localize("recall (office removed from the recipient list)"),
    "replace": localize("replacement"),
    "take-back": localize("recall (13)"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class TimelineEvent:
    """One event in the timeline of a package."""

    at: datetime
    event: str  #: last part of the event's URI
    text: str
    index: int | None  #: index in the ledger; None until the notary has ordered it
    package_id: UUID
    delivery_id: UUID | None
    entry_id: UUID


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageTimeline:
    """The timeline of one package, with its deliveries and attachments."""

    package: Package
    title: str
    deliveries: tuple[Delivery, ...]
    lines: tuple[TimelineEvent, ...]
    parts: tuple[PackageAttachmentRecord, ...] = ()  #: attachments that were uploaded separately
    attachments: tuple[AttachmentReport, ...] = ()  #: all attachments, with their results
    message: MessageRecord | None = None  #: only for types other than edXML's own
    #: (type, key) of the business cases that it belongs to
    stories: tuple[tuple[str, str], ...] = ()
    fields: tuple[MessageField, ...] = ()  #: fields that the rules of its type define
    has_statuses: bool = False  #: whether its receivers may report business statuses

    @property
    def progress(self) -> DocumentProgress:
        """The overall state of the package."""
        states = (delivery.state for delivery in self.deliveries)
        return summarize_progress(states, accepted=self.package.accepted)

    @property
    def recipient_count(self) -> int:
        """The number of recipients, in which a redirected delivery's replacement counts for it."""
        return sum(delivery.state is not DeliveryState.REDIRECTED for delivery in self.deliveries)


def build_timelines(
    history: DocumentHistory,
    *,
    lang: Lang,
    name_of: Callable[[str], str],
    with_error_details: bool = True,
    states: Sequence[DocumentState] = (),
) -> tuple[PackageTimeline, ...]:
    """Return the timeline of each package in a document history, in chronological order.

    Args:
        history: the stored data.
        lang: the language of the texts.
        name_of: converts an OrganId to its displayed form, such as ``H49 UBND tỉnh …``.
        with_error_details: whether the line of a refusal includes its details and error code.
        states: the states of the history's documents, whose statuses the deliveries then show.

    Raises:
        AxisError: ``ledger.opening-mismatch``: an entry does not match its commitments; the ledger
            is damaged.
    """
    refusals = {
        (package.id, refusal.code): f"{refusal.text(lang)} ({refusal.code})"
        if with_error_details
        else refusal.summary(lang)
        for package in history.packages
        if (refusal := package.refusal)
    }
    lines: dict[UUID, list[TimelineEvent]] = {package.id: [] for package in history.packages}
    subjects = find_entry_subjects(history)
    for entry in history.entries:
        line = _build_timeline_event(entry, refusals, lang=lang, name_of=name_of)
        lines[subjects.get(entry.entry_id, entry.package_id)].append(line)
    deliveries: dict[UUID, list[Delivery]] = defaultdict(list)
    for delivery in show_reported_statuses(history.deliveries, states):
        deliveries[delivery.package_id].append(delivery)
    return tuple(
        PackageTimeline(
            package=package,
            title=_build_package_title(package, history, lang),
            deliveries=tuple(deliveries[package.id]),
            lines=tuple(sorted(lines[package.id], key=lambda line: line.at)),
            parts=tuple(history.parts.get(package.id, ())),
            attachments=tuple(history.attachments.get(package.id, ())),
            message=history.messages.get(package.id),
            stories=tuple(history.stories.get(package.id, ())),
            fields=_list_package_fields(package, history, lang),
            has_statuses=any(rules.statuses for rules in history.types.named(package.kind or "")),
        )
        for package in history.packages
    )


def find_entry_subjects(history: DocumentHistory) -> dict[UUID, UUID]:
    """Return, by entry id, the package that a status is about, if the entry names another one.

    The ledger chains an answer (15 or 16) to the delivery that was to be changed, but the answer is
    about the change. Earlier releases chained a document's statuses to a recall with the same name.
    """
    packages = {package.id: package for package in history.packages}
    requests: dict[UUID, list[ChangeRequestRecord]] = defaultdict(list)
    for request in sorted(history.requests, key=lambda item: item.asked_at):
        if request.package_id in packages:
            requests[request.delivery_id].append(request)
    recalled = {
        request.package_id: target.id
        for request in history.requests
        if (recall := packages.get(request.package_id))
        and (target := packages.get(request.target_package_id))
        and is_recall(recall)
        and (recall.document_id, recall.sign) == (target.document_id, target.sign)
    }
    subjects = {}
    for entry in history.entries:
        if entry.delivery_id not in requests and entry.package_id not in recalled:
            continue
        leaf = parse_leaf(entry.leaf)
        if leaf.status in REGISTERED_STATUSES and entry.package_id in recalled:
            subjects[entry.entry_id] = recalled[entry.package_id]
        elif leaf.status in ANSWER_STATUSES and entry.delivery_id in requests:
            about = _find_answered_request(requests[entry.delivery_id], leaf)
            subjects[entry.entry_id] = about.package_id
    return subjects


def _find_answered_request(
    requests: Sequence[ChangeRequestRecord], answer: LedgerLeaf
) -> ChangeRequestRecord:
    """Return the request that an answer has settled, or else the last one before it."""
    at, precision = datetime.fromisoformat(answer.time), timedelta(milliseconds=1)
    settled = [r for r in requests if r.answered_at and abs(r.answered_at - at) < precision]
    return (settled or [r for r in requests if r.asked_at < at + precision] or requests)[-1]


def _build_timeline_event(
    entry: StoredLedgerEntry,
    refusals: Mapping[tuple[UUID, str], str],
    *,
    lang: Lang,
    name_of: Callable[[str], str],
) -> TimelineEvent:
    leaf = parse_leaf(entry.leaf)
    values = verify_entry_opening(entry.leaf, entry.salt, entry.opening)
    event = LedgerEvent(leaf.event)
    sender, to = values.get("from"), values.get("to")
    status, reason = leaf.status or "", leaf.reason or ""
    sentence = EVENT_TEXTS.get(event, untranslated(event.name.lower()))
    template = TEXTS_BY_REASON.get(reason, sentence).in_language(lang)
    text = template.format(
        by=mark_sender(name_of(sender), leaf.weak or None, lang)
        if sender
        else values.get("system", "–"),
        to=name_of(to) if to else "–",
        status=BUSINESS_STATUS_LABELS.get(status, untranslated(status)).in_language(lang),
        served=name_of(values["served"]) if "served" in values else "–",
        kind=_get_request_kind_label(leaf, lang),
        note=_describe_manual_action(values),
        why=(refusals.get((entry.package_id, reason)) or describe_reason(reason, lang))
        + _describe_manual_action(values),
    )
    if status and leaf.weak:  # only the national axis vouches for such a status
        text += localize(" (reported by the national axis)").in_language(lang)
    if leaf.facts and "converted" in leaf.facts:
        text += localize("; converted from an invalid file").in_language(lang)
    return TimelineEvent(
        at=datetime.fromisoformat(leaf.time),
        event=event.value.rsplit("/", 1)[-1].rsplit(":", 1)[-1],
        text=text,
        index=entry.leaf_index,
        package_id=entry.package_id,
        delivery_id=entry.delivery_id,
        entry_id=entry.entry_id,
    )


def _get_request_kind_label(leaf: LedgerLeaf, lang: Lang) -> str:
    kind = str(leaf.facts.get("kind", "")) if leaf.facts else ""
    return REQUEST_KIND_LABELS.get(kind, untranslated(kind)).in_language(lang)


def _describe_manual_action(values: Mapping[str, str]) -> str:
    """Describe who performed a manual action and why.

    Return an empty string for any other event.
    """
    if "why" not in values:
        return ""
    who = values.get("who", values.get("system", "–"))
    return f" ({who}: {values['why']})"


def _build_package_title(package: Package, history: DocumentHistory, lang: Lang) -> str:
    message = history.messages.get(package.id)
    if message is not None:
        return format_message_title(message, history.types, lang)
    if package.status_code is not None:
        code = package.status_code
        return (
            f"{localize('status', context='package').in_language(lang)} "
            f"{BUSINESS_STATUS_LABELS.get(code, untranslated(code)).in_language(lang)}"
        )
    if package.business_type is not None:
        return BUSINESS_TYPE_LABELS[package.business_type].in_language(lang)
    if package.kind is not None:  # refused packages are stored without their action
        return get_type_title(package.kind, history.types, lang)
    return localize("unreadable package").in_language(lang)


def _list_package_fields(
    package: Package, history: DocumentHistory, lang: Lang
) -> tuple[MessageField, ...]:
    message = history.messages.get(package.id)
    if message is None:
        return ()
    return tuple(
        list_message_fields(
            package,
            message,
            history.types,
            lang,
            answers=history.answers.get(package.id, ()),
            stories=tuple(history.stories.get(package.id, ())),
        )
    )
