"""One wall clock for the guest, the offices' programs and the test, which can skip forward."""

from __future__ import annotations

import math
import struct
import subprocess
import time
from datetime import datetime, timedelta
from pathlib import Path

import time_machine

_real_time = time_machine.escape_hatch.time.time


class SharedClock:
    """Every program that starts in the guest at ``root`` or with ``library`` uses this clock."""

    def __init__(self, root: Path, traveller) -> None:
        self._file, self._traveller, self._count = root / "etc/clock-shifts", traveller, 0
        self._timer_lead = 0
        self._file.write_bytes(bytes(4096))
        self.library = root.with_name("clock.so")
        source = Path(__file__).with_suffix(".c")
        for output, name in (
            (self.library, self._file),
            (root / "lib/clock.so", "/etc/clock-shifts"),
        ):
            options = ("-O2", "-shared", "-fPIC", f'-DSHIFTS="{name}"')
            subprocess.run(["cc", *options, "-o", output, source], check=True)
        (root / "etc/ld.so.preload").write_text("/lib/clock.so\n")

    def skip_to(self, moment: datetime) -> None:
        """Move the clock at the start of the next second, so that no file's time changes."""
        since = math.ceil(_real_time() + 0.2)
        offset, self._count = math.ceil(moment.timestamp()) - since, self._count + 1
        assert self._count < 255
        assert moment.timestamp() > max(time.time() + 2, since + 2 * 86400)
        with self._file.open("r+b", buffering=0) as file:
            file.seek(self._count * 16 + 8)
            file.write(struct.pack("qq", since, offset))
            file.seek(0)
            file.write(struct.pack("q", self._count))
        time.sleep(since - _real_time())
        self._traveller.move_to(_real_time() + offset, tick=True)
        time.time()  # the first reading starts the clock

    def advance_timers(self, pid: int, period: timedelta) -> None:
        """Let a skipped period pass for the event loop of one of the guest's processes."""
        self._timer_lead += math.ceil(period.total_seconds())
        with self._file.open("r+b", buffering=0) as file:
            file.seek(8)
            file.write(struct.pack("qq", pid, self._timer_lead))
