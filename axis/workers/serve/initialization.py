"""Initialise an installation's database, keys and queues in one step that can be repeated."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path
from typing import Final

from axis.broker.errors import BusUnavailableError
from axis.ledger.errors import NotaryBusyError
from axis.services.installation.resources import use_database
from axis.settings import Settings
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import hold_role_lock
from axis.workers.serve.prepare import prepare_installation
from axis.workers.serve.startup import check_queues

_RETRY_DELAY_S: Final = 0.5


def initialize_installation(settings: Settings, *, wait_s: float = 0) -> list[Path]:
    """Create everything that an installation is missing, and return the new key files.

    Raises:
        DatabaseUnavailableError, BusUnavailableError: a server was unavailable for ``wait_s``.
        AxisError: ``ledger.key-lost``: the database has a ledger, but its keys are missing.
        AxisError: ``store.unsafe``: the database could lose a commit.
        UnsafeQueueError: an existing queue could lose messages.
    """
    names = (
        settings.notary.key,
        settings.notary.salt_key,
        settings.access.key,
        settings.courier.key,
    )
    missing = [path for path in map(settings.path, names) if not path.exists()]
    deadline = time.monotonic() + wait_s
    while True:
        try:
            with use_database(settings.database_url) as engine, hold_role_lock(engine, "init"):
                prepare_installation(settings)
            asyncio.run(check_queues(settings))
        except NotaryBusyError:  # another process is initialising the installation
            time.sleep(_RETRY_DELAY_S)
        except (DatabaseUnavailableError, BusUnavailableError):
            if time.monotonic() >= deadline:
                raise
            time.sleep(_RETRY_DELAY_S)
        else:
            return [path for path in missing if path.exists()]
