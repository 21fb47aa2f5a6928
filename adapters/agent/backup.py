"""Back up the folder of a running agent as one ZIP file, and restore it on another machine."""

from __future__ import annotations

import base64
import hashlib
import io
import os
import secrets
import shutil
import sqlite3
import tempfile
import zipfile
import zlib
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple
from unicodedata import normalize

import msgspec
from cryptography.fernet import Fernet, InvalidToken

from adapters.agent.catch_up import INCOMPLETE_KEY, PENDING_KEY, PERIODS_KEY, add_to_list
from adapters.agent.folders import (
    AgentFolders,
    find_unused_name,
    is_link,
    mark_as_downloaded,
    open_regular_file,
)
from adapters.agent.register import DocumentRegister
from adapters.agent.settings import (
    RESTORED_SETTINGS_NAME,
    SETTINGS_FILE_NAME,
    AgentSettings,
    load_agent_settings,
)
from adapters.agent.spool import (
    OPEN_JOB_STATES,
    AgentSpool,
    SendJob,
    SpooledDelivery,
    decode_record,
)
from axis import VIETNAM_TIMEZONE
from axis.durable import create_folder, open_durably, replace_durably, write_durably
from axis.errors import AxisError
from axis.formats.forms import resolve_saved_path

MIN_PASSWORD_LENGTH: Final = 12
_SPOOL: Final = ".agent/spool.db"
_KEYS: Final = "keys.encrypted"
_LABEL: Final = "backup.json"
_RESTORED_KEY: Final = "restored from"
#: These settings belong to one enrollment or one machine, and a proxy's URL can have a password.
_ENROLLMENT_SETTINGS: Final = (
    *("url", "office", "token_file", "ca", "proxy"),
    *("certificate", "key", "pkcs11", "trust", "log_key"),
)
_FOLDERS: Final = (
    *(".agent/bytes", ".agent/drafts", ".agent/paper"),
    *("outbox", "inbox", "sent", "rejected", "suspect"),
)
_SALT_BYTES: Final = 16
_ARCHIVE_ERRORS: Final = (zipfile.BadZipFile, zlib.error, KeyError, RuntimeError, EOFError)
_SELECT_TARGETS: Final = """select json_extract(cast(value as text), '$.target')
    from (select value from job union all select value from delivery)"""


class BackupLabel(msgspec.Struct, frozen=True, kw_only=True):
    """The office, time and settings of a backup."""

    office: str
    made_at: datetime
    settings: dict[str, Any] = {}  #: those that differ from the defaults and outlast an enrollment
    skipped: list[str] = []  #: the files that could not be read


class RestoredBackup(NamedTuple):
    """The result of a restore."""

    label: BackupLabel
    has_keys: bool
    notices: list[AxisError]  #: missing data, with the next steps


class _Pipe(io.RawIOBase):
    """Collects what is written until it is taken."""

    def __init__(self) -> None:
        self.chunks: list[bytes] = []

    def write(self, data: bytes) -> int:  # type: ignore[override]
        self.chunks.append(bytes(data))
        return len(data)

    def take(self) -> bytes:
        data, self.chunks = b"".join(self.chunks), []
        return data


def iter_backup(
    places: AgentFolders,
    settings: AgentSettings,
    password: str | None = None,
    *,
    skipped: list[str] | None = None,
) -> Iterator[bytes]:
    """Yield a ZIP file with the settings, registers, drafts and documents, in small pieces.

    With a password, it also has the keys and trusted authorities, encrypted. The names of
    unreadable files are added to ``skipped``.

    Raises:
        AxisError: ``agent.backup-password``: the password is too short.
    """
    if password is not None and len(password) < MIN_PASSWORD_LENGTH:
        raise AxisError("agent.backup-password", expected=MIN_PASSWORD_LENGTH)
    pipe, made_at, skipped = _Pipe(), datetime.now(UTC), [] if skipped is None else skipped
    with tempfile.TemporaryDirectory(dir=places.staging) as folder:
        with zipfile.ZipFile(pipe, "w") as archive:
            add = partial(_add_files, archive, pipe, skipped)
            # Each step of the agent moves content from left to right, so none of it is missed.
            yield from add(places.home, _list_files(places.bytes))
            filed = {path.name for each in (places.inbox, places.sent) for path in each.iterdir()}
            snapshot = Path(folder, _SPOOL)
            snapshot.parent.mkdir()
            with (
                AgentSpool(places.home / _SPOOL) as spool,
                closing(sqlite3.connect(snapshot)) as to,
            ):
                spool.connection.backup(to)
                filed.update(row[0] for row in to.execute(_SELECT_TARGETS))
            yield from add(Path(folder), [snapshot])
            for name in _FOLDERS:
                # A document's folder that is newer than the snapshot would be filed a second time.
                paths = _list_files(places.home / name)
                if name in ("inbox", "sent"):
                    paths = (p for p in paths if filed & set(p.relative_to(places.home).parts[1:2]))
                yield from add(places.home, paths)
            changed = _list_changed_settings(settings)
            values = {k: v for k, v in changed.items() if k not in _ENROLLMENT_SETTINGS}
            label = BackupLabel(
                office=settings.office, made_at=made_at, settings=values, skipped=skipped
            )
            archive.writestr(_LABEL, msgspec.json.encode(label))
            if password is not None:
                salt = secrets.token_bytes(_SALT_BYTES)
                cipher = _create_cipher(normalize("NFC", password), salt)
                archive.writestr(_KEYS, salt + cipher.encrypt(_pack_keys(places, settings)))
        yield pipe.take()


def restore_backup(file: Path, places: AgentFolders, password: str | None = None) -> RestoredBackup:
    """Restore a backup into a folder without documents. The agent catches up when it next runs.

    The caller must hold the folder's lock. An enrolled folder keeps its own keys.

    Raises:
        AxisError: the folder is in use, too small or another office's, or the file or the password
            is wrong.
    """
    if (places.home / _SPOOL).exists():
        with AgentSpool(places.home / _SPOOL) as spool:
            has_entries = spool.connection.execute("select 1 from register").fetchone()
            if (
                has_entries
                or spool.count_by_state(SendJob)
                or spool.count_by_state(SpooledDelivery)
            ):
                raise AxisError("agent.restore-occupied", path=str(places.home))
    try:
        with (
            zipfile.ZipFile(file) as archive,
            tempfile.TemporaryDirectory(dir=places.staging) as folder,
        ):
            size, free = (
                sum(e.file_size for e in archive.infolist()),
                shutil.disk_usage(places.home).free,
            )
            if size > free:
                raise AxisError("agent.no-room", got=free, expected=size)
            if archive.testzip():
                raise zipfile.BadZipFile
            members = _list_members(archive)
            _extract(archive, {_SPOOL: members[_SPOOL]}, Path(folder))
            with AgentSpool(Path(folder, _SPOOL)) as spool:
                data = archive.read(members[_LABEL]) if _LABEL in members else None
                label = decode_record(data, BackupLabel) if data else _infer_label(spool)
                sealed = archive.read(members[_KEYS]) if _KEYS in members else None
                has_keys = _restore_settings(places, label, sealed, password)
                known = tuple(f"{name}/" for name in _FOLDERS)
                names = {n for n in members if n.startswith(known)} - set(label.skipped)
                _extract(archive, {name: members[name] for name in names}, places.home)
                for name in (name for name in names if not name.startswith(known[0])):
                    mark_as_downloaded(places.home / name)
                held = _hold_back_unsent(places, spool)
                DocumentRegister(spool).forget_next_numbers(datetime.now(VIETNAM_TIMEZONE).year)
                made_at = label.made_at.astimezone(VIETNAM_TIMEZONE)
                spool.set_value(_RESTORED_KEY, f"{made_at:%d/%m/%Y %H:%M}")
                spool.set_value(PENDING_KEY, spool.get_value(PENDING_KEY) or made_at.isoformat())
                period = [made_at.timestamp(), datetime.now(UTC).timestamp()]
                add_to_list(spool, PERIODS_KEY, period)
                notice = find_restore_notice(spool)
            # The spool comes last, so that a failed run can be repeated.
            replace_durably(Path(folder, _SPOOL), places.home / _SPOOL)
    except (*_ARCHIVE_ERRORS, msgspec.DecodeError) as error:
        raise AxisError("agent.backup-damaged", path=str(file)) from error
    skipped = (
        AxisError("agent.backup-skipped", names=", ".join(label.skipped)) if label.skipped else None
    )
    is_enrolled = resolve_saved_path(places.home / SETTINGS_FILE_NAME).exists()
    keys = AxisError("agent.restore-has-keys") if sealed and not is_enrolled else None
    return RestoredBackup(label, has_keys, list(filter(None, (notice, skipped, held, keys))))


def find_restore_notice(spool: AgentSpool) -> AxisError | None:
    """Return what a restore has not brought back, until the clerk has stated the next numbers."""
    register, at = DocumentRegister(spool), spool.get_value(_RESTORED_KEY)
    if spool.get_value(INCOMPLETE_KEY):
        return AxisError("agent.restored-partly", at=at)
    if at is None or register.find_next_number(register.get_restore_year()):
        return None
    return AxisError("agent.restored", at=at)


def _list_members(archive: zipfile.ZipFile) -> dict[str, str]:
    """Return the archive's names by their paths in the mailbox, even if it was packed again."""
    separator = "/" if any(name.endswith(_SPOOL) for name in archive.namelist()) else "\\"
    names = {name.replace(separator, "/"): name for name in archive.namelist()}
    roots = [name.removesuffix(_SPOOL) for name in names if f"/{name}".endswith(f"/{_SPOOL}")]
    if (root := min(roots, key=len, default=None)) is None:
        raise zipfile.BadZipFile
    return {path.removeprefix(root): name for path, name in names.items() if path.startswith(root)}


def _infer_label(spool: AgentSpool) -> BackupLabel:
    """Describe a backup of version 1.0.0 by its latest activity, because it has no label."""
    seen = [
        (datetime.fromisoformat(each.facts["routed_at"]), each.facts.get("office") or "")
        for each in spool.list_page(SpooledDelivery)[0]
        if each.facts.get("routed_at")
    ]
    sent = DocumentRegister(spool).list_page("out", limit=100).entries
    seen += [(each.at, each.summary.sender.code) for each in sent if each.summary.sender.code]
    made_at, office = max(seen, default=(datetime(2000, 1, 1, tzinfo=VIETNAM_TIMEZONE), ""))
    return BackupLabel(office=office, made_at=made_at)


def _restore_settings(
    places: AgentFolders, label: BackupLabel, sealed: bytes | None, password: str | None
) -> bool:
    """Restore the keys with their settings and return True, or else only the label's settings."""
    path = resolve_saved_path(places.home / SETTINGS_FILE_NAME)
    if path.exists():
        own = load_agent_settings(places.home)
        if label.office not in ("", own.office, *own.former):
            raise AxisError("agent.restore-other-office", got=label.office, expected=own.office)
        if label.settings.keys() - (values := _list_changed_settings(own)).keys():
            values = label.settings | values
            write_durably(path, msgspec.toml.encode(values), mode=path.stat().st_mode & 0o777)
    elif sealed and password is not None:
        with zipfile.ZipFile(io.BytesIO(_decrypt(sealed, password))) as keys:
            _extract(keys, {name: name for name in keys.namelist()}, places.home, mode=0o600)
        return True
    elif label.office:
        values = label.settings | {"office": label.office}
        write_durably(places.state / RESTORED_SETTINGS_NAME, msgspec.json.encode(values))
    return False


def _list_changed_settings(settings: AgentSettings) -> dict[str, Any]:
    default = msgspec.to_builtins(AgentSettings(url="", office=""))
    return {k: v for k, v in msgspec.to_builtins(settings).items() if v != default[k]}


def _hold_back_unsent(places: AgentFolders, spool: AgentSpool) -> AxisError | None:
    """Move files without a send job out of ``outbox``, because they may have been sent since."""
    jobs = spool.list_due(SendJob, OPEN_JOB_STATES, float("inf"))
    busy = {places.home / source.path for job in jobs for source in job.sources}
    folder = places.rejected / find_unused_name(places.rejected, "khoi phuc")
    for path in set(_list_files(places.outbox)) - busy:
        create_folder((target := folder / path.relative_to(places.outbox)).parent)
        path.replace(target)
        if path.parent != places.outbox and not any(path.parent.iterdir()):
            path.parent.rmdir()
    return AxisError("agent.restored-unsent", path=str(folder)) if folder.exists() else None


def _decrypt(sealed: bytes, password: str) -> bytes:
    """Decrypt the keys. Version 1.0.0 did not normalise the password, so each form is tried."""
    for text in dict.fromkeys([normalize("NFC", password), password, normalize("NFD", password)]):
        with suppress(InvalidToken):
            return _create_cipher(text, sealed[:_SALT_BYTES]).decrypt(sealed[_SALT_BYTES:])
    raise AxisError("agent.backup-password", expected=MIN_PASSWORD_LENGTH)


def _list_files(path: Path) -> Iterator[Path]:
    """Yield the files and the unreadable folders at or below a path.

    Links are skipped, because clerks can create them, and so are Microsoft Office's lock files.
    """
    if is_link(path) or path.name.startswith((".ticket-", "~$")):
        return
    try:
        if path.is_file():
            yield path
        with suppress(FileNotFoundError, NotADirectoryError):
            for child in sorted(path.iterdir()):
                yield from _list_files(child)
    except OSError:
        yield path


def _add_files(
    archive: zipfile.ZipFile, pipe: _Pipe, skipped: list[str], home: Path, paths: Iterable[Path]
) -> Iterator[bytes]:
    for path in paths:
        member = os.fsencode(path.relative_to(home).as_posix()).decode(errors="backslashreplace")
        if member in archive.NameToInfo:
            continue
        try:
            with (
                suppress(FileNotFoundError),  # the agent has just moved it
                open_regular_file(path) as source,
                archive.open(member, "w", force_zip64=True) as target,
            ):
                while chunk := source.read(1 << 20):
                    target.write(chunk)
                    yield pipe.take()
        except OSError:  # a program has locked it, or it is damaged
            skipped.append(member)


def _pack_keys(places: AgentFolders, settings: AgentSettings) -> bytes:
    names = ["keys", settings.trust, settings.key, settings.certificate, settings.token_file]
    names += [settings.log_key, settings.ca, settings.vxp.secret_file]
    paths = [resolve_saved_path(places.home / SETTINGS_FILE_NAME)]
    paths += [path for name in names if name for path in _list_files(places.home / name)]
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for path in dict.fromkeys(paths):
            # Revocation lists are large, and the agent downloads them again.
            if path.is_relative_to(places.home) and not {"crls", ".."} & set(path.parts):
                archive.writestr(path.relative_to(places.home).as_posix(), path.read_bytes())
    return buffer.getvalue()


def _create_cipher(password: str, salt: bytes) -> Fernet:
    key = hashlib.scrypt(password.encode(), salt=salt, n=2**17, r=8, p=1, maxmem=2**28, dklen=32)
    return Fernet(base64.urlsafe_b64encode(key))


def _extract(
    archive: zipfile.ZipFile, members: dict[str, str], home: Path, mode: int | None = None
) -> None:
    for name, member in members.items():
        if not (home / name).resolve().is_relative_to(home.resolve()) or ".." in Path(name).parts:
            raise zipfile.BadZipFile
        if not name.endswith("/"):
            with archive.open(member) as source, open_durably(home / name, mode=mode) as target:
                shutil.copyfileobj(source, target, 1 << 20)
