"""Render the text files that inform staff about sent, refused and received documents."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from adapters.agent.register import RegisterEntry
from adapters.agent.spool import SendJob, StaffNote
from adapters.client.redirection import ProvenRedirection
from adapters.client.values import RecipientStatus, Submission
from axis.bilingual import BilingualText, VietnameseFirstText, untranslated
from axis.delivery.labels import DELIVERY_STATE_LABELS
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.delivery.transport.causes import DELIVERY_CAUSES, OUTCOME_CAUSES
from axis.delivery.transport.states import OPEN_STATES, DeliveryState
from axis.envelope.values import (
    PRIORITY_LABELS,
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
from axis.services.status.outcome import describe_serialized_state
from axis.trust.values import VerifiedSignature
from axis.trust.weaknesses import explain_weakness, mark_sender

_LABELS: Final[Mapping[Lang, Mapping[str, str]]] = {
    "vi": {
        "sent": "Trục đã tiếp nhận văn bản.",
        "refused": "KHÔNG gửi được văn bản.",
        "undelivered": "Trục đã tiếp nhận văn bản nhưng KHÔNG chuyển được tới các nơi nhận "
        "dưới đây.",
        "lost": "Trục đã tiếp nhận nhưng sau đó bị MẤT gói tin này.",
        "unreported": "KHÔNG gửi được trạng thái xử lý này.",
        "waiting": "Văn bản CHƯA được gửi. Tệp thông báo này sẽ tự động bị xóa sau khi gửi xong.",
        "suspect": "KHÔNG sử dụng văn bản này vì không xác thực được nguồn gốc hoặc nơi nhận "
        "của văn "
        "bản.",
        "reason": "Lý do",
        "next": "Cách xử lý",
        "more": "Lỗi khác",
        "code": "Mã lỗi",
        "package": "Mã gói tin",
        "job": "Mã lượt gửi",
        "at": "Thời điểm",
        "sha256": "SHA-256",
        "to": "Nơi nhận",
        "outcome": "Tình trạng văn bản",
        "recipient": "Tại nơi nhận",
        "from": "Nơi gửi",
        "sign": "Số, ký hiệu",
        "number": "Số đến",
        "date": "Ngày ban hành",
        "subject": "Trích yếu",
        "due": "Hạn xử lý",
        "priority": "Độ khẩn",
        "files": "Tệp đính kèm",
        "signed": "Chứng thư số dùng để ký",
        "weak": "Chữ ký số không đủ an toàn hoặc chưa ký số",
        "note": "LƯU Ý",
        "reopened": "Văn bản này đã đến trước đây và nay được chuyển lại. Hãy xử lý văn bản trong "
        "thư mục này. Nếu cơ quan đã trả lại hoặc đã đồng ý thu hồi văn bản, cần tiếp nhận lại.",
        "delivery": "Mã lượt chuyển phát",
        "status": "Trạng thái xử lý",
        "said": "Nội dung",
        "receipt": "Biên nhận được lưu trong các tệp .tlog-proof. Để kiểm tra biên nhận, "
        "dùng lệnh: "
        "axis receipt verify",
        "report": "Để phản hồi trạng thái xử lý, hãy tạo trong thư mục này một tệp có tên là mã "
        "trạng thái, ví dụ 03.txt.",
    },
    "en": {
        "sent": "The axis has accepted the document.",
        "refused": "The document was NOT sent.",
        "undelivered": "The axis accepted the document but did NOT deliver it to the "
        "recipients below.",
        "lost": "The axis accepted this package but has LOST it since.",
        "unreported": "This status report was NOT sent.",
        "waiting": "The document has NOT been sent yet. This file is deleted automatically "
        "once the "
        "document is sent.",
        "suspect": "Do NOT use this document. Its origin or its recipient could not be verified.",
        "reason": "Reason",
        "next": "Next step",
        "more": "Additional error",
        "code": "Code",
        "package": "Package",
        "job": "Submission",
        "at": "Time",
        "sha256": "SHA-256",
        "to": "To",
        "from": "From",
        "sign": "Document number",
        "number": "Incoming number",
        "date": "Date",
        "subject": "Subject",
        "outcome": "State of the document",
        "recipient": "At the recipient",
        "due": "Due",
        "priority": "Priority",
        "files": "Attachments",
        "signed": "Signing certificate",
        "weak": "Weak or missing signature",
        "note": "NOTE",
        "reopened": "This document has been delivered again. Continue your work in this folder. If "
        "the office had returned it or agreed to its recall, it must be registered again.",
        "delivery": "Delivery",
        "status": "Status",
        "said": "Text",
        "receipt": "The receipts are in the .tlog-proof files. To verify them, run: axis receipt "
        "verify",
        "report": "To report a status, create a file in this folder named after the status code, "
        "such as 03.txt.",
    },
}

#: A form for staff to fill in. Lines that start with # are comments.
_FORM_TEMPLATES: Final[Mapping[Lang, str]] = {
    "vi": """\
# CHƯA GỬI: {reason}.
# Để gửi văn bản, hãy điền thông tin vào giữa hai dấu "" ở cả 5 mục dưới đây rồi lưu tệp (Ctrl+S).

# Mã định danh của cơ quan nhận, ví dụ ["H41.12"]; nếu có nhiều nơi nhận: ["H41.12", "H41.13"]
# (xem mã ở dòng "Nơi gửi" trong thong-tin.txt của văn bản đến từ cơ quan đó, hoặc hỏi cán bộ CNTT)
recipients = [""]
# Số và ký hiệu của văn bản, ví dụ "15" và "BC-UBND"
number = ""
notation = ""
# Trích yếu
subject = ""
# Họ tên người ký
signer = ""
""",
    "en": """\
# NOT SENT YET: {reason}.
# To send the document, fill in all 5 fields below between the quotes and save this file (Ctrl+S).

# Office codes of the recipients, such as ["H41.12"] or ["H41.12", "H41.13"]
# (to find a code, see the "From" line in thong-tin.txt of a document received from that office)
recipients = [""]
# Number and notation of the document, such as "15" and "BC-UBND"
number = ""
notation = ""
# Subject of the document
subject = ""
# Full name of the signer
signer = ""
""",
}

#: The verb for each kind of change to an earlier document, in English and Vietnamese.
_CHANGE_VERBS: Final = {
    BusinessType.RECALL: BilingualText(en="recalls", vi="thu hồi"),
    BusinessType.UPDATE: BilingualText(en="changes", vi="cập nhật"),
    BusinessType.REPLACE: BilingualText(en="replaces", vi="thay thế"),
}

#: The names of the packages that can overtake an earlier one, by their action.
_LATER_PACKAGES: Final = {
    "recall": BilingualText(en="a RECALL", vi="yêu cầu THU HỒI"),
    "update": BilingualText(en="an UPDATE", vi="bản CẬP NHẬT"),
    "replace": BilingualText(en="a REPLACEMENT", vi="văn bản THAY THẾ"),
    "new": BilingualText(en="a NEW COPY", vi="bản GỬI LẠI"),
}

#: The status codes of QCVN 102 in words.
STATUS_DESCRIPTIONS: Final[Mapping[str, BilingualText]] = {
    "01": VietnameseFirstText(vi="đã đến", en="arrived"),
    "02": VietnameseFirstText(vi="từ chối tiếp nhận", en="refused"),
    "03": VietnameseFirstText(vi="đã tiếp nhận, vào sổ", en="registered"),
    "04": VietnameseFirstText(vi="đã phân công xử lý", en="assigned"),
    "05": VietnameseFirstText(vi="đang xử lý", en="in progress"),
    "06": VietnameseFirstText(vi="đã hoàn thành", en="completed"),
    "13": VietnameseFirstText(vi="yêu cầu lấy lại", en="recall requested"),
    "15": VietnameseFirstText(vi="đồng ý cập nhật, lấy lại", en="update or recall accepted"),
    "16": VietnameseFirstText(vi="từ chối cập nhật, lấy lại", en="update or recall refused"),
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
        *(("note", text) for text in job.repairs),
        ("sign", sent.sign),
        ("package", str(sent.package_id)),
        ("sha256", job.sha256),
        ("at", str(format_vietnam_time(str(sent.decided_at), lang)) if sent.decided_at else None),
        ("to", format_recipients(sent.recipients, names, lang)),
        *(_describe_document(sent.document, names, lang) if sent.document else ()),
    ]
    return _render_note("sent", lines, lang, end="receipt")


def _describe_document(
    document: Mapping[str, Any], names: Mapping[str, str], lang: Lang
) -> Iterator[tuple[str, str | None]]:
    """Yield the lines about a document's withdrawal, and about statuses and answers."""
    outcome, recipients = describe_serialized_state(document, lang)
    yield "outcome", outcome
    for code, text in recipients.items():
        yield "recipient", f"{_format_office(code, names.get(code))}: {text}"


def render_refusal_note(
    told: StaffNote, lang: Lang, *, head: str = "refused", job_id: str | None = None
) -> bytes:
    """Render the text that tells staff why a document was not sent or must not be used."""
    lines: list[tuple[str, str | None]] = [
        ("reason", told.text),
        ("next", told.hint),
        ("code", told.code),
    ]
    lines += [("more", text) for text in told.more]
    return _render_note(head, [*lines, ("job", job_id)], lang)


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
    *,
    is_reopened: bool = False,
    warning: str = "",
    names: Mapping[str, str] | None = None,
) -> bytes:
    """Render the text that describes a received document to staff.

    ``instead`` is given if the document was addressed to another office. ``names`` are the
    directory's, because a package can state any name.
    """
    names = names or {}
    lines: list[tuple[str, str | None]] = [
        ("from", mark_sender(_format_sender(envelope, names), signature.weak, lang)),
        ("note", explain_weakness(signature.weak, lang)),
    ]
    end = None
    if isinstance(envelope, DocumentEnvelope):
        date, due = envelope.promulgation_info.promulgation_date, envelope.due_date
        lines += [
            ("sign", envelope.code.sign),
            ("date", date.raw if date else None),
            ("subject", envelope.subject),
            ("due", due.raw if due and envelope.due_on else None),
            ("priority", _format_priority(envelope.priority, lang)),
            ("to", ", ".join(names.get(r.organ_id) or r.organ_id for r in envelope.recipients)),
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
    if is_reopened:
        lines.insert(0, ("note", _LABELS[lang]["reopened"]))
    if instead is not None:
        lines.insert(0, ("note", describe_redirection(instead, lang)))
    return _render_note(None, [("note", warning), *lines], lang, end=end)


def describe_late_arrival(overtaking: Sequence[RegisterEntry], lang: Lang) -> str:
    """Name the later packages that have arrived first, or return an empty text."""
    names = ", ".join(
        _LATER_PACKAGES["recall" if each.is_withdrawal else each.summary.action].in_language(lang)
        + (f" ({each.summary.sign}, " if each.summary.sign else " (")
        + f"{format_vietnam_time(each.at.isoformat(), lang)})"
        for each in overtaking
    )
    return names and (
        f"Văn bản này đến muộn và có thể KHÔNG còn hiệu lực. Sau văn bản này, nơi gửi đã gửi "
        f"{names}. Hãy xem các nội dung đó trước khi xử lý."
        if lang == "vi"
        else "This document arrived late and may NO LONGER be current. The sender followed it with "
        f"{names}. Read the later items before you act on it."
    )


def render_warning_note(warning: str, lang: Lang) -> bytes:
    """Render a text that contains only a warning."""
    return _render_note(None, [("note", warning)], lang)


def read_noted_weakness(note: bytes) -> str:
    """Return the weakness that a text of :func:`render_received_note` states, or an empty text."""
    labels = {words["weak"] for words in _LABELS.values()}
    lines = (line.partition(": ") for line in note.decode(errors="replace").splitlines())
    return next((value for label, _, value in lines if label in labels), "")


def _describe_change_request(business: BusinessInfo, lang: Lang) -> str:
    """Explain to staff how to handle a sender's request to change an earlier document."""
    named = business.document_id, *(each.document_id for each in business.replacements)
    documents = ", ".join(str(each) for each in named if each) or "–"
    vi = lang == "vi"
    verb = _CHANGE_VERBS[business.doc_type].in_language(lang)
    return (
        f"Nơi gửi {verb} văn bản {documents} (lý do: {business.reason or '–'}). Để phản "
        "hồi, hãy tạo tệp 15.txt (đồng ý) hoặc 16.txt (từ chối) trong thư mục này."
        if vi
        else f"The sender {verb} document {documents} (reason: {business.reason or '–'}). To "
        "respond, create a file named 15.txt (accept) or 16.txt (refuse) in this folder."
    )


def _format_priority(priority: int, lang: Lang) -> str | None:
    """Return the priority label as printed on documents, or None for normal priority."""
    words = dict(enumerate(PRIORITY_LABELS)).get(priority, untranslated(str(priority)))
    return words.in_language(lang) if priority else None


def describe_redirection(instead: ProvenRedirection, lang: Lang) -> str:
    """Explain why this office has received a package that names another recipient."""
    vi = lang == "vi"
    if instead.receiver == RECEIVER_ADDED and not instead.is_redirected:
        return (
            f"Nơi gửi đã cập nhật văn bản để bổ sung nơi nhận {instead.written}. Việc bổ "
            f"sung được ghi vào sổ cái của Trục lúc {instead.at}."
            if vi
            else f"The sender added {instead.written} as a recipient in an update. The axis "
            f"recorded this in its ledger at {instead.at}."
        )
    if instead.receiver == RECEIVER_HOLDER and not instead.is_redirected:
        return (
            f"Gói tin này liên quan đến một văn bản mà cơ quan {instead.written} đã nhận. "
            f"Thông tin này được ghi vào sổ cái của Trục lúc {instead.at}."
            if vi
            else f"This package refers to a document that {instead.written} has already "
            f"received. The axis recorded this in its ledger at {instead.at}."
        )
    if not instead.is_redirected:
        return (
            f"Văn bản ghi nơi nhận là {instead.written}. Theo danh mục cơ quan của Trục, cơ "
            f"quan {instead.served} hiện nhận văn bản thay cho nơi nhận này. Thông tin này "
            f"được ghi vào sổ cái của Trục lúc {instead.at}."
            if vi
            else f"The document is addressed to {instead.written}. According to the directory, "
            f"{instead.served} now receives that office's documents. The axis recorded this "
            f"in its ledger at {instead.at}."
        )
    why = f"; {'lý do' if vi else 'reason'}: {instead.why}" if instead.why else ""
    return (
        f"Văn bản ghi nơi nhận là {instead.written}. Đơn vị vận hành Trục đã chuyển hướng "
        f"văn bản tới {instead.served} lúc {instead.at}{why}. Việc chuyển hướng đã được ghi "
        "vào sổ cái của Trục."
        if vi
        else f"The document is addressed to {instead.written}. The axis operator redirected it "
        f"to {instead.served} at {instead.at}{why}. The redirection is recorded in the "
        "ledger."
    )


def format_status_code(code: str, lang: Lang) -> str:
    """Return a status code followed by its description."""
    return f"{code} {STATUS_DESCRIPTIONS.get(code, untranslated('')).in_language(lang)}".strip()


def render_reported_note(code: str, number: int | None, lang: Lang) -> bytes:
    """Render the text that confirms a sent status, with the document's incoming number if any."""
    line = f"\r\n{_LABELS[lang]['number']}: {number}" if number else ""
    return f"\ufeff{format_status_code(code, lang)}{line}".encode()


def render_status_note(
    envelope: StatusEnvelope,
    lang: Lang,
    names: Mapping[str, str] | None = None,
    *,
    weak: str | None = None,
) -> bytes:
    """Render the text that describes a recipient's status report to staff."""
    lines = [
        ("status", format_status_code(envelope.status_code, lang)),
        ("from", mark_sender(_format_sender(envelope, names or {}), weak, lang)),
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
    words = (
        DELIVERY_STATE_LABELS[DeliveryState(recipient.state)]
        if recipient.state in set(DeliveryState)
        else None
    )
    state = words.in_language(lang) if words else recipient.state  # unknown state from a newer axis
    cause = DELIVERY_CAUSES.get(recipient.held_reason or "")
    details = [cause.get_text(lang) if cause else None, recipient.why]
    if cause and recipient.held_reason in OUTCOME_CAUSES:
        state, details = cause.get_text(lang), [recipient.why]
    if any(details) and recipient.state not in OPEN_STATES | {DeliveryState.CONFIRMED}:
        state += f" ({': '.join(filter(None, details))})"
    if doubt := DELIVERY_DOUBTS.get(recipient.doubt or ""):
        state += f" ({doubt.in_language(lang)})"
    return f"{_format_office(recipient.address, names.get(recipient.address))}: {state}"


def _format_sender(envelope: Envelope, names: Mapping[str, str]) -> str:
    return _format_office(envelope.sender.organ_id, names.get(envelope.sender.organ_id))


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
