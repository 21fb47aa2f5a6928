"""Runs the guide for offices from its first command to its last with a real axis."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import threading
import time
from datetime import UTC, datetime
from pathlib import Path

import msgspec
import pytest

from adapters.agent.settings import AgentSettings, AgentVxpSettings
from axis.errors import AxisError
from axis.services.ledger.signing import get_tile_folder
from tests.adapters.agent.commands import UNSERVED, call, config, listed
from tests.adapters.agent.local_eoffice import working
from tests.support.agent import Office, is_done, jobs
from tests.support.documents import G22, document, package
from tests.support.paths import CHECKOUT
from tests.support.running_axis import Running

pytestmark = pytest.mark.system

__all__ = ["config"]

#: The agent's guides, in the order in which an office follows them.
GUIDES = (
    "integrate/agent",
    "clerk/mailbox",
    "clerk/backup",
    "clerk/folders",
    "integrate/agent-vxp",
)
PAGE = "".join((CHECKOUT / f"docs/{name}.md").read_text(encoding="utf-8") for name in GUIDES)
SETTINGS = (CHECKOUT / "docs/reference/agent.md").read_text(encoding="utf-8")
POLL = (CHECKOUT / "docs/reference/vxp.md").read_text(encoding="utf-8")


def blocks(kind: str, text: str = PAGE) -> list[str]:
    return re.findall(rf"```{kind}\n(.*?)```", text, re.DOTALL)


@pytest.mark.slow
def test_the_page_from_enrolment_to_an_eoffice(
    world: Running, config: Path, tmp_path: Path
) -> None:
    home, bundle = tmp_path / "truc", tmp_path / "bundle.toml"
    commands = iter(line for block in blocks("sh") for line in block.splitlines())
    office = Office(home=home, world=world)
    known = {
        "https://truc.example.vn": world.url,
        "/srv/truc": shlex.quote(str(home)),
        "H41.12.toml": shlex.quote(str(bundle)),
        "--certificate H41.12.pem": f"--authority {shlex.quote(str(world.anchors))}",
        "H41.12": UNSERVED,
        " --wait": "",
    }

    def run(line: str, beginning: str) -> str:
        assert line.startswith(beginning), line
        for shown, real in known.items():
            line = line.replace(shown, real)
        words = shlex.split(line)[1:]
        done = call(config if words[0] != "agent" else None, *words)
        if isinstance(done.exception, AxisError):
            raise done.exception
        assert done.exit_code == 0, done.output
        return done.output

    # Enrolling.
    run(next(commands), "axis enrollment new")
    enroll = next(commands)
    with pytest.raises(AxisError) as waits:
        run(enroll, "axis agent enroll")
    assert waits.value.code == "agent.waits"
    (asked,) = listed(config)
    known |= {"4f1c9a20b7d3": asked["id"], "9c41-e2aa-07b1-55d0-f3c2": asked["fingerprint"]}
    assert asked["id"] in run(next(commands), "axis enrollment list")
    run(next(commands), "axis enrollment approve")
    run(enroll, "axis agent enroll")
    for file in (world.anchors / "crls").iterdir():  # a real axis publishes them by HTTP
        (home / "trust/crls" / file.name).write_bytes(file.read_bytes())
    while get_tile_folder(world.axis.settings, datetime.now(UTC).year).read_checkpoint() is None:
        time.sleep(0.01)  # the notary signs its first checkpoint after the first entries
    assert "wrong" not in run(next(commands), "axis agent doctor")
    assert next(commands) == "axis agent run --folder /srv/truc"
    assert next(commands) == "axis agent open --folder /srv/truc"  # see the tests in web/
    known["/media/usb"] = shlex.quote(str(tmp_path))
    run(next(commands), "axis agent backup")
    run(
        next(commands).replace("/srv/truc", shlex.quote(str(tmp_path / "new"))),
        "axis agent restore",
    )

    # Sending.
    settings = home / "agent.toml"
    settings.write_text(settings.read_text() + "settle_s = 0\npoll_s = 0.2\nlook_s = 0.05\n")
    form, vxp = blocks("toml")
    office.drop("công văn.toml", form.replace('["H41", "H41.12"]', f'["{G22}"]'))
    office.drop("công văn.pdf", b"%PDF")
    office.send(until=lambda: bool(office.names("sent")) and not office.names("outbox"))

    # Reporting.
    with world.client("vpcp") as client:
        client.submit(world.axis.sign(G22, package(document(7816, to=(UNSERVED,)))))
    office.take(until=lambda: is_done(office))
    run(next(commands), "axis agent status")
    assert "status 03" in run(next(commands), "axis agent list")
    office.send(until=lambda: all(job.state == "done" for job in jobs(office)))
    assert [job.told for job in jobs(office)] == [None] * 3

    # A local eOffice.
    settings.write_text(settings.read_text() + vxp)
    shown = run(next(commands), "axis agent vxp")
    assert "http://127.0.0.1:8041" in shown
    assert next(commands, None) is None
    second = world.axis.sign(G22, package(document(9, to=(UNSERVED,))))
    with world.client("vpcp") as client:
        client.submit(second)
    (poll,) = re.findall(r"<!-- run: poll\.py -->\n```python\n(.*?)```", POLL, re.DOTALL)
    (tmp_path / "poll.py").write_text(poll, encoding="utf-8")
    (tmp_path / "one.edxml").write_bytes(package(document(3, sender=UNSERVED, to=(G22,))))
    said = dict(line.split(maxsplit=1) for line in shown.splitlines())
    with working(office) as client:
        office_says = {
            "VXP_ENDPOINT": client.url,
            "VXP_SYSTEM": said["systemid"],
            "VXP_SECRET": said["secret"],
        }
        end = time.monotonic() + 60
        while not (came := [file for file in tmp_path.glob("*.edxml") if file.stem != "one"]):
            said_there = subprocess.run(
                [sys.executable, "poll.py", "one.edxml"],
                cwd=tmp_path,
                env=os.environ | office_says,
                capture_output=True,
                check=True,
            )
            assert b"'status': 'OK'" in said_there.stdout
            assert time.monotonic() < end
            threading.Event().wait(0.1)
    assert came[0].read_bytes() == second
    office.send(until=lambda: all(job.state == "done" for job in jobs(office)))
    assert len(office.names("sent")) == 2


def test_the_page_names_every_setting() -> None:
    for kind in (AgentSettings, AgentVxpSettings):
        names = [field.name for field in msgspec.structs.fields(kind)]
        unnamed = {"verdict_s", "vxp"}
        assert [name for name in names if f"`{name}`" not in SETTINGS and name not in unnamed] == []
