"""Run the AMQP API of the practice axis and record every request and response."""

from __future__ import annotations

import json
import time
from typing import Final

from adapters.amqp.hub import work
from adapters.amqp.inbox import ReceivedMessage
from adapters.tools.ready.recorder import Call, digits_of, record
from axis.settings import Settings

_SHOWN: Final = 1000  #: bytes of a request or a response that are recorded


def serve_hub_recorded(settings: Settings) -> None:
    """Run the AMQP API in this process until SIGTERM or SIGINT, recording every response."""

    def watch(request: ReceivedMessage | None, kind: str, body: bytes) -> None:
        record(settings, _call(request, kind, body))

    work(settings, watch=watch)


def _call(request: ReceivedMessage | None, kind: str, body: bytes) -> Call:
    if request is None:  # an event that reports the verdict on a package
        return Call(at=time.time(), request="submit", status=0, answer=_shown(body))
    is_piece = kind == "piece"
    return Call(
        at=time.time(),
        request=f"{request.routing_key} {_shown(request.body)}",
        status=0,
        answer=f"{len(body)} bytes" if is_piece else _shown(body),
        fetches=digits_of(json.loads(request.body)["delivery_id"]) if is_piece else "",
    )


def _shown(body: bytes) -> str:
    return body[:_SHOWN].decode(errors="replace")
