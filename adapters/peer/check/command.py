"""The ``axis peer check`` command."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_line, print_message
from axis.errors import Lang

if TYPE_CHECKING:
    from collections.abc import Mapping

    from adapters.peer.check.findings import Finding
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
    import asyncio
    import math
    from functools import partial

    from adapters.peer.check.exchange import MAX_PROBES, CheckExchange
    from adapters.peer.process import create_vxp_client
    from axis.services.installation.resources import open_sealer
    from axis.services.peers.check_offices import choose_check_offices, list_recent_senders
    from axis.services.peers.links import require_vxp_link
    from axis.services.peers.vxp_held import forget_held_items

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
        url=peer.url,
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
    sealer = open_sealer(session.settings)

    async def exchange() -> Observations:
        async with create_vxp_client(session.settings, peer) as client:
            senders = partial(list_recent_senders, session.engine, system_id)
            return await CheckExchange(
                client, offices, sealer, timeout_s=timeout_s, list_recent_senders=senders
            ).run()

    seen = asyncio.run(exchange())
    # The link holds what it cannot download, which may happen to a copy that we have confirmed.
    forget_held_items(session.engine, system_id, [copy.doc_id for _, copy in seen.list_copies()])
    context.exit(_report(seen, session.lang, output, as_json=as_json))


def _report(seen: Observations, lang: Lang, output: Path | None, *, as_json: bool) -> int:
    """Print and save the findings, and return the exit code."""
    import json

    from adapters.peer.check.findings import CheckResult, derive_findings

    findings = derive_findings(seen)
    if output:
        text = json.dumps(_build_report(seen, findings, "en"), indent=2, ensure_ascii=False)
        output.write_text(f"{text}\n", encoding="utf-8")
    report = _build_report(seen, findings, lang)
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
    return int(any(finding.result is CheckResult.DIFFERENT for finding in findings.values()))


def _build_report(
    seen: Observations, findings: Mapping[str, Finding], lang: Lang
) -> dict[str, Any]:
    from adapters.peer.check.texts import ASSUMPTIONS, REASONS
    from axis import __version__

    return {
        "version": __version__,
        "checked_at": seen.uploads[0].at.isoformat(timespec="seconds"),
        "complete": seen.is_complete,
        "uploads": len(seen.uploads),
        "copies": len(seen.list_copies()),
        "findings": [
            {
                "question": name,
                "result": finding.result.value,
                "reason": finding.reason,
                "facts": dict(finding.facts),
                "assumed": ASSUMPTIONS[name].in_language(lang),
                "observed": finding.reason
                and REASONS[finding.reason].in_language(lang).format_map(finding.facts),
            }
            for name, finding in findings.items()
        ],
    }
