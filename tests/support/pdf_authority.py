"""A certification authority for the tests of signed PDF files."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from asn1crypto import keys
from asn1crypto import x509 as asn1
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from pyhanko.sign.timestamps import DummyTimeStamper

from axis.trust.keys import load_key
from axis.trust.material import load_trust_material
from axis.trust.pdf.reading import read_pdf_signatures
from axis.trust.pdf.validation import PdfValidator
from axis.trust.pki import (
    KeyKind,
    generate_key,
    init_authority,
    issue_certificate,
    write_crls,
)

DAY = timedelta(days=1)


class Authority:
    """A certification authority with a signer and a time-stamping service."""

    def __init__(self, folder):
        self.folder, self.now = folder, datetime.now(UTC).replace(microsecond=0)
        init_authority(folder, now=self.now - 400 * DAY)
        write_crls(folder, now=self.now)
        self.signer = self.issue()

    def issue(self, name="Nguyễn Văn Mẫu", *, since=30, days=60):
        now = self.now - since * DAY
        return issue_certificate(self.folder, name=name, now=now, days=days, kind=KeyKind.P256)

    def timestamper(self, at, purpose=x509.ExtendedKeyUsageOID.TIME_STAMPING, *, until=None):
        issuer = x509.load_pem_x509_certificate(
            (self.folder / "intermediates/issuing.pem").read_bytes()
        )
        certificate = (
            x509.CertificateBuilder()
            .subject_name(x509.Name.from_rfc4514_string("CN=TSA"))
            .issuer_name(issuer.subject)
            .public_key(TSA_KEY.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(self.now - 300 * DAY)
            .not_valid_after(until or self.now + DAY)
            .add_extension(x509.ExtendedKeyUsage([purpose]), critical=True)
            .sign(load_key(self.folder / "issuing.key"), hashes.SHA256())
        )
        der, plain = serialization.Encoding.DER, serialization.NoEncryption()
        key = TSA_KEY.private_bytes(der, serialization.PrivateFormat.PKCS8, plain)
        return DummyTimeStamper(
            asn1.Certificate.load(certificate.public_bytes(der)),
            keys.PrivateKeyInfo.load(key),
            fixed_dt=at,
        )

    def validate(self, pdf):
        return PdfValidator(load_trust_material(self.folder)).validate(
            read_pdf_signatures(pdf), now=self.now + DAY / 24
        )

    def reason(self, pdf):
        return self.validate(pdf).report.reason


TSA_KEY = generate_key(KeyKind.RSA2048)
