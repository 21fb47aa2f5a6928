"""Find packages by any name that a caller may quote for a document."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.delivery.visibility import DocumentScope
from axis.formats.spelling import (
    MAX_QUERY_WORDS,
    get_number_key,
    list_number_spellings,
    list_padded_numbers,
)
from axis.store.search_index import build_words_filter, find_unindexed_time
from axis.store.tables.console import DOCUMENT_SEARCH
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.directory import SYSTEM
from axis.store.tables.documents import DOCUMENT, DOCUMENT_LINK
from axis.store.tables.peers import PEER_RECEIVED_ITEM, PEER_SEND
from axis.store.visibility import build_visible_delivery_filter

#: No number, DocumentId or id is longer.
_MAX_NAME_LENGTH: Final = 300
#: An id or a digest, or at least its first eight digits. VXP's short docIds have 24.
_HEX_PREFIX: Final = re.compile(r"[0-9a-f]{8,64}")
_P: Final = PACKAGE.c


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentNames:
    """What a text may stand for."""

    package_ids: frozenset[UUID] = frozenset()  #: found by an id or a digest
    spellings: frozenset[str] = frozenset()  #: of a number or DocumentId, as typed
    similar: frozenset[str] = frozenset()  #: the same number with other zeros, case or separators
    key: tuple[str, ...] = ()  #: what those have in common

    def build_filter(self) -> sa.ColumnElement[bool]:
        """Build an SQL condition for the packages with one of the names."""
        return sa.or_(
            _P.id.in_(self.package_ids),
            _P.document_id.in_(self.spellings),
            _P.sign.in_(self.spellings | self.similar),
        )

    def is_exact(self, package: Package) -> bool:
        """Return whether a package has the name as it was typed."""
        is_spelled = not self.spellings.isdisjoint((package.sign, package.document_id))
        return is_spelled or package.id in self.package_ids

    def is_similar(self, package: Package) -> bool:
        """Return whether a package has the number in another spelling."""
        is_same = bool(self.key) and get_number_key(package.sign or "") == self.key
        return is_same and not self.is_exact(package)


def find_document_names(
    connection: sa.Connection, text: str, scope: DocumentScope | None = None
) -> DocumentNames:
    """Interpret a text as a number, a DocumentId, a digest, or the id of a package or delivery.

    The ids that the national axis gave to a package count too. The id of a delivery can be derived
    from its address, so it counts only if the delivery is visible in ``scope``.
    """
    text = text.strip()
    if not text or len(text) > _MAX_NAME_LENGTH:
        return DocumentNames()
    ids = frozenset[UUID]() if "/" in text else _find_package_ids(connection, text, scope)
    return DocumentNames(package_ids=ids, spellings=frozenset(list_number_spellings(text)))


def add_similar_numbers(
    connection: sa.Connection, names: DocumentNames, text: str
) -> DocumentNames:
    """Add the stored numbers that differ from a text only in zeros, case or separators."""
    key = get_number_key(text) if names.spellings and not names.package_ids else ()
    digits = next(filter(str.isdecimal, key), None)
    if digits is None or len(key) > MAX_QUERY_WORDS:
        return names
    if len(key) == 1:
        return replace(
            names, key=key, similar=frozenset(list_padded_numbers(digits)) - names.spellings
        )
    indexed = sa.select(DOCUMENT_SEARCH.c.package_id).where(build_words_filter(connection, key))
    signs = sa.select(_P.sign).where(_P.sign.contains(digits))
    since = find_unindexed_time(connection)
    recent = signs if since is None else signs.where(_P.decided_at >= since)
    found = connection.scalars(sa.union(signs.where(_P.id.in_(indexed)), recent))
    similar = frozenset(sign for sign in found if get_number_key(sign) == key)
    return replace(names, key=key, similar=similar - names.spellings)


def build_stub_filter(text: str) -> sa.ColumnElement[bool]:
    """Build an SQL condition for the changes that name an unknown document by a text."""
    names, link = list_number_spellings(text.strip()[:_MAX_NAME_LENGTH]), DOCUMENT_LINK.c
    # A DocumentId usually ends with the number. The index on fingerprints finds the few stubs.
    ends = (DOCUMENT.c.name.endswith(f",{name}", autoescape=True) for name in names)
    stubs = sa.select(DOCUMENT.c.id).where(
        DOCUMENT.c.fingerprint.is_(None), sa.or_(DOCUMENT.c.name.in_(names), *ends)
    )
    return _P.id.in_(sa.select(link.package_id).where(link.document_id.in_(stubs)))


def _find_package_ids(
    connection: sa.Connection, text: str, scope: DocumentScope | None
) -> frozenset[UUID]:
    queries = [
        sa.select(table.c.package_id).where(table.c.doc_id.in_({text, text.lower()}))
        for table in (PEER_SEND, PEER_RECEIVED_ITEM)
    ]
    if digits := get_hex_digits(text):
        first, last = (bytes.fromhex(digits.ljust(64, fill)) for fill in "0f")
        is_known = _P.system_id.in_(sa.select(SYSTEM.c.system_id))
        queries.append(sa.select(_P.id).where(is_known, _P.digest.between(first, last)))
        if len(digits) <= 32:
            bounds = UUID(bytes=first[:16]), UUID(bytes=last[:16])
            queries.append(sa.select(_P.id).where(_P.id.between(*bounds)))
            delivered = sa.select(DELIVERY.c.package_id).where(DELIVERY.c.id.between(*bounds))
            queries.append(
                delivered.where(build_visible_delivery_filter(scope)) if scope else delivered
            )
    return frozenset(connection.scalars(sa.union(*queries)))


def get_hex_digits(text: str) -> str:
    """Return the digits of an id or a digest, which may be abbreviated, or "" for other text."""
    digits = text.strip().lower().removeprefix("sha256:").removeprefix("urn:uuid:")
    digits = digits.strip("{}").replace("-", "")
    is_id = _HEX_PREFIX.fullmatch(digits) and (len(digits) >= 24 or not digits.isdecimal())
    return digits if is_id else ""
