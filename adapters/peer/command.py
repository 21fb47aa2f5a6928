"""The ``axis peer`` commands, which manage the links to other axis installations."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.addresses import redact_values
from axis.commands.support.authorization import log_rows
from axis.commands.support.output import (
    add_output_format_options,
    format_table_cell,
    is_table_output,
    json_option,
    print_json_object,
    print_message,
    print_paragraph,
    print_rows,
)
from axis.commands.support.processes import run_as_process
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession


@click.command
@click.argument("system_id")
@click.option(
    "--url", required=True, help="URL of the peer's gateway, such as https://truc.gov.vn."
)
@click.option(
    "--protocol",
    type=click.Choice(["axis", "vxp"]),
    default="axis",
    show_default=True,
    help="Protocol of the peer: axis for this software, or vxp for the national axis.",
)
@click.option(
    "--token-file",
    "--secret-file",
    required=True,
    type=click.Path(dir_okay=False),
    hide_input=True,
    help="File that contains the access token or the VXP secret issued by the peer.",
)
@click.option("--system-id", "vxp_system_id", help="Our system ID at a VXP peer.")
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
    protocol: str,
    token_file: str,
    vxp_system_id: str | None,
    ca: str | None,
    name: str,
    as_json: bool,
) -> None:
    """Add a peer or change its address.

    A peer is another axis. It is registered here as a system that serves its own offices.

    After adding the peer, assign it to the offices that it serves. The peer's operator must add
    this installation in the same way. A VXP peer gets its offices from its office list instead.

    \b
    Examples:
      axis peer add truc-quoc-gia --url https://truc.gov.vn --token-file truc-quoc-gia.token
      axis system assign truc-quoc-gia 000.00.00.G22 000.00.00.G17
      axis peer add vdxp --protocol vxp --url https://vxp.test --system-id h41 --secret-file key
    """
    from pathlib import Path

    from axis.services.accounts.os_account import get_os_account
    from axis.services.peers.links import PeerRecord, add_peer
    from axis.trust.tls import create_client_context

    if (protocol == "vxp") != bool(vxp_system_id):
        raise AxisError("peer.options", protocol=protocol)
    if ca:
        create_client_context(ca)  # refuses an unusable file before the peer is saved
    peer = PeerRecord(
        vxp_system_id=vxp_system_id,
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
    if vxp_system_id:
        print_message(
            "saved peer {system_id} at {url}; to read its offices, run: axis peer sync {system_id}",
            system_id=system_id,
            url=peer.url,
        )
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

    columns = ("system_id", "url", "token_file", "ca_file", "protocol")
    rows = [
        {name: redact_values(getattr(peer, name), name) for name in (*columns, "added_at")}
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
    from axis.services.peers.link_status import iter_link_findings, list_link_statuses
    from axis.services.peers.links import count_link_troubles

    session: CommandSession = context.obj
    links = list_link_statuses(session.engine, datetime.now(UTC), vxp_only=False)
    rows = [
        {
            "system_id": link.peer.system_id,
            # Scripts read this after `axis peer run --once`, so it ignores the process.
            "link": "down" if link.is_down else "up" if link.peer.answered_at else "not tried",
            "since": link.peer.failed_at or link.peer.answered_at,
            "waiting": link.outgoing.waiting,
            "refused": link.outgoing.refused,
            "oldest": link.outgoing.oldest,
            "under_way": link.outgoing.under_way,
            "failure": link.peer.failure,
            **count_link_troubles(session.engine, link.peer.system_id, link.now),
            "state": link.state.value,
            "problems": [finding.name for finding in iter_link_findings(link)],
        }
        for link in links
    ]
    state = "state" if is_table_output() else "link"
    columns = "system_id", state, "since", "waiting", "refused", "oldest", "under_way", "failure"
    print_rows(rows, as_json=as_json, columns=(*columns, "held", "given_up", "duplicates"))
    if is_table_output() and not as_json:
        for finding in (finding for link in links for finding in iter_link_findings(link)):
            for refusal in (alert.refusal for alert in finding.alerts):
                print_message(f"{refusal.text(session.lang)}; {refusal.hint(session.lang)}")
    if any(link.is_down for link in links):
        context.exit(1)


@click.command
@click.argument("system_id")
@click.option(
    "--accept-short", is_flag=True, help="Accept a list that is much shorter than the last."
)
@json_option
@click.pass_obj
def sync(session: CommandSession, system_id: str, accept_short: bool, as_json: bool) -> None:
    """Synchronise the directory with the office list of a VXP peer.

    New offices are added and assigned to the peer. Local offices are never changed.

    \b
    Examples:
      axis peer sync vdxp
      axis peer sync vdxp --accept-short --json
    """
    import asyncio

    import msgspec

    from adapters.peer.process import create_vxp_client
    from adapters.peer.vxp_receiving import VxpReceiver
    from axis.services.accounts.os_account import get_os_account
    from axis.services.peers.links import OfficeListState, require_vxp_link

    engine, settings = session.engine, session.settings
    peer = require_vxp_link(engine, system_id)
    receiver = VxpReceiver(
        engine=engine, settings=settings, system_id=system_id, clock=lambda: datetime.now(UTC)
    )

    async def synchronise() -> OfficeListState:
        async with create_vxp_client(settings, peer) as client:
            return await receiver.sync_offices(
                client, by=get_os_account(), accept_short=accept_short
            )

    state = asyncio.run(synchronise())
    if as_json:
        print_json_object(msgspec.to_builtins(state))
        return
    print_message(
        "offices in the list: {offices}, added: {added}, changed: {changed}",
        offices=state.offices,
        added=state.added,
        changed=state.changed,
    )
    if state.unknown:
        print_message("local offices that the list lacks: {codes}", codes=", ".join(state.unknown))
    for group in state.unapplied:
        print_message(
            "outside offices that need your decision ({reason}): {count}, such as {codes}",
            reason=group.reason,
            count=group.count,
            codes=", ".join(group.codes[:10]),
        )


@click.command
@click.option(
    "--all", "with_refused", is_flag=True, help="Also list refused and returned packages."
)
@add_output_format_options
@click.pass_obj
def held(session: CommandSession, as_json: bool, with_refused: bool = False) -> None:
    """List the incoming packages of VXP links that have not reached their offices.

    A held package stays unconfirmed at the peer, and is tried again automatically. An undelivered
    one was confirmed before its delivery failed, and waits for `axis peer retry` or `axis peer
    refuse`.

    \b
    Examples:
      axis peer held
      axis peer held --all --json
    """
    from axis.services.peers.vxp_held import describe_remedy, list_held_with_packages

    columns = ("system_id", "doc_id", "state", "sender", "recipients", "since")
    found = list_held_with_packages(session.engine, session.settings, with_refused=with_refused)
    rows = [
        {name: getattr(item, name) for name in (*columns, "package_id")}
        | {"code": item.refusal.code, "why": item.refusal.text(session.lang)}
        | {"next": describe_remedy(item, session.lang), "is_kept": item.digest is not None}
        | {"sign": package and package.sign, "subject": package and package.subject}
        for item, package in log_rows(session, found, get_id=lambda each: each[0].package_id)
    ]
    if not rows or not is_table_output():
        print_rows(rows, as_json=as_json, columns=(*columns, "why", "next"))
        return
    for number, row in enumerate(rows):
        if number:
            click.echo()
        print_paragraph(f"{row['sign'] or '–'}  {row['subject'] or ''}".rstrip())
        since, state = (
            format_table_cell("since", row["since"]),
            format_table_cell("state", row["state"]),
        )
        print_paragraph(f"  {row['sender']} → {row['recipients']}, {state}, {since}")
        print_paragraph(f"  {row['why']}")
        print_paragraph(f"  → {row['next']}")
        print_paragraph(f"  {row['system_id']} {row['doc_id']}")


@click.command
@click.argument("system_id")
@click.argument("doc_id", required=False)
@click.pass_obj
def retry(session: CommandSession, system_id: str, doc_id: str | None) -> None:
    """Try held packages again after an upgrade or a correction.

    Without DOC_ID, the link tries all packages that `axis peer held` lists. A refused package is
    tried only if it is named.

    \b
    Examples:
      axis peer retry vdxp
      axis peer retry vdxp 5f0c4e3a9d1b2c0001a0b0c0
    """
    from axis.services.peers.links import require_vxp_link
    from axis.services.peers.vxp_held import list_held_items, require_held_item, schedule_retry

    engine = session.engine
    require_vxp_link(engine, system_id)
    items = (
        [require_held_item(engine, system_id, doc_id)]
        if doc_id
        else list_held_items(engine, system_id)
    )
    schedule_retry(engine, items, datetime.now(UTC))
    print_message(
        "packages that the link tries in its next round: {count}; see the result with `axis peer "
        "held`",
        count=len(items),
    )


@click.command
@click.argument("system_id")
@click.argument("doc_id")
@click.option("--yes", is_flag=True, help="Refuse the package. Without it, nothing is changed.")
@click.option(
    "--no-report",
    is_flag=True,
    help="Do not tell the peer, for example because the office has the document by other means.",
)
@click.pass_obj
def refuse(
    session: CommandSession, system_id: str, doc_id: str, yes: bool, no_report: bool = False
) -> None:
    """Tell a VXP peer that a held package cannot be delivered.

    The peer stops listing the package, and its sender sees a failure. The package is kept here, and
    `axis peer retry` can still deliver it.

    \b
    Examples:
      axis peer refuse vdxp 5f0c4e3a9d1b2c0001a0b0c0
      axis peer refuse vdxp 5f0c4e3a9d1b2c0001a0b0c0 --yes
    """
    from adapters.peer.process import refuse_held_item
    from axis.services.peers.links import require_vxp_link
    from axis.services.peers.vxp_held import require_held_item

    peer = require_vxp_link(session.engine, system_id)
    item = require_held_item(session.engine, system_id, doc_id)
    parties = {"sender": item.sender, "recipients": item.recipients}
    if not yes:
        print_message("add --yes to refuse the package from {sender} to {recipients}", **parties)
        return
    refuse_held_item(session.engine, session.settings, peer, item, is_reported=not no_report)
    print_message("refused the package from {sender} to {recipients}", **parties)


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

    with run_as_process(session, "peers"):
        run_peer_links(session.settings)
