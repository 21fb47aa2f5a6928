"""Tell for each recipient of a document whether it has it, why not, and whom to call."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.bilingual import localize
from axis.delivery.document_state import (
    DocumentState,
    ReceptionState,
    RecipientState,
)
from axis.delivery.model.document import is_update
from axis.delivery.model.status_rules import STOPPING_CHANGE_KINDS, UNANSWERED_OUTCOMES, ChangeKind
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.causes import (
    RETURNED_CAUSE,
    UNANSWERED_CAUSE,
    DeliveryExplanation,
    ResponsibleParty,
)
from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.delivery.transport.states import FINAL_STATES, DeliveryState
from axis.delivery.visibility import DocumentScope
from axis.directory.reach import SystemReachability
from axis.directory.snapshot import Directory
from axis.errors import Lang
from axis.formats.periods import describe_time
from axis.services.deliveries.explanations import explain_cause
from axis.services.documents.history import find_failure_reasons
from axis.services.documents.samples import RecipientSampler
from axis.services.offices.locations import find_office_contact, get_office_snapshot
from axis.services.search.selection import SelectionResolver
from axis.services.search.unrouted import UnroutedPackage
from axis.services.status.outcome import (
    RECEPTION_LABELS,
    describe_downloads,
    describe_recipient,
)
from axis.settings import Settings
from axis.store.directory import load_directory_part
from axis.store.engine import read_transaction
from axis.store.search import find_returns

if TYPE_CHECKING:
    from axis.services.systems.reachability import SystemConnection

_OFFLINE: Final = localize("offline since {}")
_SEEN: Final = localize("last seen {}")
_BY_REDIRECTION: Final = localize("by redirection")
_RECALL_UNREACHED: Final = localize("the recall has not reached the recipient ({})")
_UPDATE_UNREACHED: Final = localize("the update has not reached the recipient ({})")
_RECALL_AGAIN: Final = localize(
    "the sender should call the recipient, and submit the same recall package again"
)
_NEVER: Final = localize("has never received anything")
#: A stream of many documents forgets the offices that it has looked up beyond this number.
_MAX_CACHED_OFFICES: Final = 50_000


class OfficeCard(NamedTuple):
    """An office with the contact to call, which may be that of a parent office."""

    code: str
    name: str = ""
    phone: str = ""
    email: str = ""
    contact_of: str = ""  #: the name of that parent office


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientReport:
    """Where a document stands at one recipient."""

    address: str  #: as the sender wrote it
    reception: ReceptionState
    text: str  #: the reception with the recipient's status and answers
    delivery: Delivery | None = None  #: the delivery that explains it; None if there is none yet
    delivery_ids: Collection[UUID] = ()  #: all its deliveries of the document
    status_code: str | None = None
    is_wanted: bool = True  #: false if the sender has recalled the document from it
    is_lacking: bool = False  #: it should have the version in force, and does not
    is_pending: bool = False  #: it lacks it, and can still get it without the sender
    why: DeliveryExplanation | None = None  #: set if somebody should know or do something
    detail: str = ""  #: its connection, or the reason that it or an operator has given
    due_at: datetime | None = None
    is_overdue: bool = False
    awaited_recall: Delivery | None = None  #: it must answer this, but has not received it
    is_outdated: bool = False  #: it will not get the document, and was sent a replacement
    count: int = 1  #: in a sample, the number of recipients that it stands for

    @property
    def missing(self) -> Delivery | None:
        """The delivery of the version or the recall that the office still needs."""
        if self.is_outdated:
            return None
        return self.delivery if self.is_lacking else self.awaited_recall

    @property
    def has_earlier_version(self) -> bool:
        """Whether the office has the document, but lacks the update in force."""
        return self.is_lacking and self.reception is ReceptionState.RECEIVED

    @property
    def has_problem(self) -> bool:
        """Whether it is overdue, or will not get the document without somebody's help."""
        is_moving = self.reception in {ReceptionState.IN_TRANSIT, ReceptionState.RECEIVED}
        is_needed = self.is_lacking and not self.is_outdated
        return is_needed and (self.is_overdue or not (is_moving and self.is_pending))


@dataclass
class RecipientReporter:
    """Reports on recipients at one moment. Its methods raise ``DatabaseUnavailableError``."""

    engine: sa.Engine
    settings: Settings
    now: datetime
    lang: Lang
    directory: Directory | None = None  #: without it, only the offices that are needed are loaded
    _cards: dict[str, OfficeCard] = field(default_factory=dict)
    _connections: dict[bool, Mapping[str, SystemConnection]] = field(default_factory=dict)

    def report(self, states: Sequence[DocumentState]) -> list[list[RecipientReport]]:
        """Return the reports on each document's recipients, in the sender's order."""
        reports = [[self._assess(each, state) for each in state.recipients] for state in states]
        lacking = [report.missing for group in reports for report in group if report.missing]
        if not lacking:
            return reports
        # Most documents have arrived, and the code that explains delays is slow to import.
        from axis.services.deliveries.unconfirmed import explain_unconfirmed_deliveries

        why = explain_unconfirmed_deliveries(self.engine, lacking, now=self.now, lang=self.lang)
        reasons = find_failure_reasons(self.engine, lacking)
        with read_transaction(self.engine) as connection:
            answered = {each.id: each.package_id for each in lacking if each.status_code}
            returns = find_returns(connection, set(answered.values()), delivery_ids=answered)
        reasons |= {key: text for (_, key), text in returns.items()}
        return [[self._explain(report, why, reasons) for report in group] for group in reports]

    def create_sampler(self, each: int, scope: DocumentScope | None) -> RecipientSampler:
        """Return a sampler for a page that names this many recipients in the same state."""
        late = self._deadlines.compute_thresholds(self.now)
        return RecipientSampler(each=each, late=late, scope=scope)

    def report_unrouted(self, unrouted: UnroutedPackage) -> list[RecipientReport]:
        """Return the reports on the recipients to which a package has no deliveries."""
        reception = ReceptionState.STUCK if unrouted.is_open else ReceptionState.FAILED
        why, late = unrouted.explain(self.lang), self._deadlines.compute_thresholds(self.now)
        if why.owner is ResponsibleParty.AXIS:
            reception = ReceptionState.IN_TRANSIT
        return [
            RecipientReport(
                address=code,
                reception=reception,
                text=RECEPTION_LABELS[reception].in_language(self.lang),
                is_lacking=True,
                is_pending=unrouted.is_open,
                why=why,
                is_overdue=unrouted.is_overdue(late),
            )
            for code in unrouted.recipients
        ]

    def _assess(self, recipient: RecipientState, state: DocumentState) -> RecipientReport:
        delivery = _find_missing_delivery(recipient)
        is_pending = delivery is not None and delivery.state not in FINAL_STATES
        is_pending &= recipient.reception is not ReceptionState.RETURNED
        due_at = None
        if delivery is not None and is_pending:
            due_at = self._deadlines.compute_deadline(delivery.lane, delivery.routed_at)
        asked = [
            request
            for request in recipient.requests
            if request.kind in STOPPING_CHANGE_KINDS and request.outcome in UNANSWERED_OUTCOMES
        ]
        is_replaced = any(
            request.kind is ChangeKind.REPLACE and not request.is_withdrawn
            for request in recipient.requests
        )
        text = describe_recipient(recipient, state, self.lang)
        if recipient.delivery.redirect_of is not None:
            text += f"; {_BY_REDIRECTION.in_language(self.lang)}"
        return RecipientReport(
            address=recipient.addresses[0],
            reception=recipient.reception,
            text=text,
            delivery=delivery or recipient.delivery,
            delivery_ids=[each.id for each in recipient.deliveries],
            status_code=recipient.status_code,
            is_wanted=recipient.is_wanted,
            is_lacking=delivery is not None,
            is_pending=is_pending,
            why=explain_cause(UNANSWERED_CAUSE, self.lang) if asked else None,
            awaited_recall=next((r.awaited for r in asked if r.awaited), None),
            is_outdated=is_replaced and delivery is not None and not is_pending,
            due_at=due_at,
            count=recipient.count,
            is_overdue=due_at is not None and due_at <= self.now,
        )

    def _explain(
        self,
        report: RecipientReport,
        why: Mapping[UUID, DeliveryExplanation],
        reasons: Mapping[UUID, str],
    ) -> RecipientReport:
        delivery = report.missing
        if delivery is None or not (report.is_lacking or delivery.id in why):
            return report
        reason, detail = why.get(delivery.id), reasons.get(delivery.id, "")
        if reason is None or (report.is_lacking and report.reception is ReceptionState.RETURNED):
            reason = explain_cause(RETURNED_CAUSE, self.lang)
        elif delivery.held_reason is None and reason.owner is ResponsibleParty.RECEIVER:
            detail = self.describe_connection(delivery.system_id or "")
        if report.has_earlier_version or not report.is_lacking:
            unreached = _UPDATE_UNREACHED if report.is_lacking else _RECALL_UNREACHED
            text = unreached.in_language(self.lang).format(reason.summary or reason.text)
            reason = replace(reason, text=text, summary="")
        if not report.is_lacking and reason.owner is ResponsibleParty.SENDER:
            # Sending the document again would undo the recall.
            reason = replace(reason, next=_RECALL_AGAIN.in_language(self.lang))
        details = [] if detail in reason.text else [detail]
        details += describe_downloads(delivery, self.lang)
        return replace(report, why=reason, detail="; ".join(details))

    def describe_connection(self, system_id: str) -> str:
        """Return since when a system is offline, or when it was last seen."""
        state = self._load_connections(with_backlog=False).get(system_id)
        if state is None or state.heard_at is None:
            return _NEVER.in_language(self.lang)
        reach = state.reach
        if reach is SystemReachability.UNKNOWN:
            reach = self._load_connections(with_backlog=True).get(system_id, state).reach
        template = _OFFLINE if reach is SystemReachability.SILENT else _SEEN
        when = describe_time(state.heard_at, self.now, self.lang)
        return template.in_language(self.lang).format(when)

    def preload(self, packages: Iterable[Package], reports: Iterable[RecipientReport]) -> None:
        """Load the senders of some packages and some recipients together."""
        senders = ((package.sender_office, package.sender) for package in packages)
        self.look_up((*senders, *map(_get_office_key, reports)))

    def list_cards(self, reports: Sequence[RecipientReport]) -> list[OfficeCard]:
        """Return the office that receives for each recipient."""
        return self.look_up(map(_get_office_key, reports))

    def look_up(self, offices: Iterable[tuple[str | None, str | None]]) -> list[OfficeCard]:
        """Return offices by their ids, or else by their codes."""
        if len(self._cards) > _MAX_CACHED_OFFICES:
            self._cards.clear()
        wanted = [(office_id or f" {code or ''}", code or "") for office_id, code in offices]
        if new := {key: code for key, code in wanted if key not in self._cards}:
            directory = self.directory
            if directory is None:
                codes = [code for key, code in new.items() if key.startswith(" ") and code]
                with read_transaction(self.engine) as connection:
                    directory = load_directory_part(connection, new, codes=codes, is_brief=True)
            self._cards |= {key: self._build_card(directory, key, c) for key, c in new.items()}
        return [self._cards[key] for key, _ in wanted]

    def _build_card(self, directory: Directory, office_id: str, code: str) -> OfficeCard:
        if directory.get_record(office_id) is None:
            if not (holders := directory.get_code_holders(code)):
                return OfficeCard(code)
            office_id = holders[-1].office_id
        place = get_office_snapshot(directory, office_id, at=self.now)
        contact = find_office_contact(directory, place, self.now)
        if contact is None:
            return OfficeCard(place.code, place.name)
        parent = contact.office_id != office_id and directory.get_office(
            contact.office_id, self.now
        )
        return OfficeCard(
            place.code, place.name, contact.phone, contact.email, parent.name if parent else ""
        )

    @cached_property
    def _deadlines(self) -> DeliveryDeadlines:
        return DeliveryDeadlines.from_settings(self.settings)

    def _load_connections(self, *, with_backlog: bool) -> Mapping[str, SystemConnection]:
        from axis.services.systems.reachability import load_system_connections

        if with_backlog not in self._connections:
            with read_transaction(self.engine) as connection:
                self._connections[with_backlog], _ = load_system_connections(
                    connection, self.settings.clock, self.now, with_backlog=with_backlog
                )
        return self._connections[with_backlog]


def create_reporter(resolver: SelectionResolver) -> RecipientReporter:
    """Return a reporter for the same moment and language as a resolver."""
    return RecipientReporter(
        resolver.engine, resolver.settings, resolver.now, resolver.lang, resolver.directory
    )


def _get_office_key(report: RecipientReport) -> tuple[str | None, str]:
    return report.delivery.office_id if report.delivery else None, report.address


def _find_missing_delivery(recipient: RecipientState) -> Delivery | None:
    """Return the delivery that should have brought a recipient the version in force."""
    expected = recipient.expected_version
    if expected is None or recipient.reception is ReceptionState.RECALLED:
        return None
    if recipient.reception is not ReceptionState.RECEIVED:
        return recipient.delivery
    if recipient.version == expected or not is_update(expected):
        return None
    own = [delivery for delivery in recipient.deliveries if delivery.package_id == expected.id]
    has_it = any(d.state is DeliveryState.CONFIRMED or d.status_code for d in own)
    return None if has_it or not own else own[-1]
