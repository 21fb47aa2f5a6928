"""Run the steps of the demo and report whether their checks pass."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from adapters.tools.demo.country import (
    COMMUNES,
    GOVERNMENT_OFFICE,
    PROVINCE,
    SYSTEMS,
    get_office_system,
)
from adapters.tools.demo.sample_packages import (
    DIRECTIVE_CODE,
    REPORT_CODE,
    SamplePackage,
    SamplePackageBuilder,
)
from adapters.tools.demo.sending import DemoOffices
from axis.bilingual import BilingualText, localize
from axis.delivery.model.values import Package
from axis.envelope.values import DocumentEnvelope, StatusCode
from axis.errors import Lang
from axis.services.deliveries.mailbox import list_pending_deliveries

DIRECTIVE_RECIPIENTS: Final = (PROVINCE, *COMMUNES)


@dataclass(slots=True)
class DemoReporter:
    """A reporter that prints the demo's steps in one language and collects failed checks."""

    lang: Lang
    echo: Callable[[str], None]
    wrong: list[str] = field(default_factory=list)

    def print_heading(self, title: BilingualText) -> None:
        """Print the title of a step."""
        self.echo(f"\n— {title.in_language(self.lang)}")

    def print_note(self, text: str) -> None:
        """Print an indented line of detail."""
        self.echo(f"  {text}")

    def check(self, right: bool, claim: BilingualText) -> None:
        """Print the result of a check and record any failure."""
        text = claim.in_language(self.lang)
        self.echo(f"  {'✓' if right else '✗'} {text}")
        if not right:
            self.wrong.append(text)


async def run_demo_steps(
    offices: DemoOffices, papers: SamplePackageBuilder, teller: DemoReporter
) -> None:
    """Send a directive, its statuses, a report, a recall and three invalid packages."""
    directive = papers.build_directive(GOVERNMENT_OFFICE, DIRECTIVE_RECIPIENTS)
    assert isinstance(directive.envelope, DocumentEnvelope)  # noqa: S101
    await _send_directive(offices, directive, teller)
    await _send_statuses(offices, papers, directive.envelope, teller)
    await _send_report(offices, papers, teller)
    await _send_recall(offices, papers, directive.envelope, teller)
    await _send_malformed_packages(offices, directive, teller)


async def _send_directive(
    offices: DemoOffices, sample: SamplePackage, teller: DemoReporter
) -> None:
    number = DIRECTIVE_CODE.sign
    teller.print_heading(
        localize(
            "1. The Government Office sends urgent directive {number} to the other four offices",
            number=number,
        ),
    )
    signed = offices.sign(GOVERNMENT_OFFICE, sample.package)
    verdict = await offices.send(GOVERNMENT_OFFICE, signed)
    teller.check(
        verdict.accepted,
        localize("the axis verified the sender's digital signature and accepted the package"),
    )
    teller.check(
        await _is_delivered(offices, verdict, signed, DIRECTIVE_RECIPIENTS, teller),
        localize("all four offices received exactly the bytes that the sender signed"),
    )
    again = await offices.send(GOVERNMENT_OFFICE, signed)
    teller.check(
        again == verdict and not await _has_pending_deliveries(offices),
        localize(
            "the package was sent again, as after a network failure, and no office received it "
            "twice"
        ),
    )


async def _send_statuses(
    offices: DemoOffices,
    samples: SamplePackageBuilder,
    about: DocumentEnvelope,
    teller: DemoReporter,
) -> None:
    teller.print_heading(
        localize("2. The province reports its progress to the Government Office"),
    )
    for code, name in (
        (StatusCode.ARRIVED, localize("arrived", context="demo")),
        (StatusCode.REGISTERED, localize("registered", context="demo")),
    ):
        status = samples.build_status(code, reporter=PROVINCE, about=about, text=name.vi)
        teller.check(
            await _exchange_package(
                offices, PROVINCE, status.package, (GOVERNMENT_OFFICE,), teller
            ),
            localize('the Government Office received the status "{name}"', name=name),
        )


async def _send_report(
    offices: DemoOffices, samples: SamplePackageBuilder, teller: DemoReporter
) -> None:
    teller.print_heading(
        localize(
            "3. Vạn An commune sends report {sign} directly to the Government Office",
            sign=REPORT_CODE.sign,
        ),
    )
    commune = COMMUNES[2]
    report = samples.build_report(commune, GOVERNMENT_OFFICE)
    teller.check(
        await _exchange_package(offices, commune, report.package, (GOVERNMENT_OFFICE,), teller),
        localize("the Government Office received the report unchanged"),
    )


async def _send_recall(
    offices: DemoOffices,
    samples: SamplePackageBuilder,
    about: DocumentEnvelope,
    teller: DemoReporter,
) -> None:
    teller.print_heading(
        localize("4. The Government Office recalls the directive"),
    )
    to = DIRECTIVE_RECIPIENTS
    recall = samples.build_recall(GOVERNMENT_OFFICE, to)
    teller.check(
        await _exchange_package(offices, GOVERNMENT_OFFICE, recall.package, to, teller),
        localize("all four offices received the recall request"),
    )
    status = samples.build_status(
        StatusCode.CHANGE_AGREED, reporter=PROVINCE, about=about, text="Đồng ý thu hồi văn bản"
    )
    teller.check(
        await _exchange_package(offices, PROVINCE, status.package, (GOVERNMENT_OFFICE,), teller),
        localize("the province agreed, and the Government Office received its answer"),
    )


async def _send_malformed_packages(
    offices: DemoOffices, directive: SamplePackage, teller: DemoReporter
) -> None:
    teller.print_heading(
        localize("5. Three invalid packages are sent, and the sender is told why each is refused"),
    )

    def renumber(number: bytes) -> bytes:
        return directive.package.replace(b">7816<", b">%b<" % number).replace(
            b",7816/", b",%b/" % number
        )

    signed = offices.sign(GOVERNMENT_OFFICE, renumber(b"7901"))
    cut = signed[: len(signed) // 2]
    nobody = renumber(b"7902").replace(
        f"OrganId>{COMMUNES[0]}<".encode(), b"OrganId>000.99.99.X99<"
    )
    altered = signed.replace("kết nối, liên thông".encode(), "ngắt kết nối, liên".encode(), 1)
    for package, code, name in (
        (cut, "envelope.truncated", localize("half a package")),
        (
            offices.sign(GOVERNMENT_OFFICE, nobody),
            "recipient.unknown",
            localize("a wrong office code"),
        ),
        (altered, "signature.digest-mismatch", localize("an edited subject")),
    ):
        refusal = (await offices.send(GOVERNMENT_OFFICE, package)).refusal
        reason = f": {refusal.summary(teller.lang)} ({refusal.code})" if refusal else ""
        teller.check(
            refusal is not None and refusal.code == code,
            localize("{name} is refused{reason}", name=name, reason=reason),
        )
    teller.check(
        not await _has_pending_deliveries(offices),
        localize("none of the three was delivered"),
    )


async def _exchange_package(
    offices: DemoOffices, sender: str, package: bytes, to: Sequence[str], teller: DemoReporter
) -> bool:
    """Sign and send a package, and return whether every recipient received it unchanged."""
    signed = offices.sign(sender, package)
    return await _is_delivered(offices, await offices.send(sender, signed), signed, to, teller)


async def _is_delivered(
    offices: DemoOffices, verdict: Package, signed: bytes, to: Sequence[str], teller: DemoReporter
) -> bool:
    if verdict.refusal is not None:
        teller.print_note(f"{verdict.refusal.code}: {verdict.refusal.text(teller.lang)}")
        return False
    return sorted(await _receive_packages(offices, to)) == sorted((code, signed) for code in to)


async def _receive_packages(offices: DemoOffices, to: Sequence[str]) -> list[tuple[str, bytes]]:
    received = []
    for system in SYSTEMS:
        count = sum(1 for code in to if get_office_system(code) is system)
        if count:
            received += await offices.receive(system.system_id, system.receives_by, count)
    return received


async def _has_pending_deliveries(offices: DemoOffices) -> bool:
    for system in SYSTEMS:
        if await asyncio.to_thread(list_pending_deliveries, offices.engine, system.system_id):
            return True
    return False
