"""Parse the delivery filter of the stuck pages, and limit it to the user's province."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.console.selection import get_action_resolver, get_resolver, resolve_fields
from adapters.console.visibility import get_recipient_limit
from adapters.gateway.parameters import parse_uuid_parameter
from axis.delivery.selection import UNCONFIRMED_STATES, Selection
from axis.delivery.transport.causes import SELECTABLE_CAUSES
from axis.directory.selection import build_office_set
from axis.errors import AxisError
from axis.formats.periods import parse_duration
from axis.services.deliveries.stuck import DeliveryFilter, compute_late_thresholds
from axis.services.search.unrouted import UnroutedPackage

AGE_FILTER_HOURS: Final = {"1h": 1, "4h": 4, "1d": 24, "3d": 72, "7d": 168}
FILTERABLE_STATES: Final = ("held", "parked", "routed", "offered", "fetched")


def parse_delivery_filter(
    request: ConsoleRequest, *, is_for_action: bool = False
) -> DeliveryFilter:
    """Build a delivery filter from the fields of a request.

    Raises:
        AxisError: a value names nothing that this user may see, belongs to another province, or is
            ambiguous for an action. ``http.parameter``: a field is invalid.
    """
    for name, known in (("state", UNCONFIRMED_STATES), ("cause", SELECTABLE_CAUSES)):
        if not set(request.texts(name, most=64)).issubset(known):
            raise AxisError("http.parameter", name=name, reason=", ".join(known))
    package = request.text("package", most=36)
    try:
        age = parse_duration(older) if (older := request.text("older", most=20)) else None
    except ValueError as error:
        raise AxisError(
            "http.parameter", name="older", reason=", ".join(AGE_FILTER_HOURS)
        ) from error
    late = compute_late_thresholds(request.installation.settings, request.now)
    resolver = get_action_resolver(request) if is_for_action else get_resolver(request)
    chosen = DeliveryFilter(
        selection=resolve_fields(request, resolver),
        package_id=parse_uuid_parameter("package", package) if package else None,
        before=None if age is None else request.now - age,
        overdue=late if request.get_choice("overdue", ("yes",)) else None,
        within=get_recipient_limit(request),
    )
    if chosen.to_facts() and request.get_choice("need", ("yes",)):
        return replace(chosen, in_need=late)
    return chosen


def list_incoming_unrouted(request: ConsoleRequest) -> list[UnroutedPackage]:
    """Return the packages without deliveries to the offices that the user manages."""
    unrouted, within = get_resolver(request).unrouted, get_recipient_limit(request)
    if within is None or not unrouted:
        return unrouted
    own = Selection(recipients=build_office_set(get_current_directory(request), within))
    return list(filter(None, (each.narrow(own) for each in unrouted)))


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
