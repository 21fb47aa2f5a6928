"""Diagnose a failed scenario by matching recorded requests against common mistakes.

To add a mistake, add an entry to :data:`KNOWN_MISTAKES`. The first entry that matches is reported.
"""

from __future__ import annotations

import math
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from adapters.tools.ready.practice import VENDOR_SYSTEM
from adapters.tools.ready.recorder import (
    RecordedRequest,
    get_delivery_id_prefix,
    read_requests_since,
)
from adapters.tools.ready.stage import GOVERNMENT_SYSTEM, ScenarioContext, ScenarioFailure
from axis.bilingual import BilingualText, localize
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.states import DeliveryState
from axis.services.packages.results import list_sent_verdicts, load_verdicts


@dataclass(frozen=True, slots=True, kw_only=True)
class ScenarioEvidence:
    """The deliveries, packages and requests that were recorded during a scenario."""

    fault: str  #: code of the failure; empty if the scenario passed
    title: BilingualText  #: title of the scenario
    deliveries: Sequence[tuple[Delivery, str]]  #: the system's deliveries and their DocumentIds
    sent: Sequence[Package]  #: packages that the system sent in this run, newest first
    began: datetime  #: when the scenario began
    calls: Sequence[RecordedRequest]  #: requests of the system in this scenario
    has_confirmed: bool  #: whether the system has confirmed anything in this run

    def list_unconfirmed(self) -> list[Delivery]:
        """Return the deliveries that the vendor's system has yet to confirm."""
        done = (DeliveryState.CONFIRMED, DeliveryState.RECALLED)
        return [delivery for delivery, _ in self.deliveries if delivery.state not in done]


@dataclass(frozen=True, slots=True, kw_only=True)
class IntegrationMistake:
    """A common eOffice integration mistake, with its detection rule and fix."""

    code: str
    does: BilingualText  #: description of the mistake; ``{title}`` is the scenario's title
    fix: BilingualText
    explains: Collection[str]  #: failure codes that it explains; "" means a passed scenario
    is_made: Callable[[ScenarioEvidence], bool]

    def explain(self, fault: ScenarioFailure | None) -> ScenarioFailure:
        """Return a scenario failure that explains how to fix this mistake."""
        if fault is None:
            return ScenarioFailure(code=self.code, wants=self.does, fix=self.fix, call=None)
        return replace(fault, fix=self.fix)


def find_mistake(evidence: ScenarioEvidence) -> IntegrationMistake | None:
    """Return the first known mistake that matches the evidence, or None."""
    return next(
        (
            mistake
            for mistake in KNOWN_MISTAKES
            if evidence.fault in mistake.explains and mistake.is_made(evidence)
        ),
        None,
    )


def collect_evidence(stage: ScenarioContext, title: BilingualText, fault: str) -> ScenarioEvidence:
    """Collect the deliveries, packages and requests recorded during a scenario."""
    engine = stage.axis.engine
    given = load_verdicts(engine, [package.id for package in stage.packages]).values()
    sent = (verdict.package for verdict in list_sent_verdicts(engine, VENDOR_SYSTEM))
    others = list_sent_verdicts(engine, GOVERNMENT_SYSTEM)
    return ScenarioEvidence(
        fault=fault,
        title=title,
        deliveries=[
            (delivery, verdict.package.document_id or "")
            for verdict in given
            for delivery in verdict.deliveries
            if delivery.system_id == VENDOR_SYSTEM
        ],
        sent=[package for package in sent if package.received_at >= stage.run_began],
        began=stage.began,
        calls=read_requests_since(stage.axis.settings, stage.began.timestamp()),
        has_confirmed=any(
            delivery.system_id == VENDOR_SYSTEM
            and delivery.confirmed_at is not None
            and delivery.confirmed_at >= stage.run_began
            for verdict in others
            for delivery in verdict.deliveries
        ),
    )


#: Extracts the id that a request confirms, which is not necessarily a delivery id.
_CONFIRMATION_PATTERN: Final = re.compile(
    r"/deliveries/(.+)/confirm$|/updateStatus .*?docId=(.+) status=done$"
)


def _find_confirmations(calls: Sequence[RecordedRequest]) -> Iterator[tuple[RecordedRequest, str]]:
    """Yield each confirmation request together with the id that it confirms."""
    for call in calls:
        found = _CONFIRMATION_PATTERN.search(call.request)
        if found:
            yield call, found[1] or found[2]


def _strip_non_ascii(text: str) -> str:
    """Remove all non-ASCII characters from an id.

    The remaining characters are the same in every encoding.
    """
    return text.encode("ascii", "ignore").decode()


def _has_confirmed_document_id(evidence: ScenarioEvidence) -> bool:
    documents = {
        _strip_non_ascii(document_id) for _, document_id in evidence.deliveries if document_id
    }
    return any(
        _strip_non_ascii(named) in documents for _, named in _find_confirmations(evidence.calls)
    )


def _has_skipped_same_id(evidence: ScenarioEvidence) -> bool:
    """Return whether the system handled only some of the deliveries that share a DocumentId."""
    done: dict[str, set[bool]] = defaultdict(set)
    for delivery, document_id in evidence.deliveries:
        if delivery.state is not DeliveryState.RECALLED:
            is_done = delivery.state is DeliveryState.CONFIRMED
            if evidence.fault == "not-reported":
                is_done = delivery.status_code is not None
            done[document_id].add(is_done)
    return any(len(states) > 1 for states in done.values())


def _has_confirmed_before_fetch(evidence: ScenarioEvidence) -> bool:
    """Return whether the system confirmed a delivery before it first tried to fetch it."""
    fetched = {call.fetches: call.at for call in reversed(evidence.calls) if call.fetches}
    ours = {get_delivery_id_prefix(delivery.id) for delivery, _ in evidence.deliveries}
    return any(
        get_delivery_id_prefix(named) in ours
        and call.at < fetched.get(get_delivery_id_prefix(named), math.inf)
        for call, named in _find_confirmations(evidence.calls)
    )


def _has_ignored_statuses(evidence: ScenarioEvidence) -> bool:
    lists = [call.request for call in evidence.calls if "getReceivedEdocList" in call.request]
    return bool(lists) and not any("messagetype=status" in request for request in lists)


def _has_abandoned_fetch(evidence: ScenarioEvidence) -> bool:
    """Return whether the system failed to fetch a delivery and moved on without retrying."""
    ours = {get_delivery_id_prefix(delivery.id) for delivery in evidence.list_unconfirmed()}
    tries = [number for number, call in enumerate(evidence.calls) if call.fetches in ours]
    return bool(tries) and evidence.calls[tries[-1]].is_cut and tries[-1] < len(evidence.calls) - 1


def _has_confirmed_partial_body(evidence: ScenarioEvidence) -> bool:
    cut = {call.fetches for call in evidence.calls if call.fetches and call.is_cut}
    return any(
        get_delivery_id_prefix(delivery.id) in cut and delivery.state is DeliveryState.CONFIRMED
        for delivery, _ in evidence.deliveries
    )


def _has_signed_twice(evidence: ScenarioEvidence) -> bool:
    ids = {package.id for package in evidence.sent}
    new = [package for package in evidence.sent if package.received_at >= evidence.began]
    return any(package.earlier_package_id in ids for package in new)


def _has_unconfirmed_fetch(evidence: ScenarioEvidence) -> bool:
    return any(delivery.fetched_at is not None for delivery in evidence.list_unconfirmed())


KNOWN_MISTAKES: Final = (
    IntegrationMistake(
        code="signed-anew",
        does=localize(
            "your system signed the same document again and resent it, so the recipients received "
            "it twice"
        ),
        fix=localize(
            "sign each package once and store the signed file; if the response is lost, resend the "
            "same file"
        ),
        explains=("", "not-sent-again"),
        is_made=_has_signed_twice,
    ),
    IntegrationMistake(
        code="by-document-id",
        does=localize(
            "your system identifies deliveries by DocumentId, but several deliveries can have the "
            "same DocumentId"
        ),
        fix=localize(
            "use the delivery ID to identify and respond to each delivery (HTTP: delivery_id, VXP: "
            "docId in the list)"
        ),
        explains=("not-fetched", "not-confirmed", "not-reported"),
        is_made=lambda evidence: (
            _has_confirmed_document_id(evidence) or _has_skipped_same_id(evidence)
        ),
    ),
    IntegrationMistake(
        code="documents-only",
        does=localize("your system polls for documents (edoc) but never for statuses"),
        fix=localize(
            "call getReceivedEdocList twice in each polling cycle, once with messagetype edoc and "
            "once with messagetype status"
        ),
        explains=("not-fetched",),
        is_made=_has_ignored_statuses,
    ),
    IntegrationMistake(
        code="half-kept",
        does=localize(
            "your system treated a truncated response as a complete document and confirmed the "
            "delivery"
        ),
        fix=localize(
            "compare the length or SHA-256 hash with the announced value before you store and "
            "confirm the package"
        ),
        explains=("not-whole",),
        is_made=_has_confirmed_partial_body,
    ),
    IntegrationMistake(
        code="given-up",
        does=localize("your system abandoned a delivery after a temporary error"),
        fix=localize(
            "after HTTP 429, HTTP 503, ErrorCode 20 or a dropped connection, wait and fetch the "
            "same delivery again"
        ),
        explains=("not-fetched", "not-whole", "not-confirmed"),
        is_made=_has_abandoned_fetch,
    ),
    IntegrationMistake(
        code="confirmed-first",
        does=localize("your system confirms deliveries before it has fetched and stored them"),
        fix=localize(
            "fetch the package and store it durably before you confirm it, because a confirmed "
            "delivery is not offered again"
        ),
        explains=("", "not-fetched", "not-confirmed", "not-reported"),
        is_made=_has_confirmed_before_fetch,
    ),
    IntegrationMistake(
        code="never-confirmed",
        does=localize("your system fetches documents but never confirms them"),
        fix=localize(
            "confirm each delivery after storing it (HTTP: POST /v1/deliveries/ID/confirm, VXP: "
            "updateStatus with done)"
        ),
        explains=("not-confirmed",),
        is_made=lambda evidence: _has_unconfirmed_fetch(evidence) and not evidence.has_confirmed,
    ),
    IntegrationMistake(
        code="not-processed",
        does=localize(
            "your system receives other documents correctly but fails in this scenario: {title}"
        ),
        fix=localize(
            "check your system's log for an error that occurred after the download; the document "
            "itself is valid"
        ),
        explains=("not-confirmed", "delivery-refused"),
        is_made=lambda evidence: _has_unconfirmed_fetch(evidence) and evidence.has_confirmed,
    ),
    IntegrationMistake(
        code="request-ignored",
        does=localize("your system treats recalls, updates and replacements as ordinary documents"),
        fix=localize(
            "read BussinessDocType (HTTP: `business_type` in the mailbox), let the clerk decide on "
            "the request, and send status 15 or 16"
        ),
        explains=("not-answered",),
        is_made=lambda _: True,
    ),
)
