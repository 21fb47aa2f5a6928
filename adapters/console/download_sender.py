"""Prepare large downloads in their own threads and stream them from temporary files."""

from __future__ import annotations

import asyncio
import shutil
import tempfile
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final
from weakref import WeakValueDictionary

from starlette.types import Receive, Send

from adapters.web.response import (
    ConsoleResponse,
    DownloadJob,
    FileDownload,
    build_attachment_header,
)
from axis.errors import AxisError, FaultCategory
from axis.formats.cancellation import CANCELLATION_CHECK

#: A download that takes more than this many seconds is a long job. At most ``MAX_LONG_JOBS``
#: accounts may run long jobs at a time, so that threads and processor time remain for small files.
SHORT_JOB_S: Final = 10
MAX_LONG_JOBS: Final = 2
#: Maximum number of downloads that are queued, being prepared or being sent in one process.
MAX_DOWNLOADS: Final = 8
#: The same for existing files, such as the installer, which have places of their own.
MAX_STATIC_DOWNLOADS: Final = 32
#: One account may use this many places of each kind, and one thread.
MAX_ACCOUNT_DOWNLOADS: Final = 2
_RETRY_AFTER_S: Final = 30
_CHUNK_BYTES: Final = 256 * 1024
#: The errors whose page names the equivalent command.
_LIMIT_CODES: Final = frozenset({"export.too-large", "download.too-slow", "download.busy"})

ErrorRenderer = Callable[[Exception], ConsoleResponse]


@dataclass(eq=False)
class _AccountShare:
    """The number of an account's downloads, and its turn to prepare a file."""

    active: int = 0
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)


class DownloadSender:
    """Prepares and sends the downloads of one process, and limits their number."""

    def __init__(self, *, patience_s: float, places: int = MAX_DOWNLOADS) -> None:
        """Initialize the sender. A client that reads nothing for ``patience_s`` is dropped."""
        self._patience_s = patience_s
        self._threads = ThreadPoolExecutor(places, thread_name_prefix="console download")
        self._free = places
        self._long_jobs: list[_AccountShare] = []
        self._shares = WeakValueDictionary[str, _AccountShare]()

    async def send(
        self,
        download: FileDownload,
        receive: Receive,
        send: Send,
        render_error: ErrorRenderer,
        *,
        with_body: bool = True,
        account: str | None = None,
    ) -> None:
        """Prepare a file and send it, or send an error page. The file is deleted in any case."""
        share = self._shares.setdefault(account, _AccountShare()) if account else _AccountShare()
        if (is_used_up := share.active >= MAX_ACCOUNT_DOWNLOADS) or not self._free:
            code = "console.too-many-downloads" if is_used_up else "http.too-many"
            busy = AxisError(code, count=share.active, retry_after_s=_RETRY_AFTER_S)
            await render_error(busy).send(send, with_body=with_body)
            return
        job = DownloadJob(Path(tempfile.mkdtemp(prefix="axis-download-")))
        self._free -= 1
        share.active += 1
        prepared = asyncio.create_task(self._prepare(download, job, render_error, share))
        disconnected = asyncio.create_task(_wait_for_disconnect(receive))
        try:
            result: Path | ConsoleResponse
            if refusal := await self._wait_for_either((prepared, disconnected), share):
                job.cancelled.set()
                result = await asyncio.to_thread(_render_refusal, download, refusal, render_error)
            elif disconnected.done():
                return
            else:
                result = prepared.result()
            if isinstance(result, ConsoleResponse):
                await result.send(send, with_body=with_body)
                return
            headers = (build_attachment_header(result.name), *download.headers)
            head = ConsoleResponse(media=download.media, headers=headers)
            await head.send_head(send, result.stat().st_size)
            # The server closes the connection of a response that is left incomplete.
            with suppress(TimeoutError):
                if with_body:
                    await self._send_content(result, send, disconnected)
                await send({"type": "http.response.body"})
        finally:
            job.cancelled.set()
            disconnected.cancel()
            # A running thread may still write to the folder, and its work still counts.
            if prepared.cancel():
                prepared.add_done_callback(lambda _: self._release(job, share))
            else:
                self._release(job, share)

    async def _wait_for_either(
        self, tasks: Collection[asyncio.Task[Any]], share: _AccountShare
    ) -> AxisError | None:
        """Wait until a task ends. Return the refusal if the download exceeds its time limit."""
        wait = partial(asyncio.wait, tasks, return_when=asyncio.FIRST_COMPLETED)
        if (await wait(timeout=SHORT_JOB_S))[0]:
            return None
        if len(set(self._long_jobs) - {share}) >= MAX_LONG_JOBS:
            return AxisError("download.busy", retry_after_s=_RETRY_AFTER_S)
        self._long_jobs.append(share)
        try:
            done, _ = await wait(timeout=DownloadJob.max_seconds - SHORT_JOB_S)
        finally:
            self._long_jobs.remove(share)
        return None if done else AxisError("download.too-slow", seconds=DownloadJob.max_seconds)

    async def _prepare(
        self,
        download: FileDownload,
        job: DownloadJob,
        render_error: ErrorRenderer,
        share: _AccountShare,
    ) -> Path | ConsoleResponse:
        async with share.turn:
            work = self._threads.submit(_prepare_file, download, job, render_error)
            try:
                return await asyncio.wrap_future(work)
            finally:
                if not work.done() and not work.cancel():  # a running thread cannot be interrupted
                    await asyncio.wrap_future(work)

    def _release(self, job: DownloadJob, share: _AccountShare) -> None:
        self._free += 1
        share.active -= 1
        shutil.rmtree(job.folder, ignore_errors=True)

    async def _send_content(self, path: Path, send: Send, disconnected: asyncio.Task[None]) -> None:
        with path.open("rb") as file:
            while not disconnected.done():
                chunk = await asyncio.to_thread(file.read, _CHUNK_BYTES)
                if not chunk:
                    return
                async with asyncio.timeout(self._patience_s):
                    await send({"type": "http.response.body", "body": chunk, "more_body": True})


def _prepare_file(
    download: FileDownload, job: DownloadJob, render_error: ErrorRenderer
) -> Path | ConsoleResponse:
    """Return the path of the prepared file, or the page that explains why there is none."""
    CANCELLATION_CHECK.set(job.raise_if_cancelled)  # the thread's next job sets its own
    try:
        return download.prepare(job)
    except Exception as error:
        if job.cancelled.is_set():
            return ConsoleResponse()  # nobody is waiting for it
        if isinstance(error, AxisError) and error.fault is FaultCategory.INPUT:
            return _render_refusal(download, error, render_error)
        return render_error(error)


def _render_refusal(
    download: FileDownload, error: AxisError, render_error: ErrorRenderer
) -> ConsoleResponse:
    if error.code in _LIMIT_CODES:
        facts: dict[str, Any] = {**error.facts, "equivalent": download.command}
        error = AxisError(error.code, **facts)
    return (download.render_error or render_error)(error)


async def _wait_for_disconnect(receive: Receive) -> None:
    while (await receive())["type"] != "http.disconnect":
        continue
