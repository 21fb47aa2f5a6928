"""``axis system webhook set|show|test|replay|remove``: manage systems' webhooks."""

from __future__ import annotations

from uuid import UUID

import click

from axis.addresses import redact_address
from axis.commands.office.directory import parse_time_option, recorded_by_option
from axis.commands.support.authorization import SECRET_URL_TYPE
from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_line, print_message
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.selection import DELIVERY_ID_TYPE, validate_system_option
from axis.commands.support.session import CommandSession
from axis.commands.system.credentials import get_utc_now


@click.command("set")
@click.argument("system_id", metavar="SYSTEM", callback=validate_system_option)
@click.argument("url", type=SECRET_URL_TYPE)
@recorded_by_option
@json_option
@click.pass_obj
def set_(
    session: CommandSession, system_id: str, url: str, recorded_by: str, as_json: bool
) -> None:
    """Set the webhook URL of SYSTEM.

    The webhook sender notifies the system of pending deliveries at this HTTPS address.
    Notifications start within a second.

    \b
    Examples:
      axis system webhook set vpubnd-h49 https://eoffice.h49.example/axis
      axis system webhook set vpubnd-h49 https://eoffice.h49.example/axis --json
    """
    from axis.services.systems.webhooks.endpoints import set_webhook
    from axis.services.systems.webhooks.keys import (
        create_webhook_key,
        encode_public_key_pem,
        read_webhook_key,
    )

    set_webhook(session.engine, system_id, url, by=recorded_by, now=get_utc_now())
    path = session.settings.path(session.settings.courier.key)
    if not path.exists():
        create_webhook_key(path)
    public = encode_public_key_pem(read_webhook_key(path).public_key())
    if as_json:
        print_json_object({"system_id": system_id, "url": url, "public_key": public})
    else:
        print_message(
            "the webhook of {system_id} is set to {url}; configure the system to verify "
            "notifications with this public key:",
            system_id=system_id,
            url=url,
        )
        click.echo(public, nl=False)


@click.command
@click.argument("system_id", metavar="SYSTEM", callback=validate_system_option)
@json_option
@click.pass_obj
def show(session: CommandSession, system_id: str, as_json: bool) -> None:
    """Show the webhook of SYSTEM and its status.

    The output includes the public key for verifying notifications and the endpoint's recent
    responses.

    \b
    Examples:
      axis system webhook show vpubnd-h49
      axis system webhook show vpubnd-h49 --json
    """
    from axis.services.systems.webhooks.endpoints import get_webhook_status
    from axis.services.systems.webhooks.keys import encode_public_key_pem, read_webhook_key
    from axis.services.systems.webhooks.notice import compute_webhook_key_id

    settings = session.settings
    key = read_webhook_key(settings.path(settings.courier.key)).public_key()
    webhook, pushes, health = get_webhook_status(session.engine, system_id)
    row = {
        "system_id": system_id,
        "url": redact_address(webhook.url),
        "set_at": webhook.set_at,
        "set_by": webhook.set_by,
        "waiting": pushes.waiting,
        "told": pushes.told,
        "last_told_at": pushes.last_told_at,
        "answer": pushes.answer,
        "failures": health.failures if health else 0,
        "next_try_at": health.next_try_at if health else None,
        "key_id": compute_webhook_key_id(key.public_bytes_raw()),
        "public_key": encode_public_key_pem(key),
    }
    if as_json:
        print_json_object(row)
        return
    for name, value in row.items():
        print_line(f"{name}: {value if value is not None else ''}")


@click.command
@click.argument("system_id", metavar="SYSTEM", callback=validate_system_option)
@json_option
@click.pass_obj
def test(session: CommandSession, system_id: str, as_json: bool) -> None:
    """Send a test notification and show the response.

    The notification is signed in the usual way, but contains no deliveries.

    \b
    Examples:
      axis system webhook test vpubnd-h49
      axis system webhook test vpubnd-h49 --json
    """
    import asyncio

    from axis.services.systems.webhooks.endpoints import find_webhook
    from axis.workers.webhooks.process import send_test_notification

    webhook = find_webhook(session.engine, system_id)
    status = asyncio.run(send_test_notification(session.engine, session.settings, webhook))
    if as_json:
        print_json_object(
            {"system_id": system_id, "url": redact_address(webhook.url), "status": status}
        )
    else:
        print_message("{url}: HTTP {status}", url=redact_address(webhook.url), status=status)


@click.command
@click.argument("system_id", metavar="SYSTEM", callback=validate_system_option)
@click.option(
    "--from",
    "since",
    cls=RenamedOption,
    formerly=["--since"],
    metavar="TIME",
    help="Include only deliveries routed at or after this time.",
)
@click.option(
    "--delivery",
    "ids",
    type=DELIVERY_ID_TYPE,
    multiple=True,
    help="Include only the delivery with this ID. Can be repeated.",
)
@json_option
@click.pass_obj
def replay(
    session: CommandSession, system_id: str, since: str | None, ids: tuple[UUID, ...], as_json: bool
) -> None:
    """Notify SYSTEM again of all its unconfirmed deliveries.

    \b
    Examples:
      axis system webhook replay vpubnd-h49
      axis system webhook replay vpubnd-h49 --from 2026-03-02T08:00:00+07:00
    """
    from axis.services.systems.webhooks.endpoints import repeat_notifications

    count = repeat_notifications(
        session.engine,
        system_id,
        since=parse_time_option(since) if since else None,
        delivery_ids=ids,
        now=get_utc_now(),
    )
    if as_json:
        print_json_object({"system_id": system_id, "deliveries": count})
    else:
        print_message(
            "{system_id} will be notified again of {count} deliveries",
            system_id=system_id,
            count=count,
        )


@click.command
@click.argument("system_id", metavar="SYSTEM", callback=validate_system_option)
@json_option
@click.pass_obj
def remove(session: CommandSession, system_id: str, as_json: bool) -> None:
    """Remove the webhook of SYSTEM.

    No more notifications are sent. Pending deliveries remain available in the system's mailbox.

    \b
    Examples:
      axis system webhook remove vpubnd-h49
      axis system webhook remove vpubnd-h49 --json
    """
    from axis.services.systems.webhooks.endpoints import remove_webhook

    removed = remove_webhook(session.engine, system_id)
    if as_json:
        print_json_object({"system_id": system_id, "removed": removed})
    else:
        print_message(
            "{system_id}: {how}",
            system_id=system_id,
            how=translate("removed") if removed else translate("no webhook is configured"),
        )
