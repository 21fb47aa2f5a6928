"""Summarise the deliveries of a package with many receivers, counting them by state."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from axis.bilingual import BilingualText
from axis.delivery.progress import DocumentProgress
from axis.delivery.states import DeliveryState
from axis.errors import Lang
from axis.services.search.trace.timeline import PackageTimeline

#: Packages to more offices than this are summarised.
MAX_DETAILED_RECEIVERS: Final = 12

#: Maximum number of unconfirmed offices that are listed by name.
MAX_LISTED_UNCONFIRMED: Final = 20

#: Names of the transport states, for officials.
DELIVERY_STATE_LABELS: Final[Mapping[DeliveryState, BilingualText]] = {
    DeliveryState.HELD: BilingualText(en="held", vi="đang tạm giữ"),
    DeliveryState.ROUTED: BilingualText(en="in transit", vi="đang chuyển"),
    DeliveryState.OFFERED: BilingualText(en="notified", vi="đã thông báo cho hệ thống nhận"),
    DeliveryState.FETCHED: BilingualText(
        en="fetched but not yet confirmed", vi="đã tải về nhưng chưa xác nhận"
    ),
    DeliveryState.CONFIRMED: BilingualText(en="confirmed", vi="đã xác nhận"),
    DeliveryState.REFUSED: BilingualText(
        en="refused by the recipient's system", vi="bị hệ thống nhận từ chối"
    ),
    DeliveryState.EXPIRED: BilingualText(en="expired", vi="quá hạn chuyển phát"),
    DeliveryState.RECALLED: BilingualText(en="recalled", vi="đã thu hồi"),
    DeliveryState.UNDELIVERABLE: BilingualText(en="undeliverable", vi="không chuyển phát được"),
    DeliveryState.REDIRECTED: BilingualText(en="redirected", vi="đã chuyển hướng"),
    DeliveryState.PARKED: BilingualText(en="parked", vi="đang tạm dừng"),
}

#: Names of the overall progress of a document, for officials.
PROGRESS_LABELS: Final[Mapping[DocumentProgress, BilingualText]] = {
    DocumentProgress.REFUSED: BilingualText(en="refused by the axis", vi="bị Trục từ chối"),
    DocumentProgress.STUCK: BilingualText(en="held or parked", vi="tạm giữ hoặc tạm dừng"),
    DocumentProgress.NOWHERE: BilingualText(en="no recipients", vi="không có nơi nhận"),
    DocumentProgress.UNDER_WAY: BilingualText(en="in transit", vi="đang chuyển"),
    DocumentProgress.PARTLY: BilingualText(en="partially delivered", vi="một số nơi đã nhận"),
    DocumentProgress.DELIVERED: BilingualText(en="delivered", vi="tất cả nơi nhận đã nhận"),
    DocumentProgress.ENDED: BilingualText(
        en="finished, delivered to some recipients only", vi="đã kết thúc, có nơi không nhận được"
    ),
    DocumentProgress.FAILED: BilingualText(
        en="not delivered to any recipient", vi="không nơi nào nhận được"
    ),
    DocumentProgress.RECALLED: BilingualText(en="recalled", vi="đã thu hồi"),
}


def has_many_receivers(chapter: PackageTimeline) -> bool:
    """Return whether a package has too many receivers to show the history of each."""
    return len(chapter.deliveries) > MAX_DETAILED_RECEIVERS


def summarize_deliveries(
    chapter: PackageTimeline, *, lang: Lang, name_of: Callable[[str], str]
) -> Iterator[str]:
    """Yield text lines that count deliveries by state and list the unconfirmed receivers."""
    total = len(chapter.deliveries)
    counts = Counter(delivery.state for delivery in chapter.deliveries)
    parts = [
        f"{counts[state]} {DELIVERY_STATE_LABELS[state].in_language(lang)}"
        for state in DELIVERY_STATE_LABELS
        if counts[state]
    ]
    noun = BilingualText(en="recipients", vi="nơi nhận").in_language(lang)
    yield f"{total} {noun}: {', '.join(parts)}"
    unconfirmed = [
        delivery for delivery in chapter.deliveries if delivery.state is not DeliveryState.CONFIRMED
    ]
    for delivery in unconfirmed[:MAX_LISTED_UNCONFIRMED]:
        state = DELIVERY_STATE_LABELS[delivery.state].in_language(lang)
        yield f"  {name_of(delivery.address)}: {state}"
    if len(unconfirmed) > MAX_LISTED_UNCONFIRMED:
        rest = len(unconfirmed) - MAX_LISTED_UNCONFIRMED
        more = BilingualText(en=f"and {rest} more", vi=f"và {rest} nơi nhận khác")
        yield f"  … {more.in_language(lang)}"
