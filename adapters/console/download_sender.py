"""Prepare large downloads in their own threads and stream them from temporary files."""

from __future__ import annotations

import asyncio
import shutil
import tempfile
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Final

from starlette.types import Receive, Send

from adapters.web.response import (
    ConsoleResponse,
    DownloadJob,
    FileDownload,
    build_attachment_header,
)
from axis.errors import AxisError, FaultCategory

#: Maximum number of files that one process prepares concurrently. Pages use other threads.
PREPARE_THREADS: Final = 2
#: Maximum number of downloads that are queued, being prepared or being sent in one process.
MAX_DOWNLOADS: Final = 8
_RETRY_AFTER_S: Final = 30
_CHUNK_BYTES: Final = 256 * 1024

ErrorRenderer = Callable[[Exception], ConsoleResponse]


class DownloadSender:
    """Prepares and sends the downloads of one process, and limits their number."""

    def __init__(self, *, patience_s: float) -> None:
        """Initialize the sender. A client that reads nothing for ``patience_s`` is dropped."""
        self._patience_s = patience_s
        self._threads = ThreadPoolExecutor(PREPARE_THREADS, thread_name_prefix="console download")
        self._active = 0

    async def send(
        self,
        download: FileDownload,
        receive: Receive,
        send: Send,
        render_error: ErrorRenderer,
        *,
        with_body: bool = True,
    ) -> None:
        """Prepare a file and send it, or send an error page. The file is deleted in any case."""
        if self._active >= MAX_DOWNLOADS:
            busy = AxisError("http.too-many", retry_after_s=_RETRY_AFTER_S)
            await render_error(busy).send(send, with_body=with_body)
            return
        job = DownloadJob(Path(tempfile.mkdtemp(prefix="axis-download-")))
        self._active += 1
        work = self._threads.submit(_prepare_file, download, job, render_error)
        prepared = asyncio.wrap_future(work)
        disconnected = asyncio.create_task(_wait_for_disconnect(receive))
        try:
            await asyncio.wait((prepared, disconnected), return_when=asyncio.FIRST_COMPLETED)
            if disconnected.done():
                return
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
            self._active -= 1
            job.cancelled.set()
            disconnected.cancel()
            prepared.cancel()
            # A running thread may still write to the folder, so it is deleted after the thread.
            work.add_done_callback(lambda _: shutil.rmtree(job.folder, ignore_errors=True))

    async def _send_content(self, path: Path, send: Send, disconnected: asyncio.Task[None]) -> None:
        with await asyncio.to_thread(path.open, "rb") as file:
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
    try:
        return download.prepare(job)
    except Exception as error:
        job.raise_if_cancelled()
        if isinstance(error, AxisError) and error.fault is FaultCategory.INPUT:
            return (download.render_error or render_error)(error)
        return render_error(error)


async def _wait_for_disconnect(receive: Receive) -> None:
    while (await receive())["type"] != "http.disconnect":
        continue
