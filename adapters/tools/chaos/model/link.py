"""Simulate the HTTP client of a peer link, using the other axis in the model."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from typing import Any, Final, Self
from uuid import UUID

import msgspec

from adapters.client import exchange, flows
from adapters.tools.chaos.model.records import DatabaseSnapshot
from axis.delivery.transport.carriers import show_carried_deliveries
from axis.ledger.events import LedgerEvent

#: Adapters are imported by name, because the axis must not depend on them.

#: Slow enough that packages that are sent together arrive in the order of their size.
BYTES_PER_S: Final = 10_000

SubmitFunction = Callable[[bytes, Mapping[str, str]], UUID]


class SimulatedPeerClient:
    """A fake HTTP client that connects one simulated installation to its peer."""

    def __init__(
        self,
        take: SubmitFunction,
        records: Callable[[], DatabaseSnapshot],
        entry_of: Callable[[LedgerEvent, UUID], UUID],
        *,
        origin: str,
        package_bytes: int,
        is_lost: bool,
    ) -> None:
        """Connect to the simulated peer.

        Args:
            take: submits a package there and returns its id.
            records: returns the current records there.
            entry_of: returns the id of a ledger entry there.
            origin: name of its ledger.
            package_bytes: size of the largest package that it accepts.
            is_lost: a proxy answers every request with its own error page.
        """
        self._take = take
        self._records = records
        self._entry_of = entry_of
        self._origin = origin
        self._package_bytes = package_bytes
        self._is_lost = is_lost

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        return None

    async def me(self) -> None:
        """Do nothing, because the simulated peer is always reachable."""

    async def verdict(self, package_id: UUID) -> Any:
        """Return the verdict on a package."""
        return await self.run(flows.fetch_verdict(package_id, None))

    async def run(self, flow: Any) -> Any:
        """Run a client operation against the simulated peer and return its result."""
        request = exchange.advance_flow(flow)
        while not isinstance(request, exchange.FlowResult):
            if request.source is not None:
                await asyncio.sleep(request.source.length / BYTES_PER_S)
            request = exchange.advance_flow(flow, self._send_request(request))
        return request.value

    def _send_request(self, request: exchange.ClientRequest) -> Any:
        status, content = self._handle_request(request)
        answer = exchange.ClientResponse(
            status=status, headers={}, content=content, call=request.call
        )
        return exchange.check_response_status(request, answer)

    def _handle_request(self, request: Any) -> tuple[int, bytes]:
        if request.path == "/v1/ledger/key":
            return 200, f"{self._origin}+00000000+AA==".encode()
        if self._is_lost:
            return 404, b"<html><head><title>404 Not Found</title></head></html>"
        if request.method == "POST":
            what = request.source.what
            body = what if isinstance(what, bytes) else what.read_bytes()
            if len(body) > self._package_bytes:
                return 413, _encode_problem("http.body-too-large")
            return 200, self._encode_submission(self._take(body, request.headers))
        package_id = UUID(request.path.split("/")[3])
        if package_id not in self._records().packages:
            return 404, _encode_problem("package.unknown")
        if request.path.endswith("/receipts"):
            event = LedgerEvent.SUBMISSION_ACCEPTANCE
            step = {"event": event.value, "entry_id": self._entry_of(event, package_id)}
            return 200, msgspec.json.encode({"items": [step], "count": 1})
        return 200, self._encode_submission(package_id)

    def _encode_submission(self, package_id: UUID) -> bytes:
        records = self._records()
        package = records.packages[package_id]
        refusal = package.refusal
        return msgspec.json.encode(
            {
                "package_id": package_id,
                "state": "accepted" if package.accepted else "refused",
                "sha256": package.digest.hex(),
                "refusal": None
                if refusal is None
                else {
                    "code": refusal.code,
                    "fault": refusal.fault.value,
                    "text": str(refusal.code),
                },
                "recipients": [
                    {
                        "delivery_id": delivery.id,
                        "address": delivery.address,
                        "state": delivery.state.value,
                        "held_reason": delivery.held_reason,
                        "redirect_of": delivery.redirect_of,
                    }
                    for delivery in show_carried_deliveries(
                        records.list_deliveries(package_id), records.deliveries.values()
                    )
                ],
            }
        )


def _encode_problem(code: str) -> bytes:
    return msgspec.json.encode({"code": code, "title": code})
