"""The ``axis hub`` and ``axis system provision`` commands for the AMQP API."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_message, print_rows
from axis.commands.support.processes import run_as_process
from axis.commands.support.session import CommandSession
from axis.errors import AxisError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from adapters.amqp.provision import ProvisioningStep
    from axis.settings import Settings


@click.command
@click.pass_obj
def hub(session: CommandSession) -> None:
    """Run the AMQP hub.

    The hub receives packages from systems, notifies systems of new deliveries and responds to their
    requests.

    \b
    Examples:
      axis hub
      AXIS_HUB_PREFETCH=64 axis hub
    """
    from adapters.amqp.hub import run_hub

    with run_as_process(session, "hub"):
        run_hub(session.settings)


@click.command
@click.argument("system_id", metavar="SYSTEM")
@click.option(
    "--yes", is_flag=True, help="Apply the changes. Without this option, they are only shown."
)
@click.option(
    "--rotate",
    is_flag=True,
    help="Generate a new password. The old password stops working immediately.",
)
@click.option(
    "--external",
    is_flag=True,
    help="Authenticate with a TLS client certificate instead of a password. The certificate's "
    "common name must be the RabbitMQ user name.",
)
@click.option(
    "--password-file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write the new password to this file (mode 0600) instead of showing it.",
)
@click.option(
    "--remove",
    is_flag=True,
    help="Delete the system's RabbitMQ account and all messages in its queues.",
)
@json_option
@click.pass_obj
def provision(
    session: CommandSession,
    system_id: str,
    yes: bool,
    rotate: bool,
    external: bool,
    password_file: Path | None,
    remove: bool,
    as_json: bool,
) -> None:
    """Set up a system's RabbitMQ account.

    The account consists of a user, a virtual host, permissions and limits.

    Without --yes, the command only shows the planned changes. Running it again leaves a correct
    account unchanged and revokes any permissions that were added manually.

    \b
    Examples:
      axis system provision vpubnd-h49
      axis system provision vpubnd-h49 --yes --password-file h49.password
      axis system provision vpubnd-h49 --external --yes --json
    """
    import asyncio

    from adapters.amqp.management import RabbitManagementClient
    from adapters.amqp.names import build_account_url
    from adapters.amqp.provision import (
        BrokerAccountSpec,
        apply_steps,
        generate_password,
        has_user,
        plan_account,
        plan_removal,
    )
    from adapters.amqp.topology import declare_queues
    from axis.broker.management import build_management_url
    from axis.broker.topology import get_amqp_account_name
    from axis.services.installation.key_files import write_key_file

    if external and (rotate or password_file):
        raise click.UsageError(
            translate("--external cannot be combined with --rotate or --password-file")
        )
    settings = session.settings
    name = get_amqp_account_name(system_id, settings.hub.prefix)
    if not remove:
        _require_amqp_system(session, system_id)
    password = None
    with RabbitManagementClient(
        settings.hub.management or build_management_url(settings.amqp.url)
    ) as management:
        if remove:
            steps = plan_removal(management, name)
        else:
            if not external and (rotate or not has_user(management, name)):
                password = generate_password()
            account = BrokerAccountSpec(
                name=name, axis_user=_get_axis_user(settings), password=password, external=external
            )
            steps = plan_account(management, account)
        if yes:
            if password is not None and password_file is not None:
                # Save the password before it is set: an unsaved password would lock the system out.
                write_key_file(password_file, password.encode())
            apply_steps(management, steps)
            if not remove:
                asyncio.run(declare_queues(settings.amqp.url, name))
    shown = password if yes and password_file is None else None
    address = None if remove else build_account_url(settings.amqp.url, name)
    _print_plan(steps, name, address, password=shown, done=yes, as_json=as_json)


def _print_plan(
    steps: Sequence[ProvisioningStep],
    name: str,
    address: str | None,
    *,
    password: str | None,
    done: bool,
    as_json: bool,
) -> None:
    rows = [{"what": s.what, "action": s.action, "was": s.was, "will": s.will} for s in steps]
    changes = sum(step.action != "keep" for step in steps)
    if as_json:
        print_json_object(
            {
                "account": name,
                "done": done,
                "changes": changes,
                "steps": rows,
                "password": password,
                "address": address,
            }
        )
        return
    print_rows(rows, as_json=False, columns=("action", "what", "was", "will"))
    if not done:
        print_message("{changes} changes planned; use --yes to apply them", changes=changes)
        return
    print_message(
        "{changes} changes applied to the user and virtual host {name}", changes=changes, name=name
    )
    if address is not None:
        print_message(
            "the system connects to this address; from another machine, use the server's name and "
            "TLS port:"
        )
        click.echo(address)
    if password is not None:
        print_message("save this password now; it will not be shown again:")
        click.echo(password)


def _require_amqp_system(session: CommandSession, system_id: str) -> None:
    """Check that a system is registered and receives its deliveries over AMQP."""
    from axis.directory.values import ReceiveMethod
    from axis.services.deliveries.notices import get_delivery_method

    receives_by = get_delivery_method(session.engine, system_id)
    if receives_by is None:
        raise AxisError("system.unknown", system_id=system_id)
    if receives_by is not ReceiveMethod.AMQP:
        raise AxisError("amqp.not-by-amqp", system_id=system_id, got=receives_by.value)


def _get_axis_user(settings: Settings) -> str:
    from urllib.parse import unquote, urlsplit

    return unquote(urlsplit(settings.amqp.url).username or "guest")
