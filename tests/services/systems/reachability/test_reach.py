"""Offices that are cut off are named within one round of connection checks, and no others."""

from __future__ import annotations

from collections import Counter
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import sqlalchemy as sa
from lxml import html

from adapters.console.reach import show_reachability
from adapters.console.request import ConsoleRequest
from adapters.gateway.calls import SystemActivityRecorder
from adapters.gateway.connection_checks import PendingConnectionChecks
from adapters.gateway.installation import GatewayServices
from adapters.tools.country import ConnectedSystem, populate_directory
from axis.directory.reach import LastSystemActivity, SystemReachability, compute_reachability
from axis.services.systems.connection_checks import (
    MAX_CHECKS_PER_ROUND,
    check_all_connections,
    record_missed_checks,
    send_due_checks,
)
from axis.services.systems.reachability import (
    ReachabilityQuery,
    count_offices_by_reachability,
    list_office_reachability,
)
from axis.settings import SchedulerSettings, Settings

ROUND = timedelta(seconds=SchedulerSettings().check_every_s)
#: Twelve eOffice systems, each of which acts for five communes.
SYSTEMS = {
    f"{province.lower()}-{number}": [f"000.{number:02}.{n:02}.{province}" for n in range(1, 6)]
    for province in ("H41", "H14")
    for number in range(1, 7)
}
AWAY = set(list(SYSTEMS)[1:11])
ALL = {code for codes in SYSTEMS.values() for code in codes}
CUT_OFF = {code for system_id in AWAY for code in SYSTEMS[system_id]}


class Country:
    """Two provinces, whose systems answer connection checks until they are cut off."""

    def __init__(self, engine: sa.Engine, now: datetime) -> None:
        self.engine = engine
        self.now = now
        self.calls = SystemActivityRecorder(engine)
        self.checks = PendingConnectionChecks(engine)
        lines = [
            "code,name,level,parent_code",
            "000.00.00.G22,Văn phòng Chính phủ,central,",
            "000.00.00.H41,UBND tỉnh Nghệ An,provincial,",
            "000.00.00.H14,UBND tỉnh Cao Bằng,provincial,",
            *(
                f"{code},UBND xã {code},commune,000.00.00.{code[-3:]}"
                for codes in SYSTEMS.values()
                for code in codes
            ),
        ]
        systems = [ConnectedSystem(system_id=key, offices=codes) for key, codes in SYSTEMS.items()]
        populate_directory(engine, "\n".join(lines), systems, now=now)

    def work(self, length: timedelta, *, away: set[str] = frozenset()) -> None:
        """Let time pass: the scheduler sends checks, and every system that is there answers."""
        until = self.now + length
        while self.now < until:
            self.now += timedelta(minutes=3)
            assert (
                send_due_checks(self.engine, SchedulerSettings(), now=self.now)
                <= MAX_CHECKS_PER_ROUND
            )
            self.checks.reload()
            for system_id in SYSTEMS.keys() - away:
                self.calls.record_request(system_id, "rest", self.now)
                self.calls.record_mailbox_poll(system_id, answers_checks=True)
                if self.checks.offer(system_id, self.now) is not None:
                    self.calls.record_check_response(system_id, self.now)
            self.calls.flush()

    def question(self) -> ReachabilityQuery:
        return ReachabilityQuery(clock=SchedulerSettings(), now=self.now)


def test_fifty_offices_that_are_cut_off_are_all_named_within_one_round(
    engine: sa.Engine, tmp_path: Path
) -> None:
    country = Country(engine, datetime.now(UTC) - timedelta(hours=2))
    country.work(ROUND)
    before = Counter(seen.reach for seen in list_office_reachability(engine, country.question()))
    assert before == {SystemReachability.REACHED: 60, SystemReachability.NO_SYSTEM: 3}

    # 1. An operator asks for a round now.
    cut_off_at = country.now
    check_all_connections(engine, now=country.now)
    country.work(timedelta(minutes=3), away=AWAY)
    record_missed_checks(engine, sent_until=cut_off_at, now=country.now)
    silent = list_office_reachability(engine, country.question(), reach=SystemReachability.SILENT)
    assert {seen.office.code for seen in silent} == CUT_OFF
    assert len(CUT_OFF) == 50
    assert all(seen.heard_at is not None and seen.heard_at <= cut_off_at for seen in silent)

    # 2. Nobody asks: the scheduler's next round names them.
    country.work(ROUND, away=AWAY)
    silent = list_office_reachability(engine, country.question(), reach=SystemReachability.SILENT)
    assert {seen.office.code for seen in silent} == CUT_OFF
    counts = {
        seen.province.code if seen.province else None: dict(seen.offices)
        for seen in count_offices_by_reachability(engine, country.question())
    }
    assert counts == {
        "000.00.00.H14": {
            SystemReachability.REACHED: 5,
            SystemReachability.SILENT: 25,
            SystemReachability.NO_SYSTEM: 1,
        },
        "000.00.00.H41": {
            SystemReachability.REACHED: 5,
            SystemReachability.SILENT: 25,
            SystemReachability.NO_SYSTEM: 1,
        },
        None: {SystemReachability.NO_SYSTEM: 1},
    }

    map_, listed = page(country, tmp_path), page(country, tmp_path, state="silent")
    offices = [seen.office for seen in list_office_reachability(engine, country.question())]
    assert {each.code for each in offices if f'/offices/{each.office_id}"' in listed} == CUT_OFF
    links = {link.text_content() for link in html.fromstring(map_).xpath("//nav//svg//a[@href]")}
    assert "Nghệ An 25 mất kết nối" in links
    assert not any("Hà Nội" in link for link in links)  # not in this directory
    province = page(country, tmp_path, province="000.00.00.H14")
    assert {code for code in ALL if f">{code}<" in province} == {c for c in ALL if "H14" in c}

    # 3. They are connected again: the check that still waits finds them at once.
    country.work(timedelta(minutes=3))
    assert not list_office_reachability(engine, country.question(), reach=SystemReachability.SILENT)


def page(country: Country, home: Path, **query: str) -> str:
    """The console's page as an operator sees it."""
    visit = ConsoleRequest(
        installation=GatewayServices(Settings(home=str(home)), country.engine),
        method="GET",
        path="/reach",
        now=country.now,
        lang="vi",
        address="",
        secure=True,
        cookies={},
        query={name: [value] for name, value in query.items()},
    )
    return show_reachability(visit).body.decode()


MINUTE, HOUR = timedelta(minutes=1), timedelta(hours=1)


@pytest.mark.parametrize(
    ("call", "reach"),
    [
        (None, SystemReachability.UNKNOWN),
        ({"at": MINUTE}, SystemReachability.REACHED),
        ({"at": 2 * HOUR}, SystemReachability.UNKNOWN),
        ({"at": 2 * HOUR, "answers_checks": False, "checked_at": HOUR}, SystemReachability.UNKNOWN),
        ({"at": 2 * HOUR, "answers_checks": True}, SystemReachability.SILENT),
        # It calls, but nothing that the axis sends arrives.
        ({"at": MINUTE, "answers_checks": True, "checked_at": HOUR}, SystemReachability.SILENT),
        ({"at": MINUTE, "answers_checks": True, "checked_at": MINUTE}, SystemReachability.REACHED),
        # A document proves as much as the answer to a check.
        (
            {"at": MINUTE, "answers_checks": True, "checked_at": HOUR, "confirmed_at": MINUTE},
            SystemReachability.REACHED,
        ),
    ],
)
def test_what_a_system_did_last_tells_whether_it_can_be_reached(
    now: datetime, call: dict[str, timedelta | bool] | None, reach: SystemReachability
) -> None:
    last = None
    if call is not None:
        facts = {
            name: now - value if isinstance(value, timedelta) else value
            for name, value in call.items()
        }
        last = LastSystemActivity(door="rest", **facts)
    assert compute_reachability(last, now=now, patience=ROUND)[0] is reach
