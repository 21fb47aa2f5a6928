"""Decide which replies have reached the office that set a task, and which document they answer."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from datetime import datetime
from typing import NamedTuple
from uuid import UUID

from axis.delivery.document_state import DocumentState, ReceptionState, RecipientState, has_arrived
from axis.delivery.model.document import get_issue_date, is_recall
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import STOPPING_CHANGE_KINDS, ChangeOutcome
from axis.delivery.model.values import Package
from axis.delivery.tasks.citations import list_citable_names
from axis.delivery.tasks.rewinding import LineageLookup
from axis.delivery.transport.states import DeliveryState


class TaskReply(NamedTuple):
    """A document that cites others, at one of the offices that it has reached."""

    package_id: UUID
    sent_at: datetime  #: when the axis received the package that addressed it to the recipient
    author_id: str
    recipient_id: str
    names: Collection[str]  #: the names of the documents that it cites


class Namesake(NamedTuple):
    """One of several documents of a sender with the same DocumentId, at one of its recipients."""

    document: UUID
    name: str
    number: str | None  #: its name by number and date
    sender_office: str
    office_id: str
    received_at: datetime


def is_standing(state: DocumentState, recipient: RecipientState) -> bool:
    """Return whether a document has reached an office, and is wanted there or was kept anyway."""
    if is_recall(state.version) or recipient.reception is ReceptionState.RECALLED:
        return False
    version_ids = {package.id for package in state.versions}
    versions = [d for d in recipient.deliveries if d.package_id in version_ids]
    if not any(map(has_arrived, versions or recipient.deliveries)):
        return False
    if recipient.is_wanted:
        return True
    recalls = [
        request.outcome
        for request in recipient.requests
        if request.kind in STOPPING_CHANGE_KINDS and not request.concerns_update
    ]
    return recalls[-1:] == [ChangeOutcome.REFUSED]


def is_returned(recipient: RecipientState) -> bool:
    """Return whether an office has returned a document, or its system has refused it."""
    is_refused = recipient.delivery.state is DeliveryState.REFUSED
    return recipient.reception is ReceptionState.RETURNED or (
        recipient.reception is ReceptionState.FAILED and is_refused
    )


def list_package_names(package: Package) -> list[str]:
    """Return the names by which replies can cite a package."""
    return list_citable_names(package.document_id, package.sign, get_issue_date(package))


def iter_arrived_replies(
    documents: DocumentSet, state: DocumentState, package: Package, names: Collection[str]
) -> Iterator[TaskReply]:
    """Yield a reply for each office that it has reached and that has not returned it."""
    for recipient in state.recipients:
        if is_standing(state, recipient) and not is_returned(recipient):
            added_by = documents.get_address(recipient.deliveries[0]).added_by
            addition = documents.packages.get(added_by or package.id, package)
            sent_at = max(package.received_at, addition.received_at)
            author_id = package.sender_office or ""
            yield TaskReply(package.id, sent_at, author_id, recipient.office_id, names)


class ReplyIndex:
    """The replies to some documents, by the cited name and the replying office."""

    def __init__(
        self, replies: Iterable[TaskReply], namesakes: Iterable[Namesake], lineage_of: LineageLookup
    ) -> None:
        self._lineage_of = lineage_of
        self._replies: dict[tuple[str, str], list[TaskReply]] = defaultdict(list)
        for reply in sorted(replies, key=lambda reply: reply.sent_at):
            for name in reply.names:
                self._replies[name, reply.author_id].append(reply)
        self._namesakes: dict[tuple[str, str, str], list[Namesake]] = defaultdict(list)
        for item in sorted(namesakes, key=lambda item: item.received_at):
            self._namesakes[item.name, item.sender_office, item.office_id].append(item)

    def find_first(
        self, state: DocumentState, office_id: str, since: datetime | None = None
    ) -> TaskReply | None:
        """Return the first reply of an office that has reached the document's sender.

        The successors of both offices act for them.
        """
        if not self._replies:
            return None
        found = (
            reply
            for package in state.packages
            for name in list_package_names(package)
            for reply in self._iter_replies(state.document.id, package, name, office_id)
            if since is None or reply.sent_at >= since
        )
        return min(found, key=lambda reply: reply.sent_at, default=None)

    def _iter_replies(
        self, document_id: UUID, package: Package, name: str, office_id: str
    ) -> Iterator[TaskReply]:
        """Yield the replies that mean a package by one of its names.

        If the office has several documents with that DocumentId, a reply means those whose numbers
        it cites, or else the latest one that has no reply yet.
        """
        sender = package.sender_office or ""
        replies = {
            reply.package_id: reply
            for author_id in self._lineage_of(office_id)
            for reply in reversed(self._replies.get((name, author_id), ()))
            if reply.recipient_id in self._lineage_of(sender)
        }
        answered = set[UUID]()
        for reply in sorted(replies.values(), key=lambda reply: reply.sent_at):
            namesakes = self._namesakes.get((name, sender, office_id), ())
            earlier = [item for item in namesakes if item.received_at <= reply.sent_at]
            numbered = {item.document for item in earlier if item.number in reply.names}
            waiting = [item.document for item in earlier if item.document not in answered]
            meant = numbered or set(waiting[-1:])
            answered |= meant
            if package.received_at <= reply.sent_at and (not earlier or document_id in meant):
                yield reply
