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
@click.option(
    "--url", required=True, help="URL of the peer's gateway, such as https://truc.gov.vn."
)
@click.option(
    "--token-file",
    required=True,
    type=click.Path(dir_okay=False),
    hide_input=True,
    help="File that contains the access token issued by the peer.",
)
@click.option(
    "--ca",
    type=click.Path(exists=True, dir_okay=False),
    help="PEM file with the CA certificates used to verify the peer's TLS certificate.",
)
@click.option("--name", default="", help="Display name of the peer.")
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
    """Add a peer or change its address.

    A peer is another axis. It is registered here as a system that serves its own offices.

    After adding the peer, assign it to the offices that it serves. The peer's operator must add
    this installation in the same way.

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
        "saved peer {system_id} at {url}; to assign it to its offices, run: axis system "
        "assign {system_id} CODE…",
        system_id=system_id,
        url=peer.url,
    )


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List the peers.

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
    """Show the connection state and backlog of each peer.

    The exit code is 1 if the link to any peer is down.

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
    """Run the process that exchanges packages with peers.

    The process runs until it is stopped. `axis serve` also starts this process.

    \b
    Examples:
      axis peer run
      AXIS_HOME=var/axis axis peer run
    """
    from adapters.peer.process import run_peer_links
    from axis.workers.serve.startup import initialize_process

    initialize_process(session.settings, "peers")
    run_peer_links(session.settings)
