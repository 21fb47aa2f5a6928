"""Every signature method, with values made here: right ones, and wrong ones of each kind.

The wrong ones follow from what RFC 8017 (RSA), FIPS 186-5 (ECDSA) and RFC 8032 (Ed25519) tell a
verifier to check. Values of RSA with PKCS #1 v1.5 are computed from the key's numbers, so that
their padding can be anything.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from axis.errors import AxisError
from axis.trust.algorithms import (
    SIGNATURE_METHODS,
    KeyFamily,
    SignatureMethod,
    is_key_compatible,
    is_valid_signature,
)
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.keys import PrivateKey
from axis.trust.pki import KeyKind, issue_certificate
from tests.support.signing import NOW, Office, package, verdict
from tests.trust.forge import WHOLE, forge

MESSAGE = "Công văn số 7816/VPCP-TTĐT".encode()
RSA = {KeyKind.RSA2048, KeyKind.RSA3072}
KINDS = {
    KeyFamily.RSA: RSA,
    KeyFamily.RSA_PSS: RSA,
    KeyFamily.ECDSA: {KeyKind.P256, KeyKind.P384},
    KeyFamily.ED25519: {KeyKind.ED25519},
}
#: Beside the value that the library makes.
ALSO_RIGHT = {KeyFamily.RSA: {"the padding of the standard"}, KeyFamily.ECDSA: {"n - s"}}
#: The order of each group: FIPS 186-5 with SP 800-186, RFC 8032 §5.1.
ORDERS = {
    "secp256r1": 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551,
    "secp384r1": int("F" * 48 + "C7634D81F4372DDF581A0DB248B0A77AECEC196ACCC52973", 16),
    "ed25519": 2**252 + 27742317777372353535851937790883648493,
}
#: DER of the AlgorithmIdentifier's OID (RFC 8017 §9.2, note 1).
OIDS = {
    "sha256": bytes.fromhex("0609608648016503040201"),
    "sha384": bytes.fromhex("0609608648016503040202"),
    "sha512": bytes.fromhex("0609608648016503040203"),
}


@pytest.fixture(scope="module")
def issued(authority) -> dict[KeyKind, tuple[PrivateKey, Certificate]]:
    return {
        kind: issue_certificate(authority, name="Cơ quan", now=NOW, kind=kind) for kind in KeyKind
    }


def sign(method: SignatureMethod, key: PrivateKey, message: bytes = MESSAGE) -> bytes:
    """Return the right value."""
    match key:
        case rsa.RSAPrivateKey() if method.family is KeyFamily.RSA_PSS:
            assert method.hash
            scheme = padding.PSS(padding.MGF1(method.hash), method.hash.digest_size)
            return key.sign(message, scheme, method.hash)
        case rsa.RSAPrivateKey():
            assert method.hash
            return key.sign(message, padding.PKCS1v15(), method.hash)
        case ec.EllipticCurvePrivateKey():
            assert method.hash
            return joined(key, *decode_dss_signature(key.sign(message, ec.ECDSA(method.hash))))
        case ed25519.Ed25519PrivateKey():
            return key.sign(message)


def joined(key: ec.EllipticCurvePrivateKey, r: int, s: int) -> bytes:
    size = (key.key_size + 7) // 8
    return r.to_bytes(size, "big") + s.to_bytes(size, "big")


def raw(key: rsa.RSAPrivateKey, padded: bytes) -> bytes:
    """Return RSASP1 of an encoded message (RFC 8017 §5.2.1)."""
    numbers = key.private_numbers()
    size = key.key_size // 8
    assert len(padded) == size
    message, p, q = int.from_bytes(padded, "big"), numbers.p, numbers.q
    s1, s2 = pow(message, numbers.dmp1, p), pow(message, numbers.dmq1, q)
    value = s2 + q * ((s1 - s2) * numbers.iqmp % p)
    return value.to_bytes(size, "big")


def wrong_for_all(value: bytes) -> dict[str, bytes]:
    size = len(value)
    return {
        "nothing": b"",
        "the first bit changed": bytes([value[0] ^ 0x80]) + value[1:],
        "the last bit changed": value[:-1] + bytes([value[-1] ^ 1]),
        "the last byte missing": value[:-1],
        "the first byte missing": value[1:],
        "a byte more at the end": value + b"\0",
        "a byte more at the start": b"\0" + value,
        "twice": value * 2,
        "zeros": bytes(size),
        "one": (1).to_bytes(size, "big"),
        "ones": b"\xff" * size,
    }


def wrong_for_rsa(key: rsa.RSAPrivateKey, value: bytes) -> dict[str, bytes]:
    n = key.public_key().public_numbers().n
    return {
        "the modulus": n.to_bytes(len(value), "big"),
        "the modulus less one": (n - 1).to_bytes(len(value), "big"),
        "the negative value": (n - int.from_bytes(value, "big")).to_bytes(len(value), "big"),
    }


def pkcs1(key: rsa.RSAPrivateKey, name: str) -> dict[str, bytes]:
    """Return values whose padding or DigestInfo is otherwise than RFC 8017 §9.2 has it."""
    size = key.key_size // 8
    digest = hashlib.new(name, MESSAGE).digest()

    def info(algorithm: bytes, inner: bytes = digest) -> bytes:
        written = b"\x30" + bytes([len(algorithm)]) + algorithm + b"\x04" + bytes([len(inner)])
        return b"\x30" + bytes([len(written + inner)]) + written + inner

    def padded(data: bytes, *, start: bytes = b"\0\1", fill: bytes = b"\xff") -> bytes:
        return start + fill * (size - len(start) - 1 - len(data)) + b"\0" + data

    right = info(OIDS[name] + b"\5\0")
    behind = size - 11 - len(right)
    encoded = {
        "the padding of the standard": padded(right),
        "no NULL parameter": padded(info(OIDS[name])),
        "another parameter": padded(info(OIDS[name] + b"\4\0")),
        "the hash without DigestInfo": padded(digest),
        "a hash that is cut": padded(info(OIDS[name] + b"\5\0", digest[:-1])),
        "a length in two bytes": padded(b"\x30\x81" + right[1:]),
        "block type 2": padded(right, start=b"\0\2"),
        "block type 0": padded(right, start=b"\0\0", fill=b"\0"),
        "filled with another byte": padded(right, fill=b"\xfe"),
        "bytes behind the hash": b"\0\1" + b"\xff" * 8 + b"\0" + right + bytes(behind),
        "bytes before DigestInfo": b"\0\1" + b"\xff" * 8 + b"\0" + bytes(behind) + right,
    }
    return {case: raw(key, signature) for case, signature in encoded.items()}


def pss(key: rsa.RSAPrivateKey, kind: hashes.HashAlgorithm) -> dict[str, bytes]:
    """Return values whose salt or mask is otherwise than RFC 9231 §2.3.10 has it."""
    other = hashes.SHA384() if kind.digest_size != 48 else hashes.SHA256()
    schemes = {
        "no salt": padding.PSS(padding.MGF1(kind), 0),
        "a salt one shorter": padding.PSS(padding.MGF1(kind), kind.digest_size - 1),
        "a salt one longer": padding.PSS(padding.MGF1(kind), kind.digest_size + 1),
        "the longest salt": padding.PSS(padding.MGF1(kind), padding.PSS.MAX_LENGTH),
        "a mask by another hash": padding.PSS(padding.MGF1(other), kind.digest_size),
    }
    return {name: key.sign(MESSAGE, scheme, kind) for name, scheme in schemes.items()}


def ecdsa(key: ec.EllipticCurvePrivateKey, kind: hashes.HashAlgorithm) -> dict[str, bytes]:
    der = key.sign(MESSAGE, ec.ECDSA(kind))
    r, s = decode_dss_signature(der)
    n = ORDERS[key.curve.name]
    return {
        "n - s": joined(key, r, n - s),
        "DER": der,
        "r is 0": joined(key, 0, s),
        "s is 0": joined(key, r, 0),
        "r is n": joined(key, n, s),
        "s is n": joined(key, r, n),
        "r and s are 1": joined(key, 1, 1),
        "r and s are n - 1": joined(key, n - 1, n - 1),
        "r and s exchanged": joined(key, s, r),
        "r less by 1": joined(key, r - 1, s),
        "each with a zero before it": b"".join(
            b"\0" + number.to_bytes(key.key_size // 8, "big") for number in (r, s)
        ),
    }


def eddsa(key: ed25519.Ed25519PrivateKey) -> dict[str, bytes]:
    value = key.sign(MESSAGE)
    point, s = value[:32], int.from_bytes(value[32:], "little")
    identity = (1).to_bytes(32, "little")
    return {
        "S above the order": point + (s + ORDERS["ed25519"]).to_bytes(32, "little"),
        "S is 0": point + bytes(32),
        "S is the order": point + ORDERS["ed25519"].to_bytes(32, "little"),
        "R is the identity": identity + value[32:],
        "R is the identity and S is 0": identity + bytes(32),
        "R and S exchanged": value[32:] + point,
        "the value of the message's hash": key.sign(hashlib.sha512(MESSAGE).digest()),
    }


def values(method: SignatureMethod, key: PrivateKey) -> Mapping[str, bytes]:
    value = sign(method, key)
    signatures = wrong_for_all(value)
    signatures["of another message"] = sign(method, key, MESSAGE + b" ")
    signatures |= {
        f"by {uri}": sign(other, key)
        for uri, other in SIGNATURE_METHODS.items()
        if other is not method and is_key_compatible(other, key.public_key())
    }
    match key:
        case rsa.RSAPrivateKey():
            assert method.hash
            signatures |= wrong_for_rsa(key, value)
            signatures |= (
                pkcs1(key, method.hash.name)
                if method.family is KeyFamily.RSA
                else pss(key, method.hash)
            )
        case ec.EllipticCurvePrivateKey():
            assert method.hash
            signatures |= ecdsa(key, method.hash)
        case ed25519.Ed25519PrivateKey():
            signatures |= eddsa(key)
    return signatures | {"right": value}


@pytest.mark.parametrize("uri", SIGNATURE_METHODS)
def test_of_all_values_only_the_right_one_is_accepted(
    uri: str,
    issued: dict[KeyKind, tuple[PrivateKey, Certificate]],
    offices: dict[KeyKind, Office],
) -> None:
    method = SIGNATURE_METHODS[uri]
    expected = {"right"} | ALSO_RIGHT.get(method.family, set())
    for kind in KINDS[method.family]:
        key, public = issued[kind][0], issued[kind][1].key
        signatures = values(method, key)
        accepted = {
            name
            for name, value in signatures.items()
            if is_valid_signature(method, public, value, MESSAGE)
        }
        assert accepted == expected, kind
        assert not is_valid_signature(
            method, offices[kind].certificate.key, signatures["right"], MESSAGE
        )
        for changed in (b"", MESSAGE[:-1], MESSAGE + b"\0", MESSAGE.upper()):
            assert not is_valid_signature(method, public, signatures["right"], changed)


@pytest.mark.parametrize("uri", SIGNATURE_METHODS)
def test_a_package_may_be_signed_by_each_method_with_its_kind_of_key(
    uri: str, issued: dict[KeyKind, tuple[PrivateKey, Certificate]]
) -> None:
    method = SIGNATURE_METHODS[uri]
    answers = {}
    for kind, (key, certificate) in issued.items():
        methods = [
            method
            for method in (method, *SIGNATURE_METHODS.values())
            if is_key_compatible(method, key.public_key())
        ]
        form = WHOLE.but(
            method=f'<SignatureMethod Algorithm="{uri}"/>',
            sign=lambda key, data, methods=methods: sign(methods[0], key, data),
        )
        answers[kind] = verdict(forge(package(), form, key, certificate.der))
    assert answers == {
        kind: "passed" if kind in KINDS[method.family] else "signature.algorithm"
        for kind in KeyKind
    }


def test_a_certificate_whose_key_is_on_no_curve_is_not_read(
    offices: dict[KeyKind, Office],
) -> None:
    certificate = offices[KeyKind.P256].certificate
    point = certificate.key.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
    changed = certificate.der.replace(point, point[:-1] + bytes([point[-1] ^ 1]))
    assert changed != certificate.der
    with pytest.raises(AxisError, match=r"^certificate\.unreadable:"):
        parse_der_certificate(changed)
