"""Run the demo of two linked axis instances and verify both ledgers."""

from __future__ import annotations

import asyncio
import logging
import shutil
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from adapters.tools.demo.axes.clients import opened
from adapters.tools.demo.axes.line import Line
from adapters.tools.demo.axes.side import Side
from adapters.tools.demo.axes.steps import Day
from adapters.tools.demo.country import CENTRE, SYSTEMS
from adapters.tools.demo.evidence import show_history, verify_ledger
from adapters.tools.demo.sample_packages import SamplePackages
from adapters.tools.demo.steps import Teller
from axis.errors import Lang
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ

NATIONAL: Final = tuple(system for system in SYSTEMS if CENTRE in system.offices)
PROVINCIAL: Final = tuple(system for system in SYSTEMS if CENTRE not in system.offices)


def run_two_axes(
    home: Path, samples: Path | None, *, lang: Lang, echo: Callable[[str], None]
) -> list[str]:
    """Run the two-axis demo in the new folder ``home`` and return the failed checks.

    Raises:
        NoRabbitMQError: there is no RabbitMQ on this machine.
    """
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True)
    reporter = Teller(lang, echo)
    reporter.head(
        "Starting RabbitMQ, with a virtual host for each axis",
        "Khởi động RabbitMQ, mỗi trục một máy chủ ảo",
    )
    with PrivateRabbitMQ(home / "rabbitmq", disposable=True) as broker:
        reporter.head(
            "Two axes: the national one for the Government Office, another for a province and its "
            "communes",
            "Hai trục: trục quốc gia cho Văn phòng Chính phủ, trục của tỉnh cho tỉnh và các xã",
        )
        nation = Side(
            home / "truc-quoc-gia",
            broker.url,
            system_id="truc-quoc-gia",
            origin="truc.gov.vn/so-cai",
            name="Demo quốc gia",
            systems=NATIONAL,
        )
        province = Side(
            home / "truc-nghe-an",
            broker.add_vhost("truc-nghe-an"),
            system_id="truc-nghe-an",
            origin="truc.nghean.gov.vn/so-cai",
            name="Demo Nghệ An",
            systems=PROVINCIAL,
        )
        onward = Line(province.settings.gateway.port)
        back = Line(nation.settings.gateway.port)
        nation.register(province)
        province.register(nation)
        nation.link(province, onward.url)
        province.link(nation, back.url)
        sides = (nation, province)
        for side in sides:
            reporter.note(f"{side.system_id}: {', '.join(side.signers)}")
        try:
            for side in sides:
                side.start("notary", "gateway", "peers")
            sample_packages = SamplePackages(samples, now=datetime.now(UTC))
            names: list[str] = []
            try:
                names = asyncio.run(_day(nation, province, onward, back, sample_packages, reporter))
            except TimeoutError:
                reporter.check(False, "what should follow did not come", "bước tiếp theo không tới")
            reporter.head(
                "7. Both ledgers, every row and hash up to the signed roots",
                "7. Cả hai sổ cái, từng dòng và mã băm tới gốc đã ký",
            )
            for side in sides:
                verify_ledger(side, reporter)
            for name in names:
                for side in sides:
                    command = f"{side.system_id}: axis trace {name}"
                    reporter.head(command, command)
                    show_history(side, name, reporter)
        finally:
            for side in sides:
                side.stop()
    return reporter.wrong


async def _day(
    nation: Side, province: Side, onward: Line, back: Line, papers: SamplePackages, teller: Teller
) -> list[str]:
    # Do not log retries, because the demo itself reports the interrupted connection.
    logging.getLogger("adapters.client").setLevel(logging.ERROR)
    await asyncio.gather(nation.ready(), province.ready())
    async with onward, back, opened(nation, province) as clients:
        day = Day(
            nation=nation,
            province=province,
            onward=onward,
            back=back,
            clients=clients,
            papers=papers,
            teller=teller,
        )
        return await day.tell()
