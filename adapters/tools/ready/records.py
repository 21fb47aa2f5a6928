"""Check the records of a running scenario for what the vendor's system has done."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.tools.ready.recorder import Call, digits_of
from axis.delivery.states import State
from axis.delivery.status_rules import ANSWERS
from axis.delivery.values import Delivery, Package
from axis.envelope.values import BusinessType
from axis.services.packages.results import Verdict


@dataclass(frozen=True, slots=True, kw_only=True)
class Records:
    """The deliveries, packages and requests recorded since a scenario began."""

    documents: Sequence[Delivery]  #: deliveries of new documents to the vendor's system
    deliveries: Sequence[Delivery]  #: deliveries of all packages to the vendor's system
    asked: Sequence[str]  #: the system's offices, once for each change that they must answer
    sent: Sequence[Verdict]  #: accepted packages that the vendor's system sent in this run
    replied: Collection[str]  #: the DocumentIds to which it replied
    calls: Sequence[Call]

    def given(self) -> list[Delivery]:
        """Return the deliveries that were not recalled before the system could fetch them."""
        return [delivery for delivery in self.deliveries if delivery.state is not State.RECALLED]

    def progress(self) -> object:
        """Return a value that changes when the system makes progress, but not on repeats."""
        return (
            [(delivery.id, delivery.state, delivery.status_code) for delivery in self.deliveries],
            {(sent.package.about_delivery_id, sent.package.status_code) for sent in self.sent},
            len(self.replied),
        )


def all_fetched(records: Records) -> bool:
    """Return whether the system has fetched every delivery."""
    return all(delivery.fetched_at is not None for delivery in records.given())


def all_taken(records: Records) -> bool:
    """Return whether the system has refused no delivery."""
    return all(delivery.state is not State.REFUSED for delivery in records.deliveries)


def all_whole(records: Records) -> bool:
    """Return whether every delivery was fetched at least once without interruption."""
    whole = {call.fetches for call in records.calls if not call.is_cut and call.status < 300}
    return {digits_of(delivery.id) for delivery in records.given()} <= whole


def all_confirmed(records: Records) -> bool:
    """Return whether every delivery is confirmed."""
    return all(delivery.state is State.CONFIRMED for delivery in records.given())


def all_reported(records: Records) -> bool:
    """Return whether every addressed office has reported a status."""
    return all(delivery.status_code is not None for delivery in records.documents)


def all_answered(records: Records) -> bool:
    """Return whether every change request has been answered."""
    offices = {delivery.id: delivery.address for delivery in records.deliveries}
    packages = [sent.package for sent in records.sent]
    answers = [p.about_delivery_id for p in packages if p.status_code in ANSWERS]
    answered = Counter(offices[about] for about in answers if about in offices)
    return Counter(records.asked) <= answered


def does(package: Package, kind: BusinessType) -> bool:
    """Return whether a package has a business type such as new, recall or update."""
    return package.business_type == kind  # other messages have none


def has_sent(records: Records) -> bool:
    """Return whether the system has sent a document."""
    return any(does(sent.package, BusinessType.NEW) for sent in records.sent)


def is_unanswered(sent: Verdict) -> bool:
    """Return whether a sent document is neither recalled nor reported on by any office."""
    return does(sent.package, BusinessType.NEW) and all(
        delivery.status_code is None and delivery.state is not State.RECALLED
        for delivery in sent.deliveries
    )


def has_sent_another(records: Records) -> bool:
    """Return whether the system has sent a document that has no status yet."""
    return any(map(is_unanswered, records.sent))


def has_recalled(records: Records) -> bool:
    """Return whether the system has recalled a document."""
    return any(does(sent.package, BusinessType.RECALL) for sent in records.sent)


def has_replied(records: Records) -> bool:
    """Return whether the system has replied to a document."""
    return bool(records.replied)


def has_asked(records: Records) -> bool:
    """Return whether the system sent a request while its requests were being refused."""
    return any(call.is_cut for call in records.calls)


def has_sent_again(records: Records) -> bool:
    """Return whether the system resent every package whose response was lost."""
    sent = [call for call in records.calls if call.sends]
    lost = {call.sends for call in sent if call.is_cut}
    return bool(lost) and lost <= {call.sends for call in sent if not call.is_cut}


def has_parts(records: Records) -> bool:
    """Return whether the system has fetched a detached attachment."""
    return any(_PART.search(call.request) and not call.is_cut for call in records.calls)


#: Requests that fetch a detached attachment. The VXP API embeds it in the document.
_PART: Final = re.compile(r"/deliveries/[^/]+/parts/|^request\.fetch .*\"part\": *\"|Edoc ")
