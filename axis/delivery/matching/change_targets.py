"""Identify the documents that a recall, update or replacement refers to.

A change names its target in Bussiness/DocumentId. If that is missing or unknown, the targets are
the sender's documents that ResponseFor names, or else the package's own DocumentId. Only the
sender, or the office that succeeded it, may change a document, and only packages that arrived
before the change are affected.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from axis.delivery.matching.references import (
    DocumentMatch,
    DocumentReference,
    build_ambiguity_error,
    find_documents,
    narrow_matches,
    prefer_outstanding,
    select_deliveries,
    select_recipients,
    to_reference,
)
from axis.delivery.model.document import is_real_document_number, is_recall, is_update
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.submission import PackageSubmission
from axis.delivery.model.values import Delivery
from axis.envelope.values import BusinessType, DocumentEnvelope, Envelope, ReceiverType
from axis.errors import AxisError

#: Maximum number of unknown documents for which one change creates stubs.
MAX_STUBS_PER_CHANGE: Final = 20


@dataclass(frozen=True, slots=True)
class ChangeTargets:
    """The documents that a change applies to."""

    known: Sequence[DocumentMatch]  #: with the deliveries that the change selects
    unknown: Sequence[DocumentReference] = ()  #: documents that the axis has not carried


def list_referenced_documents(envelope: DocumentEnvelope) -> tuple[str, ...]:
    """Return the document ids and numbers in a change, so that one query can load them all."""
    business = envelope.business
    ids = [envelope.document_id, business.document_id or ""]
    ids += [answered.name for answered in envelope.response_for]
    ids += [replacement.document_id for replacement in business.replacements]
    return tuple(dict.fromkeys(document_id for document_id in ids if document_id))


def list_changed_names(envelope: Envelope) -> tuple[str, ...]:
    """Return the names of the documents that a package may change."""
    if isinstance(envelope, DocumentEnvelope) and envelope.business.doc_type != BusinessType.NEW:
        return list_referenced_documents(envelope)
    return ()


def list_referenced_receivers(envelope: DocumentEnvelope) -> tuple[str, ...]:
    """Return every receiver address in a recall, update or replacement."""
    business = envelope.business
    codes: list[str] = [*envelope.addresses, *(item.organ_id for item in business.receivers)]
    codes += [code for replacement in business.replacements for code in replacement.organ_ids]
    return tuple(dict.fromkeys(codes))


def find_change_targets(
    documents: DocumentSet, submission: PackageSubmission, envelope: DocumentEnvelope
) -> ChangeTargets:
    """Return the targets of a change. If one of them cannot be changed, none is.

    Raises:
        AxisError: ``change.not-sender``: another office sent the document.
        AxisError: ``change.of-recall``: it names a recall.
        AxisError: ``change.ambiguous``: the change fits several different documents.
        AxisError: ``change.not-addressed``: a recall is addressed to no receiver of the document.
    """
    finder = _TargetFinder(documents, submission, envelope)
    if envelope.business.doc_type is BusinessType.REPLACE:
        return finder.find_replaced()
    found, unknown = finder.find_named()
    if envelope.business.doc_type is BusinessType.RECALL:
        known = [finder.select_recalled(name, matches) for name, matches in found]
        return ChangeTargets(known, unknown[:MAX_STUBS_PER_CHANGE])
    if not found and (late := finder.find_late_original(unknown[0])):
        return ChangeTargets(late)
    updated = {}
    for name, matches in found:
        match = finder.choose(name, select_recipients(documents, matches, None))
        updated[match.document.id] = match
    if len(updated) > 1:
        raise build_ambiguity_error("change.ambiguous", found[0][0], list(updated.values()))
    return ChangeTargets(list(updated.values()), [] if updated else unknown[:1])


@dataclass(frozen=True, slots=True)
class _TargetFinder:
    documents: DocumentSet
    submission: PackageSubmission
    envelope: DocumentEnvelope

    def find_named(self) -> tuple[list[tuple[str, list[DocumentMatch]]], list[DocumentReference]]:
        """Return the names that fit documents, with these documents, and the unknown references."""
        envelope = self.envelope
        named, itself = envelope.business.document_id, envelope.document_id
        if named and (matches := self._find_or_refuse(named)):
            return [(named, matches)], []
        references = dict.fromkeys(to_reference(r) for r in envelope.response_for if r.name)
        results = [(reference, self._find(reference)) for reference in references]
        found = [(reference.name, matches) for reference, matches in results if matches]
        unknown = [reference for reference, matches in results if not matches]
        if found:
            return found, [] if named else unknown
        # An id that begins with the sender's code belongs to it, even if another office used it.
        is_own = named or itself.startswith(f"{envelope.sender.organ_id},")
        matches = self._find(DocumentReference(itself))
        if matches:
            return [(itself, matches)], []
        if not is_own and self._find(DocumentReference(itself), of_anybody=True):
            raise self._build_not_sender_error(itself)
        return [], [DocumentReference(named)] if named else unknown or [DocumentReference(itself)]

    def find_late_original(self, reference: DocumentReference) -> list[DocumentMatch]:
        """Return the original of an update, if it arrived later but was validated first."""
        matches = find_documents(self.documents, reference, senders=self.submission.senders)
        numbered = [match for match in matches if is_real_document_number(match.document.sign)]
        return numbered[:1] if reference.name != self.envelope.document_id else []

    def find_replaced(self) -> ChangeTargets:
        known, unknown = [], []
        for replaced in self.envelope.business.replacements:
            matches = self._find_or_refuse(replaced.document_id)
            addressed = self.submission.resolve(replaced.organ_ids) or None
            if not matches:
                unknown.append(DocumentReference(replaced.document_id))
            elif selected := select_recipients(self.documents, matches, addressed):
                known.append(self.choose(replaced.document_id, selected))
            else:  # the listed offices may have the document on paper
                known.append(matches[-1])
        return ChangeTargets(known, unknown[:MAX_STUBS_PER_CHANGE])

    def select_recalled(self, name: str, matches: Sequence[DocumentMatch]) -> DocumentMatch:
        addressed = self.submission.resolve(self.envelope.addresses)
        selected = select_recipients(self.documents, matches, addressed)
        if selected:
            return self.choose(name, selected)
        # Only the axis that the sender used knows all recipients, and an update can be recalled
        # from an office that it added or asked, but did not address.
        last = matches[-1]
        is_partial = self.submission.may_lack_recipients(last.packages)
        if self.submission.admission.from_peer or is_partial or self._concerns_addressee(last):
            return last
        raise AxisError("change.not-addressed", document_id=name)

    def choose(self, name: str, matches: Sequence[DocumentMatch]) -> DocumentMatch:
        envelope = self.envelope
        signs = {response.code for response in envelope.response_for if response.code}
        left = narrow_matches(
            prefer_outstanding(self.documents, matches),
            signs={*signs, envelope.code.sign},
            subject=envelope.subject,
        )
        if len(left) > 1:
            raise build_ambiguity_error("change.ambiguous", name, left)
        return left[0]

    def _concerns_addressee(self, match: DocumentMatch) -> bool:
        documents, addressed = self.documents, self.submission.resolve(self.envelope.addresses)
        added = list_added_deliveries(documents, match, self.submission.received_at)
        sent = documents.list_deliveries(documents.list_packages(match.document))
        asked = [d for d in sent if any(documents.find_request(p.id, d.id) for p in match.packages)]
        return bool(select_deliveries(documents, added + asked, addressed))

    def _find(
        self, reference: DocumentReference, *, of_anybody: bool = False
    ) -> list[DocumentMatch]:
        matches = find_documents(
            self.documents,
            reference,
            senders=None if of_anybody else self.submission.senders,
            before=self.submission.received_at,
        )
        return [match for match in matches if not all(map(is_recall, match.packages))]

    def _find_or_refuse(self, name: str) -> list[DocumentMatch]:
        reference = DocumentReference(name)
        matches = self._find(reference)
        others = find_documents(self.documents, reference, before=self.submission.received_at)
        if not matches and any(
            m.document.sender_office in self.submission.senders
            and m.packages
            and all(map(is_recall, m.packages))
            for m in others
        ):
            raise AxisError("change.of-recall", document_id=name)
        if not matches and any(self._has_original(match) for match in others):
            raise self._build_not_sender_error(name)
        return matches

    def _has_original(self, match: DocumentMatch) -> bool:
        """Return whether a document's original arrived first, whichever is validated first."""
        return not match.document.is_stub and any(
            not is_update(p) and p.received_at <= self.submission.received_at
            for p in self.documents.list_packages(match.document)
        )

    def _build_not_sender_error(self, name: str) -> AxisError:
        sender = self.envelope.sender.organ_id
        return AxisError("change.not-sender", sender=sender, document_id=name)


def list_added_deliveries(
    documents: DocumentSet, match: DocumentMatch, before: datetime
) -> list[Delivery]:
    """Return the deliveries to the offices that were added by the updates that a match names."""
    updates = {package.id for package in match.packages} if not match.is_whole else set()
    packages = [
        package
        for package in documents.list_packages(match.document)
        if package.received_at <= before and not is_recall(package)
    ]
    return [
        delivery
        for delivery in documents.list_deliveries(packages)
        if documents.get_address(delivery).added_by in updates
    ]


def list_receivers(envelope: Envelope, kind: ReceiverType) -> set[str]:
    """Return the addresses that an update lists as added, or as removed. Both may list one."""
    receivers = envelope.business.receivers if isinstance(envelope, DocumentEnvelope) else ()
    return {item.organ_id for item in receivers if item.receiver_type is kind}
