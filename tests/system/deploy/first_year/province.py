"""A province's server, and what its administrators do and see every day."""

from __future__ import annotations

import json
import re
import shlex
import subprocess
import time
from collections import Counter
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path

from axis import VIETNAM_TIMEZONE
from axis.workers.serve.reporting import REPORT_INTERVAL_S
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
#: A skip ends the notary's term and the backup's connection. Both begin again within seconds.
_LIST_INTERRUPTED = """\
select name from installation_record where name like 'failure:%' and not (value->>'is_over')::bool
union select 'backup' from pg_replication_slots where not active and not {is_backup_down}
"""
#: systemd ignores the skips, so a skip of this length starts the job that its timer has missed.
_MISSED_JOBS = {
    "axis-backup-files": timedelta(minutes=5),
    "axis-backup": timedelta(days=1),
    "axis-backup-verify": timedelta(days=7),
}
#: The axis takes a skip of more than two days for downtime, and then suspends expiry for a day.
_DOWNTIME, _RECOVERY = timedelta(days=2), timedelta(hours=25)
_TEMPORARY_NAME = re.compile(r"\.(part|tmp|new|scratch)$|^\.?tmp")


@dataclass
class Province:
    guest: Guest
    share: subprocess.Popen  #: the backup server
    clock: SharedClock
    traffic: Traffic
    release: Path  #: the released files, with those of a later release in ``next``
    folder: Path  #: the machines of the offices
    inbox: Inbox
    crl_site: Site
    stack: ExitStack
    year: int
    key: str = ""  #: the ledger's verifier key, as it was published on the first day
    colleague: str = "nam"  #: the second administrator
    is_backup_down: bool = False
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
        """Run commands under a personal account, whose password ``sudo`` asks for."""
        script = shlex.quote(f"cd /srv/axis\n{command}")
        keyboard = "DISPLAY=:0 SUDO_ASKPASS=/opt/type-password"
        return self.guest.follow(f"{keyboard} runuser -u {by} -- bash -euc {script}\n")

    def run_as_root(self, command: str) -> str:
        return self.guest.follow(f"cd /srv/axis\n{command}\n")

    def read_rows(self, command: str) -> list[dict]:
        output = self.run(f"{command} --json 2>/dev/null || [ $? -lt 4 ]")
        return list(map(json.loads, output.splitlines()))

    def run_with_approval(self, command: str) -> None:
        assert "admin.approval-needed" in self.run(f"if {command}; then false; fi")
        (request,) = self.read_rows("axis admin requests")
        self.run(f"axis admin approve {request['id']}", by=self.colleague)
        self.run(command)

    def wait_until_empty(self, list_open, seconds: float = 300) -> None:
        end = time.monotonic() + seconds
        while remaining := list_open():
            assert time.monotonic() < end, f"{remaining}\n{self.read_rows('axis stuck')}"
            time.sleep(2)

    def skip(self, **period: float) -> None:
        self.advance_to(datetime.now(VIETNAM_TIMEZONE) + timedelta(**period))

    def advance_to(self, moment: datetime) -> None:
        """Move the clock, do the work of the skipped period, and wait for its health checks."""
        period = moment - datetime.now(VIETNAM_TIMEZONE)
        self.clock.skip_to(moment)
        self.run("axis clock confirm --yes")
        if period > _DOWNTIME:
            self.run("axis cert crl trial-ca\naxis cert fetch")
            self.wait_until_empty(lambda: {"clock.gap"} - set(self.list_alerts()))
            self.acknowledge("clock.gap")
        for job, interval in _MISSED_JOBS.items():
            if period >= interval:
                self.run_as_root(f"systemctl start {job}")
        self.wait_until_empty(lambda: time.time() < moment.timestamp() + REPORT_INTERVAL_S)
        interrupted = _LIST_INTERRUPTED.format(is_backup_down=self.is_backup_down)
        self.wait_until_empty(lambda: self._query(interrupted))

        now = datetime.now(VIETNAM_TIMEZONE)
        scheduler = self.guest.call("pgrep", "--oldest", "--full", "^axis clock").stdout
        self.clock.advance_timers(int(scheduler), period)
        unchecked = f"select 'unchecked' from check_result having max(at) < '{now}'"
        self.wait_until_empty(lambda: self._query(unchecked))

    def _query(self, statement: str) -> str:
        psql = ("runuser", "-u", "postgres", "--", "psql", "-XAt", "axis")
        return self.guest.call(*psql, "-c", statement).stdout.strip()

    def skip_to(self, moment: datetime, *problems: str) -> None:
        """Skip to a later day, and catch up until only alerts of these codes or subjects remain."""
        if moment - datetime.now(VIETNAM_TIMEZONE) > _DOWNTIME:
            self.advance_to(moment - _RECOVERY)
            self.wait_for_resolution("clock.gap", *problems)
        self.advance_to(moment)
        self.wait_for_resolution(*problems)

    def skip_to_month(self, month: int, *problems: str) -> None:
        """Skip to the morning of a month's second Tuesday."""
        day = datetime(self.year, month, 8, 9, tzinfo=VIETNAM_TIMEZONE)
        self.skip_to(day + timedelta(days=(1 - day.weekday()) % 7), *problems)

    def list_alerts(self, *ignored: str) -> list[str]:
        rows = self.read_rows("axis alert list")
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
        if code not in self.list_alerts():
            self.skip(minutes=1)
            self.wait_until_empty(lambda: {code} - set(self.list_alerts()))
        if ("raised", code) not in self.read_new_mail():
            self.skip(minutes=2)
            self.wait_until_empty(lambda: {("raised", code)} - set(self.read_new_mail()))
        self.acknowledge(code)

    def wait_for_resolution(self, *ignored: str) -> None:
        """Skip to the next health checks if an alert is open, and wait until none is."""
        if self.list_alerts(*ignored):
            self.skip(minutes=1)
            self.wait_until_empty(lambda: self.list_alerts(*ignored))

    def acknowledge(self, code: str) -> None:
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
        self.wait_for_resolution()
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
            for name, value in re.findall(r"(?m)^(\w+) (\d+)$", self.run_as_root(_MEASURE)):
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
        found = self.guest.call("find", "/var/lib/axis", "/srv/backup", "-type", "f").stdout.split()
        if self.computer:
            found += map(str, self.computer.path(r"C:\Truc").rglob("*"))
        private = self.run_as_root("find /tmp /var/tmp -type f -user axis || true").splitlines()
        return {*private, *(path for path in found if _TEMPORARY_NAME.search(Path(path).name))}
