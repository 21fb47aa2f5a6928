"""Stuck deliveries are listed and counted, also those held for systems without a connection."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta

import pytest
import sqlalchemy as sa

from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.directory.systems import plan_office_assignment, plan_system_registration
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError
from axis.store.delivery_filter import DeliveryFilter
from axis.store.delivery_search import select_deliveries
from axis.store.directory import load_directory
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.tables.delivery import DELIVERY
from tests.support.bulk_deliveries import put
from tests.support.commands import call
from tests.support.documents import H14, H41
from tests.support.installation import Installation

COMMUNE = "000.09.09.H41"


def test_deliveries_held_for_an_unconnected_system_are_listed(axis: Installation) -> None:
    now = datetime.now(UTC)
    for name in ("not-yet", "another"):
        update_directory(
            axis.engine,
            lambda directory, name=name: plan_system_registration(
                directory, name, name=name, receives_by=ReceiveMethod.POLL, connected=False
            ),
            kind="system",
            by="test",
            at=now,
        )
    update_directory(
        axis.engine,
        lambda directory: plan_office_assignment(
            directory, "not-yet", [COMMUNE], start=None, now=now
        ),
        kind="system",
        by="test",
        at=now,
    )
    waiting = [
        put(
            axis,
            1,
            at=now,
            system=None,
            state=DeliveryState.HELD,
            address=COMMUNE,
            first=n,
            held_reason=why,
        )
        for n, why in enumerate(("no-system", "divided"))
    ]
    with transaction(axis.engine) as connection:
        (office,) = load_directory(connection).get_code_holders(COMMUNE)
        connection.execute(sa.update(DELIVERY).values(office_id=office.office_id))
        held = {
            name: [
                match.delivery.id
                for match in select_deliveries(connection, DeliveryFilter(system_id=name), limit=9)
            ]
            for name in ("not-yet", "another", "nghean")
        }
    assert held == {"not-yet": [waiting[0][0].id], "another": [], "nghean": []}
    (row,) = map(
        json.loads, call(axis, "stuck", "--system", "not-yet", "--json").stdout.splitlines()
    )
    assert (row["to"], row["cause"], row["owner"]) == (COMMUNE, "no-system", "receiver")
    for name, count in (("not-yet", 1), ("another", 0)):
        shown = json.loads(call(axis, "system", "show", name, "--json").stdout)
        assert (shown["waiting"], shown["waiting_since"] is not None) == (count, count > 0)
    older = call(axis, "stuck", "--system", "not-yet", "--older", "1h", "--json")
    assert older.stdout == ""


def test_stuck_deliveries_are_counted_by_cause_system_office_and_province(
    axis: Installation,
) -> None:
    now = datetime.now(UTC)
    long_ago = now - timedelta(days=9)
    put(
        axis,
        3,
        at=now,
        system=None,
        state=DeliveryState.HELD,
        address=COMMUNE,
        held_reason="no-system",
    )
    put(axis, 2, at=long_ago, system="khac", address=H14, lane=PriorityLane.EXPRESS, first=3)
    put(
        axis, 1, at=now, address=H41, state=DeliveryState.PARKED, held_reason="by-operator", first=5
    )
    put(axis, 4, at=now, address=H41, first=6)  # on their way as they should be
    with transaction(axis.engine) as connection:
        directory = load_directory(connection)
        for code in (COMMUNE, H14, H41):
            (office,) = directory.get_code_holders(code)
            connection.execute(
                sa.update(DELIVERY)
                .where(DELIVERY.c.address == code)
                .values(office_id=office.office_id)
            )

    def counts(by: str, *words: str) -> dict[str | None, tuple[int, int, int]]:
        told = call(axis, "stuck", "--by", by, *words, "--json")
        rows = map(json.loads, told.stdout.splitlines())
        return {row[by]: (row["deliveries"], row["documents"], row["urgent"]) for row in rows}

    assert list(counts("cause").items()) == [
        ("no-system", (3, 3, 0)),
        ("waits-routed", (2, 2, 2)),
        ("by-operator", (1, 1, 0)),
    ]
    # An urgent delivery that came 24.5 hours ago has been overdue for 23.5 hours.
    yesterday = now - timedelta(hours=24.5)
    put(axis, 1, at=yesterday, system="khac", address=H14, lane=PriorityLane.EXPRESS, first=20)
    rows = map(json.loads, call(axis, "stuck", "--by", "cause", "--json").stdout.splitlines())
    new = {row["cause"]: row["new_in_24_h"] for row in rows}
    assert new == {"no-system": 3, "waits-routed": 1, "by-operator": 1}
    with transaction(axis.engine) as connection:
        connection.execute(sa.delete(DELIVERY).where(DELIVERY.c.office_id == "office"))

    assert counts("system") == {None: (3, 3, 0), "khac": (2, 2, 2), "nghean": (1, 1, 0)}
    assert counts("office") == {COMMUNE: (3, 3, 0), H14: (2, 2, 2), H41: (1, 1, 0)}
    assert counts("province") == {H41: (4, 4, 0), H14: (2, 2, 2)}
    assert counts("cause", "--office", H41) == {"waits-routed": (4, 4, 0), "by-operator": (1, 1, 0)}
    assert counts("office", "--document", "0/VPCP-TTĐT") == {COMMUNE: (1, 1, 0)}

    update_directory(
        axis.engine,
        lambda directory: plan_system_registration(
            directory, "not-yet", name="", receives_by=ReceiveMethod.POLL, connected=False
        ),
        kind="system",
        by="test",
        at=now,
    )
    update_directory(
        axis.engine,
        lambda directory: plan_office_assignment(
            directory, "not-yet", [COMMUNE], start=None, now=now
        ),
        kind="system",
        by="test",
        at=now,
    )
    assert counts("system")["not-yet"] == (3, 3, 0)
    shown = call(axis, "stuck", "--by", "cause")
    assert "9 d" in shown.stdout
    assert "6 deliveries" in shown.stderr


def test_a_person_sees_the_causes_first_and_a_program_every_delivery(
    axis: Installation, monkeypatch: pytest.MonkeyPatch
) -> None:
    from axis.commands import stuck

    old = datetime.now(UTC) - timedelta(days=14)
    put(axis, 3, at=old, system="khac", address=H14)
    put(axis, 1, at=old, system="nghean", address=H41, first=3)
    assert len(call(axis, "stuck", "--json").stdout.splitlines()) == 4
    monkeypatch.setattr(stuck, "is_table_on_terminal", lambda: True)
    assert "0/VPCP-TTĐT" in call(axis, "stuck").stdout
    monkeypatch.setattr(stuck, "_MAX_LISTED_DELIVERIES", 3)
    counted = call(axis, "stuck")
    assert "waits-routed" in counted.stdout
    assert "0/VPCP-TTĐT" not in counted.stdout
    assert "axis stuck --cause" in counted.stderr
    assert "1 overdue; confirmation was due at" in call(axis, "trace", "0/VPCP-TTĐT").stdout


def test_an_unknown_cause_is_refused_with_a_suggestion(axis: Installation) -> None:
    result = call(axis, "stuck", "--cause", "no-sytem", "--json")
    assert (result.exception.code, result.stdout) == ("selection.unknown", "")
    assert "no-system" in result.exception.facts["candidates"]


def test_a_circular_that_many_offices_lack_for_one_reason_says_it_once(
    axis: Installation, monkeypatch: pytest.MonkeyPatch
) -> None:
    from axis.services.status import summary

    first, *others = put(axis, 3, at=datetime.now(UTC), system="khac", address=H14)
    with transaction(axis.engine) as connection:
        for delivery, address in zip(others, (H41, COMMUNE), strict=True):
            connection.execute(
                sa.update(DELIVERY)
                .where(DELIVERY.c.id == delivery.id)
                .values(package_id=first.package_id, address=address)
            )
    reason = "hộp thư"
    each = call(axis, "--lang", "vi", "trace", "0/VPCP-TTĐT").stdout
    assert each.count(reason) == 3
    monkeypatch.setattr(summary, "MAX_DETAILED_RECEIVERS", 2)
    told = call(axis, "--lang", "vi", "trace", "0/VPCP-TTĐT").stdout
    assert told.count(reason) == 1
    _outcome, events = told.split("\n\n", 1)
    assert all(events.count(address) == 1 for address in (H14, H41, COMMUNE))
    assert call(axis, "--lang", "vi", "trace", "0/VPCP-TTĐT", "--all").stdout.count(reason) == 3


def test_a_name_in_the_place_of_a_code_leads_to_the_code(axis: Installation) -> None:
    for words, code in (
        (("stuck", "--office", "cao bang"), H14),
        (("reach", "--province", "Cao Bằng"), H14),
        (("inbox", "VPC"), "vpcp"),
    ):
        told = call(axis, *words)
        assert isinstance(told.exception, AxisError) == (words[0] == "inbox")
        assert code in told.stderr, words
