"""Find the documents that a caller means by a number, an id, a digest or a case key."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date, datetime
from difflib import SequenceMatcher
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize
from axis.delivery.model.values import Package
from axis.delivery.selection import Selection
from axis.delivery.visibility import DocumentScope
from axis.directory.selection import MAX_SUGGESTIONS, OfficeSet
from axis.errors import AxisError, Lang
from axis.formats.citations import parse_citation
from axis.formats.periods import describe_time
from axis.formats.spelling import fold_diacritics, get_number_key, list_number_spellings
from axis.services.documents.reading import (
    MAX_NAMED_PACKAGES,
    build_ambiguity_error,
    list_distinct_documents,
    select_named_papers,
)
from axis.services.search.queries import (
    SearchQuery,
    find_names_with_cases,
    is_named,
    search_documents,
)
from axis.services.search.refusals import OpenRefusal, list_open_refusals
from axis.services.search.unrouted import UnroutedPackage
from axis.store.directory import find_office_names
from axis.store.document_names import build_stub_filter
from axis.store.engine import transaction
from axis.store.packages import select_packages
from axis.store.selection import build_package_filter
from axis.store.tables.delivery import PACKAGE

_SEVERAL: Final = localize("{} ({} documents)")
_DATED: Final = localize("dated {:%Y-%m-%d}")
_REFUSED: Final = localize("refused", context="search")


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentMatches:
    """The documents that a name stands for."""

    name: str
    documents: Sequence[Package]  #: one package of each, oldest first
    packages: Sequence[Package] = ()  #: the stored packages with the name, including statuses
    unrouted: Sequence[UnroutedPackage] = ()
    #: what the caller may mean instead, such as another spelling of the number
    others: Sequence[Package] = ()
    refusals: Sequence[OpenRefusal] = ()  #: see :meth:`DocumentLookup.list_refusals`
    is_cut: bool = False  #: older documents have the name too
    is_by_subject: bool = False  #: the name is not their number, but words of their subjects

    @property
    def package_ids(self) -> set[UUID]:
        """The ids of all packages with the name."""
        return {p.id for p in (*self.packages, *(each.package for each in self.unrouted))}

    @property
    def mentioned(self) -> list[Package]:
        """The packages that an answer names besides the document's own."""
        return [*self.others, *(each.package for each in self.refusals)]

    def describe(self, lang: Lang) -> str:
        """Return the number that was found, and how many documents have it."""
        name, count = self.documents[0].sign or self.name, len(self.documents)
        return _SEVERAL.in_language(lang).format(name, count) if count > 1 else name


@dataclass(frozen=True, slots=True)
class DocumentLookup:
    """Finds documents within a scope. Its methods raise ``DatabaseUnavailableError``."""

    engine: sa.Engine
    unrouted: Sequence[UnroutedPackage]
    scope: DocumentScope | None
    now: datetime
    lang: Lang

    def require(self, name: str, senders: OfficeSet | None, *, is_single: bool) -> DocumentMatches:
        """Return all packages with a name, preferring those of some senders.

        Raises:
            AxisError: ``document.unknown``, or ``document.ambiguous`` with ``is_single``.
        """
        matches = self.find(name, Selection(senders=senders), limit=None)
        matches = matches if matches.documents or not senders else self.find(name, limit=None)
        if not matches.documents:
            raise AxisError("document.unknown", name=name)
        if is_single and len(matches.documents) > 1:
            raise build_ambiguity_error(name, matches.documents)
        return matches

    def find(
        self,
        name: str,
        selection: Selection | None = None,
        *,
        limit: int | None = MAX_NAMED_PACKAGES,
    ) -> DocumentMatches:
        """Return the selected documents with a name. Its exact spelling takes precedence."""
        selection = selection or Selection()
        with transaction(self.engine) as connection:
            names = find_names_with_cases(connection, name, self.scope)
            chosen = (
                build_package_filter(selection, self.scope)
                if selection != Selection()
                else sa.true()
            )
            exact, similar = (
                select_packages(connection, each & chosen, scope=self.scope, limit=limit)
                for each in (
                    replace(names, similar=frozenset()).build_filter(),
                    PACKAGE.c.sign.in_(names.similar),
                )
            )
            narrowed = filter(None, (each.narrow(selection) for each in self.unrouted))
            unrouted = [each for each in narrowed if is_named(each, name, names)]
            similar = [package for package in similar if not names.is_exact(package)]
            others = [each.package for each in unrouted if names.is_similar(each.package)]
            if exact or len(others) < len(unrouted):
                unrouted = [each for each in unrouted if each.package not in others]
                others += [package for package in similar if package.status_code is None]
            else:
                exact, others = similar, []
            documents, refused = _list_documents(connection, exact, unrouted)
        return DocumentMatches(
            name=name,
            documents=documents,
            packages=exact,
            unrouted=unrouted,
            others=_keep_latest([*others, *refused]),
            is_cut=sum(package.status_code is None for package in exact) == limit,
        )

    def find_quoted(self, text: str, selection: Selection) -> DocumentMatches:
        """Return the selected documents that a caller means by a name, a citation or some words.

        A citation counts only if the document accounts for its date and each of its other words.
        """
        matches = self.find(text, selection)
        if not matches.documents:
            matches = self._find_changes(text, selection) or matches
        if matches.documents:
            return matches
        if (citation := parse_citation(text)) is None:
            return self.find_by_words(text, selection)
        by_words, is_bare = self.find_by_words(text, selection), citation.number == text
        cited = matches if is_bare else self.find(citation.number, selection)
        if not cited.documents and citation.number.isdecimal():
            cited = by_words if is_bare else self.find_by_words(citation.number, selection)
        subject = fold_diacritics(text)
        if any(fold_diacritics(p.subject or "") == subject for p in by_words.documents):
            return by_words
        spare = _keep_latest([*cited.others, *(p for p in cited.packages if not p.accepted)])
        names = self._find_sender_names([*cited.documents, *spare])

        def fits(p: Package) -> bool:
            texts = (p.sign, p.subject, p.sender, names.get(p.sender or ""))
            return citation.fits(list_days(p), texts)

        fitting = list(filter(fits, cited.documents)) or list(filter(fits, spare))
        if len(fitting) == 1 and fitting != cited.documents:
            cited = self.find(str(fitting[0].id), selection)
        if not citation.words:
            return replace(cited, documents=fitting)
        if not fitting and by_words.documents:
            return by_words
        others = [p for p in by_words.documents if p.id not in cited.package_ids]
        return replace(cited, documents=fitting, others=[*cited.others, *others[-MAX_SUGGESTIONS:]])

    def _find_changes(self, name: str, selection: Selection) -> DocumentMatches | None:
        """Return the changes of a document that has never passed this axis, if there are any."""
        with transaction(self.engine) as connection:
            chosen = build_stub_filter(name) & build_package_filter(selection, self.scope)
            found = select_packages(connection, chosen, scope=self.scope, limit=MAX_NAMED_PACKAGES)
            documents = list_distinct_documents(connection, found)
        return DocumentMatches(name=name, documents=documents, packages=found) if found else None

    def list_refusals(self, packages: Sequence[Package]) -> list[OpenRefusal]:
        """Return the refusals and waiting changes of the document with some packages."""
        with transaction(self.engine) as connection:
            return list_open_refusals(
                connection, packages, self.unrouted, scope=self.scope, now=self.now
            )

    def find_by_words(
        self, text: str, selection: Selection, *, is_loose: bool = False
    ) -> DocumentMatches:
        """Return the selected documents whose numbers begin with a text, or that have its words.

        A bare number does not match a subject that cites it, unless ``is_loose`` is set.
        """
        key = get_number_key(text)
        is_number = len(key) == 1 and key[0].isdecimal()
        text = key[0] if is_number else text
        wanted = SearchQuery(text=text, selection=selection, only_of=self.scope)
        page = search_documents(
            self.engine, wanted, limit=MAX_NAMED_PACKAGES, unrouted=self.unrouted, is_timed=False
        )
        results = [
            r for r in page.results if get_number_key(r.package.sign or "")[: len(key)] == key
        ]
        is_by_subject = not results and (is_loose or not is_number)
        results = (page.results if is_by_subject else results)[::-1]
        stored = [r.package for r in results if r.unrouted is None or r.unrouted.is_stored]
        unrouted = [result.unrouted for result in results if result.unrouted]
        with transaction(self.engine) as connection:
            documents, refused = _list_documents(connection, stored, unrouted)
        return DocumentMatches(
            name=text,
            documents=documents,
            packages=stored,
            unrouted=unrouted,
            others=refused,
            is_cut=page.after is not None,
            is_by_subject=is_by_subject,
        )

    def suggest(self, text: str, record: Callable[[list[UUID]], object]) -> list[tuple[str, str]]:
        """Return the numbers that resemble a text, each with its sender, date and subject.

        ``record`` writes their packages to the access log.
        """
        key = get_number_key(text[:200])
        number = next(filter(str.isdecimal, key), "")
        near = {
            spelling.replace(number, other, 1)
            for spelling in list_number_spellings(text[:200])[:20]
            for other in _list_typing_mistakes(number)
        }
        with transaction(self.engine) as connection:
            found = select_packages(
                connection, PACKAGE.c.sign.in_(near), scope=self.scope, limit=50
            )
        found = [package for package in found if package.status_code is None]
        for words in dict.fromkeys(filter(None, (number, " ".join(key)))):
            found += self.find_by_words(words, Selection(), is_loose=True).documents

        def rate(package: Package) -> tuple[float, datetime]:
            other = " ".join(get_number_key(package.sign or ""))
            return SequenceMatcher(None, " ".join(key), other).ratio(), package.decided_at

        best = sorted(_keep_latest(found), key=rate, reverse=True)[:MAX_SUGGESTIONS]
        if best:
            record([package.id for package in best])
        labels = self.describe(best)
        return [(p.sign or str(p.id), label) for p, label in zip(best, labels, strict=True)]

    def describe(self, packages: Sequence[Package]) -> list[str]:
        """Return the sender, time and subject of each package, to tell them apart."""
        names = self._find_sender_names(packages)
        return [
            ", ".join(
                filter(
                    None,
                    (
                        names.get(package.sender or "") or package.sender or package.system_id,
                        describe_time(package.decided_at, self.now, self.lang),
                        describe_issue(package, self.lang),
                        _REFUSED.in_language(self.lang) if package.refusal else "",
                        (package.subject or "")[:200],
                    ),
                )
            )
            for package in packages
        ]

    def _find_sender_names(self, packages: Sequence[Package]) -> Mapping[str, str]:
        codes = {package.sender for package in packages if package.sender}
        with transaction(self.engine) as connection:
            return find_office_names(connection, codes, at=self.now)


def _list_documents(
    connection: sa.Connection, named: Sequence[Package], unrouted: Sequence[UnroutedPackage]
) -> tuple[list[Package], list[Package]]:
    """Return one package of each document, and the refused packages of other senders."""
    documents = list_distinct_documents(connection, named, with_cases=True)
    accepted = [package for package in named if package.accepted and not package.status_code]
    known = set(map(get_origin, accepted))
    documents += _keep_latest(u.package for u in unrouted if get_origin(u.package) not in known)
    if not documents:
        return _keep_latest(select_named_papers(connection, named)), []
    senders = {get_origin(package)[0] for package in documents}
    kinds = {document.kind for document in documents}
    refused = [
        p for p in named if not p.accepted and p.kind in kinds and get_origin(p)[0] not in senders
    ]
    return sorted(documents, key=lambda package: package.decided_at), _keep_latest(refused)


def describe_issue(package: Package, lang: Lang) -> str:
    """Return a document's date, unless it reached the axis on that day."""
    issued, sent = list_days(package)
    return _DATED.in_language(lang).format(issued) if issued not in (None, sent) else ""


def list_days(package: Package) -> tuple[date | None, date]:
    """Return the day on which a document was issued, and that on which it reached the axis."""
    return package.issued_on, package.decided_at.astimezone(VIETNAM_TIMEZONE).date()


def get_origin(package: Package) -> tuple[object, ...]:
    """Return what the attempts to send one document have in common."""
    sender = (package.sender or package.system_id).upper()
    return sender, package.document_id or package.id, package.sign


def _keep_latest(packages: Iterable[Package]) -> list[Package]:
    ordered = sorted(packages, key=lambda package: package.decided_at)
    return list({get_origin(package): package for package in ordered}.values())


def _list_typing_mistakes(number: str) -> Iterator[str]:
    """Yield the numbers with one wrong, one missing or two swapped digits."""
    for index in range(len(number) if len(number) <= 8 else 0):
        head, tail = number[:index], number[index + 1 :]
        yield from (f"{head}{digit}{tail}" for digit in ("", *"0123456789"))
        yield f"{head}{tail[:1]}{number[index]}{tail[1:]}"
