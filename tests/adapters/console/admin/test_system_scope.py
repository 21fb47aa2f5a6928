"""A province's account neither sees nor changes the systems and certificates of another."""

import pytest

from adapters.console.admin import certificates, credentials, enrollments, systems
from axis.directory.values import ReceiveMethod
from axis.services.certificates.registry import register_certificate
from axis.services.systems.credentials import list_client_certificates, list_secrets, list_tokens
from axis.services.systems.dossier_grants import list_dossier_grants
from axis.services.systems.enrollment.request import compute_key_fingerprint
from axis.services.systems.registry import add_system
from axis.services.systems.webhooks.endpoints import set_webhook
from tests.support.batch_axis import BUILDING
from tests.support.documents import G22, H14, H41
from tests.support.installation_template import read_rows
from tests.support.system_admin import (
    COMMUNE,
    EnrollingAgent,
    as_upload,
    get_digest,
    issue,
    now,
    start_ledger,
)

FORBIDDEN = "signin.other-province"
URL = "https://truc.invalid"


@pytest.fixture
def national(console):
    start_ledger(console)
    return console.sign_in("hoa")


def assert_refused(console, client, attempts):
    """Confirm each form directly. No data changes, and no other province's name is shown."""

    def read_data():
        return {k: v for k, v in read_rows(console.axis.engine).items() if "session" not in str(k)}

    before = read_data()
    for path, values, code in attempts:
        page = client.preview(f"/admin/{path}", step="confirm", **values)
        assert page.codes == [code], (path, values)
        assert "Văn phòng Chính phủ" not in page.text
        assert "Bộ Xây dựng" not in page.text
    assert read_data() == before


def list_system_attempts(console, system_id, own_office):
    """Return a valid input for every form that changes an existing system."""
    tokens = list_tokens(console.axis.engine, None)
    secrets = list_secrets(console.axis.engine, None)
    digest = get_digest(console, own_office)
    attempts = {
        "system/assign": {"office": own_office},
        "system/set": {"state": "suspended"},
        "token/new": {},
        "token/revoke": {"token_id": tokens[0].id},
        "secret/new": {},
        "secret/revoke": {"secret_id": secrets[0].id},
        "client-certificate/bind": {"digest": digest},
        "client-certificate/release": {"digest": digest},
    }
    forms = {form.path for form in (*systems.FORMS, *credentials.FORMS)} - {"/admin/system/add"}
    forms -= {
        f"/admin/system/dossiers/{verb}" for verb in ("grant", "revoke")
    }  # they change offices
    assert {f"/admin/{path}" for path in attempts} == forms
    return [(path, values | {"system_id": system_id}) for path, values in attempts.items()]


def test_province_changes_dossier_grants_of_its_own_offices_only(console, national):
    grant, revoke = "/admin/system/dossiers/grant", "/admin/system/dossiers/revoke"
    national.carry_out(grant, system_id="khac", office=f"{H14}, {COMMUNE}")
    nghe_an, values = console.sign_in("tu", province=H41), {"office": H14}
    attempts = [
        ("system/dossiers/grant", values | {"system_id": "nghean"}, FORBIDDEN),
        ("system/dossiers/revoke", values | {"system_id": "khac"}, FORBIDDEN),
    ]
    assert_refused(console, nghe_an, attempts)
    nghe_an.carry_out(revoke, system_id="khac", office=COMMUNE)
    grants = list_dossier_grants(console.axis.engine, now())
    assert [(system_id, office.code) for system_id, office in grants] == [("khac", H14)]


def test_province_changes_no_foreign_shared_unassigned_or_peer_system(console, national):
    national.carry_out("/admin/token/new", system_id="khac")
    national.carry_out("/admin/secret/new", system_id="khac")
    national.carry_out("/admin/system/add", system_id="chua-gan")
    peer = {"name": "", "receives_by": ReceiveMethod.PEER, "connected": True}
    add_system(console.axis.engine, "truc-tinh", **peer, by="test", now=now())
    console.services.offices.expire()
    national.carry_out("/admin/system/assign", system_id="truc-tinh", office=COMMUNE)
    nghe_an, cao_bang = console.sign_in("tu", province=H41), console.sign_in("an", province=H14)
    for client, office, system_id, code in (
        (nghe_an, H41, "khac", "system.unknown"),
        (nghe_an, H41, "chua-gan", "system.unknown"),
        (nghe_an, H41, "truc-tinh", FORBIDDEN),
        (cao_bang, H14, "khac", FORBIDDEN),
    ):
        attempts = [(*item, code) for item in list_system_attempts(console, system_id, office)]
        # These forms name a credential that the system does not have.
        missing = {"token/revoke": "access.unknown", "secret/revoke": "access.unknown"}
        missing = missing if system_id == "truc-tinh" else {}
        missing |= (
            {"client-certificate/release": "certificate.not-found"} if code == FORBIDDEN else {}
        )
        attempts = [(path, values, missing.get(path, code)) for path, values, _ in attempts]
        if system_id == "khac" and client is cao_bang:
            del attempts[0]  # it serves that office already, so nothing would change
        values = {"system_id": system_id, "office": office}
        attempts += [
            ("system/add", values, "system.id-taken"),
            ("enrollment/new", values | {"url": URL}, "system.id-taken"),
        ]
        assert_refused(console, client, attempts)


def test_province_cannot_use_its_own_system_to_reach_further(console, national):
    national.carry_out("/admin/token/new", system_id="vpcp")
    national.carry_out("/admin/secret/new", system_id="vpcp")
    (token,), (secret,) = (f(console.axis.engine, "vpcp") for f in (list_tokens, list_secrets))
    own, foreign = {"system_id": "nghean"}, {"digest": get_digest(console, G22)}
    statistics = own | {"scopes": "statistics"}
    attempts = [
        ("system/add", {"system_id": "moi"}, "console.field-required"),
        ("system/add", {"system_id": "moi", "office": f"{COMMUNE},{G22}"}, FORBIDDEN),
        ("system/assign", own | {"office": G22}, FORBIDDEN),
        ("token/new", statistics, FORBIDDEN),
        ("token/revoke", own | {"token_id": token.id}, "access.unknown"),
        ("secret/revoke", own | {"secret_id": secret.id}, "access.unknown"),
        ("client-certificate/bind", statistics | {"digest": get_digest(console, H41)}, FORBIDDEN),
        ("client-certificate/bind", own | foreign, "certificate.not-found"),
        ("client-certificate/release", own | foreign, "certificate.not-found"),
    ]
    assert_refused(console, console.sign_in("tu", province=H41), attempts)


def test_province_sees_only_its_own_part_of_a_shared_system(console, national):
    national.carry_out("/admin/system/set", system_id="khac", receives_by="webhook")
    national.carry_out("/admin/token/new", system_id="khac", note="ghi chú riêng")
    set_webhook(console.axis.engine, "khac", "https://hook.invalid/", by="test", now=now())
    client = console.sign_in("an", province=H14)
    listed, page = client.get("/systems"), client.get("/systems/khac")
    assert listed.find("//tbody/tr/@id") == ["khac"]
    assert listed.find("//td[@class='n']/text()") == ["1", "0"]
    assert page.find("//ul[contains(@class, 'offices')]//small/text()") == [H14]
    assert not page.find("//main//a[@role='button']")
    for hidden in ("hook.invalid", "ghi chú riêng"):
        assert hidden in national.get("/systems/khac").text
        assert hidden not in listed.text + page.text
    for system_id in ("nghean", "khong-co"):
        assert client.get(f"/systems/{system_id}").codes == ["system.unknown"]
    assert not client.get("/admin/system/assign").find("//datalist/option")


def test_province_changes_no_certificate_that_is_used_outside_it(console, national):
    shared, client_of_other, unassigned = (issue(console)[1] for _ in range(3))
    for certificate, office in (
        (shared, H41),
        (shared, G22),
        (client_of_other, H41),
        (unassigned, None),
    ):
        period = {"valid_from": None, "valid_to": None}
        register_certificate(console.axis.engine, certificate, office=office, now=now(), **period)
    bind = "client-certificate/bind"
    national.carry_out(f"/admin/{bind}", system_id="vpcp", digest=client_of_other.sha256.hex())
    register, revoke = (form.path.removeprefix("/admin/") for form in certificates.FORMS)
    attempts = [(register, {"office": G22, "files": as_upload(issue(console)[1])}, FORBIDDEN)]
    for certificate, code in (
        (client_of_other, FORBIDDEN),
        (unassigned, "certificate.not-found"),
        (console.axis.signers[G22].certificate, "certificate.not-found"),
    ):
        digest = {"digest": certificate.sha256.hex()}
        attempts += [
            (bind, digest | {"system_id": "nghean"}, code),
            *([] if code == FORBIDDEN else [(revoke, digest, code)]),
        ]
    foreign = as_upload(console.axis.signers[G22].certificate)
    attempts.append((register, {"office": COMMUNE, "files": foreign}, FORBIDDEN))
    client = console.sign_in("tu", province=H41)
    assert_refused(console, client, attempts)
    listed = client.get("/certificates")
    assert listed.find("//td//small[@class='code']/text()") == [H41] * 3
    assert not client.get("/certificates", q=G22).find("//tbody/tr")
    for certificate in (shared, client_of_other):
        client.carry_out(f"/admin/{revoke}", digest=certificate.sha256.hex())
    assert client.get("/certificates").find("//td//small[@class='code']/text()") == [H41]
    assert len(national.get("/certificates", q=G22).find("//tbody/tr")) == 2
    (bound,) = list_client_certificates(console.axis.engine, "vpcp")
    assert bound.term.holds(now())


def test_province_sees_and_decides_only_its_own_enrollments(console, national):
    foreign = EnrollingAgent(console, national, G22, system_id="vpcp-moi")
    fingerprint = compute_key_fingerprint(foreign.ask().spki)
    client = console.sign_in("tu", province=H41)
    own = EnrollingAgent(console, client, COMMUNE)
    with_foreign_key = compute_key_fingerprint(own.ask(console.axis.signers[G22]).spki)
    new, approve, reject = (form.path.removeprefix("/admin/") for form in enrollments.FORMS)
    unknown, reserved = "console.enrollment-unknown", {"office": COMMUNE, "system_id": "vpcp-moi"}
    attempts = [
        (new, {"office": G22, "url": URL}, FORBIDDEN),
        (new, reserved | {"url": URL}, "system.id-taken"),
        ("system/add", reserved, "system.id-taken"),
        (approve, {"enrollment_id": foreign.id, "fingerprint": fingerprint}, unknown),
        (approve, {"enrollment_id": own.id, "fingerprint": with_foreign_key}, FORBIDDEN),
        (reject, {"enrollment_id": foreign.id}, unknown),
    ]
    assert_refused(console, client, attempts)
    assert client.get(f"/admin/enrollments/{foreign.id}/request").codes == [unknown]
    assert client.get("/admin/enrollments").find("//th//small/text()") == [COMMUNE]
    assert len(national.get("/admin/enrollments").find("//tbody/tr")) == 2


def test_backlog_of_a_shared_system_counts_only_the_own_offices(own_troubles):
    own_troubles.run("system", "assign", "khac", COMMUNE)
    own_troubles.world.now = now()
    own_troubles.send("to a ministry", BUILDING)
    national, provincial = (own_troubles.users[name] for name in ("national", "auditor"))
    national.app._installation.offices.expire()
    counts = [
        [
            int(cell.text_content())
            for cell in user.get("/systems").find("//tr[@id='khac']/td[@class='n']")
        ]
        for user in (national, provincial)
    ]
    # The ministry has two deliveries. The commune's one is held until the scheduler releases it.
    assert counts == [[3, 3], [1, 1]]
