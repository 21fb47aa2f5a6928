"""Which systems may read the packages that an office has sent."""

from __future__ import annotations

import pytest

from axis.directory.ownership import FormerSystemIndex, can_read_sent_package
from axis.directory.systems import plan_office_assignment, plan_system_registration
from axis.directory.values import ReceiveMethod, to_micros
from tests.support.directory import act, reorganise


def assign(directory, system_id, codes, at, receives_by=ReceiveMethod.POLL):
    plan = plan_system_registration(
        directory, system_id, name=system_id, receives_by=receives_by, connected=True
    )
    directory = directory.advance(plan.change, directory.version + 1)
    plan = plan_office_assignment(directory, system_id, codes, start=to_micros(at), now=at)
    return directory.advance(plan.change, directory.version + 1)


@pytest.fixture
def served(country, before):
    return assign(assign(country, "old", ["H62", "H62.1"], before), "next", ["H44"], before)


@pytest.fixture
def readable(served, before):
    """List the offices whose packages from "old" a system may read. The index must agree."""
    offices = {code: served.find(code, before).office_id for code in ("H62", "H62.1")}

    def list_codes(directory, system_id, at):
        codes = [
            code
            for code, office_id in offices.items()
            if can_read_sent_package(
                directory, system_id, submitter="old", sender_office=office_id, at=at
            )
        ]
        indexed = FormerSystemIndex(directory, {}).find_former_systems(system_id, at)
        assert sorted(indexed.get("old", [])) == sorted(offices[code] for code in codes)
        return codes

    return list_codes


def test_a_new_system_reads_only_its_own_offices_from_the_assignment_on(
    served, readable, before, reform
):
    directory = assign(served, "new", ["H62"], reform)
    assert readable(directory, "new", before) == []
    assert readable(directory, "new", reform) == ["H62"]
    assert readable(directory, "next", reform) == []


def test_a_system_loses_access_when_the_office_moves_on(served, readable, reform, after):
    directory = assign(assign(served, "new", ["H62"], reform), "newer", ["H62"], after)
    assert readable(directory, "new", after) == []
    assert readable(directory, "newer", after) == ["H62"]


def test_a_successor_reads_through_several_mergers(served, readable, before, reform, after):
    directory = reorganise(
        served, act("merge", "H62.1", reform, "H62"), act("merge", "H62", reform, "H44")
    )
    assert readable(directory, "next", before) == []
    assert readable(directory, "next", after) == ["H62", "H62.1"]


@pytest.mark.parametrize(
    ("rule", "expected"),
    [({"default": "H44"}, ["H62.1"]), ({"default": "H44.1"}, []), ({"hold": "Bà C"}, [])],
)
def test_only_the_default_successor_of_a_divided_office_reads(
    served, readable, reform, after, rule, expected
):
    directory = reorganise(served, act("split", "H62.1", reform, "H44", "H44.1", **rule))
    assert readable(directory, "next", after) == expected


def test_a_peer_gains_nothing(served, readable, reform, after):
    assert (
        readable(assign(served, "peer", ["H62"], reform, ReceiveMethod.PEER), "peer", after) == []
    )


def test_only_the_submitter_reads_a_refused_package(served, after):
    for system_id, expected in (("old", True), ("next", False)):
        assert expected is can_read_sent_package(
            served, system_id, submitter="old", sender_office=None, at=after
        )
