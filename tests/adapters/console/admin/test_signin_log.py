"""Sign-ins and changes of credentials are recorded, and a flood of failures is summarised."""

import asyncio
import json
import time
from collections import Counter
from datetime import UTC, datetime, timedelta

import httpx
import pyotp
import pytest
import sqlalchemy as sa

from adapters.console.render import get_signin_form_token
from adapters.console.signin_limits import SigninRateLimiter
from adapters.gateway.limits import GatewayRateLimiter
from axis.errors import AxisError
from axis.services.accounts import signin_log
from axis.services.accounts.access_log_days import find_tampered_days, record_daily_digests
from axis.services.accounts.console_accounts import ConsoleAccountKind, add_account
from axis.services.accounts.personal_data import DATA_CATEGORIES
from axis.services.accounts.signin_log import SigninFailureRecorder, parse_signin_entry
from axis.settings import GatewaySettings
from axis.store.access_log import SigninEvent, list_access_log_entries
from axis.store.engine import transaction
from tests.support.admin_console import Client
from tests.support.commands import call

ADDRESS = "192.0.2.7"
SECRET = "mật khẩu gõ nhầm ô"
FAILED = SigninEvent.SIGN_IN_FAILED


def run(console, *words):
    result = call(console.axis, *words, "--json")
    assert result.exit_code == 0, (result.output, result.exception)
    return [json.loads(line) for line in result.stdout.splitlines()]


def list_signins(console, *words):
    return run(console, "audit", "signins", "--why", "test", *words)[::-1]


def sign_in(console, name, password, code=""):
    async def app(scope, receive, send):
        await console.app(scope | {"state": {}}, receive, send)

    async def post():
        form = {"name": name, "password": password, "code": code}
        transport = httpx.ASGITransport(app, client=(ADDRESS, 1))
        async with httpx.AsyncClient(transport=transport, cookies={"axis-form": "x"}) as http:
            data = form | {"form": get_signin_form_token("x")}
            return await http.post("http://console/signin", data=data)

    return asyncio.run(post())


def add_accounts(engine, *names):
    for name in names:
        kind, now = ConsoleAccountKind.AUDITOR, datetime.now(UTC)
        add_account(engine, name, kind, office=None, key=None, by="test", now=now)


def count_failures(engine):
    """Return the number of rows, and that of failures by account."""
    with transaction(engine) as connection:
        rows = list(list_access_log_entries(connection, events=[FAILED]))
    return len(rows), sum((Counter({r.who: parse_signin_entry(r)[0]}) for r in rows), Counter())


@pytest.fixture
def lan(console, cheap_passwords):
    return run(console, "console", "account", "add", "lan", "--role", "auditor")[0]


def test_each_event_is_recorded_apart_from_document_access_and_is_sealed(console, lan):
    assert sign_in(console, "lan", "wrong").status_code == 401
    answer = sign_in(console, "lan", lan["password"], pyotp.TOTP(lan["totp"]).now())
    user = Client(console.app, answer.headers["set-cookie"].split(";")[0].partition("=")[2])
    token = {"form": user.get("/account").find("//input[@name='form']/@value")[0]}
    for before in ("wrong", lan["password"]):
        form = {"before": before, "after": "một mật khẩu đủ dài", "again": "một mật khẩu đủ dài"}
        user.request("POST", "/account", data=token | form)
    user.request("POST", "/signout", data=token)
    run(console, "console", "account", "reset", "lan", "--yes")

    rows = list_signins(console, "--by", "LAN")
    assert [row["event"] for row in rows] == [
        *("sign-in failed", "sign-in", "password change failed", "password changed"),
        *("sign-out", "credentials reset"),
    ]
    assert [row["address"] for row in rows] == [ADDRESS] * 2 + ["127.0.0.1"] * 3 + [""]
    assert list_signins(console, "--failed") == [rows[0], rows[2]]
    assert list_signins(console, "--until", "1h") == []
    readings = run(console, "audit", "readings", "--why", "test")
    assert not {row["action"] for row in readings} & set(SigninEvent)
    held = run(console, "admin", "personal-data", "Lan", "--account", "lan", "--why", "test")
    counts = {row["what"]: row["records"] for row in held}
    assert [counts[DATA_CATEGORIES[kind][0].en] for kind in ("readings", "signins")] == [0, 6]

    engine, later = console.axis.engine, datetime.now(UTC) + timedelta(days=2)
    record_daily_digests(engine, console.axis.sealer, now=later)
    assert not list(find_tampered_days(engine))
    with engine.begin() as connection:
        connection.execute(sa.text("delete from reading where action = 'sign-in failed'"))
    assert list(find_tampered_days(engine))


def test_a_reset_in_the_console_is_recorded_once_with_its_address(console, lan):
    console.sign_in("nam").carry_out("/admin/account/reset", name="lan")
    (row,) = list_signins(console, "--by", "lan")
    assert [row[name] for name in ("event", "address", "details")] == [
        *("credentials reset", "127.0.0.1", "by=nam")
    ]


def test_refused_attempts_are_counted_and_unknown_names_are_not_stored(console, lan, caplog):
    names = ["lan", SECRET] * 15
    assert {sign_in(console, name, "wrong").status_code for name in names} == {401, 429}
    asyncio.run(console.services.cleanups.aclose())  # the gateway stops
    assert count_failures(console.axis.engine) == (22, {"lan": 15, "": 15})
    assert SECRET not in f"{list_signins(console)} {caplog.text}"


def test_the_rate_limiter_shares_a_digest_of_the_name_between_processes():
    limits = GatewayRateLimiter(GatewaySettings())
    for number in range(10):
        SigninRateLimiter(limits, "1/day", lambda: b"key").count_attempt(str(number), SECRET)
    with pytest.raises(AxisError, match=r"^signin\.rate:"):
        SigninRateLimiter(limits, "1/day", lambda: b"key").count_attempt(ADDRESS, SECRET)
    assert SECRET not in str(vars(limits._window.storage))


def test_a_sign_in_that_cannot_be_recorded_is_refused_and_a_failure_waits(console, lan):
    engine = console.axis.engine
    refuse = "create trigger full before insert on reading begin select raise(abort, 'full'); end"
    with engine.begin() as connection:
        connection.execute(sa.text(refuse))
    answer = sign_in(console, "lan", lan["password"], pyotp.TOTP(lan["totp"]).now())
    assert "admin.not-recorded" in answer.text
    assert sign_in(console, "lan", "wrong").status_code == 401
    with engine.begin() as connection:
        assert connection.scalar(sa.text("select count(*) from console_session")) == 0
        connection.execute(sa.text("drop trigger full"))
    console.services.signin_failures.flush()
    assert count_failures(engine) == (1, {"lan": 1})


def test_a_flood_on_two_processes_is_bounded_and_written_after_it_stops(engine, monkeypatch):
    for name, value in (("MAX_SINGLE_FAILURES", 2), ("MAX_SUMMARIES", 2)):
        monkeypatch.setattr(signin_log, name, value)
    add_accounts(engine, "a", "b", "c")
    processes = [SigninFailureRecorder(engine), SigninFailureRecorder(engine)]
    for number in range(20):
        for process in processes:
            for name in ("a", "b", "c", f"stranger {number}"):
                process.record(name, f"198.51.100.{number}", "signin.denied")
    for name in ("FIRST_SUMMARY_S", "WINDOW_S"):
        monkeypatch.setattr(signin_log, name, 0.01)
    for process in processes:
        process.flush(1)  # the timer writes the others
    deadline, expected = time.monotonic() + 30, dict.fromkeys(("a", "b", "c", ""), 40)
    while count_failures(engine)[1] != expected and time.monotonic() < deadline:
        time.sleep(0.02)
    rows, totals = count_failures(engine)
    assert totals == expected
    assert rows <= 2 * (2 + 4 + 2)
