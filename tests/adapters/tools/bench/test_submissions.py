"""``axis bench http``: every package is answered with its result, also beside another server."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from adapters.tools.bench.servers import BenchServers
from adapters.tools.bench.submissions import (
    BenchTarget,
    SubmissionBenchOptions,
    run_submission_bench,
)
from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.errors import AxisError


class Echo(BaseHTTPRequestHandler):
    """Answers with the body, except for the request ``two``."""

    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        answer = body.replace(b"two", b"2")
        self.send_response(200)
        self.send_header("content-length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_words: object) -> None:
        pass


@pytest.fixture
def other() -> Iterator[BenchTarget]:
    server = HTTPServer(("127.0.0.1", 0), Echo)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    yield BenchTarget(host="127.0.0.1", port=server.server_port, path="/")
    server.shutdown()
    thread.join()
    server.server_close()


def bench(requests: Path, other: BenchTarget) -> SubmissionBenchOptions:
    return SubmissionBenchOptions(
        docs=3, size_bytes=2000, connections=[1], receipts=True, beside=other, requests=requests
    )


@pytest.mark.slow
def test_submissions_and_receipts_are_measured_beside_another_server(
    tmp_path: Path, amqp_url: str, postgresql: PrivatePostgreSQL, other: BenchTarget
) -> None:
    where = BenchServers(amqp=amqp_url, pg=postgresql.url)
    requests = tmp_path / "requests"
    requests.write_bytes(b"".join(b"%s\ttext/plain\t3\n%s" % (w, w) for w in (b"one", b"two")))
    with pytest.raises(AxisError) as caught:
        run_submission_bench(
            bench(requests, other), where, tmp_path / "short", lambda *_, **__: None
        )
    assert caught.value.code == "bench.requests"
    with requests.open("ab") as file:
        file.write(b"six\ttext/plain\t3\nsix")
    figures = run_submission_bench(
        bench(requests, other), where, tmp_path / "run", lambda *_, **__: None
    )
    assert (figures["lost"], figures["duplicated"], figures["refused"]) == (0, 0, 0)
    (row,) = figures["submissions"]
    assert (row["wrong"], row["receipts"]["wrong"], row["beside"]["wrong"]) == (0, 0, 1)
    assert figures["wrong"] == ["1 responses were incorrect in the run with 1 connections"]
