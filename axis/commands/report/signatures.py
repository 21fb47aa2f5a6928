"""``axis report weak-signatures``: count packages with weak signatures by system."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING

import click

from axis.commands.office.directory import instant_of, parse_until
from axis.commands.support.output import instant, rows_option, show_rows
from axis.commands.support.renamed_options import Renamed
from axis.commands.support.session import Session

if TYPE_CHECKING:
    from datetime import datetime

_COLUMNS = ("system_id", "weak", "packages", "last_at", "policy", "leave_until")


@click.command("weak-signatures")
@click.option(
    "--from",
    "since",
    cls=Renamed,
    formerly=["--since"],
    metavar="DAY",
    help="From this day or instant; default: 30 days ago.",
)
@click.option("--until", metavar="DAY", help="Last day, or end as an instant; default: now.")
@rows_option
@click.pass_obj
def weak_signatures(session: Session, since: str | None, until: str | None, as_json: bool) -> None:
    """Count the weakly signed packages that passed, by system, with the leave of each.

    Systems with leave are shown also where they sent none.

    \b
    Examples:
      axis report weak-signatures
      axis report weak-signatures --from 2026-01-01 --json
    """
    from axis.services.reports.signatures import weak_signatures as count

    end = parse_until(until)
    start: datetime = instant_of(since) if since else end - timedelta(days=30)
    rows: list[dict[str, object]] = [
        {
            "system_id": system_id,
            "weak": found.weak.value if found else None,
            "packages": found.packages if found else 0,
            "last_at": instant(found.last_at) if found else None,
            "policy": policy.policy.value if policy else "strict",
            "leave_until": instant(policy.until) if policy else None,
        }
        for system_id, found, policy in count(session.engine, since=start, until=end)
    ]
    show_rows(rows, as_json=as_json, columns=_COLUMNS)
