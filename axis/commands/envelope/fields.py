"""Convert an envelope to labelled rows for display, or to an object for JSON output."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from enum import Enum
from typing import Final

import msgspec

from axis.bilingual import localize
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
    "kind": localize("package"),
    "from": localize("from", context="field of a package"),
    "to": localize("to", context="field of a package"),
    "sign": localize("document number"),
    "document_id": localize("document ID"),
    "type": localize("document type"),
    "subject": localize("subject", context="field of a package"),
    "content": localize("content"),
    "issued": localize("issued"),
    "signer": localize("signed by"),
    "due": localize("due", context="field of a package"),
    "priority": localize("priority"),
    "answers": localize("answers", context="field of a package"),
    "reason": localize("reason"),
    "concerns": localize("concerns"),
    "receiver": localize("recipient change"),
    "replaces": localize("replaces"),
    "status": localize("status", context="package"),
    "description": localize("description"),
    "staff": localize("official"),
    "at": localize("at"),
    "hop": localize("hop"),
    "attachment": localize("attachment"),
    "signature": localize("signature"),
}

_BUSINESS_TYPE_LABELS: Final = {
    BusinessType.NEW: localize("new document"),
    BusinessType.RECALL: localize("recall", context="field of a package"),
    BusinessType.UPDATE: localize("update", context="field of a package"),
    BusinessType.REPLACE: localize("replacement", context="field of a package"),
}
_STATUS_LABELS: Final = {
    "01": localize("arrived"),
    "02": localize("refused", context="business status"),
    "03": localize("registered", context="business status"),
    "04": localize("assigned", context="business status"),
    "05": localize("in progress"),
    "06": localize("completed", context="business status"),
    "13": localize("recall requested"),
    "15": localize("update or recall accepted"),
    "16": localize("update or recall refused"),
}
_SIGNATURE_LABELS: Final = {
    "none": localize("none"),
    "placeholder": localize("placeholder only (not signed)"),
    "xmldsig": localize("present (not verified by this command)"),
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
