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

from adapters.tools.demo.country import CENTRE, system_of
from adapters.tools.demo.sending import DemoOffices
from adapters.tools.ready.practice import SYSTEM, Api, PracticeAxis
from adapters.tools.ready.recorder import (
    Call,
    Interruption,
    calls_since,
    end_interruptions,
    interrupt,
)
from adapters.tools.ready.records import Records, does, is_unanswered
from adapters.tools.ready.requirements import KEPT, Requirement
from adapters.tools.ready.sizes import Sizes
from adapters.tools.ready.words import Words
from axis.delivery.ids import delivery_id_of, package_id_of
from axis.delivery.states import UNDELIVERED
from axis.delivery.values import Delivery, Package
from axis.envelope.package import parse
from axis.envelope.values import BusinessType, DocumentEnvelope
from axis.errors import Refusal
from axis.services.installation.resources import open_bodies
from axis.services.packages.results import Verdict, load_verdicts, sent_packages
from axis.trust.sign import Signer, sign
from axis.trust.values import Shape

CENTRE_SYSTEM: Final = system_of(CENTRE).system_id
_LOOK_FIRST_S: Final = 0.1
_LOOK_MOST_S: Final = 1.0  #: reading the records gets slower as a run goes on
#: After this time, the user is told which requirement is pending.
_ASK_S: Final = 2.0
_PAGE: Final = 500


#: Decides whether a scenario has timed out, given the seconds since the system last made progress
#: and its requests since then.
Patience = Callable[[float, Sequence[Call]], bool]


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """A failure of the vendor's system in a scenario, with advice for fixing it."""

    code: str
    wants: Words  #: the expected behaviour, or why the system's package was refused
    fix: Words
    call: Call | None  #: the request that shows the failure


class FaultError(Exception):
    """An error that ends a scenario because the vendor's system failed a requirement."""

    def __init__(self, fault: Fault) -> None:
        super().__init__(fault.code)
        self.fault = fault


@dataclass(slots=True, kw_only=True)
class Stage:
    """The state and operations of a running scenario."""

    axis: PracticeAxis
    offices: DemoOffices
    number: str  #: prefix of the scenario's document numbers, unique to the scenario
    is_over: Patience
    sizes: Sizes
    run_began: datetime
    began: datetime
    ask: Callable[[Requirement], None]  #: tells the user which requirement is pending
    documents: list[DocumentEnvelope] = field(default_factory=list)
    originals: list[Package] = field(default_factory=list)  #: new documents
    packages: list[Package] = field(default_factory=list)  #: all that the Government Office sent
    asked: list[str] = field(default_factory=list)  #: see :class:`Records`
    _numbers: Iterator[int] = field(default_factory=count)

    def next_number(self) -> str:
        """Return a number for a new document."""
        return f"{self.number}{next(self._numbers)}"

    async def send(
        self,
        unsigned: bytes,
        *,
        to: Iterable[str] = (),
        interrupted: Interruption | None = None,
        signer: Signer | None = None,
        apart: Mapping[str, bytes] | None = None,
    ) -> Package:
        """Send a package from the Government Office.

        Args:
            unsigned: the package without a signature.
            to: the offices whose next request for the package is interrupted.
            interrupted: the kind of interruption.
            signer: the signer to use instead of the office's usual one.
            apart: the SHA-256 digests of detached attachments, by content id.
        """
        shape = Shape.WHOLE if apart is None else Shape.MANIFEST
        signed = sign(unsigned, signer or self.axis.signers[CENTRE], shape, apart=apart)
        package_id = package_id_of(CENTRE_SYSTEM, hashlib.sha256(signed).digest())
        if interrupted is not None:
            await self.interrupt(
                [delivery_id_of(package_id, address) for address in to], interrupted
            )
        package = await self.offices.send(CENTRE, signed)
        if package.refusal is not None:
            # This is a bug in the scenario, as the axis must accept the packages of its own test
            # office.
            raise RuntimeError(f"{package.refusal.code}: {package.refusal.text()}")
        self.packages.append(package)
        return package

    async def interrupt(self, what: Iterable[UUID | str], how: Interruption) -> None:
        """Interrupt requests, or stop the whole API if the system uses AMQP."""
        if self.axis.api is Api.AMQP:
            await asyncio.to_thread(self.axis.stop_apis)
        for each in what:
            interrupt(self.axis.settings, each, how)

    async def end_interruptions(self) -> None:
        """End all interruptions, so that the system can reach the axis again."""
        end_interruptions(self.axis.settings)
        await asyncio.to_thread(self.axis.start_apis)

    async def demand(self, requirement: Requirement) -> None:
        """Wait until the vendor's system meets a requirement.

        Raises:
            FaultError: the system made no progress for too long, or did something wrong.
        """
        seen: object = None
        since, ask_at, interval_s = 0.0, time.time() + _ASK_S, _LOOK_FIRST_S
        while True:
            records, refused = await asyncio.to_thread(self._read)
            if refused is not None:
                raise FaultError(_fault_of(refused, records.calls))
            if not KEPT.is_met(records):
                raise FaultError(_missing(KEPT, records.calls))
            if requirement.is_met(records):
                return
            state = records.progress()
            if state != seen:
                seen, since = state, time.time()
            elif self.is_over(
                time.time() - since, [call for call in records.calls if call.at > since]
            ):
                raise FaultError(_missing(requirement, records.calls))
            if time.time() >= ask_at:
                self.ask(requirement)
                ask_at = math.inf
            await asyncio.sleep(interval_s)
            interval_s = min(interval_s * 1.2, _LOOK_MOST_S)

    @property
    def largest_part(self) -> int:
        """The maximum size of an attachment that the system's API can deliver, in bytes."""
        # VXP clients get all attachments inside the package.
        packages = self.axis.settings.limits.package_bytes
        return (
            packages * 5 // 8 if self.axis.api is Api.VXP else self.axis.settings.parts.part_bytes
        )

    def vendor_deliveries(self) -> list[Delivery]:
        """Return the deliveries of the system's document that await the Government Office."""
        return [
            delivery
            for delivery in self._vendor_package(BusinessType.NEW).deliveries
            if delivery.system_id == CENTRE_SYSTEM and delivery.state in UNDELIVERED
        ]

    def vendor_document(self, kind: BusinessType = BusinessType.NEW) -> DocumentEnvelope:
        """Return the system's newest document or recall, preferring an unanswered one."""
        return self._envelope(self._vendor_package(kind).package)

    def _vendor_package(self, kind: BusinessType) -> Verdict:
        sent = [
            verdict
            for verdict in self._sent(self.run_began)
            if verdict.package.accepted and does(verdict.package, kind)
        ]
        return next(filter(is_unanswered, sent), sent[0])

    def _envelope(self, package: Package) -> DocumentEnvelope:
        envelope = parse(open_bodies(self.axis.settings).read(package.digest)).envelope
        assert isinstance(envelope, DocumentEnvelope)  # noqa: S101  it has no status code
        return envelope

    def _read(self) -> tuple[Records, Refusal | None]:
        verdicts = load_verdicts(self.axis.engine, [package.id for package in self.packages])
        ours = [
            delivery
            for package in self.packages
            for delivery in verdicts[package.id].deliveries
            if delivery.system_id == SYSTEM
        ]
        documents = {package.id for package in self.originals}
        sent = list(self._sent(self.run_began))
        now = [verdict.package for verdict in sent if verdict.package.received_at >= self.began]
        records = Records(
            documents=[delivery for delivery in ours if delivery.package_id in documents],
            deliveries=ours,
            asked=self.asked,
            sent=[verdict for verdict in sent if verdict.package.accepted],
            replied={
                document_id
                for package in now
                if package.accepted and does(package, BusinessType.NEW)
                for document_id in self._envelope(package).answers
            },
            calls=calls_since(self.axis.settings, self.began.timestamp()),
        )
        return records, next((package.refusal for package in now if package.refusal), None)

    def _sent(self, since: datetime) -> Iterator[Verdict]:
        """Yield the verdicts on the packages the system sent since a time, newest first."""
        before = None
        while True:
            page = sent_packages(self.axis.engine, SYSTEM, before=before, limit=_PAGE)
            for verdict in page:
                if verdict.package.decided_at < since:
                    return
                if verdict.package.received_at >= since:
                    yield verdict
            if len(page) < _PAGE:
                return
            before = (page[-1].package.decided_at, page[-1].package.id)


#: Prefixes of the responses with which the VXP API and the AMQP API refuse a request.
_REFUSALS: Final = ('{"status": "FAIL"', '{"type":"refused"', '{"type":"request-refused"')


def is_failed(call: Call) -> bool:
    """Return whether a request received an error response, in the format of its API."""
    return call.status >= 400 or call.answer.startswith(_REFUSALS)


def _fault_of(refusal: Refusal, calls: Sequence[Call]) -> Fault:
    """Convert the refusal of a package into a scenario failure."""
    relevant = [call for call in calls if refusal.code in call.answer]
    return Fault(
        code=refusal.code,
        wants=Words(refusal.text("en"), refusal.text("vi")),
        fix=Words(refusal.hint("en"), refusal.hint("vi")),
        call=relevant[-1] if relevant else None,
    )


def _missing(requirement: Requirement, calls: Sequence[Call]) -> Fault:
    """Build the failure for an unmet requirement, with the most relevant request.

    That is the last failed request, else the last fetch, else the last request.
    """
    failed = [call for call in calls if is_failed(call) and not call.is_cut]
    fetches = [call for call in calls if call.fetches]
    relevant = failed or fetches or calls
    return Fault(
        code=requirement.code,
        wants=requirement.wants,
        fix=requirement.fix,
        call=relevant[-1] if relevant else None,
    )
