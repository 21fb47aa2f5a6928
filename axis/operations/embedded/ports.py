"""Find free TCP ports on the loopback interface."""

from __future__ import annotations

import random
import socket
from itertools import chain

#: Below the ports that systems use for outgoing connections, and low enough for the offset that
#: RabbitMQ adds for its tools (+10000).
_PORT_RANGE = range(20000, 32000)


def find_free_ports(count: int) -> list[int]:
    """Return ``count`` distinct TCP ports on which a server can listen.

    For about a minute, no other call returns the same ports, even in another process. The server
    must set ``SO_REUSEADDR``, as servers usually do. An unrelated program may still take a port
    before it is used; the caller must then retry with new ports.
    """
    ports: list[int] = []
    start = random.SystemRandom().randrange(len(_PORT_RANGE))
    for port in chain(_PORT_RANGE[start:], _PORT_RANGE[:start]):
        if reserve_port(port):
            ports.append(port)
            if len(ports) == count:
                return ports
    raise OSError(
        f"could not find {count} free ports between {_PORT_RANGE.start} and {_PORT_RANGE.stop}"
    )


def reserve_port(port: int) -> bool:
    """Leave a closed connection on a port; return False if the port is in use or reserved.

    While that connection is in the state TIME_WAIT, only sockets with ``SO_REUSEADDR`` can bind
    the port.
    """
    address = ("127.0.0.1", port)
    with socket.socket() as listener:
        try:
            listener.bind(address)
            # Set after bind, so that bind fails on a reserved port. The connection inherits it.
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            listener.listen(1)
        except OSError:
            return False
        with socket.create_connection(address):
            listener.accept()[0].close()  # The side that closes first enters TIME_WAIT.
    return True


def is_port_unused(port: int) -> bool:
    """Return whether a server that sets ``SO_REUSEADDR`` can listen on a port."""
    try:
        socket.create_server(("127.0.0.1", port)).close()
    except OSError:
        return False
    return True
