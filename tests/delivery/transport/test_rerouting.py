"""Unfinished deliveries follow changes of the directory, and end at their deadline."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from axis.delivery.transport.rerouting import (
    end_overdue_delivery,
    find_current_route,
    is_notified_through,
    release_held_delivery,
    reroute_delivery,
)
from axis.delivery.transport.routing import (
    NO_ROUTING_FACTS,
    RoutingFacts,
    RoutingResult,
    route_delivery,
)
from tests.delivery.builders import NOW, SEALER, build_delivery, build_directory, describe_entry

LATER = NOW + timedelta(hours=1)
FETCHED = build_delivery("fetched", fetched_at=NOW)
NEXT_SYSTEM = {"systems": {"A": "next"}}


def reroute(delivery, **changes):
    directory = build_directory(**changes)
    route = find_current_route(delivery, directory, LATER, NO_ROUTING_FACTS)
    return reroute_delivery(delivery, route, directory, SEALER, LATER)


@pytest.mark.parametrize(
    ("delivery", "state", "reason"),
    [
        (build_delivery(status_code="03"), "expired", "expired"),
        (replace(FETCHED, status_code="01"), "expired", "unconfirmed"),
        (replace(FETCHED, status_code="03"), "confirmed", "registered"),
    ],
)
def test_an_overdue_delivery_expires_unless_it_was_registered(delivery, state, reason) -> None:
    ended = end_overdue_delivery(delivery, SEALER, LATER)
    assert (ended.delivery.state, describe_entry(ended.entry)["reason"]) == (state, reason)


@pytest.mark.parametrize(
    ("address", "changes", "office", "system", "served", "held"),
    [
        ("B", {}, "b", "sys-b", None, None),
        ("B", {"closed": {"B": "C"}}, "c", "sys-c", "C", None),
        ("B", {"closed": {"B": "C D"}}, "a", "sys-a", None, "divided"),
        ("B", {"closed": {"B": ""}}, "a", "sys-a", None, "no-successor"),
        ("B", {"disconnected": "sys-b"}, "b", "sys-a", None, "no-system"),
        ("N", {}, "n", "sys-a", None, "no-system"),
        ("unknown", {}, "a", "sys-a", None, "no-successor"),
    ],
)
def test_an_address_leads_to_a_system_or_is_held(
    address, changes, office, system, served, held
) -> None:
    delivery = build_delivery(address=address)
    routed = replace(delivery, office_id=office, system_id=system)
    assert route_delivery(delivery, build_directory(**changes), NOW) == RoutingResult(
        routed, served, held
    )


@pytest.mark.parametrize(
    ("address", "closed", "asked", "office"),
    [
        ("unknown", {}, {}, "a"),
        ("B", {}, {}, "b"),
        ("B", {}, {"a": False}, "b"),
        ("B", {}, {"a": True}, "a"),
        ("B", {"B": "C"}, {"a": False}, "a"),
        ("B", {"B": "A C"}, {}, "c"),
        ("A", {"A": "C"}, {"a": True}, "c"),
    ],
)
def test_a_change_stays_with_the_office_that_has_its_document(
    address, closed, asked, office
) -> None:
    facts = RoutingFacts(
        asked={(address, key): has for key, has in asked.items()}, document_type="Decision"
    )
    route = find_current_route(
        build_delivery(address=address), build_directory(closed=closed), NOW, facts
    )
    assert (route.delivery.office_id, route.delivery.system_id) == (office, f"sys-{office}")
    assert route.held_reason is None


@pytest.mark.parametrize(
    ("delivery", "changes"),
    [
        (build_delivery(), {}),
        (FETCHED, NEXT_SYSTEM),
        (FETCHED, {"systems": {"A": None}, "retired": "sys-a"}),
    ],
)
def test_a_delivery_stays_with_a_system_that_can_confirm_it(delivery, changes) -> None:
    assert reroute(delivery, **changes) == []


def test_a_delivery_is_held_when_its_office_loses_its_system() -> None:
    (held,) = (step.delivery for step in reroute(build_delivery(), systems={"A": None}))
    assert (held.state, held.held_reason, held.system_id) == ("held", "no-system", None)


@pytest.mark.parametrize(("system", "routed_at"), [("sys-b", LATER), ("sys-a", NOW)])
def test_the_deadline_restarts_only_for_another_system(system, routed_at) -> None:
    (moved,) = reroute(build_delivery(), closed={"A": "B"}, systems={"B": system})
    assert (moved.delivery.office_id, moved.delivery.routed_at) == ("b", routed_at)
    assert describe_entry(moved.entry) == {
        "event": "ConsignmentReleased",
        "system": system,
        "served": "B",
    }


@pytest.mark.parametrize("gone", ["retired", "disconnected"])
def test_a_fetched_delivery_moves_when_its_system_is_gone(gone) -> None:
    parked, released = reroute(FETCHED, closed={"A": "B"}, **{gone: "sys-a"})
    assert describe_entry(parked.entry) == {"event": "ConsignmentParked", "reason": "no-system"}
    moved = released.delivery
    assert (moved.state, moved.office_id, moved.system_id) == ("routed", "b", "sys-b")


@pytest.mark.parametrize(
    ("closed", "steps"),
    [
        ({}, []),
        ({"N": "B A"}, [("routed", None, "sys-a")]),
        ({"N": ""}, [("held", "no-successor", None)]),
    ],
)
def test_a_held_delivery_is_released_or_gets_its_current_cause(closed, steps) -> None:
    held = build_delivery(
        "held", address="N", office_id="n", system_id=None, held_reason="no-system"
    )
    directory, facts = build_directory(closed=closed), RoutingFacts(document_type="Decision")
    results = [
        step.delivery for step in release_held_delivery(held, directory, SEALER, LATER, facts)
    ]
    assert [(d.state, d.held_reason, d.system_id) for d in results] == steps


@pytest.mark.parametrize(
    ("system", "routed", "held", "is_notified"),
    [
        ("sys-a", "sys-a", None, True),
        ("sys-a", "sys-a", "rule", False),
        ("sys-a", "sys-b", None, False),
        ("sys-d", "sys-d", None, False),
        (None, None, None, False),
    ],
)
def test_only_the_queue_of_the_current_system_is_notified(
    system, routed, held, is_notified
) -> None:
    route = RoutingResult(build_delivery(system_id=routed), held_reason=held)
    assert is_notified_through(system, route, build_directory()) is is_notified
