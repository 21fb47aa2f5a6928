"""Apply status packages to the deliveries that they refer to, or refuse them."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa
from msgspec import structs

from axis.delivery.admission.admit import EDXML_TYPES, AdmissionResult
from axis.delivery.change_requests import add_holder_routes, request_change
from axis.delivery.change_set import DeliveryChanges
from axis.delivery.documents import (
    DocumentDelivery,
    filter_by_issue_date,
    filter_by_receivers,
    get_referenced_date,
    is_real_document_number,
)
from axis.delivery.status_rules import (
    ANSWER_STATUSES,
    BEFORE_REGISTRATION_ERROR,
    ChangeKind,
    ChangeOutcome,
    ChangeRequest,
    ChangeRequestRecord,
    StatusEffect,
)
from axis.delivery.statuses import SENDER_STATUSES, StatusMatch, match_status
from axis.delivery.transitions import TIMESTAMP_STEP
from axis.delivery.values import Delivery
from axis.envelope.dates import format_edxml_date
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import DocumentId, StatusEnvelope
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.packages.records import build_accepted_records, build_refused_records
from axis.services.packages.validation import ValidatedPackage
from axis.store.addressed import find_referenced_deliveries, include_update_deliveries
from axis.store.deliveries import lock_deliveries
from axis.store.delivery_changes import save_changes
from axis.store.recording import PackageRecords
from axis.store.requests import (
    list_change_requests,
)


class StatusBatch:
    """A batch of status packages and the deliveries that they report on."""

    def __init__(
        self,
        deliveries: dict[UUID, Delivery],
        addressed: dict[str, list[DocumentDelivery]],
        requests: list[ChangeRequestRecord],
        *,
        sealer: EntrySealer,
        types: TypeRegistry | None,
        now: datetime,
    ) -> None:
        self._types = types
        self.records: list[PackageRecords] = []
        self.stopped: set[UUID] = set()
        self._early: list[ValidatedPackage] = []
        self._deliveries = deliveries
        self._before = dict(deliveries)
        self._addressed = addressed
        self._requests = requests
        self._changes = DeliveryChanges()
        self._sealer = sealer
        self._now = now

    def add_deferred_statuses(self) -> None:
        """Apply the statuses that were deferred because they preceded status 03 (registered).

        Some systems report 03, 04 and 05 simultaneously on separate connections.
        """
        early, self._early = self._early, []
        for validated in sorted(
            early, key=lambda package: _get_status_envelope(package).status_code.value
        ):
            self.add_status(validated, is_last=True)

    def add_status(self, judged: ValidatedPackage, *, is_last: bool = False) -> None:
        """Apply the next status package in the batch."""
        status, admission = _get_status_envelope(judged), judged.admission
        if self.records:
            self._now += TIMESTAMP_STEP
        assert admission is not None  # noqa: S101
        reference = status.response_for
        document_id = reference.name
        candidates = [self._with_current_state(d) for d in self._addressed.get(document_id, ())]
        if not reference.document_id:
            candidates = filter_by_issue_date(candidates, get_referenced_date(reference))
        try:
            self._require_status_used(status.status_code.value, document_id)
            meaning = match_status(
                status_code=status.status_code.value,
                document_id=document_id,
                reporter=status.sender.organ_id,
                reporter_office=admission.sender_office,
                target=_resolve_target_address(judged),
                deliveries=candidates,
                inherited=judged.inherited,
                requests=self._list_requests_to(
                    document_id, {admission.sender_office, *judged.inherited}
                ),
                sign=status.response_for.code,
                received_at=judged.notice.received_at,
            )
        except AxisError as error:
            if error.code == BEFORE_REGISTRATION_ERROR and not is_last:
                self._early.append(judged)
                return
            self.records.append(
                build_refused_records(judged, error.refusal, self._sealer, now=self._now)
            )
            return
        about = self._deliveries[meaning.delivery_id]
        concerned = [
            (ChangeKind.TAKE_BACK, self._deliveries[target.delivery_id]) for target in meaning.asks
        ]
        request_offices: Mapping[str, str] = {}
        if concerned:
            admission, request_offices = add_holder_routes(admission, concerned, judged.offices)
        record = build_accepted_records(
            judged,
            _set_document_id(admission, status, self._resolve_document_id(meaning, document_id)),
            self._sealer,
            about=meaning,
            follows=about.last_entry,
            now=self._now,
        )
        if record.about is not None:
            about = replace(about, last_entry=record.about[1])
        if meaning.effect is StatusEffect.ADVANCE and meaning.request is None and not meaning.asks:
            about = replace(about, status_code=status.status_code.value)
        self._deliveries[about.id] = about
        if meaning.request is not None and meaning.effect is StatusEffect.ADVANCE:
            self._answer_requests(judged, meaning, status.status_code.value)
        record = self._request_take_back(judged, meaning, record, request_offices)
        self.records.append(record)

    def _resolve_document_id(self, meaning: StatusMatch, name: str) -> DocumentId:
        """Resolve the document reference in a status package to a DocumentId."""
        documents = self._addressed.get(name, ())
        return DocumentId(
            next((d.document_id for d in documents if d.package_id == meaning.package_id), name)
        )

    def _require_status_used(self, status_code: str, document_id: str) -> None:
        """Check that a status code is valid for the referenced document's message type.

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
        """Save the changed deliveries and change requests.

        The packages must already have been saved.
        """
        for key, delivery in self._deliveries.items():
            if delivery != self._before[key]:
                self._changes.update(delivery)
        self._changes.stopped += [self._deliveries[key] for key in self.stopped]
        save_changes(connection, self._changes)

    def _request_take_back(
        self,
        validated: ValidatedPackage,
        meaning: StatusMatch,
        record: PackageRecords,
        request_offices: Mapping[str, str],
    ) -> PackageRecords:
        """Apply a take-back request (status 13) to the deliveries of a document.

        Deliveries that were not fetched are stopped. The other offices receive a change request.
        """
        entries = list(record.entries)
        for target in meaning.asks:
            delivery = self._deliveries[target.delivery_id]
            result = request_change(
                delivery,
                kind=ChangeKind.TAKE_BACK,
                by_package=validated.notice.package_id,
                sealer=self._sealer,
                now=self._now,
                office_id=request_offices.get(delivery.office_id),
            )
            self._deliveries[target.delivery_id] = result.delivery
            self._changes.new_requests.append(result.request)
            self._requests.append(result.request)
            entries.append(result.entry)
            if result.request.outcome is ChangeOutcome.STOPPED:
                self.stopped.add(target.delivery_id)
        return replace(record, entries=tuple(entries))

    def _answer_requests(
        self, validated: ValidatedPackage, meaning: StatusMatch, status_code: str
    ) -> None:
        assert meaning.request is not None  # noqa: S101
        outcome = ChangeOutcome.AGREED if status_code == "15" else ChangeOutcome.REFUSED
        matching = [
            known
            for known in self._requests
            if known.office_id in _get_represented_offices(validated)
            and known.outcome is ChangeOutcome.PENDING
            and (
                known.package_id == meaning.request.package_id
                or (
                    known.target_package_id in meaning.document
                    and known.request.is_answered_with(meaning.request)
                )
            )
        ]
        answered = {
            known: replace(
                known,
                outcome=outcome,
                answered_at=self._now,
                answer_package_id=validated.notice.package_id,
            )
            for known in matching
        }
        self._requests = [answered.get(known, known) for known in self._requests]
        self._changes.updated_requests += answered.values()

    def _with_current_state(self, addressed: DocumentDelivery) -> DocumentDelivery:
        known = self._deliveries.get(addressed.delivery_id)
        if known is None:
            return addressed
        return replace(
            addressed,
            state=known.state,
            status_code=known.status_code,
            fetched=known.fetched_at is not None,
        )

    def _list_requests_to(self, document_id: str, offices: Collection[str]) -> list[ChangeRequest]:
        packages = {delivery.package_id for delivery in self._addressed.get(document_id, ())}
        return [
            known.request
            for known in self._requests
            if known.office_id in offices
            and (known.package_id in packages or known.target_package_id in packages)
        ]


def build_status_batch(
    connection: sa.Connection,
    judged: Sequence[ValidatedPackage],
    sealer: EntrySealer,
    *,
    types: TypeRegistry | None,
    now: datetime,
) -> StatusBatch:
    """Compute the effects of a batch of admitted status packages without saving them."""
    addressed: dict[str, list[DocumentDelivery]] = {}
    requests: list[ChangeRequestRecord] = []
    if judged:
        document_types = (types or EDXML_TYPES).roles.papers
        judged, wanted, found = _find_documents(connection, judged, document_types)
        with_requests = {
            _get_status_envelope(package).response_for.name
            for package in judged
            if _get_status_envelope(package).status_code.value
            in {*SENDER_STATUSES, *ANSWER_STATUSES}
        }
        addressed = include_update_deliveries(
            connection, found, {name: wanted[name] for name in with_requests}
        )
        if any(
            _get_status_envelope(package).status_code.value in ANSWER_STATUSES for package in judged
        ):
            packages = {
                delivery.package_id for deliveries in addressed.values() for delivery in deliveries
            }
            requests = list_change_requests(connection, packages, lock=True)
    deliveries = lock_deliveries(connection, _list_affected_deliveries(judged, addressed, requests))
    statuses = StatusBatch(deliveries, addressed, requests, sealer=sealer, types=types, now=now)
    for package in judged:
        statuses.add_status(package)
    statuses.add_deferred_statuses()
    return statuses


def _find_documents(
    connection: sa.Connection, statuses: Sequence[ValidatedPackage], types: Collection[str]
) -> tuple[Sequence[ValidatedPackage], dict[str, set[str]], Mapping[str, list[DocumentDelivery]]]:
    """Return the statuses, the possible senders of each reference, and the matching deliveries.

    Some systems rebuild the DocumentId instead of keeping it. If it is unknown and the number is
    known, the returned status refers to the document by its number.
    """

    def list_senders(packages: Sequence[ValidatedPackage]) -> dict[str, set[str]]:
        senders: dict[str, set[str]] = {}
        for package in packages:
            name = _get_status_envelope(package).response_for.name
            senders.setdefault(name, set()).update(_get_possible_senders(package))
        return senders

    found = dict(find_referenced_deliveries(connection, list_senders(statuses), papers=types))
    by_number = {
        package.notice.package_id: _refer_by_number(package)
        for package in statuses
        if (reference := _get_status_envelope(package).response_for).name not in found
        and reference.document_id
        and is_real_document_number(reference.code)
    }
    if by_number:
        retried = [by_number.get(package.notice.package_id, package) for package in statuses]
        found |= find_referenced_deliveries(connection, list_senders(retried), papers=types)
        statuses = [
            second if _get_status_envelope(second).response_for.name in found else first
            for first, second in zip(statuses, retried, strict=True)
        ]
    return statuses, list_senders(statuses), found


def _refer_by_number(package: ValidatedPackage) -> ValidatedPackage:
    assert package.admission is not None  # noqa: S101  only admitted packages are passed in
    status = _get_status_envelope(package)
    day = get_referenced_date(status.response_for)
    reference = structs.replace(
        status.response_for,
        document_id=None,
        promulgation_date=format_edxml_date(day) if day else None,
    )
    envelope = structs.replace(status, response_for=reference)
    return replace(package, admission=replace(package.admission, envelope=envelope))


def _list_affected_deliveries(
    validated: Sequence[ValidatedPackage],
    addressed: dict[str, list[DocumentDelivery]],
    requests: Sequence[ChangeRequestRecord],
) -> set[UUID]:
    """Return the ids of all deliveries that the status packages may change."""
    touched = {known.delivery_id for known in requests}
    for package in validated:
        is_from_sender = _get_status_envelope(package).status_code.value in SENDER_STATUSES
        # Match all offices that an address resolves to, including recoded and closed offices.
        addresses = (
            _resolve_target_address(package)
            if is_from_sender
            else {"": _get_represented_offices(package)}
        )
        named = addressed.get(_get_status_envelope(package).response_for.name, ())
        touched |= {d.delivery_id for d in filter_by_receivers(named, addresses=addresses)}
    return touched


def _set_document_id(
    admission: AdmissionResult, status: StatusEnvelope, document_id: DocumentId
) -> AdmissionResult:
    """Make a status record use the DocumentId that the document's sender assigned.

    A search then finds both the document and the status.
    """
    if status.response_for.document_id == document_id:
        return admission
    named = structs.replace(status.response_for, document_id=document_id)
    return replace(admission, envelope=structs.replace(status, response_for=named))


def _get_represented_offices(validated: ValidatedPackage) -> frozenset[str]:
    """Return the office that sent a status and the closed offices that it has succeeded."""
    assert validated.admission is not None  # noqa: S101  only admitted packages are passed in
    return validated.inherited | {validated.admission.sender_office}


def _resolve_target_address(validated: ValidatedPackage) -> dict[str, frozenset[str]]:
    """Resolve the ResponseFor/OrganId address of a status package to office ids."""
    (address,) = _get_status_envelope(validated).addresses
    return {address: validated.offices.get(address, frozenset())}


def _get_possible_senders(validated: ValidatedPackage) -> frozenset[str]:
    """Return the offices that may have sent the document that a status refers to."""
    is_from_sender = _get_status_envelope(validated).status_code.value in SENDER_STATUSES
    (target,) = _resolve_target_address(validated).values()
    return _get_represented_offices(validated) if is_from_sender else target


def _get_status_envelope(validated: ValidatedPackage) -> StatusEnvelope:
    assert validated.admission is not None  # noqa: S101  only admitted packages are passed in
    assert isinstance(validated.admission.envelope, StatusEnvelope)  # noqa: S101
    return validated.admission.envelope
