"""Convert the history of a document into lines of text, in English or Vietnamese."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

from axis.delivery.causes import reason_in_words
from axis.delivery.values import Delivery, Package
from axis.errors import Lang
from axis.ledger.entry import Leaf, LoggedEntry, parse_leaf
from axis.ledger.events import Event
from axis.ledger.opening import open_entry
from axis.services.search.trace.descriptions import Field, fields_of, kind_title, message_title
from axis.services.search.trace.history import DocumentHistory
from axis.store.detached_attachments import PackagePart
from axis.store.messages import MessageRecord
from axis.trust.attachments import AttachmentReport

#: Texts of the events; ``{to}`` is the addressee, ``{by}`` the acting system.
SENTENCES: Final[Mapping[Event, tuple[str, str]]] = {
    Event.SUBMISSION_ACCEPTANCE: (
        "accepted by the axis from {by}",
        "trục đã tiếp nhận từ {by}",
    ),
    Event.SUBMISSION_REJECTION: ("refused by the axis: {why}", "trục từ chối: {why}"),
    Event.RELAY_ACCEPTANCE: (
        "accepted by the other axis for {to}",
        "trục kia đã tiếp nhận cho {to}",
    ),
    Event.CONTENT_CONSIGNMENT: ("on its way to {to}", "đã đưa vào hàng chờ giao cho {to}"),
    Event.CONSIGNMENT_HELD: ("held for {to}: {why}", "đang giữ lại cho {to}: {why}"),
    Event.CONSIGNMENT_RELEASED: ("released to {to}", "đã chuyển tiếp tới {to}"),
    Event.CONTENT_FETCH: ("taken by the system of {to}", "hệ thống của {to} đã tải về"),
    Event.CONTENT_HANDOVER: (
        "receipt confirmed by the system of {to}",
        "hệ thống của {to} xác nhận đã nhận",
    ),
    Event.CONSIGNMENT_ACCEPTANCE: ("{by} reports {status}", "{by} báo {status}"),
    Event.CONSIGNMENT_REJECTION: ("{by} reports {status}", "{by} báo {status}"),
    Event.BUSINESS_STATUS: ("{by} reports {status}", "{by} báo {status}"),
    Event.CONSIGNMENT_PARKED: ("set aside for {to}: {why}", "tạm dừng giao cho {to}: {why}"),
    Event.CONSIGNMENT_RECALLED: (
        "stopped before {to} took it: {why}",
        "đã dừng trước khi {to} nhận: {why}",
    ),
    Event.CONSIGNMENT_REDIRECTED: (
        "redirected from {to} to {served}: {why}",
        "đã chuyển hướng từ {to} sang {served}: {why}",
    ),
    Event.CONTENT_CONSIGNMENT_FAILURE: (
        "not delivered to {to}: {why}",
        "không giao được cho {to}: {why}",
    ),
    Event.CONTENT_HANDOVER_FAILURE: (
        "not taken by the system of {to}: {why}",
        "hệ thống của {to} không nhận: {why}",
    ),
    Event.CHANGE_REQUEST: ("{to} is asked: {kind}", "đề nghị {to}: {kind}"),
    Event.DEADLINE_REMINDER: ("late at {to}: {why}", "quá hạn tại {to}: {why}"),
    Event.ATTACHMENT_CHECK: (
        "signatures of an attached PDF file checked: {why}",
        "đã kiểm tra chữ ký số của tệp PDF đính kèm: {why}",
    ),
    Event.BODY_PURGE: (
        "the bytes were removed after the time of keeping",
        "đã xóa nội dung sau thời hạn lưu giữ",
    ),
    Event.LEGAL_HOLD: ("to be kept: {why}", "yêu cầu lưu giữ: {why}"),
    Event.LEGAL_HOLD_LIFTED: ("no longer to be kept: {why}", "bỏ yêu cầu lưu giữ: {why}"),
}

#: Texts of the reminders, by reason.
REMINDERS: Final[Mapping[str, tuple[str, str]]] = {
    "due-soon": ("an answer is due soon at {to}", "sắp đến hạn trả lời tại {to}"),
    "late-remind": ("late at {to}", "quá hạn tại {to}"),
    "late-escalate": ("still late at {to}", "vẫn quá hạn tại {to}"),
}

#: All texts that depend on the reason of an event, not only on the event.
_BY_REASON: Final[Mapping[str, tuple[str, str]]] = {
    **REMINDERS,
    "registered": (
        "counts as received, because {to} has registered it",
        "được coi là đã nhận, vì {to} đã vào sổ",
    ),
}

#: Names of the business statuses of QCVN 102, for officials.
STATUSES: Final[Mapping[str, tuple[str, str]]] = {
    "01": ("01, arrived", "01, đã đến"),
    "02": ("02, refused", "02, từ chối tiếp nhận"),
    "03": ("03, registered", "03, đã tiếp nhận, vào sổ"),
    "04": ("04, assigned", "04, đã phân công"),
    "05": ("05, in progress", "05, đang xử lý"),
    "06": ("06, completed", "06, hoàn thành"),
    "13": ("13, asks for the document back", "13, yêu cầu lấy lại văn bản"),
    "15": ("15, agrees to the change or recall", "15, đồng ý cập nhật hoặc lấy lại"),
    "16": ("16, refuses the change or recall", "16, từ chối cập nhật hoặc lấy lại"),
}

#: Names of the actions of document packages, by BussinessDocType.
BUSINESS: Final = (
    ("document", "văn bản"),
    ("recall", "thu hồi văn bản"),
    ("update", "cập nhật văn bản"),
    ("replacement", "thay thế văn bản"),
)

#: Names of requests to receivers.
KINDS: Final[Mapping[str, tuple[str, str]]] = {
    "recall": ("recall", "thu hồi văn bản"),
    "update": ("update", "cập nhật văn bản"),
    "removal": ("recall, for it is no receiver any more", "thu hồi do không còn là nơi nhận"),
    "replace": ("replacement", "thay thế văn bản"),
    "take-back": ("recall (13)", "lấy lại văn bản (13)"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Line:
    """One event in the timeline of a package."""

    at: datetime
    event: str  #: last part of the event's URI
    text: str
    index: int | None  #: index in the ledger; None until the notary has ordered it
    package_id: UUID
    delivery_id: UUID | None
    entry_id: UUID


@dataclass(frozen=True, slots=True, kw_only=True)
class Chapter:
    """The timeline of one package, with its deliveries and attachments."""

    package: Package
    title: str
    deliveries: tuple[Delivery, ...]
    lines: tuple[Line, ...]
    parts: tuple[PackagePart, ...] = ()  #: attachments that were uploaded separately
    attachments: tuple[AttachmentReport, ...] = ()  #: all attachments, with their results
    message: MessageRecord | None = None  #: only for types other than edXML's own
    #: (type, key) of the business cases that it belongs to
    stories: tuple[tuple[str, str], ...] = ()
    fields: tuple[Field, ...] = ()  #: fields that the rules of its type define
    has_statuses: bool = False  #: whether its receivers may report business statuses


def tell(
    history: DocumentHistory,
    *,
    lang: Lang,
    name_of: Callable[[str], str],
) -> tuple[Chapter, ...]:
    """Return the timeline of each package in a document history, in chronological order.

    Args:
        history: the stored data.
        lang: the language of the texts.
        name_of: converts an OrganId to its displayed form, such as ``H49 UBND tỉnh …``.

    Raises:
        AxisError: ``ledger.opening-mismatch``: an entry does not match its commitments; the ledger
            is damaged.
    """
    facts = {package.id: package for package in history.packages}
    lines: dict[UUID, list[Line]] = {package.id: [] for package in history.packages}
    for entry in history.entries:
        line = _line(entry, facts, lang=lang, name_of=name_of)
        lines[entry.package_id].append(line)
    return tuple(
        Chapter(
            package=package,
            title=_title(package, history, lang),
            deliveries=tuple(d for d in history.deliveries if d.package_id == package.id),
            lines=tuple(sorted(lines[package.id], key=lambda line: line.at)),
            parts=tuple(history.parts.get(package.id, ())),
            attachments=tuple(history.attachments.get(package.id, ())),
            message=history.messages.get(package.id),
            stories=tuple(history.stories.get(package.id, ())),
            fields=_fields(package, history, lang),
            has_statuses=any(rules.statuses for rules in history.types.named(package.kind or "")),
        )
        for package in history.packages
    )


def _line(
    entry: LoggedEntry,
    packages: Mapping[UUID, Package],
    *,
    lang: Lang,
    name_of: Callable[[str], str],
) -> Line:
    leaf = parse_leaf(entry.leaf)
    values = open_entry(entry.leaf, entry.salt, entry.opening)
    event = Event(leaf.event)
    lang_index = 1 if lang == "vi" else 0
    sender, to = values.get("from"), values.get("to")
    status = leaf.status or ""
    sentence = SENTENCES.get(event, (event.name.lower(),) * 2)
    template = _BY_REASON.get(leaf.reason or "", sentence)[lang_index]
    text = template.format(
        by=name_of(sender) if sender else values.get("system", "–"),
        to=name_of(to) if to else "–",
        status=STATUSES.get(status, (status, status))[lang_index],
        served=name_of(values["served"]) if "served" in values else "–",
        kind=_kind(leaf, lang_index),
        why=_why(leaf.reason or None, packages.get(entry.package_id), lang) + _by_hand(values),
    )
    return Line(
        at=datetime.fromisoformat(leaf.time),
        event=event.value.rsplit("/", 1)[-1].rsplit(":", 1)[-1],
        text=text,
        index=entry.leaf_index,
        package_id=entry.package_id,
        delivery_id=entry.delivery_id,
        entry_id=entry.entry_id,
    )


def _why(reason: str | None, package: Package | None, lang: Lang) -> str:
    if package and package.refusal and package.refusal.code == reason:
        return f"{package.refusal.text(lang)} ({reason})"
    return reason_in_words(reason or "", lang)


def _kind(leaf: Leaf, lang_index: int) -> str:
    kind = str(leaf.facts.get("kind", "")) if leaf.facts else ""
    return KINDS.get(kind, (kind, kind))[lang_index]


def _by_hand(values: Mapping[str, str]) -> str:
    """Return a text naming the actor and reason of a manual event, or an empty string."""
    if "why" not in values:
        return ""
    who = values.get("who", values.get("system", "–"))
    return f" ({who}: {values['why']})"


def _title(package: Package, history: DocumentHistory, lang: Lang) -> str:
    message = history.messages.get(package.id)
    if message is not None:
        return message_title(message, history.types, lang)
    lang_index = 1 if lang == "vi" else 0
    if package.status_code is not None:
        code = package.status_code
        return f"{('status', 'trạng thái')[lang_index]} {STATUSES.get(code, (code, code))[lang_index]}"
    if package.business_type is not None:
        return BUSINESS[package.business_type][lang_index]
    if package.kind is not None:  # refused packages are stored without their action
        return kind_title(package.kind, history.types, lang)
    return ("package that could not be read", "gói tin không đọc được")[lang_index]


def _fields(package: Package, history: DocumentHistory, lang: Lang) -> tuple[Field, ...]:
    message = history.messages.get(package.id)
    if message is None:
        return ()
    return tuple(
        fields_of(
            package,
            message,
            history.types,
            lang,
            answers=history.answers.get(package.id, ()),
            stories=tuple(history.stories.get(package.id, ())),
        )
    )
