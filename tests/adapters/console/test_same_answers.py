"""The commands, the console and the reports give the same answer to the same question."""

from __future__ import annotations

from collections import Counter
from datetime import timedelta

import pytest
from msgspec import structs

from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.causes import DELIVERY_CAUSES
from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.errors import AxisError
from axis.services.installation.alarms import raise_alarm
from axis.services.reports.closing import get_period_report
from axis.services.reports.daily import DailyTally
from axis.services.reports.days import get_daily_report
from axis.services.reports.deadlines import list_deadline_compliance
from axis.services.reports.periods import PeriodKind, get_period_containing
from axis.services.reports.tally import PeriodTally
from axis.store.backlog import count_backlog_by_system
from axis.store.engine import transaction
from tests.adapters.console.troubles import OFFICIAL, SIGNER, Troubles
from tests.support.commands import call
from tests.support.documents import G22, H41, document
from tests.support.installation import SYSTEM_OF

STATES = {
    "stuck": {"held", "divided", "parked", "circular", "foreign"},
    "under-way": {"in transit", "overdue", "urgent", "outgoing"},
    "delivered": {"redirected"},
    "refused": {"unsigned", "foreign unsigned"},
    "failed": {"expired", "refused by the system"},
}
FIGURES = {"pending": 11, "in_transit": 6, "held": 4, "parked": 1, "overdue": 3, "failed": 2}


@pytest.mark.parametrize("state", STATES)
def test_a_document_has_the_same_state_everywhere(troubles: Troubles, state: str) -> None:
    console, ids = troubles.users["national"], {str(troubles.packages[n]) for n in STATES[state]}
    badge = [f"state state-{state}"]
    for package_id in ids:
        (found,), (traced,) = troubles.run("search", package_id), troubles.run("trace", package_id)
        assert found["sum"] == traced["sum"] == state
        assert (
            console.get(f"/document/{package_id}").find("(//dl)[1]//dd/span/@class")[-1:] == badge
        )
        assert console.get("/search", q=package_id, all="1").find("//td[4]/span/@class") == badge
    if state == "refused":
        ids.add(str(troubles.packages["refused by the system"]))
    if state != "failed":
        assert {row["package_id"] for row in troubles.run("search", "--state", state)} == ids
        links = console.get("/search", state=state).find("//tbody//th/a/@href")
        assert {link.rpartition("/")[2] for link in links} == ids


def test_doctor_stuck_and_the_console_count_the_same_deliveries(troubles: Troubles) -> None:
    console = troubles.users["national"]
    assert troubles.run("stuck", "--summary") == [FIGURES]
    assert call(troubles.world.axis, "stuck", "--summary", "--overdue").exit_code == 2
    (doctor,) = troubles.run("doctor", "--only", "deliveries", exit_codes=(0, 1))
    (facts,) = (row["facts"] for row in doctor["checks"] if row["check"] == "deliveries")
    assert facts.items() >= FIGURES.items()
    page = console.get("/stuck")
    for name in FIGURES.keys() - {"in_transit"}:
        assert page.find(f"string(//*[@id='count-{name}']/dd)") == str(FIGURES[name])
    filters = {"held": ["--state=held"], "parked": ["--state=parked"], "overdue": ["--overdue"]}
    for name, options in filters.items():
        listed = {row["delivery_id"] for row in troubles.run("stuck", *options)}
        (link,) = page.find(f"//*[@id='count-{name}']//a/@href")
        shown = console.get(link.removeprefix("/console")).find("//input[@name='id']/@value")
        assert (set(shown), len(listed)) == (listed, FIGURES[name])
    causes = {row["cause"]: row["deliveries"] for row in troubles.run("stuck", "--by", "cause")}
    assert causes["expired"] + causes["refused-by-system"] == FIGURES["failed"]
    assert len(troubles.run("stuck", "--cause", "refused-by-system")) == 1
    for shown_page in (page, console.get("/")):
        counts = shown_page.find("//ol[@class='totals']//*[@class='total']/strong/text()")
        assert sorted(map(int, counts)) == sorted(causes.values())


def test_the_reports_count_the_same_deliveries(troubles: Troubles) -> None:
    engine, now = troubles.world.engine, troubles.world.now + timedelta(minutes=1)
    limits = DeliveryDeadlines.from_settings(troubles.world.axis.settings)
    terms = {"now": now, "express": limits.express, "days": limits.days}
    today = now.astimezone(VIETNAM_TIMEZONE).date()
    reporting_day = (now.astimezone(VIETNAM_TIMEZONE) + timedelta(hours=7)).date()  # from 17:00
    day = DailyTally()
    period = get_period_containing(PeriodKind.DAILY, reporting_day)
    for line in get_daily_report(engine, period, now=now, deadlines=limits).lines:
        day.add(line.tally)
    late = FIGURES["overdue"] - 1  # an office is not late with a delivery that the axis holds
    assert (day.left + day.backlog, day.overdue) == (FIGURES["pending"], late)
    assert day.why["no-system"] + day.why["divided"] == FIGURES["held"]
    assert day.why["by-operator"] == FIGURES["parked"]

    weeks = [get_period_containing(PeriodKind.WEEKLY, today - timedelta(weeks=n)) for n in range(4)]
    reports = [get_period_report(engine, week, **terms) for week in weeks]
    total = PeriodTally.sum(line.tally for report in reports for line in report.lines)
    assert total.not_taken == late
    assert total.not_taken + total.under_way == FIGURES["pending"]
    assert total.refused == 1

    offices = list_deadline_compliance(engine, first=weeks[-1].first, last=today, **terms)
    assert sum(counts.open_late for _, _, counts in offices) == late
    assert sum(counts.came for _, _, counts in offices) == total.came


def test_deliveries_without_a_system_are_grouped_by_their_own_cause(troubles: Troubles) -> None:
    rows = [row for row in troubles.run("stuck", "--by", "system") if row["system"] is None]
    assert {row["next"]: row["deliveries"] for row in rows} == {
        DELIVERY_CAUSES["no-system"].next_en: 3,
        DELIVERY_CAUSES["divided"].next_en: 1,
    }
    page = troubles.users["national"].get("/stuck", by="system")
    assert page.find("//ol//a[contains(@href, 'preview?need=yes&cause=divided&act=redirect')]")


def test_the_table_of_stuck_deliveries_gives_each_cause_once(troubles: Troubles) -> None:
    causes = Counter(row["why"] for row in troubles.run("stuck"))
    table = call(troubles.world.axis, "stuck").stdout
    assert max(causes.values()) > 1
    assert [table.count(cause) for cause in causes] == [1] * len(causes)


@pytest.mark.parametrize(
    ("name", "options", "expected"),
    [
        (SIGNER, [], [0, 1, 1, 0]),
        ("nguyen van mau", [], [0, 0, 13, 0]),
        (OFFICIAL, [], [0, 0, 0, 1]),
        (SIGNER, ["--skip-contents"], [0, 1]),
    ],
)
def test_personal_data_includes_signers_and_officials(
    troubles: Troubles, name: str, options: list[str], expected: list[int]
) -> None:
    """The last rows are: signed packages, signed PDF files, named signers, named officials."""
    rows = troubles.run("admin", "personal-data", name, *options, "--why", "đơn 1/2026")
    assert [row["records"] for row in rows[3:]] == expected


def test_a_status_about_an_urgent_document_is_not_counted_as_urgent(own_troubles: Troubles) -> None:
    world = own_troubles.world

    def count_urgent() -> tuple[int, int]:
        with transaction(world.engine) as connection:
            backlog = count_backlog_by_system(connection).values()
        rows = own_troubles.run("stuck", "--by", "system", "--older", "0m")
        return sum(each.urgent for each in backlog), sum(row["urgent"] for row in rows)

    before, urgent = count_urgent(), document(9100, sender=G22, to=(H41,))
    urgent = structs.replace(urgent, other_info=structs.replace(urgent.other_info, priority=3))
    (sent,) = world.relay(world.sign(urgent), system=SYSTEM_OF[G22])
    assert count_urgent()[0] == before[0] + 1
    world.take(world.deliveries(sent)[H41])
    (status,) = world.deliveries(world.report("01", urgent, by=H41, to=G22)).values()
    assert status.lane == "express"
    own_troubles.packages["status"] = status.package_id
    own_troubles.age("status", timedelta(hours=1))
    assert count_urgent() == before


def test_the_alert_of_a_disconnected_system_is_shown_in_its_row(own_troubles: Troubles) -> None:
    world, console = own_troubles.world, own_troubles.users["national"]
    error = AxisError("doctor.system-unreached", system="nghean", name="A", hours=8, offices=2)
    raise_alarm(world.engine, error.refusal, "nghean", now=world.now)
    page = console.get("/")
    (form,) = page.find("//form[input[@value='doctor.system-unreached']]")
    assert form.xpath("ancestor::li/@data-system") == ["nghean"]
    page = console.request("POST", "/alerts/ack", data=dict(form.form_values()))
    assert "quocgia" in page.find("string(//li[@data-system='nghean'])")
