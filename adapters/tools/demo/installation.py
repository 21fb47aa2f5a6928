"""Set up a demo installation with its offices and processes."""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Sequence
from contextlib import ExitStack
from datetime import UTC, datetime
from typing import Final

import httpx
import msgspec

from adapters import processes as adapter_processes
from adapters.tools.country import (
    ConnectedSystem,
    issue_certificates,
    issue_tokens,
    populate_directory,
    read_signer,
)
from adapters.tools.demo.country import OFFICES_CSV, SYSTEMS
from axis.services.installation.resources import open_database
from axis.settings import Settings
from axis.workers.serve.prepare import prepare_installation
from axis.workers.serve.processes import get_process_targets
from axis.workers.serve.supervise import ProcessSupervisor

START_TIMEOUT_S: Final = 120.0


class DemoAxis:
    """A demo installation with ready-made signing keys and API tokens."""

    def __init__(
        self,
        settings: Settings,
        systems: Sequence[ConnectedSystem] = SYSTEMS,
        *,
        offices: str = OFFICES_CSV,
        name: str = "Demo",
    ) -> None:
        """Create the installation's files and database with the given offices and systems.

        ``name`` is the name of the certificate authority that certifies the offices.
        """
        now = datetime.now(UTC).replace(microsecond=0)
        self.settings = settings
        self.systems = systems
        self.url = f"http://{settings.gateway.host}:{settings.gateway.port}"
        prepare_installation(settings)
        settings.path("axis.toml").write_bytes(msgspec.toml.encode(settings))
        self.engine = open_database(settings.database_url)
        populate_directory(self.engine, offices, systems, now=now)
        signing = {code: [code] for system in systems for code in system.offices}
        self.files = issue_certificates(
            self.engine, settings.path("certs"), signing, name=name, now=now
        )
        self.signers = {code: read_signer(*files) for code, files in self.files.items()}
        self.tokens = issue_tokens(self.engine, settings, [system.system_id for system in systems])
        self._running = ExitStack()

    def start(self, *names: str) -> None:
        """Start all processes, or only the relay and those in ``names``. They do not log."""
        targets = get_process_targets(self.settings, adapter_processes)
        if names:
            targets = {
                name: target
                for name, target in targets.items()
                if name in names or name.startswith("relay-")
            }
        supervisor = ProcessSupervisor(self.settings, targets, before=disable_logging)
        self._running.callback(supervisor.stop)
        supervisor.start()
        # As in `axis serve`, a process that exits is logged and restarted.
        stop = threading.Event()
        watching = threading.Thread(target=supervisor.watch, args=(stop,), daemon=True)
        watching.start()
        self._running.callback(watching.join)
        self._running.callback(stop.set)

    async def wait_until_ready(self) -> None:
        """Wait until the HTTP API responds.

        Raises:
            TimeoutError: the API did not respond in time.
        """
        async with (
            asyncio.timeout(START_TIMEOUT_S),
            httpx.AsyncClient(base_url=self.url, trust_env=False) as client,
        ):
            while True:
                try:
                    await client.get("/v1/openapi.json")
                except httpx.TransportError:
                    await asyncio.sleep(0.2)
                else:
                    return

    def stop(self) -> None:
        """Stop the processes and close the database."""
        self._running.close()
        self.engine.dispose()


def disable_logging(_settings: Settings, _process: str) -> None:
    """Disable logging in this process."""
    logging.disable(logging.ERROR)
