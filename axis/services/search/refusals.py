"""Find the refused packages and waiting changes that a document's deliveries do not show."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.bilingual import BilingualText, localize
from axis.delivery.model.values import Package
from axis.delivery.visibility import DocumentScope
from axis.directory.codes import list_code_spellings
from axis.errors import Lang
from axis.formats.spelling import fold_diacritics
from axis.services.documents.reading import MAX_NAMED_PACKAGES, load_related_documents
from axis.services.search.unrouted import UnroutedPackage
from axis.store.directory import find_office_names
from axis.store.packages import select_packages
from axis.store.refused_claims import (
    Claim,
    ClaimKind,
    build_refused_filter,
    find_claims,
    find_routed_addresses,
    select_claimants,
)

_MAX_NAMED_OFFICES: Final = 5
#: Numbers start again each year, so a much older package is another document.
_MAX_AGE: Final = timedelta(days=90)
_CHANGE: Final = localize(
    "The axis has refused {number}, which recalls, updates or replaces this document"
)
_WAITING_CHANGE: Final = localize(
    "The axis has not delivered {number} yet, which recalls, updates or replaces this document"
)
_NAMESAKE: Final = localize("The axis has refused another package with this number")
_MISSED: Final = localize("It did not reach {}.")


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenRefusal:
    """An uncorrected refusal of a sending or change, or a change that is not delivered yet."""

    package: Package
    what: BilingualText
    missed: Sequence[str] = ()  #: the names of its recipients that no other sending has reached

    def describe(self, when: str, lang: Lang) -> str:
        """Return what was refused and why, and who lacks it."""
        package, names = self.package, list(self.missed[:_MAX_NAMED_OFFICES])
        what = self.what.in_language(lang).format(number=package.sign)
        reason = f": {package.refusal.text(lang)}" if package.refusal else ""
        text = f"{what} ({when}){reason}."
        names += [f"+{more}"] if (more := len(self.missed) - len(names)) else []
        return f"{text} {_MISSED.in_language(lang).format(', '.join(names))}" if names else text


def list_open_refusals(
    connection: sa.Connection,
    packages: Sequence[Package],
    unrouted: Sequence[UnroutedPackage],
    *,
    scope: DocumentScope | None,
    now: datetime,
) -> list[OpenRefusal]:
    """Return the refusals and waiting changes of the document with some packages.

    ``unrouted`` has all such packages that the reader may see.
    """
    waiting = {each.package.id: each for each in unrouted}
    sent = [p for p in packages if (p.accepted or p.id in waiting) and not p.status_code]
    names = {name for package in sent for name in (package.document_id, package.sign) if name}
    if not names:
        return []
    changes = set(connection.scalars(select_claimants(ClaimKind.CHANGE, names)))
    senders = {code for package in sent for code in _spell(package.sender)}
    is_named = build_refused_filter(names, changes, min(p.decided_at for p in sent) - _MAX_AGE)
    found = select_packages(connection, is_named, scope=scope, limit=MAX_NAMED_PACKAGES)
    kinds, known = {None, *(p.kind for p in sent)}, {p.id for p in sent}

    def is_own(p: Package) -> bool:
        return p.kind in kinds and p.id not in known and _spell(p.sender) <= senders

    refused = [package for package in found if is_own(package) and package.id not in waiting]
    if changes and refused:
        accepted = [package for package in sent if package.accepted]
        related = load_related_documents(connection, accepted, offices=frozenset())
        sent += [p for p in related.packages.values() if p.accepted and p.business_type]
    claims, latest = find_claims(connection, [package.id for package in refused]), {}
    for package in refused:
        own = claims[package.id]
        twins = [other for other in sent if _is_same_attempt(other, package, own)]
        reached = {code for p in twins if p.id in waiting for code in waiting[p.id].recipients}
        reached |= find_routed_addresses(connection, [p.id for p in twins])
        codes = {code for kind, name in own if kind is ClaimKind.RECIPIENT for code in _spell(name)}
        codes.difference_update(*map(_spell, reached))
        missed = sorted(set(find_office_names(connection, codes, at=now).values()))
        if missed or all(twin.decided_at < package.decided_at for twin in twins):
            what = _CHANGE if package.id in changes else _NAMESAKE
            key = (package.sign, package.subject, what, *missed)
            latest[key] = OpenRefusal(package=package, what=what, missed=missed)
    pending = [u.package for u in unrouted if not names.isdisjoint(u.changes)]
    return [
        *latest.values(),
        *(OpenRefusal(package=p, what=_WAITING_CHANGE) for p in pending if is_own(p)),
    ]


def _is_same_attempt(sent: Package, refused: Package, claims: Collection[Claim]) -> bool:
    """Return whether a package is another attempt at a refused sending or change."""
    business_type = next((int(n) for kind, n in claims if kind is ClaimKind.BUSINESS_TYPE), None)
    if None not in (business_type, sent.business_type) and business_type != sent.business_type:
        return False
    one, other = (set(fold_diacritics(p.subject or "").split()) for p in (sent, refused))
    is_alike = sent.sign == refused.sign and (one <= other or other <= one)
    return is_alike or sent.document_id == refused.document_id or bool(business_type)


def _spell(code: str | None) -> frozenset[str]:
    return frozenset(list_code_spellings(code.upper())) if code else frozenset()
