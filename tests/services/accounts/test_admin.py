"""Commands check the caller's role and record what was changed."""

from __future__ import annotations

import hashlib
import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption
from cryptography.hazmat.primitives.serialization.pkcs12 import serialize_key_and_certificates

from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.opening import verify_entry_opening
from axis.services.accounts.admin_actions import build_admin_action_entry
from axis.services.installation.key_files import write_key_file
from axis.store.engine import transaction
from axis.store.ledger import list_package_entries
from axis.store.tables.administrators import ADMIN_REQUEST
from axis.trust.access.sealing import KEY_BYTES
from axis.trust.pki import KeyKind, init_authority, issue_certificate
from tests.services.accounts.conftest import CommandLine


def test_an_account_without_the_role_changes_and_records_nothing(with_roles: CommandLine) -> None:
    before = (with_roles.acts(), with_roles.entries())
    for who in ("lan", "somebody"):
        refused = with_roles.refusal(who, "system", "add", "h49")
        assert refused.code == "admin.not-permitted"
        assert refused.facts["role"] == "registrar"
    assert with_roles.done("nam", "system", "list") == []
    assert (with_roles.acts(), with_roles.entries()) == before


def test_a_command_leaves_one_act_and_one_entry_that_proves_it(with_roles: CommandLine) -> None:
    before = with_roles.entries()
    with_roles.done("nam", "system", "add", "h49", "--name", "Tỉnh", "--why", "QĐ 12")
    act = with_roles.acts()[0]
    assert (act.who, act.command, act.why) == ("nam", "system add", "QĐ 12")
    assert act.arguments == {"system_id": "h49", "name": "Tỉnh", "receives_by": "poll"} | {
        name: value for name, value in act.arguments.items() if name == "recorded_by"
    }
    assert with_roles.entries() == before + 1
    with transaction(with_roles.engine) as connection:
        (entry,) = list_package_entries(connection, [act.id])
    leaf = parse_leaf(entry.leaf)
    assert leaf.event == LedgerEvent.ADMINISTRATIVE_ACT
    assert leaf.facts == {"command": "system add", "role": "registrar"}
    opened = verify_entry_opening(entry.leaf, entry.salt, entry.opening)
    digest = build_admin_action_entry(act).body_sha256
    assert digest is not None
    assert (opened["who"], opened["why"]) == ("nam", "QĐ 12")
    assert opened["body"] == f"sha256:{digest.hex()}"


def test_the_record_contains_the_digests_of_files(with_roles: CommandLine, tmp_path: Path) -> None:
    file = tmp_path / "offices.csv"
    file.write_text("code,name,level\nG22,Văn phòng Chính phủ,central\n", encoding="utf-8")
    with_roles.done("nam", "office", "import", str(file))
    path = with_roles.acts()[0].arguments["source"]
    assert path["path"] == str(file)
    assert len(path["sha256"]) == 64


def test_a_preview_needs_the_role_and_is_not_recorded(with_roles: CommandLine) -> None:
    before = with_roles.entries()
    assert with_roles("lan", "park", "--cause", "waits-routed", "--why", "thử").exit_code == 0
    assert (
        with_roles.refusal("nam", "park", "--cause", "waits-routed", "--why", "thử").code
        == "admin.not-permitted"
    )
    assert with_roles.entries() == before


def test_a_command_that_fails_is_recorded_too(with_roles: CommandLine) -> None:
    refused = with_roles.refusal("nam", "system", "assign", "absent", "nowhere")
    assert refused.code != "admin.not-permitted"
    assert with_roles.acts()[0].command == "system assign"


def test_without_administrators_every_account_may_and_is_recorded(
    command_line: CommandLine,
) -> None:
    command_line.done("root", "system", "add", "h49")
    assert [act.who for act in command_line.acts()] == ["root"]


def test_the_first_account_must_be_an_administrator(command_line: CommandLine) -> None:
    assert (
        command_line.refusal("root", "admin", "add", "lan", "--role", "operator").code
        == "admin.first"
    )
    assert command_line.done("root", "admin", "list") == []


def test_the_last_administrator_cannot_be_removed(with_roles: CommandLine) -> None:
    with_roles.done("hoa", "admin", "role", "nam", "registrar")
    assert with_roles.refusal("hoa", "admin", "remove", "hoa", "--yes").code == "admin.last"
    assert with_roles.refusal("hoa", "admin", "remove", "nobody", "--yes").code == "admin.unknown"
    assert with_roles.refusal("nam", "admin", "add", "nam", "--all").code == "admin.not-permitted"


def test_roles_are_given_and_removed(with_roles: CommandLine) -> None:
    with_roles.done("nam", "admin", "role", "lan", "registrar")
    with_roles.done("lan", "system", "add", "h49")
    with_roles.done("nam", "admin", "remove", "lan", "--yes", "--why", "chuyển công tác")
    assert with_roles.refusal("lan", "system", "add", "h50").code == "admin.departed"
    people = {row["account"]: row["roles"] for row in with_roles.done("nam", "admin", "list")}
    assert people == {
        "hoa": "administrator, keeper, operator, reader, registrar",
        "nam": "administrator, registrar",
    }


@pytest.fixture
def with_two_persons(with_roles: CommandLine) -> CommandLine:
    """An axis where changes of systems need two persons."""
    (with_roles.home / "axis.toml").write_text('[people]\ntwo_persons = ["system"]\n')
    with_roles.env["AXIS_CONFIG"] = str(with_roles.home / "axis.toml")
    return with_roles


def test_two_persons_do_it_once_and_neither_alone(with_two_persons: CommandLine) -> None:
    words = ("system", "add", "h49")
    waits = with_two_persons.refusal("nam", *words)
    assert waits.code == "admin.approval-needed"
    request = str(waits.facts["request"])
    assert with_two_persons.refusal("nam", *words).facts["request"] == request
    assert with_two_persons.refusal("nam", "admin", "approve", request).code == "admin.own-request"
    assert (
        with_two_persons.refusal("lan", "admin", "approve", request).code == "admin.not-permitted"
    )
    assert [row["id"] for row in with_two_persons.done("hoa", "admin", "requests")] == [request]
    with_two_persons.done("hoa", "admin", "approve", request, "--why", "đã đối chiếu")
    # The approval covers neither another command nor another person.
    assert with_two_persons.refusal("nam", "system", "add", "h50").code == "admin.approval-needed"
    assert with_two_persons.refusal("hoa", *words).code == "admin.approval-needed"
    with_two_persons.done("nam", *words)
    assert (with_two_persons.acts()[0].who, with_two_persons.acts()[0].approved_by) == (
        "nam",
        "hoa",
    )
    with_two_persons.done("nam", *words)  # it changes nothing now, so it needs no approval
    assert with_two_persons.acts()[0].approved_by is None


@pytest.mark.parametrize("rules", ['"system token, purge"', '["sytem token"]'])
def test_a_rule_is_never_silently_off(with_roles: CommandLine, rules: str) -> None:
    with_roles.done("hoa", "system", "add", "h49")
    token = with_roles.done("hoa", "system", "token", "new", "h49")[0]["id"]
    (with_roles.home / "axis.toml").write_text(f"[people]\ntwo_persons = {rules}\n")
    assert (
        with_roles.refusal("hoa", "system", "token", "new", "h49").code == "admin.approval-needed"
    )
    with_roles.done("hoa", "admin", "remove", "nam", "--yes")  # whatever effects it has
    if "sytem" in rules:
        assert with_roles("hoa", "system", "token", "revoke", token, "--yes").exit_code == 0
        assert with_roles.acts()[0].arguments["system_id"] == "h49"


def test_a_refused_or_unknown_request_cannot_be_approved(with_two_persons: CommandLine) -> None:
    request = str(with_two_persons.refusal("nam", "system", "add", "h49").facts["request"])
    with_two_persons.done("hoa", "admin", "refuse", request, "--why", "sai mã")
    assert (
        with_two_persons.refusal("hoa", "admin", "approve", request).code == "admin.request-unknown"
    )
    asked_again = with_two_persons.refusal("nam", "system", "add", "h49")
    assert asked_again.facts["request"] != request


def test_an_approval_expires_after_a_day(with_two_persons: CommandLine) -> None:
    request = str(with_two_persons.refusal("nam", "system", "add", "h49").facts["request"])
    with_two_persons.done("hoa", "admin", "approve", request)
    with with_two_persons.engine.begin() as connection:
        connection.execute(
            sa.update(ADMIN_REQUEST).values(at=datetime.now(UTC) - timedelta(days=1, seconds=1))
        )
    assert with_two_persons.refusal("nam", "system", "add", "h49").facts["request"] != request


def test_an_approval_covers_the_secrets_that_are_not_recorded(
    with_two_persons: CommandLine, tmp_path: Path
) -> None:
    def asked(*words: str) -> str:
        refused = with_two_persons.refusal("nam", "system", *words)
        assert refused.code == "admin.approval-needed", refused
        return str(refused.facts["request"])

    with_two_persons.done("hoa", "admin", "role", "nam", "registrar", "keeper")
    with_two_persons.done("hoa", "admin", "approve", asked("add", "h49"))
    with_two_persons.done("nam", "system", "add", "h49")
    write_key_file(tmp_path / "access.key", b"k" * 32)
    file = tmp_path / "secret"
    file.write_text("mat-khau-2026")
    of_file = ("secret", "new", "h49", "--file", str(file))
    of_address = ("webhook", "set", "h49", "https://eoffice.example/a")
    approved = [asked(*words) for words in (of_file, of_address)]
    for request in approved:
        with_two_persons.done("hoa", "admin", "approve", request)
    assert asked("webhook", "set", "h49", "https://eoffice.example/b") not in approved
    file.write_text("mat-khau-2027")
    assert asked(*of_file) not in approved
    file.write_text("mat-khau-2026")
    for words in (of_file, of_address):
        with_two_persons("nam", "system", *words)
        act = with_two_persons.acts()[0]
        assert (act.command, act.approved_by) == (f"system {words[0]} {words[1]}", "hoa")
    with with_two_persons.engine.connect() as connection:
        requests = connection.execute(sa.select(ADMIN_REQUEST)).all()
    hidden = [row for row in requests if row.command != "system add"]
    assert len(hidden) == 4
    for row in hidden:  # without the key nobody can tell which secret it was
        plain = ["nam", row.command, row.arguments]
        digests = [hashlib.sha256(text).hexdigest() for text in (b"mat-khau-2026", b"")]
        for said in (plain, *([*plain, digest] for digest in digests)):
            assert row.digest != hashlib.sha256(encode_canonical(said)).digest()


def test_no_secret_is_recorded(with_roles: CommandLine, tmp_path: Path) -> None:
    now = datetime.now(UTC)
    init_authority(tmp_path / "ca", now=now)
    key, certificate = issue_certificate(tmp_path / "ca", name="X", now=now, kind=KeyKind.P256)
    packed = serialize_key_and_certificates(
        None, key, certificate.x509, None, BestAvailableEncryption(b"mat-khau-2026")
    )
    (tmp_path / "x.p12").write_bytes(packed)
    (tmp_path / "secret").write_text("mat-khau-2026\n")
    register = ("cert", "register", str(tmp_path / "x.p12"))
    with_roles.done("nam", *register, "--password", "mat-khau-2026")
    with_roles.done("nam", *register, "--password-file", str(tmp_path / "secret"))
    assert with_roles("nam", *register, "--password", typed="mat-khau-2026\n").exit_code == 0
    write_key_file(tmp_path / "access.key", b"k" * KEY_BYTES)
    with_roles.done("nam", "system", "add", "h49")
    with_roles.done("hoa", "system", "secret", "new", "h49", "--file", str(tmp_path / "secret"))
    with_roles.done(
        *("hoa", "peer", "add", "truc", "--url", "https://truc.example"),
        *("--token-file", str(tmp_path / "secret")),
    )
    address = "https://x:mat-khau-2026@eoffice.example:8443/mat-khau-2026?t=mat-khau-2026"
    with_roles("nam", "system", "webhook", "set", "h49", address)
    assert with_roles.acts()[0].arguments["url"] == "https://eoffice.example:8443/…"
    # Somebody pastes the whole token, or the secret, in the place of its id.
    (token,) = with_roles.done("hoa", "system", "token", "new", "h49")
    (ended,) = with_roles.done("hoa", "system", "token", "revoke", token["token"], "--yes")
    assert ended == {"id": token["id"], "changed": True}
    revoke = with_roles.refusal("hoa", "system", "secret", "revoke", "mat-khau-2026", "--yes")
    assert revoke.code == "access.unknown"
    recorded = json.dumps([dict(act.arguments) for act in with_roles.acts()])
    assert "mat-khau-2026" not in recorded
    assert token["token"] not in recorded
    for said in (b"mat-khau-2026", b"mat-khau-2026\n"):
        assert hashlib.sha256(said).hexdigest() not in recorded
    assert str(tmp_path / "secret") in recorded


def test_only_the_nominee_of_a_sole_administrator_approves_without_a_role(
    command_line: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("axis.services.accounts.approvers.has_os_account", lambda _: True)
    command_line.done("hoa", "admin", "add", "hoa", "--all")
    command_line.env["AXIS_PEOPLE_TWO_PERSONS"] = '["admin"]'
    for nominee, approver, refused in (("nam", "nam", "lan"), ("lan", "nam", "lan")):
        words = "admin", "add", nominee, "--all"
        request = command_line.refusal("hoa", *words).facts["request"]
        error = command_line.refusal(refused, "admin", "approve", request)
        assert error.code == "admin.not-permitted"
        command_line.done(approver, "admin", "approve", request)
        command_line.done("hoa", *words)


def test_roles_for_an_account_that_does_not_exist_cause_a_warning(
    command_line: CommandLine,
) -> None:
    for name, lines in (("root", 1), ("no-such-user", 2)):
        result = command_line("root", "admin", "add", name, "--all")
        assert (result.exit_code, len(result.stderr.splitlines())) == (0, lines)
