"""Forward the calls in a system's mailbox to the Portal, in order and with retries.

The calls about one dossier go out one after another, and all other dossiers are independent of it.
Waiting calls are ordinary deliveries, so a restart loses only the retry counters.
"""

from __future__ import annotations

import asyncio
import logging
import random
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple
from uuid import UUID

from adapters.gateway.calls import SystemActivityRecorder
from adapters.portal import PORTAL_API_NAME
from adapters.portal.endpoint import EndpointUnavailableError, PortalEndpoint
from adapters.portal.packages import UnwrappedCall, unwrap_call
from adapters.portal.requests import select_dossiers
from axis.broker.outage import sleep_unless_stopped
from axis.delivery.dossiers import CallState, CallTurn, DossierStep, RecordedCall, decide_turn
from axis.delivery.transport.backoff import RetryPolicy, compute_backoff
from axis.delivery.transport.states import OPEN_STATES, DeliveryState
from axis.directory.codes import list_code_spellings
from axis.errors import AxisError, Refusal
from axis.ledger.errors import NotaryBusyError
from axis.services.deliveries.dossier_calls import (
    DatabaseUnavailableError,
    WaitingCall,
    hold_forwarder_lock,
    list_waiting_calls,
    load_call_histories,
    record_partial_arrival,
)
from axis.services.deliveries.mailbox import confirm_delivery, fetch_delivery, refuse_delivery
from axis.services.installation.alarms import clear_alarm, raise_alarm
from axis.services.installation.resources import (
    open_body_store,
    open_sealer,
)
from axis.services.recovery.revocations import open_watched_database
from axis.services.systems.registry import resolve_system_id
from axis.settings import Settings
from axis.workers.process import run_until_signal

if TYPE_CHECKING:
    import sqlalchemy as sa

log = logging.getLogger(__name__)

IDLE_PAUSE_S: Final = 0.3
STANDBY_PAUSE_S: Final = 2.0
#: The oldest calls of each sender that one round lists.
ROUND_SIZE: Final = 20_000
#: Dossiers of one sender that are sent at once. As many again may be retries, which can hang.
MAX_PARALLEL_DOSSIERS: Final = 4
#: After this many failures, a call lets later ones pass and raises an alarm. So does a login.
ALARM_FAILURES: Final = 3
#: A call is given up after this many refusals between which the Portal accepted other calls, and
#: not before this many of the longest retry delays have passed.
MAX_REFUSALS: Final = 3
GIVE_UP_DELAYS: Final = 60
_ALARM_SUBJECT: Final = "portal"
_REFUSED_CAUSE: Final = "error_code "
_FAILING_CALLS_CODE: Final = "portal.calls-failing"

_ChainKey = tuple[str, str]  #: a sending system, and the first dossier of its calls


@dataclass(slots=True)
class _Progress:
    """What has happened to a waiting call."""

    arrived: set[str] = field(default_factory=set)  #: the dossiers that the Portal has accepted
    destination: str = ""
    service: tuple[str, bool] = ("", False)  #: the destination, and whether the call has steps
    dossier: str = ""  #: one that has failed
    failures: int = 0
    refusals: int = 0
    cause: str = ""  #: of the last failure
    failing_since: datetime | None = None
    accepted_before: int = 0  #: the number of calls that the Portal had accepted then


class _Outage(NamedTuple):
    """A destination that does not even answer a login."""

    failures: int
    retry_at: datetime
    cause: str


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
        self._progress: dict[UUID, _Progress] = defaultdict(_Progress)  #: by package
        self._outages: dict[str, _Outage] = {}  #: by dstcode
        self._slots: dict[tuple[str, str, bool], asyncio.Semaphore] = defaultdict(
            partial(asyncio.Semaphore, MAX_PARALLEL_DOSSIERS)
        )
        self._sending: set[str] = set()  #: dossiers with a request in progress
        self._accepted = Counter[tuple[str, bool]]()  #: by destination and service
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
        """Start a task for the calls about each dossier whenever they are due or have changed."""
        self._alarms.clear()  # another process may have changed them
        running: dict[_ChainKey, asyncio.Task[None]] = {}
        paused: dict[_ChainKey, tuple[list[WaitingCall], int, datetime]] = {}
        ending = asyncio.Event()

        async def run_chain(key: _ChainKey, calls: list[WaitingCall], tries: int) -> None:
            async with self._slots[key[0], calls[0].address, tries > 0]:
                if not (stop.is_set() or ending.is_set() or self._is_down(calls[0])):
                    await self._forward_in_order(calls)
                    paused[key] = (
                        calls,
                        tries + 1,
                        datetime.now(UTC) + self._compute_delay(tries + 1),
                    )

        try:
            while not stop.is_set():
                for key in [key for key, task in running.items() if task.done()]:
                    running.pop(key).result()
                began = time.monotonic()
                await asyncio.to_thread(check_lock)
                calls = await asyncio.to_thread(
                    list_waiting_calls, self._engine, self._system_id, limit=ROUND_SIZE
                )
                chains: dict[_ChainKey, list[WaitingCall]] = defaultdict(list)
                for call in calls:
                    is_open = call.state in OPEN_STATES
                    chains[call.sender_system, call.first_dossier].append(
                        call._replace(state=DeliveryState.ROUTED) if is_open else call
                    )
                for key in paused.keys() - chains.keys():
                    del paused[key]
                for key, chain in chains.items():
                    before, tries, retry_at = paused.get(key, ([], 0, None))
                    is_paused = before == chain and retry_at and datetime.now(UTC) < retry_at
                    if not (key in running or is_paused or self._is_down(chain[0])):
                        tries = tries if before[:1] == chain[:1] else 0
                        running[key] = asyncio.create_task(run_chain(key, chain, tries))
                await self._report_troubles(calls)
                await sleep_unless_stopped(stop, IDLE_PAUSE_S + 2 * (time.monotonic() - began))
        finally:
            ending.set()  # every request ends first, so that no answer is discarded
            await asyncio.gather(*running.values(), return_exceptions=True)

    def _is_down(self, call: WaitingCall) -> bool:
        outage = self._outages.get(self._progress[call.package_id].destination)
        return outage is not None and datetime.now(UTC) < outage.retry_at

    async def _forward_in_order(self, calls: Sequence[WaitingCall]) -> None:
        """Try each call once. Steps that had to wait are tried after their dossier has arrived."""
        codes, histories = await asyncio.to_thread(load_call_histories, self._engine, calls)
        pending = [call for call in calls if call.state in OPEN_STATES]
        while True:
            for call in pending:
                own = {code: histories[code] for code in sorted(codes[call.package_id])}
                try:
                    if await self._forward(call, own):
                        break
                except DatabaseUnavailableError:
                    raise
                except EndpointUnavailableError as error:
                    return self._record_outage(call, error)
                except AxisError as error:  # such as missing content, or an operator's action
                    self._record_failure(call, error.code)
                    break
            else:
                return None
            pending.remove(call)

    async def _forward(
        self, call: WaitingCall, histories: Mapping[str, list[RecordedCall]]
    ) -> bool:
        """Send the parts of a call whose turn it is, and return whether anything was done.

        Raises:
            EndpointUnavailableError: the destination does not even answer a login.
        """
        progress = self._progress[call.package_id]
        known = {code: self._update_history(code, call, calls) for code, calls in histories.items()}
        own = {
            k: c.state for k, h in histories.items() for c in h if c.package_id == call.package_id
        }
        is_open = CallState.WAITING in own.values() or len(own) > 1
        if not is_open or CallState.FAILED in own.values():
            return False  # it has ended since it was listed
        progress.arrived.update(code for code, state in own.items() if state is CallState.ARRIVED)
        stalled = _StalledCalls(self._progress)
        turns = {
            code: decide_turn(history, call.package_id, stalled)
            for code, history in known.items()
            if code not in progress.arrived
        }
        due = [c for c, turn in turns.items() if turn is CallTurn.SEND and c not in self._sending]
        if due:
            self._sending.update(due)
            try:
                await self._send(call, due, known)
            finally:
                self._sending.difference_update(due)
        left = [turn for code, turn in turns.items() if code not in progress.arrived]
        if not left:  # After a crash before this commit, the call is sent again.
            await self._end_delivery(confirm_delivery, call.delivery_id)
        elif set(left) == {CallTurn.SKIP}:
            why = AxisError("portal.call-superseded", dossier=call.first_dossier).refusal.text("vi")
            await self._end_delivery(partial(refuse_delivery, why=why), call.delivery_id)
        elif due and self._is_hopeless(progress) and not _awaits_dossier(progress, known):
            await self._give_up(call, progress)
        else:
            return bool(due)
        state = CallState.FAILED if left else CallState.ARRIVED
        for history in (
            h for code, h in histories.items() if not left or code not in progress.arrived
        ):
            history[:] = [
                replace(c, state=state) if c.package_id == call.package_id else c for c in history
            ]
        return True

    def _update_history(
        self, code: str, call: WaitingCall, history: Sequence[RecordedCall]
    ) -> list[RecordedCall]:
        """Return the calls to the same receiver, with the parts that are not confirmed yet."""
        own = next((c.destination for c in history if c.package_id == call.package_id), "")
        return [
            replace(other, state=CallState.ARRIVED) if found and code in found.arrived else other
            for other in history
            if other.destination in list_code_spellings(own)
            for found in [self._progress.get(other.package_id)]
        ]

    async def _send(
        self, call: WaitingCall, codes: Sequence[str], known: Mapping[str, Sequence[RecordedCall]]
    ) -> None:
        """Send some dossiers of a call together, or one by one if that has failed before."""
        progress, whole = (
            self._progress[call.package_id],
            await asyncio.to_thread(self._fetch, call.delivery_id),
        )
        progress.destination, cause = whole.destination, ""
        progress.service = whole.destination, whole.step is DossierStep.PROGRESS
        if self._is_down(call):
            raise EndpointUnavailableError(cause="")
        for part in [[code] for code in codes] if progress.failures else [codes]:
            body = whole.body if len(part) == len(known) else select_dossiers(whole.body, part)
            is_new = not any(
                c.has_dossier and c.state is CallState.ARRIVED for code in part for c in known[code]
            )
            try:
                answer = await self._endpoint.send(whole._replace(body=body), may_be_new=is_new)
            except EndpointUnavailableError as error:
                # If the login fails too, the Portal is down, and this call is not at fault.
                await self._endpoint.log_in(whole.destination)
                cause, progress.dossier = cause or str(error.facts["cause"]), part[0]
                continue
            self._outages.pop(whole.destination, None)
            if answer.is_success:
                self._accepted[progress.service] += 1
                progress.arrived.update(part)
                if len(part) < len(known):
                    await asyncio.to_thread(
                        record_partial_arrival, self._engine, call.package_id, part
                    )
                self._activity.record_request(self._system_id, PORTAL_API_NAME, datetime.now(UTC))
            else:
                cause, progress.dossier = f"{_REFUSED_CAUSE}{answer.error_code}", part[0]
        if cause:
            has_worked = (
                progress.failures > 0
                and self._accepted[progress.service] > progress.accepted_before
            )
            progress.refusals += has_worked and cause.startswith(_REFUSED_CAUSE)
            self._record_failure(call, cause)

    def _is_hopeless(self, progress: _Progress) -> bool:
        now = datetime.now(UTC)
        is_old = now - (progress.failing_since or now) > GIVE_UP_DELAYS * self._retry.most
        return (
            is_old
            and progress.refusals >= MAX_REFUSALS
            and progress.cause.startswith(_REFUSED_CAUSE)
        )

    async def _give_up(self, call: WaitingCall, progress: _Progress) -> None:
        error_code, system_id = progress.cause.removeprefix(_REFUSED_CAUSE), call.sender_system
        alarm = AxisError(
            "portal.calls-given-up",
            system_id=system_id,
            dossier=progress.dossier or call.first_dossier,
            cause=progress.cause,
        ).refusal
        await asyncio.to_thread(raise_alarm, self._engine, alarm, system_id, now=datetime.now(UTC))
        why = AxisError("portal.refused", error_code=error_code).refusal.text("vi")
        await self._end_delivery(partial(refuse_delivery, why=why), call.delivery_id)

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

    def _record_failure(self, call: WaitingCall, cause: str) -> None:
        log.warning(
            "could not forward a call", extra={"delivery": str(call.delivery_id), "why": cause}
        )
        progress = self._progress[call.package_id]
        progress.cause, progress.accepted_before = cause, self._accepted[progress.service]
        progress.failures += 1
        progress.failing_since = progress.failing_since or datetime.now(UTC)

    def _record_outage(self, call: WaitingCall, error: AxisError) -> None:
        if not self._is_down(call):
            dstcode = self._progress[call.package_id].destination
            cause = f"{dstcode}, {call.sender_system}: {error.facts['cause']}"
            log.warning("waiting for the Portal", extra={"code": error.code, "why": cause})
            failures = self._outages[dstcode].failures + 1 if dstcode in self._outages else 1
            retry_at = datetime.now(UTC) + self._compute_delay(failures)
            self._outages[dstcode] = _Outage(failures, retry_at, cause)

    async def _report_troubles(self, calls: Sequence[WaitingCall]) -> None:
        """Keep one alarm for outages and one for all failing calls, of which there may be many."""
        await asyncio.to_thread(self._activity.flush)
        for key in self._progress.keys() - {call.package_id for call in calls}:
            del self._progress[key]
        wanted = {progress.destination for progress in self._progress.values()}
        self._outages = {key: outage for key, outage in self._outages.items() if key in wanted}
        causes = [o.cause for o in self._outages.values() if o.failures >= ALARM_FAILURES]
        outage = EndpointUnavailableError(cause=causes[0]).refusal if causes else None
        await self._set_alarm(EndpointUnavailableError.code, outage)
        failing = [call for call in calls if call.package_id in _StalledCalls(self._progress)]
        if not failing:
            await self._set_alarm(_FAILING_CALLS_CODE, None)
            return
        error = AxisError(
            _FAILING_CALLS_CODE,
            count=len(failing),
            dossier=self._progress[failing[0].package_id].dossier or failing[0].first_dossier,
            cause=self._progress[failing[0].package_id].cause,
            delivery_id=str(failing[0].delivery_id),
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


def _awaits_dossier(progress: _Progress, known: Mapping[str, Sequence[RecordedCall]]) -> bool:
    """Return whether a call has steps for a dossier of which no version has arrived."""
    states = ({c.state for c in history if c.has_dossier} for history in known.values())
    return progress.service[1] and any(each and CallState.ARRIVED not in each for each in states)


@dataclass(frozen=True, slots=True)
class _StalledCalls:
    """The package ids of the calls that keep failing."""

    progress: Mapping[UUID, _Progress]

    def __contains__(self, package_id: object) -> bool:
        found = self.progress.get(package_id) if isinstance(package_id, UUID) else None
        return found is not None and found.failures >= ALARM_FAILURES


def run_portal_forwarder(settings: Settings) -> None:
    """Forward calls until the process receives SIGTERM or SIGINT."""
    engine = open_watched_database(settings)
    try:
        run_until_signal(PortalForwarder(engine, settings).run)
    finally:
        engine.dispose()
