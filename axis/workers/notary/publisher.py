"""Build, sign and publish one log, and never sign two contradictory trees.

The last checkpoint is stored in three places: the database, a file next to the key, and the
published folder. A database that was rolled back or rewritten contradicts at least one of them, and
then nothing is signed. The order of the steps makes every crash recoverable: entries are durable in
the database before they are signed, and signed before they are published.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

import sqlalchemy as sa

from axis.durable import write_durably
from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, verify_checkpoint
from axis.ledger.handover import HANDOVER_NAME
from axis.ledger.merkle import compute_root_hash, hash_leaf
from axis.ledger.note import NoteSigner, SignedNote, parse_note
from axis.ledger.tiles import TILE_WIDTH, TileNodes, iter_new_tiles
from axis.services.ledger.tilefolder import TileFolder
from axis.store.checkpoints import (
    SignedCheckpoint,
    find_last_checkpoint,
    insert_checkpoint,
    select_cosigned_note,
)
from axis.store.engine import transaction
from axis.store.ledger import (
    SequencingResult,
    find_log_size,
    list_leaves_in_range,
    require_notary_epoch,
)
from axis.workers.notary.building import LEAF_CHUNK_SIZE, MerkleTreeBuilder


class KnownCheckpoint(NamedTuple):
    """A previously signed checkpoint that later checkpoints must not contradict."""

    size: int
    root: bytes
    note: str
    where: str  #: where the checkpoint is stored


class LogPublisher(MerkleTreeBuilder):
    """A publisher that builds one ledger log and signs its checkpoints.

    An instance is used for a single notary epoch.
    """

    def __init__(
        self,
        engine: sa.Engine,
        *,
        log: int,
        epoch: int,
        signer: NoteSigner,
        folder: TileFolder,
        memory: Path,
    ) -> None:
        """Continue the log from its last checkpoint.

        Args:
            engine: the database.
            log: year of the log.
            epoch: the epoch of this takeover.
            signer: the log's signing key, named after its origin.
            folder: where the log is published.
            memory: the file next to the key that stores the last checkpoint.

        Raises:
            AxisError: ``notary.rolled-back``: the database is older than a signed checkpoint.
            AxisError: ``notary.rewritten``: the database does not match a signed checkpoint.
            AxisError: a stored checkpoint is not signed by our key.
        """
        super().__init__(engine, log=log, folder=folder)
        self._epoch = epoch
        self._signer = signer
        self._memory = memory
        # 1. Collect the signed checkpoints; the database must have at least as many entries.
        with transaction(engine) as connection:
            recorded = find_last_checkpoint(connection, log)
            head = find_log_size(connection, log) or 0
        checkpoints = self._load_known_checkpoints(recorded)
        last = max(checkpoints, key=lambda checkpoint: checkpoint.size, default=None)
        if last is not None and last.size > head:
            raise AxisError("notary.rolled-back", expected=last.size, got=head, where=last.where)
        # 2. Restore the tree at the last checkpoint, from the tiles or from the database.
        size = last.size if last else 0
        self.restore(size, last.root if last else None)
        # 3. The tree must reproduce every signed root.
        for checkpoint in sorted(checkpoints, key=lambda checkpoint: -checkpoint.size):
            if self._compute_root_at(checkpoint.size) != checkpoint.root:
                raise AxisError("notary.rewritten", size=checkpoint.size, where=checkpoint.where)
        # 4. Record a signed checkpoint that is not in the database, after a crash or a restored
        #    backup.
        recorded_size = recorded.size if recorded else 0
        self._compare_records(min(recorded_size, max(size - TILE_WIDTH, 0)), size)
        self._signed = last
        self._signed_at = recorded.signed_at if recorded else None
        is_unrecorded = last is not None and last.size > recorded_size
        self._unrecorded = last if is_unrecorded else None

    @property
    def signed_at(self) -> datetime | None:
        """The time of the last signature in this log."""
        return self._signed_at

    @property
    def size(self) -> int:
        """The number of entries in the last checkpoint."""
        return self._signed.size if self._signed else 0

    @property
    def is_published(self) -> bool:
        """Whether the folder has the tiles of the last checkpoint."""
        return self._written >= self.size

    def advance(
        self,
        check_clock: Callable[[], datetime],
        *,
        moved: SequencingResult | None = None,
        publish: bool = True,
    ) -> int:
        """Build, sign and publish all entries after the last checkpoint.

        Args:
            check_clock: returns the time of the signature.
            moved: the entries that the caller has just added to the log and committed.
            publish: with False, a later call writes the tiles and the checkpoint to the folder.
                A log's first checkpoint is always published.

        Returns:
            The number of newly signed entries.

        Raises:
            AxisError: ``notary.fenced``: another notary has taken over; nothing was signed.
            AxisError: the clock has jumped; nothing was signed.
            AxisError: ``ledger.tile-conflict``: a tile already exists with different content.
        """
        # 1. Extend the tree. After a crash here, the correct tiles are found and kept.
        if moved is None:
            with transaction(self._engine) as connection:
                moved = SequencingResult(0, 0, find_log_size(connection, self._log) or 0)
        self.extend(moved.size, moved.leaves)
        if publish := publish or self._signed is None:
            self.write_tiles()
        if self._signed is not None and self._signed.size == self._tree.size:
            self._record_late(check_clock)
            if not publish:
                return 0
            # Witnesses cosign published checkpoints; their signature lines are added as they
            # arrive.
            with transaction(self._engine) as connection:
                last = self._to_record(self._signed, self._signed_at or check_clock())
                note = select_cosigned_note(connection, last)
            self._folder.advance_checkpoint(note)
            return 0
        if not self._tree.size:
            return 0
        # 2. Lock the epoch's row, so that nobody can take over until the signature is recorded.
        with transaction(self._engine) as connection:
            require_notary_epoch(connection, self._epoch)
            now = check_clock()
            signed = self._sign()
            # 3. Store the checkpoint next to the key. From here on it is binding, even after a
            #    restore.
            write_durably(self._memory, signed.note.encode())
            # 4. Record it. After a crash before the commit, _record_late adds it from the file of
            #    step 3.
            self._record(connection, signed, now)
        added = signed.size - self.size
        self._signed, self._signed_at, self._unrecorded = signed, now, None
        # 5. Publish it. After a crash before that, the next notary writes the missing tiles from
        #    the database, once they have given the signed root.
        if publish:
            self._folder.advance_checkpoint(signed.note)
        return added

    def publish_signed(self) -> None:
        """Publish the last checkpoint without the database, unless the folder has it already."""
        if self._signed is None or (published := self._folder.read_size()) >= self.size:
            return
        self.write_tiles()
        # The tree may have grown past the checkpoint, whose partial tiles are then narrower.
        partial = [tile for tile in iter_new_tiles(self.size, published) if tile.width < TILE_WIDTH]
        self._folder.write((tile, self._folder.read(tile)) for tile in partial)
        self._folder.advance_checkpoint(self._signed.note)

    def _sign(self) -> KnownCheckpoint:
        checkpoint = Checkpoint(
            origin=self._signer.verifier.name, size=self._tree.size, root=self._tree.root
        )
        note = self._signer.sign_note(str(checkpoint))
        return KnownCheckpoint(checkpoint.size, checkpoint.root, note, str(self._memory))

    def _record(self, connection: sa.Connection, signed: KnownCheckpoint, now: datetime) -> None:
        insert_checkpoint(connection, self._to_record(signed, now))

    def _to_record(self, signed: KnownCheckpoint, now: datetime) -> SignedCheckpoint:
        return SignedCheckpoint(self._log, signed.size, signed.root, signed.note, now)

    def _record_late(self, check_clock: Callable[[], datetime]) -> None:
        """Record a checkpoint that was signed before a crash but never saved to the database."""
        unrecorded = self._unrecorded
        if unrecorded is None:
            return
        with transaction(self._engine) as connection:
            require_notary_epoch(connection, self._epoch)
            now = check_clock()
            self._record(connection, unrecorded, now)
        self._unrecorded, self._signed_at = None, now

    def _load_known_checkpoints(self, recorded: SignedCheckpoint | None) -> list[KnownCheckpoint]:
        """Load all stored checkpoints and verify that this notary's key signed them."""
        checkpoints = []
        memory = (
            self._memory.read_bytes().decode(errors="replace") if self._memory.exists() else None
        )
        for note, where in (
            (recorded.note if recorded else None, "database"),
            (memory, str(self._memory)),
            (self._folder.read_checkpoint(), str(self._folder.path / "checkpoint")),
        ):
            if note is not None:
                signed = verify_checkpoint(note, self._signer.verifier).checkpoint
                own = self._with_own_signature_only(note)
                checkpoints.append(KnownCheckpoint(signed.size, signed.root, own, where))
        return checkpoints

    def _with_own_signature_only(self, note: str) -> str:
        """Return a checkpoint note without the signatures of witnesses."""
        whole, names = parse_note(note), {self._signer.verifier.name, HANDOVER_NAME}
        signatures = dict.fromkeys(line for line in whole.signatures if line.name in names)
        return str(SignedNote(text=whole.text, signatures=tuple(signatures)))

    def _compute_root_at(self, size: int) -> bytes:
        if size == self._tree.size:
            return self.root
        return compute_root_hash(TileNodes(self._folder.read, self._tree.size), size)

    def _compare_records(self, start: int, stop: int) -> None:
        """Check that a range of ledger entries in the database matches the Merkle tiles."""
        nodes = TileNodes(self._folder.read, stop)
        index = start
        for leaf in list_leaves_in_range(
            self._engine, self._log, start, stop, chunk=LEAF_CHUNK_SIZE
        ):
            if nodes(0, index) != hash_leaf(leaf):
                raise AxisError("notary.rewritten", size=index + 1, where="ledger tiles")
            index += 1
        if index != stop:
            raise AxisError(
                "notary.rewritten", size=index, where="the database, where entries are missing"
            )
