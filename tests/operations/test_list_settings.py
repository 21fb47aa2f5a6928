"""An entry of a list setting takes effect, or is reported by its name."""

import json
from contextlib import suppress
from datetime import UTC, datetime

import msgspec
import pytest
from click.testing import CliRunner

import cli
from axis.errors import AxisError
from axis.operations.doctor.checks import ALL_CHECKS
from axis.operations.doctor.runner import run_checks
from axis.operations.list_settings import list_entry_problems
from axis.settings import Settings, parse_settings
from axis.trust.roles import REQUIRED_ROLES, requires_approval, select_rules
from tests.support.documents import H14, H41
from tests.support.installation import build

#: For each list, an entry that is right and one that can never apply.
ENTRIES = {
    "people.two_persons": ("system token", "sytem token"),
    "proxy.direct": ("*.gov.vn", "<local>"),
    "trust.crl_urls": ("http://ca.example.vn/a,b.crl", "ca.example.vn/a.crl"),
    "trust.ocsp_urls": ("http://ocsp.example.vn", "ldap://ocsp.example.vn"),
    "notary.tsa_crl_urls": ("https://tsa.example.vn/a.crl", "/etc/a.crl"),
    "console.openid_scopes": ("email", "thư"),
    "portal.destinations": ("VN:GOV:G22:dvc", "G22"),
    "portal.routes": (f"VN:GOV:G22:dvc={H41}", "VN:GOV:G22:dvc=H00"),
    "portal.services": ("mapi/g LayThuTuc nghean", "mapi/g LayThuTuc nghe-an"),
    "portal.early_clients": ("nghean", "NgheAn"),
    "attachments.reject_systems": ("nghean", "nghan"),
    "audit.people": ("root", "nobody-here"),
    "policy.rules": (f"deny any from office={H41} to any", "deny type=nothing from any to any"),
    "doctor.certificate_days": (30, -1),
    "witness.logs": (None, "a key"),
    "alerts.mail_to": ("a@example.vn", "a.example.vn"),
    "alerts.escalate_to": ("a@example.vn", "a"),
    "alerts.webhooks": ("https://example.vn/a", "ftp://example.vn/a"),
    "console.networks": ("10.0.0.0/8", "10.*"),
    "gateway.proxies": ("127.0.0.1", "localhost"),
    "courier.allow": ("10.0.0.0/8", "lan"),
    "notary.witnesses": (None, "https://example.vn"),
    "attachments.reject": ("unsigned", "unsigend"),
    "workdays.off": ("2026-01-02", "Tết"),
    "workdays.worked": ("2026-01-10", "Tết"),
}
RULE = "deny new,recall from any to any because quy chế, điều 2"
#: The doctor reports a folder that it cannot watch. Reports have a test of their own.
REPORTED_ELSEWHERE = {"doctor.database_folders", "reports.schedule"}


@pytest.fixture
def check(tmp_path, sqlite_engine):
    axis = build(tmp_path, sqlite_engine, "amqp://broker.invalid/", now=datetime.now(UTC))

    def run(key, value):
        section, name = key.split(".")
        sections = {"database": {"url": sqlite_engine.url.render_as_string()}}
        sections["alerts"] = {"smtp_host": "localhost"}
        sections.setdefault(section, {})[name] = value
        (path := tmp_path / "axis.toml").write_text(
            json.dumps({"home": axis.settings.home} | sections)
        )
        run.path = path
        return CliRunner().invoke(cli.axis, ["init", "--check"], env={"AXIS_CONFIG": str(path)})

    return run


def test_every_list_setting_is_covered():
    lists = {
        f"{section.name}.{field.name}"
        for section in msgspec.inspect.type_info(Settings).fields[1:]
        for field in section.type.fields
        if isinstance(field.type, msgspec.inspect.VarTupleType)
    }
    assert lists == ENTRIES.keys() | REPORTED_ELSEWHERE


@pytest.mark.parametrize("key", ENTRIES)
def test_only_an_entry_that_can_apply_passes_the_check(check, key):
    right, wrong = ENTRIES[key]
    assert check(key, [right] if right else []).exit_code == 0
    assert check(key, [wrong]).exit_code != 0
    with suppress(AxisError):  # some entries keep the settings from loading at all
        settings = parse_settings(check.path.read_text(), {}, source="a test")
        assert any(each.troubles for each in run_checks(settings, ["lists", "alerts"]))


def test_no_two_checks_have_one_name():
    assert len({check.name for check in ALL_CHECKS}) == len(ALL_CHECKS)


def test_an_invalid_format_of_a_scheduled_report_is_reported(check):
    report = {"name": "a", "report": "daily"}
    assert check("reports.schedule", [report | {"formats": "pdf, xlsx"}]).exit_code == 0
    assert check("reports.schedule", [report | {"formats": "pdf, xslx"}]).exit_code == 1


@pytest.mark.parametrize(
    "terms", [f"office={H41} office={H14}", "level=commune level=central", "!any", "!under=H00"]
)
def test_a_rule_that_cannot_mean_what_it_says_is_reported_and_allows_nothing(check, terms):
    rules = [f"allow any from {terms} to any", "deny any from any to any"]
    assert check("policy.rules", rules).exit_code == 1
    words, variables = ["policy", "check", H41, H14, "new"], {"AXIS_CONFIG": str(check.path)}
    done = CliRunner().invoke(cli.axis, [*words, "--json"], env=variables)
    assert json.loads(done.stdout)["allowed"] is False


def test_a_mistyped_rule_is_not_taken_for_the_reason_of_another(check):
    assert check("policy.rules", f"{RULE}\ndeny any form office={H41} to any").exit_code == 1


def test_a_rule_about_a_closed_office_is_reported(check):
    rules = [f"deny any from any to office={H14}"]
    assert check("policy.rules", rules).exit_code == 0
    words = ["office", "close", H14, "--on", "2026-01-01", "--basis", "NQ 1", "--why", "test"]
    done = CliRunner().invoke(cli.axis, words, env={"AXIS_CONFIG": str(check.path)})
    assert done.exit_code == 0, done.output
    assert check("policy.rules", rules).exit_code == 1


def test_the_doctor_names_the_same_entries_and_the_nearest_value(check):
    check("people.two_persons", "Purge; sytem token, search")
    settings = parse_settings(check.path.read_text(), {}, source="a test")
    *_, outcome = run_checks(settings, ["lists"])
    found = [(e.code, e.facts["entry"], e.facts["similar"]) for e in outcome.troubles]
    assert found[0] == ("settings.entry-unknown", "sytem token", "system token")
    assert outcome.troubles[0].facts["problem"] == "settings.entry-similar"
    assert [entry for _, entry, _ in found] == ["sytem token", "search"]
    assert [e.facts for e in list_entry_problems(settings)[0]] == [
        e.facts for e in outcome.troubles
    ]


def test_an_invalid_address_is_reported_without_its_password(check):
    done = check("trust.crl_urls", ["ftp://an:secret@example.vn/a.crl"])
    assert "settings.entry-format" in done.output
    assert "secret" not in done.output


@pytest.mark.parametrize(
    ("key", "text", "entries"),
    [
        ("people.two_persons", "system token, axis Purge", ("system token", "purge")),
        ("proxy.direct", "10.*;a.vn http://b.vn:80/", ("10.0.0.0/8", "a.vn", "b.vn:80")),
        ("trust.crl_urls", "http://a/1,2.crl, http://b/c", ("http://a/1,2.crl", "http://b/c")),
        ("console.networks", "10.0.0.0/8, ::1", ("10.0.0.0/8", "::1")),
        ("audit.people", "Nguyễn An, hoa", ("Nguyễn An", "hoa")),
        ("attachments.reject", "invalid, unsigned", ("invalid", "unsigned")),
        ("doctor.certificate_days", "60, 30", (60, 30)),
        ("doctor.database_folders", "/a,b, /c", ("/a,b", "/c")),
        ("policy.rules", f"{RULE}; {RULE}\\n{RULE}", (RULE,) * 3),
        ("audit.people", " , ", (" , ",)),  # an empty list would admit everybody
    ],
)
def test_a_list_in_one_text_is_split(key, text, entries):
    section, name = key.split(".")
    for value in (f'"{text}"', f'["{text}"]'):
        settings = parse_settings(f"[{section}]\n{name} = {value}", {}, source="a test")
        assert getattr(getattr(settings, section), name) == entries


def test_a_network_as_windows_writes_it_is_reached_directly():
    text = '[proxy]\nurl = "http://proxy.example.vn"\ndirect = ["127.*"]'
    proxy = parse_settings(text, {}, source="a test").proxy
    assert [proxy.select(f"http://{net}.0.0.1/") for net in (127, 128)] == ["none", proxy.url]


def test_an_invalid_rule_protects_everything_but_sending_receiving_and_revocations():
    rules = ("cert revoke", "prge")
    free = {c for c in REQUIRED_ROLES if not requires_approval([c], select_rules(c, rules))}
    assert free == {
        *("send", "fetch", "confirm", "system token revoke", "system secret revoke"),
        *("system certificate release", "system dossiers revoke", "enrollment reject"),
        *("admin remove", "console account remove"),
    }
