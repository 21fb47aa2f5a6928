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

_ROLE_CHOICES = click.Choice(["operator", "registrar", "auditor", "viewer"])


@click.command
@click.argument("name")
@click.option(
    "--role",
    "kind",
    type=_ROLE_CHOICES,
    required=True,
    help="Role of the account, which determines its permissions in the console.",
)
@click.option(
    "--office",
    help="Code of the office whose documents the account can see. Only for the viewer role.",
)
@click.option(
    "--province",
    help="Code of the province to which the account is limited. Not for the viewer role.",
)
@click.option(
    "--openid",
    is_flag=True,
    help="Use the OpenID provider instead of a password to sign in to this account.",
)
@json_option
@click.pass_obj
def add(
    session: CommandSession,
    name: str,
    kind: str,
    office: str | None,
    province: str | None,
    openid: bool,
    as_json: bool,
) -> None:
    """Create a console account.

    The command prints an initial password and a QR code for an authenticator app.

    An operator can act on deliveries, a registrar can use the administration pages, and an auditor
    has read-only access. A viewer can see the documents of one office. If roles are managed with
    `axis admin`, a new operator or registrar also gets that role, for the console only.

    \b
    Examples:
      axis console account add hoa --role operator
      axis console account add tuan --role registrar --province H41
      axis console account add lan --role viewer --office 000.00.00.H41 --why "văn thư tỉnh"
    """
    from axis.services.accounts.console_accounts import (
        ConsoleAccountKind,
        add_account,
    )
    from axis.services.accounts.os_account import get_os_account

    if (kind == "viewer") != (office is not None):
        raise click.UsageError(
            translate("--office is required with --role viewer and is not allowed with other roles")
        )
    if kind == "viewer" and province is not None:
        raise click.UsageError(translate("--province is not allowed with --role viewer"))
    given = add_account(
        session.engine,
        name,
        ConsoleAccountKind(kind),
        office=office,
        province=province,
        key=None if openid else _read_access_key(session),
        policy=session.settings.console,
        by=get_os_account(),
        now=datetime.now(UTC),
    )
    if given is not None:
        _print_credentials(session, given, as_json=as_json)
    elif as_json:
        print_json_object({"name": name, "openid": True})
    else:
        provider = session.settings.console.openid_issuer or translate(
            "an OpenID provider (not configured yet)"
        )
        print_message("account {name} signs in through {provider}", name=name, provider=provider)


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List console accounts.

    \b
    Examples:
      axis console account list
      axis console account list --json
    """
    from axis.services.accounts.console_accounts import list_accounts
    from axis.services.accounts.signin_policy import get_lockout_end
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
            "locked_until": get_lockout_end(account, datetime.now(UTC)),
        }
        for account in accounts
    ]
    columns = (
        "name",
        "role",
        "office",
        "created_at",
        "created_by",
        "first_password",
        "locked_until",
    )
    if rows or as_json:
        print_rows(rows, as_json=as_json, columns=columns)
    else:
        print_message(
            "there are no console accounts; create one with `axis console account add NAME "
            "--role operator`"
        )


@click.command
@click.argument("name")
@json_option
@click.pass_obj
def remove(session: CommandSession, name: str, as_json: bool) -> None:
    """Remove a console account and end its sessions.

    Administrative roles granted to the same account name are kept. Revoke them with `axis admin
    remove`.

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
    print_message("account {name} can no longer sign in", name=name)


@click.command
@click.argument("name")
@json_option
@click.pass_obj
def reset(session: CommandSession, name: str, as_json: bool) -> None:
    """Reset an account's password and authenticator secret.

    All sessions of the account are ended, and a lockout is lifted.

    \b
    Examples:
      axis console account reset hoa
      axis console account reset hoa --why "mất điện thoại" --json
    """
    from axis.services.accounts.console_accounts import reset_account

    key, policy = _read_access_key(session), session.settings.console
    credentials = reset_account(session.engine, name, key=key, policy=policy)
    _print_credentials(session, credentials, as_json=as_json)


def _read_access_key(session: CommandSession) -> bytes:
    from axis.services.installation.key_files import read_key_file

    return read_key_file(session.settings.path(session.settings.access.key))


def _print_credentials(
    session: CommandSession, new_secrets: AccountCredentials, *, as_json: bool
) -> None:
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
    else:
        print_credentials(credentials)


def print_credentials(credentials: dict[str, str]) -> None:
    """Print the credentials of a console account, and the QR code for an authenticator app."""
    import sys

    import segno

    print_rows(
        [{"what": key, "value": value} for key, value in credentials.items()],
        as_json=False,
        columns=("what", "value"),
    )
    print_message(
        "these credentials are shown only once; give them only to the account owner, who must "
        "scan this QR code with an authenticator app:"
    )
    segno.make(credentials["uri"], error="l").terminal(compact=True, out=sys.stderr)
