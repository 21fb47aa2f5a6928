"""Copy keys, settings, content, tiles and signed checkpoints into a backup, and out of it."""

from __future__ import annotations

import filecmp
import logging
import os
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from axis.durable import open_durably, write_durably
from axis.errors import AxisError
from axis.operations.backup.folder import (
    BackupFolder,
    create_timestamp,
    list_named_paths,
)
from axis.operations.doctor.machine import list_secret_files
from axis.services.ledger.signing import get_signer_state_folder
from axis.settings import RUNNING_SETTINGS_FILE
from axis.store.bodies.disk import INCOMING_FOLDER, UPLOADS_FOLDER
from axis.structs import prepare_struct_type

log = logging.getLogger(__name__)

#: Entries of the home that are recreated when needed, or belong to trial installations.
_TRANSIENT_NAMES: Final = (
    *(RUNNING_SETTINGS_FILE, "rabbitmq", "gateway", "metrics"),
    *("agents", "bench", "chaos", "cluster", "demo", "ready"),
)
_CHANGING_NAMES: Final = (INCOMING_FOLDER, UPLOADS_FOLDER, "checkpoint")
_SECRET_PATTERNS: Final = ("*.key", "*.key.*", "*.secret")
#: The limit for all files in the home that no setting accounts for, such as a peer's token.
_OTHER_FILES_BYTES: Final = 16 * 1024 * 1024
#: Allows for a file server whose clock differs, and for coarse file times.
_CLOCK_TOLERANCE_S: Final = 60


class BackupManifest(msgspec.Struct, frozen=True):
    """The installation's state at the start of the last complete copy of its files."""

    started_at: float = 0.0
    owner: str = "root"
    config: str = ""  #: the absolute path of the settings file
    names: list[str] = []  #: the files to restore, apart from content, tiles and checkpoints


def read_manifest(path: Path) -> BackupManifest:
    """Return the manifest of the backup in a folder, which is empty before the first copy."""
    file = path / "files/manifest.json"
    try:
        return msgspec.json.decode(file.read_bytes(), type=prepare_struct_type(BackupManifest))
    except FileNotFoundError:
        return BackupManifest()
    except msgspec.DecodeError as error:
        raise AxisError("backup.damaged", path=str(file), reason=str(error)) from error


def get_backup_name(backup: BackupFolder, path: Path) -> str:
    """Return the name under which a file is stored. Files of the home can move with it."""
    home = backup.settings.path("")
    return f"home/{path.relative_to(home)}" if path.is_relative_to(home) else f"root{path}"


def list_versions(path: Path, name: str) -> list[Path]:
    """Return the saved versions of a key or another single file, the oldest first."""
    return sorted((path / "files" / name).glob("[0-9]*Z"))


def find_last_signed_size(backup: BackupFolder) -> tuple[int, int] | None:
    """Return the newest log of which the backup has a checkpoint, and its signed size."""
    path = max((backup.files / "signed").glob("[0-9][0-9][0-9][0-9]"), default=None)
    return (int(path.name), _rank_checkpoint(path.read_bytes())[0]) if path else None


def require_same_installation(backup: BackupFolder) -> None:
    """Refuse a backup of another installation, which is recognised by its permanent salt key."""
    salt = backup.settings.path(backup.settings.notary.salt_key)
    saved = list_versions(backup.path, get_backup_name(backup, salt))
    if salt.exists() and saved and not _is_in(salt, saved):
        raise AxisError("backup.foreign", path=str(backup.path), key=str(salt))


def back_up_files(backup: BackupFolder, config: Path | None, *, is_full: bool = False) -> None:
    """Copy what has changed. With ``is_full``, folders that look unchanged are compared too.

    Raises:
        AxisError: ``ledger.key-lost``: the home has no salt key, so it may be lost altogether.
        AxisError: ``backup.foreign``: the folder holds the backup of another installation.
    """
    settings = backup.settings
    with backup.open_files():
        if not (salt := settings.path(settings.notary.salt_key)).exists():
            raise AxisError("ledger.key-lost", path=str(salt))
        require_same_installation(backup)
        previous, started_at = read_manifest(backup.path), time.time()
        is_full |= previous.started_at > started_at
        since = 0 if is_full else previous.started_at - _CLOCK_TOLERANCE_S
        keys = {path for key, path in list_secret_files(settings) if key != "AXIS_CONFIG"}
        paths = keys | set(_iter_single_files(backup, config)) - {config}
        for path in paths:
            is_key = path in keys or any(map(path.match, _SECRET_PATTERNS))
            # A lost key stays in the manifest. A file that the service cannot read is not its own.
            with suppress(FileNotFoundError, *(() if path in keys else (PermissionError,))):
                _save_version(backup, path, get_backup_name(backup, path), is_key=is_key)
        if config:
            _save_version(backup, config, "config", is_key=True)
        signed = get_signer_state_folder(settings)
        _write_checkpoints(_read_newer_checkpoints(signed, "[0-9]*", backup.files / "signed"))
        _copy_ledger(settings.path(settings.notary.tiles), backup.files / "ledger", since)
        if not settings.bodies.url:
            _copy_new_files(settings.path(settings.bodies.path), backup.content, since)
        # After a crash before this line, the next run looks at the same folders again.
        names = sorted(get_backup_name(backup, path) for path in paths)
        manifest = BackupManifest(started_at, backup.service.pw_name, str(config or ""), names)
        write_durably(backup.files / "manifest.json", msgspec.json.encode(manifest))
        backup.record_success("files")


def restore_files(backup: BackupFolder, locate: Callable[[str], Path]) -> None:
    """Install the keys, settings and tiles that are missing. ``locate`` maps names to paths."""
    settings, manifest = backup.settings, read_manifest(backup.path)
    signing_key = get_backup_name(backup, settings.path(settings.notary.key))
    for name in manifest.names:
        target, versions = locate(name), list_versions(backup.path, name)
        if name == signing_key and target.exists() and _is_in(target, versions[:-1]):
            target.rename(f"{target}.before-{create_timestamp()}")  # it has been retired since
        if versions and not target.exists():
            backup.install_file(target, versions[-1].read_bytes())
    tiles = locate(get_backup_name(backup, settings.path(settings.notary.tiles)))
    _copy_ledger(backup.files / "ledger", tiles, 0)


def restore_checkpoints(backup: BackupFolder) -> bool:
    """Install the newest signed checkpoints, and return whether the machine had them itself."""
    own, saved = get_signer_state_folder(backup.settings), backup.files / "signed"
    newest = max(
        (path.name for folder in (own, saved) for path in folder.glob("[0-9]*")), default=""
    )
    # The marker tells a repeated restore that these are copies, until a new segment is signed.
    marker = backup.settings.path(".checkpoints-restored")
    if (newer := _read_newer_checkpoints(saved, "[0-9]*", own)) or not newest:
        write_durably(marker, newest.encode())
    _write_checkpoints(newer)
    return not (marker.exists() and marker.read_text() == newest)


def restore_content(backup: BackupFolder) -> None:
    """Install the content that is missing."""
    bodies = backup.settings.path(backup.settings.bodies.path)
    _copy_new_files(backup.content, bodies, 0)
    (bodies / INCOMING_FOLDER).mkdir(parents=True, exist_ok=True)


def copy_file(source: Path, target: Path, *, owner: int = -1) -> None:
    """Durably copy a file to a path that must not exist. Only its owner can read the copy."""
    with source.open("rb") as file, open_durably(target, mode=0o600, is_exclusive=True) as copy:
        shutil.copyfileobj(file, copy)
        os.fchown(copy.fileno(), owner, -1)


def _iter_single_files(backup: BackupFolder, config: Path | None) -> Iterator[Path]:
    """Yield the files of the home, those that settings name, and secrets beside the settings."""
    settings, trust = backup.settings, backup.settings.trust
    skipped = {backup.path, get_signer_state_folder(settings)}
    skipped |= {
        *map(settings.path, (*_TRANSIENT_NAMES, settings.bodies.path, settings.notary.tiles))
    }
    found = [path for p in _SECRET_PATTERNS for path in config.parent.glob(p)] if config else []
    found += list_named_paths(settings)
    reports = (entry.folder for entry in settings.reports.schedule)
    own = ("secrets", "reports", f"{settings.witness.records}-wal", *reports)
    named = {*found, *map(settings.path, own)} - {settings.path("")}
    for top in ("", trust.anchors, trust.intermediates, trust.crls, trust.authority):
        for folder, folders, names in os.walk(settings.path(top)):
            folders[:] = [name for name in folders if Path(folder, name) not in skipped]
            found += [Path(folder, name) for name in names if not name.startswith(".")]
    others = []
    for path in set(found) - skipped:
        is_database = backup.sqlite and str(path).startswith(str(backup.sqlite))
        if is_database or not os.path.isfile(path):  # noqa: PTH113
            continue
        if named & {path, *path.parents} or any(map(path.match, _SECRET_PATTERNS)):
            yield path
        else:
            with suppress(FileNotFoundError):
                others.append((path.stat().st_size, path))
    room = _OTHER_FILES_BYTES
    for size, path in sorted(others):  # tokens and certificates are small, so they come first
        if (room := room - size) < 0:
            log.warning("the backup leaves out %s and all larger unknown files", path)
            return
        yield path


def _is_in(path: Path, versions: list[Path]) -> bool:
    return any(filecmp.cmp(path, version, shallow=False) for version in versions)


def _save_version(backup: BackupFolder, path: Path, name: str, *, is_key: bool) -> None:
    """Save a file that has changed. Earlier versions are kept only of keys and settings."""
    versions = list_versions(backup.path, name)
    # A retired signing key that returns with an old copy of the machine is not the newest one.
    is_signing_key = path == backup.settings.path(backup.settings.notary.key)
    if is_signing_key and b"-----END PRIVATE KEY-----" not in path.read_bytes():
        return  # a damaged file must not become the newest key
    if not _is_in(path, versions if is_signing_key else versions[-1:]):
        copy_file(path, backup.files / name / create_timestamp())
        for version in () if is_key else versions:
            version.unlink()


def _copy_ledger(source: Path, target: Path, since: float) -> None:
    # A checkpoint is read before its tiles and written after them, so it never lacks one.
    newer = _read_newer_checkpoints(source, "[0-9]*/checkpoint", target)
    _copy_new_files(source, target, since)
    _write_checkpoints(newer)


def _write_checkpoints(notes: dict[Path, bytes]) -> None:
    for path, note in notes.items():
        write_durably(path, note)


def _read_newer_checkpoints(source: Path, pattern: str, target: Path) -> dict[Path, bytes]:
    """Return the checkpoints that are larger than their copies, by the path of the copy."""
    notes = {target / path.relative_to(source): path.read_bytes() for path in source.glob(pattern)}
    return {
        path: note
        for path, note in notes.items()
        if _rank_checkpoint(note) > _rank_checkpoint(path.read_bytes() if path.exists() else b"")
    }


def _rank_checkpoint(note: bytes) -> tuple[int, int]:
    """Order checkpoints by their size, and then by their number of signatures."""
    lines = note.splitlines()
    return int(lines[1]) if lines[1:] and lines[1].isdigit() else -1, len(lines)


def _copy_new_files(source: Path, target: Path, since: float) -> None:
    """Copy the missing files of a tree whose files never change.

    A folder without changes since ``since`` costs one ``stat``, however many files it holds.
    """
    try:
        status = source.stat()
        is_changed = status.st_ctime >= since
        if not is_changed and status.st_nlink == 2:  # it has no subfolders
            return
        entries = list(os.scandir(source))
    except FileNotFoundError:
        return
    for entry in entries:
        if entry.name.startswith(".") or entry.name in _CHANGING_NAMES:
            continue
        if entry.is_dir():
            _copy_new_files(Path(entry), target / entry.name, since)
        elif is_changed and not (copy := target / entry.name).exists():
            with suppress(FileNotFoundError):  # it has just been purged or superseded
                copy_file(Path(entry), copy)
                shutil.rmtree(f"{copy}.p", ignore_errors=True)  # a tile replaces its partial tiles
