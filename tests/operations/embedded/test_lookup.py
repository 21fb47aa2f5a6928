"""Servers outside the usual folders are found on the PATH or beside Python."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

import pytest

from adapters.tools.servers import postgresql
from axis.operations.embedded import rabbitmq
from axis.operations.embedded.errors import NoPostgreSQLError, NoRabbitMQError


def create_programs(folder, *names):
    folder.mkdir(parents=True, exist_ok=True)
    for name in names:
        (folder / name).touch(0o755)
    return folder


@pytest.fixture(autouse=True)
def _no_system_servers(monkeypatch):
    monkeypatch.setattr(rabbitmq, "_INSTALL_PATTERNS", ())
    monkeypatch.setattr(postgresql, "_BINARY_FOLDERS", ())
    monkeypatch.setattr(sys, "executable", "/nowhere/python")


@pytest.fixture
def conda(tmp_path):
    """A folder with the layout of conda-forge's packages."""
    prefix = tmp_path.resolve() / "conda"
    names = "rabbitmq-server", "rabbitmq-env", "rabbitmq-script-wrapper"
    scripts = create_programs(prefix / "lib/rabbitmq/sbin", *names)
    programs = create_programs(prefix / "bin", "erl", "epmd", "initdb", "postgres")
    (programs / "rabbitmq-server").symlink_to(scripts / "rabbitmq-script-wrapper")
    return prefix


@pytest.fixture
def incomplete(tmp_path):
    """Programs with the right names that do not belong to a complete server."""
    return create_programs(tmp_path / "other", "rabbitmq-server", "erl", "epmd", "initdb")


@pytest.mark.parametrize("is_activated", [True, False])
def test_conda_servers_are_found_with_their_own_erlang(
    conda, incomplete, monkeypatch, is_activated
):
    monkeypatch.setenv("PATH", f"{incomplete}:{conda / 'bin' if is_activated else ''}")
    if not is_activated:
        monkeypatch.setattr(sys, "executable", str(conda / "bin/python"))
    assert rabbitmq.find_rabbitmq() == conda / "lib/rabbitmq/sbin"
    path = rabbitmq.find_erlang_path()
    for program in (shutil.which("erl", path=path), rabbitmq.find_epmd(path)):
        assert Path(program).parent == conda / "bin"
    assert postgresql.find_postgresql() == conda / "bin"


def test_incomplete_servers_are_not_used(incomplete, monkeypatch):
    monkeypatch.setenv("PATH", str(incomplete))
    with pytest.raises(NoRabbitMQError):
        rabbitmq.find_rabbitmq()
    with pytest.raises(NoPostgreSQLError):
        postgresql.find_postgresql()
