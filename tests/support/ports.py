"""A port that refuses connections, because the tests have bound it without listening."""

from __future__ import annotations

import atexit
import socket
from typing import Final

_HELD: Final = socket.socket()
_HELD.bind(("127.0.0.1", 0))  # bound, so that no other process gets it
atexit.register(_HELD.close)

#: Port for addresses that must be unreachable.
REFUSING: Final[int] = _HELD.getsockname()[1]
