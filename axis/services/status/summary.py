"""Summarise the deliveries of a package with many receivers, counting them by state."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from axis.bilingual import BilingualText, localize
from axis.delivery.labels import DELIVERY_STATE_LABELS
from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import OUTCOME_CAUSES
from axis.delivery.transport.progress import DocumentProgress
from axis.delivery.transport.states import DeliveryState
from axis.errors import Lang
from axis.services.status.timeline import PackageTimeline

#: Packages to more offices than this are summarised.
MAX_DETAILED_RECEIVERS: Final = 12

#: Maximum number of unconfirmed offices that are listed by name.
MAX_LISTED_UNCONFIRMED: Final = 20


#: Names of the overall progress of a document, for officials.
PROGRESS_LABELS: Final[Mapping[DocumentProgress, BilingualText]] = {
    DocumentProgress.REFUSED: localize("refused by the axis"),
    DocumentProgress.STUCK: localize("held or parked"),
    DocumentProgress.NOWHERE: localize("no recipients"),
    DocumentProgress.UNDER_WAY: localize("in transit"),
    DocumentProgress.PARTLY: localize("partially delivered"),
    DocumentProgress.DELIVERED: localize("delivered", context="all recipients"),
    DocumentProgress.ENDED: localize("finished, delivered to some recipients only"),
    DocumentProgress.FAILED: localize("not delivered to any recipient"),
    DocumentProgress.RECALLED: localize("recalled"),
}


def name_delivery_state(state: DeliveryState, cause: str | None, lang: Lang) -> str:
    """Return the name of a delivery's state, or the text of a cause that replaces it."""
    outcome = OUTCOME_CAUSES.get(cause or "")
    return outcome.get_text(lang) if outcome else DELIVERY_STATE_LABELS[state].in_language(lang)


def count_state_names(
    deliveries: Iterable[Delivery],
    order: Iterable[DeliveryState],
    lang: Lang,
    count_of: Callable[[Delivery], int] = lambda _: 1,
) -> list[tuple[DeliveryState, str, int]]:
    """Count deliveries by the names of their states, in the given order of states."""
    counts = Counter[tuple[DeliveryState, str]]()
    for each in deliveries:
        name = name_delivery_state(each.state, each.held_reason, lang)
        counts[each.state, name] += count_of(each)
    return [(s, name, n) for state in order for (s, name), n in counts.items() if s is state]


def has_many_receivers(chapter: PackageTimeline) -> bool:
    """Return whether a package has too many receivers to show the history of each."""
    return len(chapter.deliveries) > MAX_DETAILED_RECEIVERS


def summarize_deliveries(
    chapter: PackageTimeline, *, lang: Lang, name_of: Callable[[str], str]
) -> Iterator[str]:
    """Yield text lines that count deliveries by state and list the unconfirmed receivers."""
    total = len(chapter.deliveries)
    counts = count_state_names(chapter.deliveries, DELIVERY_STATE_LABELS, lang)
    parts = [f"{count} {name}" for _, name, count in counts]
    noun = localize("recipients").in_language(lang)
    yield f"{total} {noun}: {', '.join(parts)}"
    unconfirmed = [
        delivery for delivery in chapter.deliveries if delivery.state is not DeliveryState.CONFIRMED
    ]
    for delivery in unconfirmed[:MAX_LISTED_UNCONFIRMED]:
        state = name_delivery_state(delivery.state, delivery.held_reason, lang)
        yield f"  {name_of(delivery.address)}: {state}"
    if len(unconfirmed) > MAX_LISTED_UNCONFIRMED:
        rest = len(unconfirmed) - MAX_LISTED_UNCONFIRMED
        more = localize("and {rest} more", rest=rest)
        yield f"  … {more.in_language(lang)}"
