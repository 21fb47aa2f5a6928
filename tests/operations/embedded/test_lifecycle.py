"""Start, end and durability of the private servers."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import psycopg
import pytest

from adapters.tools.servers import postgresql
from adapters.tools.servers.postgresql import PrivatePostgreSQL, find_postgresql
from axis.broker.connection import open_channel, open_connection
from axis.broker.topology import declare_queue
from axis.errors import AxisError
from axis.operations.embedded import rabbitmq
from axis.operations.embedded.errors import NoPostgreSQLError, NoRabbitMQError, ServerCommandError
from axis.operations.embedded.lease import is_keeper_running, wait_for_keeper_exit
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ, find_rabbitmq

pytestmark = pytest.mark.system

HOLDER = """
import signal, sys, time
from pathlib import Path
from {module} import {name}

signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores it otherwise
with {name}(Path(sys.argv[1])) as server:
    print("ready", flush=True)
    while True:  # signal.pause() would miss a signal that comes just before it
        time.sleep(0.1)
"""


@pytest.fixture(scope="module", autouse=True)
def _servers_are_installed(pytestconfig: pytest.Config):
    try:
        find_rabbitmq()
        find_postgresql()
    except (NoRabbitMQError, NoPostgreSQLError) as error:
        if pytestconfig.getoption("--require-servers"):
            raise
        pytest.skip(str(error))


def _hold(folder: Path, kind: type) -> subprocess.Popen[bytes]:
    script = HOLDER.format(module=kind.__module__, name=kind.__name__)
    return subprocess.Popen([sys.executable, "-c", script, str(folder)], stdout=subprocess.PIPE)


def _processes_of(folder: Path) -> list[str]:
    """Return the command lines of running processes that use ``folder``."""
    command_lines = []
    for process in Path("/proc").glob("[0-9]*"):
        try:
            environment = (process / "environ").read_bytes()
            line = (process / "cmdline").read_bytes()
        except OSError:
            continue
        if int(process.name) != os.getpid() and os.fsencode(folder) in environment + line:
            command_lines.append(line.replace(b"\0", b" ").decode())
    return command_lines


def _wait_for(condition: Callable[[], bool], timeout_s: float = 120.0) -> None:
    deadline = time.monotonic() + timeout_s
    while not condition():
        assert time.monotonic() < deadline, "it did not happen in time"
        time.sleep(0.01)


@pytest.mark.parametrize(
    ("kind", "how"),
    [
        (PrivatePostgreSQL, signal.SIGINT),
        (PrivatePostgreSQL, signal.SIGTERM),
        (PrivatePostgreSQL, signal.SIGKILL),
        (PrivateRabbitMQ, signal.SIGKILL),
    ],
)
@pytest.mark.slow
def test_a_server_ends_with_its_holder_however_that_ends(
    kind: type, how: signal.Signals, tmp_path: Path
):
    folder = tmp_path / "server"
    with _hold(folder, kind) as holder:
        assert holder.stdout is not None
        assert holder.stdout.readline() == b"ready\n"
        if kind is PrivateRabbitMQ:  # its messages hold documents
            assert folder.stat().st_mode & 0o777 == 0o700
        holder.send_signal(how)
    wait_for_keeper_exit(folder)
    assert _processes_of(folder) == []


@pytest.mark.parametrize("kind", [PrivatePostgreSQL, PrivateRabbitMQ])
def test_a_server_ends_with_a_holder_that_dies_in_the_middle_of_the_start(
    kind: type, tmp_path: Path
):
    folder = tmp_path / "server"
    with _hold(folder, kind) as holder:
        _wait_for(lambda: is_keeper_running(folder))
        holder.kill()
    wait_for_keeper_exit(folder)
    assert _processes_of(folder) == []


def test_a_disposable_server_starts_with_any_umask_and_takes_its_folder_with_it(tmp_path: Path):
    os.umask(0o077)
    with PrivatePostgreSQL(tmp_path / "postgresql", disposable=True) as server:
        data = server.data
        assert data.exists()
    assert not data.exists()
    assert not server.folder.exists()


def test_a_committed_row_survives_a_power_cut(own_postgresql: PrivatePostgreSQL):
    with psycopg.connect(own_postgresql.url) as connection:
        connection.execute("create table kept as select 7816 as number")
    own_postgresql.kill()
    assert _processes_of(own_postgresql.data) == []
    own_postgresql.start()
    with psycopg.connect(own_postgresql.url) as connection:
        assert connection.execute("select number from kept").fetchone() == (7816,)


@pytest.mark.slow
def test_a_virtual_host_survives_a_power_cut_and_a_restart_and_a_stop_leaves_nothing(
    tmp_path: Path,
):
    folder = tmp_path / "rabbitmq"
    with PrivateRabbitMQ(folder) as server:
        url = server.add_vhost("kept")
        server.kill()
        server.start()
        assert server.is_running
        assert _processes_of(folder)
        server.stop()
        assert not server.is_running
        assert _processes_of(folder) == []
        server.start()
        asyncio.run(_enter(url))  # at the same port


@pytest.mark.slow
def test_queues_keep_their_messages_when_their_folder_is_moved(tmp_path: Path):
    with PrivateRabbitMQ(tmp_path / "before") as server:
        asyncio.run(_put(server.url))
    (tmp_path / "before").rename(tmp_path / "sau khi đổi chỗ")
    with PrivateRabbitMQ(tmp_path / "sau khi đổi chỗ") as server:
        assert asyncio.run(_get(server.url)) == b"kept"
    assert not (tmp_path / "before").exists()


@pytest.mark.slow
def test_queues_in_a_vietnamese_folder_survive_restarts(tmp_path: Path):
    for start in range(3):
        with PrivateRabbitMQ(tmp_path / "Tài liệu của tôi", management=start == 0) as server:
            assert not start or asyncio.run(_get(server.url)) == b"kept"
            asyncio.run(_put(server.url))
    assert len(list(tmp_path.iterdir())) == 1


async def _put(url: str) -> None:
    async with open_connection(url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_queue(channel, "test", {"x-queue-type": "quorum"})
        await channel.basic_publish(b"kept", routing_key="test")


async def _get(url: str) -> bytes:
    async with open_connection(url, name="test") as connection:
        message = await (await open_channel(connection, confirms=True)).basic_get(
            "test", no_ack=True
        )
        return message.body


async def _enter(url: str) -> None:
    async with open_connection(url, name="test") as connection:
        assert not connection.is_closed


def test_a_folder_has_one_server_and_a_second_holder_may_join_it(own_postgresql: PrivatePostgreSQL):
    second = PrivatePostgreSQL(own_postgresql.folder)
    with pytest.raises(AxisError, match=r"^sandbox\.in-use:") as refused:
        second.start()
    assert refused.value.code == "sandbox.in-use"
    assert second.join()
    assert second.url == own_postgresql.url
    own_postgresql.leave()
    with psycopg.connect(second.url) as connection:
        assert connection.execute("select 1").fetchone() == (1,)
    second.stop()
    assert not PrivatePostgreSQL(second.folder).join()


@pytest.mark.slow
def test_a_server_that_cannot_start_shows_its_own_log(tmp_path: Path):
    folder = tmp_path / "rabbitmq"
    (folder / "conf.d").mkdir(parents=True)
    (folder / "conf.d" / "wrong.conf").write_text("no_such_setting = 1\n")
    with pytest.raises(AxisError, match=r"^sandbox\.not-started:") as refused:
        PrivateRabbitMQ(folder).start()
    assert refused.value.code == "sandbox.not-started"
    assert "no_such_setting" in str(refused.value.facts["log"])
    assert not is_keeper_running(folder)
    assert _processes_of(folder) == []


def test_a_command_that_the_server_refuses_says_why(rabbitmq: PrivateRabbitMQ):
    with pytest.raises(ServerCommandError) as refused:
        rabbitmq.rabbitmqctl("delete_vhost", "nowhere")
    assert refused.value.code == "sandbox.command-failed"
    assert "nowhere" in str(refused.value.facts["reason"])


def test_a_server_that_does_not_run_is_asked_for_nothing(tmp_path: Path):
    with pytest.raises(AxisError, match=r"^sandbox\.stopped:") as refused:
        PrivateRabbitMQ(tmp_path).rabbitmqctl("status")
    assert refused.value.code == "sandbox.stopped"


def test_a_missing_server_is_reported_with_installation_instructions(
    monkeypatch: pytest.MonkeyPatch,
):
    monkeypatch.setattr(rabbitmq, "_INSTALL_PATTERNS", ())
    monkeypatch.setattr(postgresql, "_BINARY_FOLDERS", ())
    monkeypatch.setenv("PATH", "/nowhere")
    monkeypatch.setattr(sys, "executable", "/nowhere/python")
    with pytest.raises(NoRabbitMQError) as no_rabbitmq:
        find_rabbitmq()
    with pytest.raises(NoPostgreSQLError) as no_postgresql:
        find_postgresql()
    assert no_rabbitmq.value.code == "sandbox.no-rabbitmq"
    assert no_postgresql.value.code == "sandbox.no-postgresql"
    for way in ("apt-get install", "brew install", "container"):
        assert way in no_rabbitmq.value.refusal.hint()
        assert way in no_postgresql.value.refusal.hint()


@pytest.mark.slow
@pytest.mark.root
def test_the_demo_runs_without_proc(tmp_path: Path):
    script = 'mount -t tmpfs none /proc && exec "$0" -m cli demo'
    subprocess.run(
        ["unshare", "--mount", "sh", "-c", script, sys.executable], cwd=tmp_path, check=True
    )
