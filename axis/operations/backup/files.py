"""Copy keys, settings, content, tiles and signed checkpoints into a backup, and out of it."""

from __future__ import annotations

import logging
import os
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from axis.durable import open_durably, write_durably
from axis.errors import AxisError
from axis.ledger.checkpoint import parse_checkpoint, verify_checkpoint
from axis.ledger.note import VerifierKey, parse_exact_note
from axis.operations.backup.folder import (
    SECRET_PATTERNS,
    BackupFolder,
    create_timestamp,
    is_secret_name,
    list_named_paths,
)
from axis.operations.backup.versions import (
    RecoveryKey,
    VersionWriter,
    compute_key_id,
    get_key_id,
    list_all_versions,
    list_folder_versions,
    read_version,
)
from axis.operations.doctor.machine import list_secret_files
from axis.services.installation.key_files import read_signer
from axis.services.ledger.signing import get_signer_state_folder
from axis.services.recovery.revocations import RECORD_FOLDER, copy_record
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
#: A lost machine cannot write a damaged manifest again, so it has a second copy.
_MANIFEST_NAMES: Final = ("manifest.json", "manifest.copy.json")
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
    installation: str = ""  #: identifies the salt key, even if its copy is damaged


def read_manifest(path: Path) -> BackupManifest:
    """Return the manifest of the backup in a folder, which is empty before the first copy."""
    damage = None
    for file in (path / "files" / name for name in _MANIFEST_NAMES):
        try:
            found = msgspec.json.decode(file.read_bytes(), type=prepare_struct_type(BackupManifest))
            if found.names:
                return found
        except FileNotFoundError:
            continue
        except (msgspec.DecodeError, UnicodeError) as error:
            damage = AxisError("backup.damaged", path=str(file), reason=str(error))
    if damage:
        raise damage
    return BackupManifest()


def get_backup_name(backup: BackupFolder, path: Path) -> str:
    """Return the name under which a file is stored. Files of the home can move with it."""
    home = backup.settings.path("")
    return f"home/{path.relative_to(home)}" if path.is_relative_to(home) else f"root{path}"


def list_versions(path: Path, name: str) -> list[Path]:
    """Return the saved versions of a key or another single file, the oldest first."""
    return list_folder_versions(path / "files" / name)


def find_last_signed_size(backup: BackupFolder) -> tuple[int, int] | None:
    """Return the newest log of which the backup has a checkpoint, and its signed size."""
    path = max((backup.files / "signed").glob("[0-9][0-9][0-9][0-9]"), default=None)
    return (int(path.name), _rank_checkpoint(path.read_bytes(), None)[1]) if path else None


def require_same_installation(backup: BackupFolder) -> None:
    """Refuse a backup of another installation, which is recognised by its permanent salt key."""
    salt = backup.settings.path(backup.settings.notary.salt_key)
    saved = list_versions(backup.path, get_backup_name(backup, salt))
    if not (salt.exists() and saved) or find_copies(backup, salt, saved):
        return
    if _read_last_manifest(backup).installation != create_version_writer(backup).compute_tag(b""):
        raise AxisError("backup.foreign", path=str(backup.path), key=str(salt))


def create_version_writer(backup: BackupFolder) -> VersionWriter:
    """Return the writer of this machine, or raise ``ledger.key-lost`` if it has no salt key."""
    if not (salt := backup.settings.path(backup.settings.notary.salt_key)).exists():
        raise AxisError("ledger.key-lost", path=str(salt))
    return VersionWriter(salt.read_bytes(), backup.settings.backup.recipient)


def find_copies(
    backup: BackupFolder, path: Path, versions: list[Path], key: RecoveryKey | None = None
) -> list[Path]:
    """Return the versions that have a file's content. Without a salt key, they are opened."""
    if not path.exists():
        return []
    if backup.settings.path(backup.settings.notary.salt_key).exists():
        return create_version_writer(backup).find_copies(path.read_bytes(), versions)
    return [version for version in versions if read_version(version, key) == path.read_bytes()]


def iter_only_copies(backup: BackupFolder) -> Iterator[Path]:
    """Yield the newest version of each key that is missing, damaged or retired on the machine."""
    for path in _list_keys(backup):
        versions = list_versions(backup.path, get_backup_name(backup, path))
        if not path.exists() or _is_damaged_key(backup, path) or _is_retired(backup, path):
            yield from versions[-1:]


def back_up_files(
    backup: BackupFolder,
    config: Path | None,
    *,
    is_full: bool = False,
    may_change_key: bool = False,
) -> None:
    """Copy what has changed. With ``is_full``, folders that look unchanged are compared too.

    Raises:
        AxisError: ``ledger.key-lost``: the home has no salt key, so it may be lost altogether.
        AxisError: ``backup.foreign``: the folder holds the backup of another installation.
        AxisError: ``backup.key-changed``: the settings do not name the backup's recovery key.
    """
    settings = backup.settings
    with backup.open_files():
        writer = create_version_writer(backup)
        require_same_installation(backup)
        if not may_change_key:
            _require_same_recipient(backup)
        previous, started_at = _read_last_manifest(backup), time.time()
        is_full |= previous.started_at > started_at
        since = 0 if is_full else previous.started_at - _CLOCK_TOLERANCE_S
        keys = _list_keys(backup)
        paths = keys | set(_iter_single_files(backup, config)) - {config}
        for path in paths:
            is_key = path in keys or is_secret_name(path)
            # A lost key stays in the manifest. A file that the service cannot read is not its own.
            with suppress(FileNotFoundError, *(() if path in keys else (PermissionError,))):
                _save_version(backup, path, get_backup_name(backup, path), is_key=is_key)
        if config:
            _save_version(backup, config, "config", is_key=True)
        if writer.recipient:
            _encrypt_earlier_versions(backup, writer)
        back_up_ledger(backup, _find_ledger_key(backup), since)
        copy_record(settings.path(RECORD_FOLDER), backup.files / RECORD_FOLDER, is_full=is_full)
        if not settings.bodies.url:
            _copy_new_files(settings.path(settings.bodies.path), backup.content, since)
        # After a crash before this line, the next run looks at the same folders again.
        names = sorted(get_backup_name(backup, path) for path in paths)
        manifest = BackupManifest(
            started_at, backup.service.pw_name, str(config or ""), names, writer.compute_tag(b"")
        )
        for name in _MANIFEST_NAMES:
            write_durably(backup.files / name, msgspec.json.encode(manifest))
        backup.record_success("files")


def back_up_ledger(backup: BackupFolder, key: VerifierKey | None, since: float) -> None:
    """Copy new tiles, and the checkpoints that are newer than their copies or repair them."""
    settings, signed = backup.settings, get_signer_state_folder(backup.settings)
    _write_checkpoints(_read_newer_checkpoints(signed, "[0-9]*", backup.files / "signed", key))
    _copy_ledger(settings.path(settings.notary.tiles), backup.files / "ledger", since, key)


def iter_missing_files(
    backup: BackupFolder, locate: Callable[[str], Path]
) -> Iterator[tuple[Path, bytes]]:
    """Yield the path and content of each single file that a restore must install."""
    settings, key = backup.settings, backup.recovery_key
    for name in read_manifest(backup.path).names:
        target, versions = locate(name), list_versions(backup.path, name)
        if not versions or (target.exists() and not _is_retired(backup, target, key)):
            continue
        if name.endswith(("-wal", "-shm")) and locate(name[:-4]).exists():
            continue  # SQLite has merged it into its database
        content = read_version(versions[-1], key)
        is_withheld = settings.is_drill and b"PRIVATE KEY-----" in content
        if not is_withheld or target == settings.path(settings.gateway.tls_key):
            yield target, content


def list_lost_keys(backup: BackupFolder) -> list[str]:
    """Return the names of the keys that the manifest lists, but of which no copy is left."""
    keys = (name for name in read_manifest(backup.path).names if is_secret_name(Path(name)))
    return [name for name in keys if not list_versions(backup.path, name)]


def restore_files(backup: BackupFolder, locate: Callable[[str], Path]) -> None:
    """Install the keys, settings and tiles that are missing. ``locate`` maps names to paths."""
    settings = backup.settings
    for target, content in list(iter_missing_files(backup, locate)):
        if target.exists():
            target.rename(f"{target}.before-{create_timestamp()}")  # it has been retired since
        backup.install_file(target, content)
    tiles = locate(get_backup_name(backup, settings.path(settings.notary.tiles)))
    _copy_ledger(backup.files / "ledger", tiles, 0, _find_ledger_key(backup))
    copy_record(backup.files / RECORD_FOLDER, locate(f"home/{RECORD_FOLDER}"))


def restore_checkpoints(backup: BackupFolder) -> bool:
    """Install the newest signed checkpoints, and return whether the machine had them itself."""
    own, saved = get_signer_state_folder(backup.settings), backup.files / "signed"
    newest = max(
        (path.name for folder in (own, saved) for path in folder.glob("[0-9]*")), default=""
    )
    # The marker tells a repeated restore that these are copies, until a new segment is signed.
    marker = backup.settings.path(".checkpoints-restored")
    newer = _read_newer_checkpoints(saved, "[0-9]*", own, _find_ledger_key(backup))
    if newer or not newest:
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
    skipped = {backup.path, get_signer_state_folder(settings), settings.path(RECORD_FOLDER)}
    skipped |= {
        *map(settings.path, (*_TRANSIENT_NAMES, settings.bodies.path, settings.notary.tiles))
    }
    found = [path for p in SECRET_PATTERNS for path in config.parent.glob(p)] if config else []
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
        if named & {path, *path.parents} or is_secret_name(path):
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


def _list_keys(backup: BackupFolder) -> set[Path]:
    return {path for key, path in list_secret_files(backup.settings) if key != "AXIS_CONFIG"}


def _read_last_manifest(backup: BackupFolder) -> BackupManifest:
    with suppress(AxisError):  # a damaged one leads to a full comparison, which replaces it
        return read_manifest(backup.path)
    return BackupManifest()


def _require_same_recipient(backup: BackupFolder) -> None:
    """Keep outdated settings from saving the keys unencrypted, or under a replaced key."""
    settings = backup.settings
    salt = get_backup_name(backup, settings.path(settings.notary.salt_key))
    for expected in map(get_key_id, list_versions(backup.path, salt)[-1:]):
        if expected not in ("", compute_key_id(settings.backup.recipient)):
            raise AxisError("backup.key-changed", path=str(backup.path), expected=expected)


def _encrypt_earlier_versions(backup: BackupFolder, writer: VersionWriter) -> None:
    for version in list_all_versions(backup.path):
        if not get_key_id(version):
            writer.renew(version, version.read_bytes())
    for name in ("home", "root"):  # a verification of 1.1.0 that was killed leaves the keys here
        shutil.rmtree(backup.files / ".scratch" / name, ignore_errors=True)


def _is_retired(backup: BackupFolder, path: Path, key: RecoveryKey | None = None) -> bool:
    """Return whether a file is a former signing key, as on an old copy of the machine."""
    if path != backup.settings.path(backup.settings.notary.key):
        return False
    versions = list_versions(backup.path, get_backup_name(backup, path))
    copies = find_copies(backup, path, versions, key)
    if not copies or versions[-1] in copies:
        return False
    return bool(get_key_id(versions[-1])) or _is_private_key(versions[-1].read_bytes())


def _is_private_key(content: bytes) -> bool:
    with suppress(ValueError, TypeError, UnsupportedAlgorithm):
        return bool(load_pem_private_key(content, password=None))
    return False


def _is_damaged_key(backup: BackupFolder, path: Path) -> bool:
    settings, content = backup.settings, path.read_bytes()
    if path in map(settings.path, (settings.notary.key, settings.courier.key)):
        return not _is_private_key(content)
    is_short = path == settings.path(settings.access.key) and len(content) < 32
    is_truncated = content.count(b"-----BEGIN ") > content.count(b"-----END ")
    return is_short or is_truncated or not any(content)


def _save_version(backup: BackupFolder, path: Path, name: str, *, is_key: bool) -> None:
    """Save a file that has changed. Earlier versions are kept only of keys and settings."""
    writer, versions = create_version_writer(backup), list_versions(backup.path, name)
    content = path.read_bytes()
    copies = writer.find_copies(content, versions)
    if versions and versions[-1] in copies:
        writer.renew(versions[-1], content)
    elif not (versions and is_key and (_is_damaged_key(backup, path) or _is_retired(backup, path))):
        writer.write(backup.files / name, content)
        for version in () if is_key else versions:
            version.unlink()


def _find_ledger_key(backup: BackupFolder) -> VerifierKey | None:
    """Return the ledger's public key, unless its file is unusable or it is in a token."""
    settings = backup.settings
    with suppress(AxisError):
        key = read_signer(settings.path(settings.notary.key), settings.notary.origin).verifier
        for newest in sorted(get_signer_state_folder(settings).glob("[0-9]*"))[-1:]:
            key = key.follow(newest.read_text("utf-8", "replace"))
        return key
    return None


def _copy_ledger(source: Path, target: Path, since: float, key: VerifierKey | None) -> None:
    # A checkpoint is read before its tiles and written after them, so it never lacks one.
    newer = _read_newer_checkpoints(source, "[0-9]*/checkpoint", target, key)
    _copy_new_files(source, target, since)
    _write_checkpoints(newer)


def _write_checkpoints(notes: dict[Path, bytes]) -> None:
    for path, note in notes.items():
        write_durably(path, note)


def _read_newer_checkpoints(
    source: Path, pattern: str, target: Path, key: VerifierKey | None
) -> dict[Path, bytes]:
    """Return the checkpoints that rank above their copies, by the path of the copy."""
    notes = {target / path.relative_to(source): path.read_bytes() for path in source.glob(pattern)}
    return {
        path: note
        for path, note in notes.items()
        if not path.exists()
        or _rank_checkpoint(note, key) > _rank_checkpoint(path.read_bytes(), key)
    }


def _rank_checkpoint(note: bytes, key: VerifierKey | None) -> tuple[bool, int, int]:
    """Order checkpoints by their validity, their size, and their number of signatures."""
    size = -1
    try:
        size = parse_checkpoint((parsed := parse_exact_note(note)).text).size
        is_valid = bool(key and verify_checkpoint(parsed, key.for_note(parsed.text)))
    except AxisError as error:
        is_valid = error.code == "ledger.key-replaced"  # this machine's key is the outdated one
    return is_valid, size, len(note.splitlines())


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
