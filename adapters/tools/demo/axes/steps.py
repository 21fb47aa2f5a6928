"""Run the steps of the two-axis demo and report whether their checks pass."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from adapters.client.values import Receipt, Received, Submission
from adapters.tools.demo.axes.clients import OfficeClients, wait_until
from adapters.tools.demo.axes.side import PeeredDemoAxis
from adapters.tools.demo.country import COMMUNES, GOVERNMENT_OFFICE, PROVINCE
from adapters.tools.demo.sample_packages import SamplePackage, SamplePackageBuilder
from adapters.tools.demo.steps import DemoReporter
from adapters.tools.proxy import FaultInjectingProxy, ProxyMode
from axis.bilingual import localize
from axis.envelope.values import DocumentEnvelope, DocumentNumber, StatusCode, StatusEnvelope
from axis.ledger.events import LedgerEvent

COMMUNE: Final = COMMUNES[2]
#: Numbers and notations of the documents that are sent while the connection is interrupted.
OUTAGE_DOCUMENT_CODES: Final = (
    DocumentNumber(number="7901", notation="VPCP-TTĐT"),
    DocumentNumber(number="7902", notation="VPCP-KT"),
)
OUTAGE_REPORT_CODE: Final = DocumentNumber(number="13", notation="BC-UBND")
VXP_DOCUMENT_CODES: Final = (
    DocumentNumber(number="7903", notation="VPCP-TTĐT"),
    DocumentNumber(number="14", notation="BC-UBND"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class SentDemoDocument:
    """A signed document that an office has submitted in the demo."""

    package: bytes
    sign: str
    submission: Submission

    @property
    def digest(self) -> str:
        """The SHA-256 digest of the package, in hex."""
        return hashlib.sha256(self.package).hexdigest()


@dataclass(frozen=True, slots=True, kw_only=True)
class TwoAxesDemo:
    """The demo in which two linked installations exchange documents."""

    nation: PeeredDemoAxis
    province: PeeredDemoAxis
    onward: FaultInjectingProxy  #: from the national axis to the provincial one
    back: FaultInjectingProxy
    clients: OfficeClients
    papers: SamplePackageBuilder
    teller: DemoReporter

    async def run_steps(self) -> list[str]:
        """Run all demo steps and return the document numbers for tracing."""
        directive, received = await self._send_directive()
        await self._send_statuses(directive, received)
        await self._send_report()
        await self._interrupt_link()
        await self._check_receipts(directive, received)
        await self._use_vxp_link()
        return [OUTAGE_DOCUMENT_CODES[0].sign, VXP_DOCUMENT_CODES[1].sign]

    async def _use_vxp_link(self) -> None:
        self.teller.print_heading(
            localize(
                "7. The provincial axis connects as a VXP client, as it would to today's national "
                "axis"
            ),
        )
        self.province.link_as_vxp_client(self.nation, own=COMMUNE, remote=GOVERNMENT_OFFICE)
        down, up = VXP_DOCUMENT_CODES
        directive = self.papers.build_directive(GOVERNMENT_OFFICE, (COMMUNE,), code=down)
        await self._receive_and_check(COMMUNE, await self._send(GOVERNMENT_OFFICE, directive))
        sent = await self._send(
            COMMUNE, self.papers.build_report(COMMUNE, GOVERNMENT_OFFICE, code=up)
        )
        await self._receive_and_check(GOVERNMENT_OFFICE, sent)

        async def is_reported() -> bool:
            known = await self.clients.get_client(COMMUNE).verdict(sent.submission.package_id)
            return [(r.state, r.held_reason) for r in known.recipients] == [
                ("confirmed", "reported")
            ]

        self.teller.check(
            await wait_until(is_reported),
            localize("the provincial ledger records the receipt as a report of the national axis"),
        )

    async def _send_directive(self) -> tuple[SentDemoDocument, Received]:
        self.teller.print_heading(
            localize(
                "1. The Government Office (on the national axis) sends a document to a province "
                "and a commune (on the provincial axis)"
            ),
        )
        sent = await self._send(
            GOVERNMENT_OFFICE, self.papers.build_directive(GOVERNMENT_OFFICE, (PROVINCE, COMMUNE))
        )
        await self._receive_and_check(PROVINCE, sent)
        return sent, (await self._receive_and_check(COMMUNE, sent))[0]

    async def _send_statuses(self, directive: SentDemoDocument, received: Received) -> None:
        self.teller.print_heading(
            localize(
                "2. The commune reports that the document has arrived (01) and has been registered "
                "(03)"
            ),
        )
        for code in (StatusCode.ARRIVED, StatusCode.REGISTERED):
            submission = await self.clients.get_client(COMMUNE).report(received, code)
            (status,) = await self.clients.receive_packages(GOVERNMENT_OFFICE, 1)
            self.teller.check(
                status.delivery.sha256 == submission.sha256
                and isinstance(status.envelope, StatusEnvelope)
                and status.envelope.status_code is code,
                localize(
                    "status {code} came back over the return link, exactly as the commune signed "
                    "it",
                    code=code.value,
                ),
            )

        async def is_known() -> bool:
            known = await self.clients.get_client(GOVERNMENT_OFFICE).verdict(
                directive.submission.package_id
            )
            found = {
                recipient.address: (recipient.state, recipient.status_code)
                for recipient in known.recipients
            }
            return found == {PROVINCE: ("confirmed", None), COMMUNE: ("confirmed", "03")}

        self.teller.check(
            await wait_until(is_known),
            localize(
                "the national axis shows that both offices received the document and that the "
                "commune registered it"
            ),
        )

    async def _send_report(self) -> None:
        self.teller.print_heading(
            localize("3. The commune sends a report to the Government Office"),
        )
        sent = await self._send(COMMUNE, self.papers.build_report(COMMUNE, GOVERNMENT_OFFICE))
        await self._receive_and_check(GOVERNMENT_OFFICE, sent)

    async def _interrupt_link(self) -> None:
        self.teller.print_heading(
            localize(
                "4. The link between the two installations fails during a transfer, and both keep "
                "running"
            ),
        )
        self.onward.mode = ProxyMode.LOSE_POST_RESPONSES
        first = await self._send(
            GOVERNMENT_OFFICE,
            self.papers.build_directive(
                GOVERNMENT_OFFICE, (COMMUNE,), code=OUTAGE_DOCUMENT_CODES[0]
            ),
        )
        lost = await wait_until(lambda: self.onward.seen.lost_post_responses > 0)
        self.onward.disconnect()
        self.back.disconnect()
        self.teller.check(
            lost,
            localize(
                "the link was cut after the peer accepted the package, but before its response "
                "arrived"
            ),
        )
        second = await self._send(
            GOVERNMENT_OFFICE,
            self.papers.build_directive(
                GOVERNMENT_OFFICE, (COMMUNE,), code=OUTAGE_DOCUMENT_CODES[1]
            ),
        )
        report = await self._send(
            COMMUNE, self.papers.build_report(COMMUNE, GOVERNMENT_OFFICE, code=OUTAGE_REPORT_CODE)
        )
        sides = (self.nation, self.province)
        self.teller.check(
            await wait_until(lambda: all(side.is_link_down() for side in sides)),
            localize(
                "both installations report that the link is down (axis peer status) and keep their "
                "pending deliveries"
            ),
        )
        self.teller.print_heading(
            localize("5. The link is restored, and every document arrives exactly once"),
        )
        self.onward.reconnect()
        self.back.reconnect()
        await self._receive_and_check(COMMUNE, first, second)
        await self._receive_and_check(GOVERNMENT_OFFICE, report)
        at_rest = await wait_until(lambda: all(side.is_link_idle() for side in sides))
        twice = [key for key, count in Counter(self.clients.taken).items() if count > 1]
        self.teller.check(
            at_rest and not twice and not await self.clients.has_pending_deliveries(),
            localize(
                "{count} deliveries in total, with no duplicates and none still in transit",
                count=len(self.clients.taken),
            ),
        )

    async def _check_receipts(self, directive: SentDemoDocument, received: Received) -> None:
        self.teller.print_heading(
            localize("6. The receipts from each ledger refer to entries in the other ledger"),
        )
        of_sender = await self.clients.wait_for_receipts(
            GOVERNMENT_OFFICE, directive.submission, directive.package
        )
        of_commune = await self.clients.wait_for_receipts(COMMUNE, received, None)
        here = _get_single_receipt(of_sender, LedgerEvent.SUBMISSION_ACCEPTANCE)
        there = _get_single_receipt(of_commune, LedgerEvent.SUBMISSION_ACCEPTANCE)
        cited_here = f"{there.verified.signed.checkpoint.origin} {there.verified.leaf.id}"
        cited_there = f"{here.verified.signed.checkpoint.origin} {here.verified.leaf.id}"
        relayed = [
            receipt for receipt in of_sender if receipt.event == LedgerEvent.RELAY_ACCEPTANCE
        ]
        self.teller.check(
            len(relayed) == 2
            and all(_get_cited_entry(receipt) == cited_here for receipt in relayed),
            localize("the national ledger refers to entry {cited_here}", cited_here=cited_here),
        )
        self.teller.check(
            _get_cited_entry(there) == cited_there,
            localize(
                "the provincial ledger refers to entry {cited_there}", cited_there=cited_there
            ),
        )
        bodies = {receipt.verified.values.get("body") for receipt in (here, there)}
        self.teller.check(
            bodies == {f"sha256:{directive.digest}"},
            localize(
                "both receipts cover the same package content ({digest})",
                digest=directive.digest[:12],
            ),
        )

    async def _send(self, office: str, sample: SamplePackage) -> SentDemoDocument:
        package = self.clients.sign(office, sample.package)
        submission = await self.clients.get_client(office).submit(package)
        assert isinstance(sample.envelope, DocumentEnvelope)  # noqa: S101
        sign = sample.envelope.code.sign
        self.teller.check(
            submission.state == "accepted",
            localize("document {sign} was accepted by the sender's axis", sign=sign),
        )
        return SentDemoDocument(package=package, sign=sign, submission=submission)

    async def _receive_and_check(self, office: str, *sent: SentDemoDocument) -> list[Received]:
        """Receive and verify the packages that were sent to an office."""
        received = await self.clients.receive_packages(office, len(sent))
        wanted = {document.digest for document in sent}
        found = {hashlib.sha256(package.body).hexdigest() for package in received}
        bodies_same = {document.package for document in sent} == {
            package.body for package in received
        }
        title = self.clients.get_office_name(office)
        shown = ", ".join(document.sign for document in sent)
        self.teller.check(
            found == wanted and bodies_same,
            localize(
                "{title} received {shown} unchanged, and the sender's signature is valid",
                title=title,
                shown=shown,
            ),
        )
        return received


def _get_single_receipt(receipts: Sequence[Receipt], event: LedgerEvent) -> Receipt:
    (found,) = (receipt for receipt in receipts if receipt.event == event)
    return found


def _get_cited_entry(receipt: Receipt) -> str | int | None:
    facts = receipt.verified.leaf.facts
    return facts.get("relayed") if isinstance(facts, dict) else None
