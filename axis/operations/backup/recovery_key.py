"""Create, read and replace the recovery key, which opens the keys and settings in a backup."""

from __future__ import annotations

import os
import re
import stat
from contextlib import suppress
from operator import attrgetter
from pathlib import Path
from typing import Final

import pyrage
from msgspec.structs import replace

from axis.durable import open_durably, write_durably
from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.formats.forms import edit_settings
from axis.ledger.saved_text import restore_saved_text
from axis.operations.backup import files
from axis.operations.backup.folder import EXPOSURE_RECORD, BackupFolder, act_in_parent, find_writer
from axis.operations.backup.share import record_outcome
from axis.operations.backup.versions import (
    RecoveryKey,
    compute_key_id,
    get_key_id,
    is_intact,
    list_all_versions,
    read_version,
)
from axis.privileges import act_as, find_owner, is_system_account
from axis.services.installation.key_files import write_key_file
from axis.settings import Settings

#: The alphabet of a key has no B, I, O or 1, so these are misreadings of a paper copy.
_LOOKALIKES: Final = str.maketrans("BIO1", "8L0L")
_SECRET_PATTERN: Final = re.compile(
    rb"(?im)PRIVATE KEY-----|^[^#\n]*(passw(or)?d\s*=|://[^\s/:]+:[^\s/]+@)"
)


def read_recovery_key(path: Path, backup: Path | None = None) -> RecoveryKey:
    """Read a key file, which may have been typed from paper. Of several keys, ``backup`` selects.

    Raises:
        AxisError: ``backup.key-invalid``: the file has no key.
        AxisError: ``backup.key-ambiguous``: it has several, and ``backup`` is not given.
    """
    text, keys = re.sub(r"#.*|[\W_]", "", restore_saved_text(read_file(path))).upper(), {}
    for typed in re.findall(r"AGESECRETKEY[1IL](?=(.{58}))", text):
        with suppress(pyrage.IdentityError):  # the key includes a checksum
            key = RecoveryKey.from_str(f"AGE-SECRET-KEY-1{typed.translate(_LOOKALIKES)}")
            keys[compute_key_id(str(key.to_public()))] = key
    if len(keys) > 1 and backup:
        with act_as(find_writer(backup / "files")):
            newest_first = sorted(list_all_versions(backup), key=attrgetter("name"), reverse=True)
        used = (key_id for key_id in map(get_key_id, newest_first) if key_id in keys)
        return keys[next(used, min(keys))]
    if len(keys) != 1:
        raise AxisError("backup.key-ambiguous" if keys else "backup.key-invalid", path=str(path))
    return keys.popitem()[1]


def provide_recovery_key(
    path: Path, settings: Settings, key: RecoveryKey | None = None
) -> RecoveryKey:
    """Return the key in a file. A missing file is created, with the given key or a new one."""
    folders = (settings.path(name).resolve() for name in ("", settings.backup.path))
    owner = find_owner(path)  # a service could read the key, or supply its own
    if any(map(path.resolve().is_relative_to, folders)) or (owner and is_system_account(owner)):
        raise AxisError("backup.key-location", path=str(path))
    if not path.exists():
        path.parent.stat()  # a missing folder may be a drive that is not mounted
        recipient = str((key := key or RecoveryKey.generate()).to_public())
        header = f"# axis recovery key {compute_key_id(recipient)}\n# public key: {recipient}"
        with act_as(owner):
            write_key_file(path, f"{header}\n{key}\n".encode())
    return read_recovery_key(path)


def save_recipient(config: Path, recipient: str) -> None:
    """Write the key's public half into the settings, which keep their owner and permissions."""
    status, changes = config.stat(), {"backup": {"recipient": recipient}}
    text = edit_settings(config.read_bytes(), changes, code="settings.invalid", source=str(config))
    with open_durably(config.resolve(), mode=stat.S_IMODE(status.st_mode)) as file:
        file.write(text)
        with suppress(PermissionError):  # only root can give a file away
            os.fchown(file.fileno(), status.st_uid, status.st_gid)


def check_key_change(backup: BackupFolder, old: RecoveryKey | None) -> set[str]:
    """Refuse a change that would lose a key, and return the IDs of the recovery keys in use."""
    with backup.open_files():
        files.create_version_writer(backup)
        files.require_same_installation(backup)
        for version in files.iter_only_copies(backup):
            read_version(version, old)
        return check_recovery_key(backup.path, old)


def check_recovery_key(path: Path, key: RecoveryKey | None) -> set[str]:
    """Refuse a key that opens nothing in an encrypted backup, and return the IDs of its keys."""
    used = set(map(get_key_id, list_all_versions(path))) - {""}
    if key and used and (got := compute_key_id(str(key.to_public()))) not in used:
        expected = ", ".join(sorted(used))
        raise AxisError("backup.key-wrong", path=str(path), expected=expected, got=got)
    return used


def change_recipient(
    backup: BackupFolder, config: Path | None, recipient: str, old: RecoveryKey | None
) -> None:
    """Encrypt the backup to a new key, and delete the earlier versions that cannot be opened."""
    settings = backup.settings
    with backup.open_generations():  # a verification must not see both keys
        if config and settings.backup.recipient != recipient:
            with act_in_parent(config, backup.service):
                save_recipient(config, recipient)
        # After a crash here, the file backup fails with the advice to repeat this command.
        backup.settings = replace(settings, backup=replace(settings.backup, recipient=recipient))
        files.back_up_files(backup, config, may_change_key=True)
        with record_outcome(backup, "files"), backup.open_files():
            writer = files.create_version_writer(backup)
            folders = (backup.path, *backup.path.glob("history-*"))
            for version in (each for path in folders for each in list_all_versions(path)):
                key_id = get_key_id(version)
                if old and key_id == compute_key_id(str(old.to_public())) and is_intact(version):
                    writer.renew(version, read_version(version, old))
                elif key_id != compute_key_id(recipient):
                    version.unlink()
            for history in () if old else folders[1:]:  # it must not be left without any keys
                for version in list_all_versions(backup.path):
                    if not (copy := history / version.relative_to(backup.path)).exists():
                        files.copy_file(version, copy)
        record_exposed_files(backup)


def record_exposed_files(backup: BackupFolder) -> None:
    """List for ``axis doctor`` the secrets on the share that the recovery key does not protect."""
    key_id = compute_key_id(backup.settings.backup.recipient)
    # PostgreSQL copies its whole data folder, where an operator may have put secrets.
    with act_as(backup.database_account):
        copied = filter(Path.is_file, backup.base.glob("[0-9]*Z/data/*"))
        small = (path for path in copied if path.stat().st_size < 1 << 20)
        found = [path for path in small if _SECRET_PATTERN.search(path.read_bytes())]
    with backup.open_files():
        found += [path for path in list_all_versions(backup.path) if get_key_id(path) != key_id]
        # The guide of 1.0.0 copies the home and the settings into these folders.
        found += [path for name in ("etc", "lib") if (path := backup.path / name).exists()]
        write_durably(backup.settings.path(EXPOSURE_RECORD), b", ".join(map(bytes, found[:5])))
