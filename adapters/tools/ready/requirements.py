"""Define the requirements for a vendor's system, each with advice for fixing a failure."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from adapters.tools.ready.records import (
    ScenarioRecords,
    has_answered_all_changes,
    has_confirmed_all,
    has_fetched_all,
    has_fetched_all_completely,
    has_fetched_attachment,
    has_polled_while_refused,
    has_recalled_document,
    has_refused_none,
    has_replied_to_document,
    has_reported_all_statuses,
    has_resent_package,
    has_sent_document,
    has_unanswered_document,
)
from axis.bilingual import BilingualText, localize


@dataclass(frozen=True, slots=True, kw_only=True)
class VendorRequirement:
    """A requirement that the vendor's system must meet in a scenario."""

    code: str  #: failure code if the requirement is not met
    wants: BilingualText
    fix: BilingualText
    is_met: Callable[[ScenarioRecords], bool]


MUST_FETCH: Final = VendorRequirement(
    code="not-fetched",
    wants=localize("fetch every delivery"),
    fix=localize(
        "poll the mailbox regularly (HTTP: GET /v1/mailbox, VXP: getReceivedEdocList for both edoc "
        "and status, AMQP: consume both queues) and fetch every listed delivery; after an error or "
        "HTTP 503, retry the same request"
    ),
    is_met=has_fetched_all,
)
MUST_REFETCH: Final = VendorRequirement(
    code="not-whole",
    wants=localize("fetch the package again after an interrupted download"),
    fix=localize(
        "check the length or SHA-256 hash before you store a package, and fetch the package again "
        "if it is incomplete; confirm only complete packages"
    ),
    is_met=has_fetched_all_completely,
)
MUST_CONFIRM: Final = VendorRequirement(
    code="not-confirmed",
    wants=localize("store and confirm every delivery"),
    fix=localize(
        "after storing a package, confirm it with its delivery ID (HTTP: POST "
        "/v1/deliveries/ID/confirm, VXP: updateStatus with the docId and done, AMQP: "
        "request.confirm)"
    ),
    is_met=has_confirmed_all,
)
MUST_REPORT_STATUS: Final = VendorRequirement(
    code="not-reported",
    wants=localize("send a status for each recipient office (01 on arrival, 03 on registration)"),
    fix=localize(
        "send a status package for each delivery; set From to the receiving office, and copy the "
        "document's OrganId, Code and DocumentId into ResponseFor unchanged"
    ),
    is_met=has_reported_all_statuses,
)
MUST_ANSWER_CHANGE: Final = VendorRequirement(
    code="not-answered",
    wants=localize("respond to the request with status 15 (agreed) or 16 (refused)"),
    fix=localize(
        "show the request to the clerk, and send status 15 or 16 for the document that the request "
        "changes"
    ),
    is_met=has_answered_all_changes,
)
MUST_SEND: Final = VendorRequirement(
    code="not-sent",
    wants=localize("send a document to 000.00.00.G22 (do this now in your system)"),
    fix=localize(
        "create a document addressed to 000.00.00.G22, sign it and submit it (HTTP: POST "
        "/v1/packages, VXP: sendEdoc, AMQP: submit)"
    ),
    is_met=has_sent_document,
)
MUST_SEND_ANOTHER: Final = VendorRequirement(
    code="not-sent",
    wants=localize("send another document to 000.00.00.G22 (do this now in your system)"),
    fix=MUST_SEND.fix,
    is_met=has_unanswered_document,
)
MUST_RECALL: Final = VendorRequirement(
    code="not-recalled",
    wants=localize("recall a document that you sent to 000.00.00.G22 (do this now in your system)"),
    fix=localize(
        "send the document again with BussinessDocType set to 1, the original DocumentId in "
        "Bussiness/DocumentId, and a reason for the recall"
    ),
    is_met=has_recalled_document,
)
MUST_REPLY: Final = VendorRequirement(
    code="not-replied",
    wants=localize("reply to the document before its due date (do this now in your system)"),
    fix=localize(
        "send a reply to 000.00.00.G22 with the original document's OrganId, Code and DocumentId "
        "in ResponseFor"
    ),
    is_met=has_replied_to_document,
)
MUST_KEEP_POLLING: Final = VendorRequirement(
    code="not-asked",
    wants=localize("keep polling for documents while the axis refuses requests"),
    fix=localize("keep polling the mailbox after any error, and notify an administrator"),
    is_met=has_polled_while_refused,
)
MUST_RESEND: Final = VendorRequirement(
    code="not-sent-again",
    wants=localize("resend the identical package after the response was lost"),
    fix=localize(
        "store the signed package before sending it, and resend that file until you receive a "
        "response; a regenerated package counts as a new package"
    ),
    is_met=has_resent_package,
)
MUST_FETCH_ATTACHMENTS: Final = VendorRequirement(
    code="part-not-fetched",
    wants=localize("fetch the detached attachment"),
    fix=localize(
        "after fetching the package, fetch each detached attachment that it refers to (HTTP: GET "
        "/v1/deliveries/ID/parts, AMQP: request.fetch with part), and only then confirm the "
        "delivery"
    ),
    is_met=has_fetched_attachment,
)
#: Checked in every scenario, without being listed in its steps.
MUST_NOT_REFUSE: Final = VendorRequirement(
    code="delivery-refused",
    wants=localize("accept every delivery"),
    fix=localize(
        "check your system's log to find out why it reported that it cannot store the delivery; if "
        "a clerk rejects a document, send status 02 instead of refusing the delivery"
    ),
    is_met=has_refused_none,
)
