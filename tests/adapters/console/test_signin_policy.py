"""The settings for passwords, lockout and networks hold on the console's routes."""

import asyncio
import json
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime, timedelta

import httpx
import pyotp
import pytest
from msgspec import structs
from starlette.responses import Response

from adapters.console.app import ConsoleApp
from adapters.console.pages import PAGE_ROUTES
from adapters.console.render import get_signin_form_token
from adapters.gateway.limits import GatewayRateLimiter
from adapters.gateway.router import GatewayRouter
from axis.errors import AxisError
from axis.services.accounts import console_accounts
from axis.services.accounts.action_log import log_admin_actions
from axis.services.accounts.errors import SigninDeniedError
from axis.settings import ConsoleSettings, GatewaySettings, parse_settings
from tests.support.admin_console import Client, build_admin_console
from tests.support.commands import call

CHOSEN = "chiều qua sông vắng đò"


class PolicyTrial:
    """A console behind a proxy, with the account ``lan``."""

    def __init__(self, console):
        self.console = console
        (self.lan,) = self.run("console", "account", "add", "lan", "--role", "auditor")

    def configure(self, **values):
        services = self.console.services
        self.policy = ConsoleSettings(signin_rate="1000/minute", **values)
        services.settings = structs.replace(services.settings, console=self.policy)
        self.console.app = ConsoleApp(services, GatewayRateLimiter(services.settings.gateway))

    def run(self, *words):
        result = call(self.console.axis, *words, "--json")
        assert result.exit_code == 0, result.exception
        return [json.loads(line) for line in result.stdout.splitlines()]

    def request(self, method, path, peer="192.0.2.7", **options):
        apis = {"/console": self.console.app, "/v1": Response()}
        router = GatewayRouter(apis, GatewaySettings(proxies=("127.0.0.1",)), lambda: 0)
        http = httpx.AsyncClient(transport=httpx.ASGITransport(router, client=(peer, 1)))
        return asyncio.run(http.request(method, f"http://axis{path}", **options))

    def sign_in(self, **changes):
        code = pyotp.TOTP(self.lan["totp"]).at(datetime.now(UTC))
        form = self.lan | {"code": code, "form": get_signin_form_token("x")} | changes
        return self.request("POST", "/console/signin", data=form, headers={"cookie": "axis-form=x"})

    def open_session(self, **changes):
        return Client(self.console.app, self.sign_in(**changes).cookies["axis-console"])

    def authenticate(self, now, **changes):
        given = {"password": self.lan["password"], "code": pyotp.TOTP(self.lan["totp"]).at(now)}
        given |= {"key": self.console.services.read_access_key, "policy": self.policy, **changes}
        engine = self.console.axis.engine
        with suppress(SigninDeniedError):
            return console_accounts.authenticate_with_password(engine, "lan", now=now, **given)


@pytest.fixture
def trial(tmp_path, engine, cheap_passwords, monkeypatch):
    monkeypatch.setattr(console_accounts, "_COUNTING_S", 0)
    return PolicyTrial(build_admin_console(tmp_path, engine))


def change(user, before, after):
    form = {"before": before, "after": after, "again": after}
    token = user.get("/account").find("//input[@name='form']/@value")[0]
    return user.request("POST", "/account", data=form | {"form": token}).codes


def test_only_new_passwords_must_follow_the_policy(trial):
    trial.configure(password_min_length=30, name="Cổng trao đổi Mường Khương")
    user, old = trial.open_session(), trial.lan["password"]
    assert change(user, old, CHOSEN) == ["signin.password-weak"]
    for common in ("1234567890" * 3, "congtraodoimuongkhuong@12345678"):
        assert change(user, old, common) == ["signin.password-common"]


def test_an_expired_password_leads_only_to_its_change(trial, time_machine):
    def is_confined(user):
        return bool(user.get("/offices").find("//input[@name='before']"))

    trial.configure(password_expiry_days=2)
    change(trial.open_session(), trial.lan["password"], CHOSEN)
    time_machine.move_to(datetime.now(UTC) + timedelta(days=2, minutes=-10))
    user = trial.open_session(password=CHOSEN)
    assert not is_confined(user)
    time_machine.shift(timedelta(minutes=11))
    assert is_confined(user)
    assert trial.sign_in(password=CHOSEN).headers["location"] == "/console/account"
    assert change(user, CHOSEN, CHOSEN) == ["signin.password-weak"]
    change(user, CHOSEN, "sáng mai lên núi hái chè")
    assert not is_confined(user)


def test_a_lockout_is_visible_only_to_administrators_and_a_reset_lifts_it(trial, time_machine):
    trial.configure(lockout_failures=3)
    user = trial.open_session()
    time_machine.move_to(datetime.now(UTC) + timedelta(minutes=1), tick=False)
    trial.sign_in(password="wrong")
    trial.sign_in(code="wrong")
    change(user, "wrong", CHOSEN)
    trial.configure(lockout_failures=3)  # another gateway
    locked, unknown = trial.sign_in(), trial.sign_in(name="nobody")
    assert (locked.status_code, locked.text) == (401, unknown.text.replace("nobody", "lan"))
    assert change(user, trial.lan["password"], "short") == ["signin.denied"]
    assert trial.run("console", "account", "list")[0]["locked_until"]
    assert len(trial.console.sign_in("nam").get("/admin/accounts").find("//tbody//th/small")) == 1
    (trial.lan,) = trial.run("console", "account", "reset", "lan", "--yes")
    assert trial.sign_in().status_code == 303


def test_concurrent_failures_are_all_counted_and_lock_once(trial):
    trial.configure(lockout_failures=12)
    with ThreadPoolExecutor(6) as pool:
        for attempts in (12, 24):
            list(
                pool.map(lambda at: trial.authenticate(at, code=""), [datetime.now(UTC)] * attempts)
            )
            rows = trial.run("audit", "signins", "--why", "test")
            assert [row["event"] for row in rows] == ["account locked"]


def test_right_credentials_are_refused_exactly_during_a_lockout(trial):
    trial.configure(lockout_failures=3, lockout_minutes=5)
    rng, start, minute, streak = random.Random(1), datetime.now(UTC), 0, []
    for _ in range(150):
        minute += rng.choice([1, 1, 1, 2, 4, 5])
        mistake = rng.choice([{}, {"code": ""}, {"password": ""}])
        streak = streak if streak and minute < streak[-1] + 5 else []
        account = trial.authenticate(start + timedelta(minutes=minute), **mistake)
        assert bool(account) == (len(streak) < 3 and not mistake)
        if len(streak) < 3:
            streak = [*streak, minute] if mistake else []


def test_a_lockout_under_a_wrong_clock_ends_with_its_correction(trial):
    trial.configure(lockout_failures=1)
    trial.authenticate(datetime.now(UTC) + timedelta(days=365), code="")
    assert trial.authenticate(datetime.now(UTC))


def test_other_networks_reach_no_console_route_but_the_apis(trial):
    trial.configure(networks=("192.0.2.0/25", "2001:db8::/64", "::ffff:10.0.0.0/104"))
    cookie = {"cookie": f"axis-console={trial.open_session().session}"}
    inside = ("192.0.2.127", "::ffff:192.0.2.1", "2001:db8::5", "10.9.8.7")
    for address in (*inside, "192.0.2.128", "::ffff:192.0.2.128", "2001:db8:1::5", "unknown"):
        for peer in (address, "127.0.0.1", "::ffff:127.0.0.1"):
            chain = inside[0] if peer == address else f"{inside[0]}, {address}"
            headers = cookie | {"x-forwarded-for": chain}
            answer = trial.request("GET", "/console/account", peer, headers=headers)
            assert answer.status_code == (200 if address in inside else 403), (peer, address)
    routes = [(method, page.path) for page in PAGE_ROUTES for method in page.methods]
    for method, path in [*routes, ("GET", "/static/console.js"), ("GET", "/?lang=en")]:
        answer = trial.request(method, f"/console{path}", "192.0.2.128", headers=cookie)
        assert answer.status_code == 403, path
        assert method == "HEAD" or "signin.network" in answer.text, path
    assert trial.request("GET", "/v1/", "192.0.2.128").status_code == 200


def test_sign_ins_and_actions_reach_the_process_log_once(trial, caplog):
    trial.sign_in(name=CHOSEN)
    trial.sign_in()
    for _ in range(2):
        log_admin_actions(trial.console.axis.engine)
    failure, success, action = (r for r in caplog.records if hasattr(r, "account"))
    assert (failure.account, success.account, success.address) == ("", "lan", "192.0.2.7")
    assert action.command == "console account add"


@pytest.mark.parametrize(
    "line",
    [
        *("password_min_length = 11", "password_min_length = 129", "password_expiry_days = -1"),
        *("lockout_failures = -1", "lockout_minutes = 0", 'networks = ["10.0.0.1/8"]'),
    ],
)
def test_an_invalid_setting_is_refused_by_name(line):
    with pytest.raises(AxisError, match=line.split()[0]):
        parse_settings(f"[console]\n{line}".encode(), {}, source="test")
