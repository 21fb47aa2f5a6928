"""Evidence packages are complete, sealed and verifiable offline, and invalid after any change."""

from __future__ import annotations

import hashlib
import io
import json
import random
import shutil
import subprocess
import sys
import zipfile
from base64 import b64decode
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import unquote

import pytest
from click.testing import CliRunner
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from lxml import etree
from msgspec import structs
from signxml.verifier import SignatureConfiguration
from signxml.xades import XAdESVerifier

from axis.delivery.model.ids import derive_package_id
from axis.delivery.model.values import Package
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.ledger.note import VerifierKey, parse_verifier_key
from axis.services.audit.evidence.container import MANIFEST_PATH, PAGE_PATH, SIGNATURES_PATH
from axis.services.audit.evidence.create import create_evidence_package
from axis.services.audit.evidence.seal import load_evidence_signer
from axis.services.audit.evidence.summary import summarize_evidence
from axis.services.audit.evidence.verify import verify_evidence
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import load_log_signer
from axis.services.ledger.timestamping import timestamp_latest_checkpoint
from axis.settings import EvidenceSettings, NotarySettings, Settings
from axis.store.bodies import DiskBodyStore
from axis.store.engine import open_engine, transaction
from axis.store.ledger import append_ledger_entries
from axis.store.packages import insert_packages
from axis.workers.notary.process import sequence_pending_entries
from cli import axis
from tests.support.evidence import AT, flip_bit, make_seal, read_container, repacked, sealed
from tests.support.installation import open_empty_database
from tests.support.paths import CHECKOUT
from tests.support.time_stamp_authority import DevelopmentTsa

BODY = b"<edXML>\xc4\x90</edXML>"
PACKAGE = derive_package_id("vpcp", hashlib.sha256(BODY).digest())
SIGN = "7816/VPCP-TTĐT"
SCRIPT = CHECKOUT / "docs" / "verify_receipt.py"
#: A container that release b09d604 made from the installation below, and its ledger key.
EARLIER_RELEASE = Path(__file__).with_name("earlier_release") / "b09d604"


@pytest.fixture(scope="module")
def tsa(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DevelopmentTsa]:
    with DevelopmentTsa(tmp_path_factory.mktemp("tsa")) as authority:
        yield authority


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory, tsa: DevelopmentTsa) -> Settings:
    """An installation that accepted one package, signed for it and had it time stamped."""
    folder = tmp_path_factory.mktemp("home")
    settings = Settings(
        home=str(folder),
        notary=NotarySettings(tsa_url=tsa.url, tsa_roots=str(tsa.roots)),
        evidence=EvidenceSettings(key="seal.key", certificate="seal.pem"),
    )
    create_notary_key(settings.path(settings.notary.key))
    make_seal(folder, ec.generate_private_key(ec.SECP256R1()))
    (folder / "certs/crls").mkdir(parents=True)
    (folder / "certs/crls/ca.crl").write_bytes(b"a list")
    DiskBodyStore(settings.path(settings.bodies.path)).put(BODY)
    digest = hashlib.sha256(BODY).digest()
    accepted = LedgerEntry(
        event=LedgerEvent.SUBMISSION_ACCEPTANCE,
        at=AT,
        package_id=PACKAGE,
        body_sha256=digest,
        sender="000.00.00.G22",
        document=SIGN,
    )
    record = Package(
        id=PACKAGE,
        system_id="vpcp",
        digest=digest,
        size_bytes=len(BODY),
        door="test",
        received_at=AT,
        decided_at=AT,
        accepted=True,
        kind="document",
        document_id=f"000.00.00.G22,2026/11/21,{SIGN}",
        sign=SIGN,
        sender="000.00.00.G22",
    )
    engine = open_empty_database(settings.database_url)
    with transaction(engine) as connection:
        insert_packages(connection, [record])
        append_ledger_entries(connection, [EntrySealer(b"k" * 32).seal(accepted)])
    sequence_pending_entries(engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    assert timestamp_latest_checkpoint(engine, settings, log=2026, now=lambda: AT) is not None
    engine.dispose()
    return settings


@pytest.fixture(scope="module")
def container(home: Settings) -> bytes:
    engine = open_engine(home.database_url)
    content = create_evidence_package(engine, home, SIGN, now=lambda: AT)
    engine.dispose()
    return content


@pytest.fixture(scope="module")
def key(home: Settings) -> VerifierKey:
    return load_log_signer(home, 2026).verifier


def roots(tsa: DevelopmentTsa) -> list[x509.Certificate]:
    return x509.load_pem_x509_certificates(tsa.roots.read_bytes())


def test_the_container_is_as_asic_e_wants_it(container: bytes) -> None:
    with zipfile.ZipFile(io.BytesIO(container)) as archive:
        assert archive.testzip() is None
        first = archive.infolist()[0]
        names = archive.namelist()
    assert (first.filename, first.compress_type, first.extra) == ("mimetype", 0, b"")
    assert container[30:69] == b"mimetypeapplication/vnd.etsi.asic-e+zip"
    assert {SIGNATURES_PATH, MANIFEST_PATH, "README.txt", f"packages/{PACKAGE}.edxml"} <= set(names)
    assert {"trust/axis.vkey", "trust/tsa-roots.pem", "trust/crls/ca.crl"} <= set(names)


def test_everything_in_it_verifies_offline(
    container: bytes, key: VerifierKey, tsa: DevelopmentTsa
) -> None:
    evidence = verify_evidence(container, [key], tsa_roots=roots(tsa))
    assert list(evidence.packages.values()) == [hashlib.sha256(BODY).hexdigest()]
    (receipt,) = evidence.receipts.values()
    assert receipt.leaf.event == LedgerEvent.SUBMISSION_ACCEPTANCE
    assert len(evidence.stamped) == 1
    again = verify_evidence(container, [key], seal_sha256=evidence.seal_sha256)
    assert again.stamped == {}


def test_other_peoples_tools_verify_its_parts(
    container: bytes, key: VerifierKey, tmp_path: Path
) -> None:
    with zipfile.ZipFile(io.BytesIO(container)) as archive:
        archive.extractall(tmp_path)
    (proof,) = tmp_path.glob("evidence/*.tlog-proof")
    (package,) = tmp_path.glob("packages/*")
    words = [sys.executable, "-I", str(SCRIPT), str(tmp_path / "trust/axis.vkey"), str(proof)]
    assert subprocess.run([*words, str(package)], capture_output=True, check=False).returncode == 0
    assert (tmp_path / "trust/axis.vkey").read_text().strip() == str(key)
    (token,) = tmp_path.glob("timestamps/*.tsr")
    words = ["openssl", "ts", "-verify", "-data", str(token.with_suffix(".checkpoint"))]
    words += ["-in", str(token), "-CAfile", str(tmp_path / "trust/tsa-roots.pem")]
    assert subprocess.run(words, capture_output=True, check=False).returncode == 0


def test_the_seal_itself_carries_a_time_stamp(container: bytes) -> None:
    signatures = read_container(container)[SIGNATURES_PATH]
    assert b"EncapsulatedTimeStamp" in signatures
    assert b"SigningCertificateV2" in signatures


def test_xmlsec1_agrees_on_the_signature_where_it_is_installed(
    container: bytes, tmp_path: Path
) -> None:
    program = shutil.which("xmlsec1")
    if program is None:
        pytest.skip("no xmlsec1 on this machine")
    with zipfile.ZipFile(io.BytesIO(container)) as archive:
        archive.extractall(tmp_path)
    done = subprocess.run(
        [program, "--verify", "--insecure", "--id-attr:Id", "SignedProperties", SIGNATURES_PATH],
        cwd=tmp_path,
        capture_output=True,
        check=False,
    )
    assert done.returncode == 0, done


def code_of(content: bytes, key: VerifierKey, **rest: object) -> str:
    with pytest.raises(AxisError) as refused:
        verify_evidence(content, [key], **rest)  # type: ignore[arg-type]
    return refused.value.code


def test_what_is_changed_added_or_taken_out_breaks_the_seal(
    container: bytes, key: VerifierKey
) -> None:
    assert verify_evidence(repacked(container), [key])
    for name, content in read_container(container).items():
        changed = flip_bit(content, random.Random(name).randrange(len(content) * 8))
        assert code_of(repacked(container, **{name: changed}), key) == "evidence.signature"
        code = "evidence.container-malformed" if name == SIGNATURES_PATH else "evidence.signature"
        assert code_of(repacked(container, **{name: None}), key) == code
    assert code_of(repacked(container, **{"more.txt": b"x"}), key) == "evidence.signature"


def test_no_changed_bit_of_the_seal_passes(container: bytes, key: VerifierKey) -> None:
    signatures = read_container(container)[SIGNATURES_PATH]
    for bit in random.Random(3).sample(range(len(signatures) * 8), 100):
        changed = repacked(container, **{SIGNATURES_PATH: flip_bit(signatures, bit)})
        assert code_of(changed, key) == "evidence.signature"


def test_a_file_of_an_earlier_release_verifies_until_a_signed_bit_changes() -> None:
    path = EARLIER_RELEASE.with_suffix(".asice")
    key = parse_verifier_key(EARLIER_RELEASE.with_suffix(".vkey").read_text())
    evidence = verify_evidence(path, [key])
    assert (len(evidence.receipts), len(evidence.packages), evidence.statement) == (1, 1, None)
    assert [package.sender for package in summarize_evidence(evidence, "en")] == ["000.00.00.G22"]
    signatures = read_container(path.read_bytes())[SIGNATURES_PATH]
    start, end = signatures.index(b"<ds:SignedInfo"), signatures.index(b"</ds:SignedInfo>")
    first, last = (signatures.index(tag) for tag in (b"<xades:SignedProp", b"</xades:SignedProp"))
    value = signatures.index(b'Id="value">') + len(b'Id="value">')
    spans = ((start, end), (first, last), (value, signatures.index(b"==", value) - 1))
    bits = [bit for low, high in spans for bit in range(low * 8, high * 8)]
    for bit in random.Random(3).sample(bits, 200):
        changed = repacked(path.read_bytes(), **{SIGNATURES_PATH: flip_bit(signatures, bit)})
        assert code_of(changed, key) == "evidence.signature"


def test_a_file_with_the_first_version_of_the_page_verifies() -> None:
    path = EARLIER_RELEASE.with_name("4e83cd5.asice")
    key = path.with_suffix(".vkey")
    (package,) = summarize_evidence(
        verify_evidence(path, [parse_verifier_key(key.read_text())]), "en"
    )
    assert [len(recipient.statuses) for recipient in package.recipients] == [1, 1, 0, 0]
    for options in ([], ["--json"]):
        result = CliRunner().invoke(
            axis, ["evidence", "verify", str(path), "--key", str(key), *options]
        )
        assert result.exit_code == 0, result.output


def test_a_new_seal_cannot_hide_a_change_to_the_page_or_a_missing_receipt(
    container: bytes, key: VerifierKey
) -> None:
    files = read_container(container)
    page = files.pop(PAGE_PATH)
    rewritten = page.replace(b"ensure(await key.hasSignedFile(", b"void(await key.hasSignedFile(")
    assert rewritten != page
    fewer = {name: content for name, content in files.items() if not name.startswith("trust/")}
    for forged in (
        files | {PAGE_PATH: rewritten},
        files | {"Index.HTM": rewritten},
        fewer | {PAGE_PATH: page},
    ):
        assert code_of(sealed(forged), key) == "evidence.signature"
    assert verify_evidence(sealed(files), [key]).statement is None


def test_a_seal_of_somebody_else_and_a_package_without_a_proof_are_refused(
    container: bytes, key: VerifierKey
) -> None:
    assert code_of(container, key, seal_sha256="00" * 32) == "evidence.foreign"
    content = sealed({"packages/other.edxml": b"other"})
    assert code_of(content, key) == "evidence.container-malformed"


def test_an_rsa_seal_verifies_too(tmp_path: Path, key: VerifierKey) -> None:
    make_seal(tmp_path, rsa.generate_private_key(65537, 2048))
    settings = Settings(
        home=str(tmp_path), evidence=EvidenceSettings(key="seal.key", certificate="seal.pem")
    )
    content = sealed({"đơn vị & số.txt": b"text"}, load_evidence_signer(settings))
    assert verify_evidence(content, [key]).receipts == {}


@pytest.mark.parametrize("is_configured", [True, False])
def test_signxml_accepts_the_configured_and_the_one_time_seal(
    home: Settings, key: VerifierKey, is_configured: bool
) -> None:
    settings = home if is_configured else structs.replace(home, evidence=EvidenceSettings())
    engine = open_engine(home.database_url)
    content = create_evidence_package(engine, settings, SIGN, now=lambda: datetime.now(UTC))
    engine.dispose()
    statement = verify_evidence(content, [key]).statement
    assert statement is not None
    assert (statement.seal_subject is not None) == is_configured
    files = read_container(content)
    der = etree.fromstring(files[SIGNATURES_PATH]).findtext(".//{*}X509Certificate")
    XAdESVerifier().verify(
        files[SIGNATURES_PATH],
        x509_cert=x509.load_der_x509_certificate(b64decode(der)),
        uri_resolver=lambda uri: files[unquote(uri)],
        expect_config=SignatureConfiguration(expect_references=len(files) - 1),
    )


def test_an_incomplete_seal_is_not_replaced_by_a_one_time_seal(home: Settings) -> None:
    engine = open_engine(home.database_url)
    for evidence in (EvidenceSettings(key="seal.key"), EvidenceSettings(key="a", certificate="b")):
        settings = structs.replace(home, evidence=evidence)
        with pytest.raises(AxisError) as refused:
            create_evidence_package(engine, settings, SIGN, now=lambda: AT)
        assert refused.value.code == "evidence.no-seal"
    engine.dispose()


def test_what_is_no_container_is_refused_as_such(container: bytes, key: VerifierKey) -> None:
    def zipped(*files: tuple[str, bytes]) -> bytes:
        written = io.BytesIO()
        with zipfile.ZipFile(written, "w") as archive:
            for name, content in files:
                archive.writestr(name, content)
        return written.getvalue()

    good = b"application/vnd.etsi.asic-e+zip"
    for content in (
        b"",
        b"no zip",
        container[:-30],
        zipped(("a", b"x"), ("mimetype", good)),
        zipped(("mimetype", b"text/plain")),
        zipped(("mimetype", good)),
        zipped(("mimetype", good), ("../out", b"x")),
        zipped(("mimetype", good), ("/out", b"x")),
    ):
        assert code_of(content, key) == "evidence.container-malformed"
    assert (
        code_of(zipped(("mimetype", good), (SIGNATURES_PATH, b"<x")), key) == "evidence.signature"
    )


def test_the_commands_make_and_verify(
    home: Settings, tsa: DevelopmentTsa, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in (
        ("AXIS_HOME", home.home),
        ("AXIS_EVIDENCE_KEY", "seal.key"),
        ("AXIS_EVIDENCE_CERTIFICATE", "seal.pem"),
        ("AXIS_NOTARY_TSA_URL", tsa.url),
        ("AXIS_NOTARY_TSA_ROOTS", str(tsa.roots)),
    ):
        monkeypatch.setenv(name, value)
    out, vkey = tmp_path / "7816.asice", tmp_path / "axis.vkey"
    vkey.write_text(f"{load_log_signer(home, 2026).verifier}\n")
    made = CliRunner().invoke(axis, ["evidence", "make", SIGN, "--out", str(out)])
    assert made.exit_code == 0, made.output
    words = ["evidence", "verify", str(out), "--key", str(vkey), "--tsa-roots", str(tsa.roots)]
    good = CliRunner().invoke(axis, [*words, "--json"])
    assert good.exit_code == 0, good.output
    assert json.loads(good.stdout)["good"] is True
    assert CliRunner().invoke(axis, words).exit_code == 0
