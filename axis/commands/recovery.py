"""``axis recovery``: resume service after a restore, and list what is still missing."""

from __future__ import annotations

from datetime import UTC, datetime
from uuid import UUID

import click

from axis.commands.support.authorization import bind_approval, log_rows
from axis.commands.support.language import translate
from axis.commands.support.ledger_files import print_gap
from axis.commands.support.output import (
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_paragraph,
    print_refusal,
    print_table,
)
from axis.commands.support.session import CommandSession
from axis.errors import AxisError, Lang


def _require_reason(context: click.Context, _option: click.Parameter, why: str) -> str:
    if not why.strip():
        raise AxisError("admin.no-reason", command=context.command_path.partition(" ")[2])
    return why


_reason_option = click.option(
    "--why",
    required=True,
    callback=_require_reason,
    help="Reason for the action, which is recorded in the ledger.",
)


@click.command
@click.option("--all", "with_closed", is_flag=True, help="Also list the closed entries.")
@click.option(
    "--credentials",
    is_flag=True,
    help="List all credentials that are valid or were revoked again, instead of the entries.",
)
@json_option
@click.pass_context
def status(
    context: click.Context, with_closed: bool, as_json: bool, credentials: bool = False
) -> None:
    """Show whether the axis is stopped, the gaps, and what is still missing.

    The exit code is 1 if the axis is stopped or an entry is open.

    \b
    Examples:
      axis recovery status
      axis recovery status --all --json
      axis recovery status --credentials --json
    """
    from axis.services.ledger.gaps import list_gaps
    from axis.services.ledger.rollback import find_rollback
    from axis.services.recovery.credentials import (
        list_reapplied,
        review_credentials,
        summarize_credentials,
    )
    from axis.services.recovery.items import describe_lost_content, list_items

    session: CommandSession = context.obj
    if stop := find_rollback(session.engine, session.settings):
        print_refusal(stop.refusal, session.lang)
    gaps = {gap.log: gap for gap in list_gaps(session.engine)}
    for gap in gaps.values():
        print_gap(gap)
    items = list_items(session.engine, session.settings, with_closed=with_closed)
    engine, settings = session.engine, session.settings
    lost = describe_lost_content(engine, items)
    list(log_rows(session, lost, get_id=UUID))
    if stop or credentials:
        rows = review_credentials(engine, settings, datetime.now(UTC), with_closed=with_closed)
    else:
        rows = list_reapplied(engine, with_closed=with_closed)
    for line in () if credentials else summarize_credentials(rows, settings, session.lang):
        print_paragraph(line, err=True)
    if credentials and as_json:
        for row in rows:
            print_json_object(row._asdict())
    elif credentials:
        print_table(("state", "kind", "name", "command"), (r.describe(session.lang) for r in rows))
    elif as_json:
        for item in items:
            period = gaps.get(item.log or 0)
            times = {"since": period and period.since, "until": period and period.until}
            print_json_object(item._asdict() | times | lost.get(item.subject, {}))
    elif items:
        steps = {
            "system": translate("Ask its administrator to resubmit the packages of the period."),
            "link": translate("Ask the other axis for its packages of the period."),
            "document": translate("Ask the office to send it again if a recipient lacks it."),
            "content": translate("Ask the sender to submit the same package again."),
        }
        names = "ID", translate("kind"), translate("system"), translate("log"), translate("subject")
        print_table(
            (*names, translate("next step")),
            [
                (str(i.id), i.kind, i.system_id, str(i.log or ""), subject or i.subject, step)
                for i in items
                for subject in [", ".join(filter(None, lost.get(i.subject, {}).values()))]
                for step in [f"{i.closed_by}: {i.why}" if i.closed_at else steps[i.kind]]
            ],
        )
    if stop or any(item.closed_at is None for item in items):
        context.exit(1)
    print_message("nothing is known to be missing")


def _describe_gap(context: click.Context) -> dict[str, list[str]]:
    from axis.services.recovery.stop import identify_stop

    return {"stop": identify_stop(context.obj.engine, context.obj.settings, datetime.now(UTC))}


def _summarize_risks(context: click.Context, lang: Lang) -> list[str]:
    """Return what both administrators must know: about the backup, and about the credentials."""
    from axis.operations.backup.share import compare_checkpoints
    from axis.services.ledger.divergence import read_divergence
    from axis.services.recovery.credentials import review_credentials, summarize_credentials

    engine, settings = context.obj.engine, context.obj.settings
    rows = review_credentials(engine, settings, datetime.now(UTC))
    lines = summarize_credentials(rows, settings, lang)
    error = None
    if reason := compare_checkpoints(engine, settings):
        error = AxisError("recovery.backup-uncompared", path=settings.backup.path, reason=reason)
    elif divergence := read_divergence(settings):
        error = divergence.error
    if error:
        lines.append(f"{error.code}: {error.refusal.text(lang)}; {error.refusal.hint(lang)}")
    return lines


def _describe_dismissal(context: click.Context) -> dict[str, list[str]]:
    from axis.services.recovery.dismissal import plan_dismissal

    return {"stop": plan_dismissal(context.obj.engine, context.obj.settings, datetime.now(UTC))}


@click.command
@bind_approval(_describe_gap, _summarize_risks)
@click.option(
    "--from",
    "since",
    help="Time of the restored backup or snapshot. Default: the last time that is proven.",
)
@_reason_option
@click.option("--yes", is_flag=True, help="Resume service. Without this option, nothing changes.")
@click.pass_obj
def resume(session: CommandSession, since: str | None, why: str, yes: bool) -> None:
    """State the gap in the ledger, and resume service in a new segment.

    A second person must approve. The damaged log is closed permanently, so restore a newer backup
    instead if you have one.

    \b
    Examples:
      axis recovery resume --why "khôi phục bản sao lưu đêm qua"
      axis recovery resume --yes --why "khôi phục bản sao lưu đêm qua"
    """
    from axis.commands.office.directory import parse_time_option
    from axis.services.accounts.os_account import get_os_account
    from axis.services.ledger.signing import load_current_signer
    from axis.services.recovery.items import RECENT_PACKAGES, record_lost_content
    from axis.services.recovery.stop import plan_gap, resume_service

    engine, settings = session.engine, session.settings
    start = parse_time_option(since) if since else None
    if start and start > datetime.now(UTC):
        raise click.UsageError(translate("--from must not be in the future"))
    risks = _summarize_risks(click.get_current_context(), session.lang)
    gap = plan_gap(engine, settings, since=start, now=datetime.now(UTC))
    for line in risks:
        print_paragraph(line, err=True)
    if yes:
        resume_service(engine, settings, gap, who=get_os_account())
        record_lost_content(engine, settings, intact=RECENT_PACKAGES)
    print_gap(gap)
    print_message(
        "other administrative changes of this period are lost; issue its credentials and roles "
        "again, and repeat its enrollments and its changes to offices, systems and holds"
    )
    if yes:
        try:
            load_current_signer(engine, settings, settings.notary.origin)
        except AxisError as error:  # the notary cannot sign the statement on this machine yet
            print_refusal(error.refusal, session.lang)
        print_message("the axis accepts packages again; see `axis recovery status`")
    else:
        print_message("run the command again with --yes to proceed")


@click.command
@bind_approval(_describe_dismissal)
@_reason_option
@click.option("--yes", is_flag=True, help="Resume service. Without this option, nothing changes.")
@click.pass_context
def dismiss(context: click.Context, why: str, yes: bool) -> None:
    """Dismiss a stop that a checkpoint from a copy of the axis has caused.

    A second person must approve. Both state in the ledger that this axis was not restored or put
    back to a snapshot. The systems that presented the checkpoints are told to resubmit.

    \b
    Examples:
      axis recovery dismiss --why "điểm kiểm tra của máy diễn tập"
      axis recovery dismiss --yes --why "điểm kiểm tra của máy diễn tập"
    """
    from axis.services.accounts.os_account import get_os_account
    from axis.services.recovery.dismissal import dismiss_stop

    if not yes:
        for line in _describe_dismissal(context)["stop"]:
            print_line(line)
        print_message("run the command again with --yes to proceed")
        return
    engine, settings = context.obj.engine, context.obj.settings
    print_gap(dismiss_stop(engine, settings, who=get_os_account(), now=datetime.now(UTC)))
    print_message("the axis accepts packages again; see `axis recovery status`")


@click.command
@click.pass_obj
def scan(session: CommandSession) -> None:
    """Check the content of all packages, and list what is lost.

    The hourly check covers only the newest packages.

    \b
    Examples:
      axis recovery scan
      axis --config /etc/axis/axis.toml recovery scan
    """
    from axis.services.recovery.items import list_items, record_lost_content

    record_lost_content(session.engine, session.settings, intact=None)
    count = sum(item.kind == "content" for item in list_items(session.engine, session.settings))
    print_message("packages without content: {count}; see `axis recovery status`", count=count)


@click.command
@click.argument("ids", metavar="ID...", type=click.UUID, nargs=-1, required=True)
@_reason_option
@click.option(
    "--yes", is_flag=True, help="Close the entries. Without this option, nothing changes."
)
@click.pass_obj
def close(session: CommandSession, ids: tuple[UUID, ...], why: str, yes: bool) -> None:
    """Close entries of `axis recovery status` with a reason.

    Closing lost content ends the package's pending deliveries, so that its sender is notified.

    \b
    Examples:
      axis recovery close 3f2b8c1e-5a47-5d09-9c61-7e0d2a4b6f18 --yes --why "đã gửi lại đủ"
      axis recovery close 3f2b8c1e-5a47-5d09-9c61-7e0d2a4b6f18 --why "bên gửi không còn tệp"
    """
    from axis.services.accounts.os_account import get_os_account
    from axis.services.recovery.items import close_listed_items, select_open_items

    if not yes:
        for item in select_open_items(session.engine, session.settings, ids):
            print_line(f"{item.id} {item.kind} {item.system_id} {item.subject}")
        print_message("run the command again with --yes to proceed")
        return
    engine, who, now = session.engine, get_os_account(), datetime.now(UTC)
    close_listed_items(engine, session.settings, session.sealer, ids, who=who, why=why, now=now)
    print_message("entries closed: {count}", count=len(set(ids)))
