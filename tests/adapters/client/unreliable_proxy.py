"""An unreliable connection: a TCP proxy that cuts after a number of bytes in each direction."""

from __future__ import annotations

import re

from adapters.tools.proxy import FaultInjectingProxy

_REQUEST = re.compile(rb"[A-Z]+ (/\S*) HTTP/1\.1\r\n")


class BadLine(FaultInjectingProxy):
    """Forwards to ``port``; cuts each connection after ``up`` or ``down`` bytes, ``cuts`` times.

    After ``dead_after`` cuts no connection gets through any more.
    """

    def __init__(
        self,
        port: int,
        *,
        up: int = 1 << 40,
        down: int = 1 << 40,
        cuts: int = 1 << 30,
        dead_after: int = 1 << 30,
    ) -> None:
        super().__init__(lambda: port)
        self._limits = {"up": up, "down": down}
        self.left = cuts
        self._dead_after = dead_after
        self.carried = {"up": 0, "down": 0}
        self.cut = 0
        self.paths: set[str] = set()  #: of the HTTP requests that were seen

    def _limit_chunk(self, chunk: bytes, offset: int, *, from_server: bool) -> bytes:
        way = "down" if from_server else "up"
        if request := _REQUEST.match(chunk):
            self.paths.add(request[1].decode())
        room = self._limits[way] - offset if self.left > 0 else len(chunk)
        allowed = b"" if self.cut >= self._dead_after else chunk[: max(room, 0)]
        self.carried[way] += len(allowed)
        if len(allowed) < len(chunk):
            self.left -= 1
            self.cut += 1
        return allowed
