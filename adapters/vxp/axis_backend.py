"""Implement the VXP backend on the database and services of an axis installation."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Final, ParamSpec, TypeVar
from uuid import UUID

from starlette.types import ASGIApp, Message, Scope

from adapters.gateway.addresses import get_client_address
from adapters.gateway.downloads import make_body_response
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.gateway.request import RestRequest
from adapters.gateway.response import EDXML_MEDIA_TYPE, ApiResponse
from adapters.vxp import directory
from adapters.vxp.app import VxpApp
from adapters.vxp.backend import (
    DEFAULT_REFUSAL_REASON,
    DeliveryResult,
    OfficeRows,
    RecipientState,
    VxpBackendOptions,
    VxpPendingDelivery,
    VxpSentPackage,
    VxpSubmissionResult,
)
from adapters.vxp.codes import to_vxp_error
from adapters.vxp.errors import AttachmentsTooLargeError, check_inlined_size, describe_excess_size
from adapters.vxp.inlining import make_inlined_response
from adapters.vxp.signature import SignedParameters, verify_signed_headers
from axis.delivery.model.values import DeliveryWithBody, ListedDelivery
from axis.delivery.transport.causes import VXP_DOOR
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryEvent
from axis.directory.snapshot import Directory
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError
from axis.services.attachments.inspection.reports import list_attachment_reports
from axis.services.deliveries.detached_attachments import list_attachments_by_package
from axis.services.deliveries.mailbox import (
    count_pending_deliveries,
    find_delivery_ids_in_range,
    list_pending_page,
)
from axis.services.documents.history import find_failure_reasons
from axis.services.installation.alarms import raise_alarm
from axis.services.packages.errors import build_set_aside_refusal
from axis.services.packages.results import (
    VerdictWithDeliveries,
    add_states,
    find_package_ids_in_range,
    list_packages_in_range,
    list_sent_verdicts,
    list_undecided_packages,
    load_verdicts,
)
from axis.trust.attachments import AttachmentReport, summarize_report
from axis.trust.weaknesses import describe_package_weakness

if TYPE_CHECKING:
    from axis.store.detached_attachments import PackageAttachmentRecord
    from axis.store.pending_packages import PendingPackage

P = ParamSpec("P")
R = TypeVar("R")

API_NAME: Final = VXP_DOOR
SENT_PAGE_SIZE: Final = 200
RECEIVED_PAGE_SIZE: Final = 500
DUPLICATE_ID_TEXT: Final = "Nơi gửi đã gửi một văn bản có cùng DocumentId trước đó"
VALIDATION_PENDING_TEXT: Final = "Đã tiếp nhận, đang kiểm tra"


class AxisVxpBackend:
    """The server-side VXP backend for one gateway process.

    It implements :class:`adapters.vxp.backend.VxpBackend`.
    """

    def __init__(self, installation: GatewayServices, limits: GatewayRateLimiter) -> None:
        self._installation = installation
        self._engine = installation.engine
        self._limits = limits
        settings = installation.settings
        self.bounds = VxpBackendOptions(
            short_ids=settings.vxp.short_ids,
            sent_days=settings.vxp.sent_days,
            package_bytes=settings.limits.package_bytes,
            body_s=settings.gateway.body_s,
        )

    def now(self) -> datetime:
        """Return the current time."""
        return self._installation.now()

    async def in_thread(self, function: Callable[P, R], *args: P.args, **kwargs: P.kwargs) -> R:
        """Run a blocking database or disk function in the thread pool."""
        return await self._installation.in_thread(function, *args, **kwargs)

    async def identify(self, scope: Scope) -> SignedParameters:
        """Authenticate a request and return its signed parameters.

        The request is verified with the calling system's shared secret.
        """
        callers, now = self._installation.callers, self.now()
        if not callers.is_fresh:
            await self._installation.refresh_credentials()
        address, claimed = get_client_address(scope), ""

        def secrets_of(system_id: str) -> Sequence[tuple[str, bytes]]:
            nonlocal claimed
            claimed = system_id
            # Users choose these secrets, so guessing is throttled. A throttled caller is refused
            # even with the right secret. Other systems behind the same address are not affected.
            self._limits.check_auth_throttle(address, system_id)
            return callers.list_secrets(system_id, now)

        try:
            signed = verify_signed_headers(scope["headers"], secrets_of)
            callers.authenticate_secret(signed.system_id, signed.secret_id)
        except AxisError:
            if claimed:
                self._limits.record_failed_auth(address, claimed)
            self._limits.record_failed_auth(address)
            raise
        self._limits.enforce_rate_limit(signed.system_id)
        self._installation.calls.record_request(signed.system_id, API_NAME, now, signed.secret_id)
        return signed

    # --- sending ---

    async def check_capacity(self, system_id: str, size_bytes: int) -> None:
        """Check that the server can accept a package and that the system is within its quota."""
        await self._installation.check_capacity()
        self._limits.enforce_quota(system_id, size_bytes)

    async def submit(
        self, system_id: str, pieces: AsyncIterator[bytes], scope: Scope
    ) -> VxpSubmissionResult:
        """Submit a package and wait a limited time for its verdict."""
        installation = self._installation
        # 1. Store the bytes, publish the notice. Crashes: see axis/services/packages/intake.py.
        counted = self._limits.meter_chunks(system_id, pieces)
        wait_s = installation.settings.vxp.wait_s
        submitted = await installation.submit(
            counted, system_id=system_id, door=API_NAME, will_wait=wait_s > 0
        )
        package_id = submitted.ticket.package_id
        # 2. The verdict.
        verdict = await installation.wait_for_verdict(submitted, timeout_s=wait_s)
        if verdict is None:
            return VxpSubmissionResult(package_id=package_id, waits=True)
        refusal = verdict.package.refusal
        if refusal is None:
            again = verdict.package.earlier_package_id is not None
            return VxpSubmissionResult(package_id=package_id, again=again)
        also = await installation.unpacker.run(scope, installation.list_all_errors, verdict.package)
        return VxpSubmissionResult(package_id=package_id, refused=to_vxp_error(refusal, also))

    async def find_package_ids(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return the ids within the given range of the packages that a system may read."""
        offices, now = self._installation.offices, self.now()

        def read() -> Collection[UUID]:
            return find_package_ids_in_range(self._engine, system_id, first, last) or [
                package.id
                for package in list_packages_in_range(self._engine, first, last)
                if offices.can_read_package(system_id, package, at=now)
            ]

        return await self.in_thread(read)

    async def get_sent_packages(
        self, system_id: str, package_ids: Sequence[UUID]
    ) -> Sequence[VxpSentPackage]:
        """Return the given sent packages with each recipient's delivery state."""

        def read() -> list[VxpSentPackage]:
            # A package may get its verdict between the two queries, so read the verdicts last.
            pending = {
                package.notice.package_id: package
                for package in list_undecided_packages(self._engine, system_id)
            }
            loaded = list(load_verdicts(self._engine, package_ids).values())
            verdicts = {found.package.id: found for found in add_states(self._engine, loaded)}
            return [
                self._describe_verdict(verdicts[package_id])
                if package_id in verdicts
                else _pending_to_sent_package(pending[package_id])
                for package_id in package_ids
            ]

        return await self.in_thread(read)

    async def iter_sent_packages(
        self, system_id: str, since: datetime
    ) -> AsyncIterator[Sequence[VxpSentPackage]]:
        """Yield a system's sent packages in pages.

        Pending packages come first. The others follow from newest to oldest.
        """
        pending = await self.in_thread(list_undecided_packages, self._engine, system_id)
        if pending_page := [
            _pending_to_sent_package(package)
            for package in reversed(pending)
            if package.notice.received_at >= since
        ]:
            yield pending_page
        offices, now = self._installation.offices, self.now()
        before: tuple[datetime, UUID] | None = None

        def read_page() -> list[VerdictWithDeliveries]:
            return list_sent_verdicts(
                self._engine,
                system_id,
                former_systems=offices.find_former_systems(system_id, now),
                since=since,
                before=before,
                limit=SENT_PAGE_SIZE,
            )

        while page := await self.in_thread(read_page):
            before = (page[-1].package.decided_at, page[-1].package.id)
            yield await self.in_thread(list, map(self._describe_verdict, page))
            if len(page) < SENT_PAGE_SIZE:
                return

    # --- receiving ---

    async def find_delivery_ids(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return a system's delivery ids within the given range."""
        return await self.in_thread(
            find_delivery_ids_in_range, self._engine, system_id, first, last
        )

    async def iter_pending_deliveries(
        self, system_id: str
    ) -> AsyncIterator[Sequence[VxpPendingDelivery]]:
        """Yield a system's pending deliveries in pages."""
        after: dict[PriorityLane, tuple[datetime, UUID]] = {}
        while page := await self.in_thread(
            list_pending_page, self._engine, system_id, after, limit=RECEIVED_PAGE_SIZE
        ):
            for waiting in page:
                after[waiting.delivery.lane] = (waiting.delivery.routed_at, waiting.delivery.id)
            packages = {waiting.delivery.package_id for waiting in page}
            parts = await self.in_thread(list_attachments_by_package, self._engine, packages)
            reports = await self.in_thread(list_attachment_reports, self._engine, packages)
            yield [
                _to_pending_delivery(
                    waiting,
                    self._build_delivery_note(waiting, parts.get(waiting.delivery.package_id, ())),
                    reports.get(waiting.delivery.package_id, ()),
                )
                for waiting in page
            ]
            if len(page) < RECEIVED_PAGE_SIZE:
                return

    async def count_pending_deliveries(self, system_id: str, kind: str) -> int:
        """Count a system's pending deliveries for one message type."""
        return (await self.in_thread(count_pending_deliveries, self._engine, system_id)).get(
            kind, 0
        )

    async def fetch(
        self, system_id: str, delivery_id: UUID, scope: Scope
    ) -> tuple[int, ApiResponse]:
        """Mark a delivery as fetched and return its size and content."""
        # 1. Check that the delivery can be fetched, and by this API.
        held = await self._installation.find_body(system_id, delivery_id)
        parts = await self.in_thread(self._load_detached_attachments, held)
        # 2. Compare the bytes with their digest, before recording that they were fetched.
        call, size_bytes = self._build_request(scope), held.size_bytes
        headers = {"content-disposition": format_content_disposition(f"{delivery_id}.edxml")}
        if parts:
            headers["content-type"] = EDXML_MEDIA_TYPE
            size_bytes, answer = await make_inlined_response(
                call, held.digest, held.size_bytes, parts, headers=headers
            )
        else:
            answer = await make_body_response(
                call, held.digest, held.size_bytes, media_type=EDXML_MEDIA_TYPE, headers=headers
            )
        # 3. Record the fetch. If the response is lost after this, the client fetches again.
        await self._installation.apply_delivery_step(
            system_id, delivery_id, DeliveryEvent.FETCH, is_download=True
        )
        return size_bytes, answer

    async def record_result(
        self, system_id: str, delivery_id: UUID, result: DeliveryResult, why: str | None
    ) -> None:
        """Confirm or refuse a delivery according to the result that the client reports."""
        if result is DeliveryResult.DONE:
            await self._installation.apply_delivery_step(
                system_id, delivery_id, DeliveryEvent.CONFIRM
            )
        elif result is DeliveryResult.FAIL:
            await self._installation.apply_delivery_step(
                system_id, delivery_id, DeliveryEvent.REFUSE, why=why or DEFAULT_REFUSAL_REASON
            )

    # --- offices ---

    async def list_agencies(self) -> OfficeRows:
        """Return every addressable office."""
        return directory.iter_agency_rows(await self._load_directory(), self.now())

    async def list_qd20_agencies(self, level: int | None) -> OfficeRows:
        """Return the offices that have a Decision 20/2020 code."""
        return directory.iter_qd20_agency_rows(await self._load_directory(), self.now(), level)

    async def list_units(self, since: int) -> OfficeRows:
        """Return the offices that changed after the given directory version.

        Closed offices are included.
        """
        found, touched = await self.in_thread(self._installation.offices.get_changes_since, since)
        return directory.iter_unit_rows(found, touched, self.now())

    async def find_own_office_name(self, system_id: str, code: str) -> str | None:
        """Return an office's name, or None if the system does not act for that office."""
        found, at = await self._load_directory(), self.now()
        office = found.find(code, at)
        if office is None or not found.can_act_for(system_id, office.office_id, at):
            return None
        return office.name

    async def _load_directory(self) -> Directory:
        return (await self.in_thread(self._installation.offices.current)).directory

    # --- in threads ---

    def _describe_verdict(self, verdict: VerdictWithDeliveries) -> VxpSentPackage:
        return _verdict_to_sent_package(
            verdict, find_failure_reasons(self._engine, verdict.deliveries)
        )

    def _load_detached_attachments(
        self, held: DeliveryWithBody
    ) -> Sequence[PackageAttachmentRecord]:
        """Return a delivery's detached attachments, if the VXP API can deliver them.

        Raises:
            AttachmentsTooLargeError: they are too large; this also raises an alarm for the
                operator.
        """
        package_id = held.delivery.package_id
        parts = list_attachments_by_package(self._engine, [package_id]).get(package_id, ())
        try:
            check_inlined_size(held.size_bytes, parts, limit=self.bounds.package_bytes)
        except AttachmentsTooLargeError as error:
            raise_alarm(self._engine, error.refusal, str(held.delivery.id), now=self.now())
            raise
        return parts

    def _build_delivery_note(
        self, waiting: ListedDelivery, parts: Sequence[PackageAttachmentRecord]
    ) -> str | None:
        """Return a warning for the recipient of a delivery, or None.

        The warning reports oversized attachments or a duplicate DocumentId.
        """
        if note := describe_excess_size(waiting.size_bytes, parts, limit=self.bounds.package_bytes):
            return note
        return None if waiting.earlier_package_id is None else DUPLICATE_ID_TEXT

    def _build_request(self, scope: Scope) -> RestRequest:
        return RestRequest(
            scope=scope,
            receive=_receive_disconnect,
            installation=self._installation,
            limits=self._limits,
            path={},
        )


async def _receive_disconnect() -> Message:
    return {"type": "http.disconnect"}  # the body has been read already


def _pending_to_sent_package(package: PendingPackage) -> VxpSentPackage:
    refusal = build_set_aside_refusal(package.cause)
    return VxpSentPackage(
        package_id=package.notice.package_id,
        kind=None,
        sender="",
        subject="",
        sign="",
        received_at=package.notice.received_at,
        at=package.notice.received_at,
        waits=f"{refusal.text('vi')} [{refusal.code}]" if refusal else VALIDATION_PENDING_TEXT,
    )


def _verdict_to_sent_package(
    verdict: VerdictWithDeliveries, reasons: Mapping[UUID, str]
) -> VxpSentPackage:
    package = verdict.package
    return VxpSentPackage(
        package_id=package.id,
        kind=package.kind,
        sender=package.sender or "",
        subject=package.subject or "",
        sign=package.sign or "",
        received_at=package.received_at,
        at=package.decided_at,
        refused=to_vxp_error(package.refusal) if package.refusal else None,
        recipients=[
            RecipientState(
                delivery_id=delivery.id,
                address=delivery.address,
                state=delivery.state,
                reason=delivery.held_reason,
                why=reasons.get(delivery.id),
                doubt=delivery.doubt,
                status_code=delivery.status_code,
                confirmed_at=delivery.confirmed_at,
            )
            for delivery in verdict.deliveries
        ],
    )


def _to_pending_delivery(
    waiting: ListedDelivery, note: str | None, reports: Sequence[AttachmentReport]
) -> VxpPendingDelivery:
    delivery = waiting.delivery
    mark = describe_package_weakness(waiting.weak, "vi")
    notes = (mark, note, *(summarize_report(report, "vi") for report in reports))
    return VxpPendingDelivery(
        delivery_id=delivery.id,
        kind=waiting.kind,
        sender=waiting.sender,
        address=delivery.address,
        state=delivery.state,
        routed_at=delivery.routed_at,
        fetched_at=delivery.fetched_at,
        note="; ".join(filter(None, notes)) or None,
    )


def make_app(installation: GatewayServices, limits: GatewayRateLimiter) -> ASGIApp:
    """Create the ASGI application that serves the VXP API for an installation."""
    return VxpApp(AxisVxpBackend(installation, limits))
