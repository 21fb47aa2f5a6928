"""Back up the folder of a running agent as one ZIP file."""

from __future__ import annotations

import base64
import hashlib
import io
import os
import secrets
import sqlite3
import zipfile
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final
from unicodedata import normalize

import msgspec
from cryptography.fernet import Fernet

from adapters.agent.document_folders import list_outlying_folders
from adapters.agent.folders import (
    AgentFolders,
    is_link,
    open_regular_file,
)
from adapters.agent.settings import (
    SETTINGS_FILE_NAME,
    AgentSettings,
)
from adapters.agent.spool import (
    AgentSpool,
)
from axis.durable import TEMPORARY_NAME
from axis.errors import AxisError
from axis.formats.forms import resolve_saved_path

MIN_PASSWORD_LENGTH: Final = 12
SPOOL_MEMBER: Final = ".agent/spool.db"
KEYS_MEMBER: Final = "keys.encrypted"
LABEL_MEMBER: Final = "backup.json"
#: The spool's key for the time of the last backup that is known to be on a disk.
LAST_BACKUP_KEY: Final = "last backup"
#: These settings belong to one enrollment or one machine, and a proxy's URL can have a password.
_ENROLLMENT_SETTINGS: Final = (
    *("url", "office", "token_file", "ca", "proxy"),
    *("certificate", "key", "pkcs11", "trust", "log_key"),
)
SAVED_FOLDERS: Final = (
    *(".agent/bytes", ".agent/drafts", ".agent/paper"),
    *("outbox", "inbox", "sent", "rejected", "suspect"),
)
SALT_BYTES: Final = 16
_SELECT_TARGETS: Final = """select json_extract(cast(value as text), '$.target')
    from (select value from job union all select value from delivery)"""


class BackupLabel(msgspec.Struct, frozen=True, kw_only=True):
    """The office, time and settings of a backup."""

    office: str
    made_at: datetime
    settings: dict[str, Any] = {}  #: those that differ from the defaults and outlast an enrollment
    skipped: list[str] = []  #: the files that could not be read
    staff_folders: list[str] = []  #: the top-level folders with documents that staff have created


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
    with places.open_scratch_folder() as folder:
        with zipfile.ZipFile(pipe, "w") as archive:
            add = partial(_add_files, archive, pipe, skipped)
            # Each step of the agent moves content from left to right, so none of it is missed.
            yield from add(places.home, list_files(places.bytes))
            filed = {path.name for each in (places.inbox, places.sent) for path in each.iterdir()}
            outlying = list_outlying_folders(places.home)
            snapshot = Path(folder, SPOOL_MEMBER)
            snapshot.parent.mkdir()
            with (
                AgentSpool(places.home / SPOOL_MEMBER) as spool,
                closing(sqlite3.connect(snapshot)) as to,
            ):
                spool.connection.backup(to)
                filed.update(row[0] for row in to.execute(_SELECT_TARGETS))
            yield from add(Path(folder), [snapshot])
            for name in SAVED_FOLDERS:
                # A document's folder that is newer than the snapshot would be filed a second time.
                paths = list_files(places.home / name)
                if name in ("inbox", "sent"):
                    paths = (p for p in paths if filed & set(p.relative_to(places.home).parts[1:2]))
                yield from add(places.home, paths)
            # Only documents are taken from other folders, because those may also hold keys.
            for path in outlying:
                yield from add(places.home, list_files(path))
            tops = {_name_member(path, places.home).partition("/")[0] for path in outlying}
            changed = list_changed_settings(settings)
            values = {k: v for k, v in changed.items() if k not in _ENROLLMENT_SETTINGS}
            label = BackupLabel(
                office=settings.office,
                made_at=made_at,
                settings=values,
                skipped=skipped,
                staff_folders=sorted(tops),
            )
            archive.writestr(LABEL_MEMBER, msgspec.json.encode(label))
            if password is not None:
                salt = secrets.token_bytes(SALT_BYTES)
                cipher = create_cipher(normalize("NFC", password), salt)
                archive.writestr(KEYS_MEMBER, salt + cipher.encrypt(_pack_keys(places, settings)))
        yield pipe.take()


def list_changed_settings(settings: AgentSettings) -> dict[str, Any]:
    """Return the settings that differ from their defaults."""
    default = msgspec.to_builtins(AgentSettings(url="", office=""))
    return {k: v for k, v in msgspec.to_builtins(settings).items() if v != default[k]}


def list_files(path: Path) -> Iterator[Path]:
    """Yield the files and the unreadable folders at or below a path.

    Links are skipped, because clerks can create them, and so are lock files and temporary files.
    """
    if (
        is_link(path)
        or path.name.startswith((".ticket-", "~$"))
        or TEMPORARY_NAME.fullmatch(path.name)
    ):
        return
    try:
        if path.is_file():
            yield path
            return
        with suppress(FileNotFoundError, NotADirectoryError):
            for child in sorted(path.iterdir()):
                yield from list_files(child)
    except OSError:
        yield path


def _name_member(path: Path, home: Path) -> str:
    return os.fsencode(path.relative_to(home).as_posix()).decode(errors="backslashreplace")


def _add_files(
    archive: zipfile.ZipFile, pipe: _Pipe, skipped: list[str], home: Path, paths: Iterable[Path]
) -> Iterator[bytes]:
    for path in paths:
        member = _name_member(path, home)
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
    paths += [path for name in names if name for path in list_files(places.home / name)]
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for path in dict.fromkeys(paths):
            # Revocation lists are large, and the agent downloads them again.
            if path.is_relative_to(places.home) and not {"crls", ".."} & set(path.parts):
                archive.writestr(path.relative_to(places.home).as_posix(), path.read_bytes())
    return buffer.getvalue()


def create_cipher(password: str, salt: bytes) -> Fernet:
    """Return the cipher for the keys in a backup."""
    key = hashlib.scrypt(password.encode(), salt=salt, n=2**17, r=8, p=1, maxmem=2**28, dklen=32)
    return Fernet(base64.urlsafe_b64encode(key))
