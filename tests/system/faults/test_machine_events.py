"""``axis serve`` survives a full disk, a wrong clock and killed processes, and names each cause."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from secrets import token_hex

import httpx
import pyotp
import pytest
import sqlalchemy as sa
from aiosmtpd.controller import Controller
from aiosmtpd.handlers import Mailbox
from click.testing import CliRunner

import cli
from axis.operations.embedded.ports import find_free_ports
from axis.services.installation.process_failures import list_failures
from axis.store.checks import select_notary_backlog
from axis.store.engine import transaction
from axis.store.ledger import list_logs
from tests.support.mailbox import wait_for
from tests.support.paths import CHECKOUT
from tests.support.ports import REFUSING
from tests.support.serving import serving

pytestmark = [pytest.mark.system, pytest.mark.slow]


class Machine:
    """An installation whose home is a small disk."""

    def __init__(self, home: Path, engine: sa.Engine, amqp_url: str) -> None:
        self.home, self.engine = home, engine
        self.port, self.metrics_port = find_free_ports(2)
        self.variables = {
            "AXIS_HOME": str(home),
            "AXIS_DATABASE_URL": engine.url.render_as_string(hide_password=False),
            "AXIS_AMQP_URL": amqp_url,
            "AXIS_HUB_MANAGEMENT": f"http://127.0.0.1:{REFUSING}",
            "AXIS_GATEWAY_PORT": str(self.port),
            "AXIS_METRICS_PORT": str(self.metrics_port),
            "AXIS_INTAKE_FREE_BYTES": "1000000",
        }

    def run(self, *words: str) -> str:
        done = CliRunner().invoke(cli.axis, words, env=self.variables, catch_exceptions=False)
        assert done.exit_code == 0, done.output
        return done.stdout

    @contextmanager
    def serve(self, **variables: str) -> Iterator[int]:
        with serving(self.home, **self.variables, **variables) as (process, self.log):
            try:
                wait_for(lambda: "/console" in self.log.read_text(), 120)
                self.add_entry()
                yield process.pid
            finally:
                print(self.log.read_text()[-5000:])

    def add_entry(self) -> None:
        self.run("system", "add", f"s{token_hex(4)}", "--name", "Thử")

    def list_causes(self, process: str = "") -> set[str]:
        with transaction(self.engine) as connection:
            found = list_failures(connection, datetime.now(UTC), process)
        return {each.facts["cause_code"] for each in found}

    def is_healthy(self) -> bool:
        with transaction(self.engine) as connection:
            return not (select_notary_backlog(connection).entries or self.list_causes())

    def read_console(self) -> None:
        name = f"u{token_hex(4)}"
        account = self.run("console", "account", "add", name, "--role", "operator", "--json")
        code = pyotp.TOTP(re.findall("[A-Z2-7]{32}", account)[0]).now()
        form = {"name": name, "password": json.loads(account)["password"], "code": code}
        with httpx.Client(base_url=f"http://127.0.0.1:{self.port}/console", timeout=60) as http:
            new = token_hex(12)
            change = {"before": form["password"], "after": new, "again": new}
            for page, data in (("/signin", form), ("/account", change)):
                token = re.findall(r'name="form" value="(.+?)"', http.get(page).text)[0]
                http.post(page, data=data | {"form": token})
            for page in ("/", "/account", "/stuck"):
                assert http.get(page).status_code == 200


@pytest.fixture
def machine(tmp_path: Path, postgresql_engine: sa.Engine, amqp_url: str) -> Iterator[Machine]:
    (home := tmp_path / "home").mkdir()
    if subprocess.call(["mount", "-t", "tmpfs", "-o", "size=16m,mode=700", "tmpfs", home]):
        pytest.skip("no disk can be mounted here")
    yield Machine(home, postgresql_engine, amqp_url)
    subprocess.run(["umount", "--lazy", home], check=True)


def test_full_disk_leaves_the_console_readable_across_a_restart(machine: Machine) -> None:
    def fill() -> None:
        with suppress(OSError), (machine.home / "filler").open("ab", buffering=0) as file:
            while file.write(bytes(4096)):
                pass

    with machine.serve():
        wait_for(machine.is_healthy)
        fill()
        machine.read_console()
        wait_for(lambda: machine.list_causes("notary") == {"process.system-error"})
    assert "exit=" not in machine.log.read_text()
    for file in (machine.home / "metrics").iterdir():  # the next start would free this space
        file.unlink()
    fill()
    with machine.serve():
        machine.read_console()
        (machine.home / "filler").unlink()
        wait_for(machine.is_healthy)
        wait_for(lambda: httpx.get(f"http://127.0.0.1:{machine.port}/ready").is_success)
        machine.read_console()
        metrics = httpx.get(f"http://127.0.0.1:{machine.metrics_port}/metrics", timeout=60)
        assert "axis_http_requests_total{" in metrics.text
    assert "exit=" not in machine.log.read_text()


def test_signing_resumes_after_starts_with_a_wrong_clock(machine: Machine, tmp_path: Path) -> None:
    (tmp_path / "sitecustomize.py").write_text(
        "import os, time, time_machine\n"
        "time_machine.travel(time.time() + 3600 * int(os.environ['HOURS'])).start()\n"
    )
    with machine.serve():
        wait_for(machine.is_healthy)
    causes = {"-8784": "clock.behind", "7": "doctor.clock-differs", "8784": "clock.ahead"}
    for offset, cause in causes.items():
        with machine.serve(HOURS=offset, PYTHONPATH=f"{CHECKOUT}:{tmp_path}"):
            wait_for(lambda cause=cause: machine.list_causes() == {cause})
    with machine.serve():
        wait_for(machine.is_healthy)
    with transaction(machine.engine) as connection:
        assert max(list_logs(connection)) == datetime.now(UTC).year
    machine.run("ledger", "verify")


def test_supervisor_alerts_while_the_scheduler_keeps_failing(
    machine: Machine, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    server = Controller(Mailbox(tmp_path / "mail"), "127.0.0.1", find_free_ports(1)[0])
    server.start()
    request.addfinalizer(server.stop)
    with machine.serve(
        AXIS_ALERTS_SMTP_HOST="127.0.0.1",
        AXIS_ALERTS_SMTP_PORT=str(server.port),
        AXIS_ALERTS_SMTP_SECURITY="none",
        AXIS_ALERTS_MAIL_TO='["hoa@example.org"]',
        AXIS_ALERTS_LANG="en",
    ) as pid:
        wait_for(machine.is_healthy)
        (key,) = machine.home.rglob("*salt*")
        key.chmod(0o644)
        for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
            if re.match("axis (clock|metrics)", Path(f"/proc/{child}/cmdline").read_text()):
                os.kill(int(child), signal.SIGKILL)
        wait_for(lambda: machine.list_causes("metrics") == {"process.killed"})
        wait_for(lambda: machine.list_causes("clock") == {"ledger.key-open"})
        mails, cause = server.handler.mailbox, re.compile(rb"process on .*salt")
        wait_for(lambda: any(cause.search(mail.get_payload(decode=True)) for mail in mails), 300)
        key.chmod(0o600)
        wait_for(machine.is_healthy, 120)
