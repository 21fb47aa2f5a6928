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
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from cryptography.fernet import Fernet, InvalidToken

from adapters.agent.folders import AgentFolders, is_link, open_regular_file
from adapters.agent.settings import SETTINGS_FILE_NAME, AgentSettings
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from axis.durable import open_durably
from axis.errors import AxisError
from axis.formats.forms import resolve_saved_path

MIN_PASSWORD_LENGTH: Final = 12
_SPOOL: Final = ".agent/spool.db"
_KEYS: Final = "keys.encrypted"
_FOLDERS: Final = (
    *(".agent/bytes", ".agent/drafts", ".agent/paper"),
    *("outbox", "inbox", "sent", "rejected", "suspect"),
)
_SALT_BYTES: Final = 16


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
    places: AgentFolders, settings: AgentSettings, password: str | None = None
) -> Iterator[bytes]:
    """Yield a ZIP file with the registers, drafts and documents, with constant memory.

    With a password, it also has the settings, keys and trusted authorities, encrypted.

    Raises:
        AxisError: ``agent.backup-password``: the password is too short.
    """
    if password is not None and len(password) < MIN_PASSWORD_LENGTH:
        raise AxisError("agent.backup-password", expected=MIN_PASSWORD_LENGTH)
    pipe = _Pipe()
    with tempfile.TemporaryDirectory(dir=places.staging) as folder:
        with zipfile.ZipFile(pipe, "w") as archive:
            # Each step of the agent moves content from left to right, so none of it is missed.
            for name in _FOLDERS[:1]:
                yield from _add_files(archive, pipe, places.home, name)
            snapshot = Path(folder, _SPOOL)
            snapshot.parent.mkdir()
            with (
                AgentSpool(places.home / _SPOOL) as spool,
                closing(sqlite3.connect(snapshot)) as to,
            ):
                spool.connection.backup(to)
            yield from _add_files(archive, pipe, Path(folder), _SPOOL)
            for name in _FOLDERS:
                yield from _add_files(archive, pipe, places.home, name)
            if password is not None:
                salt = secrets.token_bytes(_SALT_BYTES)
                sealed = _create_cipher(password, salt).encrypt(_pack_keys(places, settings))
                archive.writestr(_KEYS, salt + sealed)
        yield pipe.take()


def restore_backup(file: Path, places: AgentFolders, password: str | None = None) -> bool:
    """Restore a backup into a folder without documents. Return whether it restored the keys.

    The caller must hold the folder's lock. An enrolled folder keeps its own keys.

    Raises:
        AxisError: the folder is in use or too small, or the file or the password is wrong.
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
        with zipfile.ZipFile(file) as archive:
            size, free = (
                sum(e.file_size for e in archive.infolist()),
                shutil.disk_usage(places.home).free,
            )
            if size > free:
                raise AxisError("agent.no-room", got=free, expected=size)
            if archive.testzip() or not archive.getinfo(_SPOOL):
                raise zipfile.BadZipFile
            is_enrolled = resolve_saved_path(places.home / SETTINGS_FILE_NAME).exists()
            has_keys = password is not None and _KEYS in archive.namelist() and not is_enrolled
            if has_keys:
                sealed = archive.read(_KEYS)
                cipher = _create_cipher(password or "", sealed[:_SALT_BYTES])
                with zipfile.ZipFile(io.BytesIO(cipher.decrypt(sealed[_SALT_BYTES:]))) as keys:
                    _extract(keys, keys.namelist(), places.home, mode=0o600)
            known = tuple(f"{name}/" for name in _FOLDERS)
            _extract(archive, [n for n in archive.namelist() if n.startswith(known)], places.home)
            _extract(archive, [_SPOOL], places.home)  # last, so that a failed run can be repeated
    except InvalidToken as error:
        raise AxisError("agent.backup-password", expected=MIN_PASSWORD_LENGTH) from error
    except (zipfile.BadZipFile, zlib.error, KeyError, RuntimeError, EOFError) as error:
        raise AxisError("agent.backup-damaged", path=str(file)) from error
    return has_keys


def _list_files(path: Path) -> Iterator[Path]:
    """Yield the files at or below a path. Links are skipped, because clerks can create them."""
    if is_link(path) or path.name.startswith(".ticket-"):
        return
    if path.is_file():
        yield path
    with suppress(FileNotFoundError, NotADirectoryError):
        for child in sorted(path.iterdir()):
            yield from _list_files(child)


def _add_files(archive: zipfile.ZipFile, pipe: _Pipe, home: Path, name: str) -> Iterator[bytes]:
    for path in _list_files(home / name):
        member = os.fsencode(path.relative_to(home).as_posix()).decode(errors="backslashreplace")
        if member in archive.NameToInfo:
            continue
        with (
            suppress(FileNotFoundError),  # the agent has just moved it
            open_regular_file(path) as source,
            archive.open(member, "w", force_zip64=True) as target,
        ):
            while chunk := source.read(1 << 20):
                target.write(chunk)
                yield pipe.take()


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
    archive: zipfile.ZipFile, names: list[str], home: Path, mode: int | None = None
) -> None:
    for name in names:
        if not (home / name).resolve().is_relative_to(home.resolve()) or ".." in Path(name).parts:
            raise zipfile.BadZipFile
        if not name.endswith("/"):
            with archive.open(name) as source, open_durably(home / name, mode=mode) as target:
                shutil.copyfileobj(source, target, 1 << 20)
