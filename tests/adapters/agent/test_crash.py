"""An agent killed between any two steps sends once, shows once, and loses nothing."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from adapters.agent.spool import SendJob, SpooledDelivery
from tests.adapters.agent.crashing import SENDING, SIGKILL, TAKING
from tests.support.agent import FORM, Office, is_done, jobs
from tests.support.forks import Fork

pytestmark = pytest.mark.system


def kill_at(point: str, home: Path) -> None:
    words = ("tests.adapters.agent.crashing", point, str(home))
    if sys.platform == "win32":
        assert subprocess.call([sys.executable, "-m", *words]) == SIGKILL
    else:
        assert Fork(*words).wait() == -SIGKILL


@pytest.mark.slow_after(2)
@pytest.mark.parametrize("point", SENDING)
def test_an_agent_killed_while_it_sends_sends_once(sender: Office, point: str) -> None:
    large = os.urandom(300_000)
    settings = sender.home / "agent.toml"
    settings.write_text(
        settings.read_text().replace("apart_bytes = 16777216", "apart_bytes = 1000")
    )
    sender.drop("công văn.pdf", large)
    sender.drop("công văn.toml", FORM)
    kill_at(point, sender.home)
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))
    with sender.world.client("vpcp") as client:
        (package,) = client.sent()
    assert package.state == "accepted"
    shown = sender.only("sent")
    assert (shown / "công văn.pdf").read_bytes() == large
    assert list(shown.glob("*.tlog-proof"))
    assert [job.state for job in jobs(sender)] == ["done"]
    sender.send(until=lambda: not any((sender.home / ".agent/making").iterdir()))


@pytest.mark.slow_after(2)
@pytest.mark.parametrize("point", TAKING)
def test_an_agent_killed_while_it_takes_shows_once(
    sender: Office, receiver: Office, point: str
) -> None:
    sender.drop("công văn.pdf", b"%PDF-1.7")
    sender.drop("công văn.toml", FORM)
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))
    kill_at(point, receiver.home)
    receiver.take(until=lambda: is_done(receiver))
    receiver.send(until=lambda: all(job.state == "done" for job in jobs(receiver)))
    came = receiver.only("inbox")
    assert (came / "công văn.pdf").read_bytes() == b"%PDF-1.7"
    assert list(came.glob("bien-nhan-*.tlog-proof"))
    with receiver.agent.open_spool() as spool:
        assert [delivery.state for delivery in spool.list_all(SpooledDelivery)] == ["done"]
        assert [job.name for job in spool.list_all(SendJob)] == ["01"]
    with sender.world.client("vpcp") as client:
        (package,) = client.sent()
        assert package.recipients[0].state == "confirmed"
        assert len(client.waiting().items) == 1  # one status 01, not two
