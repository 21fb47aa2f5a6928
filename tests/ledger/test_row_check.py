"""Ten thousand seeded manipulations of a log are all detected and located."""

from __future__ import annotations

import random
from collections.abc import Callable
from uuid import UUID

import pytest
from msgspec import structs

from axis.ledger.entry import EntrySealer, StoredLedgerEntry
from axis.ledger.events import LedgerEvent
from axis.ledger.locate import TrustedTiles, locate_mismatches
from axis.ledger.merkle import build_tree_levels, compute_root_hash
from axis.ledger.row_check import LedgerFinding, LedgerFindingKind, check_ledger_rows, to_row_tuple
from axis.ledger.tiles import LedgerTile
from tests.support.ledger import entry

SEALER = EntrySealer(b"k" * 32)
OTHER = EntrySealer(b"o" * 32)


def history(size: int) -> list[StoredLedgerEntry]:
    rows = []
    for n in range(size):
        event = [LedgerEvent.SUBMISSION_ACCEPTANCE, LedgerEvent.CONTENT_CONSIGNMENT][n % 2]
        delivery = UUID(int=n + 1) if n % 2 else None
        sealed = SEALER.seal(entry(n, event, delivery_id=delivery))
        rows.append(
            StoredLedgerEntry(
                log=2026,
                leaf_index=n,
                **{name: getattr(sealed, name) for name in sealed.__struct_fields__},
            )
        )
    return rows


class Log:
    """A correct log, before any manipulation."""

    def __init__(self, size: int) -> None:
        self.rows = history(size)
        self.size = size
        levels = build_tree_levels([row.leaf_hash for row in self.rows])
        self.tiles: dict[LedgerTile, bytes] = {}
        for level in (0, 1):
            row = levels[8 * level] if len(levels) > 8 * level else []
            for low in range(0, len(row), 256):
                part = row[low : low + 256]
                self.tiles[LedgerTile(level, low // 256, len(part))] = b"".join(part)
        self.root = compute_root_hash(lambda level, index: levels[level][index], size)

    def verify(
        self, rows: list[StoredLedgerEntry], tiles: dict[LedgerTile, bytes]
    ) -> list[LedgerFinding]:
        findings, hashes = check_ledger_rows(map(to_row_tuple, rows), 0, self.size)
        trusted = TrustedTiles(tiles.__getitem__, self.size, self.root)
        compared = locate_mismatches(trusted, tiles.__getitem__, 0, hashes)
        known_hashes = [h for h in hashes if h is not None]
        levels = build_tree_levels(known_hashes)
        if len(known_hashes) == self.size and self.root == compute_root_hash(
            lambda level, index: levels[level][index], self.size
        ):
            return findings + compared.shown
        return findings + compared.located


SMALL = Log(31)
LARGE = Log(600)


def flip(value: bytes, chosen: random.Random) -> bytes:
    bit = chosen.randrange(len(value) * 8)
    return (int.from_bytes(value) ^ 1 << bit).to_bytes(len(value))


def changed(row: StoredLedgerEntry, chosen: random.Random) -> StoredLedgerEntry:
    """Flip one bit of one column."""
    name = chosen.choice(["leaf", "leaf_hash", "salt", "opening", "entry_id", "package_id"])
    value = getattr(row, name)
    if isinstance(value, UUID):
        new: object = UUID(bytes=flip(value.bytes, chosen))
    else:
        new = flip(value, chosen)
    return structs.replace(row, **{name: new})


def exchanged(row: StoredLedgerEntry, chosen: random.Random) -> StoredLedgerEntry:
    """Exchange a whole row for another one that is right by itself."""
    sealed = SEALER.seal(entry(chosen.randrange(10**6, 10**9), LedgerEvent.CONTENT_HANDOVER))
    return structs.replace(
        row, **{name: getattr(sealed, name) for name in sealed.__struct_fields__}
    )


def with_delivery(row: StoredLedgerEntry, chosen: random.Random) -> StoredLedgerEntry:
    delivery = None if row.delivery_id else UUID(int=chosen.getrandbits(128))
    return structs.replace(row, delivery_id=delivery)


def tampered(
    rows: list[StoredLedgerEntry], chosen: random.Random
) -> tuple[list[StoredLedgerEntry], set[int]]:
    """Return the rows after one act of tampering, and the indexes that must be named."""
    old, rows = rows, list(rows)
    at = chosen.randrange(len(rows))
    match chosen.choice(["flip", "flip", "flip", "exchange", "delivery", "swap", "drop", "double"]):
        case "flip":
            rows[at] = changed(rows[at], chosen)
            return rows, {at}
        case "exchange":
            rows[at] = exchanged(rows[at], chosen)
            return rows, {at}
        case "delivery":
            rows[at] = with_delivery(rows[at], chosen)
            return rows, {at}
        case "swap":
            other = chosen.choice([n for n in range(len(rows)) if n != at])
            a, b = rows[at], rows[other]
            rows[at] = structs.replace(b, leaf_index=at)
            rows[other] = structs.replace(a, leaf_index=other)
            return rows, {at, other}
        case "drop":
            del rows[at]
            if chosen.random() < 0.5:
                return rows, {at}
            for place in range(at, len(rows)):  # and close the gap
                rows[place] = structs.replace(rows[place], leaf_index=place)
            return rows, set(range(at, len(rows) + 1))
        case _:
            twin = rows[chosen.randrange(len(rows))]
            if chosen.random() < 0.5:
                rows.append(twin)
                return rows, {twin.leaf_index or 0}
            rows.insert(at, structs.replace(twin, leaf_index=at))
            for place in range(at + 1, len(rows)):  # and make room
                rows[place] = structs.replace(rows[place], leaf_index=place)
            last = len(rows) - 1
            # Where the twin stands in its own old place, only what follows is out of place.
            return rows, {n for n in range(at, last) if rows[n].leaf != old[n].leaf}
    raise AssertionError


@pytest.mark.system
@pytest.mark.slow_after(2)
@pytest.mark.parametrize("seed", range(10))
def test_10000_acts_of_tampering_are_found_and_every_row_is_named(seed: int) -> None:
    chosen = random.Random(seed)
    for _ in range(1_000):
        rows, due = tampered(SMALL.rows, chosen)
        named = {finding.at for finding in SMALL.verify(rows, SMALL.tiles)}
        assert due <= named
        if due:
            assert min(named) == min(due)
        assert named <= due


def test_acts_of_tampering_with_a_log_of_several_tiles_are_named_too() -> None:
    chosen = random.Random(99)
    for _ in range(60):
        rows, due = tampered(LARGE.rows, chosen)
        assert {finding.at for finding in LARGE.verify(rows, LARGE.tiles)} == due


def test_a_log_that_nobody_touched_has_no_findings() -> None:
    for log in (SMALL, LARGE):
        assert log.verify(log.rows, log.tiles) == []


def test_rows_and_tile_changed_together_still_contradict_the_signed_root() -> None:
    rows = list(LARGE.rows)
    rows[100] = exchanged(rows[100], random.Random(3))
    tiles = dict(LARGE.tiles)
    hashes = b"".join(row.leaf_hash for row in rows[:256])
    tiles[LedgerTile(0, 0, 256)] = hashes
    assert LARGE.verify(rows, tiles) == [
        LedgerFinding(0, LedgerFindingKind.TILE, 256),
        LedgerFinding(0, LedgerFindingKind.UNSIGNED, 256),
    ]


@pytest.mark.parametrize("tile", sorted(LARGE.tiles, key=str))
def test_a_wrong_tile_over_right_rows_is_named_as_a_tile(tile: LedgerTile) -> None:
    tiles = dict(LARGE.tiles)
    tiles[tile] = flip(tiles[tile], random.Random(4))
    findings = LARGE.verify(LARGE.rows, tiles)
    if tile.level == 0:
        assert findings == [
            LedgerFinding(tile.number * 256, LedgerFindingKind.TILE, tile.number * 256 + tile.width)
        ]
    else:
        assert findings == []  # not looked at here: the rows give the root


def test_a_right_row_under_a_wrong_tile_is_not_accused() -> None:
    rows = list(LARGE.rows)
    rows[300] = changed_leaf(rows[300])
    tiles = dict(LARGE.tiles)
    tiles[LedgerTile(0, 0, 256)] = flip(tiles[LedgerTile(0, 0, 256)], random.Random(5))
    findings = LARGE.verify(rows, tiles)
    assert LedgerFinding(300, LedgerFindingKind.LEAF) in findings
    assert LedgerFinding(0, LedgerFindingKind.TILE, 256) in findings
    assert not any(f.at < 256 and f.wrong != LedgerFindingKind.TILE for f in findings)


def changed_leaf(row: StoredLedgerEntry) -> StoredLedgerEntry:
    return exchanged(row, random.Random(6))


def test_what_is_wrong_is_named_by_its_column() -> None:
    row = SMALL.rows[3]
    sealed = OTHER.seal(entry(3, LedgerEvent.CONTENT_CONSIGNMENT))
    cases: list[tuple[Callable[[], StoredLedgerEntry], set[LedgerFindingKind]]] = [
        (lambda: structs.replace(row, leaf_hash=bytes(32)), {LedgerFindingKind.LEAF_HASH}),
        (lambda: structs.replace(row, salt=bytes(32)), {LedgerFindingKind.OPENING}),
        (lambda: structs.replace(row, opening=b"{}"), {LedgerFindingKind.OPENING}),
        (lambda: structs.replace(row, entry_id=sealed.entry_id), {LedgerFindingKind.ENTRY_ID}),
        (lambda: structs.replace(row, package_id=UUID(int=1)), {LedgerFindingKind.PACKAGE_ID}),
        (lambda: structs.replace(row, delivery_id=None), {LedgerFindingKind.DELIVERY_ID}),
        (
            lambda: structs.replace(row, leaf=b"{}"),
            {LedgerFindingKind.LEAF_HASH, LedgerFindingKind.MALFORMED, LedgerFindingKind.LEAF},
        ),
    ]
    for make, due in cases:
        rows = [*SMALL.rows[:3], make(), *SMALL.rows[4:]]
        assert {(f.at, f.wrong) for f in SMALL.verify(rows, SMALL.tiles)} == {
            (3, wrong) for wrong in due
        }
