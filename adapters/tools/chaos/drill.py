"""Run each fault on a cluster under load, and report losses and recovery times.

Duplicated documents are reported as well.
"""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import asdict, dataclass, field
from functools import partial
from itertools import pairwise
from pathlib import Path
from subprocess import TimeoutExpired
from typing import Any, Final

import msgspec

from adapters.tools.chaos.cluster import WORKER_MACHINES, SimulatedCluster, run_cluster
from adapters.tools.chaos.cluster_faults import CLUSTER_FAULTS
from adapters.tools.chaos.errors import ClusterError
from adapters.tools.chaos.installation import RECEIVING_SYSTEMS
from adapters.tools.chaos.nodes import wait_for_condition
from adapters.tools.chaos.offices import ChaosOfficeSimulator
from adapters.tools.chaos.soak import (
    RECOVERY_TIMEOUT_S,
    SoakReport,
    count_parked_and_unrouted,
    count_unfinished,
    evaluate_run,
)
from axis.services.ledger.signing import get_tile_folder
from axis.store.checkpoints import find_last_checkpoint
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log

#: How long the cluster works with the fault before it is repaired.
FAULT_DURATION_S: Final = 10.0
#: A document that was sent after a fault must arrive within this time.
ARRIVAL_TIMEOUT_S: Final = 120.0
_POLL_INTERVAL_S: Final = 0.1


@dataclass(slots=True, kw_only=True)
class FaultOutcome:
    """The effect of one injected fault on document delivery."""

    fault: str
    happened: bool
    recovered_s: (
        float | None
    )  #: until a document that was sent after the fault arrived; None: never
    stalled_s: float  #: longest time without an arrival, from the fault to full recovery
    whole_s: float  #: from the start of the repair until the cluster was healthy
    failover_s: float | None = None  #: until another machine had taken over the affected role

    def to_json(self) -> dict[str, Any]:
        """Return the outcome as a JSON object."""
        return {
            ("mishap" if name == "fault" else name): value for name, value in asdict(self).items()
        }


@dataclass(slots=True)
class DrillReport(SoakReport):
    """The results of a fault injection test on a cluster."""

    outcomes: list[FaultOutcome] = field(default_factory=list)
    wanted: tuple[str, ...] = tuple(CLUSTER_FAULTS)

    @property
    def verdict(self) -> str:
        """The overall result: PASS, FAIL or INVALID.

        INVALID means that a planned fault did not take effect.
        """
        if self.wrong:
            return "FAIL"
        happened = {outcome.fault for outcome in self.outcomes if outcome.happened}
        return "INVALID" if set(self.wanted) - happened else "PASS"

    @contextmanager
    def record_failure(self, step: str) -> Iterator[None]:
        """Turn a timeout or another failure of a step into a finding, so that the run continues."""
        try:
            yield
        except Exception as error:  # whatever a broken cluster raises, the run needs its verdict
            self.wrong.append(f"{step} did not complete: {type(error).__name__}: {error}"[:500])

    def to_json(self) -> dict[str, Any]:
        """Return the report as a JSON object."""
        return {
            "verdict": self.verdict,
            "seed": self.seed,
            "minutes": round(self.minutes, 1),
            **self.figures,
            "mishaps": [outcome.to_json() for outcome in self.outcomes],
            "wrong": self.wrong[:50],
        }


class ArrivalMonitor:
    """A monitor that records when documents arrive.

    Its resolution is a tenth of a second.
    """

    def __init__(self, offices: ChaosOfficeSimulator) -> None:
        self._truth = offices.truth
        self._count = 0
        self._times = [time.monotonic()]

    async def watch(self) -> None:
        """Poll for newly arrived documents until cancelled."""
        while True:
            self.poll()
            await asyncio.sleep(_POLL_INTERVAL_S)

    def poll(self) -> None:
        """Record the current time if a document has arrived since the last call."""
        count = self._truth.kept.total()
        if count != self._count:
            self._count = count
            self._times.append(time.monotonic())

    def find_longest_pause(self, since: float, until: float) -> float:
        """Return the longest gap between arrivals in a time range, in seconds."""
        within = [since, *(arrival for arrival in self._times if since < arrival < until), until]
        return max(later - before for before, later in pairwise(within))

    def has_arrived(self, digests: set[bytes]) -> bool:
        """Return whether any of the given packages has arrived at an office."""
        return any(digest in digests for _, digest in list(self._truth.kept))


def run_cluster_drill(
    home: Path,
    *,
    rate: float,
    seed: int,
    faults: Sequence[str] = tuple(CLUSTER_FAULTS),
    without_s: float = FAULT_DURATION_S,
    say: Callable[[str], None] = lambda _line: None,
) -> DrillReport:
    """Inject each fault into a simulated cluster in turn and report how it recovered.

    Raises:
        AxisError, NoRabbitMQError, NoPostgreSQLError, NoSwiftError: a requirement is missing.
    """
    report = DrillReport(seed=seed, minutes=0.0, wanted=tuple(faults))
    began = time.monotonic()
    with ExitStack() as stack:
        try:
            cluster = stack.enter_context(run_cluster(home))
        except (ClusterError, TimeoutExpired) as error:
            report.figures["not_started"] = str(error)
            return report
        report.figures["started_s"] = round(time.monotonic() - began, 1)
        say(f"the cluster started in {report.figures['started_s']} s")
        offices = ChaosOfficeSimulator(cluster, rate=rate, chance=random.Random(seed))  # noqa: S311
        with report.record_failure("the recovery"):
            asyncio.run(_run_faults_under_load(cluster, offices, report, faults, without_s, say))
        report.minutes = (time.monotonic() - began) / 60
        with report.record_failure("the comparison of sent and received packages"):
            evaluate_run(cluster, offices, report)
        with report.record_failure("the verification of the ledger"):
            _verify_ledger(cluster, report)
        with report.record_failure("axis doctor"):
            _run_doctor(cluster, report)
        with report.record_failure("the removal of the cluster"):
            stack.close()
    return report


async def _run_faults_under_load(
    cluster: SimulatedCluster,
    offices: ChaosOfficeSimulator,
    report: DrillReport,
    faults: Sequence[str],
    without_s: float,
    say: Callable[[str], None],
) -> None:
    sending, receiving = asyncio.Event(), asyncio.Event()
    arrivals = ArrivalMonitor(offices)
    watching = asyncio.create_task(arrivals.watch())
    senders = [
        asyncio.create_task(offices.send(sending)),
        asyncio.create_task(offices.collect_verdicts(sending)),
    ]
    receivers = [
        asyncio.create_task(offices.receive(name, receiving)) for name in RECEIVING_SYSTEMS
    ]
    receivers.append(asyncio.create_task(cluster.endpoint.serve(receiving)))
    with report.record_failure("the injection of faults"):
        if await _wait_for_new_arrival(offices, arrivals, time.monotonic()) is None:
            raise ClusterError(
                what="delivery of the first document",
                machine="m1",
                reason="the document never arrived",
            )
        for name in faults:
            outcome = await _run_fault(cluster, offices, arrivals, name, without_s)
            report.outcomes.append(outcome)
            say(_format_outcome(outcome))
            for task in (*senders, *receivers):
                if task.done():
                    task.result()  # an exception in a simulated office is a bug of this test
    sending.set()
    await asyncio.gather(*senders)
    # From here on the axis must recover without any intervention.
    began = time.monotonic()
    while time.monotonic() < began + RECOVERY_TIMEOUT_S:
        left = await offices.poll_verdicts()
        waiting = await asyncio.to_thread(count_unfinished, cluster)
        if not left and waiting == 0:
            break
        await asyncio.sleep(1)
    report.figures["healing_s"] = round(time.monotonic() - began, 1)
    receiving.set()
    await asyncio.gather(*receivers)
    watching.cancel()
    await asyncio.gather(watching, return_exceptions=True)
    (
        report.figures["parked_notices"],
        report.figures["unrouted_notices"],
    ) = await count_parked_and_unrouted(cluster)


async def _run_fault(
    cluster: SimulatedCluster,
    offices: ChaosOfficeSimulator,
    arrivals: ArrivalMonitor,
    name: str,
    without_s: float,
) -> FaultOutcome:
    since = time.monotonic()
    sent = len(offices.truth.sent)
    cluster.failover_s = None
    happening = asyncio.create_task(asyncio.to_thread(CLUSTER_FAULTS[name], cluster))
    recovered = await _wait_for_new_arrival(offices, arrivals, since, sent=sent)
    repair = await happening
    await asyncio.sleep(without_s)
    repaired_at = time.monotonic()
    happened = await asyncio.to_thread(repair)
    await asyncio.to_thread(cluster.wait_until_healthy)
    whole = time.monotonic()
    through = await _wait_for_new_arrival(offices, arrivals, whole)
    return FaultOutcome(
        fault=name,
        happened=happened,
        recovered_s=None if recovered is None else round(recovered, 1),
        stalled_s=round(arrivals.find_longest_pause(since, whole + (through or 0)), 1),
        whole_s=round(whole - repaired_at, 1),
        failover_s=_get_failover_time(cluster),
    )


def _get_failover_time(cluster: SimulatedCluster) -> float | None:
    return None if cluster.failover_s is None else round(cluster.failover_s, 1)


async def _wait_for_new_arrival(
    offices: ChaosOfficeSimulator,
    arrivals: ArrivalMonitor,
    since: float,
    *,
    sent: int | None = None,
) -> float | None:
    """Wait until a newly sent document arrives.

    Returns:
        seconds since ``since``; None if none arrived in time.
    """
    sent = len(offices.truth.sent) if sent is None else sent
    while time.monotonic() < since + ARRIVAL_TIMEOUT_S:
        arrivals.poll()
        if arrivals.has_arrived(set(list(offices.truth.sent)[sent:])):
            return time.monotonic() - since
        await asyncio.sleep(_POLL_INTERVAL_S)
    return None


def _format_outcome(outcome: FaultOutcome) -> str:
    recovered = "never" if outcome.recovered_s is None else f"{outcome.recovered_s:.1f} s"
    happened = "" if outcome.happened else " (the fault did NOT take effect)"
    failover = "" if outcome.failover_s is None else f"; failover: {outcome.failover_s:.1f} s"
    return (
        f"{outcome.fault}{happened}: time until a new document was delivered: {recovered}; "
        f"longest pause: {outcome.stalled_s:.1f} s; time from repair to full recovery: "
        f"{outcome.whole_s:.1f} s{failover}"
    )


def _verify_ledger(cluster: SimulatedCluster, report: DrillReport) -> None:
    """Verify the ledger entries, Merkle tree tiles and package bodies on each machine."""
    report.figures["ledger_verified"], findings = False, len(report.wrong)
    for name in WORKER_MACHINES:
        # The standby notary publishes checkpoints a little later.
        wait_for_condition(
            partial(_has_last_checkpoint, cluster, name),
            "publication of the latest checkpoint",
            cluster.get_machine(name),
        )
        done = cluster.units[name].run_command("ledger", "verify", "--bodies")
        if done.returncode:
            report.wrong.append(
                f"ledger verification failed on {name}: {done.stdout}{done.stderr}"[:500]
            )
    report.figures["ledger_verified"] = len(report.wrong) == findings


def _run_doctor(cluster: SimulatedCluster, report: DrillReport) -> None:
    """Run ``axis doctor`` on each machine, and record its exit codes."""
    results = {
        name: cluster.units[name].run_command("doctor", "--quiet") for name in WORKER_MACHINES
    }
    report.figures["doctor_exit_code"] = max(done.returncode for done in results.values())
    report.wrong += [
        f"axis doctor failed on {name}: {done.stdout}{done.stderr}"[:3000]
        for name, done in results.items()
        if done.returncode
    ]


def _has_last_checkpoint(cluster: SimulatedCluster, name: str) -> bool:
    """Return whether a machine has published the last recorded checkpoint."""
    with transaction(cluster.engine) as connection:
        signed = find_last_checkpoint(connection, find_latest_log(connection) or 0)
    if signed is None:
        return False
    machine_settings = msgspec.structs.replace(cluster.settings, home=str(cluster.units[name].home))
    shown = get_tile_folder(machine_settings, signed.log).read_checkpoint()
    return shown is not None and shown.startswith(signed.note.partition("\n\n")[0])
