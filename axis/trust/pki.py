"""Run a development certificate authority that issues office certificates and CRLs.

For tests and demonstrations only; in production, offices use certificates of the authorities that
the law names. Contents of a folder::

    root.key issuing.key             private keys, mode 0600
    anchors/root.pem                 the trust anchor
    intermediates/issuing.pem
    crls/root.crl crls/issuing.crl   revocation lists, to be renewed before they expire
    offices/NAME.pem NAME.key        created by ``issue_certificate_files``
    revoked.txt                      serial, time of revocation
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, timedelta
from enum import StrEnum
from pathlib import Path
from typing import Final, cast

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    PublicFormat,
    load_der_public_key,
)

from axis.durable import create_folder, sync_file, write_durably
from axis.errors import AxisError
from axis.trust.algorithms import PublicKey
from axis.trust.certificates import Certificate, load_certificate, parse_der_certificate
from axis.trust.keys import PrivateKey, load_key, write_key
from axis.trust.names import build_x509_name

#: The policy of a development certificate, under the arc that RFC 5612 keeps for examples.
DEVELOPMENT_POLICY: Final = x509.ObjectIdentifier("1.3.6.1.4.1.32473.1.1")

_YEAR: Final = timedelta(days=365)


class KeyKind(StrEnum):
    """The kinds of keys that can be generated for an office."""

    RSA2048 = "rsa-2048"
    RSA3072 = "rsa-3072"
    P256 = "p-256"
    P384 = "p-384"
    ED25519 = "ed25519"


def generate_key(kind: KeyKind) -> PrivateKey:
    """Return a new private key."""
    match kind:
        case KeyKind.RSA2048:
            return rsa.generate_private_key(65537, 2048)
        case KeyKind.RSA3072:
            return rsa.generate_private_key(65537, 3072)
        case KeyKind.P256:
            return ec.generate_private_key(ec.SECP256R1())
        case KeyKind.P384:
            return ec.generate_private_key(ec.SECP384R1())
        case KeyKind.ED25519:
            return ed25519.Ed25519PrivateKey.generate()


def init_authority(folder: Path, *, now: datetime, name: str = "Axis development") -> None:
    """Create a root CA, an issuing CA and their initial CRLs in a folder.

    Raises:
        AxisError: ``certificate.authority-exists``: the folder already contains an authority.
    """
    if (folder / "root.key").exists():
        raise AxisError("certificate.authority-exists", path=str(folder))
    for subfolder in ("anchors", "intermediates", "crls", "offices"):
        create_folder(folder / subfolder)
    folder.chmod(0o700)
    root_key, issuing_key = generate_key(KeyKind.P384), generate_key(KeyKind.P384)
    root_name = build_x509_name(name, suffix=" root")
    issuing_name = build_x509_name(name, suffix=" issuing")
    root = _create_ca_certificate(root_name, root_name, root_key, root_key, now, years=20, length=1)
    issuing = _create_ca_certificate(
        issuing_name, root_name, issuing_key, root_key, now, years=10, length=0
    )
    write_key(folder / "root.key", root_key)
    write_key(folder / "issuing.key", issuing_key)
    _write_certificate(folder / "anchors/root.pem", root)
    _write_certificate(folder / "intermediates/issuing.pem", issuing)
    write_crls(folder, now=now)


def issue_certificate(
    folder: Path,
    *,
    name: str,
    now: datetime,
    kind: KeyKind = KeyKind.RSA2048,
    days: int = 730,
    code: str | None = None,
) -> tuple[PrivateKey, Certificate]:
    """Generate a key and issue its signing certificate, without writing any files.

    Args:
        folder: the folder of the authority.
        name: the display name of the office.
        now: the certificate is valid from five minutes earlier, to tolerate clock differences.
        kind: the key type.
        days: the validity period.
        code: the office's code, as ``organizationIdentifier``; the axis does not use it.

    Raises:
        AxisError: the folder holds no authority.
    """
    key = generate_key(kind)
    spki = key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return key, certify_public_key(folder, spki, name=name, now=now, days=days, code=code)


def issue_self_signed_certificate(name: str, *, now: datetime) -> tuple[PrivateKey, Certificate]:
    """Generate an RSA key and a signing certificate for one day, which nobody trusts."""
    key, subject = generate_key(KeyKind.RSA2048), build_x509_name(name)
    builder = _create_builder(subject, subject, key.public_key(), now, now + timedelta(days=1))
    signed = _sign_certificate(builder.add_extension(_build_key_usage(sign=True), True), key)
    return key, parse_der_certificate(signed.public_bytes(Encoding.DER))


def certify_public_key(
    folder: Path,
    spki: bytes,
    *,
    name: str,
    now: datetime,
    days: int = 730,
    code: str | None = None,
) -> Certificate:
    """Issue a certificate for an existing DER-encoded public key.

    Raises:
        AxisError: the folder holds no authority, or ``spki`` is not a public key.
    """
    try:
        key = load_der_public_key(spki)
    except (ValueError, UnsupportedAlgorithm) as error:
        raise AxisError(
            "key.unreadable",
            path="request",
            reason="the request does not contain a valid public key",
        ) from error
    issuing_key = load_key(folder / "issuing.key")
    issuing = _read_certificate(folder / "intermediates/issuing.pem")
    until = now + timedelta(days=days)
    builder = (
        _create_builder(
            build_x509_name(name, code), issuing.subject, cast("PublicKey", key), now, until
        )
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_build_key_usage(sign=True), critical=True)
        .add_extension(_build_authority_key_id(issuing), critical=False)
        .add_extension(
            x509.CertificatePolicies([x509.PolicyInformation(DEVELOPMENT_POLICY, None)]),
            critical=False,
        )
    )
    made = _sign_certificate(builder, issuing_key)
    return parse_der_certificate(made.public_bytes(Encoding.DER))


def renew_certificate(
    folder: Path, certificate: Certificate, *, name: str, now: datetime
) -> Certificate | None:
    """Renew a certificate, keeping the same key.

    The result is None if another CA issued the certificate.

    Raises:
        AxisError: the folder holds no authority.
    """
    try:
        certificate.x509.verify_directly_issued_by(
            _read_certificate(folder / "intermediates/issuing.pem")
        )
    except (ValueError, TypeError, InvalidSignature):
        return None
    spki = certificate.key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    return certify_public_key(folder, spki, name=name, code=name, now=now)


def issue_certificate_files(
    folder: Path,
    *,
    name: str,
    now: datetime,
    kind: KeyKind = KeyKind.RSA2048,
    days: int = 730,
    code: str | None = None,
) -> tuple[Path, Path]:
    """Issue a new key and certificate and write them to the ``offices/`` folder.

    The result is the certificate path followed by the key path.

    Raises:
        AxisError: ``certificate.unreadable``: the folder does not contain an authority.
        AxisError: ``key.unreadable``: the office already has a key there.
    """
    key, certificate = issue_certificate(
        folder, name=name, now=now, kind=kind, days=days, code=code
    )
    stem = "".join(c if c.isalnum() or c in ".-_" else "-" for c in code or name)
    target = folder / "offices" / f"{stem.lstrip('.')}.pem"
    write_key(target.with_suffix(".key"), key)
    _write_certificate(target, certificate.x509)
    return target, target.with_suffix(".key")


def revoke_certificate(folder: Path, certificate: Certificate, *, now: datetime) -> None:
    """Revoke a certificate and regenerate the CRLs.

    The certificate is added to the CRL of the issuing CA.
    """
    listed = folder / "revoked.txt"
    with listed.open("a", encoding="utf-8") as file:
        file.write(f"{certificate.serial} {now.isoformat()}\n")
    sync_file(listed)
    write_crls(folder, now=now)


def write_crls(folder: Path, *, now: datetime, days: int = 30) -> None:
    """Write new CRLs for the root CA and the issuing CA.

    The CRLs are valid for ``days`` days.

    Raises:
        AxisError: the folder holds no authority.
    """
    listed = folder / "revoked.txt"
    lines = listed.read_text(encoding="utf-8").splitlines() if listed.exists() else []
    revoked = [(int(s, 16), datetime.fromisoformat(at)) for s, at in map(str.split, lines)]
    for role, place in (("root", "anchors"), ("issuing", "intermediates")):
        authority = _read_certificate(folder / place / f"{role}.pem")
        key = load_key(folder / f"{role}.key")
        crl = make_crl(
            authority, key, revoked if role == "issuing" else (), now=now, fresh_for=timedelta(days)
        )
        write_durably(folder / "crls" / f"{role}.crl", crl.public_bytes(Encoding.DER))


def make_crl(
    authority: x509.Certificate,
    key: PrivateKey,
    revoked: Sequence[tuple[int, datetime]],
    *,
    now: datetime,
    fresh_for: timedelta,
) -> x509.CertificateRevocationList:
    """Return a CRL that revokes these serial numbers."""
    builder = (
        x509.CertificateRevocationListBuilder()
        .issuer_name(authority.subject)
        .last_update(now - timedelta(minutes=5))
        .next_update(now + fresh_for)
        .add_extension(x509.CRLNumber(int(now.timestamp() * 1000)), critical=False)
        .add_extension(_build_authority_key_id(authority), critical=False)
    )
    for serial, at in revoked:
        builder = builder.add_revoked_certificate(
            x509.RevokedCertificateBuilder().serial_number(serial).revocation_date(at).build()
        )
    return builder.sign(
        key, None if isinstance(key, ed25519.Ed25519PrivateKey) else hashes.SHA384()
    )


def _create_ca_certificate(
    subject: x509.Name,
    issuer: x509.Name,
    key: PrivateKey,
    issuer_key: PrivateKey,
    now: datetime,
    *,
    years: int,
    length: int,
) -> x509.Certificate:
    builder = (
        _create_builder(subject, issuer, key.public_key(), now, now + years * _YEAR)
        .add_extension(x509.BasicConstraints(ca=True, path_length=length), critical=True)
        .add_extension(_build_key_usage(sign=False), critical=True)
        .add_extension(
            x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()),
            critical=False,
        )
        .add_extension(
            x509.CertificatePolicies([x509.PolicyInformation(DEVELOPMENT_POLICY, None)]),
            critical=False,
        )
    )
    return _sign_certificate(builder, issuer_key)


def _create_builder(
    subject: x509.Name, issuer: x509.Name, key: PublicKey, now: datetime, until: datetime
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(minutes=5))
        .not_valid_after(until)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
    )


def _sign_certificate(builder: x509.CertificateBuilder, key: PrivateKey) -> x509.Certificate:
    return builder.sign(
        key, None if isinstance(key, ed25519.Ed25519PrivateKey) else hashes.SHA384()
    )


def _build_key_usage(*, sign: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=sign,
        content_commitment=sign,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=not sign,
        crl_sign=not sign,
        encipher_only=False,
        decipher_only=False,
    )


def _build_authority_key_id(authority: x509.Certificate) -> x509.AuthorityKeyIdentifier:
    identifier = authority.extensions.get_extension_for_class(x509.SubjectKeyIdentifier)
    return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(identifier.value)


def _read_certificate(path: Path) -> x509.Certificate:
    return load_certificate(path).x509


def _write_certificate(path: Path, certificate: x509.Certificate) -> None:
    write_durably(path, certificate.public_bytes(Encoding.PEM))
