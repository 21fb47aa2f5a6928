"""``axis restore``: bring an installation back from its backup."""

from __future__ import annotations

import errno
import re
from contextlib import suppress
from datetime import datetime
from pathlib import Path

import click

from axis import VIETNAM_TIMEZONE
from axis.commands.backup import add_recovery_key_option, prepare_process
from axis.commands.support.language import translate
from axis.commands.support.output import print_message, print_refusal
from axis.commands.support.session import CommandSession
from axis.errors import AxisError
from axis.manual import resolve_manual_references


def _parse_until(
    _context: click.Context, _option: click.Parameter, text: str | None
) -> datetime | None:
    """Parse an exact time. A guess about its seconds or its zone could lose commits."""
    if text is None:
        return None
    with suppress(ValueError):
        if (
            re.match(r"\S{10}[T ]\d\d:\d\d:\d\d", text)
            and (at := datetime.fromisoformat(text)).tzinfo
        ):
            return at
    raise click.BadParameter(
        translate("give the seconds and the time zone too, as in 2026-11-01T14:30:00+07:00")
    )


@click.command
@click.argument("folder", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--until",
    callback=_parse_until,
    metavar="TIME",
    help="Stop at this time, which includes its zone, as in 2026-11-01T14:30:00+07:00.",
)
@click.option("--generation", help="Start from this backup in FOLDER/base. Default: the newest.")
@click.option(
    "--data-folder",
    type=click.Path(file_okay=False, path_type=Path),
    help="PostgreSQL's data folder. Default: the folder from which the backup was taken.",
)
@click.option(
    "--drill",
    is_flag=True,
    help="Make a copy for practice, which contacts nobody and cannot sign as production.",
)
@click.option(
    "--trust-settings",
    is_flag=True,
    help="Confirm the unusual paths and accounts that the command has listed.",
)
@add_recovery_key_option
@click.option("--yes", is_flag=True, help="Restore. Without this option, nothing changes.")
@click.pass_obj
@prepare_process()
def restore(
    session: CommandSession,
    folder: Path,
    until: datetime | None,
    generation: str | None,
    data_folder: Path | None,
    drill: bool,
    yes: bool,
    trust_settings: bool = False,
    recovery_key: Path | None = None,
) -> None:
    """Restore the database, and all files that this machine has lost, from the backup in FOLDER.

    Stop the axis and PostgreSQL first. With PostgreSQL, run the command as root.

    \b
    Examples:
      axis restore /srv/backup --recovery-key /media/recovery.key
      axis restore /srv/backup --until 2026-11-01T14:30:00+07:00 --yes
    """
    from axis.operations.backup.recovery_key import read_recovery_key
    from axis.operations.backup.restore import plan_restore, run_restore
    from axis.services.ledger.divergence import read_divergence

    plan = plan_restore(
        folder,
        session.find_settings_file(),
        until=until,
        name=generation,
        data=data_folder,
        is_drill=drill,
        is_trusted=trust_settings,
        recovery_key=recovery_key and read_recovery_key(recovery_key, folder),
    )
    settings = plan.backup.settings
    print_message(
        "the backup {name} replaces the database in {path}; an existing database moves to {aside}",
        name=plan.generation.name,
        path=plan.data,
        aside=plan.aside,
    )
    print_message(
        "missing settings, keys, content and ledger files are restored for the account {account} "
        "and the home {path}",
        account=plan.backup.service.pw_name,
        path=settings.path(""),
    )
    if plan.config and plan.config.exists():
        print_message("the newest saved settings replace {path}", path=plan.config)
    if plan.has_later_settings:
        print_message(
            "warning: the backup has other settings than this machine; to restore them too, add "
            "--recovery-key FILE"
        )
    for path in plan.lost_keys:
        print_refusal(AxisError("backup.key-missing", path=str(path)).refusal, session.lang)
    if not yes:
        print_message("nothing was changed; add --yes to restore")
        return
    try:
        session.adapters.check_gateway_address(settings)
    except AxisError as error:
        if getattr(error.__cause__ or error.__context__, "errno", None) == errno.EADDRINUSE:
            raise AxisError("backup.in-use", path=str(plan.data)) from error
    is_new_machine = plan.config and not read_divergence(settings)
    is_stopped = run_restore(
        plan,
        lambda end: print_message(
            "the restored database has all commits up to {time}",
            time=end.astimezone(VIETNAM_TIMEZONE).isoformat(),
        ),
    )
    print_message("the backup has been restored")
    if is_stopped:
        print_message(
            "ledger entries may be lost, so two administrators must run `axis recovery resume` "
            "once the database is running"
        )
    page = "docs/operate/disaster.md" if is_new_machine else "docs/operate/backup.md"
    print_message("the remaining steps are in {page}", page=resolve_manual_references(page))
