"""The scope of a report, and the sums of its offices' figures."""

from __future__ import annotations

from datetime import datetime, timedelta

import pytest

from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.services.offices.locations import get_office_snapshot
from axis.services.reports.figures import PeriodReportLine
from axis.services.reports.scope import (
    ReportGrouping,
    ReportScope,
    group_report_lines,
    resolve_report_scope,
)
from axis.services.reports.tally import TALLY_COUNT_FIELDS, PeriodTally
from tests.support.directory import after, before, country, merged, reform

__all__ = ["after", "before", "country", "merged", "reform"]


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
