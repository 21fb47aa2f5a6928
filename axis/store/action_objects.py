"""Look up what the IDs in the arguments of an administrative action stand for."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.store.tables.access import ACCESS_SECRET, ACCESS_TOKEN
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.trust import CERTIFICATE_BINDING
from axis.store.tables.webhooks import ENROLLMENT
from axis.store.visibility import build_id_filter

#: By the argument with a credential's ID: the argument for its owner, and the column with it.
_OWNERS: Final = {
    "token_id": ("system_id", ACCESS_TOKEN.c.system_id),
    "secret_id": ("system_id", ACCESS_SECRET.c.system_id),
    "enrollment_id": ("office", ENROLLMENT.c.office_code),
}
_NUMBER: Final = sa.func.coalesce(PACKAGE.c.sign, PACKAGE.c.document_id)


def find_credential_owner(
    connection: sa.Connection, arguments: Mapping[str, Any]
) -> dict[str, str | None]:
    """Return the system or office of the token, secret or enrollment that an action names."""
    return {
        owner: connection.scalar(sa.select(column).where(column.table.c.id == str(arguments[name])))
        for name, (owner, column) in _OWNERS.items()
        if name in arguments
    }


def name_deliveries(
    connection: sa.Connection, ids: Collection[UUID], limit: int
) -> dict[str, list[str]]:
    """Return the first document numbers, senders and addresses of some deliveries."""
    query = sa.select().select_from(DELIVERY.join(PACKAGE))
    query = query.where(build_id_filter(DELIVERY.c.id, ids))
    return _list_values(connection, query, limit, recipients=DELIVERY.c.address)


def name_packages(
    connection: sa.Connection, ids: Collection[UUID], limit: int
) -> dict[str, list[str]]:
    """Return the first document numbers and senders of some packages."""
    return _list_values(connection, sa.select().where(build_id_filter(PACKAGE.c.id, ids)), limit)


def _list_values(
    connection: sa.Connection, query: sa.Select[Any], limit: int, **others: sa.ColumnElement[str]
) -> dict[str, list[str]]:
    found = {}
    for name, column in {"documents": _NUMBER, "sender": PACKAGE.c.sender, **others}.items():
        first = query.add_columns(column).distinct().order_by(column).limit(limit + 1)
        values = list(filter(None, connection.scalars(first)))
        found[name] = [*values[: limit - 1], "…"] if values[limit:] else values
    return found


def list_certificate_offices(connection: sa.Connection, digest: str, limit: int) -> list[str]:
    """Return the offices of the signing certificate with a digest, or with its beginning."""
    prefix, c = re.sub(r"[\s:]", "", digest.lower()), CERTIFICATE_BINDING.c
    if not re.fullmatch("[0-9a-f]{8,64}", prefix):
        return []
    low, high = (bytes.fromhex(prefix.ljust(64, digit)) for digit in "0f")
    query = sa.select(c.office_id).where(c.certificate_sha256.between(low, high))
    return list(connection.scalars(query.distinct().order_by(c.office_id).limit(limit)))
