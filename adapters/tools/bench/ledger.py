"""Measure how fast the ledger appends and signs entries, builds proofs and verifies.

Workers append distinct entries in their own transactions while the notary sequences them, builds
tiles, signs and publishes checkpoints. Proofs are built from the tiles of a large log, each without
a cache. Proof sizes are those of real trees whose leaves are all equal.
"""

from __future__ import annotations

import hashlib
import multiprocessing
import os
import random
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from itertools import pairwise
from multiprocessing.synchronize import Event as EventType
from pathlib import Path
from statistics import median
from typing import Any, Final
from uuid import NAMESPACE_URL, uuid5

from adapters.tools.bench.resource_usage import ResourceMonitor
from axis.ledger.checkpoint import Checkpoint
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.ledger.merkle import (
    build_inclusion_proof,
    build_tree_levels,
    compute_root_hash,
    hash_children,
    hash_leaf,
    verify_inclusion,
)
from axis.ledger.note import NoteSigner, SignedNote
from axis.ledger.proof import InclusionProof
from axis.ledger.tiles import TILE_WIDTH, LedgerTile, TileNodes
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.verification import verify_log
from axis.settings import DatabaseSettings, Settings
from axis.store.checkpoints import list_checkpoints
from axis.store.engine import open_engine, transaction
from axis.store.ledger import append_ledger_entries, find_log_size
from axis.store.tables import METADATA
from axis.workers.notary.term import ActiveNotary

_BATCH_SIZE: Final = 1000  #: entries in a worker's transaction: 250 packages with 4 entries each
_PROOF_COUNT: Final = 1000
_LOG_SIZES: Final = tuple(10**power for power in range(3, 9))


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerBenchOptions:
    """The parameters of the ledger benchmark."""

    entries: int
    workers: int
    proof_log: int  #: entries of the log for which proofs are built
    processes: int  #: processes that verify the log


def run_ledger_bench(bench: LedgerBenchOptions, pg: str, home: Path) -> dict[str, Any]:
    """Run the ledger benchmark on an empty PostgreSQL database and return the results."""
    settings = Settings(home=str(home), database=DatabaseSettings(url=pg))
    create_notary_key(settings.path(settings.notary.key))
    with ResourceMonitor({"bench": os.getpid()}) as watch:
        results = _measure_growth(bench, settings, watch)
        results |= watch.summarise_usage(units=results["entries"])
        results |= _measure_verification(bench, settings)
        results |= measure_proofs(bench.proof_log, home / "large")
        results["series"] = watch.build_series()
    wrong = [] if results["verify_good"] else ["ledger verification failed"]
    lost = bench.entries // bench.workers * bench.workers - results["verified"]
    if lost:
        wrong.append(f"ledger entries lost: {lost}")
    return results | {"sizes": measure_proof_sizes(), "lost": lost, "wrong": wrong}


def measure_proof_sizes() -> list[dict[str, int]]:
    """Return checkpoint and proof sizes in bytes for ledgers with 10³ to 10⁸ entries.

    Each proof is verified.
    """
    key = NoteSigner("axis.example/ledger/2026", _generate_key())
    leaf = hash_leaf(b"")
    nodes_of_level = [leaf]
    while len(nodes_of_level) < 40:
        nodes_of_level.append(hash_children(nodes_of_level[-1], nodes_of_level[-1]))

    def nodes(level: int, _index: int) -> bytes:
        return nodes_of_level[level]

    rows = []
    for size in _LOG_SIZES:
        root = compute_root_hash(nodes, size)
        path = build_inclusion_proof(nodes, 0, size)
        verify_inclusion(leaf, 0, size, path, root)
        text = str(Checkpoint(origin=key.verifier.name, size=size, root=root))
        note = str(SignedNote(text=text, signatures=(key.sign(text),)))
        proof = InclusionProof(index=0, path=tuple(path), checkpoint=note)
        rows.append(
            {
                "entries": size,
                "checkpoint_bytes": len(note.encode()),
                "proof_hashes": len(path),
                "proof_bytes": len(str(proof).encode()),
            }
        )
    return rows


def measure_proofs(size: int, home: Path) -> dict[str, Any]:
    """Measure how long it takes to build proofs for a ledger with ``size`` entries."""
    folder = TileFolder(home)
    began = time.perf_counter()
    root = _build_tiles(folder, size)
    built_s = time.perf_counter() - began
    chosen = random.Random(1)  # noqa: S311  not used for security
    spans = []
    for _ in range(_PROOF_COUNT):
        index = chosen.randrange(size)
        began = time.perf_counter()
        path = build_inclusion_proof(TileNodes(folder.read, size), index, size)
        spans.append((time.perf_counter() - began) * 1000)
        verify_inclusion(hash_leaf(index.to_bytes(8)), index, size, path, root)
    spans.sort()
    return {
        "proof_log_entries": size,
        "proof_log_built_s": round(built_s, 1),
        "proof_median_ms": round(median(spans), 3),
        "proof_p99_ms": round(spans[int(len(spans) * 0.99)], 3),
        "proof_max_ms": round(spans[-1], 3),
    }


def _measure_growth(
    bench: LedgerBenchOptions, settings: Settings, watch: ResourceMonitor
) -> dict[str, Any]:
    engine = open_engine(settings.database_url)
    METADATA.create_all(engine)
    context = multiprocessing.get_context("spawn")
    ready = [context.Event() for _ in range(bench.workers)]
    go = context.Event()
    per_worker = bench.entries // bench.workers
    workers = [
        context.Process(
            target=_append_entries,
            args=(settings.database_url, n * per_worker, per_worker, ready[n], go),
        )
        for n in range(bench.workers)
    ]
    for worker in workers:
        worker.start()
    watch.add({f"appends-{n}": worker.pid for n, worker in enumerate(workers) if worker.pid})
    for event in ready:
        event.wait()
    notary = ActiveNotary(
        engine,
        settings,
        holder="bench",
        now=lambda: datetime.now(UTC),
        elapsed=time.monotonic,
    )
    placed, used = 0, time.process_time()
    go.set()
    began = time.perf_counter()
    while placed < per_worker * bench.workers:
        placed += notary.run_round()
    span = time.perf_counter() - began
    for worker in workers:
        worker.join()
    log = datetime.now(UTC).year
    with transaction(engine) as connection:
        size, signed = find_log_size(connection, log), list_checkpoints(connection, log)
    engine.dispose()
    times = [checkpoint.signed_at for checkpoint in signed]
    gaps = [(later - earlier).total_seconds() for earlier, later in pairwise(times)]
    return {
        "entries": size,
        "signed": signed[-1].size,
        "checkpoints": len(signed),
        "workers": bench.workers,
        "entries_per_s": round(placed / span),
        "between_checkpoints_max_s": round(max(gaps, default=0.0), 2),
        "notary_cpu_us_per_entry": round((time.process_time() - used) / placed * 1e6, 1),
    }


def _append_entries(url: str, start: int, count: int, ready: EventType, go: EventType) -> None:
    """Append ``count`` ledger entries the way a relay worker does.

    This function runs in a separate process.
    """
    engine = open_engine(url)
    sealer = EntrySealer(b"benchmark salt key of 32 bytes..")
    with transaction(engine) as connection:
        append_ledger_entries(connection, [])
    ready.set()
    go.wait()
    for low in range(start, start + count, _BATCH_SIZE):
        entries = [
            sealer.seal(_build_entry(number))
            for number in range(low, min(low + _BATCH_SIZE, start + count))
        ]
        with transaction(engine) as connection:
            append_ledger_entries(connection, entries)
    engine.dispose()


def _build_entry(number: int) -> LedgerEntry:
    """Build a synthetic ledger entry from a sequence number.

    Every four consecutive entries belong to one delivered document.
    """
    document, step = divmod(number, 4)
    package_id = uuid5(NAMESPACE_URL, str(document))
    delivery_id = uuid5(package_id, "000.00.00.H41")
    at = datetime(2026, 11, 21, tzinfo=UTC)
    if step == 0:
        return LedgerEntry(
            event=LedgerEvent.SUBMISSION_ACCEPTANCE,
            at=at,
            package_id=package_id,
            body_sha256=hashlib.sha256(package_id.bytes).digest(),
            sender="000.00.00.G22",
            system="vpcp",
            document=f"000.00.00.G22,2026/11/21,{document}/VPCP-TTĐT",
        )
    event = (
        LedgerEvent.CONTENT_CONSIGNMENT,
        LedgerEvent.CONTENT_FETCH,
        LedgerEvent.CONTENT_HANDOVER,
    )[step - 1]
    return LedgerEntry(
        event=event,
        at=at,
        package_id=package_id,
        delivery_id=delivery_id,
        prev=package_id,
        recipient="000.00.00.H41",
        system="hcm",
    )


def _measure_verification(bench: LedgerBenchOptions, settings: Settings) -> dict[str, Any]:
    log = datetime.now(UTC).year
    used, began = _read_cpu_seconds(), time.perf_counter()
    verdict = verify_log(
        settings.database_url,
        log=log,
        folder=get_tile_folder(settings, log),
        key=load_log_signer(settings, log).verifier,
        processes=bench.processes,
    )
    span = time.perf_counter() - began
    return {
        "verified": verdict.entries,
        "verify_good": verdict.is_valid,
        "verify_processes": bench.processes,
        "verify_entries_per_s": round(verdict.entries / span),
        "verify_cpu_us_per_entry": round((_read_cpu_seconds() - used) / verdict.entries * 1e6, 1),
    }


def _read_cpu_seconds() -> float:
    """Return the CPU seconds used by this process and its finished child processes."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def _build_tiles(folder: TileFolder, size: int) -> bytes:
    """Write the Merkle tree tiles for a synthetic log and return its root hash.

    The files are written without fsync.
    """
    rows: list[list[bytes]] = [[] for _ in range(8)]
    counts = [0] * 8

    def flush(level: int) -> None:
        row = rows[level]
        place = folder.path / LedgerTile(level, counts[level], len(row)).path
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_bytes(b"".join(row))
        if len(row) == TILE_WIDTH:
            counts[level] += 1
            above = build_tree_levels(row)[-1][0]
            row.clear()
            rows[level + 1].append(above)
            if len(rows[level + 1]) == TILE_WIDTH:
                flush(level + 1)

    hash_of: Callable[[bytes], Any] = hashlib.sha256
    for number in range(size):
        rows[0].append(hash_of(b"\x00" + number.to_bytes(8)).digest())
        if len(rows[0]) == TILE_WIDTH:
            flush(0)
    for level, row in enumerate(rows):
        if row:
            flush(level)
    return compute_root_hash(TileNodes(folder.read, size), size)


def _generate_key() -> Any:
    from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

    return Ed25519PrivateKey.from_private_bytes(os.urandom(32))
