"""Store the codes that the national list has had, and which of them have left it."""

from __future__ import annotations

from collections.abc import Iterable

import sqlalchemy as sa

from axis.directory.national_list import get_code_key
from axis.store.bulk import upsert_rows
from axis.store.tables.peers import PEER_LISTED_CODE
from axis.store.trust_version import increment_registry_version


def save_listed_codes(connection: sa.Connection, system_id: str, codes: Iterable[str]) -> None:
    """Record all codes of a list. If one has left it or come back, relays load them again."""
    c, keys = PEER_LISTED_CODE.c, set(map(get_code_key, codes))
    query = sa.select(c.code, c.has_left).where(c.system_id == system_id)
    known = {row.code: row.has_left for row in connection.execute(query)}
    changed = [code for code, has_left in known.items() if has_left == (get_code_key(code) in keys)]
    rows = [
        {"system_id": system_id, "code": code, "has_left": get_code_key(code) not in keys}
        for code in sorted({*changed, *keys.difference(map(get_code_key, known))})
    ]
    upsert_rows(connection, PEER_LISTED_CODE, rows)
    if changed:
        increment_registry_version(connection)


def select_delisted_codes(connection: sa.Connection) -> dict[str, set[str]]:
    """Return by link the keys of the codes that have left its list."""
    found: dict[str, set[str]] = {}
    for row in connection.execute(sa.select(PEER_LISTED_CODE).where(sa.text("has_left"))):
        found.setdefault(row.system_id, set()).add(get_code_key(row.code))
    return found
