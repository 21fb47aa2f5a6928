"""All processes send a document's spans under its package's id."""

from __future__ import annotations

import subprocess
import sys
import threading
from collections.abc import Iterator
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from uuid import UUID

import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from axis.delivery.transport.states import DeliveryEvent
from axis.services.deliveries.mailbox_batch import DeliveryStepRequest, apply_step_requests
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import transaction
from axis.tracing import is_tracing, record_span, start_tracing, stop_tracing
from tests.support.documents import G22, H14, document, package
from tests.support.installation import SYSTEM_OF, Installation
from tests.support.paths import CHECKOUT
from tests.support.ports import REFUSING


class Collector:
    """An OTLP endpoint over HTTP that keeps the spans that it receives."""

    def __init__(self) -> None:
        self.spans: list[tuple[str, object]] = []
        collector = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"]))
                if self.headers.get("Content-Encoding") == "gzip":
                    import gzip

                    body = gzip.decompress(body)
                for resource in ExportTraceServiceRequest.FromString(body).resource_spans:
                    names = {a.key: a.value.string_value for a in resource.resource.attributes}
                    collector.spans += [
                        (names["axis.process"], recorded)
                        for scope in resource.scope_spans
                        for recorded in scope.spans
                    ]
                self.send_response(200)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_: object) -> None:
                return

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}/v1/traces"


@pytest.fixture
def collector() -> Iterator[Collector]:
    made = Collector()
    thread = threading.Thread(target=made.server.serve_forever)
    thread.start()
    yield made
    stop_tracing()
    made.server.shutdown()
    thread.join()
    made.server.server_close()


async def test_one_document_is_followed_across_processes_by_its_id(
    axis_on_postgresql: Installation, collector: Collector
) -> None:
    axis = axis_on_postgresql
    start_tracing(collector.url, "relay-0")
    paper = axis.sign(G22, package(document(1, to=(H14,))))
    async with axis.running():
        ticket = await axis.submit(paper, system=SYSTEM_OF[G22])
        await axis.verdict(ticket.package_id)
    stop_tracing()

    start_tracing(collector.url, "gateway")
    with transaction(axis.engine) as connection:
        (delivery,) = list_package_deliveries(connection, [ticket.package_id])
    for step in (DeliveryEvent.FETCH, DeliveryEvent.CONFIRM):
        order = DeliveryStepRequest(
            delivery_id=delivery.id, system_id=delivery.system_id or "", step=step
        )
        apply_step_requests(axis.engine, axis.sealer, [order], now=datetime.now(UTC))
    stop_tracing()

    assert {UUID(bytes=recorded.trace_id) for _, recorded in collector.spans} == {ticket.package_id}
    names = {recorded.name: process for process, recorded in collector.spans}
    assert names == {
        "package": "relay-0",
        "waits in the intake": "relay-0",
        "relay": "relay-0",
        "until fetch": "gateway",
        "until confirm": "gateway",
    }
    (root,) = [recorded for _, recorded in collector.spans if recorded.name == "package"]
    assert root.parent_span_id == b""
    for _, recorded in collector.spans:
        assert recorded is root or recorded.parent_span_id == root.span_id
        assert recorded.start_time_unix_nano <= recorded.end_time_unix_nano
    said = str(collector.spans)
    assert "V/v" not in said  # no subject of a document is sent


def test_without_tracing_the_library_is_not_imported() -> None:
    assert not is_tracing()
    now = datetime.now(UTC)
    record_span("relay", UUID(int=1), began=now, ended=now)
    code = (
        "import sys, axis.workers.relay.pipeline, axis.workers.webhooks.process;"
        "import axis.services.deliveries.mailbox_batch;"
        "print(any(name.startswith('opentelemetry') for name in sys.modules))"
    )
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=CHECKOUT, capture_output=True, text=True, check=True
    )
    assert done.stdout.strip() == "False"


def test_tracing_without_the_library_is_refused() -> None:
    code = (
        "import sys; sys.modules['opentelemetry.sdk.trace'] = None\n"
        "from axis.tracing import start_tracing\n"
        f"try: start_tracing('http://127.0.0.1:{REFUSING}/', 'relay')\n"
        "except Exception as error: print(error.code)"
    )
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=CHECKOUT, capture_output=True, text=True, check=True
    )
    assert done.stdout.strip() == "telemetry.absent"
