"""The route and OpenAPI definitions of the REST operations for receiving packages."""

from __future__ import annotations

from typing import Final

from adapters.rest.mailbox import list_confirmed_deliveries, list_mailbox
from adapters.rest.operation import (
    ApiContent,
    ApiOperation,
    ApiParameter,
    make_boolean_parameter,
    make_integer_parameter,
)
from adapters.rest.receiving import (
    confirm_deliveries,
    confirm_delivery,
    download_delivery_body,
    get_delivery_status,
    refuse_delivery,
)
from adapters.rest.schemas import (
    Confirming,
    Delivery,
    Mailbox,
    Refusing,
    Stepped,
    SteppedList,
)
from adapters.rest.sending_table import BODY_RESPONSES
from axis.trust.access.values import AccessScope

_DELIVERY_EXAMPLE: Final = {"delivery_id": "77b1f0de-52c1-5c39-8f0e-2a1f4d3c9b10"}

OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/mailbox",
        name="listMailbox",
        group="Receiving",
        summary="List the system's pending deliveries, ordered by urgency and then by age",
        description=(
            "A delivery stays in the mailbox until it is confirmed. If the mailbox is "
            "empty, `wait` keeps the request open until a delivery arrives or the time is "
            "up. Pass the `cursor` from the previous response to list only newer "
            "deliveries. After a few minutes, a cursor restarts from the beginning of the "
            "mailbox."
        ),
        handler=list_mailbox,
        scope=AccessScope.RECEIVE,
        query=(
            make_integer_parameter(
                "limit", "Maximum number of deliveries to return", least=1, most=500, default=100
            ),
            make_integer_parameter(
                "wait",
                "Maximum number of seconds to wait if the mailbox is empty",
                most=3600,
                default=0,
            ),
            ApiParameter(name="cursor", meaning="The `cursor` value from the previous response"),
            ApiParameter(
                name="office", meaning="Return only deliveries for the office with this code"
            ),
            make_boolean_parameter(
                "attachments",
                "Include the attachment reports of the first 100 deliveries, up to 1 MiB in all",
            ),
            ApiParameter(
                name="takes",
                meaning=(
                    "Set to `connection-check` if the system supports connection checks. "
                    "When no delivery is pending, the mailbox may then contain an item of "
                    "this `kind`. Confirm the item without fetching or storing it."
                ),
            ),
        ),
        headers=(
            ApiParameter(
                name="Axis-Agent-Version",
                meaning="Set by an office agent. States its version, which the console shows.",
            ),
            ApiParameter(
                name="Axis-Agent-Backup",
                meaning="Set by an office agent. States the time of its last backup (RFC 3339).",
            ),
        ),
        answers={200: ApiContent(meaning="The pending deliveries", shape=Mailbox)},
    ),
    ApiOperation(
        method="GET",
        path="/mailbox/confirmed",
        name="listConfirmedDeliveries",
        group="Receiving",
        summary="List confirmed deliveries, oldest first, to fetch them again after a restore",
        handler=list_confirmed_deliveries,
        scope=AccessScope.RECEIVE,
        query=(
            ApiParameter(name="since", meaning="Earliest time of confirmation; by default, now"),
            make_integer_parameter("limit", "Page size", least=1, most=500, default=100),
            ApiParameter(name="cursor", meaning="The `cursor` value from the previous response"),
        ),
        answers={200: ApiContent(meaning="The confirmed deliveries", shape=Mailbox)},
    ),
    ApiOperation(
        method="GET",
        path="/deliveries/{delivery_id}",
        name="showDelivery",
        group="Receiving",
        summary="Get the state of a delivery",
        handler=get_delivery_status,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        answers={200: ApiContent(meaning="The delivery", shape=Delivery)},
    ),
    ApiOperation(
        method="GET",
        path="/deliveries/{delivery_id}/body",
        name="fetchBody",
        group="Receiving",
        summary="Download a delivery's package exactly as the sender signed it",
        handler=download_delivery_body,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        headers=(
            ApiParameter(name="Range", meaning="A single byte range, such as `bytes=1000000-`"),
            ApiParameter(
                name="If-None-Match",
                meaning="ETag of the content that the caller has already downloaded",
            ),
        ),
        answers=BODY_RESPONSES,
    ),
    ApiOperation(
        method="POST",
        path="/deliveries/{delivery_id}/confirm",
        name="confirmDelivery",
        group="Receiving",
        summary="Confirm that the system has stored a fetched delivery (idempotent)",
        handler=confirm_delivery,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        answers={200: ApiContent(meaning="Confirmed", shape=Stepped)},
    ),
    ApiOperation(
        method="POST",
        path="/deliveries/{delivery_id}/refuse",
        name="refuseDelivery",
        group="Receiving",
        summary="Refuse a delivery that the system cannot process",
        description="If a clerk refuses the document, send a separate status package with "
        "status 02 "
        "instead.",
        handler=refuse_delivery,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        body=ApiContent(
            meaning="The reason for the refusal",
            shape=Refusing,
            example={"why": "không mở được tệp"},
        ),
        answers={200: ApiContent(meaning="Refused", shape=Stepped)},
    ),
    ApiOperation(
        method="POST",
        path="/deliveries/confirm",
        name="confirmDeliveries",
        group="Receiving",
        summary="Confirm several deliveries and get a separate result for each",
        handler=confirm_deliveries,
        scope=AccessScope.RECEIVE,
        query=(
            make_boolean_parameter(
                "receipts",
                "Include the first 20 ledger entries of each of the first 100 deliveries",
            ),
            make_integer_parameter(
                "wait",
                "Number of seconds to wait until the receipts are signed. At most 5 are used.",
                most=3600,
                default=0,
            ),
        ),
        body=ApiContent(
            meaning="The IDs of the deliveries",
            shape=Confirming,
            example={"delivery_ids": [_DELIVERY_EXAMPLE["delivery_id"]]},
        ),
        answers={
            200: ApiContent(
                meaning="The result for each delivery, in request order", shape=SteppedList
            )
        },
    ),
)
