"""The commands of the tutorial work as written."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT
from tests.support.ports import free_port

pytestmark = pytest.mark.system


@pytest.fixture
def checkout(tmp_path: Path, amqp_url: str) -> Iterator[Path]:
    """A folder whose ``./run`` calls this checkout's axis, which runs in var/axis."""
    home = tmp_path / "var" / "axis"
    script = tmp_path / "run"
    script.write_text(
        "#!/bin/sh\n"
        '[ "$1" = axis ] || exit 2\n'
        "shift\n"
        f"cd {shlex.quote(str(tmp_path))}\n"
        f"AXIS_HOME={shlex.quote(str(home))} AXIS_AMQP_URL={shlex.quote(amqp_url)}\n"
        f"AXIS_GATEWAY_PORT={free_port()} AXIS_METRICS_PORT={free_port()}\n"
        "export AXIS_GATEWAY_PORT AXIS_METRICS_PORT\n"
        f"export AXIS_HOME AXIS_AMQP_URL PYTHONPATH={shlex.quote(str(CHECKOUT))}\n"
        f'exec {shlex.quote(sys.executable)} -m cli "$@"\n'
    )
    script.chmod(0o755)
    with subprocess.Popen(
        [script, "axis", "serve"], stderr=subprocess.PIPE, text=True, env=_environment()
    ) as axis:
        assert axis.stderr is not None
        said = []
        for line in axis.stderr:
            said.append(line)
            if line.startswith("the axis is running"):
                break
        else:
            pytest.fail("".join(said))
        yield tmp_path
        axis.terminate()
        axis.stderr.read()


@pytest.mark.slow
def test_the_tutorial_ends_with_the_document_confirmed(checkout: Path):
    tutorial = (CHECKOUT / "docs" / "tutorial.md").read_text(encoding="utf-8")
    blocks = re.findall(r"^```sh\n(.*?)^```", tutorial, re.MULTILINE | re.DOTALL)
    steps = [block for block in blocks if "./run axis" in block]
    assert len(steps) == 4
    printed = ""
    for step in steps:
        waiting = _shell(checkout, "./run axis inbox vpcp --json") if "DELIVERY" in step else "{}"
        delivery = json.loads(waiting).get("delivery_id", "")
        printed += _shell(checkout, step.replace("DELIVERY", delivery).replace("./run stop\n", ""))
    signed, received = (checkout / "var" / f"{name}.edxml" for name in ("signed", "received"))
    assert received.read_bytes() == signed.read_bytes()
    told = re.findall(r"axis accepted|queued for|fetched by|receipt confirmed", printed)
    assert told == ["axis accepted", "queued for", "fetched by", "receipt confirmed"]


def _shell(folder: Path, text: str) -> str:
    done = subprocess.run(
        ["sh", "-euc", text],
        cwd=folder,
        env=_environment(),
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, f"{text}\n{done.stdout}\n{done.stderr}"
    return done.stdout


def _environment() -> dict[str, str]:
    return {"PATH": os.environ["PATH"], "HOME": os.environ.get("HOME", "/"), "LC_ALL": "C.UTF-8"}
