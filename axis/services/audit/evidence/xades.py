"""Create a XAdES signature (EN 319 132-1) over the SHA-256 of every file in a container."""

from __future__ import annotations

import hashlib
from base64 import b64encode
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Final
from urllib.parse import quote

from lxml import etree
from lxml.builder import ElementMaker  # type: ignore[import-not-found]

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


def sign_files(
    files: Mapping[str, bytes],
    media_types: Mapping[str, str],
    signer: Signer,
    at: datetime,
    stamp: Callable[[bytes], bytes | None] = lambda data: None,
) -> bytes:
    """Sign the files of a container and return ``META-INF/signatures0.xml``.

    Args:
        files: the files by their names in the container.
        media_types: the media type of each file.
        signer: the seal's key and certificate.
        at: the claimed time of signing.
        stamp: returns a time stamp token (DER) over bytes, or None if unavailable.
    """
    properties = _build_signed_properties(files, media_types, signer, at)
    qualifying = _XADES.QualifyingProperties(properties, Target="#signature")
    info = _DSIG.SignedInfo(
        _DSIG.CanonicalizationMethod(Algorithm=EXCLUSIVE_C14N),
        _DSIG.SignatureMethod(Algorithm=signer.algorithm),
    )
    for index, (name, content) in enumerate(files.items()):
        info.append(
            _DSIG.Reference(
                _DSIG.DigestMethod(Algorithm=SHA256),
                _DSIG.DigestValue(_hash_to_base64(content)),
                Id=f"r{index}",
                URI=quote(name),
            )
        )
    signature = _DSIG.Signature(
        info,
        _DSIG.SignatureValue(Id="value"),
        _DSIG.KeyInfo(
            _DSIG.X509Data(_DSIG.X509Certificate(b64encode(signer.certificate.der).decode()))
        ),
        _DSIG.Object(qualifying),
        Id="signature",
    )
    root = _ASIC.XAdESSignatures(signature)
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
    value = signature[1]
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


def _build_signed_properties(
    files: Mapping[str, bytes], media_types: Mapping[str, str], signer: Signer, at: datetime
) -> etree._Element:
    formats = [
        _XADES.DataObjectFormat(_XADES.MimeType(media_types[name]), ObjectReference=f"#r{index}")
        for index, name in enumerate(files)
    ]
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
        _XADES.SignedDataObjectProperties(*formats),
        Id="properties",
    )
    return properties


def _canonicalize(element: etree._Element) -> bytes:
    content: bytes = etree.tostring(element, method="c14n", exclusive=True, with_comments=False)
    return content


def _hash_to_base64(content: bytes) -> str:
    return b64encode(hashlib.sha256(content).digest()).decode()
