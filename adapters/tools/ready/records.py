"""Check the records of a running scenario for what the vendor's system has done."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.tools.ready.recorder import RecordedRequest, get_delivery_id_prefix
from axis.delivery.model.status_rules import ANSWER_STATUSES
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.states import DeliveryState
from axis.envelope.values import BusinessType
from axis.services.packages.results import VerdictWithDeliveries


@dataclass(frozen=True, slots=True, kw_only=True)
class ScenarioRecords:
    """The deliveries, packages and requests recorded since a scenario began."""

    documents: Sequence[Delivery]  #: deliveries of new documents to the vendor's system
    deliveries: Sequence[Delivery]  #: deliveries of all packages to the vendor's system
    asked: Sequence[str]  #: the system's offices, once for each change that they must answer
    sent: Sequence[
        VerdictWithDeliveries
    ]  #: accepted packages that the vendor's system sent in this run
    replied: Collection[str]  #: the DocumentIds to which it replied
    calls: Sequence[RecordedRequest]

    def list_unrecalled(self) -> list[Delivery]:
        """Return all deliveries except those that were recalled before being fetched."""
        return [
            delivery for delivery in self.deliveries if delivery.state is not DeliveryState.RECALLED
        ]

    def get_progress_key(self) -> object:
        """Return a value that changes whenever the vendor's system makes progress.

        Repeating an earlier action does not change the value.
        """
        return (
            [(delivery.id, delivery.state, delivery.status_code) for delivery in self.deliveries],
            {(sent.package.about_delivery_id, sent.package.status_code) for sent in self.sent},
            len(self.replied),
        )


def has_fetched_all(records: ScenarioRecords) -> bool:
    """Return whether the system has fetched every delivery."""
    return all(delivery.fetched_at is not None for delivery in records.list_unrecalled())


def has_refused_none(records: ScenarioRecords) -> bool:
    """Return True if the system has not refused any delivery."""
    return all(delivery.state is not DeliveryState.REFUSED for delivery in records.deliveries)


def has_fetched_all_completely(records: ScenarioRecords) -> bool:
    """Return whether every delivery was fetched at least once without interruption."""
    whole = {call.fetches for call in records.calls if not call.is_cut and call.status < 300}
    return {get_delivery_id_prefix(delivery.id) for delivery in records.list_unrecalled()} <= whole


def has_confirmed_all(records: ScenarioRecords) -> bool:
    """Return whether every delivery is confirmed."""
    return all(delivery.state is DeliveryState.CONFIRMED for delivery in records.list_unrecalled())


def has_reported_all_statuses(records: ScenarioRecords) -> bool:
    """Return whether every addressed office has reported a status."""
    return all(delivery.status_code is not None for delivery in records.documents)


def has_answered_all_changes(records: ScenarioRecords) -> bool:
    """Return whether every change request has been answered."""
    offices = {delivery.id: delivery.address for delivery in records.deliveries}
    packages = [sent.package for sent in records.sent]
    answers = [p.about_delivery_id for p in packages if p.status_code in ANSWER_STATUSES]
    answered = Counter(offices[about] for about in answers if about in offices)
    return Counter(records.asked) <= answered


def has_business_type(package: Package, kind: BusinessType) -> bool:
    """Return whether a package has the given business type, such as recall or update."""
    return package.business_type == kind  # other messages have none


def has_sent_document(records: ScenarioRecords) -> bool:
    """Return whether the system has sent a document."""
    return any(has_business_type(sent.package, BusinessType.NEW) for sent in records.sent)


def is_unanswered(sent: VerdictWithDeliveries) -> bool:
    """Return whether a sent document has received no status and has not been recalled."""
    return has_business_type(sent.package, BusinessType.NEW) and all(
        delivery.status_code is None and delivery.state is not DeliveryState.RECALLED
        for delivery in sent.deliveries
    )


def has_unanswered_document(records: ScenarioRecords) -> bool:
    """Return whether the system has sent a document that has no status yet."""
    return any(map(is_unanswered, records.sent))


def has_recalled_document(records: ScenarioRecords) -> bool:
    """Return whether the system has recalled a document."""
    return any(has_business_type(sent.package, BusinessType.RECALL) for sent in records.sent)


def has_replied_to_document(records: ScenarioRecords) -> bool:
    """Return whether the system has replied to a document."""
    return bool(records.replied)


def has_polled_while_refused(records: ScenarioRecords) -> bool:
    """Return whether the system sent a request while its requests were being refused."""
    return any(call.is_cut for call in records.calls)


def has_resent_package(records: ScenarioRecords) -> bool:
    """Return whether the system resent every package whose response was lost."""
    sent = [call for call in records.calls if call.sends]
    lost = {call.sends for call in sent if call.is_cut}
    return bool(lost) and lost <= {call.sends for call in sent if not call.is_cut}


def has_fetched_attachment(records: ScenarioRecords) -> bool:
    """Return whether the system has fetched a detached attachment."""
    return any(
        _ATTACHMENT_PATTERN.search(call.request) and not call.is_cut for call in records.calls
    )


#: Requests that fetch a detached attachment. The VXP API embeds it in the document.
_ATTACHMENT_PATTERN: Final = re.compile(
    r"/deliveries/[^/]+/parts/|^request\.fetch .*\"part\": *\"|Edoc "
)
