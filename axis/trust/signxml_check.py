"""Verify a signature a second time, with the library signxml, which must agree.

signxml parses the same bytes independently, follows the references itself and canonicalizes its own
copies of the tree. It runs after the profile check and the first verification, so it never sees
input that it would interpret too liberally (transforms, key information, external files).
"""

from __future__ import annotations

import binascii
import hashlib
from typing import Final

from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from lxml import etree
from signxml.algorithms import DigestAlgorithm, SignatureMethod
from signxml.exceptions import SignXMLException
from signxml.verifier import SignatureConfiguration, XMLVerifier

from axis.errors import AxisError
from axis.trust.algorithms import SIGNATURE_METHODS, KeyFamily
from axis.trust.certificates import parse_der_certificate
from axis.trust.profile import ENVELOPE_TAG, HEADER_TAG, QCVN_NAMESPACE
from axis.trust.values import SignatureShape, VerifiedSignature

_PARSER: Final = etree.XMLParser(
    resolve_entities=False, no_network=True, load_dtd=False, huge_tree=True
)
_ALLOWED_METHODS: Final = frozenset(
    method for method in SignatureMethod if method.value in SIGNATURE_METHODS
)
_ALLOWED_DIGESTS: Final = frozenset(
    {DigestAlgorithm.SHA256, DigestAlgorithm.SHA384, DigestAlgorithm.SHA512}
)
_SIGNATURE_LOCATION: Final = f"./{ENVELOPE_TAG}/{HEADER_TAG}/"


def check_with_signxml(body: bytes, verified: VerifiedSignature) -> None:
    """Cross-check a verified signature using the signxml library.

    Ed25519 signatures and packages with detached attachments are not checked, because signxml does
    not support them.

    Args:
        body: the exact bytes received.
        verified: the result of the first verification.

    Raises:
        AxisError: ``signature.verifiers-disagree``: signxml refuses the signature.
    """
    if SIGNATURE_METHODS[verified.algorithm].family is KeyFamily.ED25519:
        return
    certificate = parse_der_certificate(verified.certificate_der)
    attachments: dict[str, bytes] = {}
    if verified.attachments:
        try:
            attachments = _decode_attachments(body)
        except (ValueError, etree.LxmlError) as error:
            raise AxisError(
                "signature.verifiers-disagree",
                reason=str(error)[:120],
                got=hashlib.sha256(body).hexdigest(),
            ) from error
        if any(
            f"cid:{attachment.content_id}" not in attachments for attachment in verified.attachments
        ):
            return

    def resolve(uri: str) -> bytes | None:
        return attachments.get(uri)

    count = 1 if verified.shape is SignatureShape.WHOLE else 1 + len(verified.attachments)
    configuration = SignatureConfiguration(
        location=_SIGNATURE_LOCATION,
        expect_references=count,
        signature_methods=_ALLOWED_METHODS,
        digest_algorithms=_ALLOWED_DIGESTS,
        # The certificate's validity is checked elsewhere, for the time of acceptance.
        verification_time=certificate.not_before,
    )
    try:
        results = XMLVerifier().verify(
            body,
            x509_cert=certificate.x509,
            parser=_PARSER,
            uri_resolver=resolve,
            id_attribute="Id",
            expect_config=configuration,
        )
    except (
        SignXMLException,
        InvalidSignature,
        UnsupportedAlgorithm,
        etree.LxmlError,
        ValueError,  # also raised for invalid Base64 and unknown algorithms
        TypeError,
        KeyError,
        NotImplementedError,
        AssertionError,
    ) as error:
        reason = f"{type(error).__name__}: {str(error)[:120]}"
        raise AxisError(
            "signature.verifiers-disagree", reason=reason, got=hashlib.sha256(body).hexdigest()
        ) from error
    if (len(results) if isinstance(results, list) else 1) != count:
        raise AxisError(
            "signature.verifiers-disagree", reason="the number of references differs", got=count
        )


def _decode_attachments(body: bytes) -> dict[str, bytes]:
    """Parse a package and return its decoded attachments, keyed by ``cid:`` URI."""
    contents: dict[str, bytes] = {}
    for attachment in etree.fromstring(body, parser=_PARSER).iterfind(
        f"{{{QCVN_NAMESPACE}}}AttachmentEncoded/*"
    ):
        content_id = (
            attachment.findtext(f"{{{QCVN_NAMESPACE}}}ContentId", "").strip().removeprefix("cid:")
        )
        text = attachment.findtext(f"{{{QCVN_NAMESPACE}}}ContentTransferEncoded", "")
        contents[f"cid:{content_id}"] = binascii.a2b_base64("".join(text.split()), strict_mode=True)
    return contents
