"""Implement the VXP API's operations on the agent's spool, for store-and-forward use.

Data is on disk before the eOffice gets a response. A package is saved before its DocId is returned,
and a delivery result is saved before it is acknowledged. Other threads sign, send and confirm.
"""

from __future__ import annotations

import asyncio
import hashlib
import shutil
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from threading import Lock
from typing import Final, ParamSpec, TypeVar
from uuid import NAMESPACE_URL, UUID, uuid5

from msgspec.structs import replace
from starlette.types import Scope

from adapters.agent import offices
from adapters.agent.attachment_notes import read_summary
from adapters.agent.compose import LIMITS
from adapters.agent.context import AgentContext
from adapters.agent.folders import keep
from adapters.agent.spool import Delivery, Job
from adapters.agent.vxp_endpoint import secret_of, system_of
from adapters.agent.vxp_progress import Progress
from adapters.agent.vxp_values import (
    GIVEN,
    SEEN,
    error_of,
    may_pass_now,
    sent_package,
    state_of,
    waiting_delivery,
)
from adapters.client.digests import measure
from adapters.gateway.identity import client_address
from adapters.gateway.limits import Limits as Counts
from adapters.rest.operation import EDXML
from adapters.rest.response import Answer
from adapters.vxp.backend import (
    Bounds,
    DeliveryResult,
    Rows,
    SentPackage,
    SubmissionResult,
    WaitingDelivery,
)
from adapters.vxp.codes import client_error
from adapters.vxp.signature import Signed, verify
from axis.delivery.errors import DeliveryUnknownError
from axis.delivery.lanes import Lane
from axis.delivery.states import Event as Step
from axis.delivery.states import State, advance, refusal_of
from axis.envelope.diagnosis import diagnose
from axis.envelope.package import parse
from axis.envelope.values import DocumentEnvelope, Envelope, StatusEnvelope
from axis.errors import AxisError, Refusal
from axis.services.deliveries import BodyCorruptError

P = ParamSpec("P")
R = TypeVar("R")

THREADS: Final = 4
AT_ONCE: Final = 4
BODY_S: Final = 30.0
#: Refused packages up to this size are diagnosed for all their errors.
DIAGNOSED_BYTES: Final = 1024 * 1024
PIECE: Final = 256 * 1024


class Spooled:
    """The VXP backend that works on the agent's spool.

    It implements :class:`adapters.vxp.backend.Backend`.
    """

    def __init__(self, agent: AgentContext, counts: Counts) -> None:
        vxp = agent.settings.vxp
        self._agent = agent
        self._own = vxp
        self._counts = counts
        self._offices = offices.OfficeList(agent.places.state / "offices.db", fresh_s=vxp.offices_s)
        self._one_at_once = Lock()
        self._progress = Progress(agent, ask_s=vxp.ask_s)
        self._threads = ThreadPoolExecutor(THREADS, thread_name_prefix="vxp")
        self.bounds = Bounds(
            short_ids=vxp.short_ids,
            sent_days=vxp.sent_days,
            at_once=AT_ONCE,
            package_bytes=vxp.package_bytes,
            body_s=BODY_S,
        )

    def now(self) -> datetime:
        """Return the current time."""
        return datetime.now(UTC)

    async def in_thread(self, function: Callable[P, R], *args: P.args, **kwargs: P.kwargs) -> R:
        """Run a blocking function in the thread pool."""
        loop = asyncio.get_running_loop()
        return await loop.run_in_executor(self._threads, partial(function, *args, **kwargs))

    async def identify(self, scope: Scope) -> Signed:
        """Verify the eOffice's request signature.

        The secret is read for every request, so that a new secret takes effect at once.
        """
        settings, home = self._agent.settings, self._agent.places.home
        secret = await self.in_thread(secret_of, settings, home)
        secrets = [("", b"")] if not secret else [("own", secret)]
        try:
            return verify(
                scope["headers"], lambda system: secrets if system == system_of(settings) else []
            )
        except AxisError:
            self._counts.demand_anonymous(client_address(scope))
            raise

    # --- sending ---

    async def check_capacity(self, system_id: str, size_bytes: int) -> None:
        """Check that the disk has space for the package, its signed copy and its result folder."""
        free = shutil.disk_usage(self._agent.places.home).free
        if free < self._own.free_bytes + 3 * size_bytes:
            raise AxisError("agent.no-room", got=free, expected=self._own.free_bytes)

    async def submit(self, system_id: str, pieces: AsyncIterator[bytes]) -> SubmissionResult:
        """Save a package to the spool, or refuse it immediately if it cannot be parsed."""
        data = b"".join([piece async for piece in pieces])
        return await self.in_thread(self._take, data)

    async def packages_between(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return the ids of the eOffice's packages that lie in an id range."""

        def look() -> list[UUID]:
            with self._agent.spool() as spool:
                found = spool.between(Job, first.hex, last.hex)
            return [UUID(job.id) for job in found if job.door == "vxp"]

        return await self.in_thread(look)

    async def sent(self, system_id: str, package_ids: Sequence[UUID]) -> Sequence[SentPackage]:
        """Return sent packages with their current or last known state."""

        def look() -> list[SentPackage]:
            with self._agent.spool() as spool:
                found = [spool.find(Job, package_id.hex) for package_id in package_ids]
            return [sent_package(job) for job in self._progress.of([job for job in found if job])]

        return await self.in_thread(look)

    async def sent_since(
        self, system_id: str, since: datetime
    ) -> AsyncIterator[Sequence[SentPackage]]:
        """Yield pages of the packages that the eOffice sent, newest first."""
        before: int | None = None
        while True:
            page, before, is_past_cutoff = await self.in_thread(self._sent_page, before, since)
            if page:
                yield page
            if before is None or is_past_cutoff:
                return

    # --- receiving ---

    async def deliveries_between(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return the ids of the deliveries offered to the eOffice that lie in an id range."""

        def look() -> list[UUID]:
            with self._agent.spool() as spool:
                found = spool.between(Delivery, str(first), str(last))
            return [UUID(delivery.id) for delivery in found if delivery.state in SEEN]

        return await self.in_thread(look)

    async def waiting(self, system_id: str) -> AsyncIterator[Sequence[WaitingDelivery]]:
        """Yield pages of verified deliveries that the eOffice has not confirmed or refused."""
        yield await self.in_thread(self._waiting)

    async def count(self, system_id: str, kind: str) -> int:
        """Count the pending deliveries of a message type."""
        return sum(delivery.kind == kind for delivery in await self.in_thread(self._waiting))

    async def fetch(self, system_id: str, delivery_id: UUID, scope: Scope) -> tuple[int, Answer]:
        """Record in the spool that a delivery was fetched, and return its size and content."""
        size = await self.in_thread(self._give, delivery_id)
        name = f'attachment; filename="{delivery_id}.edxml"'
        answer = Answer(
            body=self._pieces(delivery_id),
            length=size,
            headers={"content-type": EDXML, "content-disposition": name},
        )
        return size, answer

    async def record_result(
        self, system_id: str, delivery_id: UUID, result: DeliveryResult, why: str | None
    ) -> None:
        """Save the eOffice's result for a delivery, which another thread forwards to the axis."""
        if result is not DeliveryResult.PROCESSING:
            await self.in_thread(self._say, delivery_id, result, why)

    # --- offices ---

    async def agencies(self) -> Rows:
        """Return every addressable office."""
        await self.in_thread(self._refresh_offices)
        return offices.agencies(self._offices.entries())

    async def agencies_qd20(self, level: int | None) -> Rows:
        """Return the offices that have a Decision 20/2020 code, optionally of one level only."""
        await self.in_thread(self._refresh_offices)
        return offices.agencies_qd20(self._offices.entries(), level)

    async def units(self, since: int) -> Rows:
        """Return every office, including closed ones, that changed after a version."""
        await self.in_thread(self._refresh_offices)
        return offices.units(self._offices.entries(since))

    async def own_name(self, system_id: str, code: str) -> str | None:
        """Return the name of the agent's own office, or None for another code."""
        settings = self._agent.settings
        if code not in (settings.office, *settings.former):
            return None
        await self.in_thread(self._refresh_offices)
        return await self.in_thread(self._offices.name_of, code)

    def close(self) -> None:
        """Shut down the thread pool."""
        self._threads.shutdown(wait=True, cancel_futures=True)

    # --- in threads ---

    def _take(self, data: bytes) -> SubmissionResult:
        agent = self._agent
        digest = hashlib.sha256(data).hexdigest()
        # The id depends only on the file received, not on its later signature.
        package_id = uuid5(NAMESPACE_URL, f"vxp/{agent.settings.office}/{digest}")
        with self._one_at_once, agent.spool() as spool:
            job = spool.find(Job, package_id.hex)
            if job is not None and not may_pass_now(job):
                refused = error_of(job)
                return SubmissionResult(
                    package_id=package_id, waits=job.package_id is None, refused=refused
                )
            # 1. Refuse a package that cannot be parsed.
            try:
                envelope = parse(data, LIMITS).envelope
            except AxisError as error:
                also = diagnose(data, LIMITS) if len(data) <= DIAGNOSED_BYTES else []
                refused = client_error(error.refusal, _wrong(error.refusal, also))
                return SubmissionResult(package_id=package_id, refused=refused)
            # 2. Save the bytes, then the job, which commits the agent to sending it. A crash before
            #    that leaves bytes without a job. The eOffice then gets no response and sends again.
            with spool.together():
                keep(agent.places.bytes / digest, data)
                spool.put(_job(package_id, envelope, digest))
        return SubmissionResult(package_id=package_id, waits=True)

    def _sent_page(
        self, before: int | None, since: datetime
    ) -> tuple[list[SentPackage], int | None, bool]:
        with self._agent.spool() as spool:
            page, after = spool.newest(Job, before=before)
        recent = [job for job in page if datetime.fromisoformat(job.made_at) >= since]
        by_vxp = [job for job in recent if job.door == "vxp"]
        return (
            [sent_package(job) for job in self._progress.of(by_vxp)],
            after,
            len(recent) < len(page),
        )

    def _waiting(self) -> list[WaitingDelivery]:
        with self._agent.spool() as spool:
            found = spool.due(Delivery, ("offered",), float("inf"))
            notes = {delivery.id: read_summary(spool, delivery.id) for delivery in found}
        urgent = [
            delivery for delivery in found if delivery.facts.get("lane") == Lane.EXPRESS.value
        ]
        rest = [delivery for delivery in found if delivery.facts.get("lane") != Lane.EXPRESS.value]
        return [
            waiting_delivery(delivery, notes[delivery.id])
            for part in (urgent, rest)
            for delivery in sorted(part, key=lambda delivery: str(delivery.facts.get("routed_at")))
        ]

    def _give(self, delivery_id: UUID) -> int:
        with self._agent.spool() as spool:
            delivery = self._find(spool.find(Delivery, str(delivery_id)), delivery_id)
            advance(state_of(delivery), Step.FETCH)
            path = self._path(delivery)
            if delivery.state not in GIVEN or not path.exists():
                raise AxisError("delivery.purged", delivery_id=str(delivery_id))
            found = measure(path)
            if found.sha256.hex() != delivery.facts["sha256"]:
                raise BodyCorruptError(
                    digest=str(delivery.facts["sha256"])[:12], got=found.sha256.hex()[:12]
                )
            with spool.together():
                now = spool.find(Delivery, delivery.id)
                if now is not None and now.state == "offered" and now.given_at is None:
                    spool.put(replace(now, given_at=self.now().isoformat()))
        return found.size_bytes

    async def _pieces(self, delivery_id: UUID) -> AsyncIterator[bytes]:
        def begin() -> Path:
            with self._agent.spool() as spool:
                return self._path(self._find(spool.find(Delivery, str(delivery_id)), delivery_id))

        file = (await self.in_thread(begin)).open("rb")
        with file:
            while piece := await self.in_thread(file.read, PIECE):
                yield piece

    def _say(self, delivery_id: UUID, result: DeliveryResult, why: str | None) -> None:
        step = Step.CONFIRM if result is DeliveryResult.DONE else Step.REFUSE
        with self._agent.spool() as spool, spool.together():
            delivery = self._find(spool.find(Delivery, str(delivery_id)), delivery_id)
            before = state_of(delivery)
            after = advance(before, step)
            if step is Step.CONFIRM and before is State.ROUTED:  # a package that was never fetched
                raise refusal_of(before, step)
            if after is before:
                return
            if step is Step.CONFIRM:
                spool.put(replace(delivery, state="agreed"))
            else:
                spool.put(replace(delivery, state="declined", declined_why=why))

    def _refresh_offices(self) -> None:
        if self._offices.is_old:
            with self._agent.spool() as spool, self._agent.client(spool, patience_s=2.0) as client:
                self._offices.refresh(client)

    def _find(self, delivery: Delivery | None, delivery_id: UUID) -> Delivery:
        if delivery is None or delivery.state not in SEEN:
            name = system_of(self._agent.settings)
            raise DeliveryUnknownError(delivery_id=str(delivery_id), system_id=name)
        return delivery

    def _path(self, delivery: Delivery) -> Path:
        return self._agent.places.bytes / str(delivery.facts["sha256"])


def _job(package_id: UUID, envelope: Envelope, digest: str) -> Job:
    about = {"kind": envelope.type, "sender": str(envelope.sender.organ_id)}
    document_id = None
    if isinstance(envelope, DocumentEnvelope):
        name, document_id = envelope.code.sign, str(envelope.document_id)
        about |= {"sign": name, "subject": envelope.subject or ""}
    elif isinstance(envelope, StatusEnvelope):
        sign = envelope.response_for.code or ""
        name = f"trang-thai {envelope.status_code.value} {sign}"
        about |= {"sign": sign}
    return Job(
        id=package_id.hex,
        state="taken",
        name=name.replace("/", "-").strip(),
        came=digest,
        made_at=datetime.now(UTC).isoformat(),
        document_id=document_id,
        door="vxp",
        about=about,
    )


def _wrong(first: Refusal, also: Sequence[Refusal]) -> Sequence[Refusal]:
    return also if first.code.partition(".")[0] in {"schema", "envelope"} else ()
