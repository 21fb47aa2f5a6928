"""REST operations for ledger receipts, package histories, checkpoints and proofs."""

from __future__ import annotations

import base64
from collections.abc import Awaitable, Callable
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Final
from uuid import UUID

from adapters.gateway.admission import get_ticket
from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response, make_text_response
from adapters.rest.operation import ApiContent, ApiOperation, make_integer_parameter
from adapters.rest.receiving import load_own_delivery
from adapters.rest.schemas import ApiSchema, Steps, to_api_receipts
from adapters.rest.sending import load_own_package
from axis.errors import AxisError
from axis.ledger.merkle import build_consistency_proof
from axis.ledger.tiles import TileNodes
from axis.services.documents.history import load_package_history
from axis.services.ledger.checkpoints import (
    get_latest_checkpoint,
    get_latest_checkpoint_note,
    get_latest_log,
)
from axis.services.ledger.log_tiles import open_log_tiles
from axis.services.ledger.receipts import (
    ReceiptPage,
    ReceiptsRequest,
    RecipientReceiptsRequest,
    get_entry_receipt,
)
from axis.services.ledger.signature_wait import BRIEF_WAIT_S
from axis.services.ledger.signing import load_ledger_key
from axis.services.status.timeline import build_timelines
from axis.trust.access.values import AccessScope

TEXT_MEDIA_TYPE: Final = "text/plain"


class Told(ApiSchema, frozen=True):
    """One event in a package's history, with a human-readable description."""

    at: datetime  #: The time of the event.
    event: str  #: The kind of event.
    text: str  #: The event as a sentence, in the language of `Accept-Language`.
    index: int | None  #: The position of its entry in the ledger's log, once it has one.
    delivery_id: UUID | None  #: The delivery that the event concerns, if any.


class History(ApiSchema, frozen=True):
    """A package's events in chronological order."""

    title: str  #: A heading that names the document.
    items: list[Told]  #: The events.


class Growth(ApiSchema, frozen=True):
    """A consistency proof that shows that the ledger is append-only (RFC 9162 §2.1.4)."""

    log: int  #: The number of the log, normally its year.
    old: int  #: The size of the log at the older checkpoint.
    new: int  #: The size of the log at the newer checkpoint.
    path: list[str]  #: The hashes of the proof in Base64.


async def list_package_receipts(call: RestRequest) -> ApiResponse:
    """Return the ledger entries for a package that the caller sent."""
    skip, limit = _parse_page_parameters(call)
    request = ReceiptsRequest(
        package_id=call.get_path_uuid("package_id"),
        system_id=call.caller.system_id,
        skip=skip,
        limit=limit,
    )
    load = call.installation.get_sender_receipts
    try:
        return await _respond_when_signed(call, partial(load, request))
    except AxisError as error:
        if error.code != "package.unknown":
            raise
    # The caller is not the submitter, but it may act for the sending office.
    submitter = (await load_own_package(call)).package.system_id
    return await _respond_when_signed(call, partial(load, replace(request, system_id=submitter)))


async def list_delivery_receipts(call: RestRequest) -> ApiResponse:
    """Return the ledger entries for a delivery that the caller received.

    The entry that records the package's acceptance is included.
    """
    skip, limit = _parse_page_parameters(call)
    delivery = (await load_own_delivery(call)).delivery
    request = RecipientReceiptsRequest(delivery, skip, limit)
    load = call.installation.recipient_receipts.submit
    return await _respond_when_signed(call, partial(load, request))


async def _respond_when_signed(
    call: RestRequest, load: Callable[[], Awaitable[ReceiptPage]]
) -> ApiResponse:
    """Return a page of receipts, after a brief wait for the notary if some are not signed yet."""
    page = await call.installation.signatures.load_signed(
        load, ReceiptPage.is_signed, pause=get_ticket(call.scope).pause
    )
    return make_json_response(to_api_receipts(page))


async def get_package_history(call: RestRequest) -> ApiResponse:
    """Return the history of a package."""
    verdict, lang = await load_own_package(call), call.lang

    def read() -> History:
        found = load_package_history(call.installation.engine, verdict.package, verdict.deliveries)
        (chapter,) = build_timelines(found, lang=lang, name_of=lambda code: code)
        return History(
            title=chapter.title,
            items=[
                Told(
                    at=line.at,
                    event=line.event,
                    text=line.text,
                    index=line.index,
                    delivery_id=line.delivery_id,
                )
                for line in chapter.lines
            ],
        )

    return make_json_response(await call.installation.in_thread(read))


async def get_receipt(call: RestRequest) -> ApiResponse:
    """Return the receipt for a ledger entry that involves the caller."""
    entry_id, system_id = call.get_path_uuid("entry_id"), call.caller.system_id
    installation = call.installation

    def read() -> str:
        can_read = partial(installation.offices.can_read_package, system_id, at=call.now)
        receipt = get_entry_receipt(
            installation.receipts, entry_id, system_id=system_id, can_read_package=can_read
        )
        return str(receipt.proof)

    try:
        return make_text_response(await installation.in_thread(read))
    except AxisError as error:
        if error.code != "ledger.unknown":
            raise
    # The entry may only be waiting for the notary.
    await get_ticket(call.scope).pause(installation.signatures.wait(BRIEF_WAIT_S))
    return make_text_response(await installation.in_thread(read))


async def get_checkpoint(call: RestRequest) -> ApiResponse:
    """Return the latest ledger checkpoint.

    It includes cosignatures if enough witnesses have signed.
    """
    installation = call.installation
    note = await installation.in_thread(
        get_latest_checkpoint_note, installation.engine, installation.settings
    )
    return make_text_response(note)


async def get_verifier_key(call: RestRequest) -> ApiResponse:
    """Return the key that verifies checkpoints."""
    installation = call.installation

    def read() -> str:
        log = get_latest_log(installation.engine)
        return f"{load_ledger_key(installation.engine, installation.settings, log)}\n"

    return make_text_response(await installation.in_thread(read))


async def get_consistency_proof(call: RestRequest) -> ApiResponse:
    """Return a consistency proof between two sizes of the ledger log."""
    old = call.get_query_int("old", 0, most=2**53)
    new = call.get_query_int("new", 0, most=2**53)
    log = (
        call.get_query_int("log", 0, most=9999) if call.get_query_text("log") is not None else None
    )

    def read() -> Growth:
        signed = get_latest_checkpoint(call.installation.engine, log)
        size = new or signed.size
        if not 0 < old <= size <= signed.size:
            raise AxisError(
                "http.parameter",
                name="old",
                reason=f"expected a size from 1 to {size}; the newer size must not exceed "
                f"{signed.size}",
            )
        tiles = open_log_tiles(call.installation.engine, call.installation.settings, signed.log)
        path = build_consistency_proof(TileNodes(tiles.read, size), old, size)
        return Growth(
            log=signed.log,
            old=old,
            new=size,
            path=[base64.b64encode(node).decode() for node in path],
        )

    return make_json_response(await call.installation.in_thread(read))


def _parse_page_parameters(call: RestRequest) -> tuple[int, int]:
    skip = call.get_query_int("skip", 0, most=10**6)
    return skip, call.get_query_int("limit", 200, least=1, most=500)


_PACKAGE_EXAMPLE: Final = {"package_id": "5d0c4f5e-0f0a-5d0e-9a44-1c7d0b5e2f10"}
_DELIVERY_EXAMPLE: Final = {"delivery_id": "77b1f0de-52c1-5c39-8f0e-2a1f4d3c9b10"}
_ENTRY_EXAMPLE: Final = {"entry_id": "1e1d6c5a-33b2-5d7c-8f00-6d2f7a9b4c55"}

_PAGE_PARAMETERS: Final = (
    make_integer_parameter("skip", "Number of ledger entries to skip", most=10**6, default=0),
    make_integer_parameter(
        "limit", "Maximum number of ledger entries to return", least=1, most=500, default=200
    ),
)

OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/packages/{package_id}/receipts",
        name="listPackageReceipts",
        group="Sending",
        summary="List a package's ledger entries, with their receipts once signed",
        handler=list_package_receipts,
        scope=AccessScope.SEND,
        path_examples=_PACKAGE_EXAMPLE,
        query=_PAGE_PARAMETERS,
        answers={200: ApiContent(meaning="The ledger entries and their receipts", shape=Steps)},
    ),
    ApiOperation(
        method="GET",
        path="/packages/{package_id}/history",
        name="tellPackage",
        group="Sending",
        summary="Get the history of a package in plain language",
        handler=get_package_history,
        scope=AccessScope.SEND,
        path_examples=_PACKAGE_EXAMPLE,
        answers={200: ApiContent(meaning="The history of the package", shape=History)},
    ),
    ApiOperation(
        method="GET",
        path="/deliveries/{delivery_id}/receipts",
        name="listDeliveryReceipts",
        group="Receiving",
        summary="List a delivery's ledger entries, with their receipts once signed",
        handler=list_delivery_receipts,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        query=_PAGE_PARAMETERS,
        answers={200: ApiContent(meaning="The ledger entries and their receipts", shape=Steps)},
    ),
    ApiOperation(
        method="GET",
        path="/ledger/entries/{entry_id}/receipt",
        name="takeReceipt",
        group="Ledger",
        summary="Get the receipt for a ledger entry that involves the caller",
        handler=get_receipt,
        path_examples=_ENTRY_EXAMPLE,
        answers={
            200: ApiContent(
                meaning="The receipt in C2SP tlog-proof format", media=(TEXT_MEDIA_TYPE,)
            )
        },
    ),
    ApiOperation(
        method="GET",
        path="/ledger/checkpoint",
        name="showCheckpoint",
        group="Ledger",
        summary="Get the latest signed checkpoint",
        handler=get_checkpoint,
        public=True,
        answers={
            200: ApiContent(
                meaning="The checkpoint in C2SP tlog-checkpoint format", media=(TEXT_MEDIA_TYPE,)
            )
        },
    ),
    ApiOperation(
        method="GET",
        path="/ledger/key",
        name="showKey",
        group="Ledger",
        summary="Get the public key for verifying checkpoints",
        handler=get_verifier_key,
        public=True,
        answers={
            200: ApiContent(
                meaning="The verifier key as a single line of text", media=(TEXT_MEDIA_TYPE,)
            )
        },
    ),
    ApiOperation(
        method="GET",
        path="/ledger/consistency",
        name="proveGrowth",
        group="Ledger",
        summary="Get a consistency proof between two ledger sizes",
        handler=get_consistency_proof,
        public=True,
        query=(
            make_integer_parameter(
                "old", "Ledger size at the older checkpoint", least=1, most=2**53, default=1
            ),
            make_integer_parameter(
                "new",
                "Ledger size at the newer checkpoint. Use 0 for the latest checkpoint.",
                most=2**53,
                default=0,
            ),
            make_integer_parameter(
                "log",
                "Number at the end of the origin. Default: the latest log.",
                most=9999,
                default=0,
            ),
        ),
        answers={200: ApiContent(meaning="The consistency proof", shape=Growth)},
    ),
)
