"""``axis console``: manage the accounts of the web console."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession
    from axis.services.accounts.console_accounts import AccountCredentials

_ROLE_CHOICES = click.Choice(["operator", "auditor", "viewer"])


@click.command
@click.argument("name")
@click.option(
    "--role", "kind", type=_ROLE_CHOICES, required=True, help="What the console shows it."
)
@click.option("--office", help="Code of the office whose documents a viewer sees.")
@click.option(
    "--openid", is_flag=True, help="It signs in by the OpenID provider, without password."
)
@json_option
@click.pass_obj
def add(
    session: CommandSession, name: str, kind: str, office: str | None, openid: bool, as_json: bool
) -> None:
    """Let somebody sign in at the console: print a first password and the code for a telephone.

    An operator sees everything and can act; an auditor sees everything and changes nothing; a
    viewer sees the documents of one office. Where people are named (`axis admin`), an operator
    is given the role operator there too, under the same name.

    \b
    Examples:
      axis console account add hoa --role operator
      axis console account add lan --role viewer --office 000.00.00.H41 --why "văn thư tỉnh"
    """
    from axis.services.accounts.console_accounts import ConsoleAccountKind, add_account
    from axis.services.accounts.os_account import get_os_account

    if (kind == "viewer") != (office is not None):
        raise click.UsageError("--office goes with --role viewer, and with no other")
    if not name.isprintable() or not 0 < len(name) <= 64 or name != name.strip():
        raise click.UsageError("a name has 1 to 64 letters")
    given = add_account(
        session.engine,
        name,
        ConsoleAccountKind(kind),
        office=office,
        key=None if openid else _read_access_key(session),
        by=get_os_account(),
        now=datetime.now(UTC),
    )
    if given is not None:
        _print_credentials(session, given, as_json=as_json)
    elif as_json:
        print_json_object({"name": name, "openid": True})
    else:
        provider = session.settings.console.openid_issuer or translate("no provider yet")
        print_message("{name} signs in by {provider}", name=name, provider=provider)


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List who may sign in at the console.

    \b
    Examples:
      axis console account list
      axis console account list --json
    """
    from axis.services.accounts.console_accounts import list_accounts
    from axis.services.offices.queries import load_current_directory

    accounts = list_accounts(session.engine)
    codes: dict[str | None, str] = {}
    if any(account.office_id for account in accounts):
        directory, now = load_current_directory(session.engine), datetime.now(UTC)
        for account in accounts:
            if account.office_id and (office := directory.get_office(account.office_id, now)):
                codes[account.office_id] = office.code
    rows = [
        {
            "name": account.name,
            "role": account.kind,
            "office_id": account.office_id,
            "office": codes.get(account.office_id),
            "created_at": account.created_at,
            "created_by": account.created_by,
            "first_password": account.must_change,
        }
        for account in accounts
    ]
    columns = ("name", "role", "office", "created_at", "created_by", "first_password")
    if rows or as_json:
        print_rows(rows, as_json=as_json, columns=columns)
    else:
        print_message("nobody; `axis console account add NAME --role operator` lets somebody in")


@click.command
@click.argument("name")
@json_option
@click.pass_obj
def remove(session: CommandSession, name: str, as_json: bool) -> None:
    """Let somebody sign in no more, and end their sessions.

    Roles under the same name stay; `axis admin remove` takes them.

    \b
    Examples:
      axis console account remove hoa
      axis console account remove hoa --why "chuyển công tác" --json
    """
    from axis.services.accounts.console_accounts import close_account
    from axis.services.accounts.os_account import get_os_account

    close_account(session.engine, name, by=get_os_account(), now=datetime.now(UTC))
    if as_json:
        print_json_object({"name": name, "removed": True})
        return
    print_message("{name} can sign in no more", name=name)


@click.command
@click.argument("name")
@json_option
@click.pass_obj
def reset(session: CommandSession, name: str, as_json: bool) -> None:
    """Give somebody a new password and a new code, and end their sessions.

    \b
    Examples:
      axis console account reset hoa
      axis console account reset hoa --why "mất điện thoại" --json
    """
    from axis.services.accounts.console_accounts import reset_account

    _print_credentials(
        session, reset_account(session.engine, name, key=_read_access_key(session)), as_json=as_json
    )


def _read_access_key(session: CommandSession) -> bytes:
    from axis.services.installation.key_files import read_key_file

    return read_key_file(session.settings.path(session.settings.access.key))


def _print_credentials(
    session: CommandSession, new_secrets: AccountCredentials, *, as_json: bool
) -> None:
    import sys

    import segno

    from axis.services.accounts.passwords import build_totp_uri
    from axis.services.installation.resources import get_console_url

    settings = session.settings
    uri = build_totp_uri(new_secrets.totp, name=new_secrets.name, issuer=settings.console.name)
    credentials = {
        "name": new_secrets.name,
        "password": new_secrets.password,
        "totp": new_secrets.totp,
        "uri": uri,
        "url": get_console_url(settings),
    }
    if as_json:
        print_json_object(credentials)
        return
    print_rows(
        [{"what": key, "value": value} for key, value in credentials.items()],
        as_json=False,
        columns=("what", "value"),
    )
    print_message("give it to its person only; it is shown once. An authenticator reads this:")
    segno.make(uri, error="l").terminal(compact=True, out=sys.stderr)
