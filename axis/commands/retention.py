"""``axis hold`` and ``axis purge``: exempt documents from deletion, and delete expired bodies."""

from __future__ import annotations

import click

from axis.commands.support.language import translate
from axis.commands.support.ledger_files import show_progress_bar
from axis.commands.support.output import json_option, print_json_object, print_message
from axis.commands.support.session import CommandSession


@click.command
@click.argument("document")
@click.option(
    "--why",
    required=True,
    help="Reason for placing or lifting the hold, which is recorded in the ledger.",
)
@click.option(
    "--by",
    "who",
    help="Person who orders the action; default: the current operating system account.",
)
@click.option("--lift", "lifted", is_flag=True, help="Lift the legal hold instead of placing it.")
@json_option
@click.pass_obj
def hold(
    session: CommandSession, document: str, why: str, who: str | None, lifted: bool, as_json: bool
) -> None:
    """Place a legal hold on a document.

    The content of a document under legal hold is kept even after its retention period ends.
    DOCUMENT is a DocumentId, a document number or a package ID.

    \b
    Examples:
      axis hold 7816/VPCP-TTĐT --why 'inspection 12/2026'
      axis hold 7816/VPCP-TTĐT --lift --why 'inspection closed'
    """
    from datetime import UTC, datetime

    from axis.services.accounts.os_account import get_os_account
    from axis.services.installation.resources import open_sealer
    from axis.services.retention.hold import lift_legal_hold, place_legal_hold

    settings = session.settings
    changed = (lift_legal_hold if lifted else place_legal_hold)(
        session.engine,
        open_sealer(settings),
        document,
        who=who or get_os_account(),
        why=why,
        now=datetime.now(UTC),
    )
    if as_json:
        print_json_object({"held": not lifted, "packages": changed})
    else:
        print_message(
            "{changed} packages {how}",
            changed=len(changed),
            how=translate("released from legal hold")
            if lifted
            else translate("placed under legal hold"),
        )


@click.command
@click.option(
    "--yes",
    is_flag=True,
    help="Delete the expired data. Without this option, only a summary is shown.",
)
@json_option
@click.pass_obj
def purge(session: CommandSession, yes: bool, as_json: bool) -> None:
    """Delete expired package content and access log records.

    Digests, ledger entries and receipts are kept.

    The retention period of each class is set in the [retention] section of the settings file, where
    0 means forever. A detached attachment is deleted with the last package that refers to it. If a
    purge is interrupted, the next run completes it.

    \b
    Examples:
      axis purge
      axis purge --yes --json
    """
    from datetime import UTC, datetime

    from axis.services.accounts.access_log_days import count_expired_accesses, purge_access_log
    from axis.services.attachments.cleanup import clean_up_attachments
    from axis.services.installation.resources import open_body_store, open_sealer
    from axis.services.installation.system_clock import find_clock_ahead
    from axis.services.retention.purge import count_expired_bodies, purge_expired_bodies

    settings, now = session.settings, datetime.now(UTC)
    if problem := find_clock_ahead(session.engine, now):
        raise problem
    retentions, would_go, size_bytes = count_expired_bodies(
        session.engine, settings.retention, now=now
    )
    if not yes:
        readings = count_expired_accesses(session.engine, settings.retention, now=now)
        if as_json:
            print_json_object(
                {"would_go": would_go, "size_bytes": size_bytes, "readings": readings}
            )
        else:
            print_message(
                "the content of {count} packages ({size} MB) would be deleted; run the "
                "command again with --yes to proceed",
                count=would_go,
                size=f"{size_bytes / 1e6:.1f}",
            )
            print_message("{count} access log records would be deleted", count=readings)
        return
    with show_progress_bar(translate("purge")) as progress:
        result = purge_expired_bodies(
            session.engine,
            open_body_store(settings),
            open_sealer(settings),
            retentions,
            now=now,
            progress=lambda so_far: progress(so_far.removed + so_far.kept, would_go),
        )
    attachments = clean_up_attachments(
        session.engine, open_body_store(settings), settings.parts, now=now
    )
    readings = purge_access_log(session.engine, open_sealer(settings), settings.retention, now=now)
    if as_json:
        print_json_object(
            {
                "recorded": result.recorded,
                "parts": attachments.ended,
                "removed": result.removed,
                "kept": result.kept,
                "size_bytes": result.size_bytes,
                "readings": readings,
            }
        )
    else:
        print_message(
            "{recorded} packages marked as purged; {removed} content files deleted, {kept} "
            "kept because they are still needed",
            recorded=result.recorded,
            removed=result.removed,
            kept=result.kept,
        )
        print_message(
            "{ended} detached attachments expired; {removed} files deleted",
            ended=attachments.ended,
            removed=attachments.removed,
        )
        print_message("{count} access log records deleted", count=readings)
