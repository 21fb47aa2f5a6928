"""Scenarios about the recipients, identifiers and signers of documents."""

from __future__ import annotations

from datetime import timedelta
from typing import Final

from adapters.tools.demo.country import PROVINCE
from adapters.tools.ready.practice import COMMUNE, MERGED_OFFICE
from adapters.tools.ready.requirements import MUST_CONFIRM, MUST_FETCH, MUST_REPORT_STATUS
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import (
    require,
    resend_document,
    send_circular,
    send_document,
    send_redirected_document,
    send_with_expiring_certificate,
    stop_interruptions,
)
from adapters.tools.ready.variants import reuse_previous_document_id
from axis.bilingual import localize

_REQUIRE_STATUS: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS)

OFFICE_SCENARIOS: Final = (
    VendorScenario(
        name="two-offices",
        title=localize("a document is addressed to two offices that your system serves"),
        steps=(send_document(PROVINCE, COMMUNE), _REQUIRE_STATUS),
        hint=localize(
            "the two deliveries have the same DocumentId, so distinguish them by delivery ID"
        ),
    ),
    VendorScenario(
        name="many-recipients",
        title=localize("a document has many recipients, including one of your offices"),
        steps=(send_circular(), _REQUIRE_STATUS),
        hint=localize(
            "look for your offices in every To element; a document can have 5,000 recipients"
        ),
    ),
    VendorScenario(
        name="merged",
        title=localize(
            "a document is addressed to the former code of an office that was merged into yours"
        ),
        steps=(send_document(MERGED_OFFICE), _REQUIRE_STATUS),
        hint=localize(
            "the code in To no longer belongs to one of your offices; the delivery identifies the "
            "successor office"
        ),
    ),
    VendorScenario(
        name="redirected",
        title=localize("a document addressed to another office is redirected to your office"),
        steps=(send_redirected_document(), _REQUIRE_STATUS),
        hint=localize(
            "your office is not listed in To; the delivery identifies the actual recipient"
        ),
    ),
    VendorScenario(
        name="duplicate",
        title=localize("the sender signs the same document again and resends it"),
        steps=(
            send_document(),
            require(MUST_FETCH, MUST_CONFIRM),
            resend_document(),
            require(MUST_FETCH, MUST_CONFIRM),
        ),
        hint=localize(
            "confirm the second delivery as well, even if you keep only one copy of the document"
        ),
    ),
    VendorScenario(
        name="one-id",
        title=localize("two different documents from the same sender have the same DocumentId"),
        steps=(
            send_document(),
            send_document(
                subject="V/v việc khác, trùng DocumentId", variant=reuse_previous_document_id
            ),
            _REQUIRE_STATUS,
        ),
        hint=localize(
            "keep both documents; a DocumentId is entered manually and is not guaranteed to be "
            "unique"
        ),
    ),
    VendorScenario(
        name="certificate-ends-soon",
        title=localize("the sender's certificate expires in three days"),
        steps=(send_with_expiring_certificate(timedelta(days=3)), _REQUIRE_STATUS),
        hint=localize("a certificate remains valid until the moment it expires"),
    ),
    VendorScenario(
        name="certificate-ended",
        title=localize("the sender's certificate expired after the document was signed"),
        steps=(
            send_with_expiring_certificate(timedelta(seconds=4), is_over=True),
            stop_interruptions(),
            _REQUIRE_STATUS,
        ),
        hint=localize(
            "validate the certificate as of the time when the axis accepted the document, not the "
            "current time"
        ),
    ),
)
