"""Replace damaged content, tiles and checkpoints in a backup with originals that are intact."""

from __future__ import annotations

import hashlib
import logging
import shutil
from contextlib import suppress
from pathlib import Path

from axis.durable import open_durably
from axis.errors import AxisError
from axis.ledger.checkpoint import parse_checkpoint
from axis.ledger.locate import TrustedTiles
from axis.ledger.merkle import hash_leaf
from axis.ledger.note import ED25519, VerifierKey, parse_note
from axis.ledger.tiles import parse_bundle, parse_tile_path, split_tile
from axis.operations.backup import files
from axis.operations.backup.folder import BackupFolder
from axis.privileges import act_as
from axis.services.installation.resources import use_database
from axis.services.ledger.tilefolder import TileFolder
from axis.store.checkpoints import select_handover_lines, select_key_records
from axis.store.engine import open_read_connection

log = logging.getLogger(__name__)


def repair_content(backup: BackupFolder, since: float = 0) -> bool:
    """Hash the content written since a time, repair it, and return whether all of it is intact."""
    bodies, is_intact = backup.settings.path(backup.settings.bodies.path), True
    with act_as(backup.service):  # this can take hours, so it does not hold the lock of the files
        for copy in backup.content.glob("??/??/[!.]*"):
            if copy.stat().st_mtime < since or _matches_name(copy):
                continue
            if _matches_name(original := bodies / copy.relative_to(backup.content)):
                _replace_copy(original, copy)
            else:
                is_intact = False
    return is_intact


def repair_ledger(backup: BackupFolder, database_url: str) -> None:
    """Repair the checkpoints, and then each tile whose original matches the saved checkpoint."""
    settings = backup.settings
    with backup.open_files():
        # Unlike the key file, the database knows retired keys and those in a hardware token.
        with use_database(database_url) as engine, open_read_connection(engine) as connection:
            records, handovers = select_key_records(connection), select_handover_lines(connection)
        for record in records[-1:]:
            key = VerifierKey(name=settings.notary.origin, kind=ED25519, public=record.public)
            files.back_up_ledger(backup, key.follow(handovers), 0)
    with act_as(backup.service):
        for saved in backup.files.glob("ledger/[0-9]*"):
            own = settings.path(settings.notary.tiles) / saved.name
            for copy in filter(Path.is_file, saved.glob("tile/**/[0-9]*")):
                name = str(copy.relative_to(saved))
                with suppress(FileNotFoundError, AxisError):  # the original is missing or damaged
                    if _hash(own / name) != _hash(copy) and _is_signed_tile(own, saved, name):
                        _replace_copy(own / name, copy)


def _is_signed_tile(own: Path, saved: Path, name: str) -> bool:
    if (tile := parse_tile_path(name)) is None:
        return False
    level, number, content = tile.level or 0, tile.number, (own / name).read_bytes()
    if tile.level is not None:
        hashes = split_tile(tile, content)
    else:
        hashes = [hash_leaf(entry) for entry in parse_bundle(content, tile.width)]
    signed = parse_checkpoint(parse_note((saved / "checkpoint").read_bytes()).text)
    trees = (TrustedTiles(TileFolder(top).read, signed.size, signed.root) for top in (own, saved))
    return any((tree.get_hashes(level, number) or [])[: tile.width] == hashes for tree in trees)


def _hash(path: Path) -> str:
    with suppress(OSError), path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
    return ""


def _matches_name(path: Path) -> bool:
    return _hash(path) == path.name


def _replace_copy(original: Path, copy: Path) -> None:
    with original.open("rb") as source, open_durably(copy, mode=0o600) as target:
        log.warning("replacing the damaged backup file %s", copy)
        shutil.copyfileobj(source, target)
