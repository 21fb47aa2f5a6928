"""Scan files with ClamAV's daemon, through its ``INSTREAM`` command."""

from __future__ import annotations

import socket
import struct
import time
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from axis.envelope.findings import AttachmentFinding, FindingCode
from axis.errors import AxisError

#: After a failure the daemon is skipped for this long, so that a hung daemon delays few packages.
_FAILURE_PAUSE_S: Final = 4.0
#: ClamAV ends a scan after 120 seconds by default.
_MAX_PATIENCE_S: Final = 130.0
_MAX_REPLY_BYTES: Final = 4096


class ClamdScanner:
    """A client for the ClamAV daemon that opens one connection per request.

    Args:
        address: the path of a Unix socket, or ``HOST:PORT``.
        timeout_s: how long the daemon may take to accept data or to show that it is alive.
    """

    def __init__(self, address: str, *, timeout_s: float) -> None:
        self._address = address
        self._timeout_s = timeout_s
        self._patience_s = 2 * timeout_s  #: for one scan; it doubles whenever it is exceeded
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

        Only the daemon's own verdict is a finding. A timeout or an error is never the file's fault.

        Raises:
            AxisError: ``attachment.scanner-unavailable``: the daemon gives no verdict now.
        """
        if self._failure is not None and time.monotonic() < self._failure[0] + _FAILURE_PAUSE_S:
            raise AxisError(
                "attachment.scanner-unavailable", address=self._address, reason=self._failure[1]
            )
        try:
            with self._connect() as connection:
                _send_file(connection, pieces)
                reply = self._wait_for_reply(connection)
        except OSError as error:
            raise self._record_failure(error.strerror or str(error)) from error
        if reply == "stream: OK":
            return None
        if reply.endswith(" FOUND") and "Limits.Exceeded.MaxScanTime" not in reply:
            name = reply.removeprefix("stream: ").removesuffix(" FOUND")
            is_partial = name.startswith(("Heuristics.Limits.", "Heuristics.Encrypted."))
            code = FindingCode.NOT_SCANNED if is_partial else FindingCode.MALWARE
            return AttachmentFinding(code, name)
        if "size limit exceeded" in reply:
            return AttachmentFinding(FindingCode.NOT_SCANNED, reply)
        # Other files may still pass, so the daemon is not skipped.
        reason = reply or "the scanner closed the connection without responding"
        raise AxisError("attachment.scanner-unavailable", address=self._address, reason=reason)

    def _wait_for_reply(self, connection: socket.socket) -> str:
        """Wait for the result of a scan, for as long as the daemon answers other requests."""
        deadline = time.monotonic() + self._patience_s
        while True:
            try:
                return _read_reply(connection)
            except TimeoutError:
                if time.monotonic() >= deadline:
                    self._patience_s = max(
                        self._patience_s, min(2 * self._patience_s, _MAX_PATIENCE_S)
                    )
                    raise
            self.read_version()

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


def _send_file(connection: socket.socket, pieces: Iterable[bytes]) -> None:
    # Above its size limit, the daemon answers early and closes the connection.
    with suppress(ConnectionError):
        connection.sendall(b"zINSTREAM\0")
        for piece in filter(None, pieces):  # an empty piece would end the file
            connection.sendall(struct.pack(">I", len(piece)) + piece)
        connection.sendall(bytes(4))


def _read_reply(connection: socket.socket) -> str:
    reply = b""
    while b"\0" not in reply and len(reply) < _MAX_REPLY_BYTES and (piece := connection.recv(1024)):
        reply += piece
    return reply.partition(b"\0")[0].decode(errors="replace").strip()
