"""Commands create, reset and remove console accounts; stored secrets cannot be used to sign in."""

from __future__ import annotations

import json
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

import pyotp
import pytest
import sqlalchemy as sa
from click.testing import CliRunner

from axis.directory.errors import OfficeUnknownError
from axis.errors import AxisError
from axis.services.accounts import passwords
from axis.services.accounts.console_accounts import (
    ConsoleAccountKind,
    add_account,
    authenticate_with_password,
    change_password,
    close_account,
    list_accounts,
    reset_account,
)
from axis.services.accounts.errors import PasswordWeakError, SessionExpiredError, SigninDeniedError
from axis.services.accounts.passwords import find_totp_step, hash_password, verify_password
from axis.services.accounts.sessions import (
    SessionTimeouts,
    authenticate_session,
    begin_session,
    sign_out,
)
from axis.services.installation.key_files import write_key_file
from axis.store.administrators import list_account_roles
from axis.store.console import find_account
from axis.store.engine import transaction
from axis.store.tables.console import CONSOLE_SESSION
from axis.trust.access.sealing import KEY_BYTES
from axis.trust.roles import AdminRole
from cli import axis

pytestmark = pytest.mark.usefixtures("cheap_passwords")

KEY = b"k" * KEY_BYTES
PROFILE = passwords._ARGON2_COST  # before this folder's conftest makes it cheap
TERMS = SessionTimeouts(idle=timedelta(minutes=30), whole=timedelta(hours=10))


@pytest.fixture
def run(sqlite_engine: sa.Engine, tmp_path: Path) -> Any:
    write_key_file(tmp_path / "access.key", KEY)
    url = sqlite_engine.url.render_as_string(hide_password=False)
    env = {"AXIS_HOME": str(tmp_path), "AXIS_DATABASE_URL": url, "LANG": "C"}

    def run(*words: str) -> list[dict[str, Any]]:
        result = CliRunner().invoke(axis, [*words, "--json"], env=env)
        if result.exception is not None:
            raise result.exception
        return [json.loads(line) for line in result.stdout.splitlines()]

    return run


def _prove(engine: sa.Engine, said: dict[str, Any], now: datetime, **other: str) -> str:
    words = {"name": said["name"], "password": said["password"]} | other
    code = words.pop("code", pyotp.TOTP(said["totp"]).at(now))
    return authenticate_with_password(engine, **words, code=code, key=lambda: KEY, now=now).name


def test_what_the_command_prints_signs_in_once_for_each_code(
    run: Any, sqlite_engine: sa.Engine, now: datetime
) -> None:
    said = run("console", "account", "add", "hoa", "--role", "operator")[0]
    assert said["url"].endswith("/console")
    assert said["uri"].startswith("otpauth://totp/")
    assert _prove(sqlite_engine, said, now) == "hoa"
    with pytest.raises(SigninDeniedError):
        _prove(sqlite_engine, said, now)
    later = now + timedelta(seconds=60)
    assert _prove(sqlite_engine, said, later) == "hoa"
    with pytest.raises(SigninDeniedError):
        _prove(sqlite_engine, said, later + timedelta(hours=1), code="")
    for wrong in ({"password": "wrong"}, {"name": "nobody"}, {"code": "１２３４５６"}):
        with pytest.raises(SigninDeniedError):
            _prove(sqlite_engine, said, later + timedelta(hours=1), **wrong)
    with pytest.raises(AxisError, match=r"^signin\.account-taken:"):
        run("console", "account", "add", "hoa", "--role", "auditor")
    with transaction(sqlite_engine) as connection:
        kept = find_account(connection, "hoa")
    assert kept is not None
    assert said["password"] not in (kept.password or "")
    assert said["totp"].encode() not in (kept.totp or b"")


def test_a_reset_replaces_credentials_and_a_removal_deletes_them(
    run: Any, sqlite_engine: sa.Engine, now: datetime
) -> None:
    before = run("console", "account", "add", "lan", "--role", "auditor")[0]
    secret = begin_session(sqlite_engine, "lan", terms=TERMS, now=now)
    assert (
        authenticate_session(sqlite_engine, secret, terms=TERMS, now=now).kind
        is ConsoleAccountKind.AUDITOR
    )
    after = run("console", "account", "reset", "lan", "--yes")[0]
    with pytest.raises(SessionExpiredError):
        authenticate_session(sqlite_engine, secret, terms=TERMS, now=now)
    with pytest.raises(SigninDeniedError):
        _prove(sqlite_engine, before, now)
    assert _prove(sqlite_engine, after, now) == "lan"
    assert [row["name"] for row in run("console", "account", "list")] == ["lan"]
    run("console", "account", "remove", "lan", "--yes", "--why", "chuyển công tác")
    assert run("console", "account", "list") == []
    with pytest.raises(SigninDeniedError):
        _prove(sqlite_engine, after, now + timedelta(minutes=5))
    for verb in ("remove", "reset"):
        with pytest.raises(AxisError, match=r"^signin\.account-unknown:"):
            run("console", "account", verb, "lan", "--yes")
    again = run("console", "account", "add", "lan", "--role", "auditor")[0]
    assert _prove(sqlite_engine, again, now) == "lan"


def test_with_administrators_only_they_create_accounts(
    run: Any, sqlite_engine: sa.Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("axis.services.accounts.os_account.get_os_account", lambda: "root-hoa")
    run("admin", "add", "root-hoa", "--role", "administrator")
    run("console", "account", "add", "nam", "--role", "operator")
    run("console", "account", "add", "lan", "--role", "auditor")
    with transaction(sqlite_engine) as connection:
        assert set(list_account_roles(connection)["console:nam"]) == {AdminRole.OPERATOR}
        assert list_account_roles(connection).keys() == {"root-hoa", "console:nam"}
    commands = [act["command"] for act in run("admin", "acts")]
    assert commands.count("console account add") == 2
    monkeypatch.setattr("axis.services.accounts.os_account.get_os_account", lambda: "somebody")
    with pytest.raises(AxisError, match=r"^admin\.not-permitted:"):
        run("console", "account", "reset", "nam", "--yes")


def test_a_viewer_needs_an_office_and_the_others_none(run: Any) -> None:
    with pytest.raises(OfficeUnknownError):
        run("console", "account", "add", "minh", "--role", "viewer", "--office", "H99")
    for words in (["--role", "viewer"], ["--role", "auditor", "--office", "H14"]):
        with pytest.raises(SystemExit):
            run("console", "account", "add", "minh", *words)
    with pytest.raises(AxisError, match=r"^signin\.bad-name:"):
        run("console", "account", "add", " ", "--role", "auditor")


def test_a_session_ends_when_idle_too_old_or_signed_out(engine: sa.Engine, now: datetime) -> None:
    add_account(
        engine, "hoa", ConsoleAccountKind.OPERATOR, office=None, key=KEY, by="test", now=now
    )
    assert [account.name for account in list_accounts(engine)] == ["hoa"]

    def person(secret: str, after: timedelta) -> str:
        return authenticate_session(engine, secret, terms=TERMS, now=now + after).name

    first = begin_session(engine, "hoa", terms=TERMS, now=now)
    assert person(first, timedelta(minutes=29)) == "hoa"
    assert person(first, timedelta(minutes=58)) == "hoa"
    for minutes in (89, 1000):
        with pytest.raises(SessionExpiredError):
            person(first, timedelta(minutes=minutes))
    second = begin_session(engine, "hoa", terms=TERMS, now=now)
    for minutes in range(0, 600, 20):
        assert person(second, timedelta(minutes=minutes)) == "hoa"
    with pytest.raises(SessionExpiredError):
        person(second, timedelta(minutes=601))
    third = begin_session(engine, "hoa", terms=TERMS, now=now + timedelta(days=1))
    with transaction(engine) as connection:
        count = sa.select(sa.func.count()).select_from(CONSOLE_SESSION)
        assert connection.scalar(count) == 1  # expired sessions were deleted
    sign_out(engine, third)
    for secret in (third, "", None, "guess"):
        with pytest.raises(SessionExpiredError):
            authenticate_session(engine, secret, terms=TERMS, now=now + timedelta(days=1))


def test_a_chosen_password_replaces_the_first_one(engine: sa.Engine, now: datetime) -> None:
    given = add_account(
        engine, "hoa", ConsoleAccountKind.OPERATOR, office=None, key=KEY, by="test", now=now
    )
    assert given is not None
    for before, after, refused in (
        ("wrong", "một mật khẩu đủ dài", SigninDeniedError),
        (given.password, given.password, PasswordWeakError),
        (given.password, "ngắn", PasswordWeakError),
        (given.password, "x" * 300, PasswordWeakError),
    ):
        with pytest.raises(refused):
            change_password(engine, "hoa", before, after)
    change_password(engine, "hoa", given.password, "một mật khẩu đủ dài")
    with transaction(engine) as connection:
        account = find_account(connection, "hoa")
    assert account is not None
    assert not account.must_change
    assert verify_password(account.password, "một mật khẩu đủ dài")


def test_a_new_password_ends_the_other_sessions(engine: sa.Engine, now: datetime) -> None:
    given = add_account(
        engine, "hoa", ConsoleAccountKind.OPERATOR, office=None, key=KEY, by="test", now=now
    )
    assert given is not None
    own, other = (begin_session(engine, "hoa", terms=TERMS, now=now) for _ in range(2))
    change_password(engine, "hoa", given.password, "một mật khẩu đủ dài", session=own)
    assert authenticate_session(engine, own, terms=TERMS, now=now).name == "hoa"
    with pytest.raises(SessionExpiredError):
        authenticate_session(engine, other, terms=TERMS, now=now)


@pytest.mark.parametrize("what", ["change", "prove", "reset"])
def test_an_account_that_is_removed_meanwhile_stays_removed(
    what: str, postgresql_engine: sa.Engine, now: datetime, monkeypatch: pytest.MonkeyPatch
) -> None:
    engine = postgresql_engine
    given = add_account(
        engine, "hoa", ConsoleAccountKind.OPERATOR, office=None, key=KEY, by="test", now=now
    )
    assert given is not None

    def remove_first(work: Callable[..., Any]) -> Callable[..., Any]:
        def removing(*arguments: Any) -> Any:
            monkeypatch.undo()
            close_account(engine, "hoa", by="another", now=now)
            return work(*arguments)

        return removing

    name = "hash_password" if what == "reset" else "verify_password"
    work = hash_password if what == "reset" else verify_password
    monkeypatch.setattr(f"axis.services.accounts.console_accounts.{name}", remove_first(work))
    credentials = {"name": "hoa", "password": given.password, "totp": given.totp}
    works = {
        "change": partial(change_password, engine, "hoa", given.password, "một mật khẩu đủ dài"),
        "prove": partial(_prove, engine, credentials, now),
        "reset": partial(reset_account, engine, "hoa", key=KEY),
    }
    with pytest.raises(AxisError):
        works[what]()
    assert list_accounts(engine) == []


def test_a_session_does_not_outlive_its_account(engine: sa.Engine, now: datetime) -> None:
    """Somebody signs in while the account is removed; later another person gets the name."""
    add_account(
        engine, "hoa", ConsoleAccountKind.OPERATOR, office=None, key=KEY, by="test", now=now
    )
    close_account(engine, "hoa", by="test", now=now)
    late = begin_session(engine, "hoa", terms=TERMS, now=now)
    add_account(engine, "hoa", ConsoleAccountKind.AUDITOR, office=None, key=KEY, by="test", now=now)
    with pytest.raises(SessionExpiredError):
        authenticate_session(engine, late, terms=TERMS, now=now)


def test_codes_from_slightly_wrong_clocks_are_accepted() -> None:
    secret, at = "JBSWY3DPEHPK3PXP" * 2, datetime(2026, 11, 20, 3, 0, 15, tzinfo=UTC)
    step = int(at.timestamp()) // 30
    for off in (-30, 0, 30):
        code = pyotp.TOTP(secret).at(int(at.timestamp()) + off)
        assert find_totp_step(secret, code, at) == step + off // 30
    assert find_totp_step(secret, pyotp.TOTP(secret).at(int(at.timestamp()) - 90), at) is None
    assert not verify_password("no hash of ours", "x")
    assert not verify_password(None, "x")


def test_passwords_are_kept_by_the_profile_of_rfc_9106(monkeypatch: pytest.MonkeyPatch) -> None:
    """64 MiB and three passes; hashes of earlier releases, made by another library, still match."""
    monkeypatch.setattr(passwords, "_ARGON2_COST", PROFILE)
    kept = hash_password("một mật khẩu đủ dài")
    assert kept.startswith("$argon2id$v=19$m=65536,t=3,p=4$")
    assert verify_password(kept, "một mật khẩu đủ dài")
    earlier = (
        "$argon2id$v=19$m=65536,t=3,p=4"
        "$Pd6vKJEECvE3vrOsYBslZg$K5yAJZqYQk8Qsyoa3kZVE8BRqXlXygxXIjkFx4RBc+g"
    )
    assert verify_password(earlier, "mật khẩu dài lắm")
    assert not verify_password(earlier, "mật khẩu dài lắm ")
