"""Read the gaps that the ledger states."""

from __future__ import annotations

from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.restores import REPAIR_PERIOD as REPAIR_PERIOD  # noqa: PLC0414
from axis.ledger.checkpoint import Checkpoint
from axis.ledger.entry import LedgerLeaf, parse_leaf
from axis.ledger.gap import GapStatement, read_gap
from axis.ledger.logs import get_segment, parse_log_number
from axis.ledger.merkle import build_inclusion_proof, hash_leaf, verify_inclusion
from axis.ledger.tiles import TILE_WIDTH, LedgerTile, TileNodes, parse_bundle
from axis.services.ledger.stops import find_first_open_log, find_stop, list_open_contradictions
from axis.services.ledger.tilesource import TileSource
from axis.store.engine import open_read_connection
from axis.store.ledger import list_logs
from axis.store.packages import find_package
from axis.store.recovery import select_gaps, select_losses


def list_gaps(engine: sa.Engine) -> list[GapStatement]:
    """Return the gaps of the ledger, oldest first."""
    with open_read_connection(engine) as connection:
        return [gap for gap, _ in select_gaps(connection)]


def read_first_leaf(source: TileSource, checkpoint: Checkpoint) -> LedgerLeaf:
    """Return the first entry of a published log, after verifying it against the checkpoint."""
    bundle = LedgerTile(None, 0, min(checkpoint.size, TILE_WIDTH))
    leaf = parse_bundle(source.read(bundle), bundle.width)[0]
    path = build_inclusion_proof(TileNodes(source.read, checkpoint.size), 0, checkpoint.size)
    verify_inclusion(hash_leaf(leaf), 0, checkpoint.size, path, checkpoint.root)
    return parse_leaf(leaf)


def read_published_gap(source: TileSource, checkpoint: Checkpoint) -> GapStatement | None:
    """Return the gap with which a published log begins, if it does."""
    log = parse_log_number(checkpoint.origin)
    return read_gap(read_first_leaf(source, checkpoint), log) if get_segment(log) else None


def list_other_logs(engine: sa.Engine, log: int) -> list[int]:
    """Return the ledger's logs apart from one."""
    with open_read_connection(engine) as connection:
        return [other for other in list_logs(connection) if other != log]


def find_end_of_doubt(connection: sa.Connection) -> datetime | None:
    """Return the time until which the axis may have forgotten its own work, if it has."""
    times = [found.found_at for found in list_open_contradictions(connection)]
    return max(times + [gap.until for gap in select_losses(connection)], default=None)


def may_have_lost_package(engine: sa.Engine, package_id: UUID) -> bool:
    """Return whether the database has been restored and has no verdict on a package."""
    with open_read_connection(engine) as connection:
        is_restored = find_first_open_log(connection) or find_stop(connection)
        return bool(is_restored) and find_package(connection, package_id) is None
