"""Summarise the deliveries of a package with many receivers, counting them by state."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from axis.delivery.progress import DocumentProgress
from axis.delivery.states import DeliveryState
from axis.errors import Lang
from axis.services.search.trace.timeline import PackageTimeline

#: Packages to more offices than this are summarised.
MAX_DETAILED_RECEIVERS: Final = 12

#: Maximum number of unconfirmed offices that are listed by name.
MAX_LISTED_UNCONFIRMED: Final = 20

#: Names of the transport states, for officials.
DELIVERY_STATE_LABELS: Final[Mapping[DeliveryState, tuple[str, str]]] = {
    DeliveryState.HELD: ("held", "đang tạm giữ"),
    DeliveryState.ROUTED: ("in transit", "đang chuyển"),
    DeliveryState.OFFERED: ("notified", "đã thông báo cho hệ thống nhận"),
    DeliveryState.FETCHED: ("fetched but not yet confirmed", "đã tải về nhưng chưa xác nhận"),
    DeliveryState.CONFIRMED: ("confirmed", "đã xác nhận"),
    DeliveryState.REFUSED: ("refused by the recipient's system", "bị hệ thống nhận từ chối"),
    DeliveryState.EXPIRED: ("expired", "quá hạn chuyển phát"),
    DeliveryState.RECALLED: ("recalled", "đã thu hồi"),
    DeliveryState.UNDELIVERABLE: ("undeliverable", "không chuyển phát được"),
    DeliveryState.REDIRECTED: ("redirected", "đã chuyển hướng"),
    DeliveryState.PARKED: ("parked", "đang tạm dừng"),
}

#: Names of the overall progress of a document, for officials.
PROGRESS_LABELS: Final[Mapping[DocumentProgress, tuple[str, str]]] = {
    DocumentProgress.REFUSED: ("refused by the axis", "bị Trục từ chối"),
    DocumentProgress.STUCK: ("held or parked", "tạm giữ hoặc tạm dừng"),
    DocumentProgress.NOWHERE: ("no recipients", "không có nơi nhận"),
    DocumentProgress.UNDER_WAY: ("in transit", "đang chuyển"),
    DocumentProgress.PARTLY: ("partially delivered", "một số nơi đã nhận"),
    DocumentProgress.DELIVERED: ("delivered", "tất cả nơi nhận đã nhận"),
    DocumentProgress.ENDED: (
        "finished, delivered to some recipients only",
        "đã kết thúc, có nơi không nhận được",
    ),
    DocumentProgress.FAILED: ("not delivered to any recipient", "không nơi nào nhận được"),
    DocumentProgress.RECALLED: ("recalled", "đã thu hồi"),
}


def has_many_receivers(chapter: PackageTimeline) -> bool:
    """Return whether a package has too many receivers to show the history of each."""
    return len(chapter.deliveries) > MAX_DETAILED_RECEIVERS


def summarize_deliveries(
    chapter: PackageTimeline, *, lang: Lang, name_of: Callable[[str], str]
) -> Iterator[str]:
    """Yield text lines that count deliveries by state and list the unconfirmed receivers."""
    lang_index = 1 if lang == "vi" else 0
    total = len(chapter.deliveries)
    counts = Counter(delivery.state for delivery in chapter.deliveries)
    parts = [
        f"{counts[state]} {DELIVERY_STATE_LABELS[state][lang_index]}"
        for state in DELIVERY_STATE_LABELS
        if counts[state]
    ]
    yield f"{total} {('recipients', 'nơi nhận')[lang_index]}: {', '.join(parts)}"
    unconfirmed = [
        delivery for delivery in chapter.deliveries if delivery.state is not DeliveryState.CONFIRMED
    ]
    for delivery in unconfirmed[:MAX_LISTED_UNCONFIRMED]:
        yield f"  {name_of(delivery.address)}: {DELIVERY_STATE_LABELS[delivery.state][lang_index]}"
    if len(unconfirmed) > MAX_LISTED_UNCONFIRMED:
        rest = len(unconfirmed) - MAX_LISTED_UNCONFIRMED
        yield f"  … {('and', 'và')[lang_index]} {rest} {('more', 'nơi nhận khác')[lang_index]}"
