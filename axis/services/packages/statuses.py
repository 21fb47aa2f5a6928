"""Apply status packages to the deliveries that they refer to, or refuse them."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa
from msgspec import structs

from axis.delivery.admission.admit import EDXML_TYPES, Admission
from axis.delivery.documents import Addressed, reached
from axis.delivery.status_rules import ANSWERS, UNREGISTERED, Effect, Kind, Outcome, Request
from axis.delivery.statuses import FROM_SENDER, Meaning, relate
from axis.delivery.transitions import INSTANT
from axis.delivery.values import Delivery
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import DocumentId, StatusEnvelope
from axis.errors import AxisError
from axis.ledger.entry import Sealer
from axis.services.packages.change_requests import request_change, with_holders
from axis.services.packages.records import write_accepted, write_refused
from axis.services.packages.validation import ValidatedPackage
from axis.store.addressed import addressed_under, with_updates
from axis.store.deliveries import lock_deliveries, save_deliveries
from axis.store.recording import Records
from axis.store.requests import (
    RequestRecord,
    add_requests,
    answer_requests,
    end_requests,
    requests_among,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Answered:
    """The change requests that a status package answers, with their outcome."""

    requests: tuple[Request, ...]
    outcome: Outcome
    by_package: UUID


class Statuses:
    """The status packages of one batch, and the state of the deliveries that they refer to."""

    def __init__(
        self,
        deliveries: dict[UUID, Delivery],
        addressed: dict[str, list[Addressed]],
        requests: list[RequestRecord],
        *,
        sealer: Sealer,
        types: TypeRegistry | None,
        now: datetime,
    ) -> None:
        self._types = types
        self.records: list[Records] = []
        self.stopped: set[UUID] = set()
        self._early: list[ValidatedPackage] = []
        self._deliveries = deliveries
        self._before = dict(deliveries)
        self._addressed = addressed
        self._requests = requests
        self._asked: list[RequestRecord] = []
        self._answered: list[Answered] = []
        self._sealer = sealer
        self._now = now

    def write_early(self) -> None:
        """Apply the statuses that arrived before the registration (03) in the same batch.

        Some systems report 03, 04 and 05 simultaneously on separate connections.
        """
        early, self._early = self._early, []
        for validated in sorted(early, key=lambda package: _status_of(package).status_code.value):
            self.write(validated, is_last=True)

    def write(self, judged: ValidatedPackage, *, is_last: bool = False) -> None:
        """Apply one status package on top of the earlier statuses of the batch."""
        status, admission = _status_of(judged), judged.admission
        if self.records:
            self._now += INSTANT
        assert admission is not None  # noqa: S101
        document_id = status.response_for.name
        try:
            self._demand_used(status.status_code.value, document_id)
            meaning = relate(
                status_code=status.status_code.value,
                document_id=document_id,
                reporter=status.sender.organ_id,
                reporter_office=admission.sender_office,
                target=_target(judged),
                deliveries=[self._now_of(d) for d in self._addressed.get(document_id, ())],
                inherited=judged.inherited,
                requests=self._asked_of(document_id, {admission.sender_office, *judged.inherited}),
                sign=status.response_for.code,
                received_at=judged.notice.received_at,
            )
        except AxisError as error:
            if error.code == UNREGISTERED and not is_last:
                self._early.append(judged)
                return
            self.records.append(write_refused(judged, error.refusal, self._sealer, now=self._now))
            return
        about = self._deliveries[meaning.delivery_id]
        concerned = [
            (Kind.TAKE_BACK, self._deliveries[target.delivery_id]) for target in meaning.asks
        ]
        request_offices: Mapping[str, str] = {}
        if concerned:
            admission, request_offices = with_holders(admission, concerned, judged.offices)
        record = write_accepted(
            judged,
            _naming(admission, status, self._document_of(meaning, document_id)),
            self._sealer,
            about=meaning,
            follows=about.last_entry,
            now=self._now,
        )
        if record.about is not None:
            about = replace(about, last_entry=record.about[1])
        if meaning.effect is Effect.ADVANCE and meaning.request is None and not meaning.asks:
            about = replace(about, status_code=status.status_code.value)
        self._deliveries[about.id] = about
        if meaning.request is not None and meaning.effect is Effect.ADVANCE:
            self._answer(judged, meaning, status.status_code.value)
        record = self._ask_back(judged, meaning, record, request_offices)
        self.records.append(record)

    def _document_of(self, meaning: Meaning, name: str) -> DocumentId:
        """Return the DocumentId of the document that a status refers to by ``name``."""
        documents = self._addressed.get(name, ())
        return DocumentId(
            next((d.document_id for d in documents if d.package_id == meaning.package_id), name)
        )

    def _demand_used(self, status_code: str, document_id: str) -> None:
        """Check that the message type of the referenced document uses a status code.

        Raises:
            AxisError: ``type.status-not-used``: the type does not use this status.
        """
        for about in self._addressed.get(document_id, ())[:1]:
            if self._types is None:
                continue
            rules = self._types.named(about.type)
            if not any(status_code in rule.statuses for rule in rules):
                used = sorted({code for rule in rules for code in rule.statuses})
                raise AxisError(
                    "type.status-not-used",
                    got=status_code,
                    type=about.type,
                    expected=", ".join(used) or "–",
                )

    def apply(self, connection: sa.Connection) -> None:
        """Write the changed deliveries and requests; the packages are written already."""
        changed = [d for key, d in self._deliveries.items() if d != self._before[key]]
        save_deliveries(connection, sorted(changed, key=lambda d: d.id))
        add_requests(connection, self._asked)
        end_requests(connection, [self._deliveries[key] for key in self.stopped])
        for answered in self._answered:
            answer_requests(
                connection,
                answered.requests,
                outcome=answered.outcome,
                at=self._now,
                by_package=answered.by_package,
            )

    def _ask_back(
        self,
        validated: ValidatedPackage,
        meaning: Meaning,
        record: Records,
        request_offices: Mapping[str, str],
    ) -> Records:
        """Apply a take-back request (status 13) to the deliveries of a document.

        Deliveries that were not fetched are stopped. The other offices receive a change request.
        """
        entries = list(record.entries)
        for target in meaning.asks:
            delivery = self._deliveries[target.delivery_id]
            result = request_change(
                delivery,
                kind=Kind.TAKE_BACK,
                by_package=validated.notice.package_id,
                sealer=self._sealer,
                now=self._now,
                office_id=request_offices.get(delivery.office_id),
            )
            self._deliveries[target.delivery_id] = result.delivery
            self._asked.append(result.request)
            self._requests.append(result.request)
            entries.append(result.entry)
            if result.request.outcome is Outcome.STOPPED:
                self.stopped.add(target.delivery_id)
        return replace(record, entries=tuple(entries))

    def _answer(self, validated: ValidatedPackage, meaning: Meaning, status_code: str) -> None:
        assert meaning.request is not None  # noqa: S101
        outcome = Outcome.AGREED if status_code == "15" else Outcome.REFUSED
        matching = [
            known
            for known in self._requests
            if known.office_id in _speaks_for(validated)
            and known.outcome is Outcome.PENDING
            and (
                known.package_id == meaning.request.package_id
                or (
                    known.target_package_id in meaning.document
                    and known.request.goes_with(meaning.request)
                )
            )
        ]
        self._requests = [
            replace(known, outcome=outcome) if known in matching else known for known in self._requests
        ]
        self._answered.append(
            Answered(
                requests=tuple(known.request for known in matching),
                outcome=outcome,
                by_package=validated.notice.package_id,
            )
        )

    def _now_of(self, addressed: Addressed) -> Addressed:
        known = self._deliveries.get(addressed.delivery_id)
        if known is None:
            return addressed
        return replace(
            addressed,
            state=known.state,
            status_code=known.status_code,
            fetched=known.fetched_at is not None,
        )

    def _asked_of(self, document_id: str, offices: Collection[str]) -> list[Request]:
        packages = {delivery.package_id for delivery in self._addressed.get(document_id, ())}
        return [
            known.request
            for known in self._requests
            if known.office_id in offices
            and (known.package_id in packages or known.target_package_id in packages)
        ]


def write_statuses(
    connection: sa.Connection,
    judged: Sequence[ValidatedPackage],
    sealer: Sealer,
    *,
    types: TypeRegistry | None,
    now: datetime,
) -> Statuses:
    """Return the effects of the admitted status packages of a batch; nothing is written yet."""
    addressed: dict[str, list[Addressed]] = {}
    requests: list[RequestRecord] = []
    if judged:
        wanted: dict[str, set[str]] = {}
        for package in judged:
            name = _status_of(package).response_for.name
            wanted.setdefault(name, set()).update(_senders(package))
        document_types = (types or EDXML_TYPES).roles.papers
        with_requests = {
            _status_of(package).response_for.name
            for package in judged
            if _status_of(package).status_code.value in {*FROM_SENDER, *ANSWERS}
        }
        found = addressed_under(connection, wanted, papers=document_types)
        addressed = with_updates(connection, found, {name: wanted[name] for name in with_requests})
        if any(_status_of(package).status_code.value in ANSWERS for package in judged):
            packages = {
                delivery.package_id for deliveries in addressed.values() for delivery in deliveries
            }
            requests = requests_among(connection, packages, lock=True)
    deliveries = lock_deliveries(connection, _touched(judged, addressed, requests))
    statuses = Statuses(deliveries, addressed, requests, sealer=sealer, types=types, now=now)
    for package in judged:
        statuses.write(package)
    statuses.write_early()
    return statuses


def _touched(
    validated: Sequence[ValidatedPackage],
    addressed: dict[str, list[Addressed]],
    requests: Sequence[RequestRecord],
) -> set[UUID]:
    """Return every delivery that a status of the batch may change."""
    touched = {known.delivery_id for known in requests}
    for package in validated:
        is_from_sender = _status_of(package).status_code.value in FROM_SENDER
        # Match all offices that an address resolves to, including recoded and closed offices.
        addresses = _target(package) if is_from_sender else {"": _speaks_for(package)}
        named = addressed.get(_status_of(package).response_for.name, ())
        touched |= {d.delivery_id for d in reached(named, addresses=addresses)}
    return touched


def _naming(admission: Admission, status: StatusEnvelope, document_id: DocumentId) -> Admission:
    """Make a status record use the DocumentId that the document's sender assigned.

    A search then finds both the document and the status.
    """
    if status.response_for.document_id == document_id:
        return admission
    named = structs.replace(status.response_for, document_id=document_id)
    return replace(admission, envelope=structs.replace(status, response_for=named))


def _speaks_for(validated: ValidatedPackage) -> frozenset[str]:
    """Return the reporting office and the closed offices whose documents it receives."""
    assert validated.admission is not None  # noqa: S101  only admitted packages are passed in
    return validated.inherited | {validated.admission.sender_office}


def _target(validated: ValidatedPackage) -> dict[str, frozenset[str]]:
    """Map the address in a status's ResponseFor/OrganId to the offices it resolves to."""
    (address,) = _status_of(validated).addresses
    return {address: validated.offices.get(address, frozenset())}


def _senders(validated: ValidatedPackage) -> frozenset[str]:
    """Return the offices that may have sent the document that a status refers to."""
    is_from_sender = _status_of(validated).status_code.value in FROM_SENDER
    (target,) = _target(validated).values()
    return _speaks_for(validated) if is_from_sender else target


def _status_of(validated: ValidatedPackage) -> StatusEnvelope:
    assert validated.admission is not None  # noqa: S101  only admitted packages are passed in
    assert isinstance(validated.admission.envelope, StatusEnvelope)  # noqa: S101
    return validated.admission.envelope
