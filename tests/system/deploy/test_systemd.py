"""The guide without the package works with real systemd, PostgreSQL, RabbitMQ, nginx and TLS."""

from __future__ import annotations

import pytest

from tests.system.deploy.guest_checks import check_delivery_through_nginx, check_health
from tests.system.deploy.systemd_guest import SOURCE, boot_guest
from tests.system.manual.pages import SIMULATION, follow

PROCESS_UNITS = [
    "axis-peers",
    *(f"axis@{n}" for n in ("relay", "gateway", "notary", "clock", "hub", "courier", "metrics")),
]


@pytest.mark.timeout(3600)  # the first run also builds the Debian system
def test_an_installation_from_source_delivers_is_upgraded_and_runs_as_separate_units() -> None:
    with boot_guest() as guest:
        guest.add_source()
        follow(guest, "from-source.md", r"\d")
        follow(guest, SIMULATION, "Rehearse")
        check_delivery_through_nginx(guest, "7816")

        guest.follow(f"cd {SOURCE}\n")
        follow(guest, "from-source.md", "Upgrade\n")
        guest.follow("cd /srv/axis\n")
        assert "/opt/axis-2/" in guest.follow("ps -o args= $(systemctl show -P MainPID axis)\n")
        check_health(guest, ["axis"])

        guest.follow("systemctl disable --now axis\n")
        guest.follow(f"systemctl enable --now {' '.join(PROCESS_UNITS)}\n")
        check_health(guest, PROCESS_UNITS)
