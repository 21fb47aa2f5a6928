"""Add readable columns to export rows: office names, Vietnam time and translated terms."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from functools import cache, lru_cache
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize, untranslated
from axis.delivery.labels import BUSINESS_STATUS_LABELS, DELIVERY_STATE_LABELS
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.delivery.transport.causes import describe_reason
from axis.directory.records import find_valid_fact, get_code_at, get_name_at
from axis.directory.snapshot import Directory
from axis.directory.values import to_micros
from axis.envelope.types.registry import load_bundled_types
from axis.errors import Lang
from axis.ledger.events import LedgerEvent
from axis.services.audit.rows import ExportRow, get_event_name
from axis.trust.weaknesses import WEAKNESS_LABELS

#: Each label is given in English and in Vietnamese, in that order.
EVENT_LABELS: Final[Mapping[LedgerEvent, BilingualText]] = {
    LedgerEvent.SUBMISSION_ACCEPTANCE: localize("accepted by the axis"),
    LedgerEvent.SUBMISSION_REJECTION: localize("refused by the axis", context="audit label"),
    LedgerEvent.RELAY_ACCEPTANCE: localize("accepted by the peer"),
    LedgerEvent.RELAY_REJECTION: localize("refused by the peer"),
    LedgerEvent.RELAY_FAILURE: localize("transfer to the peer failed"),
    LedgerEvent.CONSIGNMENT_ACCEPTANCE: localize("registered by the recipient"),
    LedgerEvent.CONSIGNMENT_REJECTION: localize("refused by the recipient"),
    LedgerEvent.ACCEPTANCE_REJECTION_EXPIRY: localize("no reply in time"),
    LedgerEvent.CONTENT_CONSIGNMENT: localize("queued for the recipient"),
    LedgerEvent.CONTENT_CONSIGNMENT_FAILURE: localize("delivery failed"),
    LedgerEvent.CONSIGNMENT_NOTIFICATION: localize("recipient notified"),
    LedgerEvent.CONSIGNMENT_NOTIFICATION_FAILURE: localize("notification of the recipient failed"),
    LedgerEvent.CONSIGNMENT_HELD: localize("held"),
    LedgerEvent.CONSIGNMENT_RELEASED: localize("released", context="audit label"),
    LedgerEvent.CONSIGNMENT_PARKED: localize("parked"),
    LedgerEvent.CONSIGNMENT_RECALLED: localize("recalled", context="audit label"),
    LedgerEvent.CONSIGNMENT_REDIRECTED: localize("redirected", context="audit label"),
    LedgerEvent.CONTENT_FETCH: localize("fetched by the receiving system"),
    LedgerEvent.CONTENT_HANDOVER: localize("confirmed by the receiving system"),
    LedgerEvent.CONTENT_HANDOVER_FAILURE: localize("not accepted by the receiving system"),
    LedgerEvent.BUSINESS_STATUS: localize("status reported"),
    LedgerEvent.CHANGE_REQUEST: localize("change requested"),
    LedgerEvent.DEADLINE_REMINDER: localize("deadline reminder"),
    LedgerEvent.ATTACHMENT_CHECK: localize("attachment checked"),
    LedgerEvent.BODY_PURGE: localize("content deleted"),
    LedgerEvent.LEGAL_HOLD: localize("legal hold placed"),
    LedgerEvent.LEGAL_HOLD_LIFTED: localize("legal hold lifted"),
    LedgerEvent.LEDGER_CONTINUATION: localize("ledger continued"),
    LedgerEvent.LEDGER_GAP: localize("gap in the ledger"),
    LedgerEvent.KEY_CHANGE: localize("ledger key changed"),
    LedgerEvent.LEDGER_EXPORT: localize("export for an auditor"),
    LedgerEvent.ADMINISTRATIVE_ACT: localize("administrative action"),
    LedgerEvent.READINGS_RECORDED: localize("access log recorded"),
    LedgerEvent.READINGS_PURGE: localize("access log deleted"),
}
#: The reasons that are neither delivery causes nor error codes.
_REASON_LABELS: Final[Mapping[str, BilingualText]] = {
    "due-soon": localize("a reply is due soon"),
    "late-remind": localize("overdue", context="due date"),
    "late-escalate": localize("still overdue after a reminder"),
    "misdelivered": localize("a revoked directory change had sent it elsewhere"),
    "moved-here": localize("the recipient has moved to this axis"),
    "reordered": localize("queued again to keep the order of versions"),
    "given-again": localize("given again after the office had been asked to return it"),
    "national-sender": localize("sender reported by the national axis"),
    **DELIVERY_DOUBTS,
    "possible-duplicate": localize("may have arrived twice"),
    "possible-copy": localize("may arrive with the copy for others"),
    "registered": localize("the recipient has registered the document"),
}
LABELS_BY_COLUMN: Final[Mapping[str, Mapping[str, BilingualText]]] = {
    "event": {get_event_name(event): pair for event, pair in EVENT_LABELS.items()},
    "state": {state.value: pair for state, pair in DELIVERY_STATE_LABELS.items()},
    "refusal": {  # the state of a refused package
        "refused": EVENT_LABELS[LedgerEvent.SUBMISSION_REJECTION],
        "resubmitted": localize("refused, and submitted again"),
    },
    # Stored audit files are verified with these words, which are those of the standard.
    "status": {
        **BUSINESS_STATUS_LABELS,
        "13": localize("13, recall requested", context="audit label"),
        "15": localize("15, update or recall accepted", context="audit label"),
        "16": localize("16, update or recall refused", context="audit label"),
    },
    "reason": _REASON_LABELS,
    "weak": WEAKNESS_LABELS,
}


@lru_cache(maxsize=4096)
def describe_value(column: str, value: str | None, lang: Lang) -> str | None:
    """Return the readable form of a code in an export column, or the code if it has none."""
    if value is None:
        return None
    if column == "reason" and value not in _REASON_LABELS:
        return describe_reason(value, lang)
    labels = _load_type_labels() if column == "kind" else LABELS_BY_COLUMN[column]
    return labels.get(value, untranslated(value)).in_language(lang)


def add_readable_columns(row: ExportRow, directory: Directory, lang: Lang) -> ExportRow:
    """Return an export row with its readable columns. Offices are named as of the row's time."""
    at = datetime.fromisoformat(str(row["time"]))
    served_code, served_name = identify_office(directory, row["served"], at)
    return row | {
        "local_time": at.astimezone(VIETNAM_TIMEZONE).isoformat(" ", "seconds")[:19],
        "event_label": describe_value("event", row["event"], lang),
        "kind_label": describe_value("kind", row["kind"], lang),
        "sender_name": identify_office(directory, row["sender"], at)[1],
        "recipient_name": identify_office(directory, row["recipient"], at)[1],
        "served_code": served_code,
        "served_name": served_name,
        "state_label": describe_value("state", row["state"], lang),
        "status_label": describe_value("status", row["status"], lang),
        "reason_label": describe_value("reason", row["reason"], lang),
        "weak_label": describe_value("weak", row["weak"], lang),
    }


def identify_office(
    directory: Directory, id_or_code: str | int | None, at: datetime
) -> tuple[str | None, str | None]:
    """Return an office's code and name. A closed office has its last code and name."""
    if id_or_code is None:
        return None, None
    key, t = str(id_or_code), to_micros(at)
    record = directory.get_record(key)
    if record is None:
        holders = [fact for fact in directory.get_code_holders(key) if fact.start <= t]
        if not holders:
            return key, None
        record = directory.get_record((find_valid_fact(holders, t) or holders[-1]).office_id)
        assert record is not None  # noqa: S101  every code belongs to an office
    return get_code_at(record, t) or key, get_name_at(record, t) or None


@cache
def _load_type_labels() -> dict[str, BilingualText]:
    """Return the names of the bundled message types. An auditor's login cannot read the others."""
    types = load_bundled_types()
    names = {key.partition("/")[0] for key in types.active()}
    return {name: types.ruling(name).name for name in names}
