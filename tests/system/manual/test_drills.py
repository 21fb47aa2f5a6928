"""The manual can be followed from an installation's first day to the loss of its machine."""

from __future__ import annotations

import pytest

from tests.system.manual.machine import Machine
from tests.system.manual.pages import follow


@pytest.mark.slow
@pytest.mark.timeout(900)  # takes a minute, longer on a busy machine
def test_the_manual_is_followed_from_the_first_day_to_the_new_machine(machine: Machine) -> None:
    follow(machine, "install.md")
    follow(machine, "onboard.md")
    assert "receipt confirmed" in machine.follow("axis trace 7816/VPCP-TTĐT\n")
    assert "12/BC-UBND" in machine.follow("axis inbox vpcp\n")
    said = follow(machine, "backup.md")
    assert "notary.rolled-back" in said
    assert "receipt confirmed" in said
    said = follow(machine, "disaster.md")
    missing = [line.split() for line in said.splitlines() if "body-missing" in line.split()]
    assert [words[0] for words in missing] == ["I1"]
    assert "receipt confirmed" in said
    said = follow(machine, "keys.md")
    assert "certificate.revoked" in said
    assert "certificate.no-path" in said
