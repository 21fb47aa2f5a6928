"""Start and check the sessions of the web mailbox.

Anyone who can write to ``outbox`` can already send documents, so that is the permission that a
session requires. ``axis agent open`` proves it by creating a hidden file that is named after the
digest of a random ticket. The browser presents the ticket, and the agent deletes the file.
"""

from __future__ import annotations

import hashlib
import http.client
import secrets
import time
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from adapters.agent.folders import AgentFolders, write_file_atomically
from axis.errors import AxisError

LOOPBACK_ADDRESS: Final = "127.0.0.1"
SESSION_LIFETIME_S: Final = 12 * 3600
TICKET_LIFETIME_S: Final = 120
_TICKET_PREFIX: Final = ".ticket-"
_ADDRESS_FILE_NAME: Final = ".mailbox-address"


def create_signin_link(places: AgentFolders, *, lifetime_s: int = TICKET_LIFETIME_S) -> str:
    """Return a link that starts one session in the running agent's mailbox.

    Raises:
        AxisError: ``agent.not-running``: no agent serves a mailbox for this folder.
        AxisError: ``agent.no-access``: this account cannot write to ``outbox``.
    """
    ticket = f"{int(time.time()) + lifetime_s}-{secrets.token_urlsafe(24)}"
    try:
        port, instance = read_address(places)
        if not port or _fetch_instance(port) != instance:
            raise AxisError("agent.not-running", path=str(places.home))
        _get_ticket_file(places, ticket).touch()
    except PermissionError as error:
        raise AxisError("agent.no-access", path=str(places.outbox)) from error
    return f"http://{LOOPBACK_ADDRESS}:{port}/open?ticket={ticket}"


def read_address(places: AgentFolders) -> tuple[int, str]:
    """Return the port and the instance id of the last mailbox, or 0 and an empty text."""
    try:
        port, instance = (places.home / _ADDRESS_FILE_NAME).read_text(encoding="ascii").split()
        return int(port) % 65536, instance
    except (FileNotFoundError, ValueError):
        return 0, ""


def write_address(places: AgentFolders, port: int, instance: str) -> None:
    """Publish the mailbox's port, and the id that tells it from other programs on that port."""
    write_file_atomically(places.home / _ADDRESS_FILE_NAME, f"{port} {instance}\n".encode())


class SessionStore:
    """The sessions of one agent. They survive a restart, and only their digests are stored."""

    def __init__(self, places: AgentFolders) -> None:
        """Open the store, and invalidate the tickets that were issued before this start."""
        self._places = places
        self._folder = places.state / "sessions"
        self._folder.mkdir(exist_ok=True)
        root_file = places.state / "mailbox-root"
        if not root_file.exists():
            write_file_atomically(root_file, f"/s/{secrets.token_hex(16)}".encode())
        #: The secret path of the pages. Browsers send a cookie to every port, but only in its path.
        self.root = root_file.read_text(encoding="ascii")
        for path in places.outbox.glob(f"{_TICKET_PREFIX}*"):
            with suppress(OSError):
                path.unlink()

    def redeem_ticket(self, ticket: str) -> str | None:
        """Use up a ticket and return a new session's secret, or None if the ticket is invalid."""
        try:
            _get_ticket_file(self._places, ticket).unlink()
            if int(ticket.partition("-")[0]) < time.time():
                return None
        except (OSError, ValueError):
            return None
        for path in self._folder.iterdir():
            if not _is_current(path):
                path.unlink(missing_ok=True)
        secret = secrets.token_urlsafe(32)
        (self._folder / _hash(secret)).touch()
        return secret

    def is_valid(self, secret: str) -> bool:
        """Return whether a secret belongs to a session that has not ended."""
        return _is_current(self._folder / _hash(secret))

    def end(self, secret: str) -> None:
        """End a session."""
        (self._folder / _hash(secret)).unlink(missing_ok=True)


def derive_form_token(secret: str) -> str:
    """Return the token that a session's forms must include."""
    return _hash(f"form {secret}")


def _is_current(session_file: Path) -> bool:
    try:
        return time.time() - session_file.stat().st_mtime < SESSION_LIFETIME_S
    except FileNotFoundError:
        return False


def _fetch_instance(port: int) -> str | None:
    try:
        with closing(http.client.HTTPConnection(LOOPBACK_ADDRESS, port, timeout=10)) as connection:
            connection.request("GET", "/instance")
            return connection.getresponse().read(100).decode("latin-1")
    except (OSError, http.client.HTTPException):
        return None


def _get_ticket_file(places: AgentFolders, ticket: str) -> Path:
    return places.outbox / f"{_TICKET_PREFIX}{_hash(ticket)}"


def _hash(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()
