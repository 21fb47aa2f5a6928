"""The allowed signature and digest algorithms, by URI, and the kind of key that each needs.

XML Signature 1.1 §6, RFC 9231. Algorithms that are not in these tables are refused: SHA-1, HMAC,
DSA, PSS with parameters, P-521.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, TypeAlias

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature

PublicKey: TypeAlias = rsa.RSAPublicKey | ec.EllipticCurvePublicKey | ed25519.Ed25519PublicKey

XMLDSIG_NAMESPACE: Final = "http://www.w3.org/2000/09/xmldsig#"
ENVELOPED_TRANSFORM: Final = "http://www.w3.org/2000/09/xmldsig#enveloped-signature"
EXCLUSIVE_C14N: Final = "http://www.w3.org/2001/10/xml-exc-c14n#"


class KeyFamily(StrEnum):
    """The kind of key that a signature method needs."""

    RSA = "rsa"
    RSA_PSS = "rsa-pss"
    ECDSA = "ecdsa"
    ED25519 = "ed25519"


@dataclass(frozen=True, slots=True)
class SignatureMethod:
    """A signature method, consisting of a key family and a hash algorithm."""

    family: KeyFamily
    hash: hashes.HashAlgorithm | None  #: None for Ed25519, which has a built-in digest


_XMLDSIG_MORE_2001: Final = "http://www.w3.org/2001/04/xmldsig-more#"
_XMLDSIG_MORE_2007: Final = "http://www.w3.org/2007/05/xmldsig-more#"

DIGEST_METHODS: Final[Mapping[str, str]] = {
    "http://www.w3.org/2001/04/xmlenc#sha256": "sha256",
    "http://www.w3.org/2001/04/xmldsig-more#sha384": "sha384",
    "http://www.w3.org/2001/04/xmlenc#sha512": "sha512",
}

#: The length of each digest in bytes, by its name.
DIGEST_BYTES: Final = {"sha256": 32, "sha384": 48, "sha512": 64}

SIGNATURE_METHODS: Final[Mapping[str, SignatureMethod]] = {
    f"{_XMLDSIG_MORE_2001}rsa-sha256": SignatureMethod(KeyFamily.RSA, hashes.SHA256()),
    f"{_XMLDSIG_MORE_2001}rsa-sha384": SignatureMethod(KeyFamily.RSA, hashes.SHA384()),
    f"{_XMLDSIG_MORE_2001}rsa-sha512": SignatureMethod(KeyFamily.RSA, hashes.SHA512()),
    f"{_XMLDSIG_MORE_2007}sha256-rsa-MGF1": SignatureMethod(KeyFamily.RSA_PSS, hashes.SHA256()),
    f"{_XMLDSIG_MORE_2007}sha384-rsa-MGF1": SignatureMethod(KeyFamily.RSA_PSS, hashes.SHA384()),
    f"{_XMLDSIG_MORE_2007}sha512-rsa-MGF1": SignatureMethod(KeyFamily.RSA_PSS, hashes.SHA512()),
    f"{_XMLDSIG_MORE_2001}ecdsa-sha256": SignatureMethod(KeyFamily.ECDSA, hashes.SHA256()),
    f"{_XMLDSIG_MORE_2001}ecdsa-sha384": SignatureMethod(KeyFamily.ECDSA, hashes.SHA384()),
    f"{_XMLDSIG_MORE_2001}ecdsa-sha512": SignatureMethod(KeyFamily.ECDSA, hashes.SHA512()),
    "http://www.w3.org/2021/04/xmldsig-more#eddsa-ed25519": SignatureMethod(
        KeyFamily.ED25519, None
    ),
}

SHA256: Final = "http://www.w3.org/2001/04/xmlenc#sha256"
RSA_SHA256: Final = f"{_XMLDSIG_MORE_2001}rsa-sha256"
RSA_PSS_SHA256: Final = f"{_XMLDSIG_MORE_2007}sha256-rsa-MGF1"
ECDSA_SHA256: Final = f"{_XMLDSIG_MORE_2001}ecdsa-sha256"
ECDSA_SHA384: Final = f"{_XMLDSIG_MORE_2001}ecdsa-sha384"
ED25519: Final = "http://www.w3.org/2021/04/xmldsig-more#eddsa-ed25519"

RSA_BITS: Final = range(2048, 8192 + 1)
_CURVES: Final = ("secp256r1", "secp384r1")


def compute_digest(name: str, parts: Iterable[bytes | memoryview]) -> bytes:
    """Return the digest of a sequence of byte chunks.

    ``name`` is a value of :data:`DIGEST_METHODS`.
    """
    hasher = hashlib.new(name, usedforsecurity=True)
    for part in parts:
        hasher.update(part)
    return hasher.digest()


def describe_key(key: object) -> str:
    """Return a display name for a key type, such as ``RSA 2048``, ``P-256`` or ``Ed25519``."""
    match key:
        case rsa.RSAPublicKey():
            return f"RSA {key.key_size}"
        case ec.EllipticCurvePublicKey():
            return {"secp256r1": "P-256", "secp384r1": "P-384"}.get(key.curve.name, key.curve.name)
        case ed25519.Ed25519PublicKey():
            return "Ed25519"
        case _:
            return type(key).__name__.removeprefix("_")


def is_strong_key(key: object) -> bool:
    """Return whether a key is strong enough to sign for an office.

    Accepted are P-256, P-384, Ed25519, and RSA of 2048 to 8192 bits with an exponent of at least
    65537 (and at most 64 bits, because a large one makes verification slow).
    """
    match key:
        case rsa.RSAPublicKey():
            exponent = key.public_numbers().e
            return key.key_size in RSA_BITS and 65537 <= exponent < 1 << 64 and exponent % 2 == 1
        case ec.EllipticCurvePublicKey():
            return key.curve.name in _CURVES
        case _:
            return isinstance(key, ed25519.Ed25519PublicKey)


def is_key_compatible(method: SignatureMethod, key: PublicKey) -> bool:
    """Return whether a key has the type that a signature method requires."""
    match method.family:
        case KeyFamily.RSA | KeyFamily.RSA_PSS:
            return isinstance(key, rsa.RSAPublicKey)
        case KeyFamily.ECDSA:
            return isinstance(key, ec.EllipticCurvePublicKey)
        case KeyFamily.ED25519:
            return isinstance(key, ed25519.Ed25519PublicKey)


def is_valid_signature(method: SignatureMethod, key: PublicKey, value: bytes, data: bytes) -> bool:
    """Return whether ``value`` is the key's signature over ``data``.

    RSA values are as long as the modulus, ECDSA values are r and s of fixed length (P1363, never
    DER), Ed25519 values 64 bytes. A PSS salt is as long as the digest (RFC 9231 §2.3.10). The
    caller must have checked that the method :func:`is_key_compatible` the key.
    """
    try:
        match key:
            case rsa.RSAPublicKey() if method.hash:
                if len(value) != (key.key_size + 7) // 8:
                    return False
                scheme: padding.AsymmetricPadding = padding.PKCS1v15()
                if method.family is KeyFamily.RSA_PSS:
                    scheme = padding.PSS(padding.MGF1(method.hash), method.hash.digest_size)
                key.verify(value, data, scheme, method.hash)
            case ec.EllipticCurvePublicKey() if method.hash:
                half = (key.key_size + 7) // 8
                if len(value) != 2 * half:
                    return False
                r = int.from_bytes(value[:half], "big")
                s = int.from_bytes(value[half:], "big")
                key.verify(encode_dss_signature(r, s), data, ec.ECDSA(method.hash))
            case ed25519.Ed25519PublicKey():
                key.verify(value, data)
            case _:
                return False
    except InvalidSignature:
        return False
    return True
