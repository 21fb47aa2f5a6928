"""Verify the signature of a package: exclusive C14N, SHA-2 and the certificate's key.

Steps, in this order; the first failure refuses the package:

1. The signature has the exact form of the profile (:mod:`axis.trust.profile`).
2. The certificate in KeyInfo is readable, and its key is strong and fits the method.
3. The value is the key's signature over the canonical SignedInfo.
4. The content (the whole document, or the envelope) has the signed digest.
5. In the manifest shape: manifest, signed references and attachments match one to one, and every
   attachment inside the package has the signed digest.

The caller must still check the certificate (:mod:`axis.trust.registry`), compare the detached
attachments, and read fields only from this tree. In the whole shape, any part of the tree may be
used. In the manifest shape, only ``edXMLEnvelope`` may be used, and the content of attachments by
the ContentId in the manifest.
"""

from __future__ import annotations

import hmac
from collections.abc import Mapping, Sized
from typing import Final

from lxml import etree

from axis.envelope.base64 import decode_base64_chunks
from axis.envelope.package import StepGenerator
from axis.envelope.skeleton import PackageSkeleton
from axis.errors import AxisError, ErrorLocation
from axis.trust.algorithms import compute_digest, is_key_compatible, is_valid_signature
from axis.trust.canonical import canonicalize_element, canonicalize_unsigned
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.profile import (
    ENVELOPE_TAG,
    QCVN_NAMESPACE,
    ParsedReference,
    ParsedSignature,
    check_signature_profile,
    get_source_line,
)
from axis.trust.values import (
    CanonicalSignedData,
    SignatureShape,
    SignedAttachment,
    VerifiedSignature,
)

_MANIFEST_REFERENCE_PATH: Final = (
    f"{{{QCVN_NAMESPACE}}}edXMLBody/{{{QCVN_NAMESPACE}}}edXMLManifest/{{{QCVN_NAMESPACE}}}Reference"
)
_ATTACHMENT_ENCODED_TAG: Final = f"{{{QCVN_NAMESPACE}}}AttachmentEncoded"
_ATTACHMENT_TAG: Final = f"{{{QCVN_NAMESPACE}}}Attachment"
_CONTENT_ID_TAG: Final = f"{{{QCVN_NAMESPACE}}}ContentId"
_ATTACHMENT_NAME_TAG: Final = f"{{{QCVN_NAMESPACE}}}AttachmentName"
_CONTENT_TAG: Final = f"{{{QCVN_NAMESPACE}}}ContentTransferEncoded"
_ATTACHMENT_CHILD_TAGS: Final = frozenset(
    f"{{{QCVN_NAMESPACE}}}{name}"
    for name in (
        "ContentId",
        "AttachmentName",
        "Description",
        "ContentType",
        "ContentTransferEncoded",
    )
)


def verify_package_signature(
    root: etree._Element,
    *,
    skeleton: PackageSkeleton | None = None,
    apart: Mapping[str, Mapping[str, bytes]] | None = None,
) -> VerifiedSignature:
    """Verify the signature of a package.

    See :func:`verify_with_canonical_data` for details.
    """
    return verify_with_canonical_data(root, skeleton=skeleton, apart=apart)[0]


def verify_with_canonical_data(
    root: etree._Element,
    *,
    skeleton: PackageSkeleton | None = None,
    apart: Mapping[str, Mapping[str, bytes]] | None = None,
) -> tuple[VerifiedSignature, CanonicalSignedData]:
    """Verify a package's signature and return it with the canonical signed bytes.

    The XML tree is not modified.

    Args:
        root: the ``edXML`` element of the whole document, or of its skeleton.
        skeleton: if ``root`` is a skeleton, the texts that its marks stand for.
        apart: known digests of detached attachments, by ContentId without ``cid:`` and by digest
            name.

    Returns:
        The signature, and the input of :func:`axis.trust.second_verifier.compare_verifiers`.

    Raises:
        AxisError: one of the ``signature.…`` codes, ``certificate.unreadable`` or
            ``certificate.weak-key``; all of them have fault INPUT.
    """
    claim = check_signature_profile(root)
    certificate = parse_der_certificate(claim.certificate_der)
    signed_info = canonicalize_element(claim.signed_info)
    _verify_signature_value(claim, certificate, signed_info)
    content = root if claim.shape is SignatureShape.WHOLE else claim.envelope
    covered = b"".join(canonicalize_unsigned(content, claim.signature))
    restored = [covered] if skeleton is None else skeleton.restore(covered)
    if claim.shape is SignatureShape.MANIFEST:
        restored = [covered]  # the attachments are outside
    _check_digest(claim.content, compute_digest(claim.content.digest_name, restored))
    attachments: tuple[SignedAttachment, ...] = ()
    contents: dict[str, bytes] = {}
    if claim.shape is SignatureShape.MANIFEST:
        attachments = _verify_attachments(root, claim, apart or {}, skeleton, contents)
    verified = VerifiedSignature(
        shape=claim.shape,
        algorithm=claim.algorithm,
        certificate_der=certificate.der,
        certificate_sha256=certificate.sha256,
        spki_sha256=certificate.spki_sha256,
        attachments=attachments,
    )
    return verified, CanonicalSignedData(
        covered, signed_info, claim.value, claim.content.digest, contents
    )


def verify_signature_in_steps(
    root: etree._Element,
    *,
    skeleton: PackageSkeleton | None = None,
    apart: Mapping[str, Mapping[str, bytes]] | None = None,
) -> StepGenerator[tuple[VerifiedSignature, CanonicalSignedData]]:
    """Run :func:`verify_with_canonical_data` as a generator, for programs of earlier releases."""
    yield
    return verify_with_canonical_data(root, skeleton=skeleton, apart=apart)


def compute_attachment_digests(
    root: etree._Element, apart: Mapping[str, bytes] | None = None
) -> dict[str, bytes]:
    """Map each attachment's ContentId to its SHA-256 digest, in manifest order.

    Digests of attachments that are not in the package come from ``apart``.

    Raises:
        AxisError: ``signature.attachment``: manifest and attachments do not match one to one.
    """
    envelope = root.find(ENVELOPE_TAG)
    names = {} if envelope is None else _read_manifest_names(envelope)
    digests: dict[str, bytes] = {}
    for attachment in [] if envelope is None else _list_inline_attachments(root, envelope):
        content_id = _get_content_id(attachment)
        if content_id not in names or content_id in digests:
            reason = (
                "the attachment appears more than once"
                if content_id in digests
                else "the attachment is not listed in the manifest"
            )
            raise AxisError("signature.attachment", content_id=content_id, reason=reason)
        digests[content_id] = _compute_attachment_digest(attachment, content_id, "sha256", None)
    for content_id, value in (apart or {}).items():
        if content_id not in names or content_id in digests:
            reason = (
                "the attachment is both inline and detached"
                if content_id in digests
                else "the attachment is not listed in the manifest"
            )
            raise AxisError("signature.attachment", content_id=content_id, reason=reason)
        digests[content_id] = value
    for content_id in names.keys() - digests.keys():
        raise AxisError(
            "signature.attachment",
            content_id=content_id,
            reason="the attachment is listed in the manifest but is missing",
        )
    return {content_id: digests[content_id] for content_id in names}


def _verify_signature_value(
    claim: ParsedSignature, certificate: Certificate, signed_info: bytes
) -> None:
    if not is_key_compatible(claim.method, certificate.key):
        raise AxisError(
            "signature.algorithm",
            got=claim.algorithm,
            reason="the algorithm does not match the certificate's key type",
        )
    if not is_valid_signature(claim.method, certificate.key, claim.value, signed_info):
        raise AxisError("signature.value-mismatch")


def _check_digest(reference: ParsedReference, actual: bytes) -> None:
    if not hmac.compare_digest(reference.digest, actual):
        # An empty URI refers to the whole package, so the message has no part to name.
        exact = {} if reference.uri else {"problem": "signature.edited-package"}
        raise AxisError(
            "signature.digest-mismatch",
            place=None,
            uri=reference.uri,
            expected=reference.digest.hex(),
            got=actual.hex(),
            **exact,
        )


def _verify_attachments(
    root: etree._Element,
    claim: ParsedSignature,
    apart: Mapping[str, Mapping[str, bytes]],
    skeleton: PackageSkeleton | None,
    contents: dict[str, bytes],
) -> tuple[SignedAttachment, ...]:
    """Verify each attachment against its signed digest.

    The manifest entries, signature references and attachments must match one to one.
    """
    names = _read_manifest_names(claim.envelope)
    signed = {reference.uri.removeprefix("cid:"): reference for reference in claim.attachments}
    for content_id in names.keys() ^ signed.keys():
        reason = (
            "the attachment is listed in the manifest but is not signed"
            if content_id in names
            else "the attachment is not listed in the manifest"
        )
        raise AxisError("signature.attachment", content_id=content_id, reason=reason)
    inline: set[str] = set()
    for attachment in _list_inline_attachments(root, claim.envelope):
        content_id = _get_content_id(attachment)
        if content_id not in signed or content_id in inline:
            reason = (
                "the attachment appears more than once"
                if content_id in inline
                else "the attachment is neither listed in the manifest nor signed"
            )
            raise AxisError("signature.attachment", content_id=content_id, reason=reason)
        inline_name = attachment.findtext(_ATTACHMENT_NAME_TAG)
        if inline_name is not None and inline_name != names[content_id]:
            raise AxisError(
                "signature.attachment",
                content_id=content_id,
                reason="the attachment name differs from the signed name",
            )
        inline.add(content_id)
        reference = signed[content_id]
        actual = _compute_attachment_digest(attachment, content_id, reference.digest_name, skeleton)
        _check_digest(reference, actual)
        contents[content_id] = actual
    for content_id, digests in apart.items():
        if content_id in signed and content_id not in inline:
            reference = signed[content_id]
            _check_digest(reference, digests.get(reference.digest_name, b""))
    return tuple(
        SignedAttachment(
            content_id=content_id,
            digest_name=reference.digest_name,
            digest=reference.digest,
            inline=content_id in inline or content_id in apart,
        )
        for content_id, reference in signed.items()
    )


def _list_inline_attachments(
    root: etree._Element, envelope: etree._Element
) -> list[etree._Element]:
    """Return the inline attachments, refusing any other content outside the envelope."""
    attachments: list[etree._Element] = []
    _refuse_unsigned_content(root, root.attrib)
    for part in root:
        if part is envelope:
            continue
        if part.tag != _ATTACHMENT_ENCODED_TAG or part is not root.find(_ATTACHMENT_ENCODED_TAG):
            raise AxisError(
                "signature.uncovered",
                element=str(part.tag),
                place=ErrorLocation(line=get_source_line(part)),
            )
        _refuse_unsigned_content(part, part.attrib)
        for element in part:
            _refuse_unsigned_content(element, element.attrib)
            if element.tag != _ATTACHMENT_TAG:
                raise AxisError(
                    "signature.uncovered",
                    element=str(element.tag),
                    place=ErrorLocation(line=get_source_line(element)),
                )
            for leaf in element:
                if len(leaf) or leaf.tag not in _ATTACHMENT_CHILD_TAGS:
                    raise AxisError(
                        "signature.uncovered",
                        element=str(leaf.tag),
                        place=ErrorLocation(line=get_source_line(leaf)),
                    )
            attachments.append(element)
    return attachments


def _refuse_unsigned_content(element: etree._Element, attributes: Sized) -> None:
    texts = [element.text, *(child.tail for child in element)]
    if attributes or any(text and text.strip() for text in texts):
        name = etree.QName(element).localname
        raise AxisError(
            "signature.uncovered",
            element=f"text or an attribute of {name}",
            place=ErrorLocation(line=get_source_line(element)),
        )


def _read_manifest_names(envelope: etree._Element) -> dict[str, str | None]:
    """Return the attachment names in the manifest, by ContentId."""
    names: dict[str, str | None] = {}
    for reference in envelope.iterfind(_MANIFEST_REFERENCE_PATH):
        content_id = _get_content_id(reference)
        if content_id in names:
            raise AxisError(
                "signature.attachment",
                content_id=content_id,
                reason="the attachment is listed twice in the manifest",
            )
        names[content_id] = reference.findtext(_ATTACHMENT_NAME_TAG)
    return names


def _get_content_id(element: etree._Element) -> str:
    ids = element.findall(_CONTENT_ID_TAG)
    text = (ids[0].text or "").strip() if len(ids) == 1 and not len(ids[0]) else ""
    if not text:
        raise AxisError(
            "signature.attachment",
            content_id="–",
            reason="the attachment must have exactly one ContentId",
        )
    return text.removeprefix("cid:")


def _compute_attachment_digest(
    attachment: etree._Element, content_id: str, digest_name: str, skeleton: PackageSkeleton | None
) -> bytes:
    """Return a digest of the decoded bytes of an inline attachment."""
    contents = attachment.findall(_CONTENT_TAG)
    if len(contents) != 1 or len(contents[0]):
        raise AxisError(
            "signature.attachment",
            content_id=content_id,
            reason="the attachment must have exactly one content element, containing only text",
        )
    text = contents[0].text or ""
    number = None if skeleton is None else skeleton.number(text)
    if skeleton is None or number is None:
        return compute_digest(digest_name, decode_base64_chunks(text))
    if digest_name == "sha256":
        return skeleton.content(number).sha256
    return compute_digest(digest_name, skeleton.decoded(number))
