"""``axis serve`` prints only addresses that it listens on, and keeps people's settings files."""

from __future__ import annotations

import re
import socket
from collections import Counter
from contextlib import ExitStack, suppress
from pathlib import Path
from secrets import token_urlsafe
from urllib.parse import urlsplit
from urllib.request import urlopen

import httpx
import msgspec
import pytest
from click.testing import CliRunner

import cli
from adapters import processes
from adapters.amqp.management import RabbitManagementClient
from adapters.tools.proxy import FaultInjectingProxy, ProxyMode
from axis.commands.serve import _avoid_default_port_conflict
from axis.operations.embedded.errors import NoRabbitMQError
from axis.operations.embedded.ports import find_free_ports
from axis.operations.embedded.rabbitmq import find_rabbitmq
from axis.settings import RUNNING_SETTINGS_FILE, Settings, load_settings
from axis.workers.serve import initialization
from axis.workers.serve.prepare import write_running_settings
from tests.support.ports import REFUSING
from tests.support.serving import serving
from tests.workers.serve.waiting import until

WRITTEN = """\
# Written by hand.
[console]
name = "Trục thử của tỉnh Mẫu"  # our name
"""


def test_a_taken_port_is_named_and_no_address_is(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = str(other.getsockname()[1])
        with serving(tmp_path / "home", "--private-broker", AXIS_GATEWAY_PORT=port) as (
            process,
            log,
        ):
            assert process.wait(120) == 3
    said = log.read_text("utf-8")
    assert "gateway.address" in said
    assert port in said
    assert "://" not in said


@pytest.mark.system
@pytest.mark.slow
def test_without_rabbitmq_the_axis_reports_once_and_starts_when_it_appears(
    tmp_path: Path, amqp_url: str
) -> None:
    real = urlsplit(amqp_url)
    proxy = FaultInjectingProxy(lambda: real.port or 0)
    proxy.mode = ProxyMode.CUT
    (gateway,), broker = find_free_ports(1), proxy.port
    with (
        proxy,
        serving(
            tmp_path / "home",
            AXIS_AMQP_URL=amqp_url.replace(f":{real.port}/", f":{broker}/"),
            AXIS_GATEWAY_PORT=str(gateway),
            AXIS_METRICS_PORT="0",
        ) as (process, log),
    ):
        until(lambda: _get_status(f"http://127.0.0.1:{gateway}/health") == 200)
        assert _get_status(f"http://127.0.0.1:{gateway}/ready") == 503
        said = log.read_text("utf-8")
        assert said.count(f"127.0.0.1:{broker}") == 1
        assert "relay-0" not in said
        assert str(real.password) not in said
        proxy.mode = ProxyMode.PASS
        until(lambda: "relay-0" in log.read_text("utf-8"))
        until(lambda: _get_status(f"http://127.0.0.1:{gateway}/ready") == 200)
    assert process.returncode == 0


def test_the_axis_stops_while_it_waits_for_the_database(tmp_path: Path) -> None:
    with serving(
        tmp_path / "home",
        AXIS_DATABASE_URL=f"postgresql://axis@127.0.0.1:{REFUSING}/axis",
        AXIS_AMQP_URL=f"amqp://127.0.0.1:{REFUSING}/",
        AXIS_GATEWAY_PORT="0",
        AXIS_METRICS_PORT="0",
    ) as (process, log):
        until(lambda: "store.unavailable" in log.read_text("utf-8"))
    assert process.returncode == 0


@pytest.mark.slow
def test_processes_share_common_libraries_and_import_no_unused_ones(tmp_path: Path) -> None:
    gateway, metrics = find_free_ports(2)
    with serving(
        tmp_path / "home",
        AXIS_AMQP_URL=f"amqp://127.0.0.1:{REFUSING}/",
        AXIS_HUB_MANAGEMENT=f"http://127.0.0.1:{REFUSING}",
        AXIS_GATEWAY_PORT=str(gateway),
        AXIS_METRICS_PORT=str(metrics),
        PYTHONPROFILEIMPORTTIME="1",
    ) as (process, log):
        until(lambda: _get_status(f"http://127.0.0.1:{gateway}/health") == 200)
        url = f"http://127.0.0.1:{metrics}/metrics"
        until(lambda: _answers(url) and urlopen(url).read().count(b"starts_total{") == 6)
    assert process.returncode == 0
    imports = Counter(re.findall(r"\| +(\w+)$", log.read_text("utf-8"), re.MULTILINE))
    once = ("sqlalchemy", "aiormq", "httpx", "prometheus_client", "click", "alembic", "jinja2")
    never = ("xmlschema", "signxml", "pyhanko", "joserfc", "fpdf", "openpyxl")
    assert {name: imports[name] for name in once} == dict.fromkeys(once, 1)
    assert not imports.keys() & never


def _get_status(url: str) -> int | None:
    with suppress(httpx.TransportError):
        return httpx.get(url, trust_env=False).status_code
    return None


def test_a_small_axis_takes_the_next_port_and_leaves_a_chosen_one() -> None:
    usual, (chosen,) = Settings().gateway.port, find_free_ports(1)
    with ExitStack() as taken:
        with suppress(OSError):  # another program has it already
            taken.enter_context(socket.create_server(("127.0.0.1", usual)))
        given = _avoid_default_port_conflict(Settings(), processes).gateway
    assert usual < given.port < usual + 20
    gateway = msgspec.structs.replace(Settings().gateway, port=chosen)
    settings = Settings(gateway=gateway)
    with socket.create_server(("127.0.0.1", chosen)):
        assert _avoid_default_port_conflict(settings, processes) == settings


@pytest.mark.slow
@pytest.mark.system
def test_settings_files_of_people_are_used_and_kept(tmp_path: Path, monkeypatch) -> None:
    try:
        find_rabbitmq()
    except NoRabbitMQError:
        pytest.skip("RabbitMQ is not installed")
    home = tmp_path / "home"
    home.mkdir()
    (home / "axis.toml").write_text(WRITTEN, "utf-8")
    with socket.create_server(("127.0.0.1", 0)) as other:
        taken = str(other.getsockname()[1])
        changed = {"AXIS_GATEWAY_PORT": "0", "AXIS_METRICS_PORT": taken}
        with serving(home, "--private-broker", **changed) as (process, log):
            until(lambda: "AXIS_CONFIG=" in log.read_text("utf-8") or process.poll() is not None)
            said = log.read_text("utf-8")
            (console,) = re.findall(r"the console is available at (\S+)", said)
            assert "Trục thử của tỉnh Mẫu" in urlopen(console).read().decode()
            (metrics,) = re.findall(r"metrics are available at (\S+)", said)
            assert f":{taken}/" not in metrics
            until(lambda: _answers(metrics))
            told = load_settings(home / "axis.toml")
            assert f":{told.gateway.port}/" in console
            assert told.amqp.url.startswith("amqp://axis:")
            assert told.home == str(home)
            with RabbitManagementClient(
                told.hub.management
            ) as management:  # by it, systems get their accounts
                assert management.get("/whoami")["name"] == "axis"
            used = []  # Otherwise, a failure would connect to the default address of RabbitMQ.

            async def record(settings: Settings) -> None:
                used.append(settings)

            monkeypatch.setattr(initialization, "check_queues", record)
            words = ["--config", str(home / "axis.toml"), "init"]
            assert CliRunner().invoke(cli.axis, words).exit_code == 0
            assert [settings.amqp.url for settings in used] == [told.amqp.url]
    assert (home / "axis.toml").read_text("utf-8") == WRITTEN


def _answers(url: str) -> bool:
    try:
        return b"axis_" in urlopen(url).read()
    except OSError:
        return False


def _settings(home: Path, port: int) -> Settings:
    amqp = Settings().amqp
    url = f"amqp://axis:{token_urlsafe(18)}@127.0.0.1:{port}/"  # anew if RabbitMQ's files are gone
    return Settings(home=str(home), amqp=msgspec.structs.replace(amqp, url=url))


def test_only_the_old_broker_address_is_removed_from_an_earlier_releases_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before, now = _settings(tmp_path, 20001), _settings(tmp_path, 20002)
    text = msgspec.toml.encode(before).decode().replace("workers = 1", "workers = 3  # by hand")
    (tmp_path / "axis.toml").write_text(text, "utf-8")
    config = write_running_settings(now)
    kept = text.replace(f'url = "{before.amqp.url}"\n', "").replace('management = ""\n', "")
    assert config.read_text("utf-8") == kept
    for path in (config, config.with_name(RUNNING_SETTINGS_FILE)):
        assert path.stat().st_mode & 0o777 == 0o600
    told = load_settings(config)
    assert (told.amqp.url, told.relay.workers) == (now.amqp.url, 3)
    # A new start, also one with only AXIS_HOME, uses people's settings and nothing else.
    monkeypatch.delenv("AXIS_CONFIG", raising=False)
    monkeypatch.setenv("AXIS_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path.parent)
    anew = load_settings(anew=True)
    assert (anew.amqp.url, anew.relay.workers) == (Settings().amqp.url, 3)


def test_the_address_of_a_broker_that_a_person_named_stays(tmp_path: Path) -> None:
    text = '[amqp]\nurl = "amqp://axis:secret@127.0.0.1:5672/"\n'
    (tmp_path / "axis.toml").write_text(text, "utf-8")
    assert write_running_settings(_settings(tmp_path, 20002)).read_text("utf-8") == text


def test_settings_that_notepad_saved_under_another_name_stay_in_force(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    saved = tmp_path / "axis.toml.txt"
    saved.write_bytes("# Cài đặt\r\n[relay]\r\nworkers = 3\r\n".encode("utf-16"))
    before = saved.read_bytes()
    assert write_running_settings(_settings(tmp_path, 20002)) == saved
    assert saved.read_bytes() == before
    monkeypatch.delenv("AXIS_CONFIG", raising=False)
    monkeypatch.setenv("AXIS_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path.parent)
    assert load_settings(anew=True).relay.workers == 3


def test_a_first_start_creates_a_settings_file(tmp_path: Path) -> None:
    config = write_running_settings(_settings(tmp_path, find_free_ports(1)[0]))
    assert msgspec.toml.decode(config.read_bytes()) == {}
    assert "settings.html" in config.read_text("utf-8")
