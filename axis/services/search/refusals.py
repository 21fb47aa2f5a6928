"""Find the refused packages that make a document's deliveries an incomplete answer."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.bilingual import BilingualText
from axis.delivery.values import Package
from axis.delivery.visibility import DocumentScope
from axis.directory.codes import list_code_spellings
from axis.errors import Lang
from axis.services.documents.reading import MAX_NAMED_PACKAGES
from axis.services.search.unrouted import UnroutedPackage
from axis.store.directory import find_office_names
from axis.store.packages import select_packages
from axis.store.refused_claims import ClaimKind, find_claims, select_claimants
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.visibility import build_id_filter

_MAX_NAMED_OFFICES: Final = 5
#: Numbers start again each year, so a much older package is another document.
_MAX_AGE: Final = timedelta(days=90)
_CHANGE: Final = BilingualText(
    en="The axis has refused {number}, which recalls, updates or replaces this document",
    vi="Trục đã từ chối văn bản {number} có nội dung thu hồi, cập nhật hoặc thay thế văn bản này",
)
_NAMESAKE: Final = BilingualText(
    en="The axis has refused another package with this number",
    vi="Trục đã từ chối một gói tin khác có cùng số, ký hiệu",
)
_MISSED: Final = BilingualText(en="It did not reach {}.", vi="Gói tin đó chưa đến {}.")


@dataclass(frozen=True, slots=True, kw_only=True)
class OpenRefusal:
    """A refused sending or change of a document, which its sender has not made good."""

    package: Package
    is_change: bool
    missed: Sequence[str]  #: the names of its recipients that no later sending has reached

    def describe(self, when: str, lang: Lang) -> str:
        """Return what was refused and why, and who lacks it."""
        package, names = self.package, list(self.missed[:_MAX_NAMED_OFFICES])
        what = (_CHANGE if self.is_change else _NAMESAKE).in_language(lang)
        reason = package.refusal.text(lang) if package.refusal else ""
        text = f"{what.format(number=package.sign)} ({when}): {reason}."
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
    """Return the refusals that concern the document with some packages, oldest first."""
    waiting = {each.package.id: each for each in unrouted}
    sent = [package for package in packages if package.accepted and not package.status_code]
    sent += [each.package for each in unrouted]
    names = {name for package in sent for name in (package.document_id, package.sign) if name}
    if not names:
        return []
    changes = set(connection.scalars(select_claimants(ClaimKind.CHANGE, names)))
    c, senders = PACKAGE.c, {code for package in sent for code in _spell(package.sender)}
    is_named = c.sign.in_(names) | c.document_id.in_(names) | build_id_filter(c.id, changes)
    is_recent = c.decided_at > min(package.decided_at for package in sent) - _MAX_AGE
    found = select_packages(
        connection, is_named & ~c.accepted & is_recent, scope=scope, limit=MAX_NAMED_PACKAGES
    )
    kinds = {None, *(package.kind for package in sent)}
    refused = [
        p
        for p in found
        if p.kind in kinds and p.id not in waiting and (not p.sender or p.sender.upper() in senders)
    ]
    if numbers := {package.sign for package in refused if package.sign} - names:
        is_retry = c.sign.in_(numbers) & c.accepted & c.status_code.is_(None)
        is_own = sa.func.upper(c.sender).in_(senders)
        sent += select_packages(connection, is_retry & is_own, scope=scope, limit=None)
    claims = find_claims(connection, [package.id for package in refused])
    latest: dict[tuple[object, ...], OpenRefusal] = {}
    for package in refused:
        own = claims[package.id]
        is_change = any(kind is ClaimKind.CHANGE for kind, _ in own)
        retries = [p for p in sent if _is_retry(p, package, is_change=is_change if own else None)]
        query = sa.select(DELIVERY.c.address).where(
            build_id_filter(DELIVERY.c.package_id, [p.id for p in retries])
        )
        addresses = [code for p in retries if p.id in waiting for code in waiting[p.id].recipients]
        reached = {
            code for each in (*addresses, *connection.scalars(query)) for code in _spell(each)
        }
        codes = {name for kind, name in own if kind is ClaimKind.RECIPIENT} - reached
        spellings = {spelling for code in codes for spelling in _spell(code)}
        missed = sorted(set(find_office_names(connection, spellings, at=now).values()))
        if missed or not retries:
            refusal = OpenRefusal(package=package, is_change=is_change, missed=missed)
            latest[package.sign, package.subject, is_change, *missed] = refusal
    return list(latest.values())


def _is_retry(sent: Package, refused: Package, *, is_change: bool | None) -> bool:
    """Return whether a package is a later attempt to send what was refused."""
    is_same = sent.document_id == refused.document_id or (
        sent.sign == refused.sign and sent.subject == refused.subject
    )
    is_same_act = is_change is None or not sent.accepted or is_change == bool(sent.business_type)
    return sent.decided_at >= refused.decided_at and (is_same or not refused.sign) and is_same_act


def _spell(code: str | None) -> frozenset[str]:
    return frozenset(list_code_spellings(code.upper())) if code else frozenset()
