"""A province's server, and what its administrators do and see every day."""

from __future__ import annotations

import json
import re
import time
from collections import Counter
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path

from axis import VIETNAM_TIMEZONE
from tests.support.crl_server import Site
from tests.support.mail_server import Inbox
from tests.system.deploy.first_year.clock import SharedClock
from tests.system.deploy.first_year.offices import EOffice, Traffic
from tests.system.deploy.systemd_guest import Guest
from tests.system.deploy.windows_computer import WindowsComputer

#: Prints what must not grow. The memory is the proportional size of the axis's processes, in MB.
_MEASURE = """\
pids=$(pgrep -u axis)
echo memory $(for pid in $pids; do cat /proc/$pid/smaps_rollup; done | awk '/^Pss:/ {s += $2} END {print int(s / 1024)}')
echo descriptors $(for pid in $pids; do ls /proc/$pid/fd; done | wc -l)
echo threads $(for pid in $pids; do ls /proc/$pid/task; done | wc -l)
echo database $(pgrep -fc 'postgres: .* axis axis')
echo broker $(grep -c ':1628 [0-9A-F:]* 01 ' <(cat /proc/net/tcp /proc/net/tcp6))
"""  # noqa: E501
_TEMPORARY_NAME = re.compile(r"\.(part|tmp|new|scratch)$|^\.?tmp")


@dataclass
class Province:
    guest: Guest
    clock: SharedClock
    traffic: Traffic
    release: Path  #: the released files, with those of a later release in ``next``
    folder: Path  #: the machines of the offices
    inbox: Inbox
    crl_site: Site
    stack: ExitStack
    year: int
    key: str = ""  #: the ledger's verifier key, as it was published on the first day
    eoffice: EOffice | None = None
    computer: WindowsComputer | None = None
    #: the letters that were under way during a move, and those of the period that a restore lost
    during_moves: set[int] = field(default_factory=set)
    before_restore: range = range(0)
    usage: dict[str, dict[str, int]] = field(default_factory=dict)
    _mails_read: int = 0
    _unfinished: str = ""

    @property
    def desk(self) -> Path:
        """The administrators' working folder."""
        return self.guest.root / "srv/axis"

    def run(self, command: str, *, by: str = "hoa") -> str:
        return self.guest.follow(f"cd /srv/axis; export SUDO_UID=$(id -u {by})\n{command}\n")

    def read_rows(self, command: str) -> list[dict]:
        output = self.run(f"{command} --json 2>/dev/null || [ $? -lt 4 ]")
        return list(map(json.loads, output.splitlines()))

    def run_with_approval(self, command: str) -> None:
        assert "admin.approval-needed" in self.run(f"if {command}; then false; fi")
        (request,) = self.read_rows("axis admin requests")
        self.run(f"axis admin approve {request['id']}", by="nam")
        self.run(command)

    def wait_until_empty(self, list_open, seconds: float = 300) -> None:
        end = time.monotonic() + seconds
        while remaining := list_open():
            assert time.monotonic() < end, f"{remaining}\n{self.read_rows('axis stuck')}"
            time.sleep(2)

    def skip(self, **period: float) -> None:
        self.clock.skip_to(datetime.now(VIETNAM_TIMEZONE) + timedelta(**period))

    def skip_to(self, moment: datetime, *problems: str) -> None:
        """Skip to a later day, and catch up until only alerts of these codes or subjects remain."""
        self.clock.skip_to(moment)
        self.run("axis clock confirm --yes\naxis cert crl trial-ca\naxis cert fetch")
        self.run("systemctl start axis-backup axis-backup-files axis-backup-verify")
        self.wait_until_empty(lambda: self.list_alerts(*problems))

    def skip_to_month(self, month: int, *problems: str) -> None:
        """Skip to the morning of a month's second Tuesday."""
        day = datetime(self.year, month, 8, 9, tzinfo=VIETNAM_TIMEZONE)
        self.skip_to(day + timedelta(days=(1 - day.weekday()) % 7), *problems)

    def list_alerts(self, *ignored: str) -> list[str]:
        rows = [row for row in self.read_rows("axis alert list") if not row["silenced"]]
        return [row["code"] for row in rows if {row["code"], row["subject"]}.isdisjoint(ignored)]

    def read_new_mail(self) -> list[tuple[str, str]]:
        """Return the kind and the code of each alert that was mailed during this stage."""
        return [
            (mail["X-Axis-Kind"], code)
            for mail in self.inbox.mails[self._mails_read :]
            for code in re.findall(r"(?m)^  (\S+) · ", mail.get_content())
        ]

    def wait_for_alert(self, code: str) -> None:
        """Wait for a problem, skip the time before its mail is due, and acknowledge it."""
        self.wait_until_empty(lambda: {code} - set(self.list_alerts()))
        self.skip(minutes=2)
        self.wait_until_empty(lambda: {("raised", code)} - set(self.read_new_mail()))
        for row in self.read_rows("axis alert list"):
            if row["code"] == code:
                self.run(f"axis alert ack {code} '{row['subject']}' --why 'đang xử lý'")

    def wait_for_letters(self, count: int) -> None:
        goal = len(self.traffic.letters) + count
        self.wait_until_empty(lambda: len(self.traffic.letters) < goal)

    def wait_for_arrivals(self) -> None:
        last = len(self.traffic.letters)
        self.wait_until_empty(lambda: self.traffic.list_missing(last))

    def live_through(self, stage) -> None:
        """Run a stage unless it has passed. After a failure, the year cannot continue."""
        if (name := stage.__name__) not in self.usage:
            assert not self._unfinished, f"the stage {self._unfinished} has failed"
            self._unfinished = name
            self.close_stage(name, stage(self))
            self._unfinished = ""

    def close_stage(self, name: str, alerts: tuple[str, ...]) -> None:
        """Check that no letter is missing, and that each incident's alert came and went once."""
        self.wait_for_letters(8)
        self.wait_for_arrivals()
        self.wait_until_empty(self.list_alerts)
        expected = Counter((kind, code) for code in alerts for kind in ("raised", "over"))
        self.wait_until_empty(lambda: expected - Counter(self.read_new_mail()))
        assert Counter(self.read_new_mail()) == expected, self.read_new_mail()
        self._mails_read = len(self.inbox.mails)
        self.usage[name] = self._measure()
        self.usage[name]["letters"] = len(self.traffic.letters)

    def _measure(self) -> dict[str, int]:
        """Return the lowest of several samples, because a round of health checks adds threads."""
        usage, temporary = {}, self.list_temporary_files()
        for _ in range(4):
            for name, value in re.findall(r"(?m)^(\w+) (\d+)$", self.run(_MEASURE)):
                usage[name] = min(int(value), usage.get(name, int(value)))
            time.sleep(2)  # spreads the samples, and lets files that are being written disappear
        for process in Path("/proc").glob("[0-9]*") if self.computer else ():
            with suppress(OSError):
                is_ours = (process / "cwd").resolve().is_relative_to(self.computer.wine.prefix)
                if is_ours and b"axis_windows.host" in (process / "cmdline").read_bytes():
                    size = re.search(r"RssAnon:\s*(\d+)", (process / "status").read_text())
                    usage["agent"] = int(size[1]) // 1024
        return usage | {"temporary": len(temporary & self.list_temporary_files())}

    def list_temporary_files(self) -> set[str]:
        found = self.run("find /var/lib/axis /srv/backup -type f || true").splitlines()
        if self.computer:
            found += map(str, self.computer.path(r"C:\Truc").rglob("*"))
        private = self.run("find /tmp /var/tmp -type f -user axis || true").splitlines()
        return {*private, *(path for path in found if _TEMPORARY_NAME.search(Path(path).name))}
