"""Verify every row, hash, tile and checkpoint of a log against its signed root.

Several processes check the rows in segments. The results can be saved in a file, so that an
interrupted run can be resumed. Saved results are used only for the same tree.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from dataclasses import dataclass, field
from functools import lru_cache
from multiprocessing import get_context
from pathlib import Path
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, verify_checkpoint
from axis.ledger.locate import TrustedTiles, compute_root_from_tiles, locate_mismatches
from axis.ledger.logs import parse_log_number
from axis.ledger.note import VerifierKey, parse_exact_note
from axis.ledger.row_check import LedgerFinding, LedgerFindingKind, check_ledger_rows
from axis.ledger.tiles import TILE_WIDTH, TileReader
from axis.services.ledger.bodycheck import find_damaged_bodies
from axis.services.ledger.log_tiles import LogTiles, require_recent_folder
from axis.services.ledger.stops import find_first_open_log
from axis.services.ledger.tilefolder import TileFolder
from axis.settings import Settings
from axis.store.bodies import open_configured_body_store
from axis.store.checkpoints import SignedCheckpoint, list_checkpoints, select_handover_lines
from axis.store.engine import open_engine, transaction
from axis.store.ledger import select_raw_entries
from axis.structs import prepare_struct_type

#: Findings that change the root of the tree.
_ROOT_CHANGING_FINDINGS: Final = (
    LedgerFindingKind.LEAF,
    LedgerFindingKind.MISSING,
    LedgerFindingKind.UNSIGNED,
)

SEGMENT_SIZE: Final = 64 * TILE_WIDTH  #: entries per segment


@dataclass(frozen=True, slots=True, kw_only=True)
class LogVerificationTask:
    """The parameters passed to each log verification worker process."""

    url: str
    folder: str
    log: int
    size: int
    root: bytes
    bodies: Settings | None  #: settings of the body store, if the bodies are verified too


class LogSegmentResult(msgspec.Struct, frozen=True):
    """The result of verifying one segment of a log."""

    start: int
    findings: list[LedgerFinding]  #: findings in the rows themselves
    located: list[LedgerFinding]  #: findings that apply if the rows do not give the signed root
    shown: list[LedgerFinding]  #: findings that apply if the rows do give that root: wrong tiles
    tile_roots: list[bytes | None]  #: root hashes of its full tiles; None if a row is missing
    rest: list[bytes | None]  #: leaf hashes after the last full tile
    #: the leaf hashes since the last full tile, by the size of each checkpoint in this segment
    inner: dict[int, list[bytes]]


@dataclass(slots=True, kw_only=True)
class LogVerificationResult:
    """The result of verifying a log."""

    checkpoint: Checkpoint
    entries: int = 0
    findings: list[LedgerFinding] = field(default_factory=list)
    root: bytes | None = None  #: root computed from the rows; None if rows are missing

    @property
    def is_valid(self) -> bool:
        """Whether all rows, tiles and checkpoints match the signed root."""
        return not self.findings and self.root == self.checkpoint.root


def verify_log(
    url: str,
    *,
    log: int,
    folder: TileFolder,
    key: VerifierKey,
    processes: int,
    bodies: Settings | None = None,
    resume: Path | None = None,
    progress: Callable[[int, int], None] = lambda done, size: None,
) -> LogVerificationResult:
    """Verify a log up to its newest recorded or published checkpoint.

    With ``bodies``, the stored bytes of every accepted package are read and hashed too.

    Raises:
        AxisError: ``ledger.no-checkpoint``: the log has no checkpoint.
        AxisError: ``ledger.note-signature``: the newest checkpoint is not signed by ``key``.
        AxisError: ``ledger.folder-behind``: the folder lacks too many of the newest entries.
        DatabaseUnavailableError: the database cannot be reached.
    """
    # 1. Choose the larger of the recorded and the published checkpoint.
    engine = open_engine(url)
    try:
        with transaction(engine) as connection:
            recorded = list_checkpoints(connection, log)
            key = key.follow(select_handover_lines(connection))
            is_closed = log < find_first_open_log(connection)
    finally:
        engine.dispose()
    notes = [checkpoint.note for checkpoint in recorded[-1:]]
    # After a gap, the published checkpoint of a closed log may be one of the lost history.
    published = None if is_closed and notes else folder.read_checkpoint()
    notes += [published] if published is not None else []
    if not notes:
        raise AxisError("ledger.no-checkpoint", log=log)
    if parse_log_number(notes[0].partition("\n")[0]) == log:
        key = key.for_note(notes[0])
    signed = [verify_checkpoint(parse_exact_note(note), key).checkpoint for note in notes]
    newest = max(signed, key=lambda checkpoint: checkpoint.size)
    require_recent_folder(folder, newest.size)
    result = LogVerificationResult(checkpoint=newest, entries=newest.size)
    # 2. Check the rows, segment by segment.
    task = LogVerificationTask(
        url=url,
        folder=str(folder.path),
        log=log,
        size=newest.size,
        root=newest.root,
        bodies=bodies,
    )
    sizes = sorted({checkpoint.size for checkpoint in recorded if checkpoint.size <= newest.size})
    segments: dict[int, LogSegmentResult] = {}
    for segment in _verify_segments(task, sizes, processes, resume):
        segments[segment.start] = segment
        progress(min(len(segments) * SEGMENT_SIZE, newest.size), newest.size)
    ordered = [segments[start] for start in sorted(segments)]
    # 3. Do the rows give the root that was signed?
    tile_roots = [root for segment in ordered for root in segment.tile_roots]
    rest = ordered[-1].rest if ordered else []
    whole = [root for root in tile_roots if root is not None]
    ends = [digest for digest in rest if digest is not None]
    if len(whole) == len(tile_roots) and len(ends) == len(rest):
        result.root = compute_root_from_tiles(whole, ends, newest.size)
    for segment in ordered:
        result.findings += segment.findings
        result.findings += segment.shown if result.root == newest.root else segment.located
    if result.root != newest.root and not any(
        finding.wrong in _ROOT_CHANGING_FINDINGS for finding in result.findings
    ):
        result.findings.append(LedgerFinding(0, LedgerFindingKind.UNSIGNED, newest.size))
    # 4. Does every recorded checkpoint match the rows, up to the first wrong row?
    wrong = [f.at for f in result.findings if f.wrong in _ROOT_CHANGING_FINDINGS]
    valid_size = min(wrong, default=newest.size)
    inner = {size: hashes for segment in ordered for size, hashes in segment.inner.items()}
    result.findings += _find_invalid_checkpoints(recorded, key, valid_size, tile_roots, inner)
    result.findings = sorted(set(result.findings), key=_get_finding_sort_key)
    return result


def verify_segment(
    engine: sa.Engine,
    trusted: TrustedTiles,
    task: LogVerificationTask,
    start: int,
    sizes: Sequence[int],
) -> LogSegmentResult:
    """Verify each row in one log segment and compare the rows with the published tiles."""
    stop = min(start + SEGMENT_SIZE, task.size)
    with transaction(engine) as connection:
        rows = select_raw_entries(connection, task.log, start, stop)
        findings, hashes = check_ledger_rows(rows, start, stop)
        if task.bodies is not None:
            findings += find_damaged_bodies(
                connection, open_configured_body_store(task.bodies), rows
            )
    tiles = locate_mismatches(trusted, _open_tiles(engine, task), start, hashes)
    inner = {}
    for size in sizes:
        since = hashes[(size - start) // TILE_WIDTH * TILE_WIDTH : size - start]
        whole = [digest for digest in since if digest is not None]
        if len(whole) == len(since):
            inner[size] = whole
    return LogSegmentResult(
        start=start,
        findings=findings,
        located=tiles.located,
        shown=tiles.shown,
        tile_roots=tiles.roots,
        rest=hashes[len(tiles.roots) * TILE_WIDTH :],
        inner=inner,
    )


def _verify_segments(
    task: LogVerificationTask, sizes: Sequence[int], processes: int, resume: Path | None
) -> Iterator[LogSegmentResult]:
    identity = hashlib.sha256(_describe_task(task).encode()).hexdigest()
    saved = dict(_load_results(resume, identity)) if resume else {}
    yield from saved.values()
    starts = [start for start in range(0, task.size, SEGMENT_SIZE) if start not in saved]
    if processes == 1:
        engine, trusted = _open_resources(task)
        try:
            for start in starts:
                segment = verify_segment(
                    engine, trusted, task, start, _filter_sizes_in_segment(sizes, start)
                )
                if resume is not None:
                    _save_result(resume, identity, segment)
                yield segment
        finally:  # also if the caller stops iterating
            engine.dispose()
        return
    context = get_context("spawn")
    with ProcessPoolExecutor(max_workers=processes, mp_context=context) as pool:
        running: set[Future[LogSegmentResult]] = set()
        pending = iter(starts)
        while True:
            for start in pending:
                running.add(
                    pool.submit(
                        _verify_segment_in_worker,
                        task,
                        start,
                        _filter_sizes_in_segment(sizes, start),
                    )
                )
                if len(running) >= processes * 3:
                    break
            if not running:
                return
            done, running = wait(running, return_when=FIRST_COMPLETED)
            for future in done:
                segment = future.result()
                if resume is not None:
                    _save_result(resume, identity, segment)
                yield segment


def _describe_task(task: LogVerificationTask) -> str:
    return repr((task.log, task.size, task.root, task.bodies is not None, SEGMENT_SIZE))


def _find_invalid_checkpoints(
    recorded: Sequence[SignedCheckpoint],
    key: VerifierKey,
    valid_size: int,
    tile_roots: Sequence[bytes | None],
    inner: dict[int, list[bytes]],
) -> Iterator[LedgerFinding]:
    for checkpoint in recorded:
        try:
            signed = verify_checkpoint(parse_exact_note(checkpoint.note), key).checkpoint
            full = tile_roots[: checkpoint.size // TILE_WIDTH]
            whole = [root for root in full if root is not None]
            if (signed.size, signed.root) != (checkpoint.size, checkpoint.root):
                yield LedgerFinding(checkpoint.size, LedgerFindingKind.CHECKPOINT)
            elif checkpoint.size <= valid_size and checkpoint.size in inner:
                rest = inner[checkpoint.size] if checkpoint.size % TILE_WIDTH else []
                if compute_root_from_tiles(whole, rest, checkpoint.size) != signed.root:
                    yield LedgerFinding(checkpoint.size, LedgerFindingKind.CHECKPOINT)
        except AxisError:
            yield LedgerFinding(checkpoint.size, LedgerFindingKind.CHECKPOINT)


def _get_finding_sort_key(finding: LedgerFinding) -> tuple[int, str, int]:
    return finding.at, finding.wrong, finding.until or 0


def _filter_sizes_in_segment(sizes: Sequence[int], start: int) -> list[int]:
    return [size for size in sizes if start < size <= start + SEGMENT_SIZE]


def _open_resources(task: LogVerificationTask) -> tuple[sa.Engine, TrustedTiles]:
    engine = open_engine(task.url)
    return engine, TrustedTiles(_open_tiles(engine, task), task.size, task.root)


def _open_tiles(engine: sa.Engine, task: LogVerificationTask) -> TileReader:
    """Return the folder's tiles. It may be behind the database if it has a checkpoint."""
    folder = TileFolder(Path(task.folder))
    return LogTiles(engine, task.log, folder).read if folder.read_size() else folder.read


#: Resources that a worker process opens once; it exits after this verification.
_get_worker_resources = lru_cache(maxsize=1)(_open_resources)


def _verify_segment_in_worker(
    task: LogVerificationTask, start: int, sizes: Sequence[int]
) -> LogSegmentResult:
    engine, trusted = _get_worker_resources(task)
    return verify_segment(engine, trusted, task, start, sizes)


def _save_result(path: Path, identity: str, segment: LogSegmentResult) -> None:
    line = msgspec.json.encode((identity, segment))
    with path.open("ab") as file:
        file.write(line + b"\n")


def _load_results(path: Path, identity: str) -> Iterator[tuple[int, LogSegmentResult]]:
    if not path.exists():
        return
    for line in path.read_bytes().splitlines():
        try:
            saved_identity, segment = msgspec.json.decode(
                line, type=prepare_struct_type(tuple[str, LogSegmentResult])
            )
        except msgspec.DecodeError:
            continue  # incomplete last line of a killed run
        if saved_identity == identity:
            yield segment.start, segment
