"""Give the rules a document's statements and papers, and say which wishes each address serves."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from datetime import datetime
from functools import cached_property
from itertools import pairwise
from uuid import UUID

from msgspec import structs

from axis.delivery.model.document import (
    WITHDRAWING_DECISIONS,
    Document,
    get_due_date,
    is_recall,
    is_replacement,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.statements import Statement, StatementKind
from axis.delivery.model.values import Delivery, Package
from axis.delivery.planning.conversion import list_missing_statements
from axis.delivery.rules.intent import Intent
from axis.delivery.rules.mailbox import SOON, Share
from axis.delivery.rules.wishes import Paper, Wish
from axis.delivery.transport.causes import SUPERSEDED_CAUSE
from axis.delivery.transport.states import DeliveryState


def read_intent(documents: DocumentSet, document: Document) -> Intent:
    """Return what the sender wants, as far as the set has the document's addresses."""
    key = document.statements, len(document.package_ids), len(documents.quarantined)
    known = documents.intents.get(document.id)
    if known is None or known[0][0] is not key[0] or known[0][1:] != key[1:]:
        statements = [*document.statements, *list_missing_statements(documents, document)]
        known = documents.intents[document.id] = key, build_intent(documents, document, statements)
    return known[1]


def build_intent(
    documents: DocumentSet, document: Document, statements: Sequence[Statement]
) -> Intent:
    """Return the result of some statements about a document."""
    changing = {s.package_id for s in statements if s.adds or s.takes}
    papers, indexes, places = list[Paper](), dict[UUID, int](), dict[bytes, int]()
    deleted = documents.purged - documents.resubmitted
    for package in documents.list_packages(document):
        if is_recall(package):
            continue
        index = indexes[package.id] = places.setdefault(package.digest, len(papers))
        if index < len(papers):
            is_deleted = papers[index].is_deleted and package.id in deleted
            papers[index] = papers[index]._replace(is_deleted=is_deleted)
            continue
        paper = Paper(
            has_text=documents.has_content(package),
            due_on=get_due_date(package),
            changes_recipients=package.id in changing,
            is_quarantined=package.id in documents.quarantined,
            is_deleted=package.id in deleted,
        )
        papers.append(paper)
    known = [
        _complete(documents, document, statement)
        for statement in statements
        if statement.package_id in documents.packages
        and statement.recalled_update in {None, *indexes}
    ]
    if documents.is_partial and sum(statement.depends_on_others for statement in known) < 2:
        codes = frozenset(d.address for d in documents.list_deliveries(documents.packages.values()))
        known = [_narrow(statement, codes.union(document.index_addresses())) for statement in known]
    return Intent(papers, indexes, known)


def _complete(documents: DocumentSet, document: Document, statement: Statement) -> Statement:
    """Add to a replacement the offices that get it because they have the replaced document."""
    if statement.kind is not StatementKind.REPLACE or statement.package_id != document.id:
        return statement
    sent = documents.list_deliveries([documents.packages[statement.package_id]])
    holders = {
        d.address for d in sent if not (d.redirect_of or has_left_with_document(documents, d))
    }
    for other in document.statements:
        holders -= other.adds
    return statement if statement.number else structs.replace(statement, to=statement.to | holders)


def has_left_with_document(documents: DocumentSet, delivery: Delivery) -> bool:
    """Return whether a replacement was stopped only because the document that it followed was."""
    package = documents.packages[delivery.package_id]
    is_stopped = delivery.state is DeliveryState.RECALLED
    return is_replacement(package) and is_stopped and not documents.list_requests_about(delivery)


def _narrow(statement: Statement, codes: frozenset[str]) -> Statement:
    """Omit the addresses that were not loaded, so that a circular costs no more than a letter."""
    named = codes.union(statement.stands_for.get(code, code) for code in codes)
    return structs.replace(statement, to=statement.to & named, takes=statement.takes & named)


class DocumentRows:
    """A document's deliveries by address, with the wishes that each address serves."""

    def __init__(self, documents: DocumentSet, document: Document) -> None:
        self.documents, self.document = documents, document
        self.intent = read_intent(documents, document)
        keys = (*document.package_ids, *document.change_ids)
        keys += tuple(statement.package_id for statement in document.statements)
        keys += tuple(r.package_id for key in keys for r in documents.list_requests_for(key))
        related = {key: documents.packages[key] for key in keys if key in documents.packages}
        papers = (p for p in documents.list_packages(document) if p.id in self.intent.indexes)
        self.papers: list[Package] = list(papers)
        #: the papers in order, and then the changes that are not papers
        self.packages = [*self.papers, *(p for p in related.values() if not self.is_paper(p.id))]
        self._ids: dict[str, list[UUID]] = defaultdict(list)
        self._current: dict[str, tuple[int, Sequence[Delivery]]] = {}  #: a cache, by address
        for delivery in documents.list_deliveries(self.packages):
            self.add(delivery)

    def add(self, delivery: Delivery) -> None:
        """Note a further delivery."""
        self._ids[delivery.address].append(delivery.id)
        self._current.pop(delivery.address, None)

    def is_paper(self, package_id: UUID) -> bool:
        """Return whether a package is a file or an update of the document."""
        return package_id in self.intent.indexes

    def list_codes(self) -> Collection[str]:
        """Return the addresses that have deliveries."""
        return [code for code, ids in self._ids.items() if ids]

    def list_deliveries(self, code: str) -> Sequence[Delivery]:
        """Return the deliveries to an address, in the order of their packages."""
        known, revision = self._current.get(code), self.documents.changes.revision
        if known is None or known[0] != revision:
            known = revision, list(map(self.documents.get_delivery, self._ids[code]))
            self._current[code] = known
        return known[1]

    def list_papers(self, code: str) -> list[Delivery]:
        """Return an address's deliveries of files and updates."""
        return [d for d in self.list_deliveries(code) if self.is_paper(d.package_id)]

    def list_shares(self, code: str, until: datetime = SOON) -> list[Share]:
        """Return the wishes that an address serves: its own, and those redirected to it.

        The *source* of a redirection is the address that the sender wrote, and the *substitute*
        receives in its place. A withdrawal from only the substitute ends the redirection, if it
        arrived before ``until``.
        """
        own, wish = self.list_papers(code), self.intent.wishes[code]
        shares = [Share(code, code, wish, is_redirected=self.is_address_redirected(code))]
        if code not in self._sources:
            return shares
        moved = [d for d in own if d.redirect_of]
        indexes = (self.intent.indexes[d.package_id] for d in moved)
        first = min(indexes, default=len(self.intent.papers))
        since = max((d.routed_at for d in moved), default=SOON)
        taken = [c.statement for c in wish.changes if c.is_whole and since < c.statement.at < until]
        for source in sorted(self.list_sources(code)):
            if all(source in withdrawal.expand(withdrawal.takes) for withdrawal in taken):
                stayed = (d for d in self.list_papers(source) if not self.is_redirected(d))
                skipped = {i for d in stayed if (i := self.intent.indexes[d.package_id]) < first}
                served = self._find_redirected_wish(source, since)
                if served.is_wanted is False:  # later updates go only to their addressees
                    skipped |= served.papers
                shares.append(Share(code, source, served, skipped, shares[0].is_redirected))
        return shares

    def is_address_redirected(self, code: str) -> bool:
        """Return whether an address's document is redirected, and was not requested again."""
        first = next(iter(self.list_papers(code)), None)
        if not (first and self.is_redirected(first)) or first.id in self.documents.retried:
            return False
        at = first.ended_at or SOON
        return not any(code in s.redirected and s.at > at for s in self.document.statements)

    def _find_redirected_wish(self, source: str, since: datetime) -> Wish:
        """Return the wish that a substitute serves for a source.

        If a new package restores the source after a withdrawal, the substitute stays withdrawn, and
        serves the wish from before that package. A resubmission restores the substitute too.
        """
        wish, statements = self.intent.wishes[source], self.document.statements
        papers = (s for s in statements if self.is_paper(s.package_id))
        new = {s.at for s in papers if not (s.is_repeated or s.first_at)}
        for last, gift in pairwise(d for d in wish.decisions if d.at > since):
            is_gift = gift.kind not in WITHDRAWING_DECISIONS and gift.at in new
            if is_gift and last.kind in WITHDRAWING_DECISIONS:
                earlier = [s for s in statements if s.at < gift.at]
                return build_intent(self.documents, self.document, earlier).wishes[source]
        return wish

    def find_wish(self, code: str) -> Wish:
        """Return the wish that decides whether an address is a recipient."""
        if code not in self._sources:
            return self.intent.wishes[code]
        wishes = [share.wish for share in self.list_shares(code)]
        return max(wishes, key=lambda wish: (bool(wish.is_wanted), wish.is_wanted is not None))

    def is_listed(self, code: str, change: Statement) -> bool:
        """Return whether the original or an addition has named an address before a change."""
        return any(
            code in (s.to if self.intent.get_item(s.package_id) == 0 else s.adds)
            for s in self.document.statements
            if s.place < change.place
        )

    def is_redirected(self, delivery: Delivery) -> bool:
        """Return whether a delivery, or its carrier, has been redirected to another office."""
        return self.documents.get_carrier(delivery).state is DeliveryState.REDIRECTED

    def list_sources(self, code: str, seen: Collection[str] = ()) -> set[str]:
        """Return the addresses that were redirected to another, directly or in a chain."""
        sources = self._sources.get(code, set()) - {code, *seen}
        known = {code, *seen, *sources}
        return sources.union(*(self.list_sources(other, known) for other in sources))

    @cached_property
    def _sources(self) -> dict[str, set[str]]:
        """By address, the addresses whose deliveries an operator has redirected to it."""
        deliveries = self.documents.list_deliveries(self.packages)
        targets = {d.redirect_of: d.address for d in deliveries if d.redirect_of}
        sources: dict[str, set[str]] = defaultdict(set)
        for delivery in deliveries if targets else ():
            if target := targets.get(delivery.carried_by or delivery.id):
                sources[target].add(delivery.address)
        return sources


def is_cancelled(delivery: Delivery) -> bool:
    """Return whether an operator has cancelled a delivery."""
    return (
        delivery.state is DeliveryState.UNDELIVERABLE and delivery.held_reason != SUPERSEDED_CAUSE
    )


def list_cancelled(documents: DocumentSet, document: Document) -> frozenset[UUID]:
    """Return the packages after the first that an operator has cancelled for all their offices."""
    cancelled = set()
    for package in documents.list_packages(document)[1:]:
        sent = map(documents.get_carrier, documents.list_deliveries([package]))
        own = [d for d in sent if d.state is not DeliveryState.REDIRECTED]
        others = [d for d in own if not is_cancelled(d)]
        if len(others) < len(own) and all(map(documents.is_withdrawn, others)):
            cancelled.add(package.id)
    return frozenset(cancelled)
