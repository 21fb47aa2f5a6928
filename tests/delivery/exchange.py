"""Apply events to documents in memory, in the same steps as the services."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import datetime, timedelta
from hashlib import sha256
from typing import Any
from uuid import UUID

from msgspec import structs

from axis.broker.notices import IntakeNotice
from axis.delivery.admission.context import ReferenceData
from axis.delivery.events import PackageResubmissions, process_event
from axis.delivery.matching.change_targets import list_changed_names
from axis.delivery.matching.statuses import (
    StatusMatch,
    list_status_references,
    match_status,
)
from axis.delivery.model.change_set import DeliveryChanges
from axis.delivery.model.document import Document, RecipientAddress
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.ids import derive_delivery_id, derive_package_id
from axis.delivery.model.status_rules import ChangeRequestRecord
from axis.delivery.model.values import Delivery, Package
from axis.delivery.planning.planner import plan_deliveries
from axis.delivery.planning.resubmission import Resubmission
from axis.delivery.transport.operator_actions import ActionContext, ActionRequest, redirect_delivery
from axis.delivery.transport.rerouting import find_current_route, reroute_delivery
from axis.delivery.transport.routing import NO_ROUTING_FACTS
from axis.delivery.transport.states import OPEN_STATES, DeliveryEvent, OperatorAction
from axis.delivery.transport.transitions import apply_event
from axis.envelope.limits import PackageLimits
from axis.envelope.values import Envelope
from axis.errors import AxisError
from axis.ledger.entry import SealedLedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.packages.records import build_arrival
from axis.services.packages.validation import validate_inspected_package
from axis.services.packages.verdicts import ValidatedPackage
from axis.trust.inspection.inspect import PackageInspection
from tests.delivery.builders import (
    NOW,
    SEALER,
    Certificates,
    build_directory,
    build_group,
    build_signature,
    describe_entry,
    open_entry,
)


def _copy_document(document: Document) -> Document:
    return replace(
        document,
        package_ids=list(document.package_ids),
        change_ids=list(document.change_ids),
        recipients=dict(document.recipients),
    )


class Exchange:
    """An axis without servers. Like the store, it keeps only the changes that an event reports."""

    def __init__(self) -> None:
        self.now = NOW  #: each event takes place one hour after the previous one
        self.directory = build_directory()
        self.groups = build_group("A B")
        self.documents: dict[UUID, Document] = {}
        self.packages: dict[UUID, Package] = {}
        self.envelopes: dict[UUID, Envelope] = {}
        self.deliveries: dict[UUID, Delivery] = {}
        self.requests: dict[tuple[UUID, UUID], ChangeRequestRecord] = {}
        self.entries: dict[UUID, SealedLedgerEntry] = {}
        self.purged: set[UUID] = set()
        self.contents: dict[UUID, str] = {}
        self.changes = DeliveryChanges()  #: of the last event
        self.match: StatusMatch | None = None  #: of the last status

    # --- events ---

    def send(self, envelope: Envelope, *, digest: bytes | None = None, **notice: Any) -> Package:
        """Submit a new package, or raise the reason for its refusal."""
        digest = digest or sha256(b"%d" % len(self.packages)).digest()
        self.now += timedelta(hours=1)
        validated, documents = self._validate(envelope, digest, **notice), self.load()
        if envelope.is_status:
            self._look_up(
                documents, [reference.name for reference in list_status_references(envelope)]
            )
            self.match = match_status(documents, validated.to_submission(), envelope)
        else:
            self._look_up(documents, list_changed_names(envelope))
        records, entries = process_event(documents, build_arrival(validated, SEALER), self.now)
        documents.changes.entries[:0] = entries
        package = records.package
        self.packages[package.id], self.envelopes[package.id] = package, envelope
        self.contents |= documents.contents
        self.deliveries |= {delivery.id: delivery for delivery in records.deliveries}
        self.entries |= {entry.entry_id: entry for entry in records.entries}
        self._save(documents)
        return package

    def resend(self, *packages: Package, is_valid: bool = True, **fields: Any) -> list[Package]:
        """Submit packages again in one batch, and return those that are refused."""
        with self.event() as documents:
            resent = [
                Resubmission(
                    package=package,
                    admission=self._readmit(package, fields) if is_valid else None,
                    **{"received_at": self.now + timedelta(microseconds=index)} | fields,
                )
                for index, package in enumerate(packages)
            ]
            refusals = process_event(documents, PackageResubmissions(resent), self.now)
        return [item.package for item in refusals]

    def advance(self, package: Package, addresses: str, *events: str) -> None:
        """Apply transport events, such as ``fetch``, to deliveries."""
        self.now += timedelta(hours=1)
        for address in addresses.split():
            for event in events:
                delivery = self.get(package, address)
                done = apply_event(delivery, DeliveryEvent(event), sealer=SEALER, now=self.now)
                self.deliveries[delivery.id] = done.delivery
                self.entries |= {done.entry.entry_id: done.entry}

    def deliver(self, envelope: Envelope, **notice: Any) -> Package:
        """Submit a package, and let all systems fetch and confirm it."""
        package = self.send(envelope, **notice)
        waiting = [code for code, state in self.states(package).items() if state == "routed"]
        self.advance(package, " ".join(waiting), "fetch", "confirm")
        return package

    def redirect(self, package: Package, address: str, to: str) -> Delivery:
        with self.event() as documents:
            context = ActionContext(
                request=ActionRequest(act=OperatorAction.REDIRECT, who="lan", why="typo", to=to),
                directory=self.directory,
                sealer=SEALER,
                now=self.now,
                facts=NO_ROUTING_FACTS,
            )
            return redirect_delivery(documents, self.get(package, address), context)

    def reorganise(self, **changes: Any) -> None:
        """Change the directory, and reroute the open deliveries."""
        directory = self.directory = build_directory(**changes)
        with self.event() as documents:
            for delivery in (d for d in self.deliveries.values() if d.state in OPEN_STATES):
                route = find_current_route(delivery, directory, self.now, NO_ROUTING_FACTS)
                transitions = reroute_delivery(delivery, route, directory, SEALER, self.now)
                documents.changes.record(delivery, *transitions)

    @contextmanager
    def event(self) -> Iterator[DocumentSet]:
        """Load all documents, and afterwards plan and save the consequences."""
        self.now += timedelta(hours=1)
        documents = self.load()
        yield documents
        plan_deliveries(documents, self.now)
        self._save(documents)

    # --- results ---

    def get(self, package: Package, address: str = "A") -> Delivery:
        return self.deliveries[derive_delivery_id(package.id, address)]

    def states(self, package: Package) -> dict[str, str]:
        return {d.address: d.state.value for d in self._list_deliveries(package)}

    def carriers(self, package: Package) -> dict[str, str]:
        """Return the carried addresses of a package, each with the address that carries it."""
        carried = (d for d in self._list_deliveries(package) if d.carried_by)
        return {d.address: self.deliveries[d.carried_by].address for d in carried}

    def asked(self, change: Package, about: Package | None = None) -> dict[str, str]:
        """Return the kind and outcome of a change's requests, by the address of their target."""
        return {
            self.deliveries[r.delivery_id].address: f"{r.kind} {r.outcome}"
            for r in self.list_requests(change)
            if about is None or r.target_package_id == about.id
        }

    def targets(self, change: Package) -> set[Package]:
        return {self.packages[request.target_package_id] for request in self.list_requests(change)}

    def list_requests(self, change: Package) -> list[ChangeRequestRecord]:
        return [request for request in self.requests.values() if request.package_id == change.id]

    def owner(self, package: Package) -> Document:
        (document,) = (d for d in self.documents.values() if package.id in d.package_ids)
        return document

    def addresses(self, package: Package) -> dict[str, list[RecipientAddress]]:
        """Return the addresses of each recipient, with only the result of the decisions."""
        return {
            key: [structs.replace(address, decisions=()) for address in item.addresses]
            for key, item in self.owner(package).recipients.items()
        }

    def stubs(self) -> list[str]:
        return [document.name for document in self.documents.values() if document.is_stub]

    def last_entry(self, package: Package, address: str = "A") -> dict[str, Any]:
        return describe_entry(self.entries[self.get(package, address).last_entry])

    # --- the steps of the services ---

    def load(self) -> DocumentSet:
        documents = DocumentSet(SEALER)
        documents.directory = self.directory
        for document in self.documents.values():
            documents.load_document(_copy_document(document))
        for package in self.packages.values():
            documents.load_package(package, self._list_deliveries(package))
            if package.status_code == "02":
                documents.refused_at[package.about_delivery_id] = package.received_at
        documents.load_requests(self.requests.values())
        documents.purged |= self.purged
        documents.contents |= self.contents
        links = Counter(
            key for d in self.documents.values() for key in d.change_ids + d.package_ids[1:]
        )
        documents.shared_changes = {key for key, count in links.items() if count > 1}
        return documents

    def _list_deliveries(self, package: Package) -> list[Delivery]:
        return [d for d in self.deliveries.values() if d.package_id == package.id]

    def _readmit(self, package: Package, fields: dict[str, Any]) -> Any:
        envelope, forwarded_to = self.envelopes[package.id], fields.get("forwarded_to")
        return self._validate(envelope, package.digest, forwarded_to=forwarded_to).admission

    def _validate(self, envelope: Envelope, digest: bytes, **fields: Any) -> ValidatedPackage:
        sender = self.directory.resolve(envelope.sender.organ_id, self.now).office_id
        system_id = self.directory.get_office_system(sender, self.now).system_id
        notice = IntakeNotice(
            package_id=derive_package_id(system_id, digest),
            system_id=system_id,
            digest=digest.hex(),
            size_bytes=1,
            door="rest",
            **{"received_at": self.now} | fields,
        )
        reference = ReferenceData(
            directory=self.directory,
            registry=Certificates(),
            limits=PackageLimits(),
            groups=self.groups,
        )
        inspection = PackageInspection(envelope=envelope, signature=build_signature())
        validated = validate_inspected_package(notice, inspection, reference, now=self.now)
        if validated.refusal is not None:
            raise AxisError(validated.refusal.code, **validated.refusal.facts)
        return validated

    def _look_up(self, documents: DocumentSet, names: Collection[str]) -> None:
        papers = [package for package in self.packages.values() if package.kind == "document"]
        for name in names:
            if ids := [p.id for p in papers if name in {p.document_id, p.sign, str(p.id)}]:
                documents.references[name] = ids

    def _save(self, documents: DocumentSet) -> None:
        changes = self.changes = documents.changes
        self.documents |= {key: _copy_document(d) for key, d in changes.new_documents.items()}
        for key, stub in changes.filled_stubs.items():
            stored = self.documents[key]
            stored.name, stored.sign, stored.issued_on = stub.name, stub.sign, stub.issued_on
            stored.fingerprint = stub.fingerprint
        for key, package_id, is_part in changes.links:
            if key not in changes.new_documents:
                stored = self.documents[key]
                (stored.package_ids if is_part else stored.change_ids).append(package_id)
        for (key, office_id), recipient in changes.recipients.items():
            assert recipient.office_id == office_id
            self.documents[key].recipients[office_id] = recipient
        for (key, _), statement in changes.statements.items():
            stored = self.documents[key]
            stored.statements = (
                *(s for s in stored.statements if s.key != statement.key),
                statement,
            )
        for document in (*self.documents.values(), *documents.documents.values()):
            document.statements = tuple(sorted(document.statements, key=lambda s: s.place))
        assert self.documents == documents.documents
        for key, office_id in changes.recipients:
            if not self.documents[key].recipients[office_id].addresses:
                del self.documents[key].recipients[office_id]
        self.deliveries |= changes.added | changes.updated
        self.requests |= changes.requests
        assert self.requests == {
            (r.package_id, r.delivery_id): r for r in documents.iter_requests()
        }
        for request in changes.requests.values():
            assert request.target_package_id == self.deliveries[request.delivery_id].package_id
        self._append_entries(changes)

    def _append_entries(self, changes: DeliveryChanges) -> None:
        """Append the entries of an event, and check that they form a chain for each delivery."""
        last = {entry.delivery_id: key for key, entry in self.entries.items()}
        for entry in changes.entries:
            fields, delivery = open_entry(entry), self.deliveries[entry.delivery_id]
            acceptance = SEALER.entry_id(LedgerEvent.SUBMISSION_ACCEPTANCE, delivery.package_id)
            first = last[delivery.redirect_of] if delivery.redirect_of else acceptance
            previous = last.get(delivery.id, first)
            assert entry.entry_id not in self.entries
            assert entry.package_id == delivery.package_id
            assert "status" in fields or fields["to"] == delivery.address
            assert fields["prev"] == str(previous)
            assert abs(datetime.fromisoformat(fields["time"]) - self.now) < timedelta(seconds=1)
            self.entries[entry.entry_id], last[delivery.id] = entry, entry.entry_id
        for key in (*changes.added, *changes.updated):
            assert self.deliveries[key].last_entry == last[key]
