"""Open AMQP connections to RabbitMQ with timeouts.

To reconnect, callers open a new connection.

Publishers and consumers use separate connections. When RabbitMQ raises a resource alarm, it stops
reading from connections that publish, and consumers must keep working.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Final
from urllib.parse import urlsplit, urlunsplit

import aiormq
from aiormq.abc import AbstractConnection
from aiormq.channel import Channel

from axis.broker.errors import BusUnavailableError
from axis.errors import AxisError, describe_io_error
from axis.outages import end_outage, find_connection_problem

CONNECT_TIMEOUT_S = 15.0
#: Time-out for each node of a cluster, after which the next one is tried.
NODE_TIMEOUT_S: Final = 5.0

#: Lost connections are reported by our own errors. The library's log lines appear only if logging
#: is configured (``axis.workers.serve.logs``), so commands stay quiet.
logging.getLogger("aiormq").addHandler(logging.NullHandler())

#: Exceptions that signal a closed connection or channel. The last one is not an AMQPError.
CONNECTION_ERRORS: Final = (
    aiormq.exceptions.AMQPError,
    ConnectionError,
    aiormq.exceptions.ChannelInvalidStateError,
)


@asynccontextmanager
async def open_connection(
    url: str, *, name: str, timeout_s: float = CONNECT_TIMEOUT_S
) -> AsyncIterator[AbstractConnection]:
    """Open a named connection to RabbitMQ.

    The name appears in RabbitMQ's connection list.

    If the URL names several nodes of a cluster, the first node that responds is used.

    Raises:
        BusUnavailableError: RabbitMQ cannot be reached or refuses the credentials.
    """
    connection = await _connect(url, name, timeout_s)
    end_outage("RabbitMQ")
    try:
        yield connection
    except CONNECTION_ERRORS as error:
        raise BusUnavailableError(reason=_describe_error(error)) from error
    finally:
        with suppress(Exception):
            async with asyncio.timeout(5):
                await connection.close()


async def _connect(url: str, name: str, timeout_s: float) -> AbstractConnection:
    reasons: list[str] = []
    nodes = split_node_urls(url)
    for node in nodes:
        try:
            async with asyncio.timeout(NODE_TIMEOUT_S if len(nodes) > 1 else timeout_s):
                return await aiormq.connect(node, client_properties={"connection_name": name})
        except (OSError, TimeoutError, StopAsyncIteration, *CONNECTION_ERRORS) as error:
            # The library raises StopAsyncIteration if a node goes away during the handshake.
            reasons.append(_describe_error(error))
        except ValueError:  # its message can quote a part of the password
            raise AxisError("settings.amqp-url") from None
    reason = "; ".join(dict.fromkeys(reasons))
    raise BusUnavailableError(
        problem=find_connection_problem(reason, "bus.not-running"),
        server="RabbitMQ",
        setting="[amqp] url",
        # A URL parser would mistake part of a password with an unescaped "/" for the address.
        address=re.split("[?#]", url.rpartition("@")[2].split("://")[-1])[0].removesuffix("/"),
        reason=reason,
    )


def split_node_urls(url: str) -> list[str]:
    """Split ``amqp://USER:PASSWORD@HOST:PORT,HOST:PORT/`` into one URL per node."""
    parts = urlsplit(url)
    credentials, at, hosts = parts.netloc.rpartition("@")
    return [
        urlunsplit(parts._replace(netloc=f"{credentials}{at}{host}")) for host in hosts.split(",")
    ]


async def open_channel(connection: AbstractConnection, *, confirms: bool) -> Channel:
    """Open an AMQP channel.

    If ``confirms`` is true, publisher confirms are enabled and publishing an unroutable message is
    an error.
    """
    channel = await connection.channel(publisher_confirms=confirms)
    assert isinstance(channel, Channel)  # noqa: S101  the library has no other
    return channel


def _describe_error(error: BaseException) -> str:
    if isinstance(error, aiormq.exceptions.ProtocolSyntaxError):
        # The library provides only the repr of the server's response to the handshake.
        if "Connection.OpenOk" in str(error):
            return "the virtual host does not exist or this user cannot access it"
        return "the server did not respond with AMQP 0-9-1"
    if isinstance(error, aiormq.exceptions.ProbableAuthenticationError):
        return "the user name or password was refused"
    cause = error.__cause__ or error
    if isinstance(cause, EOFError | StopAsyncIteration):
        cause = ConnectionError()
    if isinstance(cause, OSError) and not isinstance(cause, aiormq.exceptions.AMQPError):
        return describe_io_error(cause)
    return str(error) or type(error).__name__  # RabbitMQ's own reply
