"""The HTTP API of the witness, which cosigns checkpoints and shows its verifier key."""

from __future__ import annotations

from starlette.applications import Starlette
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from axis.errors import AxisError
from axis.ledger.note import VerifierKey
from axis.services.ledger.witness.errors import (
    OldSizeMismatchError,
    SameSizeContradictionError,
    WitnessError,
)
from axis.services.ledger.witness.validation import MAX_REQUEST_BYTES
from axis.services.ledger.witness.witness import CheckpointWitness


def create_witness_app(witness: CheckpointWitness, key: VerifierKey) -> Starlette:
    """Return the ASGI application of a witness."""

    async def add_checkpoint(request: Request) -> Response:
        body = b""
        async for chunk in request.stream():
            body += chunk
            if len(body) > MAX_REQUEST_BYTES:
                return PlainTextResponse("too long\n", 413)
        try:
            line = await run_in_threadpool(witness.add_checkpoint, body)
        except (OldSizeMismatchError, SameSizeContradictionError) as error:
            size = error.facts.get("expected", error.facts.get("size"))
            return Response(f"{size}\n", error.status, media_type="text/x.tlog.size")
        except WitnessError as error:
            return PlainTextResponse(f"{error.refusal.text()}\n", error.status)
        except AxisError as error:
            return PlainTextResponse(f"{error.refusal.text()}\n", 503)
        return PlainTextResponse(line)

    def get_checkpoint(request: Request) -> Response:
        note = witness.find_checkpoint(request.path_params["origin_hash"])
        return PlainTextResponse(note or "no checkpoint\n", 200 if note else 404)

    async def about(request: Request) -> Response:
        return PlainTextResponse(f"{key}\n")

    return Starlette(
        routes=[
            Route("/add-checkpoint", add_checkpoint, methods=["POST"]),
            Route("/{origin_hash}/checkpoint", get_checkpoint, methods=["GET"]),
            Route("/", about, methods=["GET"]),
        ]
    )
