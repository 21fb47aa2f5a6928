"""``axis audit readings``: list the access log entries for document views and searches."""

from __future__ import annotations

from datetime import UTC, datetime

import click

from axis.commands.support.dates import add_period_options
from axis.commands.support.documents import replace_file_by_digest
from axis.commands.support.filters import echo_selection, filter_option
from axis.commands.support.ledger_files import required_reason_option
from axis.commands.support.output import (
    add_limit_option,
    add_output_format_options,
    iter_limited,
    print_rows,
)
from axis.commands.support.session import CommandSession


@click.command
@click.argument("document", required=False)
@filter_option(
    "--by", "who", metavar="ACCOUNT", help="Show only views and searches by this account."
)
@click.option(
    "--searched", default="", help="Show only searches that contained all of these words."
)
@add_period_options
@add_limit_option(1000, "Maximum number of rows, starting with the newest, or 0 for all.")
@required_reason_option
@add_output_format_options
@click.pass_obj
def readings(
    session: CommandSession,
    document: str | None,
    who: tuple[str, ...],
    searched: str,
    since: str,
    until: str,
    limit: int | None,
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
    from axis.services.audit.access_log import AccessLogQuery, query_access_log
    from axis.services.search.selection import SelectionResolver

    resolver = SelectionResolver(
        engine=session.auditing, settings=session.settings, now=datetime.now(UTC), lang=session.lang
    )
    period = resolver.resolve(since=since, until=until)
    echo_selection(period)
    found = query_access_log(
        session.auditing,
        session.settings.audit,
        AccessLogQuery(
            document=document and replace_file_by_digest(document),
            who=who,
            searched=searched,
            since=period.since,
            until=period.until,
        ),
        why=why,
        sealer=lambda: session.sealer,
        limit=limit and limit + 1,
        now=resolver.now,
        resolver=resolver,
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
        for record, sign in iter_limited(found, limit)
    ]
    columns = ("at", "who", "action", "document", "criteria", "why")
    print_rows(rows, as_json=as_json, columns=columns, spare=("criteria",))
