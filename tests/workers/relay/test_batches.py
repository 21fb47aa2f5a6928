"""A large batch is recorded in several transactions, in order, and no package is split."""

from __future__ import annotations

from types import SimpleNamespace
from typing import TYPE_CHECKING, cast

from axis.broker.consumer import ConsumedMessage
from axis.workers.relay.batches import BatchOutcome, ValidatedBatch

if TYPE_CHECKING:
    from axis.services.packages.verdicts import ValidatedPackage


def taken(tag: int) -> ConsumedMessage:
    return ConsumedMessage(body=b"", delivery_tag=tag, redelivered=False, tries=0)


def examined(*deliveries: int) -> ValidatedBatch:
    """A batch whose packages have so many receivers; those without any are to be retried."""
    batch = [taken(tag) for tag in range(len(deliveries))]
    judged = [
        (
            taken,
            cast(
                "ValidatedPackage",
                SimpleNamespace(admission=SimpleNamespace(routes=(None,) * count)),
            ),
        )
        for taken, count in zip(batch, deliveries, strict=True)
        if count
    ]
    outcome = BatchOutcome(
        postponed=[taken for taken, count in zip(batch, deliveries, strict=True) if not count],
        parked=batch[:1],
        began=1.5,
    )
    outcome.stages.add({"examine": 2.0})
    return ValidatedBatch(messages=batch, packages=judged, outcome=outcome)


def tags(part: ValidatedBatch) -> list[int]:
    return [taken.delivery_tag for taken in part.messages]


def test_a_batch_with_few_deliveries_is_one_part() -> None:
    whole = examined(1, 2, 3)
    assert list(whole.split(most=6)) == [whole]


def test_parts_follow_the_order_and_a_package_that_makes_more_stands_alone() -> None:
    parts = list(examined(1, 1, 9, 1, 0, 2, 3).split(most=3))
    assert [tags(part) for part in parts] == [[0, 1], [2], [3, 4, 5], [6]]
    assert [[taken.delivery_tag for taken, _ in part.packages] for part in parts] == [
        [0, 1],
        [2],
        [3, 5],
        [6],
    ]


def test_each_part_has_its_own_outcome_and_what_examining_cost_is_told_once() -> None:
    parts = list(examined(1, 0, 3, 0, 3).split(most=3))
    assert [[taken.delivery_tag for taken in part.outcome.postponed] for part in parts] == [
        [1],
        [3],
        [],
    ]
    assert [[taken.delivery_tag for taken in part.outcome.parked] for part in parts] == [
        [0],
        [],
        [],
    ]
    assert [part.outcome.stages.cpu_s for part in parts] == [{"examine": 2.0}, {}, {}]
    assert {part.outcome.began for part in parts} == {1.5}
