"""The ``axis ready`` command, which tests a vendor's running eOffice system."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_line, print_message
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from collections.abc import Sequence

    from adapters.tools.ready.load import LoadTestResult
    from adapters.tools.ready.practice import PracticeAxis
    from adapters.tools.ready.recorder import RecordedRequest
    from adapters.tools.ready.requirements import VendorRequirement
    from adapters.tools.ready.run import VendorScenarioResult
    from adapters.tools.ready.scenario import VendorScenario
    from adapters.tools.ready.sizes import ScenarioSizes

#: Maximum number of documents in a load test, which then take 200 MB.
_MAX_DOCUMENTS: Final = 2000


@click.command
@click.option(
    "--api",
    type=click.Choice(["http", "vxp", "amqp", "webhook"]),
    default="http",
    show_default=True,
    help="API that your system uses. With vxp, the system may send unsigned packages.",
)
@click.option(
    "--endpoint",
    metavar="URL",
    help="HTTPS URL of your system's webhook endpoint, for use with --api webhook. The axis "
    "calls no other address.",
)
@click.option("--host", default="127.0.0.1", show_default=True, help="Address to listen on.")
@click.option("--port", default=8060, show_default=True, help="Port to listen on.")
@click.option(
    "--only", multiple=True, metavar="NAME", help="Run only this scenario. Can be repeated."
)
@click.option(
    "--large",
    is_flag=True,
    help="Run the long scenarios at full size, with a 300 MB attachment, 5,000 recipients and "
    "500 pending documents.",
)
@click.option(
    "--wait",
    "wait_s",
    type=click.FloatRange(min=1),
    default=120,
    show_default=True,
    help="Number of seconds that your system may be inactive before a scenario fails.",
)
@click.option(
    "--load",
    "documents",
    type=click.IntRange(1, _MAX_DOCUMENTS),
    help="After the scenarios, send this number of documents at once and measure how fast your "
    "system confirms them.",
)
@click.option(
    "--amqp", help="URL of the RabbitMQ server to use. By default, a temporary server is started."
)
@click.option(
    "--report",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write the signed report to this file. The default is report.txt in the folder of the "
    "trial installation.",
)
@click.option(
    "--check",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Verify the signature of this report and print the report, without running any tests.",
)
@click.option(
    "--key",
    help="Verification key for --check. Give the key printed by the test run, or a file that "
    "contains it.",
)
@json_option
@click.pass_context
def ready(
    context: click.Context,
    api: str,
    endpoint: str | None,
    host: str,
    port: int,
    only: tuple[str, ...],
    large: bool,
    wait_s: float,
    documents: int | None,
    amqp: str | None,
    report: Path | None,
    check: Path | None,
    key: str | None,
    as_json: bool,
) -> None:
    """Test a running eOffice system against a trial installation.

    The command shows how to connect your system and then runs everyday scenarios. For each failure,
    it shows the request, the response and a suggested fix. The trial installation only responds to
    requests and makes no outgoing calls, except to the address given with --endpoint. The exit code
    is 0 if all scenarios pass.

    \b
    Examples:
      axis ready --api vxp
      axis ready --only new --only recall-after-reading --wait 30
      axis ready --only new --load 500
      axis ready --api webhook --endpoint https://127.0.0.1:8443/axis
      axis ready --check report.txt --key report.vkey
    """
    from adapters.tools.ready.connecting import configure_vendor_system
    from adapters.tools.ready.practice import VendorApi
    from adapters.tools.ready.report import format_summary, write_signed_report
    from adapters.tools.ready.sizes import DEFAULT_SIZES, LARGE_SIZES

    if (check is None) != (key is None):
        raise click.UsageError(translate("--check and --key must be used together"))
    if (endpoint is None) != (api != "webhook"):
        raise click.UsageError(translate("--api webhook and --endpoint must be used together"))
    session: CommandSession = context.obj
    if check is not None and key is not None:
        _verify_report(check, key)
        return
    scenarios = _select_scenarios(only, api)
    with _open_practice_axis(session, amqp, api=api, host=host, port=port) as axis:
        configure_vendor_system(axis, VendorApi(api), endpoint=endpoint or "")
        axis.start()
        _print_connection_details(axis, api)
        sizes = LARGE_SIZES if large else DEFAULT_SIZES
        results = _run_and_print_scenarios(session, axis, scenarios, wait_s, sizes, as_json=as_json)
        load = (
            _run_and_print_load_test(session, axis, documents, wait_s, as_json=as_json)
            if documents
            else None
        )
        path = report or axis.connect.with_name("report.txt")
        signed_by = write_signed_report(axis, results, path, session.lang, load=load)
    print_message(
        "signed report written to {path}; verification key: {key}", path=path, key=signed_by
    )
    print_line(format_summary(results, session.lang), err=as_json)
    context.exit(0 if all(part.has_passed for part in (*results, load) if part) else 1)


def _verify_report(path: Path, key: str) -> None:
    from adapters.tools.ready.report import read_signed_report
    from axis.commands.support.ledger_files import load_verifier_key

    for line in read_signed_report(path, load_verifier_key(key)).splitlines():
        print_line(line)
    print_message("the signature is valid")


def _select_scenarios(only: tuple[str, ...], api: str) -> Sequence[VendorScenario]:
    from adapters.tools.ready.scenarios import VENDOR_SCENARIOS

    possible = [scenario for scenario in VENDOR_SCENARIOS if api in scenario.apis]
    names = [scenario.name for scenario in possible]
    unknown = set(only) - set(names)
    if unknown:
        raise click.UsageError(
            translate(
                "unknown scenario for --only: {name}; the scenarios available for this API "
                "are {names}"
            ).format(name=min(unknown), names=", ".join(names))
        )
    return [scenario for scenario in possible if not only or scenario.name in only]


@contextmanager
def _open_practice_axis(
    session: CommandSession, amqp: str | None, *, api: str, host: str, port: int
) -> Iterator[PracticeAxis]:
    """Run the trial installation for the duration of the block.

    A private RabbitMQ server is started unless a broker URL is given.
    """
    from adapters.processes import check_gateway_address
    from adapters.tools.ready.practice import PracticeAxis, build_webhook_settings
    from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
    from axis.settings import GatewaySettings, HubSettings, Settings

    check_gateway_address(Settings(gateway=GatewaySettings(host=host, port=port)))
    home = session.settings.path("ready").absolute()
    home.mkdir(parents=True, exist_ok=True)
    print_message("starting the trial installation …")
    hub = session.settings.hub
    with ExitStack() as stack:
        if amqp is None:
            by_amqp = api == "amqp"
            broker = PrivateRabbitMQ(home / "rabbitmq", disposable=True, management=by_amqp)
            amqp = stack.enter_context(broker).url
            hub = HubSettings(management=broker.management_url if by_amqp else "")
        axis = PracticeAxis(
            home,
            broker_url=amqp,
            host=host,
            port=port,
            hub=hub,
            courier=build_webhook_settings(session.settings),
        )
        stack.callback(axis.stop)
        yield axis


def _run_and_print_scenarios(
    session: CommandSession,
    axis: PracticeAxis,
    scenarios: Sequence[VendorScenario],
    wait_s: float,
    sizes: ScenarioSizes,
    *,
    as_json: bool,
) -> list[VendorScenarioResult]:
    """Run the scenarios and print each result as soon as it is available."""
    import asyncio

    from adapters.tools.ready.report import format_result_lines, result_to_dict
    from adapters.tools.ready.run import run_scenarios

    def show(result: VendorScenarioResult) -> None:
        if as_json:
            print_json_object(result_to_dict(result))
            return
        for line in format_result_lines(result, session.lang):
            print_line(line)

    def ask(requirement: VendorRequirement) -> None:
        print_message(
            "waiting for your system to {what}", what=requirement.wants.in_language(session.lang)
        )

    def is_over(seconds: float, _calls: Sequence[RecordedRequest]) -> bool:
        return seconds >= wait_s

    return asyncio.run(
        run_scenarios(axis, scenarios, is_over=is_over, tell=show, ask=ask, sizes=sizes)
    )


def _run_and_print_load_test(
    session: CommandSession, axis: PracticeAxis, documents: int, wait_s: float, *, as_json: bool
) -> LoadTestResult:
    """Run the load test against the vendor's system and print its results."""
    import asyncio

    from adapters.tools.ready.load import run_load_test

    print_message("sending {count} documents to your system …", count=documents)
    load = asyncio.run(run_load_test(axis, documents, patience_s=wait_s))
    if as_json:
        print_json_object({"load": load.as_dict()})
    else:
        print_line(load.format_summary(session.lang))
    return load


def _print_connection_details(axis: PracticeAxis, api: str) -> None:
    from adapters.tools.demo.country import get_office_name
    from adapters.tools.ready.connecting import build_account_url
    from adapters.tools.ready.practice import VENDOR_OFFICES, VENDOR_SYSTEM

    print_message("connect your system with the following settings and leave it running:")
    if api == "vxp":
        print_message(
            "  set service.endpoint to {url}/vxp and systemid to {system}; the shared "
            "secret is in {path}",
            url=axis.url,
            system=VENDOR_SYSTEM,
            path=axis.connect / "secret",
        )
    elif api == "amqp":
        url, path = build_account_url(axis), axis.connect / "password"
        print_message("  AMQP URL: {url}; the password is in {path}", url=url, path=path)
    if api != "vxp":  # AMQP systems need it for large packages
        print_message(
            "  HTTP API URL: {url}/v1; the access token is in {path}",
            url=axis.url,
            path=axis.connect / "token",
        )
    if api == "webhook":
        print_message(
            "  webhook notifications are signed; the verification key is in {path}",
            path=axis.connect / "webhook.pem",
        )
    for code in VENDOR_OFFICES:
        print_message(
            "  your system is assigned to office {code} {name}",
            code=code,
            name=get_office_name(code),
        )
    print_message("  sign packages with office.pem and office.key from {path}", path=axis.connect)
    print_message(
        "  sample document to sign and send: {path}", path=axis.connect / "unsigned.edxml"
    )
    print_message("waiting for the first request from your system …")
