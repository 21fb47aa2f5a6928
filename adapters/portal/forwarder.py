"""Forward the calls in a system's mailbox to the Portal, in order and with retries.

Each sending system's calls go out one after another, and several systems are served in parallel.
A call that the Portal does not take is retried later, and holds back only the later calls about its
own dossiers. Waiting calls are ordinary deliveries, so a restart loses only the retry counters.
"""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Final
from uuid import UUID

from adapters.gateway.calls import SystemActivityRecorder
from adapters.portal import PORTAL_API_NAME
from adapters.portal.endpoint import EndpointUnavailableError, PortalEndpoint
from adapters.portal.packages import UnwrappedCall, unwrap_call
from axis.broker.outage import sleep_unless_stopped
from axis.delivery.backoff import RetryPolicy, compute_backoff
from axis.delivery.states import OPEN_STATES
from axis.errors import AxisError, Refusal
from axis.ledger.errors import NotaryBusyError
from axis.services.deliveries.dossier_calls import (
    DatabaseUnavailableError,
    WaitingCall,
    hold_forwarder_lock,
    list_waiting_calls,
    load_dossier_codes,
)
from axis.services.deliveries.mailbox import confirm_delivery, fetch_delivery, refuse_delivery
from axis.services.installation.alarms import clear_alarm, raise_alarm
from axis.services.installation.resources import open_body_store, open_database, open_sealer
from axis.services.systems.registry import resolve_system_id
from axis.settings import Settings
from axis.workers.process import run_until_signal

if TYPE_CHECKING:
    import sqlalchemy as sa

log = logging.getLogger(__name__)

IDLE_PAUSE_S: Final = 0.5
STANDBY_PAUSE_S: Final = 2.0
#: Calls that one round lists, and calls whose dossier codes are loaded together.
ROUND_SIZE: Final = 20_000
CHUNK_SIZE: Final = 200
MAX_PARALLEL_SENDERS: Final = 8
#: An unanswered call holds back its sender's other dossiers too, until it has failed this often.
MAX_BLOCKING_FAILURES: Final = 3
#: A call is given up after this many refusals between which the Portal accepted other calls.
MAX_REFUSALS: Final = 3
#: An alarm is raised after this many consecutive failures to reach the Portal or to send a call.
ALARM_FAILURES: Final = 3
_ALARM_SUBJECT: Final = "portal"
_FAILING_CALLS_CODE: Final = "portal.calls-failing"


@dataclass(slots=True)
class _Attempts:
    """The failed attempts to forward one call."""

    retry_at: datetime
    accepted_before: int  #: the number of calls that the Portal had accepted at the last failure
    cause: str = ""  #: of the last failure
    failures: int = 0
    refusals: int = 0
    pauses_sender: bool = False


class PortalForwarder:
    """Forwards waiting calls to the configured endpoint."""

    def __init__(self, engine: sa.Engine, settings: Settings) -> None:
        """Check the settings.

        Raises:
            AxisError: ``portal.forwarding-settings`` or ``system.unknown``.
        """
        portal = settings.portal
        self._engine = engine
        self._endpoint = PortalEndpoint(settings)
        self._system_id = resolve_system_id(engine, portal.forward_system)
        self._bodies = open_body_store(settings)
        self._sealer = open_sealer(settings)
        self._activity = SystemActivityRecorder(engine)
        self._retry = RetryPolicy(
            first=timedelta(seconds=portal.retry_first_s),
            most=timedelta(seconds=portal.retry_most_s),
        )
        self._attempts: dict[UUID, _Attempts] = {}
        self._accepted = 0
        #: deliveries that the Portal has accepted, but whose confirmation is not recorded yet
        self._unconfirmed: set[UUID] = set()
        self._alarms: dict[str, Refusal | None] = {}  #: as last recorded, by code

    async def run(self, stop: asyncio.Event) -> None:
        """Forward calls until ``stop`` is set, and stand by while another process does so."""
        try:
            while not stop.is_set():
                try:
                    with hold_forwarder_lock(self._engine) as lock:
                        await self._run_rounds(stop, lock.check)
                except NotaryBusyError:
                    await sleep_unless_stopped(stop, STANDBY_PAUSE_S)
                except DatabaseUnavailableError as error:
                    log.warning("waiting for the database", extra={"facts": dict(error.facts)})
                    await sleep_unless_stopped(stop, STANDBY_PAUSE_S)
        finally:
            await self._endpoint.close()

    async def _run_rounds(self, stop: asyncio.Event, check_lock: Callable[[], None]) -> None:
        outages = 0
        self._alarms.clear()  # another process may have changed them
        while not stop.is_set():
            accepted = self._accepted
            try:
                await self._run_round(stop, check_lock)
            except EndpointUnavailableError as error:
                log.warning(
                    "waiting for the Portal", extra={"code": error.code, "facts": dict(error.facts)}
                )
                outages += 1
                if outages >= ALARM_FAILURES:
                    await self._set_alarm(error.code, error.refusal)
                await sleep_unless_stopped(stop, self._compute_delay(outages).total_seconds())
                continue
            outages = 0
            await self._set_alarm(EndpointUnavailableError.code, None)
            if self._accepted == accepted:
                await sleep_unless_stopped(stop, IDLE_PAUSE_S)

    async def _run_round(self, stop: asyncio.Event, check_lock: Callable[[], None]) -> None:
        """Try each waiting call once.

        Raises:
            EndpointUnavailableError: the Portal does not even answer a login.
        """
        calls = await asyncio.to_thread(
            list_waiting_calls, self._engine, self._system_id, limit=ROUND_SIZE
        )
        waiting = {call.delivery_id for call in calls}
        self._attempts = {key: value for key, value in self._attempts.items() if key in waiting}
        await self._report_failing_calls(calls)
        blocked_codes: set[str] = set()
        paused_senders: set[str] = set()
        slots = asyncio.Semaphore(MAX_PARALLEL_SENDERS)

        async def forward_in_order(
            sequence: Sequence[WaitingCall], codes: Mapping[UUID, set[str]]
        ) -> None:
            async with slots:
                for call in sequence:
                    is_held_back = (
                        stop.is_set()
                        or call.sender_system in paused_senders
                        or not blocked_codes.isdisjoint(codes[call.package_id])
                    )
                    if is_held_back or not await self._try_call(call):
                        blocked_codes.update(codes[call.package_id])
                        attempts = self._attempts.get(call.delivery_id)
                        if attempts and attempts.pauses_sender:
                            paused_senders.add(call.sender_system)

        while calls and not stop.is_set():
            await asyncio.to_thread(check_lock)
            codes = await asyncio.to_thread(load_dossier_codes, self._engine, calls[:CHUNK_SIZE])
            sequences = _split_by_sender(calls[:CHUNK_SIZE], codes)
            del calls[: sum(map(len, sequences))]
            # Every request ends before an error is raised, so that no answer is discarded.
            results = await asyncio.gather(
                *(forward_in_order(sequence, codes) for sequence in sequences),
                return_exceptions=True,
            )
            await asyncio.to_thread(self._activity.flush)
            for result in results:
                if result is not None:
                    raise result

    async def _try_call(self, call: WaitingCall) -> bool:
        """Forward a call if it is due, and return whether its delivery has ended."""
        attempts = self._attempts.get(call.delivery_id)
        if call.state not in OPEN_STATES or (attempts and datetime.now(UTC) < attempts.retry_at):
            return False
        try:
            return await self._forward(call.delivery_id)
        except (DatabaseUnavailableError, EndpointUnavailableError):
            raise
        except AxisError as error:  # such as missing content, or an operator's action meanwhile
            self._record_failure(call.delivery_id, error.code)
            return False

    async def _forward(self, delivery_id: UUID) -> bool:
        if delivery_id not in self._unconfirmed:
            call = await asyncio.to_thread(self._fetch, delivery_id)
            try:
                answer = await self._endpoint.send(call)
            except EndpointUnavailableError as error:
                # If the login fails too, the Portal is down, and this call is not at fault.
                await self._endpoint.log_in(call.destination)
                attempts = self._record_failure(delivery_id, str(error.facts["cause"]))
                attempts.pauses_sender = attempts.failures < MAX_BLOCKING_FAILURES
                return False
            if not answer.is_success:
                return await self._handle_refusal(delivery_id, answer.error_code)
            self._accepted += 1
            self._unconfirmed.add(delivery_id)
            self._activity.record_request(self._system_id, PORTAL_API_NAME, datetime.now(UTC))
        # After a crash before this commit, the call is sent again. The protocol cannot prevent it.
        await self._end_delivery(confirm_delivery, delivery_id)
        self._unconfirmed.discard(delivery_id)
        return True

    async def _handle_refusal(self, delivery_id: UUID, error_code: str) -> bool:
        """Give a refused call up, but only if the Portal evidently works for other calls."""
        earlier = self._attempts.get(delivery_id)
        has_worked = earlier is not None and self._accepted > earlier.accepted_before
        attempts = self._record_failure(delivery_id, f"error_code {error_code}")
        attempts.refusals += has_worked
        if attempts.refusals < MAX_REFUSALS:
            return False
        why = AxisError("portal.refused", error_code=error_code).refusal.text("vi")
        await self._end_delivery(partial(refuse_delivery, why=why), delivery_id)
        return True

    def _fetch(self, delivery_id: UUID) -> UnwrappedCall:
        _, package = fetch_delivery(
            self._engine,
            self._bodies,
            self._sealer,
            delivery_id=delivery_id,
            system_id=self._system_id,
            now=datetime.now(UTC),
        )
        return unwrap_call(package)

    async def _end_delivery(self, step: Callable[..., object], delivery_id: UUID) -> None:
        await asyncio.to_thread(
            step,
            self._engine,
            self._sealer,
            delivery_id=delivery_id,
            system_id=self._system_id,
            now=datetime.now(UTC),
        )

    def _record_failure(self, delivery_id: UUID, cause: str) -> _Attempts:
        log.warning("could not forward a call", extra={"delivery": str(delivery_id), "why": cause})
        now = datetime.now(UTC)
        attempts = self._attempts.setdefault(delivery_id, _Attempts(now, self._accepted))
        attempts.cause = cause
        attempts.failures += 1
        attempts.pauses_sender = False
        attempts.accepted_before = self._accepted
        attempts.retry_at = now + self._compute_delay(attempts.failures)
        return attempts

    async def _report_failing_calls(self, calls: Sequence[WaitingCall]) -> None:
        """Keep one alarm for all calls that keep failing, because there may be thousands."""
        failing = [
            (call, attempts)
            for call in calls
            if (attempts := self._attempts.get(call.delivery_id))
            and attempts.failures >= ALARM_FAILURES
        ]
        if not failing:
            await self._set_alarm(_FAILING_CALLS_CODE, None)
            return
        oldest, attempts = failing[0]
        codes = await asyncio.to_thread(load_dossier_codes, self._engine, [oldest])
        error = AxisError(
            _FAILING_CALLS_CODE,
            count=len(failing),
            dossier=min(codes[oldest.package_id]),
            cause=attempts.cause,
            delivery_id=str(oldest.delivery_id),
        )
        await self._set_alarm(error.code, error.refusal)

    async def _set_alarm(self, code: str, refusal: Refusal | None) -> None:
        """Raise or end an alarm, unless it is unchanged."""
        if code in self._alarms and self._alarms[code] == refusal:
            return
        now = datetime.now(UTC)
        if refusal is None:
            await asyncio.to_thread(clear_alarm, self._engine, code, _ALARM_SUBJECT, now=now)
        else:
            await asyncio.to_thread(raise_alarm, self._engine, refusal, _ALARM_SUBJECT, now=now)
        self._alarms[code] = refusal

    def _compute_delay(self, failures: int) -> timedelta:
        return compute_backoff(failures, self._retry, chance=random.random())  # noqa: S311  jitter


def _split_by_sender(
    calls: Sequence[WaitingCall], codes: Mapping[UUID, set[str]]
) -> list[list[WaitingCall]]:
    """Group the first calls by sending system, and stop where two systems share a dossier.

    The groups can then be forwarded in parallel without changing the order of any dossier's calls.
    """
    sequences: dict[str, list[WaitingCall]] = {}
    senders: dict[str, str] = {}
    for call in calls:
        sender = call.sender_system
        if any(senders.setdefault(code, sender) != sender for code in codes[call.package_id]):
            break
        sequences.setdefault(sender, []).append(call)
    return list(sequences.values())


def run_portal_forwarder(settings: Settings) -> None:
    """Forward calls until the process receives SIGTERM or SIGINT."""
    engine = open_database(settings.database_url)
    try:
        run_until_signal(PortalForwarder(engine, settings).run)
    finally:
        engine.dispose()
