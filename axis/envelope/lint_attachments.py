"""Warn about attachments that may cause problems for receivers: names, types, ZIP wrapping."""

from __future__ import annotations

import unicodedata
from collections.abc import Iterator
from typing import Final

from axis.envelope.elements import EDXML_PREFIX, get_text
from axis.envelope.executables import FILE_HEAD_BYTES
from axis.envelope.library_damage import find_damaged_attachments
from axis.envelope.package import ParsedPackage
from axis.envelope.reader import iter_attachment_bytes, normalize_content_id
from axis.envelope.remarks import INVISIBLE_CHARACTERS, LintWarning, build_lint_warning
from axis.envelope.screening import screen_package
from axis.envelope.unzip import is_zip_wrapped
from axis.envelope.values import DocumentEnvelope

_PDF: Final = (b"%PDF", "application/pdf")


def lint_attachments(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    """Yield the warnings about the attachments of a document package."""
    envelope = package.envelope
    if isinstance(envelope, DocumentEnvelope):
        yield from _lint_manifest(package, envelope)
        yield from _lint_inline_attachments(package, envelope)


def _lint_manifest(package: ParsedPackage, envelope: DocumentEnvelope) -> Iterator[LintWarning]:
    inside = {attachment.content_id for attachment in envelope.attachments}
    elements = package.tree.iterfind(f".//{EDXML_PREFIX}edXMLManifest/{EDXML_PREFIX}Reference")
    for reference, element in zip(envelope.manifest, elements, strict=True):
        name = reference.attachment_name
        if reference.content_id not in inside:
            yield build_lint_warning("lint.attachment-apart", element, got=reference.content_id)
        if name is None:
            yield build_lint_warning("lint.name-unlisted", element, got=reference.content_id)
            continue
        if "/" in name or "\\" in name:
            yield build_lint_warning("lint.name-slash", element, got=name)
        if name.lower().endswith(".zip") and not name.endswith(".zip"):
            yield build_lint_warning("lint.name-zip-case", element, got=name)
        if INVISIBLE_CHARACTERS.search(name):
            yield build_lint_warning("lint.name-invisible", element, got=name)
        if not unicodedata.is_normalized("NFC", name):
            yield build_lint_warning("lint.name-not-nfc", element, got=name)


def _lint_inline_attachments(
    package: ParsedPackage, envelope: DocumentEnvelope
) -> Iterator[LintWarning]:
    written = {
        normalize_content_id(text): text
        for element in package.tree.iterfind(
            f".//{EDXML_PREFIX}edXMLManifest/{EDXML_PREFIX}Reference/{EDXML_PREFIX}ContentId"
        )
        if (text := get_text(element))
    }
    names = {reference.content_id: reference.attachment_name for reference in envelope.manifest}
    elements = package.tree.iterfind(f"{EDXML_PREFIX}AttachmentEncoded/{EDXML_PREFIX}Attachment")
    screened, damaged = screen_package(package), find_damaged_attachments(package)
    for attachment, element, result in zip(envelope.attachments, elements, screened, strict=True):
        content_id = attachment.content_id
        name = attachment.attachment_name or names.get(content_id) or content_id
        encoded = element.find(EDXML_PREFIX + "ContentTransferEncoded")
        if any(space in ((encoded.text or "") if encoded is not None else "") for space in " \t\n"):
            yield build_lint_warning("lint.base64-line-breaks", encoded)
        if result.finding is not None and not result.finding.is_indeterminate:
            yield build_lint_warning("lint.attachment-executable", element, got=name)
        if content_id in damaged:
            yield build_lint_warning("lint.attachment-at-risk", element, got=name)
        if attachment.size_bytes == 0:
            yield build_lint_warning("lint.attachment-empty", element, got=name)
        head = next(iter_attachment_bytes(package.tree, content_id), b"")[:FILE_HEAD_BYTES]
        if is_zip_wrapped(head, name):
            yield build_lint_warning("lint.attachment-zipped", element, got=name)
        if get_text(element.find(EDXML_PREFIX + "ContentId")) != written.get(content_id):
            yield build_lint_warning("lint.content-id-mixed", element, got=content_id)
        is_pdf = head.startswith(_PDF[0])
        detected = "application/zip" if attachment.is_zip else _PDF[1] if is_pdf else None
        declared = attachment.content_type
        if declared is not None and _is_content_type_mismatch(declared, detected):
            yield build_lint_warning(
                "lint.content-type", element, got=declared, expected=detected or "–"
            )


def _is_content_type_mismatch(declared: str, detected: str | None) -> bool:
    """Return whether an attachment's declared content type contradicts the detected type."""
    sure = {"application/zip", _PDF[1]}
    return declared != detected and (declared in sure or detected == _PDF[1])
