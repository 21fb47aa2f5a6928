"""Run the steps of the demo and report whether their checks pass."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from adapters.tools.demo.country import (
    COMMUNES,
    GOVERNMENT_OFFICE,
    PROVINCE,
    SYSTEMS,
    get_office_system,
)
from adapters.tools.demo.sample_packages import SamplePackage, SamplePackageBuilder
from adapters.tools.demo.sending import DemoOffices
from axis.delivery.values import Package
from axis.envelope.values import DocumentEnvelope, StatusCode
from axis.errors import Lang
from axis.services.deliveries.mailbox import list_pending_deliveries


@dataclass(slots=True)
class DemoReporter:
    """A reporter that prints the demo's steps in one language and collects failed checks."""

    lang: Lang
    echo: Callable[[str], None]
    wrong: list[str] = field(default_factory=list)

    def print_heading(self, en: str, vi: str) -> None:
        """Print the title of a step."""
        self.echo(f"\n— {vi if self.lang == 'vi' else en}")

    def print_note(self, text: str) -> None:
        """Print an indented line of detail."""
        self.echo(f"  {text}")

    def check(self, right: bool, en: str, vi: str) -> None:
        """Print the result of a check and record any failure."""
        text = vi if self.lang == "vi" else en
        self.echo(f"  {'✓' if right else '✗'} {text}")
        if not right:
            self.wrong.append(text)


async def run_demo_steps(
    offices: DemoOffices, papers: SamplePackageBuilder, teller: DemoReporter
) -> list[str]:
    """Run all demo steps and return the document numbers for tracing."""
    everyone = (PROVINCE, *COMMUNES)
    directive = papers.build_directive(GOVERNMENT_OFFICE, everyone)
    assert isinstance(directive.envelope, DocumentEnvelope)  # noqa: S101
    await _send_directive(offices, directive, everyone, teller)
    await _send_statuses(offices, papers, directive.envelope, teller)
    report = await _send_report(offices, papers, teller)
    await _send_recall(offices, papers, directive.envelope, everyone, teller)
    await _send_malformed_packages(offices, directive, teller)
    return [directive.envelope.code.sign, report]


async def _send_directive(
    offices: DemoOffices, sample: SamplePackage, to: Sequence[str], teller: DemoReporter
) -> None:
    teller.print_heading(
        "1. The Government Office sends an urgent directive to the province and all communes",
        "1. Văn phòng Chính phủ gửi văn bản chỉ đạo khẩn đến tỉnh và tất cả các xã",
    )
    signed = offices.sign(GOVERNMENT_OFFICE, sample.package)
    verdict = await offices.send(GOVERNMENT_OFFICE, signed)
    _check_accepted(teller, verdict)
    received = await _receive_packages(offices, to)
    _check_same_bytes(teller, received, signed, to)
    again = await offices.send(GOVERNMENT_OFFICE, signed)
    teller.check(
        again == verdict and not await _has_pending_deliveries(offices),
        "resubmitting the package returns the same result and creates no duplicate delivery",
        "gửi lại gói tin cho cùng kết quả và không phát sinh lượt chuyển phát trùng lặp",
    )


async def _send_statuses(
    offices: DemoOffices,
    samples: SamplePackageBuilder,
    about: DocumentEnvelope,
    teller: DemoReporter,
) -> None:
    teller.print_heading(
        "2. The province reports that the directive has arrived (01) and has been registered (03)",
        "2. Tỉnh phản hồi trạng thái văn bản đã đến (01) và đã vào sổ (03)",
    )
    for code, text in (
        (StatusCode.ARRIVED, "Đã đến - phần mềm đã nhận, văn thư chưa xử lý"),
        (StatusCode.REGISTERED, "Đã tiếp nhận, vào sổ văn bản đến"),
    ):
        sample = samples.build_status(code, reporter=PROVINCE, about=about, text=text)
        signed = offices.sign(PROVINCE, sample.package)
        _check_accepted(teller, await offices.send(PROVINCE, signed))
        _check_same_bytes(
            teller,
            await _receive_packages(offices, (GOVERNMENT_OFFICE,)),
            signed,
            (GOVERNMENT_OFFICE,),
        )


async def _send_report(
    offices: DemoOffices, samples: SamplePackageBuilder, teller: DemoReporter
) -> str:
    teller.print_heading(
        "3. A commune sends a report to the central government",
        "3. Một xã gửi báo cáo lên Trung ương",
    )
    commune = COMMUNES[2]
    sample = samples.build_report(commune, GOVERNMENT_OFFICE)
    assert isinstance(sample.envelope, DocumentEnvelope)  # noqa: S101
    signed = offices.sign(commune, sample.package)
    _check_accepted(teller, await offices.send(commune, signed))
    _check_same_bytes(
        teller, await _receive_packages(offices, (GOVERNMENT_OFFICE,)), signed, (GOVERNMENT_OFFICE,)
    )
    return sample.envelope.code.sign


async def _send_recall(
    offices: DemoOffices,
    samples: SamplePackageBuilder,
    about: DocumentEnvelope,
    to: Sequence[str],
    teller: DemoReporter,
) -> None:
    teller.print_heading(
        "4. The Government Office recalls the directive, and the province agrees (status 15)",
        "4. Văn phòng Chính phủ thu hồi văn bản chỉ đạo, tỉnh đồng ý thu hồi (trạng thái 15)",
    )
    signed = offices.sign(
        GOVERNMENT_OFFICE, samples.build_recall(GOVERNMENT_OFFICE, tuple(to)).package
    )
    _check_accepted(teller, await offices.send(GOVERNMENT_OFFICE, signed))
    _check_same_bytes(teller, await _receive_packages(offices, to), signed, to)
    sample = samples.build_status(
        StatusCode.CHANGE_AGREED,
        reporter=PROVINCE,
        about=about,
        text="Đồng ý yêu cầu lấy lại văn bản",
    )
    signed = offices.sign(PROVINCE, sample.package)
    _check_accepted(teller, await offices.send(PROVINCE, signed))
    _check_same_bytes(
        teller, await _receive_packages(offices, (GOVERNMENT_OFFICE,)), signed, (GOVERNMENT_OFFICE,)
    )


async def _send_malformed_packages(
    offices: DemoOffices, directive: SamplePackage, teller: DemoReporter
) -> None:
    teller.print_heading(
        "5. The axis must refuse three invalid packages",
        "5. Trục phải từ chối ba gói tin không hợp lệ",
    )
    signed = offices.sign(GOVERNMENT_OFFICE, directive.package)
    cut = signed[: len(signed) // 2]
    nobody = directive.package.replace(
        f"OrganId>{COMMUNES[0]}<".encode(), b"OrganId>000.99.99.X99<"
    )
    altered = signed.replace("kết nối, liên thông".encode(), "ngắt kết nối, liên".encode(), 1)
    for package, code, en, vi in (
        (
            cut,
            "envelope.truncated",
            "a truncated package is refused",
            "gói tin không đầy đủ bị từ chối",
        ),
        (
            offices.sign(GOVERNMENT_OFFICE, nobody),
            "recipient.unknown",
            "a package addressed to an unknown office is refused",
            "gói tin gửi đến cơ quan không có trong danh mục bị từ chối",
        ),
        (
            altered,
            "signature.digest-mismatch",
            "a package modified after signing is refused",
            "gói tin có nội dung thay đổi sau khi ký bị từ chối",
        ),
    ):
        verdict = await offices.send(GOVERNMENT_OFFICE, package)
        refusal = verdict.refusal
        teller.check(refusal is not None and refusal.code == code, en, vi)
        if refusal is not None:
            place = refusal.place.xpath if refusal.place else None
            teller.print_note(f"  {refusal.code}: {refusal.text(teller.lang)}")
            if place:
                teller.print_note(f"  {place}")
            teller.print_note(f"  → {refusal.hint(teller.lang)}")
    teller.check(
        not await _has_pending_deliveries(offices),
        "none of the invalid packages was delivered",
        "các gói tin không hợp lệ đều không được chuyển phát",
    )


def _check_accepted(teller: DemoReporter, verdict: Package) -> None:
    teller.check(
        verdict.accepted,
        f"package accepted: {verdict.id}",
        f"đã tiếp nhận gói tin: {verdict.id}",
    )
    if verdict.refusal is not None:
        teller.print_note(f"{verdict.refusal.code}: {verdict.refusal.text(teller.lang)}")


def _check_same_bytes(
    teller: DemoReporter, received: Sequence[tuple[str, bytes]], signed: bytes, to: Sequence[str]
) -> None:
    digest = hashlib.sha256(signed).hexdigest()[:12]
    teller.check(
        sorted(received) == sorted((code, signed) for code in to),
        f"{len(received)} of {len(to)} recipients received an identical copy of the package "
        f"({digest})",
        f"{len(received)}/{len(to)} nơi nhận đã nhận được gói tin nguyên vẹn ({digest})",
    )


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
