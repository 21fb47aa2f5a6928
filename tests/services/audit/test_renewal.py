"""The evidence record of a closed year stays valid after its first certificate has expired."""

import shutil
import subprocess
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from asn1crypto import keys, tsp
from asn1crypto import x509 as asn1_x509
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from msgspec import structs
from pyhanko.sign.timestamps import DummyTimeStamper

from axis.errors import AxisError
from axis.ledger.evidence_record import parse_evidence_record, verify_evidence_record
from axis.services.audit.renewal import list_record_problems, renew_evidence_records
from axis.services.ledger.checkpoints import load_evidence_record
from axis.services.ledger.timestamping import timestamp_latest_checkpoint
from axis.settings import NotarySettings
from tests.support.authority import name, usage
from tests.support.commands import call
from tests.support.crl_server import Site
from tests.support.time_stamp_authority import DevelopmentTsa
from tests.workers.notary.test_rotation import Ledger

NOW = datetime.now(UTC).replace(microsecond=0)
START = datetime(NOW.year - 3, 1, 2, tzinfo=UTC)
DAY = timedelta(days=1)


class DatedTsa(DevelopmentTsa):
    """An authority whose clock and certificate a test sets."""

    def __init__(self, folder, lists):
        super().__init__(folder)
        self.key, self.lists, self.root = rsa.generate_private_key(65537, 2048), lists, None
        self.root_key = rsa.generate_private_key(65537, 2048)
        self.root = self._issue("root", self.root_key, START - 9 * DAY, NOW + 3650 * DAY)
        self.roots.write_bytes(self.root.public_bytes(Encoding.PEM))

    def certify(self, end):
        self.certificate = self._issue(f"tsa {end:%F}", self.key, self.now - DAY, end)

    def set_time(self, now):
        self.now = now
        crl = x509.CertificateRevocationListBuilder(self.root.subject, now, now + 400 * DAY)
        crl = crl.add_extension(x509.CRLNumber(int(now.timestamp())), critical=False)
        self.lists.files["/tsa.crl"] = crl.sign(self.root_key, hashes.SHA256()).public_bytes(
            Encoding.DER
        )

    def _issue(self, subject, key, begin, end):
        is_root = self.root is None
        builder = x509.CertificateBuilder(
            name("root"), name(subject), key.public_key(), x509.random_serial_number(), begin, end
        ).add_extension(x509.BasicConstraints(is_root, None), critical=True)
        uses = ("key_cert_sign", "crl_sign") if is_root else ("digital_signature",)
        builder = builder.add_extension(usage(*uses), critical=True)
        if not is_root:
            purpose = x509.ExtendedKeyUsage([x509.ExtendedKeyUsageOID.TIME_STAMPING])
            builder = builder.add_extension(purpose, critical=True)
        return builder.sign(self.root_key, hashes.SHA256())

    def reply(self, query):
        key = self.key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
        certificate = asn1_x509.Certificate.load(self.certificate.public_bytes(Encoding.DER))
        stamper = DummyTimeStamper(certificate, keys.PrivateKeyInfo.load(key), fixed_dt=self.now)
        return stamper.request_tsa_response(tsp.TimeStampReq.load(query)).dump()


@pytest.fixture
def renewed(tmp_path, engine):
    """A ledger whose closed year was stamped with one certificate and renewed with another."""

    def run(days: int) -> tuple[int, list[str]]:
        tsa.set_time(now := START + days * DAY)
        ledger.now = now
        ledger.append()
        timestamp_latest_checkpoint(engine, ledger.settings, log=now.year, now=lambda: now)
        count = renew_evidence_records(engine, ledger.settings, now)
        return count, [each.code for each in list_record_problems(engine, ledger.settings, now)]

    ledger = Ledger(tmp_path, engine)
    ledger.now = START - 5 * DAY
    ledger.append()
    with closing(Site()) as lists, DatedTsa(tmp_path / "tsa", lists) as tsa:
        notary = NotarySettings(tsa_url=tsa.url, tsa_roots=str(tsa.roots))
        ledger.settings = structs.replace(ledger.settings, notary=notary)
        tsa.set_time(START)
        tsa.certify(START + 300 * DAY)
        assert run(0) == (1, ["doctor.record-incomplete"])
        assert run(1) == (0, ["doctor.record-incomplete"])
        notary = structs.replace(notary, tsa_crl_urls=(f"{lists.url}/tsa.crl",))
        ledger.settings = structs.replace(ledger.settings, notary=notary)
        assert run(2) == (1, [])
        assert run(150) == (0, ["doctor.record-expires"])
        tsa.certify(NOW + 900 * DAY)
        assert run(151) == (1, [])
        tsa.set_time(NOW - DAY)
        assert renew_evidence_records(engine, ledger.settings, NOW) == 1
        yield ledger, tsa


def test_a_record_is_renewed_before_its_certificate_expires(renewed):
    ledger, tsa = renewed
    final = load_evidence_record(ledger.engine, START.year - 1)
    assert len(parse_evidence_record(final.token)) == 4
    assert verify_evidence_record(final.token, final.note.encode(), [tsa.root]) == START
    for record, note in ((final.token, final.note + "x"), (final.token[:-1], final.note)):
        with pytest.raises(AxisError):
            verify_evidence_record(record, note.encode(), [tsa.root])


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("mvn"), reason="Maven is not installed")
def test_the_validator_of_the_eu_accepts_the_record(renewed, tmp_path):
    def validate() -> str:
        words = ["java", "-cp", (tmp_path / "classes").read_text(), folder / "Validate.java"]
        words += ["final.ers", "final.checkpoint", tsa.roots]
        return subprocess.run(
            words, cwd=tmp_path, stdout=subprocess.PIPE, text=True, check=True
        ).stdout

    (ledger, tsa), folder = renewed, Path(__file__).with_name("dss")
    output = f"-Dmdep.outputFile={tmp_path / 'classes'}"
    subprocess.run(
        [
            "mvn",
            "-q",
            "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath",
            output,
        ],
        cwd=folder,
        check=True,
    )
    words = "ledger", "timestamp", "--log", str(START.year - 1), "--output", str(tmp_path)
    assert call(ledger, *words).exit_code == 0
    assert validate().split()[-1] == "PASSED"
    with (tmp_path / "final.checkpoint").open("a") as file:
        file.write("x")
    assert validate().split()[-1] == "FAILED"
