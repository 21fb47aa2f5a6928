"""Configure signxml to make the signatures of the profile, with a key in a file or a token."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Callable
from typing import cast

from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
from lxml import etree
from signxml.exceptions import InvalidInput
from signxml.signer import XMLSigner

from axis.trust.algorithms import EXCLUSIVE_C14N, SHA256, PublicKey
from axis.trust.signxml_check import create_signxml_parser


class ExternalKey:
    """The key object that signxml expects, for a function that signs with a fixed algorithm."""

    def __init__(self, public: PublicKey, sign_bytes: Callable[[bytes], bytes]) -> None:
        self.key_size = public.key_size if isinstance(public, ec.EllipticCurvePublicKey) else None
        self._sign_bytes = sign_bytes

    def sign(self, data: bytes, **_scheme: object) -> bytes:
        """Return the signature as ``cryptography`` does, which is in DER for ECDSA."""
        value = self._sign_bytes(data)
        if self.key_size is None:
            return value
        half = len(value) // 2
        return encode_dss_signature(int.from_bytes(value[:half]), int.from_bytes(value[half:]))


class _LargeTextSigner(XMLSigner):
    @property
    def parser(self) -> etree.XMLParser:
        return create_signxml_parser()


def sign_tree(
    root: etree._Element,
    key: ExternalKey,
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
            key=cast("rsa.RSAPrivateKey", key),
            cert=[b64encode(certificate_der).decode()],
            reference_uri=uri or None,
            id_attribute="Id",
        )
    except (InvalidInput, etree.LxmlError):
        return None
