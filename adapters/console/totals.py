"""Totals of stuck deliveries with links to each group, for the overview and the stuck page."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.console.selection import FILTER_FIELDS
from adapters.console.visibility import get_recipient_limit
from axis.delivery.transport.causes import ResponsibleParty
from axis.delivery.transport.states import OperatorAction
from axis.services.deliveries.stuck import DeliveryFilter
from axis.services.deliveries.totals import (
    DeliveryCount,
    DeliveryGrouping,
    StuckDeliveryGroup,
    StuckDeliveryTotals,
    count_stuck_deliveries,
)
from axis.services.search.unrouted import UnroutedPackage


@dataclass(frozen=True, slots=True, kw_only=True)
class StuckGroupRow:
    """A table row for a group of stuck deliveries, with links to view and handle them.

    If only the receivers can act, the row links to a list of their contacts instead.
    """

    group: StuckDeliveryGroup
    link: str | None
    act: OperatorAction | None
    act_link: str | None
    contacts: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class StuckTotalsTable:
    """A summary table of stuck deliveries.

    It holds the largest groups, the number of remaining groups and the overall total.
    """

    by: DeliveryGrouping
    lines: Sequence[StuckGroupRow]
    others: int
    all: DeliveryCount


def build_stuck_totals(
    visit: ConsoleRequest,
    chosen: DeliveryFilter,
    by: DeliveryGrouping,
    *,
    most: int,
    is_brief: bool = False,
    fields: Mapping[str, str] | None = None,
    unrouted: Sequence[UnroutedPackage] = (),
) -> StuckTotalsTable:
    """Build the summary table for the deliveries that match a filter.

    By default, it counts the deliveries that need an operator's attention. For a province account,
    it counts only the deliveries to the province's offices. ``fields`` are the query fields that
    select the same deliveries, if the request does not have them.
    """
    installation = visit.installation
    found = count_stuck_deliveries(
        installation.engine,
        replace(chosen, within=get_recipient_limit(visit)),
        installation.settings,
        by,
        now=visit.now,
        directory=get_current_directory(visit),
        is_brief=is_brief,
        unrouted=unrouted,
    )
    need = {} if chosen.to_facts() else {"need": "yes"}
    return link_stuck_totals(
        visit, found, by, {**(fields or get_filter_fields(visit)), **need}, most
    )


def link_stuck_totals(
    visit: ConsoleRequest,
    found: StuckDeliveryTotals,
    by: DeliveryGrouping,
    filter_fields: Mapping[str, str | Sequence[str]],
    most: int,
) -> StuckTotalsTable:
    """Add links to the largest groups. ``filter_fields`` select the deliveries of all groups."""
    return StuckTotalsTable(
        by=by,
        lines=[_build_group_row(visit, group, by, filter_fields) for group in found.groups[:most]],
        others=max(0, len(found.groups) - most),
        all=found.all,
    )


def get_filter_fields(visit: ConsoleRequest) -> dict[str, str | list[str]]:
    """Return the delivery filters that are set in a request. A repeated one is a list."""
    found = {name: visit.texts(name, most=255) for name in _FILTER_FIELDS}
    return {name: texts if texts[1:] else texts[0] for name, texts in found.items() if texts}


#: The query fields of the stuck page that restrict which deliveries it lists.
_FILTER_FIELDS = (*FILTER_FIELDS, "older", "overdue", "package", "need")

#: For each grouping, the query field that restricts the page to one group.
_FIELD_BY_GROUPING: Mapping[DeliveryGrouping, str] = {
    DeliveryGrouping.CAUSE: "cause",
    DeliveryGrouping.SYSTEM: "system",
    DeliveryGrouping.OFFICE: "receiver",
    DeliveryGrouping.PROVINCE: "province",
}

#: For each grouping, the next grouping to use when a group is opened.
_NEXT_GROUPING: Mapping[DeliveryGrouping, DeliveryGrouping] = {
    DeliveryGrouping.CAUSE: DeliveryGrouping.SYSTEM,
    DeliveryGrouping.SYSTEM: DeliveryGrouping.OFFICE,
    DeliveryGrouping.OFFICE: DeliveryGrouping.CAUSE,
    DeliveryGrouping.PROVINCE: DeliveryGrouping.OFFICE,
}


def _build_group_row(
    request: ConsoleRequest,
    group: StuckDeliveryGroup,
    by: DeliveryGrouping,
    filter_fields: Mapping[str, str | Sequence[str]],
) -> StuckGroupRow:
    if group.code is None and group.count.cause is None:
        return StuckGroupRow(group=group, link=None, act=None, act_link=None)
    if group.code is None:
        chosen = {**filter_fields, "cause": group.count.cause or ""}
    else:
        chosen = {**filter_fields, _FIELD_BY_GROUPING[by]: group.code}
    act_link = request.link("/stuck/preview", **chosen, act=group.act) if group.act else None
    # Offices without a system cannot be grouped by system.
    next_grouping = (
        DeliveryGrouping.PROVINCE
        if by is DeliveryGrouping.CAUSE and group.code == "no-system"
        else _NEXT_GROUPING[by]
    )
    is_receiver_problem = group.cause is not None and group.cause.owner is ResponsibleParty.RECEIVER
    return StuckGroupRow(
        group=group,
        link=request.link("/stuck", **chosen, by=next_grouping),
        contacts=request.link("/stuck/contacts", **chosen) if is_receiver_problem else None,
        act=group.act,
        act_link=act_link,
    )
