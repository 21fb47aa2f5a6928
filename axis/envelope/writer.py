"""Write an envelope as an unsigned package, in the element order of the common SDKs.

``read(parse_tree(encode(x, attachments))) == x`` for every value whose texts are stripped. Fields
that are None are omitted, or written as empty elements if the standard requires them.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Mapping, Sequence
from enum import Enum
from typing import Final

from axis.envelope import base64, fields
from axis.envelope.dates import EdxmlDate, EdxmlTimestamp
from axis.envelope.errors import EnvelopeError
from axis.envelope.tree import EDXML_NAMESPACE
from axis.envelope.values import (
    Attachment,
    BusinessInfo,
    DocumentEnvelope,
    Envelope,
    ManifestReference,
    ResponseForTask,
    StatusEnvelope,
    TraceHeader,
)


class SdkProfile(Enum):
    """The SDK whose output format is imitated when a package is written.

    The profile determines the element order and the use of ``cid:`` prefixes.
    """

    STANDARD = "standard"  #: the order of the standard's numbers
    DOTNET = "dotnet"  #: likewise, and no ``cid:`` in the attachments, as the .NET SDK writes
    JAVA = "java"  #: the order of the Java SDK


_JAVA_ELEMENT_ORDER: Final = [
    "From",
    "To",
    "DocumentId",
    "Code",
    "PromulgationInfo",
    "DocumentType",
    "Subject",
    "Content",
    "SignerInfo",
    "DueDate",
    "OtherInfo",
    "ResponseFor",
    "SteeringType",
    "ToPlaces",
    "ResponseForTask",
]
_STANDARD_ELEMENT_ORDER: Final = [
    "From",
    "To",
    "Code",
    "PromulgationInfo",
    "DocumentType",
    "Subject",
    "Content",
    "SignerInfo",
    "DueDate",
    "ToPlaces",
    "OtherInfo",
    "ResponseFor",
    "SteeringType",
    "DocumentId",
    "ResponseForTask",
]
#: Elements that the standard and earlier releases require, but that may be empty.
_ALWAYS_WRITTEN_ELEMENTS: Final = frozenset({"Place", "TypeName", "BussinessDocReason"})
_ILLEGAL_XML_CHARACTERS: Final = re.compile(
    "[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]"
)
_ESCAPES: Final = {ord("&"): "&amp;", ord("<"): "&lt;", ord(">"): "&gt;", ord("\r"): "&#13;"}


def encode_package(
    envelope: Envelope,
    attachments: Mapping[str, bytes] | None = None,
    *,
    order: SdkProfile = SdkProfile.STANDARD,
) -> bytes:
    """Serialise an envelope and its attachments as an unsigned edXML package.

    Args:
        envelope: the content; its ``attachments`` and ``signature`` are ignored, and the manifest
            determines the attachments.
        attachments: bytes by content id; attachments that are only in the manifest are sent
            separately.
        order: the SDK whose conventions to follow.

    Raises:
        EnvelopeError: ``envelope.unlisted-bytes``: the manifest does not name one of the
            attachments.
        EnvelopeError: ``envelope.unwritable-text``: a text contains a character that XML does not
            allow.
    """
    given = attachments or {}
    xml = _XmlBuilder()
    xml.lines.append('<?xml version="1.0" encoding="UTF-8"?>')
    xml.lines.append(f'<edXML xmlns="{EDXML_NAMESPACE}">')
    xml.open("edXMLEnvelope", f' xmlns:edXML="{EDXML_NAMESPACE}"')
    xml.open("edXMLHeader")
    if isinstance(envelope, StatusEnvelope):
        _write_status(xml, envelope)
        manifest: tuple[ManifestReference, ...] = ()
    else:
        assert isinstance(envelope, DocumentEnvelope)  # noqa: S101  other types are written elsewhere
        _write_document(xml, envelope, order)
        manifest = envelope.manifest
    xml.close("edXMLHeader")
    _write_manifest(xml, manifest)
    xml.close("edXMLEnvelope")
    unlisted = given.keys() - {reference.content_id for reference in manifest}
    if unlisted:
        raise EnvelopeError(
            "envelope.unlisted-bytes", expected="–", got=", ".join(sorted(unlisted))
        )
    head = "\n".join(xml.lines).encode()
    return b"".join((head, b"\n", *_encode_attachments(manifest, given, order), b"</edXML>\n"))


def describe_attachment(
    content_id: str,
    name: str,
    data: bytes,
    *,
    content_type: str | None = None,
    description: str | None = None,
) -> tuple[ManifestReference, Attachment]:
    """Build the manifest entry and the attachment metadata for a file."""
    reference = ManifestReference(
        content_id=content_id,
        attachment_name=name,
        content_type=content_type,
        description=description,
    )
    attachment = Attachment(
        content_id=content_id,
        sha256=hashlib.sha256(data).digest(),
        size_bytes=len(data),
        is_zip=data.startswith(b"PK\x03\x04"),
        attachment_name=name,
        content_type=content_type,
        description=description,
    )
    return reference, attachment


class _XmlBuilder:
    """A builder that collects the indented XML lines of an envelope."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        self.depth = 1

    def open(self, name: str, attributes: str = "") -> None:
        self.lines.append(f"{'  ' * self.depth}<edXML:{name}{attributes}>")
        self.depth += 1

    def close(self, name: str) -> None:
        self.depth -= 1
        self.lines.append(f"{'  ' * self.depth}</edXML:{name}>")

    def write_leaf(self, name: str, value: object, *, always: bool = False) -> None:
        """Write an XML element that contains only text.

        None and empty values are skipped unless ``always`` is true.
        """
        text = (
            str(value).lower()
            if name == "Direction" and value is not None
            else _format_value(value)
        )
        if text or always:
            indent = "  " * self.depth
            self.lines.append(f"{indent}<edXML:{name}>{escape_xml_text(text)}</edXML:{name}>")

    def write_element(self, name: str, value: object, known: fields.FieldNames) -> None:
        """Write an XML element with one child for each field of the given object."""
        self.open(name)
        self.write_fields(value, known)
        self.close(name)

    def write_fields(self, value: object, known: fields.FieldNames) -> None:
        for child, attribute in known.items():
            self.write_leaf(
                child, getattr(value, attribute), always=child in _ALWAYS_WRITTEN_ELEMENTS
            )

    def write_list(self, name: str, child: str, values: Sequence[str]) -> None:
        if values:
            self.open(name)
            for value in values:
                self.write_leaf(child, value)
            self.close(name)


def escape_xml_text(text: str) -> str:
    """Escape text for use as XML character data.

    Raises:
        EnvelopeError: ``envelope.unwritable-text``: it contains a character that XML does not
            allow.
    """
    if illegal := find_illegal_character(text):
        raise EnvelopeError("envelope.unwritable-text", expected="XML 1.0 Char", got=illegal)
    return text.translate(_ESCAPES)


def find_illegal_character(text: str) -> str | None:
    """Return the code point of the first character that XML does not allow, such as ``U+001B``."""
    illegal = _ILLEGAL_XML_CHARACTERS.search(text)
    return f"U+{ord(illegal[0]):04X}" if illegal else None


def _format_value(value: object) -> str:
    match value:
        case None:
            return ""
        case bool():
            return "1" if value else "0"
        case int():
            return str(int(value))
        case EdxmlDate() | EdxmlTimestamp():
            return value.raw
        case _:
            return str(value)


def _write_document(xml: _XmlBuilder, envelope: DocumentEnvelope, order: SdkProfile) -> None:
    xml.open("MessageHeader")
    for name in _JAVA_ELEMENT_ORDER if order is SdkProfile.JAVA else _STANDARD_ELEMENT_ORDER:
        _WRITERS[name](xml, envelope)
    xml.close("MessageHeader")
    business = envelope.business
    if not envelope.trace and business == BusinessInfo():
        return
    xml.open("TraceHeaderList")
    if order is not SdkProfile.JAVA:
        _write_business(xml, business)
    _write_trace_headers(xml, envelope.trace)
    if order is SdkProfile.JAVA:
        _write_business(xml, business)
    xml.close("TraceHeaderList")


def _write_status(xml: _XmlBuilder, envelope: StatusEnvelope) -> None:
    xml.open("MessageHeader")
    xml.write_element("From", envelope.sender, fields.ORGANIZATION_FIELDS)
    xml.write_element("ResponseFor", envelope.response_for, fields.RESPONSE_FOR_FIELDS)
    if envelope.staff_info is not None:
        xml.write_element("StaffInfo", envelope.staff_info, fields.STAFF_INFO_FIELDS)
    xml.write_leaf("StatusCode", envelope.status_code)
    xml.write_leaf("Description", envelope.description, always=True)
    xml.write_leaf("Timestamp", envelope.timestamp)
    xml.close("MessageHeader")
    if envelope.trace:
        xml.open("TraceHeaderList")
        _write_trace_headers(xml, envelope.trace)
        xml.close("TraceHeaderList")


def _write_recipients(xml: _XmlBuilder, envelope: DocumentEnvelope) -> None:
    for recipient in envelope.recipients:
        xml.write_element("To", recipient, fields.ORGANIZATION_FIELDS)


def _write_response_for(xml: _XmlBuilder, envelope: DocumentEnvelope) -> None:
    for response in envelope.response_for:
        xml.write_element("ResponseFor", response, fields.RESPONSE_FOR_FIELDS)


def _write_other_info(xml: _XmlBuilder, envelope: DocumentEnvelope) -> None:
    other = envelope.other_info
    xml.open("OtherInfo")  # optional, but existing receivers read it without checking
    xml.write_fields(other, fields.OTHER_INFO_FIELDS)
    xml.write_list("Appendixes", "Appendix", other.appendixes)
    xml.close("OtherInfo")


def _write_response_for_task(xml: _XmlBuilder, envelope: DocumentEnvelope) -> None:
    task: ResponseForTask | None = envelope.response_for_task
    if task is None:
        return
    xml.open("ResponseForTask")
    for code in task.task_codes:
        xml.write_leaf("TaskCode", code)
    xml.write_leaf("ApplicationType", task.application_type)
    xml.close("ResponseForTask")


_WRITERS: Final[Mapping[str, Callable[[_XmlBuilder, DocumentEnvelope], None]]] = {
    "From": lambda xml, value: xml.write_element("From", value.sender, fields.ORGANIZATION_FIELDS),
    "To": _write_recipients,
    "DocumentId": lambda xml, value: xml.write_leaf("DocumentId", value.document_id),
    "Code": lambda xml, value: xml.write_element("Code", value.code, fields.CODE_FIELDS),
    "PromulgationInfo": lambda xml, value: xml.write_element(
        "PromulgationInfo", value.promulgation_info, fields.PROMULGATION_INFO_FIELDS
    ),
    "DocumentType": lambda xml, value: xml.write_element(
        "DocumentType", value.document_type, fields.DOCUMENT_TYPE_FIELDS
    ),
    "Subject": lambda xml, value: xml.write_leaf("Subject", value.subject),
    "Content": lambda xml, value: xml.write_leaf("Content", value.content),
    "SignerInfo": lambda xml, value: xml.write_element(
        "SignerInfo", value.signer_info, fields.SIGNER_INFO_FIELDS
    ),
    "DueDate": lambda xml, value: xml.write_leaf("DueDate", value.due_date),
    "OtherInfo": _write_other_info,
    "ResponseFor": _write_response_for,
    "SteeringType": lambda xml, value: xml.write_leaf("SteeringType", value.steering_type),
    "ToPlaces": lambda xml, value: xml.write_list("ToPlaces", "Place", value.to_places),
    "ResponseForTask": _write_response_for_task,
}


def _write_trace_headers(xml: _XmlBuilder, hops: Sequence[TraceHeader]) -> None:
    for hop in hops:
        xml.write_element("TraceHeader", hop, fields.TRACE_HEADER_FIELDS)


def _write_business(xml: _XmlBuilder, business: BusinessInfo) -> None:
    if business == BusinessInfo():
        return
    xml.open("Bussiness")
    xml.write_fields(business, fields.BUSINESS_FIELDS)
    known = (business.document_info, business.document_receiver)
    if business.receivers or any(changed is not None for changed in known):
        xml.open("BussinessDocumentInfo")
        xml.write_fields(business, fields.DOCUMENT_INFO_FIELDS)
        if business.receivers:
            xml.open("ReceiverList")
            for receiver in business.receivers:
                xml.write_element("Receiver", receiver, fields.RECEIVER_FIELDS)
            xml.close("ReceiverList")
        xml.close("BussinessDocumentInfo")
    if business.replacements:
        xml.open("ReplacementInfoList")
        for replaced in business.replacements:
            xml.open("ReplacementInfo")
            xml.write_leaf("DocumentId", replaced.document_id)
            xml.write_list("OrganIdList", "OrganId", replaced.organ_ids)
            xml.close("ReplacementInfo")
        xml.close("ReplacementInfoList")
    if business.staff_info is not None:
        xml.write_element("StaffInfo", business.staff_info, fields.STAFF_INFO_FIELDS)
    xml.close("Bussiness")


def _write_manifest(xml: _XmlBuilder, manifest: Sequence[ManifestReference]) -> None:
    if not manifest:
        return
    xml.open("edXMLBody")
    xml.open("edXMLManifest", ' version="1.0"')
    for reference in manifest:
        xml.open("Reference")
        xml.write_leaf("ContentId", f"cid:{reference.content_id}")
        xml.write_fields(reference, _ATTACHMENT_METADATA_FIELDS)
        xml.close("Reference")
    xml.close("edXMLManifest")
    xml.close("edXMLBody")


def _encode_attachments(
    manifest: Sequence[ManifestReference], given: Mapping[str, bytes], order: SdkProfile
) -> list[bytes]:
    """Serialise the attachments as Base64 in an ``AttachmentEncoded`` element.

    Like the SDKs, this writes attachments in the default namespace and their content with a prefix.
    The SDKs declare the prefix again for each attachment, which soon exceeds the limit of
    declarations. Here it is declared once.
    """
    if not given:
        return []
    pieces = [f'  <AttachmentEncoded xmlns:edXML="{EDXML_NAMESPACE}">\n'.encode()]
    for reference in manifest:
        data = given.get(reference.content_id)
        if data is None:
            continue
        prefix = "" if order is SdkProfile.DOTNET else "cid:"
        named = {"ContentId": f"{prefix}{reference.content_id}"}
        named |= {
            name: getattr(reference, field) for name, field in _ATTACHMENT_METADATA_FIELDS.items()
        }
        lines = [
            f"      <{name}>{escape_xml_text(text)}</{name}>\n"
            for name, text in named.items()
            if text
        ]
        pieces.append(f"    <Attachment>\n{''.join(lines)}".encode())
        pieces.append(b"      <edXML:ContentTransferEncoded>")
        pieces.append(base64.encode(data))
        pieces.append(b"</edXML:ContentTransferEncoded>\n    </Attachment>\n")
    pieces.append(b"  </AttachmentEncoded>\n")
    return pieces


_ATTACHMENT_METADATA_FIELDS: Final = {
    name: field for name, field in fields.REFERENCE_FIELDS.items() if name != "ContentId"
}
