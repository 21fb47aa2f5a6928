"""The axis forwards calls to the Portal once and in order, whatever happens to the Portal."""

import asyncio
import random
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta

import pytest

from adapters.portal.forwarder import PortalForwarder
from axis import VIETNAM_TIMEZONE
from axis.errors import AxisError
from axis.services.documents.history import find_failure_reasons, load_document_history
from axis.services.installation.alarms import list_alarms
from axis.services.reports.days import get_daily_report
from axis.services.reports.periods import PeriodKind, get_period_containing
from tests.support.commands import call
from tests.support.portal import (
    CITIZEN,
    DSTCODE,
    PASSWORD,
    code_of,
    configure,
    dossier,
    is_success,
    step,
    wait_until,
)

ONE, TWO = code_of(1), code_of(2)


@pytest.fixture
def axis(forwarding_axis):
    return forwarding_axis


@asynccontextmanager
async def forwarding(axis):
    stop = asyncio.Event()
    task = asyncio.create_task(PortalForwarder(axis.engine, axis.settings).run(stop))
    try:
        yield
    finally:
        stop.set()
        await task


def count_waiting(axis, states: str = "not in ('confirmed', 'refused')") -> int:
    """Include the calls without a verdict, because a call can be answered before it has one."""
    unvalidated = axis.count("dossier_call", "package_id not in (select id from package)")
    return unvalidated + axis.count("delivery", f"state {states}")


def get_alarms(axis) -> dict[str, dict]:
    alarms, _ = list_alarms(axis.engine, now=datetime.now(UTC))
    return {alarm.code: alarm.facts for alarm, _ in alarms}


def count_in_daily_reports(axis) -> dict[str, int]:
    """Add up the days that a run can touch, because it may cross 17:00."""
    now = datetime.now(UTC)
    today = now.astimezone(VIETNAM_TIMEZONE).date()
    periods = [get_period_containing(PeriodKind.DAILY, today + timedelta(days)) for days in (0, 1)]
    reports = [get_daily_report(axis.engine, day, now=now) for day in periods if day.begin <= now]
    tallies = [line.tally for report in reports for line in report.lines]
    counts = {name: sum(getattr(t, name) for t in tallies) for name in ("sent", "due", "refused")}
    latest = [line.tally for line in reports[-1].lines]
    return counts | {"open": sum(tally.left + tally.backlog for tally in latest)}


@pytest.mark.slow
async def test_the_portal_ends_with_every_final_state_and_step(axis, portal, connect, request):
    """Set ``--portal-dossiers`` to 500 for the full acceptance run."""
    total, chance = request.config.getoption("--portal-dossiers"), random.Random(1)
    configure(axis, services=("mapi/g LayThuTuc *",), retry_most_s=1)
    states = {
        code_of(number, system): "".join(chance.choices("1249", k=chance.randint(1, 3)))
        for system in ("nghean", "khac")
        for number in range(total)
    }
    faults = [500, {"error_code": "-5"}, *[None] * 18]
    portal.intercept = lambda call: chance.choice(faults) if "data" in call else None
    portal.loses_answer = lambda call: "data" in call and chance.random() < 0.05

    async def publish(part: int) -> None:
        async def work(system, numbers: range) -> None:
            for code in (code_of(number, system.system) for number in numbers):
                await system.publish(code, states[code])

        numbers = range(total)[part::3]
        await asyncio.gather(*(work(each, numbers[n::4]) for each in systems for n in range(4)))

    async with connect(axis) as (_, *systems), forwarding(axis):
        async with axis.running():
            await publish(0)
        await publish(1)  # while the relay is stopped
        async with axis.running():
            portal.is_down = True
            portal.sessions.clear()
            await publish(2)
            portal.is_down = False
            await wait_until(lambda: not count_waiting(axis), 600)
    final, steps = {}, {code: {} for code in states}
    for item in (item for each in portal.calls for item in each["data"]):
        if "TrangThaiHoSo" in item:
            final[item["MaHoSo"]] = item["TrangThaiHoSo"], item["TenTTHC"]
        else:
            steps[item["MaHoSo"]][item["ThoiDiemXuLy"]] = item["TrangThai"]
    assert final == {code: (each[-1], "TenTTHC") for code, each in states.items()}
    assert {
        code: "".join(s for _, s in sorted(each.items())) for code, each in steps.items()
    } == states


@pytest.mark.slow
@pytest.mark.parametrize("is_cancelled", [True, False])
async def test_a_corrected_dossier_arrives_with_its_steps(axis, portal, connect, is_cancelled):
    refusal = {"error_code": "-5"}
    portal.intercept = lambda call: refusal if call["data"][0].get("MaTTHC") == "9" else None
    async with axis.running(), connect(axis) as (_, province, _), forwarding(axis):
        await province.publish(ONE, "2", MaTTHC="9")
        await wait_until(lambda: get_alarms(axis))
        if is_cancelled:
            delivery_id = get_alarms(axis)["portal.calls-failing"]["delivery_id"]
            assert call(axis, "give-up", delivery_id, "--why", "sai", "--yes").exit_code == 0
        await province.publish(ONE, "24")
        await wait_until(lambda: not count_waiting(axis, "in ('routed', 'fetched')"))
    history = portal.list_history()[ONE]
    assert [each for each in history if each[0] != "steps"] == [("False", "2"), ("True", "4")]
    assert [each[1] for each in history if each[0] == "steps"] == ["2", "2", "4"]
    if not is_cancelled:
        deliveries = load_document_history(axis.engine, ONE, stories=True).deliveries
        reason = AxisError("portal.call-superseded", dossier=ONE).refusal.text("vi")
        assert list(find_failure_reasons(axis.engine, deliveries).values()) == [reason]


async def test_a_bad_dossier_does_not_affect_the_others_of_its_batch(axis, portal, connect):
    refusal = {"error_code": "-5"}
    portal.intercept = lambda c: refusal if "9" in [d.get("MaTTHC") for d in c["data"]] else None
    async with axis.running(), connect(axis) as (_, province, _), forwarding(axis):
        await province.insert(dossier(ONE), dossier(TWO, MaTTHC="9"))
        await wait_until(lambda: get_alarms(axis))
        assert get_alarms(axis)["portal.calls-failing"]["dossier"] == TWO
        await province.update(dossier(TWO))
        await wait_until(lambda: axis.count("delivery", "state = 'refused'"))
        await province.report(step(ONE))
        await wait_until(lambda: portal.list_history()[ONE] == [("False", "2"), ("steps", "4")])


@pytest.mark.slow
async def test_a_destination_that_is_down_delays_no_other(axis, portal, connect):
    configure(axis, destinations=(DSTCODE, DSTCODE + "2"))
    async with axis.running(), connect(axis) as (_, province, other), forwarding(axis):
        for number in range(2, 22):
            body = province.encode(
                "DongBoHoSoMC", isUpdating=False, data=[dossier(code_of(number))]
            )
            assert is_success(await province.post("g", body, DSTCODE + "2"))
        assert (await province.post("g", body, DSTCODE + "3"))[
            "code"
        ] == "portal.destination-unknown"
        await province.insert(dossier(ONE))
        await other.insert(dossier(code_of(1, "khac")))
        await wait_until(lambda: portal.dossiers == {ONE, code_of(1, "khac")})


@pytest.mark.slow
async def test_both_kinds_of_client_synchronize_across_an_outage(axis, portal, connect):
    total = 8

    async def synchronize(numbers: range, states: str) -> None:
        async def work(send, system: str, part: range) -> None:
            for code in (code_of(number, system) for number in part):
                await send(dossier(code, states[-1]), [step(code, state) for state in states])

        await asyncio.gather(
            *(work(first.synchronize_after_lookup, "nghean", numbers[n::4]) for n in range(4)),
            *(work(second.synchronize_by_insert, "khac", numbers[n::4]) for n in range(4)),
        )

    async with axis.running(), connect(axis) as (_, first, second):
        async with forwarding(axis), forwarding(axis):  # one of them stands by
            await synchronize(range(total // 2), "2")
            await wait_until(lambda: portal.calls)
            portal.is_down = True
            portal.sessions.clear()
            await synchronize(range(total // 2, total), "2")
            await wait_until(lambda: portal.dropped)
        accepted, waiting = 4 * total, 4 * total - len(portal.calls)
        expected = {"sent": accepted, "due": accepted, "refused": 0, "open": waiting}
        assert waiting >= 2 * total
        assert count_in_daily_reports(axis) == expected
        async with forwarding(axis):
            portal.is_down = False
            await synchronize(range(total), "21")
            await wait_until(lambda: not count_waiting(axis), 600)
    begin = [("False", "2"), ("steps", "2"), ("True", "1")]
    assert portal.list_history() == {
        code_of(number, system): [*begin, last]
        for system, last in (("nghean", ("steps", "1")), ("khac", ("steps", "2", "1")))
        for number in range(total)
    }
    expected = {"sent": 8 * total, "due": 8 * total, "refused": 0, "open": 0}
    assert count_in_daily_reports(axis) == expected


async def test_a_call_is_forwarded_unchanged_except_for_its_session(axis, portal, connect):
    portal.dossiers.add(TWO)
    async with axis.running(), connect(axis) as (_, province, _), forwarding(axis):
        await province.insert(dossier(ONE, TruongMoi=1.10))
        sent = province.last_body.replace(province.session.encode(), b"phien-1")
        await province.insert(dossier(TWO))
        await wait_until(lambda: not count_waiting(axis))
    assert portal.bodies.count(sent) == 1  # different dossiers arrive in any order
    assert portal.list_history()[TWO] == [("True", "2")]


@pytest.mark.slow
@pytest.mark.parametrize("failure", [500, {"error_code": "-5", "message": f"Sai tên {CITIZEN}"}])
async def test_a_failing_call_holds_back_only_its_own_dossier(axis, portal, connect, failure):
    portal.intercept = lambda call: failure if call["data"][0].get("TrangThaiHoSo") == "3" else None
    async with axis.running(), connect(axis) as (_, province, _):
        await province.insert(dossier(ONE, "3"))
        await province.report(step(ONE))
        await province.insert(dossier(TWO))
        async with forwarding(axis):
            await wait_until(lambda: portal.calls)
            assert list(portal.list_history()) == [TWO]
            await wait_until(lambda: get_alarms(axis))
            facts = get_alarms(axis)["portal.calls-failing"]
            assert (facts["count"], facts["dossier"]) == (1, ONE)
            assert CITIZEN not in str(facts)
            portal.intercept = lambda call: None
            await wait_until(lambda: not count_waiting(axis) and not get_alarms(axis))
    assert portal.list_history()[ONE] == [("False", "3"), ("steps", "4")]


@pytest.mark.slow
async def test_a_call_is_given_up_only_if_the_portal_accepts_others(axis, portal, connect, caplog):
    refusal = {"error_code": "-5", "message": f"Sai tên {CITIZEN}"}
    portal.intercept = lambda call: refusal if call["data"][0]["MaHoSo"] == ONE else None
    async with axis.running(), connect(axis) as (_, province, _), forwarding(axis):
        await province.insert(dossier(ONE))
        await wait_until(lambda: portal.logins > 4)
        assert count_waiting(axis) == 1
        async with asyncio.timeout(60):
            while not axis.count("delivery", "state = 'refused'"):
                await province.insert(dossier(code_of(len(portal.calls) + 2)))
                await asyncio.sleep(0.1)
        assert "portal.calls-given-up" in get_alarms(axis)
        portal.intercept = lambda call: None
        assert await province.look_up(ONE) == []
        assert is_success(await province.insert(dossier(ONE)))
        await wait_until(lambda: ONE in portal.dossiers)
    deliveries = load_document_history(axis.engine, ONE, stories=True).deliveries
    (reason,) = find_failure_reasons(axis.engine, deliveries).values()
    assert reason == AxisError("portal.refused", error_code="-5").refusal.text("vi")
    assert CITIZEN not in caplog.text


async def test_a_wrong_password_loses_nothing_and_can_be_corrected(axis, portal, connect):
    password = axis.settings.path("portal.password")
    password.write_text("sai")
    async with axis.running(), connect(axis) as (_, province, _), forwarding(axis):
        await province.insert(dossier(ONE))
        await wait_until(lambda: "portal.endpoint-unavailable" in get_alarms(axis))
        password.write_text(PASSWORD)
        await wait_until(lambda: not count_waiting(axis) and not get_alarms(axis))
    assert portal.list_history() == {ONE: [("False", "2")]}


def test_unusable_settings_are_named(axis):
    good = axis.settings
    for name in ("forward_url", "forward_password_file", "forward_ca"):
        axis.settings = good
        configure(axis, **{name: "khong-co"})
        with pytest.raises(AxisError) as refused:
            PortalForwarder(axis.engine, axis.settings)
        assert refused.value.code == "portal.forwarding-settings"
        assert refused.value.facts["setting"] == name
