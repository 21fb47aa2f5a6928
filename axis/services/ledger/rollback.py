"""Detect and remember that the database does not extend a signed checkpoint.

A stored contradiction stops the notary and the intake until a later segment has been started.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, parse_checkpoint, verify_checkpoint
from axis.ledger.logs import parse_log_number
from axis.ledger.merkle import compute_root_hash
from axis.ledger.note import ED25519, VerifierKey, parse_exact_note
from axis.ledger.tiles import TileNodes
from axis.services.ledger.divergence import find_open_divergence
from axis.services.ledger.log_tiles import open_log_tiles
from axis.services.ledger.signing import (
    get_signer_state_folder,
    get_tile_folder,
    load_named_signer,
)
from axis.services.ledger.stops import (
    build_rollback_error,
    find_first_open_log,
    find_stop,
    list_open_contradictions,
)
from axis.settings import Settings
from axis.store.checkpoints import (
    find_last_checkpoint,
    list_final_checkpoints,
    select_key_records,
)
from axis.store.contradictions import Contradiction, insert_contradiction
from axis.store.engine import open_read_connection, transaction
from axis.store.ledger import find_log_size

#: The source of a system's checkpoint is this prefix and its ID.
SYSTEM_PREFIX: Final = "system "


class CheckpointName(NamedTuple):
    """The identity of a checkpoint, whatever signatures its note has."""

    log: int
    size: int
    root: bytes

    def __str__(self) -> str:
        return f"{self.log} {self.size} {self.root.hex()}"


def list_contradicting_checkpoints(found: Sequence[Contradiction]) -> list[CheckpointName]:
    """Return the checkpoints in some contradictions, the newest first."""
    signed = filter(None, (_parse_unverified(c.note) for c in found if c.note))
    names = {CheckpointName(parse_log_number(c.origin), c.size, c.root) for c in signed}
    return sorted(names, reverse=True)


def find_rollback(
    engine: sa.Engine, settings: Settings, *, is_stored: bool = False
) -> AxisError | None:
    """Return the stored stop, or an error if the database contradicts a checkpoint file.

    The files' signatures are not verified, and nothing is stored. The notary does both. With
    ``is_stored``, the checkpoint files are ignored.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    # The files are read first, because an entry is in the database before it is signed.
    files = [] if is_stored else list(iter_checkpoint_files(settings))
    with open_read_connection(engine) as connection:
        if divergence := find_open_divergence(connection, settings):
            return divergence.error
        if stop := find_stop(connection):
            return stop
        first = find_first_open_log(connection)
        for log, path, note in sorted(files, reverse=True):
            signed = _parse_unverified(note) if log >= first else None
            if signed and is_contradicted(connection, settings, log, signed):
                return build_rollback_error(connection, log, signed.size, str(path))
    return None


def iter_checkpoint_files(settings: Settings) -> Iterator[tuple[int, Path, str]]:
    """Yield the log, path and text of each saved or published checkpoint on this machine."""
    tiles = settings.path(settings.notary.tiles)
    for name, path in (
        *((path.name, path) for path in get_signer_state_folder(settings).glob("[0-9]*")),
        *((path.parent.name, path) for path in tiles.glob("[0-9]*/checkpoint")),
    ):
        with suppress(OSError, ValueError):
            yield int(name), path, path.read_text("utf-8")


def is_own_checkpoint(settings: Settings, note: str) -> bool:
    """Return whether this machine's checkpoint files or tiles contain a checkpoint's history."""
    if (signed := _parse_unverified(note)) is None:
        return False
    if any(_parse_unverified(own) == signed for *_, own in iter_checkpoint_files(settings)):
        return True
    with suppress(AxisError):
        tiles = get_tile_folder(settings, parse_log_number(signed.origin))
        if 0 < signed.size <= (size := tiles.read_size()):
            return compute_root_hash(TileNodes(tiles.read, size), signed.size) == signed.root
    return False


def is_contradicted(
    connection: sa.Connection, settings: Settings, log: int, signed: Checkpoint
) -> bool:
    """Return whether the database has fewer entries than a checkpoint, or other ones.

    Entries that have no recorded checkpoint yet are compared by the notary, before it signs them.
    """
    if signed.size > (find_log_size(connection, log) or 0):
        return True
    same = find_last_checkpoint(connection, log, below=signed.size)
    if same is not None and same.size == signed.size:
        return same.root != signed.root
    last = find_last_checkpoint(connection, log)
    if last is not None and 0 < signed.size < last.size:
        with suppress(AxisError):  # this machine may lack the tiles
            nodes = TileNodes(open_log_tiles(connection.engine, settings, log).read, last.size)
            return compute_root_hash(nodes, signed.size) != signed.root
    return False


def authenticate_checkpoint(
    connection: sa.Connection, settings: Settings, note: str, *, allow_retired: bool = False
) -> Checkpoint | None:
    """Return the checkpoint in a note if the ledger's current key has signed it, or else None.

    A retired key may have been stolen. A key that is newer than the database counts if a planned
    change leads to it, or if this machine has it.
    """
    records, name = select_key_records(connection), f"{settings.notary.origin}/2000"
    retired = set() if allow_retired else {record.public for record in records[:-1]}

    def iter_keys() -> Iterator[VerifierKey]:
        for record in records[-1:]:
            yield VerifierKey(name=name, kind=ED25519, public=record.public)
        with suppress(AxisError):
            yield load_named_signer(settings, name).verifier

    history = "\n".join(record.handover or "" for record in records)
    for key in iter_keys():
        with suppress(AxisError):
            signed = verify_checkpoint(parse_exact_note(note), key.follow(history).for_note(note))
            if signed.log_key.public not in retired and parse_log_number(signed.checkpoint.origin):
                return signed.checkpoint
    return None


def record_contradiction(
    connection: sa.Connection,
    settings: Settings,
    note: str,
    *,
    source: str,
    common: tuple[int, int] | None,
    now: datetime,
) -> Checkpoint | None:
    """Store a checkpoint if it is authentic and contradicted. Return it if it is consistent.

    ``common`` is the log and size up to which the source is known to agree with the database. None
    stands for this machine's own files, which agree with everything that the database has signed.
    """
    signed = authenticate_checkpoint(connection, settings, note, allow_retired=common is None)
    if signed is None:
        return None
    log = parse_log_number(signed.origin)
    if not is_contradicted(connection, settings, log, signed):
        return signed
    common = common or _find_local_bound(connection)
    insert_contradiction(
        connection, Contradiction(log, signed.size, source, signed.root, note, now, *common)
    )
    return None


def record_objection(
    connection: sa.Connection,
    log: int,
    size: int,
    source: str,
    now: datetime,
    common: tuple[int, int] | None = None,
) -> None:
    """Stop the axis for a source that can show no checkpoint."""
    common = common or _find_local_bound(connection)
    insert_contradiction(connection, Contradiction(log, size, source, None, None, now, *common))


def record_contradicting_files(engine: sa.Engine, settings: Settings, now: datetime) -> None:
    """Store each authentic checkpoint file of this machine that the database does not extend."""
    files = list(iter_checkpoint_files(settings))
    with transaction(engine) as connection:
        for _, path, note in files:
            record_contradiction(connection, settings, note, source=str(path), common=None, now=now)


def record_divergence(engine: sa.Engine, settings: Settings, now: datetime) -> None:
    """Store what the backup has shown of another history, so that a gap can be stated for it."""
    with transaction(engine) as connection:
        if found := find_open_divergence(connection, settings):
            record_objection(connection, found.log, 0, found.path, now, found.common)
            for note in found.notes:
                record_contradiction(
                    connection, settings, note, source=found.path, common=found.common, now=now
                )


def find_signed_position(connection: sa.Connection) -> tuple[int, int]:
    """Return the log and size of the database's newest checkpoint, or zeros."""
    return max(((c.log, c.size) for c in list_final_checkpoints(connection)), default=(0, 0))


def _find_local_bound(connection: sa.Connection) -> tuple[int, int]:
    """Return the database's last checkpoint, unless an earlier stop has put that one in doubt."""
    return (0, 0) if list_open_contradictions(connection) else find_signed_position(connection)


def _parse_unverified(note: str) -> Checkpoint | None:
    try:
        return parse_checkpoint(note.partition("\n\n")[0] + "\n")
    except AxisError:
        return None
