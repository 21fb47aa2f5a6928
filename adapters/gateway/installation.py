"""The services of one installation that the APIs of a gateway process share."""

from __future__ import annotations

import asyncio
import logging
from collections import OrderedDict, defaultdict
from collections.abc import (
    AsyncIterable,
    AsyncIterator,
    Awaitable,
    Callable,
    Iterable,
    Sequence,
)
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property, partial
from typing import TYPE_CHECKING, Final, NamedTuple, ParamSpec, TypeVar
from uuid import UUID

from msgspec import structs

from adapters.gateway.admission import CURRENT_TICKET, WorkKind
from adapters.gateway.appends import UploadAppendTracker
from adapters.gateway.arrivals import MailboxWatcher
from adapters.gateway.batching import BatchExecutor
from adapters.gateway.broker import BrokerConnection
from adapters.gateway.callers import CallerAuthenticator
from adapters.gateway.calls import SystemActivityRecorder
from adapters.gateway.commits import CommitMonitor
from adapters.gateway.connection_checks import PendingConnectionChecks
from adapters.gateway.content import ContentCache
from adapters.gateway.offices import GatewayDirectoryCache
from adapters.gateway.unpacking import PackageUnpacker
from adapters.gateway.verdicts import VerdictWaiter
from axis.broker.notices import IntakeNotice, VerdictNotice, decode_result, encode_notice
from axis.broker.topology import INTAKE_QUEUE
from axis.delivery.model.values import Delivery, DeliveryWithBody, ListedDelivery, Package
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryEvent
from axis.errors import AxisError, Refusal
from axis.ledger.entry import EntrySealer
from axis.services.accounts.signin_log import SigninFailureRecorder
from axis.services.attachments.inspection.reports import list_attachment_reports
from axis.services.certificates.registry import create_certificate_cache
from axis.services.certificates.trust_source import open_trust_source
from axis.services.deliveries.mailbox_batch import (
    DeliveryBodyRequest,
    DeliveryStepRequest,
    MailboxListRequest,
    apply_step_requests,
    find_delivery_bodies,
    find_own_deliveries,
    get_mailbox_markers,
    list_pending_in_batch,
)
from axis.services.installation.cache import CACHE_TTL_S
from axis.services.installation.key_files import read_key_file
from axis.services.installation.resources import check_database, open_body_store, open_sealer
from axis.services.ledger.receipts import (
    ReceiptPage,
    ReceiptSource,
    ReceiptsRequest,
    RecipientReceiptsRequest,
    list_receipts_of_recipients,
    list_sender_receipts,
)
from axis.services.ledger.signature_wait import SignatureWaiter
from axis.services.message_types.registry import create_type_cache
from axis.services.packages.intake import SubmissionTicket, store_carried_bodies, submit_package
from axis.services.packages.ledger_health import LedgerHealth
from axis.services.packages.peer_headers import NO_PEER_HEADERS, PeerHeaders
from axis.services.packages.results import (
    VerdictWithDeliveries,
    list_envelope_errors,
    load_verdicts,
)
from axis.services.packages.waiting import record_pending_packages
from axis.services.recovery.revocations import open_watched_database
from axis.settings import Settings
from axis.trust.attachments import AttachmentReport, are_final

if TYPE_CHECKING:
    from sqlalchemy import Engine

log = logging.getLogger(__name__)

#: While the relay is behind, a stored package waits only this long (s) for its verdict.
_BEHIND_WAIT_S: Final = 0.1

#: Threads for calls to the database and the disk; also the number of connections.
THREAD_POOL_SIZE: Final = 8
#: How long startup waits for RabbitMQ before callers are asked to retry later.
BROKER_CONNECT_TIMEOUT_S: Final = 5.0
#: Refused packages up to this size are diagnosed for all their errors.
MAX_DIAGNOSED_BYTES: Final = 1024 * 1024
#: Maximum number of deliveries whose body digests are cached between a list and a fetch.
MAX_CACHED_BODIES: Final = 20_000

P = ParamSpec("P")
A = TypeVar("A")
R = TypeVar("R")


@dataclass(frozen=True, slots=True, kw_only=True)
class SubmissionHandle:
    """A handle for awaiting the verdict on a submitted package."""

    ticket: SubmissionTicket
    verdict: asyncio.Future[VerdictWithDeliveries]


class CachedBodyInfo(NamedTuple):
    """The cached digest and size of a delivery's content."""

    package_id: UUID
    digest: bytes
    size_bytes: int
    is_urgent: bool = False


class GatewayServices:
    """The services and background tasks shared by the APIs of a gateway process."""

    def __init__(self, settings: Settings, engine: Engine) -> None:
        self.settings = settings
        self.engine = engine
        self.bodies = open_body_store(settings)
        self.cleanups = AsyncExitStack()  #: run when the gateway stops
        self.signin_failures = SigninFailureRecorder(engine)
        self.cleanups.callback(self.signin_failures.flush)
        self.commits = CommitMonitor(settings.database_url)
        self.appends = UploadAppendTracker()
        self.callers = CallerAuthenticator(engine, self.read_access_key)
        self.calls = SystemActivityRecorder(engine)
        self.connection_checks = PendingConnectionChecks(engine)
        self.offices = GatewayDirectoryCache(engine)
        self.types = create_type_cache(engine)
        self.certificates = create_certificate_cache(engine)
        self.trust = open_trust_source(engine, settings)
        self.verdicts = VerdictWaiter(self._wrap_in_thread(partial(load_verdicts, engine)))
        self.arrivals = MailboxWatcher(
            self._wrap_in_thread(partial(get_mailbox_markers, engine)),
            every_s=settings.gateway.look_ms / 1000,
        )
        self.broker = BrokerConnection(settings, LedgerHealth(engine, settings), self._on_verdict)
        self._body_requests: BatchExecutor[DeliveryBodyRequest, DeliveryWithBody] = BatchExecutor(
            self._wrap_in_thread(partial(find_delivery_bodies, engine))
        )
        self.content = ContentCache(self.bodies, self.in_shared_thread)
        self.unpacker = PackageUnpacker(self)
        self.own_deliveries: BatchExecutor[DeliveryBodyRequest, DeliveryWithBody] = BatchExecutor(
            self._wrap_in_thread(partial(find_own_deliveries, engine))
        )
        self.attachment_reports: BatchExecutor[UUID, Sequence[AttachmentReport]] = BatchExecutor(
            self._wrap_in_thread(self._list_reports)
        )
        self._step_requests: BatchExecutor[DeliveryStepRequest, Delivery] = BatchExecutor(
            self._wrap_in_thread(self._take_steps)
        )
        self._list_requests: BatchExecutor[MailboxListRequest, list[ListedDelivery]] = (
            BatchExecutor(self._wrap_in_thread(partial(list_pending_in_batch, engine)))
        )
        self._awaited: BatchExecutor[IntakeNotice, None] = BatchExecutor(
            self._wrap_in_thread(self._record_awaited)
        )
        self.receipts = ReceiptSource(engine, settings)
        self.signatures = SignatureWaiter(self.receipts)
        self._receipts_requests: BatchExecutor[ReceiptsRequest, ReceiptPage] = BatchExecutor(
            self._wrap_in_thread(partial(list_sender_receipts, self.receipts))
        )
        self.recipient_receipts: BatchExecutor[RecipientReceiptsRequest, ReceiptPage] = (
            BatchExecutor(self._wrap_in_thread(partial(list_receipts_of_recipients, self.receipts)))
        )
        self._is_relay_behind = False  #: the last wait for a verdict timed out
        self._refreshing: asyncio.Future[None] | None = None
        self._reports_until = float("-inf")
        self._reports: dict[UUID, Sequence[AttachmentReport]] = {}
        self._listed_bodies: OrderedDict[tuple[str, UUID], CachedBodyInfo] = OrderedDict()
        self._threads = ThreadPoolExecutor(THREAD_POOL_SIZE, thread_name_prefix="gateway")
        self._threads_of = defaultdict[str, asyncio.Semaphore](
            partial(asyncio.Semaphore, THREAD_POOL_SIZE * 3 // 4)
        )

    @cached_property
    def sealer(self) -> EntrySealer:
        """The object that seals new ledger entries.

        Raises:
            AxisError: ``ledger.key-unreadable``: the salt key is missing.
        """
        return open_sealer(self.settings)

    def now(self) -> datetime:
        """Return the current time."""
        return datetime.now(UTC)

    async def in_thread(self, function: Callable[P, R], *args: P.args, **kwargs: P.kwargs) -> R:
        """Run a blocking database or disk function in the calling system's part of the threads."""
        system_id = ticket.system_id if (ticket := CURRENT_TICKET.get(None)) else None
        async with self._threads_of[system_id] if system_id else nullcontext():
            return await self.in_shared_thread(partial(function, *args, **kwargs))

    async def in_shared_thread(self, function: Callable[..., R], *args: object) -> R:
        """Run a blocking function whose result other systems may be waiting for."""
        return await asyncio.get_running_loop().run_in_executor(self._threads, function, *args)

    def _wrap_in_thread(self, function: Callable[[A], R]) -> Callable[[A], Awaitable[R]]:
        async def call(argument: A) -> R:
            return await self.in_shared_thread(function, argument)

        return call

    @asynccontextmanager
    async def run_background_tasks(self) -> AsyncIterator[GatewayServices]:
        """Run the broker connection and the polling tasks for the duration of the block.

        RabbitMQ gets a moment to connect, so that the first callers after a restart are served.
        """
        works = (
            *(self.broker.run, self.verdicts.run, self.arrivals.run, self.commits.run),
            partial(self.calls.run, self.in_thread),
            partial(self.connection_checks.run, self.in_thread),
        )
        tasks = [asyncio.create_task(_keep_running(work)) for work in works]
        try:
            await self.broker.wait_until_ready(timeout_s=BROKER_CONNECT_TIMEOUT_S)
            async with self.cleanups:
                yield self
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            self._threads.shutdown(wait=True, cancel_futures=True)

    async def refresh_credentials(self) -> None:
        """Reload the credentials if they have changed. One query serves all waiting requests.

        Raises:
            DatabaseUnavailableError: the database cannot be reached, and the cache is too old.
        """
        if self._refreshing is None or self._refreshing.done():
            self._refreshing = asyncio.ensure_future(self.in_shared_thread(self.callers.refresh))
        await asyncio.shield(self._refreshing)

    # --- sending ---

    async def check_capacity(self) -> None:
        """Check that the server can accept more packages before reading a request body.

        Raises:
            IntakeBusyError: the axis is busy, and the sender must retry later.
        """
        await self.broker.backpressure.check()

    async def submit(
        self,
        pieces: AsyncIterable[bytes],
        *,
        system_id: str,
        door: str,
        admit: Callable[[SubmissionTicket], Awaitable[None]] | None = None,
        relayed: str | None = None,
        peer: PeerHeaders = NO_PEER_HEADERS,
        will_wait: bool = True,
        awaits_receipt: bool = False,
    ) -> SubmissionHandle:
        """Submit a package for an authenticated system and return a handle for its verdict.

        The package may not be in the body store until :meth:`wait_for_verdict` has returned.

        Args:
            pieces: the exact bytes.
            system_id: the sender.
            door: the API through which it came.
            admit: can refuse the package by digest and size before it is stored.
            relayed: the ledger entry of another axis that forwarded the package.
            peer: the addresses for which it was forwarded, and other details.
            will_wait: False if the caller wants an answer before the verdict.
            awaits_receipt: the caller will also wait for the signed receipt.

        Raises:
            IntakeBusyError, BodyStoreFullError, PublishUnconfirmedError: nothing was accepted.
        """
        publisher = self.broker.publisher
        expected: list[asyncio.Future[VerdictWithDeliveries]] = []
        now = self.now()
        # While the relay is stopped or behind, packages go to disk instead of filling RabbitMQ.
        # So do a peer's, which may be Portal calls with citizens' data.
        may_carry = will_wait and not self._is_relay_behind and relayed is None

        async def admit_and_expect(ticket: SubmissionTicket) -> None:
            if admit is not None:
                await admit(ticket)
            # Before the package is published: a verdict that arrives earlier would be missed.
            expected.append(self.verdicts.expect(ticket.package_id, since=now))

        try:
            ticket = await submit_package(
                pieces,
                system_id=system_id,
                door=door,
                now=now,
                bodies=self.bodies,
                publisher=publisher,
                max_bytes=self.settings.limits.package_bytes,
                reply_to=self.broker.reply_to,
                admit=admit_and_expect,
                relayed=relayed,
                peer=peer,
                inline_bytes=self.settings.intake.inline_bytes if may_carry else 0,
                reads_batches=True,
                awaits_receipt=awaits_receipt,
            )
        except BaseException:
            for future in expected:
                future.cancel()
            raise
        return SubmissionHandle(ticket=ticket, verdict=expected[0])

    async def publish_stored(
        self, notice: IntakeNotice, *, timeout_s: float
    ) -> VerdictWithDeliveries | None:
        """Publish the notice of a recorded pending package, and wait for the verdict.

        The result is None if that takes too long or fails. The scheduler then completes the work.
        """
        expected = self.verdicts.expect(notice.package_id)
        timeout_s = min(timeout_s, _BEHIND_WAIT_S) if self._is_relay_behind else timeout_s
        verdict = None
        try:
            with suppress(AxisError, TimeoutError):
                notice = structs.replace(notice, reply_to=self.broker.reply_to, reads_batches=True)
                publishing = asyncio.ensure_future(
                    self.broker.publisher.publish(encode_notice(notice), routing_key=INTAKE_QUEUE)
                )
                publishing.add_done_callback(lambda task: task.cancelled() or task.exception())
                async with asyncio.timeout(timeout_s):
                    await asyncio.shield(publishing)
                    verdict = await expected
        finally:
            expected.cancel()
        self._is_relay_behind = verdict is None
        return verdict

    async def wait_for_verdict(
        self, submitted: SubmissionHandle, *, timeout_s: float
    ) -> VerdictWithDeliveries | None:
        """Wait for the verdict on a submitted package, and return None on timeout.

        After a time-out the package is in the body store, and the database records that it has no
        verdict yet. It is therefore published again, even if RabbitMQ has lost its data.

        Raises:
            BodyStoreFullError, DatabaseUnavailableError: this failed; the sender must send again.
        """
        verdict = await self.verdicts.wait(submitted.verdict, timeout_s=timeout_s)
        notice = submitted.ticket.notice
        if notice is None:
            return verdict
        if verdict is None:
            self._is_relay_behind |= timeout_s > 0
            await self._awaited.submit(notice)
        elif verdict.package.received_at == notice.received_at:
            self._is_relay_behind = False
        elif notice.content is not None:
            # The verdict is on an earlier submission, whose content the sender may be restoring.
            await self.in_thread(store_carried_bodies, self.bodies, [notice])
        return verdict

    def list_all_errors(self, package: Package) -> Sequence[Refusal]:
        """List all validation errors in a refused package so that they can be fixed together.

        Call it in a thread, because it reads the package.
        """
        if package.size_bytes > MAX_DIAGNOSED_BYTES:
            return []
        return list_envelope_errors(
            package,
            lambda: self.bodies.read(package.digest),
            package_bytes=self.settings.limits.package_bytes,
        )

    async def get_sender_receipts(self, request: ReceiptsRequest) -> ReceiptPage:
        """Return a page of a package's receipts to its sender.

        Raises:
            AxisError: ``package.unknown``: the system sent no such package.
            DatabaseUnavailableError: the database cannot be reached.
        """
        return await self._receipts_requests.submit(request)

    # --- receiving ---

    async def list_pending_deliveries(self, system_id: str, *, limit: int) -> list[ListedDelivery]:
        """Return a system's pending deliveries, ordered by urgency and then by age.

        Raises:
            DatabaseUnavailableError: the database cannot be reached.
        """
        return await self._list_requests.submit(MailboxListRequest(system_id, limit))

    async def list_recent_reports(
        self, package_ids: Iterable[UUID]
    ) -> dict[UUID, Sequence[AttachmentReport]]:
        """Return attachment reports by package. Recipients share a final report for a second."""
        now = asyncio.get_running_loop().time()
        if now >= self._reports_until:
            self._reports, self._reports_until = {}, now + CACHE_TTL_S
        cache, wanted = self._reports, set(package_ids)
        found = {key: cache[key] for key in wanted if key in cache}
        missing = list(wanted - found.keys())
        loaded = await asyncio.gather(*map(self.attachment_reports.submit, missing))
        for key, reports in zip(missing, loaded, strict=True):
            found[key] = reports
            if are_final(reports):
                cache[key] = reports
        return found

    def cache_bodies(self, system_id: str, waiting: Iterable[ListedDelivery]) -> None:
        """Cache the content digest and size of each listed delivery."""
        for listed in waiting:
            self._listed_bodies[system_id, listed.delivery.id] = CachedBodyInfo(
                listed.delivery.package_id,
                listed.digest,
                listed.size_bytes,
                listed.delivery.lane is PriorityLane.EXPRESS,
            )
        while len(self._listed_bodies) > MAX_CACHED_BODIES:
            self._listed_bodies.popitem(last=False)

    def get_cached_body(self, system_id: str, delivery_id: UUID) -> CachedBodyInfo | None:
        """Return a delivery's cached content digest and size, or None.

        This does not check access rights.
        """
        return self._listed_bodies.get((system_id, delivery_id))

    def classify_request(self, system_id: str, delivery_id: UUID) -> WorkKind:
        """Return the share for a request about a delivery that this process has listed."""
        known = self.get_cached_body(system_id, delivery_id)
        return WorkKind.URGENT if known and known.is_urgent else WorkKind.OTHER

    async def find_body(self, system_id: str, delivery_id: UUID) -> DeliveryWithBody:
        """Check that a system may fetch a delivery and return the delivery with its digest.

        Raises:
            DeliveryUnknownError, DeliveryEndedError, TransitionRefusedError, AxisError: the
                body may not be fetched.
        """
        return await self._body_requests.submit(
            DeliveryBodyRequest(delivery_id=delivery_id, system_id=system_id)
        )

    async def read_body(self, digest: bytes) -> bytes:
        """Read and verify a small body.

        Raises:
            BodyMissingError, BodyCorruptError, BodyStoreFullError: it cannot be read.
        """
        return b"".join(await self.content.verify(digest, 0))

    async def apply_delivery_step(
        self,
        system_id: str,
        delivery_id: UUID,
        step: DeliveryEvent,
        *,
        why: str | None = None,
        is_download: bool = False,
    ) -> Delivery:
        """Idempotently record that a system fetched, confirmed or refused a delivery.

        Raises:
            DeliveryUnknownError, DeliveryEndedError, TransitionRefusedError: it is not allowed.
        """
        request = DeliveryStepRequest(
            delivery_id=delivery_id,
            system_id=system_id,
            step=step,
            why=why,
            is_download=is_download,
        )
        delivery = await self._step_requests.submit(request)
        self.calls.record_step(system_id, step, self.now())
        return delivery

    # --- in threads ---

    def _take_steps(self, requests: Sequence[DeliveryStepRequest]) -> list[Delivery | AxisError]:
        return apply_step_requests(self.engine, self.sealer, requests, now=self.now())

    def _list_reports(self, package_ids: Sequence[UUID]) -> list[Sequence[AttachmentReport]]:
        found = list_attachment_reports(self.engine, set(package_ids))
        return [found.get(package_id, ()) for package_id in package_ids]

    def _record_awaited(self, notices: Sequence[IntakeNotice]) -> list[AxisError | None]:
        store_carried_bodies(self.bodies, notices)
        record_pending_packages(self.engine, notices)
        return [None for _ in notices]

    def read_access_key(self) -> bytes:
        """Read the key that encrypts shared secrets and authenticator secrets."""
        return read_key_file(self.settings.path(self.settings.access.key))

    def _on_verdict(self, notice: VerdictNotice) -> None:
        result = decode_result(notice)
        verdict = VerdictWithDeliveries(package=result[0], deliveries=result[1]) if result else None
        self.verdicts.notify(notice.package_id, verdict)
        if notice.accepted:
            self.arrivals.query_now()


def open_gateway_services(settings: Settings) -> GatewayServices:
    """Connect to the database and create the gateway's shared services.

    Raises:
        SchemaOutdatedError: the database schema is of another version.
        AxisError: ``store.unsafe``: a commit could be lost.
        AxisError: ``ledger.key-unreadable``: the salt key is missing.
    """
    engine = open_watched_database(settings, pool_size=THREAD_POOL_SIZE)
    check_database(engine)
    installation = GatewayServices(settings, engine)
    assert installation.sealer  # noqa: S101  read now, so that a missing key is told at the start
    return installation


async def _keep_running(run: Callable[[], Awaitable[None]]) -> None:
    """Run a task until cancelled, restarting it after logging any unexpected error."""
    while True:
        try:
            await run()
        except asyncio.CancelledError:
            raise
        except Exception:
            log.exception("a gateway task failed; restarting it")
            await asyncio.sleep(1.0)
