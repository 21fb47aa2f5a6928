"""Restore drills under traffic: every document with a receipt arrives once or is reported as lost.

Run one drill with ``-k database``, ``-k machine`` or ``-k snapshot``.
"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from contextlib import ExitStack, contextmanager, suppress
from datetime import datetime
from itertools import count
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from adapters.client import Client, LedgerGapError, Signer, Trust
from axis.errors import AxisError
from tests.support.national_axis import Behaviour, NationalAxis
from tests.support.paths import CHECKOUT
from tests.support.ports import free_port
from tests.support.releases import unpack_source
from tests.workers.notary.test_readers import go

__all__ = ["go"]

pytestmark = [pytest.mark.system, pytest.mark.slow]

MINISTRY, PROVINCE, COMMUNE, OLD_COMMUNE, OUTSIDE = "G22", "H49", "H49.12", "H49.13", "G17"
RELEASE = "a0322d0"


def wait_for(condition, seconds=120):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(0.5)
    return result


class Site:
    """The axis with PostgreSQL, a witness and two agents, as separate processes."""

    def __init__(self, root, server, amqp_url, stack):
        self.root, self.server, self.processes = root, server, {}
        self.url = f"http://127.0.0.1:{free_port()}"
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("AXIS_")}
        self.env |= {"AXIS_LANG": "en", "AXIS_CONFIG": str(root / "axis.toml")}
        login = urlsplit(server.url)
        self.env |= {"PGHOST": "127.0.0.1", "PGUSER": login.username, "PGPASSWORD": login.password}
        (root / "axis.toml").touch(0o600)
        (root / "axis.toml").write_text(
            f'home = "{root}/home"\n[database]\nurl = "{server.create_database("axis")}"\n'
            f'[amqp]\nurl = "{amqp_url}"\n[gateway]\nport = {urlsplit(self.url).port}\n'
            f'[metrics]\nport = 0\n[backup]\npath = "{root}/backup"\n'
            "[peer]\npoll_s = 2.0\nretry_most_s = 3.0\n[notary]\n"
        )
        (root / "backup").mkdir()
        stack.callback(lambda: self.kill(*self.processes))

    def run(self, *words, check=True, **env):
        done = subprocess.run(
            [sys.executable, "-m", "cli", *map(str, words)],
            cwd=self.root,
            env=self.env | env,
            capture_output=True,
            text=True,
            check=False,
        )
        assert not (check and done.returncode), done.stderr
        return done

    def read_rows(self, *words):
        return list(map(json.loads, self.run(*words, "--json", check=False).stdout.splitlines()))

    def start(self, name, *words, source=CHECKOUT, **env):
        with (self.root / f"{name}.log").open("a") as log:
            self.processes[name] = subprocess.Popen(
                [sys.executable, source / "cli.py", *map(str, words)],
                cwd=self.root,
                env=self.env | env,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def kill(self, *names):
        for name in names:
            process = self.processes.pop(name)
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def start_database(self):
        self.server.start()
        url, config = self.server.database_url("axis"), self.root / "axis.toml"
        config.write_text(re.sub(r'postgresql://[^"]*', url, config.read_text()))

    def install(self, nation, *, has_witness):
        run, root = self.run, self.root
        run("cert", "init-ca", "ca")
        run("init")
        for name in ("anchors", "intermediates", "crls"):
            shutil.copytree(root / "ca" / name, root / "home/certs" / name, dirs_exist_ok=True)
        rows = [f"{code},Office {code},central," for code in (MINISTRY, OUTSIDE)]
        rows += [f"{PROVINCE},Province,provincial,"]
        rows += [f"{code},Commune {code},commune,{PROVINCE}" for code in (COMMUNE, OLD_COMMUNE)]
        (root / "offices.csv").write_text("\n".join(["code,name,level,parent_code", *rows]))
        run("office", "import", "offices.csv")
        (root / "secret").touch(0o600)
        (root / "secret").write_text("axis-test-secret")
        link = "--url", nation.url, "--system-id", "test.system.01", "--secret-file", "secret"
        run("peer", "add", "vdxp", "--protocol", "vxp", *link)
        for code, system in ((MINISTRY, "bo"), (PROVINCE, "tinh"), (OUTSIDE, "vdxp")):
            if code != OUTSIDE:
                run("system", "add", system, "--name", system)
                scopes = "--scope", "send", "--scope", "receive"
                (root / f"{code}.token").write_text(
                    run("system", "token", "new", system, *scopes).stdout
                )
            run("system", "assign", system, code)
            run("cert", "issue", "ca", "--name", f"Office {code}", "--code", code)
            run("cert", "register", f"ca/offices/{code}.pem", "--office", code)
        run("notary", "--once")
        self.key = run("ledger", "key").stdout.strip()
        if has_witness:
            port, config = free_port(), {"AXIS_CONFIG": str(root / "witness.toml")}
            (root / "witness.toml").write_text(
                f'home = "{root}/witness"\n[witness]\nport = {port}\nlogs = ["{self.key}"]\n'
            )
            key = run("witness", "init", **config).stdout.strip()
            with (root / "axis.toml").open("a") as file:
                file.write(f'witnesses = ["http://127.0.0.1:{port} {key}"]\n')
            self.start("witness", "witness", "serve", **config)
        self.start("axis", "serve")
        (root / RELEASE).mkdir()
        unpack_source(RELEASE, root / RELEASE)
        for code, source in ((COMMUNE, CHECKOUT), (OLD_COMMUNE, root / RELEASE)):
            (made,) = self.read_rows(
                "enrollment", "new", code, "--url", self.url, "-o", f"{code}.toml"
            )
            enroll = "agent", "enroll", f"{code}.toml", "--folder", code

            def read_fingerprint(enroll=enroll):
                done = run(*enroll, check=False)
                return re.search(r"\w{4}(-\w{4}){4}", done.stdout + done.stderr)

            fingerprint = wait_for(read_fingerprint)[0]
            run(
                "enrollment",
                "approve",
                made["id"],
                "--fingerprint",
                fingerprint,
                "--authority",
                "ca",
            )
            run(*enroll)
            settings = root / code / "agent.toml"
            pace = "track_s = 3.0\nretry_first_s = 1.0\nretry_most_s = 4.0\npoll_s = 3.0\n"
            settings.write_text(pace + settings.read_text())
            self.start(code, "agent", "run", "--folder", code, source=source, AXIS_CONFIG="")


class EOffice:
    """A system that follows the clients' guide, and files each delivery ID once."""

    def __init__(self, site, code):
        offices, self.code, self.root = site.root / "ca/offices", code, site.root
        token = site.root / f"{MINISTRY if code == OUTSIDE else code}.token"  # it only composes
        self.client = Client(
            site.url,
            token=token.read_text().strip(),
            trust=Trust(anchors=site.root / "ca"),
            log_key=site.key,
            memory=site.root / f"{code}.memory",
            signer=Signer.load(offices / f"{code}.pem", offices / f"{code}.key"),
            patience_s=2,
        )
        self.archive, self.receipts, self.filed, self.gaps = {}, {}, {}, 0

    def compose(self, number, recipients):
        (self.root / "letter.txt").write_text("A letter.")
        form = {"sender": self.code, "recipients": recipients, "number": f"{number}/CV"}
        return self.client.compose(
            form | {"subject": "Drill", "signer": "A"}, [self.root / "letter.txt"]
        )

    def send(self, number, body):
        sent = self.client.submit(body, wait_s=20)
        if sent.state == "accepted":
            self.archive[number] = sent, body
            proofs = [receipt.proof for receipt in self.client.receipts(sent, wait_s=5)]
            self.receipts.setdefault(number, []).append(proofs[0])

    def receive(self):
        for delivery in self.client.waiting().items:
            self.client.fetch(delivery)
            self.filed[delivery.delivery_id] = delivery.kind, delivery.sign
            self.client.confirm(delivery)

    def repair(self):
        gaps = [gap for gap in self.client.recovery().gaps if not gap.is_repaired]
        for number, (sent, body) in list(self.archive.items()) if gaps else ():
            try:
                self.client.verdict(sent)
            except AxisError as error:
                if error.code != "package.unknown":
                    raise
                self.send(number, body)
        for gap in gaps:
            self.client.report_repair(gap.log)

    @contextmanager
    def tolerate_outage(self):
        try:
            yield
        except LedgerGapError:
            self.gaps += 1
        except AxisError as error:
            print(self.code, error.code)


class Traffic(threading.Thread):
    """Sends documents from every kind of office, and keeps its own list of them."""

    def __init__(self, site, nation):
        super().__init__()
        self.site, self.nation, self.numbers = site, nation, count(1)
        self.ministry, self.province, self.outside = (
            EOffice(site, code) for code in (MINISTRY, PROVINCE, OUTSIDE)
        )
        self.is_sending, self.is_receiving, self.done = True, True, threading.Event()
        self.from_clerks, self.from_outside = {COMMUNE: [], OLD_COMMUNE: []}, []

    def run(self):
        while not self.done.wait(1):
            if self.is_sending:
                self.send_round()
            for office in (self.ministry, self.province) if self.is_receiving else ():
                with office.tolerate_outage():
                    office.repair()
                    office.receive()

    def list_confirmed(self):
        """Return the numbers of the outside documents that the link has confirmed."""
        copies = self.nation.select(sender=OUTSIDE, kind="edoc", status="done")
        return {int(copy.number.partition("/")[0]) for copy in copies}

    def send_round(self):
        for code, numbers in self.from_clerks.items():
            numbers.append(number := next(self.numbers))
            folder = self.site.root / code / f"letter{number}"
            folder.mkdir()
            (folder / "letter.txt").write_text("A letter.")
            (folder / "letter.toml").write_text(
                f'recipients = ["{MINISTRY}"]\nnumber = "{number}"\nnotation = "CV"\n'
                'subject = "Drill"\nsigner = "A"\n'
            )
            for file in sorted(folder.iterdir(), reverse=True):
                file.rename(self.site.root / code / "outbox" / f"letter{number}{file.suffix}")
            folder.rmdir()
        with self.ministry.tolerate_outage():
            number = next(self.numbers)
            self.nation.post(self.outside.compose(number, [PROVINCE]))
            self.from_outside.append(number)
            number, recipients = next(self.numbers), [PROVINCE, COMMUNE, OLD_COMMUNE, OUTSIDE]
            self.ministry.send(number, self.ministry.compose(number, recipients))

    def wait_for_receipts(self, more):
        """Wait until each local sender has further receipts."""

        def measure():
            return [
                len(self.ministry.receipts),
                *(len(self.list_receipts(c)) for c in self.from_clerks),
            ]

        before = measure()
        wait_for(lambda: all(new >= old + more for old, new in zip(before, measure(), strict=True)))

    def list_receipts(self, code):
        """Return the acceptance receipts in an agent's folder, by document number."""
        found = {}
        for file in (self.site.root / code / "sent").rglob("*SubmissionAcceptance*.tlog-proof"):
            if number := re.search(r"letter(\d+)", str(file)):
                found.setdefault(int(number[1]), []).append(file.read_text())
        return found

    def count_arrivals(self, code):
        """Count the copies of each document that an office has filed."""
        if code == OUTSIDE:
            signs = [c.number for c in self.nation.select(to=OUTSIDE, kind="edoc")]
        elif code in self.from_clerks:
            files = (self.site.root / code / "inbox").glob("[!.]*/*.edxml")
            if code == OLD_COMMUNE:  # that release files a second copy, under a notice that says so
                files = [
                    f for f in files if "LƯU Ý" not in f.with_name("thong-tin.txt").read_text()
                ]
            signs = [re.search(r"CodeNumber>(\d+)<", file.read_text())[1] for file in files]
        else:
            office = self.ministry if code == MINISTRY else self.province
            signs = [sign for kind, sign in list(office.filed.values()) if kind != "status"]
        return Counter(int(sign.partition("/")[0]) for sign in signs)


def verify_independently(site, go, proofs):
    files = []
    for number, proof in enumerate(proofs):
        files.append(site.root / f"{number}.tlog-proof")
        files[-1].write_text(proof)
        subprocess.run([go, files[-1], site.key], check=True, capture_output=True)
    script = CHECKOUT / "docs/verify_receipt.py"
    subprocess.run([sys.executable, script, site.key, *files], check=True, capture_output=True)


@pytest.mark.parametrize("loss", ["database", "machine", "snapshot"])
def test_no_loss_is_hidden(loss, own_postgresql, amqp_url, go, readable_program, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", readable_program)  # a restore acts as PostgreSQL's account
    with ExitStack() as stack:
        root = Path(tempfile.mkdtemp(prefix="axis-drill-"))
        root.chmod(0o755)
        offices = {MINISTRY, PROVINCE, COMMUNE, OLD_COMMUNE}
        nation = stack.enter_context(
            NationalAxis(offices, [{"code": OUTSIDE, "name": "Outside"}], Behaviour(rebuilds=False))
        )
        site, server = Site(root, own_postgresql, amqp_url, stack), own_postgresql
        site.install(nation, has_witness=loss != "snapshot")
        traffic = Traffic(site, nation)
        for office in (traffic.ministry, traffic.province, traffic.outside):
            stack.enter_context(office.client)
        traffic.start()
        stack.callback(traffic.join)
        stack.callback(traffic.done.set)

        # 1. Last night's backup, or a snapshot after a power cut, with uploads pending at the link.
        traffic.wait_for_receipts(2)
        nation.fault = lambda _: "page"
        traffic.wait_for_receipts(1)
        if loss == "snapshot":
            site.kill("axis")
            server.kill()
            subprocess.run(["cp", "-a", root / "home", server.data, root / "backup"], check=True)
            site.start_database()
            site.start("axis", "serve")
        else:
            site.run("backup")
        backed_up_at, confirmed_in_backup = time.time(), traffic.list_confirmed()
        nation.fault = lambda _: None
        traffic.wait_for_receipts(3)
        traffic.is_receiving = False
        traffic.wait_for_receipts(4)

        # 2. The disaster.
        site.kill("axis")
        server.kill()
        started, traffic.is_receiving = time.monotonic(), True
        shutil.rmtree(server.data)
        if loss != "database":
            shutil.rmtree(root / "home")
        if loss == "snapshot":
            subprocess.run(["cp", "-a", root / "backup/home", root], check=True)
            subprocess.run(["cp", "-a", root / "backup/data", server.data], check=True)
        else:
            site.run("restore", root / "backup", "--yes")
        restored_at, confirmed = time.time(), traffic.list_confirmed()
        site.start_database()
        site.start("axis", "serve")
        wait_for(lambda: "notary.r" in site.run("recovery", "status", check=False).stderr)

        # 3. Two administrators resume service. The second one is another account that uses sudo.
        resume = "recovery", "resume", "--yes", "--why", "drill"
        assert "admin.approval-needed" in site.run(*resume, check=False).stderr
        (request,) = site.read_rows("admin", "requests")
        site.run("admin", "approve", request["id"], SUDO_UID="1")
        site.run(*resume)
        traffic.wait_for_receipts(1)
        print(f"in service {time.monotonic() - started:.0f} s after the disaster")
        traffic.wait_for_receipts(2)
        traffic.is_sending = False

        # 4. Only the link and the released agent stay on the list. Upgrading the agent repairs it.
        def list_open():
            return {row["system_id"]: row for row in site.read_rows("recovery", "status")}

        wait_for(lambda: len(list_open()) == 2)
        link = list_open()["vdxp"]
        since, until = (
            datetime.fromisoformat(link[name]).timestamp() for name in ("since", "until")
        )
        lost = set(traffic.list_receipts(OLD_COMMUNE)) - set(traffic.count_arrivals(MINISTRY))
        assert lost
        site.kill(OLD_COMMUNE)
        site.start(OLD_COMMUNE, "agent", "run", "--folder", OLD_COMMUNE, AXIS_CONFIG="")

        def list_missing():
            expected = {(n, MINISTRY) for numbers in traffic.from_clerks.values() for n in numbers}
            recipients = offices - {MINISTRY} | {OUTSIDE}
            expected |= {(n, to) for n in traffic.ministry.archive for to in recipients}
            # The national axis does not offer a confirmed package again.
            expected |= {(n, PROVINCE) for n in set(traffic.from_outside) - confirmed}
            arrivals = {to: traffic.count_arrivals(to) for to in (*offices, OUTSIDE)}
            return sorted((number, to) for number, to in expected if not arrivals[to][number])

        with suppress(AssertionError):
            wait_for(lambda: not list_missing() and not nation.list_unconfirmed())
        assert not list_missing()
        for code in offices:
            assert set(traffic.count_arrivals(code).values()) == {1}
        twice = sum(copies > 1 for copies in traffic.count_arrivals(OUTSIDE).values())
        assert 0 < twice <= site.read_rows("peer", "status")[0]["duplicates"]
        gone = set(traffic.from_outside) - set(traffic.count_arrivals(PROVINCE))
        assert gone.isdisjoint(confirmed_in_backup)
        assert since < backed_up_at < restored_at < until
        assert {row["kind"] for row in list_open().values()} <= {"link", "document"}
        receipts = {code: traffic.list_receipts(code) for code in traffic.from_clerks}
        receipts[MINISTRY] = traffic.ministry.receipts

        # 5. Every receipt stays valid, and no witness has seen a second history.
        proofs = [p for found in receipts.values() for each in found.values() for p in each]
        assert len({proof.partition("\n\n")[2].split("\n")[0] for proof in proofs}) == 2
        verify_independently(site, go, proofs)
        for log in (link["log"] - 100, link["log"]):
            site.run("ledger", "verify", "--log", log, "--processes", 1)
        if loss != "snapshot":
            witness = {"AXIS_CONFIG": str(root / "witness.toml")}
            assert not site.run("witness", "suspects", **witness).stdout
        print(f"{len(proofs)} receipts;", end=" ")
        print(
            f"{len(lost)} repaired by the upgrade; {len(gone)} lost at the link;",
            f" {twice} uploaded twice",
        )
    shutil.rmtree(root)  # after a failure, the logs stay there
