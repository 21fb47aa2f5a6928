"""``axis audit readings``: list the access log entries for document views and searches."""

from __future__ import annotations

from datetime import datetime, timedelta

import click

from axis.commands.support.dates import DATE_PARAM_TYPE
from axis.commands.support.ledger_files import required_reason_option
from axis.commands.support.output import add_output_format_options, print_rows
from axis.commands.support.session import CommandSession


@click.command
@click.argument("document", required=False)
@click.option("--by", "who", help="Show only views and searches by this account.")
@click.option(
    "--searched", default="", help="Show only searches that contained all of these words."
)
@click.option(
    "--from",
    "since",
    type=DATE_PARAM_TYPE,
    help="Show only records on or after this date, such as 2026-11-01.",
)
@click.option("--until", type=DATE_PARAM_TYPE, help="Show only records on or before this date.")
@click.option(
    "--limit",
    default=1000,
    show_default=True,
    help="Maximum number of rows, starting with the newest.",
)
@required_reason_option
@add_output_format_options
@click.pass_obj
def readings(
    session: CommandSession,
    document: str | None,
    who: str | None,
    searched: str,
    since: datetime | None,
    until: datetime | None,
    limit: int,
    why: str,
    as_json: bool,
) -> None:
    """Show the access log, newest first.

    Each row gives the account, time, action and reason. Specify DOCUMENT to show only access to
    that document.

    For a search, the log shows which fields were searched. The search terms are not stored in
    readable form, but --searched can match them. When a system fetches its own documents, this is
    recorded in the ledger instead.

    \b
    Examples:
      axis audit readings 7816/VPCP-TTĐT --why "đơn 12/2026"
      axis audit readings --searched "nguyen van an" --from 2026-11-01 --why "đơn 12/2026" --json
    """
    from datetime import UTC

    from axis import VIETNAM_TIMEZONE
    from axis.services.audit.access_log import AccessLogQuery, query_access_log

    found = query_access_log(
        session.auditing,
        session.settings.audit,
        AccessLogQuery(
            document=document,
            who=who,
            searched=searched,
            since=since.replace(tzinfo=VIETNAM_TIMEZONE) if since else None,
            until=until.replace(tzinfo=VIETNAM_TIMEZONE) + timedelta(days=1) if until else None,
        ),
        why=why,
        sealer=lambda: session.sealer,
        limit=limit,
        now=datetime.now(UTC),
    )
    rows = [
        {
            "at": record.at,
            "who": record.who,
            "action": record.action,
            "document": sign,
            "package_id": record.package_id,
            "criteria": record.criteria,
            "why": record.why,
        }
        for record, sign in found
    ]
    columns = ("at", "who", "action", "document", "criteria", "why")
    print_rows(rows, as_json=as_json, columns=columns)
