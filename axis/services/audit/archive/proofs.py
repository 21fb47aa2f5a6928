"""Write the proofs of an audit file: entries, and the nodes that stand for all other entries."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from itertools import pairwise
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.commitments import SALT_SLICES, derive_field_salts
from axis.ledger.entry import StoredLedgerEntry
from axis.ledger.merkle import MerkleFrontier, build_inclusion_proof, hash_leaf, list_covering_nodes
from axis.ledger.tiles import TileNodes
from axis.services.audit.archive.layout import Position, ProofLine
from axis.services.ledger.log_tiles import open_log_tiles
from axis.settings import Settings
from axis.store.checkpoints import SignedCheckpoint

#: The newest entries have a hash each, so that any recent checkpoint can be compared.
RECENT_ENTRIES: Final = 10_000
_ENCODER: Final = msgspec.json.Encoder()
_OPENING_DECODER: Final = msgspec.json.Decoder(dict[str, str])


def open_entry(entry: StoredLedgerEntry, names: Collection[str]) -> dict[str, tuple[str, str]]:
    """Return the salt and the value of each of some commitments that an entry has."""
    salts, values = derive_field_salts(entry.salt), _OPENING_DECODER.decode(entry.opening)
    return {name: (salts[SALT_SLICES[name]], values[name]) for name in names if name in values}


def get_position(entry: StoredLedgerEntry) -> Position:
    """Return the place of an entry that is in a log."""
    return entry.log or 0, entry.leaf_index or 0


class ProofWriter:
    """Writes lines that cover each log exactly once, and checks that they give its root."""

    def __init__(
        self,
        write: Callable[[bytes], object],
        engine: sa.Engine,
        settings: Settings,
        signed: Mapping[int, SignedCheckpoint],
        boundaries: Collection[Position],
    ) -> None:
        """Start before the first log. No node will cross one of ``boundaries``."""
        self._write, self._signed, self._boundaries = write, signed, boundaries
        self._nodes = {
            log: TileNodes(open_log_tiles(engine, settings, log).read, each.size, kept=64)
            for log, each in signed.items()
        }
        self._open_logs, self._tree = sorted(signed, reverse=True), MerkleFrontier()
        self._lines: list[ProofLine] = []

    def add_entry(
        self, entry: StoredLedgerEntry, opened: dict[str, tuple[str, str]] | None
    ) -> None:
        """Add an entry that follows all earlier ones. It is a row if ``opened`` is given."""
        log, index = get_position(entry)
        while self._open_logs[-1] < log:
            self._close_log()
        if self._tree.size < index:
            self._cover(index)
        self._tree.add(hash_leaf(entry.leaf))
        self._lines.append(ProofLine(log, index, entry.leaf.decode(), opened))

    def add_support(self, entry: StoredLedgerEntry, names: Collection[str]) -> None:
        """Add an entry from anywhere in the ledger, which proves some cells of other rows."""
        log, index = get_position(entry)
        opened, path = open_entry(entry, names), self.prove(log, index)
        self._lines.append(ProofLine(log, index, entry.leaf.decode(), opened, path=path))

    def covers(self, entry: StoredLedgerEntry) -> bool:
        """Return whether an entry is within the checkpoints of this file."""
        log, index = get_position(entry)
        return log in self._signed and index < self._signed[log].size

    def prove(self, log: int, index: int) -> list[bytes]:
        """Return the inclusion proof of an entry."""
        return build_inclusion_proof(self._nodes[log], index, self._signed[log].size)

    def flush(self) -> None:
        """Write the lines that have been added."""
        self._write(_ENCODER.encode_lines(self._lines))
        self._lines.clear()

    def finish(self) -> None:
        """Cover the rest of the ledger.

        Raises:
            AxisError: ``audit.ledger-damaged``: the entries or the tiles are not those signed.
        """
        while self._open_logs:
            self._close_log()
        self.flush()

    def _close_log(self) -> None:
        signed = self._signed[self._open_logs[-1]]
        self._cover(signed.size)
        if self._tree.root != signed.root:
            raise AxisError("audit.ledger-damaged", log=signed.log)
        self._open_logs.pop()
        self._tree = MerkleFrontier()

    def _cover(self, stop: int) -> None:
        log, start = self._open_logs[-1], self._tree.size
        recent = self._signed[log].size - RECENT_ENTRIES if len(self._open_logs) == 1 else stop
        cuts = {size for each, size in self._boundaries if each == log and start < size < stop}
        for low, high in pairwise(sorted({start, *cuts, *range(max(recent, start), stop), stop})):
            for level, index in list_covering_nodes(low, high):
                digest = self._nodes[log](level, index)
                self._lines.append(ProofLine(log, self._tree.size, hash=digest, level=level))
                self._tree.add(digest, level)
