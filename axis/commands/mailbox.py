"""``axis inbox|fetch|confirm``: receive deliveries for a system on the axis's own host."""

from __future__ import annotations

import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING
from uuid import UUID

import click

from axis.commands.support.authorization import log_rows
from axis.commands.support.filters import echo_selection, filter_option
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_limit_option,
    add_output_format_options,
    format_sender_cell,
    iter_limited,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.selection import DELIVERY_ID_TYPE, validate_system_option
from axis.commands.support.session import CommandSession
from axis.durable import open_durably, write_output_file

if TYPE_CHECKING:
    from axis.ledger.entry import EntrySealer
    from axis.store.bodies import BodyStore


@click.command
@click.argument("system_id", metavar="SYSTEM")
@filter_option("--office", "code", metavar="OFFICE", help="Show only deliveries for this office.")
@add_limit_option(100, "Maximum number of deliveries to list, or 0 for all.")
@add_output_format_options
@click.pass_obj
def inbox(
    session: CommandSession, system_id: str, code: tuple[str, ...], limit: int | None, as_json: bool
) -> None:
    """List the pending deliveries for SYSTEM.

    Urgent deliveries are listed first, followed by the others from oldest to newest.

    \b
    Examples:
      axis inbox vpubnd-h49
      axis inbox vpubnd-h49 --office H49.12 --json
    """
    from dataclasses import replace

    from axis.services.deliveries.mailbox import list_pending_deliveries

    (system_id,) = replace(session.resolver, is_for_action=True).find_systems(system_id)
    selection, now = session.resolver.resolve(offices=code), session.resolver.now
    echo_selection(selection)
    deliveries = list_pending_deliveries(
        session.engine, system_id, limit=limit and limit + 1, selection=selection
    )
    rows = [
        {
            "delivery_id": row.delivery.id,
            "to": row.delivery.address,
            "from": format_sender_cell(row.sender, row.weak, session.lang, as_json=as_json),
            "what": f"{row.kind} {row.status_code}" if row.status_code else row.kind,
            "sign": row.sign,
            "subject": row.subject,
            "lane": row.delivery.lane.value,
            "state": row.delivery.state.value,
            "size_bytes": row.size_bytes,
            "sha256": row.digest,
            "document_id": row.document_id,
            "package_id": row.delivery.package_id,
            "earlier_package_id": row.earlier_package_id,
            "routed_at": row.delivery.routed_at,
            "waits": now - row.delivery.routed_at,
            "weak": row.weak,
        }
        for row in iter_limited(deliveries, limit)
    ]
    print_rows(
        log_rows(session, rows, selection),
        as_json=as_json,
        columns=("delivery_id", "to", "from", "what", "sign", "subject", "lane", "state", "waits"),
        headings=(
            *("delivery", "to", "from", "kind", "sign", "document subject"),
            *("lane", "state", "waits"),
        ),
        spare=("state", "lane", "what", "from", "subject"),
    )


@click.command
@click.argument("delivery_id", metavar="DELIVERY", type=DELIVERY_ID_TYPE)
@click.option(
    "--system",
    "system_id",
    cls=RenamedOption,
    formerly=["--as"],
    callback=validate_system_option,
    required=True,
    help="ID of the system that fetches the delivery.",
)
@click.option(
    "--output",
    "-o",
    type=click.Path(dir_okay=False, path_type=Path),
    help='Output file, or "-" for standard output. Default: DELIVERY.edxml.',
)
@click.option(
    "--parts",
    "folder",
    type=click.Path(file_okay=False, path_type=Path),
    help="Folder for detached attachments. Default: DELIVERY.parts.",
)
@json_option
@click.pass_obj
def fetch(
    session: CommandSession,
    delivery_id: UUID,
    system_id: str,
    output: Path | None,
    folder: Path | None,
    as_json: bool,
) -> None:
    """Download the package of a delivery, exactly as it was sent.

    The delivery stays in the inbox until it is confirmed.

    Detached attachments are saved in a separate folder, with sanitised file names.

    \b
    Examples:
      axis fetch 0d4e2c5a-… --system vpubnd-h49
      axis fetch 0d4e2c5a-… --system vpubnd-h49 -o cong-van.edxml --parts cong-van/
    """
    import hashlib

    from axis.services.deliveries.mailbox import fetch_delivery
    from axis.services.installation.resources import open_body_store, open_sealer

    settings = session.settings
    bodies = open_body_store(settings)
    sealer = open_sealer(settings)
    delivery, body = fetch_delivery(
        session.engine,
        bodies,
        sealer,
        delivery_id=delivery_id,
        system_id=system_id,
        now=datetime.now(UTC),
    )
    target = output or Path(f"{delivery_id}.edxml")
    is_piped = output == Path("-")
    if is_piped:
        sys.stdout.buffer.write(body)
    else:
        write_output_file(target, body)
    downloaded = _download_attachments(
        session,
        bodies,
        sealer,
        folder or Path(f"{delivery_id}.parts"),
        delivery_id=delivery_id,
        system_id=system_id,
    )
    if as_json and not is_piped:
        print_json_object(
            {
                "delivery_id": delivery.id,
                "package_id": delivery.package_id,
                "file": str(target),
                "sha256": hashlib.sha256(body).digest(),
                "size_bytes": len(body),
                "parts": downloaded,
            }
        )
        return
    for attachment in downloaded:
        print_message(
            "saved attachment {file} ({size_bytes} bytes); original name: {name}",
            file=attachment["file"],
            size_bytes=attachment["size_bytes"],
            name=attachment["name"] or translate("not specified"),
        )
    if not is_piped:
        print_message(
            "saved {target} ({size_bytes} bytes); confirm the delivery once the file is "
            "safely stored",
            target=target,
            size_bytes=len(body),
        )


@click.command
@click.argument("delivery_ids", metavar="DELIVERY…", type=DELIVERY_ID_TYPE, nargs=-1, required=True)
@click.option(
    "--system",
    "system_id",
    cls=RenamedOption,
    formerly=["--as"],
    callback=validate_system_option,
    required=True,
    help="ID of the system that received the deliveries.",
)
@json_option
@click.pass_obj
def confirm(
    session: CommandSession, delivery_ids: tuple[UUID, ...], system_id: str, as_json: bool
) -> None:
    """Confirm that a system has stored the deliveries it fetched.

    Confirming a delivery again has no effect.

    \b
    Examples:
      axis confirm 0d4e2c5a-… --system vpubnd-h49
      axis confirm 0d4e2c5a-… 77b1f0de-… --system vpubnd-h49 --json
    """
    from axis.services.deliveries.mailbox import confirm_delivery
    from axis.services.installation.resources import open_sealer

    settings = session.settings
    engine = session.engine
    sealer = open_sealer(settings)
    for delivery_id in delivery_ids:
        delivery = confirm_delivery(
            engine, sealer, delivery_id=delivery_id, system_id=system_id, now=datetime.now(UTC)
        )
        if as_json:
            print_json_object(
                {
                    "delivery_id": delivery.id,
                    "package_id": delivery.package_id,
                    "state": "confirmed",
                }
            )
        else:
            print_message("{id}: confirmed", id=delivery.id)


def _download_attachments(
    session: CommandSession,
    bodies: BodyStore,
    sealer: EntrySealer,
    folder: Path,
    *,
    delivery_id: UUID,
    system_id: str,
) -> list[dict[str, object]]:
    """Download the detached attachments of a delivery into a folder.

    Each file is renamed into place when it is complete, so a crash leaves no partial file under its
    final name.
    """
    from axis.services.deliveries.detached_attachments import (
        choose_file_name,
        fetch_delivery_attachment,
        list_delivery_attachments,
    )

    downloaded: list[dict[str, object]] = []
    listed = list_delivery_attachments(session.engine, delivery_id=delivery_id, system_id=system_id)
    for number, attachment in enumerate(listed, 1):
        _, chunks = fetch_delivery_attachment(
            session.engine,
            bodies,
            sealer,
            delivery_id=delivery_id,
            system_id=system_id,
            content_id=attachment.content_id,
            now=datetime.now(UTC),
        )
        target = folder / choose_file_name(bodies, attachment, number)
        with open_durably(target) as opened:
            opened.writelines(chunks)
        downloaded.append(
            {
                "content_id": attachment.content_id,
                "name": attachment.name,
                "content_type": attachment.content_type,
                "size_bytes": attachment.size_bytes,
                "sha256": attachment.digest.hex(),
                "file": str(target),
            }
        )
    return downloaded
