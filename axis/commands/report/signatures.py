"""``axis report weak-signatures``: count packages with weak signatures by system."""

from __future__ import annotations

from datetime import timedelta

import click

from axis.commands.support.dates import parse_period_options
from axis.commands.support.output import add_output_format_options, format_utc_timestamp, print_rows
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.session import CommandSession

_COLUMNS = ("system_id", "weak", "packages", "last_at", "policy", "leave_until")


@click.command("weak-signatures")
@click.option(
    "--from",
    "since",
    cls=RenamedOption,
    formerly=["--since"],
    metavar="DAY",
    help="Start of the period, as a date or time; default: 30 days before the end.",
)
@click.option(
    "--until", metavar="DAY", help="End of the period, as a date (inclusive) or time; default: now."
)
@add_output_format_options
@click.pass_obj
def weak_signatures(
    session: CommandSession, since: str | None, until: str | None, as_json: bool
) -> None:
    """Count accepted packages with weak signatures, by system.

    The report also shows each system's weak-signature exemption. A system with an exemption is
    listed even if it sent no weakly signed packages.

    \b
    Examples:
      axis report weak-signatures
      axis report weak-signatures --from 2026-01-01 --json
    """
    from axis.services.reports.signatures import list_weak_signature_usage

    start, end = parse_period_options(since, until, timedelta(days=30))
    rows: list[dict[str, object]] = [
        {
            "system_id": system_id,
            "weak": found.weak.value if found else None,
            "packages": found.packages if found else 0,
            "last_at": format_utc_timestamp(found.last_at) if found else None,
            "policy": policy.policy.value if policy else "strict",
            "leave_until": format_utc_timestamp(policy.until) if policy else None,
        }
        for system_id, found, policy in list_weak_signature_usage(
            session.engine, since=start, until=end
        )
    ]
    print_rows(rows, as_json=as_json, columns=_COLUMNS)
