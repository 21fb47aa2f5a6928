"""``axis backup``: back up an installation, and verify the backup."""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis import VIETNAM_TIMEZONE
from axis.commands.support.output import print_message
from axis.commands.support.session import CommandSession
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.operations.backup.folder import BackupFolder


@contextmanager
def prepare_process() -> Iterator[None]:
    """Set the process up for a command, and explain a full disk or a missing permission."""
    os.umask(0o022)  # other accounts must pass through the parent folders that root creates
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # stop the private server too
    try:
        yield
    except OSError as error:
        raise AxisError("backup.file-error", reason=str(error)[:1000]) from error


@click.group(invoke_without_command=True)
@click.pass_context
@prepare_process()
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
        with _run_step(context.obj, "database") as opened:
            print_message("created the backup {name}", name=create_generation(*opened))


@backup.command
@click.pass_obj
@prepare_process()
def files(session: CommandSession) -> None:
    """Back up the keys, settings, content and ledger files that have changed.

    \b
    Examples:
      axis backup files
      AXIS_BACKUP_PATH=/srv/backup axis backup files
    """
    from axis.operations.backup.files import back_up_files

    with _run_step(session, "files") as opened:
        back_up_files(*opened)


@backup.command
@click.pass_obj
@prepare_process()
def verify(session: CommandSession) -> None:
    """Restore the newest backup in a scratch folder, and check its ledger, content and keys.

    \b
    Examples:
      axis backup verify
      AXIS_BACKUP_PATH=/srv/backup axis backup verify
    """
    from axis.operations.backup.generations import verify_generation

    def print_end(at: datetime) -> None:
        time = at.astimezone(VIETNAM_TIMEZONE).isoformat()
        print_message("the restored database has all commits up to {time}", time=time)

    with _run_step(session, "verification") as opened:
        name = verify_generation(*opened, report_end=print_end)
    print_message("verified the backup {name}", name=name)


@backup.command
@click.pass_obj
@prepare_process()
def repair(session: CommandSession) -> None:
    """Catch up after an outage: replace a lost replication slot, and run overdue backups.

    \b
    Examples:
      axis backup repair
      AXIS_BACKUP_PATH=/srv/backup axis backup repair
    """
    from axis.operations.backup.repair import repair_backup

    repair_backup(*_open_backup(session))


@contextmanager
def _run_step(session: CommandSession, step: str) -> Iterator[tuple[BackupFolder, Path | None]]:
    from axis.operations.backup.share import record_outcome

    opened = _open_backup(session)
    with record_outcome(opened[0], step):
        yield opened


def _open_backup(session: CommandSession) -> tuple[BackupFolder, Path | None]:
    """Return the backup and the settings file. Root stays root, unlike in other commands."""
    from axis.operations.backup.share import open_share
    from axis.settings import load_settings

    config = session.find_settings_file()
    settings = load_settings(config)
    if not settings.backup.path:
        raise AxisError("backup.unconfigured")
    return open_share(settings, config), config
