"""``axis stuck`` lists the deliveries that need an operator, with the reasons, and no others."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta

import sqlalchemy as sa

from axis.delivery.transport.backoff import NotificationHealth
from axis.delivery.transport.states import DeliveryState
from axis.directory.reach import LastSystemActivity
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.systems import list_last_requests, save_last_requests, save_queue_health
from axis.store.tables.delivery import DELIVERY
from tests.support.bulk_deliveries import put
from tests.support.commands import call
from tests.support.documents import H14, H41
from tests.support.installation import Installation


def test_what_goes_on_as_it_should_is_not_stuck_and_what_is_asked_for_is_shown(
    axis: Installation,
) -> None:
    start = datetime.now(UTC)
    nothing = call(axis, "stuck")
    assert "all deliveries have been confirmed" in nothing.stderr
    (fresh,) = put(axis, 1, at=start, system="khac", address=H14)
    quiet = call(axis, "stuck", "--json")
    assert quiet.stdout == ""
    assert "; 1 is in transit" in quiet.stderr
    asked = [json.loads(call(axis, "stuck", "--document", "0/VPCP-TTĐT", "--json").stdout)]
    assert [delivery["delivery_id"] for delivery in asked] == [str(fresh.id)]
    assert asked[0]["owner"] == "receiver"
    assert "never contacted" in asked[0]["why"]

    (late,) = put(axis, 1, at=start - timedelta(days=14), system="khac", address=H14, first=1)
    (aside,) = put(axis, 1, at=start, state=DeliveryState.PARKED, held_reason="not-taken", first=2)
    (deaf,) = put(axis, 1, at=start, first=3)
    with transaction(axis.engine) as connection:
        save_queue_health(
            connection,
            "nghean",
            NotificationHealth(failures=3, next_try_at=start, opened_at=None),
            "full",
        )
        called = LastSystemActivity(at=start - timedelta(hours=3), door="vxp")
        save_last_requests(connection, {"khac": called})
        save_last_requests(
            connection, {"khac": LastSystemActivity(at=start - timedelta(hours=9), door="rest")}
        )
        assert list_last_requests(connection) == {"khac": called}
    rows = {
        delivery["delivery_id"]: delivery
        for delivery in map(json.loads, call(axis, "stuck", "--json").stdout.splitlines())
    }
    assert rows.keys() == {str(late.id), str(aside.id), str(deaf.id)}
    assert "last contacted the axis at" in rows[str(late.id)]["why"]
    assert rows[str(deaf.id)]["owner"] == "operator"

    told = call(axis, "trace", "0/VPCP-TTĐT").stdout
    assert "1 of 1 recipient has not confirmed receipt:" in told
    assert "last contacted the axis at" in told
    (object_,) = map(json.loads, call(axis, "trace", "3/VPCP-TTĐT", "--json").stdout.splitlines())
    assert object_["deliveries"][0]["why"]["owner"] == "operator"
    shown = json.loads(call(axis, "system", "show", "khac", "--json").stdout)
    assert (shown["waiting"], shown["last_door"]) == (2, "vxp")
    assert any(office.startswith(H14) for office in shown["offices"])
    assert H41 in call(axis, "system", "show", "nghean").stdout
    retried = call(axis, "retry", "--system", "khac", "--why", "asked by phone")
    assert "poll for deliveries" in retried.stderr


def test_an_office_is_shown_with_its_system(axis_on_postgresql: Installation) -> None:
    shown = call(axis_on_postgresql, "office", "show", H14)
    assert shown.exit_code == 0, shown.output
    assert "khac" in shown.stdout
    resolved = call(axis_on_postgresql, "office", "resolve", H14, "--json")
    assert json.loads(resolved.stdout)["system_id"] == "khac"


def test_an_office_is_found_by_each_of_its_codes(axis: Installation) -> None:
    now = datetime.now(UTC)
    (waits,) = put(axis, 1, at=now, system="khac", address=H14)
    put(axis, 1, at=now, system="khac", address=H41, first=1)
    with transaction(axis.engine) as connection:
        office = load_directory(connection).find(H14, now)
        assert office is not None
        change = sa.update(DELIVERY).values(office_id=office.office_id)
        connection.execute(change.where(DELIVERY.c.id == waits.id))
    recoded = call(axis, *f"office recode {H14} H14 --on 2025-10-01 --basis QĐ".split())
    assert recoded.exit_code == 0, recoded.stderr
    for code in (H14, "H14"):
        (row,) = map(
            json.loads, call(axis, "stuck", "--office", code, "--json").stdout.splitlines()
        )
        assert row["delivery_id"] == str(waits.id), code
