"""The level and province of offices in a period."""

from __future__ import annotations

from datetime import datetime

from axis.directory.snapshot import Directory
from axis.services.offices.locations import find_lineage_ids, get_office_snapshot
from tests.support.directory import after, before, country, merged, reform

__all__ = ["after", "before", "country", "merged", "reform"]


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
