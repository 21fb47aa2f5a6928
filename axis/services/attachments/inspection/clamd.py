"""Scan files with ClamAV's daemon, through its ``INSTREAM`` command."""

from __future__ import annotations

import socket
import struct
import time
from collections.abc import Iterable
from typing import Final

from axis.envelope.findings import AttachmentFinding, FindingCode
from axis.errors import AxisError

#: After a failure the daemon is skipped for this long, so that a hung daemon delays few packages.
_FAILURE_PAUSE_S: Final = 4.0
_MAX_REPLY_BYTES: Final = 4096


class ClamdScanner:
    """A client for the ClamAV daemon that opens one connection per request.

    Args:
        address: the path of a Unix socket, or ``HOST:PORT``.
        timeout_s: how long the daemon may take to accept data or to answer.
    """

    def __init__(self, address: str, *, timeout_s: float) -> None:
        self._address = address
        self._timeout_s = timeout_s
        self._failure: tuple[float, str] | None = None

    def read_version(self) -> str:
        """Return the versions of the ClamAV daemon and its virus database.

        Raises:
            AxisError: ``attachment.scanner-unavailable``: the daemon does not answer.
        """
        try:
            with self._connect() as connection:
                connection.sendall(b"zVERSION\0")
                reply = _read_reply(connection)
        except OSError as error:
            raise self._record_failure(error.strerror or str(error)) from error
        if not reply:
            raise self._record_failure("the scanner closed the connection without responding")
        return reply

    def scan(self, pieces: Iterable[bytes]) -> AttachmentFinding | None:
        """Scan a file for malware and return the finding, or None if the file is clean.

        None is returned only if the daemon has scanned the whole file.

        Raises:
            AxisError: ``attachment.scanner-unavailable``: the daemon does not answer.
        """
        if self._failure is not None and time.monotonic() < self._failure[0] + _FAILURE_PAUSE_S:
            raise AxisError(
                "attachment.scanner-unavailable", address=self._address, reason=self._failure[1]
            )
        try:
            connection = self._connect()
        except OSError as error:
            raise self._record_failure(error.strerror or str(error)) from error
        with connection:
            reply = _stream_file(connection, pieces)
        if reply == "stream: OK":
            return None
        if reply.endswith(" FOUND"):
            name = reply.removeprefix("stream: ").removesuffix(" FOUND")
            is_partial = name.startswith(("Heuristics.Limits.", "Heuristics.Encrypted."))
            code = FindingCode.NOT_SCANNED if is_partial else FindingCode.MALWARE
            return AttachmentFinding(code, name)
        self.read_version()  # if the daemon still answers, the cause is this file
        return AttachmentFinding(FindingCode.NOT_SCANNED, reply or "no answer")

    def _connect(self) -> socket.socket:
        host, _, port = self._address.rpartition(":")
        if "/" not in self._address and port.isdecimal():
            return socket.create_connection((host.strip("[]"), int(port)), self._timeout_s)
        connection = socket.socket(socket.AF_UNIX)
        try:
            connection.settimeout(self._timeout_s)
            connection.connect(self._address)
        except OSError:
            connection.close()
            raise
        return connection

    def _record_failure(self, reason: str) -> AxisError:
        self._failure = time.monotonic(), reason
        return AxisError("attachment.scanner-unavailable", address=self._address, reason=reason)


def _stream_file(connection: socket.socket, pieces: Iterable[bytes]) -> str:
    """Send a file to the ClamAV daemon and return its reply, which may be empty."""
    try:
        try:
            connection.sendall(b"zINSTREAM\0")
            for piece in filter(None, pieces):  # an empty piece would end the file
                connection.sendall(struct.pack(">I", len(piece)) + piece)
            connection.sendall(bytes(4))
        except ConnectionError:
            pass  # above its size limit, the daemon answers early and closes the connection
        return _read_reply(connection)
    except OSError:
        return ""


def _read_reply(connection: socket.socket) -> str:
    reply = b""
    while b"\0" not in reply and len(reply) < _MAX_REPLY_BYTES and (piece := connection.recv(1024)):
        reply += piece
    return reply.partition(b"\0")[0].decode(errors="replace").strip()
