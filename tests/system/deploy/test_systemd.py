"""The operator's guides work as written, with real systemd, PostgreSQL, RabbitMQ, nginx and TLS."""

from __future__ import annotations

import re
import subprocess

import pytest

from tests.system.deploy.systemd_guest import SOURCE, Guest, boot_guest
from tests.system.manual.pages import PAGES, blocks, follow, resume_ledger

OTHER_UNITS = ["axis-agent", "axis-wal", "nginx"]
PROCESS_UNITS = [
    "axis-peers",
    *(f"axis@{n}" for n in ("relay", "gateway", "notary", "clock", "hub", "courier", "metrics")),
]


@pytest.mark.timeout(3600)  # the first run also builds the Debian system
def test_the_guides_lead_from_an_empty_machine_to_a_recovery_on_another_one() -> None:
    with boot_guest() as first:
        follow(first, "install.md")
        follow(first, "onboard.md")
        assert "12/BC-UBND" in first.follow("axis inbox vpcp\n")
        check_delivery_through_nginx(first, "7816")

        follow(first, "backup.md")
        follow(first, "backup.md", "Set up backups")
        first.follow("systemctl start axis-backup-files axis-backup\n")
        first.follow("systemctl start axis-backup-verify\n")
        upgrade(first)
        check_health(first, ["axis"])

        first.follow("cp -a /etc/axis/tls /srv/tls\n")
        follow(first, "disaster.md", "Simulate a failure")
        first.cut_power()
        with boot_guest() as second:
            prepare_new_machine(first, second)
            follow(second, "disaster.md", r"2\.")
            resume_ledger(second)
            # The agent trusts the certificate of the lost machine, which is not in the backup.
            tls = first.root / "srv" / "tls"
            subprocess.run(["cp", "-a", tls, second.root / "etc" / "axis"], check=True)
            second.follow("ln -s ../sites-available/axis /etc/nginx/sites-enabled/axis\n")
            second.follow("systemctl restart nginx\n")
            follow(second, "disaster.md", r"4\.")
            follow(second, "backup.md", "Set up backups")
            assert "body-missing" in second.follow("axis audit consistency || true\n")
            follow(second, "disaster.md", r"5\.")
            check_delivery_through_nginx(second, "7823")
            check_health(second, ["axis"])

            second.follow("systemctl disable --now axis\n")
            second.follow(f"systemctl enable --now {' '.join(PROCESS_UNITS)}\n")
            check_health(second, PROCESS_UNITS)


def upgrade(guest: Guest) -> None:
    """Install the source again as the next version, and switch to it."""
    guest.follow(f"cd {SOURCE}\n")
    follow(guest, "upgrade.md", "Install the new version|Upgrade with a short outage")
    guest.follow("cd /srv/axis\n")
    assert "/opt/axis-2/" in guest.follow("ps -o args= $(systemctl show -P MainPID axis)\n")


def prepare_new_machine(lost: Guest, new: Guest) -> None:
    """Carry out step 1 of the recovery, on a machine that assigns different user IDs."""
    new.follow("useradd --system monitoring\n")
    subprocess.run(["cp", "-a", lost.root / "srv" / "backup", new.root / "srv"], check=True)
    follow(new, "install.md", r"[12]\.")
    (add_user,) = (b for b in blocks(PAGES / "onboard.md", root_steps=True) if "useradd" in b)
    new.follow(add_user)
    for name in ("axis", "truc"):
        subprocess.run(["cp", "-a", lost.root / "srv" / name, new.root / "srv"], check=True)
        new.follow(f"chown -R {name}:{name} /srv/{name}\n")


def check_delivery_through_nginx(guest: Guest, number: str) -> None:
    """Check that the agent has fetched exactly the signed file, and has fetched it over TLS."""
    signed = (guest.root / "srv" / "axis" / f"{number}-signed.edxml").read_bytes()
    inbox = guest.root / "srv" / "truc" / "inbox"
    assert [path.read_bytes() for path in inbox.rglob("*.edxml")].count(signed) == 1
    # Port 80 only redirects, so every successful request has used TLS.
    log = (guest.root / "var" / "log" / "nginx" / "access.log").read_text()
    sizes = re.findall(r'"GET /v1/deliveries/\S+/body" 200 (\d+) ', log)
    assert any(int(size) >= len(signed) for size in sizes), log


def check_health(guest: Guest, units: list[str]) -> None:
    """Check that ``axis doctor`` exits with 0, and that the services run and start at boot."""
    ready = "curl -fsS --cacert /etc/axis/tls/chain.pem https://truc.example.vn/ready"
    guest.follow(f"timeout 180 sh -c 'until {ready} && axis doctor --quiet; do sleep 2; done'\n")
    for unit in (*units, *OTHER_UNITS):
        guest.follow(f"systemctl is-active {unit}\nsystemctl is-enabled {unit}\n")
    for unit in units:
        assert guest.follow(f"systemctl show -P NRestarts {unit}\n").strip() == "0"
    guest.follow("systemctl is-active axis-init\n")
