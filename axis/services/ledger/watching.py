"""Check that a log is append-only by comparing its checkpoints."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from axis.durable import write_durably
from axis.errors import AxisError
from axis.ledger.checkpoint import verify_checkpoint
from axis.ledger.errors import LedgerRollbackError
from axis.ledger.gap import GapStatement
from axis.ledger.logs import parse_log_number
from axis.ledger.merkle import build_consistency_proof
from axis.ledger.note import VerifierKey
from axis.ledger.saved_text import restore_saved_text
from axis.ledger.splitview import SplitViewProof, prove_split_view
from axis.ledger.tiles import TileNodes
from axis.ledger.view import accept_checkpoint
from axis.services.ledger.gaps import read_first_leaf, read_published_gap
from axis.services.ledger.tilesource import TileSource


class LogGrowth(NamedTuple):
    """The size of a monitored log, and its growth since the previous check."""

    size: int
    added: int
    gap: GapStatement | None = None  #: if the log has replaced the saved one after a gap


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckpointComparison:
    """The result of comparing two checkpoints of a log."""

    old_size: int
    new_size: int
    path: Sequence[bytes] = ()  #: proof that the larger log begins with the smaller one
    split: SplitViewProof | None = None  #: proof that the two contradict each other


def compare_checkpoints(
    source: TileSource, key: VerifierKey, one: str, other: str, *, size: int
) -> CheckpointComparison:
    """Prove that two checkpoints are consistent, or that they contradict each other.

    ``size`` is the size of the source's newest checkpoint.

    Raises:
        AxisError: ``ledger.note-signature``: a checkpoint is not signed by the log.
        AxisError: ``ledger.tile-missing``: a tile is missing.
    """
    key = key.for_note(one).follow(one + other)
    old, new = sorted(verify_checkpoint(note, key).checkpoint.size for note in (one, other))
    nodes = TileNodes(source.read, max(size, new))
    split = prove_split_view(one, other, nodes, key)
    path = build_consistency_proof(nodes, old, new) if split is None else ()
    return CheckpointComparison(old_size=old, new_size=new, path=path, split=split)


def check_log_growth(source: TileSource, key: VerifierKey, memory: Path) -> LogGrowth:
    """Verify that a log's latest checkpoint extends the saved one, and then save it.

    ``memory`` is the path of the state file.

    Raises:
        AxisError: the log contradicts the earlier checkpoint;
            ``<memory>.split.json`` contains the proof, if the log's tiles allow one.
        LedgerRollbackError: the log has become smaller; ``<memory>.rolled-back`` contains its
            checkpoint.
        AxisError: ``ledger.no-checkpoint``: the log has no checkpoint.
    """
    last = restore_saved_text(memory.read_bytes()) if memory.exists() else None
    note = source.read_checkpoint()
    if note is None:
        raise AxisError("ledger.no-checkpoint", log=key.name)
    key = key.for_note(note).follow(last or "").follow(note)
    new, gap = verify_checkpoint(note, key).checkpoint, None
    if last is not None and (earlier := key.for_note(last)).name < key.name:
        ended, gap = verify_checkpoint(last, earlier).checkpoint, read_published_gap(source, new)
        facts = read_first_leaf(source, new).facts or {}
        size = int(facts.get("size", 0))
        is_cut = size < ended.size or (size == ended.size and facts["root"] != ended.root.hex())
        if facts.get("origin") == ended.origin and is_cut:
            write_durably(memory.with_name(memory.name + ".rolled-back"), note.encode())
            raise LedgerRollbackError(expected=ended.size, got=size)
        write_durably(
            memory.with_name(f"{memory.name}.{parse_log_number(ended.origin)}"), last.encode()
        )
        last = None
    old = verify_checkpoint(last, key).checkpoint if last is not None else None
    nodes = TileNodes(source.read, new.size)
    try:
        path = (
            build_consistency_proof(nodes, old.size, new.size)
            if old and old.size <= new.size
            else []
        )
        accept_checkpoint(last, note, path, key)
    except AxisError as error:
        if last is not None:
            _save_contradiction_proof(error, last, note, nodes, key, memory)
        raise
    write_durably(memory, key.add_handovers(note).encode())
    return LogGrowth(new.size, new.size - (old.size if old else 0), gap)


def _save_contradiction_proof(
    error: AxisError, last: str, note: str, nodes: TileNodes, key: VerifierKey, memory: Path
) -> None:
    if isinstance(error, LedgerRollbackError):
        write_durably(memory.with_name(memory.name + ".rolled-back"), note.encode())
        return
    try:
        split = prove_split_view(last, note, nodes, key)
    except AxisError:
        return  # its tiles do not match its own root
    if split is not None:
        write_durably(memory.with_name(memory.name + ".split.json"), split.encode())
