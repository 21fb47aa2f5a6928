"""Gateways share their rate limits through Redis, and keep working without it."""

from __future__ import annotations

import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import redis
from tenacity import Retrying, stop_after_delay, wait_fixed

from adapters.gateway import limits
from adapters.gateway.limits import GatewayRateLimiter, parse_rate
from axis.errors import AxisError
from axis.operations.embedded.ports import find_free_ports
from axis.settings import GatewaySettings

TWICE = parse_rate("2/year", source="test")


def _open_limiter(port: int) -> GatewayRateLimiter:
    return GatewayRateLimiter(GatewaySettings(limits_store=f"redis://127.0.0.1:{port}"))


def _is_allowed(limiter: GatewayRateLimiter, name: str = "system") -> bool:
    return limiter.count_hit(TWICE, name) == 0


@pytest.fixture
def redis_port(tmp_path: Path) -> Iterator[int]:
    """The port of a private Redis server."""
    program = shutil.which("redis-server")
    if program is None:
        pytest.skip("no redis-server on this machine (apt-get install redis-server)")
    port = int(find_free_ports(1)[0])
    command = [program, "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.DEVNULL) as server:
        try:
            with redis.Redis("127.0.0.1", port, retry=None) as client:  # no back-off of its own
                Retrying(stop=stop_after_delay(30), wait=wait_fixed(0.05))(client.ping)
            yield port
        finally:
            server.kill()


def test_two_gateways_share_one_limit(redis_port: int) -> None:
    first, second = _open_limiter(redis_port), _open_limiter(redis_port)
    assert [_is_allowed(each) for each in (first, second, first, second)] == [True] * 2 + [
        False
    ] * 2


def test_sharing_resumes_after_an_outage(redis_port: int, monkeypatch: pytest.MonkeyPatch) -> None:
    first, second = _open_limiter(redis_port), _open_limiter(redis_port)
    assert [_is_allowed(first), _is_allowed(first)] == [True, True]
    with redis.Redis("127.0.0.1", redis_port) as client:
        client.config_set("maxmemory", 1)  # refuses all writes
        assert _is_allowed(second, "other")
        client.config_set("maxmemory", 0)
    assert _is_allowed(second)  # still counts on its own
    monkeypatch.setattr(limits, "STORE_RETRY_S", 0.0)
    assert not _is_allowed(second)


@pytest.mark.parametrize("is_hanging", [False, True])
def test_limits_still_apply_while_redis_is_down(is_hanging: bool) -> None:
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        if is_hanging:
            server.listen()
        limiter = _open_limiter(server.getsockname()[1])
        limiter.check_auth_throttle("caller")
        assert [_is_allowed(limiter) for _ in range(3)] == [True, True, False]


def test_a_missing_client_library_has_its_own_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "redis", None)
    with pytest.raises(AxisError) as caught:
        _open_limiter(0)
    assert caught.value.code == "gateway.redis-absent"
