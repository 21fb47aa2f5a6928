"""Check the rules of document packages that XSD 1.0 cannot express.

Each rule is a function that checks the values and yields errors. The tree is used only for the
positions of errors. Offices, authorisation and signatures are checked elsewhere.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from lxml import etree

from axis.envelope.elements import EDXML_PREFIX, find_children
from axis.envelope.errors import EnvelopeError
from axis.envelope.limits import DEFAULT_LIMITS, PackageLimits
from axis.envelope.quoting import quote_untrusted
from axis.envelope.tree import XMLDSIG_NAMESPACE, get_element_position
from axis.envelope.values import BusinessType, CustomMessage, DocumentEnvelope, Envelope
from axis.errors import ErrorLocation
from axis.formats.unicode import normalize_unicode

#: Control characters, line and paragraph separators, embeddings, overrides, isolates, surrogates.
UNSAFE_NAME_CHARACTERS: Final = re.compile(
    "[\x00-\x1f\x7f-\x9f\u2028\u2029\u202a-\u202e\u2066-\u2069\ud800-\udfff]"
)

_WORD: Final = re.compile(r"[^\W\d_]+")
_LATIN_LETTERS: Final = re.compile("[A-Za-z\u00c0-\u024f\u1e00-\u1eff]")
#: Cyrillic and Greek letters that look like Latin ones (Unicode confusables), and those letters.
_LATIN_BY_CONFUSABLE: Final = str.maketrans(
    "\u0405\u0406\u0408\u0410\u0412\u0415\u041a\u041c\u041d\u041e\u0420\u0421\u0422\u0425"
    "\u0430\u0435\u043e\u0440\u0441\u0443\u0445\u0455\u0456\u0458\u04bb\u04cf\u0501\u051b\u051d"
    "\u0391\u0392\u0395\u0396\u0397\u0399\u039a\u039c\u039d\u039f\u03a1\u03a4\u03a5\u03a7"
    "\u03bd\u03bf\u03c1",
    "SIJABEKMHOPCTXaeopcyxsijhldqwABEZHIKMNOPTYXvop",
)
_SIGNATURE_TAG: Final = f"{{{XMLDSIG_NAMESPACE}}}Signature"
_SIGNATURE_REFERENCE_TAG: Final = f"{{{XMLDSIG_NAMESPACE}}}Reference"
_HEADER_PATH: Final = ("edXMLEnvelope", "edXMLHeader")
_MESSAGE_HEADER_PATH: Final = (*_HEADER_PATH, "MessageHeader")
_BUSINESS_PATH: Final = (*_HEADER_PATH, "TraceHeaderList", "Bussiness")
_REFERENCE_PATH: Final = ("edXMLEnvelope", "edXMLBody", "edXMLManifest", "Reference")
_ATTACHMENT_PATH: Final = ("AttachmentEncoded", "Attachment")


@dataclass(frozen=True, slots=True)
class RuleContext:
    """The input of a validation rule: a package's XML tree, envelope and limits."""

    tree: etree._Element
    envelope: Envelope
    limits: PackageLimits
    attachments_apart: bool

    def place(self, path: tuple[str, ...], index: int = 0) -> ErrorLocation:
        """Return the location of the XML element at the given path.

        ``index`` selects among repeated elements and starts at 0.
        """
        element = self.tree
        for name in path[:-1]:
            element = next(element.iterchildren(EDXML_PREFIX + name), element)
        elements = list(element.iterchildren(EDXML_PREFIX + path[-1]))
        return get_element_position(elements[index] if index < len(elements) else element)


def check_package_rules(
    tree: etree._Element,
    envelope: Envelope,
    limits: PackageLimits = DEFAULT_LIMITS,
    *,
    attachments_apart: bool = False,
) -> None:
    """Raise an error if a package violates a rule that the schema cannot express.

    Args:
        tree: the tree that ``envelope`` was read from, for the positions of errors.
        envelope: the values of the package.
        limits: the limits of a package.
        attachments_apart: whether attachments of the manifest may be absent from the package, as is
            allowed if the signature has the manifest shape (:func:`is_manifest_signed`).

    Raises:
        EnvelopeError: the first violation.
    """
    for fault in iter_rule_violations(tree, envelope, limits, attachments_apart=attachments_apart):
        raise fault


def iter_rule_violations(
    tree: etree._Element,
    envelope: Envelope,
    limits: PackageLimits = DEFAULT_LIMITS,
    *,
    attachments_apart: bool = False,
) -> Iterator[EnvelopeError]:
    """Yield an error for every rule that a package violates."""
    context = RuleContext(tree, envelope, limits, attachments_apart)
    if isinstance(envelope, DocumentEnvelope):
        for rule in DOCUMENT_RULES:
            yield from rule(context, envelope)
    elif isinstance(envelope, CustomMessage):
        for shared in SHARED_RULES:
            yield from shared(context, envelope)
    elif not (envelope.response_for.document_id or envelope.response_for.code):
        yield EnvelopeError(
            "business.document-missing",
            place=context.place((*_MESSAGE_HEADER_PATH, "ResponseFor")),
            rule="edXML status ResponseFor",
            expected="DocumentId | Code",
            got="–",
        )


def is_manifest_signed(tree: etree._Element) -> bool:
    """Return whether a package's signature references its attachments.

    Only such attachments may be detached.
    """
    for envelope in find_children(tree, EDXML_PREFIX + "edXMLEnvelope"):
        for header in find_children(envelope, EDXML_PREFIX + "edXMLHeader"):
            for signature in find_children(header, _SIGNATURE_TAG):
                for reference in signature.iter(_SIGNATURE_REFERENCE_TAG):
                    if reference.get("URI", "").startswith("cid:"):
                        return True
    return False


# --- the rules of document packages --------------------------------------------------------------


def _check_recipient_count(
    case: RuleContext, envelope: DocumentEnvelope | CustomMessage
) -> Iterator[EnvelopeError]:
    limit, got = case.limits.recipients, len(envelope.recipients)
    if got > limit:
        place = case.place((*_MESSAGE_HEADER_PATH, "To"), limit)
        yield EnvelopeError(
            "envelope.too-many-recipients", place=place, expected=f"≤ {limit}", got=got
        )


def _check_change_target(case: RuleContext, envelope: DocumentEnvelope) -> Iterator[EnvelopeError]:
    business = envelope.business
    if business.doc_type not in {BusinessType.RECALL, BusinessType.UPDATE}:
        return
    responses = envelope.response_for
    if business.document_id or any(response.document_id or response.code for response in responses):
        return
    yield EnvelopeError(
        "business.document-missing",
        place=case.place(_BUSINESS_PATH),
        expected="Bussiness/DocumentId | ResponseFor",
        got="–",
    )


def _check_updated_receivers(
    case: RuleContext, envelope: DocumentEnvelope
) -> Iterator[EnvelopeError]:
    business = envelope.business
    changes = business.doc_type is BusinessType.UPDATE and business.document_receiver
    if changes and not business.receivers:
        yield EnvelopeError(
            "business.receivers-missing",
            place=case.place((*_BUSINESS_PATH, "BussinessDocumentInfo")),
            expected="ReceiverList/Receiver ≥ 1",
            got=0,
        )


def _check_replacement_targets(
    case: RuleContext, envelope: DocumentEnvelope
) -> Iterator[EnvelopeError]:
    business = envelope.business
    if business.doc_type is BusinessType.REPLACE and not business.replacements:
        yield EnvelopeError(
            "business.replacements-missing",
            place=case.place(_BUSINESS_PATH),
            expected="ReplacementInfo ≥ 1",
            got=0,
        )


def _check_attachment_count(
    case: RuleContext, envelope: DocumentEnvelope | CustomMessage
) -> Iterator[EnvelopeError]:
    limit = case.limits.attachments
    for path, got in (
        (_REFERENCE_PATH, len(envelope.manifest)),
        (_ATTACHMENT_PATH, len(envelope.attachments)),
    ):
        if got > limit:
            place = case.place(path, limit)
            yield EnvelopeError("attachment.too-many", place=place, expected=f"≤ {limit}", got=got)


def _check_manifest_consistency(
    case: RuleContext, envelope: DocumentEnvelope | CustomMessage
) -> Iterator[EnvelopeError]:
    listed: dict[str, str | None] = {}
    for index, reference in enumerate(envelope.manifest):
        if reference.content_id in listed:
            place = case.place(_REFERENCE_PATH, index)
            yield EnvelopeError(
                "attachment.repeated", place=place, expected="1", got=reference.content_id
            )
        listed[reference.content_id] = reference.attachment_name
    inside: dict[str, str | None] = {}
    for index, attachment in enumerate(envelope.attachments):
        content_id, name = attachment.content_id, attachment.attachment_name
        if content_id in inside:
            place = case.place(_ATTACHMENT_PATH, index)
            yield EnvelopeError("attachment.repeated", place=place, expected="1", got=content_id)
        inside[content_id] = name
        if content_id not in listed:
            place = case.place(_ATTACHMENT_PATH, index)
            yield EnvelopeError("attachment.unlisted", place=place, expected=content_id, got="–")
        elif name and (stated := listed[content_id]) and name != stated:
            place = case.place(_ATTACHMENT_PATH, index)
            yield EnvelopeError(
                "attachment.name-mismatch",
                place=place,
                expected=quote_untrusted(stated),
                got=quote_untrusted(name),
            )
    for index, reference in enumerate(envelope.manifest):
        if reference.content_id not in inside:
            if not case.attachments_apart:
                place = case.place(_REFERENCE_PATH, index)
                yield EnvelopeError(
                    "attachment.missing", place=place, expected=reference.content_id, got="–"
                )
        elif not (reference.attachment_name or inside[reference.content_id]):
            place = case.place(_REFERENCE_PATH, index)
            yield EnvelopeError(
                "schema.missing-element",
                place=place,
                rule="edXML Reference",
                expected="AttachmentName",
                got="–",
            )


def _check_attachment_names(
    case: RuleContext, envelope: DocumentEnvelope | CustomMessage
) -> Iterator[EnvelopeError]:
    for path, names in (
        (_REFERENCE_PATH, [reference.attachment_name for reference in envelope.manifest]),
        (_ATTACHMENT_PATH, [attachment.attachment_name for attachment in envelope.attachments]),
    ):
        for index, name in enumerate(names):
            if name:
                yield from _iter_name_errors(case, path, index, name)


def _iter_name_errors(
    case: RuleContext, path: tuple[str, ...], index: int, name: str
) -> Iterator[EnvelopeError]:
    unsafe = UNSAFE_NAME_CHARACTERS.search(name)
    if unsafe is not None:
        place = case.place(path, index)
        got = f"U+{ord(unsafe[0]):04X} @ {unsafe.start()}"
        yield EnvelopeError("attachment.name-unsafe", place=place, expected="–", got=got)
    deceptive = next(filter(_has_mixed_scripts, _WORD.findall(name)), None)
    if deceptive is not None:
        place = case.place(path, index)
        yield EnvelopeError(
            "attachment.name-deceptive", place=place, expected="–", got=quote_untrusted(deceptive)
        )
    limit = case.limits.attachment_name_bytes
    size = len(normalize_unicode("NFC", name).encode("utf-8", "surrogatepass"))
    if size > limit:
        place = case.place(path, index)
        yield EnvelopeError(
            "attachment.name-too-long", place=place, expected=f"≤ {limit}", got=size
        )


def _has_mixed_scripts(word: str) -> bool:
    """Return whether a word mixes Latin letters with look-alikes from another script."""
    return word.translate(_LATIN_BY_CONFUSABLE) != word and _LATIN_LETTERS.search(word) is not None


def replace_confusable_letters(name: str) -> str:
    """Return a name with Latin letters in place of the look-alikes in its Latin words."""
    return _WORD.sub(
        lambda w: w[0].translate(_LATIN_BY_CONFUSABLE) if _has_mixed_scripts(w[0]) else w[0], name
    )


#: The rules for all packages with recipients and attachments, in the order of reporting.
SHARED_RULES: Final[
    tuple[Callable[[RuleContext, DocumentEnvelope | CustomMessage], Iterator[EnvelopeError]], ...]
] = (
    _check_recipient_count,
    _check_attachment_count,
    _check_manifest_consistency,
    _check_attachment_names,
)

#: Every rule of document packages, in the order in which they are reported.
DOCUMENT_RULES: Final[
    tuple[Callable[[RuleContext, DocumentEnvelope], Iterator[EnvelopeError]], ...]
] = (
    _check_recipient_count,
    _check_change_target,
    _check_updated_receivers,
    _check_replacement_targets,
    _check_attachment_count,
    _check_manifest_consistency,
    _check_attachment_names,
)
