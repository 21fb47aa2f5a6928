"""Plan the number, sizes, receivers and status replies of one day's packages.

In July 2025 the national axis and VDXP carried 2.8 million packages in 31 days, or 90,323 a day. Of
these, 61 % are statuses of about 2 kB. Of the documents, 60 % have 30 kB, 30 % 200 kB, 9 % 1 MB and
1 % 10 MB. Each goes to 3.6 offices on average. Here every status replies to a delivery of the same
day. A replying office sends 01 (arrived) and then 03 (registered), and enough offices reply for
statuses to make up 61 %.
"""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

PACKAGES_PER_DAY: Final = 90_323  #: packages
STATUS_SHARE: Final = 0.61  #: share of the packages
#: (share of the documents, size of the package in bytes)
SIZE_DISTRIBUTION: Final = ((0.60, 30_000), (0.30, 200_000), (0.09, 1_000_000), (0.01, 10_000_000))
RECIPIENT_COUNTS: Final = (1, 1, 1, 2, 2, 3, 4, 5, 7, 10)  #: equally frequent; 3.6 on average
REPLY_STATUS_CODES: Final = ("01", "03")  #: status codes that an answering office sends, in order


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentPlan:
    """The sender, receivers and size of a document that a benchmark will send."""

    number: int
    sender: str  #: OrganId
    to: tuple[str, ...]
    size_bytes: int  #: approximate size of the package
    answering: frozenset[str]  #: offices of ``to`` that send the statuses 01 and 03


def plan_traffic(scale: float, codes: Sequence[str], *, seed: int = 1) -> list[DocumentPlan]:
    """Generate a reproducible list of documents for all or part of a day's traffic.

    The numbers of documents by size and by receivers are fixed, so that two runs have the same
    load. Only the order, the senders and the receivers are random.

    Args:
        scale: part of the day; 1 is the whole day.
        codes: codes of the offices that send and receive; more than ten.
        seed: seed of the random generator.
    """
    rng = random.Random(seed)  # noqa: S311  not used for security
    packages = round(PACKAGES_PER_DAY * scale)
    documents = max(1, round(packages * (1 - STATUS_SHARE)))
    sizes = _distribute_sizes(documents)
    receiver_counts = [
        RECIPIENT_COUNTS[number % len(RECIPIENT_COUNTS)] for number in range(documents)
    ]
    rng.shuffle(sizes)
    rng.shuffle(receiver_counts)
    answers = _select_evenly(
        (packages - documents) // len(REPLY_STATUS_CODES), sum(receiver_counts)
    )
    plans = []
    for number, (size, count) in enumerate(zip(sizes, receiver_counts, strict=True)):
        sender, *to = rng.sample(codes, count + 1)
        plans.append(
            DocumentPlan(
                number=number,
                sender=sender,
                to=tuple(to),
                size_bytes=size,
                answering=frozenset(code for code in to if next(answers)),
            )
        )
    return plans


def _distribute_sizes(documents: int) -> list[int]:
    sizes = [size for share, size in SIZE_DISTRIBUTION for _ in range(round(share * documents))]
    usual = SIZE_DISTRIBUTION[0][1]
    return (sizes + [usual] * documents)[:documents]


def _select_evenly(chosen: int, places: int) -> Iterator[bool]:
    """Yield a sequence of booleans in which the true values are evenly spaced.

    The sequence has ``places`` values, and ``chosen`` of them are true.
    """
    for place in range(places):
        yield (place + 1) * chosen // places > place * chosen // places
