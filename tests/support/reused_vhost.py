"""A virtual host that one worker's tests use in turn, and that is reset between them."""

from __future__ import annotations

import asyncio
import json
import time
from concurrent.futures import ThreadPoolExecutor

from axis.broker.connection import open_channel, open_connection
from axis.broker.management import ManagementClient, parse_vhost
from axis.broker.topology import DELAY_QUEUES, PARKED_QUEUE, declare_topology

_CLOSE_CONNECTIONS_S = 20


class ReusedVirtualHost:
    """A virtual host with the standard exchanges and queues, but without those of systems."""

    def __init__(self, url: str, management_url: str) -> None:
        self.url = url
        self._name = parse_vhost(url)
        self._management = ManagementClient(management_url, timeout_s=60).__enter__()
        # A test may leave an event loop running in the main thread, as Playwright does.
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="virtual host")
        self._thread.submit(asyncio.run, self._declare()).result()
        self._definitions = self._read_definitions()
        self._queues = self._list_queues()

    def reset(self) -> list[str]:
        """Restore the initial state, or return the changes that prevent it."""
        if self._management.get_response("vhosts", self._name, "permissions").is_error:
            return ["the deletion of the virtual host"]
        # An open connection could still publish, or return its unacknowledged messages.
        deadline = time.monotonic() + _CLOSE_CONNECTIONS_S
        while self._has_connections():
            if time.monotonic() > deadline:
                return ["an open connection"]
            time.sleep(0.005)
        queues = self._list_queues()
        changed = self._definitions ^ self._read_definitions(ignored=queues - self._queues)
        if not changed:
            self._thread.submit(asyncio.run, self._empty(queues)).result()
        return sorted(changed)

    def close(self) -> None:
        """Release the client of the management API."""
        self._management.__exit__()
        self._thread.shutdown()

    async def _declare(self) -> None:
        async with open_connection(self.url, name="test set-up") as connection:
            await declare_topology(await open_channel(connection, confirms=False))

    async def _empty(self, queues: set[str]) -> None:
        async with open_connection(self.url, name="test reset") as connection:
            channel = await open_channel(connection, confirms=False)
            for queue in queues - self._queues:
                await channel.queue_delete(queue)
            # RabbitMQ moves messages from the delay queues to the intake, and then to parking.
            ordered = sorted(self._queues, key=lambda q: (q not in DELAY_QUEUES, q == PARKED_QUEUE))
            while sum([(await channel.queue_purge(queue)).message_count for queue in ordered]):
                pass

    def _has_connections(self) -> bool:
        connections = self._management.read("connections", disable_stats="true")
        return any(connection["vhost"] == self._name for connection in connections)

    def _list_queues(self) -> set[str]:
        queues = self._management.read("definitions", self._name)["queues"]
        return {queue["name"] for queue in queues}

    def _read_definitions(self, ignored: frozenset[str] | set[str] = frozenset()) -> set[str]:
        """Describe the permissions, policies, limits, exchanges, queues and bindings."""
        definitions = self._management.read("definitions", self._name)
        for kind in ("permissions", "topic-permissions"):
            definitions[kind] = self._management.read("vhosts", self._name, kind)
        return {
            f"{kind} {json.dumps(item, sort_keys=True)}"
            for kind, items in definitions.items()
            if isinstance(items, list)
            for item in items
            if item.get({"queues": "name", "bindings": "destination"}.get(kind)) not in ignored
        }
