"""Large downloads are streamed, limited in number, and deleted however the response ends."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from starlette.types import Message

from adapters.console import download_sender
from adapters.console.download_sender import MAX_DOWNLOADS, MAX_LONG_JOBS, DownloadSender
from adapters.gateway.refusals import as_refusal
from adapters.web.response import ConsoleResponse, DownloadCancelledError, DownloadJob, FileDownload
from axis.errors import AxisError
from axis.formats.reports.rendering import render_document

CONTENT = bytes(range(256)) * 4096


class Client:
    """The client's side of one ASGI request."""

    def __init__(self, sender: DownloadSender, download: FileDownload, *, reads=True, account=None):
        self.messages: list[Message] = []
        self.gone = asyncio.Event()
        self._reads = reads
        self.finished = asyncio.create_task(
            sender.send(download, self._receive, self._send, render_code, account=account)
        )

    async def _receive(self) -> Message:
        await self.gone.wait()
        return {"type": "http.disconnect"}

    async def _send(self, message: Message) -> None:
        if self.messages and not self._reads:
            await self.gone.wait()
        self.messages.append(message)

    @property
    def chunks(self) -> list[bytes]:
        return [message.get("body", b"") for message in self.messages[1:]]


class Producer:
    """Writes a file as soon as it is released, and remembers its jobs."""

    def __init__(self, *, released: bool = True) -> None:
        self.jobs: list[DownloadJob] = []
        self.released = threading.Event()
        if released:
            self.released.set()
        self.download = FileDownload(prepare=self._prepare, media="application/zip")

    def _prepare(self, job: DownloadJob) -> Path:
        path = job.folder / 'báo "cáo".zip'
        path.write_bytes(CONTENT)
        self.jobs.append(job)
        while not self.released.wait(0.01):
            job.raise_if_cancelled()
        return path

    def is_cleaned_up(self) -> bool:
        return not any(job.folder.exists() for job in self.jobs)


def render_code(error: Exception) -> ConsoleResponse:
    return ConsoleResponse(body=as_refusal(error).code.encode())


async def wait_until(condition: Callable[[], bool]) -> None:
    async with asyncio.timeout(30):
        while not condition():
            await asyncio.sleep(0.01)


async def test_file_is_sent_in_chunks_and_deleted() -> None:
    producer = Producer()
    client = Client(DownloadSender(patience_s=30), producer.download)
    await client.finished
    headers = dict(client.messages[0]["headers"])
    assert headers[b"content-disposition"].startswith(b'attachment; filename="bao _cao_.zip"; ')
    assert int(headers[b"content-length"]) == len(CONTENT)
    assert b"".join(client.chunks) == CONTENT
    assert max(map(len, client.chunks)) <= len(CONTENT) // 4
    await wait_until(producer.is_cleaned_up)


async def test_downloads_are_limited_and_disconnecting_cancels_them() -> None:
    sender, producer = DownloadSender(patience_s=30), Producer(released=False)
    *admitted, refused = (Client(sender, producer.download) for _ in range(MAX_DOWNLOADS + 1))
    await refused.finished
    assert refused.chunks == [b"http.too-many"]
    await wait_until(lambda: len(producer.jobs) == MAX_DOWNLOADS)
    for client in admitted:
        client.gone.set()
        await client.finished
        assert not client.messages
    await wait_until(producer.is_cleaned_up)
    later = Client(sender, Producer().download)
    await later.finished
    assert b"".join(later.chunks) == CONTENT


async def test_long_jobs_leave_room_for_a_small_file(monkeypatch) -> None:
    monkeypatch.setattr(download_sender, "SHORT_JOB_S", 0.01)
    sender, producer = DownloadSender(patience_s=30), Producer(released=False)
    clients = [Client(sender, producer.download, account=str(n)) for n in range(MAX_DOWNLOADS)]
    await wait_until(lambda: sum(not c.finished.done() for c in clients) == MAX_LONG_JOBS)
    assert {c.chunks[0] for c in clients if c.finished.done()} == {b"download.busy"}
    await wait_until(lambda: sender._free == MAX_DOWNLOADS - MAX_LONG_JOBS)
    monkeypatch.undo()
    small = Client(sender, Producer().download, account="other")
    await small.finished
    assert b"".join(small.chunks) == CONTENT
    producer.released.set()
    await asyncio.gather(*(client.finished for client in clients))
    assert sum(b"".join(client.chunks) == CONTENT for client in clients) == MAX_LONG_JOBS


async def test_a_file_of_any_kind_is_refused_at_the_deadline_with_its_command(monkeypatch) -> None:
    monkeypatch.setattr(download_sender, "SHORT_JOB_S", 0)
    monkeypatch.setattr(DownloadJob, "max_seconds", 0.01)
    producer, errors = Producer(released=False), []
    download = replace(
        producer.download,
        command="axis search",
        render_error=lambda error: errors.append(error) or ConsoleResponse(),
    )
    await Client(DownloadSender(patience_s=30), download).finished
    assert [(e.code, e.facts["equivalent"]) for e in errors] == [
        ("download.too-slow", "axis search")
    ]
    await wait_until(producer.is_cleaned_up)


async def test_client_that_stops_reading_is_dropped() -> None:
    producer = Producer()
    client = Client(DownloadSender(patience_s=0.01), producer.download, reads=False)
    await client.finished
    assert not client.chunks
    await wait_until(producer.is_cleaned_up)


async def test_only_input_errors_return_to_the_form() -> None:
    for code, expected in (("http.not-found", b"form"), ("notary.busy", b"notary.busy")):

        def fail(job: DownloadJob, code: str = code) -> Path:
            raise AxisError(code)

        download = FileDownload(
            prepare=fail, media="text/csv", render_error=lambda _: ConsoleResponse(body=b"form")
        )
        client = Client(DownloadSender(patience_s=30), download)
        await client.finished
        assert client.chunks == [expected]


async def test_one_account_takes_neither_all_places_nor_all_threads_even_if_it_reconnects() -> None:
    sender, started, release = DownloadSender(patience_s=30), [], threading.Event()

    def ignore_cancellation(job: DownloadJob) -> Path:
        started.append(job)
        release.wait(60)
        return Path(__file__)

    slow = FileDownload(prepare=ignore_cancellation, media="text/plain")
    try:
        for _ in range(3):
            flood = [Client(sender, slow, account="a") for _ in range(MAX_DOWNLOADS)]
            other = Client(sender, Producer().download, account="b")
            await other.finished
            assert b"".join(other.chunks) == CONTENT
            assert flood[-1].chunks == [b"console.too-many-downloads"]
            await wait_until(lambda: bool(started))
            for client in flood:
                client.gone.set()
                await client.finished
        assert len(started) == 1
    finally:
        release.set()
    await wait_until(lambda: not started[0].folder.exists())
    again = Client(sender, Producer().download, account="a")
    await again.finished
    assert b"".join(again.chunks) == CONTENT


async def test_a_report_stops_when_its_client_has_gone():
    started, stopped = threading.Event(), threading.Event()

    def prepare(job):
        started.set()
        job.cancelled.wait(30)
        with pytest.raises(DownloadCancelledError):
            render_document(None, "pdf")
        stopped.set()

    download = FileDownload(prepare=prepare, media="application/pdf")
    client = Client(DownloadSender(patience_s=30), download)
    await wait_until(started.is_set)
    client.gone.set()
    await client.finished
    await wait_until(stopped.is_set)
