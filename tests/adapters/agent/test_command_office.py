"""An office enrolls and sends from the command line. The deploy tests cover the real service."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from adapters.agent import linux_service
from adapters.agent.pending_enrollment import PendingEnrollment
from adapters.web.uploads import UploadedFile
from axis.errors import AxisError
from tests.adapters.agent.commands import UNSERVED, bundle_of, call, listed, rows
from tests.support.paths import CHECKOUT

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="the service is for Linux")


@pytest.mark.slow
@pytest.mark.system
def test_the_agent_completes_a_submitted_enrollment_and_sends(world, config, tmp_path):
    home, bundle = tmp_path / "xa", bundle_of(world, config, tmp_path).read_bytes()

    def send(to: str, number: str, *more: object):
        words = (
            f"--to={to}",
            f"--number={number}",
            "--notation=BC",
            "--subject=Thử",
            "--signer=An",
        )
        return call(None, "agent", "send", f"--folder={home}", "--json", *words, *map(str, more))

    def submit(content: bytes) -> str:
        return PendingEnrollment(home).submit(UploadedFile("a", content), None, lang="en", proxy="")

    (letter := tmp_path / "báo cáo.txt").write_text("Kính gửi", "utf-8")
    with pytest.raises(AxisError):
        submit(bundle.replace(b'code = "', b'code = "x'))
    assert PendingEnrollment(home).state.stage == "new"
    fingerprint = submit(bundle)
    assert submit(bundle) == fingerprint
    assert send(UNSERVED, "1", letter, "--timeout=0").exception.code == "agent.waits"
    approval = (f"--fingerprint={fingerprint}", f"--authority={world.anchors}")
    assert call(config, "enrollment", "approve", listed(config)[0]["id"], *approval).exit_code == 0

    command = [sys.executable, "-m", "cli", "agent", "run", "--folder", home]
    with subprocess.Popen(command, cwd=CHECKOUT) as agent:
        try:
            sent, refused = send(UNSERVED, "1", letter), send("000.77.77.H41", "2", letter)
        finally:
            agent.terminate()
    assert (sent.exit_code, rows(sent)[0]["recipients"]) == (0, {UNSERVED: "confirmed"})
    assert [p.read_bytes() for p in home.glob(f"inbox/*/{letter.name}")] == [letter.read_bytes()]
    assert refused.exit_code == 1
    assert rows(refused)[0]["code"]

    for name, content in (("empty.pdf", ""), ("a.edxml", "<a/>"), ("Thumbs.db", "a")):
        (other := tmp_path / name).write_text(content)
        assert (
            send(UNSERVED, "3", letter, other, "--timeout=0").exception.code
            == "agent.not-attachable"
        )
    assert send(UNSERVED, "3", letter, "--timeout=0").exception.code == "agent.delivery-pending"
    assert len(list(home.glob("outbox/3-BC*"))) == 1


def test_only_root_installs_the_service(monkeypatch):
    monkeypatch.setattr(os, "getuid", lambda: 1000)
    assert call(None, "agent", "install", __file__).exception.code == "agent.install-unsupported"


def test_a_failed_program_is_reported_with_its_output():
    with pytest.raises(AxisError) as caught:
        linux_service._run("id", "no-such-account")
    assert caught.value.code == "agent.install-failed"
    assert "no-such-account" in caught.value.facts["output"]
