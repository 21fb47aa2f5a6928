"""Runs the examples of docs/reference/amqp.md exactly as written."""

from __future__ import annotations

import asyncio
import re
import sys
from hashlib import sha256
from pathlib import Path

import pytest

from tests.support.amqp import Door
from tests.support.documents import G22, document, package
from tests.support.paths import CHECKOUT

PAGE = CHECKOUT / "docs" / "reference" / "amqp.md"


@pytest.fixture
def programs(tmp_path: Path) -> Path:
    """The page's programs, written into a folder."""
    found = re.findall(
        r"<!-- run: ([\w.]+) -->\n```python\n(.*?)```", PAGE.read_text(encoding="utf-8"), re.DOTALL
    )
    assert [name for name, _ in found] == ["send.py", "receive.py"]
    for name, text in found:
        (tmp_path / name).write_text(text, encoding="utf-8")
    return tmp_path


async def run(door: Door, program: Path, system_id: str, *words: str) -> str:
    process = await asyncio.create_subprocess_exec(
        sys.executable,
        str(program),
        *words,
        env={"AMQP_URL": door.url(system_id), "AMQP_USER": door.account(system_id)},
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    async with asyncio.timeout(60):
        out, err = await process.communicate()
    assert process.returncode == 0, err.decode()
    return out.decode()


async def test_the_examples_send_and_receive_a_document(door: Door, programs: Path, tmp_path: Path):
    signed = door.axis.sign(G22, package(document(), b"x" * 30_000))
    file = tmp_path / "one.edxml"
    file.write_bytes(signed)
    inbox = tmp_path / "inbox"
    inbox.mkdir()
    async with door.serving():
        sent, received = await asyncio.gather(
            run(door, programs / "send.py", "vpcp", str(file)),
            run(door, programs / "receive.py", "nghean", str(inbox), "1"),
        )
        assert sent.startswith("accepted ")
        assert received.startswith("received ")
        (saved,) = inbox.iterdir()
        assert sha256(saved.read_bytes()).digest() == sha256(signed).digest()
        assert door.axis.count("delivery", "state = 'confirmed'") == 1
        file.write_bytes(signed[:-40])
        refused = await run(door, programs / "send.py", "vpcp", str(file))
        assert refused.startswith("refused envelope.truncated")
