"""Render the text files that inform staff about sent, refused and received documents."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from adapters.agent.spool import SendJob, StaffNote
from adapters.client.redirection import ProvenRedirection
from adapters.client.values import RecipientStatus, Submission
from axis.delivery.causes import DELIVERY_CAUSES
from axis.delivery.states import OPEN_STATES, DeliveryState
from axis.envelope.values import (
    PRIORITY_NAMES,
    BusinessInfo,
    BusinessType,
    CustomMessage,
    DocumentEnvelope,
    Envelope,
    StatusEnvelope,
)
from axis.errors import Lang, format_vietnam_time
from axis.formats.sanitizing import to_single_line
from axis.ledger.events import RECEIVER_ADDED, RECEIVER_HOLDER
from axis.trust.values import VerifiedSignature

_LABELS: Final[Mapping[Lang, Mapping[str, str]]] = {
    "vi": {
        "sent": "Trục đã tiếp nhận văn bản.",
        "refused": "Văn bản KHÔNG được gửi.",
        "undelivered": "Trục đã tiếp nhận nhưng KHÔNG giao được cho các nơi nhận dưới đây.",
        "unreported": "Trạng thái này KHÔNG được gửi.",
        "waiting": "Văn bản CHƯA được gửi. Tệp này tự mất đi khi văn bản đã gửi.",
        "suspect": "KHÔNG sử dụng văn bản này: không chứng minh được nguồn gốc hoặc nơi nhận.",
        "reason": "Lý do",
        "next": "Cách xử lý",
        "more": "Các lỗi khác",
        "code": "Mã lỗi",
        "package": "Mã gói tin",
        "at": "Thời điểm",
        "sha256": "SHA-256",
        "to": "Nơi nhận",
        "from": "Nơi gửi",
        "sign": "Số, ký hiệu",
        "date": "Ngày ban hành",
        "subject": "Trích yếu",
        "due": "Hạn xử lý",
        "priority": "Độ khẩn",
        "files": "Tệp đính kèm",
        "signed": "Chứng thư ký số",
        "weak": "Chữ ký yếu hoặc không có chữ ký",
        "note": "LƯU Ý",
        "delivery": "Mã giao nhận",
        "status": "Trạng thái",
        "said": "Nội dung",
        "receipt": "Biên nhận: các tệp .tlog-proof; kiểm tra bằng lệnh: axis receipt verify",
        "report": "Báo trạng thái: tạo tệp tên 03.txt (mã trạng thái) trong thư mục này",
    },
    "en": {
        "sent": "The axis has accepted the document.",
        "refused": "The document was NOT sent.",
        "undelivered": "The axis accepted this, but did NOT deliver it to the recipients below.",
        "unreported": "This status was NOT sent.",
        "waiting": "The document is NOT sent yet. This file disappears when it is.",
        "suspect": "Do NOT use this document: its origin or its addressee is not proved.",
        "reason": "Reason",
        "next": "Next step",
        "more": "What else is wrong",
        "code": "Code",
        "package": "Package",
        "at": "Time",
        "sha256": "SHA-256",
        "to": "To",
        "from": "From",
        "sign": "Number and notation",
        "date": "Date",
        "subject": "Subject",
        "due": "Due",
        "priority": "Priority",
        "files": "Attachments",
        "signed": "Signing certificate",
        "weak": "Weak or absent signature",
        "note": "NOTE",
        "delivery": "Delivery",
        "status": "Status",
        "said": "Text",
        "receipt": "Receipts: the files .tlog-proof; verify them with: axis receipt verify",
        "report": "To report a status: make a file 03.txt (the status code) in this folder",
    },
}

#: A form for staff to fill in. Lines that start with # are comments.
_FORM_TEMPLATES: Final[Mapping[Lang, str]] = {
    "vi": """\
# CHƯA GỬI: {reason}.
# Điền vào giữa các dấu "" ở cả 5 dòng dưới đây rồi lưu (Ctrl+S): văn bản sẽ được gửi.

# Mã cơ quan nhận, ví dụ ["H41.12"]; nhiều nơi nhận: ["H41.12", "H41.13"]
# (mã đứng sau tên ở dòng "Nơi gửi" trong thong-tin.txt của văn bản đến, hoặc hỏi cán bộ CNTT)
recipients = [""]
# Số và ký hiệu, ví dụ "15" và "BC-UBND"
number = ""
notation = ""
# Trích yếu
subject = ""
# Họ tên người ký
signer = ""
""",
    "en": """\
# NOT SENT YET: {reason}.
# Write between the "" in all 5 lines below and save (Ctrl+S): the document will be sent.

# Codes of the receiving offices, such as ["H41.12"] or ["H41.12", "H41.13"]
# (the code is in the line "From" of thong-tin.txt beside a document that came from there)
recipients = [""]
# Number and notation, such as "15" and "BC-UBND"
number = ""
notation = ""
# What it is about
subject = ""
# Full name of the signer
signer = ""
""",
}

#: The verb for each kind of change to an earlier document, in English and Vietnamese.
_CHANGE_VERBS: Final = {
    BusinessType.RECALL: ("takes back", "thu hồi"),
    BusinessType.UPDATE: ("changes", "cập nhật"),
    BusinessType.REPLACE: ("replaces", "thay thế"),
}

#: The status codes of QCVN 102 in words.
STATUS_DESCRIPTIONS: Final[Mapping[str, tuple[str, str]]] = {
    "01": ("đã đến", "arrived"),
    "02": ("từ chối tiếp nhận", "refused"),
    "03": ("đã tiếp nhận, vào sổ", "registered"),
    "04": ("đã phân công xử lý", "assigned"),
    "05": ("đang xử lý", "in work"),
    "06": ("đã hoàn thành", "completed"),
    "13": ("yêu cầu lấy lại", "recall requested"),
    "15": ("đồng ý cập nhật, lấy lại", "change agreed"),
    "16": ("từ chối cập nhật, lấy lại", "change refused"),
}


def render_accepted_note(
    job: SendJob,
    sent: Submission,
    names: Mapping[str, str],
    lang: Lang,
    *,
    problem: StaffNote | None = None,
) -> bytes:
    """Render the text that tells staff that the server accepted a document.

    Args:
        job: the document's job.
        sent: its current state at the axis.
        names: the names of offices, by code.
        lang: the language of the text.
        problem: the reason why some recipients have not received the document.
    """
    lines = [
        ("note", problem.text if problem else None),
        ("next", problem.hint if problem else None),
        ("sign", sent.sign),
        ("package", str(sent.package_id)),
        ("sha256", job.sha256),
        ("at", str(format_vietnam_time(str(sent.decided_at), lang)) if sent.decided_at else None),
        ("to", format_recipients(sent.recipients, names, lang)),
    ]
    return _render_note("sent", lines, lang, end="receipt")


def render_refusal_note(told: StaffNote, lang: Lang, *, head: str = "refused") -> bytes:
    """Render the text that tells staff why a document was not sent or must not be used."""
    lines: list[tuple[str, str | None]] = [
        ("reason", told.text),
        ("next", told.hint),
        ("code", told.code),
    ]
    lines += [("more", text) for text in told.more]
    return _render_note(head, lines, lang)


def render_blank_form(told: StaffNote, lang: Lang) -> bytes:
    """Render a blank form that asks staff for the missing document details."""
    text = _FORM_TEMPLATES[lang].format(reason=to_single_line(told.text))
    return f"\ufeff{text}".replace("\n", "\r\n").encode()


def render_received_note(
    envelope: Envelope,
    facts: Mapping[str, Any],
    signature: VerifiedSignature,
    files: Sequence[str],
    lang: Lang,
    instead: ProvenRedirection | None = None,
) -> bytes:
    """Render the text that describes a received document to staff.

    ``instead`` is given if the document was addressed to another office.
    """
    lines: list[tuple[str, str | None]] = [("from", _format_sender(envelope))]
    end = None
    if isinstance(envelope, DocumentEnvelope):
        date, due = envelope.promulgation_info.promulgation_date, envelope.due_date
        lines += [
            ("sign", envelope.code.sign),
            ("date", date.raw if date else None),
            ("subject", envelope.subject),
            ("due", due.raw if due else None),
            ("priority", _format_priority(envelope.priority, lang)),
            ("to", ", ".join(f"{r.organ_name or r.organ_id}" for r in envelope.recipients)),
            *(("files", name) for name in files),
        ]
        if envelope.business and envelope.business.doc_type is not BusinessType.NEW:
            lines.insert(0, ("note", _describe_change_request(envelope.business, lang)))
        end = "report"
    elif isinstance(envelope, CustomMessage):
        lines += [
            ("sign", envelope.sign),
            ("subject", envelope.title),
            (
                "due",
                str(format_vietnam_time(envelope.due_at.isoformat(), lang))
                if envelope.due_at
                else None,
            ),
            ("priority", _format_priority(envelope.priority, lang)),
            ("to", ", ".join(envelope.addresses)),
            *(("files", name) for name in files),
        ]
    else:
        lines += [
            ("status", format_status_code(envelope.status_code, lang)),
            ("sign", envelope.response_for.code),
            ("said", envelope.description),
        ]
    lines += [
        ("delivery", str(facts.get("delivery_id"))),
        ("signed", signature.certificate_sha256.hex()[:12] or None),
        ("weak", str(signature.weak) if signature.weak else None),
    ]
    if instead is not None:
        lines.insert(0, ("note", _describe_redirection(instead, lang)))
    return _render_note(None, lines, lang, end=end)


def _describe_change_request(business: BusinessInfo, lang: Lang) -> str:
    """Explain to staff how to handle a sender's request to change an earlier document."""
    named = business.document_id, *(each.document_id for each in business.replacements)
    documents = ", ".join(str(each) for each in named if each) or "–"
    vi = lang == "vi"
    verb = _CHANGE_VERBS[business.doc_type][vi]
    return (
        f"bên gửi {verb} văn bản {documents}; lý do: {business.reason or '–'}; "
        "để trả lời, tạo tệp 15.txt (đồng ý) hoặc 16.txt (từ chối) trong thư mục này"
        if vi
        else f"the sender {verb} the document {documents}; reason: {business.reason or '–'}; "
        "to answer, make a file 15.txt (agreed) or 16.txt (refused) in this folder"
    )


def _format_priority(priority: int, lang: Lang) -> str | None:
    """Return the priority label as printed on documents, or None for normal priority."""
    words = dict(enumerate(PRIORITY_NAMES)).get(priority, (str(priority),) * 2)
    return words[lang == "vi"] if priority else None


def _describe_redirection(instead: ProvenRedirection, lang: Lang) -> str:
    vi = lang == "vi"
    if instead.receiver == RECEIVER_ADDED and not instead.is_redirected:
        return (
            f"bên gửi đã bổ sung nơi nhận {instead.written} bằng một bản cập nhật; "
            f"việc này có ghi trong sổ của trục lúc {instead.at}"
            if vi
            else f"the sender added {instead.written} by an update; "
            f"the axis's ledger has it at {instead.at}"
        )
    if instead.receiver == RECEIVER_HOLDER and not instead.is_redirected:
        return (
            f"gói tin này liên quan đến một văn bản mà {instead.written} đã nhận; "
            f"việc này có ghi trong sổ của trục lúc {instead.at}"
            if vi
            else f"it is about a document that {instead.written} has received; "
            f"the axis's ledger has it at {instead.at}"
        )
    if not instead.is_redirected:
        return (
            f"bên gửi ghi nơi nhận là {instead.written}, nay do {instead.served} tiếp nhận thay "
            f"theo danh mục đơn vị của trục; việc này có ghi trong sổ của trục lúc {instead.at}"
            if vi
            else f"the sender wrote to {instead.written}, for which {instead.served} is served by "
            f"the axis's list of offices; the axis's ledger has it at {instead.at}"
        )
    why = f"; {'lý do' if vi else 'reason'}: {instead.why}" if instead.why else ""
    return (
        f"bên gửi ghi nơi nhận là {instead.written}; đơn vị vận hành trục đã chuyển văn bản này "
        f"tới {instead.served} lúc {instead.at}{why}; việc này có ghi trong sổ của trục"
        if vi
        else f"the sender wrote to {instead.written}; the axis operator gave it to "
        f"{instead.served} at {instead.at}{why}; the axis's ledger has it"
    )


def format_status_code(code: str, lang: Lang) -> str:
    """Return a status code followed by its description."""
    vi, en = STATUS_DESCRIPTIONS.get(code, ("", ""))
    return f"{code} {vi if lang == 'vi' else en}".strip()


def render_status_note(envelope: StatusEnvelope, lang: Lang) -> bytes:
    """Render the text that describes a recipient's status report to staff."""
    lines = [
        ("status", format_status_code(envelope.status_code, lang)),
        ("from", _format_sender(envelope)),
        ("at", envelope.timestamp.raw),
        ("said", envelope.description),
    ]
    return _render_note(None, lines, lang)


def format_recipients(
    recipients: Iterable[RecipientStatus], names: Mapping[str, str], lang: Lang
) -> str:
    """Format the recipients and their delivery states as one line of text.

    The cause of any delay or failure is included.
    """
    return ", ".join(_format_recipient(recipient, names, lang) for recipient in recipients)


def _format_recipient(recipient: RecipientStatus, names: Mapping[str, str], lang: Lang) -> str:
    from axis.services.search.trace.summary import DELIVERY_STATE_LABELS

    words = (
        DELIVERY_STATE_LABELS[DeliveryState(recipient.state)]
        if recipient.state in set(DeliveryState)
        else None
    )
    state = words[lang == "vi"] if words else recipient.state  # unknown state from a newer axis
    cause = DELIVERY_CAUSES.get(recipient.held_reason or "")
    details = [cause.get_text(lang) if cause else None, recipient.why]
    if any(details) and recipient.state not in OPEN_STATES | {DeliveryState.CONFIRMED}:
        state += f" ({': '.join(filter(None, details))})"
    return f"{_format_office(recipient.address, names.get(recipient.address))}: {state}"


def _format_sender(envelope: Envelope) -> str:
    return _format_office(envelope.sender.organ_id, envelope.sender.organ_name)


def _format_office(code: str, name: str | None) -> str:
    return f"{name} ({code})" if name and name != code else str(code)


def _render_note(
    head: str | None,
    lines: Iterable[tuple[str, str | None]],
    lang: Lang,
    *,
    end: str | None = None,
) -> bytes:
    words = _LABELS[lang]
    parts = [words[head]] if head else []
    parts += [f"{words[key]}: {to_single_line(value)}" for key, value in lines if value]
    if end:
        parts.append(words[end])
    # Notepad needs the byte order mark and CRLF.
    return ("\ufeff" + "\r\n".join(parts) + "\r\n").encode()
