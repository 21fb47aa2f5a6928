"""Run the demo, which starts servers, sends documents, and then queries and audits them."""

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
from adapters.tools.demo.evidence import export_evidence, get_evidence_page, verify_ledger
from adapters.tools.demo.installation import DemoAxis
from adapters.tools.demo.questions import (
    DemoTerminal,
    export_audit_file,
    get_audit_folder,
    show_status,
)
from adapters.tools.demo.sample_packages import DIRECTIVE_CODE, SamplePackageBuilder
from adapters.tools.demo.sending import DemoOffices
from adapters.tools.demo.signed_documents import show_signed_documents
from adapters.tools.demo.steps import DemoReporter, run_demo_steps
from axis.bilingual import localize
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
    If all checks pass, the evidence of the directive is left at :func:`get_evidence_page`, and
    the audit file in :func:`get_audit_folder`.

    Raises:
        NoRabbitMQError: there is no RabbitMQ on this machine.
    """
    evidence_folder = get_evidence_page(home).parent
    for folder in (home, evidence_folder, get_audit_folder(home)):
        shutil.rmtree(folder, ignore_errors=True)
    home.mkdir(parents=True)
    reporter = DemoReporter(lang, echo)
    reporter.print_heading(
        localize(
            "Starting a temporary axis for the Government Office, Nghệ An province and three "
            "communes"
        ),
    )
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
        systems = SYSTEMS
        if by_amqp:
            systems = tuple(replace(system, receives_by=ReceiveMethod.AMQP) for system in SYSTEMS)
        axis = DemoAxis(settings, systems)
        stack.callback(axis.stop)
        opened = kind(axis) if kind else None
        if door:
            note = localize("the offices connect through the {door} interface", door=door)
            reporter.print_note(note.in_language(lang))
        # Without a channel, the offices need neither the HTTP nor the AMQP API.
        axis.start(*() if door else ("notary", "clock"))
        sample_packages = SamplePackageBuilder(samples, now=datetime.now(UTC))
        if source := sample_packages.samples:
            reporter.print_note(
                localize(
                    "the documents are based on the sample packages in {source}", source=source
                ).in_language(lang)
            )
        asyncio.run(_run_steps(axis, sample_packages, reporter, opened))
        reporter.print_heading(
            localize(
                "7. An auditor verifies the ledger, in which the axis has recorded these events"
            ),
        )
        verify_ledger(axis, reporter)
        if not reporter.wrong:
            reporter.print_heading(
                localize(
                    "8. The auditor exports the evidence of who received the directive, and when"
                ),
            )
            export_evidence(axis, DIRECTIVE_CODE.sign, evidence_folder, reporter)
            terminal = DemoTerminal(home, reporter)
            reporter.print_heading(
                localize("9. An administrator asks where the report and the directive are"),
            )
            show_status(terminal)
            reporter.print_heading(
                localize("10. The auditor exports everything as one file, and verifies it"),
            )
            export_audit_file(terminal)
    return reporter.wrong


async def _run_steps(
    axis: DemoAxis,
    sample_packages: SamplePackageBuilder,
    reporter: DemoReporter,
    door: DemoChannel | None,
) -> None:
    async with door or nullcontext(), DemoOffices(axis, door) as offices:
        await run_demo_steps(offices, sample_packages, reporter)
        await show_signed_documents(axis, offices, reporter)
