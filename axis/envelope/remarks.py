"""Lint warnings about valid packages, in English and Vietnamese."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from lxml import etree

from axis.bilingual import BilingualText, localize
from axis.envelope.quoting import quote_untrusted
from axis.envelope.tree import get_element_position
from axis.errors import ErrorLocation, Fact, Lang

#: Zero-width and soft characters, direction marks, embeddings, overrides, isolates.
INVISIBLE_CHARACTERS: Final = re.compile(
    "[\u00ad\u061c\u200b-\u200f\u202a-\u202e\u2060-\u206f\ufeff]"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class LintWarning:
    """A warning about a problem that does not make a package invalid."""

    code: str
    facts: Mapping[str, Fact] = field(default_factory=dict)
    place: ErrorLocation | None = None

    def text(self, lang: Lang = "en") -> str:
        """Return the warning message in the given language."""
        return LINT_MESSAGES[self.code].in_language(lang).format_map(self.facts)


def build_lint_warning(code: str, at: etree._Element | None, **facts: Fact) -> LintWarning:
    """Create a lint warning with the given code at the position of an element."""
    quoted = {
        name: quote_untrusted(fact) if isinstance(fact, str) else fact
        for name, fact in facts.items()
    }
    return LintWarning(
        code=code, facts=quoted, place=None if at is None else get_element_position(at)
    )


#: Every warning in English and Vietnamese; ``{got}`` is the value in the package.
LINT_MESSAGES: Final[Mapping[str, BilingualText]] = {
    "lint.attachment-apart": localize(
        "attachment {got} is listed in the manifest but is not in the package; it must be uploaded "
        "separately"
    ),
    "lint.attachment-at-risk": localize(
        "the national axis and the Java SDK damage or cannot read {got}; write its name, content "
        "and own ContentType in Attachment, and end an archive's name with .zip"
    ),
    "lint.attachment-empty": localize("attachment {got} is empty"),
    "lint.attachment-executable": localize(
        "attachment {got} is or contains an executable file; the axis may quarantine the package"
    ),
    "lint.attachment-zipped": localize(
        "attachment {got} is ZIP-compressed, but its name indicates another file type; recipients "
        "may save an unreadable file"
    ),
    "lint.base64-line-breaks": localize(
        "the Base64 text contains line breaks or spaces, which some decoders reject"
    ),
    "lint.business-missing": localize(
        "the Bussiness element is missing, so the package is treated as a new document"
    ),
    "lint.business-extra": localize(
        "{got} is ignored because it does not apply to the package's BussinessDocType"
    ),
    "lint.byte-order-mark": localize(
        "the package begins with a byte order mark, which some parsers cannot handle"
    ),
    "lint.cdata": localize(
        "the package contains CDATA sections, which canonicalisation converts to plain text"
    ),
    "lint.content-id-mixed": localize(
        "ContentId {got} is written both with and without the cid: prefix"
    ),
    "lint.content-type": localize(
        "the declared content type {got} does not match the type detected in the attachment "
        "({expected})"
    ),
    "lint.date-form": localize("the date {got} is not in the format {expected}"),
    "lint.date-impossible": localize(
        "{got} is not a valid calendar date; the value is kept as written but is not used in "
        "calculations"
    ),
    "lint.document-id-differs": localize(
        "the value {got} in DocumentId does not match the value {expected} in the header"
    ),
    "lint.document-id-form": localize(
        "DocumentId {got} is not in the format OrganId,yyyy/MM/dd,Number/Notation"
    ),
    "lint.due-before-issue": localize(
        "the due date ({got}) is earlier than the date of issue ({expected})"
    ),
    "lint.field-missing": localize("{got} is missing or empty, although the standard requires it"),
    "lint.name-invisible": localize("the file name {got} contains invisible characters"),
    "lint.name-not-nfc": localize(
        "the file name {got} is not normalised to Unicode NFC, so other systems may fail to match "
        "it"
    ),
    "lint.name-slash": localize(
        "the file name {got} contains a slash, which causes errors in systems that use the name as "
        "a path"
    ),
    "lint.name-unlisted": localize(
        "the manifest does not give the name of attachment {got}, so a manifest signature will not "
        "cover the name"
    ),
    "lint.name-zip-case": localize(
        "systems that use the Java SDK keep only the first file of the archive {got}; write the "
        "extension as .zip"
    ),
    "lint.organ-id-form": localize(
        "the office code {got} does not follow the format of QCVN 102:2016 or QĐ 20/2020"
    ),
    "lint.organ-id-null": localize(
        "the office code {got} comes from an unset variable in the sending software and will not "
        "be found in the directory"
    ),
    "lint.organ-name-missing": localize(
        "the name of office {got} is missing, so clerks will see only the office code"
    ),
    "lint.reason-missing": localize("{got} is missing or empty, so no reason is given"),
    "lint.recipient-repeated": localize(
        "recipient {got} is listed more than once but will receive the package only once"
    ),
    "lint.response-for-empty": localize(
        "ResponseFor is empty; some systems expect it to refer to a document"
    ),
    "lint.signature-missing": localize(
        "the package is not signed and will be refused under the strict signing policy"
    ),
    "lint.signature-placeholder": localize(
        "the Signature element is not in the XML-DSig namespace, so the package is treated as "
        "unsigned"
    ),
    "lint.signature-weak": localize(
        "the signature uses {got}, which is accepted only under a time-limited legacy signing "
        "policy"
    ),
    "lint.size": localize(
        "the package is {got} bytes long; several eOffice systems accept at most {expected}"
    ),
    "lint.steering-type": localize("systems interpret SteeringType {got} in different ways"),
    "lint.text-invisible": localize(
        "the text contains invisible or bidirectional control characters: {got}"
    ),
    "lint.text-not-nfc": localize(
        "the text is not normalised to Unicode NFC, so searches may miss it"
    ),
    "lint.trace-missing": localize(
        "TraceHeader is missing; some recipients read the sending time from this element"
    ),
    "lint.trace-organ-missing": localize("a TraceHeader element is missing its OrganId"),
}
