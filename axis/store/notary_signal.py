"""Let a waiting request wake the notary, and the notary wake the request.

PostgreSQL carries the signals between machines with NOTIFY. With SQLite, all processes run on one
machine and exchange datagrams, which needs Linux. A signal has no content and may be lost, so both
sides also read the database at intervals.
"""

from __future__ import annotations

import hashlib
import select
import socket
from collections import deque
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from typing import Any, Final, Protocol

import sqlalchemy as sa

from axis.store.bulk import open_raw_cursor
from axis.store.engine import open_read_connection
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import get_lock_file_path

_REQUEST_CHANNEL: Final = "axis_signature_requested"
_SIGNED_CHANNEL: Final = "axis_checkpoint_signed"
_MAX_WAITING_SOCKETS: Final = 256


class NotarySignal(Protocol):
    """One end of the signals between the notary and the requests that wait for it."""

    def send(self) -> None:
        """Wake the other end."""

    def wait(self, timeout_s: float) -> bool:
        """Wait for the other end, and return whether it has sent a signal since the last call."""


@contextmanager
def open_notary_signal(engine: sa.Engine, *, is_notary: bool = False) -> Iterator[NotarySignal]:
    """Receive the other end's signals while a block runs.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    if engine.name != "postgresql":
        with closing(_DatagramSignal(engine, is_notary=is_notary)) as signal:
            yield signal
        return
    with open_read_connection(engine) as connection:
        try:
            with open_raw_cursor(connection, "listen") as cursor:
                yield _NotifySignal(cursor, is_notary=is_notary)
                # A session whose notifications nobody reads would hold back those of the server.
                cursor.execute("unlisten *")
        except BaseException:
            connection.invalidate()
            raise


def wake_notary(engine: sa.Engine) -> None:
    """Ask the notary for a checkpoint without waiting for it. A failure is ignored."""
    if engine.name != "postgresql":
        with suppress(OSError), open_notary_signal(engine) as signal:
            signal.send()
        return
    with (
        suppress(DatabaseUnavailableError, sa.exc.DBAPIError),  # a replica refuses NOTIFY
        open_read_connection(engine) as connection,
    ):
        connection.exec_driver_sql(f"notify {_REQUEST_CHANNEL}")


class _NotifySignal:
    def __init__(self, cursor: Any, *, is_notary: bool) -> None:
        own, self._other = (_REQUEST_CHANNEL, _SIGNED_CHANNEL)[:: 1 if is_notary else -1]
        self._cursor = cursor
        self.wait(0)  # the connection may have received a signal for its previous user
        cursor.execute(f"listen {own}")

    def send(self) -> None:
        self._cursor.execute(f"notify {self._other}")

    def wait(self, timeout_s: float) -> bool:
        connection = self._cursor.connection
        if list(connection.notifies(timeout=0)):
            return True
        # The driver's own wait would wake the process ten times a second.
        return timeout_s > 0 and _wait_for_input(connection, timeout_s) and self.wait(0)


class _DatagramSignal:
    """A socket in the abstract namespace, which leaves no file behind after a crash."""

    def __init__(self, engine: sa.Engine, *, is_notary: bool) -> None:
        lock_file = get_lock_file_path(engine, "notary").resolve()
        name = b"\0axis-notary-" + hashlib.sha256(bytes(lock_file)).hexdigest().encode()
        self._notary = None if is_notary else name
        self._senders: deque[bytes] = deque(maxlen=_MAX_WAITING_SOCKETS)
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.setblocking(False)
        with suppress(OSError):
            self._socket.bind(name if is_notary else b"")  # the kernel replaces an empty name

    def send(self) -> None:
        for address in [self._notary] if self._notary else self._senders:
            with suppress(OSError):
                self._socket.sendto(b"", address)
        self._senders.clear()

    def wait(self, timeout_s: float) -> bool:
        is_signalled = _wait_for_input(self._socket, timeout_s)
        with suppress(BlockingIOError):
            for _ in range(_MAX_WAITING_SOCKETS if is_signalled else 0):
                self._senders.append(self._socket.recvfrom(1)[1] or b"")
        return is_signalled

    def close(self) -> None:
        self._socket.close()


def _wait_for_input(channel: Any, timeout_s: float) -> bool:
    poller = select.poll()
    poller.register(channel, select.POLLIN)
    return bool(poller.poll(timeout_s * 1000))
