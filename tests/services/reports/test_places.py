"""The level and province of offices in a period, and sums of their figures."""

from __future__ import annotations

from datetime import datetime, timedelta

import pytest

from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.snapshot import Directory
from axis.directory.succession import plan_reorganisation
from axis.directory.values import SuccessionKind, to_micros
from axis.errors import AxisError
from axis.services.reports.figures import PeriodReportLine
from axis.services.reports.locations import find_lineage_ids, get_office_snapshot
from axis.services.reports.scope import (
    ReportGrouping,
    ReportScope,
    group_report_lines,
    resolve_report_scope,
)
from axis.services.reports.tally import TALLY_COUNT_FIELDS, PeriodTally
from tests.support.directory import after, before, country, reform

__all__ = ["after", "before", "country", "reform"]


@pytest.fixture
def merged(country: Directory, reform: datetime) -> Directory:
    """The province H62 was merged into H44."""
    act = OfficeReorganisation(
        kind=SuccessionKind.MERGE,
        old=("H62",),
        at=to_micros(reform),
        legal_basis="NQ 202/2025/QH15",
        new=(SuccessorOffice(code="H44"),),
    )
    plan = plan_reorganisation(country, [act], source="test")
    return country.advance(plan.change, country.version + 1)


def test_an_office_that_ended_stands_where_it_stood_last(
    merged: Directory, reform: datetime, before: datetime, after: datetime
) -> None:
    old = merged.find("H62", before)
    assert old is not None
    then = get_office_snapshot(merged, old.office_id, at=before)
    assert (then.level, then.province, then.ended_on, then.successors) == (
        "provincial",
        "H62",
        None,
        (),
    )
    now = get_office_snapshot(merged, old.office_id, at=after)
    assert (now.code, now.name, now.level) == (then.code, then.name, then.level)
    assert (now.province, now.successors) == ("H62", ("H44",))
    assert now.ended_on is not None
    new = merged.find("H44", after)
    assert new is not None
    assert find_lineage_ids(merged, old.office_id) == {old.office_id, new.office_id}
    below = list(merged.iter_all_children(old.office_id))
    for office_id in below:
        assert get_office_snapshot(merged, office_id, at=before).province == "H62"
        assert get_office_snapshot(merged, office_id, at=after).province == "H44"
    assert below


def test_what_nobody_knows_stands_nowhere(country: Directory, before: datetime) -> None:
    place = get_office_snapshot(country, "no-such-office", at=before)
    assert (place.code, place.name, place.level) == ("", "no-such-office", "")


@pytest.mark.parametrize("at", ["before", "after"])
def test_offices_add_up_to_levels_and_provinces_and_both_to_the_nation(
    merged: Directory, at: str, request: pytest.FixtureRequest
) -> None:
    instant: datetime = request.getfixturevalue(at)
    lines = [
        PeriodReportLine(
            place=get_office_snapshot(merged, record.office_id, at=instant),
            tally=PeriodTally(
                documents=number, came=3 * number, times={"normal": {number % 5: number}}
            ),
        )
        for number, record in enumerate(merged.iter_records(), start=1)
    ]
    nation = PeriodTally.sum(line.tally for line in lines)
    for by in ReportGrouping:
        groups = [
            PeriodTally.sum(line.tally for line in members)
            for _, members in group_report_lines(lines, ReportScope(), by)
        ]
        total = PeriodTally.sum(groups)
        assert [getattr(total, name) for name in TALLY_COUNT_FIELDS] == [
            getattr(nation, name) for name in TALLY_COUNT_FIELDS
        ]
        assert total.times == nation.times
    # Each province, and what is in none: no office is in two.
    tallies = [
        PeriodTally.sum(line.tally for line in lines if line.place.province_id == province)
        for province in {line.place.province_id for line in lines}
    ]
    assert sum(tally.came for tally in tallies) == nation.came


def test_codes_that_name_nothing_are_refused(country: Directory, before: datetime) -> None:
    scope = resolve_report_scope(country, at=before, province="H44")
    assert scope.place is not None
    assert scope.includes(scope.place)
    with pytest.raises(AxisError, match=r"^report\.office-unknown:") as unknown:
        resolve_report_scope(country, at=before, office="H99.99.99")
    assert unknown.value.code == "report.office-unknown"
    commune = next(
        place.code
        for record in country.iter_records()
        if (place := get_office_snapshot(country, record.office_id, at=before)).level == "commune"
    )
    with pytest.raises(AxisError, match=r"^report\.not-a-province:") as wrong:
        resolve_report_scope(country, at=before + timedelta(0), province=commune)
    assert wrong.value.code == "report.not-a-province"
