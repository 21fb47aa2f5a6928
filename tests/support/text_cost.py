"""Find text fields whose cost grows faster than their length, by comparing CPU times."""

from __future__ import annotations

import math
import random
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

#: Patterns and Unicode normalisation most often fail on these, so every sample has a run of each.
COMMON_UNITS: Final = (" ", "\u0301\u0323")
OTHER_UNITS: Final = (
    *"a1./-,;:=@?\"'\\([{<&%_*#\n\tđ\u00a0\u200b",
    *("a ", "1 ", "1.", "1,", "1/", "- ", "(1", "()", "[]", '\\"', "a@", "a=", "\r\n", "số ", "aù"),
)
#: What surrounds the repetitions. Many patterns fail only at the end of an almost valid text.
FRAMES: Final = (("1", "2/A"), ("", "!"), ('a="', '"'))
#: The small input is a quarter of the large one. Linear work grows 4 times, and quadratic 16 times.
_MAX_GROWTH: Final = 8
#: Less additional work than this (s) cannot be told from noise.
_MIN_EXTRA_S: Final = 0.02
#: A text is cheap if the lowest of this many measurements is.
_ROUNDS: Final = 2
#: If one comparison in seven is wrong, this lead gives about one wrong result in 8,000.
_DECISIVE_LEAD: Final = 5
_SHORT: Final = 16


@dataclass(frozen=True)
class TextField:
    """A field, and a function that submits an otherwise valid request with a text in it."""

    name: str
    submit: Callable[[str], object]
    size: int = 8_000  #: of the large input, in characters


def list_costly_fields(fields: Iterable[TextField], *, is_sample: bool) -> list[str]:
    """Return a line for each costly field. A sample has one or two texts, seeded by its name."""
    return [line for field in fields for line in _check_field(field, is_sample)]


def _check_field(field: TextField, is_sample: bool) -> Iterator[str]:
    chance = random.Random(field.name)
    texts = [((unit,), chance.choice(FRAMES)) for unit in COMMON_UNITS + OTHER_UNITS]
    if is_sample:
        texts = chance.sample(texts, 1) if chance.random() < 1 / 3 else []
    texts.insert(0, (COMMON_UNITS, FRAMES[0]))
    usual_s = 0.0  # the cost of a short text, which is measured only when it is needed
    for units, frame in texts:
        measure = partial(_measure, field, units, frame)
        large_s, short_s = measure(field.size), math.inf
        for _ in range(_ROUNDS):
            if large_s - usual_s < _MIN_EXTRA_S:
                break
            usual_s = short_s = min(short_s, measure(_SHORT))
            if large_s - short_s < _MIN_EXTRA_S:
                break
            large_s = min(large_s, measure(field.size))
        else:
            checks = (_grows_fast, _keeps_growing)
            if all(_usually_holds(partial(each, measure, field.size, short_s)) for each in checks):
                yield f"{field.name}: {units!a} in {frame}: {short_s:.3f} s, then {large_s:.3f} s"
                return


def _grows_fast(measure: Callable[[int], float], size: int, short_s: float) -> bool:
    small_s, extra_s = measure(size // 4), measure(size) - short_s
    return extra_s >= max(_MIN_EXTRA_S, _MAX_GROWTH * (small_s - short_s), small_s)


def _keeps_growing(measure: Callable[[int], float], size: int, short_s: float) -> bool:
    """Rule out a slower but linear path that begins between the small and the large size.

    A text of twice the size then costs at most twice as much, instead of four times as much or
    being refused.
    """
    extra_s = measure(size) - short_s
    return not extra_s / 2 < measure(2 * size) - short_s < 3 * extra_s


def _usually_holds(compare: Callable[[], bool]) -> bool:
    """Repeat a comparison of two adjacent measurements until one outcome clearly leads.

    A shared core changes its speed by a factor of two for seconds at a time, which changes CPU
    times too. Times from different moments, such as minima, are therefore not comparable.
    """
    lead = 0
    while abs(lead) < _DECISIVE_LEAD:
        lead += 1 if compare() else -1
    return lead > 0


def _measure(field: TextField, units: Sequence[str], frame: tuple[str, str], size: int) -> float:
    length = (size - len("".join(frame))) // len(units)
    # A character counts as at most two bytes, so that twice the size still fits into a URL.
    runs = (unit * int(length / max(len(unit), len(unit.encode()) / 2)) for unit in units)
    text = "".join([frame[0], *runs, frame[1]])
    started = time.process_time()
    field.submit(text)
    return time.process_time() - started
