"""Prepare a restore drill, which only reads production's backup and gets no signing key."""

from __future__ import annotations

import os
import pwd
import secrets
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import datetime
from pathlib import Path

import msgspec
import sqlalchemy as sa

from axis.drill import DRILL_RECORD, MARKER_FILE, DrillMarker
from axis.durable import write_durably
from axis.errors import AxisError
from axis.operations.backup.folder import (
    BackupFolder,
    create_private_folder,
    find_writer,
    remove_private_folder,
)
from axis.privileges import act_as
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import load_named_signer
from axis.settings import Settings, isolate_if_drill
from axis.store.access import select_client_certificates, select_secrets, select_tokens
from axis.store.checkpoints import KeyRecord, insert_key_record
from axis.store.engine import transaction
from axis.store.records import upsert_record


def refuse_production(settings: Settings) -> None:
    """Raise ``backup.drill-on-production`` if a home has an installation that is no drill."""
    notary = settings.notary
    names = notary.key, notary.salt_key, settings.access.key
    if not settings.is_drill and any(os.path.lexists(settings.path(name)) for name in names):
        raise AxisError("backup.drill-on-production", path=str(settings.path("")))


@contextmanager
def open_drill_copy(backup: BackupFolder, generation: Path, data: Path) -> Iterator[BackupFolder]:
    """Mark the home as a drill, and yield a local copy of a generation, its WAL and the files.

    A restore locks its backup, adjusts its owners and closes its WAL, so it gets this copy.
    """
    home = backup.settings.path("")
    create_private_folder(home, backup.service)
    with act_as(backup.service):  # the marker comes first, so a crash leaves no ordinary copy
        if not backup.settings.is_drill:
            marker = DrillMarker(backup.settings.amqp.url, secrets.token_hex(24))
            write_durably(home / MARKER_FILE, msgspec.json.encode(marker), mode=0o600)
    settings = isolate_if_drill(backup.settings)
    # The database's account cannot enter the home.
    own, database = home / ".drill-backup", Path(f"{data}.drill-backup")
    database = home / ".drill-database" if backup.sqlite else database
    folders = {own: backup.service, database: backup.database_account}
    try:
        for folder, account in folders.items():
            remove_private_folder(folder, account)
            create_private_folder(folder, account)
        copy = BackupFolder(own, settings, service=backup.service)
        copy.recovery_key = backup.recovery_key
        copy.base, copy.wal, copy.config = database / "base", database / "wal", backup.config
        with act_as(find_writer(backup.base)):
            _copy_live_folder(generation, copy.base / generation.name, copy.database_account)
            if not backup.sqlite:
                wal = backup.find_wal(generation)
                _copy_live_folder(wal, copy.wal, copy.database_account, skipped="*Z")
        with act_as(find_writer(backup.files)):
            _copy_live_folder(backup.files, copy.files, copy.service)
        # This saves a second copy, unless the folder has content.
        with copy.open_files(), suppress(OSError):
            copy.content.rename(settings.path(settings.bodies.path))
        yield copy
    finally:
        for folder, account in folders.items():
            remove_private_folder(folder, account)


def record_drill(engine: sa.Engine, settings: Settings, now: datetime) -> None:
    """Give a restored database the drill's key, and list the credentials that it must refuse."""
    if not (key := settings.path(settings.notary.key)).exists():
        create_notary_key(key)
    public = load_named_signer(settings, settings.notary.origin).verifier.public
    with transaction(engine) as connection:
        insert_key_record(connection, KeyRecord(public, now))
        inherited = [token.id for token in select_tokens(connection)]
        inherited += [secret.id for secret in select_secrets(connection)]
        inherited += [each.sha256.hex()[:12] for each in select_client_certificates(connection)]
        upsert_record(connection, DRILL_RECORD, {"credentials": inherited})


def _copy_live_folder(
    source: Path, target: Path, owner: pwd.struct_passwd, *, skipped: str = ".*"
) -> None:
    """Copy a tree in which production may be completing segments and deleting old files."""
    with act_as(owner):
        target.parent.mkdir(mode=0o700, exist_ok=True)
        target.mkdir(mode=0o700)
    for path in sorted(source.iterdir()):
        if path.name.startswith(".") or path.match(skipped) or path.is_symlink():
            continue
        try:
            (_copy_live_folder if path.is_dir() else _copy_file)(path, target / path.name, owner)
        except FileNotFoundError:
            if path.suffix == ".partial":
                _copy_file(path.with_suffix(""), target / path.stem, owner)


def _copy_file(source: Path, target: Path, owner: pwd.struct_passwd) -> None:
    if not source.is_symlink():
        with source.open("rb") as file, act_as(owner), target.open("wb") as copy:
            shutil.copyfileobj(file, copy)
