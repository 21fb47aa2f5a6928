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

from axis.errors import AxisError, FaultCategory
from axis.ledger.errors import NotaryBusyError
from axis.metrics import increment_counter
from axis.outages import note_failure
from axis.services.installation.process_failures import describe_crash
from axis.services.ledger.witness_monitor import WitnessMonitor
from axis.settings import Settings
from axis.store.due_work import has_unsequenced_entries
from axis.store.lock import RoleLock, hold_role_lock
from axis.store.notary_signal import open_notary_signal
from axis.workers.notary.standby import StandbyNotary, claim_tile_folders
from axis.workers.notary.term import ActiveNotary

_LOG: Final = logging.getLogger(__name__)
_STANDBY_RETRY_S: Final = 1.0  #: seconds between a standby's attempts to get the lock
#: Maximum seconds between rounds when there are no new entries. A round also picks up a new year
#: and, if witnesses are configured, new cosignatures.
_IDLE_ROUND_INTERVAL_S: Final = 10.0
_WITNESS_ROUND_INTERVAL_S: Final = 1.0
_STOP_CHECK_INTERVAL_S: Final = 0.25


def get_utc_now() -> datetime:
    """Return the current time as a timezone-aware UTC datetime."""
    return datetime.now(UTC)


def run_notary(
    engine: sa.Engine,
    settings: Settings,
    stop: threading.Event,
    *,
    now: Callable[[], datetime] = get_utc_now,
    elapsed: Callable[[], float] = time.monotonic,
) -> None:
    """Run the notary until ``stop`` is set.

    The process runs as a standby while another notary is active.

    Raises:
        AxisError: with fault ``axis``: the database contradicts a signed checkpoint; retrying
            cannot help, and nothing more is signed.
    """
    follower = StandbyNotary(engine, settings)
    while not stop.is_set():
        try:
            try:
                with hold_role_lock(engine) as lock, claim_tile_folders(settings, is_active=True):
                    _run_as_active_notary(engine, settings, stop, lock, now, elapsed)
            except NotaryBusyError:
                # Another notary is active; publish its checkpoints on this machine.
                follower.run_round()
                stop.wait(_STANDBY_RETRY_S)
        except (AxisError, OSError) as failure:  # such as a full disk
            error = describe_crash(failure)
            if error.fault is FaultCategory.AXIS:
                raise
            # Work in progress was committed either fully or not at all. The next takeover continues
            # from the database.
            note_failure(error, retry_s=_STANDBY_RETRY_S)
            extra = {"code": error.code, "facts": error.facts}
            _LOG.warning("this notary is no longer the active notary", extra=extra)
            stop.wait(_STANDBY_RETRY_S)


def sequence_pending_entries(
    engine: sa.Engine,
    settings: Settings,
    *,
    now: Callable[[], datetime] = get_utc_now,
    elapsed: Callable[[], float] = time.monotonic,
) -> int:
    """Append all pending entries to the ledger, sign a checkpoint and return the count.

    Raises:
        NotaryBusyError: a notary is running, and does this itself.
        DatabaseUnavailableError: the database cannot be reached.
        AxisError: nothing was signed; the code gives the reason.
    """
    with hold_role_lock(engine):
        return ActiveNotary(
            engine, settings, holder=_get_process_identity(), now=now, elapsed=elapsed
        ).run_round()


def _run_as_active_notary(
    engine: sa.Engine,
    settings: Settings,
    stop: threading.Event,
    lock: RoleLock,
    now: Callable[[], datetime],
    elapsed: Callable[[], float],
) -> None:
    # 1. Take over. From here on, the previous notary can no longer write.
    term = ActiveNotary(engine, settings, holder=_get_process_identity(), now=now, elapsed=elapsed)
    _LOG.info("this notary is now active", extra={"epoch": term.epoch})
    # 2. Witnesses and time stamps are handled in a thread, so that their outages delay nothing
    #    here. It starts after the history check, and completes it for unavailable witnesses.
    with (
        term.publish_on_outage(),
        WitnessMonitor(engine, settings, now, unchecked=term.check_history()) as witnesses,
        open_notary_signal(engine, is_notary=True) as signal,
    ):
        notary = settings.notary
        idle_s = _WITNESS_ROUND_INTERVAL_S if notary.witnesses else _IDLE_ROUND_INTERVAL_S
        tick_at = allowed_at = time.monotonic()
        idle_until = elapsed()
        while not stop.is_set():
            # 3. Sleep until a request waits for a signature, or until the timer's next tick.
            left_s = max(tick_at - time.monotonic(), 0)
            is_requested = signal.wait(min(left_s, _STOP_CHECK_INTERVAL_S))
            if is_tick := time.monotonic() >= tick_at:
                # Check that we still hold the lock and that no witness contradicts the log.
                witnesses.check()
                is_due = lock.run_query(has_unsequenced_entries) or not term.is_published
                is_due |= elapsed() >= idle_until
            else:  # a request that the last round has served must not wait for the limit
                is_early = time.monotonic() < allowed_at
                is_due = is_requested and (not is_early or lock.run_query(has_unsequenced_entries))
            # 4. Keep the limit on checkpoints. Requests that arrive meanwhile share the round.
            if is_due and not stop.wait(allowed_at - time.monotonic()):
                signal.wait(0)
                began = time.monotonic()
                # 5. Order the pending entries and sign. Only the timer publishes the tiles.
                if placed := term.run_round(publish=is_tick):
                    allowed_at = began + 1 / notary.checkpoints_per_s
                    increment_counter("axis_entries_placed", placed)
                    _LOG.debug("entries sequenced", extra={"count": placed})
                idle_until = elapsed() + idle_s
            if (is_due or is_requested) and term.can_sign:
                signal.send()
            if is_tick:
                tick_at = time.monotonic() + notary.interval_ms / 1000
        if not term.is_published:
            term.run_round()


def _get_process_identity() -> str:
    return f"{socket.gethostname()}:{os.getpid()}"
