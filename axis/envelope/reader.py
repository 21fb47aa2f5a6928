"""Read the values of a validated package, decoding and hashing each attachment once.

The reader relies on the schema for the format of values, but is safe without it: for any tree it
returns values or raises an :class:`EnvelopeError`.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, Final

from lxml import etree

from axis.envelope import cardinality, fields
from axis.envelope.base64 import decode_base64_chunks
from axis.envelope.dates import EdxmlTimestamp
from axis.envelope.elements import (
    EDXML_PREFIX,
    FieldMapping,
    build_field_mapping,
    build_invalid_value_error,
    find_child,
    find_children,
    get_text,
    index_children,
    list_child_texts,
    read_boolean,
    read_date_element,
    read_fields,
    read_integer,
    read_time_element,
    require_child,
    require_text,
)
from axis.envelope.errors import EnvelopeError, NotBase64Error
from axis.envelope.executables import FILE_HEAD_BYTES
from axis.envelope.skeleton import PackageSkeleton
from axis.envelope.tree import XMLDSIG_NAMESPACE, get_element_position
from axis.envelope.values import (
    Attachment,
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    DocumentId,
    DocumentNumber,
    DocumentType,
    Envelope,
    EnvelopeOrganization,
    ManifestReference,
    OrganId,
    OtherInfo,
    PromulgationInfo,
    ReceiverChange,
    ReceiverType,
    ReplacementInfo,
    ResponseFor,
    ResponseForTask,
    SignatureKind,
    SignerInfo,
    StaffInfo,
    StatusCode,
    StatusEnvelope,
    TraceHeader,
)


def _read_business_type(text: str, element: etree._Element) -> BusinessType:
    if text not in {"0", "1", "2", "3"}:
        raise build_invalid_value_error(text, element, "0 | 1 | 2 | 3")
    return BusinessType(int(text))


def _read_receiver_type(text: str, element: etree._Element) -> ReceiverType:
    if text not in {"0", "1"}:
        raise build_invalid_value_error(text, element, "0 | 1")
    return ReceiverType(int(text))


_ORGANIZATION: Final = build_field_mapping(fields.ORGANIZATION_FIELDS, required="OrganId")
_CODE: Final = build_field_mapping(fields.CODE_FIELDS)
_PROMULGATION_INFO: Final = build_field_mapping(
    fields.PROMULGATION_INFO_FIELDS,
    forms={"PromulgationDate": read_date_element},
)
_DOCUMENT_TYPE: Final = build_field_mapping(
    fields.DOCUMENT_TYPE_FIELDS,
    forms={"Type": read_integer, "TypeDetail": read_integer},
)
_SIGNER_INFO: Final = build_field_mapping(fields.SIGNER_INFO_FIELDS)
_OTHER_INFO: Final = build_field_mapping(
    fields.OTHER_INFO_FIELDS,
    forms={
        "Priority": read_integer,
        "PromulgationAmount": read_integer,
        "PageAmount": read_integer,
        "Direction": read_boolean,
    },
)
_RESPONSE_FOR: Final = build_field_mapping(
    fields.RESPONSE_FOR_FIELDS, forms={"PromulgationDate": read_date_element}
)
_STAFF_INFO: Final = build_field_mapping(fields.STAFF_INFO_FIELDS)
_TRACE_HEADER: Final = build_field_mapping(
    fields.TRACE_HEADER_FIELDS, forms={"Timestamp": read_time_element}
)
_BUSINESS: Final = build_field_mapping(
    fields.BUSINESS_FIELDS,
    forms={"BussinessDocType": _read_business_type, "Paper": read_boolean},
)
_DOCUMENT_INFO: Final = build_field_mapping(
    fields.DOCUMENT_INFO_FIELDS,
    forms={"DocumentInfo": read_boolean, "DocumentReceiver": read_boolean},
)
_RECEIVER: Final = build_field_mapping(
    fields.RECEIVER_FIELDS,
    required="OrganId ReceiverType",
    forms={"ReceiverType": _read_receiver_type},
)
_REFERENCE: Final = build_field_mapping(fields.REFERENCE_FIELDS, required="ContentId")
_ATTACHMENT: Final = build_field_mapping(fields.ATTACHMENT_FIELDS, required="ContentId")

_TO_TAG: Final = EDXML_PREFIX + "To"
_RESPONSE_FOR_TAG: Final = EDXML_PREFIX + "ResponseFor"
_STATUS_CODE_TAG: Final = EDXML_PREFIX + "StatusCode"
_TIMESTAMP_TAG: Final = EDXML_PREFIX + "Timestamp"
_REQUIRED_ONCE: Final = cardinality.REQUIRED_HEADER_TAGS - {_TO_TAG}
_ZIP_SIGNATURE: Final = b"PK\x03\x04"
_HEAD_BYTES: Final = len(_ZIP_SIGNATURE)


def read_envelope(tree: etree._Element, skeleton: PackageSkeleton | None = None) -> Envelope:
    """Read the envelope from a package's XML tree.

    Args:
        tree: the package, or its skeleton.
        skeleton: if ``tree`` is a skeleton, the attachment texts that its placeholders refer to.

    Raises:
        EnvelopeError: an element is missing or repeated, a value is invalid, or an attachment is
            not Base64; with its position.
    """
    envelope = require_child(tree, "edXMLEnvelope")
    header = require_child(envelope, "edXMLHeader")
    message = require_child(header, "MessageHeader")
    if is_status_header(message):
        return _read_status(header, message)
    return _read_document(tree, envelope, header, message, skeleton)


def is_status_header(message: etree._Element) -> bool:
    """Return whether a MessageHeader belongs to a status package."""
    tags = [child.tag for child in message]
    if _STATUS_CODE_TAG in tags:
        return True
    return _TO_TAG not in tags and _TIMESTAMP_TAG in tags


def iter_attachment_bytes(tree: etree._Element, content_id: str) -> Iterator[bytes]:
    """Yield the decoded bytes of one inline attachment in chunks of at most 768 KiB.

    Raises:
        EnvelopeError: ``attachment.missing``: the package has no such attachment.
        NotBase64Error: its text is not Base64.
    """
    for listed in find_children(tree, EDXML_PREFIX + "AttachmentEncoded"):
        for element in find_children(listed, EDXML_PREFIX + "Attachment"):
            written = read_fields(element, _ATTACHMENT)
            if normalize_content_id(written["content_id"]) == content_id:
                yield from decode_base64_chunks(_get_encoded_text(element))
                return
    raise EnvelopeError("attachment.missing", expected=content_id, got="–")


def iter_inline_contents(
    attachments: Sequence[Attachment], tree: etree._Element, skeleton: PackageSkeleton | None
) -> Iterator[tuple[bytes, Callable[[], Iterator[bytes]]]]:
    """Yield the first bytes of each inline attachment, with a function to decode all of it."""
    if skeleton is not None and skeleton.holds(attachment.sha256 for attachment in attachments):
        for place in range(len(skeleton)):
            yield skeleton.content(place).head, partial(skeleton.decoded, place)
        return
    for listed in find_children(tree, EDXML_PREFIX + "AttachmentEncoded"):
        for element in find_children(listed, EDXML_PREFIX + "Attachment"):
            text = _get_encoded_text(element)
            number = skeleton.number(text) if skeleton is not None else None
            if skeleton is not None and number is not None:
                yield skeleton.content(number).head, partial(skeleton.decoded, number)
                continue
            head = b""
            for piece in decode_base64_chunks(text):
                head += piece[: FILE_HEAD_BYTES - len(head)]
                if len(head) == FILE_HEAD_BYTES:
                    break
            yield head, partial(decode_base64_chunks, text)


def normalize_content_id(written: str) -> str:
    """Remove the optional ``cid:`` prefix from a ContentId."""
    return written[4:] if written[:4].lower() == "cid:" else written


# --- document and status envelopes ---------------------------------------------------------------


def _read_document(
    tree: etree._Element,
    envelope: etree._Element,
    header: etree._Element,
    message: etree._Element,
    skeleton: PackageSkeleton | None,
) -> DocumentEnvelope:
    recipients: list[EnvelopeOrganization] = []
    responses: list[ResponseFor] = []
    once: dict[str, etree._Element] = {}
    repeated = False
    for child in message:
        tag = child.tag
        if tag == _TO_TAG:
            recipients.append(_read_organization(child))
        elif tag == _RESPONSE_FOR_TAG:
            responses.append(_read_response_for(child))
        else:
            repeated = repeated or tag in once
            once[tag] = child
    if repeated or not recipients or not once.keys() >= _REQUIRED_ONCE:
        cardinality.check_cardinality(message)
    due = once.get(EDXML_PREFIX + "DueDate")
    due_text = get_text(due)
    steering = once.get(EDXML_PREFIX + "SteeringType")
    steering_text = get_text(steering)
    other = once.get(EDXML_PREFIX + "OtherInfo")
    task = once.get(EDXML_PREFIX + "ResponseForTask")
    trace, business = _read_trace_headers(header)

    def read_group(name: str, known: FieldMapping) -> dict[str, Any]:
        group = once.get(EDXML_PREFIX + name)
        return {} if group is None else read_fields(group, known)

    return DocumentEnvelope(
        sender=_read_organization(once[EDXML_PREFIX + "From"]),
        recipients=tuple(recipients),
        document_id=DocumentId(require_text(once[EDXML_PREFIX + "DocumentId"])),
        code=DocumentNumber(**read_group("Code", _CODE)),
        promulgation_info=PromulgationInfo(**read_group("PromulgationInfo", _PROMULGATION_INFO)),
        document_type=DocumentType(**read_group("DocumentType", _DOCUMENT_TYPE)),
        subject=get_text(once.get(EDXML_PREFIX + "Subject")) or "",
        signer_info=SignerInfo(**read_group("SignerInfo", _SIGNER_INFO)),
        content=get_text(once.get(EDXML_PREFIX + "Content")),
        due_date=read_date_element(due_text, due) if due is not None and due_text else None,
        other_info=OtherInfo() if other is None else _read_other_info(other),
        response_for=tuple(responses),
        steering_type=(
            read_integer(steering_text, steering)
            if steering is not None and steering_text
            else None
        ),
        to_places=list_child_texts(once.get(EDXML_PREFIX + "ToPlaces"), "Place"),
        response_for_task=None if task is None else _read_response_for_task(task),
        trace=trace,
        business=business,
        manifest=read_manifest(envelope),
        attachments=read_attachments(tree, skeleton),
        signature=read_signature_kind(header),
    )


def _read_status(header: etree._Element, message: etree._Element) -> StatusEnvelope:
    children = index_children(message)
    code = require_child(message, "StatusCode")
    stamp = children.get(_TIMESTAMP_TAG)
    stamp_text = get_text(stamp)
    staff = children.get(EDXML_PREFIX + "StaffInfo")
    written = require_text(code)
    try:
        status_code = StatusCode(written)
    except ValueError as error:
        raise build_invalid_value_error(written, code, " | ".join(StatusCode)) from error
    return StatusEnvelope(
        sender=_read_organization(require_child(message, "From")),
        response_for=_read_response_for(require_child(message, "ResponseFor")),
        status_code=status_code,
        description=get_text(children.get(EDXML_PREFIX + "Description")),
        timestamp=(
            read_time_element(stamp_text, stamp)
            if stamp is not None and stamp_text
            else EdxmlTimestamp("", None)
        ),
        staff_info=None if staff is None else StaffInfo(**read_fields(staff, _STAFF_INFO)),
        trace=_read_trace_headers(header)[0],
        signature=read_signature_kind(header),
    )


# --- child elements ------------------------------------------------------------------------------


def _read_organization(element: etree._Element) -> EnvelopeOrganization:
    return EnvelopeOrganization(**read_fields(element, _ORGANIZATION))


def _read_other_info(element: etree._Element) -> OtherInfo:
    appendixes = find_child(element, EDXML_PREFIX + "Appendixes")
    return OtherInfo(
        appendixes=list_child_texts(appendixes, "Appendix"), **read_fields(element, _OTHER_INFO)
    )


def _read_response_for(element: etree._Element) -> ResponseFor:
    return ResponseFor(**read_fields(element, _RESPONSE_FOR))


def _read_response_for_task(element: etree._Element) -> ResponseForTask:
    cardinality.check_cardinality(element)
    return ResponseForTask(
        task_codes=list_child_texts(element, "TaskCode"),
        application_type=get_text(find_child(element, EDXML_PREFIX + "ApplicationType")),
    )


def _read_trace_headers(header: etree._Element) -> tuple[tuple[TraceHeader, ...], BusinessInfo]:
    listed = find_child(header, EDXML_PREFIX + "TraceHeaderList")
    if listed is None:
        return (), BusinessInfo()
    hops: list[TraceHeader] = []
    business: BusinessInfo | None = None
    for child in listed:
        if child.tag == EDXML_PREFIX + "TraceHeader":
            hop = {"organ_id": None, "timestamp": None, **read_fields(child, _TRACE_HEADER)}
            hops.append(TraceHeader(**hop))
        elif child.tag == EDXML_PREFIX + "Bussiness":
            if business is not None:
                cardinality.check_cardinality(listed)
            business = _read_business(child)
    return tuple(hops), business or BusinessInfo()


def _read_business(element: etree._Element) -> BusinessInfo:
    """Read a Bussiness element, in which the Java SDK may repeat the lists and StaffInfo."""
    cardinality.check_cardinality(element)
    changes: dict[str, Any] = {}
    receivers: list[ReceiverChange] = []
    for info in find_children(element, EDXML_PREFIX + "BussinessDocumentInfo"):
        cardinality.check_cardinality(info)
        for name, is_changed in read_fields(info, _DOCUMENT_INFO).items():
            changes[name] = is_changed or changes.get(name, False)
        for listed in find_children(info, EDXML_PREFIX + "ReceiverList"):
            receivers.extend(ReceiverChange(**read_fields(each, _RECEIVER)) for each in listed)
    replaced = find_children(element, EDXML_PREFIX + "ReplacementInfoList")
    staff = find_child(element, EDXML_PREFIX + "StaffInfo")
    return BusinessInfo(
        receivers=tuple(receivers),
        replacements=tuple(_read_replacement(each) for listed in replaced for each in listed),
        staff_info=None if staff is None else StaffInfo(**read_fields(staff, _STAFF_INFO)),
        **(read_fields(element, _BUSINESS) | changes),
    )


def _read_replacement(element: etree._Element) -> ReplacementInfo:
    listed = find_child(element, EDXML_PREFIX + "OrganIdList")
    return ReplacementInfo(
        document_id=DocumentId(require_text(require_child(element, "DocumentId"))),
        organ_ids=tuple(map(OrganId, list_child_texts(listed, "OrganId"))),
    )


def read_manifest(envelope: etree._Element) -> tuple[ManifestReference, ...]:
    """Return the attachments that the manifest lists."""
    references: list[ManifestReference] = []
    for body in find_children(envelope, EDXML_PREFIX + "edXMLBody"):
        for manifest in find_children(body, EDXML_PREFIX + "edXMLManifest"):
            for element in find_children(manifest, EDXML_PREFIX + "Reference"):
                written = read_fields(element, _REFERENCE)
                written["content_id"] = normalize_content_id(written["content_id"])
                references.append(ManifestReference(**written))
    return tuple(references)


def read_attachments(
    tree: etree._Element, skeleton: PackageSkeleton | None
) -> tuple[Attachment, ...]:
    """Decode and hash a package's inline attachments, and return their metadata."""
    attachments: list[Attachment] = []
    for listed in find_children(tree, EDXML_PREFIX + "AttachmentEncoded"):
        elements = find_children(listed, EDXML_PREFIX + "Attachment")
        attachments.extend(_read_attachment(element, skeleton) for element in elements)
    return tuple(attachments)


def _read_attachment(element: etree._Element, skeleton: PackageSkeleton | None) -> Attachment:
    written = read_fields(element, _ATTACHMENT)
    written["content_id"] = normalize_content_id(written["content_id"])
    text = _get_encoded_text(element)
    number = skeleton.number(text) if skeleton is not None else None
    if skeleton is not None and number is not None:
        content = skeleton.content(number)
        return Attachment(
            sha256=content.sha256,
            size_bytes=content.size_bytes,
            is_zip=content.head.startswith(_ZIP_SIGNATURE),
            **written,
        )
    digest, size, head = hashlib.sha256(), 0, b""
    try:
        for piece in decode_base64_chunks(text):
            digest.update(piece)
            size += len(piece)
            if len(head) < _HEAD_BYTES:
                head += piece[:_HEAD_BYTES]
    except NotBase64Error as error:
        encoded = require_child(element, "ContentTransferEncoded")
        raise NotBase64Error(place=get_element_position(encoded), **error.facts) from error
    return Attachment(
        sha256=digest.digest(), size_bytes=size, is_zip=head.startswith(_ZIP_SIGNATURE), **written
    )


def _get_encoded_text(attachment: etree._Element) -> str:
    """Return the Base64 text of an attachment. The Java SDK omits it for an empty file."""
    encoded = find_child(attachment, EDXML_PREFIX + "ContentTransferEncoded")
    return "" if encoded is None else encoded.text or ""


def read_signature_kind(header: etree._Element) -> SignatureKind:
    """Return the kind of Signature element in a header."""
    kinds = {child.tag for child in header}
    if f"{{{XMLDSIG_NAMESPACE}}}Signature" in kinds:
        return SignatureKind.XMLDSIG
    if not kinds.isdisjoint(_PLACEHOLDER_SIGNATURE_TAGS):
        return SignatureKind.PLACEHOLDER
    return SignatureKind.NONE


_PLACEHOLDER_SIGNATURE_TAGS: Final = frozenset(
    {EDXML_PREFIX + "Signature", EDXML_PREFIX + "DigitalSignature"}
)
