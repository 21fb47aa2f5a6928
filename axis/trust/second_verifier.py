"""Verify a signature a second time, with our own tokenizer and canonicalization.

This is the second opinion for every package that the relay handles. It shares the certificate,
SHA-2 and the signature primitive with the first verification, but not the parser, the
canonicalization, or the code that locates the signature's parts. Both must produce the same
canonical bytes of SignedInfo and of the signed content; then the digests and the signature check
need not be repeated.
"""

from __future__ import annotations

import hashlib
import re
from base64 import b64decode
from typing import Final

from axis.envelope.base64 import decode_base64_chunks
from axis.envelope.skeleton import PackageSkeleton
from axis.errors import AxisError
from axis.trust.algorithms import DIGEST_METHODS, SIGNATURE_METHODS, is_valid_signature
from axis.trust.certificates import parse_der_certificate
from axis.trust.lexical import LexicalError, canonicalize_text, decode_xml_text, tokenize_xml
from axis.trust.plan import CanonicalizationPlan, TagSpan, get_canonicalization_plan
from axis.trust.values import CanonicalSignedData, SignatureShape, VerifiedSignature

_REFERENCE: Final = re.compile(
    rb'<(?:[\w.-]+:)?Reference(?: Id="[^"]*")? URI="([^"]*)">'
    rb"(?:\s*<((?:[\w.-]+:)?)Transforms(?: Id=\"[^\"]*\")?>.*?</\2Transforms>)?"
    rb'\s*<(?:[\w.-]+:)?DigestMethod Algorithm="([^"]*)">\s*</(?:[\w.-]+:)?DigestMethod>'
    rb"\s*<(?:[\w.-]+:)?DigestValue(?: Id=\"[^\"]*\")?>([^<]*)</",
    re.DOTALL,
)


def compare_verifiers(
    skeleton: PackageSkeleton, verified: VerifiedSignature, first: CanonicalSignedData
) -> None:
    """Check that the second verifier computes the same canonical bytes as the first.

    Args:
        skeleton: the exact bytes received, with marks in place of large attachments.
        verified: the result of the first verification.
        first: the canonical bytes of the first verification.

    Raises:
        AxisError: ``signature.verifiers-disagree``: the bytes differ, or the second verifier cannot
            parse the package.
    """
    try:
        reason = _find_difference(_TokenizedPackage(skeleton, verified.shape), verified, first)
    except (LexicalError, ValueError, KeyError, IndexError, AxisError) as error:
        reason = f"{type(error).__name__}: {str(error)[:120]}"
    if reason is not None:
        got = hashlib.sha256(skeleton.skeleton).hexdigest()
        raise AxisError("signature.verifiers-disagree", reason=reason, got=got)


def verify_independently(body: bytes, verified: VerifiedSignature) -> None:
    """Verify a signature from scratch using the second verifier.

    Only the result of the first verification is used, for comparison; :func:`compare_verifiers`
    gives the same assurance at a fraction of the cost.

    Raises:
        AxisError: ``signature.verifiers-disagree``: the signature is invalid, or the second
            verifier cannot parse the package.
    """
    try:
        reason = _find_signature_error(
            _TokenizedPackage(PackageSkeleton(body, ()), verified.shape), verified
        )
    except (LexicalError, ValueError, KeyError, IndexError, AxisError) as error:
        reason = f"{type(error).__name__}: {str(error)[:120]}"
    if reason is not None:
        raise AxisError(
            "signature.verifiers-disagree", reason=reason, got=hashlib.sha256(body).hexdigest()
        )


class _TokenizedPackage:
    """A package's canonical bytes and signature elements, derived from its XML tokens."""

    def __init__(self, skeleton: PackageSkeleton, shape: SignatureShape) -> None:
        read = tokenize_xml(skeleton.skeleton)
        self.skeleton = skeleton
        self.plan: CanonicalizationPlan = get_canonicalization_plan(read.tags, shape)
        self.texts = read.texts
        if read.texts[-1].strip(b" \t\r\n"):
            raise LexicalError("text after the root element")
        canonical = (
            read.texts if read.is_plain else [canonicalize_text(text) for text in read.texts]
        )
        # Tags and texts alternate: tag n is at index 2n, its text at 2n + 1.
        self._pieces: list[bytes] = [b""] * (2 * len(canonical))
        self._pieces[0::2] = self.plan.tags
        self._pieces[1::2] = canonical
        self._pieces[-1] = b""  # outside the root element
        one_envelope = len(self.plan.envelopes) == (shape is SignatureShape.MANIFEST)
        if len(self.plan.signatures) != 1 or len(self.plan.signed_infos) != 1 or not one_envelope:
            raise LexicalError(
                f"found {len(self.plan.signatures)} signatures, "
                f"{len(self.plan.signed_infos)} SignedInfo elements and "
                f"{len(self.plan.envelopes)} signed envelopes"
            )
        self.whole: TagSpan = (
            self.plan.envelopes[0]
            if one_envelope and self.plan.envelopes
            else (
                0,
                len(canonical) - 1,
            )
        )

    def get_signed_info(self) -> bytes:
        """Return the canonical form of SignedInfo."""
        start, end = self.plan.signed_infos[0]
        return b"".join(self._pieces[2 * start : 2 * end + 1])

    def get_covered_content(self) -> bytes:
        """Return the canonical form of the content that the digest covers."""
        (first, last), (start, end) = self.whole, self.plan.signatures[0]
        if not first < start <= end < last:
            raise LexicalError("the signature is outside the element that it signs")
        return b"".join(
            self._pieces[2 * first : 2 * start] + self._pieces[2 * end + 1 : 2 * last + 1]
        )

    def get_signature_value(self) -> bytes:
        """Return the signature's value."""
        (number,) = self.plan.values
        return _decode_base64(self.texts[number])

    def list_certificates(self) -> list[bytes]:
        """Return the certificates that are embedded in the signature."""
        return [_decode_base64(self.texts[number]) for number in self.plan.certificates]

    def get_attachment_contents(self) -> dict[str, str | int]:
        """Map each attachment's ContentId to its Base64 text or placeholder number."""
        first, last = self.whole
        contents: dict[str, str | int] = {}
        name = ""
        for local, number in self.plan.kept:
            if first <= number <= last:
                continue  # a ContentId of the manifest, inside the envelope
            text = self.texts[number]
            if local == b"ContentId":
                name = decode_xml_text(text).strip().removeprefix("cid:")
            elif name in contents:
                raise LexicalError("duplicate attachment")
            else:
                mark = self.skeleton.number(text)
                contents[name] = decode_xml_text(text) if mark is None else mark
        return contents


def _find_difference(
    package: _TokenizedPackage, verified: VerifiedSignature, first: CanonicalSignedData
) -> str | None:
    """Describe the first difference between the two verifiers, or return None."""
    if package.list_certificates() != [verified.certificate_der]:
        return "the certificate differs"
    if package.get_signature_value() != first.value:
        return "the signature value differs"
    if package.get_signed_info() != first.signed_info:
        return "the canonical form of SignedInfo differs"
    if package.get_covered_content() != first.covered:
        return "the canonical form of the signed content differs"
    references = _REFERENCE.findall(first.signed_info)
    if len(references) != 1 + len(verified.attachments):
        return f"{len(references)} references"
    digests = {decode_xml_text(uri): _decode_base64(value) for uri, _, _, value in references}
    (content_uri,) = digests.keys() - {
        f"cid:{attachment.content_id}" for attachment in verified.attachments
    }
    if digests[content_uri] != first.digest:
        return "the digest of the signed content differs"
    if verified.shape is not SignatureShape.MANIFEST:
        return None
    contents = package.get_attachment_contents()
    if contents.keys() != first.contents.keys():
        return "the list of attachments differs"
    for attachment in verified.attachments:
        content = contents.get(attachment.content_id)
        if content is None:
            continue  # it is sent separately
        if isinstance(content, int) and attachment.digest_name == "sha256":
            actual = package.skeleton.content(content).sha256
        else:
            actual = _compute_attachment_digest(package, content, attachment.digest_name)
        if actual != attachment.digest or digests[f"cid:{attachment.content_id}"] != actual:
            return f"the digest of attachment cid:{attachment.content_id} differs"
    return None


def _find_signature_error(package: _TokenizedPackage, verified: VerifiedSignature) -> str | None:
    """Return the second verifier's reason for rejecting a signature, or None."""
    if package.list_certificates() != [verified.certificate_der]:
        return "the certificate differs"
    signed_info = package.get_signed_info()
    key = parse_der_certificate(verified.certificate_der).key
    if not is_valid_signature(
        SIGNATURE_METHODS[verified.algorithm], key, package.get_signature_value(), signed_info
    ):
        return "the signature value does not match SignedInfo"
    references = _REFERENCE.findall(signed_info)
    if len(references) != 1 + len(verified.attachments):
        return f"{len(references)} references"
    detached = {attachment.content_id for attachment in verified.apart}
    contents = package.get_attachment_contents()
    for uri, _, method, value in references:
        name = DIGEST_METHODS[method.decode()]
        if uri.startswith(b"cid:"):
            content_id = decode_xml_text(uri[4:])
            if content_id not in contents and content_id in detached:
                continue
            actual = _compute_attachment_digest(package, contents[content_id], name)
        else:
            actual = hashlib.new(name, package.get_covered_content()).digest()
        if actual != _decode_base64(value):
            return f"the digest of {uri.decode(errors='replace')} differs"
    return None


def _decode_base64(text: bytes) -> bytes:
    """Decode Base64 text that may contain ``&#13;`` line breaks.

    Java's XML Signature implementation writes such line breaks.
    """
    return b64decode(decode_xml_text(text))


def _compute_attachment_digest(package: _TokenizedPackage, content: str | int, name: str) -> bytes:
    hasher = hashlib.new(name)
    pieces = (
        decode_base64_chunks(content)
        if isinstance(content, str)
        else package.skeleton.decoded(content)
    )
    for piece in pieces:
        hasher.update(piece)
    return hasher.digest()
