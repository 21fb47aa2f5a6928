"""Run the demo, which starts servers, sends a day's documents and verifies the ledger."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Callable, Mapping
from contextlib import ExitStack, nullcontext
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from adapters.tools.demo.channel_amqp import AmqpDemoChannel
from adapters.tools.demo.channel_folder import FolderDemoChannel
from adapters.tools.demo.channel_rest import RestDemoChannel
from adapters.tools.demo.channel_vxp import VxpDemoChannel
from adapters.tools.demo.channels import DemoChannel
from adapters.tools.demo.country import SYSTEMS
from adapters.tools.demo.evidence import show_history, verify_ledger
from adapters.tools.demo.installation import DemoAxis
from adapters.tools.demo.sample_packages import SamplePackageBuilder
from adapters.tools.demo.sending import DemoOffices
from adapters.tools.demo.signed_documents import show_signed_documents
from adapters.tools.demo.steps import DemoReporter, run_demo_steps
from axis.directory.values import ReceiveMethod
from axis.errors import Lang
from axis.operations.embedded.ports import find_free_ports
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.sections import MetricSettings
from axis.settings import AmqpSettings, GatewaySettings, HubSettings, Settings

#: The protocols by name. Without one, the demo calls the axis's services directly.
CHANNELS: Final[Mapping[str, type[DemoChannel]]] = {
    "amqp": AmqpDemoChannel,
    "folder": FolderDemoChannel,
    "rest": RestDemoChannel,
    "vxp": VxpDemoChannel,
}


def run_demo(
    home: Path,
    samples: Path | None,
    *,
    lang: Lang,
    echo: Callable[[str], None],
    door: str | None = None,
    broker_url: str | None = None,
) -> list[str]:
    """Run the demo in a new folder and return the failed checks.

    With a ``door`` of :data:`CHANNELS`, every document is sent by that protocol.
    Without a ``broker_url``, which names an empty virtual host, the demo starts its own RabbitMQ.

    Raises:
        NoRabbitMQError: there is no RabbitMQ on this machine.
    """
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True)
    reporter = DemoReporter(lang, echo)
    reporter.print_heading("Starting RabbitMQ", "Khởi động RabbitMQ")
    kind = CHANNELS[door] if door else None
    by_amqp = kind is not None and kind.by_amqp
    with ExitStack() as stack:
        management = ""
        if broker_url is None:
            broker = stack.enter_context(
                PrivateRabbitMQ(home / "rabbitmq", disposable=True, management=by_amqp)
            )
            broker_url, management = broker.url, broker.management_url if by_amqp else ""
        settings = Settings(
            home=str(home),
            amqp=AmqpSettings(url=broker_url),
            gateway=GatewaySettings(port=find_free_ports(1)[0]),
            metrics=MetricSettings(port=0),
            hub=HubSettings(management=management, refresh_s=0.5),
        )
        reporter.print_heading(
            "Setting up sample offices: the Government Office, one province and three communes",
            "Thiết lập các cơ quan mẫu: Văn phòng Chính phủ, một tỉnh và ba xã",
        )
        systems = SYSTEMS
        if by_amqp:
            systems = tuple(replace(system, receives_by=ReceiveMethod.AMQP) for system in SYSTEMS)
        axis = DemoAxis(settings, systems)
        stack.callback(axis.stop)
        opened = kind(axis) if kind else None
        if door:
            reporter.print_note(
                f"phương thức kết nối: {door}" if lang == "vi" else f"interface: {door}"
            )
        # Without a channel, the offices need neither the HTTP nor the AMQP API.
        axis.start(*() if door else ("notary", "clock"))
        sample_packages = SamplePackageBuilder(samples, now=datetime.now(UTC))
        source = sample_packages.samples or "–"
        reporter.print_note(
            f"gói tin mẫu: {source}" if lang == "vi" else f"sample packages: {source}"
        )
        names = asyncio.run(_run_steps(axis, sample_packages, reporter, opened))
        reporter.print_heading(
            "7. Verifying every ledger entry and hash against the signed root hash",
            "7. Đối chiếu từng bản ghi và mã băm của sổ cái với mã băm gốc đã ký",
        )
        verify_ledger(axis, reporter)
        for name in names:
            reporter.print_heading(f"axis trace {name}", f"axis trace {name}")
            show_history(axis, name, reporter)
    return reporter.wrong


async def _run_steps(
    axis: DemoAxis,
    sample_packages: SamplePackageBuilder,
    reporter: DemoReporter,
    door: DemoChannel | None,
) -> list[str]:
    async with door or nullcontext(), DemoOffices(axis, door) as offices:
        names = await run_demo_steps(offices, sample_packages, reporter)
        await show_signed_documents(axis, offices, reporter)
        return names
