"""Send packages from the axis's own host, and wait for their verdicts."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterable, Callable, Iterable, Sequence
from datetime import datetime
from itertools import repeat

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.errors import AxisError
from axis.services.packages.intake import SubmissionTicket
from axis.services.packages.intake_connection import IntakeConnection
from axis.services.packages.peer_headers import NO_PEER_HEADERS, PeerHeaders
from axis.services.packages.waiting import record_pending_packages, wait_for_verdicts
from axis.settings import Settings
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.review import review_sending


def send_packages(
    engine: sa.Engine,
    settings: Settings,
    packages: Sequence[tuple[str, AsyncIterable[bytes]]],
    *,
    timeout_s: float,
    clock: Callable[[], datetime],
    door: str = "command",
    headers: Sequence[PeerHeaders] = (),
    relayed: Sequence[str | None] = (),
) -> list[tuple[SubmissionTicket, Package | None]]:
    """Submit packages and wait up to ``timeout_s`` for their verdicts.

    Each package's ticket is returned with its verdict, or with None if the wait timed out.

    Args:
        engine: the database.
        settings: the settings of the installation.
        packages: for each package the system that sends it, and its exact bytes.
        timeout_s: how long to wait after the last package was submitted, in seconds.
        clock: returns the current time.
        door: the API through which the packages came.
        headers: for each package of a peer, why the peer forwards it.
        relayed: for each package of a peer, the peer's name for it.

    Raises:
        IntakeBusyError, BodyStoreFullError, PublishUnconfirmedError: a package was not accepted;
            send all again.
        BusUnavailableError, DatabaseUnavailableError: it is unknown what was accepted; send again.
    """
    review_sending()
    since = clock()
    # 1. Store the bodies and publish the notices. For the effects of a crash, see
    #    :mod:`axis.services.packages.intake`.
    origins = zip(headers or repeat(NO_PEER_HEADERS), relayed or repeat(None), strict=False)
    tickets = asyncio.run(_submit_packages(engine, settings, packages, clock, door, origins))
    # 2. Wait.
    ids = [ticket.package_id for ticket in tickets]
    verdicts = wait_for_verdicts(engine, ids, timeout_s=timeout_s, since=since)
    # 3. Record the pending packages, so that they are validated even if RabbitMQ loses its data.
    awaited = [
        ticket.notice for ticket in tickets if ticket.package_id not in verdicts and ticket.notice
    ]
    if awaited:
        record_pending_packages(engine, awaited)
    return [(ticket, verdicts.get(ticket.package_id)) for ticket in tickets]


def get_sender_system_id(engine: sa.Engine, code: str, *, now: datetime) -> str:
    """Return the id of the system that sends on behalf of the office with the given code.

    Raises:
        AxisError: ``sender.unknown-office``: no office has this code now.
        AxisError: ``sender.no-system``: no system acts for it.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        directory = load_directory(connection)
    office = directory.find(code, now)
    if office is None:
        raise AxisError("sender.unknown-office", sender=code)
    system = directory.get_office_system(office.office_id, now)
    if system is None:
        raise AxisError("sender.no-system", sender=code)
    return system.system_id


async def _submit_packages(
    engine: sa.Engine,
    settings: Settings,
    packages: Sequence[tuple[str, AsyncIterable[bytes]]],
    clock: Callable[[], datetime],
    door: str,
    origins: Iterable[tuple[PeerHeaders, str | None]],
) -> list[SubmissionTicket]:
    async with IntakeConnection(engine, settings, name="axis send") as intake:
        return [
            await intake.submit(
                chunks, system_id=system_id, door=door, peer=peer, relayed=relayed, now=clock()
            )
            for (system_id, chunks), (peer, relayed) in zip(packages, origins, strict=False)
        ]
