"""``axis audit readings`` and ``signins``: list the entries of the access log."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime
from operator import itemgetter
from typing import TYPE_CHECKING, Any

import click

from axis.commands.support.dates import add_period_options
from axis.commands.support.filters import echo_selection, filter_option
from axis.commands.support.language import translate
from axis.commands.support.ledger_files import required_reason_option
from axis.commands.support.output import (
    add_limit_option,
    add_output_format_options,
    is_table_output,
    iter_limited,
    print_rows,
)
from axis.commands.support.selection import replace_file_by_digest
from axis.commands.support.session import CommandSession
from axis.plurals import inflect_counts

if TYPE_CHECKING:
    from axis.services.audit.access_log import AccessLogQuery
    from axis.services.search.selection import SelectionResolver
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
@click.option(
    "--all",
    "is_timeline",
    is_flag=True,
    help="With --by, also show the account's actions, sign-ins and refused commands.",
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
    is_timeline: bool,
    since: str,
    until: str,
    limit: int | None,
    why: str,
    as_json: bool,
) -> None:
    """Show the access log, newest first.

    Each row gives the account, time, action and reason. Specify DOCUMENT to show only access to
    that document, including the lists and files that contained it.

    For a list, the log shows its selection and its number of rows. The search terms are not
    stored in readable form, but --searched can match them. When a system fetches its own documents,
    this is recorded in the ledger instead.

    To list sign-ins, use `axis audit signins`.

    \b
    Examples:
      axis audit readings 7816/VPCP-TTĐT --why "đơn 12/2026"
      axis audit readings --searched "nguyen van an" --from 2026-11-01 --why "đơn 12/2026" --json
      axis audit readings --by nam --all --why "bàn giao công việc"
    """
    from axis.services.accounts.action_texts import describe_admin_action, quote_text
    from axis.services.audit.access_log import list_account_actions

    names = [replace_file_by_digest(name) for name in filter(None, (document, *documents))]
    if is_timeline and (names or searched or not who):
        raise click.UsageError(
            translate("--all needs --by, and works with no other filter but the period")
        )
    resolver = _create_resolver(session)
    filters = {"document": names, "who": who, "searched": searched, "is_timeline": is_timeline}
    query, found = _query(session, resolver, since, until, limit, why, **filters)
    rows: list[dict[str, object]] = [
        {
            "at": record.at,
            "who": record.who,
            "action": record.action,
            "document": sign,
            "package_id": record.package_id,
            "criteria": record.criteria,
            "why": record.why,
            "description": _describe(record, sign, resolver),
        }
        for record, sign in found
    ]
    for action in list_account_actions(resolver, query, limit and limit + 1) if is_timeline else ():
        text = describe_admin_action(
            replace(action, why=None), resolver.load_directory(), session.lang
        )
        row = {"at": action.at, "who": action.who, "action": action.command}
        rows.append(
            row
            | dict.fromkeys(("document", "package_id", "criteria"))
            | {"why": action.why, "description": text}
        )
    rows.sort(key=itemgetter("at"), reverse=True)
    for row in rows if is_table_output() else ():
        row |= {"command": row["action"], "why": row["why"] and quote_text(str(row["why"]))}
    columns = ("at", "command", "description", "why")
    print_rows(iter_limited(rows, limit), as_json=as_json, columns=columns)


def _describe(record: AccessLogEntry, sign: str | None, resolver: SelectionResolver) -> str:
    """Return who has seen or tried what, as a sentence."""
    from axis.services.accounts.access_lists import parse_criteria
    from axis.services.accounts.action_texts import describe_arguments, quote_unless_plain
    from axis.services.accounts.signin_log import list_signin_events, parse_signin_entry

    who = quote_unless_plain(record.who)
    if record.action in list_signin_events(only_failures=False):
        _, address, details = parse_signin_entry(record)
        if record.action == "command refused":
            text = translate("{who} tried to run `{command}` after leaving, and was refused.")
            return text.format(who=who, command=details)
        return f"{who}: {', '.join(filter(None, (translate(record.action), address, details)))}."
    parts = parse_criteria(record.criteria)
    rows, form = parts.pop("rows", None), parts.pop("file", None)
    if record.action == "evidence make" and sign and rows is None:
        text = translate("{who} asked for the evidence file of {document}")
    elif rows is None:
        text = translate("{who} viewed {document}") if sign else translate("{who} made a request")
    elif form:
        text = translate("{who} downloaded {count} rows in the format {form}")
    else:
        text = translate("{who} saw a list of {count} rows")
    text = inflect_counts(text, {"count": int(rows or 0)}).format(
        who=who, document=quote_unless_plain(sign or ""), count=rows, form=form
    )
    if sign and rows is None:
        return f"{text}."
    parts |= {"contained": sign} if sign else {}
    details = describe_arguments(parts, resolver.load_directory(), record.at, resolver.lang)
    return f"{text} ({details})." if details else f"{text}."


@click.command
@filter_option("--by", "who", metavar="ACCOUNT", help="Show only the events of this account.")
@click.option(
    "--failed",
    is_flag=True,
    help="Show only failed sign-ins and password changes, and refused commands.",
)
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
    counts several attempts, and is written some minutes after them. The refused commands of a
    person who has left are listed too.

    \b
    Examples:
      axis audit signins --failed --from "this month" --why "kiểm tra định kỳ"
      axis audit signins --by nam --why "đơn 12/2026" --csv
    """
    from axis.services.accounts.signin_log import list_signin_events, parse_signin_entry

    events = list_signin_events(only_failures=failed)
    resolver = _create_resolver(session)
    _, found = _query(session, resolver, since, until, limit, why, who=who, events=events)
    columns = ("at", "account", "event", "count", "address", "details")
    rows = [
        dict(zip(columns, (each.at, each.who, each.action, *parse_signin_entry(each)), strict=True))
        for each, _ in iter_limited(found, limit)
    ]
    print_rows(rows, as_json=as_json, columns=columns)


def _create_resolver(session: CommandSession) -> SelectionResolver:
    from axis.services.search.selection import SelectionResolver

    return SelectionResolver(
        engine=session.auditing, settings=session.settings, now=datetime.now(UTC), lang=session.lang
    )


def _query(
    session: CommandSession,
    resolver: SelectionResolver,
    since: str,
    until: str,
    limit: int | None,
    why: str,
    **filters: Any,
) -> tuple[AccessLogQuery, list[tuple[AccessLogEntry, str | None]]]:
    """Return the query, and one entry more than the limit."""
    from axis.services.audit.access_log import AccessLogQuery, query_access_log

    period = resolver.resolve(since=since, until=until)
    echo_selection(period)
    query = AccessLogQuery(since=period.since, until=period.until, **filters)
    return query, query_access_log(
        session.auditing,
        session.settings.audit,
        query,
        why=why,
        sealer=lambda: session.sealer,
        limit=limit and limit + 1,
        now=resolver.now,
        resolver=resolver,
    )
