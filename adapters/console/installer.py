"""Offer the Windows installer of the office agent for download."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from adapters.console.request import ConsoleRequest
from adapters.web.response import FileDownload
from axis.errors import AxisError


@dataclass(frozen=True, slots=True)
class AgentInstaller:
    """An installer's file, with its size in bytes and its SHA-256 in hexadecimal."""

    path: Path
    size: int
    sha256: str


def find_installer(request: ConsoleRequest) -> AgentInstaller | None:
    """Return the newest ``.exe`` file in the configured folder, or None unless it is readable."""
    settings = request.installation.settings
    try:
        paths = settings.path(settings.console.installer_folder).glob("[!.]*.[eE][xX][eE]")
        path = max(filter(Path.is_file, paths), key=lambda p: (p.stat().st_mtime_ns, p.name))
        return _read_installer(path, path.stat().st_size, path.stat().st_ctime_ns)
    except (OSError, ValueError):
        return None


@lru_cache(maxsize=1)
def _read_installer(path: Path, size: int, _changed_ns: int) -> AgentInstaller:
    with path.open("rb") as file:
        return AgentInstaller(path, size, hashlib.file_digest(file, "sha256").hexdigest())


def download_installer(request: ConsoleRequest) -> FileDownload:
    """Stream the installer from its folder."""
    if (installer := find_installer(request)) is None:
        raise AxisError("console.installer-missing")
    return FileDownload(
        prepare=lambda _: installer.path, media="application/octet-stream", is_static=True
    )
