"""Run the demo of two linked axis instances and verify both ledgers."""

from __future__ import annotations

import asyncio
import logging
import shutil
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from adapters.tools.demo.axes.clients import open_office_clients
from adapters.tools.demo.axes.side import PeeredDemoAxis
from adapters.tools.demo.axes.steps import TwoAxesDemo
from adapters.tools.demo.country import GOVERNMENT_OFFICE, SYSTEMS
from adapters.tools.demo.evidence import show_history, verify_ledger
from adapters.tools.demo.sample_packages import SamplePackageBuilder
from adapters.tools.demo.steps import DemoReporter
from adapters.tools.proxy import FaultInjectingProxy
from axis.bilingual import localize, untranslated
from axis.errors import Lang
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ

NATIONAL_SYSTEMS: Final = tuple(system for system in SYSTEMS if GOVERNMENT_OFFICE in system.offices)
PROVINCIAL_SYSTEMS: Final = tuple(
    system for system in SYSTEMS if GOVERNMENT_OFFICE not in system.offices
)


def run_two_axes_demo(
    home: Path, samples: Path | None, *, lang: Lang, echo: Callable[[str], None]
) -> list[str]:
    """Run the two-installation demo in a new folder and return the failed checks.

    Raises:
        NoRabbitMQError: there is no RabbitMQ on this machine.
    """
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True)
    reporter = DemoReporter(lang, echo)
    reporter.print_heading(
        localize("Starting RabbitMQ with one virtual host for each installation"),
    )
    with PrivateRabbitMQ(home / "rabbitmq", disposable=True) as broker:
        reporter.print_heading(
            localize(
                "Setting up a national axis for the Government Office and a provincial axis for a "
                "province and its communes"
            ),
        )
        nation = PeeredDemoAxis(
            home / "truc-quoc-gia",
            broker.url,
            system_id="truc-quoc-gia",
            origin="truc.gov.vn/so-cai",
            name="Demo quốc gia",
            systems=NATIONAL_SYSTEMS,
        )
        province = PeeredDemoAxis(
            home / "truc-nghe-an",
            broker.add_vhost("truc-nghe-an"),
            system_id="truc-nghe-an",
            origin="truc.nghean.gov.vn/so-cai",
            name="Demo Nghệ An",
            systems=PROVINCIAL_SYSTEMS,
        )
        onward = FaultInjectingProxy(lambda: province.settings.gateway.port)
        back = FaultInjectingProxy(lambda: nation.settings.gateway.port)
        nation.register_peer(province)
        province.register_peer(nation)
        nation.link_to_peer(province, onward.url)
        province.link_to_peer(nation, back.url)
        sides = (nation, province)
        for side in sides:
            reporter.print_note(f"{side.system_id}: {', '.join(side.signers)}")
        try:
            for side in sides:
                side.start("notary", "gateway", "peers")
            sample_packages = SamplePackageBuilder(samples, now=datetime.now(UTC))
            names: list[str] = []
            try:
                names = asyncio.run(
                    _run_steps(nation, province, onward, back, sample_packages, reporter)
                )
            except TimeoutError:
                reporter.check(False, localize("timed out waiting for the next step"))
            reporter.print_heading(
                localize(
                    "8. Verifying every entry and hash in both ledgers against the signed root "
                    "hashes"
                ),
            )
            for side in sides:
                verify_ledger(side, reporter)
            for name in names:
                for side in sides:
                    command = f"{side.system_id}: axis trace {name}"
                    reporter.print_heading(untranslated(command))
                    show_history(side, name, reporter)
        finally:
            for side in sides:
                side.stop()
    return reporter.wrong


async def _run_steps(
    nation: PeeredDemoAxis,
    province: PeeredDemoAxis,
    onward: FaultInjectingProxy,
    back: FaultInjectingProxy,
    papers: SamplePackageBuilder,
    teller: DemoReporter,
) -> list[str]:
    # Do not log retries, because the demo itself reports the interrupted connection.
    logging.getLogger("adapters.client").setLevel(logging.ERROR)
    await asyncio.gather(nation.wait_until_ready(), province.wait_until_ready())
    with onward, back:
        async with open_office_clients(nation, province) as clients:
            day = TwoAxesDemo(
                nation=nation,
                province=province,
                onward=onward,
                back=back,
                clients=clients,
                papers=papers,
                teller=teller,
            )
            return await day.run_steps()
