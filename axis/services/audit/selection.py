"""Check the filter of an audit export, so that a mistyped one does not sign an empty export."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

import sqlalchemy as sa

from axis.bilingual import BilingualText
from axis.delivery.states import DeliveryState
from axis.directory.codes import list_code_spellings
from axis.errors import AxisError
from axis.formats.spelling import get_number_key
from axis.ledger.events import LedgerEvent
from axis.services.audit.access import authorize_auditor
from axis.services.audit.rows import ExportFilter, get_event_name
from axis.services.documents.reading import find_packages_by_id_or_name
from axis.services.search.selection import SelectionResolver, require_known_value
from axis.store.engine import transaction
from axis.store.packages import select_package_kinds

_EVENT: Final = BilingualText(en="event", vi="sự kiện")
_STATE: Final = BilingualText(en="state", vi="trạng thái")
_TYPE: Final = BilingualText(
    en="message type among the packages", vi="loại thông điệp trong số các gói tin"
)


def resolve_export_filter(
    resolver: SelectionResolver, typed: ExportFilter, *, why: str
) -> ExportFilter:
    """Authorise the auditor, and return a filter with the values that the rows have.

    Raises:
        AxisError: the account is not authorised, or a value names nothing.
    """
    kind, event, state, document = typed.kind, typed.event, typed.state, typed.document
    with transaction(resolver.engine) as connection:
        authorize_auditor(connection, resolver.settings.audit, why)
        if kind is not None:
            kinds = sorted(select_package_kinds(connection))
            kind = require_known_value(_TYPE, kind, kinds)
        if document is not None:
            document = _find_exported_name(connection, document)
    if event is not None:
        event = require_known_value(_EVENT, event, [get_event_name(each) for each in LedgerEvent])
    if state is not None:
        state = require_known_value(_STATE, state, [*DeliveryState, "delivered"])
    codes: set[str] = set()
    for text in typed.offices:
        directory = resolver.load_directory()
        records = (directory.get_record(each.office_id) for each in resolver.find_offices([text]))
        own = [fact.code for record in records if record for fact in record.codes]
        for code in sorted(own, key=lambda code: code != text):
            codes |= set() if list_code_spellings(code) & codes else {code}
    return replace(
        typed,
        offices=frozenset(codes),
        document=document,
        kind=kind,
        event=event,
        state=DeliveryState.CONFIRMED.value if state == "delivered" else state,
    )


def _find_exported_name(connection: sa.Connection, text: str) -> str:
    """Return the number or DocumentId that a text stands for, as it is stored."""
    found = find_packages_by_id_or_name(connection, text.strip())
    names = [name for package in found for name in (package.document_id, package.sign) if name]
    if not names:
        raise AxisError("document.unknown", name=text)
    same = (name for name in names if get_number_key(name) == get_number_key(text))
    return text if text in names else next(same, names[0])
