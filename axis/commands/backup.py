"""``axis backup``: back up an installation, and verify the backup."""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis import VIETNAM_TIMEZONE
from axis.commands.support.output import print_line, print_message, print_result
from axis.commands.support.session import CommandSession
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.operations.backup.folder import BackupFolder
    from axis.operations.backup.versions import RecoveryKey

add_recovery_key_option = click.option(
    "--recovery-key",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="File with the recovery key, which opens the keys and settings in the backup.",
)


def show_recovery_key(key: RecoveryKey, file: Path | None) -> None:
    """Print a new recovery key, or name the file that holds it."""
    from axis.operations.backup.versions import compute_key_id

    print_result(
        "Put the recovery key {name} in two safes, because a lost machine cannot be restored "
        "without it. Keep no copy on this machine or on the backup server:",
        name=compute_key_id(str(key.to_public())),
    )
    print_line(f"  {file or key}")


def is_output_discarded() -> bool:
    """Return whether nobody would see a key that is printed."""
    with suppress(OSError):
        return os.path.samestat(os.fstat(sys.stdout.fileno()), Path(os.devnull).stat())
    return False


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
@add_recovery_key_option
@click.pass_obj
@prepare_process()
def verify(session: CommandSession, recovery_key: Path | None = None) -> None:
    """Restore the newest backup in a scratch folder, and check its ledger, content and keys.

    \b
    Examples:
      axis backup verify
      axis backup verify --recovery-key /media/recovery.key
    """
    from axis.operations.backup.generations import verify_generation
    from axis.operations.backup.recovery_key import check_recovery_key, read_recovery_key

    def print_end(at: datetime) -> None:
        time = at.astimezone(VIETNAM_TIMEZONE).isoformat()
        print_message("the restored database has all commits up to {time}", time=time)

    key = None
    if recovery_key:
        folder = _open_backup(session)[0]
        key = read_recovery_key(recovery_key, folder.path)
        with folder.open_files():
            check_recovery_key(folder.path, key)  # a wrong key is no failed verification
    with _run_step(session, "verification") as opened:
        name = verify_generation(*opened, report_end=print_end, recovery_key=key)
    print_message("verified the backup {name}", name=name)
    if not opened[0].settings.backup.recipient:
        print_message("the keys and settings are not encrypted; run `axis backup key`")
    elif key:
        print_message("the recovery key has opened all saved keys and settings")
    else:
        print_message(
            "the encrypted keys and settings match their checksums, but were not opened; "
            "add --recovery-key FILE to open them"
        )


@backup.command("key")
@click.option(
    "--output",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Save the new key in this file instead of printing it. An existing file supplies the key.",
)
@add_recovery_key_option
@click.option("--yes", is_flag=True, help="Change the key. Without this option, nothing changes.")
@click.pass_obj
@prepare_process()
def change_key(
    session: CommandSession, output: Path | None, recovery_key: Path | None, yes: bool
) -> None:
    """Create or replace the recovery key, and encrypt the keys and settings in the backup to it.

    Run it as root. To keep earlier versions of the files, give the old key with --recovery-key.

    \b
    Examples:
      axis backup key --yes
      axis backup key --output /media/new.key --recovery-key /media/recovery.key --yes
    """
    from axis.operations.backup import recovery_key as keys
    from axis.operations.backup.versions import RecoveryKey, compute_key_id

    if not output and is_output_discarded():
        raise click.MissingParameter(param_hint="--output", param_type="option")
    folder, config = _open_backup(session)
    old = recovery_key and keys.read_recovery_key(recovery_key, folder.path)
    used = keys.check_key_change(folder, old)
    if used and not old:
        print_message(
            "without --recovery-key, the saved keys and settings that this machine no longer has "
            "are deleted from the backup"
        )
    if not yes:
        print_message("nothing was changed; add --yes to create a new recovery key")
        return
    key = keys.provide_recovery_key(output, folder.settings) if output else RecoveryKey.generate()
    if (recipient := str(key.to_public())) != folder.settings.backup.recipient:
        if "AXIS_BACKUP_RECIPIENT" in os.environ or not (
            config and os.access(config.parent, os.W_OK)
        ):
            raise AxisError("backup.key-settings")
    elif used == {compute_key_id(recipient)}:
        raise AxisError("backup.key-unchanged", path=str(output))
    show_recovery_key(key, output)  # nothing is encrypted to it before this has succeeded
    keys.change_recipient(folder, config, recipient, old)
    print_message(
        "the backup now uses this key; earlier snapshots and copies of its folder are unchanged"
    )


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


@backup.command
@click.pass_obj
@prepare_process()
def compare(session: CommandSession) -> None:
    """Stop the axis if the backup has a later history than this machine, as after a snapshot.

    The command writes nothing to the backup. The systemd units run it before they start.

    \b
    Examples:
      axis backup compare
      AXIS_BACKUP_PATH=/srv/backup axis backup compare
    """
    from axis.operations.backup.share import compare_with_share
    from axis.settings import load_settings

    config = session.find_settings_file()
    if (settings := load_settings(config)).backup.path:
        compare_with_share(settings, config)
    else:
        print_message("no backup is configured, so nothing was compared")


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
