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
from itertools import cycle
from uuid import UUID

from sqlalchemy.exc import SQLAlchemyError

from adapters.tools.chaos.gateway_client import (
    GatewayClient,
    GatewayUnavailableError,
    UnexpectedAnswerError,
)
from adapters.tools.chaos.installation import SENDER_SYSTEM, SYSTEMS, Installation
from adapters.tools.chaos.packages import GroundTruth, PackageWriter, SentPackage
from axis.broker.connection import GONE, connected, open_channel
from axis.broker.consumer import BatchConsumer
from axis.broker.notices import DeliveryNotice, parse_notice
from axis.broker.publisher import Publisher
from axis.broker.topology import declare_system_queues, declare_topology, system_queue
from axis.delivery.ids import package_id_of
from axis.delivery.lanes import Lane
from axis.directory.values import ReceivesBy
from axis.errors import AxisError, Fault
from axis.services.deliveries.mailbox import confirm, fetch
from axis.services.installation.resources import open_sealer
from axis.services.packages.intake import submit
from axis.store.bodies import open_bodies
from axis.store.engine import transaction
from axis.store.packages import package_by_id


class Offices:
    """A simulator of the sending office and all receiving systems in a fault test."""

    def __init__(self, installation: Installation, *, rate: float, chance: random.Random) -> None:
        self.truth = GroundTruth()
        self._installation = installation
        self._rate = rate
        self._chance = chance
        self._writer = PackageWriter(signer=installation.signer, chance=chance)
        self._gateways = cycle(installation.gateways)
        self._bodies = open_bodies(installation.settings)
        self._sealer = open_sealer(installation.settings)

    async def send(self, stop: asyncio.Event) -> None:
        """Send packages at the configured rate until ``stop`` is set, with some duplicates."""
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
        """Try once to submit each package, half over HTTP and half over AMQP."""
        await asyncio.gather(
            self._submit_by_http([package for package in packages if package.digest[0] % 2]),
            self._submit_by_bus([package for package in packages if not package.digest[0] % 2]),
        )

    async def _submit_by_http(self, packages: list[SentPackage]) -> None:
        client = self._gateway_client(SENDER_SYSTEM)
        try:
            for package in packages:
                package.tries += 1
                answer = await client.submit(package.body)
                if answer is not None:
                    self._note_answer(package, accepted=answer)
                    self.truth.by_http += 1
        except GatewayUnavailableError:
            self.truth.outages += 1
        except UnexpectedAnswerError as error:
            self.truth.wrong.append(str(error))
        finally:
            await client.close()

    def _gateway_client(self, system_id: str) -> GatewayClient:
        return GatewayClient(next(self._gateways), self._installation.tokens[system_id])

    def _note_answer(self, package: SentPackage, *, accepted: bool) -> None:
        """Record a verdict, and report it if it is wrong or contradicts an earlier one."""
        if accepted != bool(package.to) or package.accepted not in {None, accepted}:
            self.truth.wrong.append(
                f"{package.digest.hex()}: {accepted=}, before: {package.accepted}"
            )
        package.accepted = accepted

    async def _submit_by_bus(self, packages: list[SentPackage]) -> None:
        if not packages:
            return
        amqp = self._installation.settings.amqp
        try:
            async with asyncio.timeout(20), connected(amqp.url, name="soak door") as connection:
                channel = await open_channel(connection, confirms=True)
                await declare_topology(channel)
                publisher = Publisher(channel, window=50, timeout_s=5)
                for package in packages:
                    package.tries += 1
                    await submit(
                        _pieces(package.body),
                        system_id=SENDER_SYSTEM,
                        door="soak",
                        now=datetime.now(UTC),
                        bodies=self._bodies,
                        publisher=publisher,
                        max_bytes=1 << 26,
                    )
        except (AxisError, *GONE, TimeoutError, OSError) as error:
            self._forgive(error)

    async def collect(self, stop: asyncio.Event) -> None:
        """Poll for verdicts and resend the packages without one, until ``stop`` is set."""
        while not stop.is_set():
            await asyncio.sleep(4)
            await self.look_once()

    async def look_once(self) -> int:
        """Poll once for verdicts, resend packages without one, and return their number."""
        missing = [package for package in self.truth.sent.values() if package.accepted is None]
        try:
            await asyncio.to_thread(self._read_answers, missing)
        except (AxisError, SQLAlchemyError) as error:
            self._forgive(error)
        left = [package for package in missing if package.accepted is None]
        if left:
            await self.submit(left[:200])
        return len(left)

    def _read_answers(self, packages: list[SentPackage]) -> None:
        with transaction(self._installation.engine) as connection:
            for package in packages:
                recorded = package_by_id(connection, package_id_of(SENDER_SYSTEM, package.digest))
                if recorded is not None:
                    self._note_answer(package, accepted=recorded.accepted)

    async def receive(self, system_id: str, stop: asyncio.Event) -> None:
        """Receive the deliveries of a system until ``stop`` is set."""
        if SYSTEMS[system_id][1] is not ReceivesBy.AMQP:
            await self._fetch_all(system_id, stop)
            return
        while not stop.is_set():
            try:
                await self._consume(system_id, stop)
            except (AxisError, SQLAlchemyError, *GONE, OSError, TimeoutError) as error:
                self._forgive(error)
                await asyncio.sleep(0.5)

    async def _fetch_all(self, system_id: str, stop: asyncio.Event) -> None:
        """Fetch a system's deliveries over HTTP, as listed by its mailbox or its webhook."""
        is_pushed = SYSTEMS[system_id][1] is ReceivesBy.WEBHOOK
        pushed, client = self._installation.endpoint.pushed, self._gateway_client(system_id)
        while not stop.is_set():
            try:
                for delivery_id in list(pushed) if is_pushed else await client.waiting():
                    body = await client.fetch(delivery_id)
                    if body is not None:
                        self._register(system_id, delivery_id, body)
                        await client.confirm(delivery_id)
                    pushed.discard(delivery_id)
            except GatewayUnavailableError:
                self.truth.outages += 1
                await client.close()
                client = self._gateway_client(system_id)  # the next gateway, if there are several
            except UnexpectedAnswerError as error:
                self.truth.wrong.append(str(error))
            await asyncio.sleep(0.3)
        await client.close()

    async def _consume(self, system_id: str, stop: asyncio.Event) -> None:
        """Consume notices, acknowledging each after its delivery is fetched and confirmed."""
        async with connected(self._installation.settings.amqp.url, name=system_id) as connection:
            channel = await open_channel(connection, confirms=False)
            await declare_topology(channel)
            await declare_system_queues(channel, [system_id])
            lanes = []
            for lane in Lane:
                channel_of_lane = await open_channel(connection, confirms=False)
                lanes.append(
                    BatchConsumer(channel_of_lane, system_queue(system_id, lane), prefetch=20)
                )
                await lanes[-1].start()
            while not stop.is_set():
                for consumer in lanes:
                    taken = await consumer.take(timeout_s=0.2)
                    if taken is None:
                        continue
                    notice = parse_notice(taken.body, queue=system_id)
                    assert isinstance(notice, DeliveryNotice)  # noqa: S101
                    await asyncio.to_thread(self._keep, system_id, notice.delivery_id)
                    await consumer.acknowledge_one(taken)

    def _keep(self, system_id: str, delivery_id: UUID) -> None:
        facts = {"delivery_id": delivery_id, "system_id": system_id, "now": datetime.now(UTC)}
        try:
            _, body = fetch(self._installation.engine, self._bodies, self._sealer, **facts)  # type: ignore[arg-type]
        except AxisError as error:
            if error.code == "delivery.over":
                return  # recalled in the meantime: ignore the notice
            raise
        self._register(system_id, delivery_id, body)
        confirm(self._installation.engine, self._sealer, **facts)  # type: ignore[arg-type]

    def _register(self, system_id: str, delivery_id: UUID, body: bytes) -> None:
        """Record a received delivery once, and count any duplicates."""
        if delivery_id in self.truth.seen:
            self.truth.repeats += 1
            return
        self.truth.seen.add(delivery_id)
        self.truth.kept[system_id, hashlib.sha256(body).digest()] += 1

    def _forgive(self, error: BaseException) -> None:
        """Count an error as an outage, and report it if it is an unexpected axis error."""
        self.truth.outages += 1
        if isinstance(error, AxisError) and error.fault is not Fault.OUTAGE:
            self.truth.wrong.append(str(error))


async def _pieces(body: bytes) -> AsyncIterator[bytes]:
    yield body
