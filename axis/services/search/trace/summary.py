"""Summarise the deliveries of a package with many receivers, counting them by state."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from axis.delivery.progress import Sum
from axis.delivery.states import State
from axis.errors import Lang
from axis.services.search.trace.timeline import Chapter

#: Packages to more offices than this are summarised.
TOLD_ONE_BY_ONE: Final = 12

#: Maximum number of unconfirmed offices that are listed by name.
NAMED: Final = 20

#: Names of the transport states, for officials.
STATES: Final[Mapping[State, tuple[str, str]]] = {
    State.HELD: ("held", "đang giữ lại"),
    State.ROUTED: ("on the way", "đang chuyển"),
    State.OFFERED: ("offered to their systems", "đã báo hệ thống nhận"),
    State.FETCHED: ("taken, not yet confirmed", "đã tải, chưa xác nhận"),
    State.CONFIRMED: ("confirmed", "đã xác nhận"),
    State.REFUSED: ("refused by their systems", "hệ thống nhận từ chối"),
    State.EXPIRED: ("expired", "hết hạn"),
    State.RECALLED: ("recalled", "đã thu hồi"),
    State.UNDELIVERABLE: ("undeliverable", "không giao được"),
    State.REDIRECTED: ("redirected", "đã chuyển hướng"),
    State.PARKED: ("parked", "đang chờ xử lý"),
}

#: Names of the overall progress of a document, for officials.
SUMS: Final[Mapping[Sum, tuple[str, str]]] = {
    Sum.NOWHERE: ("no addressees", "không có nơi nhận"),
    Sum.UNDER_WAY: ("on its way", "đang chuyển"),
    Sum.PARTLY: ("partly delivered", "một số nơi đã nhận"),
    Sum.DELIVERED: ("delivered", "tất cả đã nhận"),
    Sum.ENDED: ("ended, not everybody has it", "kết thúc, không phải nơi nào cũng nhận"),
    Sum.FAILED: ("nobody has it", "không nơi nào nhận"),
    Sum.RECALLED: ("recalled", "đã thu hồi"),
}


def is_summed_up(chapter: Chapter) -> bool:
    """Return whether a package has too many receivers to show the history of each."""
    return len(chapter.deliveries) > TOLD_ONE_BY_ONE


def sum_up(chapter: Chapter, *, lang: Lang, name_of: Callable[[str], str]) -> Iterator[str]:
    """Yield lines with the number of deliveries in each state, then the unconfirmed receivers."""
    lang_index = 1 if lang == "vi" else 0
    total = len(chapter.deliveries)
    counts = Counter(delivery.state for delivery in chapter.deliveries)
    parts = [f"{counts[state]} {STATES[state][lang_index]}" for state in STATES if counts[state]]
    yield f"{total} {('addressees', 'nơi nhận')[lang_index]}: {', '.join(parts)}"
    unconfirmed = [delivery for delivery in chapter.deliveries if delivery.state is not State.CONFIRMED]
    for delivery in unconfirmed[:NAMED]:
        yield f"  {name_of(delivery.address)}: {STATES[delivery.state][lang_index]}"
    if len(unconfirmed) > NAMED:
        rest = len(unconfirmed) - NAMED
        yield f"  … {('and', 'và')[lang_index]} {rest} {('more', 'nơi khác')[lang_index]}"
