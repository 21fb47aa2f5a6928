"""Validate the administrator's answers before the machine is changed."""

from __future__ import annotations

import errno
import os
import pwd
import re
import shutil
import ssl
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from fnmatch import fnmatch
from pathlib import Path
from tempfile import NamedTemporaryFile, TemporaryDirectory
from typing import Final
from urllib.parse import urlsplit

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from axis.directory.provinces import PROVINCE_TILES
from axis.errors import AxisError
from axis.formats.bounded import SMALL_FILE_BYTES, check_file_size
from axis.formats.spelling import fold_diacritics
from axis.operations.backup.confirmation import SYSTEM_FOLDERS
from axis.operations.backup.share import probe_folder
from axis.operations.setup.administrators import list_departed
from axis.privileges import act_as, can_replace
from axis.settings import Settings
from axis.trust.certificates import parse_certificates

_HOST_PATTERN: Final = r"(?=.{1,253}$)((?!-)[a-z0-9-]{1,63}(?<!-)(\.(?!$)|$))+"
#: The services cannot write to these folders, or the folders are lost with what they would save.
_UNSUITABLE_FOLDERS: Final = (
    *(*SYSTEM_FOLDERS, "/home"),
    *("/tmp", "/var/tmp", "/var/lib/axis", "/var/lib/postgresql", "/srv/axis"),  # noqa: S108
)
_FIRST_PERSONAL_UID: Final = 1000


def parse_host(text: str) -> str:
    """Return a host name or an IPv4 address in lower case."""
    if not re.fullmatch(_HOST_PATTERN, host := text.strip().lower()):
        raise AxisError("setup.host", got=text)
    return host


def parse_province(text: str) -> str:
    """Return the name of the province with this code or name, or "" for the national axis."""
    key = re.sub(r"^(tinh|thanh pho|tp|000 00 00) ", "", fold_diacritics(text).strip())
    provinces = [tile for tile in PROVINCE_TILES if not tile.part_of]
    for tile in provinces:
        if key.replace("hcm", "ho chi minh") in (tile.code.lower(), fold_diacritics(tile.name)):
            return tile.name
    if key in ("national", "quoc gia"):
        return ""
    names = ", ".join(sorted(f"{tile.code} {tile.name}" for tile in provinces))
    raise AxisError("setup.province", got=text, names=names)


def parse_administrators(text: str) -> tuple[str, ...]:
    """Return the names of two personal accounts, which need not exist yet."""
    names = tuple(text.replace(",", " ").split())
    is_valid = len(names) == len(set(names)) == 2
    for name in names:
        if name in list_departed():
            raise AxisError("setup.administrator-departed", account=name)
        is_valid &= bool(re.fullmatch(r"[a-z][a-z0-9_.-]{0,31}", name))
        with suppress(KeyError, ValueError):
            account = pwd.getpwnam(name)
            is_valid &= account.pw_uid >= _FIRST_PERSONAL_UID and "nologin" not in account.pw_shell
    if not is_valid:
        raise AxisError("setup.administrators", got=text)
    return names


def parse_backup_folder(text: str, *, is_new: bool, user: str = "axis") -> Path:
    """Return a folder that the services can use. A new axis needs one without another backup."""
    path = Path(text.strip())
    if not path.is_absolute() or not re.fullmatch(r"[\w./+-]+", str(path := path.resolve())):
        raise AxisError("setup.backup-folder", path=text)
    if path == path.parent or any(map(path.is_relative_to, _UNSUITABLE_FOLDERS)):
        raise AxisError("setup.backup-folder", path=text)
    if (problem := probe_folder(path).problem) not in ("", os.strerror(errno.ENOENT)):
        raise AxisError("setup.backup-folder", path=f"{text}: {problem}")
    if can_replace(pwd.getpwnam(user), path / "base"):
        raise AxisError("settings.unprotected", path=str(path), account=user)
    try:  # a file server may refuse to give folders to the services' accounts
        with TemporaryDirectory(dir=find_existing_folder(path)) as probe:
            shutil.chown(probe, user)
            # A Windows share reports success, but keeps neither owners nor modes.
            if (
                Path(probe).stat().st_uid != pwd.getpwnam(user).pw_uid
                or Path(probe).stat().st_mode & 0o077
            ):
                raise PermissionError(errno.EPERM, "it does not keep file owners and modes")
            with act_as(pwd.getpwnam(user)):
                Path(probe, "probe").touch()
    except OSError as error:
        raise AxisError("setup.backup-folder", path=f"{text}: {error.strerror}") from error
    if is_new:
        refuse_existing_backup(path)
    return path


def find_existing_folder(path: Path) -> Path:
    """Return a path, or its nearest parent that exists."""
    return next(folder for folder in (path, *path.parents) if folder.exists())


def parse_file(text: str) -> Path:
    """Return the path of an existing file, as it is typed at a prompt."""
    if not os.path.isfile(path := os.path.expanduser(text.strip())):  # noqa: PTH111, PTH113
        raise AxisError("setup.file-missing", path=path)
    return Path(path)


def refuse_existing_backup(path: Path) -> None:
    """Refuse to start an empty axis where a lost one should be restored."""
    if any(any(path.glob(f"{name}/[!.]*")) for name in ("files", "base", "wal")):
        raise AxisError("setup.backup-exists", path=str(path))


def require_same_answers(
    given: Mapping[str, str | None], settings: Settings, administrators: set[str]
) -> None:
    """Refuse an option that contradicts the settings, instead of ignoring it."""
    host, province, backup = given["host"], given["province"], given["backup"]
    name, folder = settings.console.name, settings.backup.path
    conflicts = {
        "--host": host and parse_host(host) != urlsplit(settings.gateway.url).hostname,
        "--province": province
        and name not in (Settings().console.name, build_name(parse_province(province))),
        "--backup": backup and folder and Path(backup).resolve() != settings.path(folder).resolve(),
        "--admins": len(administrators) > 1
        and given["admins"]
        and {*given["admins"].replace(",", " ").split()} - administrators,
        "--database-url": given["database_url"] not in (None, settings.database.url),
        "--amqp-url": given["amqp_url"] not in (None, settings.amqp.url),
    }
    if options := [option for option in conflicts if conflicts[option]]:
        raise AxisError("setup.conflict", options=", ".join(options))


def build_name(province: str) -> str:
    """Return the name of a province's axis, or of the national one."""
    return f"{Settings().console.name} {province or 'quốc gia'}"


def load_tls_files(certificate: Path, key: Path, host: str) -> tuple[bytes, bytes]:
    """Return the chain, with the server's certificate first, and the private key as PEM.

    Raises:
        AxisError: the files are unusable, do not belong together, or are not valid for the host.
    """
    try:
        for path in (certificate, key):
            check_file_size(path, SMALL_FILE_BYTES)
        chain = parse_certificates(certificate.read_bytes(), source=str(certificate))
        private = serialization.load_pem_private_key(key.read_bytes(), None)
    except (AxisError, OSError, ValueError, TypeError) as error:
        raise AxisError("setup.tls-key", certificate=str(certificate), key=str(key)) from error
    chain.sort(key=lambda item: item.public_key() != private.public_key())
    if (leaf := chain[0]).public_key() != private.public_key():
        raise AxisError("setup.tls-key", certificate=str(certificate), key=str(key))
    names: list[str] = []
    with suppress(x509.ExtensionNotFound):
        extension = leaf.extensions.get_extension_for_class(x509.SubjectAlternativeName)
        names = [str(name.value).lower() for name in extension.value]
    start, end = leaf.not_valid_before_utc, leaf.not_valid_after_utc
    is_named = any(fnmatch(host, name) and host.count(".") == name.count(".") for name in names)
    if not is_named or not start <= datetime.now(UTC) <= end:
        period = f"{start:%Y-%m-%d} – {end:%Y-%m-%d}"
        raise AxisError("setup.tls-name", host=host, names=", ".join(names) or "–", period=period)
    pem = serialization.Encoding.PEM
    certificates = b"".join(item.public_bytes(pem) for item in chain)
    secret = private.private_bytes(
        pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    with NamedTemporaryFile(buffering=0) as file:  # OpenSSL also refuses weak keys for nginx
        file.write(certificates + secret)
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(file.name)
        except ssl.SSLError as error:
            raise AxisError("setup.tls-weak", reason=error.reason) from error
    return certificates, secret
