"""Registrars add and change systems and manage their credentials."""

from datetime import timedelta

import pytest

from adapters.console.paging import PAGE_SIZE
from adapters.gateway.calls import SystemActivityRecorder
from adapters.web.rendering import format_short_datetime
from axis.directory.change import DirectoryChange
from axis.directory.systems import SystemChangePlan
from axis.directory.values import ReceiveMethod, SystemFact, SystemState
from axis.errors import AxisError
from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.installation.key_files import read_key_file
from axis.services.systems.credentials import list_tokens
from axis.services.systems.webhooks.endpoints import set_webhook
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.trust import load_certificate_registry
from axis.trust.access.sealing import decrypt_secret
from axis.trust.access.values import DEFAULT_SCOPES
from tests.support.documents import H41
from tests.support.system_admin import (
    COMMUNE,
    as_upload,
    find_link,
    get_digest,
    issue,
    now,
    read_credentials,
    read_directory,
)


def read_secrets(console, system_id):
    key = read_key_file(console.axis.settings.path(console.axis.settings.access.key))
    return [
        decrypt_secret(key, item.sealed, secret_id=item.id, system_id=system_id).decode()
        for item in read_credentials(console).secrets_of(system_id, now())
    ]


def test_province_connects_a_commune_by_following_the_links(console):
    registrar, (_, certificate) = console.sign_in("tu", province=H41), issue(console)
    added = registrar.carry_out(f"/admin/system/add?office={COMMUNE}", system_id="xa", name="<Xã>")
    issued = registrar.carry_out(find_link(added, "/admin/token/new"))
    registrar.carry_out(find_link(issued, "/certificate/register"), files=as_upload(certificate))

    caller = read_credentials(console).by_token(issued.secrets[0], now())
    assert (caller.system_id, caller.scopes) == ("xa", DEFAULT_SCOPES)
    directory = read_directory(console)
    office_id = directory.require_office(COMMUNE, now()).office_id
    assert directory.can_act_for("xa", office_id, now())
    with transaction(console.axis.engine) as connection:
        registry = load_certificate_registry(
            connection, console.services.trust.get_material(connection)
        )
    assert registry.admit(certificate.sha256, office_id=office_id, at=now())
    page = registrar.get("/systems/xa")
    assert page.find("//h1/bdi/text()") == ["<Xã>"]
    assert caller.credential in page.text
    assert issued.secrets[0] not in page.text + registrar.get("/admin/actions").text


def test_invalid_system_changes_nothing(console):
    registrar, version = console.sign_in("hoa"), read_directory(console).version
    for path, values, code in (
        ("system/add", {"system_id": "xã mới"}, "system.bad-id"),
        ("system/add", {"system_id": "NgheAn"}, "system.id-taken"),
        ("system/add", {"system_id": "xa", "office": f"{COMMUNE}, X99"}, "office.unknown"),
        ("system/add", {"system_id": "xa", "receives_by": "peer"}, "console.field-invalid"),
        ("system/assign", {"system_id": "xa", "office": COMMUNE}, "system.unknown"),
        ("system/assign", {"system_id": "nghean", "office": ","}, "console.field-required"),
        ("system/set", {"system_id": "nghean", "state": "active"}, "console.system-unchanged"),
        ("token/new", {"system_id": "nghean", "days": "0"}, "console.field-invalid"),
        ("token/new", {"system_id": "nghean", "days": "9" * 12}, "console.field-invalid"),
        ("token/new", {"system_id": "nghean", "days": "²"}, "console.field-invalid"),
        ("token/revoke", {"system_id": "nghean", "token_id": "0"}, "access.unknown"),
        ("secret/new", {"system_id": "nghean", "secret": "short"}, "access.secret-weak"),
    ):
        assert registrar.preview(f"/admin/{path}", step="confirm", **values).codes == [code], values
    assert read_directory(console).version == version
    assert console.axis.count("access_token") == console.axis.count("access_secret") == 0


def test_assignment_takes_over_subordinate_offices_from_its_start_date(console):
    registrar, start = console.sign_in("hoa"), now() + timedelta(days=10)
    added = registrar.carry_out("/admin/system/add", system_id="moi")
    values = {"office": H41, "below": "1", "from": start.date().isoformat()}
    preview = registrar.preview(find_link(added, "/admin/system/assign"), **values)
    assert preview.find("//tbody/tr/td[1]/bdi/text()") == [H41, COMMUNE]
    assert "nghean" in preview.find("//tbody/tr/td[3]/bdi/text()")[0]
    preview.confirm()
    directory = read_directory(console)
    assert not directory.list_system_offices("moi", now())
    assert {o.code for o in directory.list_system_offices("moi", start)} == {H41, COMMUNE}


def test_adding_a_system_does_not_avoid_the_approval_of_assignments(console):
    console.require_approval("system assign")
    preview = console.sign_in("hoa").preview("/admin/system/add", system_id="xa", office=COMMUNE)
    assert preview.confirm().status == 202
    assert read_directory(console).get_system("xa") is None


def test_system_is_suspended_and_resumed_from_its_page(console):
    registrar = console.sign_in("tu", province=H41)
    for state in (SystemState.SUSPENDED, SystemState.ACTIVE):
        registrar.carry_out(find_link(registrar.get("/systems/nghean"), f"state={state}"))
        system = read_directory(console).get_system("nghean")
        assert (system.state, system.name, system.receives_by) == (state, "nghean", "amqp")


def test_page_shows_only_the_host_of_a_webhook_and_no_buttons_to_an_auditor(console):
    console.sign_in("hoa").carry_out("/admin/system/set", system_id="vpcp", receives_by="webhook")
    set_webhook(console.axis.engine, "vpcp", "https://hook.invalid/s3cret", by="test", now=now())
    auditor = console.sign_in("lan", "auditor")
    for page in map(auditor.get, ("/systems", "/systems/vpcp")):
        assert "hook.invalid" in page.text
        assert "s3cret" not in page.text
        assert not page.find("//main//a[@role='button']")


def test_rotation_shortens_the_old_token_and_revocation_ends_it(console):
    registrar = console.sign_in("tu", province=H41)
    registrar.carry_out("/admin/token/new", system_id="nghean")
    values = {"scopes": "receive", "days": "90", "rotate": "1"}
    (text,) = registrar.carry_out("/admin/token/new", system_id="nghean", **values).secrets
    old, new = list_tokens(console.axis.engine, "nghean")
    overlap = timedelta(days=console.axis.settings.access.overlap_days)
    assert old.term.until == new.term.created_at + overlap
    assert (new.scopes, (new.term.until - new.term.created_at).days) == ({"receive"}, 90)
    registrar.carry_out(find_link(registrar.get("/systems/nghean"), f"token_id={new.id}"))
    with pytest.raises(AxisError) as refused:
        read_credentials(console).by_token(text, now())
    assert refused.value.code == "access.expired"


def test_page_shows_the_latest_use_of_each_credential(console):
    registrar, at = console.sign_in("hoa"), now()
    for _ in range(2):
        registrar.carry_out("/admin/token/new", system_id="nghean")
    used, _ = list_tokens(console.axis.engine, "nghean")
    for age in (2, 1, 3):  # three gateways write in any order
        recorder = SystemActivityRecorder(console.axis.engine)
        recorder.record_request("nghean", "rest", at - timedelta(days=age), used.id)
        recorder.flush()
    unused_cell, used_cell = registrar.get("/systems/nghean").find("//tbody/tr/td[4]/text()")
    assert used_cell == format_short_datetime(at - timedelta(days=1)) != unused_cell


def test_generated_secret_is_shown_once_and_can_be_revoked(console):
    registrar = console.sign_in("tu", province=H41)
    result = registrar.carry_out("/admin/secret/new", system_id="nghean")
    assert read_secrets(console, "nghean") == result.secrets
    registrar.carry_out(find_link(registrar.get("/systems/nghean"), "/admin/secret/revoke"))
    assert read_secrets(console, "nghean") == []


def test_entered_secret_is_covered_by_the_approval_but_not_recorded(console):
    console.require_approval("system secret")
    hoa, nam, secret = console.sign_in("hoa"), console.sign_in("nam"), " khóa-đang-dùng-2026"
    waiting = hoa.preview("/admin/secret/new", system_id="nghean", secret=secret).confirm()
    approvals = nam.get("/admin/approvals")
    assert secret not in approvals.text
    approvals.submit(decision="approve")
    assert waiting.submit(step="confirm", secret="another secret").status == 202
    form = hoa.get(find_link(hoa.get("/admin/approvals"), "/admin/secret/new"))
    assert form.find("//input[@name='secret']/@value") == [""]
    assert form.submit(secret=secret).confirm().secrets == []
    assert read_secrets(console, "nghean") == [secret]
    actions = list_admin_actions(console.axis.engine, who="hoa", command=None, since=None, limit=9)
    assert [action.arguments for action in actions] == [{"system_id": "nghean", "secret": "…"}]


def test_client_certificate_authenticates_until_it_is_released(console):
    registrar, digest = console.sign_in("tu", province=H41), get_digest(console, H41)
    typed = bytes.fromhex(digest[:12]).hex(":").upper()
    registrar.carry_out("/admin/client-certificate/bind", system_id="nghean", digest=typed)
    sha256 = bytes.fromhex(digest)
    assert read_credentials(console).by_certificate(sha256, now()).system_id == "nghean"
    registrar.carry_out(find_link(registrar.get("/systems/nghean"), "/client-certificate/release"))
    with pytest.raises(AxisError) as refused:
        read_credentials(console).by_certificate(sha256, now())
    assert refused.value.code == "access.expired"


def test_long_list_is_divided_into_pages_and_can_be_searched(console):
    facts = tuple(
        SystemFact(f"xa-{n:03}", f"Xã Hòa Sơn {n:03}", ReceiveMethod.POLL, SystemState.ACTIVE, True)
        for n in range(PAGE_SIZE)
    )
    plan = SystemChangePlan(change=DirectoryChange(added=facts), facts={})
    update_directory(console.axis.engine, lambda _: plan, kind="system", by="test", at=now())
    auditor = console.sign_in("lan", "auditor")
    first = auditor.get("/systems")
    second = auditor.get(find_link(first, "page=2"))
    assert [len(page.find("//tbody/tr")) for page in (first, second)] == [PAGE_SIZE, 3]
    assert auditor.get("/systems", page="99").find("//tr/@id") == second.find("//tr/@id")
    assert auditor.get("/systems", q="hoa son 007").find("//tr/@id") == ["xa-007"]
