"""The commands for other axes."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest
import sqlalchemy as sa
from click.testing import CliRunner, Result
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from adapters.peer.process import PeerLinkManager
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.peers.links import list_peers
from axis.settings import load_settings, parse_settings
from axis.store.engine import transaction
from axis.store.peers import save_peer_failure, save_peer_response, select_peers
from cli import axis
from tests.support.webhook_endpoint import make_certificate


class Shell:
    def __init__(self, home: Path, engine: sa.Engine) -> None:
        self.home, self.engine = home, engine
        url = engine.url.render_as_string(hide_password=False)
        self.env = {"AXIS_HOME": str(home), "AXIS_DATABASE_URL": url, "LANG": "C"}

    def __call__(self, *words: str) -> Result:
        return CliRunner().invoke(axis, ["peer", *words], env=self.env)

    def rows(self, *words: str, code: int = 0) -> list[dict]:
        result = self(*words, "--json")
        assert result.exit_code == code, (result.output, result.exception)
        return [json.loads(line) for line in result.stdout.splitlines()]


@pytest.fixture
def shell(tmp_path: Path, engine: sa.Engine) -> Shell:
    return Shell(tmp_path, engine)


ADD = ("add", "truc-tinh", "--url", "https://truc.tinh.vn/", "--token-file")


def test_an_axis_is_added_once_and_its_address_changed(shell: Shell) -> None:
    token = str(shell.home / "token")
    assert shell.rows(*ADD, token) == [{"system_id": "truc-tinh", "url": "https://truc.tinh.vn"}]
    shell.rows("add", "truc-tinh", "--url", "https://moi.tinh.vn", "--token-file", token)
    (row,) = shell.rows("list")
    assert (row["url"], row["token_file"]) == ("https://moi.tinh.vn", token)


async def test_a_ca_file_is_checked_when_it_is_given_and_whenever_it_is_used(shell: Shell) -> None:
    pem, ca = make_certificate(shell.home, "127.0.0.1"), shell.home / "ca.cer"
    token = shell.home / "token"
    token.write_text("token")
    words = ("add", "vdxp", "--url", "https://127.0.0.1:1", "--token-file", str(token))
    words += ("--protocol", "vxp", "--system-id", "h41", "--ca", str(ca))
    for content in (b"", b"<html>", b"0\x82 damaged"):
        ca.write_bytes(content)
        assert shell(*words).exception.code == "settings.ca-file"
    assert shell.rows("list") == []
    ca.write_bytes(x509.load_pem_x509_certificate(pem.read_bytes()).public_bytes(Encoding.DER))
    shell.rows(*words)

    ca.write_bytes(b"")
    settings = parse_settings("", {"AXIS_HOME": str(shell.home)}, source="test")
    links = PeerLinkManager(shell.engine, settings, EntrySealer(b"k" * 32))
    with pytest.raises(AxisError):
        await links.run_once(list_peers(shell.engine)[0])
    assert "settings.ca-file" in shell("status", "--json").stdout


def test_a_system_of_another_kind_does_not_become_an_axis(shell: Shell) -> None:
    CliRunner().invoke(axis, ["system", "add", "truc-tinh"], env=shell.env)
    error = shell(*ADD, "token").exception
    assert isinstance(error, AxisError)
    assert error.code == "peer.other-system"
    assert shell.rows("list") == []


def test_status_says_of_each_link_whether_it_works(shell: Shell) -> None:
    shell.rows(*ADD, "token")
    assert [row["link"] for row in shell.rows("status")] == ["not tried"]
    now = datetime.now(UTC)
    with transaction(shell.engine) as connection:
        save_peer_failure(connection, "truc-tinh", reason="no route", at=now)
    (row,) = shell.rows("status", code=1)
    assert (row["link"], row["failure"], row["waiting"]) == ("down", "no route", 0)
    with transaction(shell.engine) as connection:
        save_peer_response(connection, "truc-tinh", at=now)
    assert [row["link"] for row in shell.rows("status")] == ["up"]


async def test_a_token_that_cannot_be_read_is_named(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    shell.rows(*ADD, str(shell.home / "absent"))
    for name, value in shell.env.items():
        monkeypatch.setenv(name, value)
    with transaction(shell.engine) as connection:
        (peer,) = select_peers(connection)
    with pytest.raises(AxisError) as caught:
        await PeerLinkManager(shell.engine, load_settings(), EntrySealer(b"k" * 32)).run_once(peer)
    assert caught.value.code == "peer.token-unreadable"
    with transaction(shell.engine) as connection:
        (peer,) = select_peers(connection)
    assert peer.failed_at is not None
