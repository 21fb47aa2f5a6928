"""The ``axis peer`` commands, which manage the links to other axis installations."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession


@click.command
@click.argument("system_id")
@click.option("--url", required=True, help="Where its HTTP door is: https://…")
@click.option(
    "--token-file",
    required=True,
    type=click.Path(dir_okay=False),
    hide_input=True,
    help="File with the token that the other axis gave us.",
)
@click.option(
    "--ca", type=click.Path(exists=True, dir_okay=False), help="PEM: who vouches for its TLS."
)
@click.option("--name", default="", help="What people call it.")
@json_option
@click.pass_obj
def add(
    session: CommandSession,
    system_id: str,
    url: str,
    token_file: str,
    ca: str | None,
    name: str,
    as_json: bool,
) -> None:
    """Add another axis, or change where it is; it is a system that serves its own offices.

    Afterwards assign it the offices that are at home there. The other axis does the same with us.

    \b
    Examples:
      axis peer add truc-quoc-gia --url https://truc.gov.vn --token-file truc-quoc-gia.token
      axis system assign truc-quoc-gia 000.00.00.G22 000.00.00.G17
    """
    from pathlib import Path

    from axis.services.accounts.os_account import get_os_account
    from axis.services.peers.links import PeerRecord, add_peer

    peer = PeerRecord(
        system_id=system_id,
        url=url.rstrip("/"),
        token_file=str(Path(token_file).resolve()),
        ca_file=str(Path(ca).resolve()) if ca else None,
        added_at=datetime.now(UTC),
    )
    add_peer(session.engine, peer, name=name, by=get_os_account())
    if as_json:
        print_json_object({"system_id": system_id, "url": peer.url})
        return
    print_message(
        "{system_id}: {url}; assign it its offices: axis system assign {system_id} CODE…",
        system_id=system_id,
        url=peer.url,
    )


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List the other axes.

    \b
    Examples:
      axis peer list
      axis peer list --json
    """
    from axis.services.peers.links import list_peers

    columns = ("system_id", "url", "token_file", "ca_file")
    rows = [
        {name: getattr(peer, name) for name in (*columns, "added_at")}
        for peer in list_peers(session.engine)
    ]
    print_rows(rows, as_json=as_json, columns=columns)


@click.command
@add_output_format_options
@click.pass_context
def status(context: click.Context, as_json: bool) -> None:
    """Show whether each link works, and what is on its way; exit 1 where one is down.

    \b
    Examples:
      axis peer status
      axis peer status --json
    """
    from axis.services.peers.links import list_peer_links

    session: CommandSession = context.obj
    links = list_peer_links(session.engine)
    rows = [
        {
            "system_id": peer.system_id,
            "link": "down" if peer.failed_at else "up" if peer.answered_at else "not tried",
            "since": peer.failed_at or peer.answered_at,
            "waiting": backlog.waiting,
            "refused": backlog.refused,
            "oldest": backlog.oldest,
            "under_way": backlog.under_way,
            "failure": peer.failure,
        }
        for peer, backlog in links
    ]
    columns = ("system_id", "link", "since", "waiting", "refused", "oldest", "under_way", "failure")
    print_rows(rows, as_json=as_json, columns=columns)
    if any(peer.failed_at for peer, _ in links):
        context.exit(1)


@click.command
@click.pass_obj
def run(session: CommandSession) -> None:
    """Keep the links to the other axes until told to stop; `axis serve` does it too.

    \b
    Examples:
      axis peer run
      AXIS_HOME=var/axis axis peer run
    """
    from adapters.peer.process import run_peer_links
    from axis.workers.serve.startup import initialize_process

    initialize_process(session.settings, "peers")
    run_peer_links(session.settings)
