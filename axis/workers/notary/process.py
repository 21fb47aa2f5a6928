"""Run the notary process, which acquires the lock and signs the ledger until stopped."""

from __future__ import annotations

import logging
import os
import socket
import threading
import time
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError, Fault
from axis.ledger.errors import NotaryBusyError
from axis.metrics import count
from axis.services.ledger.witness_monitor import WitnessMonitor
from axis.settings import Settings
from axis.store.ledger import has_waiting
from axis.store.lock import Lock, hold_lock
from axis.workers.notary.standby import Follower
from axis.workers.notary.term import NotaryTerm

_LOG: Final = logging.getLogger(__name__)
_STANDBY_S: Final = 1.0  #: seconds between a standby's attempts to get the lock
#: Maximum seconds between rounds when there are no new entries. A round also picks up a new year
#: and, if witnesses are configured, new cosignatures.
_ROUND_S: Final = 10.0
_COSIGNED_S: Final = 1.0


def clock() -> datetime:
    """Return the current time as a timezone-aware UTC datetime."""
    return datetime.now(UTC)


def run(
    engine: sa.Engine,
    settings: Settings,
    stop: threading.Event,
    *,
    now: Callable[[], datetime] = clock,
    elapsed: Callable[[], float] = time.monotonic,
) -> None:
    """Run as the active notary, or as a standby while another one is active, until ``stop`` is set.

    Raises:
        AxisError: with fault ``axis``: the database contradicts a signed checkpoint; retrying
            cannot help, and nothing more is signed.
    """
    follower = Follower(engine, settings)
    while not stop.is_set():
        try:
            try:
                with hold_lock(engine) as lock:
                    _serve(engine, settings, stop, lock, now, elapsed)
            except NotaryBusyError:
                # Another notary is active; publish its checkpoints on this machine.
                follower.round()
                stop.wait(_STANDBY_S)
        except AxisError as error:
            if error.fault is Fault.AXIS:
                raise
            # Work in progress was committed either fully or not at all. The next takeover continues
            # from the database.
            _LOG.warning("the notary is not active any more", extra={"code": error.code})
            stop.wait(_STANDBY_S)


def sequence_pending(
    engine: sa.Engine,
    settings: Settings,
    *,
    now: Callable[[], datetime] = clock,
    elapsed: Callable[[], float] = time.monotonic,
) -> int:
    """Add all pending entries to the log, sign one checkpoint, and return the number added.

    Raises:
        NotaryBusyError: a notary is running, and does this itself.
        DatabaseUnavailableError: the database cannot be reached.
        AxisError: nothing was signed; the code gives the reason.
    """
    with hold_lock(engine):
        return NotaryTerm(engine, settings, holder=_holder(), now=now, elapsed=elapsed).round()


def _serve(
    engine: sa.Engine,
    settings: Settings,
    stop: threading.Event,
    lock: Lock,
    now: Callable[[], datetime],
    elapsed: Callable[[], float],
) -> None:
    # 1. Take over. From here on, the previous notary can no longer write.
    term = NotaryTerm(engine, settings, holder=_holder(), now=now, elapsed=elapsed)
    _LOG.info("the notary is active", extra={"epoch": term.epoch})
    # 2. Witnesses and time stamps are handled in a thread, so that their outages delay nothing
    #    here.
    with WitnessMonitor(engine, settings, now) as witnesses:
        while not stop.is_set():
            # 3. Order all pending entries, build the tree, sign and publish.
            placed = term.round()
            if placed:
                count("axis_entries_placed", placed)
                _LOG.debug("entries sequenced", extra={"count": placed})
            # 4. Wait for more. Meanwhile check that we still hold the lock and no witness
            #    contradicts the log.
            until = elapsed() + (_COSIGNED_S if settings.notary.witnesses else _ROUND_S)
            while not stop.wait(settings.notary.interval_ms / 1000):
                witnesses.check()
                if lock.ask(has_waiting) or elapsed() >= until:
                    break


def _holder() -> str:
    return f"{socket.gethostname()}:{os.getpid()}"
