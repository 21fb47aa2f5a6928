"""Observe an installation in a guest from outside, as its users and its monitoring would."""

from __future__ import annotations

import base64
import json
import re
from pathlib import Path

import pyotp

from axis.operations.doctor.checks import CHECKS
from tests.support.backup_site import find_secrets
from tests.system.deploy.systemd_guest import Guest
from tests.system.manual.pages import SIMULATION, follow

CURL = "curl -fsS --cacert /etc/axis/tls/chain.pem"
URL = "https://truc.example.vn"


def check_delivery_through_nginx(guest: Guest, number: str) -> None:
    """Check that the agent has fetched exactly the signed file, and has fetched it over TLS."""
    trace = f"axis trace {number}/VPCP-TTĐT | grep 'receipt confirmed'"
    guest.follow(f'timeout 180 sh -c "until {trace}; do sleep 1; done"\n')
    signed = (guest.root / "srv" / "axis" / f"{number}-signed.edxml").read_bytes()
    inbox = guest.root / "srv" / "truc" / "inbox"
    assert [path.read_bytes() for path in inbox.rglob("*.edxml")].count(signed) == 1
    # Port 80 only redirects, so every successful request has used TLS.
    log = (guest.root / "var" / "log" / "nginx" / "access.log").read_text()
    sizes = re.findall(r'"GET /v1/deliveries/\S+/body" 200 (\d+) ', log)
    assert any(int(size) >= len(signed) for size in sizes), log


def check_health(guest: Guest, units: list[str]) -> None:
    """Check that ``axis doctor`` passes, and that the services run and start at boot."""
    # The example's eOffice system is only a name. It fetches nothing, and confirms no recovery.
    checks = " ".join(f"--only={name}" for name in CHECKS if name not in ("systems", "recovery"))
    ready = f"{CURL} {URL}/ready && axis doctor --quiet {checks}"
    guest.follow(f"timeout 180 sh -c 'until {ready}; do sleep 2; done'\n")
    timers = [f"axis-backup{name}.timer" for name in ("", "-files", "-verify")]
    for unit in (*units, *timers, "axis-wal", "nginx"):
        guest.follow(f"systemctl is-active {unit}\nsystemctl is-enabled {unit}\n")
    for unit in units:
        assert guest.follow(f"systemctl show -P NRestarts {unit}\n").strip() == "0"
    guest.follow("systemctl is-active axis-init\nsystemctl is-active axis-backup-repair.timer\n")


def check_console_login(guest: Guest, output: str) -> None:
    """Sign in over TLS with each account whose credentials ``axis setup`` has printed."""
    accounts = re.findall(r" (\w+) *\n.* (\S{4}(?:-\S{4}){4}) *\n.* ([A-Z2-7]{32})\s", output)
    assert [name for name, _, _ in accounts] == ["hoa", "nam"], output
    for name, password, secret in accounts:
        curl = f"{CURL} -c /tmp/{name} -b /tmp/{name}"
        page = guest.follow(f"{curl} {URL}/console/signin | grep 'name=.form'\n")
        token, curl = re.findall(r'value="([^"]+)"', page)[0], f"{curl} -o /dev/null"
        form = f"form={token}&name={name}&password={password}&code={pyotp.TOTP(secret).now()}"
        guest.follow(f"{curl} -d '{form}' {URL}/console/signin\n")
        assert guest.follow(f"{curl} -w '%{{http_code}}' {URL}/console/account\n") == "200"


def find_secrets_in_backup(guest: Guest, output: str) -> list[Path]:
    """Search the share for the machine's keys and passwords, and for those that were printed."""
    keys = [*guest.root.glob("var/lib/axis/*.key"), guest.root / "etc/axis/tls/key.pem"]
    passwords = re.findall(r"//axis:(\w+)@", (guest.root / "etc/axis/axis.toml").read_text())
    passwords += re.findall(r" (\S{4}(?:-\S{4}){4}) *\n.* [A-Z2-7]{32}\s", output)
    seeds = re.findall(r" ([A-Z2-7]{32})\s", output)
    tokens = re.findall(r"axt_[0-9a-f]{16}_(\S{43})", output)
    assert (len(keys), len(passwords), len(seeds), len(tokens)) == (5, 4, 2, 1)
    secrets = [*map(Path.read_bytes, keys), *map(base64.b32decode, seeds)]
    secrets += map(str.encode, passwords + seeds + tokens)
    return find_secrets(guest.root / "srv/backup", secrets)


def onboard(guest: Guest) -> None:
    """Connect the guide's trial eOffice system and agent, and deliver the document 7816."""
    follow(guest, SIMULATION, "Rehearse")


def sign_document(guest: Guest, number: str) -> str:
    """Return the file of a new document from the onboarding guide's eOffice system to its agent."""
    guest.follow(
        f"axis envelope new --from G22 --to H49.12 --number {number} --notation VPCP-TTĐT "
        f"--subject Thử --signer An --place Huế --attachment cong-van.txt --output {number}.edxml\n"
        f"axis envelope sign {number}.edxml --key trial-ca/offices/G22.key "
        f"--certificate trial-ca/offices/G22.pem --output {number}-signed.edxml\n"
    )
    return f"{number}-signed.edxml"


def send_document(guest: Guest, number: str) -> None:
    guest.follow(f"axis send {sign_document(guest, number)}\n")


def list_administrators(guest: Guest) -> set[str]:
    """Return the accounts on the server that have roles."""
    rows = map(json.loads, guest.follow("axis admin list --json\n").splitlines())
    return {row["account"] for row in rows if ":" not in row["account"]}
