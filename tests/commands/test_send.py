"""``axis send`` prints a receipt or all faults, and its exit code tells which."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from axis.workers.relay.run import run_relay_worker
from axis.workers.serve.supervise import ProcessSupervisor
from tests.support.commands import axis_command
from tests.support.documents import G22, H14, document, package
from tests.support.installation import Installation

pytestmark = pytest.mark.system


@pytest.mark.slow
def test_packages_are_sent_received_and_traced_on_the_command_line(
    axis_on_postgresql: Installation,
) -> None:
    axis = axis_on_postgresql
    home = Path(axis.settings.home)
    good, bad = home / "good.edxml", home / "bad.edxml"
    good.write_bytes(axis.sign(G22, package(document(to=(H14,)))))
    broken = package(document()).replace(b"Subject>", b"Subjekt>").replace(b">1</", b">x</", 1)
    bad.write_bytes(axis.sign(G22, broken))
    supervisor = ProcessSupervisor(axis.settings, {"relay": run_relay_worker})
    supervisor.start()
    try:
        sent = axis_command(axis, "send", str(good), "--json")
        refused = axis_command(axis, "send", str(bad), "--system", "vpcp", "--json")
        people = axis_command(axis, "send", str(bad), "--system", "vpcp")
        folder, text = home / "old.edxml", home / "letter.edxml"
        folder.mkdir()
        text.write_text("Kính gửi: Ủy ban nhân dân", encoding="utf-8")
        several = axis_command(axis, "send", str(folder), str(text), str(good), "--json")
    finally:
        supervisor.stop()
    answer = json.loads(sent.stdout)
    assert (sent.returncode, answer["verdict"]) == (0, "accepted")
    reasons = json.loads(refused.stdout)
    assert (refused.returncode, reasons["verdict"]) == (1, "refused")
    assert len(reasons["faults"]) > 1
    assert all(fault["xpath"] and fault["line"] for fault in reasons["faults"])
    assert people.returncode == 1
    rows = {Path(row["file"]): row for row in map(json.loads, several.stdout.splitlines())}
    assert several.returncode == 1
    assert {file: row["verdict"] for file, row in rows.items()} == {
        good: "accepted",
        folder: "not-sent",
        text: "not-sent",
    }
    assert rows[folder]["code"] == "file.unreadable"
    assert people.stderr.count("→") == len(reasons["faults"])

    (waits,) = map(json.loads, axis_command(axis, "inbox", "khac", "--json").stdout.splitlines())
    target = home / "taken.edxml"
    delivery = waits["delivery_id"]
    early = axis_command(axis, "confirm", delivery, "--as", "khac")
    assert early.returncode == 1
    assert "delivery.transition" in early.stderr
    taken = axis_command(axis, "fetch", delivery, "--as", "khac", "-o", str(target), "--json")
    assert json.loads(taken.stdout)["sha256"] == answer["sha256"]
    assert target.read_bytes() == good.read_bytes()
    assert axis_command(axis, "confirm", delivery, "--as", "khac").returncode == 0
    told = axis_command(axis, "trace", "7816/VPCP-TTĐT")
    assert "Trục đã tiếp nhận" in told.stdout
    assert "xác nhận đã nhận" in told.stdout
    unknown = axis_command(axis, "trace", "0/KHÔNG-CÓ")
    assert unknown.returncode == 1
    assert "document.unknown" in unknown.stderr
