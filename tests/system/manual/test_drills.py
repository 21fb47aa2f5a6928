"""The manual can be followed from an installation's first day to the loss of its machine."""

from __future__ import annotations

import os

import pytest

from tests.system.manual.machine import Machine
from tests.system.manual.pages import SIMULATION, follow, resume_ledger


@pytest.mark.slow
def test_the_manual_is_followed_from_the_first_day_to_the_new_machine(machine: Machine) -> None:
    follow(machine, "from-source.md", r"\d")
    follow(machine, SIMULATION, "Rehearse")
    assert "receipt confirmed" in machine.follow("axis trace 7816/VPCP-TTĐT\n")
    machine.follow("axis backup key --yes --output /media/recovery.key\n")
    follow(machine, "backup.md")
    follow(machine, "from-source.md", "Restore")
    follow(machine, "from-source.md", r"7\.")
    follow(machine, SIMULATION, "Simulate")
    follow(machine, "disaster.md", r"2\.")
    assert "notary.restored" in machine.follow("axis recovery status || true\n")
    if os.geteuid() != 0:
        pytest.skip("only root can act as the second administrator")
    resume_ledger(machine)
    follow(machine, "disaster.md", r"4\.")
    follow(machine, "from-source.md", "Restore")
    follow(machine, "from-source.md", r"7\.")
    assert "body-missing" in machine.follow("axis audit consistency || true\n")
    assert "receipt confirmed" in follow(machine, SIMULATION, "Resubmit")
    follow(machine, "keys.md")
    assert "certificate.revoked" in follow(machine, SIMULATION, "Renew")
    assert "certificate.no-path" in follow(machine, SIMULATION, "Switch")
