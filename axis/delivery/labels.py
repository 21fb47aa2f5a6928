"""Names of delivery states, business statuses and request outcomes in both languages."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from axis.bilingual import BilingualText, localize
from axis.delivery.model.status_rules import ChangeOutcome
from axis.delivery.transport.states import DeliveryState

#: Names of the transport states, for officials.
DELIVERY_STATE_LABELS: Final[Mapping[DeliveryState, BilingualText]] = {
    DeliveryState.HELD: localize("held", context="delivery state"),
    DeliveryState.ROUTED: localize("in transit"),
    DeliveryState.OFFERED: localize("notified"),
    DeliveryState.FETCHED: localize("fetched but not yet confirmed"),
    DeliveryState.CONFIRMED: localize("confirmed"),
    DeliveryState.REFUSED: localize("refused by the recipient's system"),
    DeliveryState.EXPIRED: localize("expired", context="delivery state"),
    DeliveryState.RECALLED: localize("recalled"),
    DeliveryState.UNDELIVERABLE: localize("undeliverable", context="delivery state"),
    DeliveryState.REDIRECTED: localize("redirected"),
    DeliveryState.PARKED: localize("parked", context="delivery state"),
}


#: Names of the business statuses of QCVN 102, for officials.
BUSINESS_STATUS_LABELS: Final[Mapping[str, BilingualText]] = {
    "01": localize("01, arrived"),
    "02": localize("02, refused"),
    "03": localize("03, registered"),
    "04": localize("04, assigned"),
    "05": localize("05, in progress"),
    "06": localize("06, completed"),
    "13": localize("13, recall requested"),
    "15": localize("15, update or recall accepted"),
    "16": localize("16, update or recall refused"),
}

REQUEST_OUTCOME_LABELS: Final[Mapping[ChangeOutcome, BilingualText]] = {
    ChangeOutcome.PENDING: localize("not answered yet"),
    ChangeOutcome.STOPPED: localize("stopped before delivery", context="delivery state"),
    ChangeOutcome.AGREED: localize("agreed (15)"),
    ChangeOutcome.REFUSED: localize("declined (16)"),
    ChangeOutcome.MOOT: localize("no answer needed"),
    ChangeOutcome.UNKNOWN: localize("outcome unknown"),
}
