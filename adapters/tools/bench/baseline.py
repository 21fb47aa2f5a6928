"""Compare the relay with a baseline script on the same servers and with the same load."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from statistics import median
from typing import Any, Final

from adapters.tools.bench.relay import RelayBenchOptions, run_relay_bench
from adapters.tools.bench.servers import BenchServers
from axis.errors import AxisError

TIMEOUT_S: Final = 900
#: Attachment size in bytes → number of packages, chosen so that a run takes some seconds.
PACKAGE_COUNT_BY_SIZE: Final = {5_000: 8_000, 30_000: 6_000, 300_000: 2_000}


def run_with_baseline(
    bench: RelayBenchOptions,
    where: BenchServers,
    home: Path,
    *,
    pairs: int,
    script: Path | None,
    say: Callable[..., None],
) -> dict[str, Any]:
    """Run the relay benchmark repeatedly, optionally with a baseline, and return the medians.

    If a baseline script is given, its runs alternate with those of the relay.

    Raises:
        AxisError: ``bench.floor-failed``: the baseline script failed or printed no result.
        AxisError: ``bench.servers-in-use``: the servers hold messages that are not from a
            measurement.
    """
    results, baseline_rates = [], []
    for pair in range(pairs):
        say("starting run {pair} of {pairs} …", pair=pair + 1, pairs=pairs)
        results.append(run_relay_bench(bench, where, home / f"run-{pair}"))
        shutil.rmtree(home / f"run-{pair}", ignore_errors=True)
        if script is not None:
            baseline_rates.append(run_baseline_script(script, bench, where))
    median_rate = median(result["docs_per_s"] for result in results)
    summary = results[-1] | {
        "docs_per_s": median_rate,
        "runs": [result["docs_per_s"] for result in results],
        "lost": sum(result["lost"] for result in results),
        "duplicated": sum(result["duplicated"] for result in results),
        "refused": sum(result["refused"] for result in results),
        "wrong": [why for result in results for why in result["wrong"]],
    }
    if baseline_rates:
        summary["floor_docs_per_s"] = median(baseline_rates)
        summary["floor_runs"] = baseline_rates
        summary["ratio"] = round(median_rate / summary["floor_docs_per_s"], 3)
    return summary


def compare_at_sizes(
    benches: Iterable[RelayBenchOptions],
    where: BenchServers,
    home: Path,
    *,
    pairs: int,
    script: Path,
    say: Callable[..., None],
) -> dict[str, Any]:
    """Compare the relay with the baseline script at several attachment sizes.

    Raises:
        AxisError: see :func:`run_with_baseline`.
    """
    rows, wrong = [], []
    for bench in benches:
        say("measuring with attachments of {size} bytes …", size=bench.size_bytes)
        medians = run_with_baseline(bench, where, home, pairs=pairs, script=script, say=say)
        wrong += [f"attachment size {bench.size_bytes} bytes: {why}" for why in medians["wrong"]]
        rows.append(
            {
                "size": bench.size_bytes,
                **{
                    name: medians[name]
                    for name in (
                        *("document_bytes", "docs", "docs_per_s", "floor_docs_per_s", "ratio"),
                        *("runs", "floor_runs", "stage_ms", "cpu_ms", "busy_share", "peak_mib"),
                        *("lost", "duplicated", "refused"),
                    )
                },
            }
        )
    return {"sizes": rows, "pairs": pairs, "wrong": wrong}


def run_baseline_script(script: Path, bench: RelayBenchOptions, where: BenchServers) -> float:
    """Run the baseline script and return its throughput in documents per second.

    Raises:
        AxisError: ``bench.floor-failed``: the script failed or printed no result.
    """
    command = [
        sys.executable,
        str(script),
        *("--amqp", where.amqp),
        *("--pg", where.pg.replace("postgresql+psycopg://", "postgresql://", 1)),
        *("--size", str(bench.size_bytes)),
        *("--docs", str(bench.docs)),
        *("--workers", str(bench.workers)),
    ]
    done = subprocess.run(  # the operator named the script
        command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
    )
    lines = done.stdout.strip().splitlines()
    if done.returncode or not lines:
        reason = (done.stderr.strip().splitlines() or ["no output"])[-1]
        raise AxisError("bench.floor-failed", script=str(script), reason=reason)
    return float(json.loads(lines[-1])["docs_per_s"])
