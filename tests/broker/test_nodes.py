"""A URL may name several nodes of a cluster; the first that answers is used."""

from __future__ import annotations

import pytest

from axis.broker.connection import open_channel, open_connection, split_node_urls
from axis.broker.errors import BusUnavailableError
from axis.broker.management import build_management_url
from tests.support.ports import free_port


def unused() -> str:
    return f"127.0.0.1:{free_port()}"


def test_each_node_has_the_credentials_the_virtual_host_and_the_query() -> None:
    url = "amqp://axis:p%40ss@one:5672,two:5673/nation?heartbeat=10"
    assert split_node_urls(url) == [
        "amqp://axis:p%40ss@one:5672/nation?heartbeat=10",
        "amqp://axis:p%40ss@two:5673/nation?heartbeat=10",
    ]
    assert split_node_urls("amqp://one/") == ["amqp://one/"]
    assert build_management_url(url) == "http://axis:p%40ss@one:15672"


async def test_a_node_that_is_gone_is_passed_over(amqp_url: str) -> None:
    several = amqp_url.replace("@", f"@{unused()},")
    async with open_connection(several, name="test") as connection:
        await open_channel(connection, confirms=True)


async def test_where_no_node_answers_it_is_an_outage() -> None:
    with pytest.raises(BusUnavailableError) as caught:
        async with open_connection(f"amqp://{unused()},{unused()}/", name="test"):
            pass
    assert caught.value.code == "bus.unavailable"
