"""Find tokens, certificates and keys through a PKCS#11 library.

Callers hold ``TOKEN_LOCK`` while they use a library. The errors of a library are RuntimeErrors.
"""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final, cast

from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import load_der_public_key

from axis.errors import AxisError
from axis.privileges import require_safe_library
from axis.trust import algorithms
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.errors import TokenUnavailableError

_ED25519_SPKI: Final = bytes.fromhex("302a300506032b6570032100")
_ED25519_OID: Final = bytes.fromhex("06032b6570")
_ED25519_NAME: Final = b"\x13\x0cedwards25519"
_SHA256_DIGEST_INFO: Final = bytes.fromhex("3031300d060960864801650304020105000420")
_KEY_TEST_DATA: Final = b"axis: match this key with its certificate"
#: A session supports one operation at a time, and a library is initialized for the whole process.
TOKEN_LOCK: Final = threading.Lock()
#: How often each library was initialized again, which invalidates the handles of its sessions.
LIBRARY_RESETS: Final[Counter[Path]] = Counter()


@dataclass(frozen=True, slots=True, kw_only=True)
class TokenKey:
    """A private key in a PKCS#11 token, with its signing function."""

    public: algorithms.PublicKey
    algorithm: str  #: the URI of its signature method
    #: returns values in the format of XML Signature: r and s as P1363
    sign: Callable[[bytes], bytes]


def require_pkcs11() -> None:
    """Raise TokenUnavailableError unless the ``pkcs11`` extra is installed."""
    if find_spec("pkcs11") is None:
        raise TokenUnavailableError(reason="PKCS#11 support is not installed")


def reset_library(module: Path) -> Any:
    """Initialize a library again, which ends its sessions and logins, and return it.

    Many libraries notice a token that was plugged in only when they are initialized.
    """
    import pkcs11

    require_safe_library(module)
    library = pkcs11.lib(str(module))
    LIBRARY_RESETS[module] += 1
    library.reinitialize()
    return library


def select_token(library: Any, label: str, certificate: Certificate | None) -> Any:
    """Return the token that has the label and, if one is given, a certificate for the same key.

    Tokens from one issuer often share a label, and a PIN sent to the wrong one would use up one
    of its attempts.
    """
    from pkcs11.exceptions import NoSuchToken

    if certificate is None:
        return library.get_token(token_label=label)
    for token in library.get_tokens(token_label=label):
        if any(c.spki_sha256 == certificate.spki_sha256 for c in list_certificates(token)):
            return token
    raise NoSuchToken


def list_certificates(token: Any) -> list[Certificate]:
    """Return the usable certificates that a token shows without a login."""
    from pkcs11 import Attribute, ObjectClass

    certificates = []
    with token.open() as session:
        for stored in list(session.get_objects({Attribute.CLASS: ObjectClass.CERTIFICATE})):
            with suppress(AxisError):  # a damaged or weak certificate must not hide the others
                certificates.append(parse_der_certificate(bytes(stored[Attribute.VALUE])))
    return certificates


def find_labelled_key(session: Any, label: str) -> TokenKey:
    """Return the key whose private and public key objects have the given label.

    Raises:
        AxisError: ``key.unreadable``: there is no such key, or its kind is not allowed.
    """
    from pkcs11 import ObjectClass
    from pkcs11.exceptions import NoSuchKey

    try:
        private = session.get_key(object_class=ObjectClass.PRIVATE_KEY, label=label)
        public = session.get_key(object_class=ObjectClass.PUBLIC_KEY, label=label)
    except NoSuchKey as error:
        reason = "the key was not found on the token"
        raise AxisError("key.unreadable", path=label, reason=reason) from error
    loaded = _read_public_key(public, label)
    if not algorithms.is_strong_key(loaded):
        raise AxisError(
            "key.unreadable", path=label, reason=f"{algorithms.describe_key(loaded)} is not allowed"
        )
    return _build_token_key(private, cast("algorithms.PublicKey", loaded))


def find_certified_key(session: Any, certificate: Certificate, label: str = "") -> TokenKey:
    """Return the private key of a certificate, among the keys with the label if one is given.

    Many tokens have no public key objects and no unique labels, so the key is identified by a
    test signature.

    Raises:
        AxisError: ``key.unreadable``: the token has no key for the certificate.
        TokenUnavailableError: the token has refused to sign with a key that may be the right one.
    """
    from pkcs11 import Attribute, ObjectClass
    from pkcs11.exceptions import PKCS11Error

    wanted: dict[Any, Any] = {
        Attribute.CLASS: ObjectClass.PRIVATE_KEY,
        # A library can crash if it is asked for an RSA signature with a key of another type.
        Attribute.KEY_TYPE: _get_key_type(certificate.key),
    }
    failure = None
    for private in list(session.get_objects(wanted | ({Attribute.LABEL: label} if label else {}))):
        key = _build_token_key(private, certificate.key)
        method = algorithms.SIGNATURE_METHODS[key.algorithm]
        try:
            value = key.sign(_KEY_TEST_DATA)
        except (PKCS11Error, AttributeError) as error:  # the second: the key may not sign
            if isinstance(error, PKCS11Error) and _may_belong_to(private, key.public):
                failure = error
            continue
        if algorithms.is_valid_signature(method, key.public, value, _KEY_TEST_DATA):
            return key
    if failure is not None:
        raise explain_failure(failure) from failure
    raise AxisError(
        "key.unreadable", path="token", problem="key.of-another", subject=certificate.subject
    )


def _get_key_type(public: algorithms.PublicKey) -> Any:
    from pkcs11 import KeyType

    if isinstance(public, rsa.RSAPublicKey):
        return KeyType.RSA
    return KeyType.EC if isinstance(public, ec.EllipticCurvePublicKey) else KeyType.EC_EDWARDS


def _may_belong_to(private: Any, public: algorithms.PublicKey) -> bool:
    from pkcs11 import Attribute
    from pkcs11.exceptions import PKCS11Error

    if isinstance(public, rsa.RSAPublicKey):
        with suppress(PKCS11Error):  # some tokens do not reveal it
            return int.from_bytes(private[Attribute.MODULUS], "big") == public.public_numbers().n
    return True


def explain_failure(error: RuntimeError) -> TokenUnavailableError:
    """Convert the error of a library into an error of the catalogue."""
    name = type(error).__name__
    if name in {"NoSuchToken", "TokenNotPresent", "DeviceRemoved"}:
        return TokenUnavailableError(problem="key.token-absent", reason=name)
    if name == "UserNotLoggedIn":
        name += " (a key that needs the PIN for each signature cannot be used)"
    return TokenUnavailableError(reason=f"{name} {error}".strip())


def _build_token_key(private: Any, public: algorithms.PublicKey) -> TokenKey:
    from pkcs11 import Mechanism
    from pkcs11.exceptions import FunctionNotSupported, MechanismInvalid

    digest = None
    match public:
        case rsa.RSAPublicKey():
            method, mechanism = algorithms.RSA_SHA256, Mechanism.SHA256_RSA_PKCS
        case ec.EllipticCurvePublicKey() if public.key_size > 256:
            method, mechanism, digest = algorithms.ECDSA_SHA384, Mechanism.ECDSA, "sha384"
        case ec.EllipticCurvePublicKey():
            method, mechanism, digest = algorithms.ECDSA_SHA256, Mechanism.ECDSA, "sha256"
        case _:
            method, mechanism = algorithms.ED25519, Mechanism.EDDSA

    def sign(data: bytes) -> bytes:
        prepared = algorithms.compute_digest(digest, [data]) if digest else bytes(data)
        try:
            return bytes(private.sign(prepared, mechanism=mechanism))
        except (MechanismInvalid, FunctionNotSupported):
            if mechanism is not Mechanism.SHA256_RSA_PKCS:
                raise
        # Some cards cannot hash, and sign a DigestInfo structure instead.
        info = _SHA256_DIGEST_INFO + algorithms.compute_digest("sha256", [data])
        return bytes(private.sign(info, mechanism=Mechanism.RSA_PKCS))

    return TokenKey(public=public, algorithm=method, sign=sign)


def _read_public_key(public: Any, label: str) -> object:
    from pkcs11 import Attribute, KeyType

    match public.key_type:
        case KeyType.RSA:
            modulus, exponent = (
                int.from_bytes(public[attribute], "big")
                for attribute in (Attribute.MODULUS, Attribute.PUBLIC_EXPONENT)
            )
            return rsa.RSAPublicNumbers(exponent, modulus).public_key()
        case KeyType.EC:
            curve = _parse_curve(public[Attribute.EC_PARAMS])
            point = _unwrap_octet_string(public[Attribute.EC_POINT])
            return ec.EllipticCurvePublicKey.from_encoded_point(curve, point)
        case KeyType.EC_EDWARDS if public[Attribute.EC_PARAMS] in (_ED25519_OID, _ED25519_NAME):
            return load_der_public_key(
                _ED25519_SPKI + _unwrap_octet_string(public[Attribute.EC_POINT])
            )
        case other:
            raise AxisError(
                "key.unreadable", path=label, reason=f"the key type {other} is not allowed"
            )


def _parse_curve(parameters: bytes) -> ec.EllipticCurve:
    known: dict[bytes, ec.EllipticCurve] = {
        bytes.fromhex("06082a8648ce3d030107"): ec.SECP256R1(),
        bytes.fromhex("06052b81040022"): ec.SECP384R1(),
    }
    if parameters not in known:
        raise AxisError(
            "key.unreadable", path="token", reason="the key's elliptic curve is not allowed"
        )
    return known[parameters]


def _unwrap_octet_string(der: bytes) -> bytes:
    """Strip the DER OCTET STRING wrapper from a value, if there is one.

    Some tokens return an elliptic curve point without this wrapper.
    """
    return der[2:] if der[:1] == b"\x04" and len(der) == der[1] + 2 else der
