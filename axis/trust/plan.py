"""Compute the canonical tags of a package, and find its signature among them.

The second verifier needs the canonical form of the tags, the position of the signature, and the
texts that belong to it. All of that depends only on the sequence of tags.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from axis.trust.algorithms import XMLDSIG_NAMESPACE
from axis.trust.lexical import LexicalError, NamespaceScope, StartTag, get_root_scope
from axis.trust.profile import QCVN_NAMESPACE
from axis.trust.values import SignatureShape

_XMLDSIG_NAMESPACE: Final = XMLDSIG_NAMESPACE.encode()
_QCVN_NAMESPACE: Final = QCVN_NAMESPACE.encode()
_TRACKED_ELEMENTS: Final = frozenset(
    (
        b"Signature",
        b"SignedInfo",
        b"SignatureValue",
        b"X509Certificate",
        b"edXMLEnvelope",
        b"ContentId",
        b"ContentTransferEncoded",
    )
)

TagSpan = tuple[int, int]  #: (first, last) tag, inclusive


@dataclass(slots=True)
class CanonicalizationPlan:
    """The canonical tags of a package and the positions of its signature elements.

    Positions are tag indexes. A text has the index of the tag before it.
    """

    #: canonical tags; an empty element includes its end tag
    tags: list[bytes] = field(default_factory=list)
    #: the signed envelope, in the manifest shape
    envelopes: list[TagSpan] = field(default_factory=list)
    signatures: list[TagSpan] = field(default_factory=list)
    signed_infos: list[TagSpan] = field(default_factory=list)
    values: list[int] = field(default_factory=list)
    certificates: list[int] = field(default_factory=list)
    #: (ContentId, content) of attachments outside the envelope
    kept: list[tuple[bytes, int]] = field(default_factory=list)


def get_canonicalization_plan(tags: Sequence[bytes], shape: SignatureShape) -> CanonicalizationPlan:
    """Return the canonicalization plan for a sequence of XML tags.

    Raises:
        LexicalError: the tags do not form a document.
    """
    plan = CanonicalizationPlan()
    scope = get_root_scope()
    #: for each open element: its tag, the outer scope, and the spans that its end tag closes
    stack: list[tuple[StartTag, NamespaceScope, list[TagSpan] | None, int]] = []
    for number, text in enumerate(tags):
        if text[:1] == b"/":
            if not stack:
                raise LexicalError("end tag without a start tag")
            tag, scope, spans, start = stack.pop()
            if text != tag.close and text.rstrip(b" \t\r\n") != tag.close:
                raise LexicalError("end tag does not match the start tag")
            plan.tags.append(tag.end)
            if spans is not None:
                spans.append((start, number))
            continue
        if not stack and number:
            raise LexicalError("the document must have exactly one root element")
        tag = scope.tag(text)
        spans = None
        if tag.local in _TRACKED_ELEMENTS:
            spans = _record_tracked_element(plan, tag, number, len(stack), shape)
            if spans is plan.signed_infos or spans is plan.envelopes:
                tag = scope.apex().tag(text)
        if tag.is_empty:
            plan.tags.append(tag.start + tag.end)
            if spans is not None:
                spans.append((number, number))
        else:
            plan.tags.append(tag.start)
            stack.append((tag, scope, spans, number))
            scope = tag.inner
    if stack or not plan.tags:
        raise LexicalError("the document must have exactly one root element")
    return plan


def _record_tracked_element(
    plan: CanonicalizationPlan, tag: StartTag, number: int, depth: int, shape: SignatureShape
) -> list[TagSpan] | None:
    """Record a signature-related XML element in the canonicalisation plan.

    The result is the list to which the element's span must be added, if any.
    """
    if tag.uri == _XMLDSIG_NAMESPACE:
        match tag.local:
            case b"Signature":
                return plan.signatures
            case b"SignedInfo":
                return plan.signed_infos
            case b"SignatureValue":
                plan.values.append(number)
            case b"X509Certificate":
                plan.certificates.append(number)
    elif tag.uri == _QCVN_NAMESPACE and shape is SignatureShape.MANIFEST:
        if tag.local == b"edXMLEnvelope" and depth == 1:
            return plan.envelopes
        if depth == 3 and tag.local in (b"ContentId", b"ContentTransferEncoded"):
            plan.kept.append((tag.local, number))
    return None
