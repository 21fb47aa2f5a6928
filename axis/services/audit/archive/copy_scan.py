"""Find what the copy of a log has outside the entries of an audit file."""

from __future__ import annotations

from dataclasses import dataclass, field

import msgspec

from axis.errors import AxisError
from axis.ledger.events import LedgerEvent
from axis.ledger.merkle import MerkleFrontier, hash_leaf
from axis.ledger.tiles import TILE_WIDTH, LedgerTile, parse_bundle
from axis.services.audit.archive.layout import Leaf, Position
from axis.services.audit.archive.references import Reference
from axis.services.audit.archive.verify import VerifiedArchive
from axis.services.audit.export_source import ProgressCallback
from axis.services.ledger.tilesource import TileSource
from axis.structs import prepare_struct_type


class _PublicFields(msgspec.Struct, gc=False):
    time: str
    event: str
    facts: dict[str, str | int] = {}


_decode_leaf = msgspec.json.Decoder(prepare_struct_type(_PublicFields)).decode


@dataclass(slots=True)
class CopyScan:
    """The findings from the copy of one log."""

    archive: VerifiedArchive
    head: Position  #: the end of the ledger in the audit file
    covered: Position  #: later files of the series have all entries up to here
    seals: list[Leaf] = field(default_factory=list)  #: the facts of the daily seals
    purged_before: str = ""  #: the first day that the purges before the export have left
    missing: Position | None = None  #: the first of the late entries
    late: int = 0  #: the entries of the period that are dated before the export
    later: int = 0  #: those that are dated after it
    continued: int = 0  #: those that later files of the series have
    has_end: bool = False  #: the copy goes on after the period
    has_record: bool = False  #: the copy has the record of the export

    def count_entries(self) -> int:
        """Return how many entries of the period the file lacks."""
        return self.late + self.later + self.continued

    def read(
        self, reference: Reference, copy: TileSource, marked: int, progress: ProgressCallback
    ) -> bytes:
        """Read a copy, and return its root at the size ``marked``.

        Raises:
            AxisError: ``audit.not-a-reference``: its entries do not give its checkpoint.
        """
        archive, (log, size) = self.archive, reference.position
        tree = MerkleFrontier()
        root = tree.root
        while tree.size < size:
            progress(tree.size, size)
            tile = LedgerTile(None, tree.size // TILE_WIDTH, min(size - tree.size, TILE_WIDTH))
            for entry in parse_bundle(copy.read(tile), tile.width):
                position = log, tree.size
                tree.add(hash_leaf(entry))
                root = tree.root if tree.size == marked else root
                is_shown = (archive.first or self.head) <= position <= archive.last
                # The file need not cite a seal or a purge that it shows.
                if not archive.manifest.filters and (not is_shown or b":Readings" in entry):
                    self._add_entry(position, _decode_leaf(entry), is_shown)
        if tree.root != reference.checkpoint.root:
            raise AxisError("audit.not-a-reference", source=reference.name)
        return root

    def _add_entry(self, position: Position, leaf: _PublicFields, is_shown: bool) -> None:
        manifest, is_newer = self.archive.manifest, position >= self.head
        end = manifest.until if manifest.is_bounded else manifest.created_at
        self.has_end |= is_newer and leaf.time >= end
        is_export = leaf.event == LedgerEvent.LEDGER_EXPORT
        if leaf.event == LedgerEvent.READINGS_RECORDED:
            self.seals.append(leaf.facts)
        elif leaf.event == LedgerEvent.READINGS_PURGE and not is_newer:
            self.purged_before = max(self.purged_before, str(leaf.facts["before"]))
        elif is_export and leaf.facts.get("sha256") == self.archive.digest:
            self.has_record = True
            return
        if is_shown or not manifest.selects(position, leaf.time):
            return
        if is_newer and position < self.covered:
            self.continued += leaf.time < end
        elif is_newer and leaf.time >= manifest.created_at:
            self.later += 1
        else:
            self.missing = self.missing or position
            self.late += 1
