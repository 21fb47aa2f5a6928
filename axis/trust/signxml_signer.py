"""Configure signxml to make the signatures of the profile, with a key in a file or a token."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Callable

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
from lxml import etree
from signxml.exceptions import InvalidInput, InvalidSignature
from signxml.external import ExternalSigningKey, SigningRequest
from signxml.signer import XMLSigner

from axis.trust.algorithms import EXCLUSIVE_C14N, SHA256, PublicKey
from axis.trust.signxml_check import create_signxml_parser


def create_external_key(
    public: PublicKey, sign_bytes: Callable[[bytes], bytes]
) -> ExternalSigningKey:
    """Return signxml's key object for a function that signs with a fixed algorithm."""

    def sign(request: SigningRequest) -> bytes:
        value = sign_bytes(request.data)
        if not isinstance(public, ec.EllipticCurvePublicKey):
            return value
        half = len(value) // 2  # signxml expects r and s in DER
        return encode_dss_signature(int.from_bytes(value[:half]), int.from_bytes(value[half:]))

    return ExternalSigningKey(public_key=public, signer=sign)


class _LargeTextSigner(XMLSigner):
    @property
    def parser(self) -> etree.XMLParser:
        return create_signxml_parser()


def sign_tree(
    root: etree._Element,
    key: ExternalSigningKey,
    algorithm: str,
    certificate_der: bytes,
    uri: str,
    annotate: Callable[..., None],
) -> etree._Element | None:
    """Return a copy of a tree with a signature in its placeholder, or None if signxml refuses it.

    ``annotate`` may change the ``Signature`` element before its ``SignedInfo`` is signed.
    """
    try:
        signer = _LargeTextSigner(
            signature_algorithm=algorithm, digest_algorithm=SHA256, c14n_algorithm=EXCLUSIVE_C14N
        )
        signer.signature_annotators.append(annotate)
        return signer.sign(
            root,
            key=key,
            cert=[b64encode(certificate_der).decode()],
            reference_uri=uri or None,
            id_attribute="Id",
        )
    except (InvalidInput, InvalidSignature, etree.LxmlError):
        return None
