"""Build signed status reports (01 to 16) and recalls for earlier documents."""

from __future__ import annotations

from datetime import datetime

import msgspec

from adapters.client.trust import CLIENT_PARSE_LIMITS
from axis.envelope.dates import format_edxml_time
from axis.envelope.package import parse_package
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    CustomMessage,
    DocumentEnvelope,
    EnvelopeOrganization,
    OrganId,
    ResponseFor,
    StaffInfo,
    StatusCode,
    StatusEnvelope,
)
from axis.envelope.writer import encode_package
from axis.trust.sign import Signer, sign_package


def build_status_package(
    about: DocumentEnvelope | CustomMessage,
    code: StatusCode | str,
    *,
    reporter: str,
    signer: Signer,
    now: datetime,
    description: str | None = None,
    staff: StaffInfo | None = None,
) -> bytes:
    """Return a signed status package.

    Args:
        about: the document or message that the status refers to, verified.
        code: 01 arrived, 02 refused, 03 registered, 04 assigned, 05 in progress, 06 done, 13 …
        reporter: code of our office, to which the document was addressed.
        signer: the office's key.
        now: when the reported step happened.
        description: a text, such as the reason of a refusal.
        staff: the person responsible.

    Raises:
        ValueError: there is no such code.
        EnvelopeError: ``envelope.unwritable-text``: the description has a character that XML does
            not allow.
    """
    envelope = StatusEnvelope(
        sender=EnvelopeOrganization(
            organ_id=OrganId(reporter), organ_name=_find_reporter_name(about, reporter)
        ),
        response_for=ResponseFor(
            organ_id=about.sender.organ_id,
            code=about.sign,
            promulgation_date=(
                about.promulgation_info.promulgation_date
                if isinstance(about, DocumentEnvelope)
                else None
            ),
            document_id=about.document_id,
        ),
        status_code=StatusCode(code),
        description=description,
        timestamp=format_edxml_time(now),
        staff_info=staff or StaffInfo(),  # existing receivers require the element
    )
    return sign_package(encode_package(envelope), signer)


def build_recall_package(sent: bytes, reason: str, signer: Signer) -> bytes:
    """Build a signed package that requests the recall of a sent document.

    Args:
        sent: the document's package as it was sent.
        reason: the reason, which is shown to the recipients' staff.
        signer: the sending office's key.

    Raises:
        TypeError: it is not a document.
        EnvelopeError: ``envelope.unwritable-text``: the reason has a character that XML does not
            allow.
    """
    envelope = parse_package(sent, CLIENT_PARSE_LIMITS, lean=True).envelope
    if not isinstance(envelope, DocumentEnvelope):
        raise TypeError("only a document can be recalled")
    recall = BusinessInfo(
        doc_type=BusinessType.RECALL,
        reason=reason,
        document_id=envelope.document_id,
        staff_info=StaffInfo(),
    )
    changed = msgspec.structs.replace(envelope, business=recall, manifest=(), trace=())
    return sign_package(encode_package(changed), signer)


def _find_reporter_name(about: DocumentEnvelope | CustomMessage, reporter: str) -> str:
    """Return the reporting office's name as written in the document, or its code."""
    names = {office.organ_id: office.organ_name for office in about.recipients}
    return names.get(OrganId(reporter)) or reporter
