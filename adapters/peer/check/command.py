"""The ``axis peer check`` command."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.addresses import redact_address
from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_line, print_message
from axis.errors import Lang

if TYPE_CHECKING:
    from adapters.peer.check.observations import Observations
    from axis.commands.support.session import CommandSession


@click.command
@click.argument("system_id")
@click.option(
    "--office",
    "codes",
    multiple=True,
    metavar="CODE",
    help="Local office that takes part. Can be repeated up to three times; the first one sends.",
)
@click.option(
    "--timeout",
    "timeout_s",
    type=click.FloatRange(min=0, max=3600),
    default=120.0,
    show_default=True,
    help="Number of seconds to wait for the test packages, and again for their confirmation.",
)
@click.option(
    "--output",
    "-o",
    type=click.Path(dir_okay=False, writable=True, path_type=Path),
    help="JSON file for the report, which has no secrets and no content of documents.",
)
@click.option("--yes", is_flag=True, help="Send the test packages. Without it, nothing is sent.")
@json_option
@click.pass_context
def check(
    context: click.Context,
    system_id: str,
    codes: tuple[str, ...],
    timeout_s: float,
    output: Path | None,
    yes: bool,
    as_json: bool,
) -> None:
    """Test whether a VXP peer behaves as the link assumes.

    The command exchanges marked test packages between local offices only, and confirms them at the
    peer. The exit code is 1 if a behaviour is different, and 3 if the check is incomplete.

    \b
    Examples:
      axis peer check vdxp
      axis peer check vdxp --yes --output vdxp-check.json
    """
    import math

    from adapters.peer.check.exchange import MAX_PROBES
    from adapters.peer.check.run import run_check
    from axis.services.peers.check_offices import choose_check_offices
    from axis.services.peers.links import require_vxp_link

    session: CommandSession = context.obj
    if math.isnan(timeout_s):
        raise click.BadParameter(translate("it must be a number"), param_hint="--timeout")
    peer = require_vxp_link(session.engine, system_id)
    offices = choose_check_offices(session.engine, peer, codes, datetime.now(UTC))
    names, count = [own[0] for own in offices.codes], MAX_PROBES + len(offices.codes)
    print_message(
        "the check sends up to {count} small test packages through {url}, between these offices "
        "only: {offices}",
        count=count,
        url=redact_address(peer.url),
        offices=", ".join(names),
    )
    if not yes:
        print_message(
            "some are invalid or name an unused code; nothing was sent, add --yes to start"
        )
        if as_json:
            print_json_object({"system_id": system_id, "offices": names, "packages": count})
        return
    if output:
        output.touch()  # a path that cannot be written must fail before anything is sent
    seen = run_check(session.engine, session.settings, peer, offices, timeout_s)
    context.exit(_report(seen, session.lang, output, as_json=as_json))


def _report(seen: Observations, lang: Lang, output: Path | None, *, as_json: bool) -> int:
    """Print and save the findings, and return the exit code."""
    import json

    from adapters.peer.check.findings import CheckResult
    from adapters.peer.check.run import build_report

    if output:
        text = json.dumps(build_report(seen, "en"), indent=2, ensure_ascii=False)
        output.write_text(f"{text}\n", encoding="utf-8")
    report = build_report(seen, lang)
    if as_json:
        print_json_object(report)
    else:
        labels = {
            CheckResult.CONFIRMED: translate("confirmed"),
            CheckResult.DIFFERENT: translate("different"),
            CheckResult.NOT_TESTABLE: translate("not testable"),
        }
        width = max(map(len, labels.values()))
        for row in report["findings"]:
            print_line(f"{labels[row['result']]:{width}}  {row['question']}: {row['assumed']}")
            if row["observed"]:
                print_line(f"{'':{width}}  → {row['observed']}")
    if not seen.is_complete:
        print_message(
            "the check is incomplete; a running link confirms any remaining test packages after "
            "{until}",
            until=seen.until,
        )
        return 3
    return int(any(row["result"] == CheckResult.DIFFERENT for row in report["findings"]))
