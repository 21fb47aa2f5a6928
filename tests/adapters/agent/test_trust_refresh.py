"""An agent receives authorities, revocation data and its office's codes from the axis."""

from __future__ import annotations

import shutil
from contextlib import closing
from datetime import UTC, datetime, timedelta
from pathlib import Path

import msgspec
import pytest
from cryptography.hazmat.primitives.serialization import Encoding
from msgspec import structs

from adapters.agent.doctor import run_agent_checks
from adapters.agent.key_change import get_previous_key_file, return_to_previous_key
from adapters.agent.trust_refresh import refresh_own_trust
from adapters.client.exchange import ClientRequest
from adapters.client.log_key import LogKey
from axis.directory.change import DirectoryChange
from axis.directory.maintenance import OfficeUpdatePlan
from axis.directory.snapshot import Directory
from axis.directory.values import MAX_TIMESTAMP, CodeFact, to_micros
from axis.errors import AxisError
from axis.services.certificates.revocation import fetch_ocsp_responses
from axis.services.certificates.trust_source import open_trust_source
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import load_log_signer
from axis.settings import Settings, TrustSettings
from axis.store.directory import load_directory
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.trust import (
    insert_certificate,
    insert_certificate_binding,
    mark_certificate_revoked,
)
from axis.trust.certificates import parse_der_certificate
from axis.trust.errors import CertificateNotBoundError
from axis.trust.pki import KeyKind, issue_certificate
from axis.trust.sign import create_signer, sign_package
from axis.trust.statement import SignedStatement, verify_statement
from tests.support.agent import Office, open_office, states
from tests.support.authority import Made, make
from tests.support.crl_server import Site
from tests.support.documents import G22, H41, document, package
from tests.support.ocsp_responder import AuthorityResponder
from tests.support.running_axis import Running


def install(world: Running, kind: str, made: Made) -> Path:
    path = world.anchors / kind / "new.cer"
    path.write_bytes(made.certificate.public_bytes(Encoding.DER))
    return path


def refresh(office: Office) -> None:
    refresh_own_trust(office.agent.settings, office.agent.places)


def count_files(office: Office, kind: str) -> int:
    return len(office.names(f"trust/{kind}"))


def test_a_package_under_a_new_authority_with_only_ocsp_is_received(
    world: Running, receiver: Office
) -> None:
    now, engine = datetime.now(UTC), world.axis.engine
    root = make("New root", now=now, ca=True)
    issuing = make("New issuing", now=now, ca=True, issuer=root)
    seal = make("Seal", now=now, issuer=issuing)
    certificate = parse_der_certificate(seal.certificate.public_bytes(Encoding.DER))
    install(world, "anchors", root)
    install(world, "intermediates", issuing)
    with transaction(engine) as connection:
        office_id = load_directory(connection).require_office(G22, now).office_id
        insert_certificate(connection, certificate, at=now)
        insert_certificate_binding(connection, certificate.sha256, office_id, valid_from=now)

    def fetch_responses(at: datetime) -> None:
        with closing(Site()) as site:
            site.files["/"] = AuthorityResponder(root, issuing, now=at)
            settings = structs.replace(
                world.axis.settings, trust=TrustSettings(ocsp_urls=(f"{site.url}/",))
            )
            source = open_trust_source(engine, settings)
            results = fetch_ocsp_responses(source, settings, [seal.certificate], clock=lambda: at)
        assert [result.outcome for result in results] == ["good", "good"]

    fetch_responses(now)
    with world.client("vpcp") as client:
        client.submit(
            sign_package(package(document(1, to=(H41,))), create_signer(seal.key, certificate))
        )
    # The office was offline, so the axis has only responses that are newer than the package.
    fetch_responses(now + timedelta(hours=2))
    receiver.take(until=lambda: states(receiver) == ["done"])
    assert len(list((receiver.home / "trust/crls").glob("axis-*.ors"))) == 2


def test_a_document_to_a_code_that_the_office_was_given_later_is_received(
    world: Running, receiver: Office
) -> None:
    now = datetime.now(UTC)

    def add_code(directory: Directory) -> OfficeUpdatePlan:
        office_id = directory.require_office(H41, now).office_id
        code = CodeFact(office_id, "H77.01", "qd20", to_micros(now), MAX_TIMESTAMP)
        return OfficeUpdatePlan(change=DirectoryChange(added=(code,)), facts={})

    update_directory(world.axis.engine, add_code, kind="import", by="test", at=now)
    with world.client("vpcp") as client:
        client.submit(world.axis.sign(G22, package(document(1, to=("H77.01",)))))
    receiver.take(until=lambda: states(receiver) == ["done"])


def test_an_authority_that_the_axis_removes_is_removed_but_files_of_people_stay(
    world: Running, receiver: Office
) -> None:
    installed = install(world, "anchors", make("New root", now=datetime.now(UTC), ca=True))
    refresh(receiver)
    assert (count_files(receiver, "anchors"), count_files(receiver, "crls")) == (3, 4)
    installed.write_bytes(b"damaged")
    with world.client("nghean", patience_s=0) as client, pytest.raises(AxisError) as caught:
        client.run(_ask("0" * 32))
    assert caught.value.code == "certificate.trust-unavailable"
    installed.unlink()
    refresh(receiver)
    assert count_files(receiver, "anchors") == 2
    assert "root.pem" in receiver.names("trust/anchors")


def test_an_office_can_keep_its_own_choice_of_authorities(tmp_path: Path, world: Running) -> None:
    office = open_office(tmp_path / "own", world, H41, "nghean", trust_from_axis=False)
    shutil.rmtree(office.home / "trust/crls")
    refresh(office)
    assert (office.names("trust/anchors"), count_files(office, "crls")) == (["root.pem"], 2)


def _ask(nonce: str):
    answer = yield ClientRequest(
        method="GET", path="/v1/trust", query={"nonce": nonce, "office": H41}
    )
    return answer.read(SignedStatement)


def test_only_a_statement_of_the_known_key_for_this_request_is_accepted(
    tmp_path: Path, world: Running, receiver: Office
) -> None:
    key, nonce = LogKey(world.log_key).undated, "a" * 32
    with world.client("nghean") as client:
        signed = client.run(_ask(nonce))
    statement = verify_statement(signed, key, nonce=nonce, office=H41)
    assert H41 in statement.codes
    assert G22 not in statement.codes
    changed = msgspec.json.encode(structs.replace(statement, anchors=[])).decode()
    for given, asked, office in (
        (structs.replace(signed, statement=changed), nonce, H41),
        (signed, "b" * 32, H41),
        (signed, nonce, G22),
    ):
        with pytest.raises(AxisError) as caught:
            verify_statement(given, key, nonce=asked, office=office)
        assert caught.value.code == "certificate.statement-invalid"
    other = Settings(home=str(tmp_path / "other"))
    create_notary_key(other.path(other.notary.key))
    (receiver.home / "trust/axis.vkey").write_text(str(load_log_signer(other, 2026).verifier))
    with pytest.raises(AxisError) as caught:
        refresh(receiver)
    assert caught.value.code == "agent.trust-not-refreshed"
    assert caught.value.facts["cause_code"] == "certificate.statement-invalid"
    assert receiver.names("trust/anchors") == ["root.pem"]


def test_an_axis_without_the_route_changes_nothing(receiver: Office) -> None:
    with closing(Site()) as site:
        settings = structs.replace(receiver.agent.settings, url=site.url)
        refresh_own_trust(settings, receiver.agent.places)
        assert len(site.requested) == 1
    assert receiver.names("trust/anchors") == ["root.pem"]


def test_the_agent_notices_each_reason_why_the_axis_refuses_its_certificate(
    world: Running, sender: Office, receiver: Office
) -> None:
    def check() -> list[str]:
        results = run_agent_checks(sender.home)
        return list(next(each.codes for each in results if each.check == "trust"))

    agent, now, keys = sender.agent, datetime.now(UTC), sender.home / "keys"
    assert check() == []
    with transaction(world.axis.engine) as connection:
        mark_certificate_revoked(connection, agent.certificate.sha256, at=now, reason="lost")
    assert check() == ["certificate.revoked"]

    shutil.copy(keys / "token", keys / "previous.token")
    get_previous_key_file(agent).write_text('{"token_file": "keys/previous.token"}')
    with pytest.raises(AxisError) as caught:
        return_to_previous_key(agent)
    assert (caught.value.code, agent.settings.token_file) == ("certificate.revoked", "keys/token")

    _, unknown = issue_certificate(world.anchors, name=G22, code=G22, now=now, kind=KeyKind.P256)
    for certificate, code in (
        (receiver.agent.certificate, CertificateNotBoundError.code),
        (unknown, "certificate.unregistered"),
    ):
        (keys / "office.pem").write_bytes(certificate.x509.public_bytes(Encoding.PEM))
        assert refresh_own_trust(agent.settings, agent.places).code == code


@pytest.mark.parametrize("source", ["axis", "office"])
def test_a_suspect_package_is_received_without_a_restart_once_its_authority_is_trusted(
    world: Running, receiver: Office, source: str
) -> None:
    with world.client("vpcp") as client:
        client.submit(world.axis.sign(G22, package(document(1, to=(H41,)))))
    folders = [receiver.home / "trust/anchors"]
    if source == "axis":
        folders.append(world.anchors / "anchors")
    else:  # only the new file can cause the retry
        receiver.agent.change_settings(trust_from_axis=False, retry_first_s=9e3, retry_most_s=9e3)
    other = make("Other root", now=datetime.now(UTC), ca=True).certificate
    for folder in folders:
        (anchor,) = folder.iterdir()
        content = anchor.read_bytes()
        anchor.write_bytes(other.public_bytes(Encoding.PEM))
    with receiver.agent.open_receiver() as worker:
        receiver._until(lambda _: worker.run_once(), lambda: states(receiver) == ["suspect"], 30)
        anchor.write_bytes(content)
        receiver._until(lambda _: worker.run_once(), lambda: states(receiver) == ["done"], 30)
    assert (len(receiver.names("inbox")), receiver.names("suspect")) == (1, [])
