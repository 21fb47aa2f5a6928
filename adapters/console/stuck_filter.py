"""Parse the delivery filter of the stuck pages, and limit it to the user's province."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from datetime import timedelta
from typing import Final

from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.console.visibility import build_document_scope, get_recipient_limit
from adapters.gateway.parameters import parse_uuid_parameter
from axis.delivery.causes import DELIVERY_CAUSES, WAITING_CAUSES
from axis.delivery.states import DeliveryState
from axis.directory.errors import OfficeUnknownError
from axis.errors import AxisError
from axis.formats.spelling import fold_diacritics
from axis.services.deliveries.stuck import (
    DeliveryFilter,
    build_report_filter,
    compute_late_thresholds,
    find_deliveries,
    require_document,
)
from axis.services.deliveries.totals import expand_with_subordinates
from axis.services.search.queries import match_office_ids
from axis.services.systems.registry import resolve_system_id

AGE_FILTER_HOURS: Final = {"1h": 1, "4h": 4, "1d": 24, "3d": 72, "7d": 168}
FILTERABLE_STATES: Final = ("held", "parked", "routed", "offered", "fetched")


def parse_delivery_filter(request: ConsoleRequest) -> DeliveryFilter:
    """Build a delivery filter from the fields of a request.

    Raises:
        OfficeUnknownError: the filter names an office that does not exist.
        AxisError: ``system.unknown``, ``document.unknown``: the system or document does not exist
            for this user. An empty list would wrongly suggest that nothing is pending.
            ``signin.other-province``: an office code belongs to another province.
            ``http.parameter``: a field is invalid.
    """
    state = request.get_choice("state", FILTERABLE_STATES)
    package = request.text("package", most=36)
    age = request.get_choice("older", tuple(AGE_FILTER_HOURS))
    document = request.text("document", most=255)
    if document:
        require_document(request.installation.engine, document, build_document_scope(request))
    office = request.text("office", most=64)
    is_code = bool(find_code_holders(request, office))
    late = compute_late_thresholds(request.installation.settings, request.now)
    chosen = DeliveryFilter(
        system_id=_resolve_system_id(request),
        address=office if is_code else None,
        states=(DeliveryState(state),) if state else (),
        office_ids=_resolve_office_ids(request, "" if is_code else office),
        cause=request.get_choice("cause", (*DELIVERY_CAUSES, *WAITING_CAUSES)) or None,
        document=document or None,
        package_id=parse_uuid_parameter("package", package) if package else None,
        before=request.now - timedelta(hours=AGE_FILTER_HOURS[age]) if age else None,
        overdue=late if request.get_choice("overdue", ("yes",)) else None,
        is_urgent=bool(request.get_choice("urgent", ("yes",))),
        within=get_recipient_limit(request),
    )
    if chosen.to_facts() and request.get_choice("need", ("yes",)):
        return replace(chosen, in_need=late)
    return chosen


def find_code_holders(request: ConsoleRequest, code: str) -> set[str]:
    """Return the ids of the user's offices that have or had a code.

    Raises:
        AxisError: ``signin.other-province``: only offices of other provinces have had the code.
    """
    holders = {fact.office_id for fact in get_current_directory(request).get_code_holders(code)}
    if request.scope is None:
        return holders
    own = holders & request.scope.office_ids
    request.scope.require_offices(own or holders)
    return own


def _resolve_system_id(request: ConsoleRequest) -> str | None:
    """Resolve the request's system filter (an id or part of a name) to a system id.

    Raises:
        AxisError: ``system.unknown``: there is no such system, or several.
    """
    text = request.text("system", most=64)
    if not text:
        return None
    directory, engine = get_current_directory(request), request.installation.engine
    names = {key: system.name for key, system in directory.get_systems().items()}
    if request.scope is not None:
        serving = request.scope.list_systems(directory, request.now)
        names = {key: name for key, name in names.items() if key in serving}
    if text in names:
        return text
    found = [key for key, name in names.items() if fold_diacritics(text) in fold_diacritics(name)]
    if len(found) == 1:
        return found[0]
    if request.scope is None:
        return resolve_system_id(engine, text)  # it may be newer than the cached directory
    # A system that no longer serves the province can still have deliveries to it.
    former = DeliveryFilter(system_id=text, within=request.scope.office_ids)
    former = build_report_filter(former, request.installation.settings, request.now)
    if not find_deliveries(engine, former, limit=1):
        raise AxisError("system.unknown", system_id=text)
    return text


def _resolve_office_ids(request: ConsoleRequest, name: str) -> tuple[str, ...]:
    """Resolve the request's office filters (code, province or name) to office ids.

    Raises:
        OfficeUnknownError: there is no such office.
    """
    snapshot = request.installation.offices.current()
    wanted: list[Collection[str]] = []
    if code := request.text("receiver", most=64):
        wanted.append(find_code_holders(request, code))
    if code := request.text("province", most=64):
        holders = find_code_holders(request, code)
        wanted.append(expand_with_subordinates(snapshot.directory, holders))
    if name:
        within = get_recipient_limit(request)
        wanted.append(match_office_ids(snapshot.names, name, request.now, within=within))
    if not wanted:
        return ()
    if not all(wanted):
        unknown = name or request.text("receiver", most=64) or request.text("province", most=64)
        raise OfficeUnknownError(code=unknown, at=request.now.isoformat())
    # The empty id matches no office, whereas an empty tuple would match every office.
    return tuple(sorted(set(wanted[0]).intersection(*wanted[1:]))) or ("",)
