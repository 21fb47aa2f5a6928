"""Implement the VXP backend on the database and services of an axis installation."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Mapping, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Final, ParamSpec, TypeVar
from uuid import UUID

from starlette.types import Message, Scope

from adapters.gateway.identity import client_address
from adapters.gateway.installation import Installation
from adapters.gateway.limits import Limits
from adapters.rest.operation import EDXML
from adapters.rest.request import Call
from adapters.rest.response import Answer, as_body
from adapters.vxp import directory
from adapters.vxp.backend import (
    FAILED,
    Bounds,
    DeliveryResult,
    RecipientState,
    Rows,
    SentPackage,
    SubmissionResult,
    WaitingDelivery,
)
from adapters.vxp.codes import client_error
from adapters.vxp.errors import PartsTooLargeError
from adapters.vxp.inlining import as_whole, demand_fits
from adapters.vxp.signature import Signed, verify
from axis.delivery.lanes import Lane
from axis.delivery.states import Event as Step
from axis.delivery.values import DeliveryWithBody, ListedDelivery
from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.services.attachments.inspection.reports import list_attachment_reports
from axis.services.deliveries.detached_attachments import parts_of
from axis.services.deliveries.mailbox import count_waiting, deliveries_between, waiting_after
from axis.services.installation.alarms import raise_alarm
from axis.services.packages.errors import set_aside_refusal
from axis.services.packages.results import (
    Verdict,
    list_unjudged,
    load_verdicts,
    packages_between,
    sent_packages,
)
from axis.services.search.trace.history import find_failure_reasons
from axis.trust.attachments import AttachmentReport, summarize_report

if TYPE_CHECKING:
    from axis.store.detached_attachments import PackagePart
    from axis.store.pending_packages import UnjudgedPackage

P = ParamSpec("P")
R = TypeVar("R")

DOOR: Final = "vxp"
SENT_PAGE: Final = 200
CAME_PAGE: Final = 500
SENT_BEFORE: Final = "Nơi gửi đã gửi một văn bản cùng DocumentId trước đó"
UNDER_WAY: Final = "Đã tiếp nhận, đang kiểm tra"


class AxisBackend:
    """The VXP backend that works on an axis installation, in one gateway process.

    It implements :class:`adapters.vxp.backend.Backend`.
    """

    def __init__(self, installation: Installation, limits: Limits) -> None:
        self._installation = installation
        self._engine = installation.engine
        self._limits = limits
        settings = installation.settings
        self.bounds = Bounds(
            short_ids=settings.vxp.short_ids,
            sent_days=settings.vxp.sent_days,
            at_once=settings.gateway.submitting,
            package_bytes=settings.limits.package_bytes,
            body_s=settings.gateway.body_s,
        )

    def now(self) -> datetime:
        """Return the current time."""
        return self._installation.now()

    async def in_thread(self, function: Callable[P, R], *args: P.args, **kwargs: P.kwargs) -> R:
        """Run a blocking database or disk function in the thread pool."""
        return await self._installation.in_thread(function, *args, **kwargs)

    async def identify(self, scope: Scope) -> Signed:
        """Authenticate a request by the system's shared secret, and return the signed values."""
        callers, now = self._installation.callers, self.now()
        if not callers.is_fresh:
            await self.in_thread(callers.refresh)
        address, claimed = client_address(scope), ""

        def secrets_of(system_id: str) -> Sequence[tuple[str, bytes]]:
            nonlocal claimed
            claimed = system_id
            # Users choose these secrets, so guessing is throttled. A throttled caller is refused
            # even with the right secret. Other systems behind the same address are not affected.
            self._limits.refuse_guessing(address, system_id)
            return callers.secrets_of(system_id, now)

        try:
            signed = verify(scope["headers"], secrets_of)
            callers.by_secret(signed.system_id, signed.secret_id)
        except AxisError:
            if claimed:
                self._limits.demand_anonymous(address, claimed)
            self._limits.demand_anonymous(address)
            raise
        self._limits.demand_rate(signed.system_id)
        self._installation.calls.note(signed.system_id, DOOR, now)
        return signed

    # --- sending ---

    async def check_capacity(self, system_id: str, size_bytes: int) -> None:
        """Check that the axis accepts packages now, and that the system's quota is not used up."""
        await self._installation.check_capacity()
        self._limits.demand_quota(system_id, size_bytes)

    async def submit(self, system_id: str, pieces: AsyncIterator[bytes]) -> SubmissionResult:
        """Accept a package, and wait some time for its verdict."""
        installation = self._installation
        # 1. Store the bytes, publish the notice. Crashes: see axis/services/packages/intake.py.
        counted = self._limits.charged(system_id, pieces)
        submitted = await installation.submit(counted, system_id=system_id, door=DOOR)
        package_id = submitted.ticket.package_id
        # 2. The verdict.
        wait_s = installation.settings.vxp.wait_s
        verdict = await installation.verdict_of(submitted, timeout_s=wait_s)
        if verdict is None:
            return SubmissionResult(package_id=package_id, waits=True)
        refusal = verdict.package.refusal
        if refusal is None:
            again = verdict.package.earlier_package_id is not None
            return SubmissionResult(package_id=package_id, again=again)
        also = await self.in_thread(installation.all_errors, verdict.package)
        return SubmissionResult(package_id=package_id, refused=client_error(refusal, also))

    async def packages_between(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return the ids of a system's packages that lie in an id range."""
        return await self.in_thread(packages_between, self._engine, system_id, first, last)

    async def sent(self, system_id: str, package_ids: Sequence[UUID]) -> Sequence[SentPackage]:
        """Return packages with the state of each recipient."""

        def read() -> list[SentPackage]:
            # A package may get its verdict between the two queries, so read the verdicts last.
            pending = {
                package.notice.package_id: package
                for package in list_unjudged(self._engine, system_id)
            }
            verdicts = load_verdicts(self._engine, package_ids)
            return [
                self._describe_judged(verdicts[package_id])
                if package_id in verdicts
                else _unjudged_as_sent(pending[package_id])
                for package_id in package_ids
            ]

        return await self.in_thread(read)

    async def sent_since(
        self, system_id: str, since: datetime
    ) -> AsyncIterator[Sequence[SentPackage]]:
        """Yield pages of sent packages, pending packages first and then newest first."""
        pending = await self.in_thread(list_unjudged, self._engine, system_id)
        if pending_page := [
            _unjudged_as_sent(package)
            for package in reversed(pending)
            if package.notice.received_at >= since
        ]:
            yield pending_page
        before: tuple[datetime, UUID] | None = None
        while page := await self.in_thread(
            sent_packages, self._engine, system_id, before=before, limit=SENT_PAGE
        ):
            before = (page[-1].package.decided_at, page[-1].package.id)
            recent = [sent for sent in page if sent.package.decided_at >= since]
            yield await self.in_thread(list, map(self._describe_judged, recent))
            if before[0] < since:
                return

    # --- receiving ---

    async def deliveries_between(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return the ids of a system's deliveries that lie in an id range."""
        return await self.in_thread(deliveries_between, self._engine, system_id, first, last)

    async def waiting(self, system_id: str) -> AsyncIterator[Sequence[WaitingDelivery]]:
        """Yield pages of a system's pending deliveries."""
        after: dict[Lane, tuple[datetime, UUID]] = {}
        while page := await self.in_thread(
            waiting_after, self._engine, system_id, after, limit=CAME_PAGE
        ):
            for waiting in page:
                after[waiting.delivery.lane] = (waiting.delivery.routed_at, waiting.delivery.id)
            packages = {waiting.delivery.package_id for waiting in page}
            parts = await self.in_thread(parts_of, self._engine, packages)
            reports = await self.in_thread(list_attachment_reports, self._engine, packages)
            yield [
                _waiting_delivery(
                    waiting,
                    self._note(waiting, parts.get(waiting.delivery.package_id, ())),
                    reports.get(waiting.delivery.package_id, ()),
                )
                for waiting in page
            ]
            if len(page) < CAME_PAGE:
                return

    async def count(self, system_id: str, kind: str) -> int:
        """Count the pending deliveries of a message type."""
        return (await self.in_thread(count_waiting, self._engine, system_id)).get(kind, 0)

    async def fetch(self, system_id: str, delivery_id: UUID, scope: Scope) -> tuple[int, Answer]:
        """Record that a delivery was fetched, and return its bytes."""
        # 1. Check that the delivery can be fetched, and by this API.
        held = await self._installation.find_body(system_id, delivery_id)
        parts = await self.in_thread(self._parts, held)
        # 2. Compare the bytes with their digest, before recording that they were fetched.
        call, size_bytes = self._call(scope), held.size_bytes
        headers = {"content-disposition": f'attachment; filename="{delivery_id}.edxml"'}
        if parts:
            headers["content-type"] = EDXML
            size_bytes, answer = await as_whole(
                call, held.digest, held.size_bytes, parts, headers=headers
            )
        else:
            answer = await as_body(
                call, held.digest, held.size_bytes, media_type=EDXML, headers=headers
            )
        # 3. Record the fetch. If the response is lost after this, the client fetches again.
        await self._installation.take_step(system_id, delivery_id, Step.FETCH)
        return size_bytes, answer

    async def record_result(
        self, system_id: str, delivery_id: UUID, result: DeliveryResult, why: str | None
    ) -> None:
        """Confirm or refuse a delivery according to the result that the client reports."""
        if result is DeliveryResult.DONE:
            await self._installation.take_step(system_id, delivery_id, Step.CONFIRM)
        elif result is DeliveryResult.FAIL:
            await self._installation.take_step(
                system_id, delivery_id, Step.REFUSE, why=why or FAILED
            )

    # --- offices ---

    async def agencies(self) -> Rows:
        """Return every addressable office."""
        return directory.agencies(await self._directory(), self.now())

    async def agencies_qd20(self, level: int | None) -> Rows:
        """Return the offices that have a Decision 20/2020 code."""
        return directory.agencies_qd20(await self._directory(), self.now(), level)

    async def units(self, since: int) -> Rows:
        """Return every office, including closed ones, that changed after a version."""
        found, touched = await self.in_thread(self._installation.offices.changed, since)
        return directory.units(found, touched, self.now())

    async def own_name(self, system_id: str, code: str) -> str | None:
        """Return the name of an office that the system acts for, or None."""
        found, at = await self._directory(), self.now()
        office = found.find(code, at)
        if office is None or not found.may_act(system_id, office.office_id, at):
            return None
        return office.name

    async def _directory(self) -> Directory:
        return (await self.in_thread(self._installation.offices.current)).directory

    # --- in threads ---

    def _describe_judged(self, verdict: Verdict) -> SentPackage:
        return _judged_as_sent(verdict, find_failure_reasons(self._engine, verdict.deliveries))

    def _parts(self, held: DeliveryWithBody) -> Sequence[PackagePart]:
        """Return a delivery's detached attachments, if the VXP API can deliver them.

        Raises:
            PartsTooLargeError: they are too large; this also raises an alarm for the operator.
        """
        package_id = held.delivery.package_id
        parts = parts_of(self._engine, [package_id]).get(package_id, ())
        try:
            demand_fits(held.size_bytes, parts, limit=self.bounds.package_bytes)
        except PartsTooLargeError as error:
            raise_alarm(self._engine, error.refusal, str(held.delivery.id), now=self.now())
            raise
        return parts

    def _note(self, waiting: ListedDelivery, parts: Sequence[PackagePart]) -> str | None:
        """Return a note for the receiver of a delivery."""
        try:
            demand_fits(waiting.size_bytes, parts, limit=self.bounds.package_bytes)
        except PartsTooLargeError as error:
            return f"{error.refusal.text('vi')} → {error.refusal.hint('vi')}"
        return None if waiting.earlier_package_id is None else SENT_BEFORE

    def _call(self, scope: Scope) -> Call:
        return Call(
            scope=scope,
            receive=_nothing,
            installation=self._installation,
            limits=self._limits,
            path={},
        )


async def _nothing() -> Message:
    return {"type": "http.disconnect"}  # the body has been read already


def _unjudged_as_sent(package: UnjudgedPackage) -> SentPackage:
    refusal = set_aside_refusal(package.cause)
    return SentPackage(
        package_id=package.notice.package_id,
        kind=None,
        sender="",
        subject="",
        sign="",
        received_at=package.notice.received_at,
        at=package.notice.received_at,
        waits=f"{refusal.text('vi')} [{refusal.code}]" if refusal else UNDER_WAY,
    )


def _judged_as_sent(verdict: Verdict, reasons: Mapping[UUID, str]) -> SentPackage:
    package = verdict.package
    return SentPackage(
        package_id=package.id,
        kind=package.kind,
        sender=package.sender or "",
        subject=package.subject or "",
        sign=package.sign or "",
        received_at=package.received_at,
        at=package.decided_at,
        refused=client_error(package.refusal) if package.refusal else None,
        recipients=[
            RecipientState(
                delivery_id=delivery.id,
                address=delivery.address,
                state=delivery.state,
                reason=delivery.held_reason,
                why=reasons.get(delivery.id),
                status_code=delivery.status_code,
                confirmed_at=delivery.confirmed_at,
            )
            for delivery in verdict.deliveries
        ],
    )


def _waiting_delivery(
    waiting: ListedDelivery, note: str | None, reports: Sequence[AttachmentReport]
) -> WaitingDelivery:
    delivery = waiting.delivery
    notes = (note, *(summarize_report(report, "vi") for report in reports))
    return WaitingDelivery(
        delivery_id=delivery.id,
        kind=waiting.kind,
        sender=waiting.sender,
        address=delivery.address,
        state=delivery.state,
        routed_at=delivery.routed_at,
        fetched_at=delivery.fetched_at,
        note="; ".join(filter(None, notes)) or None,
    )
