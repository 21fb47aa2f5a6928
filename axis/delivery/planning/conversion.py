"""Derive the statements that an earlier release has not stored from the rows that it has written.

A delivery gives or notes at its package's arrival, and a stored decision keeps its kind and time.
A document of one package has no stored statement either, so that it keeps its bulk path.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from datetime import datetime
from uuid import UUID

from msgspec import structs

from axis.delivery.model.document import (
    WITHDRAWING_DECISIONS,
    DecisionKind,
    Document,
    RecipientAddress,
    SenderDecision,
    is_change,
    is_recall,
    is_update,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.statements import Statement, StatementKind
from axis.delivery.model.status_rules import STOPPING_CHANGE_KINDS, ChangeKind, ChangeRequestRecord
from axis.delivery.model.values import Package


def start_statement(package: Package, recorded_at: datetime) -> Statement:
    """Return the statement of a package's first submission, without any address."""
    kind = StatementKind.REPLACE if is_change(package) else StatementKind.FILE
    if package.status_code:
        kind = StatementKind.TAKE_BACK
    elif is_recall(package) or is_update(package):
        kind = StatementKind.RECALL if is_recall(package) else StatementKind.UPDATE
    return Statement(
        kind=kind, package_id=package.id, at=package.received_at, recorded_at=recorded_at
    )


def list_missing_statements(documents: DocumentSet, document: Document) -> list[Statement]:
    """Return the statements that explain what a document's stored statements do not."""
    if is_recall_document(documents, document):
        return []
    conversion = _Conversion(documents, document)
    return [*conversion.convert_packages(), *conversion.convert_repetitions()]


def is_recall_document(documents: DocumentSet, document: Document) -> bool:
    """Return whether a document is only a recall, whose statements are with its targets."""
    first = documents.packages.get(document.id)
    return first is not None and is_recall(first)


class _Conversion:
    def __init__(self, documents: DocumentSet, document: Document) -> None:
        self._documents, self._document = documents, document
        self._known = {(s.package_id, s.at) for s in document.statements}
        self._numbers = {s.package_id: s.number for s in sorted(document.statements, key=_get_key)}
        self._decisions: dict[UUID, list[tuple[str, SenderDecision]]] = defaultdict(list)
        self._added_at: dict[str, datetime] = {}  #: the addresses that began with an addition
        for address in document.index_addresses().values():
            decisions = self._list_decisions(address)
            for decision in decisions:
                self._decisions[decision.package_id].append((address.code, decision))
            if decisions and decisions[0].kind is DecisionKind.ADD and not address.former_changes:
                self._added_at[address.code] = decisions[0].at
        self._requests: dict[UUID, list[ChangeRequestRecord]] = defaultdict(list)
        for key in (*document.package_ids, *document.change_ids):
            for request in documents.list_requests_for(key):
                if key in document.package_ids or request.package_id == key:
                    self._requests[request.package_id].append(request)

    def _list_decisions(self, address: RecipientAddress) -> list[SenderDecision]:
        """Return the decisions about an address, also if only their result was stored."""
        packages, decisions = self._documents.packages, list(address.decisions)
        results = (
            (DecisionKind.ADD, address.added_by),
            (DecisionKind.REMOVE, address.removed_by),
            (DecisionKind.RECALL, address.recalled_by),
        )
        for kind, key in () if decisions else results:
            if key in packages:
                added = [d.at for d in decisions if d.kind is DecisionKind.ADD]
                decisions.append(
                    SenderDecision(kind, key, max([packages[key].received_at, *added]))
                )
        return [decision for decision in decisions if decision.package_id in packages]

    def convert_packages(self) -> Iterator[Statement]:
        documents, document = self._documents, self._document
        keys = (*document.package_ids, *document.change_ids, *self._requests, *self._decisions)
        digests = set[bytes]()
        packages = (documents.packages.get(key) for key in dict.fromkeys(keys))
        for package in sorted(filter(None, packages), key=lambda package: package.received_at):
            if package.id not in self._numbers:
                statement = self._convert(package)
                if statement.kind is StatementKind.FILE and package.digest in digests:
                    decided = {code for code, _ in self._decisions[package.id]}
                    statement = structs.replace(statement, is_repeated=True, to=frozenset(decided))
                self._numbers[package.id] = 0
                self._known.add((package.id, package.received_at))
                yield statement
            digests.add(package.digest)

    def _convert(self, package: Package) -> Statement:
        documents, requests = self._documents, self._requests[package.id]
        own = [(code, d) for code, d in self._decisions[package.id] if d.at == package.received_at]
        takes = {code for code, decision in own if decision.kind in WITHDRAWING_DECISIONS}
        gives = {code for code, _ in own} - takes
        to = {
            delivery.address
            for delivery in documents.list_deliveries([package])
            if delivery.redirect_of is None
            if package.received_at >= self._added_at.get(delivery.address, package.received_at)
        }
        asked = {
            request: target.address
            for request in requests
            if (target := documents.find_delivery(request.delivery_id))
        }
        presumed = {code for r, code in asked.items() if r.target_package_id == package.id}
        statement = structs.replace(
            start_statement(package, package.decided_at),
            to=frozenset(to if is_change(package) else to | gives),
            adds=frozenset(gives if is_update(package) else ()),
            takes=frozenset(takes),
            lists=frozenset(code for r, code in asked.items() if r.kind is ChangeKind.REPLACE),
            presumed=frozenset(presumed),
        )
        # A recall that has removed addresses, or that concerns only updates, has named an update.
        targets = [documents.packages[r.target_package_id] for r in asked]
        kinds = {decision.kind for _, decision in own}
        if statement.is_recall and DecisionKind.RECALL not in kinds:
            addresses = self._document.index_addresses()
            adding = (addresses[code].added_by for code in takes)
            updates = [
                documents.packages[r.target_package_id] for r in asked if asked[r] not in takes
            ] or [documents.packages[key] for key in adding if key in documents.packages]
            if targets and updates and all(map(is_update, updates)):
                named = min(updates, key=lambda update: update.received_at)
                codes = frozenset((*to, *takes, *asked.values()))
                return structs.replace(statement, recalled_update=named.id, takes=codes)
        return statement

    def convert_repetitions(self) -> Iterator[Statement]:
        """Yield the resubmissions that have overridden or renewed a withdrawal."""
        repeated: dict[tuple[UUID, datetime, bool], set[str]] = defaultdict(set)
        for key, decisions in self._decisions.items():
            for code, decision in decisions:
                if (key, decision.at) not in self._known:
                    repeated[key, decision.at, decision.kind in WITHDRAWING_DECISIONS].add(code)
        times = {at for _, at in self._known}
        for request in (request for own in self._requests.values() for request in own):
            target = self._documents.find_delivery(request.delivery_id)
            if target and request.kind in STOPPING_CHANGE_KINDS and request.cancelled_at:
                is_explained = request.cancelled_at in times | {request.asked_at, target.routed_at}
                if not is_explained and is_update(self._documents.packages[target.package_id]):
                    repeated[target.package_id, request.cancelled_at, False].add(target.address)
        for (key, at, is_withdrawal), codes in sorted(repeated.items()):
            self._numbers[key] += 1
            yield structs.replace(
                start_statement(self._documents.packages[key], at),
                number=self._numbers[key],
                at=at,
                first_at=self._documents.packages[key].received_at,
                is_repeated=True,
                **{"takes" if is_withdrawal else "to": frozenset(codes)},
            )


def _get_key(statement: Statement) -> tuple[UUID, int]:
    return statement.key
