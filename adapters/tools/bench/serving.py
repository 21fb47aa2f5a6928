"""Run a gateway, a relay and a notary for the HTTP benchmarks."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import msgspec

from adapters.processes import serve_gateway
from adapters.tools.bench.country import SENDER_SYSTEM, BenchOffices, prepare_offices
from adapters.tools.bench.http import open_client
from adapters.tools.bench.servers import BenchServers, temporary_installation
from adapters.tools.country import issue_tokens
from axis.directory.values import ReceiveMethod
from axis.operations.embedded.ports import find_free_ports
from axis.settings import GatewaySettings, RelaySettings, Settings
from axis.store.engine import open_engine
from axis.trust.sign import Signer
from axis.workers.serve.prepare import prepare_installation
from axis.workers.serve.processes import serve_notary
from axis.workers.serve.supervise import ProcessSupervisor

#: Time limit for the first response of the gateway.
START_TIMEOUT_S: Final = 30.0


@dataclass(frozen=True, slots=True, kw_only=True)
class HttpBenchInstallation:
    """A running installation for the HTTP benchmarks."""

    settings: Settings
    country: BenchOffices
    signer: Signer  #: signs for the sender
    tokens: dict[str, str]  #: by system; the sender's is that of :data:`SENDER_SYSTEM`
    supervisor: ProcessSupervisor

    async def wait_until_ready(self) -> None:
        """Wait until the gateway responds and validates packages.

        The probe is a package that is not edXML, for which the gateway returns 422.
        """
        gateway, until = self.settings.gateway, time.monotonic() + START_TIMEOUT_S
        while True:
            try:
                client = await open_client(gateway.host, gateway.port, self.tokens[SENDER_SYSTEM])
                reply = await client.send_request("POST", "/v1/packages", b"<ready/>")
                client.close()
                if reply.status == 422:
                    return
            except OSError:
                pass
            if time.monotonic() > until:
                raise TimeoutError("timed out waiting for the gateway to respond")
            await asyncio.sleep(0.1)


@contextmanager
def run_http_installation(
    where: BenchServers,
    home: Path,
    country: BenchOffices,
    *,
    examiners: int = 0,
    scheduler: bool = False,
) -> Iterator[HttpBenchInstallation]:
    """Run an installation whose offices poll over HTTP.

    The gateway may not respond yet when the block begins.

    Args:
        where: the servers to use.
        home: folder of the installation.
        country: the offices and their systems.
        examiners: number of inspection processes of the relay. With 0, the relay inspects packages
            itself.
        scheduler: whether to run the scheduler too. A long run needs it, but it would distort a
            short run.

    Raises:
        AxisError: ``bench.servers-in-use``: the servers hold messages that are not from a
            measurement.
    """
    relay = RelaySettings(workers=1, examiners=examiners)
    with temporary_installation(
        where, home, relay=relay, second_opinion=True, systems=country.systems
    ) as given:
        gateway = GatewaySettings(
            port=find_free_ports(1)[0], rate="100000000/minute", quota="100000000/day"
        )
        settings = msgspec.structs.replace(given, gateway=gateway)
        prepare_installation(settings)
        engine = open_engine(settings.database_url)
        signer = prepare_offices(
            engine, settings.path("certs"), country, receives_by=ReceiveMethod.POLL
        )
        tokens = issue_tokens(engine, settings, [SENDER_SYSTEM, *country.systems])
        engine.dispose()
        processes = {"relay-0": _run_relay_worker, "notary": serve_notary, "gateway": serve_gateway}
        if scheduler:
            processes["clock"] = _run_scheduler_process
        supervisor = ProcessSupervisor(settings, processes)
        supervisor.start()
        try:
            yield HttpBenchInstallation(
                settings=settings,
                country=country,
                signer=signer,
                tokens=tokens,
                supervisor=supervisor,
            )
        finally:
            supervisor.stop()


def _run_relay_worker(settings: Settings) -> None:
    from axis.workers.relay.run import run_relay_worker

    run_relay_worker(settings)


def _run_scheduler_process(settings: Settings) -> None:
    from axis.workers.scheduler.process import run_scheduler

    run_scheduler(settings)
