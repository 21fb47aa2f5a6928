"""Documents, seals and altered containers for the tests of evidence files."""

from __future__ import annotations

import hashlib
import io
import zipfile
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from uuid import UUID

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID
from msgspec import structs

from adapters.tools.documents import build_status_envelope
from adapters.tools.signed_pdfs import create_pdf, sign_pdf
from axis.delivery.operator_actions import OperatorAction
from axis.envelope.values import StatusCode
from axis.envelope.writer import encode_package
from axis.services.audit.evidence.container import (
    MIMETYPE_PATH,
    SIGNATURES_PATH,
    create_container,
    list_sealed_files,
)
from axis.services.audit.evidence.seal import create_one_time_signer
from axis.services.audit.evidence.xades import sign_digests
from axis.services.installation.key_files import create_notary_key
from axis.trust.pki import KeyKind, issue_certificate
from axis.trust.sign import Signer
from axis.workers.notary.process import sequence_pending_entries
from tests.support.attachments import build_package, check_all
from tests.support.batch_axis import BUILDING, UNCONNECTED, World, build_country
from tests.support.documents import G22, H14, H41, document

AT = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)
#: Text that would end the page's data, start a comment or run if it were not kept as text.
MARKUP = "</script><!--<img src=x onerror=window.hacked=1> {time} &amp;"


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


@dataclass
class Case:
    """An installation with default settings, and the document that the evidence is about."""

    world: World
    package_id: UUID
    pdf: bytes

    def sign_ledger(self) -> None:
        sequence_pending_entries(self.world.engine, self.world.axis.settings)


def build_case(folder: Path, subject: str = f"V/v ứng phó bão số 3 {MARKUP}") -> Case:
    """Send a signed PDF that one office registers, one refuses, and a third never gets."""
    (folder / "country").mkdir()
    world = World(build_country(folder / "country"), folder / "home")
    axis = world.axis
    create_notary_key(axis.settings.path(axis.settings.notary.key))
    signer = issue_certificate(
        axis.settings.path("certs"), name="Nguyễn Văn Mẫu", now=world.now, kind=KeyKind.P256
    )
    pdf = sign_pdf(create_pdf("Công điện"), *signer)
    paper = structs.replace(document(to=(H41, H14, UNCONNECTED)), subject=subject)
    (package_id,) = world.relay(axis.sign(G22, build_package(paper, {"công điện.pdf": pdf})))
    check_all(axis, world.now)
    deliveries = world.deliveries(package_id)
    for office, system, code, text in (
        (H41, "nghean", "03", "Đã vào sổ"),
        (H14, "khac", "02", "Không thuộc thẩm quyền"),
    ):
        world.take(deliveries[office])
        status = build_status_envelope(StatusCode(code), paper, reporter=office, text=text)
        world.relay(axis.sign(office, encode_package(status, {})), system=system)
    world.order(OperatorAction.REDIRECT, deliveries[UNCONNECTED], to=BUILDING)
    case = Case(world, package_id, pdf)
    case.sign_ledger()
    return case


def read_container(container: bytes) -> dict[str, bytes]:
    """Return all files except ``mimetype``."""
    with zipfile.ZipFile(io.BytesIO(container)) as archive:
        return {name: archive.read(name) for name in archive.namelist() if name != MIMETYPE_PATH}


def pack(files: Mapping[str, bytes | None]) -> bytes:
    """Return a container with the files that are not None."""
    output = io.BytesIO()
    with create_container(output, AT) as container:
        for name, content in files.items():
            if content is not None:
                container.add(name, content)
    return output.getvalue()


def repacked(container: bytes, **changes: bytes | None) -> bytes:
    """Return a container with some files changed, added or removed, and its original seal."""
    return pack(read_container(container) | changes)


def sealed(files: Mapping[str, bytes], signer: Signer | None = None) -> bytes:
    """Return a container with a new seal, as anyone can make it without the ledger key."""
    digests = {name: hashlib.sha256(files[name]).digest() for name in list_sealed_files(files)}
    signatures = sign_digests(digests, signer or create_one_time_signer(AT), AT)
    return pack({**files, SIGNATURES_PATH: signatures})


def flip_bit(content: bytes, bit: int) -> bytes:
    changed = bytearray(content)
    changed[bit // 8] ^= 1 << bit % 8
    return bytes(changed)
