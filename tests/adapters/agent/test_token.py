"""An office whose key is in a PKCS#11 token: the agent signs without reading the key."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import msgspec
import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from adapters.agent.compose import create_send_job
from adapters.agent.outbox import OutboxItem
from adapters.agent.run import OfficeAgent
from adapters.agent.sending import OutboxSender
from adapters.client import Client
from axis.trust.certificates import Certificate
from axis.trust.pki import KeyKind
from axis.trust.verify import verify_package_signature
from tests.adapters.agent.outbox_files import WHOLE, put
from tests.support.agent import FORM
from tests.support.documents import document, package
from tests.support.signing import tree
from tests.support.softhsm import (
    PIN,
    Token,
    certificates,
    close_sessions,
    count_failed_login,
    fresh,
    token,
)

__all__ = ["certificates", "fresh", "token"]


@pytest.mark.parametrize("kind", [KeyKind.RSA2048, KeyKind.P256])
def test_a_package_is_signed_in_the_token(
    tmp_path: Path,
    token: Token,
    certificates: dict[KeyKind, Certificate],
    kind: KeyKind,
) -> None:
    settings = {
        "url": "https://truc.example.vn",
        "office": "000.00.00.G22",
        "pkcs11": {
            "module": str(token.module),
            "token": token.label,
            "label": kind.value,
            "pin_file": str(token.pin),
        },
    }
    (tmp_path / "agent.toml").write_bytes(msgspec.toml.encode(settings))
    (tmp_path / "keys").mkdir()
    pem = certificates[kind].x509.public_bytes(Encoding.PEM)
    (tmp_path / "keys/office.pem").write_bytes(pem)
    agent = OfficeAgent(tmp_path)
    path = tmp_path / "outbox/a.edxml"
    path.write_bytes(package(document(1)))
    drop = OutboxItem(name="a", paths=(path,), package=path)
    job = create_send_job(drop, agent.settings, agent.places, agent.signer, now=datetime.now(UTC))
    assert job.sha256 is not None
    signed = (tmp_path / ".agent/bytes" / job.sha256).read_bytes()
    assert verify_package_signature(tree(signed)).certificate_sha256 == certificates[kind].sha256
    assert not list((tmp_path / "keys").glob("*.key"))


def test_the_agent_tries_a_wrong_pin_once_and_survives_a_lost_session(
    tmp_path: Path, fresh: Token
) -> None:
    home, certificate = tmp_path / "agent", fresh.take(KeyKind.P256, 2)
    pkcs11 = {"module": str(fresh.module), "token": fresh.label, "pin_file": str(fresh.pin)}
    settings = {"url": "https://truc.example.vn", "office": "000.00.00.G22", "settle_s": 0}
    settings["pkcs11"] = pkcs11 | {"label": KeyKind.P256.value}
    pem = certificate.x509.public_bytes(Encoding.PEM)
    put(home, {"agent.toml": msgspec.toml.encode(settings), "keys/office.pem": pem})

    def take(agent: OfficeAgent, name: str) -> int:
        put(home / "outbox", {f"{name}.pdf": WHOLE, f"{name}.toml": FORM.encode()})
        with (
            agent.open_spool() as spool,
            Client(agent.settings.url) as client,
        ):  # it is never called
            return OutboxSender(
                agent.settings, agent.places, spool, client, lambda: agent.signer
            ).queue_outbox_items()

    fresh.pin.write_text("000000")
    assert (take(OfficeAgent(home), "a"), count_failed_login(fresh)) == (0, True)
    assert str(fresh.pin) in (home / "outbox/a.chua-gui.txt").read_text(encoding="utf-8-sig")
    assert (home / ".agent/pin.rejected").exists()
    restarted = OfficeAgent(home)
    assert (take(restarted, "a"), count_failed_login(fresh)) == (0, False)
    fresh.pin.write_text(PIN)
    assert take(restarted, "a") == 1
    close_sessions(fresh)
    assert take(restarted, "b") == 1
