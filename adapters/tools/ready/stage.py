"""Send the packages of a running scenario and wait for the vendor's system to react."""

from __future__ import annotations

import asyncio
import hashlib
import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from itertools import count
from typing import Final
from uuid import UUID

from adapters.tools.demo.country import GOVERNMENT_OFFICE, get_office_system
from adapters.tools.demo.sending import DemoOffices
from adapters.tools.ready.practice import VENDOR_SYSTEM, PracticeAxis, VendorApi
from adapters.tools.ready.recorder import (
    RecordedRequest,
    RequestInterruption,
    end_interruptions,
    interrupt_requests,
    read_requests_since,
)
from adapters.tools.ready.records import ScenarioRecords, has_business_type, is_unanswered
from adapters.tools.ready.requirements import MUST_NOT_REFUSE, VendorRequirement
from adapters.tools.ready.sizes import ScenarioSizes
from axis.bilingual import BilingualText
from axis.delivery.model.ids import derive_delivery_id, derive_package_id
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.states import UNDELIVERED_STATES
from axis.envelope.package import parse_package
from axis.envelope.values import BusinessType, DocumentEnvelope
from axis.errors import Refusal
from axis.services.installation.resources import open_body_store
from axis.services.packages.results import VerdictWithDeliveries, list_sent_verdicts, load_verdicts
from axis.trust.sign import Signer, sign_package
from axis.trust.values import SignatureShape

GOVERNMENT_SYSTEM: Final = get_office_system(GOVERNMENT_OFFICE).system_id
_MIN_POLL_INTERVAL_S: Final = 0.1
_MAX_POLL_INTERVAL_S: Final = 1.0  #: reading the records gets slower as a run goes on
#: After this time, the user is told which requirement is pending.
_PROMPT_DELAY_S: Final = 2.0
_REQUEST_LOG_WAIT_S: Final = 5.0
_PAGE_SIZE: Final = 500


#: Decides whether a scenario has timed out, given the seconds since the system last made progress
#: and its requests since then.
TimeoutPredicate = Callable[[float, Sequence[RecordedRequest]], bool]


@dataclass(frozen=True, slots=True, kw_only=True)
class ScenarioFailure:
    """A test scenario failure, with advice on how to fix the vendor's system."""

    code: str
    wants: BilingualText  #: the expected behaviour, or why the system's package was refused
    fix: BilingualText
    call: RecordedRequest | None  #: the request that shows the failure


class ScenarioFailedError(Exception):
    """An error that ends a scenario because the vendor's system failed a requirement."""

    def __init__(self, fault: ScenarioFailure) -> None:
        super().__init__(fault.code)
        self.fault = fault


@dataclass(slots=True, kw_only=True)
class ScenarioContext:
    """The state and operations of a running scenario."""

    axis: PracticeAxis
    offices: DemoOffices
    number: str  #: prefix of the scenario's document numbers, unique to the scenario
    is_over: TimeoutPredicate
    sizes: ScenarioSizes
    run_began: datetime
    began: datetime
    ask: Callable[[VendorRequirement], None]  #: tells the user which requirement is pending
    documents: list[DocumentEnvelope] = field(default_factory=list)
    originals: list[Package] = field(default_factory=list)  #: new documents
    packages: list[Package] = field(default_factory=list)  #: all that the Government Office sent
    asked: list[str] = field(default_factory=list)  #: see :class:`ScenarioRecords`
    _numbers: Iterator[int] = field(default_factory=count)

    def next_number(self) -> str:
        """Return the next unused document number."""
        return f"{self.number}{next(self._numbers)}"

    async def send(
        self,
        unsigned: bytes,
        *,
        to: Iterable[str] = (),
        interrupted: RequestInterruption | None = None,
        signer: Signer | None = None,
        apart: Mapping[str, bytes] | None = None,
    ) -> Package:
        """Send a package from the simulated Government Office.

        Args:
            unsigned: the package without a signature.
            to: the offices whose next request for the package is interrupted.
            interrupted: the kind of interruption.
            signer: the signer to use instead of the office's usual one.
            apart: the SHA-256 digests of detached attachments, by content id.
        """
        shape = SignatureShape.WHOLE if apart is None else SignatureShape.MANIFEST
        signed = sign_package(
            unsigned, signer or self.axis.signers[GOVERNMENT_OFFICE], shape, apart=apart
        )
        package_id = derive_package_id(GOVERNMENT_SYSTEM, hashlib.sha256(signed).digest())
        if interrupted is not None:
            await self.interrupt(
                [derive_delivery_id(package_id, address) for address in to], interrupted
            )
        package = await self.offices.send(GOVERNMENT_OFFICE, signed)
        if package.refusal is not None:
            # This is a bug in the scenario, as the axis must accept the packages of its own test
            # office.
            raise RuntimeError(f"{package.refusal.code}: {package.refusal.text()}")
        self.packages.append(package)
        return package

    async def interrupt(self, what: Iterable[UUID | str], how: RequestInterruption) -> None:
        """Make the selected API requests fail on purpose.

        If the vendor's system uses AMQP, the API processes are stopped as well.
        """
        if self.axis.api is VendorApi.AMQP:
            await asyncio.to_thread(self.axis.stop_apis)
        for each in what:
            interrupt_requests(self.axis.settings, each, how)

    async def end_interruptions(self) -> None:
        """End all interruptions so that the vendor's system can reach the server again."""
        end_interruptions(self.axis.settings)
        await asyncio.to_thread(self.axis.start_apis)

    async def _explain_refusal(self, refusal: Refusal) -> ScenarioFailure:
        """Return the failure for a refusal, with the request that reported it if there is one.

        A request is logged after its response, and therefore after the refusal was recorded.
        """
        deadline = time.monotonic() + _REQUEST_LOG_WAIT_S
        while True:
            since = self.began.timestamp()
            calls = await asyncio.to_thread(read_requests_since, self.axis.settings, since)
            failure = _refusal_to_failure(refusal, calls)
            if failure.call is not None or time.monotonic() >= deadline:
                return failure
            await asyncio.sleep(_MIN_POLL_INTERVAL_S)

    async def require(self, requirement: VendorRequirement) -> None:
        """Wait until the vendor's system meets a requirement.

        Raises:
            ScenarioFailedError: the system made no progress for too long, or did something wrong.
        """
        seen: object = None
        since, ask_at, interval_s = 0.0, time.time() + _PROMPT_DELAY_S, _MIN_POLL_INTERVAL_S
        while True:
            records, refused = await asyncio.to_thread(self._read_records)
            if refused is not None:
                raise ScenarioFailedError(await self._explain_refusal(refused))
            if not MUST_NOT_REFUSE.is_met(records):
                raise ScenarioFailedError(_build_unmet_failure(MUST_NOT_REFUSE, records.calls))
            if requirement.is_met(records):
                return
            state = records.get_progress_key()
            if state != seen:
                seen, since = state, time.time()
            elif self.is_over(
                time.time() - since, [call for call in records.calls if call.at > since]
            ):
                raise ScenarioFailedError(_build_unmet_failure(requirement, records.calls))
            if time.time() >= ask_at:
                self.ask(requirement)
                ask_at = math.inf
            await asyncio.sleep(interval_s)
            interval_s = min(interval_s * 1.2, _MAX_POLL_INTERVAL_S)

    @property
    def max_attachment_bytes(self) -> int:
        """The largest attachment size, in bytes, that the selected API can deliver."""
        # VXP clients get all attachments inside the package.
        packages = self.axis.settings.limits.package_bytes
        return (
            packages * 5 // 8
            if self.axis.api is VendorApi.VXP
            else self.axis.settings.parts.part_bytes
        )

    def list_vendor_deliveries(self) -> list[Delivery]:
        """Return the vendor document's pending deliveries to the Government Office."""
        return [
            delivery
            for delivery in self._get_vendor_package(BusinessType.NEW).deliveries
            if delivery.system_id == GOVERNMENT_SYSTEM and delivery.state in UNDELIVERED_STATES
        ]

    def get_vendor_document(self, kind: BusinessType = BusinessType.NEW) -> DocumentEnvelope:
        """Return the latest document or recall that the vendor's system sent.

        An unanswered one is preferred.
        """
        return self._read_envelope(self._get_vendor_package(kind).package)

    def _get_vendor_package(self, kind: BusinessType) -> VerdictWithDeliveries:
        sent = [
            verdict
            for verdict in self._iter_sent_packages(self.run_began)
            if verdict.package.accepted and has_business_type(verdict.package, kind)
        ]
        return next(filter(is_unanswered, sent), sent[0])

    def _read_envelope(self, package: Package) -> DocumentEnvelope:
        envelope = parse_package(open_body_store(self.axis.settings).read(package.digest)).envelope
        assert isinstance(envelope, DocumentEnvelope)  # noqa: S101  it has no status code
        return envelope

    def _read_records(self) -> tuple[ScenarioRecords, Refusal | None]:
        verdicts = load_verdicts(self.axis.engine, [package.id for package in self.packages])
        ours = [
            delivery
            for package in self.packages
            for delivery in verdicts[package.id].deliveries
            if delivery.system_id == VENDOR_SYSTEM
        ]
        documents = {package.id for package in self.originals}
        sent = list(self._iter_sent_packages(self.run_began))
        now = [verdict.package for verdict in sent if verdict.package.received_at >= self.began]
        records = ScenarioRecords(
            documents=[delivery for delivery in ours if delivery.package_id in documents],
            deliveries=ours,
            asked=self.asked,
            sent=[verdict for verdict in sent if verdict.package.accepted],
            replied={
                document_id
                for package in now
                if package.accepted and has_business_type(package, BusinessType.NEW)
                for document_id in self._read_envelope(package).answers
            },
            calls=read_requests_since(self.axis.settings, self.began.timestamp()),
        )
        return records, next((package.refusal for package in now if package.refusal), None)

    def _iter_sent_packages(self, since: datetime) -> Iterator[VerdictWithDeliveries]:
        """Yield the verdicts on the vendor's packages, newest first.

        Only packages sent since the given time are included.
        """
        before = None
        while True:
            page = list_sent_verdicts(
                self.axis.engine, VENDOR_SYSTEM, before=before, limit=_PAGE_SIZE
            )
            for verdict in page:
                if verdict.package.decided_at < since:
                    return
                if verdict.package.received_at >= since:
                    yield verdict
            if len(page) < _PAGE_SIZE:
                return
            before = (page[-1].package.decided_at, page[-1].package.id)


#: Prefixes of the responses with which the VXP API and the AMQP API refuse a request.
_REFUSAL_PREFIXES: Final = ('{"status": "FAIL"', '{"type":"refused"', '{"type":"request-refused"')


def is_failed_request(call: RecordedRequest) -> bool:
    """Return whether a recorded request received an error response."""
    return call.status >= 400 or call.answer.startswith(_REFUSAL_PREFIXES)


def _refusal_to_failure(refusal: Refusal, calls: Sequence[RecordedRequest]) -> ScenarioFailure:
    """Convert a package refusal into a scenario failure."""
    relevant = [call for call in calls if refusal.code in call.answer]
    return ScenarioFailure(
        code=refusal.code,
        wants=BilingualText(en=refusal.text("en"), vi=refusal.text("vi")),
        fix=BilingualText(en=refusal.hint("en"), vi=refusal.hint("vi")),
        call=relevant[-1] if relevant else None,
    )


def _build_unmet_failure(
    requirement: VendorRequirement, calls: Sequence[RecordedRequest]
) -> ScenarioFailure:
    """Build a scenario failure for an unmet requirement, citing the most relevant request.

    That is the last failed request, else the last fetch, else the last request.
    """
    failed = [call for call in calls if is_failed_request(call) and not call.is_cut]
    fetches = [call for call in calls if call.fetches]
    relevant = failed or fetches or calls
    return ScenarioFailure(
        code=requirement.code,
        wants=requirement.wants,
        fix=requirement.fix,
        call=relevant[-1] if relevant else None,
    )
