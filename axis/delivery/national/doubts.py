"""Describe the doubts that remain where the national axis gives no way to keep an invariant.

A doubt changes no state. It is stored with its delivery, and recorded as ``reason`` in the ledger.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from axis.bilingual import BilingualText, localize
from axis.delivery.transport.causes import DUPLICATE_CAUSE, UNWANTED_COPY_CAUSE

UNANSWERED_CONFIRMATION_DOUBT: Final = "unanswered-confirmation"
OVERTAKEN_DOUBT: Final = "possibly-overtaken"
NEW_FILE_DOUBT: Final = "possible-new-file"
LATE_PACKAGE_DOUBT: Final = "earlier-package-late"
UNKNOWN_HISTORY_DOUBT: Final = "earlier-history-unknown"
UNNAMED_DOUBT: Final = "not-named"
#: The values of a delivery's doubt that say nothing about further or late copies of it.
NO_COPY_DOUBTS: Final = frozenset({None, LATE_PACKAGE_DOUBT, UNKNOWN_HISTORY_DOUBT, UNNAMED_DOUBT})

DELIVERY_DOUBTS: Final[Mapping[str, BilingualText]] = {
    DUPLICATE_CAUSE: localize(
        "may arrive twice through the national axis, also after a later change"
    ),
    UNWANTED_COPY_CAUSE: localize("may arrive through the national axis anyway"),
    UNANSWERED_CONFIRMATION_DOUBT: localize(
        "may arrive twice if the office has changed its registration at the national axis"
    ),
    OVERTAKEN_DOUBT: localize(
        "may arrive through the national axis after its own recall or update"
    ),
    LATE_PACKAGE_DOUBT: localize(
        "applied before an earlier package came from the national axis; check the recipients"
    ),
    UNKNOWN_HISTORY_DOUBT: localize(
        "first sent through the national axis; check which version this office has"
    ),
    UNNAMED_DOUBT: localize(
        "the update does not address this office, so the national axis may not pass it on"
    ),
    NEW_FILE_DOUBT: localize(
        "taken for the file that the office has given back; send a correction as a new file"
    ),
}
