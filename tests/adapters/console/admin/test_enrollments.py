"""Registrars create, approve and reject the enrollments of office agents."""

import tomllib
import zipfile

import pytest
from cryptography import x509

from axis.services.systems.enrollment.request import compute_key_fingerprint
from axis.trust.pki import certify_public_key
from axis.trust.sign import create_signer
from tests.support.commands import call
from tests.support.documents import H41
from tests.support.system_admin import (
    COMMUNE,
    EnrollingAgent,
    as_upload,
    find_link,
    issue,
    now,
    read_credentials,
    read_directory,
    start_ledger,
)

LIST = "/admin/enrollments"


@pytest.fixture
def registrar(console):
    start_ledger(console)
    return console.sign_in("tu", province=H41)


def test_office_with_a_signing_request_enrolls_and_is_revoked(console, registrar):
    agent = EnrollingAgent(console, registrar, COMMUNE)
    assert agent.bundle.anchors
    spki = agent.ask().spki
    listed, fingerprint = registrar.get(LIST), compute_key_fingerprint(spki)
    assert fingerprint not in listed.text
    fingerprint = fingerprint.replace("-", " ").upper()
    assert agent.bundle.code not in listed.text + registrar.get("/admin/actions").text
    csr = x509.load_pem_x509_csr(registrar.get(find_link(listed, "/request")).text.encode())
    assert csr.public_key() == agent.key.public_key()

    approve = find_link(listed, "/admin/enrollment/approve")
    certificate = certify_public_key(console.axis.settings.path("certs"), spki, name="a", now=now())
    files, other = as_upload(certificate, "certificate"), issue(console)[1]
    for typed, upload, code in (
        ("không khớp", files, "enrollment.fingerprint"),
        (fingerprint, None, "console.field-required"),
        (fingerprint, as_upload(other, "certificate"), "enrollment.certificate"),
    ):
        assert registrar.preview(approve, fingerprint=typed, files=upload).codes == [code]
    preview = registrar.preview(approve, fingerprint=fingerprint.upper(), files=files)
    assert agent.ask().state == "requested"
    assert preview.confirm().status == 200
    assert preview.confirm().codes == ["enrollment.state"]
    assert agent.ask().certificate_der == certificate.der
    caller = read_credentials(console).by_token(agent.token, now())
    offices = read_directory(console).list_system_offices(caller.system_id, now())
    assert [office.code for office in offices] == [COMMUNE]

    result = registrar.carry_out(find_link(registrar.get(LIST), "/admin/enrollment/reject"))
    assert console.axis.count("access_token", "revoked_at is null") == 0
    assert certificate.sha256.hex() in find_link(result, "/admin/certificate/revoke")


def test_approval_of_a_second_agent_offers_to_revoke_the_first(console, registrar):
    signer, results = create_signer(*issue(console)), []
    agents = [EnrollingAgent(console, registrar, COMMUNE) for _ in range(2)]
    for agent in agents:
        values = {"fingerprint": compute_key_fingerprint(agent.ask(signer).spki)}
        results += [
            registrar.carry_out("/admin/enrollment/approve", enrollment_id=agent.id, **values)
        ]
        agent.ask(signer)
    assert agents[0].id in find_link(results[1], "/admin/enrollment/reject")


def test_bundle_carries_the_private_ca_of_the_gateway(console, registrar):
    files = as_upload(issue(console)[1], "ca")
    agent = EnrollingAgent(console, registrar, COMMUNE, files=files)
    assert agent.bundle.ca.encode() == files["ca"][1]


def test_invalid_enrollment_is_not_created(console, registrar):
    for values, code in (
        ({"url": ""}, "console.field-required"),
        ({"url": "truc.invalid"}, "enrollment.bad-url"),
        ({"days": "91"}, "console.field-invalid"),
        ({"system_id": "a b"}, "system.bad-id"),
        ({"system_id": "nghean"}, "enrollment.system"),
    ):
        given = {"office": COMMUNE, "url": "https://truc.invalid", "step": "confirm"} | values
        assert registrar.preview("/admin/enrollment/new", **given).codes == [code]
    assert not registrar.get(LIST).find("//tbody/tr")


def test_a_province_creates_the_bundles_of_all_its_communes_at_once(console, registrar, tmp_path):
    form, values = "/admin/enrollment/new", {"url": "https://truc.example.vn", "communes": "on"}
    for more, code in (
        ({"office": H41, "system_id": "one"}, "enrollment.one-system"),
        ({"office": COMMUNE}, "enrollment.no-communes"),
    ):
        assert registrar.preview(form, **values, **more).codes == [code]
    registrar.carry_out(form, office=H41, **values)
    assert console.axis.count("enrollment", f"office_code = '{COMMUNE}'") == 1

    output = tmp_path / "bundles.zip"
    words = ("enrollment", "new", H41, "--communes", "--url", values["url"], "--output", output)
    result = call(console.axis, *map(str, words))
    assert result.exit_code == 0, result.output
    with zipfile.ZipFile(output) as archive:
        bundles = [tomllib.loads(archive.read(name).decode()) for name in archive.namelist()]
    assert COMMUNE in {bundle["office"] for bundle in bundles}
    assert 2 * len({bundle["code"] for bundle in bundles}) == console.axis.count("enrollment")
