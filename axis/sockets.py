"""Open listening TCP sockets whose connections send small writes at once."""

from __future__ import annotations

import os
import socket


def open_listener(host: str, port: int, *, backlog: int = 128) -> socket.socket:
    """Listen on an address. Port 0 selects a free port.

    Raises:
        OSError: the address is unusable, for example because the port is in use.
    """
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    # asyncio sets TCP_NODELAY on accepted connections only if the protocol is named.
    listener = socket.socket(family, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    try:
        if os.name == "posix":  # on Windows, the option lets two processes share a port
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        disable_nagle(listener)
        listener.bind((host, port))
        listener.listen(backlog)
    except BaseException:
        listener.close()
        raise
    return listener


def disable_nagle(listener: socket.socket) -> None:
    """Set ``TCP_NODELAY`` on a socket. The connections that it accepts inherit the option.

    Without it, a response's body waits 40 ms or more for the acknowledgement of its headers.
    """
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
