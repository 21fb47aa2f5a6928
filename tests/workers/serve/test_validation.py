"""Invalid settings stop a start, and unavailable servers do not."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

import cli
from axis.errors import AxisError
from tests.support.ports import REFUSING


def run(home: Path, text: str, command: str) -> Result:
    (config := home / "axis.toml").write_text(f'home = "{home}"\n{text}')
    variables = {"SYSTEMD_EXEC_PID": str(os.getpid())}
    return CliRunner().invoke(cli.axis, ["--config", str(config), *command.split()], env=variables)


@pytest.mark.parametrize(
    "text",
    [
        "gateway.prot = 1",
        'gateway.rate = "fast"',
        'gateway.proxies = ["nginx"]',
        'gateway.tls_certificate = "missing.pem"',
        'console.signin_rate = "slow"',
        'logs.level = "loud"',
        'policy.rules = ["permit all"]',
        'notary.witnesses = ["nobody"]',
        'bodies.url = "bucket"',
        'amqp.url = "amqp://127.0.0.1:port/"',
        'database.url = "postgresql://127.0.0.1:port/axis"',
        'audit.database_url = "postgresql://127.0.0.1:port/axis"',
    ],
)
def test_check_refuses_invalid_settings(tmp_path: Path, text: str) -> None:
    assert isinstance(run(tmp_path, text, "init --check").exception, AxisError)


@pytest.mark.parametrize("caller", ["root", "hoa"])
@pytest.mark.parametrize("command", ["init --check", "db upgrade", "status"])
@pytest.mark.parametrize(
    "url",
    [
        "postgresql://127.0.0.1:port/axis",
        "postgresql://axis:secret/axis",
        "postgresql://127.0.0.1:/axis",
        "postgresql://127.0.0.1:99999/axis",
        "postgresql:///axis?host=127.0.0.1&port=port",
        "postgresql://127.0.0.1../axis",
        "sqlite://axis.db",
    ],
)
def test_a_malformed_database_url_is_explained_to_every_caller(
    tmp_path, monkeypatch, url, command, caller
):
    monkeypatch.setattr("axis.services.accounts.os_account.get_os_account", lambda: caller)
    error = run(tmp_path, f'database.url = "{url}"', command).exception
    assert isinstance(error, AxisError)
    assert error.code == "settings.invalid"
    assert "secret" not in str(error)


@pytest.mark.parametrize("command", ["db upgrade", "office list"])
@pytest.mark.parametrize("option", ["ssl=true", "connect_timeout=soon"])
def test_an_invalid_option_in_the_database_url_is_explained(tmp_path, option, command):
    text = f'database.url = "postgresql://axis@127.0.0.1:{REFUSING}/axis?{option}"'
    assert run(tmp_path, text, command).exception.code == "settings.invalid"


@pytest.mark.parametrize(
    "command",
    ["relay", "gateway", "notary", "clock", "hub", "courier", "portal", "metrics", "peer run"],
)
def test_unit_exits_with_the_status_that_is_not_retried(tmp_path: Path, command: str) -> None:
    done = run(tmp_path, "gateway.prot = 1", command)
    assert done.exit_code == 78
    assert "settings.invalid" in done.stderr


def test_absent_servers_pass(tmp_path: Path) -> None:
    text = f"""
        database.url = "postgresql://axis@127.0.0.1:{REFUSING}/axis"
        amqp.url = "amqp://127.0.0.1:{REFUSING}/"
        gateway.limits_store = "redis://127.0.0.1:{REFUSING}"
    """
    assert run(tmp_path, text, "init --check").exit_code == 0
