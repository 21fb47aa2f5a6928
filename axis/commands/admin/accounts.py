"""``axis admin``: manage administrators, list their actions, and approve their requests."""

from __future__ import annotations

from dataclasses import asdict
from datetime import UTC, datetime
from typing import TYPE_CHECKING
from uuid import UUID

import click

from axis.bilingual import localize
from axis.commands.support.dates import add_period_options
from axis.commands.support.filters import echo_selection, filter_option
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_limit_option,
    add_output_format_options,
    is_table_output,
    iter_limited,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_rows,
)
from axis.commands.support.selection import APPROVAL_REQUEST_ID_TYPE
from axis.trust.roles import CONSOLE_PREFIX, AdminRole

if TYPE_CHECKING:
    from collections.abc import Collection

    from axis.commands.support.session import CommandSession

_ROLE_CHOICES = click.Choice([role.value for role in AdminRole])


@click.command
@click.argument("account")
@click.option(
    "--role",
    "roles",
    type=_ROLE_CHOICES,
    multiple=True,
    help="Role to grant to the account. Can be repeated.",
)
@click.option("--all", "all_roles", is_flag=True, help="Grant all roles to the account.")
@json_option
@click.pass_obj
def add(
    session: CommandSession, account: str, roles: tuple[str, ...], all_roles: bool, as_json: bool
) -> None:
    """Grant roles on the axis to an operating system account.

    Until the first account is added, every account with access to the database has full
    permissions. The first account must be an administrator. After that, only accounts that have
    been added can make changes. If no administrator can use the server any more, root may add one.

    \b
    Examples:
      axis admin add hoa --all --why "QĐ 12/QĐ-STTTT"
      axis admin add nam --role operator --role registrar
    """
    from axis.services.accounts.admin_actions import set_roles
    from axis.services.accounts.console_accounts import list_accounts
    from axis.services.accounts.os_account import get_os_account, has_os_account

    given = {AdminRole(role) for role in roles} | (set(AdminRole) if all_roles else set())
    if not given:
        raise click.UsageError(translate("specify at least one --role, or use --all"))
    now = datetime.now(UTC)
    after = set_roles(session.engine, account, given, keep=True, by=get_os_account(), now=now)
    _print_roles(account, after, as_json=as_json)
    known = (each.name for each in list_accounts(session.engine))
    if not (has_os_account(account) or account.removeprefix(CONSOLE_PREFIX) in known):
        print_message(
            "warning: neither this machine nor the console has an account {account}; create it, "
            "or else nobody can use these roles",
            account=account,
        )


@click.command
@click.argument("account")
@click.argument("roles", type=_ROLE_CHOICES, nargs=-1, required=True)
@json_option
@click.pass_obj
def role(session: CommandSession, account: str, roles: tuple[str, ...], as_json: bool) -> None:
    """Replace the roles of an account.

    Any role that is not listed is revoked.

    \b
    Examples:
      axis admin role nam operator
      axis admin role nam operator keeper --why "thay ca trực"
    """
    from axis.services.accounts.admin_actions import set_roles
    from axis.services.accounts.os_account import get_os_account

    given = {AdminRole(role) for role in roles}
    set_roles(session.engine, account, given, by=get_os_account(), now=datetime.now(UTC))
    _print_roles(account, given, as_json=as_json)


@click.command
@click.argument("account")
@click.option("--dry-run", is_flag=True, help="Show the effect without changing anything.")
@json_option
@click.pass_obj
def remove(session: CommandSession, account: str, dry_run: bool, as_json: bool) -> None:
    """End all access of a person who leaves.

    The person's roles, console account, sessions, open requests and unused approvals end, and
    further commands are refused. The history of the person's actions is kept.

    The command lists the steps that remain for root, and the credentials that the person may know.
    Run it again to see what is left.

    \b
    Examples:
      axis admin remove nam --dry-run
      axis admin remove nam --why "chuyển công tác" --json
    """
    from axis.operations.departure_steps import list_remaining_steps
    from axis.services.accounts.departures import end_access
    from axis.services.accounts.os_account import get_os_account

    engine, settings, now = session.engine, session.settings, datetime.now(UTC)
    ended = end_access(engine, settings, account, by=get_os_account(), now=now, dry_run=dry_run)
    steps = [
        {**asdict(step), "text": step.text.in_language(session.lang)}
        for step in list_remaining_steps(engine, settings, account, now=now)
    ]
    if as_json:
        print_json_object(
            {
                "account": account,
                "roles": [],
                "dry_run": dry_run,
                "revoked_roles": ended.roles,
                "console_account_removed": ended.console_account is not None,
                "closed_requests": ended.requests,
                "remaining": steps,
            }
        )
        return
    if dry_run:
        print_message("{account} would lose all access; nothing was changed", account=account)
    else:
        print_message("the access of {account} has ended", account=account)
    print_message(
        "revoked roles: {roles}; removed console accounts: {accounts}; closed requests: {requests}",
        roles=", ".join(ended.roles) or "–",
        accounts=int(ended.console_account is not None),
        requests=len(ended.requests),
    )
    for step in steps:
        print_line(f"# {step['text']}")
        if step["command"]:
            print_line(step["command"])


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List the administrative accounts and their roles.

    \b
    Examples:
      axis admin list
      axis admin list --json
    """
    from axis.services.accounts.admin_actions import list_roles

    roles_by_account = list_roles(session.engine)
    if not roles_by_account and not as_json:
        print_message(
            "no roles have been granted, so every account with access to the database has full "
            "permissions"
        )
        return
    rows = [
        {"account": name, "roles": ", ".join(sorted(roles_by_account[name]))}
        for name in sorted(roles_by_account)
    ]
    print_rows(rows, as_json=as_json, columns=("account", "roles"))


@click.command
@filter_option("--by", "who", metavar="ACCOUNT", help="Show only actions by this account.")
@filter_option(
    "--command", help="Show only actions made with this command or command group, such as cert."
)
@filter_option(
    "--document",
    metavar="DOCUMENT",
    help="Show only actions that named or changed the document with this number or ID.",
)
@add_period_options
@add_limit_option(100, "Maximum number of rows, starting with the newest, or 0 for all.")
@add_output_format_options
@click.pass_obj
def acts(
    session: CommandSession,
    who: tuple[str, ...],
    command: tuple[str, ...],
    document: tuple[str, ...],
    since: str,
    until: str,
    limit: int | None,
    as_json: bool,
) -> None:
    """List administrative actions, newest first.

    Each action is also recorded in the ledger.

    An action is recorded before it runs, so it is listed even if it then failed. The first example
    shows who changed rights last month.

    \b
    Examples:
      axis admin acts --command admin --command console --from "last month" --until "last month"
      axis admin acts --document 7816/VPCP-TTĐT
      axis admin acts --by nam --command cert --json
    """
    from axis.commands.support.selection import replace_file_by_digest
    from axis.services.accounts.action_objects import add_missing_objects
    from axis.services.accounts.action_search import find_admin_actions
    from axis.services.accounts.action_texts import describe_admin_action
    from axis.services.accounts.admin_actions import list_recorded_commands
    from axis.services.search.selection import require_known_value
    from axis.trust.roles import REQUIRED_ROLES

    resolver = session.resolver
    documents = list(map(replace_file_by_digest, document))
    selection = resolver.resolve(since=since, until=until, documents=documents)
    echo_selection(selection)
    paths = [each.split() for each in {*REQUIRED_ROLES, *list_recorded_commands(session.engine)}]
    known = sorted({" ".join(path[: n + 1]) for path in paths for n in range(len(path))})
    label = localize("recorded command")
    recorded = find_admin_actions(
        resolver,
        selection,
        who=resolver.find_accounts(who),
        command=[require_known_value(label, text, known) for text in command],
        limit=limit and limit + 1,
    )
    shown = list(iter_limited(recorded, limit))
    rows = [
        {
            "at": act.at,
            "who": act.who,
            "command": act.command,
            "arguments": dict(act.arguments) if as_json else _abbreviate_arguments(act.arguments),
            "why": act.why,
            "approved_by": act.approved_by,
            "id": act.id,
            "description": describe_admin_action(named, resolver.load_directory(), session.lang),
            "failure": act.failure,
        }
        for act, named in zip(shown, add_missing_objects(session.engine, shown), strict=True)
    ]
    print_rows(rows, as_json=as_json, columns=("at", "command", "description"))
    if document:
        print_message("changes to offices and systems are not listed; axis trace shows reroutings")


@click.command
@add_output_format_options
@click.pass_obj
def requests(session: CommandSession, as_json: bool) -> None:
    """List the commands awaiting a second person's approval.

    \b
    Examples:
      axis admin requests
      axis admin requests --json
    """
    from axis.services.accounts.action_objects import list_planned_actions
    from axis.services.accounts.action_texts import describe_admin_action, quote_text
    from axis.services.accounts.admin_actions import list_approval_requests

    waiting = list_approval_requests(session.engine, datetime.now(UTC))
    planned = list_planned_actions(session.engine, waiting)
    directory = session.resolver.load_directory
    rows = [
        {
            "id": request.id,
            "at": request.at,
            "who": request.who,
            "command": request.command,
            "arguments": dict(request.arguments)
            if as_json
            else _abbreviate_arguments(request.arguments),
            "why": quote_text(request.why) if request.why and is_table_output() else request.why,
            "after_approval": describe_admin_action(action, directory(), session.lang),
            "effect": " ".join((request.preview or {}).get(session.lang, {}).get("effect", ())),
        }
        for request, action in zip(waiting, planned, strict=True)
    ]
    columns = ("id", "at", "command", "after_approval", "effect", "why")
    print_rows(rows, as_json=as_json, columns=columns)


@click.command
@click.argument("request_id", type=APPROVAL_REQUEST_ID_TYPE)
@click.option("--why", help="Reason for the action, recorded in the ledger.")
@json_option
@click.pass_obj
def approve(session: CommandSession, request_id: UUID, why: str | None, as_json: bool) -> None:
    """Approve another user's request to run a command.

    The requester must then run the same command again within one day. Each approval can be used
    only once.

    \b
    Examples:
      axis admin approve 6f1f7a8e-35b0-4d0c-9c0a-5f7b1f6f3a10
      axis admin approve 6f1f7a8e-35b0-4d0c-9c0a-5f7b1f6f3a10 --why "đã đối chiếu QĐ"
    """
    _decide_request(session, request_id, approved=True, why=why, as_json=as_json)


@click.command
@click.argument("request_id", type=APPROVAL_REQUEST_ID_TYPE)
@click.option("--why", required=True, help="Reason for the action, recorded in the ledger.")
@json_option
@click.pass_obj
def refuse(session: CommandSession, request_id: UUID, why: str, as_json: bool) -> None:
    """Refuse another user's request to run a command.

    \b
    Examples:
      axis admin refuse 6f1f7a8e-35b0-4d0c-9c0a-5f7b1f6f3a10 --why "sai mã đơn vị"
      axis admin refuse 6f1f7a8e-35b0-4d0c-9c0a-5f7b1f6f3a10 --why "chưa có quyết định" --json
    """
    _decide_request(session, request_id, approved=False, why=why, as_json=as_json)


def _decide_request(
    session: CommandSession, request_id: UUID, *, approved: bool, why: str | None, as_json: bool
) -> None:
    from axis.services.accounts.admin_actions import decide_approval_request
    from axis.services.accounts.departures import end_approved_access
    from axis.services.accounts.os_account import get_os_account

    request = decide_approval_request(
        session.engine,
        session.sealer,
        request_id,
        approved=approved,
        who=get_os_account(),
        why=why,
        now=datetime.now(UTC),
    )
    ended = None
    if approved and request.command == "admin remove" and request.form:  # as its form promises
        ended = end_approved_access(
            session.engine, session.settings, session.sealer, request, now=datetime.now(UTC)
        )
    if as_json:
        answer = "approved" if approved else "refused"
        print_json_object({"id": request.id, "command": request.command, "answer": answer})
        return
    word = translate("approved") if approved else translate("refused")
    print_message(
        "{word}: axis {command}, requested by {who}",
        word=word,
        command=request.command,
        who=request.who,
    )
    if ended:
        print_message("the access of {account} has ended", account=ended.name)
    elif approved:
        print_message(
            "nothing has changed yet; {who} must now carry out the request", who=request.who
        )


def _print_roles(account: str, roles: Collection[AdminRole], *, as_json: bool) -> None:
    names = sorted(role.value for role in roles)
    if as_json:
        print_json_object({"account": account, "roles": names})
        return
    print_message("{account}: {roles}", account=account, roles=", ".join(names))


def _abbreviate_arguments(arguments: object) -> str:
    import json

    text = json.dumps(arguments, ensure_ascii=False)
    return text if len(text) <= 120 else f"{text[:119]}…"
