"""An unreachable server is reported once, with its address and a remedy, and the axis waits."""

from __future__ import annotations

import json
import logging
import socket
import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from urllib.parse import urlsplit

import pytest
import sqlalchemy as sa

from axis.broker.connection import open_connection
from axis.broker.errors import BusUnavailableError
from axis.errors import AxisError
from axis.outages import LOGGED_OUTAGES
from axis.sections import LogSettings
from axis.store.engine import open_engine, require_durability
from axis.store.errors import DatabaseUnavailableError
from axis.workers.serve.logs import configure_logging
from tests.support.ports import REFUSING

PASSWORD = "not-for-the-log"


@contextmanager
def answering(answer: bytes) -> Iterator[str]:
    """Yield the address of a server that gives one client this answer."""

    def serve() -> None:
        with suppress(OSError), server.accept()[0] as client:
            client.recv(100)
            client.sendall(answer)

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=serve, daemon=True).start()
        yield f"127.0.0.1:{server.getsockname()[1]}"


async def fail_to_connect(url: str, timeout_s: float = 60) -> AxisError:
    with pytest.raises(BusUnavailableError) as caught:
        async with open_connection(url, name="test", timeout_s=timeout_s):
            pass
    return caught.value


def check_error(error: AxisError, problem: str, address: str) -> None:
    assert error.facts["problem"] == problem
    assert address in error.refusal.text("en")
    assert address in error.refusal.text("vi")
    assert PASSWORD not in str(error.facts)


async def test_a_malformed_address_is_refused_without_showing_the_password() -> None:
    with pytest.raises(AxisError) as caught:
        async with open_connection(f"amqp://axis.invalid:{PASSWORD}/x@{REFUSING}/", name="test"):
            pass
    assert caught.value.code == "settings.amqp-url"
    assert PASSWORD not in "".join(traceback.format_exception(caught.value))


async def test_each_failure_to_reach_rabbitmq_has_its_remedy(amqp_url: str) -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        answering(b"HTTP/1.1 400 Bad Request\r\n\r\n") as web,
        answering(b"AMQP\x00\x01\x00\x00") as other_version,
    ):
        for address, problem, timeout_s in (
            (f"127.0.0.1:{REFUSING}", "bus.not-running", 60),
            (f"broker.invalid:{REFUSING}", "server.unknown-host", 60),
            (f"127.0.0.1:{silent.getsockname()[1]}", "server.no-answer", 0.1),
            (web, "server.no-answer", 60),
            (other_version, "server.no-answer", 60),
            (urlsplit(amqp_url).netloc.rpartition("@")[2], "server.login", 60),
        ):
            error = await fail_to_connect(f"amqp://axis:{PASSWORD}@{address}/", timeout_s)
            check_error(error, problem, address)
            assert str(error.facts["reason"]) not in error.refusal.text("vi")
    error = await fail_to_connect(urlsplit(amqp_url)._replace(path="/absent").geturl())
    check_error(error, "bus.vhost-missing", "/absent")


def test_each_failure_to_reach_postgresql_has_its_remedy(postgresql_engine: sa.Engine) -> None:
    real = postgresql_engine.url
    wrong = real.set(password=PASSWORD)
    with answering(b"HTTP/1.1 400 Bad Request\r\n\r\n") as web:
        for url, problem in (
            (wrong.set(port=REFUSING), "store.not-running"),
            (wrong.set(host="database.invalid"), "server.unknown-host"),
            (wrong.set(port=int(web.partition(":")[2])), "server.no-answer"),
            (wrong.set(username="absent"), "server.login"),
            (real.set(database="absent"), "store.database-missing"),
        ):
            with pytest.raises(DatabaseUnavailableError) as caught:
                require_durability(open_engine(url.render_as_string(hide_password=False)))
            check_error(caught.value, problem, f"{url.host}:{url.port}")


async def test_each_outage_is_logged_once(
    amqp_url: str, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    root = logging.getLogger()
    monkeypatch.setattr(root, "handlers", [])
    LOGGED_OUTAGES.clear()
    configure_logging(LogSettings(format="json"), "relay")
    for _outage in range(2):
        for _attempt in range(3):
            error = await fail_to_connect(f"amqp://127.0.0.1:{REFUSING}/")
            root.warning("waiting", extra={"facts": error.facts})
        async with open_connection(amqp_url, name="test"):
            pass
    events = [json.loads(line) for line in capsys.readouterr().err.splitlines()]
    assert [event.get("next") for event in events] == [error.refusal.hint(), None] * 2
