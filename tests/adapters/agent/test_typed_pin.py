"""An agent whose USB token has no PIN file, so that the clerk types the PIN."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest
from cryptography.hazmat.primitives.serialization import Encoding

from adapters.agent.doctor import AgentCheckResult, run_agent_checks
from adapters.agent.run import OfficeAgent
from adapters.agent.sending import OutboxSender
from adapters.agent.web.routes import build_mailbox_routes
from adapters.agent.web.server import serve_mailbox
from adapters.client import Client
from axis.errors import AxisError
from axis.trust import token_login
from axis.trust.certificates import Certificate
from axis.trust.pki import KeyKind, init_authority, issue_certificate
from axis.trust.sign import create_signer
from tests.adapters.agent.outbox_files import WHOLE, put
from tests.support.agent import FORM
from tests.support.mailbox import get_error, parse, sign_in
from tests.support.softhsm import (
    PIN,
    Token,
    close_sessions,
    count_failed_login,
    find_slot,
    fresh,
    token,
)

__all__ = ["fresh", "token"]
OFFICE = "000.00.00.G22"


def create_agent(home: Path, token: Token, certificate: Certificate, **more: str) -> OfficeAgent:
    pkcs11 = {"module": str(token.module), "token": token.label, **more}
    settings = {"url": "https://truc.example.vn", "office": OFFICE, "settle_s": 0, "pkcs11": pkcs11}
    pem = certificate.x509.public_bytes(Encoding.PEM)
    put(home, {"agent.toml": msgspec.toml.encode(settings), "keys/office.pem": pem})
    return OfficeAgent(home)


@pytest.fixture
def agent(tmp_path: Path, fresh: Token) -> OfficeAgent:
    return create_agent(tmp_path / "agent", fresh, fresh.take(KeyKind.P256, 2), label="p-256")


def queue(agent: OfficeAgent, name: str) -> int:
    put(agent.places.outbox, {f"{name}.pdf": WHOLE, f"{name}.toml": FORM.encode()})
    with agent.open_spool() as spool, Client(agent.settings.url) as client:  # it is never called
        sender = OutboxSender(agent.settings, agent.places, spool, client, lambda: agent.signer)
        return sender.queue_outbox_items()


def find_problem(action: Callable[[], object]) -> object:
    with pytest.raises(AxisError) as caught:
        action()
    return caught.value.facts.get("problem", caught.value.code)


def check_key(agent: OfficeAgent) -> AgentCheckResult:
    return next(result for result in run_agent_checks(agent.places.home) if result.check == "key")


def test_documents_wait_whenever_the_token_is_not_logged_in(
    agent: OfficeAgent, fresh: Token
) -> None:
    assert (agent.uses_typed_pin, agent.needs_pin, queue(agent, "a")) == (True, True, 0)
    assert find_problem(lambda: agent.signer) == "key.pin-needed"
    agent.unlock_token(PIN)
    assert (agent.needs_pin, queue(agent, "a")) == (False, 1)
    vars(agent).pop("signer")  # as a renewal does
    assert (agent.needs_pin, queue(agent, "b")) == (False, 1)
    close_sessions(fresh)
    assert (agent.needs_pin, queue(agent, "c")) == (True, 0)
    agent.unlock_token(PIN)
    signer = agent.signer
    agent.lock_token()
    assert agent.needs_pin
    assert find_problem(lambda: signer.sign_bytes(b"data")) == "key.pin-needed"
    files = [path for path in agent.places.home.rglob("*") if path.is_file()]
    assert not [path for path in files if PIN.encode() in path.read_bytes()]


def test_the_pin_is_typed_in_the_web_mailbox(agent: OfficeAgent) -> None:
    home = agent.places.home
    with serve_mailbox(agent.places, build_mailbox_routes(), agent), sign_in(home) as clerk:
        preview = clerk.draft({"a.txt": b"text"}, recipients="H41")
        refused = clerk.confirm(preview, pin="000000")
        assert (get_error(refused), "000000" in refused.text) == ("key.pin-rejected", False)
        assert clerk.states(clerk.confirm(preview, pin=PIN).url.path) == ["queued"]
        assert parse(clerk.post("/token/lock")).xpath("//input[@name='pin']")
        assert not parse(clerk.post("/token", pin=PIN)).xpath("//input[@name='pin']")
    assert not [p for p in home.rglob("*") if p.is_file() and PIN.encode() in p.read_bytes()]


def test_a_wrong_pin_never_passes_and_a_double_click_costs_one_attempt(
    agent: OfficeAgent, fresh: Token
) -> None:
    def try_pin(pin: str) -> tuple[object, bool, bool]:
        problem = find_problem(lambda: agent.unlock_token(pin))
        return problem, agent.needs_pin, count_failed_login(fresh)

    agent.unlock_token(PIN)
    assert try_pin("000000") == ("key.pin-rejected", True, True)
    assert try_pin("000000") == ("key.pin-rejected", True, False)
    assert try_pin("") == ("key.pin-rejected", True, False)
    find_slot(fresh).open(user_pin=PIN)  # a login by other code in this process
    assert try_pin("111111") == ("key.pin-rejected", True, True)
    assert not list(agent.places.home.rglob("*.rejected"))


@pytest.mark.parametrize(
    ("flag", "problem"),
    [("USER_PIN_FINAL_TRY", "key.pin-at-risk"), ("USER_PIN_LOCKED", "key.pin-locked")],
)
def test_the_last_attempt_is_never_used(
    agent: OfficeAgent, monkeypatch: pytest.MonkeyPatch, flag: str, problem: str
) -> None:
    from pkcs11 import TokenFlag

    # SoftHSM never sets these flags. This token has no method for logging in.
    flagged = SimpleNamespace(flags=TokenFlag[flag])
    monkeypatch.setattr(token_login, "select_token", lambda *_: flagged)
    assert find_problem(lambda: agent.unlock_token(PIN)) == problem


def test_a_key_without_a_label_is_found_by_its_certificate(tmp_path: Path, fresh: Token) -> None:
    now = datetime.now(UTC)
    init_authority(tmp_path / "ca", now=now)
    key, certificate = issue_certificate(
        tmp_path / "ca", name="xã", code=OFFICE, now=now, kind=KeyKind.RSA2048
    )
    agent = create_agent(tmp_path / "typed", fresh, certificate)
    # Another person's token with the same label must not receive the PIN.
    assert find_problem(lambda: agent.unlock_token("000000")) == "key.token-absent"
    assert (count_failed_login(fresh), check_key(agent).outcome) == (False, "wrong")
    fresh.take(KeyKind.RSA2048, 2)
    fresh.install(key, certificate)
    assert (check_key(agent).outcome, agent.needs_pin) == ("ok", True)
    agent.unlock_token(PIN)
    with_file = create_agent(tmp_path / "file", fresh, certificate, pin_file=str(fresh.pin))
    assert (with_file.uses_typed_pin, with_file.needs_pin) == (False, False)
    expected = create_signer(key, certificate).sign_bytes(b"data")
    assert agent.signer.sign_bytes(b"data") == with_file.signer.sign_bytes(b"data") == expected
