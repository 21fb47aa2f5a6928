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
from axis.ledger.locate import TrustedTiles, locate, root_of_parts
from axis.ledger.note import VerifierKey
from axis.ledger.row_check import Finding, Wrong, examine_rows
from axis.ledger.tiles import WIDTH
from axis.services.ledger.bodycheck import wrong_bodies
from axis.services.ledger.tilefolder import TileFolder
from axis.settings import Settings
from axis.store.bodies import open_bodies
from axis.store.checkpoints import SignedCheckpoint, checkpoints_of
from axis.store.engine import open_engine, transaction
from axis.store.ledger import plain_rows
from axis.structs import ready

#: Findings that change the root of the tree.
_ROWS: Final = (Wrong.LEAF, Wrong.MISSING, Wrong.UNSIGNED)

PART: Final = 64 * WIDTH  #: entries per segment


@dataclass(frozen=True, slots=True, kw_only=True)
class Task:
    """The parameters of the worker processes that verify a log."""

    url: str
    folder: str
    log: int
    size: int
    root: bytes
    bodies: Settings | None  #: settings of the body store, if the bodies are verified too


class Part(msgspec.Struct, frozen=True):
    """The result of verifying one segment of a log."""

    start: int
    findings: list[Finding]  #: findings in the rows themselves
    located: list[Finding]  #: findings that apply if the rows do not give the signed root
    shown: list[Finding]  #: findings that apply if the rows do give that root: wrong tiles
    tile_roots: list[bytes | None]  #: root hashes of its full tiles; None if a row is missing
    rest: list[bytes | None]  #: leaf hashes after the last full tile
    #: the leaf hashes since the last full tile, by the size of each checkpoint in this segment
    inner: dict[int, list[bytes]]


@dataclass(slots=True, kw_only=True)
class Verdict:
    """The result of verifying a log."""

    checkpoint: Checkpoint
    entries: int = 0
    findings: list[Finding] = field(default_factory=list)
    root: bytes | None = None  #: root computed from the rows; None if rows are missing

    @property
    def is_good(self) -> bool:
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
) -> Verdict:
    """Verify a log up to its newest recorded or published checkpoint.

    With ``bodies``, the stored bytes of every accepted package are read and hashed too.

    Raises:
        AxisError: ``ledger.no-checkpoint``: the log has no checkpoint.
        AxisError: ``ledger.note-signature``: the newest checkpoint is not signed by ``key``.
        DatabaseUnavailableError: the database cannot be reached.
    """
    # 1. Choose the larger of the recorded and the published checkpoint.
    engine = open_engine(url)
    try:
        with transaction(engine) as connection:
            recorded = checkpoints_of(connection, log)
    finally:
        engine.dispose()
    notes = [checkpoint.note for checkpoint in recorded[-1:]]
    published = folder.read_checkpoint()
    notes += [published] if published is not None else []
    if not notes:
        raise AxisError("ledger.no-checkpoint", log=log)
    signed = [verify_checkpoint(note, key).checkpoint for note in notes]
    newest = max(signed, key=lambda checkpoint: checkpoint.size)
    result = Verdict(checkpoint=newest, entries=newest.size)
    # 2. Check the rows, segment by segment.
    task = Task(
        url=url,
        folder=str(folder.path),
        log=log,
        size=newest.size,
        root=newest.root,
        bodies=bodies,
    )
    sizes = sorted({checkpoint.size for checkpoint in recorded if checkpoint.size <= newest.size})
    segments: dict[int, Part] = {}
    for segment in _parts(task, sizes, processes, resume):
        segments[segment.start] = segment
        progress(min(len(segments) * PART, newest.size), newest.size)
    ordered = [segments[start] for start in sorted(segments)]
    # 3. Do the rows give the root that was signed?
    tile_roots = [root for segment in ordered for root in segment.tile_roots]
    rest = ordered[-1].rest if ordered else []
    whole = [root for root in tile_roots if root is not None]
    ends = [digest for digest in rest if digest is not None]
    if len(whole) == len(tile_roots) and len(ends) == len(rest):
        result.root = root_of_parts(whole, ends, newest.size)
    for segment in ordered:
        result.findings += segment.findings
        result.findings += segment.shown if result.root == newest.root else segment.located
    if result.root != newest.root and not any(
        finding.wrong in _ROWS for finding in result.findings
    ):
        result.findings.append(Finding(0, Wrong.UNSIGNED, newest.size))
    # 4. Does every recorded checkpoint match the rows, up to the first wrong row?
    wrong = [f.at for f in result.findings if f.wrong in _ROWS]
    valid_size = min(wrong, default=newest.size)
    inner = {size: hashes for segment in ordered for size, hashes in segment.inner.items()}
    result.findings += _wrong_checkpoints(recorded, key, valid_size, tile_roots, inner)
    result.findings = sorted(set(result.findings), key=_order)
    return result


def check_part(
    engine: sa.Engine, trusted: TrustedTiles, task: Task, start: int, sizes: Sequence[int]
) -> Part:
    """Check the rows of one log segment, individually and against the tiles."""
    stop = min(start + PART, task.size)
    with transaction(engine) as connection:
        rows = plain_rows(connection, task.log, start, stop)
        findings, hashes = examine_rows(rows, start, stop)
        if task.bodies is not None:
            findings += wrong_bodies(connection, open_bodies(task.bodies), rows)
    tiles = locate(trusted, TileFolder(Path(task.folder)).read, start, hashes)
    inner = {}
    for size in sizes:
        since = hashes[(size - start) // WIDTH * WIDTH : size - start]
        whole = [digest for digest in since if digest is not None]
        if len(whole) == len(since):
            inner[size] = whole
    return Part(
        start=start,
        findings=findings,
        located=tiles.located,
        shown=tiles.shown,
        tile_roots=tiles.roots,
        rest=hashes[len(tiles.roots) * WIDTH :],
        inner=inner,
    )


def _parts(task: Task, sizes: Sequence[int], processes: int, resume: Path | None) -> Iterator[Part]:
    identity = hashlib.sha256(_identity(task).encode()).hexdigest()
    saved = dict(_load_results(resume, identity)) if resume else {}
    yield from saved.values()
    starts = [start for start in range(0, task.size, PART) if start not in saved]
    if processes == 1:
        engine, trusted = _open_resources(task)
        try:
            for start in starts:
                segment = check_part(engine, trusted, task, start, _inside(sizes, start))
                if resume is not None:
                    _save_result(resume, identity, segment)
                yield segment
        finally:  # also if the caller stops iterating
            engine.dispose()
        return
    context = get_context("spawn")
    with ProcessPoolExecutor(max_workers=processes, mp_context=context) as pool:
        running: set[Future[Part]] = set()
        pending = iter(starts)
        while True:
            for start in pending:
                running.add(pool.submit(_check_part_here, task, start, _inside(sizes, start)))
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


def _identity(task: Task) -> str:
    return repr((task.log, task.size, task.root, task.bodies is not None, PART))


def _wrong_checkpoints(
    recorded: Sequence[SignedCheckpoint],
    key: VerifierKey,
    valid_size: int,
    tile_roots: Sequence[bytes | None],
    inner: dict[int, list[bytes]],
) -> Iterator[Finding]:
    for checkpoint in recorded:
        try:
            signed = verify_checkpoint(checkpoint.note, key).checkpoint
            full = tile_roots[: checkpoint.size // WIDTH]
            whole = [root for root in full if root is not None]
            if (signed.size, signed.root) != (checkpoint.size, checkpoint.root):
                yield Finding(checkpoint.size, Wrong.CHECKPOINT)
            elif checkpoint.size <= valid_size and checkpoint.size in inner:
                rest = inner[checkpoint.size] if checkpoint.size % WIDTH else []
                if root_of_parts(whole, rest, checkpoint.size) != signed.root:
                    yield Finding(checkpoint.size, Wrong.CHECKPOINT)
        except AxisError:
            yield Finding(checkpoint.size, Wrong.CHECKPOINT)


def _order(finding: Finding) -> tuple[int, str, int]:
    return finding.at, finding.wrong, finding.until or 0


def _inside(sizes: Sequence[int], start: int) -> list[int]:
    return [size for size in sizes if start < size <= start + PART]


def _open_resources(task: Task) -> tuple[sa.Engine, TrustedTiles]:
    trusted = TrustedTiles(TileFolder(Path(task.folder)).read, task.size, task.root)
    return open_engine(task.url), trusted


#: Resources that a worker process opens once; it exits after this verification.
_tools_here = lru_cache(maxsize=1)(_open_resources)


def _check_part_here(task: Task, start: int, sizes: Sequence[int]) -> Part:
    engine, trusted = _tools_here(task)
    return check_part(engine, trusted, task, start, sizes)


def _save_result(path: Path, identity: str, segment: Part) -> None:
    line = msgspec.json.encode((identity, segment))
    with path.open("ab") as file:
        file.write(line + b"\n")


def _load_results(path: Path, identity: str) -> Iterator[tuple[int, Part]]:
    if not path.exists():
        return
    for line in path.read_bytes().splitlines():
        try:
            saved_identity, segment = msgspec.json.decode(line, type=ready(tuple[str, Part]))
        except msgspec.DecodeError:
            continue  # incomplete last line of a killed run
        if saved_identity == identity:
            yield segment.start, segment
