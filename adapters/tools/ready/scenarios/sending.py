"""Scenarios in which the vendor's system sends documents and receives their statuses."""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.requirements import (
    MUST_CONFIRM,
    MUST_FETCH,
    MUST_RECALL,
    MUST_SEND,
    MUST_SEND_ANOTHER,
)
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import fetch_vendor_document, require, send_statuses
from axis.bilingual import localize
from axis.envelope.values import BusinessType, StatusCode

_REQUIRE_CONFIRMATION: Final = require(MUST_FETCH, MUST_CONFIRM)

SENDING_SCENARIOS: Final = (
    VendorScenario(
        name="sending",
        title=localize("your system sends a document"),
        steps=(require(MUST_SEND),),
        hint=localize(
            "From must name an office that your system serves, and the package must be signed with "
            "that office's certificate"
        ),
    ),
    VendorScenario(
        name="status-order",
        title=localize("statuses for your document arrive out of order (03 before 01)"),
        steps=(
            require(MUST_SEND),
            send_statuses(StatusCode.REGISTERED, StatusCode.ARRIVED),
            _REQUIRE_CONFIRMATION,
        ),
        hint=localize("confirm the late status, but do not reset the document's status to 01"),
    ),
    VendorScenario(
        name="recalling",
        title=localize(
            "your system recalls a document, and a late status arrives before the response to the "
            "recall"
        ),
        steps=(
            require(MUST_SEND),
            fetch_vendor_document(),
            send_statuses(StatusCode.ARRIVED),
            require(MUST_RECALL),
            send_statuses(
                StatusCode.REGISTERED, StatusCode.CHANGE_AGREED, about=BusinessType.RECALL
            ),
            _REQUIRE_CONFIRMATION,
        ),
        hint=localize(
            "continue to confirm statuses for a recalled document; only status 15 or 16 is a "
            "response to the recall"
        ),
    ),
    VendorScenario(
        name="refused",
        title=localize("the recipient refuses your document (status 02)"),
        steps=(
            require(MUST_SEND_ANOTHER),
            send_statuses(StatusCode.REFUSED),
            _REQUIRE_CONFIRMATION,
        ),
        hint=localize("show the reason given in Description to the user who sent the document"),
    ),
)
