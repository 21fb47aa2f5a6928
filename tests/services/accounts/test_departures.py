"""One command ends a person's access, and leaves the others able to act."""

import grp
import os
import pwd
import shlex
import subprocess
from uuid import uuid4

import pytest

from axis.errors import AxisError
from axis.operations.doctor.runner import run_checks
from axis.operations.setup import administrators as setup
from axis.operations.setup.answers import parse_administrators
from axis.services.installation.key_files import write_key_file
from axis.settings import DatabaseSettings, Settings
from axis.store import administrators
from tests.support.installation_template import read_rows
from tests.support.project import commands

REMOVE = ("admin", "remove", "nam", "--yes")


@pytest.fixture(scope="module", autouse=True)
def all_commands():
    """Import the commands before a test replaces the function that names the caller."""
    return {words for words, _ in commands()}


@pytest.fixture
def run(with_roles, monkeypatch):
    people = ("hoa", "nam", "lan")
    monkeypatch.setattr("axis.services.accounts.approvers.has_os_account", people.__contains__)
    write_key_file(with_roles.home / Settings().access.key, os.urandom(32))
    return with_roles


def require_approval(run):
    run.env["AXIS_PEOPLE_TWO_PERSONS"] = '["admin", "system"]'


def request(run, who, *words):
    return run.refusal(who, *words).facts["request"]


def list_warnings(run):
    settings = Settings(
        home=str(run.home), database=DatabaseSettings(url=run.env["AXIS_DATABASE_URL"])
    )
    return [error.code for error in run_checks(settings, ["administrators"])[0].troubles]


@pytest.mark.slow_after(1)
def test_every_command_through_sudo_is_refused(run, all_commands, monkeypatch):
    run.done("hoa", *REMOVE)
    run.env["SUDO_UID"] = "4321"
    monkeypatch.setattr("cli.os", type("Sudo", (), vars(os) | {"getuid": lambda: 999}))
    for words in all_commands - {"admin approve"}:
        assert run.refusal("nam", *words.split(), "--help").code == "admin.departed", words
    assert run("lan", "envelope", "new", "--help").exit_code == 0
    refused = run.done("hoa", "audit", "signins", "--by", "nam", "--why", "kiểm tra")
    assert {row["details"][5:] for row in refused} == all_commands - {"admin approve"}


def test_neither_the_list_of_auditors_nor_an_outage_lets_the_person_in(run):
    run.env["AXIS_AUDIT_PEOPLE"] = '["mai"]'
    run.done("mai", "audit", "signins", "--why", "test")
    (result,) = run.done("hoa", "admin", "remove", "mai", "--yes")
    assert [step["kind"] for step in result["remaining"]] == ["auditor"]
    assert run.refusal("mai", "audit", "signins", "--why", "test").code == "admin.departed"
    run.env["AXIS_DATABASE_URL"] = f"sqlite:///{run.home}/missing/axis.db"
    assert run.refusal("mai", "doctor", "--only", "settings").code == "admin.departed"
    assert run("hoa", "doctor", "--only", "settings", "--json").stdout


def test_a_preview_or_a_failure_changes_nothing_and_a_repetition_succeeds(run, monkeypatch):
    run.done("hoa", "console", "account", "add", "nam", "--role", "operator", "--openid")
    before = read_rows(run.engine)
    (preview,) = run.done("hoa", "admin", "remove", "nam", "--dry-run")
    assert read_rows(run.engine) == before
    with monkeypatch.context() as patch:
        patch.delattr(administrators, "save_departure")  # the last write
        assert run("hoa", *REMOVE).exit_code
    assert run.refusal("hoa", "admin", "remove", "Nam", "--yes").code == "admin.unknown"
    assert run.done("nam", *REMOVE) == [preview | {"dry_run": False}]
    assert preview["revoked_roles"] == ["administrator", "operator", "registrar"]
    assert run.done("hoa", *REMOVE)[0]["revoked_roles"] == []
    assert run.done("hoa", "admin", "acts", "--by", "nam")
    assert run.refusal("hoa", "admin", "remove", "console:hoa", "--yes").code == "admin.last"


def test_the_last_administrator_on_the_server_stays_although_the_console_has_one(run):
    run.done("hoa", "console", "account", "add", "mai", "--role", "registrar")
    run.done("hoa", "admin", "add", "console:mai", "--all")
    run.done("hoa", *REMOVE)
    for words in (("remove", "hoa", "--yes"), ("role", "hoa", "keeper")):
        assert run.refusal("hoa", "admin", *words).code == "admin.last"


@pytest.mark.parametrize("other", ["nobody", "mistyped"])  # without a shell, and without an account
def test_an_account_that_nobody_can_use_does_not_replace_the_last_administrator(
    run, monkeypatch, other
):
    known = ("hoa", "nam", "nobody")
    monkeypatch.setattr("axis.services.accounts.approvers.has_os_account", known.__contains__)
    run.done("hoa", *REMOVE)
    run.done("hoa", "admin", "add", other, "--all")
    for words in (("remove", "hoa", "--yes"), ("role", "hoa", "keeper")):
        assert run.refusal("hoa", "admin", *words).code == "admin.last"


def test_root_has_a_way_back_only_while_the_server_has_no_administrator(run, monkeypatch):
    require_approval(run)
    appoint = ("admin", "add", "lan", "--all", "--why", "QĐ 9")
    assert run.refusal("root", *appoint).facts["problem"] is None
    left = ("lan", "root")  # the accounts of both administrators were deleted
    monkeypatch.setattr("axis.services.accounts.approvers.has_os_account", left.__contains__)
    for words in (("add", "hao", "--all"), ("add", "lan", "--role", "keeper"), REMOVE[1:]):
        assert run.refusal("root", "admin", *words).facts["problem"] == "admin.none-on-server"
    assert run.refusal("lan", *appoint).code == "admin.not-permitted"
    run.done("root", *appoint)
    assert [(a.who, a.why) for a in run.acts()[:1]] == [("root", "QĐ 9")]
    assert run.acts()[0].arguments["way_back"] is True
    assert run.refusal("root", "admin", "add", "root", "--all").code == "admin.not-permitted"


def test_root_and_the_service_keep_their_commands(run):
    for name in ("root", "axis"):
        run.done("hoa", "admin", "add", name, "--all")
        assert run.done(name, "admin", "remove", name, "--yes")[0]["remaining"] == []
        assert name not in [row["account"] for row in run.done(name, "admin", "list")]


def test_without_roles_a_person_can_be_removed_but_only_by_another(command_line):
    run = command_line
    run.done("hoa", "console", "account", "add", "nam", "--role", "auditor", "--openid")
    assert run.refusal("nam", *REMOVE).code == "admin.last"
    run.done("hoa", *REMOVE)
    assert run.refusal("nam", "admin", "add", "nam", "--all").code == "admin.departed"
    run.env["AXIS_PEOPLE_TWO_PERSONS"] = '["system"]'
    key = request(run, "hoa", "system", "add", "a")
    assert run.refusal("nam", "admin", "approve", key).code == "admin.departed"
    assert list_warnings(run) == []


def test_requests_and_approvals_stay_closed_after_a_return(run):
    require_approval(run)
    run.done("hoa", "admin", "approve", own := request(run, "nam", "system", "add", "a"))
    run.done("nam", "admin", "approve", approved := request(run, "hoa", "system", "add", "b"))
    grant = request(run, "hoa", "admin", "add", "nam", "--all")
    unrelated = request(run, "hoa", "system", "add", "c")
    run.done("nam", "admin", "approve", request(run, "hoa", *REMOVE))
    late = request(run, "nam", "system", "add", "d")
    assert {*run.done("hoa", *REMOVE)[0]["closed_requests"]} == {own, approved, grant, late}
    assert [row["id"] for row in run.done("hoa", "admin", "requests")] == [unrelated]
    assert run.refusal("nam", "admin", "approve", unrelated).code == "admin.departed"
    words = ("admin", "add", "nam", "--role", "registrar")
    run.done("nam", "admin", "approve", request(run, "hoa", *words))
    assert run.done("hoa", *words)[0]["roles"] == ["registrar"]
    assert request(run, "nam", "system", "add", "a") != own
    assert request(run, "hoa", "system", "add", "b") != approved


def test_one_of_two_administrators_is_replaced_with_the_help_of_root(run):
    require_approval(run)
    assert list_warnings(run) == []
    key = request(run, "hoa", *REMOVE)
    assert run.refusal("hoa", "admin", "approve", key).code == "admin.own-request"
    assert run.refusal("lan", "admin", "approve", key).code == "admin.not-permitted"
    other = request(run, "hoa", "admin", "remove", "lan", "--yes")  # Nam could decide this one
    assert run.refusal("root", "admin", "approve", other).code == "admin.not-permitted"
    run.done("root", "admin", "approve", key)
    run.done("hoa", *REMOVE)
    assert list_warnings(run) == ["doctor.few-administrators"]
    run.done("lan", "admin", "approve", request(run, "hoa", "admin", "add", "lan", "--all"))
    run.done("hoa", "admin", "add", "lan", "--all")
    assert list_warnings(run) == []


def test_the_person_can_neither_refuse_the_removal_nor_void_its_approval(run):
    run.env["AXIS_PEOPLE_TWO_PERSONS"] = '["admin remove"]'
    key = request(run, "hoa", *REMOVE)
    assert run.refusal("nam", "admin", "refuse", key, "--why", "no").code == "admin.own-removal"
    run.done("nam", "admin", "add", "lan", "--all")
    run.done("root", "admin", "approve", key)
    run.done("nam", "admin", "add", "nam", "--all")
    assert "keeper" in run.done("hoa", *REMOVE)[0]["revoked_roles"]


def test_a_name_is_found_however_its_letters_are_composed(run):
    run.done("hoa", "console", "account", "add", "le\u0302", "--role", "auditor", "--openid")
    assert run.done("hoa", "admin", "remove", "lê", "--yes")[0]["console_account_removed"]


def test_nobody_closes_the_console_account_of_an_administrator_alone(run):
    run.done("hoa", "console", "account", "add", "nam", "--role", "registrar", "--openid")
    require_approval(run)
    assert request(run, "hoa", "console", "account", "remove", "nam", "--yes")


def test_setup_does_not_ask_for_the_person_again_except_on_a_new_machine(run, monkeypatch):
    run.done("hoa", *REMOVE)
    members = ["hoa"]
    monkeypatch.setattr(setup, "HOME", run.home)
    monkeypatch.setattr(grp, "getgrnam", lambda name: grp.struct_group((name, "", 1, members)))
    monkeypatch.setattr(pwd, "getpwnam", lambda _: pwd.getpwuid(os.getuid()))
    assert setup.list_administrators() == {"hoa", "nam"}
    members.clear()
    assert setup.list_administrators() == set()
    with pytest.raises(AxisError) as refused:
        parse_administrators("hoa,nam")
    assert refused.value.code == "setup.administrator-departed"


@pytest.mark.parametrize(("issuer", "warnings"), [("hoa", 1), ("nam", 0)])
def test_the_doctor_counts_only_an_independent_console_account(run, issuer, warnings):
    for name in ("hoa", "mai"):
        run.done(issuer, "console", "account", "add", name, "--role", "registrar", "--openid")
    run.done("hoa", "admin", "add", "console:mai", "--all")
    run.done("hoa", *REMOVE)
    assert len(list_warnings(run)) == warnings


def test_the_listed_commands_end_the_credentials_that_the_person_issued(run):
    run.env["AXIS_ALERTS_MAIL_TO"] = '["nam@example.vn"]'
    run.done("hoa", "admin", "add", "nam", "--all")
    run.done("hoa", "system", "add", "a")
    for who in ("hoa", "nam"):
        run.done(who, "system", "token", "new", "a", "--scope", "send", "--by", who)
    run.done("nam", "system", "secret", "new", "a", "--by", "Phòng CNTT")
    run.done("nam", "console", "account", "add", "Nam", "--role", "auditor")
    recipients, *steps = run.done("hoa", *REMOVE)[0]["remaining"]
    assert [s["kind"] for s in steps] == ["credential", "credential", "console-account", "namesake"]
    for step in steps:
        run.done("hoa", *shlex.split(step["command"])[1:], "--yes")
    assert run.done("hoa", *REMOVE)[0]["remaining"] == [recipients]


@pytest.mark.deploy
def test_the_listed_commands_disable_a_real_account(run):
    name = f"axis-test-{uuid4().hex[:8]}"
    subprocess.run(["useradd", "-MN", "-Gsudo", "-s/bin/sh", name], check=True)
    process = subprocess.Popen(["sleep", "600"], user=pwd.getpwnam(name).pw_uid)
    try:
        run.done("hoa", "admin", "add", name, "--all")
        words = ("hoa", "admin", "remove", name, "--yes")
        *steps, processes = run.done(*words)[0]["remaining"]
        for step in steps:
            subprocess.run(shlex.split(step["command"]), check=True)
        assert name not in grp.getgrnam("sudo").gr_mem
        assert run.done(*words)[0]["remaining"] == [processes]
    finally:
        process.kill()
        process.wait()
        subprocess.run(["userdel", name], check=True)
