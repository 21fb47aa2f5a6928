"""Convert an envelope to labelled rows for display, or to an object for JSON output."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from enum import Enum
from typing import Final

import msgspec

from axis.bilingual import BilingualText
from axis.commands.support.output import format_utc_timestamp, format_vietnam_time
from axis.envelope.dates import EdxmlDate, EdxmlTimestamp
from axis.envelope.values import (
    PRIORITY_LABELS,
    BusinessType,
    CustomMessage,
    DocumentEnvelope,
    Envelope,
    EnvelopeOrganization,
    ResponseFor,
    StatusEnvelope,
)
from axis.errors import Lang

LabelledValue = tuple[str, str]

#: Labels of the fields, in English and Vietnamese.
FIELD_LABELS: Final = {
    "kind": BilingualText(en="package", vi="gói tin"),
    "from": BilingualText(en="from", vi="nơi gửi"),
    "to": BilingualText(en="to", vi="nơi nhận"),
    "sign": BilingualText(en="document number", vi="số, ký hiệu"),
    "document_id": BilingualText(en="document ID", vi="mã văn bản"),
    "type": BilingualText(en="document type", vi="loại văn bản"),
    "subject": BilingualText(en="subject", vi="trích yếu"),
    "content": BilingualText(en="content", vi="nội dung"),
    "issued": BilingualText(en="issued", vi="ngày ban hành"),
    "signer": BilingualText(en="signed by", vi="người ký"),
    "due": BilingualText(en="due", vi="hạn xử lý"),
    "priority": BilingualText(en="priority", vi="độ khẩn"),
    "answers": BilingualText(en="answers", vi="trả lời văn bản"),
    "reason": BilingualText(en="reason", vi="lý do"),
    "concerns": BilingualText(en="concerns", vi="văn bản liên quan"),
    "receiver": BilingualText(en="recipient change", vi="thay đổi nơi nhận"),
    "replaces": BilingualText(en="replaces", vi="thay thế"),
    "status": BilingualText(en="status", vi="trạng thái"),
    "description": BilingualText(en="description", vi="mô tả"),
    "staff": BilingualText(en="official", vi="người thực hiện"),
    "at": BilingualText(en="at", vi="thời điểm"),
    "hop": BilingualText(en="hop", vi="chặng chuyển tiếp"),
    "attachment": BilingualText(en="attachment", vi="tệp đính kèm"),
    "signature": BilingualText(en="signature", vi="chữ ký số"),
}

_BUSINESS_TYPE_LABELS: Final = {
    BusinessType.NEW: BilingualText(en="new document", vi="văn bản mới"),
    BusinessType.RECALL: BilingualText(en="recall", vi="thu hồi"),
    BusinessType.UPDATE: BilingualText(en="update", vi="cập nhật"),
    BusinessType.REPLACE: BilingualText(en="replacement", vi="thay thế"),
}
_STATUS_LABELS: Final = {
    "01": BilingualText(en="arrived", vi="đã đến"),
    "02": BilingualText(en="refused", vi="từ chối tiếp nhận"),
    "03": BilingualText(en="registered", vi="đã tiếp nhận"),
    "04": BilingualText(en="assigned", vi="phân công"),
    "05": BilingualText(en="in progress", vi="đang xử lý"),
    "06": BilingualText(en="completed", vi="hoàn thành"),
    "13": BilingualText(en="recall requested", vi="yêu cầu lấy lại"),
    "15": BilingualText(en="update or recall accepted", vi="đồng ý cập nhật, lấy lại"),
    "16": BilingualText(en="update or recall refused", vi="từ chối cập nhật, lấy lại"),
}
_SIGNATURE_LABELS: Final = {
    "none": BilingualText(en="none", vi="không có"),
    "placeholder": BilingualText(
        en="placeholder only (not signed)", vi="chưa ký số (chỉ có phần tử giữ chỗ)"
    ),
    "xmldsig": BilingualText(
        en="present (not verified by this command)", vi="có chữ ký số (lệnh này không kiểm tra)"
    ),
}


def list_envelope_fields(envelope: Envelope, lang: Lang) -> list[LabelledValue]:
    """Return an envelope's fields as labelled rows for display.

    The rows follow the order in which a document is read.
    """
    if isinstance(envelope, DocumentEnvelope):
        rows = _iter_document_fields(envelope, lang)
    elif isinstance(envelope, CustomMessage):
        rows = _iter_message_fields(envelope, lang)
    else:
        rows = _iter_status_fields(envelope, lang)
    return [(FIELD_LABELS[key].in_language(lang), value) for key, value in rows if value]


def serialize_envelope(envelope: Envelope) -> dict[str, object]:
    """Convert an envelope to a JSON-serialisable dict, with digests in hexadecimal.

    The keys are the envelope's field names.
    """
    return {
        "kind": envelope.type,
        **{name: _to_json_value(value) for name, value in _iter_struct_fields(envelope)},
    }


def _iter_message_fields(envelope: CustomMessage, lang: Lang) -> Iterator[LabelledValue]:
    yield "kind", f"{envelope.type}/{envelope.version}"
    yield "from", str(envelope.sender.organ_id)
    yield "to", ", ".join(map(str, envelope.addresses))
    yield "sign", envelope.sign or ""
    yield "subject", envelope.title or ""
    yield "due", format_vietnam_time(envelope.due_at) if envelope.due_at else ""
    yield from _iter_content_fields(envelope, lang)


def _iter_document_fields(envelope: DocumentEnvelope, lang: Lang) -> Iterator[LabelledValue]:
    business, signer, issued = envelope.business, envelope.signer_info, envelope.promulgation_info
    yield "kind", _BUSINESS_TYPE_LABELS[business.doc_type].in_language(lang)
    yield "from", _format_office(envelope.sender)
    for recipient in envelope.recipients:
        yield "to", _format_office(recipient)
    yield "sign", envelope.code.sign
    yield "document_id", envelope.document_id
    yield "type", f"{envelope.document_type.type} {envelope.document_type.type_name or ''}"
    yield "subject", envelope.subject
    yield "content", envelope.content or ""
    yield "issued", _join_non_empty(issued.place, issued.promulgation_date.raw)
    yield "signer", _join_non_empty(signer.competence, signer.position, signer.full_name)
    yield "due", envelope.due_date.raw if envelope.due_date else ""
    yield "priority", _format_priority(envelope.priority, lang)
    for answer in envelope.response_for:
        yield "answers", _format_document_reference(answer)
    yield "reason", business.reason or ""
    yield "concerns", business.document_id or ""
    for change in business.receivers:
        yield "receiver", f"{'+' if change.receiver_type else '−'} {change.organ_id}"
    for replaced in business.replacements:
        yield "replaces", _join_non_empty(replaced.document_id, *replaced.organ_ids)
    for hop in envelope.trace:
        yield "hop", _join_non_empty(hop.organ_id, hop.timestamp.raw if hop.timestamp else None)
    yield from _iter_content_fields(envelope, lang)


def _iter_content_fields(
    envelope: DocumentEnvelope | CustomMessage, lang: Lang
) -> Iterator[LabelledValue]:
    inside = {attachment.content_id: attachment for attachment in envelope.attachments}
    for reference in envelope.manifest:
        attachment = inside.get(reference.content_id)
        facts = f"{attachment.size_bytes} B, {attachment.sha256.hex()[:12]}" if attachment else "–"
        yield "attachment", _join_non_empty(reference.attachment_name, facts)
    yield "signature", _SIGNATURE_LABELS[envelope.signature.value].in_language(lang)


def _iter_status_fields(envelope: StatusEnvelope, lang: Lang) -> Iterator[LabelledValue]:
    staff = envelope.staff_info
    yield (
        "status",
        f"{envelope.status_code} {_STATUS_LABELS[envelope.status_code].in_language(lang)}",
    )
    yield "from", _format_office(envelope.sender)
    yield "to", envelope.response_for.organ_id or ""
    yield "concerns", _format_document_reference(envelope.response_for)
    yield "description", envelope.description or ""
    yield "staff", _join_non_empty(staff.staff, staff.department) if staff else ""
    yield "at", envelope.timestamp.raw
    yield "signature", _SIGNATURE_LABELS[envelope.signature.value].in_language(lang)


def _format_office(office: EnvelopeOrganization) -> str:
    return _join_non_empty(office.organ_id, office.organ_name)


def _format_document_reference(answer: ResponseFor) -> str:
    return _join_non_empty(answer.code, answer.document_id, answer.organ_id)


def _format_priority(priority: int, lang: Lang) -> str:
    return (
        PRIORITY_LABELS[priority].in_language(lang)
        if priority < len(PRIORITY_LABELS)
        else str(priority)
    )


def _join_non_empty(*parts: str | None) -> str:
    return " · ".join(part for part in parts if part)


def _iter_struct_fields(value: msgspec.Struct) -> Iterator[tuple[str, object]]:
    for name in value.__struct_fields__:
        yield name, getattr(value, name)


def _to_json_value(value: object) -> object:
    match value:
        case EdxmlDate():
            return {"raw": value.raw, "date": value.date.isoformat() if value.date else None}
        case EdxmlTimestamp():
            return {"raw": value.raw, "at": format_utc_timestamp(value.at) if value.at else None}
        case Enum():
            return value.value
        case bytes():
            return value.hex()
        case datetime():
            return format_utc_timestamp(value)
        case frozenset():
            return [_to_json_value(item) for item in sorted(value)]
        case tuple():
            return [_to_json_value(item) for item in value]
        case msgspec.Struct():
            return {name: _to_json_value(field) for name, field in _iter_struct_fields(value)}
        case _:
            return value
