"""The real migrations run while an earlier release receives documents, and nothing is refused."""

import os
import subprocess
import sys
import time

import pytest

from axis.store.engine import get_head_revision, open_engine
from axis.store.migrate import upgrade_schema
from tests.support.mailbox import wait_for
from tests.support.releases import unpack_source

#: It runs in the release's own source tree, with its relay, and reports each verdict.
TRAFFIC = """
import asyncio, itertools, sys
from datetime import UTC, datetime
from pathlib import Path
from axis.services.deliveries import mailbox
from axis.store.engine import open_engine
from axis.store.migrate import upgrade_schema
from tests.support.documents import G22, H14, document, package
from tests.support.installation import build

home, engine = Path(sys.argv[1]), open_engine(sys.argv[2])
upgrade_schema(engine)
axis = build(home, engine, sys.argv[3], now=datetime.now(UTC).replace(microsecond=0))
numbers, stop = itertools.count(1), home / "stop"

async def send():
    while not stop.exists():
        body = axis.sign(G22, package(document(next(numbers), to=(H14,))))
        ticket = await axis.submit(body, system="vpcp")
        print((await axis.verdict(ticket.package_id, timeout_s=120)).accepted, flush=True)

def receive():
    while not stop.exists():
        for listed in mailbox.list_pending_deliveries(engine, "khac"):
            step = dict(delivery_id=listed.delivery.id, system_id="khac", now=datetime.now(UTC))
            mailbox.fetch_delivery(engine, axis.bodies, axis.sealer, **step)
            mailbox.confirm_delivery(engine, axis.sealer, **step)

async def main():
    async with axis.running():
        await asyncio.gather(*(send() for _ in range(4)), asyncio.to_thread(receive))

asyncio.run(main())
"""


@pytest.mark.parametrize("release", ["21511fd", "ff58e70"])
def test_an_earlier_release_keeps_working_during_the_upgrade(
    release, own_postgresql, amqp_url, tmp_path
):
    unpack_source(release, tmp_path)
    url = own_postgresql.create_database("axis").replace("postgresql:", "postgresql+psycopg:")
    (home := tmp_path / "home").mkdir()
    verdicts, environment = tmp_path / "verdicts", os.environ | {"PYTHONPATH": str(tmp_path)}
    words = [sys.executable, "-c", TRAFFIC, home, url, amqp_url]

    def wait_for_traffic():
        count = len(verdicts.read_text().split()) + 30
        wait_for(lambda: old.poll() is not None or len(verdicts.read_text().split()) > count, 120)

    with (
        verdicts.open("w") as output,
        subprocess.Popen(words, cwd=tmp_path, env=environment, stdout=output) as old,
    ):
        try:
            wait_for_traffic()
            engine, began = open_engine(url), time.monotonic()
            assert upgrade_schema(engine) == get_head_revision()
            print(f"the upgrade took {time.monotonic() - began:.1f} s")
            engine.dispose()
            wait_for_traffic()
        finally:
            (home / "stop").touch()
    assert (old.returncode, set(verdicts.read_text().split())) == (0, {"True"})
    assert "deadlock" not in own_postgresql.log.read_text()
