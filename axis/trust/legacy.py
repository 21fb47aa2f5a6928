"""Verify the signatures of existing systems: RSA with SHA-1, often in the wrong namespace.

They are accepted only if an administrator has allowed a system to send them until a date, and are
then marked as weak, because SHA-1 no longer proves integrity. The accepted form is as narrow as
possible: one reference to the whole document, the enveloped transform and at most one
canonicalization, and one certificate with a strong key. An invalid legacy signature is an error,
which only a VXP link's policy can tolerate. A placeholder, which only has the form of a signature,
counts as no signature.
"""

from __future__ import annotations

import binascii
import hashlib
import hmac
from collections.abc import Mapping
from typing import Final

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from lxml import etree

from axis.errors import AxisError
from axis.trust.algorithms import (
    DIGEST_METHODS,
    ENVELOPED_TRANSFORM,
    EXCLUSIVE_C14N,
    XMLDSIG_NAMESPACE,
)
from axis.trust.canonical import canonicalize_element, split_around_signature
from axis.trust.certificates import parse_der_certificate
from axis.trust.errors import UnsignedPackageError
from axis.trust.profile import ENVELOPE_TAG, HEADER_TAG, QCVN_NAMESPACE, refuse_foreign_nodes
from axis.trust.values import SignatureShape, SignatureWeakness, SignxmlOutcome, VerifiedSignature

RSA_SHA1: Final = f"{XMLDSIG_NAMESPACE}rsa-sha1"
INCLUSIVE_C14N: Final = "http://www.w3.org/TR/2001/REC-xml-c14n-20010315"
UNREGISTERED_C14N: Final = "http://www.w3.org/TR/xml-exc-c14n#"  #: as written by the existing SDKs

#: Canonicalization URI → whether it is exclusive.
_IS_EXCLUSIVE_BY_URI: Final[Mapping[str, bool]] = {
    INCLUSIVE_C14N: False,
    EXCLUSIVE_C14N: True,
    UNREGISTERED_C14N: True,
}
_METHODS: Final[Mapping[str, hashes.HashAlgorithm]] = {
    RSA_SHA1: hashes.SHA1(),  # noqa: S303
    "http://www.w3.org/2001/04/xmldsig-more#rsa-sha256": hashes.SHA256(),
}
_PARSER: Final = etree.XMLParser(resolve_entities=False, no_network=True, load_dtd=False)
_DIGESTS: Final[Mapping[str, str]] = {f"{XMLDSIG_NAMESPACE}sha1": "sha1", **DIGEST_METHODS}
#: SHA-256 of the signature value in the SDK's example, which systems copy into every package.
_SDK_SAMPLE_SHA256: Final = "84c02a25a4444b7e57b4fb78e4ef2e7681c64030618865204b5dff00fd86430b"


def verify_legacy_signature(root: etree._Element) -> VerifiedSignature:
    """Verify a legacy signature, and return it marked as weak.

    Inclusive C14N is quadratic in namespace declarations, so call this only after the prescan.

    Raises:
        UnsignedPackageError: there is no signature, or only a placeholder.
        AxisError: another of the ``signature.…`` or ``certificate.…`` codes.
    """
    signature = _find_legacy_signature(root)
    if is_placeholder_signature(signature):
        raise UnsignedPackageError
    namespace = etree.QName(signature).namespace or ""

    def child(parent: etree._Element, name: str) -> etree._Element:
        children = parent.findall(f"{{{namespace}}}{name}")
        if len(children) != 1:
            raise AxisError(
                "signature.form", expected=f"exactly one {name} element", got=str(len(children))
            )
        return children[0]

    info = child(signature, "SignedInfo")
    exclusive = _is_exclusive_c14n(child(info, "CanonicalizationMethod"))
    method = child(info, "SignatureMethod").get("Algorithm", "")
    if method not in _METHODS:
        raise AxisError(
            "signature.algorithm",
            got=method,
            reason="the legacy signature profile does not support this algorithm",
        )
    reference = child(info, "Reference")
    if reference.get("URI") != "":
        raise AxisError(
            "signature.reference",
            reason=f"the reference URI must be empty but is {reference.get('URI')!r}",
        )
    content_exclusive = _check_transforms(reference, namespace)
    digest_method = child(reference, "DigestMethod").get("Algorithm", "")
    if digest_method not in _DIGESTS:
        raise AxisError(
            "signature.algorithm",
            got=digest_method,
            reason="the legacy signature profile does not support this algorithm",
        )
    certificates = signature.findall(
        f"{{{namespace}}}KeyInfo/{{{namespace}}}X509Data/{{{namespace}}}X509Certificate"
    )
    if len(certificates) != 1:
        raise AxisError("signature.key-info", reason=f"{len(certificates)} certificates")
    certificate = parse_der_certificate(_decode_base64_text(certificates[0]))
    key = certificate.key
    if not isinstance(key, rsa.RSAPublicKey):
        raise AxisError(
            "signature.algorithm",
            got=method,
            reason="the algorithm does not match the certificate's key type",
        )
    signed = _canonicalize(info, exclusive=exclusive)
    try:
        value = _decode_base64_text(child(signature, "SignatureValue"))
        key.verify(value, signed, padding.PKCS1v15(), _METHODS[method])
    except InvalidSignature as error:
        raise AxisError("signature.value-mismatch") from error
    actual = hashlib.new(_DIGESTS[digest_method], usedforsecurity=False)
    for part in split_around_signature(
        _canonicalize(root, exclusive=content_exclusive), root, signature
    ):
        actual.update(part)
    if not hmac.compare_digest(
        actual.digest(), _decode_base64_text(child(reference, "DigestValue"))
    ):
        raise AxisError("signature.digest-mismatch", problem="signature.edited-package", uri="")
    return VerifiedSignature(
        shape=SignatureShape.WHOLE,
        algorithm=method,
        certificate_der=certificate.der,
        certificate_sha256=certificate.sha256,
        spki_sha256=certificate.spki_sha256,
        weak=SignatureWeakness.SHA1,
        signxml=SignxmlOutcome.WEAK,
    )


def is_placeholder_signature(signature: etree._Element) -> bool:
    """Return whether a ``Signature`` element is only a placeholder.

    Such an element has no certificate, or its value is empty, zero or copied from the SDK's
    example. An XML-DSig element that names a modern algorithm is never a placeholder: it comes from
    a system that signs, so its defects are reported.
    """
    methods = {method.get("Algorithm") for method in signature.iter("{*}SignatureMethod")}
    if etree.QName(signature).namespace == XMLDSIG_NAMESPACE and not methods <= {
        RSA_SHA1,
        "",
        None,
    }:
        return False
    if not any(map(_is_certificate, signature.iter("{*}X509Certificate"))):
        return True
    try:
        value = b"".join(map(_decode_base64_text, signature.iter("{*}SignatureValue")))
    except AxisError:
        return False
    return not any(value) or hashlib.sha256(value).hexdigest() == _SDK_SAMPLE_SHA256


def _is_certificate(element: etree._Element) -> bool:
    try:
        x509.load_der_x509_certificate(_decode_base64_text(element))
    except (AxisError, ValueError, x509.InvalidVersion):
        return False
    return True


def build_unsigned_result() -> VerifiedSignature:
    """Build the signature result that represents an unsigned package.

    The result is marked as weak and has no certificate.
    """
    return VerifiedSignature(
        shape=SignatureShape.WHOLE,
        algorithm="",
        certificate_der=b"",
        certificate_sha256=b"",
        spki_sha256=b"",
        weak=SignatureWeakness.UNSIGNED,
        signxml=SignxmlOutcome.UNSIGNED,
    )


def _find_legacy_signature(root: etree._Element) -> etree._Element:
    """Return the single signature in the envelope header (XML-DSig or edXML namespace).

    Documents with XML comments are refused.
    """
    refuse_foreign_nodes(root)
    headers = root.findall(f"{ENVELOPE_TAG}/{HEADER_TAG}")
    if len(headers) != 1 or sum(1 for _ in root.iter(ENVELOPE_TAG, HEADER_TAG)) != 2:
        raise AxisError(
            "signature.misplaced",
            reason="the package must have exactly one edXMLEnvelope with exactly one edXMLHeader",
        )
    signatures = [
        element
        for element in root.iter(
            f"{{{XMLDSIG_NAMESPACE}}}Signature", f"{{{QCVN_NAMESPACE}}}Signature"
        )
        if len(element) or element.text
    ]
    if not signatures:
        raise UnsignedPackageError
    if len(signatures) > 1:
        raise AxisError("signature.more-than-one", got=len(signatures) - 1)
    if signatures[0].getparent() is not headers[0]:
        raise AxisError("signature.misplaced", reason="the signature is in a different element")
    return signatures[0]


def _is_exclusive_c14n(element: etree._Element) -> bool:
    uri = element.get("Algorithm", "")
    if uri not in _IS_EXCLUSIVE_BY_URI or len(element):
        raise AxisError("signature.canonicalization", got=uri)
    return _IS_EXCLUSIVE_BY_URI[uri]


def _check_transforms(reference: etree._Element, namespace: str) -> bool:
    """Check a reference's transforms and return whether they use exclusive C14N.

    The default is C14N 1.0, which is inclusive.
    """
    transforms = list(reference.iterfind(f"{{{namespace}}}Transforms/{{{namespace}}}Transform"))
    uris = [transform.get("Algorithm", "") for transform in transforms]
    plain = all(len(transform) == 0 for transform in transforms)
    if (
        not plain
        or uris[:1] != [ENVELOPED_TRANSFORM]
        or len(uris) > 2
        or (uris[1:] and uris[1] not in _IS_EXCLUSIVE_BY_URI)
    ):
        raise AxisError(
            "signature.transforms",
            expected="enveloped-signature and one C14N transform",
            got=" ".join(uris),
        )
    return _IS_EXCLUSIVE_BY_URI[uris[1]] if len(uris) == 2 else False


def _canonicalize(element: etree._Element, *, exclusive: bool) -> bytes:
    if not exclusive and element.getparent() is not None:
        # Inclusive C14N of an element includes its ancestors' namespaces, and so does serializing
        # it.
        element = etree.fromstring(etree.tostring(element, with_tail=False), _PARSER)
    return canonicalize_element(element, exclusive=exclusive)


def _decode_base64_text(element: etree._Element) -> bytes:
    try:
        return binascii.a2b_base64("".join((element.text or "").split()), strict_mode=True)
    except (binascii.Error, ValueError) as error:
        name = etree.QName(element).localname
        raise AxisError("signature.encoding", element=name) from error
