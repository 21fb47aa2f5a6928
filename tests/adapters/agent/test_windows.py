"""The agent under the limits that Windows puts on files; see ``windows.py``."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from msgspec import structs

from axis.envelope.values import ManifestReference
from axis.envelope.writer import encode_package
from tests.adapters.agent.commands import (
    UNSERVED,
    bundle_of,
    call,
    config,
    listed,
    rows,
    wait_until,
)
from tests.support.agent import FORM
from tests.support.documents import G22, document
from tests.support.paths import CHECKOUT
from tests.support.running_axis import Running

pytestmark = pytest.mark.system

__all__ = ["config"]

NAMES = (
    "CON .txt",
    "aux..pdf",
    "báo cáo: tháng 11?.pdf",
    "NUL",
    f"{'Phụ lục ' * 15}.docx",
    "a.exe",
)


@pytest.mark.slow
def test_an_agent_enrols_receives_and_sends(world: Running, config: Path, tmp_path: Path) -> None:
    home, bundle = tmp_path / "Trục liên thông", bundle_of(world, config, tmp_path)
    environment = {k: v for k, v in os.environ.items() if not k.startswith("AXIS_")}
    agent = [sys.executable, "-m", "tests.adapters.agent.windows", str(home), "agent"]
    if sys.platform == "win32":
        agent = [sys.executable, "-m", "cli", "agent"]

    def run(*words: str) -> subprocess.CompletedProcess[str]:
        command = [*agent, *words, "--folder", str(home)]
        return subprocess.run(
            command,
            cwd=CHECKOUT,
            env=environment,
            capture_output=True,
            encoding="utf-8",
            check=False,
        )

    # 1. Enrol: the key that was made is opened, although its mode is 0666 there.
    assert run("enroll", str(bundle)).returncode == 3
    (asked,) = listed(config)
    words = ("--fingerprint", asked["fingerprint"], "--authority", str(world.anchors))
    assert call(config, "enrollment", "approve", asked["id"], *words).exit_code == 0
    done = run("enroll", str(bundle))
    assert done.returncode == 0, done.stderr
    for file in (world.anchors / "crls").iterdir():
        (home / "trust/crls" / file.name).write_bytes(file.read_bytes())
    settings = home / "agent.toml"
    settings.write_text(settings.read_text() + "settle_s = 0\nlook_s = 0.1\npoll_s = 1\n")
    # 2. Receive what no Linux would complain about, and send.
    references = tuple(
        ManifestReference(content_id=str(number), attachment_name=name)
        for number, name in enumerate(NAMES)
    )
    odd = structs.replace(document(77, to=(UNSERVED,)), manifest=references)
    body = encode_package(odd, {str(number): name.encode() for number, name in enumerate(NAMES)})
    with world.client("vpcp") as client:
        client.submit(world.axis.sign(G22, body))
    released = call(config, "release", "--cause", "quarantined", "--why", "a.exe", "--yes")
    assert released.exit_code == 0
    (home / "outbox/báo cáo.pdf").write_bytes(b"%PDF-1.7 %%EOF")
    (home / "outbox/báo cáo.toml").write_text(FORM, encoding="utf-8")
    running = subprocess.Popen(
        [*agent, "run", "--folder", str(home)], cwd=CHECKOUT, env=environment
    )
    try:
        wait_until(lambda: any((home / "inbox").iterdir()) and any((home / "sent").iterdir()))
    finally:
        running.terminate()
        running.wait(120)
    (came,) = (home / "inbox").iterdir()
    contents = {path.read_bytes() for path in came.iterdir()}
    assert {name.encode() for name in NAMES} <= contents
    checks = run("doctor", "--json")
    assert checks.returncode == 0, checks.stdout + checks.stderr
    problems = {row["check"]: row["outcome"] for row in rows(checks) if row["outcome"] != "ok"}
    assert problems == {"backup": "warning"}, checks.stdout


def test_every_module_of_the_agent_can_be_imported() -> None:
    program = """
from tests.adapters.agent.windows import become_windows
become_windows("/nowhere")
import importlib, pkgutil, adapters.agent
for module in pkgutil.walk_packages(adapters.agent.__path__, "adapters.agent."):
    importlib.import_module(module.name)
"""
    result = subprocess.run(
        [sys.executable, "-c", program], cwd=CHECKOUT, capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stderr
