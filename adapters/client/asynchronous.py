"""The asynchronous client, from which ``python -m tests.project.pages`` generates the other."""

from __future__ import annotations

import tempfile
from asyncio import to_thread as in_thread
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from types import TracebackType
from typing import Any, Self, TypeVar, Unpack
from uuid import UUID

import httpx
from tenacity import AsyncRetrying

from adapters.client import documents, flows, ledger, recovery
from adapters.client.digests import hash_content
from adapters.client.documents import Document
from adapters.client.exchange import (
    CHUNK_BYTES,
    MAX_RESPONSE_BYTES,
    ClientRequest,
    ClientResponse,
    FlowResult,
    RequestFlow,
    ServerBusyError,
    UploadSource,
    advance_flow,
    build_final_error,
    check_response_status,
)
from adapters.client.files import (
    get_api_path_and_body,
    get_delivery_id,
    get_reporting_office,
    iter_file_chunks,
    open_for_atomic_write,
)
from adapters.client.flows import OfficePage
from adapters.client.setup import (
    PROOF_WAIT_S,
    ClientConfig,
    ClientOptions,
    build_client_config,
    build_receipt_retry_options,
    build_retry_options,
)
from adapters.client.statuses import build_recall_package, build_status_package
from adapters.client.values import (
    ConfirmationResult,
    Delivery,
    MailboxPage,
    Receipt,
    Received,
    RecoveryState,
    Submission,
    SystemIdentity,
)
from axis.directory.values import GroupEntry
from axis.envelope.values import StatusCode, StatusEnvelope
from axis.errors import AxisError
from axis.http_transport import guard_pool
from axis.ledger.checkpoint import Checkpoint
from axis.trust.attachments import AttachmentReport
from axis.trust.sign import Signer

T = TypeVar("T")


class AsyncClient:
    """An asynchronous HTTP client that an eOffice system uses to call the server.

    Use it as an asynchronous context manager.
    """

    def __init__(self, url: str, **words: Unpack[ClientOptions]) -> None:
        """Initialize the client without sending a request.

        Args:
            url: the base URL of the axis, such as ``https://truc.example.vn``.
            **words: see :class:`adapters.client.setup.ClientOptions`.

        Raises:
            AxisError: ``client.plain-http``: the token would be sent unencrypted.
            VerifierKeyError: the log's key is invalid.
        """
        self.setup: ClientConfig = build_client_config(url, words)
        self._http = guard_pool(httpx.AsyncClient(**self.setup.options()))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self.close()

    async def close(self) -> None:
        """Close the client's HTTP connections."""
        await self._http.aclose()

    # --- sending ---

    async def compose(
        self, form: Mapping[str, Any], files: Sequence[Path] = (), *, signer: Signer | None = None
    ) -> bytes:
        """Return the signed package for the keys of a form. Large files are uploaded as well.

        The axis writes the package. It is signed only if it has the requested recipients, number
        and attachments. Keep the result and pass it to :meth:`submit`.

        Raises:
            ProblemError: a field is invalid.
            AxisError: ``client.compose-mismatch`` or ``client.no-signer``.
        """
        key = signer or self.setup.demand_signer()
        return await self.run(documents.compose_document(form, files, key, self.setup.memory))

    async def submit(
        self,
        package: Path | bytes,
        *,
        parts: Collection[Path] = (),
        key: str | None = None,
        wait_s: float = 60.0,
    ) -> Submission:
        """Submit a signed package idempotently and return its verdict.

        Args:
            package: its file, which is streamed, or its bytes.
            parts: the files of detached attachments. They are uploaded first, and uploads resume
                after an interruption.
            key: idempotency key, needed only if you sign the package again after a lost response.
            wait_s: seconds to wait for the verdict; after that ``state`` is ``waiting``.

        Raises:
            ProblemError: the axis refused it.
            UnreachableError: the axis does not answer; send the same bytes again later.
        """
        for part in parts:
            await self.bring(part)
        measured = await in_thread(hash_content, package)
        return await self.run(flows.submit_package(measured, key=key, wait_s=wait_s))

    async def repair(
        self, package: Path | bytes, *, parts: Collection[Path] = (), wait_s: float = 60.0
    ) -> Submission:
        """Submit a package again after a restore of the axis, without reopening any delivery.

        The arguments, the result and the errors are those of :meth:`submit`.
        """
        for part in parts:
            await self.bring(part)
        measured = await in_thread(hash_content, package)
        flow = flows.submit_package(measured, key=None, wait_s=wait_s, headers=flows.REPAIR_HEADERS)
        return await self.run(flow)

    async def bring(self, part: Path) -> str:
        """Upload a detached attachment and return its SHA-256.

        Raises:
            ProblemError, UnreachableError: the upload is incomplete; call again to resume it.
        """
        return await self.run(
            flows.upload_attachment(await in_thread(hash_content, part), self.setup.memory)
        )

    async def verdict(
        self,
        sent: Submission | UUID | None = None,
        sha256: str | None = None,
        *,
        package_id: UUID | None = None,
    ) -> Submission:
        """Return a sent package's state and the delivery state for each recipient.

        The package is given as ``sent`` or as ``package_id``.

        Raises:
            ProblemError: the axis has no such package.
        """
        sent = sent or package_id
        if sent is None:
            raise TypeError("verdict() requires sent or package_id")
        if isinstance(sent, Submission):
            # With the digest, a lost package whose content has survived would appear to wait.
            sha256 = None if sent.state == "accepted" else sent.sha256
            sent = sent.package_id
        flow, setup = flows.fetch_verdict(sent, sha256), self.setup
        return await self.run(recovery.present_if_unknown(flow, setup.log_key, setup.memory))

    async def sent(self, *, open_only: bool = False) -> AsyncIterator[Submission]:
        """Yield the sent packages, newest first.

        With ``open_only``, only packages with unfinished deliveries are yielded.
        """
        cursor: str | None = None
        while True:
            page = await self.run(flows.list_sent_packages(cursor, limit=100, open_only=open_only))
            for item in page.items:
                yield item
            cursor = page.cursor
            if cursor is None:
                return

    async def report(
        self,
        received: Received,
        code: StatusCode | str,
        *,
        description: str | None = None,
        now: datetime | None = None,
        signer: Signer | None = None,
    ) -> Submission:
        """Send a status report for a received document or message.

        Args:
            received: the document or message.
            code: 01 arrived, 02 refused, 03 registered, 04 assigned, 05 in progress, 06 done, 15,
                16.
            description: a text, such as the reason of a refusal.
            now: when the reported step happened.
            signer: our office's key; by default the client's.

        Raises:
            AxisError: ``client.no-signer``: there is no key.
            ProblemError: the axis refused it.
        """
        signed = await self.compose_report(
            received, code, description=description, now=now, signer=signer
        )
        return await self.submit(signed)

    async def compose_report(
        self,
        received: Received,
        code: StatusCode | str,
        *,
        description: str | None = None,
        now: datetime | None = None,
        signer: Signer | None = None,
    ) -> bytes:
        """Return the signed package of :meth:`report`. Keep it and pass it to :meth:`submit`."""
        about = received.envelope
        if isinstance(about, StatusEnvelope):
            raise TypeError("a status can only be reported for a document, not for another status")
        return build_status_package(
            about,
            code,
            reporter=get_reporting_office(received),
            signer=signer or self.setup.demand_signer(),
            now=now or datetime.now(UTC),
            description=description,
        )

    async def recall(
        self, sent: Submission, reason: str, *, signer: Signer | None = None
    ) -> Submission:
        """Request the recall of a sent document.

        Offices that have already fetched it respond with status 15 or 16.

        Args:
            sent: the document.
            reason: the reason, which is shown to the recipients' staff.
            signer: the sending office's key; by default the client's.

        Raises:
            AxisError: ``client.no-signer``: there is no key.
            ProblemError: the axis refused it.
        """
        return await self.submit(await self.compose_recall(sent, reason, signer=signer))

    async def compose_recall(
        self, sent: Submission, reason: str, *, signer: Signer | None = None
    ) -> bytes:
        """Return the signed package of :meth:`recall`. Keep it and pass it to :meth:`submit`."""
        key = signer or self.setup.demand_signer()
        with tempfile.TemporaryFile() as file:
            body = await self.run(flows.fetch_sent_body(sent.package_id, file))
        return build_recall_package(body, reason, key)

    # --- receiving ---

    async def waiting(self, *, limit: int = 100, attachments: bool = False) -> MailboxPage:
        """Return the pending deliveries, ordered by urgency and then by age."""
        return await self.run(
            flows.poll_mailbox(None, wait_s=0, limit=limit, attachments=attachments)
        )

    async def mailbox(
        self, *, wait_s: float = 60.0, forever: bool = True, attachments: bool = False
    ) -> AsyncIterator[Delivery]:
        """Yield the pending deliveries, then new deliveries as they arrive.

        Args:
            wait_s: seconds that the axis holds a request open while the mailbox is empty.
            forever: never end; otherwise end when nothing came for ``wait_s`` seconds.
                Unconfirmed deliveries are yielded again after some minutes.
            attachments: include the attachment reports, which saves :meth:`attachments` a request.
        """
        cursor: str | None = None
        while True:
            flow = flows.poll_mailbox(cursor, wait_s=wait_s, limit=100, attachments=attachments)
            page = await self.run(flow)
            for item in page.items:
                yield item
            cursor = page.cursor
            if not page.items and not forever:
                return

    async def fetch(self, delivery: Delivery, *, folder: Path | None = None) -> Received:
        """Fetch a package and verify its digest, signature, certificate and addressee.

        Args:
            delivery: a delivery from the mailbox.
            folder: where detached attachments are saved, named by their digests. Without it they
                are not fetched.

        Raises:
            NotAddressedError: the sender did not address this office.
            AxisError: verification failed; with the fault OUTAGE it cannot be decided now.
        """
        setup = self.setup
        async for attempt in AsyncRetrying(
            **build_receipt_retry_options(min(PROOF_WAIT_S, setup.patience_s))
        ):
            with attempt, tempfile.TemporaryFile() as file:
                flow = flows.fetch_package(delivery, file, setup.trust, setup.log_key, setup.memory)
                received = await self.run(flow)
        if folder is None:
            return received
        found = {}
        for signed in received.signature.apart:
            path = folder / signed.digest.hex()
            if not path.exists():
                with open_for_atomic_write(path) as part:
                    await self.run(
                        flows.fetch_detached_attachment(delivery.delivery_id, signed, part)
                    )
            found[signed.content_id] = path
        return replace(received, parts=found)

    async def read(self, of: Submission | Delivery, folder: Path) -> Document:
        """Return the fields of a package, and save its attachments in a subfolder of ``folder``.

        This counts as a fetch, but unlike :meth:`fetch` it relies on the axis's verification.
        """
        return await self.run(documents.read_document(get_api_path_and_body(of)[0], folder))

    async def confirm(self, delivery: Delivery | UUID) -> None:
        """Confirm that a delivery has been stored.

        Repeating the call has no further effect.
        """
        await self.run(flows.confirm_delivery(get_delivery_id(delivery)))

    async def confirm_all(
        self, deliveries: Collection[Delivery | UUID], *, receipts: bool = False, wait_s: float = 0
    ) -> Sequence[ConfirmationResult]:
        """Confirm up to 500 deliveries in one request and return a result for each.

        ``refusal`` is None for each delivery that was confirmed. With ``receipts``, the axis waits
        up to ``wait_s`` seconds to include them. Pass each result to :meth:`receipts`.
        """
        ids = [get_delivery_id(delivery) for delivery in deliveries]
        return await self.run(flows.confirm_deliveries(ids, receipts=receipts, wait_s=wait_s))

    async def refuse(self, delivery: Delivery | UUID, why: str) -> None:
        """Report that this system cannot store a delivery.

        If staff reject the document, send status 02 instead.
        """
        await self.run(flows.refuse_delivery(get_delivery_id(delivery), why))

    # --- the ledger ---

    async def attachments(self, of: Submission | Delivery | Received) -> Sequence[AttachmentReport]:
        """Return the attachment check reports for a sent or received package.

        The ``status`` of a PDF file is ``pending`` until the axis has checked its signatures.
        """
        item = of.delivery if isinstance(of, Received) else of
        listed = item.attachments if isinstance(item, Delivery) else None
        return await self.run(flows.list_attachments(get_api_path_and_body(of)[0], listed))

    async def receipts(
        self,
        of: Submission | Delivery | Received | ConfirmationResult,
        *,
        body: bytes | None = None,
        wait_s: float = 0,
    ) -> Sequence[Receipt]:
        """Return the verified receipts for a sent or received package.

        Every receipt belongs to the log that continues the last checkpoint that we saw.

        Args:
            of: a package that we sent, a delivery that we received, or its confirmation.
            body: the package's bytes, which the receipts must match; not needed for a delivery.
            wait_s: seconds to wait until every entry has its proof. The notary signs on request.

        Raises:
            AxisError: ``client.no-log-key``: no ``log_key`` was given.
            ReceiptPendingError: an entry has no proof yet; call again in a moment.
            AxisError: a receipt is invalid, or the log was altered.
        """
        path, known = get_api_path_and_body(of)
        body, first = body or known, of.receipts if isinstance(of, ConfirmationResult) else None
        key, memory = self.setup.log_key, self.setup.memory
        async for attempt in AsyncRetrying(**build_receipt_retry_options(wait_s)):
            with attempt:
                flow = ledger.fetch_verified_receipts(path, key, memory, body=body, first=first)
                return await self.run(recovery.present_if_unknown(flow, key, memory))
        raise AssertionError("unreachable")

    async def checkpoint(self) -> Checkpoint:
        """Fetch the latest ledger checkpoint, verify that it extends the saved one, and save it.

        Raises:
            AxisError: ``client.no-log-key``: no ``log_key`` was given.
            AxisError: the log was altered; the error's notes hold both checkpoints.
        """
        return await self.run(
            ledger.update_trusted_checkpoint(self.setup.log_key, self.setup.memory)
        )

    async def recovery(self) -> RecoveryState:
        """Present the newest saved checkpoint, and return what the axis has lost in restores."""
        flow = recovery.fetch_recovery_state(self.setup.log_key, self.setup.memory)
        return (await self.run(flow))[0]

    async def report_repair(self, log: int, lost: Sequence[str] = ()) -> None:
        """Report that a gap's packages have been resubmitted, except the ``lost`` documents."""
        await self.run(recovery.report_repair(log, lost))

    # --- the directory ---

    async def me(self) -> SystemIdentity:
        """Fetch the authenticated system's id, scopes and credential expiry time."""
        return await self.run(flows.fetch_own_identity())

    async def search(
        self, words: str, *, limit: int = 20, closed: bool = False
    ) -> Sequence[dict[str, Any]]:
        """Search for offices by name or code.

        Names match with or without diacritics, and any of an office's codes matches.
        """
        return await self.run(flows.search_offices(words, limit=limit, closed=closed))

    async def office(self, code: str, *, at: str | None = None) -> dict[str, Any]:
        """Look up an office by code and date, and report who now receives its documents.

        The day is written as ``2025-06-30``.
        """
        return await self.run(flows.fetch_office(code, at=at))

    async def offices(self, since: int = 0) -> AsyncIterator[OfficePage]:
        """Yield the office directory in pages, optionally only the changes since a version.

        Save the version of the last page for the next call.
        """
        after: str | None = None
        while True:
            page = await self.run(flows.fetch_office_page(since, after, limit=1000))
            yield page
            after = page.next
            if after is None:
                return

    async def groups(self) -> Sequence[GroupEntry]:
        """List the address groups that this system may address.

        The list is empty if the axis is too old to provide it.
        """
        return await self.run(flows.list_groups())

    # --- transport ---

    async def run(self, flow: RequestFlow[T]) -> T:
        """Send each HTTP request that a generator yields and return the generator's result."""
        next_step = await in_thread(advance_flow, flow)
        while not isinstance(next_step, FlowResult):
            try:
                response = await self._send_with_retries(next_step)
            except AxisError as error:
                next_step = await in_thread(advance_flow, flow, error)
            else:
                next_step = await in_thread(advance_flow, flow, response)
        return next_step.value

    async def _send_with_retries(self, request: ClientRequest) -> ClientResponse:
        try:
            async for attempt in AsyncRetrying(**build_retry_options(self.setup, request)):
                with attempt:
                    return check_response_status(request, await self._send_once(request))
        except (ServerBusyError, httpx.TransportError) as error:
            raise build_final_error(self.setup.url, error) from error
        raise AssertionError("unreachable")

    async def _send_once(self, request: ClientRequest) -> ClientResponse:
        content, source = request.content(), request.source
        built = self._http.build_request(
            request.method,
            request.path,
            params=dict(request.query),
            headers=request.all_headers(),
            content=content if source is None or content is not None else _stream_chunks(source),
            timeout=self.setup.timeout(request.wait_s),
        )
        response = await self._http.send(built, stream=True)
        try:
            gathered = bytearray()
            sink = request.sink if response.status_code in (200, 206) else None
            if sink is not None:
                sink.begin(response)
            async for piece in response.aiter_raw(CHUNK_BYTES):
                if sink is not None:
                    await in_thread(sink.write, piece)
                elif len(gathered) < MAX_RESPONSE_BYTES:
                    gathered += piece
        finally:
            await response.aclose()
        return ClientResponse(
            status=response.status_code,
            headers=response.headers,
            content=bytes(gathered),
            call=request.call,
        )


async def _stream_chunks(source: UploadSource) -> AsyncIterator[bytes]:
    pieces = iter_file_chunks(source)
    while piece := await in_thread(next, pieces, b""):
        yield piece
