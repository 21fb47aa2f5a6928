"""The ``axis ready`` command, which tests a vendor's running eOffice system."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from axis.commands.support.output import json_option, say, show_line, show_object
from axis.commands.support.session import Session

if TYPE_CHECKING:
    from collections.abc import Sequence

    from adapters.tools.ready.load import Load
    from adapters.tools.ready.practice import PracticeAxis
    from adapters.tools.ready.recorder import Call
    from adapters.tools.ready.requirements import Requirement
    from adapters.tools.ready.run import Result
    from adapters.tools.ready.scenario import Situation
    from adapters.tools.ready.sizes import Sizes

#: Maximum number of documents in a load test, which then take 200 MB.
_MOST_DOCUMENTS: Final = 2000


@click.command
@click.option(
    "--api",
    type=click.Choice(["http", "vxp", "amqp", "webhook"]),
    default="http",
    show_default=True,
    help="The API that your system uses; with vxp it may send unsigned packages.",
)
@click.option(
    "--endpoint",
    metavar="URL",
    help="With --api webhook: the https address of your system; the axis calls no other.",
)
@click.option("--host", default="127.0.0.1", show_default=True, help="Address to listen on.")
@click.option("--port", default=8060, show_default=True, help="Port to listen on.")
@click.option(
    "--only", multiple=True, metavar="NAME", help="Play this situation; can be given again."
)
@click.option(
    "--large",
    is_flag=True,
    help="Play the long situations in full: 300 MB, 5,000 recipients, 500 documents waiting.",
)
@click.option(
    "--wait",
    "wait_s",
    type=click.FloatRange(min=1),
    default=120,
    show_default=True,
    help="Seconds that your system may do nothing before a situation has failed.",
)
@click.option(
    "--load",
    "documents",
    type=click.IntRange(1, _MOST_DOCUMENTS),
    help="Then send so many documents at once, and measure how fast your system takes them.",
)
@click.option("--amqp", help="RabbitMQ to use; default: one of its own.")
@click.option(
    "--report",
    type=click.Path(dir_okay=False, path_type=Path),
    help="File for the signed report; default: report.txt in the practice axis's folder.",
)
@click.option(
    "--check",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Only check the signature of a report, and print it.",
)
@click.option("--key", help="With --check: the key that the run printed, or a file that holds it.")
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
    """Test a running eOffice system against a practice axis.

    Says how to connect the system, plays the situations of ordinary days, and explains each fault
    with the request, the answer and the fix. The practice axis only answers; it calls nobody but
    the address given with --endpoint. Exits 0 if all situations passed.

    \b
    Examples:
      axis ready --api vxp
      axis ready --only new --only recall-after-reading --wait 30
      axis ready --only new --load 500
      axis ready --api webhook --endpoint https://127.0.0.1:8443/axis
      axis ready --check report.txt --key report.vkey
    """
    from adapters.tools.ready.connecting import connect_system
    from adapters.tools.ready.practice import Api
    from adapters.tools.ready.report import summary_of, write_report
    from adapters.tools.ready.sizes import LARGE, USUAL

    if (check is None) != (key is None):
        raise click.UsageError("--check and --key go together")
    if (endpoint is None) != (api != "webhook"):
        raise click.UsageError("--api webhook and --endpoint go together")
    session: Session = context.obj
    if check is not None and key is not None:
        _check(check, key)
        return
    scenarios = _chosen(only, api)
    with _practice_axis(session, amqp, api=api, host=host, port=port) as axis:
        connect_system(axis, Api(api), endpoint=endpoint or "")
        axis.start()
        _tell_how_to_connect(axis, api)
        sizes = LARGE if large else USUAL
        results = _play(session, axis, scenarios, wait_s, sizes, as_json=as_json)
        load = _measure(session, axis, documents, wait_s, as_json=as_json) if documents else None
        path = report or axis.connect.with_name("report.txt")
        signed_by = write_report(axis, results, path, session.lang, load=load)
    say("signed report: {path}; its key: {key}", path=path, key=signed_by)
    show_line(summary_of(results, session.lang), err=as_json)
    context.exit(0 if all(part.has_passed for part in (*results, load) if part) else 1)


def _check(path: Path, key: str) -> None:
    from adapters.tools.ready.report import read_report
    from axis.commands.support.ledger_files import read_key

    for line in read_report(path, read_key(key)).splitlines():
        show_line(line)
    say("the signature is good")


def _chosen(only: tuple[str, ...], api: str) -> Sequence[Situation]:
    from adapters.tools.ready.scenarios import SITUATIONS

    possible = [scenario for scenario in SITUATIONS if api in scenario.apis]
    names = [scenario.name for scenario in possible]
    unknown = set(only) - set(names)
    if unknown:
        raise click.UsageError(f"--only {min(unknown)}: there are {', '.join(names)}")
    return [scenario for scenario in possible if not only or scenario.name in only]


@contextmanager
def _practice_axis(
    session: Session, amqp: str | None, *, api: str, host: str, port: int
) -> Iterator[PracticeAxis]:
    """Run the practice axis for a block, with a private RabbitMQ unless one is given."""
    from adapters.processes import check_gateway_address
    from adapters.tools.ready.practice import PracticeAxis, courier_settings
    from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
    from axis.settings import GatewaySettings, HubSettings, Settings

    check_gateway_address(Settings(gateway=GatewaySettings(host=host, port=port)))
    home = session.settings.path("ready").absolute()
    home.mkdir(parents=True, exist_ok=True)
    say("starting the practice axis …")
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
            courier=courier_settings(session.settings),
        )
        stack.callback(axis.stop)
        yield axis


def _play(
    session: Session,
    axis: PracticeAxis,
    scenarios: Sequence[Situation],
    wait_s: float,
    sizes: Sizes,
    *,
    as_json: bool,
) -> list[Result]:
    """Run the scenarios and print each result as soon as it is available."""
    import asyncio

    from adapters.tools.ready.report import lines_of, row_of
    from adapters.tools.ready.run import play

    def show(result: Result) -> None:
        if as_json:
            show_object(row_of(result))
            return
        for line in lines_of(result, session.lang):
            show_line(line)

    def ask(requirement: Requirement) -> None:
        say("waiting for your system: {what}", what=requirement.wants.in_language(session.lang))

    def is_over(seconds: float, _calls: Sequence[Call]) -> bool:
        return seconds >= wait_s

    return asyncio.run(play(axis, scenarios, is_over=is_over, tell=show, ask=ask, sizes=sizes))


def _measure(
    session: Session, axis: PracticeAxis, documents: int, wait_s: float, *, as_json: bool
) -> Load:
    """Run the load test against the vendor's system and print its results."""
    import asyncio

    from adapters.tools.ready.load import measure

    say("sending {count} documents to your system …", count=documents)
    load = asyncio.run(measure(axis, documents, patience_s=wait_s))
    if as_json:
        show_object({"load": load.row()})
    else:
        show_line(load.line(session.lang))
    return load


def _tell_how_to_connect(axis: PracticeAxis, api: str) -> None:
    from adapters.tools.demo.country import name_of
    from adapters.tools.ready.connecting import account_url
    from adapters.tools.ready.practice import OURS, SYSTEM

    say("connect your system, and leave it running:")
    if api == "vxp":
        say(
            "  service.endpoint {url}/vxp, systemid {system}, secret in {path}",
            url=axis.url,
            system=SYSTEM,
            path=axis.connect / "secret",
        )
    elif api == "amqp":
        url, path = account_url(axis), axis.connect / "password"
        say("  AMQP {url}, password in {path}", url=url, path=path)
    if api != "vxp":  # AMQP systems need it for large packages
        say("  HTTP API {url}/v1, token in {path}", url=axis.url, path=axis.connect / "token")
    if api == "webhook":
        say("  notices are signed; their key is in {path}", path=axis.connect / "webhook.pem")
    for code in OURS:
        say("  it acts for {code} {name}", code=code, name=name_of(code))
    say("  it signs with office.pem and office.key in {path}", path=axis.connect)
    say("  a document that it can sign and send: {path}", path=axis.connect / "unsigned.edxml")
    say("waiting for its first call …")
