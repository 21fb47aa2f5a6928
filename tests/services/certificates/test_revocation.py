"""CRLs and OCSP responses are stored in the database, and every process loads only changes."""

from __future__ import annotations

from contextlib import closing
from datetime import UTC, datetime, timedelta
from hashlib import sha256
from pathlib import Path

import pytest
import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding
from msgspec.structs import replace

from adapters.tools.signed_pdfs import create_pdf, sign_pdf
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError
from axis.services.attachments.inspection.signatures import SignatureChecker
from axis.services.certificates import revocation
from axis.services.certificates.crl_download import get_crl_filename
from axis.services.certificates.trust_source import load_available_trust_material, open_trust_source
from axis.services.packages.reference_data import ReferenceDataCache
from axis.settings import DatabaseSettings, Settings, TrustSettings
from axis.store.alarms import select_alarms
from axis.store.attachments import read_report_files
from axis.store.bodies import DiskBodyStore
from axis.store.engine import transaction
from axis.store.revocation import find_ocsp_response, list_crl_versions
from axis.store.trust import insert_certificate, insert_certificate_binding
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.path import ValidCertificatePath, get_path_validator
from axis.workers.scheduler.maintenance import MaintenanceJob
from tests.support.authority import Made, crl, make
from tests.support.crl_server import Site, site
from tests.support.ocsp_responder import AuthorityResponder

__all__ = ["site"]

HOUR = timedelta(hours=1)


def read(made: Made) -> Certificate:
    return parse_der_certificate(made.certificate.public_bytes(Encoding.DER))


class Deployment:
    """An authority that publishes no CRL, a scheduler, and another machine that validates."""

    def __init__(self, home: Path, engine: sa.Engine, site: Site, now: datetime) -> None:
        self.now, self.site, self.engine = now, site, engine
        self.root = make("Root", now=now, ca=True)
        self.issuing = make("Issuing", now=now, ca=True, issuer=self.root)
        self.offices = [make(f"Office {n}", now=now, issuer=self.issuing) for n in range(5)]
        self.responder = AuthorityResponder(self.root, self.issuing, now=now)
        site.files["/ocsp"], site.redirects["/moved"] = self.responder, "/ocsp"
        for machine in ("scheduler", "other"):
            for kind, made in (("anchors", self.root), ("intermediates", self.issuing)):
                (home / machine / "certs" / kind).mkdir(parents=True)
                (home / machine / "certs" / kind / "ca.cer").write_bytes(read(made).der)
            (home / machine / "certs" / "crls").mkdir()
        self.settings = Settings(
            home=str(home / "scheduler"),
            database=DatabaseSettings(url=engine.url.render_as_string(hide_password=False)),
            trust=TrustSettings(ocsp_urls=(f"{site.url}/moved",), crl_urls=(f"{site.url}/crl",)),
        )
        self.source = open_trust_source(engine, self.settings)
        self.other = open_trust_source(engine, replace(self.settings, home=str(home / "other")))
        self.upkeep = MaintenanceJob(engine=engine, settings=self.settings, clock=lambda: self.now)

    def register(self, *offices: Made) -> None:
        with transaction(self.engine) as connection:
            for certificate in map(read, offices):
                insert_certificate(connection, certificate, at=self.now)
                insert_certificate_binding(
                    connection, certificate.sha256, "office", valid_from=self.now
                )

    def advance(self, time: timedelta) -> None:
        self.now = self.responder.now = self.now + time

    def fetch(self, *made: Made, **more: object) -> list[str]:
        certificates = [each.certificate for each in made]
        results = revocation.fetch_ocsp_responses(
            self.source, self.settings, certificates, clock=lambda: self.now, **more
        )
        return [result.outcome for result in results]

    def publish(self, list_: object) -> str:
        self.site.files["/crl"] = list_.public_bytes(Encoding.DER)
        (result,) = revocation.fetch_crls(self.source, self.settings, now=self.now)
        return result.outcome

    def judge(self, made: Made) -> ValidCertificatePath | str:
        try:
            return get_path_validator(self.other.get_material()).judge(read(made), self.now)
        except AxisError as error:
            return error.code

    def list_alarms(self) -> list[str]:
        with transaction(self.engine) as connection:
            return [alarm.subject for alarm in select_alarms(connection)]


@pytest.fixture
def both(tmp_path: Path, engine: sa.Engine, site: Site, now: datetime) -> Deployment:
    """A deployment on each kind of database in turn."""
    return Deployment(tmp_path, engine, site, now)


@pytest.fixture
def axis(tmp_path: Path, sqlite_engine: sa.Engine, site: Site, now: datetime) -> Deployment:
    return Deployment(tmp_path, sqlite_engine, site, now)


def test_ocsp_alone_is_enough_on_every_machine(both: Deployment) -> None:
    office = both.offices[0]
    both.register(office)
    assert both.judge(office) == "certificate.revocation-unknown"
    assert both.upkeep.fetch_ocsp_responses() == 2
    assert len(both.judge(office).sources) == 2
    assert len(load_available_trust_material(both.settings).stored_answers) == 2
    both.advance(HOUR)
    assert both.upkeep.fetch_ocsp_responses() == 0
    both.advance(HOUR)
    both.responder.revoked[both.issuing.certificate.serial_number] = both.now
    assert both.fetch(both.issuing) == ["revoked"]
    assert both.judge(office) == "certificate.revoked"


def test_a_new_response_invalidates_only_its_own_path(axis: Deployment) -> None:
    first, second, *_ = axis.offices
    axis.register(first, second)
    axis.upkeep.fetch_ocsp_responses()
    references = ReferenceDataCache(axis.engine, limits=PackageLimits(), trust=axis.other.folder)
    before = references.get_current()
    assert references.get_current() is before
    axis.advance(2 * HOUR)
    kept = before.registry.admit(read(first).sha256, office_id="office", at=axis.now)
    before.registry.admit(read(second).sha256, office_id="office", at=axis.now)
    axis.responder.revoked[second.certificate.serial_number] = axis.now
    assert axis.fetch(second, skip=read(axis.issuing).sha256.__eq__) == ["revoked"]
    after = references.get_current()
    assert after.directory is before.directory
    assert after.registry.admit(read(first).sha256, office_id="office", at=axis.now) is kept
    with pytest.raises(AxisError) as caught:
        after.registry.admit(read(second).sha256, office_id="office", at=axis.now)
    assert caught.value.code == "certificate.revoked"


def test_responses_are_fetched_for_certificates_that_are_not_registered(both: Deployment) -> None:
    carried = make("Carried", now=both.now, ca=True, issuer=both.root)
    person, stranger = make("Person", now=both.now, issuer=carried), make("Self", now=both.now)
    both.site.files["/ocsp"] = AuthorityResponder(both.root, both.issuing, carried, now=both.now)
    assert both.fetch(person, stranger) == []
    assert both.fetch(person, stranger, carried=[carried.certificate]) == ["good", "good"]
    assert both.fetch(person, carried=[carried.certificate]) == ["fresh", "fresh"]
    both.register(both.offices[0])
    both.fetch(both.offices[0])
    revocation.purge_expired_revocation_data(
        both.source, both.settings, now=both.now + timedelta(days=8)
    )
    with transaction(both.engine) as connection:
        assert find_ocsp_response(connection, read(person).sha256) is None
        assert find_ocsp_response(connection, read(both.offices[0]).sha256) is not None


def test_an_intermediate_that_a_crl_covers_is_not_asked_about(axis: Deployment) -> None:
    assert axis.publish(crl(axis.root, now=axis.now)) == "taken"
    axis.fetch(axis.offices[0])
    assert axis.responder.asked == [axis.offices[0].certificate.serial_number]


def test_an_unreachable_responder_is_skipped_and_the_next_one_answers(axis: Deployment) -> None:
    urls = (f"{axis.site.url}/broken", f"{axis.site.url}/ocsp")
    axis.settings = replace(axis.settings, trust=TrustSettings(ocsp_urls=urls))
    assert axis.fetch(*axis.offices) == ["good"] * 6
    assert axis.site.requested.count("/broken") == 3


def test_a_failed_query_is_repeated_with_a_growing_delay(axis: Deployment) -> None:
    axis.register(axis.offices[0])
    del axis.site.files["/ocsp"]
    queried = []
    for _ in range(4):
        queried.append(axis.upkeep.fetch_ocsp_responses())
        assert len(axis.list_alarms()) == 2
        axis.advance(timedelta(minutes=1))
    assert queried == [2, 2, 0, 2]
    axis.site.files["/ocsp"] = axis.responder
    axis.fetch(axis.offices[0])  # as `axis cert fetch` does
    axis.advance(timedelta(minutes=4))
    assert (axis.upkeep.fetch_ocsp_responses(), axis.list_alarms()) == (0, [])


def test_a_stored_crl_overrides_an_older_file(both: Deployment) -> None:
    office, folder = both.offices[0], both.other.folder.crl_folder
    for name, made in (("root.der", both.root), ("issuing.crl", both.issuing)):
        (folder / name).write_bytes(crl(made, now=both.now - HOUR).public_bytes(Encoding.DER))
    assert isinstance(both.judge(office), ValidCertificatePath)
    earlier_download = both.source.folder.crl_folder / get_crl_filename(f"{both.site.url}/crl")
    earlier_download.write_bytes((folder / "issuing.crl").read_bytes())
    newer = crl(both.issuing, now=both.now, revoked=[office.certificate])
    assert [both.publish(newer), both.publish(newer)] == ["taken", "unchanged"]
    assert both.judge(office) == "certificate.revoked"
    assert not earlier_download.exists()
    later = both.now + timedelta(days=8)
    for trust, count in ((both.settings.trust, 1), (TrustSettings(), 0)):
        revocation.purge_expired_revocation_data(
            both.source, replace(both.settings, trust=trust), now=later
        )
        with transaction(both.engine) as connection:
            assert len(list_crl_versions(connection)) == count
    assert len(both.other.get_material().crls) == 2


def test_a_forged_crl_neither_replaces_nor_blocks_the_real_one(axis: Deployment) -> None:
    forger = make("Issuing", now=axis.now, ca=True)
    forged, real = crl(forger, now=axis.now + 9 * HOUR), crl(axis.issuing, now=axis.now)
    older = crl(axis.issuing, now=axis.now - HOUR)
    outcomes = [axis.publish(each) for each in (forged, real, forged, older)]
    assert outcomes == ["taken", "taken", "failed", "failed"]
    assert axis.other.get_material().crls == (real,)


def test_only_changed_files_are_read_again(axis: Deployment) -> None:
    axis.fetch(axis.offices[0])
    with transaction(axis.engine) as connection:
        response = find_ocsp_response(connection, read(axis.offices[0]).sha256)
    folder = axis.other.folder
    for number in range(40):
        (folder.crl_folder / f"{number:02}.ors").write_bytes(response)
    before = folder.load()
    assert folder.load(quick=True) is before
    (folder.crl_folder / "39.ors").write_bytes(b"damaged")
    after = folder.load()
    assert (len(after.material.answers), len(after.errors)) == (39, 1)
    assert after.material.answers[0] is before.material.answers[0]


def test_the_signer_of_a_pdf_file_is_checked_by_ocsp_and_the_responses_are_kept(
    tmp_path, sqlite_engine, site
):
    now = datetime.now(UTC).replace(microsecond=0)
    deployment = Deployment(tmp_path, sqlite_engine, site, now)
    person, revoked = deployment.offices[:2]
    deployment.responder.revoked[revoked.certificate.serial_number] = now - HOUR
    checker = SignatureChecker(
        engine=sqlite_engine,
        settings=deployment.settings,
        bodies=DiskBodyStore(tmp_path / "bodies"),
        trust=deployment.source,
        clock=lambda: now + HOUR,
    )
    with closing(checker):
        for made, reason in ((person, "pdf.valid"), (revoked, "pdf.certificate-revoked")):
            pdf = sign_pdf(create_pdf("Quyết định"), made.key, read(made))
            stored = checker.obtain_report(sha256(pdf).digest(), len(pdf), [pdf].__iter__)
            assert stored.report.reason == reason
            with transaction(sqlite_engine) as connection:
                names = read_report_files(connection, [stored.id])
            assert sum(name.endswith(".ors") for name in names) == 2
