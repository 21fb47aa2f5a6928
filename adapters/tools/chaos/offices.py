"""Simulate one sending office and several receiving offices in a fault test.

The sender retries until it has a verdict. Half of the packages are submitted over HTTP and half
over AMQP. Systems that poll or have a webhook fetch over HTTP, and the others consume their queues.
All keep their own records, independent of the axis's.
"""

from __future__ import annotations

import asyncio
import hashlib
import random
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from functools import partial
from itertools import cycle
from uuid import UUID

from sqlalchemy.exc import SQLAlchemyError

from adapters.tools.chaos.gateway_client import (
    GatewayClient,
    GatewayUnavailableError,
    UnexpectedResponseError,
)
from adapters.tools.chaos.hub_client import receive_through_hub
from adapters.tools.chaos.installation import RECEIVING_SYSTEMS, SENDER_SYSTEM, ChaosInstallation
from adapters.tools.chaos.packages import GroundTruth, RandomPackageGenerator, SentPackage
from axis.broker.connection import CONNECTION_ERRORS, open_channel, open_connection, split_node_urls
from axis.broker.consumer import BatchConsumer
from axis.broker.notices import DeliveryNotice, parse_notice
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_system_queues, declare_topology, get_system_queue
from axis.delivery.model.ids import derive_package_id
from axis.delivery.transport.lanes import PriorityLane
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError, FaultCategory
from axis.services.deliveries.mailbox import confirm_delivery, fetch_delivery
from axis.services.installation.resources import open_sealer
from axis.services.packages.intake import submit_package
from axis.store.bodies import open_configured_body_store
from axis.store.engine import transaction
from axis.store.packages import find_package


class ChaosOfficeSimulator:
    """A simulator that plays the sending office and all receiving systems in a fault test."""

    def __init__(
        self, installation: ChaosInstallation, *, rate: float, chance: random.Random
    ) -> None:
        self.truth = GroundTruth()
        self._installation = installation
        self._rate = rate
        self._chance = chance
        self._writer = RandomPackageGenerator(signer=installation.signer, chance=chance)
        self._gateways = cycle(installation.gateways)
        self._bodies = open_configured_body_store(installation.settings)
        self._sealer = open_sealer(installation.settings)

    async def send(self, stop: asyncio.Event) -> None:
        """Send packages at the configured rate until ``stop`` is set.

        Some packages are deliberately sent more than once.
        """
        number = 0
        while not stop.is_set():
            package = self._writer.write(number, self.truth)
            number += 1
            self.truth.sent[package.digest] = package
            await self.submit([package])
            if self._chance.random() < 0.05:  # a sender that forgot that it sent it
                await self.submit([self._chance.choice(list(self.truth.sent.values()))])
            await asyncio.sleep(1 / self._rate)

    async def submit(self, packages: list[SentPackage]) -> None:
        """Submit the given packages without retrying.

        About half of the packages are sent over HTTP, and the rest over AMQP.
        """
        await asyncio.gather(
            self._submit_by_http([package for package in packages if package.digest[0] % 2]),
            self._submit_by_amqp([package for package in packages if not package.digest[0] % 2]),
        )

    async def _submit_by_http(self, packages: list[SentPackage]) -> None:
        client = self._create_gateway_client(SENDER_SYSTEM)
        try:
            for package in packages:
                package.tries += 1
                answer = await client.submit(package.body)
                if answer is not None:
                    self._record_verdict(package, accepted=answer)
                    self.truth.by_http += 1
        except GatewayUnavailableError:
            self.truth.outages += 1
        except UnexpectedResponseError as error:
            self.truth.wrong.append(str(error))
        finally:
            await client.close()

    def _create_gateway_client(self, system_id: str) -> GatewayClient:
        return GatewayClient(next(self._gateways), self._installation.tokens[system_id])

    def _record_verdict(self, package: SentPackage, *, accepted: bool) -> None:
        """Record a verdict, and report it if it is wrong or contradicts an earlier one."""
        if accepted != bool(package.to) or package.accepted not in {None, accepted}:
            self.truth.wrong.append(
                f"the validation result of package {package.digest.hex()} changed from "
                f"accepted={package.accepted} to accepted={accepted!r}"
            )
        package.accepted = accepted

    async def _submit_by_amqp(self, packages: list[SentPackage]) -> None:
        if not packages:
            return
        amqp = self._installation.settings.amqp
        try:
            async with (
                asyncio.timeout(20),
                open_connection(amqp.url, name="soak door") as connection,
            ):
                channel = await open_channel(connection, confirms=True)
                await declare_topology(channel)
                publisher = NoticePublisher(channel, window=50, timeout_s=5)
                for package in packages:
                    package.tries += 1
                    await submit_package(
                        _stream_body(package.body),
                        system_id=SENDER_SYSTEM,
                        door="soak",
                        now=datetime.now(UTC),
                        bodies=self._bodies,
                        publisher=publisher,
                        max_bytes=1 << 26,
                    )
        except (AxisError, *CONNECTION_ERRORS, TimeoutError, OSError) as error:
            self._record_outage(error)

    async def collect_verdicts(self, stop: asyncio.Event) -> None:
        """Poll for verdicts until ``stop`` is set.

        Packages that have no verdict yet are resent.
        """
        while not stop.is_set():
            await asyncio.sleep(4)
            await self.poll_verdicts()

    async def poll_verdicts(self) -> int:
        """Poll for verdicts once and return how many packages still have none.

        Up to 200 of those packages are resent.
        """
        missing = [package for package in self.truth.sent.values() if package.accepted is None]
        try:
            await asyncio.to_thread(self._read_verdicts, missing)
        except (AxisError, SQLAlchemyError) as error:
            self._record_outage(error)
        left = [package for package in missing if package.accepted is None]
        if left:
            await self.submit(left[:200])
        return len(left)

    def _read_verdicts(self, packages: list[SentPackage]) -> None:
        with transaction(self._installation.engine) as connection:
            for package in packages:
                recorded = find_package(
                    connection, derive_package_id(SENDER_SYSTEM, package.digest)
                )
                if recorded is not None:
                    self._record_verdict(package, accepted=recorded.accepted)

    async def receive(self, system_id: str, stop: asyncio.Event) -> None:
        """Receive a system's deliveries until ``stop`` is set."""
        if RECEIVING_SYSTEMS[system_id][1] is not ReceiveMethod.AMQP:
            await self._fetch_all(system_id, stop)
            return
        hub_url = self._installation.hub_urls.get(system_id)
        nodes = cycle(split_node_urls(hub_url or ""))
        while not stop.is_set():
            try:
                if hub_url:
                    await receive_through_hub(next(nodes), partial(self._register, system_id), stop)
                else:
                    await self._consume(system_id, stop)
            except (AxisError, SQLAlchemyError, *CONNECTION_ERRORS, OSError, TimeoutError) as error:
                self._record_outage(error)
                await asyncio.sleep(0.5)

    async def _fetch_all(self, system_id: str, stop: asyncio.Event) -> None:
        """Fetch a system's deliveries over HTTP.

        The delivery ids come from the system's mailbox or from its webhook notifications.
        """
        is_pushed = RECEIVING_SYSTEMS[system_id][1] is ReceiveMethod.WEBHOOK
        pushed, client = self._installation.endpoint.pushed, self._create_gateway_client(system_id)
        while not stop.is_set():
            try:
                for delivery_id in (
                    list(pushed) if is_pushed else await client.list_pending_deliveries()
                ):
                    body = await client.fetch(delivery_id)
                    if body is not None:
                        self._register(system_id, delivery_id, body)
                        await client.confirm(delivery_id)
                    pushed.discard(delivery_id)
            except GatewayUnavailableError:
                self.truth.outages += 1
                await client.close()
                client = self._create_gateway_client(
                    system_id
                )  # the next gateway, if there are several
            except UnexpectedResponseError as error:
                self.truth.wrong.append(str(error))
            await asyncio.sleep(0.3)
        await client.close()

    async def _consume(self, system_id: str, stop: asyncio.Event) -> None:
        """Consume a system's delivery notices over AMQP.

        Each notice is acknowledged after its delivery has been fetched and confirmed.
        """
        async with open_connection(
            self._installation.settings.amqp.url, name=system_id
        ) as connection:
            channel = await open_channel(connection, confirms=False)
            await declare_topology(channel)
            await declare_system_queues(channel, [system_id])
            lanes = []
            for lane in PriorityLane:
                channel_of_lane = await open_channel(connection, confirms=False)
                lanes.append(
                    BatchConsumer(channel_of_lane, get_system_queue(system_id, lane), prefetch=20)
                )
                await lanes[-1].start()
            while not stop.is_set():
                for consumer in lanes:
                    taken = await consumer.get_message(timeout_s=0.2)
                    if taken is None:
                        continue
                    notice = parse_notice(taken.body, queue=system_id)
                    assert isinstance(notice, DeliveryNotice)  # noqa: S101
                    await asyncio.to_thread(self._fetch_and_confirm, system_id, notice.delivery_id)
                    await consumer.acknowledge_one(taken)

    def _fetch_and_confirm(self, system_id: str, delivery_id: UUID) -> None:
        facts = {"delivery_id": delivery_id, "system_id": system_id, "now": datetime.now(UTC)}
        try:
            _, body = fetch_delivery(self._installation.engine, self._bodies, self._sealer, **facts)  # type: ignore[arg-type]
        except AxisError as error:
            if error.code == "delivery.over":
                return  # recalled in the meantime: ignore the notice
            raise
        self._register(system_id, delivery_id, body)
        confirm_delivery(self._installation.engine, self._sealer, **facts)  # type: ignore[arg-type]

    def _register(self, system_id: str, delivery_id: UUID, body: bytes) -> None:
        """Record a received delivery once, and count any duplicates."""
        if delivery_id in self.truth.seen:
            self.truth.repeats += 1
            return
        self.truth.seen.add(delivery_id)
        self.truth.kept[system_id, hashlib.sha256(body).digest()] += 1

    def _record_outage(self, error: BaseException) -> None:
        """Count an error as an outage.

        An ``AxisError`` that does not indicate an outage is also reported as a test failure.
        """
        self.truth.outages += 1
        if isinstance(error, AxisError) and error.fault is not FaultCategory.OUTAGE:
            self.truth.wrong.append(str(error))


async def _stream_body(body: bytes) -> AsyncIterator[bytes]:
    yield body
