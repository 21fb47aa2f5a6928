"""Find free TCP ports on the loopback interface."""

from __future__ import annotations

import random
import socket

#: Below the ports that systems use for outgoing connections, and low enough for the offset that
#: RabbitMQ adds for its tools (+10000).
_PORT_RANGE = range(20000, 32000)


def find_free_ports(count: int) -> list[int]:
    """Return ``count`` distinct TCP ports that are currently free.

    Another process may take one before it is used; the caller must then retry with new ports.
    """
    bound: list[socket.socket] = []
    try:
        for port in random.SystemRandom().sample(_PORT_RANGE, len(_PORT_RANGE)):
            candidate = socket.socket()
            try:
                candidate.bind(("127.0.0.1", port))
            except OSError:
                candidate.close()
                continue
            bound.append(candidate)
            if len(bound) == count:
                return [candidate.getsockname()[1] for candidate in bound]
    finally:
        for candidate in bound:
            candidate.close()
    raise OSError(
        f"could not find {count} free ports between {_PORT_RANGE.start} and {_PORT_RANGE.stop}"
    )
