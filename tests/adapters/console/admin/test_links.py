"""A province's overview, link and checklist, without a browser or a running link."""

import asyncio
import json
import random
import socket
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from msgspec import structs

from axis.delivery.national.records import ListedItem
from axis.directory.agents import AgentReport
from axis.errors import AxisError
from axis.operations.alerts.watch import HealthMonitor
from axis.services.accounts.admin_actions import (
    AdminCommand,
    begin_admin_action,
    list_admin_actions,
    set_roles,
)
from axis.services.accounts.os_account import get_os_account
from axis.services.installation.alarms import list_alert_messages, raise_alarm
from axis.services.peers.links import hold_link_lock, list_peers, record_link_status
from axis.services.peers.vxp_held import hold_item, list_held_items
from axis.store.access import revoke_system_tokens, save_credential_uses, select_tokens
from axis.store.engine import transaction
from axis.trust.roles import AdminRole
from tests.support.commands import call
from tests.support.documents import G22, H41, document, package
from tests.support.installation import SYSTEM_OF
from tests.support.mailbox import wait_for
from tests.support.national_axis import SECRET, SYSTEM, NationalAxis
from tests.support.ports import REFUSING

NOWHERE = f"http://127.0.0.1:{REFUSING}"
LINK = {"url": NOWHERE, "vxp_system_id": SYSTEM, "secret": SECRET}
MAIL = {
    "mail_to": "truc@example.vn",
    "mail_from": "axis@example.vn",
    "smtp_host": "127.0.0.1",
    "smtp_port": str(REFUSING),
}


def grant(console, name, *roles):
    set_roles(console.axis.engine, name, roles, by="test", now=datetime.now(UTC))


def configure(console, /, **sections):
    settings = console.services.settings
    changed = {key: structs.replace(getattr(settings, key), **v) for key, v in sections.items()}
    console.services.settings = structs.replace(settings, **changed)


def read_step(client, name):
    return client.get("/start").find(f"string(//li[@data-step='{name}']/@data-state)")


@pytest.fixture
def hoa(console):
    """An administrator as ``axis setup`` creates it."""
    grant(console, "hoa", *AdminRole)
    configure(console, console={"province": "H41"})
    return console.sign_in("hoa")


def test_the_secret_of_a_link_is_stored_only_on_confirmation_and_only_in_its_file(console, hoa):
    folder = console.axis.settings.path("secrets")
    preview = hoa.preview("/admin/peer/add", **LINK)
    assert not folder.exists()
    preview.confirm()
    hoa.carry_out("/admin/peer/add", **LINK | {"secret": "the next secret"})
    (file,), (peer,) = folder.iterdir(), list_peers(console.axis.engine)
    assert (file.read_text(), file.stat().st_mode & 0o777) == ("the next secret", 0o600)
    assert Path(peer.token_file) == file
    actions = list_admin_actions(console.axis.engine, who=None, command="peer", since=None, limit=9)
    assert len(actions) == 2
    assert SECRET not in repr(actions) + hoa.get("/link").text + hoa.get("/admin/peer/add").text


@pytest.mark.parametrize(
    "url", ["vxp.example.vn", "ftp://x", "https://", "http://x:y", "http://x/?a"]
)
def test_a_link_needs_the_address_of_an_api(hoa, url):
    assert hoa.preview("/admin/peer/add", **LINK | {"url": url}).codes == ["peer.url"]


@pytest.mark.parametrize("rule", ["cert register", "policy"])
def test_unsigned_packages_need_approval_in_whichever_form_they_are_allowed(console, hoa, rule):
    console.require_approval(rule)
    assert hoa.preview("/admin/peer/add", **LINK).confirm().status == 202
    assert list_peers(console.axis.engine) == []
    hoa.carry_out("/admin/peer/add", **LINK, until="")
    policy = {"system_id": "vdxp", "until": "31/12/2199"}
    assert hoa.preview("/admin/system/policy", **policy).confirm().status == 202
    policy["until"] = "01/01/2020"
    assert hoa.preview("/admin/system/policy", **policy).codes == ["console.last-day"]


def test_only_national_accounts_with_the_commands_roles_open_the_new_forms(console, hoa):
    registrar, limited = console.sign_in("lan"), console.sign_in("tuan", province=H41)
    grant(console, "tuan", *AdminRole)
    for path in ("peer/add", "keys/confirm", "alert/set", "alert/test", "peer/test", "peer/refuse"):
        statuses = [each.get(f"/admin/{path}").status for each in (hoa, registrar, limited)]
        assert statuses == [200, 403, 403], path
    assert [limited.get(path).status for path in ("/link", "/start")] == [403, 403]


def test_a_registrar_acts_on_deliveries_only_while_it_has_the_operator_role(console, hoa):
    lan, query = console.sign_in("lan"), {"act": "release", "state": "parked"}
    assert lan.get("/stuck/preview", **query).status == 403
    grant(console, "lan", AdminRole.REGISTRAR, AdminRole.OPERATOR)
    assert lan.get("/stuck/preview", **query).status == 200
    grant(console, "lan", AdminRole.REGISTRAR)
    assert lan.get("/stuck/preview", **query).status == 403


def test_the_overview_never_says_that_documents_flow_over_a_link_that_does_not_work(console, hoa):
    engine, now = console.axis.engine, datetime.now(UTC)
    hoa.carry_out("/admin/peer/add", **LINK)

    def read():
        page = hoa.get("/")
        tasks = [name for name in page.find("//@data-task") if name.startswith("link")]
        return tasks, page.find("string(//*[@data-figure='link']/@class)")

    assert read() == (["link-new"], "wait")  # its process needs a moment to start
    record_link_status(engine, "vdxp", None, now)
    assert read() == (["link-stopped"], "bad")
    with hold_link_lock(engine):
        assert read() == ([], "good")
        record_link_status(engine, "vdxp", None, now - timedelta(minutes=6))
        assert read() == (["link-down"], "bad")
        record_link_status(engine, "vdxp", None, now)
        error = AxisError("peer.unreachable", url=NOWHERE, reason="<b>no route</b>")
        record_link_status(engine, "vdxp", str(error), now)
        assert read() == (["link-down"], "bad")
        assert hoa.get("/").find("//@data-flow") == ["cut_off"]
        for hoa.lang in ("vi", "en"):
            shown = hoa.get("/link").find("string(//main//bdi)")
            assert shown.lower() == error.refusal.text(hoa.lang).lower()


def test_a_suspended_system_is_a_task_and_leaving_the_link_needs_a_registration(console, hoa):
    hoa.carry_out("/admin/peer/add", **LINK)
    assert not hoa.get("/").find("//*[@data-task='paused']")
    hoa.carry_out("/admin/system/set", system_id=SYSTEM_OF[H41], state="suspended")
    assert hoa.get("/").find("//*[@data-task='paused']/a/@href") == [
        f"/console/systems/{SYSTEM_OF[H41]}"
    ]
    hoa.carry_out("/admin/system/assign", system_id="vdxp", office=G22)
    preview = hoa.preview("/admin/system/add", system_id="new", office=f"{G22} {H41}")
    warnings = preview.find("string(//*[@class='notice warning'])")
    assert (G22 in warnings, H41 in warnings) == (True, False)


@pytest.mark.parametrize("seed", range(3))
def test_the_overview_counts_the_provinces_offices_and_no_outside_one(console, hoa, seed):
    chance, rows = random.Random(seed), []
    for number in range(11, 41):
        province, kind = (
            chance.choice(["H27", "H27", "H56", "G12"]),
            chance.choice(["Sở", "UBND xã"]),
        )
        code = chance.choice([f"{province}.{number}", f"000.00.{number}.{province}"])
        rows.append({"code": code, "name": f"{kind} số {number}"})
    own = [row for row in rows if "H27" in row["code"]]
    moved = chance.sample(own, len(own) // 2)
    configure(console, console={"province": "H27"})

    def count(state):
        cells = hoa.get("/").find(f"//tr[@data-offices='{state}']/td")
        return [int(cell.text_content()) for cell in cells]

    def split(offices):
        return [sum(row["name"].startswith(kind) for row in offices) for kind in ("Sở", "UBND")]

    before = count("all")  # the offices of the local systems
    with NationalAxis(set(), rows) as nation:
        hoa.carry_out("/admin/peer/add", **LINK | {"url": nation.url})
        grant(console, get_os_account(), *AdminRole)
        assert call(console.axis, "peer", "sync", "vdxp").exit_code == 0
    record_link_status(console.axis.engine, "vdxp", None, datetime.now(UTC), is_vxp=True)
    hoa.carry_out("/admin/system/add", system_id="eoffice", name="eOffice")
    hoa.carry_out(
        "/admin/peer/move", system_id="eoffice", office=" ".join(r["code"] for r in moved)
    )
    assert count("all") == [a + b for a, b in zip(before, split(own), strict=True)]
    assert count("outside") == split([row for row in own if row not in moved])
    assert count("reached") == [0, 0]
    lines = list(map(json.loads, call(console.axis, "reach", "--json").stdout.splitlines()))
    assert sum(line["reached"] for line in lines) == 0
    assert sum(line["outside"] for line in lines) == len(rows) - len(moved)


def test_a_held_package_is_refused_at_the_national_axis_and_can_be_retried(console, hoa):
    engine = console.axis.engine
    with NationalAxis({H41}) as nation:
        hoa.carry_out("/admin/peer/add", **LINK | {"url": nation.url})
        nation.post(package(document(1, sender=G22, to=(H41,))))
        (copy,), refusal = nation.copies.values(), AxisError("peer.not-served", address=H41).refusal
        item = ListedItem(doc_id=copy.id, sender=G22, recipients=(H41,), created_at=None)
        hold_item(engine, "vdxp", item, refusal, None, now=datetime.now(UTC))
        assert "held" in hoa.get("/").find("//@data-task")
        (path,) = hoa.get("/link").find("//a[contains(@href, 'peer/refuse')]/@href")
        hoa.carry_out(path.removeprefix("/console"))
        assert (copy.status, list_held_items(engine)) == ("fail", [])
    (path,) = hoa.get("/link", all="yes").find("//a[contains(@href, 'peer/retry')]/@href")
    hoa.carry_out(path.removeprefix("/console"))
    assert [each.doc_id for each in list_held_items(engine)] == [copy.id]


def test_a_test_document_needs_a_local_sender_that_may_send_it_and_an_outside_recipient(
    console, hoa
):
    hoa.carry_out("/admin/peer/add", **LINK)
    hoa.carry_out("/admin/system/assign", system_id="vdxp", office=G22)
    for sender, recipient, code in (
        (G22, G22, "peer.check-not-local"),
        (H41, H41, "peer.test-recipient"),
        (H41, G22, "peer.test-unsigned"),
    ):
        assert hoa.preview("/admin/peer/test", sender=sender, recipient=recipient).codes == [code]


def test_the_copies_of_the_keys_must_be_confirmed_again_after_a_key_change(console, hoa):
    form = "/admin/keys/confirm"
    assert hoa.preview(form, first_place="két", second_place="Két").codes == ["console.same-place"]
    assert read_step(hoa, "keys") == "missing"
    hoa.carry_out(form, first_place="két 1", second_place="két 2")
    assert read_step(hoa, "keys") == "done"
    role, axis = AdminRole.ADMINISTRATOR, console.axis
    change = AdminCommand(who="hoa", role=role, command="notary rotate", arguments={})
    begin_admin_action(axis.engine, axis.sealer, change, two_persons=False, now=datetime.now(UTC))
    assert read_step(hoa, "keys") == "changed"


def test_the_scheduler_uses_the_consoles_recipients_and_a_failed_test_ticks_nothing(console, hoa):
    engine, now = console.axis.engine, datetime.now(UTC)
    monitor = HealthMonitor(engine, console.axis.settings, clock=lambda: now, look=lambda _: [])
    assert hoa.carry_out("/admin/alert/set", **MAIL).find("//*[@role='status']/@class") == [
        "notice bad"
    ]
    assert read_step(hoa, "alerts") == "failing"
    raise_alarm(engine, AxisError("alert.nobody").refusal, "x", now=now - timedelta(hours=1))
    asyncio.run(monitor.run_once())
    assert ("raised", MAIL["mail_to"]) in [(m.kind, m.target) for m in list_alert_messages(engine)]


def test_pages_share_one_test_alert_and_do_not_wait_for_a_silent_server(console, hoa):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        server = {"smtp_host": "127.0.0.1", "smtp_port": str(silent.getsockname()[1])}
        hoa.carry_out("/admin/alert/set", **MAIL | server)
        page = hoa.carry_out("/admin/alert/test")
        assert page.find("//*[@role='status']/@class") == ["notice bad"]
        assert [message.answer for message in list_alert_messages(console.axis.engine)] == [None]
    wait_for(lambda: list_alert_messages(console.axis.engine)[0].answer)


def test_mail_settings_that_cannot_work_or_would_be_ignored_are_refused(console, hoa):
    login = {"smtp_user": "axis", "smtp_password": "x"}
    for values, code in (
        ({"smtp_user": "axis"}, "alert.login"),
        ({"smtp_host": "mail.invalid", "smtp_security": "none", **login}, "alert.login"),
        ({"mail_to": "truc"}, "alert.settings"),
        ({"mail_to": "it@ truc@example.vn"}, "alert.settings"),
        ({"mail_from": "axis@"}, "alert.settings"),
    ):
        assert hoa.preview("/admin/alert/set", **MAIL | values).codes == [code]
    configure(console, alerts={"smtp_host": "mail.invalid"})
    assert hoa.preview("/admin/alert/set", **MAIL).codes == ["alert.set-on-server"]


def test_no_form_or_command_gives_a_second_office_to_an_agent_configured_by_hand(console, hoa):
    system, now = SYSTEM_OF[H41], datetime.now(UTC)
    grant(console, get_os_account(), *AdminRole)
    hoa.carry_out("/admin/peer/add", **LINK)
    hoa.carry_out("/admin/system/assign", system_id="vdxp", office=G22)
    assert call(console.axis, "system", "token", "new", system).exit_code == 0
    with transaction(console.axis.engine) as connection:
        key = system, select_tokens(connection, system_id=system)[-1].id
        save_credential_uses(connection, {key: now}, {key: AgentReport("1.1.0")})
    for path in ("/admin/system/assign", "/admin/peer/move"):
        assert hoa.preview(path, system_id=system, office=G22).codes == ["directory.agent-system"]
    move = "peer", "move", "vdxp", G22, "--to", system
    for words in (("system", "assign", system, G22), move, (*move, "--yes")):
        assert call(console.axis, *words).exception.code == "directory.agent-system"
    with transaction(console.axis.engine) as connection:
        revoke_system_tokens(connection, system, at=now)
    assert call(console.axis, *move, "--yes").exit_code == 0
