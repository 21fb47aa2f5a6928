"""Store and find what refused packages claim: their recipients, and the documents they change."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from datetime import datetime
from enum import StrEnum
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.store.bulk import insert_rows
from axis.store.tables.delivery import DELIVERY, PACKAGE, REFUSED_CLAIM
from axis.store.visibility import build_id_filter, build_membership_filter

_C: Final = REFUSED_CLAIM.c


class ClaimKind(StrEnum):
    """What the name in a claim stands for."""

    RECIPIENT = "recipient"  #: an office code in upper case
    CHANGE = "change"  #: the DocumentId or number of a document
    BUSINESS_TYPE = "business-type"  #: the value of ``BussinessDocType``


Claim = tuple[ClaimKind, str]


def save_claims(
    connection: sa.Connection, claims: Mapping[UUID, Collection[Claim]], replaced: Collection[UUID]
) -> None:
    """Record the claims of packages, after deleting those of the ``replaced`` verdicts."""
    if replaced:
        connection.execute(sa.delete(REFUSED_CLAIM).where(build_id_filter(_C.package_id, replaced)))
    rows = [
        {"package_id": key, "kind": kind.value, "name": name}
        for key, own in claims.items()
        for kind, name in own
    ]
    insert_rows(connection, REFUSED_CLAIM, rows)


def select_claimants(kind: ClaimKind, names: Collection[str]) -> sa.Select[Any]:
    """Build a query for the ids of the refused packages that claim one of some names."""
    is_claimed = build_membership_filter(_C.name, names)
    return sa.select(_C.package_id).where(_C.kind == kind.value, is_claimed)


def find_claims(connection: sa.Connection, ids: Collection[UUID]) -> dict[UUID, set[Claim]]:
    """Return the claims of each package. Version 1.1 and unreadable packages recorded none."""
    found: dict[UUID, set[Claim]] = {key: set() for key in ids}
    query = sa.select(REFUSED_CLAIM).where(build_id_filter(_C.package_id, ids))
    for row in connection.execute(query) if ids else ():
        found[row.package_id].add((ClaimKind(row.kind), row.name))
    return found


def build_refused_filter(
    names: Collection[str], ids: Collection[UUID], after: datetime
) -> sa.ColumnElement[bool]:
    """Build an SQL condition for recently refused packages with a number, DocumentId or id."""
    c = PACKAGE.c
    is_named = c.sign.in_(names) | c.document_id.in_(names) | build_id_filter(c.id, ids)
    return is_named & ~c.accepted & (c.decided_at > after)


def find_routed_addresses(connection: sa.Connection, package_ids: Collection[UUID]) -> set[str]:
    """Return the addresses for which some packages have deliveries."""
    is_own = build_id_filter(DELIVERY.c.package_id, package_ids)
    return set(connection.scalars(sa.select(DELIVERY.c.address).where(is_own)))
