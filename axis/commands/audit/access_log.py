"""``axis audit readings`` and ``signins``: list the entries of the access log."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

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

if TYPE_CHECKING:
    from collections.abc import Iterable

    from axis.store.access_log import AccessLogEntry


@click.command
@click.argument("document", required=False)
@filter_option(
    "--document",
    "documents",
    metavar="DOCUMENT",
    help="Show only access to the document with this number or ID.",
)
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
    documents: tuple[str, ...],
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

    To list sign-ins, use `axis audit signins`.

    \b
    Examples:
      axis audit readings 7816/VPCP-TTĐT --why "đơn 12/2026"
      axis audit readings --searched "nguyen van an" --from 2026-11-01 --why "đơn 12/2026" --json
    """
    names = [replace_file_by_digest(name) for name in filter(None, (document, *documents))]
    found = _query(session, since, until, limit, why, document=names, who=who, searched=searched)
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
    print_rows(rows, as_json=as_json, columns=columns, spare=("criteria",))


@click.command
@filter_option("--by", "who", metavar="ACCOUNT", help="Show only the events of this account.")
@click.option("--failed", is_flag=True, help="Show only failed sign-ins and password changes.")
@add_period_options
@add_limit_option(1000, "Maximum number of rows, starting with the newest, or 0 for all.")
@required_reason_option
@add_output_format_options
@click.pass_obj
def signins(
    session: CommandSession,
    who: tuple[str, ...],
    failed: bool,
    since: str,
    until: str,
    limit: int | None,
    why: str,
    as_json: bool,
) -> None:
    """Show console sign-ins, sign-outs and changes of credentials, newest first.

    The account is empty if the name that was typed is unknown. During a flood of failures, one row
    counts several attempts, and is written some minutes after them.

    \b
    Examples:
      axis audit signins --failed --from "this month" --why "kiểm tra định kỳ"
      axis audit signins --by nam --why "đơn 12/2026" --csv
    """
    from axis.services.accounts.signin_log import list_signin_events, parse_signin_entry

    events = list_signin_events(only_failures=failed)
    columns = ("at", "account", "event", "count", "address", "details")
    rows = [
        dict(zip(columns, (each.at, each.who, each.action, *parse_signin_entry(each)), strict=True))
        for each, _ in _query(session, since, until, limit, why, who=who, events=events)
    ]
    print_rows(rows, as_json=as_json, columns=columns)


def _query(
    session: CommandSession, since: str, until: str, limit: int | None, why: str, **filters: Any
) -> Iterable[tuple[AccessLogEntry, str | None]]:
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
        AccessLogQuery(since=period.since, until=period.until, **filters),
        why=why,
        sealer=lambda: session.sealer,
        limit=limit and limit + 1,
        now=resolver.now,
        resolver=resolver,
    )
    return iter_limited(found, limit)
