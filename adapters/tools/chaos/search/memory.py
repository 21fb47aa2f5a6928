"""Keep the documents of an axis in memory, and change them only through ``process_events``."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from copy import copy
from dataclasses import replace
from datetime import datetime, timedelta
from types import SimpleNamespace
from typing import Any, Final, Self
from uuid import UUID

from axis.delivery.events import (
    DeliveryExpiry,
    DocumentEvent,
    MailboxStep,
    MisdeliveryCheck,
    OperatorIntervention,
    PackageBlock,
    PackageResubmissions,
    QueueChange,
    RouteCheck,
    process_event,
    process_events,
)
from axis.delivery.model.document import Document
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import REFUSED_STATUS, ChangeRequestRecord
from axis.delivery.model.values import Delivery, Package
from axis.delivery.planning.resubmission import Resubmission
from axis.delivery.transport.causes import EARLIER_VERSION_CAUSE
from axis.delivery.transport.mailboxes import list_mailbox
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.routing import RoutingFacts
from axis.delivery.transport.states import FINAL_STATES, DeliveryEvent
from axis.delivery.versions import filter_blocked_updates
from axis.directory.change import DirectoryChange, DirectoryFacts
from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.services.packages.records import build_arrival
from axis.services.packages.verdicts import ValidatedPackage

_MAX_SCHEDULER_ROUNDS: Final = 5


class _CountingSealer(EntrySealer):
    """Gives each ledger entry an id of its own and no content, because the search reads none."""

    _count = 0

    def seal(self, entry: LedgerEntry) -> Any:
        self._count += 1
        return SimpleNamespace(entry_id=UUID(int=self._count))


_SEALER: Final = _CountingSealer(bytes(32))


class MemoryAxis:
    """An axis without servers. Like the store, it keeps only the changes that an event reports."""

    def __init__(self) -> None:
        self.directory = Directory.build(0, DirectoryFacts())
        self._packages: dict[UUID, Package] = {}
        self._contents: dict[UUID, str] = {}
        self._documents: dict[UUID, Document] = {}
        self._deliveries: dict[UUID, Delivery] = {}
        self._requests: dict[tuple[UUID, UUID], ChangeRequestRecord] = {}
        self._quarantined, self._purged = set[UUID](), set[UUID]()

    def fork(self) -> Self:
        """Return an independent copy."""
        other = copy(self)
        vars(other).update({k: v.copy() for k, v in vars(self).items() if k.startswith("_")})
        return other

    def read(self) -> DocumentSet:
        """Return all documents."""
        documents = DocumentSet(_SEALER)
        documents.directory = self.directory
        documents.packages |= self._packages
        documents.contents |= self._contents
        documents.quarantined |= self._quarantined
        documents.purged |= self._purged
        for document in self._documents.values():
            documents.load_document(_copy_document(document))
        documents.load_deliveries(self._deliveries.values())
        documents.load_requests(self._requests.values())
        links = Counter(
            k for d in self._documents.values() for k in {*d.package_ids, *d.change_ids} - {d.id}
        )
        documents.shared_changes = {key for key, count in links.items() if count > 1}
        for package in self._packages.values():
            if package.status_code is None:
                documents.references.setdefault(package.document_id or "", []).append(package.id)
            elif package.status_code == REFUSED_STATUS and package.about_delivery_id:
                documents.refused_at[package.about_delivery_id] = package.received_at
        return documents

    def list_deliveries(self) -> Collection[Delivery]:
        """Return the deliveries of the sender's packages."""
        return self._deliveries.values()

    def list_mailbox(self, system_id: str, now: datetime) -> list[Delivery]:
        """Return what a system is offered, in order."""
        return list_mailbox(self._deliveries.values(), system_id, self.directory, now)

    def change_directory(self, change: DirectoryChange, _kind: str, _now: datetime) -> None:
        """Apply a change to the directory."""
        self.directory = self.directory.advance(change, self.directory.version + 1)

    def submit(self, validated: ValidatedPackage, now: datetime) -> str | None:
        """Record an admitted package, and return the code of its refusal, if any."""
        documents, notice = self.read(), validated.notice
        if known := self._packages.get(notice.package_id):
            resent = Resubmission(
                package=known,
                admission=validated.admission,
                received_at=notice.received_at,
                is_repair=notice.is_repair,
            )
            self._process([PackageResubmissions([resent])], now)
            return None
        try:
            records, _ = process_event(documents, build_arrival(validated, _SEALER), now)
        except AxisError as error:
            return error.code
        self._packages[notice.package_id] = records.package
        if records.package.sender_office == next(iter(self._packages.values())).sender_office:
            self._deliveries |= {delivery.id: delivery for delivery in records.deliveries}
        self._save(documents)
        return None

    def take_step(self, delivery: Delivery, step: DeliveryEvent, now: datetime) -> None:
        """Let a system fetch, confirm or refuse a delivery."""
        reason = "refused-by-system" if step is DeliveryEvent.REFUSE else None
        self._process_alone([delivery.id], MailboxStep(delivery.id, step, reason=reason), now)

    def intervene(self, request: ActionRequest, ids: Sequence[UUID], now: datetime) -> bool:
        """Apply an operator's action to deliveries, and return whether it has changed any."""
        before = self._deliveries.copy()
        event = OperatorIntervention(
            request=request,
            delivery_ids=ids,
            chosen={"ids": ids},
            directory=self.directory,
            facts=self._get_routing_facts(),
        )
        self._process([event], now)
        return self._deliveries != before

    def change_queue(self, delivery: Delivery, now: datetime, *, is_working: bool) -> None:
        """Park a delivery because its queue rejects notices, or release it."""
        event = QueueChange([delivery.id], is_working)
        if is_working:
            self._process([event], now)
        else:
            self._process_alone([delivery.id], event, now)

    def block(self, digest: bytes, now: datetime) -> None:
        """Quarantine the packages that have a certain attachment."""
        ids = [key for key, digests in self._contents.items() if digest.hex() in digests]
        self._process([PackageBlock(package_ids=ids, who="operator", why="search")], now)

    def purge(self, package_id: UUID, _now: datetime) -> None:
        """Delete the content of a package."""
        self._purged.add(package_id)

    def expire(self, now: datetime) -> None:
        """End all unfinished deliveries, whose lifetime must have passed."""
        unfinished = [d.id for d in self._deliveries.values() if d.state not in FINAL_STATES]
        self._process_alone(unfinished, DeliveryExpiry(unfinished), now)

    def run_scheduler(self, now: datetime, *, after_revocation: bool = False) -> bool:
        """Run the scheduler until nothing changes, and return whether it has come to rest."""
        for number in range(_MAX_SCHEDULER_ROUNDS):
            at, before = now + timedelta(seconds=number), self._deliveries.copy()
            rows = sorted(before.values(), key=lambda delivery: (delivery.routed_at, delivery.id))
            waiting = [d for d in rows if d.held_reason == EARLIER_VERSION_CAUSE]
            blocked = filter_blocked_updates(self.read(), waiting) if waiting else ()
            due = [d for d in rows if d.carried_by or d.state not in FINAL_STATES]
            facts, checks = self._get_routing_facts(), list[DocumentEvent[object]]()
            for delivery in rows:
                arguments = delivery.id, self.directory, facts[delivery.package_id]
                if after_revocation:
                    checks.append(MisdeliveryCheck(*arguments))
                if delivery in due and delivery.id not in blocked:
                    checks.append(RouteCheck(*arguments))
            self._process(checks, at)
            if self._deliveries == before:
                return True
        return False

    def _get_routing_facts(self) -> Mapping[UUID, RoutingFacts]:
        asked: dict[UUID, dict[tuple[str, str], bool]] = defaultdict(dict)
        for request in self._requests.values():
            target, places = self._deliveries[request.delivery_id], asked[request.package_id]
            place = target.address, target.office_id
            places[place] = places.get(place, False) or target.fetched_at is not None
        return {key: RoutingFacts(asked=asked[key]) for key in self._packages}

    def _process(self, events: Iterable[DocumentEvent[object]], now: datetime) -> None:
        documents = self.read()
        for result in process_events(documents, events, now):
            if isinstance(result, AxisError):
                raise result
        self._save(documents)

    def _process_alone(
        self, ids: Iterable[UUID], event: DocumentEvent[object], now: datetime
    ) -> None:
        """Process an event for which the services load only its own deliveries."""
        documents = DocumentSet(_SEALER)
        documents.load_deliveries([self._deliveries[key] for key in ids])
        process_event(documents, event, now)
        self._deliveries |= documents.changes.updated

    def _save(self, documents: DocumentSet) -> None:
        changes = documents.changes
        self._contents, self._quarantined = documents.contents, documents.quarantined
        self._purged -= changes.restored
        self._deliveries |= changes.added | changes.updated
        self._requests |= changes.requests
        linked = (link.document_id for link in changes.links)
        changed = (key for key, _ in (*changes.recipients, *changes.statements))
        for key in {*changes.new_documents, *linked, *changed}:
            document = self._documents[key] = documents.documents[key]
            document.recipients = {k: r for k, r in document.recipients.items() if r.addresses}


def _copy_document(document: Document) -> Document:
    return replace(
        document,
        package_ids=list(document.package_ids),
        change_ids=list(document.change_ids),
        recipients=dict(document.recipients),
    )
