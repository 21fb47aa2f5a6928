"""Build the package, delivery and ledger records of a validated package."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from uuid import UUID

from axis._moved import keep_former_names
from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.admission.routes import describe_addressees, get_document_type
from axis.delivery.events import PackageArrival
from axis.delivery.matching.change_targets import list_changed_names
from axis.delivery.matching.statuses import build_status_entry
from axis.delivery.model.document import (
    MAX_NAME_LENGTH,
    Document,
    build_document,
    is_real_document_number,
)
from axis.delivery.model.ids import derive_delivery_id
from axis.delivery.model.restores import REPAIR_FACT
from axis.delivery.model.values import Delivery, Package
from axis.delivery.tasks.citations import list_answered_names
from axis.delivery.transport.causes import NATIONAL_SENDER_CAUSE, LinkCause
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.routing import DeliveryRoute
from axis.delivery.transport.states import DeliveryState
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import (
    PRIORITY_LABELS,
    CustomMessage,
    DocumentEnvelope,
    Envelope,
    StatusEnvelope,
)
from axis.errors import AxisError, Refusal
from axis.ledger.entry import EntrySealer, LedgerEntry, SealedLedgerEntry
from axis.ledger.events import RECEIVER_FACT, RECEIVER_HOLDER, LedgerEvent
from axis.services.packages.peer_headers import DOC_ID_PREFIX, parse_download_name
from axis.services.packages.verdicts import ValidatedPackage
from axis.store.detached_attachments import PackageAttachmentRecord
from axis.store.messages import MessageRecord
from axis.store.recording import PackageRecords
from axis.store.refused_claims import Claim, ClaimKind


@keep_former_names(judged="validated")
def build_accepted_records(
    validated: ValidatedPackage,
    admission: AdmissionResult,
    sealer: EntrySealer,
    *,
    now: datetime,
    about: Delivery | None = None,
) -> PackageRecords:
    """Return the database records of an accepted package.

    For a status, ``about`` is the delivery that it refers to, and the last ledger entry is the
    one for that delivery.
    """
    notice, envelope = validated.notice, admission.envelope
    digest = bytes.fromhex(notice.digest)
    document_id = envelope.named
    acceptance = sealer.seal(
        LedgerEntry(
            event=LedgerEvent.SUBMISSION_ACCEPTANCE,
            at=now,
            package_id=notice.package_id,
            body_sha256=digest,
            sender=envelope.sender.organ_id,
            system=notice.system_id,
            document=document_id,
            weak=admission.weak,
            reason=NATIONAL_SENDER_CAUSE if admission.is_national and admission.weak else None,
            facts=_build_acceptance_facts(validated, admission),
            parts=(
                *(attachment.sha256 for attachment in envelope.attachments),
                *(part.sha256 for part in admission.parts),
            ),
        )
    )
    entries = [acceptance]
    deliveries = []
    for position, route in enumerate(admission.routes):
        delivery_id = derive_delivery_id(notice.package_id, route.address)
        entry = _seal_consignment_entry(
            route, delivery_id, validated, sealer, acceptance.entry_id, now
        )
        entries.append(entry)
        deliveries.append(
            _build_delivery(
                route, delivery_id, position, admission.lane, entry.entry_id, validated, now
            )
        )
    package = _build_accepted_package(validated, admission, document_id, about, now)
    if about is not None and envelope.is_status:
        entries.append(sealer.seal(build_status_entry(package, about, now)))
    return PackageRecords(
        package=package,
        deliveries=tuple(deliveries),
        entries=tuple(entries),
        document=_build_document(package, deliveries, admission, acceptance),
        parts=tuple(
            PackageAttachmentRecord(
                package_id=notice.package_id,
                content_id=part.content_id,
                position=part.position,
                name=part.name,
                content_type=part.content_type,
                digest=part.sha256,
                size_bytes=part.size_bytes,
            )
            for part in admission.parts
        ),
        attachments=admission.attachments,
        answers=list_answered_names(envelope),
        message=_build_message_record(validated, admission),
        stories=frozenset(case for case in envelope.stories if len(case[1]) <= MAX_NAME_LENGTH),
    )


def build_arrival(
    validated: ValidatedPackage, sealer: EntrySealer, types: TypeRegistry | None = None
) -> PackageArrival[PackageRecords]:
    """Return the event in which an admitted package reaches its documents."""

    def record(admission: AdmissionResult, about: Delivery | None, now: datetime) -> PackageRecords:
        return build_accepted_records(validated, admission, sealer, about=about, now=now)

    return PackageArrival(validated.to_submission(), record, types)


def build_arrival_records(
    validated: ValidatedPackage,
    result: tuple[PackageRecords, Sequence[SealedLedgerEntry]] | AxisError,
    sealer: EntrySealer,
    now: datetime,
) -> PackageRecords:
    """Return the records to save after a package's arrival. Its document is among the changes."""
    if isinstance(result, AxisError):
        return build_refused_records(validated, result.refusal, sealer, now=now)
    records, entries = result
    return replace(records, document=None, entries=(*records.entries, *entries))


def _build_document(
    package: Package,
    deliveries: Sequence[Delivery],
    admission: AdmissionResult,
    acceptance: SealedLedgerEntry,
) -> Document | None:
    if admission.envelope.is_status:
        return None
    is_numbered = is_real_document_number(package.sign)
    return build_document(
        package,
        deliveries,
        groups={route.address: route.group for route in admission.routes if route.group},
        subunits=describe_addressees(admission.envelope),
        contents=None if is_numbered else json.loads(acceptance.opening).get("parts"),
    )


def _build_acceptance_facts(
    validated: ValidatedPackage, admission: AdmissionResult
) -> dict[str, str | int] | None:
    """Return the public fields for the ledger entry that records a package's acceptance.

    They name the revocation lists that were used, the ledger entry of the sending peer, and a
    tolerated problem with the signature. They also mark a repair.
    """
    facts: dict[str, str | int] = {}
    if admission.lists:
        facts["lists"] = ",".join(admission.lists)
    if admission.from_peer and validated.notice.relayed:
        facts["relayed"] = validated.notice.relayed
        doc_id, source = parse_download_name(validated.notice.relayed)
        if admission.is_national and source:
            facts |= {"relayed": DOC_ID_PREFIX + doc_id, "converted": source}
    if admission.signature_problem:
        facts["signature"] = admission.signature_problem
    if validated.notice.is_repair:
        facts[REPAIR_FACT] = 1
    return facts or None


@keep_former_names(judged="validated")
def build_refused_records(
    validated: ValidatedPackage, refusal: Refusal, sealer: EntrySealer, *, now: datetime
) -> PackageRecords:
    """Build the database records for a refused package, including any readable header fields.

    If the same bytes were refused before, a new ledger entry is written only if the reason differs.
    """
    notice = validated.notice
    envelope = validated.inspection.envelope if validated.inspection else None
    priority = _get_priority(envelope) if envelope else None  # it may be why the package is refused
    document = envelope if isinstance(envelope, DocumentEnvelope) else None
    written = refusal.facts.get("document_id")
    document_id = envelope.named if envelope else str(written) if written else None
    entry = sealer.seal(
        LedgerEntry(
            event=LedgerEvent.SUBMISSION_REJECTION,
            at=now,
            package_id=notice.package_id,
            occurrence=notice.received_at.isoformat() if validated.refused_before else "",
            body_sha256=bytes.fromhex(notice.digest),
            system=notice.system_id,
            document=document_id,
            reason=refusal.code,
        )
    )
    package = Package(
        id=notice.package_id,
        system_id=notice.system_id,
        digest=bytes.fromhex(notice.digest),
        size_bytes=notice.size_bytes,
        door=notice.door,
        received_at=notice.received_at,
        decided_at=now,
        accepted=False,
        refusal=refusal,
        kind=envelope.type if envelope else None,
        document_id=document_id,
        sign=envelope.sign if envelope else None,
        subject=envelope.title if envelope else None,
        sender=envelope.sender.organ_id if envelope else None,
        priority=priority if priority in range(len(PRIORITY_LABELS)) else None,
        issued_on=document.promulgation_info.promulgation_date.date if document else None,
    )
    entries = () if refusal.code == validated.refused_before else (entry,)
    claims = _list_claims(envelope)
    return PackageRecords(package=package, deliveries=(), entries=entries, claims=claims)


def _list_claims(envelope: Envelope | None) -> frozenset[Claim]:
    if envelope is None or envelope.is_status:
        return frozenset()
    claims = [(ClaimKind.RECIPIENT, code.strip().upper()) for code in envelope.addresses]
    claims += [(ClaimKind.CHANGE, name) for name in list_changed_names(envelope)]
    if isinstance(envelope, DocumentEnvelope):
        claims.append((ClaimKind.BUSINESS_TYPE, str(envelope.business.doc_type.value)))
    return frozenset(claim for claim in claims if 0 < len(claim[1]) <= MAX_NAME_LENGTH)


def _seal_consignment_entry(
    route: DeliveryRoute,
    delivery_id: UUID,
    validated: ValidatedPackage,
    sealer: EntrySealer,
    acceptance: UUID,
    now: datetime,
) -> SealedLedgerEntry:
    held = route.held_reason is not None
    group = {"group": route.group} if route.group else None
    return sealer.seal(
        LedgerEntry(
            event=LedgerEvent.CONSIGNMENT_HELD if held else LedgerEvent.CONTENT_CONSIGNMENT,
            at=now,
            package_id=validated.notice.package_id,
            delivery_id=delivery_id,
            prev=acceptance,
            recipient=route.address,
            served=route.served,
            system=route.system_id,
            reason=route.held_reason,
            facts={RECEIVER_FACT: RECEIVER_HOLDER} if route.is_holder else group,
        )
    )


def _build_delivery(
    route: DeliveryRoute,
    delivery_id: UUID,
    position: int,
    lane: PriorityLane,
    entry_id: UUID,
    validated: ValidatedPackage,
    now: datetime,
) -> Delivery:
    return Delivery(
        id=delivery_id,
        package_id=validated.notice.package_id,
        position=position,
        address=route.address,
        office_id=route.office_id,
        system_id=route.system_id,
        lane=lane,
        state=DeliveryState.ROUTED if route.held_reason is None else DeliveryState.HELD,
        held_reason=LinkCause.WAITING.value if route.to_national else route.held_reason,
        routed_at=now,
        last_entry=entry_id,
    )


def _build_accepted_package(
    validated: ValidatedPackage,
    admission: AdmissionResult,
    document_id: str,
    about: Delivery | None,
    now: datetime,
) -> Package:
    notice, envelope = validated.notice, admission.envelope
    document = envelope if isinstance(envelope, DocumentEnvelope) else None
    status = envelope if isinstance(envelope, StatusEnvelope) else None
    return Package(
        id=notice.package_id,
        system_id=notice.system_id,
        digest=bytes.fromhex(notice.digest),
        size_bytes=notice.size_bytes,
        door=notice.door,
        received_at=notice.received_at,
        decided_at=now,
        accepted=True,
        kind=envelope.type,
        document_id=document_id,
        sign=envelope.sign,
        subject=envelope.title,
        sender=envelope.sender.organ_id,
        sender_office=admission.sender_office,
        about_package_id=about.package_id if about else None,
        about_delivery_id=about.id if about else None,
        business_type=document.business.doc_type.value if document else None,
        status_code=status.status_code.value if status else None,
        priority=None if status else _get_priority(envelope),
        due_on=envelope.due_on,
        certificate=admission.certificate,
        weak=admission.weak,
        signxml=admission.signxml,
        document_type=get_document_type(envelope),
        issued_on=document.promulgation_info.promulgation_date.date if document else None,
    )


def _get_priority(envelope: Envelope) -> int | None:
    return None if isinstance(envelope, StatusEnvelope) else envelope.priority


def _build_message_record(
    validated: ValidatedPackage, admission: AdmissionResult
) -> MessageRecord | None:
    envelope = admission.envelope
    if not isinstance(envelope, CustomMessage):
        return None
    return MessageRecord(
        package_id=validated.notice.package_id,
        type=envelope.type,
        version=envelope.version,
        sender_office=admission.sender_office,
        content=envelope.content_sha256,
        step=envelope.step,
        order_key=envelope.order_key,
        revision=envelope.revision,
        due_at=envelope.due_at,
        facts=dict(envelope.facts),
    )
