"""Ports for test servers, and a port that refuses connections."""

from __future__ import annotations

import atexit
import socket
from typing import Final

from axis.operations.embedded.ports import find_free_ports

_HELD: Final = socket.socket()
_HELD.bind(("127.0.0.1", 0))  # bound, so that no other process gets it
atexit.register(_HELD.close)

#: Port for addresses that must be unreachable.
REFUSING: Final[int] = _HELD.getsockname()[1]


def free_port() -> int:
    """Return a port for a server that starts later.

    Binding port 0 and closing the socket is not a substitute: any outgoing connection may take
    such a port before the server starts.
    """
    return find_free_ports(1)[0]
