"""Plans the traffic of one day: number and size of the packages, receivers, and answers.

In July 2025 the national axis and VDXP carried 2.8 million packages in 31 days: 90,323 a day. Of
these, 61 % are statuses of about 2 kB. Of the documents, 60 % have 30 kB, 30 % 200 kB, 9 % 1 MB and
1 % 10 MB; each goes to 3.6 offices on average. Here every status answers a delivery of the same
day: an answering office sends 01 (arrived) and then 03 (registered), so often that statuses make up
61 %.
"""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

DAY: Final = 90_323  #: packages
STATUSES: Final = 0.61  #: share of the packages
#: (share of the documents, size of the package in bytes)
SIZES: Final = ((0.60, 30_000), (0.30, 200_000), (0.09, 1_000_000), (0.01, 10_000_000))
RECIPIENTS: Final = (1, 1, 1, 2, 2, 3, 4, 5, 7, 10)  #: equally frequent; 3.6 on average
ANSWERS: Final = ("01", "03")  #: status codes that an answering office sends, in order


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentPlan:
    """A document that is to be sent."""

    number: int
    sender: str  #: OrganId
    to: tuple[str, ...]
    size_bytes: int  #: approximate size of the package
    answering: frozenset[str]  #: offices of ``to`` that send the statuses 01 and 03


def plan(scale: float, codes: Sequence[str], *, seed: int = 1) -> list[DocumentPlan]:
    """Return the documents of a day or of a part of it; equal seeds give equal plans.

    The numbers of documents by size and by receivers are fixed, so that two runs have the same
    load. Only the order, the senders and the receivers are random.

    Args:
        scale: part of the day; 1 is the whole day.
        codes: codes of the offices that send and receive; more than ten.
        seed: seed of the random generator.
    """
    chance = random.Random(seed)  # noqa: S311  not used for security
    packages = round(DAY * scale)
    documents = max(1, round(packages * (1 - STATUSES)))
    sizes = _shared_out(documents)
    many = [RECIPIENTS[number % len(RECIPIENTS)] for number in range(documents)]
    chance.shuffle(sizes)
    chance.shuffle(many)
    answers = _spread((packages - documents) // len(ANSWERS), sum(many))
    plans = []
    for number, (size, count) in enumerate(zip(sizes, many, strict=True)):
        sender, *to = chance.sample(codes, count + 1)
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


def _shared_out(documents: int) -> list[int]:
    sizes = [size for share, size in SIZES for _ in range(round(share * documents))]
    usual = SIZES[0][1]
    return (sizes + [usual] * documents)[:documents]


def _spread(chosen: int, places: int) -> Iterator[bool]:
    """Yield for each of ``places`` whether it is chosen; the chosen ones are spread evenly."""
    for place in range(places):
        yield (place + 1) * chosen // places > place * chosen // places
