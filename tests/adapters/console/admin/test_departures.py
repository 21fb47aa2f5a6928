"""After a departure, the console answers the person as it answers a stranger."""

import json
import os
import re
from uuid import uuid4

import pytest
from msgspec import structs

from adapters.console.pages import PAGE_ROUTES
from tests.support import two_provinces as two
from tests.support.admin_console import Client
from tests.support.commands import call
from tests.support.ports import REFUSING

LEAVE = "/admin/account/revoke-roles"


def is_signed_in(client):
    return bool(client.get("/account").find("//form[contains(@action, '/signout')]"))


@pytest.mark.slow_after(1)
@pytest.mark.parametrize("way", ["command", "form", "own form"])
def test_every_route_treats_a_departed_person_as_a_stranger(console, way):
    hoa, nam = console.sign_in("hoa"), console.sign_in("nam")
    token = nam.get(LEAVE).find("//input[@name='form']/@value")[0]
    if way == "command":
        assert call(console.axis, "admin", "remove", "nam", "--yes").exit_code == 0
    else:
        for name in ("hoa", "nam"):
            hoa.carry_out("/admin/account/roles", account=name, roles="administrator")
        (hoa if way == "form" else nam).carry_out(LEAVE, account="nam")
    for route in (route for route in PAGE_ROUTES if not route.is_public):
        path = re.sub(r"\{\w+\}", str(uuid4()), route.path)
        for method in route.methods:
            seen, expected = (
                client.request(method, path, data={"form": token})
                for client in (nam, Client(console.app, "stranger"))
            )
            assert (seen.status, seen.codes) == (expected.status, expected.codes), path
            assert seen.find("//h1//text()") == expected.find("//h1//text()"), path
    assert is_signed_in(hoa)
    assert is_signed_in(console.sign_in("nam"))
    assert not is_signed_in(nam)


def test_a_running_download_is_cut_off(console, tmp_path):
    (tmp_path / "agent.exe").write_bytes(content := os.urandom(2**20))
    settings = console.services.settings
    section = structs.replace(settings.console, installer_folder=str(tmp_path))
    console.services.settings = structs.replace(settings, console=section)
    nam = console.sign_in("nam")
    assert nam.get("/installer").content == content

    async def serve_and_remove(scope, receive, send):
        async def forward(message):
            await send(message)
            if message.get("body"):
                call(console.axis, "admin", "remove", "nam", "--yes")

        await console.app(scope, receive, forward)
        await send({"type": "http.response.body"})

    assert 0 < len(Client(serve_and_remove, nam.session).get("/installer").content) < len(content)


def test_a_province_ends_the_access_of_its_own_people_only(country, monkeypatch):
    monkeypatch.setattr("axis.services.accounts.os_account.get_os_account", lambda: "hoa")
    for name in ("hoa", "lan", "reg-a", "op-a"):
        assert call(country.world.axis, "admin", "add", name, "--all").exit_code == 0
    country.console.sign_in("lan", province=two.H41)
    registrar, operator = country.sign_in("reg-a"), country.sign_in("op-a")
    for name in ("hoa", "reg-b", "console:reg-b", "quoc-gia", "nobody"):
        assert registrar.preview(LEAVE, account=name).codes == ["signin.account-unknown"]
    assert registrar.preview(LEAVE, account="lan").codes == ["signin.other-province"]
    registrar.carry_out(LEAVE, account="op-a")
    assert not is_signed_in(operator)
    holders = country.query("select account from administrator where taken_at is null")
    assert set(holders) == {"hoa", "lan", "console:reg-a"}
    assert not country.query("select name from installation_record where name like 'departure%'")


def test_the_person_may_approve_the_departure_but_an_account_named_root_may_not(console):
    hoa, nam, root = map(console.sign_in, ("hoa", "nam", "root"))
    for name in ("hoa", "nam"):
        hoa.carry_out("/admin/account/roles", account=name, roles="administrator")
    console.require_approval("console account")
    assert hoa.preview(LEAVE, account="nam").confirm().status == 202
    path = nam.get("/admin/approvals").find("//main//form/@action")[0].removeprefix("/console")
    assert two.post(root, path, decision="approve").codes == ["admin.not-permitted"]
    two.post(nam, path, decision="approve")
    assert not is_signed_in(nam)


@pytest.mark.parametrize("province", [None, two.H41])
def test_an_approval_on_the_command_line_carries_out_the_form(console, province):
    hoa, nam = (console.sign_in(name, province=province) for name in ("hoa", "nam"))
    console.require_approval("admin")
    assert hoa.preview(LEAVE, account="nam").confirm().status == 202
    key = json.loads(call(console.axis, "admin", "requests", "--json").stdout)["id"]
    assert call(console.axis, "admin", "approve", key).exception is None
    assert not is_signed_in(nam)


def test_the_remaining_steps_name_links_mail_servers_and_second_accounts(console):
    nam = console.sign_in("nam")
    nam.carry_out("/admin/peer/add", url="https://vxp.invalid", vxp_system_id="x", secret="s")
    mail = {"mail_to": "a@a.invalid", "mail_from": "b@a.invalid", "smtp_host": "127.0.0.1"}
    nam.carry_out(
        "/admin/alert/set", **mail, smtp_port=str(REFUSING), smtp_user="b", smtp_password="p"
    )
    nam.carry_out("/admin/account/add", name="nam2", kind="auditor", openid="on")
    result = json.loads(call(console.axis, "admin", "remove", "nam", "--yes", "--json").stdout)
    kinds = [step["kind"] for step in result["remaining"]]
    assert kinds == ["recipients", "entered-secret", "entered-secret", "grantees"]
