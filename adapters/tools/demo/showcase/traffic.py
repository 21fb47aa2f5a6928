"""Play the systems of the running showcase, which send and receive through the HTTP API."""

from __future__ import annotations

import asyncio
import itertools
import logging
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, contextmanager
from datetime import UTC, datetime
from random import Random
from typing import Final

from adapters.client.asynchronous import AsyncClient
from adapters.client.trust import Trust
from adapters.client.values import Delivery
from adapters.tools.demo.showcase.country import (
    HOME_PROVINCE,
    LATE_OFFICE,
    LINKED_PROVINCE,
    MAILBOX_OFFICE,
    OFFLINE_SYSTEMS,
    get_system_id,
)
from adapters.tools.demo.showcase.documents import DocumentWriter, OutgoingPackage
from axis.envelope.values import BusinessType, DocumentEnvelope, StatusCode
from axis.errors import AxisError
from axis.services.ledger.signing import load_log_signer
from axis.settings import Settings

log = logging.getLogger(__name__)

#: The average interval between two documents. More traffic would dwarf the history in charts.
_DOCUMENT_INTERVAL_S: Final = 40.0
_PDF_INTERVAL: Final = 5  #: every fifth document is a signed PDF file
_RETRY_DELAY_S: Final = 10.0
_STOP_POLL_S: Final = 0.1
#: These offices also report progress on the commune's documents, so its mailbox shows more states.
_FURTHER_STATUSES: Final = {
    HOME_PROVINCE: (StatusCode.ASSIGNED,),
    "H41.13": (StatusCode.ASSIGNED, StatusCode.COMPLETED),
}

#: Yields batches of new documents without end.
DocumentSource = Iterator[Sequence[OutgoingPackage]]


def iter_national_documents(writer: DocumentWriter) -> DocumentSource:
    """Yield typical documents, except from the province that has its own installation."""
    random = Random()  # noqa: S311  it only chooses documents
    offline = OFFLINE_SYSTEMS | {get_system_id(LINKED_PROVINCE)}
    for number in itertools.count():
        as_pdf = number % _PDF_INTERVAL == 0
        yield [writer.write_random(random, datetime.now(UTC), offline=offline, as_pdf=as_pdf)]


class LiveTraffic:
    """The connected systems of one installation."""

    def __init__(
        self,
        settings: Settings,
        writer: DocumentWriter,
        tokens: Mapping[str, str],
        *sources: DocumentSource,
    ) -> None:
        self._settings, self._writer, self._tokens = settings, writer, tokens
        self._sources = sources
        self._clients: dict[str, AsyncClient] = {}
        #: Set when the axis has accepted the first document.
        self.has_begun = threading.Event()

    @contextmanager
    def run_in_thread(self) -> Iterator[None]:
        """Exchange documents in the background until the context ends."""
        stop = threading.Event()
        thread = threading.Thread(target=lambda: asyncio.run(self._run(stop)), name="traffic")
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    async def _run(self, stop: threading.Event) -> None:
        settings = self._settings
        url = f"http://{settings.gateway.host}:{settings.gateway.port}"
        trust = Trust(anchors=settings.path(settings.trust.anchors).parent)
        log_key = str(load_log_signer(settings, datetime.now(UTC).year).verifier)
        async with AsyncExitStack() as stack:
            for system_id in (
                self._tokens.keys() - OFFLINE_SYSTEMS - {get_system_id(MAILBOX_OFFICE)}
            ):
                client = AsyncClient(
                    url, token=self._tokens[system_id], trust=trust, log_key=log_key
                )
                self._clients[system_id] = await stack.enter_async_context(client)
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(self._receive_forever(name)) for name in self._clients]
                tasks += [group.create_task(self._send_forever(each)) for each in self._sources]
                while not stop.is_set():  # noqa: ASYNC110  another thread sets the event
                    await asyncio.sleep(_STOP_POLL_S)
                # The HTTP client can swallow a cancellation that arrives while it connects.
                while any([task.cancel() for task in tasks]):  # noqa: ASYNC110, C419
                    await asyncio.sleep(_STOP_POLL_S)

    async def _send_forever(self, source: DocumentSource) -> None:
        random = Random()  # noqa: S311  it only chooses delays
        while True:
            # In a thread, because the library that signs PDF files runs an event loop of its own.
            for package in await asyncio.to_thread(source.__next__):
                with log_refusal(package.system_id):
                    sent = await self._clients[package.system_id].submit(package.content)
                    if sent.state == "accepted":
                        self.has_begun.set()
            await asyncio.sleep(_DOCUMENT_INTERVAL_S * random.uniform(0.3, 1.7))

    async def _receive_forever(self, system_id: str) -> None:
        client = self._clients[system_id]
        while True:
            with log_refusal(system_id):
                async for delivery in client.mailbox():
                    if delivery.address != LATE_OFFICE:
                        with log_refusal(system_id):
                            await self._receive(client, delivery)
            await asyncio.sleep(_RETRY_DELAY_S)

    async def _receive(self, client: AsyncClient, delivery: Delivery) -> None:
        """Fetch, verify and confirm a delivery, and answer a document with statuses."""
        envelope = (await client.fetch(delivery)).envelope
        await client.confirm(delivery)
        office, now = delivery.office or delivery.address, datetime.now(UTC)
        if isinstance(envelope, DocumentEnvelope) and self._writer.can_sign(office, now):
            for code in _choose_statuses(envelope, office):
                status = self._writer.write_status(envelope, office, code, datetime.now(UTC))
                await client.submit(status.content)


def _choose_statuses(envelope: DocumentEnvelope, office: str) -> tuple[StatusCode, ...]:
    """Return a recipient's answers. It registers each document and agrees to each change."""
    if envelope.business.doc_type is BusinessType.REPLACE:
        return StatusCode.CHANGE_AGREED, StatusCode.REGISTERED
    if envelope.is_change:
        return (StatusCode.CHANGE_AGREED,)
    is_from_mailbox = envelope.sender.organ_id == MAILBOX_OFFICE
    return StatusCode.REGISTERED, *(_FURTHER_STATUSES.get(office, ()) if is_from_mailbox else ())


@contextmanager
def log_refusal(system_id: str) -> Iterator[None]:
    """Log an error and continue, because a visitor may have revoked a token or closed an office."""
    try:
        yield
    except AxisError as error:
        log.info("a simulated system was refused", extra={"system": system_id, "code": error.code})
