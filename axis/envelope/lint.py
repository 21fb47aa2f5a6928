"""Warn about valid package content that is known to cause problems in other systems.

The checks of attachments are in :mod:`axis.envelope.lint_attachments`.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterator
from typing import Final

from lxml import etree

from axis.envelope.dates import parse_date, parse_time
from axis.envelope.elements import EDXML_PREFIX, get_text
from axis.envelope.limits import DEFAULT_LIMITS, PackageLimits
from axis.envelope.lint_attachments import lint_attachments
from axis.envelope.package import EDXML_ONLY_READER, MessageTypeReader, ParsedPackage, parse_package
from axis.envelope.remarks import INVISIBLE_CHARACTERS, LintWarning, build_lint_warning
from axis.envelope.tree import XMLDSIG_NAMESPACE
from axis.envelope.values import (
    BusinessType,
    CustomMessage,
    DocumentEnvelope,
    SignatureKind,
    StatusCode,
    StatusEnvelope,
)
from axis.errors import ErrorLocation

VENDOR_MAX_PACKAGE_BYTES: Final = 50 * 1024 * 1024  #: the limit of several eOffice systems

_QCVN102_CODE_PATTERN: Final = re.compile(r"\d{3}\.\d{2}\.\d{2}\.[A-Z]\d{2}", re.ASCII)
_QD20_CODE_PATTERN: Final = re.compile(r"(?=.{1,35}$)[A-Z]\d{2}(\.[0-9A-Z]+)*", re.ASCII)
_NULL_WORDS: Final = frozenset({"null", "nil", "none", "undefined", "n/a"})
_DOCUMENT_ID_PATTERN: Final = re.compile(r"[^,]+,(\d{4}/\d{1,2}/\d{1,2}),.+", re.ASCII)
#: Fields of a document that the standard requires, but that the Java SDK omits if they are blank.
_REQUIRED_BY_STANDARD: Final = (
    *("Code/CodeNumber", "Code/CodeNotation", "PromulgationInfo/PromulgationDate"),
    *("DocumentType/Type", "Subject", "SignerInfo/FullName"),
)
_STATUSES_NEEDING_REASON: Final = frozenset(
    {StatusCode.REFUSED, StatusCode.RECALL_REQUESTED, StatusCode.CHANGE_REFUSED}
)


def lint_package(
    body: bytes,
    limits: PackageLimits = DEFAULT_LIMITS,
    *,
    types: MessageTypeReader = EDXML_ONLY_READER,
) -> list[LintWarning]:
    """Return the lint warnings for a package, sorted by line.

    Raises:
        EnvelopeError: the package is invalid.
    """
    package = parse_package(body, limits, types=types)
    remarks = [remark for check in LINT_CHECKS for remark in check(body, package)]
    return sorted(remarks, key=lambda remark: (remark.place.line or 0) if remark.place else 0)


def _lint_bytes(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    if body.startswith(b"\xef\xbb\xbf"):
        yield LintWarning(code="lint.byte-order-mark", place=ErrorLocation(line=1))
    if b"<![CDATA[" in body:
        line = body.count(b"\n", 0, body.find(b"<![CDATA[")) + 1
        yield LintWarning(code="lint.cdata", place=ErrorLocation(line=line))
    if package.scan.size_bytes > VENDOR_MAX_PACKAGE_BYTES:
        facts = {"got": len(body), "expected": VENDOR_MAX_PACKAGE_BYTES}
        yield LintWarning(code="lint.size", facts=facts)


def _lint_codes(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    for element in package.tree.iter(EDXML_PREFIX + "OrganId"):
        code = get_text(element) or ""
        if code.lower() in _NULL_WORDS:
            yield build_lint_warning("lint.organ-id-null", element, got=code)
        elif code and not (
            _QCVN102_CODE_PATTERN.fullmatch(code) or _QD20_CODE_PATTERN.fullmatch(code)
        ):
            yield build_lint_warning("lint.organ-id-form", element, got=code)


def _lint_organizations(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    addressed: set[str] = set()
    for element in package.tree.iter(EDXML_PREFIX + "From", EDXML_PREFIX + "To"):
        code = _get_child_text(element, "OrganId")
        if not _get_child_text(element, "OrganName"):
            yield build_lint_warning("lint.organ-name-missing", element, got=code)
        if element.tag == EDXML_PREFIX + "To":
            if code in addressed:
                yield build_lint_warning("lint.recipient-repeated", element, got=code)
            addressed.add(code)


def _lint_texts(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    names = ("OrganName", "Subject", "Content", "FullName")
    for element in package.tree.iter(*(EDXML_PREFIX + name for name in names)):
        text = get_text(element) or ""
        invisible = INVISIBLE_CHARACTERS.search(text)
        if invisible is not None:
            got = f"U+{ord(invisible[0]):04X}"
            yield build_lint_warning("lint.text-invisible", element, got=got)
        if not unicodedata.is_normalized("NFC", text):
            yield build_lint_warning("lint.text-not-nfc", element)


def _lint_dates(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    for element in package.tree.iter(EDXML_PREFIX + "PromulgationDate", EDXML_PREFIX + "DueDate"):
        text = get_text(element)
        day = parse_date(text) if text else None
        if day is not None and not day.is_standard:
            code = "lint.date-impossible" if day.date is None else "lint.date-form"
            yield build_lint_warning(code, element, got=day.raw, expected="yyyy/MM/dd")
    for element in package.tree.iter(EDXML_PREFIX + "DocumentId"):
        parts = _DOCUMENT_ID_PATTERN.fullmatch(get_text(element) or "")
        day = parse_date(parts[1]) if parts else None
        if day is not None and day.date is None:
            yield build_lint_warning("lint.date-impossible", element, got=day.raw)
    for element in package.tree.iter(EDXML_PREFIX + "Timestamp"):
        text = get_text(element)
        timestamp = parse_time(text) if text else None
        if timestamp is not None and not timestamp.is_standard:
            code = "lint.date-impossible" if timestamp.at is None else "lint.date-form"
            yield build_lint_warning(
                code, element, got=timestamp.raw, expected="yyyy/MM/dd HH:mm:ss"
            )


def _lint_document(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    envelope = package.envelope
    if not isinstance(envelope, DocumentEnvelope):
        return
    header = next(package.tree.iter(EDXML_PREFIX + "MessageHeader"))
    issued = envelope.promulgation_info.promulgation_date
    due = envelope.due_date
    if due and due.date and issued.date and due.date < issued.date:
        at = header.find(EDXML_PREFIX + "DueDate")
        yield build_lint_warning("lint.due-before-issue", at, got=due.raw, expected=issued.raw)
    at = header.find(EDXML_PREFIX + "DocumentId")
    if not _DOCUMENT_ID_PATTERN.fullmatch(envelope.document_id):
        yield build_lint_warning("lint.document-id-form", at, got=envelope.document_id)
    elif issued.raw and envelope.code.sign:
        stated = f"{envelope.sender.organ_id},{issued.raw},{envelope.code.sign}"
        if envelope.document_id != stated:
            got = envelope.document_id
            yield build_lint_warning("lint.document-id-differs", at, got=got, expected=stated)
    for response, element in zip(
        envelope.response_for, header.iterchildren(EDXML_PREFIX + "ResponseFor"), strict=True
    ):
        if response.is_empty:
            yield build_lint_warning("lint.response-for-empty", element)
    if envelope.steering_type == 3:
        yield build_lint_warning(
            "lint.steering-type", header.find(EDXML_PREFIX + "SteeringType"), got=3
        )


def _lint_blank_fields(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    header = next(package.tree.iter(EDXML_PREFIX + "MessageHeader"), None)
    if header is None or isinstance(package.envelope, CustomMessage):
        return
    for path in ("Timestamp",) if package.envelope.is_status else _REQUIRED_BY_STANDARD:
        if not get_text(header.find("/".join(EDXML_PREFIX + name for name in path.split("/")))):
            yield build_lint_warning("lint.field-missing", header, got=path)


def _lint_business(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    envelope = package.envelope
    if not isinstance(envelope, DocumentEnvelope):
        return
    business = envelope.business
    element = next(package.tree.iter(EDXML_PREFIX + "Bussiness"), None)
    if element is None:
        yield LintWarning(code="lint.business-missing")
        return
    if business.doc_type is not BusinessType.NEW and business.reason is None:
        yield build_lint_warning("lint.reason-missing", element, got="BussinessDocReason")
    for name, owner in (
        ("BussinessDocumentInfo", BusinessType.UPDATE),
        ("ReplacementInfoList", BusinessType.REPLACE),
    ):
        extra = element.find(EDXML_PREFIX + name)
        if extra is not None and business.doc_type is not owner:
            yield build_lint_warning("lint.business-extra", extra, got=name)


def _lint_status(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    envelope = package.envelope
    if (
        not isinstance(envelope, StatusEnvelope)
        or envelope.status_code not in _STATUSES_NEEDING_REASON
    ):
        return
    if envelope.description is None:
        element = next(package.tree.iter(EDXML_PREFIX + "Description"), None)
        yield build_lint_warning("lint.reason-missing", element, got="Description")


def _lint_trace(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    envelope = package.envelope
    if isinstance(envelope, CustomMessage):
        return  # other message types have no TraceHeaderList
    if isinstance(envelope, DocumentEnvelope) and not envelope.trace:
        yield LintWarning(code="lint.trace-missing")
    for hop, element in zip(
        envelope.trace, package.tree.iter(EDXML_PREFIX + "TraceHeader"), strict=True
    ):
        if hop.organ_id is None:
            yield build_lint_warning("lint.trace-organ-missing", element)


def _lint_signature(body: bytes, package: ParsedPackage) -> Iterator[LintWarning]:
    match package.envelope.signature:
        case SignatureKind.NONE:
            yield LintWarning(code="lint.signature-missing")
        case SignatureKind.PLACEHOLDER:
            element = next(
                package.tree.iter(EDXML_PREFIX + "Signature", EDXML_PREFIX + "DigitalSignature")
            )
            yield build_lint_warning("lint.signature-placeholder", element)
        case SignatureKind.XMLDSIG:
            for element in package.tree.iter(f"{{{XMLDSIG_NAMESPACE}}}SignatureMethod"):
                algorithm = element.get("Algorithm", "")
                if "sha1" in algorithm or "md5" in algorithm:
                    yield build_lint_warning("lint.signature-weak", element, got=algorithm[:80])


def _get_child_text(element: etree._Element, name: str) -> str:
    return get_text(element.find(EDXML_PREFIX + name)) or ""


#: All lint checks.
LINT_CHECKS: Final[tuple[Callable[[bytes, ParsedPackage], Iterator[LintWarning]], ...]] = (
    _lint_bytes,
    _lint_codes,
    _lint_organizations,
    _lint_texts,
    _lint_dates,
    _lint_document,
    _lint_blank_fields,
    _lint_business,
    _lint_status,
    _lint_trace,
    _lint_signature,
    lint_attachments,
)
