"""Create and verify a XAdES signature (EN 319 132-1) over the files of a container.

Both directions work on the SHA-256 digests of the files, so no file has to be in memory.
"""

from __future__ import annotations

import hashlib
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Final
from urllib.parse import quote, unquote

from lxml import etree
from lxml.builder import ElementMaker  # type: ignore[import-not-found]

from axis.errors import AxisError
from axis.services.audit.evidence.container import get_media_type
from axis.trust.algorithms import SIGNATURE_METHODS, is_key_compatible, is_valid_signature
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.sign import Signer

XMLDSIG_NAMESPACE: Final = "http://www.w3.org/2000/09/xmldsig#"
XADES_NAMESPACE: Final = "http://uri.etsi.org/01903/v1.3.2#"
ASIC_NAMESPACE: Final = "http://uri.etsi.org/02918/v1.2.1#"
EXCLUSIVE_C14N: Final = "http://www.w3.org/2001/10/xml-exc-c14n#"
SHA256: Final = "http://www.w3.org/2001/04/xmlenc#sha256"
SIGNED_PROPERTIES: Final = "http://uri.etsi.org/01903#SignedProperties"

_DSIG = ElementMaker(namespace=XMLDSIG_NAMESPACE, nsmap={"ds": XMLDSIG_NAMESPACE})
_XADES = ElementMaker(namespace=XADES_NAMESPACE, nsmap={"xades": XADES_NAMESPACE})
_ASIC = ElementMaker(namespace=ASIC_NAMESPACE, nsmap={"asic": ASIC_NAMESPACE})
_NAMESPACES: Final = {"ds": XMLDSIG_NAMESPACE, "xades": XADES_NAMESPACE}
_GAP: Final = "{files}"  #: marks the two places that have an element for each file
_INVALID_REASON: Final = (
    "the signature or its certificate is malformed, or a signed file was modified"
)


def sign_digests(
    digests: Mapping[str, bytes],
    signer: Signer,
    at: datetime,
    stamp: Callable[[bytes], bytes | None] = lambda data: None,
) -> bytes:
    """Sign the files of a container and return ``META-INF/signatures0.xml``.

    Args:
        digests: the SHA-256 of each file, by its name in the container.
        signer: the seal's key and certificate.
        at: the claimed time of signing.
        stamp: returns a time stamp token (DER) over bytes, or None if unavailable.
    """
    properties = _build_signed_properties(signer, at)
    outline = _DSIG.Signature(
        _DSIG.SignedInfo(
            _DSIG.CanonicalizationMethod(Algorithm=EXCLUSIVE_C14N),
            _DSIG.SignatureMethod(Algorithm=signer.algorithm),
            _GAP,
        ),
        _DSIG.SignatureValue(Id="value"),
        _DSIG.KeyInfo(
            _DSIG.X509Data(_DSIG.X509Certificate(b64encode(signer.certificate.der).decode()))
        ),
        _DSIG.Object(_XADES.QualifyingProperties(properties, Target="#signature")),
        Id="signature",
    )
    root = _add_file_references(_ASIC.XAdESSignatures(outline), digests)
    info, value, _, (qualifying,) = root[0]
    properties = qualifying[0]
    # Canonicalise only after insertion into the final document, because namespaces depend on it.
    info.append(
        _DSIG.Reference(
            _DSIG.Transforms(_DSIG.Transform(Algorithm=EXCLUSIVE_C14N)),
            _DSIG.DigestMethod(Algorithm=SHA256),
            _DSIG.DigestValue(_hash_to_base64(_canonicalize(properties))),
            URI="#properties",
            Type=SIGNED_PROPERTIES,
        )
    )
    value.text = b64encode(signer.sign_bytes(_canonicalize(info))).decode()
    token = stamp(_canonicalize(value))
    if token is not None:
        qualifying.append(
            _XADES.UnsignedProperties(
                _XADES.UnsignedSignatureProperties(
                    _XADES.SignatureTimeStamp(
                        _DSIG.CanonicalizationMethod(Algorithm=EXCLUSIVE_C14N),
                        _XADES.EncapsulatedTimeStamp(b64encode(token).decode()),
                    )
                )
            )
        )
    signatures: bytes = etree.tostring(root, xml_declaration=True, encoding="UTF-8")
    return signatures


def verify_digests(signatures: bytes, digests: Mapping[str, bytes]) -> Certificate:
    """Verify that a signature covers exactly the given files, and return its certificate.

    The caller must still decide whether to trust the certificate.

    Raises:
        AxisError: ``evidence.signature``: it is malformed or invalid, or covers other files.
    """
    # 1. The references name exactly these files.
    signature = _find_one(_parse_signatures(signatures), "ds:Signature")
    info = _find_one(signature, "ds:SignedInfo")
    signed = [
        (unquote(reference.get("URI", "")), _get_text(reference, "ds:DigestValue"))
        for reference in info.iterfind("ds:Reference", _NAMESPACES)
    ]
    if sorted(name for name, _ in signed) != sorted([*digests, "#properties"]):
        raise AxisError(
            "evidence.signature",
            reason="the signature must have one certificate and cover exactly the files in "
            "the archive",
        )
    # 2. The files and the signed properties have the digests in the references.
    properties = _find_one(signature, "ds:Object/xades:QualifyingProperties/xades:SignedProperties")
    actual = {name: b64encode(digest).decode() for name, digest in digests.items()}
    actual["#properties"] = _hash_to_base64(_canonicalize(properties))
    if dict(signed) != actual:
        raise AxisError("evidence.signature", reason=_INVALID_REASON)
    # 3. The certificate that the properties name has signed the references.
    try:
        der = b64decode(_get_text(signature, "ds:KeyInfo/ds:X509Data/ds:X509Certificate"))
        certificate = parse_der_certificate(der)
        value = b64decode(_get_text(signature, "ds:SignatureValue"), validate=True)
    except (AxisError, ValueError) as error:
        raise AxisError("evidence.signature", reason=_INVALID_REASON) from error
    method = SIGNATURE_METHODS.get(_find_one(info, "ds:SignatureMethod").get("Algorithm", ""))
    if not (
        _get_text(properties, ".//xades:CertDigest/ds:DigestValue") == _hash_to_base64(der)
        and method is not None
        and is_key_compatible(method, certificate.key)
        and is_valid_signature(method, certificate.key, value, _canonicalize(info))
    ):
        raise AxisError("evidence.signature", reason=_INVALID_REASON)
    return certificate


def _parse_signatures(signatures: bytes) -> etree._Element:
    parser = etree.XMLParser(resolve_entities=False, no_network=True, load_dtd=False)
    try:
        root = etree.fromstring(signatures, parser)
    except etree.XMLSyntaxError as error:
        raise AxisError(
            "evidence.signature", reason="the signature file is not well-formed XML"
        ) from error
    if root.getroottree().docinfo.internalDTD is not None:
        raise AxisError(
            "evidence.signature", reason="the signature file contains a DOCTYPE declaration"
        )
    return root


def _find_one(parent: etree._Element, path: str) -> etree._Element:
    found = parent.findall(path, _NAMESPACES)
    if len(found) != 1:
        raise AxisError("evidence.signature", reason=_INVALID_REASON)
    return found[0]


def _get_text(parent: etree._Element, path: str) -> str:
    """Return the text of an element without children; an unsigned comment could hide a part."""
    element = _find_one(parent, path)
    if len(element):
        raise AxisError("evidence.signature", reason=_INVALID_REASON)
    return element.text or ""


def _add_file_references(outline: etree._Element, digests: Mapping[str, bytes]) -> etree._Element:
    """Return a copy of a signature with each file's digest and media type in its gaps.

    Parsing text is much faster than creating the elements. No value in it needs escaping.
    """
    start, middle, end = etree.tostring(outline, encoding="unicode").split(_GAP)
    references = "".join(
        f'<ds:Reference Id="r{index}" URI="{quote(name)}"><ds:DigestMethod Algorithm="{SHA256}"/>'
        f"<ds:DigestValue>{b64encode(digest).decode()}</ds:DigestValue></ds:Reference>"
        for index, (name, digest) in enumerate(digests.items())
    )
    formats = "".join(
        f'<xades:DataObjectFormat ObjectReference="#r{index}">'
        f"<xades:MimeType>{get_media_type(name)}</xades:MimeType></xades:DataObjectFormat>"
        for index, name in enumerate(digests)
    )
    return _parse_signatures(f"{start}{references}{middle}{formats}{end}".encode())


def _build_signed_properties(signer: Signer, at: datetime) -> etree._Element:
    properties: etree._Element = _XADES.SignedProperties(
        _XADES.SignedSignatureProperties(
            _XADES.SigningTime(at.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")),
            _XADES.SigningCertificateV2(
                _XADES.Cert(
                    _XADES.CertDigest(
                        _DSIG.DigestMethod(Algorithm=SHA256),
                        _DSIG.DigestValue(b64encode(signer.certificate.sha256).decode()),
                    )
                )
            ),
        ),
        _XADES.SignedDataObjectProperties(_GAP),
        Id="properties",
    )
    return properties


def _canonicalize(element: etree._Element) -> bytes:
    try:
        content: bytes = etree.tostring(element, method="c14n", exclusive=True, with_comments=False)
    except etree.LxmlError as error:  # for example, a namespace is not an absolute URI
        raise AxisError("evidence.signature", reason=_INVALID_REASON) from error
    return content


def _hash_to_base64(content: bytes) -> str:
    return b64encode(hashlib.sha256(content).digest()).decode()
