"""Open AMQP connections to RabbitMQ with timeouts.

To reconnect, callers open a new connection. aio-pika's robust connection is not used, because a
caller must learn that its unacknowledged messages have returned to their queue.

Publishers and consumers use separate connections. When RabbitMQ raises a resource alarm, it stops
reading from connections that publish, and consumers must keep working.
"""

from __future__ import annotations

import asyncio
import logging
import re
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final
from urllib.parse import parse_qsl, urlsplit, urlunsplit

import aio_pika
from aio_pika import exceptions
from aio_pika.abc import AbstractChannel, AbstractConnection

from axis.broker.compatibility import AnyConnection, CompatibleConnection, adopt_channel
from axis.broker.errors import BusUnavailableError
from axis.broker.headers import install_header_hook
from axis.errors import AxisError, describe_io_error
from axis.outages import end_outage, find_connection_problem
from axis.trust.tls import create_client_context

CONNECT_TIMEOUT_S = 15.0
#: Time-out for each node of a cluster, after which the next one is tried.
NODE_TIMEOUT_S: Final = 5.0
_CLOSE_TIMEOUT_S: Final = 5.0

#: Lost connections are reported by our own errors. The libraries' log lines appear only if logging
#: is configured (``axis.workers.serve.logs``), so commands stay quiet.
logging.getLogger("aiormq").addHandler(logging.NullHandler())
logging.getLogger("aio_pika").addHandler(logging.NullHandler())
install_header_hook()

#: Exceptions that signal a closed connection or channel. The last one is not an AMQPError.
CONNECTION_ERRORS: Final = (
    exceptions.AMQPError,
    ConnectionError,
    exceptions.ChannelInvalidStateError,
)


def is_connection_error(error: BaseException) -> bool:
    """Return whether an error means that a connection or a channel is closed.

    If the server ends the stream between two frames, pending calls get a plain ``Exception``.
    """
    return isinstance(error, CONNECTION_ERRORS) or (type(error) is Exception and not error.args)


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
    except Exception as error:
        if not is_connection_error(error):
            raise
        raise BusUnavailableError(reason=_describe_error(error)) from error
    except asyncio.CancelledError as error:
        # The library cancels the pending calls of a connection whose heartbeats have stopped.
        if connection.is_closed and not ((task := asyncio.current_task()) and task.cancelling()):
            raise BusUnavailableError(reason="the server stopped responding") from error
        raise
    finally:
        await _close(connection)


async def _close(connection: AbstractConnection) -> None:
    """Close a connection, without waiting long for a server that does not respond."""
    closing = asyncio.create_task(connection.close())
    closing.add_done_callback(lambda task: task.cancelled() or task.exception())
    try:
        await asyncio.wait({closing}, timeout=_CLOSE_TIMEOUT_S)
    except asyncio.CancelledError:
        # If the event loop shuts down during an interrupted close, aio-pika waits for ever.
        await asyncio.wait({closing}, timeout=_CLOSE_TIMEOUT_S)
        raise
    finally:
        closing.cancel()


async def _connect(url: str, name: str, timeout_s: float) -> AbstractConnection:
    reasons: list[str] = []
    nodes = split_node_urls(url)
    for node in nodes:
        try:
            async with asyncio.timeout(NODE_TIMEOUT_S if len(nodes) > 1 else timeout_s):
                return await aio_pika.connect(
                    node,
                    client_properties={"connection_name": name},
                    ssl_context=_create_tls_context(node),
                    connection_class=CompatibleConnection,
                )
        except AxisError as error:
            reasons.append(error.refusal.text())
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


def _create_tls_context(url: str) -> ssl.SSLContext | None:
    """Return the TLS context for a URL with ``cafile``, or None to leave TLS to aio-pika."""
    options = dict(parse_qsl(urlsplit(url).query))
    is_custom = options.keys() & {"capath", "cadata"} or options.get("no_verify_ssl", "0") != "0"
    if not url.startswith("amqps:") or "cafile" not in options or is_custom:
        return None
    context = create_client_context(options["cafile"])
    if "certfile" in options:
        context.load_cert_chain(options["certfile"], options.get("keyfile"))
    return context


def split_node_urls(url: str) -> list[str]:
    """Split ``amqp://USER:PASSWORD@HOST:PORT,HOST:PORT/`` into one URL per node."""
    parts = urlsplit(url)
    credentials, at, hosts = parts.netloc.rpartition("@")
    return [
        urlunsplit(parts._replace(netloc=f"{credentials}{at}{host}")) for host in hosts.split(",")
    ]


async def open_channel(connection: AnyConnection, *, confirms: bool) -> AbstractChannel:
    """Open an AMQP channel.

    If ``confirms`` is true, publisher confirms are enabled and publishing an unroutable message is
    an error.
    """
    if connection.is_closed:
        raise ConnectionError("the connection is closed")
    if not isinstance(connection, AbstractConnection):
        return adopt_channel(await connection.channel(publisher_confirms=confirms))
    channel = connection.channel(publisher_confirms=confirms, on_return_raises=confirms)
    opening = asyncio.create_task(channel.initialize())
    try:
        # aio-pika waits for a blocked connection to be unblocked, even after it has been lost.
        while not (await asyncio.wait({opening}, timeout=1.0))[0]:
            if connection.is_closed:
                raise ConnectionError("the connection is closed")
        opening.result()
    except RuntimeError as error:  # it was lost in the meantime
        raise ConnectionError("the connection is closed") from error
    finally:
        opening.cancel()
    return channel


def _describe_error(error: BaseException) -> str:
    if isinstance(error, exceptions.ProtocolSyntaxError):
        # The library provides only the repr of the server's response to the handshake.
        if "Connection.OpenOk" in str(error):
            return "the virtual host does not exist or this user cannot access it"
        return "the server did not respond with AMQP 0-9-1"
    if type(error) is Exception:
        return "the connection is closed"
    if isinstance(error, exceptions.ChannelInvalidStateError):
        return "RabbitMQ has closed the channel"
    if isinstance(error, exceptions.ProbableAuthenticationError):
        return "the user name or password was refused"
    # Since Python 3.11.3, the cause of a timeout is the cancellation, which explains nothing.
    cause = error if isinstance(error, TimeoutError) else error.__cause__ or error
    if isinstance(cause, EOFError | StopAsyncIteration):
        cause = ConnectionError()
    if isinstance(cause, OSError) and not isinstance(cause, exceptions.AMQPError):
        return describe_io_error(cause)
    return str(error) or type(error).__name__  # RabbitMQ's own reply
