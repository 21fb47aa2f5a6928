"""The password of an address appears in no record, log, error or page."""

import logging
from contextlib import nullcontext
from dataclasses import replace
from datetime import UTC, datetime
from uuid import uuid4

import click
import httpx
import pytest
from msgspec import structs

from adapters.console.admin.catalogue import ADMIN_FORMS
from axis.addresses import get_server_name, has_credentials, redact_address, redact_passwords
from axis.errors import AxisError, FaultCategory, Refusal
from axis.operations.alerts.probes import probe_supporting_servers
from axis.operations.alerts.send import wrap_exception
from axis.sections import LogSettings
from axis.services.accounts import admin_actions
from axis.services.peers.links import list_peers
from axis.settings import parse_settings
from axis.store.administrators import AdminAction, insert_admin_action
from axis.store.alarms import save_alarm
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries
from axis.store.migrate import downgrade_schema, upgrade_schema
from axis.store.peers import save_peer, save_peer_failure
from axis.store.revocation import find_crl
from axis.store.tables.trust import REVOCATION_LIST
from axis.trust.roles import REQUIRED_ROLES, AdminRole
from axis.workers.scheduler.maintenance import MaintenanceJob
from axis.workers.serve.logs import configure_logging
from axis.workers.serve.prepare import write_running_settings
from cli import axis as root_command
from tests.support.admin_console import build_admin_console
from tests.support.commands import axis_command, call
from tests.support.installation_template import read_rows
from tests.support.ports import REFUSING

CANARY, SERVER = "zq7canary", f"127.0.0.1:{REFUSING}"
PASSWORDS = [f"{CANARY}{mark}{CANARY}" for mark in ("", *"@/#:? '", "@ /", "é" * 200)]
URLS = [
    *(f"https://an:{password}@{SERVER}/a" for password in PASSWORDS),
    f"https://{SERVER}/a?x=1&Password={CANARY}@{CANARY}",
    f"https://an@example.vn:{CANARY}@{SERVER}",
    f"https://an:123/{CANARY}@{SERVER}",
    *(f"https://nguyen.an:2026{mark}{CANARY}@{SERVER}" for mark in "#/?"),
    f"https://an:12/05/{CANARY}@{SERVER}",
    f"an:{CANARY}@{SERVER}",
]


def assert_hidden(*values):
    text = repr(values)
    assert CANARY not in text, text[max(0, text.find(CANARY) - 300) :][:400]


@pytest.fixture
def console(tmp_path, sqlite_engine):
    return build_admin_console(tmp_path, sqlite_engine)


@pytest.mark.parametrize("form", ["text", "json"])
def test_logs_and_errors_show_the_server_but_not_the_password(form, capsys, monkeypatch):
    monkeypatch.setattr(logging.root, "handlers", [])
    monkeypatch.setattr(logging.root, "level", logging.root.level)
    configure_logging(LogSettings(format=form), "test")
    for url in URLS:
        assert (has_credentials(url), get_server_name(url)) == (True, SERVER)
        try:
            httpx.URL(url)
            raise OSError(f"cannot reach {url} now")
        except (OSError, httpx.InvalidURL) as error:
            extra = {"url": url, "facts": {"all": [url]}, "cause": error}
            logging.getLogger("library").exception("GET %s", url, extra=extra)
            errors = wrap_exception(error), AxisError("peer.url", url=url)
        assert_hidden(logged := capsys.readouterr().err, errors)
        assert SERVER in logged


@pytest.mark.parametrize(
    "url",
    ["https://a.vn/x@y/z", "https://a.vn:8443/x?to=a@b.vn", "http://[::1]:80/@", "http://gw:80/a"],
)
def test_an_address_without_a_password_is_unchanged(url):
    text = f"{url}: lỗi, hãy báo mailto:an@a.vn"
    assert (has_credentials(url), redact_address(url), redact_passwords(text)) == (False, url, text)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("why", "Đổi sang “https://eoffice.tinh.gov.vn:8443” theo thư it@tinh.gov.vn"),
        ("why", "Xem http://eoffice:8080/vb?nguoi=an@tinh.gov.vn"),
        ("why", "Invalid port: 80800"),
        ("why", f"dùng admin:{CANARY}@vxp.tinh.gov.vn/api"),
        ("url", f"https://an:12/may/{CANARY}@a.vn"),
        ("url", f"https://a.vn/?secret={CANARY}"),
    ],
)
def test_an_action_is_refused_exactly_if_it_would_record_a_secret(name, value):
    fields = {"why": value, "arguments": {}} if name == "why" else {"arguments": {name: value}}
    with pytest.raises(AxisError) if CANARY in value else nullcontext() as refused:
        admin_actions.AdminCommand(who="an", role=AdminRole.KEEPER, command="peer add", **fields)
    assert_hidden(refused and refused.value.facts)


def iter_commands_with_an_address():
    for words in REQUIRED_ROLES:
        command = root_command
        for word in words.split():
            command = command and command.get_command(click.Context(root_command), word)
        if command and any(each.name == "url" for each in command.params):
            yield words.split(), [each for each in command.params if each.required]


@pytest.mark.slow_after(1)
@pytest.mark.parametrize("rules", [(), tuple(REQUIRED_ROLES)], ids=["alone", "approved"])
def test_no_form_or_command_keeps_the_password_of_an_address(console, rules):
    console.require_approval(*rules)
    axis, client = console.axis, console.sign_in("hoa")
    axis.settings = console.services.settings
    forms = [(f, x.name) for f in ADMIN_FORMS for x in f.fields if x.name.endswith(("url", "host"))]
    commands = list(iter_commands_with_an_address())
    assert min(len(forms), len(commands)) >= 3
    for url in (url for url in URLS if len(url) < 200):
        for form, name in forms:
            values = {x.name: "1" for x in form.fields if x.required and not x.choices}
            page = client.preview(form.path, **values | {name: url})
            assert page.codes[0] in ("admin.address-password", "peer.url", "enrollment.bad-url")
            assert_hidden(page.text, page.find("//@value"))
        for words, parameters in commands:
            given = [
                f"{each.opts[0]}=" * isinstance(each, click.Option)
                + {"url": url}.get(each.name, "vpcp")
                for each in parameters
            ]
            result = call(axis, *words, *given)
            assert result.exception.code.endswith(("url", "approval-needed"))
            assert_hidden(result.output, result.exception)
        error = call(axis, "system", "add", "moi", "--why", f"xem {url}").exception
        assert error.code == "admin.address-password"
    assert_hidden(read_rows(axis.engine))


@pytest.mark.fresh_database
def test_a_password_from_an_earlier_release_is_used_but_not_shown(tmp_path, engine):
    console, url, now = build_admin_console(tmp_path, engine), URLS[0], datetime.now(UTC)
    axis, client = console.axis, console.sign_in("hoa")
    client.carry_out("/admin/peer/add", url=f"http://{SERVER}", vxp_system_id="x", secret="s")
    action = AdminAction(
        id=uuid4(),
        at=now,
        who="hoa",
        role=AdminRole.KEEPER,
        command="peer add",
        arguments={"url": url},
        why=None,
    )
    (peer,) = list_peers(engine)
    with transaction(engine) as connection:
        save_peer(connection, replace(peer, url=url))
        save_peer_failure(connection, peer.system_id, reason=f"{url} is down", at=now)
        insert_admin_action(connection, action)
        entry = admin_actions.build_admin_action_entry(action)
        append_ledger_entries(connection, [axis.sealer.seal(entry)])
        for each in URLS[:2]:
            refusal = Refusal(
                code="certificate.list-not-fetched", fault=FaultCategory.OUTAGE, facts={"url": each}
            )
            save_alarm(connection, refusal, each, at=now)
        row = {"url": url, "der": b"list", "next_update": now, "version": 1}
        connection.execute(REVOCATION_LIST.insert().values(row))
    downgrade_schema(engine, "0052_signin_policy")
    upgrade_schema(engine)
    assert list_peers(engine)[0].url == url
    assert not list(admin_actions.find_tampered_admin_actions(engine))
    with transaction(engine) as connection:
        assert find_crl(connection, url) == b"list"
    assert_hidden(read_rows(engine) | {"peer": [], "admin_act": []})
    pages = [client.get(path) for path in ("/link", "/admin/actions", "/admin/peer/add")]
    for page in (*pages, client.preview("/admin/peer/sync")):
        assert page.status == 200
        assert_hidden(page.text, page.find("//@value"))
    for words in ("peer list", "peer status", "admin acts", "alert list"):
        assert_hidden(output := call(axis, *words.split(), "--json").output)
        assert SERVER in output


def test_a_database_password_is_not_taken_for_the_host():
    settings = parse_settings("", {"AXIS_DATABASE_URL": f"postgresql://a:b@c@{SERVER}"}, source="")
    with pytest.raises(AxisError) as caught:
        _ = settings.database_url
    assert caught.value.code == "settings.database-password"


@pytest.mark.slow
@pytest.mark.parametrize("password", PASSWORDS[:7])
def test_the_passwords_in_the_settings_stay_there(console, password):
    axis, login = console.axis, f"an:{password}@{SERVER}"
    url = f"https://{login}/a"

    def configure(**sections):
        changed = {k: structs.replace(getattr(axis.settings, k), **v) for k, v in sections.items()}
        axis.settings = structs.replace(axis.settings, **changed)

    def run(*commands):
        for words in commands:
            done = axis_command(axis, *words.split())
            assert_hidden(words, done.stdout, done.stderr)

    configure(
        gateway={"port": REFUSING},
        metrics={"port": REFUSING},
        trust={"crl_urls": (url,), "ocsp_urls": (url,)},
        notary={"tsa_url": url},
        portal={"forward_url": url},
        alerts={"heartbeat": url, "webhooks": (url,)},
    )
    probe_supporting_servers(axis.engine, axis.settings, datetime.now(UTC))
    MaintenanceJob(
        engine=axis.engine, settings=axis.settings, clock=lambda: datetime.now(UTC)
    ).fetch_revocation_lists()
    configure(proxy={"url": f"an:{CANARY}@{SERVER}"})
    assert_hidden(write_running_settings(axis.settings).with_name("running.toml").read_text())
    configure(amqp={"url": f"amqp://{login}/"}, hub={"management": url})
    run("doctor --json", "alert test", "cert fetch", "system provision vpcp")
    assert_hidden(read_rows(axis.engine))
    configure(
        database={"url": f"postgresql://{login}/a"},
        bodies={"url": "s3://a", "endpoint": f"ftp://{login}"},
    )
    run("doctor", "peer list")
