"""Documents, seals and altered containers for the tests of evidence files."""

from __future__ import annotations

import hashlib
import io
import zipfile
from collections.abc import Mapping, Sequence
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
from axis.delivery.transport.states import OperatorAction
from axis.directory.importing import plan_office_import
from axis.envelope.values import BusinessInfo, BusinessType, DocumentEnvelope, StatusCode
from axis.envelope.writer import encode_package
from axis.ledger.note import NoteSigner
from axis.services.audit.evidence.container import (
    MIMETYPE_PATH,
    SIGNATURES_PATH,
    create_container,
    list_sealed_files,
)
from axis.services.audit.evidence.create import create_evidence_package
from axis.services.audit.evidence.seal import create_one_time_signer
from axis.services.audit.evidence.xades import sign_digests
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import load_log_signer
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.trust.pki import KeyKind, issue_certificate
from axis.trust.sign import Signer
from axis.workers.notary.process import sequence_pending_entries
from tests.support.attachments import build_package, check_all
from tests.support.batch_axis import BUILDING, UNCONNECTED, World, build_country
from tests.support.documents import G22, H14, H41, document, status
from tests.support.installation import certify

AT = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)
#: Text that would end the page's data, start a comment or run if it were not kept as text.
MARKUP = "</script><!--<img src=x onerror=window.hacked=1> {time} &amp;"
RECALL_REASON = f"Ghi nhầm số liệu {MARKUP}"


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


def build_world(folder: Path) -> World:
    """Return an installation with default settings and a ledger key."""
    (folder / "country").mkdir()
    world = World(build_country(folder / "country"), folder / "home")
    create_notary_key(world.axis.settings.path(world.axis.settings.notary.key))
    return world


def send_circular(world: World, numbers: range, statuses: Sequence[str] = ("03",)) -> UUID:
    """Send a document to new communes, each of which reports with a certificate of its own."""
    axis, codes = world.axis, [f"{n // 99 + 1:03}.{n % 99 + 1:02}.01.H41" for n in numbers]
    rows = "".join(f"{code},UBND xã {code},commune,{H41}\n" for code in codes)
    table = f"code,name,level,parent_code\n{rows}".encode()
    world.change(lambda d: plan_office_import(d, table, world.now, source="test"), kind="import")
    world.assign("khac", *codes)
    with transaction(world.engine) as connection:
        directory = load_directory(connection)
    for code in codes:
        axis.signers[code] = certify(
            world.engine, axis.settings.path("certs"), code, now=world.now, directory=directory
        )
    world.worker = axis.make_worker()
    paper = document(numbers.stop, to=tuple(codes))
    package_id = world.send(paper)
    for delivery in world.deliveries(package_id).values():
        world.take(delivery)
    for code in map(StatusCode, statuses):
        reports = [axis.sign(c, status(code, paper, reporter=c, target=G22)) for c in codes]
        for start in range(0, len(reports), 200):
            for report in world.relay(*reports[start : start + 200], system="khac"):
                world.take(world.deliveries(report)[G22])
    return package_id


def build_case(folder: Path, subject: str = f"V/v ứng phó bão số 3 {MARKUP}") -> Case:
    """Send a signed PDF that one office registers, one refuses, and a third never gets."""
    world = build_world(folder)
    axis = world.axis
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


def send_files(world: World, files: Mapping[str, bytes], paper: DocumentEnvelope) -> UUID:
    """Send a document of the ministry with attachments, given by name."""
    return world.relay(world.axis.sign(G22, build_package(paper, files)))[0]


def send_recalled(world: World, files: Mapping[str, bytes], number: int) -> tuple[UUID, UUID]:
    """Send and recall a document. One office agrees, and the other declines and registers it."""
    paper = document(number, to=(H41, H14))
    package_id = send_files(world, files, paper)
    for delivery in world.deliveries(package_id).values():
        world.take(delivery)
    business = BusinessInfo(
        doc_type=BusinessType.RECALL, document_id=paper.document_id, reason=RECALL_REASON
    )
    recall_id = world.send(structs.replace(paper, business=business))
    for delivery in world.deliveries(recall_id).values():
        world.take(delivery)
    for code, office in (("15", H41), ("16", H14), ("03", H14)):
        assert world.answer(world.report(code, paper, by=office)) == "accepted"
    return package_id, recall_id


def make_evidence(world: World, name: object) -> bytes:
    """Sign the ledger, and return the evidence file of a document."""
    engine, settings = world.engine, world.axis.settings
    sequence_pending_entries(engine, settings)
    return create_evidence_package(engine, settings, str(name), now=lambda: datetime.now(UTC))


def load_signer(world: World) -> NoteSigner:
    return load_log_signer(world.axis.settings, datetime.now(UTC).year)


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
