"""Run the AMQP API of the practice axis and record every request and response."""

from __future__ import annotations

import json
import time
from typing import Final

from adapters.amqp.hub import run_hub
from adapters.amqp.inbox import ReceivedMessage
from adapters.tools.ready.recorder import RecordedRequest, get_delivery_id_prefix, record_request
from axis.settings import Settings

_MAX_RECORDED_BYTES: Final = 1000  #: bytes of a request or a response that are recorded


def run_recording_hub(settings: Settings) -> None:
    """Run the AMQP API and record every response.

    The API runs in this process until it receives SIGTERM or SIGINT.
    """

    def watch(request: ReceivedMessage | None, kind: str, body: bytes) -> None:
        record_request(settings, _build_request_record(request, kind, body))

    run_hub(settings, watch=watch)


def _build_request_record(
    request: ReceivedMessage | None, kind: str, body: bytes
) -> RecordedRequest:
    if request is None:  # an event that reports the verdict on a package
        return RecordedRequest(
            at=time.time(), request="submit", status=0, answer=_decode_prefix(body)
        )
    is_piece = kind == "piece"
    return RecordedRequest(
        at=time.time(),
        request=f"{request.routing_key} {_decode_prefix(request.body)}",
        status=0,
        answer=f"{len(body)} bytes" if is_piece else _decode_prefix(body),
        fetches=get_delivery_id_prefix(json.loads(request.body)["delivery_id"]) if is_piece else "",
    )


def _decode_prefix(body: bytes) -> str:
    return body[:_MAX_RECORDED_BYTES].decode(errors="replace")
