"""Summarise a verified evidence file: who sent what to whom, and what each recipient did."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from axis.bilingual import untranslated
from axis.delivery.labels import BUSINESS_STATUS_LABELS
from axis.delivery.transport.causes import (
    DUPLICATE_CAUSE,
    NATIONAL_SENDER_CAUSE,
    UNWANTED_COPY_CAUSE,
)
from axis.errors import Lang
from axis.ledger.events import LedgerEvent
from axis.ledger.receipt import VerifiedReceipt
from axis.services.audit.evidence.statement import (
    OUTCOME_TEXTS,
    AttachmentDescription,
    EvidenceStatement,
    PackageDescription,
)
from axis.services.audit.evidence.verify import EvidenceVerification
from axis.services.status.summary import MAX_DETAILED_RECEIVERS
from axis.services.status.timeline import TEXTS_BY_REASON
from axis.trust.attachments import describe_signature, translate_status
from axis.trust.weaknesses import mark_sender

_VERDICTS: Final = (LedgerEvent.SUBMISSION_ACCEPTANCE, LedgerEvent.SUBMISSION_REJECTION)


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientSummary:
    """The last recorded state of one delivery."""

    office: str
    outcome: str
    at: datetime
    statuses: tuple[str, ...] = ()  #: the statuses that were reported for the delivery


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageSummary:
    """The sender, the recipients and the PDF signers of one package."""

    title: str
    sender: str
    is_accepted: bool
    at: datetime
    recipients: Sequence[RecipientSummary]
    signatures: Sequence[str]  #: one line for each signature, or for each file without any
    reason: str | None = None  #: the sender's reason for a change
    attachments: Sequence[AttachmentDescription] = ()
    weak: str | None = None  #: the weakness of its signature
    copies: Sequence[str] = ()  #: one line for each possible duplicate or unwanted copy
    is_sender_reported: bool = False  #: only the national axis vouches for its sender


def summarize_evidence(evidence: EvidenceVerification, lang: Lang) -> list[PackageSummary]:
    """Return a summary of each package except the statuses, in the order of the ledger.

    A file without a statement has no names, so its offices are given by their codes.
    """
    by_package: dict[str, list[VerifiedReceipt]] = defaultdict(list)
    statement = evidence.statement
    placements = statement.placements if statement else {}
    for receipt in sorted(
        evidence.receipts.values(), key=lambda r: (r.signed.checkpoint.origin, r.index)
    ):
        if receipt.leaf.status and (place := placements.get(receipt.leaf.id)):
            moved = {"package": place.package, "delivery": place.delivery or ""}
            receipt = replace(receipt, values={**receipt.values, **moved})  # noqa: PLW2901
        by_package[receipt.values.get("package", "")].append(receipt)
    statuses = {r.values.get("body") for r in evidence.receipts.values() if r.leaf.status}
    offices = statement.offices if statement else {}
    described = {package.id: package for package in statement.packages} if statement else {}
    copies = defaultdict(list)
    for receipt in list_possible_copies(evidence):
        copies[receipt.values.get("package", "")].append(receipt)
    summaries = []
    for package_id, receipts in by_package.items():
        verdict = next((r for r in reversed(receipts) if r.leaf.event in _VERDICTS), None)
        package = described.get(package_id)
        if verdict is None or (package is None and verdict.values.get("body") in statuses):
            continue
        sender = verdict.values.get("from") or (package and package.sender) or "–"
        summaries.append(
            PackageSummary(
                title=_format_title(package, lang) if package else verdict.values.get("doc", "–"),
                sender=_format_office(sender, offices),
                is_accepted=verdict.leaf.event == LedgerEvent.SUBMISSION_ACCEPTANCE,
                at=datetime.fromisoformat(verdict.leaf.time),
                recipients=_summarize_recipients(receipts, offices, lang),
                signatures=_list_signatures(evidence, receipts, package, lang),
                reason=package.reason if package else None,
                attachments=package.attachments if package else (),
                copies=[_describe_copy(receipt, offices, lang) for receipt in copies[package_id]],
                weak=verdict.leaf.weak or None,
                is_sender_reported=verdict.leaf.reason == NATIONAL_SENDER_CAUSE,
            )
        )
    return summaries


def list_weak_acceptances(evidence: EvidenceVerification) -> list[VerifiedReceipt]:
    """Return the receipts for the acceptance of weak packages, including statuses."""
    return [r for r in evidence.receipts.values() if r.leaf.weak and r.leaf.event in _VERDICTS]


def list_possible_copies(evidence: EvidenceVerification) -> list[VerifiedReceipt]:
    """Return the receipts which say that an office may have an extra copy, oldest first."""
    reasons = (DUPLICATE_CAUSE, UNWANTED_COPY_CAUSE)
    found = (receipt for receipt in evidence.receipts.values() if receipt.leaf.reason in reasons)
    return sorted(found, key=lambda receipt: (receipt.leaf.time, receipt.index))


def summarize_documents(statement: EvidenceStatement, lang: Lang) -> Iterator[str]:
    """Yield lines that say what became of each document. Large groups of recipients are counted."""
    for document in statement.documents:
        yield "  ".join(filter(None, (document.number, document.text.in_language(lang))))
        for group in document.recipients:
            names = [_format_office(code, statement.offices) for code in group.addresses]
            for name in names if len(names) <= MAX_DETAILED_RECEIVERS else [str(len(names))]:
                yield f"  {name}: {group.text.in_language(lang)}"


def _describe_copy(receipt: VerifiedReceipt, offices: Mapping[str, str], lang: Lang) -> str:
    office = _format_office(receipt.values.get("to", "–"), offices)
    text = TEXTS_BY_REASON[str(receipt.leaf.reason)].in_language(lang).format(to=office)
    return f"{text} ({receipt.leaf.reason})"


def _summarize_recipients(
    receipts: Sequence[VerifiedReceipt], offices: Mapping[str, str], lang: Lang
) -> list[RecipientSummary]:
    recipients: dict[str, RecipientSummary] = {}
    for receipt in receipts:
        leaf, values = receipt.leaf, receipt.values
        delivery = values.get("delivery", "")
        known = recipients.get(delivery)
        if text := OUTCOME_TEXTS.get(leaf.reason or "") or OUTCOME_TEXTS.get(leaf.event):
            office = known.office if known else _format_office(values.get("to", "–"), offices)
            if "served" in values and leaf.event != LedgerEvent.CONSIGNMENT_REDIRECTED:
                office = _format_office(values["served"], offices)
            is_sent_again = leaf.event == LedgerEvent.CONTENT_CONSIGNMENT
            recipients[delivery] = RecipientSummary(
                office=office,
                outcome=text.in_language(lang),
                at=datetime.fromisoformat(leaf.time),
                statuses=known.statuses if known and not is_sent_again else (),
            )
        elif known and leaf.status:
            labels = BUSINESS_STATUS_LABELS.get(leaf.status, untranslated(leaf.status))
            status = mark_sender(labels.in_language(lang), leaf.weak or None, lang)
            recipients[delivery] = replace(known, statuses=(*known.statuses, status))
    return list(recipients.values())


def _list_signatures(
    evidence: EvidenceVerification,
    receipts: Sequence[VerifiedReceipt],
    package: PackageDescription | None,
    lang: Lang,
) -> list[str]:
    names = {f"sha256:{a.sha256}": a.name for a in package.attachments} if package else {}
    latest = {
        receipt.values["parts"]: evidence.reports.get(str(receipt.leaf.facts["report"]))
        for receipt in receipts
        if receipt.leaf.event == LedgerEvent.ATTACHMENT_CHECK and receipt.leaf.facts
    }
    lines = []
    for digest, report in latest.items():
        if report is not None:
            lines.append(f"{names.get(digest, digest)}: {translate_status(report.status, lang)}")
            lines += [f"- {describe_signature(signature, lang)}" for signature in report.signatures]
    return lines


def _format_title(package: PackageDescription, lang: Lang) -> str:
    name = " ".join(filter(None, (package.title.in_language(lang), package.number)))
    return f"{name}: {package.subject}" if package.subject else name


def _format_office(code: str, offices: Mapping[str, str]) -> str:
    return f"{offices[code]} ({code})" if code in offices else code
