"""Manage the listen address and the secret of the agent's VXP API for a local eOffice."""

from __future__ import annotations

import ipaddress
import secrets
from pathlib import Path
from typing import Final

from adapters.agent.settings import AgentSettings, AgentVxpSettings
from axis.durable import create_folder, write_durably
from axis.errors import AxisError
from axis.formats.decoding import read_secret

SECRET_BYTES: Final = 32


def resolve_listen_address(
    settings: AgentVxpSettings, *, listen: str | None = None
) -> tuple[str, int] | None:
    """Return the host and port to listen on, or None if the VXP API is disabled.

    Args:
        settings: the folder's settings.
        listen: an address from the command line, which overrides the settings.

    Raises:
        AxisError: ``agent.vxp-address``: the address is invalid, or is reachable from other
            machines although the settings do not allow that.
    """
    text = listen or settings.listen
    if not text:
        return None
    host, _, port = text.rpartition(":")
    host = host.strip("[]") or "127.0.0.1"
    if not port.isascii() or not port.isdecimal() or int(port) > 65535:
        raise AxisError("agent.vxp-address", address=text[:80], reason="expected ADDRESS:PORT")
    try:
        is_loopback = ipaddress.ip_address("127.0.0.1" if host == "localhost" else host).is_loopback
    except ValueError as error:
        raise AxisError(
            "agent.vxp-address", address=text[:80], reason="the host is not an IP address"
        ) from error
    if not is_loopback and not settings.beyond:
        raise AxisError(
            "agent.vxp-address",
            address=text[:80],
            reason="the address is reachable from other machines",
        )
    return host, int(port)


def get_vxp_system_id(settings: AgentSettings) -> str:
    """Return the ``systemid`` that identifies the local eOffice in VXP requests."""
    return settings.vxp.system or settings.office


def load_or_create_secret(settings: AgentSettings, home: Path) -> bytes:
    """Return the local eOffice's API secret, creating it if it does not exist.

    Raises:
        AxisError: ``agent.settings``: the file cannot be read or written.
    """
    path = home / settings.vxp.secret_file
    try:
        if not path.exists():
            _create_secret_file(path)
        found = read_secret(path).strip()
    except OSError as error:
        reason = error.strerror or "unreadable"
        raise AxisError("agent.settings", path=str(path), reason=reason) from error
    if not found:
        raise AxisError("agent.settings", path=str(path), reason="the file is empty")
    return found


def renew_secret(settings: AgentSettings, home: Path) -> bytes:
    """Replace the local eOffice's API secret.

    A running agent uses the new secret immediately.
    """
    _create_secret_file(home / settings.vxp.secret_file)
    return load_or_create_secret(settings, home)


def _create_secret_file(path: Path) -> None:
    create_folder(path.parent, mode=0o700)
    write_durably(path, f"{secrets.token_urlsafe(SECRET_BYTES)}\n".encode(), mode=0o600)
