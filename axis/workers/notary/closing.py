"""Complete the logs that a gap has closed, so that every entry in them has a receipt."""

from __future__ import annotations

import logging
from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError, FaultCategory
from axis.ledger.checkpoint import Checkpoint, parse_checkpoint
from axis.ledger.merkle import compute_root_hash
from axis.ledger.note import parse_note
from axis.ledger.tiles import TileNodes
from axis.services.ledger.signing import (
    get_log_origin,
    get_tile_folder,
    is_inherited_log,
    load_current_signer,
)
from axis.services.ledger.stops import find_first_open_log
from axis.settings import Settings
from axis.store.checkpoints import SignedCheckpoint, find_last_checkpoint, insert_checkpoint
from axis.store.engine import transaction
from axis.store.ledger import find_log_size, list_logs, require_notary_epoch
from axis.workers.notary.building import MerkleTreeBuilder

_LOG: Final = logging.getLogger(__name__)


def complete_damaged_logs(engine: sa.Engine, settings: Settings, epoch: int, now: datetime) -> None:
    """Write the missing tiles of the closed logs, and sign entries that have no checkpoint yet.

    A backup can catch entries between their sequencing and their signature. They belong to the
    history that was signed before the loss, because the notary adds nothing to a contradicted log.
    """
    with transaction(engine) as connection:
        first = find_first_open_log(connection)
        logs = [log for log in list_logs(connection) if log < first]
    for log in logs:
        try:
            _complete_log(engine, settings, log, epoch, now)
        except AxisError as error:
            if error.fault is not FaultCategory.AXIS:
                raise
            # Altered rows or tiles must not stop the new segment.
            _LOG.error("a closed log is damaged", extra={"log": log, "code": error.code})


def _complete_log(
    engine: sa.Engine, settings: Settings, log: int, epoch: int, now: datetime
) -> None:
    folder, origin = get_tile_folder(settings, log), get_log_origin(settings, log)
    with transaction(engine) as connection:
        last, size = find_last_checkpoint(connection, log), find_log_size(connection, log) or 0
    if is_inherited_log(settings, log):  # a drill signs nothing under production's origin
        size = last.size if last else 0
    note = folder.read_checkpoint()
    published = parse_checkpoint(parse_note(note).text) if note else None
    published_size = published.size if published else 0
    if not size or (last is not None and last.size == size <= published_size):
        return
    builder = MerkleTreeBuilder(engine, log=log, folder=folder)
    builder.restore(last.size if last else 0, last.root if last else None)
    if last is not None and builder.root != last.root:
        raise AxisError("notary.rewritten", size=last.size, where="database")
    builder.grow(size)
    if published is not None:  # one of the two trees must begin with the other
        nodes = TileNodes(folder.read, max(size, published_size))
        shorter = builder.root if size < published_size else published.root
        if compute_root_hash(nodes, min(size, published_size)) != shorter:
            raise AxisError("notary.rewritten", size=size, where=str(folder.path))
    if last is None or last.size < size:
        text = str(Checkpoint(origin=origin, size=size, root=builder.root))
        signed = load_current_signer(engine, settings, origin, now).sign_note(text)
        last = SignedCheckpoint(log, size, builder.root, signed, now)
        with transaction(engine) as connection:
            require_notary_epoch(connection, epoch)
            insert_checkpoint(connection, last)
    if published_size < size:
        folder.write_checkpoint(last.note)
