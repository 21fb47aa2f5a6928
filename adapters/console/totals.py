"""Totals of stuck deliveries with links to each group, for the overview and the stuck page."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from adapters.console.naming import directory_of
from adapters.console.request import Visit
from axis.delivery.causes import Owner
from axis.services.deliveries.actions import Act
from axis.services.deliveries.stuck import Filter
from axis.services.deliveries.totals import SET_ASIDE, By, Count, Group, count_stuck


@dataclass(frozen=True, slots=True, kw_only=True)
class Line:
    """A group of stuck deliveries, with links to list them and to act on all of them.

    If only the receivers can act, the row links to a list of their contacts instead.
    """

    group: Group
    link: str | None
    act: Act | None
    act_link: str | None
    contacts: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Totals:
    """The largest groups of stuck deliveries, the number of other groups, and the total."""

    by: By
    lines: Sequence[Line]
    others: int
    all: Count


def totals_of(visit: Visit, chosen: Filter, by: By, *, most: int, is_brief: bool = False) -> Totals:
    """Count the deliveries that match a filter or, by default, that need an operator."""
    installation = visit.installation
    found = count_stuck(
        installation.engine,
        chosen,
        installation.settings.clock,
        by,
        now=visit.now,
        directory=directory_of(visit),
        is_brief=is_brief,
    )
    filter_fields = chosen_fields(visit)
    if not chosen.facts():
        filter_fields["need"] = "yes"
    return Totals(
        by=by,
        lines=[_line(visit, group, by, filter_fields) for group in found.groups[:most]],
        others=max(0, len(found.groups) - most),
        all=found.all,
    )


def chosen_fields(visit: Visit) -> dict[str, str]:
    """Return the non-empty delivery filter fields of a request."""
    found = {name: visit.text(name, most=255) for name in _FILTERS}
    return {name: value for name, value in found.items() if value}


#: The query fields of the stuck page that restrict which deliveries it lists.
_FILTERS = (
    *("document", "office", "receiver", "province", "system"),
    *("state", "cause", "older", "package", "need"),
)

#: For each grouping, the query field that restricts the page to one group.
_FIELDS: Mapping[By, str] = {
    By.CAUSE: "cause",
    By.SYSTEM: "system",
    By.OFFICE: "receiver",
    By.PROVINCE: "province",
}

#: For each grouping, the next grouping to use when a group is opened.
_THEN: Mapping[By, By] = {
    By.CAUSE: By.SYSTEM,
    By.SYSTEM: By.OFFICE,
    By.OFFICE: By.CAUSE,
    By.PROVINCE: By.OFFICE,
}


def _line(request: Visit, group: Group, by: By, filter_fields: Mapping[str, str]) -> Line:
    if group.code == SET_ASIDE or (group.code is None and by is not By.SYSTEM):
        return Line(group=group, link=None, act=None, act_link=None)
    if group.code is None:
        chosen = {**filter_fields, "cause": "no-system"}
    else:
        chosen = {**filter_fields, _FIELDS[by]: group.code}
    act_link = request.link("/stuck/preview", **chosen, act=group.act) if group.act else None
    # Offices without a system cannot be grouped by system.
    next_grouping = By.PROVINCE if by is By.CAUSE and group.code == "no-system" else _THEN[by]
    is_receiver_problem = group.cause is not None and group.cause.owner is Owner.RECEIVER
    return Line(
        group=group,
        link=request.link("/stuck", **chosen, by=next_grouping),
        contacts=request.link("/stuck/contacts", **chosen) if is_receiver_problem else None,
        act=group.act,
        act_link=act_link,
    )
