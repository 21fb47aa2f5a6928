"""Operator actions on deliveries are applied once and recorded with who and why, or refused."""

from __future__ import annotations

import asyncio
import json
from datetime import UTC, datetime, timedelta
from uuid import UUID, uuid4

import pytest
import sqlalchemy as sa

from axis.delivery.model.values import Delivery
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import DeliveryState, OperatorAction
from axis.ledger.opening import verify_entry_opening
from axis.services.deliveries.actions import ActionResult, apply_operator_action
from axis.services.documents.history import load_document_history
from axis.services.status.timeline import build_timelines
from axis.store.deliveries import list_package_deliveries
from axis.store.delivery_filter import DeliveryFilter
from axis.store.delivery_search import select_deliveries
from axis.store.engine import transaction
from axis.store.ledger import list_package_entries
from axis.store.pending_packages import mark_packages_set_aside
from axis.store.tables.delivery_tracking import OPERATOR_ACT
from tests.support.bulk_deliveries import put
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document, package
from tests.support.installation import Installation

G17 = "000.00.00.G17"
AWAY = "000.09.09.H41"


def now() -> datetime:
    return datetime.now(UTC)


def order(
    axis: Installation, act: str, *deliveries: Delivery, to: str | None = None
) -> ActionResult:
    return apply_operator_action(
        axis.engine,
        axis.sealer,
        ActionRequest(act=OperatorAction(act), who="Lan", why="thử", to=to),
        [delivery.id for delivery in deliveries],
        chosen={},
        act_id=uuid4(),
        now=now(),
    )


def stands(axis: Installation, delivery: Delivery) -> dict[str, DeliveryState]:
    with transaction(axis.engine) as connection:
        return {
            d.address: d.state for d in list_package_deliveries(connection, [delivery.package_id])
        }


@pytest.mark.parametrize(
    ("before", "act", "after"),
    [
        (DeliveryState.ROUTED, "park", DeliveryState.PARKED),
        (DeliveryState.PARKED, "park", DeliveryState.PARKED),
        (DeliveryState.PARKED, "release", DeliveryState.ROUTED),
        (DeliveryState.HELD, "release", DeliveryState.ROUTED),
        (DeliveryState.ROUTED, "retry", DeliveryState.ROUTED),
        (DeliveryState.FETCHED, "retry", DeliveryState.FETCHED),
        (DeliveryState.HELD, "give-up", DeliveryState.UNDELIVERABLE),
        (DeliveryState.ROUTED, "give-up", DeliveryState.UNDELIVERABLE),
        (DeliveryState.CONFIRMED, "park", None),
        (DeliveryState.CONFIRMED, "give-up", None),
        (DeliveryState.RECALLED, "release", None),
        (DeliveryState.HELD, "park", None),
    ],
)
def test_an_act_takes_the_step_of_the_table_or_is_refused(
    axis: Installation, before: DeliveryState, act: str, after: DeliveryState | None
) -> None:
    (delivery,) = put(axis, 1, at=now(), state=before, system="khac", address=H14)
    done = order(axis, act, delivery)
    assert stands(axis, delivery) == {H14: after or before}
    if after is None:
        assert [refusal.code for _, refusal in done.refused] == [
            "delivery.over" if before is DeliveryState.RECALLED else "delivery.transition"
        ]
    again = order(axis, act, delivery)
    if act != "retry" and after is not None and act != "release":
        assert again.unchanged == [delivery.id]


def test_an_act_stands_in_the_ledger_with_who_and_why(axis: Installation) -> None:
    (delivery,) = put(axis, 1, at=now())
    order(axis, "park", delivery)
    with transaction(axis.engine) as connection:
        (entry,) = list_package_entries(connection, [delivery.package_id])
        act = connection.execute(sa.select(OPERATOR_ACT)).one()
    values = verify_entry_opening(entry.leaf, entry.salt, entry.opening)
    assert (values["who"], values["why"]) == ("Lan", "thử")
    assert '"Lan"' not in entry.leaf.decode()
    assert (act.act, act.who, act.why, act.deliveries) == ("park", "Lan", "thử", 1)
    (chapter,) = build_timelines(
        load_document_history(axis.engine, str(delivery.package_id)), lang="vi", name_of=str
    )
    assert chapter.lines[0].text.endswith("(Lan: thử)")


def test_a_redirected_delivery_goes_on_as_another(axis: Installation) -> None:
    (delivery,) = put(
        axis, 1, at=now(), state=DeliveryState.HELD, held_reason="divided", system=None
    )
    assert order(axis, "redirect", delivery, to=G17).moved == [delivery.id]
    assert stands(axis, delivery) == {H41: DeliveryState.REDIRECTED, G17: DeliveryState.ROUTED}
    with transaction(axis.engine) as connection:
        instead = list_package_deliveries(connection, [delivery.package_id])[1]
    assert (instead.redirect_of, instead.system_id) == (delivery.id, "khac")
    refused = order(axis, "redirect", instead, to=G17).refused
    assert [refusal.code for _, refusal in refused] == ["dispatch.already-addressed"]
    assert order(axis, "redirect", instead, to=H41).moved == [instead.id], "redirected by mistake"
    assert stands(axis, delivery) == {H41: DeliveryState.ROUTED, G17: DeliveryState.REDIRECTED}


@pytest.mark.parametrize(("act", "to"), [("release", None), ("redirect", AWAY)])
def test_what_nobody_takes_is_not_let_go(
    axis_on_postgresql: Installation, act: str, to: str | None
) -> None:
    axis = axis_on_postgresql
    address = H41 if to else AWAY
    (delivery,) = put(axis, 1, at=now(), state=DeliveryState.HELD, system=None, address=address)
    done = order(axis, act, delivery, to=to)
    assert [refusal.code for _, refusal in done.refused] == ["dispatch.no-way"]
    assert stands(axis, delivery) == {address: DeliveryState.HELD}


def test_deliveries_are_chosen_by_what_is_known_of_them(axis: Installation) -> None:
    start = now()
    (old,) = put(axis, 1, at=start - timedelta(hours=3))
    (parked,) = put(axis, 1, at=start, state=DeliveryState.PARKED, held_reason="not-taken", first=1)
    (other,) = put(axis, 1, at=start, system="khac", address=H14, first=2)
    put(axis, 1, at=start, state=DeliveryState.CONFIRMED, first=3)

    def chosen(**facts: object) -> set[UUID]:
        with transaction(axis.engine) as connection:
            found = select_deliveries(connection, DeliveryFilter(**facts), limit=10)  # type: ignore[arg-type]
        return {match.delivery.id for match in found}

    assert chosen() == {old.id, parked.id, other.id}
    assert chosen(system_id="khac") == {other.id}
    assert chosen(address=H14) == {other.id}
    assert chosen(states=(DeliveryState.PARKED,)) == {parked.id}
    assert chosen(states=(DeliveryState.OFFERED,)) == set()
    assert chosen(states=(DeliveryState.ROUTED,)) == {old.id, other.id}
    assert chosen(cause="not-taken") == {parked.id}
    assert chosen(before=start - timedelta(hours=1)) == {old.id}
    assert chosen(document="2/VPCP-TTĐT") == {other.id}
    assert chosen(ids=(old.id,)) == {old.id}


def test_the_command_shows_first_and_acts_when_told(axis_on_postgresql: Installation) -> None:
    axis = axis_on_postgresql
    deliveries = put(axis, 3, at=now())
    shown = call(axis, "park", "--system", "nghean", "--why", "repair")
    assert shown.exit_code == 0, shown.output
    assert stands(axis, deliveries[0]) == {H41: DeliveryState.ROUTED}
    done = call(axis, "park", "--system", "nghean", "--why", "repair", "--by", "Lan", "--yes")
    assert done.exit_code == 0, done.output
    assert [stands(axis, delivery)[H41] for delivery in deliveries] == [DeliveryState.PARKED] * 3
    listed = call(axis, "stuck", "--json")
    assert listed.output.count('"by-operator"') == 3
    assert '"owner":' in listed.output.replace(": ", ":")
    refused = call(axis, "give-up", str(deliveries[0].id), "--why", "post", "--yes", "--json")
    assert refused.exit_code == 0, refused.output
    again = call(axis, "release", str(deliveries[0].id), "--why", "post", "--yes")
    assert again.exit_code == 1
    assert call(axis, "park", "--why", "everything").exit_code == 2


def test_the_queues_are_rebuilt_when_told(axis_on_postgresql: Installation) -> None:
    axis = axis_on_postgresql
    put(axis, 5, at=now())
    shown = call(axis, "requeue", "--json")
    assert '"open":5' in shown.output.replace(": ", ":"), shown.output
    done = call(axis, "requeue", "nghean", "--yes", "--json")
    assert '"told":5' in done.output.replace(": ", ":"), done.output

    unknown = call(axis, "requeue", "nobody")
    assert unknown.exception.code == "system.unknown"


async def test_a_package_that_was_set_aside_is_listed_and_judged_when_told(
    axis_on_postgresql: Installation,
) -> None:
    axis = axis_on_postgresql
    ticket = await axis.submit(axis.sign(G22, package(document())), system="vpcp")
    assert ticket.notice is not None
    with transaction(axis.engine) as connection:
        mark_packages_set_aside(connection, [(ticket.notice, "KeyError")], at=now())

    async def said(*words: str) -> list[dict]:
        done = await asyncio.to_thread(call, axis, *words, "--json")
        return [json.loads(line) for line in done.stdout.splitlines()]

    (listed,) = await said("stuck")
    assert (listed["package_id"], listed["state"]) == (str(ticket.package_id), "set-aside")
    assert (listed["cause"], listed["owner"]) == ("KeyError", "operator")
    assert {"packages": 1} in await said("requeue")
    assert await said("requeue", "vpcp", "--yes") == [{"packages": 1}]
    assert await said("stuck") == []
    async with axis.running():
        assert (await axis.verdict(ticket.package_id)).accepted
