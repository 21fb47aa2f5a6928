"""Seals and altered containers for the tests of evidence files."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID

from axis.services.audit.evidence.container import (
    MANIFEST_PATH,
    SIGNATURES_PATH,
    read_container,
    write_container,
)

AT = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)


def make_seal(folder: Path, key: rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey) -> None:
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "Trục liên thông (thử nghiệm)")])
    begin = datetime.now(UTC) - timedelta(days=1)
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(begin)
        .not_valid_after(begin + timedelta(days=365))
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(
            x509.KeyUsage(
                digital_signature=True,
                content_commitment=True,
                key_encipherment=False,
                data_encipherment=False,
                key_agreement=False,
                key_cert_sign=False,
                crl_sign=False,
                encipher_only=False,
                decipher_only=False,
            ),
            critical=True,
        )
        .sign(key, hashes.SHA256())
    )
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "seal.pem").write_bytes(certificate.public_bytes(Encoding.PEM))
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    (folder / "seal.key").write_bytes(private)
    (folder / "seal.key").chmod(0o600)


def repacked(container: bytes, **changes: bytes | None) -> bytes:
    files = read_container(container)
    signatures = files.pop(SIGNATURES_PATH)
    files.pop(MANIFEST_PATH)
    for name, content in changes.items():
        if content is None:
            del files[name]
        else:
            files[name] = content
    return write_container(files, signatures, AT)
