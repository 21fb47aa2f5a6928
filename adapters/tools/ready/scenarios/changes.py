"""Scenarios with recalls, updates and replacements of documents that were received."""

from __future__ import annotations

from typing import Final

from adapters.tools.demo.country import PROVINCE
from adapters.tools.ready.practice import COMMUNE
from adapters.tools.ready.recorder import RequestInterruption
from adapters.tools.ready.requirements import MUST_ANSWER_CHANGE, MUST_CONFIRM, MUST_FETCH
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import require, send_change, send_document, stop_interruptions
from axis.bilingual import localize
from axis.envelope.values import BusinessType

_REQUIRE_CONFIRMATION: Final = require(MUST_FETCH, MUST_CONFIRM)
_REQUIRE_ANSWER: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_ANSWER_CHANGE)

CHANGE_SCENARIOS: Final = (
    VendorScenario(
        name="update",
        title=localize("a document that you have received is updated"),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.UPDATE),
            _REQUIRE_ANSWER,
        ),
        hint=localize(
            "an update has the same DocumentId as the original document, so do not discard it as a "
            "duplicate"
        ),
    ),
    VendorScenario(
        name="update-early",
        title=localize("an update arrives before the original document has been fetched"),
        steps=(
            send_document(interrupted=RequestInterruption.BUSY),
            send_change(BusinessType.UPDATE),
            stop_interruptions(),
            _REQUIRE_ANSWER,
        ),
        hint=localize("keep the update until the original document is available, and accept both"),
    ),
    VendorScenario(
        name="update-twice",
        title=localize("a document is updated a second time"),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.UPDATE),
            _REQUIRE_ANSWER,
            send_change(BusinessType.UPDATE),
            _REQUIRE_ANSWER,
        ),
        hint=localize("each update requires a separate response"),
    ),
    VendorScenario(
        name="replacement",
        title=localize("a document that you have received is replaced by a new document"),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.REPLACE),
            _REQUIRE_ANSWER,
        ),
        hint=localize(
            "ReplacementInfo identifies the replaced document; the new document has its own "
            "DocumentId"
        ),
    ),
    VendorScenario(
        name="recall-after-reading",
        title=localize("a document that you have received is recalled"),
        steps=(
            send_document(),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.RECALL),
            _REQUIRE_ANSWER,
        ),
        hint=localize("a clerk must decide on the recall; until then, the sender sees no response"),
    ),
    VendorScenario(
        name="recall-before-reading",
        title=localize("a document is recalled before your system has fetched it"),
        steps=(
            send_document(interrupted=RequestInterruption.BUSY),
            send_change(BusinessType.RECALL),
            stop_interruptions(),
            _REQUIRE_CONFIRMATION,
        ),
        hint=localize("a recall can refer to a document that your system never received"),
    ),
    VendorScenario(
        name="recall-for-one",
        title=localize("a document sent to two of your offices is recalled from only one of them"),
        steps=(
            send_document(PROVINCE, COMMUNE),
            _REQUIRE_CONFIRMATION,
            send_change(BusinessType.RECALL, COMMUNE),
            _REQUIRE_ANSWER,
        ),
        hint=localize(
            "the office that is not named in the recall keeps the document and does not respond"
        ),
    ),
)
