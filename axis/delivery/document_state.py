"""Derive the current state of a document from its packages, deliveries and requests.

Rules and readers take their answers from :func:`derive_document_state`. None of them decides on its
own which version is in force, whether an office has the document, or how far its work is.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date, datetime
from enum import StrEnum
from functools import cached_property
from itertools import takewhile
from operator import itemgetter
from typing import Final
from uuid import UUID

from axis.delivery.model.document import DecisionKind, Document, get_due_date, is_recall, is_update
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import (
    REFUSED_STATUS,
    REGISTERED_STATUSES,
    STOPPING_CHANGE_KINDS,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.delivery.model.values import Delivery, Package
from axis.delivery.planning.history import DocumentRows, is_cancelled, list_cancelled
from axis.delivery.rules.mailbox import find_notice_code
from axis.delivery.rules.wishes import Change, Wish
from axis.delivery.transport.causes import (
    CONTENT_DELETED_CAUSE,
    EXPIRED_PARKED_CAUSE,
    SUPERSEDED_CAUSE,
    UNKNOWN_RECEPTION_CAUSE,
    UNREACHED_LINK_CAUSES,
    VXP_LINK_DOOR,
)
from axis.delivery.transport.progress import DocumentProgress, summarize_progress
from axis.delivery.transport.states import ABANDONED_STATES, OPEN_STATES, DeliveryState

#: If a change makes several requests to one recipient, the first of these outcomes stands for all.
_OUTCOME_PRECEDENCE: Final = (
    *(ChangeOutcome.PENDING, ChangeOutcome.REFUSED, ChangeOutcome.AGREED),
    *(ChangeOutcome.UNKNOWN, ChangeOutcome.STOPPED, ChangeOutcome.MOOT),
)
_STOPPED_STATES: Final = frozenset({DeliveryState.RECALLED, DeliveryState.UNDELIVERABLE})
_ANSWER_CODES: Final = {ChangeOutcome.AGREED: "15", ChangeOutcome.REFUSED: "16"}


class DocumentOutcome(StrEnum):
    """What the sender has decided about a document."""

    IN_FORCE = "in-force"
    PARTLY_RECALLED = "partly-recalled"  #: recalled from some of its recipients
    RECALLED = "recalled"  #: whether or not the recipients have agreed
    REPLACED = "replaced"


class ReceptionState(StrEnum):
    """Whether a recipient has a document."""

    RECEIVED = "received"  #: its system has confirmed a version, or it has reported a status
    IN_TRANSIT = "in-transit"
    STUCK = "stuck"  #: held or parked
    FAILED = "failed"  #: expired, refused by its system, or cancelled
    RETURNED = "returned"  #: with status 02
    RECALLED = "recalled"  #: stopped before it arrived, or given back with status 15
    UNKNOWN = "unknown"  #: withdrawn, and a restore or a move may hide its arrival


_RECEPTION_BY_ANSWER: Final = {
    ChangeOutcome.AGREED: ReceptionState.RECALLED,
    ChangeOutcome.REFUSED: ReceptionState.RECEIVED,
}


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestState:
    """What one recall, update or replacement asks of a recipient, and what became of that."""

    package_id: UUID  #: the change, or the status 13
    office_id: str  #: the office that answers, which may be the recipient's successor
    kind: ChangeKind
    outcome: ChangeOutcome
    asked_at: datetime
    answered_at: datetime | None
    concerns_update: bool  #: it recalls an update, and leaves the document with the recipient
    is_overridden: bool  #: it is a recall or removal that the sender has since cancelled
    is_delivered: bool = True  #: the change has reached the office's mailbox
    #: the delivery of the change, as long as the office has neither confirmed nor answered it
    awaited: Delivery | None = None
    is_withdrawn: bool = (
        False  #: the sender has recalled the change, and the office has not declined
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientState:
    """The current state of a document at one office."""

    office_id: str
    addresses: tuple[str, ...]  #: the addresses that lead to it, as they were written
    is_wanted: bool  #: whether the sender still wants the office to have the document
    reception: ReceptionState
    version: Package | None  #: the latest version that it has
    expected_version: Package | None  #: the version that it should have; None if it is not wanted
    status_code: str | None  #: its furthest business status, from 01 to 06
    due_on: date | None  #: according to the packages that have reached its mailbox
    requests: tuple[RequestState, ...]  #: oldest first
    delivery: Delivery  #: the delivery that explains ``reception``
    #: its deliveries of the original and the updates, in the document's order
    deliveries: tuple[Delivery, ...]
    successor: str | None = None  #: in a history, the code of the office that receives in its place
    #: when the sender sent a version in place of withdrawn ones; earlier progress does not count
    restarted_at: datetime | None = None
    count: int = 1  #: in a sample, the number of recipients that it stands for


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentState:
    """The current state of a document."""

    document: Document
    outcome: DocumentOutcome
    #: the original, its regenerated files and its updates, in order, without recalls
    packages: tuple[Package, ...]
    #: those of ``packages`` that were not recalled or cancelled on their own
    in_force: tuple[Package, ...]
    versions: tuple[Package, ...]  #: those of ``packages`` that have content
    version: Package  #: the version in force, whose attachments are the document's
    due_on: date | None
    withdrawals: tuple[Package, ...]  #: the recalls or replacements that determine the outcome
    recipients: tuple[RecipientState, ...]
    #: its sender sent it without this axis and has changed it here, so recipients may be missing
    may_lack_recipients: bool = False
    #: by package, what identifies the attachments of the versions with the first one's DocumentId
    contents: Mapping[UUID, str | None] = field(default_factory=dict)

    @property
    def progress(self) -> DocumentProgress:
        """How far the document has got, over all recipients that the sender still wants."""
        if self.outcome is DocumentOutcome.RECALLED:
            return DocumentProgress.RECALLED
        return summarize_progress(r.delivery.state for r in self.recipients if r.is_wanted)

    def index_recipients(self) -> dict[UUID, RecipientState]:
        """Return the recipients by the ids of their deliveries."""
        return {d.id: recipient for recipient in self.recipients for d in recipient.deliveries}


def derive_document_state(documents: DocumentSet, document: Document) -> DocumentState:
    """Return the current state of a document that has at least one package.

    If ``documents`` was loaded for some offices only, the result is valid for those recipients, and
    its other fields describe what was sent to them.
    """
    reader = DocumentReader(documents, document)
    packages, versions, in_force = reader.packages, reader.versions, reader.in_force
    recipients = tuple(map(reader.derive_recipient, reader.deliveries))
    recipients += reader.derive_unrecorded_recipients()
    outcome, withdrawals = _determine_outcome(documents, reader, recipients)
    sent = (*packages, *withdrawals, *(documents.packages[key] for key in document.change_ids))
    is_foreign = document.is_stub or packages[0].door == VXP_LINK_DOOR
    may_lack_recipients = is_foreign and any(package.door != VXP_LINK_DOOR for package in sent)
    if may_lack_recipients and withdrawals and all(map(is_update, withdrawals)):  # only removals
        outcome, withdrawals = DocumentOutcome.IN_FORCE, ()
    return DocumentState(
        document=document,
        outcome=outcome,
        packages=tuple(packages),
        in_force=tuple(in_force),
        versions=tuple(versions),
        version=[package for package in versions if package in reader.standing][-1],
        due_on=find_due_date(reader.standing),
        withdrawals=withdrawals,
        recipients=recipients,
        may_lack_recipients=may_lack_recipients,
        contents={
            version.id: documents.contents.get(version.id)
            for version in versions
            if version.document_id == versions[0].document_id
        },
    )


def derive_related_states(
    documents: DocumentSet, candidates: Iterable[Document]
) -> list[DocumentState]:
    """Return the states of documents. A recall is represented by the documents that it recalls."""
    states = [derive_document_state(documents, d) for d in candidates if d.package_ids]
    return [state for state in states if not is_recall(state.version)] or states


def show_reported_statuses(
    deliveries: Iterable[Delivery], states: Iterable[DocumentState]
) -> list[Delivery]:
    """Return deliveries with the statuses that readers show for them.

    The delivery that brought the document shows the recipient's furthest status, whichever package
    the status named. The delivery of a recall or update shows the office's answer.
    """
    progress: dict[UUID | None, str] = {}
    answers: dict[tuple[UUID, str], str] = {}
    for recipient in (recipient for state in states for recipient in state.recipients):
        if recipient.status_code in REGISTERED_STATUSES:
            received = (d for d in recipient.deliveries if d.fetched_at or d.status_code)
            progress[next((d.id for d in received), None)] = recipient.status_code
        for request in recipient.requests:
            code = _ANSWER_CODES.get(request.outcome)
            if code and request.kind is not ChangeKind.REPLACE:
                answers[request.package_id, request.office_id] = code

    def show(delivery: Delivery) -> Delivery:
        code = progress.get(delivery.carried_by or delivery.id)
        if code is None and delivery.state is not DeliveryState.REDIRECTED:
            code = answers.get((delivery.package_id, delivery.office_id))
        return replace(delivery, status_code=code) if code else delivery

    return list(map(show, deliveries))


def find_due_date(packages: Iterable[Package]) -> date | None:
    """Return the due date of the last package that has one."""
    return next(filter(None, map(get_due_date, reversed(list(packages)))), None)


def has_arrived(delivery: Delivery) -> bool:
    """Return whether an office has had a delivery, or could have fetched it from its mailbox.

    An office is not answerable for a delivery that is held or parked, that ended as such, or that
    has not passed the national axis.
    """
    if delivery.held_reason in UNREACHED_LINK_CAUSES:
        return delivery.status_code is not None
    if delivery.fetched_at is not None or delivery.status_code is not None:
        return True
    if delivery.state is DeliveryState.EXPIRED:
        is_withheld = delivery.held_reason in {EXPIRED_PARKED_CAUSE, CONTENT_DELETED_CAUSE}
        return delivery.system_id is not None and not is_withheld
    return delivery.state in {*OPEN_STATES, DeliveryState.CONFIRMED, DeliveryState.REFUSED}


class DocumentReader:
    """Derives parts of a document's state on demand, so that a rule need not derive all of it."""

    def __init__(self, documents: DocumentSet, document: Document) -> None:
        self._documents, self._document = documents, document
        self._rows = DocumentRows(documents, document)
        self.packages = self._rows.papers or documents.list_packages(document)
        self.versions = documents.list_versions(document) or self.packages
        self._version_ids = {package.id for package in self.versions}
        self._deliveries: dict[str, dict[UUID, Delivery]] = defaultdict(dict)
        self._addresses: dict[str, dict[str, Wish]] = defaultdict(dict)
        self._requests: dict[str, list[ChangeRequestRecord]] = defaultdict(list)
        self._changes: dict[UUID, dict[str, list[Delivery]]] = {}  #: by change and office
        #: by office, the last withdrawal of a copy that this axis has not delivered
        self._notices: dict[str, Delivery] = {}
        self._misplaced_statuses: dict[str, list[str]] = defaultdict(list)

    @cached_property
    def in_force(self) -> list[Package]:
        """The packages that were not, everywhere, recalled on their own or cancelled."""
        intent, cancelled = self._rows.intent, list_cancelled(self._documents, self._document)
        return [
            package
            for package in self.packages
            if package is self.versions[0]
            or (intent.get_item(package.id) in intent.in_force and package.id not in cancelled)
        ]

    @cached_property
    def standing(self) -> list[Package]:
        """The packages in force, without the texts that were withdrawn in favour of others."""
        if len(self.versions) == 1:
            return self.in_force
        intent, codes = self._rows.intent, self._rows.list_codes()
        indexes = intent.list_standing(codes if self._documents.is_partial else None)
        standing = [p for p in self.in_force if intent.get_item(p.id) in indexes]
        return standing if any(p.id in self._version_ids for p in standing) else self.in_force

    @cached_property
    def deliveries(self) -> Mapping[str, Mapping[UUID, Delivery]]:
        """By recipient and id, the deliveries of the original and the updates, in order."""
        documents, rows = self._documents, self._rows
        sent = {code: self._list_own(code) for code in rows.list_codes()}
        borrowed = self._lend_updates(sent)
        offices = {}
        for code, own in sent.items():
            if texts := self._list_texts(code, [d for d in own if d.id not in borrowed[code]]):
                # An address belongs to the office that first got a version, also after a merger.
                first = next(filter(documents.may_reach_office, texts), texts[0])
                offices[code] = documents.get_carrier(first).office_id
                self._addresses[offices[code]][code] = rows.find_wish(code)
        pairs = [
            (office_id, delivery)
            for code, own in sent.items()
            for delivery in own
            if (office_id := offices.get(code, delivery.office_id)) in self._addresses
        ]
        places = {package.id: place for place, package in enumerate(self.packages)}
        pairs.sort(key=lambda pair: (places[pair[1].package_id], pair[1].position))
        for office_id, delivery in pairs:
            final = documents.get_carrier(delivery)
            self._deliveries[office_id][final.id] = final
            for source in {delivery.id: delivery, final.id: final}.values():
                self._requests[office_id] += documents.list_requests_about(source)
        for code in sent if len(rows.packages) > 1 or self._document.is_stub else ():
            for delivery in rows.list_deliveries(code):
                if not self._assign_notice(delivery) and not rows.is_paper(delivery.package_id):
                    self._assign_change(offices.get(code, delivery.office_id), delivery)
        return dict(self._deliveries)

    def _list_own(self, code: str) -> list[Delivery]:
        """Return an address's deliveries, without its removals and what has gone elsewhere."""
        documents, rows, wish = self._documents, self._rows, self._rows.find_wish(code)
        removals = {c.item for c in wish.changes if c.is_withdrawal} - wish.given
        own = rows.list_papers(code) if rows.papers else rows.list_deliveries(code)
        return [
            delivery
            for delivery in own
            if documents.get_carrier(delivery).state is not DeliveryState.REDIRECTED
            and not (rows.papers and rows.intent.get_item(delivery.package_id) in removals)
        ]

    def _lend_updates(self, sent: dict[str, list[Delivery]]) -> dict[str, set[UUID]]:
        """Add the updates that reach an address's copy under another address, such as a successor.

        Return them by that other address, which they alone do not make a recipient.
        """
        documents, borrowed = self._documents, defaultdict[str, set[UUID]](set)
        for code, own in sent.items() if len(self.packages) > 1 else ():
            wish = self._rows.find_wish(code)
            for change in (c for c in wish.changes if c.kind is ChangeKind.UPDATE and own):
                key = change.statement.package_id
                other = documents.find_delivery_to(key, find_notice_code(change, code))
                if other and other.state is DeliveryState.REDIRECTED and not other.carried_by:
                    copies = documents.list_deliveries([documents.packages[key]])
                    other = next((d for d in copies if d.redirect_of == other.id), None)
                if other and other.address != code and documents.may_reach_office(own[0]):
                    own.append(other)
                    if wish.is_wanted:
                        borrowed[other.address].add(other.id)
        return borrowed

    def _list_texts(self, code: str, own: list[Delivery]) -> list[Delivery]:
        """Return the deliveries that make an address a recipient."""
        original = self.versions[0]
        texts = [delivery for delivery in own if delivery.package_id in self._version_ids]
        # A national document may have reached the office without this axis.
        is_partial = is_update(original) or original.door == VXP_LINK_DOOR
        is_added = any(d.kind is DecisionKind.ADD for d in self._rows.intent.wishes[code].decisions)
        return texts or (own if is_partial or is_added else [])

    def is_wanted(self, office_id: str) -> bool:
        """Return whether the sender wants one of the recipients in ``deliveries`` to have it."""
        return any(wish.is_wanted is not False for wish in self._addresses[office_id].values())

    def list_withdrawals(self, office_id: str) -> list[Change]:
        """Return the withdrawals that keep the document from a recipient."""
        return [change for wish in self._addresses[office_id].values() for change in wish.standing]

    def _assign_notice(self, notice: Delivery) -> bool:
        """Assign a delivery if it withdraws a copy that this axis has not delivered."""
        request, package = self._documents.find_own_withdrawal(notice), self._get_package(notice)
        is_moved = self.packages[0].door == VXP_LINK_DOOR != package.door
        if request is None or not (is_moved or is_update(package)):
            return False
        known = self._notices.get(notice.office_id, notice), notice
        self._notices[notice.office_id] = max(known, key=lambda d: self._get_package(d).received_at)
        self._requests[notice.office_id].append(request)
        return True

    def _assign_change(self, office_id: str, delivery: Delivery) -> None:
        """Assign what an office has reported about its copy of a recall or replacement."""
        change = self._documents.packages[delivery.package_id]
        own = map(self._get_package, self._deliveries.get(office_id, {}).values())
        if all(package.received_at > change.received_at for package in own):
            return  # a change affects only what the axis received before it
        self._requests[office_id] += [
            request
            for request in self._documents.list_requests_about(delivery)
            if request.package_id == change.id and request.answered_at is not None
        ]
        # Earlier releases stored a document's statuses with a recall that had the same name.
        is_namesake = (change.document_id, change.sign) == (
            self._document.name,
            self._document.sign,
        )
        if is_namesake and is_recall(change) and delivery.status_code in REGISTERED_STATUSES:
            self._misplaced_statuses[office_id].append(delivery.status_code)

    def derive_recipient(self, office_id: str) -> RecipientState:
        """Return the state of one of the recipients in ``deliveries``."""
        documents, deliveries = self._documents, list(self._deliveries[office_id].values())
        versions = [d for d in deliveries if d.package_id in self._version_ids] or deliveries
        is_wanted = self.is_wanted(office_id)
        former = self._list_former_versions(versions, is_wanted=is_wanted)
        first, versions = versions[0], versions[len(former) :]
        reported = (delivery.status_code for delivery in deliveries if delivery not in former)
        registered = [code for code in reported if code in REGISTERED_STATUSES]
        if any(delivery.fetched_at for delivery in versions):
            registered += self._misplaced_statuses[office_id]
        status_code = max(registered, default=None)
        # Status 02 returns the document, with every version that was sent up to then. An office
        # that refuses a later update keeps the document.
        refusals = [
            (documents.refused_at.get(delivery.id, delivery.routed_at), delivery)
            for delivery in versions
            if delivery.status_code == REFUSED_STATUS and not status_code
            if not any(map(documents.has_fetched, versions[: versions.index(delivery)]))
            or not is_update(self._get_package(delivery))
        ]
        refusals += [  # the status may have named a withdrawn version with the same DocumentId
            (at, delivery)
            for delivery in former
            if (at := documents.refused_at.get(delivery.id)) and at > versions[-1].routed_at
            if not status_code
        ]
        refused_at, refusal = max(refusals, key=itemgetter(0), default=(None, None))
        current = [
            delivery
            for delivery in versions
            if (refused_at is None or delivery.routed_at >= refused_at)
            and delivery.status_code != REFUSED_STATUS
        ]
        reception, decisive = self._determine_reception(
            current if current or refusal else versions, refusal, is_wanted=is_wanted
        )
        if reception is ReceptionState.RETURNED:
            status_code = REFUSED_STATUS
        expected = [
            d for d in versions if not self._is_withdrawn(office_id, d) and not is_cancelled(d)
        ] or versions[:1]
        return RecipientState(
            office_id=office_id,
            addresses=tuple(self._addresses[office_id]),
            is_wanted=is_wanted,
            reception=reception,
            version=self._get_package(decisive) if reception is ReceptionState.RECEIVED else None,
            expected_version=self._get_package(expected[-1]) if is_wanted else None,
            status_code=status_code
            or next((d.status_code for d in current if d.status_code), None),
            due_on=self._find_due_date(office_id, deliveries),
            requests=self._summarize_requests(office_id, first),
            delivery=decisive,
            deliveries=tuple(deliveries),
            restarted_at=min(self._get_package(d).received_at for d in versions)
            if former
            else None,
        )

    def _list_former_versions(self, versions: list[Delivery], *, is_wanted: bool) -> list[Delivery]:
        """Return the first versions, after whose withdrawal an office has started afresh.

        If it has not answered the withdrawal, its status about the last version shows that.
        """
        documents, last = self._documents, versions[-1]

        def is_former(delivery: Delivery) -> bool:
            at = self._get_package(last).received_at
            requests = documents.list_withdrawals(delivery)
            earlier = [r for r in requests if documents.packages[r.package_id].received_at < at]
            if documents.is_given_back(delivery):
                return is_wanted or bool(earlier)
            is_asked = any(
                r.outcome is ChangeOutcome.PENDING and not r.cancelled_at for r in earlier
            )
            return is_asked and last.status_code is not None

        return list(takewhile(is_former, versions[:-1]))

    def derive_unrecorded_recipients(self) -> tuple[RecipientState, ...]:
        """Return the offices that are known only from a withdrawal, and from their answers."""
        known, states = self.deliveries, []
        for office_id, notice in self._notices.items():
            if office_id in known:
                continue
            requests = self._summarize_requests(office_id, notice)
            reception = _RECEPTION_BY_ANSWER.get(requests[-1].outcome, ReceptionState.UNKNOWN)
            states.append(
                RecipientState(
                    office_id=office_id,
                    addresses=(notice.address,),
                    is_wanted=False,
                    reception=reception,
                    version=None,
                    expected_version=None,
                    status_code=None,
                    due_on=None,
                    requests=requests,
                    delivery=notice,
                    deliveries=(notice,),
                )
            )
        return tuple(states)

    def _determine_reception(
        self, versions: Sequence[Delivery], refusal: Delivery | None, *, is_wanted: bool
    ) -> tuple[ReceptionState, Delivery]:
        documents = self._documents
        kept = [d for d in reversed(versions) if not documents.is_given_back(d)]
        for delivery in kept:
            is_reported = delivery.status_code not in {None, REFUSED_STATUS}
            is_reported &= not documents.may_have_only_update(delivery)
            is_kept = delivery.held_reason == SUPERSEDED_CAUSE  # a repetition became needless
            answers = (request.outcome for request in documents.list_withdrawals(delivery))
            is_kept |= ChangeOutcome.REFUSED in answers  # or the office has declined to return it
            is_kept &= documents.keeps_former_copy(delivery)
            if delivery.state is DeliveryState.CONFIRMED or is_reported or is_kept:
                return ReceptionState.RECEIVED, delivery
        for delivery in kept:
            if delivery.state in OPEN_STATES:
                return ReceptionState.IN_TRANSIT, delivery
        for delivery in reversed(kept):  # the oldest is the one that the others wait for
            if delivery.state in {DeliveryState.HELD, DeliveryState.PARKED}:
                return ReceptionState.STUCK, delivery
        if refusal is not None and not kept:
            return ReceptionState.RETURNED, refusal
        if doubtful := [d for d in reversed(versions) if not is_wanted and self._is_in_doubt(d)]:
            reported = next((d for d in doubtful if d.status_code), None)
            reception = ReceptionState.RECEIVED if reported else ReceptionState.UNKNOWN
            return reception, reported or doubtful[0]
        if len(kept) < len(versions) and not is_wanted:  # it has given back all that it got
            kept = list(filter(has_arrived, kept))
        if kept and (is_wanted or kept[0].fetched_at is not None):
            return ReceptionState.FAILED, kept[0]
        return ReceptionState.RECALLED, versions[-1]

    def _is_in_doubt(self, delivery: Delivery) -> bool:
        """Return whether an office may have kept a withdrawn package from before a restore."""
        outcomes = {r.outcome for r in self._documents.list_current_withdrawals(delivery)}
        is_abandoned = delivery.state in ABANDONED_STATES and delivery.fetched_at is None
        return ChangeOutcome.AGREED not in outcomes and (
            delivery.held_reason == UNKNOWN_RECEPTION_CAUSE
            or ChangeOutcome.UNKNOWN in outcomes
            or (is_abandoned and ChangeOutcome.REFUSED in outcomes)
        )

    def _is_withdrawn(self, office_id: str, delivery: Delivery, **options: bool) -> bool:
        """Return whether a copy is withdrawn, and no other address of the office still needs it."""
        if not self._documents.is_withdrawn(delivery, **options):
            return False
        item = self._rows.intent.get_item(delivery.package_id)
        return all(item not in wish.papers for wish in self._addresses[office_id].values())

    def _find_due_date(self, office_id: str, deliveries: Sequence[Delivery]) -> date | None:
        documents = self._documents
        standing = {
            delivery.package_id
            for delivery in deliveries
            if has_arrived(delivery)
            and not self._is_withdrawn(office_id, delivery, unless_declined=True)
        }
        # Earlier releases did not deliver the update that added an office and set its due date.
        added_by = documents.get_address(deliveries[0]).added_by
        if standing and added_by and all(d.package_id != added_by for d in deliveries):
            standing.add(added_by)
        return find_due_date(package for package in self.packages if package.id in standing)

    def _summarize_requests(self, office_id: str, first: Delivery) -> tuple[RequestState, ...]:
        by_change: dict[UUID, list[ChangeRequestRecord]] = defaultdict(list)
        for request in self._requests[office_id]:
            by_change[request.package_id].append(request)
        states = []
        for records in by_change.values():
            main = min(records, key=lambda record: _OUTCOME_PRECEDENCE.index(record.outcome))
            is_stopping = main.kind in STOPPING_CHANGE_KINDS
            targets = [self._documents.packages[record.target_package_id] for record in records]
            concerns_update = is_stopping and all(
                is_update(target) and target.id not in {first.package_id, main.package_id}
                for target in targets
            )
            sent = self._list_change_deliveries(main)
            is_reached = main.answered_at or any(d.confirmed_at or d.status_code for d in sent)
            # A status shows that the office has the package, so that only its answer is missing.
            is_held = main.outcome is ChangeOutcome.UNKNOWN and any(
                self._documents.get_delivery(record.delivery_id).status_code for record in records
            )
            states.append(
                RequestState(
                    package_id=main.package_id,
                    office_id=main.office_id,
                    kind=main.kind,
                    outcome=ChangeOutcome.PENDING if is_held else main.outcome,
                    asked_at=main.asked_at,
                    answered_at=main.answered_at,
                    concerns_update=concerns_update,
                    is_overridden=all(record.cancelled_at for record in records),
                    is_delivered=not sent or any(map(has_arrived, sent)),
                    awaited=sent[-1] if sent and not is_reached else None,
                    is_withdrawn=bool(sent)
                    and not is_stopping
                    and all(self._documents.is_withdrawn(d, unless_declined=True) for d in sent),
                )
            )
        return tuple(sorted(states, key=lambda state: (state.asked_at, state.package_id)))

    def _list_change_deliveries(self, request: ChangeRequestRecord) -> list[Delivery]:
        """Return the known deliveries that bring a change to the office that it asks."""
        documents, key = self._documents, request.package_id
        if key not in self._changes and key in documents.packages:
            by_office = self._changes[key] = defaultdict(list)
            for delivery in documents.list_deliveries([documents.packages[key]]):
                by_office[delivery.office_id].append(documents.get_carrier(delivery))
        return self._changes.get(key, {}).get(request.office_id, [])

    def _get_package(self, delivery: Delivery) -> Package:
        return self._documents.packages[delivery.package_id]


def _determine_outcome(
    documents: DocumentSet, reader: DocumentReader, recipients: Sequence[RecipientState]
) -> tuple[DocumentOutcome, tuple[Package, ...]]:
    """Return a document's outcome, and the recalls or replacements that determine it."""
    wanted = [recipient for recipient in recipients if recipient.is_wanted]
    replacements = [
        {r.package_id for r in recipient.requests if r.kind is ChangeKind.REPLACE}
        for recipient in wanted
    ]
    standing = {
        key
        for key in set[UUID]().union(*replacements)
        if key in documents.packages
        and not all(
            documents.is_withdrawn(delivery) or is_cancelled(documents.get_carrier(delivery))
            for delivery in documents.list_deliveries([documents.packages[key]])
            if documents.get_carrier(delivery).state is not DeliveryState.REDIRECTED
        )
    }
    changes = set[UUID]()
    for recipient in (recipient for recipient in recipients if not recipient.is_wanted):
        withdrawals = reader.list_withdrawals(recipient.office_id)
        recalls = [change for change in withdrawals if change.is_recall]
        decisive = recalls or ([] if wanted else withdrawals)
        changes.update(change.statement.package_id for change in decisive[-1:])
    notices = (documents.packages[r.delivery.package_id] for r in recipients if not r.is_wanted)
    changes.update(package.id for package in notices if is_recall(package))
    if wanted and all(standing.intersection(keys) for keys in replacements):
        outcome, changes = DocumentOutcome.REPLACED, standing
    elif recipients and not wanted:
        outcome = DocumentOutcome.RECALLED
    else:
        outcome = DocumentOutcome.PARTLY_RECALLED if changes else DocumentOutcome.IN_FORCE
    packages = (documents.packages[key] for key in changes if key in documents.packages)
    return outcome, tuple(sorted(packages, key=lambda package: package.received_at))
