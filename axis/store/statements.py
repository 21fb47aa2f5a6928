"""Load and save what senders have said about documents."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.model.document import Document
from axis.delivery.model.statements import Statement, StatementKind
from axis.store.bulk import upsert_rows
from axis.store.tables.documents import STATEMENT
from axis.structs import prepare_struct_type

_ENCODER: Final = msgspec.json.Encoder(order="deterministic")
_DECODER: Final = msgspec.json.Decoder(prepare_struct_type(Statement))


def load_statements(
    connection: sa.Connection, documents: Mapping[UUID, Document], codes: Collection[str] | None
) -> None:
    """Give documents their statements, or those that some addresses depend on.

    A system may take a circular back with one status for each office. Those for other offices
    matter only if the document is later given to an address as it stands.
    """
    c = STATEMENT.c
    query = sa.select(c.document_id, c.content)
    is_own = sa.true() if codes is None else c.address.is_(None) | c.address.in_(codes)
    found: dict[UUID, list[Statement]] = {key: [] for key in documents}
    for key, content in connection.execute(query.where(c.document_id.in_(documents), is_own)):
        found[key].append(_DECODER.decode(content))
    entangled = [key for key, own in found.items() if sum(s.depends_on_others for s in own) > 1]
    if codes is not None and entangled:
        for key, content in connection.execute(query.where(c.document_id.in_(entangled), ~is_own)):
            found[key].append(_DECODER.decode(content))
    for key, statements in found.items():
        documents[key].statements = tuple(statements)


def save_statements(
    connection: sa.Connection, statements: Mapping[tuple[UUID, tuple[UUID, int]], Statement]
) -> None:
    """Insert or replace statements. Each key begins with the id of the document."""
    rows = [
        {
            "document_id": key[0],
            "package_id": statement.package_id,
            "number": statement.number,
            "address": _find_only_address(statement),
            "content": _ENCODER.encode(statement).decode(),
        }
        for key, statement in statements.items()
    ]
    upsert_rows(connection, STATEMENT, rows)


def _find_only_address(statement: Statement) -> str | None:
    codes = statement.to | statement.expand(statement.takes)
    is_plain = statement.kind is StatementKind.TAKE_BACK and not statement.depends_on_others
    return min(codes) if is_plain and len(codes) == 1 else None
