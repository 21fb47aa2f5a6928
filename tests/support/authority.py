"""Create certificates with single faults, using only the library cryptography."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import NameOID

from axis.trust.der import SEQUENCE, encode_element, read_children
from axis.trust.keys import PrivateKey


class Made(NamedTuple):
    """A certificate with its key."""

    certificate: x509.Certificate
    key: PrivateKey


def malformed(oid: x509.ObjectIdentifier) -> x509.UnrecognizedExtension:
    """Return an extension that is an empty sequence, like the issuerAltName of G1 certificates."""
    return x509.UnrecognizedExtension(oid, b"\x30\x00")


def resign_with_sha1(der: bytes, signer: Made) -> bytes:
    """Sign a certificate, CRL or basic OCSP response again with SHA-1; cryptography will not."""
    assert isinstance(signer.key, rsa.RSAPrivateKey)
    pkcs1 = bytes.fromhex("2a864886f70d0101")
    body, algorithm, _, *rest = read_children(der)
    weak = algorithm.replace(pkcs1 + b"\x0b", pkcs1 + b"\x05")
    body = body.replace(algorithm, weak)
    signature = signer.key.sign(body, padding.PKCS1v15(), hashes.SHA1())
    return encode_element(SEQUENCE, body, weak, encode_element(0x03, b"\x00", signature), *rest)


def with_sha1(made: Made, issuer: Made) -> Made:
    """Return the same certificate, signed with SHA-1."""
    der = resign_with_sha1(made.certificate.public_bytes(Encoding.DER), issuer)
    return Made(x509.load_der_x509_certificate(der), made.key)


def name(text: str) -> x509.Name:
    """Return a name with one common name."""
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, text)])


def usage(*names: str) -> x509.KeyUsage:
    """Return a key usage with these purposes."""
    every = [
        "digital_signature",
        "content_commitment",
        "key_encipherment",
        "data_encipherment",
        "key_agreement",
        "key_cert_sign",
        "crl_sign",
        "encipher_only",
        "decipher_only",
    ]
    return x509.KeyUsage(**{usage: usage in names for usage in every})


def make(
    subject: str | x509.Name,
    *,
    now: datetime,
    issuer: Made | None = None,
    ca: bool = False,
    path_length: int | None = None,
    key: PrivateKey | None = None,
    since: timedelta = timedelta(days=-1),
    until: timedelta = timedelta(days=365),
    extensions: Sequence[tuple[x509.ExtensionType, bool]] = (),
    key_usage: x509.KeyUsage | None = None,
    basic: bool = True,
    digest: hashes.HashAlgorithm | None = None,
    serial: int | None = None,
) -> Made:
    """Return a certificate; without an issuer it is self-signed."""
    subject_key = key or ec.generate_private_key(ec.SECP256R1())
    named = name(subject) if isinstance(subject, str) else subject
    signing = issuer.key if issuer else subject_key
    builder = (
        x509.CertificateBuilder()
        .subject_name(named)
        .issuer_name(issuer.certificate.subject if issuer else named)
        .public_key(subject_key.public_key())
        .serial_number(serial or x509.random_serial_number())
        .not_valid_before(now + since)
        .not_valid_after(now + until)
    )
    if basic:
        builder = builder.add_extension(
            x509.BasicConstraints(ca=ca, path_length=path_length), critical=True
        )
    standard = usage("key_cert_sign", "crl_sign") if ca else usage("digital_signature")
    builder = builder.add_extension(key_usage or standard, critical=True)
    for extension, critical in extensions:
        builder = builder.add_extension(extension, critical=critical)
    return Made(builder.sign(signing, digest or hashes.SHA256()), subject_key)


def crl(
    authority: Made,
    *,
    now: datetime,
    revoked: Sequence[x509.Certificate] = (),
    at: datetime | None = None,
    since: timedelta = timedelta(hours=-1),
    until: timedelta = timedelta(days=7),
    extensions: Sequence[tuple[x509.ExtensionType, bool]] = (),
    signed_by: Made | None = None,
) -> x509.CertificateRevocationList:
    """Return a CRL of an authority."""
    builder = (
        x509.CertificateRevocationListBuilder()
        .issuer_name(authority.certificate.subject)
        .last_update(now + since)
        .next_update(now + until)
    )
    for extension, critical in extensions:
        builder = builder.add_extension(extension, critical=critical)
    for certificate in revoked:
        builder = builder.add_revoked_certificate(
            x509.RevokedCertificateBuilder()
            .serial_number(certificate.serial_number)
            .revocation_date(at or now - timedelta(minutes=30))
            .build()
        )
    return builder.sign((signed_by or authority).key, hashes.SHA256())
