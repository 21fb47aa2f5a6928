"""Implement the VXP API's operations on the agent's spool, for store-and-forward use.

Data is on disk before the eOffice gets a response. A package is saved before its DocId is returned,
and a delivery result is saved before it is acknowledged. Other threads sign, send and confirm.
"""

from __future__ import annotations

import asyncio
import hashlib
import shutil
from collections.abc import AsyncIterator, Callable, Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import partial
from threading import Lock
from typing import Final, ParamSpec, TypeVar
from uuid import NAMESPACE_URL, UUID, uuid5

from msgspec.structs import replace
from starlette.types import Scope

from adapters.agent import offices
from adapters.agent.attachment_notes import read_attachment_summary
from adapters.agent.compose import PARSE_LIMITS
from adapters.agent.context import AgentContext
from adapters.agent.folders import write_file_atomically
from adapters.agent.register import DocumentRegister
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from adapters.agent.summary import summarize_envelope
from adapters.agent.vxp_downloads import prepare_download
from adapters.agent.vxp_endpoint import get_vxp_system_id, load_or_create_secret
from adapters.agent.vxp_progress import RecipientStateCache
from adapters.agent.vxp_values import (
    FETCHABLE_STATES,
    VISIBLE_STATES,
    can_resubmit_job,
    get_job_error,
    get_visible_state,
    to_pending_delivery,
    to_sent_package,
)
from adapters.gateway.addresses import get_client_address
from adapters.gateway.limits import GatewayRateLimiter
from adapters.gateway.response import EDXML_MEDIA_TYPE, ApiResponse
from adapters.vxp.backend import (
    DeliveryResult,
    OfficeRows,
    VxpBackendOptions,
    VxpPendingDelivery,
    VxpSentPackage,
    VxpSubmissionResult,
)
from adapters.vxp.codes import to_vxp_error
from adapters.vxp.errors import describe_excess_size
from adapters.vxp.signature import SignedParameters, verify_signed_headers
from axis.delivery.errors import DeliveryUnknownError
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import (
    DeliveryEvent,
    DeliveryState,
    build_transition_error,
    get_next_state,
)
from axis.envelope.diagnosis import diagnose_package
from axis.envelope.filenames import format_content_disposition
from axis.envelope.package import parse_package
from axis.envelope.values import DocumentEnvelope, Envelope, StatusEnvelope
from axis.errors import AxisError, Refusal

P = ParamSpec("P")
R = TypeVar("R")

THREAD_POOL_SIZE: Final = 4
MAX_CONCURRENT_UPLOADS: Final = 5  #: the local system may use four of them
BODY_READ_TIMEOUT_S: Final = 30.0
#: Refused packages up to this size are diagnosed for all their errors.
MAX_DIAGNOSED_BYTES: Final = 1024 * 1024


class SpoolVxpBackend:
    """A VXP API backend that stores its data in the agent's spool.

    It implements :class:`adapters.vxp.backend.VxpBackend`.
    """

    def __init__(self, agent: AgentContext, counts: GatewayRateLimiter) -> None:
        vxp = agent.settings.vxp
        self._agent = agent
        self._own = vxp
        self._counts = counts
        self._offices = offices.OfficeDirectoryCache(
            agent.places.state / offices.CACHE_FILE_NAME, fresh_s=vxp.offices_s
        )
        self._submit_lock = Lock()
        self._progress = RecipientStateCache(agent, ask_s=vxp.ask_s)
        self._threads = ThreadPoolExecutor(THREAD_POOL_SIZE, thread_name_prefix="vxp")
        self.bounds = VxpBackendOptions(
            short_ids=vxp.short_ids,
            sent_days=vxp.sent_days,
            package_bytes=vxp.package_bytes,
            body_s=BODY_READ_TIMEOUT_S,
        )

    def now(self) -> datetime:
        """Return the current time."""
        return datetime.now(UTC)

    async def in_thread(self, function: Callable[P, R], *args: P.args, **kwargs: P.kwargs) -> R:
        """Run a blocking function in the thread pool."""
        loop = asyncio.get_running_loop()
        return await loop.run_in_executor(self._threads, partial(function, *args, **kwargs))

    async def identify(self, scope: Scope) -> SignedParameters:
        """Verify the eOffice's request signature.

        The secret is read for every request, so that a new secret takes effect at once.
        """
        settings, home = self._agent.settings, self._agent.places.home
        secret = await self.in_thread(load_or_create_secret, settings, home)
        secrets = [("", b"")] if not secret else [("own", secret)]
        try:
            return verify_signed_headers(
                scope["headers"],
                lambda system: secrets if system == get_vxp_system_id(settings) else [],
            )
        except AxisError:
            self._counts.record_failed_auth(get_client_address(scope))
            raise

    # --- sending ---

    async def check_capacity(self, system_id: str, size_bytes: int) -> None:
        """Check that there is enough free disk space to accept a package.

        Space is needed for the package, its signed copy and its result folder.
        """
        free = shutil.disk_usage(self._agent.places.home).free
        if free < self._own.free_bytes + 3 * size_bytes:
            raise AxisError("agent.no-room", got=free, expected=self._own.free_bytes)

    async def submit(
        self, system_id: str, pieces: AsyncIterator[bytes], scope: Scope
    ) -> VxpSubmissionResult:
        """Save a package to the spool, or refuse it immediately if it cannot be parsed."""
        data = b"".join([piece async for piece in pieces])
        return await self.in_thread(self._spool_package, data)

    async def find_package_ids(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return the eOffice's package ids within the given range."""

        def look() -> list[UUID]:
            with self._agent.open_spool() as spool:
                found = spool.list_in_id_range(SendJob, first.hex, last.hex)
            return [UUID(job.id) for job in found if job.door == "vxp"]

        return await self.in_thread(look)

    async def get_sent_packages(
        self, system_id: str, package_ids: Sequence[UUID]
    ) -> Sequence[VxpSentPackage]:
        """Return sent packages with their current or last known state."""

        def look() -> list[VxpSentPackage]:
            with self._agent.open_spool() as spool:
                found = [spool.find(SendJob, package_id.hex) for package_id in package_ids]
            return [
                to_sent_package(job)
                for job in self._progress.refresh_jobs([job for job in found if job])
            ]

        return await self.in_thread(look)

    async def iter_sent_packages(
        self, system_id: str, since: datetime
    ) -> AsyncIterator[Sequence[VxpSentPackage]]:
        """Yield pages of the packages that the eOffice sent, newest first."""
        before: int | None = None
        while True:
            page, before, is_past_cutoff = await self.in_thread(self._read_sent_page, before, since)
            if page:
                yield page
            if before is None or is_past_cutoff:
                return

    # --- receiving ---

    async def find_delivery_ids(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return the eOffice's delivery ids within the given range."""

        def look() -> list[UUID]:
            with self._agent.open_spool() as spool:
                found = spool.list_in_id_range(SpooledDelivery, str(first), str(last))
            return [UUID(delivery.id) for delivery in found if delivery.state in VISIBLE_STATES]

        return await self.in_thread(look)

    async def iter_pending_deliveries(
        self, system_id: str
    ) -> AsyncIterator[Sequence[VxpPendingDelivery]]:
        """Yield pages of verified deliveries that the eOffice has not confirmed or refused."""
        yield await self.in_thread(self._list_pending)

    async def count_pending_deliveries(self, system_id: str, kind: str) -> int:
        """Count the pending deliveries that have the given message type."""
        return sum(delivery.kind == kind for delivery in await self.in_thread(self._list_pending))

    async def fetch(
        self, system_id: str, delivery_id: UUID, scope: Scope
    ) -> tuple[int, ApiResponse]:
        """Mark a delivery as fetched and return its size and content."""
        size, chunks = await self.in_thread(self._start_download, delivery_id)
        name = format_content_disposition(f"{delivery_id}.edxml")
        answer = ApiResponse(
            body=self._stream(chunks),
            length=size,
            headers={"content-type": EDXML_MEDIA_TYPE, "content-disposition": name},
        )
        return size, answer

    async def record_result(
        self, system_id: str, delivery_id: UUID, result: DeliveryResult, why: str | None
    ) -> None:
        """Save the processing result that the eOffice reported for a delivery.

        Another thread forwards the result to the server.
        """
        if result is not DeliveryResult.PROCESSING:
            await self.in_thread(self._save_result, delivery_id, result, why)

    # --- offices ---

    async def list_agencies(self) -> OfficeRows:
        """Return every office that can receive documents."""
        await self.in_thread(self._refresh_offices)
        return offices.iter_agency_rows(self._offices.iter_entries())

    async def list_qd20_agencies(self, level: int | None) -> OfficeRows:
        """Return the offices that have a Decision 20/2020 code, optionally filtered by level."""
        await self.in_thread(self._refresh_offices)
        return offices.iter_qd20_agency_rows(self._offices.iter_entries(), level)

    async def list_units(self, since: int) -> OfficeRows:
        """Return the open and closed offices that changed after the given directory version."""
        await self.in_thread(self._refresh_offices)
        return offices.iter_unit_rows(self._offices.iter_entries(since))

    async def find_own_office_name(self, system_id: str, code: str) -> str | None:
        """Return the name of the agent's office if the code belongs to it, or None."""
        settings = self._agent.settings
        if code not in (settings.office, *settings.former):
            return None
        await self.in_thread(self._refresh_offices)
        return await self.in_thread(self._offices.find_office_name, code)

    def close(self) -> None:
        """Shut down the thread pool."""
        self._threads.shutdown(wait=True, cancel_futures=True)

    # --- in threads ---

    def _spool_package(self, data: bytes) -> VxpSubmissionResult:
        agent = self._agent
        digest = hashlib.sha256(data).hexdigest()
        # The id depends only on the file received, not on its later signature.
        package_id = uuid5(NAMESPACE_URL, f"vxp/{agent.settings.office}/{digest}")
        with self._submit_lock, agent.open_spool() as spool:
            job = spool.find(SendJob, package_id.hex)
            if job is not None and not can_resubmit_job(job):
                refused = get_job_error(job)
                return VxpSubmissionResult(
                    package_id=package_id, waits=job.package_id is None, refused=refused
                )
            # 1. Refuse a package that cannot be parsed.
            try:
                envelope = parse_package(data, PARSE_LIMITS).envelope
            except AxisError as error:
                also = (
                    diagnose_package(data, PARSE_LIMITS) if len(data) <= MAX_DIAGNOSED_BYTES else []
                )
                refused = to_vxp_error(error.refusal, _select_extra_refusals(error.refusal, also))
                return VxpSubmissionResult(package_id=package_id, refused=refused)
            # 2. Save the bytes, then the job, which commits the agent to sending it. A crash before
            #    that leaves bytes without a job. The eOffice then gets no response and sends again.
            with spool.transaction():
                write_file_atomically(agent.places.bytes / digest, data)
                spool.put(job := _build_job(package_id, envelope, digest))
                DocumentRegister(spool).add_job(job, summarize_envelope(envelope))
        return VxpSubmissionResult(package_id=package_id, waits=True)

    def _read_sent_page(
        self, before: int | None, since: datetime
    ) -> tuple[list[VxpSentPackage], int | None, bool]:
        with self._agent.open_spool() as spool:
            page, after = spool.list_page(SendJob, before=before)
        recent = [job for job in page if datetime.fromisoformat(job.made_at) >= since]
        by_vxp = [job for job in recent if job.door == "vxp"]
        return (
            [to_sent_package(job) for job in self._progress.refresh_jobs(by_vxp)],
            after,
            len(recent) < len(page),
        )

    def _list_pending(self) -> list[VxpPendingDelivery]:
        with self._agent.open_spool() as spool:
            found = spool.list_due(SpooledDelivery, ("offered",), float("inf"))
            notes = {delivery.id: self._describe_content(spool, delivery) for delivery in found}
        urgent = [
            delivery
            for delivery in found
            if delivery.facts.get("lane") == PriorityLane.EXPRESS.value
        ]
        rest = [
            delivery
            for delivery in found
            if delivery.facts.get("lane") != PriorityLane.EXPRESS.value
        ]
        return [
            to_pending_delivery(delivery, notes[delivery.id])
            for part in (urgent, rest)
            for delivery in sorted(part, key=lambda delivery: str(delivery.facts.get("routed_at")))
        ]

    def _describe_content(self, spool: AgentSpool, delivery: SpooledDelivery) -> str | None:
        """Return why a delivery cannot be downloaded, or else its signature report."""
        size_bytes, limit = delivery.facts["size_bytes"], self.bounds.package_bytes
        excess = describe_excess_size(size_bytes, delivery.parts, limit=limit)
        return excess or read_attachment_summary(spool, delivery.id)

    def _start_download(self, delivery_id: UUID) -> tuple[int, Iterator[bytes]]:
        with self._agent.open_spool() as spool:
            delivery = self._require_delivery(
                spool.find(SpooledDelivery, str(delivery_id)), delivery_id
            )
            get_next_state(get_visible_state(delivery), DeliveryEvent.FETCH)
            if delivery.state not in FETCHABLE_STATES:
                raise AxisError("delivery.purged", delivery_id=str(delivery_id))
            limit = self.bounds.package_bytes
            download = prepare_download(delivery, self._agent.places, limit=limit)
            with spool.transaction():
                now = spool.find(SpooledDelivery, delivery.id)
                if now is not None and now.state == "offered" and now.given_at is None:
                    spool.put(replace(now, given_at=self.now().isoformat()))
        return download

    async def _stream(self, chunks: Iterator[bytes]) -> AsyncIterator[bytes]:
        while chunk := await self.in_thread(next, chunks, b""):
            yield chunk

    def _save_result(self, delivery_id: UUID, result: DeliveryResult, why: str | None) -> None:
        step = DeliveryEvent.CONFIRM if result is DeliveryResult.DONE else DeliveryEvent.REFUSE
        with self._agent.open_spool() as spool, spool.transaction():
            delivery = self._require_delivery(
                spool.find(SpooledDelivery, str(delivery_id)), delivery_id
            )
            before = get_visible_state(delivery)
            after = get_next_state(before, step)
            if (
                step is DeliveryEvent.CONFIRM and before is DeliveryState.ROUTED
            ):  # a package that was never fetched
                raise build_transition_error(before, step)
            if after is before:
                return
            if step is DeliveryEvent.CONFIRM:
                spool.put(replace(delivery, state="agreed"))
            else:
                spool.put(replace(delivery, state="declined", declined_why=why))

    def _refresh_offices(self) -> None:
        if self._offices.is_stale:
            with (
                self._agent.open_spool() as spool,
                self._agent.create_client(spool, patience_s=2.0) as client,
            ):
                self._offices.refresh(client, update_index=False)

    def _require_delivery(
        self, delivery: SpooledDelivery | None, delivery_id: UUID
    ) -> SpooledDelivery:
        if delivery is None or delivery.state not in VISIBLE_STATES:
            name = get_vxp_system_id(self._agent.settings)
            raise DeliveryUnknownError(delivery_id=str(delivery_id), system_id=name)
        return delivery


def _build_job(package_id: UUID, envelope: Envelope, digest: str) -> SendJob:
    about = {"kind": envelope.type, "sender": str(envelope.sender.organ_id)}
    document_id = None
    if isinstance(envelope, DocumentEnvelope):
        name, document_id = envelope.code.sign, str(envelope.document_id)
        about |= {"sign": name, "subject": envelope.subject or ""}
    elif isinstance(envelope, StatusEnvelope):
        sign = envelope.response_for.code or ""
        name = f"trang-thai {envelope.status_code.value} {sign}"
        about |= {"sign": sign}
    return SendJob(
        id=package_id.hex,
        state="taken",
        name=name.replace("/", "-").strip(),
        came=digest,
        made_at=datetime.now(UTC).isoformat(),
        document_id=document_id,
        door="vxp",
        about=about,
    )


def _select_extra_refusals(first: Refusal, also: Sequence[Refusal]) -> Sequence[Refusal]:
    return also if first.code.partition(".")[0] in {"schema", "envelope"} else ()
