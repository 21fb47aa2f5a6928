"""The express lane of the intake is guessed from the first bytes of a package."""

from __future__ import annotations

import pytest

from axis.delivery.transport.lanes import PriorityLane
from axis.services.packages.urgency import SCANNED_BYTES, PriorityScanner
from tests.support.documents import document, package


def lane_of(body: bytes, piece: int = 1000) -> PriorityLane:
    scanner = PriorityScanner()
    for start in range(0, len(body), piece):
        scanner.feed(body[start : start + piece])
    return scanner.lane


@pytest.mark.parametrize(
    ("priority", "lane"),
    [(0, PriorityLane.NORMAL), (1, PriorityLane.EXPRESS), (4, PriorityLane.EXPRESS)],
)
@pytest.mark.parametrize("piece", [1, 7, 100_000])
def test_the_priority_is_found_however_the_package_is_cut(
    priority: int, lane: PriorityLane, piece: int
) -> None:
    assert lane_of(package(document(priority=priority)), piece) is lane


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"<Priority>9</Priority>",
        b"<Priority></Priority>",
        b"Priority>3</",
        b"\xff" * 1000,
        b" " * SCANNED_BYTES + b"<Priority>3</Priority>",
    ],
)
def test_what_says_nothing_in_time_goes_the_normal_way(body: bytes) -> None:
    assert lane_of(body) is PriorityLane.NORMAL
