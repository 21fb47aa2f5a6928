"""Deliveries are counted by hour, and recounted while they progress."""

from __future__ import annotations

from collections import Counter as Counts
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from statistics import median

import sqlalchemy as sa

from axis.delivery.states import State
from axis.delivery.workdays import VIETNAM, Workdays
from axis.services.reports.statistics.counting import Counter, hour_of, is_due
from axis.services.reports.statistics.traffic import hours_of
from axis.store.deliveries import deliveries_of, save_deliveries
from axis.store.engine import transaction
from axis.store.statistics import (
    ALL,
    DOCUMENTS,
    EDGES,
    ENDED,
    IN_PROGRESS,
    SLOWEST,
    Left,
    backlog,
    highest_backlog,
    percentile,
    traffic,
)
from tests.support.search_documents import NOW, Shelf

HOUR = hour_of(NOW)


def _counted(engine: sa.Engine) -> dict[tuple[str, int], int]:
    with transaction(engine) as connection:
        rows = traffic(connection, since=HOUR - timedelta(days=9), until=HOUR + timedelta(days=9))
    sums: Counts[tuple[str, int]] = Counts()
    for row in rows:
        sums[row.lane, row.bucket] += row.deliveries
    return dict(sums)


def test_a_percentile_lies_in_its_bucket() -> None:
    assert percentile({}, 0.5) is None
    assert percentile({IN_PROGRESS: 5, ENDED: 5, DOCUMENTS: 9}, 0.5) is None
    half = percentile({EDGES.index(5): 90, EDGES.index(60): 10}, 0.5)
    assert half is not None
    assert 2 < half <= 5
    most = percentile({EDGES.index(5): 90, EDGES.index(60): 10}, 0.99)
    assert most is not None
    assert 30 < most <= 60
    assert percentile({SLOWEST: 2}, 0.5) >= EDGES[-1]


def test_a_percentile_needs_as_many_values_as_it_distinguishes() -> None:
    for share, least in ((0.5, 2), (0.9, 10), (0.99, 100)):
        assert percentile({3: least}, share) is not None
        assert percentile({3: least - 1}, share) is None


def test_today_is_compared_with_days_of_the_same_kind() -> None:
    """A Tuesday, 09:30 in Vietnam, with the counts of the fourteen days before."""
    now = datetime(2026, 12, 22, 2, 30, tzinfo=UTC)
    nine = now.replace(minute=0)
    before = [nine - timedelta(days=back) for back in range(1, 15)]
    sums = [(at, 2 if at.weekday() > 4 else 10 + n, 1) for n, at in enumerate(before)]
    left = [Left(hour=at, office_id=ALL, waiting=7) for at in before]
    hours = hours_of([*sums, (nine, 30, 12)], left, now=now, days=Workdays())
    assert (hours[9].came, hours[9].confirmed) == (30, 12)
    assert hours[9].usual == median(count for _, count, _ in sums if count > 2)
    assert hours[9].usually_left == 7
    assert (hours[8].came, hours[8].usual, hours[8].left) == (0, 0, None)
    assert hours[10].came is None
    few = hours_of(sums[:1], left[:1], now=now, days=Workdays())
    assert (few[9].usual, few[9].usually_left) == (None, None)


def test_an_hour_is_counted_at_growing_distances() -> None:
    soon = HOUR + timedelta(minutes=10)
    assert is_due(HOUR, soon, soon + timedelta(minutes=1))
    assert not is_due(HOUR, soon, soon + timedelta(seconds=59))
    later = HOUR + timedelta(hours=9)
    assert not is_due(HOUR, later, later + timedelta(hours=1))
    assert is_due(HOUR, later, later + timedelta(hours=2))
    assert not is_due(HOUR, HOUR + timedelta(days=62), HOUR + timedelta(days=900))


def test_deliveries_move_between_buckets_as_they_go_on(engine: sa.Engine) -> None:
    shelf, counter = Shelf(engine), Counter(engine)
    package = shelf.put("họp", "1/A", to=["o-1", "o-2", "o-3"], at=NOW)
    shelf.put("khẩn", "2/A", to=["o-1"], at=NOW, priority=2)
    shelf.put("không nhận", "3/A", to=[], at=NOW, accepted=False)
    assert counter.round(NOW) == 1
    assert _counted(engine) == {
        ("normal", IN_PROGRESS): 4,
        ("normal", DOCUMENTS): 1,
        ("express", DOCUMENTS): 1,
    }
    with transaction(engine) as connection:
        confirmed, refused, _ = deliveries_of(connection, [package.id])
        save_deliveries(
            connection,
            [
                replace(confirmed, state=State.CONFIRMED, confirmed_at=NOW + timedelta(seconds=4)),
                replace(refused, state=State.REFUSED, ended_at=NOW),
            ],
        )
    assert counter.round(NOW + timedelta(seconds=30)) == 0
    assert counter.round(NOW + timedelta(seconds=61)) == 1
    assert _counted(engine)["normal", EDGES.index(5)] == 1
    assert _counted(engine)["normal", ENDED] == 1
    assert _counted(engine)["normal", IN_PROGRESS] == 2


def test_hours_that_were_never_counted_are_and_empty_ones_are_left_out(engine: sa.Engine) -> None:
    shelf, counter = Shelf(engine), Counter(engine)
    for hours in (0, 3, 100):
        shelf.put("họp", f"{hours}/A", at=NOW - timedelta(hours=hours))
    assert counter.round(NOW, most=2) == 2
    assert counter.round(NOW) == 1
    assert counter.round(NOW) == 0
    assert _counted(engine)["normal", DOCUMENTS] == 3


def test_the_backlog_of_an_hour_is_written_once(engine: sa.Engine) -> None:
    shelf, counter = Shelf(engine), Counter(engine)
    shelf.put("họp", "1/A", to=["o-1", "o-2"])
    shelf.put("họp", "2/A", to=["o-1"], state=State.HELD)
    shelf.put("họp", "3/A", to=["o-1"], state=State.CONFIRMED)
    counter.round(NOW)
    shelf.put("họp", "4/A", to=["o-1"])
    counter.round(NOW + timedelta(minutes=5))
    with transaction(engine) as connection:
        span = {"since": HOUR, "until": HOUR + timedelta(hours=1)}
        offices = {office.office_id: office.waiting for office in backlog(connection, **span)}
        (total,) = backlog(connection, **span, total=True)
        highest = highest_backlog(connection, **span, limit=1)
    assert offices == {"o-1": 2, "o-2": 1}
    assert (total.office_id, total.waiting) == (ALL, 3)
    assert highest == {"o-1": {HOUR.astimezone(VIETNAM).hour: 2}}
