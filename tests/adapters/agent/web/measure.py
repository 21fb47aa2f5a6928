"""Measure the web mailbox of a real agent. Run this file with ``pytest -s``; it takes minutes."""

from __future__ import annotations

import hashlib
import random
import re
import statistics
import subprocess
import sys
import time
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from uuid import uuid4

import pytest

from adapters.agent.register import DocumentRegister, RegisterEntry
from adapters.agent.spool import SendJob, SpooledDelivery
from adapters.agent.summary import DocumentSummary, NamedOffice
from tests.support.agent import open_office
from tests.support.documents import G22, H41
from tests.support.mailbox import sign_in
from tests.support.paths import CHECKOUT

pytestmark = pytest.mark.system
DOCUMENTS = 50_000  #: in each register
WORDS = [
    "báo",
    "cáo",
    "kế",
    "hoạch",
    "triển",
    "khai",
    "phòng",
    "chống",
    "thiên",
    "tai",
    "quý",
    "năm",
    "ngân",
    "sách",
    "đất",
    "đai",
    "giáo",
    "dục",
]


@contextmanager
def run_agent_process(office):
    command = [sys.executable, "cli.py", "agent", "run", "--folder", str(office.home)]
    with subprocess.Popen(command, cwd=CHECKOUT, stderr=subprocess.DEVNULL) as process:
        try:
            with sign_in(office.home) as clerk:
                yield clerk, process.pid
        finally:
            process.kill()


def read_peak_mb(pid: int) -> int:
    return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) // 1024


def fill_registers(office) -> None:
    chance, now, other = (
        random.Random(1),
        datetime.now(UTC),
        NamedOffice(G22, "Văn phòng Chính phủ"),
    )
    states = tuple({"address": f"H41.{n}", "state": "confirmed"} for n in range(4))
    with office.agent.open_spool() as spool, spool.transaction():
        register = DocumentRegister(spool)
        for number in range(DOCUMENTS):
            at, name = now - timedelta(hours=number), f"{number}/BC-UBND"
            subject = " ".join(chance.choices(WORDS, k=30))
            summary = DocumentSummary(
                sender=other, recipients=(other,), document_id=name, sign=name, subject=subject
            )
            (office.home / "inbox" / str(number)).mkdir()
            spool.put(delivery := SpooledDelivery(id=uuid4().hex, state="done", target=str(number)))
            register.add(
                RegisterEntry(
                    id=delivery.id, direction="in", at=at, summary=summary, is_read=number % 10 > 0
                )
            )
            job = SendJob(
                id=uuid4().hex,
                state="done",
                name=name,
                made_at=at.isoformat(),
                package_id=str(uuid4()),
                recipients=states,
            )
            spool.put(job, due=float("inf"))
            register.add_job(job, summary)
        spool.set_value("registers are complete", "yes")


def test_pages(world, tmp_path):
    office = open_office(tmp_path / "office", world, H41, "nghean")
    fill_registers(office)
    with run_agent_process(office) as (clerk, _):
        paths = ["/compose", clerk.list("/incoming")[0], clerk.list("/outgoing")[0]]
        for register in ("/incoming", "/outgoing"):
            paths += [
                register + query for query in ("", "?page=1000", "?q=thien+tai+dat", "?q=49999")
            ]
        times = {path: [] for path in paths}
        for _ in range(30):
            for path in paths:
                times[path].append(clerk.http.get(path).raise_for_status().elapsed.total_seconds())
                time.sleep(0.1)
    for path, seconds in times.items():
        print(f"{path}: median {statistics.median(seconds):.3f} s, maximum {max(seconds):.3f} s")


def test_large_attachment(world, tmp_path):
    first = open_office(tmp_path / "first", world, G22, "vpcp")
    second = open_office(tmp_path / "second", world, H41, "nghean")
    chunk, sent, received = random.Random(1).randbytes(10**6), hashlib.sha256(), hashlib.sha256()
    with run_agent_process(first) as (sender, one), run_agent_process(second) as (receiver, two):
        for count, megabytes in enumerate((1, 500), 1):
            sender.send(
                {"a.tif": (chunk for _ in range(megabytes))}, recipients=H41, sign=f"{count}/BC"
            )
            page = receiver.wait_for_documents(count)[0]
            with receiver.http.stream("GET", f"{page}/files/a.tif") as response:
                for piece in response.iter_bytes():
                    received.update(piece)
            for _ in range(megabytes):
                sent.update(chunk)
            print(f"{megabytes} MB: peak memory {read_peak_mb(one)} and {read_peak_mb(two)} MiB")
    assert sent.digest() == received.digest()
