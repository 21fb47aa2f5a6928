"""Sign a package, either as a whole or through its manifest.

A placeholder or old signature is removed. So are comments, which the axis refuses and which are not
signed. Nothing else in the document changes.

signxml makes the signature. :func:`_sign_without_signxml` covers the cases in which it cannot.
"""

from __future__ import annotations

import hashlib
from base64 import b64decode, b64encode
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from lxml import etree

from axis.envelope.errors import EnvelopeError
from axis.envelope.prescan import prescan_package
from axis.envelope.tree import parse_tree
from axis.errors import AxisError, Fact
from axis.trust import algorithms
from axis.trust.canonical import canonicalize_element, canonicalize_unsigned, require_unique_name
from axis.trust.certificates import Certificate, load_certificate
from axis.trust.keys import PrivateKey, load_key
from axis.trust.profile import (
    ENVELOPE_TAG,
    HEADER_TAG,
    QCVN_NAMESPACE,
    ROOT_TAG,
    SIGNATURE_TAG,
    list_id_attributes,
)
from axis.trust.values import MAX_SIGNXML_BYTES, SignatureShape
from axis.trust.verify import compute_attachment_digests

_PLACEHOLDER_TAGS: Final = (
    SIGNATURE_TAG,
    f"{{{QCVN_NAMESPACE}}}Signature",
    f"{{{QCVN_NAMESPACE}}}DigitalSignature",
)
_PARSER: Final = etree.XMLParser(
    resolve_entities=False, no_network=True, load_dtd=False, huge_tree=True
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Signer:
    """A loaded signing key with its certificate."""

    certificate: Certificate
    algorithm: str  #: the URI of the signature method
    #: returns the signature value in the format of XML Signature
    sign_bytes: Callable[[bytes], bytes]

    @classmethod
    def load(
        cls, certificate: Path | str, key: Path | str, *, password: bytes | None = None
    ) -> Signer:
        """Load a signer from certificate and key files in PEM or P12 format.

        Raises:
            AxisError: ``certificate.unreadable``, ``key.unreadable`` or ``key.permissions``.
        """
        found = load_certificate(Path(certificate), password=password)
        return create_signer(load_key(Path(key), password=password), found)

    def sign(self, unsigned: bytes, apart: Mapping[str, Path] | None = None) -> bytes:
        """Sign a package and return the signed bytes.

        Keep the result, because signing the package again produces different bytes.

        Args:
            unsigned: the package.
            apart: the files of the detached attachments by ContentId, to be uploaded before the
                package. Their content is removed from the package.

        Raises:
            AxisError: ``signature.not-signable`` or ``signature.attachment``, as for
                :func:`sign_package`.
        """
        if not apart:
            return sign_package(unsigned, self)
        digests = {}
        for name, path in apart.items():
            with path.open("rb") as file:
                digests[name] = hashlib.file_digest(file, "sha256").digest()
        return sign_package(
            _remove_attachments(unsigned, apart), self, SignatureShape.MANIFEST, apart=digests
        )


def create_signer(key: PrivateKey, certificate: Certificate, *, pss: bool = False) -> Signer:
    """Create a signer from a private key and its certificate.

    The signer uses SHA-384 for a P-384 key and SHA-256 otherwise.

    Raises:
        AxisError: ``key.unreadable``: the key does not belong to the certificate.
    """
    public = key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    named = certificate.key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    if public != named:
        raise AxisError(
            "key.unreadable", path="key", problem="key.of-another", subject=certificate.subject
        )
    match key:
        case rsa.RSAPrivateKey() if pss:
            scheme = padding.PSS(padding.MGF1(hashes.SHA256()), 32)
            return _build_signer(
                certificate,
                algorithms.RSA_PSS_SHA256,
                lambda data: key.sign(data, scheme, hashes.SHA256()),
            )
        case rsa.RSAPrivateKey():
            return _build_signer(
                certificate,
                algorithms.RSA_SHA256,
                lambda data: key.sign(data, padding.PKCS1v15(), hashes.SHA256()),
            )
        case ec.EllipticCurvePrivateKey():
            large = key.key_size > 256
            kind = hashes.SHA384() if large else hashes.SHA256()
            size = (key.key_size + 7) // 8
            return _build_signer(
                certificate,
                algorithms.ECDSA_SHA384 if large else algorithms.ECDSA_SHA256,
                lambda data: _convert_der_to_p1363(key.sign(data, ec.ECDSA(kind)), size),
            )
        case ed25519.Ed25519PrivateKey():
            return _build_signer(certificate, algorithms.ED25519, key.sign)


def sign_package(
    unsigned: bytes,
    signer: Signer,
    shape: SignatureShape = SignatureShape.WHOLE,
    *,
    apart: Mapping[str, bytes] | None = None,
) -> bytes:
    """Sign a package, adding the signature as the last child of ``edXMLHeader``.

    Args:
        unsigned: the package.
        signer: the signing key.
        shape: whether the signature covers the whole document or the manifest.
        apart: for the manifest shape, the SHA-256 of each detached attachment by ContentId.

    Raises:
        AxisError: ``signature.not-signable``: it is not well-formed, has a document type or
            processing instructions, does not have exactly one envelope with one header, or its
            attachments do not match its manifest.
    """
    root = _parse_for_signing(unsigned)
    envelope, header = _find_envelope_and_header(root)
    for placeholder in [child for child in header if child.tag in _PLACEHOLDER_TAGS]:
        if placeholder.tail and placeholder.tail.strip():
            raise AxisError(
                "signature.not-signable",
                reason="edXMLHeader contains text between its child elements",
            )
        header.remove(placeholder)
    if next(root.iter(f"{{{algorithms.XMLDSIG_NAMESPACE}}}*"), None) is not None:
        raise AxisError(
            "signature.not-signable", reason="the package has a signature outside edXMLHeader"
        )
    uri, digests = "", {}
    if shape is SignatureShape.MANIFEST:
        uri, digests = (
            f"#{_ensure_envelope_id(root, envelope)}",
            compute_attachment_digests(root, apart),
        )
    signed = None
    if signer.algorithm != algorithms.ED25519 and len(unsigned) <= MAX_SIGNXML_BYTES:
        signed = _sign_with_signxml(root, header, signer, uri, digests)
    if signed is None:
        signed = root
        _sign_without_signxml(envelope if uri else root, header, signer, uri, digests)
    return etree.tostring(signed.getroottree(), xml_declaration=True, encoding="UTF-8")


def sign_modified_package(package: bytes, signer: Signer) -> bytes:
    """Re-sign a modified package, covering the same parts as its previous signature.

    The digests of detached attachments are taken from the previous signature.

    Raises:
        AxisError: ``signature.not-signable``, as for :func:`sign_package`.
    """
    root = _parse_for_signing(package)
    inside = {
        (name.text or "").strip().removeprefix("cid:")
        for name in root.iterfind(
            f"{{{QCVN_NAMESPACE}}}AttachmentEncoded/{{{QCVN_NAMESPACE}}}Attachment/{{{QCVN_NAMESPACE}}}ContentId"
        )
    }
    signed = {
        uri.removeprefix("cid:"): b64decode(
            reference.findtext(f"{{{algorithms.XMLDSIG_NAMESPACE}}}DigestValue") or ""
        )
        for reference in root.iter(f"{{{algorithms.XMLDSIG_NAMESPACE}}}Reference")
        if (uri := reference.get("URI", "")).startswith("cid:")
    }
    if not signed:
        return sign_package(package, signer)
    apart = {name: digest for name, digest in signed.items() if name not in inside}
    return sign_package(package, signer, SignatureShape.MANIFEST, apart=apart)


def _remove_attachments(unsigned: bytes, names: Collection[str]) -> bytes:
    """Return a package with the content of the named attachments removed."""
    root = _parse_for_signing(unsigned)
    for encoded in root.findall(f"{{{QCVN_NAMESPACE}}}AttachmentEncoded"):
        for attachment in encoded.findall(f"{{{QCVN_NAMESPACE}}}Attachment"):
            name = (
                attachment.findtext(f"{{{QCVN_NAMESPACE}}}ContentId", "")
                .strip()
                .removeprefix("cid:")
            )
            if name in names:
                encoded.remove(attachment)
        if len(encoded) == 0:
            root.remove(encoded)
    return etree.tostring(root, encoding="UTF-8")


def _build_signer(
    certificate: Certificate, algorithm: str, sign_bytes: Callable[[bytes], bytes]
) -> Signer:
    return Signer(certificate=certificate, algorithm=algorithm, sign_bytes=sign_bytes)


def _convert_der_to_p1363(der: bytes, size: int) -> bytes:
    r, s = decode_dss_signature(der)
    return r.to_bytes(size, "big") + s.to_bytes(size, "big")


def _parse_for_signing(unsigned: bytes) -> etree._Element:
    try:
        root = etree.fromstring(unsigned, parser=_PARSER)
    except (etree.XMLSyntaxError, ValueError) as error:
        facts: dict[str, Fact] = {"reason": "the package is not well-formed XML"}
        place = None
        try:
            prescan_package(unsigned)
            parse_tree(unsigned)
        except EnvelopeError as found:  # this error identifies the file type
            facts |= {"problem": found.code, **found.facts}
            place = found.place
        raise AxisError("signature.not-signable", place=place, **facts) from error
    document = root.getroottree()
    if document.docinfo.internalDTD is not None:
        raise AxisError(
            "signature.not-signable", reason="the package contains a DOCTYPE declaration"
        )
    # Comments are removed, and the texts around them are joined, as in C14N.
    etree.strip_tags(document, etree.Comment)
    if next(root.iter(etree.ProcessingInstruction, etree.Entity), None) is not None:
        raise AxisError(
            "signature.not-signable",
            reason="the package contains a processing instruction or an entity reference",
        )
    if root.getprevious() is not None or root.getnext() is not None:
        raise AxisError(
            "signature.not-signable", reason="the package has content outside its root element"
        )
    return root


def _find_envelope_and_header(root: etree._Element) -> tuple[etree._Element, etree._Element]:
    elements = list(root.iter(ENVELOPE_TAG, HEADER_TAG))
    headers = root.findall(f"{ENVELOPE_TAG}/{HEADER_TAG}")
    if root.tag != ROOT_TAG or len(headers) != 1 or len(elements) != 2:
        raise AxisError(
            "signature.not-signable",
            reason="the package must have exactly one edXML/edXMLEnvelope/edXMLHeader element",
        )
    return elements[0], elements[1]


def _ensure_envelope_id(root: etree._Element, envelope: etree._Element) -> str:
    if envelope.get("Id") is None:
        envelope.set("Id", "envelope")
    ids = list_id_attributes(root)
    if len(ids) != 1:
        raise AxisError(
            "signature.not-signable",
            reason="this signature format does not allow an Id attribute on any element other "
            "than edXMLEnvelope",
        )
    return ids[0]


def _sign_with_signxml(
    root: etree._Element,
    header: etree._Element,
    signer: Signer,
    uri: str,
    digests: Mapping[str, bytes],
) -> etree._Element | None:
    """Return a signed copy of the tree, or None if signxml cannot process it."""
    # A process that only handles signers does not load signxml.
    from axis.trust.signxml_signer import create_external_key, sign_tree

    def complete_references(signature: etree._Element, **_settings: object) -> None:
        # signxml prefers the root's Id to the empty URI, and cannot refer to attachments.
        signature[0][-1].set("URI", uri)
        _add_attachment_references(signature[0], digests)

    placeholder = _add_signature(header, Id="placeholder")
    try:
        # This refuses an element that verifiers could mistake for the signature.
        require_unique_name(root, placeholder)
        key = create_external_key(signer.certificate.key, signer.sign_bytes)
        return sign_tree(
            root, key, signer.algorithm, signer.certificate.der, uri, complete_references
        )
    finally:
        header.remove(placeholder)


def _sign_without_signxml(
    content: etree._Element,
    header: etree._Element,
    signer: Signer,
    uri: str,
    digests: Mapping[str, bytes],
) -> None:
    """Add the signature that signxml would make, for Ed25519 and in the cases where it cannot.

    signxml needs too much memory above :data:`MAX_SIGNXML_BYTES`, and cannot copy an envelope that
    is followed by an escaped carriage return.
    """
    signature = _add_signature(header)
    info = _add_child(signature, "SignedInfo")
    _add_child(info, "CanonicalizationMethod", Algorithm=algorithms.EXCLUSIVE_C14N)
    _add_child(info, "SignatureMethod", Algorithm=signer.algorithm)
    reference = _add_child(info, "Reference", URI=uri)
    transforms = _add_child(reference, "Transforms")
    _add_child(transforms, "Transform", Algorithm=algorithms.ENVELOPED_TRANSFORM)
    _add_child(transforms, "Transform", Algorithm=algorithms.EXCLUSIVE_C14N)
    covered = canonicalize_unsigned(content, signature)
    _add_digest(reference, algorithms.compute_digest("sha256", covered))
    _add_attachment_references(info, digests)
    _add_child(signature, "SignatureValue", signer.sign_bytes(canonicalize_element(info)))
    data = _add_child(_add_child(signature, "KeyInfo"), "X509Data")
    _add_child(data, "X509Certificate", signer.certificate.der)


def _add_signature(header: etree._Element, **attributes: str) -> etree._Element:
    signature = etree.Element(SIGNATURE_TAG, attributes, {"ds": algorithms.XMLDSIG_NAMESPACE})
    header.append(signature)
    return signature


def _add_attachment_references(info: etree._Element, digests: Mapping[str, bytes]) -> None:
    for name, digest in digests.items():
        _add_digest(_add_child(info, "Reference", URI=f"cid:{name}"), digest)


def _add_digest(reference: etree._Element, digest: bytes) -> None:
    _add_child(reference, "DigestMethod", Algorithm=algorithms.SHA256)
    _add_child(reference, "DigestValue", digest)


def _add_child(
    parent: etree._Element, name: str, value: bytes | None = None, **attributes: str
) -> etree._Element:
    child = etree.SubElement(parent, f"{{{algorithms.XMLDSIG_NAMESPACE}}}{name}", attributes)
    child.text = None if value is None else b64encode(value).decode()
    return child
