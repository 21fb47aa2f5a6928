"""Decide whether root may act on settings that the service could have written.

A few values direct root or the database's account. Each must be the package's standard, give the
service nothing new, or be confirmed by root. Root confirms a whole file by owning it.
"""

from __future__ import annotations

import hashlib
import json
import os
import pwd
import re
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final
from urllib.parse import unquote, urlsplit

from axis.durable import open_durably, write_durably
from axis.errors import AxisError
from axis.formats.forms import read_form
from axis.ledger.tokenuri import is_token_uri, parse_token_uri
from axis.operations.backup.folder import (
    ROOT_ACCOUNT,
    BackupFolder,
    is_secret_name,
    list_named_paths,
)
from axis.privileges import act_as, can_change, can_replace, find_owner, is_root
from axis.services.accounts.os_groups import SERVICE_ACCOUNT
from axis.settings import Settings
from axis.store.engine import parse_database_url

CONFIG: Final = Path("/etc/axis/axis.toml")
HOME: Final = Path("/var/lib/axis")
LOOPBACK: Final = ("127.0.0.1", "localhost", "::1")
SYSTEM_FOLDERS: Final = ("/boot", "/dev", "/etc", "/opt", "/proc", "/root", "/run", "/sys", "/usr")
#: In the backup folder: the values that root has last worked with.
_RECORD: Final = "installation.json"
#: Other options of a database URL can load a library, or change the role. Values are plain,
#: because they reach root's files and programs.
_HARMLESS_OPTION: Final = re.compile(
    r"(host|port|target_session_attrs|\w+_timeout|keepalives\w*|application_name)=[\w./,: -]*"
    r"|ssl(mode|cert|key|rootcert|crl)=[\w./ -]*"
)


def require_confirmed(
    settings: Settings,
    service: pwd.struct_passwd,
    config: Path | None,
    *,
    confirmed: Collection[tuple[str, str]] = (),
    unused: Collection[str] = (),
    connection: Mapping[str, str] = os.environ,
    code: str = "settings.unconfirmed",
) -> None:
    """Raise ``code`` with the values that root has yet to confirm.

    Args:
        settings: the untrusted settings.
        service: the account that could write them.
        config: their file.
        confirmed: names and values that root has given.
        unused: names of values that the caller neither uses nor keeps.
        connection: root's own variables for PostgreSQL's tools.
        code: the error, whose hint explains how to confirm.
    """
    doubts = [
        f"{name} = {value!r}"
        for name, (value, is_harmless) in _list_values(
            settings, service, config, connection
        ).items()
        if value and name not in unused and (name, value) not in confirmed and not is_harmless()
    ]
    if doubts:
        raise AxisError(code, path=str(config), account=service.pw_name, values=", ".join(doubts))


def parse_file_values(content: bytes, path: Path) -> Settings:
    """Return a file's own settings. A variable or a drill's marker would hide some of them."""
    return read_form(Settings, content, code="settings.invalid", source=str(path))


def write_settings(path: Path, content: bytes, service: pwd.struct_passwd) -> None:
    """Save confirmed settings in a new file, which the service can read but not change."""
    with open_durably(path, mode=0o640) as file:
        os.fchown(file.fileno(), 0, service.pw_gid)
        file.write(content)


@act_as(ROOT_ACCOUNT)  # the caller may be acting as the database's account
def write_record(backup: BackupFolder, config: Path | None) -> None:
    """Keep root's confirmation in the backup, for a machine that has lost its settings."""
    if not is_root() or can_replace(backup.service, path := backup.path / _RECORD):
        return
    known = read_record(backup.path, backup.service)
    values = _list_values(backup.settings, backup.service, config, {})
    record = {name: value for name, (value, _) in values.items()}
    if config and can_change(backup.service, config):
        record = {"home": record["home"]} if values["home"][1]() else {}
    elif config:
        record["modified"] = str(config.stat().st_mtime)
        # A reader cannot test a guessed password, because the share lacks the file's recipient.
        record["sha256"] = hashlib.sha256(config.read_bytes()).hexdigest()
    record |= {"account": backup.service.pw_name, "settings": str(config or "")}
    record["data"] = _find_data_folder(backup) or known.get("data", "")
    if record != known:
        with suppress(OSError):  # without the record, a restore asks for the confirmation
            write_durably(path, json.dumps(record).encode(), mode=0o600)


def _find_data_folder(backup: BackupFolder) -> str:
    """Return the folder that the newest generation names, if it is really PostgreSQL's."""
    with suppress(OSError, ValueError):
        with act_as(backup.database_account):
            data = max(backup.base.glob("[0-9]*Z/data-folder")).read_text()
        if data and not backup.sqlite and find_owner(Path(data)) == backup.database_account:
            return data
    return ""


def read_record(folder: Path, writer: pwd.struct_passwd) -> dict[str, str]:
    """Return root's record, unless the account that wrote the backup could have changed it."""
    with suppress(OSError, ValueError, TypeError):
        if not can_change(writer, path := folder / _RECORD) and path.lstat().st_uid == 0:
            return dict(json.loads(path.read_bytes()))
    return {}


def _list_values(
    settings: Settings,
    service: pwd.struct_passwd,
    config: Path | None,
    connection: Mapping[str, str],
) -> dict[str, tuple[str, Callable[[], object]]]:
    """Return each value that directs root, without passwords, and a test that it is harmless."""
    home, backup = settings.path(""), settings.path(settings.backup.path)
    url, broker = parse_database_url(settings.database_url), urlsplit(settings.amqp.url)
    is_sqlite, key = url.drivername.startswith("sqlite"), settings.notary.key
    library = str(parse_token_uri(key).module) if is_token_uri(key) else ""
    beside = sorted(p for p in list_named_paths(settings) if config and p.parent == config.parent)
    options = [f"{name}={value}" for name, all_ in url.normalized_query.items() for value in all_]
    host, port = url.host or "", str(url.port or 5432)

    def is_known_server() -> bool:
        if (host, port) == (connection.get("PGHOST"), connection.get("PGPORT", "5432")):
            return True
        # Every account can listen on a port, but only PostgreSQL's can create this socket.
        is_known = port == "5432" or Path(f"/run/postgresql/.s.PGSQL.{port}").exists()
        return host in ("", *LOOPBACK) and is_known

    def is_own_role() -> bool:
        given = connection.get("PGUSER"), connection.get("PGPASSWORD", "?")
        return (
            url.username in (SERVICE_ACCOUNT, service.pw_name)
            or (url.username, url.password) == given
        )

    def is_own_broker() -> bool:
        is_local = broker.netloc.rpartition("@")[2].removesuffix(":5672") in LOOPBACK
        is_default = settings.amqp.url == Settings().amqp.url
        return not is_local or is_default or broker.username == broker.path[1:] == SERVICE_ACCOUNT

    def has_files() -> bool:
        with act_as(service):
            return all(is_secret_name(path) or os.access(path, os.R_OK) for path in beside)

    return {
        "home": (str(home), lambda: _is_own_home(home, service)),
        "[backup] path": (
            settings.backup.path and str(backup),
            lambda: _is_own_backup(backup, service, is_sqlite=is_sqlite),
        ),
        "[database] server": ("" if is_sqlite else f"{host}:{port}", is_known_server),
        "[database] role": (url.username or "", is_own_role),
        "[database] name": (
            "" if is_sqlite else url.database or "",
            lambda: re.fullmatch(r"[\w-]+", str(url.database)),
        ),
        **{
            f"[{name}] url": (
                "".join(c for c in unquote(text) if not c.isprintable()),
                lambda: False,
            )
            for name, text in (("database", settings.database_url), ("amqp", settings.amqp.url))
        },
        "[database] options": (
            " ".join(re.sub(r"(?s)password=.*", "password", option) for option in options),
            lambda: all(map(_HARMLESS_OPTION.fullmatch, options)),
        ),
        "[amqp] account": (f"{broker.username}{broker.path}", is_own_broker),
        "[hub] management": (  # setup makes a missing user of this name RabbitMQ's administrator
            manager := urlsplit(settings.hub.management).username or "",
            lambda: manager == broker.username or broker.hostname not in LOOPBACK,
        ),
        "[notary] key": (library, lambda: not can_change(service, Path(library))),
        "files": (
            " ".join(path.name for path in beside),
            lambda: can_replace(service, beside[0]) or has_files(),
        ),
    }


def _is_own_home(home: Path, service: pwd.struct_passwd) -> bool:
    """Return whether a home is the service's for good. Its owner tells root whom to act as."""
    is_standard = (service.pw_name, home) == (SERVICE_ACCOUNT, HOME)
    return is_standard or (find_owner(home) == service and not can_replace(service, home))


def _is_own_backup(path: Path, service: pwd.struct_passwd, *, is_sqlite: bool) -> bool:
    """Return whether a folder is the service's, has its backup, or is an empty place for one."""
    if can_replace(service, path / "files"):
        return ".." not in path.parts
    with suppress(OSError, KeyError), act_as(service):
        if not (path / "files").exists():
            is_system = any(map(path.resolve().is_relative_to, (*SYSTEM_FOLDERS, "/var/lib")))
            return not is_system and {entry.name for entry in path.iterdir()} <= {"lost+found"}
        database = service if is_sqlite else pwd.getpwnam("postgres")
        owners = {path / "files": service, path / "base": database, path / "wal": database}
        return all(p.stat().st_uid == owner.pw_uid for p, owner in owners.items() if p.exists())
    return False
