"""Vietnamese and English labels for states, levels, actions and priorities."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from enum import Enum
from functools import partial
from typing import Final

from axis.bilingual import BilingualText, localize, translated, untranslated
from axis.delivery.labels import DELIVERY_STATE_LABELS
from axis.delivery.transport.causes import RESPONSIBLE_PARTY_NAMES
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import OperatorAction
from axis.directory.reach import SystemReachability
from axis.directory.values import (
    CodeScheme,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    ReceiveMethod,
    SplitRuleKind,
    SuccessionKind,
    SystemState,
)
from axis.envelope.values import PRIORITY_LABELS
from axis.errors import Lang
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.search.queries import DocumentStatusFilter
from axis.services.status.outcome import OUTCOME_LABELS
from axis.services.status.summary import PROGRESS_LABELS

#: A label in Vietnamese and in English, in that order.

#: A list, because equal values of two enumerations would be one key of a mapping.
_LABELS: Final[Sequence[tuple[object, BilingualText]]] = (
    *DELIVERY_STATE_LABELS.items(),
    *PROGRESS_LABELS.items(),
    *OUTCOME_LABELS.items(),
    (DocumentStatusFilter.UNDER_WAY, localize("in transit")),
    (DocumentStatusFilter.STUCK, localize("held or parked")),
    (DocumentStatusFilter.DELIVERED, localize("delivered")),
    (DocumentStatusFilter.REFUSED, localize("refused by the axis")),
    *RESPONSIBLE_PARTY_NAMES.items(),
    (PriorityLane.EXPRESS, localize("urgent")),
    (PriorityLane.NORMAL, localize("normal")),
    (OfficeLevel.CENTRAL, localize("central")),
    (OfficeLevel.PROVINCIAL, localize("provincial")),
    (OfficeLevel.DISTRICT, localize("district (former)")),
    (OfficeLevel.COMMUNE, localize("commune")),
    (OfficeState.PLANNED, localize("planned")),
    (OfficeState.ACTIVE, localize("active")),
    (OfficeState.SUSPENDED, localize("suspended")),
    (OfficeState.CLOSED, localize("closed")),
    (SystemState.ACTIVE, localize("active")),
    (SystemState.SUSPENDED, localize("suspended")),
    (SystemState.CLOSED, localize("closed", context="system")),
    (CodeScheme.QCVN102, untranslated("QCVN 102:2016")),
    (CodeScheme.QD20, untranslated("QĐ 20/2020/QĐ-TTg")),
    (CodeScheme.STATISTICS, localize("statistical code")),
    (CodeScheme.OTHER, localize("other code")),
    (OfficeKind.COMMITTEE, localize("people's committee")),
    (OfficeKind.COUNCIL, localize("people's council")),
    (OfficeKind.MINISTRY, localize("ministry")),
    (OfficeKind.DEPARTMENT, localize("department")),
    (OfficeKind.CENTRAL_BODY, localize("central body")),
    (OfficeKind.PARTY, localize("party")),
    (OfficeKind.ENTERPRISE, localize("enterprise")),
    (OfficeKind.OTHER, localize("other")),
    (SuccessionKind.MERGE, localize("merger")),
    (SuccessionKind.SPLIT, localize("division")),
    (SuccessionKind.RENAME, localize("renaming")),
    (SuccessionKind.RECODE, localize("code change")),
    (SuccessionKind.MOVE, localize("change of parent")),
    (SuccessionKind.CLOSE, localize("closure")),
    (SplitRuleKind.SUBUNIT, localize("by subunit")),
    (SplitRuleKind.DOCUMENT_TYPE, localize("by document type")),
    (SplitRuleKind.DEFAULT, localize("default")),
    (
        SplitRuleKind.HOLD,
        localize("held for a decision by"),
    ),
    (ReceiveMethod.POLL, localize("polling")),
    (ReceiveMethod.AMQP, untranslated("AMQP")),
    (ReceiveMethod.WEBHOOK, untranslated("webhook")),
    (ReceiveMethod.PEER, localize("peer")),
    (SystemReachability.REACHED, localize("connected", context="at present")),
    (SystemReachability.SILENT, localize("disconnected")),
    (SystemReachability.UNKNOWN, localize("unknown")),
    (SystemReachability.OUTSIDE, localize("via the national axis")),
    (SystemReachability.NO_SYSTEM, localize("no system")),
    (OperatorAction.RETRY, localize("Retry")),
    (OperatorAction.RELEASE, localize("Release")),
    (OperatorAction.PARK, localize("Park")),
    (OperatorAction.REDIRECT, localize("Redirect")),
    (OperatorAction.GIVE_UP, localize("Give up")),
    (ConsoleAccountKind.OPERATOR, localize("operator")),
    (ConsoleAccountKind.REGISTRAR, localize("registrar")),
    (ConsoleAccountKind.AUDITOR, localize("auditor")),
    (ConsoleAccountKind.VIEWER, localize("office viewer")),
)

_LABELS_BY_VALUE: Final[Mapping[tuple[type, str], BilingualText]] = {
    (type(key), str(key)): pair for key, pair in _LABELS
}


def get_label(key: object, lang: Lang) -> str:
    """Return the display label of a value, or the value as text if it has no label."""
    pair = _LABELS_BY_VALUE.get((type(key), str(key)))
    if pair is None:
        return str(key)
    return pair.in_language(lang)


def get_level_label(level: str, lang: Lang) -> str:
    """Return the display label for an administrative level."""
    return get_label(OfficeLevel(level), lang) if level in list(OfficeLevel) else (level or "–")


#: The description of each operator action: its effect, when to use it and how to undo it.
_ACTION_DESCRIPTIONS: Final[Mapping[OperatorAction, BilingualText]] = {
    OperatorAction.RETRY: localize(
        "Sends the notification to the receiving system's queue or webhook again. If the system "
        "receives by polling, call its administrator instead."
    ),
    OperatorAction.RELEASE: localize(
        "Resumes deliveries that are held, parked or refused by the national axis."
    ),
    OperatorAction.PARK: localize(
        "Suspends the delivery until it is released. This action can be undone."
    ),
    OperatorAction.REDIRECT: localize(
        "Delivers the document to another office instead of the original recipient. This action "
        "cannot be undone."
    ),
    OperatorAction.GIVE_UP: localize(
        "Ends the delivery permanently and provides the sender with evidence. This action cannot "
        "be undone."
    ),
}


def list_choices(values: Iterable[Enum]) -> list[tuple[str, BilingualText]]:
    """Return the values of an enumeration with their labels, as the choices of a form field."""
    return [(value.value, translated(partial(get_label, value))) for value in values]


def get_action_description(act: OperatorAction, lang: Lang) -> str:
    """Return the description of an operator action."""
    return _ACTION_DESCRIPTIONS[act].in_language(lang)


#: Labels of the pages in access log entries, by the first segment of the path.
_PAGE_LABELS: Final[Mapping[str, BilingualText]] = {
    "/": localize("overview"),
    "/document": localize("document page"),
    "/proof": localize("proof download"),
    "/search": localize("search results"),
    "/stuck": localize("list of stuck deliveries"),
    "/tasks": localize("list of tasks"),
}


def get_page_label(action: str, lang: Lang) -> str:
    """Return the label of the page named in an access log entry, or "" for a CLI command."""
    pair = _PAGE_LABELS.get(action)
    if pair is None:
        return action if action.startswith("/") else ""
    return pair.in_language(lang)


def get_priority_label(priority: int | None, lang: Lang) -> str:
    """Return the display label of a document priority."""
    if priority is None or not 0 <= priority < len(PRIORITY_LABELS):
        return "–"
    return PRIORITY_LABELS[priority].in_language(lang)
