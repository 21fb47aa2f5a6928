"""Failed deliveries are reported as stuck, but operator actions do not select them."""

from __future__ import annotations

import json
import re
from datetime import UTC, datetime, timedelta

import pytest
import sqlalchemy as sa

from axis.delivery.transport.states import DeliveryState
from axis.services.deliveries.stuck import DeliveryFilter, build_report_filter, find_deliveries
from axis.store.delivery_counts import count_by_cause
from axis.store.delivery_search import select_deliveries
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.tables.delivery import DELIVERY
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from tests.support.bulk_deliveries import put
from tests.support.commands import call
from tests.support.documents import H41
from tests.support.installation import Installation

STATES = {
    "refused-by-system": DeliveryState.REFUSED,
    "resubmission-refused": DeliveryState.REFUSED,
    "expired": DeliveryState.EXPIRED,
    "unconfirmed": DeliveryState.EXPIRED,
    "given-up": DeliveryState.UNDELIVERABLE,
    "recalled": DeliveryState.RECALLED,
}


def put_ended(axis: Installation, number: int, cause: str, *, days_ago: float = 0):
    ended_at = datetime.now(UTC) - timedelta(days=days_ago)
    routed_at = ended_at - timedelta(days=30)
    (delivery,) = put(axis, 1, at=routed_at, state=STATES[cause], held_reason=cause, first=number)
    with transaction(axis.engine) as connection:
        (office,) = load_directory(connection).get_code_holders(H41)
        update = sa.update(DELIVERY).where(DELIVERY.c.id == delivery.id)
        connection.execute(update.values(ended_at=ended_at, office_id=office.office_id))
    return delivery


def stuck(axis: Installation, *words: str) -> list[dict]:
    result = call(axis, "stuck", *words, "--json")
    assert result.exit_code == 0, result.output
    return [json.loads(line) for line in result.stdout.splitlines()]


def test_failures_are_listed_and_counted_for_seven_days(axis: Installation) -> None:
    for number, cause in enumerate(STATES):
        put_ended(axis, number, cause, days_ago=6.9 if cause == "expired" else 0)
    put_ended(axis, 10, "expired", days_ago=7.1)
    rows = stuck(axis)
    causes = ["expired", "refused-by-system", "resubmission-refused", "unconfirmed"]
    assert [row["cause"] for row in rows] == causes
    assert all(row["owner"] == "sender" and row["next"] for row in rows)
    new = {row["cause"]: row["new_in_24_h"] for row in stuck(axis, "--by", "cause")}
    assert new == dict.fromkeys(causes, 1) | {"expired": 0}
    for by, key in (("system", "nghean"), ("office", H41), ("province", H41)):
        assert [(row[by], row["deliveries"]) for row in stuck(axis, "--by", by)] == [(key, 4)]
    for cause in (*causes, "given-up"):
        assert [row["cause"] for row in stuck(axis, "--cause", cause)] == [cause]
    for number, expected in ((4, ["given-up"]), (5, []), (10, ["expired"])):
        for by in ((), ("--by", "cause")):
            rows = stuck(axis, "--document", f"{number}/VPCP-TTĐT", *by)
            assert [row["cause"] for row in rows] == expected


@pytest.mark.parametrize(
    ("kind", "offset_s", "listed"),
    [("recall", 0, 0), ("removal", 1, 0), ("take-back", 1, 0), ("update", 1, 1), ("recall", -1, 1)],
)
def test_a_withdrawal_clears_a_failure_unless_it_is_cancelled(
    axis: Installation, kind: str, offset_s: int, listed: int
) -> None:
    delivery = put_ended(axis, 0, "refused-by-system")
    request = sa.insert(CHANGE_REQUEST).values(
        package_id=put_ended(axis, 1, "recalled").package_id,
        delivery_id=delivery.id,
        target_package_id=delivery.package_id,
        office_id=delivery.office_id,
        kind=kind,
        outcome="moot",
        asked_at=delivery.routed_at + timedelta(seconds=offset_s),
        cancelled_at=delivery.routed_at if offset_s < 0 else None,
    )
    with transaction(axis.engine) as connection:
        connection.execute(request)
    assert len(stuck(axis)) == listed


def test_actions_select_only_unfinished_deliveries(axis: Installation) -> None:
    failed = put_ended(axis, 0, "refused-by-system")
    # Deadlines count working days, so the delivery must be older than the longest holiday.
    (waiting,) = put(axis, 1, at=datetime.now(UTC) - timedelta(days=20), first=1)
    assert [row["delivery_id"] for row in stuck(axis)] == [str(failed.id), str(waiting.id)]
    assert len(stuck(axis, "--system", "nghean")) == 2
    assert len(stuck(axis, "--limit", "1")) == len(stuck(axis, "--state", "routed")) == 1
    for chosen, expected in (
        (DeliveryFilter(system_id="nghean"), [waiting.id]),
        (DeliveryFilter(cause="refused-by-system"), []),
        (DeliveryFilter(document="0/VPCP-TTĐT"), []),
    ):
        found = find_deliveries(axis.engine, chosen, limit=9)
        assert [match.delivery.id for match in found] == expected


def test_the_unfiltered_report_uses_the_partial_indexes(axis: Installation) -> None:
    now = datetime.now(UTC)
    put(axis, 3000, at=now, state=DeliveryState.CONFIRMED)
    chosen = build_report_filter(DeliveryFilter(), axis.settings, now)
    statements = []

    def record(_connection, _cursor, statement, parameters, *_rest) -> None:
        if statement.startswith("SELECT"):
            statements.append((statement, parameters))

    with transaction(axis.engine) as connection:
        connection.exec_driver_sql("analyze")
        sa.event.listen(connection, "before_cursor_execute", record)
        select_deliveries(connection, chosen, limit=10)
        count_by_cause(connection, chosen)
        explain = "explain query plan" if connection.dialect.name == "sqlite" else "explain"
        plans = [
            str(connection.exec_driver_sql(f"{explain} {statement}", parameters).all())
            for statement, parameters in list(statements)
        ]
    # Failures that a national sender has not been told of are found through their held packages.
    by_package = r"on delivery  [^']*',\), \(' *Index Cond: \(package_id = "
    by_package += r"|SEARCH delivery USING INDEX \w+ \(package_id=\?"
    for plan in plans:
        assert re.search(f"ix_delivery_unfinished|ix_delivery_failed|{by_package}", plan), plan
    assert any("ix_delivery_failed" in plan for plan in plans)
    assert "ix_delivery_unfinished" in plans[-1]
    assert "ix_delivery_failed" in plans[-1]
