"""Warn about attachments that may cause problems for receivers: names, types, ZIP wrapping."""

from __future__ import annotations

import unicodedata
from collections.abc import Iterator
from typing import Final

from axis.envelope.elements import Q, text_of
from axis.envelope.executables import HEAD_BYTES
from axis.envelope.package import ParsedPackage
from axis.envelope.reader import attachment_bytes, normal_content_id
from axis.envelope.remarks import INVISIBLE, Remark, remark
from axis.envelope.screening import screen_package
from axis.envelope.unzip import is_wrapped
from axis.envelope.values import DocumentEnvelope

_PDF: Final = (b"%PDF", "application/pdf")


def look_at_attachments(body: bytes, package: ParsedPackage) -> Iterator[Remark]:
    """Yield the warnings about the attachments of a document package."""
    envelope = package.envelope
    if isinstance(envelope, DocumentEnvelope):
        yield from _manifest(package, envelope)
        yield from _inside(package, envelope)


def _manifest(package: ParsedPackage, envelope: DocumentEnvelope) -> Iterator[Remark]:
    inside = {attachment.content_id for attachment in envelope.attachments}
    elements = package.tree.iterfind(f".//{Q}edXMLManifest/{Q}Reference")
    for reference, element in zip(envelope.manifest, elements, strict=True):
        name = reference.attachment_name
        if reference.content_id not in inside:
            yield remark("lint.attachment-apart", element, got=reference.content_id)
        if name is None:
            yield remark("lint.name-unlisted", element, got=reference.content_id)
            continue
        if "/" in name or "\\" in name:
            yield remark("lint.name-slash", element, got=name)
        if INVISIBLE.search(name):
            yield remark("lint.name-invisible", element, got=name)
        if not unicodedata.is_normalized("NFC", name):
            yield remark("lint.name-not-nfc", element, got=name)


def _inside(package: ParsedPackage, envelope: DocumentEnvelope) -> Iterator[Remark]:
    written = {
        normal_content_id(text): text
        for element in package.tree.iterfind(f".//{Q}edXMLManifest/{Q}Reference/{Q}ContentId")
        if (text := text_of(element))
    }
    names = {reference.content_id: reference.attachment_name for reference in envelope.manifest}
    elements = package.tree.iterfind(f"{Q}AttachmentEncoded/{Q}Attachment")
    screened = screen_package(package)
    for attachment, element, result in zip(envelope.attachments, elements, screened, strict=True):
        content_id = attachment.content_id
        name = attachment.attachment_name or names.get(content_id) or content_id
        encoded = element.find(Q + "ContentTransferEncoded")
        if any(space in ((encoded.text or "") if encoded is not None else "") for space in " \t\n"):
            yield remark("lint.base64-line-breaks", encoded)
        if result.finding is not None and not result.finding.is_indeterminate:
            yield remark("lint.attachment-executable", element, got=name)
        if attachment.size_bytes == 0:
            yield remark("lint.attachment-empty", element, got=name)
        head = next(attachment_bytes(package.tree, content_id), b"")[:HEAD_BYTES]
        if is_wrapped(head, name):
            yield remark("lint.attachment-zipped", element, got=name)
        if text_of(element.find(Q + "ContentId")) != written.get(content_id):
            yield remark("lint.content-id-mixed", element, got=content_id)
        is_pdf = head.startswith(_PDF[0])
        detected = "application/zip" if attachment.is_zip else _PDF[1] if is_pdf else None
        declared = attachment.content_type
        if declared is not None and _contradict(declared, detected):
            yield remark("lint.content-type", element, got=declared, expected=detected or "–")


def _contradict(declared: str, detected: str | None) -> bool:
    """Return whether an attachment's declared content type contradicts the detected type."""
    sure = {"application/zip", _PDF[1]}
    return declared != detected and (declared in sure or detected == _PDF[1])
