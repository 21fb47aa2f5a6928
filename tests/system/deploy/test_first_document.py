"""Ten commands of the guides lead from a new Debian system to a signed document in an inbox."""

from __future__ import annotations

import json
import re
import shutil
from datetime import UTC, datetime
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    pkcs7,
    pkcs12,
)

from adapters.tools.signed_pdfs import create_pdf
from axis.trust.certificates import load_certificate
from axis.trust.material import load_trust_material
from axis.trust.pki import KeyKind, init_authority, issue_certificate
from tests.support.paths import CHECKOUT
from tests.system.deploy.systemd_guest import Guest, boot_guest
from tests.system.deploy.systemd_root import build_package
from tests.system.manual.pages import list_first_commands

CRLS = "http://127.0.0.1:8000/root.crl,http://127.0.0.1:8000/issuing.crl"
ANSWERS = f"truc.example.vn H49 self-signed /srv/backup hoa,nam /srv/axis/ca.p7b y {CRLS}"
OFFICES = "code,name,level,parent_code\nH49,UBND tỉnh,provincial,\nH49.12,UBND xã,commune,H49\n"


def supply_files(root: Path) -> None:
    """Act as the CA and the province, whose files the administrator brings along."""
    init_authority(ca := root / "srv/ca", now=(now := datetime.now(UTC)))
    chain = load_trust_material(ca)
    key, own = issue_certificate(ca, name="UBND xã", code="H49.12", now=now, kind=KeyKind.RSA2048)
    password = BestAvailableEncryption(b"MAT-KHAU")
    (folder := root / "srv/axis").mkdir()
    for name, content in {
        "ca.p7b": pkcs7.serialize_certificates(
            [*chain.intermediates, *chain.anchors], Encoding.DER
        ),
        "office.p12": pkcs12.serialize_key_and_certificates(None, key, own.x509, [], password),
        "offices.csv": OFFICES.encode(),
        "letter.pdf": create_pdf("Thử kết nối"),
    }.items():
        (folder / name).write_bytes(content)


def type_commands(guest: Guest) -> None:
    """Run each command under its account, with the values that the previous ones have printed."""
    commands, output = list_first_commands(), ""
    assert len(commands) == 10
    for account, example in commands:
        command = example
        if "enrollment approve" in command:
            for pattern in (r"\b[0-9a-f]{12}\b", r"(?:[0-9a-f]{4}-){4}[0-9a-f]{4}"):
                command = re.sub(pattern, re.findall(pattern, output)[-1], command)
        if command == "axis setup":
            guest.follow("systemd-run python3 -m http.server -b 127.0.0.1 -d /srv/ca/crls\n")
            command = f"printf '%s\\n' {ANSWERS} | script -qec '{command}' /dev/null"
        if account != "root":  # sudo asks for the password that ``passwd`` has set
            command = f"su - {account} -c 'sudo -Sv && {command}; exit $?'"
        output += guest.follow(f"{command}\n")


def check_arrival(guest: Guest) -> None:
    (letter,) = guest.root.glob("srv/truc/inbox/*/letter.pdf")
    assert letter.read_bytes() == (guest.root / "srv/axis/letter.pdf").read_bytes()
    guest.follow("/opt/axis/bin/axis envelope verify /srv/truc/inbox/*/*.edxml --trust /srv/ca\n")
    assert not guest.follow("find /srv/truc ! -user truc\n")


def check_later_setup(guest: Guest) -> None:
    """Once there are administrators, root alone cannot add a CA."""
    init_authority(other := guest.root / "srv/other", now=datetime.now(UTC), name="Other")
    sha256 = load_certificate(other / "anchors/root.pem").sha256.hex()
    setup = f"axis setup --anchors /srv/other/anchors/root.pem --fingerprint {sha256}"
    anchors = guest.root / "var/lib/axis/certs/anchors"
    assert "admin.not-permitted" in guest.follow(f"{setup} || true\n")
    assert len(list(anchors.iterdir())) == 1
    guest.follow(f"export SUDO_UID=$(id -u hoa)\n{setup} || [ $? = 1 ]\n")
    assert len(list(anchors.iterdir())) == 2
    acts = map(json.loads, guest.follow("axis admin acts --json\n").splitlines())
    assert sorted(act["who"] for act in acts if act["command"] == "cert trust") == ["hoa", "root"]


@pytest.mark.timeout(3600)  # the first run also builds the Debian system
def test_ten_commands_deliver_a_signed_document(tmp_path):
    package = build_package(CHECKOUT, tmp_path, "1")
    with boot_guest() as guest:
        shutil.copy(package, guest.root / "root")
        supply_files(guest.root)
        type_commands(guest)
        check_arrival(guest)
        check_later_setup(guest)
