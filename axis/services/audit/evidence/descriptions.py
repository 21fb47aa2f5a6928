"""Describe the packages, offices and codes of a document for the statement of its evidence file."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.bilingual import BilingualText, translated
from axis.delivery.document_state import DocumentState, ReceptionState
from axis.delivery.labels import BUSINESS_STATUS_LABELS
from axis.delivery.model.status_rules import SENDER_STATUSES
from axis.delivery.transport.causes import describe_reason
from axis.delivery.transport.states import DeliveryState
from axis.directory.snapshot import Directory
from axis.errors import Lang
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.ledger.opening import verify_entry_opening
from axis.services.audit.evidence.statement import (
    OUTCOME_TEXTS,
    AttachmentDescription,
    DocumentDescription,
    PackageDescription,
    RecipientGroup,
    StatusPlacement,
)
from axis.services.documents.history import DocumentHistory
from axis.services.status.outcome import describe_outcome, describe_recipient
from axis.services.status.timeline import (
    EVENT_TEXTS,
    REQUEST_KIND_LABELS,
    TEXTS_BY_REASON,
    build_timelines,
    find_entry_subjects,
)
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.trust.attachments import translate_status
from axis.trust.certificates import Certificate
from axis.trust.pdf.values import SignatureStatus
from axis.trust.weaknesses import UNPROVEN_SENDER, UNPROVEN_SENDER_TEXT, describe_weakness

#: The words of :func:`translate_status` that describe a PDF signature.
_SIGNATURE_WORDS: Final = ("unchecked", "seal", "timestamp", "signer", "weak", "unknown")


def select_presented_history(history: DocumentHistory) -> DocumentHistory:
    """Return the part of a history that the page presents.

    A status is an entry of the delivery that it is about. Its own package, and the delivery of that
    package to the document's sender, would multiply the size of the page. A recall by status 13 is
    presented like any other recall.
    """
    packages = tuple(
        package
        for package in history.packages
        if package.about_delivery_id is None or package.status_code in SENDER_STATUSES
    )
    ids = {package.id for package in packages}
    return replace(
        history,
        packages=packages,
        deliveries=tuple(d for d in history.deliveries if d.package_id in ids),
        entries=tuple(entry for entry in history.entries if entry.package_id in ids),
    )


def describe_documents(history: DocumentHistory) -> tuple[DocumentDescription, ...]:
    """Return what became of each document of a history."""
    return tuple(
        DocumentDescription(
            number=state.packages[0].sign,
            subject=state.version.subject,
            outcome=state.outcome.value,
            text=translated(partial(_join_outcome, state)),
            version=str(state.version.id),
            withdrawn_by=tuple(str(package.id) for package in state.withdrawals),
            recipients=_group_recipients(state),
        )
        for state in history.derive_states()
    )


def _join_outcome(state: DocumentState, lang: Lang) -> str:
    return " ".join(describe_outcome(state, lang))


def place_statuses(history: DocumentHistory) -> dict[str, StatusPlacement]:
    """Return where the statuses belong that ``axis trace`` shows under another package."""
    subjects = find_entry_subjects(history)
    reporters = {f"sha256:{p.digest.hex()}": p.sender_office for p in history.packages}
    offices = {delivery.id: delivery.office_id for delivery in history.deliveries}
    # A delivery that was redirected is only a last resort.
    ranked = sorted(history.deliveries, key=lambda d: d.state is not DeliveryState.REDIRECTED)
    targets = {(d.package_id, d.office_id): str(d.id) for d in ranked}
    placements = {}
    for entry in history.entries:
        if (subject := subjects.get(entry.entry_id)) and entry.delivery_id:
            body = verify_entry_opening(entry.leaf, entry.salt, entry.opening).get("body", "")
            candidates = (reporters.get(body), offices.get(entry.delivery_id))
            found = (targets.get((subject, office)) for office in candidates if office)
            delivery = next(filter(None, found), None)
            placements[str(entry.entry_id)] = StatusPlacement(str(subject), delivery)
    return placements


def describe_packages(
    history: DocumentHistory,
    certificates: Mapping[bytes, Certificate],
    attachments: Mapping[UUID, tuple[AttachmentDescription, ...]],
    reasons: Mapping[UUID, str | None],
) -> list[PackageDescription]:
    """Return the descriptions of the packages of a history."""
    headers = replace(history, entries=(), deliveries=())
    english = build_timelines(headers, lang="en", name_of=str)
    vietnamese = build_timelines(headers, lang="vi", name_of=str)
    descriptions = []
    for package, en, vi in zip(history.packages, english, vietnamese, strict=True):
        certificate = certificates.get(package.certificate or b"")
        descriptions.append(
            PackageDescription(
                id=str(package.id),
                title=BilingualText(en=en.title, vi=vi.title),
                number=package.sign,
                subject=package.subject,
                document_type=package.document_type,
                issued_on=package.issued_on,
                sender=None if package.accepted else package.sender,
                signer=certificate.subject if certificate else None,
                size_bytes=package.size_bytes,
                attachments=attachments.get(package.id, ()),
                reason=reasons.get(package.id),
            )
        )
    return descriptions


def collect_status_notes(history: DocumentHistory) -> dict[str, str]:
    """Return the texts of the statuses, such as the reason for a refusal, by package digest."""
    return {
        f"sha256:{package.digest.hex()}": package.subject
        for package in history.packages
        if package.about_delivery_id is not None and package.subject
    }


def load_party_names(engine: sa.Engine, history: DocumentHistory) -> dict[str, str]:
    """Return the name that each office in a history had when it first took part, by code."""
    first_seen: dict[str, datetime] = {}
    for entry in history.entries:
        values = verify_entry_opening(entry.leaf, entry.salt, entry.opening)
        for code in filter(None, map(values.get, ("from", "to", "served"))):
            if code not in first_seen:
                first_seen[code] = datetime.fromisoformat(parse_leaf(entry.leaf).time)
    for package in history.packages:
        if package.sender:
            first_seen.setdefault(package.sender, package.decided_at)
    with transaction(engine) as connection:
        directory = load_directory(connection)
    names = {code: _find_office_name(directory, code, at) for code, at in first_seen.items()}
    return {code: name for code, name in names.items() if name}


def build_labels(entries: Iterable[StoredLedgerEntry]) -> dict[str, dict[str, BilingualText]]:
    """Return the texts for the codes in ledger entries. They are the same as in ``axis trace``."""
    leaves = [parse_leaf(entry.leaf) for entry in entries]
    reasons = sorted({leaf.reason for leaf in leaves if leaf.reason})
    weaknesses = sorted({leaf.weak for leaf in leaves if leaf.weak})
    labels: dict[str, Mapping[str, BilingualText]] = {
        "events": {event.value: texts for event, texts in EVENT_TEXTS.items()},
        "events_by_reason": TEXTS_BY_REASON,
        "outcomes": OUTCOME_TEXTS,
        "statuses": BUSINESS_STATUS_LABELS,
        "requests": REQUEST_KIND_LABELS,
        "reasons": {r: translated(partial(describe_reason, r)) for r in reasons},
        "weaknesses": {weak: translated(partial(describe_weakness, weak)) for weak in weaknesses},
        "unproven": dict.fromkeys(
            sorted(UNPROVEN_SENDER.intersection(weaknesses)), UNPROVEN_SENDER_TEXT
        ),
        "signatures": {
            word: translated(partial(translate_status, word))
            for word in (*SignatureStatus, *_SIGNATURE_WORDS)
        },
    }
    return {kind: {str(code): texts[code] for code in texts} for kind, texts in labels.items()}


def _group_recipients(state: DocumentState) -> tuple[RecipientGroup, ...]:
    groups: dict[tuple[BilingualText, bool], list[str]] = {}
    for recipient in state.recipients:
        text = translated(partial(describe_recipient, recipient, state))
        is_settled = recipient.reception in {ReceptionState.RECEIVED, ReceptionState.RECALLED}
        lacks = recipient.is_wanted and not is_settled
        groups.setdefault((text, lacks), []).append(recipient.addresses[0])
    return tuple(
        RecipientGroup(text=text, addresses=tuple(addresses), lacks_document=lacks)
        for (text, lacks), addresses in groups.items()
    )


def _find_office_name(directory: Directory, code: str, at: datetime) -> str | None:
    office = directory.find(code, at)
    if office is None and (holders := directory.get_code_holders(code)):
        office = directory.get_office(holders[-1].office_id, at)
    return office.name if office else None
