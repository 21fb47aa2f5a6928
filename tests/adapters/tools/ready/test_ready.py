"""``axis ready`` passes a good system, and names what a broken one does wrong."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from uuid import uuid4

import pytest
from click.testing import CliRunner

from adapters.tools.ready.connecting import configure_vendor_system
from adapters.tools.ready.practice import PracticeAxis, VendorApi, build_webhook_settings
from adapters.tools.ready.recorder import RecordedRequest
from adapters.tools.ready.report import format_result_lines, result_to_dict
from adapters.tools.ready.run import VendorScenarioResult, run_scenarios
from adapters.tools.ready.scenarios import VENDOR_SCENARIOS
from adapters.tools.ready.sizes import ScenarioSizes
from axis.errors import AxisError
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.settings import HubSettings, Settings, WebhookSenderSettings
from cli import axis as command
from tests.adapters.tools.ready.vendor import (
    AmqpVendor,
    ToldVendor,
    Vendor,
    VxpVendor,
    connected,
    has_asked_often,
)
from tests.support.ports import free_port
from tests.support.webhook_endpoint import endpoint_at

#: What a system does wrong, the situation that shows it, and the name of the fault.
FAULTS = [
    (Vendor, "by-document-id", "two-offices", "not-confirmed"),
    (Vendor, "unregistered", "new", "status.before-registration"),
    (Vendor, "silent", "recall-after-reading", "not-answered"),
    (Vendor, "tries-once", "later", "not-fetched"),
    (Vendor, "tries-once", "send-lost", "not-sent-again"),
    (VxpVendor, "no-statuses", "new", "not-reported"),
    (VxpVendor, "takes-halves", "cut-line", "not-whole"),
]
SMALL = ScenarioSizes(part_bytes=100_000, recipients=91, rush=4, backlog=4, away_s=0.1)


@pytest.fixture(scope="module")
def running(
    tmp_path_factory: pytest.TempPathFactory, rabbitmq: PrivateRabbitMQ
) -> Iterator[PracticeAxis]:
    """A running practice axis; a vendor's own address has its certificate in ``home``."""
    home = tmp_path_factory.mktemp("ready")
    courier = WebhookSenderSettings(ca=str(home / "endpoint-ca.pem"))
    axis = PracticeAxis(
        home,
        broker_url=rabbitmq.add_vhost(f"ready-{uuid4().hex[:8]}"),
        host="127.0.0.1",
        port=free_port(),
        hub=HubSettings(management=rabbitmq.management_url, prefix=f"{uuid4().hex[:8]}."),
        courier=build_webhook_settings(Settings(courier=courier)),
    )
    axis.start()
    yield axis
    axis.stop()


def is_late(seconds: float, _calls: Sequence[RecordedRequest]) -> bool:
    """A good system never comes to this."""
    return seconds > 60


def played(axis: PracticeAxis, *names: str, is_over=is_late) -> list[VendorScenarioResult]:
    situations = [
        s for s in VENDOR_SCENARIOS if axis.api in s.apis and (not names or s.name in names)
    ]
    silent = {"tell": lambda _: None, "ask": lambda _: None}
    return asyncio.run(run_scenarios(axis, situations, is_over=is_over, sizes=SMALL, **silent))


@pytest.mark.slow
def test_a_good_system_passes_all_situations(running: PracticeAxis) -> None:
    with connected(Vendor(running)):
        results = played(running)
    assert [result_to_dict(result) for result in results if not result.has_passed] == []
    assert len(results) == len(VENDOR_SCENARIOS) == 40


@pytest.mark.slow
def test_the_command_writes_a_signed_report(tmp_path: Path, amqp_url: str) -> None:
    home, port = tmp_path / "home", free_port()
    axis = PracticeAxis(home / "ready", broker_url=amqp_url, host="127.0.0.1", port=port)
    axis.stop()  # the command opens the same database
    report = tmp_path / "report.txt"
    words = ["ready", "--port", str(port), "--amqp", amqp_url, "--report", str(report), "--json"]
    with connected(Vendor(axis)):
        run = CliRunner().invoke(
            command, [*words, "--only", "new", "--only", "update"], env={"AXIS_HOME": str(home)}
        )
    results = [json.loads(line) for line in run.stdout.splitlines()]
    assert [(result["situation"], result["passed"]) for result in results] == [
        ("new", True),
        ("update", True),
    ]
    assert run.exit_code == 0

    key = next(word for word in run.stderr.split() if word.startswith("axis-ready+"))
    check = ["ready", "--check", str(report), "--key", key]
    checked = CliRunner().invoke(command, check)
    assert checked.exit_code == 0
    assert all(name in checked.stdout for name in ("new", "update"))
    report.write_text(report.read_text().replace("passed", "PASSED", 1))
    with pytest.raises(AxisError) as caught:
        CliRunner().invoke(command, check, catch_exceptions=False)
    assert caught.value.code == "ledger.note-signature"


@pytest.mark.parametrize(("kind", "fault", "name", "code"), FAULTS)
@pytest.mark.slow
def test_a_fault_is_named(
    running: PracticeAxis, kind: type[Vendor | VxpVendor], fault: str, name: str, code: str
) -> None:
    with connected(kind(running, {fault})):
        (result,) = played(running, name, is_over=has_asked_often)
    assert result.fault is not None
    assert result.fault.code == code
    row = result_to_dict(result)
    assert not row["passed"]
    assert row["request"]
    told = "\n".join(format_result_lines(result, "vi"))
    assert result.fault.fix.vi in told


def test_without_a_system_nothing_is_judged(running: PracticeAxis) -> None:
    with pytest.raises(AxisError) as caught:
        asyncio.run(
            run_scenarios(
                running,
                VENDOR_SCENARIOS,
                is_over=has_asked_often,
                tell=lambda _: None,
                ask=lambda _: None,
                connect_s=0.1,
            )
        )
    assert caught.value.code == "ready.no-call"


@pytest.mark.slow
def test_a_system_can_be_told_at_its_own_address(running: PracticeAxis) -> None:
    running.stop_apis()
    with endpoint_at(running.connect.parent) as endpoint:
        configure_vendor_system(running, VendorApi.WEBHOOK, endpoint=endpoint.url)
        running.start_apis()
        with connected(ToldVendor(running, endpoint)):
            (result,) = played(running, "new")
    assert result.has_passed
    assert {notice["type"] for notice in endpoint.notices} == {"test", "deliveries.waiting"}


@pytest.mark.slow
def test_a_system_can_use_amqp(running: PracticeAxis) -> None:
    running.stop_apis()
    configure_vendor_system(running, VendorApi.AMQP)
    running.start_apis()
    with connected(AmqpVendor(running)):
        (result,) = played(running, "new")
    assert result.has_passed
