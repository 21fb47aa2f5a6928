"""REST operations for ledger receipts, package histories, checkpoints and proofs."""

from __future__ import annotations

import base64
from datetime import datetime
from typing import Final
from uuid import UUID

from adapters.rest.operation import ApiContent, ApiOperation, make_integer_parameter
from adapters.rest.receiving import load_own_delivery
from adapters.rest.request import RestRequest
from adapters.rest.response import ApiResponse, make_json_response, make_text_response
from adapters.rest.schemas import ApiSchema, Steps, to_api_receipts
from adapters.rest.sending import load_own_package
from axis.errors import AxisError
from axis.ledger.merkle import build_consistency_proof
from axis.ledger.tiles import TileNodes
from axis.services.ledger.checkpoints import (
    get_latest_checkpoint,
    get_latest_checkpoint_note,
    get_latest_log,
)
from axis.services.ledger.receipts import (
    ReceiptsRequest,
    get_entry_receipt,
    list_recipient_receipts,
)
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.services.search.trace.history import load_package_history
from axis.services.search.trace.timeline import build_timelines
from axis.trust.access.values import AccessScope

TEXT_MEDIA_TYPE: Final = "text/plain"


class Told(ApiSchema, frozen=True):
    """One event in a package's history, with a human-readable description."""

    at: datetime
    event: str
    text: str
    index: int | None
    delivery_id: UUID | None


class History(ApiSchema, frozen=True):
    """A package's events in chronological order."""

    title: str
    items: list[Told]


class Growth(ApiSchema, frozen=True):
    """A consistency proof that shows that the ledger is append-only (RFC 9162 §2.1.4)."""

    log: int
    old: int
    new: int
    path: list[str]  #: hashes in Base64


async def list_package_receipts(call: RestRequest) -> ApiResponse:
    """Return the ledger entries for a package that the caller sent."""
    skip, limit = _parse_page_parameters(call)
    request = ReceiptsRequest(
        package_id=call.get_path_uuid("package_id"),
        system_id=call.caller.system_id,
        skip=skip,
        limit=limit,
    )
    return make_json_response(to_api_receipts(await call.installation.get_sender_receipts(request)))


async def list_delivery_receipts(call: RestRequest) -> ApiResponse:
    """Return the ledger entries for a delivery that the caller received.

    The entry that records the package's acceptance is included.
    """
    skip, limit = _parse_page_parameters(call)
    delivery = (await load_own_delivery(call)).delivery
    installation = call.installation
    page = await installation.in_thread(
        list_recipient_receipts, installation.receipts, delivery, skip=skip, limit=limit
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
        return str(get_entry_receipt(installation.receipts, entry_id, system_id=system_id).proof)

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
        return f"{load_log_signer(installation.settings, log).verifier}\n"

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
                "http.parameter", name="old", reason=f"1 to {size}, which is at most {signed.size}"
            )
        tiles = get_tile_folder(call.installation.settings, signed.log)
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
    make_integer_parameter("skip", "Steps to leave out", most=10**6, default=0),
    make_integer_parameter("limit", "Steps in an answer", least=1, most=500, default=200),
)

OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/packages/{package_id}/receipts",
        name="listPackageReceipts",
        group="Sending",
        summary="List the steps of a package, each with its receipt once it is signed for",
        handler=list_package_receipts,
        scope=AccessScope.SEND,
        path_examples=_PACKAGE_EXAMPLE,
        query=_PAGE_PARAMETERS,
        answers={200: ApiContent(meaning="The steps", shape=Steps)},
    ),
    ApiOperation(
        method="GET",
        path="/packages/{package_id}/history",
        name="tellPackage",
        group="Sending",
        summary="Tell what happened to a package, in sentences",
        handler=get_package_history,
        scope=AccessScope.SEND,
        path_examples=_PACKAGE_EXAMPLE,
        answers={200: ApiContent(meaning="The story", shape=History)},
    ),
    ApiOperation(
        method="GET",
        path="/deliveries/{delivery_id}/receipts",
        name="listDeliveryReceipts",
        group="Receiving",
        summary="List the steps of a delivery, each with its receipt once it is signed for",
        handler=list_delivery_receipts,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        query=_PAGE_PARAMETERS,
        answers={200: ApiContent(meaning="The steps", shape=Steps)},
    ),
    ApiOperation(
        method="GET",
        path="/ledger/entries/{entry_id}/receipt",
        name="takeReceipt",
        group="Ledger",
        summary="Take one receipt, where the caller is a party to it",
        handler=get_receipt,
        path_examples=_ENTRY_EXAMPLE,
        answers={200: ApiContent(meaning="C2SP tlog-proof", media=(TEXT_MEDIA_TYPE,))},
    ),
    ApiOperation(
        method="GET",
        path="/ledger/checkpoint",
        name="showCheckpoint",
        group="Ledger",
        summary="Take the newest signed checkpoint",
        handler=get_checkpoint,
        public=True,
        answers={200: ApiContent(meaning="C2SP tlog-checkpoint", media=(TEXT_MEDIA_TYPE,))},
    ),
    ApiOperation(
        method="GET",
        path="/ledger/key",
        name="showKey",
        group="Ledger",
        summary="Take the key that checkpoints are verified with",
        handler=get_verifier_key,
        public=True,
        answers={200: ApiContent(meaning="A verifier key in one line", media=(TEXT_MEDIA_TYPE,))},
    ),
    ApiOperation(
        method="GET",
        path="/ledger/consistency",
        name="proveGrowth",
        group="Ledger",
        summary="Prove that the log only grew from one size to another",
        handler=get_consistency_proof,
        public=True,
        query=(
            make_integer_parameter(
                "old", "Size of the checkpoint kept", least=1, most=2**53, default=1
            ),
            make_integer_parameter(
                "new", "Size of the newer one; 0: the newest", most=2**53, default=0
            ),
            make_integer_parameter(
                "log", "Year of the log; default: the newest", most=9999, default=0
            ),
        ),
        answers={200: ApiContent(meaning="The proof", shape=Growth)},
    ),
)
