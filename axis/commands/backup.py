"""``axis backup`` and ``axis restore``: back up an installation, and bring it back."""

from __future__ import annotations

import errno
import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.support.output import print_message
from axis.commands.support.session import CommandSession
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.operations.backup.folder import BackupFolder


@contextmanager
def _prepare_process() -> Iterator[None]:
    """Set the process up for a command, and explain a full disk or a missing permission."""
    os.umask(0o022)  # other accounts must pass through the parent folders that root creates
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # stop the private server too
    try:
        yield
    except OSError as error:
        raise AxisError("backup.file-error", reason=str(error)[:1000]) from error


@click.group(invoke_without_command=True)
@click.pass_context
@_prepare_process()
def backup(context: click.Context) -> None:
    """Back up the database and all files to the folder in [backup] path.

    Each call adds a generation and deletes the oldest ones. With PostgreSQL, run it as root.

    \b
    Examples:
      axis backup
      AXIS_BACKUP_PATH=/srv/backup axis backup
    """
    from axis.operations.backup.generations import create_generation

    if context.invoked_subcommand is None:
        print_message(
            "created the backup {name}", name=create_generation(*_open_backup(context.obj))
        )


@backup.command
@click.pass_obj
@_prepare_process()
def files(session: CommandSession) -> None:
    """Back up the keys, settings, content and ledger files that have changed.

    \b
    Examples:
      axis backup files
      AXIS_BACKUP_PATH=/srv/backup axis backup files
    """
    from axis.operations.backup.files import back_up_files

    back_up_files(*_open_backup(session))


@backup.command
@click.pass_obj
@_prepare_process()
def verify(session: CommandSession) -> None:
    """Restore the newest backup in a scratch folder, and check its ledger, content and keys.

    \b
    Examples:
      axis backup verify
      AXIS_BACKUP_PATH=/srv/backup axis backup verify
    """
    from axis.operations.backup.generations import verify_generation

    print_message("verified the backup {name}", name=verify_generation(*_open_backup(session)))


@click.command
@click.argument("folder", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--until",
    type=click.DateTime([f"%Y-%m-%d{t}%H:%M:%S{f}%z" for t in "T " for f in ("", ".%f")]),
    metavar="TIME",
    help="Stop at this time, which includes its zone, as in 2026-11-01T14:30:00+07:00.",
)
@click.option("--generation", help="Start from this backup in FOLDER/base. Default: the newest.")
@click.option(
    "--data-folder",
    type=click.Path(file_okay=False, path_type=Path),
    help="PostgreSQL's data folder. Default: the folder from which the backup was taken.",
)
@click.option("--yes", is_flag=True, help="Restore. Without this option, nothing changes.")
@click.pass_obj
@_prepare_process()
def restore(
    session: CommandSession,
    folder: Path,
    until: datetime | None,
    generation: str | None,
    data_folder: Path | None,
    yes: bool,
) -> None:
    """Restore the database, and all files that this machine has lost, from the backup in FOLDER.

    Stop the axis and PostgreSQL first. With PostgreSQL, run the command as root.

    \b
    Examples:
      axis restore /srv/backup
      axis restore /srv/backup --until 2026-11-01T14:30:00+07:00 --yes
    """
    from axis.operations.backup.restore import plan_restore, run_restore

    plan = plan_restore(
        folder, session.find_settings_file(), until=until, name=generation, data=data_folder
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
    if not yes:
        print_message("nothing was changed; add --yes to restore")
        return
    try:
        session.adapters.check_gateway_address(settings)
    except AxisError as error:
        if getattr(error.__cause__ or error.__context__, "errno", None) == errno.EADDRINUSE:
            raise AxisError("backup.in-use", path=str(plan.data)) from error
    is_stopped = run_restore(plan)
    print_message("the backup has been restored; continue with these steps:")
    if not plan.backup.sqlite:
        print_message("- start PostgreSQL; on a new machine with the package, run `axis setup`")
    if is_stopped:
        print_message(
            "- ledger entries may be lost, so two administrators must run "
            "`axis recovery resume --yes --why REASON`"
        )
        print_message(
            "- repeat the administrative changes of the lost period, such as revoked tokens, "
            "certificates and roles, because they are lost too"
        )
    print_message("- run `axis requeue --yes --why REASON`")
    print_message(
        "- start the axis and its backups with `axis setup`, or as described in "
        "docs/operate/from-source.md; earlier backups do not cover the new history"
    )


def _open_backup(session: CommandSession) -> tuple[BackupFolder, Path | None]:
    """Return the backup and the settings file. Root stays root, unlike in other commands."""
    from axis.operations.backup.folder import BackupFolder
    from axis.settings import load_settings

    config = session.find_settings_file()
    settings = load_settings(config)
    if not settings.backup.path:
        raise AxisError("backup.unconfigured")
    return BackupFolder(settings.path(settings.backup.path), settings), config
