"""REST operations for ledger receipts, package histories, checkpoints and proofs."""

from __future__ import annotations

import base64
from datetime import datetime
from typing import Final
from uuid import UUID

from adapters.rest.operation import Content, Operation, integer
from adapters.rest.receiving import own_delivery
from adapters.rest.request import Call
from adapters.rest.response import Answer, as_json, as_text
from adapters.rest.schemas import Shape, Steps, steps_of
from adapters.rest.sending import own_package
from axis.errors import AxisError
from axis.ledger.merkle import consistency_proof
from axis.ledger.tiles import TileNodes
from axis.services.ledger.checkpoints import newest_checkpoint, newest_log, newest_note
from axis.services.ledger.receipts import ReceiptsRequest, receipt_of_entry, receipts_received
from axis.services.ledger.signing import folder_of, signer_of
from axis.services.search.trace.history import gather_package
from axis.services.search.trace.timeline import tell
from axis.trust.access.values import Scope

TEXT: Final = "text/plain"


class Told(Shape, frozen=True):
    """One thing that happened, as a sentence."""

    at: datetime
    event: str
    text: str
    index: int | None
    delivery_id: UUID | None


class History(Shape, frozen=True):
    """What happened to a package, in the order of time."""

    title: str
    items: list[Told]


class Growth(Shape, frozen=True):
    """A proof that the log only grew (RFC 9162 §2.1.4)."""

    log: int
    old: int
    new: int
    path: list[str]  #: hashes in Base64


async def package_receipts(call: Call) -> Answer:
    """Return the ledger entries of a package that the caller sent."""
    skip, limit = _page_of(call)
    request = ReceiptsRequest(
        package_id=call.identifier("package_id"),
        system_id=call.caller.system_id,
        skip=skip,
        limit=limit,
    )
    return as_json(steps_of(await call.installation.receipts_sent(request)))


async def delivery_receipts(call: Call) -> Answer:
    """Return the ledger entries of a delivery to the caller, and its package's acceptance."""
    skip, limit = _page_of(call)
    delivery = (await own_delivery(call)).delivery
    installation = call.installation
    page = await installation.in_thread(
        receipts_received, installation.receipts, delivery, skip=skip, limit=limit
    )
    return as_json(steps_of(page))


async def history(call: Call) -> Answer:
    """Return the history of a package."""
    verdict, lang = await own_package(call), call.lang

    def read() -> History:
        found = gather_package(call.installation.engine, verdict.package, verdict.deliveries)
        (chapter,) = tell(found, lang=lang, name_of=lambda code: code)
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

    return as_json(await call.installation.in_thread(read))


async def receipt(call: Call) -> Answer:
    """Return one receipt, if the caller is a party to its entry."""
    entry_id, system_id = call.identifier("entry_id"), call.caller.system_id
    installation = call.installation

    def read() -> str:
        return str(receipt_of_entry(installation.receipts, entry_id, system_id=system_id).proof)

    return as_text(await installation.in_thread(read))


async def checkpoint(call: Call) -> Answer:
    """Return the newest checkpoint, with cosignatures if enough witnesses have signed."""
    installation = call.installation
    note = await installation.in_thread(newest_note, installation.engine, installation.settings)
    return as_text(note)


async def key(call: Call) -> Answer:
    """Return the key that verifies checkpoints."""
    installation = call.installation

    def read() -> str:
        return f"{signer_of(installation.settings, newest_log(installation.engine)).verifier}\n"

    return as_text(await installation.in_thread(read))


async def consistency(call: Call) -> Answer:
    """Return a consistency proof between two sizes of the ledger log."""
    old = call.integer("old", 0, most=2**53)
    new = call.integer("new", 0, most=2**53)
    log = call.integer("log", 0, most=9999) if call.text("log") is not None else None

    def read() -> Growth:
        signed = newest_checkpoint(call.installation.engine, log)
        size = new or signed.size
        if not 0 < old <= size <= signed.size:
            raise AxisError(
                "http.parameter", name="old", reason=f"1 to {size}, which is at most {signed.size}"
            )
        tiles = folder_of(call.installation.settings, signed.log)
        path = consistency_proof(TileNodes(tiles.read, size), old, size)
        return Growth(
            log=signed.log,
            old=old,
            new=size,
            path=[base64.b64encode(node).decode() for node in path],
        )

    return as_json(await call.installation.in_thread(read))


def _page_of(call: Call) -> tuple[int, int]:
    skip = call.integer("skip", 0, most=10**6)
    return skip, call.integer("limit", 200, least=1, most=500)


_PACKAGE: Final = {"package_id": "5d0c4f5e-0f0a-5d0e-9a44-1c7d0b5e2f10"}
_DELIVERY: Final = {"delivery_id": "77b1f0de-52c1-5c39-8f0e-2a1f4d3c9b10"}
_ENTRY: Final = {"entry_id": "1e1d6c5a-33b2-5d7c-8f00-6d2f7a9b4c55"}

_PAGE: Final = (
    integer("skip", "Steps to leave out", most=10**6, default=0),
    integer("limit", "Steps in an answer", least=1, most=500, default=200),
)

OPERATIONS: Final = (
    Operation(
        method="GET",
        path="/packages/{package_id}/receipts",
        name="listPackageReceipts",
        group="Sending",
        summary="List the steps of a package, each with its receipt once it is signed for",
        handler=package_receipts,
        scope=Scope.SEND,
        path_examples=_PACKAGE,
        query=_PAGE,
        answers={200: Content(meaning="The steps", shape=Steps)},
    ),
    Operation(
        method="GET",
        path="/packages/{package_id}/history",
        name="tellPackage",
        group="Sending",
        summary="Tell what happened to a package, in sentences",
        handler=history,
        scope=Scope.SEND,
        path_examples=_PACKAGE,
        answers={200: Content(meaning="The story", shape=History)},
    ),
    Operation(
        method="GET",
        path="/deliveries/{delivery_id}/receipts",
        name="listDeliveryReceipts",
        group="Receiving",
        summary="List the steps of a delivery, each with its receipt once it is signed for",
        handler=delivery_receipts,
        scope=Scope.RECEIVE,
        path_examples=_DELIVERY,
        query=_PAGE,
        answers={200: Content(meaning="The steps", shape=Steps)},
    ),
    Operation(
        method="GET",
        path="/ledger/entries/{entry_id}/receipt",
        name="takeReceipt",
        group="Ledger",
        summary="Take one receipt, where the caller is a party to it",
        handler=receipt,
        path_examples=_ENTRY,
        answers={200: Content(meaning="C2SP tlog-proof", media=(TEXT,))},
    ),
    Operation(
        method="GET",
        path="/ledger/checkpoint",
        name="showCheckpoint",
        group="Ledger",
        summary="Take the newest signed checkpoint",
        handler=checkpoint,
        public=True,
        answers={200: Content(meaning="C2SP tlog-checkpoint", media=(TEXT,))},
    ),
    Operation(
        method="GET",
        path="/ledger/key",
        name="showKey",
        group="Ledger",
        summary="Take the key that checkpoints are verified with",
        handler=key,
        public=True,
        answers={200: Content(meaning="A verifier key in one line", media=(TEXT,))},
    ),
    Operation(
        method="GET",
        path="/ledger/consistency",
        name="proveGrowth",
        group="Ledger",
        summary="Prove that the log only grew from one size to another",
        handler=consistency,
        public=True,
        query=(
            integer("old", "Size of the checkpoint kept", least=1, most=2**53, default=1),
            integer("new", "Size of the newer one; 0: the newest", most=2**53, default=0),
            integer("log", "Year of the log; default: the newest", most=9999, default=0),
        ),
        answers={200: Content(meaning="The proof", shape=Growth)},
    ),
)
