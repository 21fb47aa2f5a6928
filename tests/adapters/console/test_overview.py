"""The overview, the connection pages, `doctor` and `axis reach` agree, also for one province."""

from __future__ import annotations

import json
import re
from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from uuid import uuid4

import httpx
import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from starlette.types import Receive, Scope, Send

from adapters.console.app import ConsoleApp
from adapters.console.render import MENU_ENTRIES
from adapters.console.signin import get_session_timeouts
from adapters.console.trends import build_trend
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.tools.country import ConnectedSystem, populate_directory
from axis.directory.reach import LastSystemActivity
from axis.operations.alerts.decide import AlertKind, decide_alerts
from axis.operations.alerts.watch import HealthMonitor
from axis.operations.doctor.runner import run_checks
from axis.operations.doctor.values import CheckOutcome, CheckStatus
from axis.sections import DoctorSettings
from axis.services.accounts.console_accounts import ConsoleAccountKind, create_openid_account
from axis.services.accounts.sessions import begin_session
from axis.services.reports.statistics.counting import HourlyAggregator
from axis.settings import DatabaseSettings, Settings
from axis.store.alarms import CheckResult, save_check_results, select_alarms
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.lock import hold_role_lock
from axis.store.systems import save_last_requests
from axis.store.tables.delivery import DELIVERY, PACKAGE
from cli import axis

SYSTEMS = {
    "working": ["H41", *(f"H41.{number}" for number in range(10, 70))],
    "stopped": ["H41.1", "H14.1", "H14.2", "H14.9"],  # shared by both provinces
    "never": ["H14.3"],  # has never called, and deliveries wait
    "idle": ["H14.4"],  # has never called, and nothing waits
    "just-stopped": ["H14"],  # only a new connection check reveals it
}
#: The office, system, lane, state and reason of each delivery.
DELIVERIES = (
    ("H41.1", "stopped", "normal", "routed", None),
    ("H14.1", "stopped", "express", "routed", None),
    ("H14.3", "never", "normal", "routed", None),
    ("H14.3", "never", "normal", "parked", "not-taken"),
    ("H41.10", "working", "normal", "refused", "refused-by-system"),
    ("H14", "just-stopped", "normal", "refused", "refused-by-system"),
)


@dataclass
class Country:
    """Two provinces, with a national operator (hoa) and a registrar of H41 (vinh)."""

    engine: sa.Engine
    settings: Settings
    http: httpx.AsyncClient

    async def request(self, path: str, who: str) -> httpx.Response:
        terms = get_session_timeouts(self.settings)
        secret = begin_session(self.engine, who, terms=terms, now=datetime.now(UTC))
        return await self.http.get(path, headers={"cookie": f"axis-console={secret}"})

    async def get(self, path: str, who: str = "hoa", status: int = 200) -> str:
        answer = await self.request(path, who)
        assert answer.status_code == status, path
        return answer.text

    def run(self, *words: str) -> list[dict[str, Any]]:
        env = {"AXIS_HOME": self.settings.home, "AXIS_DATABASE_URL": self.settings.database.url}
        env |= {"AXIS_GATEWAY_POLL_S": "0.01", "LANG": "C"}
        result = CliRunner().invoke(axis, [*words, "--json"], env=env)
        assert result.exit_code == 0, (result.output, result.exception)
        return [json.loads(line) for line in result.stdout.splitlines()]

    def check_systems(self, now: datetime) -> CheckOutcome:
        return run_checks(self.settings, ["systems"], now=lambda: now)[0]


@pytest.fixture
async def country(sqlite_engine: sa.Engine, tmp_path: Path) -> AsyncIterator[Country]:
    engine, now = sqlite_engine, datetime.now(UTC)
    lines = ["code,name,level,parent_code", "H41,Nghệ An,provincial,", "H14,Cao Bằng,provincial,"]
    lines += [
        f"{code},Xã {code},commune,{code[:3]}"
        for codes in SYSTEMS.values()
        for code in codes
        if "." in code
    ]
    systems = [ConnectedSystem(system_id=key, offices=codes) for key, codes in SYSTEMS.items()]
    populate_directory(engine, "\n".join(lines), systems, now=now - timedelta(days=30))
    _record_activity(engine, now)
    settings = Settings(
        home=str(tmp_path),
        database=DatabaseSettings(url=engine.url.render_as_string()),
        doctor=DoctorSettings(answer_s=60),
    )
    app = ConsoleApp(GatewayServices(settings, engine), GatewayRateLimiter(settings.gateway))

    async def mounted(scope: Scope, receive: Receive, send: Send) -> None:
        await app({**scope, "state": {}}, receive, send)

    transport = httpx.ASGITransport(mounted)
    async with httpx.AsyncClient(transport=transport, base_url="http://console") as http:
        country = Country(engine, settings, http)
        country.run(
            "office", "close", "H14.9", "--on", "2026-01-15", "--basis", "QĐ 1", "--by", "x"
        )
        yield country


def _record_activity(engine: sa.Engine, now: datetime) -> None:
    before = now - timedelta(minutes=90)
    calls = {
        "working": LastSystemActivity(at=now, door="vxp"),
        "stopped": LastSystemActivity(at=before, door="rest", answers_checks=True),
        "just-stopped": LastSystemActivity(at=now, door="rest", answers_checks=True),
    }
    with transaction(engine) as connection:
        save_last_requests(connection, calls)
        directory, package = load_directory(connection), uuid4()
        row = {"id": package, "system_id": "working", "digest": bytes(32), "size_bytes": 1}
        row |= {"door": "vxp", "received_at": before, "decided_at": before, "accepted": True}
        connection.execute(sa.insert(PACKAGE), row)
        for place, (code, system_id, lane, state, reason) in enumerate(DELIVERIES):
            row = {"id": uuid4(), "package_id": package, "position": place, "address": str(place)}
            row |= {"office_id": directory.require_office(code, now).office_id, "lane": lane}
            row |= {"system_id": system_id, "state": state, "held_reason": reason}
            row |= {"routed_at": before, "ended_at": now if state == "refused" else None}
            connection.execute(sa.insert(DELIVERY), row | {"last_entry": uuid4()})
        province = directory.require_office("H41", now).office_id
        for name, kind, office_id in (
            ("hoa", ConsoleAccountKind.OPERATOR, None),
            ("vinh", ConsoleAccountKind.REGISTRAR, province),
        ):
            create_openid_account(connection, name, kind, office_id=office_id, by="test", now=now)


def read_figures(page: str) -> dict[str, str]:
    return dict(
        re.findall(r'data-figure="(\w+)".*?"value">(?:<a [^>]*>)?([^<\n]*)', page, re.DOTALL)
    )


def read_systems(page: str) -> set[str]:
    return set(re.findall(r'data-system="([^"]+)"', page))


def read_codes(page: str) -> list[str]:
    return re.findall(r'class="code">(H[\d.]+)<', page)


async def assert_disconnected(country: Country, systems: set[str]) -> None:
    codes = {code for key in systems for code in SYSTEMS[key]} - {"H14.9"}  # which is closed
    rows = country.run("reach", "--state", "silent")
    assert {row["office"] for row in rows} == codes
    assert {row["system"] for row in rows} == systems
    assert sum(row["silent"] for row in country.run("reach")) == len(codes)
    doctor = country.check_systems(datetime.now(UTC))
    assert doctor.facts["silent_offices"] == len(codes)
    assert set(str(doctor.troubles[0].facts["names"]).split(", ")) == systems
    for path in ("/", "/wall"):
        page = await country.get(path)
        assert (read_systems(page), read_figures(page)["silent"]) == (systems, str(len(codes)))
    assert read_systems(await country.get("/reach")) == systems
    assert set(read_codes(await country.get("/reach?state=silent"))) == codes
    assert f'/reach">{len(codes)} ' in await country.get("/reports")
    listed = (await country.get("/systems")).split('<tr id="')[1:]
    assert {row.partition('"')[0] for row in listed if "state-failed" in row} == systems


async def test_commands_and_pages_name_the_same_disconnected_systems(
    country: Country, monkeypatch: pytest.MonkeyPatch
) -> None:
    await assert_disconnected(country, {"stopped", "never"})
    monkeypatch.setattr("axis.commands.reach._RESPONSE_MARGIN_S", 0)
    checked = {row["system"] for row in country.run("reach", "--now", "--state", "silent")}
    assert checked == {"stopped", "never", "just-stopped"}
    await assert_disconnected(country, checked)
    now = datetime.now(UTC)
    answer = LastSystemActivity(at=now, door="rest", answered_at=now)
    with transaction(country.engine) as connection:
        save_last_requests(connection, {"just-stopped": answer})
    await assert_disconnected(country, {"stopped", "never"})


async def test_urgent_documents_for_a_disconnected_system_alert_at_once(country: Country) -> None:
    now = datetime.now(UTC)
    outcome = country.check_systems(now)
    assert outcome.verdict is CheckStatus.WRONG
    HealthMonitor(country.engine, country.settings, clock=lambda: now).record_alarms([outcome])
    with transaction(country.engine) as connection:
        alarms = select_alarms(connection)
    (sent,) = decide_alerts(alarms, {}, [], country.settings.alerts, now=now).told[AlertKind.RAISED]
    assert (sent.code, sent.subject, sent.facts["count"]) == ("doctor.urgent-waiting", "stopped", 1)


async def test_the_overview_counts_the_backlog_live_like_axis_stuck(country: Country) -> None:
    stuck = {row["cause"]: row["deliveries"] for row in country.run("stuck", "--by", "cause")}
    figures = read_figures(await country.get("/"))
    assert (figures["backlog"], figures["refused"]) == ("4", "2")
    assert (stuck["refused-by-system"], str(sum(stuck.values()))) == (2, figures["stuck"])


@pytest.mark.parametrize(
    ("role", "hours", "broker"),
    [("clock", 0, "good"), ("clock", 1, "unknown"), ("notary", 0, "unknown")],
)
async def test_the_health_of_the_axis_needs_recent_checks_of_a_running_scheduler(
    country: Country, role: str, hours: int, broker: str
) -> None:
    now = datetime.now(UTC)
    results = [
        CheckResult(name=name, at=at, verdict=verdict, facts={}, troubles=[])
        for name, at, verdict in (
            ("consumers", now, "wrong"),
            *(
                (name, now - timedelta(hours=hours), "good")
                for name in ("broker", "broker-alarms", "queues")
            ),
        )
    ]
    with transaction(country.engine) as connection:
        save_check_results(connection, results)
    with hold_role_lock(country.engine, role):
        page = await country.get("/wall")
    assert {key: state for state, key in re.findall(r'is-(\w+)" data-component="(\w+)', page)} == {
        "relay": "wrong",
        "notary": "good" if role == "notary" else "wrong",
        "scheduler": "good" if role == "clock" else "wrong",
        "database": "good",
        "broker": broker,
        "ledger": "good",
    }


async def test_a_provincial_account_sees_only_its_province(country: Country) -> None:
    now = datetime.now(UTC)
    HourlyAggregator(country.engine).run_round(now)
    monitor = HealthMonitor(country.engine, country.settings, clock=lambda: now)
    monitor.record_alarms([country.check_systems(now)])
    for path in (
        "/",
        "/wall",
        "/reach",
        "/reach?system=stopped",
        "/reach?state=silent",
        "/reports",
    ):
        assert "H14" in await country.get(path), path
        page = await country.get(path, "vinh")
        assert not re.search(r"H14|never|<canvas", page), path
        assert "H41" in page, path
    for path in ("/", "/wall"):
        page = await country.get(path, "vinh")
        figures = read_figures(page)
        assert (figures["silent"], figures["backlog"], figures["refused"]) == ("1", "1", "1")
        assert "documents" not in figures
        assert read_systems(page) == {"stopped"}
        assert "state-refused" not in page  # the urgent delivery is for the other province
    for query in ("province=H14", "province=H14.1", "system=never"):
        assert "signin.other-province" in await country.get(f"/reach?{query}", "vinh", 403)


async def test_the_menu_lists_exactly_the_pages_that_an_account_can_open(country: Country) -> None:
    with transaction(country.engine) as connection:
        office = load_directory(connection).require_office("H41.1", datetime.now(UTC))
        kind, now = ConsoleAccountKind.VIEWER, datetime.now(UTC)
        create_openid_account(connection, "minh", kind, office_id=office.office_id, by="x", now=now)
    for who in ("minh", "vinh"):
        page = await country.get("/account", who)
        menu = page.partition('<nav class="menu"')[2].partition("</nav>")[0]
        opened = [
            path for path, *_ in MENU_ENTRIES if (await country.request(path, who)).is_success
        ]
        assert re.findall(r'href="/console([^"]+)"', menu) == opened != []


async def test_the_offices_of_a_province_are_listed_in_pages(country: Country) -> None:
    first, second = [read_codes(await country.get(f"/reach?province=H41&page={n}")) for n in (1, 2)]
    assert (len(first), first[0]) == (50, "H41.1")
    assert first + second == [row["office"] for row in country.run("reach", "--province", "H41")]


def test_a_trend_starts_at_zero_and_needs_an_earlier_value_for_its_change() -> None:
    trend = build_trend([10, None, 20], 16)
    assert (trend.points, trend.difference, trend.percent) == ("0.0,12.0 100.0,0.0", 4, 25)
    assert build_trend([None, 5], 0).percent is None
    assert build_trend([None, 5], None).points == ""
