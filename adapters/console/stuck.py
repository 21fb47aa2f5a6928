"""The console pages that list stuck deliveries and preview and run operator actions.

An action is equivalent to the command of the same name. It requires the same permission and writes
the same records and ledger entries, under the name of the signed-in user.
"""

from __future__ import annotations

import io
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import timedelta
from typing import Final
from uuid import UUID, uuid4

from adapters.console.document import Addressee
from adapters.console.labels import act_word
from adapters.console.naming import Named, by_code, by_id, directory_of
from adapters.console.render import page, short
from adapters.console.request import Visit, uuid_of
from adapters.console.response import Answer, file
from adapters.console.totals import chosen_fields, totals_of
from axis.delivery.causes import CAUSES, WAITING
from axis.delivery.states import State
from axis.directory.errors import OfficeUnknownError
from axis.directory.values import VIETNAM
from axis.errors import AxisError
from axis.formats.spelling import fold
from axis.formats.writing import BYTE_ORDER_MARK, write_csv
from axis.services.accounts.admin_actions import Order as Duty
from axis.services.accounts.admin_actions import begin, demand
from axis.services.accounts.console_accounts import Kind
from axis.services.deliveries.actions import Act, Order, perform
from axis.services.deliveries.contacts import WaitingOffice, waiting_offices
from axis.services.deliveries.stuck import (
    Filter,
    Found,
    demand_address,
    demand_document,
    find_deliveries,
    in_need,
    list_stuck,
    polling_systems,
)
from axis.services.deliveries.totals import By, offices_below
from axis.services.search.queries import offices_like
from axis.services.search.trace.timeline import STATUSES
from axis.services.search.trace.waiting import Why
from axis.services.systems.registry import known_id
from axis.trust.roles import DUTIES, asks_for_two

#: The default page size, the maximum that can be selected on a page, and the maximum per action.
ON_A_PAGE: Final = 100
MOST: Final = 500
MOST_AT_ONCE: Final = 10_000
#: The columns of the list of offices to contact, in English and Vietnamese.
CONTACT_COLUMNS: Final = (
    (
        *("Province", "Code", "Office", "Deliveries", "Urgent", "Oldest (time of Vietnam)"),
        *("Telephone", "E-mail", "Contact of"),
    ),
    (
        *("Tỉnh, thành phố", "Mã", "Cơ quan", "Lượt giao", "Khẩn", "Lâu nhất (giờ Việt Nam)"),
        *("Điện thoại", "Thư điện tử", "Đầu mối thuộc"),
    ),
)
#: Number of deliveries listed below the totals before a group is opened, or for each error.
_OLDEST: Final = 10
_GROUPS: Final = 20
_AGES: Final = {"1h": 1, "4h": 4, "1d": 24, "3d": 72, "7d": 168}
_STATES: Final = ("held", "parked", "routed", "offered", "fetched")


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """A table row for a stuck delivery."""

    found: Found
    sender: Named | None
    addressee: Addressee
    waits: timedelta


def stuck(visit: Visit) -> Answer:
    """Show totals of the deliveries that need an operator, and list the oldest.

    With a filter, the matching deliveries are listed, oldest first.
    """
    by = By(visit.choice("by", list(By)) or By.CAUSE)
    engine, scheduler_settings = visit.installation.engine, visit.installation.settings.clock
    chosen = _filter(visit)
    is_filtered = bool(chosen.facts())
    default_limit = ON_A_PAGE if is_filtered else _OLDEST
    limit = visit.integer("limit", default_limit, most=MOST) or default_limit
    found = list_stuck(engine, chosen, scheduler_settings, now=visit.now, lang=visit.lang, limit=limit + 1)
    visit.shows()
    rows = _rows(visit, found.deliveries[:limit], found.why)
    return page(
        visit,
        "stuck.html",
        rows=rows,
        same_why=_same_why(rows),
        more=len(found.deliveries) > limit,
        most=limit,
        totals=totals_of(visit, chosen, by, most=_GROUPS),
        ways=list(By),
        is_filtered=is_filtered,
        scope=_scope(visit),
        contacts=visit.link("/stuck/contacts", **chosen_fields(visit)),
        causes={**CAUSES, **WAITING},
        states=[State(state) for state in _STATES],
        ages=list(_AGES),
        acts=list(Act),
        wanted=visit.choice("act", list(Act)),
        act_word=lambda act: act_word(act, visit.lang),
        reported=lambda code: STATUSES.get(code, (code, code))[visit.lang == "vi"],
        under_way=found.under_way,
        may_act=visit.person.kind is Kind.OPERATOR,
    )


def _filter(request: Visit) -> Filter:
    """Build a delivery filter from the fields of a request.

    Raises:
        OfficeUnknownError: the filter names an office that does not exist.
        AxisError: ``system.unknown``, ``document.unknown``: the system or document does not exist.
            An empty list would wrongly suggest that nothing is pending. ``http.parameter``: a field
            is invalid.
    """
    state = request.choice("state", _STATES)
    package = request.text("package", most=36)
    age = request.choice("older", tuple(_AGES))
    document = request.text("document", most=255)
    if document:
        demand_document(request.installation.engine, document)
    office = request.text("office", most=64)
    is_code = bool(directory_of(request).holders(office))
    chosen = Filter(
        system_id=_system(request),
        address=office if is_code else None,
        states=(State(state),) if state else (),
        office_ids=_offices(request, "" if is_code else office),
        cause=request.choice("cause", (*CAUSES, *WAITING)) or None,
        document=document or None,
        package_id=uuid_of("package", package) if package else None,
        before=request.now - timedelta(hours=_AGES[age]) if age else None,
    )
    if chosen.facts() and request.choice("need", ("yes",)):
        return replace(chosen, in_need=in_need(request.installation.settings.clock, request.now))
    return chosen


def _scope(request: Visit) -> list[tuple[str, str, str]]:
    """Return the active filters that have no input in the page's form.

    Each item is the field's name, its value and its display label.
    """
    name = by_code(directory_of(request), request.now)
    fields = chosen_fields(request)
    return [
        (field, fields[field], str(name(fields[field])) if field != "package" else "")
        for field in ("province", "receiver", "package")
        if field in fields
    ]


def _same_why(rows: Sequence[Row]) -> Why | None:
    """Return the delay reason that all rows share, so that it can be shown only once."""
    reasons = {row.addressee.why for row in rows}
    return reasons.pop() if len(rows) > 1 and len(reasons) == 1 else None


def contacts(visit: Visit) -> Answer:
    """Return a CSV file with the contact details of offices that have pending deliveries."""
    installation = visit.installation
    offices = waiting_offices(
        installation.engine,
        _filter(visit),
        installation.settings.clock,
        directory=directory_of(visit),
        now=visit.now,
    )
    visit.shows()
    vi = visit.lang == "vi"
    text = io.StringIO(newline="")
    write_csv(text, [CONTACT_COLUMNS[vi], *(_contact_row(office) for office in offices)])
    today = visit.now.astimezone(VIETNAM).date()
    name = f"{'co-quan-can-lien-he' if vi else 'offices-to-contact'}-{today}.csv"
    return file(BYTE_ORDER_MARK + text.getvalue(), name, "text/csv; charset=utf-8")


def _contact_row(office: WaitingOffice) -> Sequence[object]:
    place, count, contact = office.place, office.count, office.contact
    return (
        place.province_name,
        place.code,
        place.name,
        count.deliveries,
        count.urgent,
        short(count.oldest),
        contact.phone if contact else "",
        contact.email if contact else "",
        office.contact_of,
    )


def _system(request: Visit) -> str | None:
    """Return the id of the system that a request selects by id or by part of its name.

    Raises:
        AxisError: ``system.unknown``: there is no such system, or several.
    """
    text = request.text("system", most=64)
    systems = directory_of(request).systems()
    if not text or text in systems:
        return text or None
    found = [key for key, system in systems.items() if fold(text) in fold(system.name)]
    if len(found) == 1:
        return found[0]
    return known_id(request.installation.engine, text)  # it may be newer than the cached directory


def _offices(request: Visit, name: str) -> tuple[str, ...]:
    """Return the ids of the offices that a request selects by code, province or name.

    Raises:
        OfficeUnknownError: there is no such office.
    """
    snapshot = request.installation.offices.current()
    wanted: list[Collection[str]] = []
    for field in ("receiver", "province"):
        if code := request.text(field, most=64):
            holders = {holder.office_id for holder in snapshot.directory.holders(code)}
            is_province = field == "province" and holders
            wanted.append(offices_below(snapshot.directory, holders) if is_province else holders)
    if name:
        wanted.append(offices_like(snapshot.names, name, request.now))
    if not wanted:
        return ()
    if not all(wanted):
        unknown = name or request.text("receiver", most=64) or request.text("province", most=64)
        raise OfficeUnknownError(code=unknown, at=request.now.isoformat())
    # The empty id matches no office, whereas an empty tuple would match every office.
    return tuple(sorted(set(wanted[0]).intersection(*wanted[1:]))) or ("",)


def preview(visit: Visit) -> Answer:
    """Show which deliveries an operator action would affect, and ask for a reason.

    Nothing is changed. A link to this page selects all deliveries that match a filter. The form on
    the list page selects the checked deliveries.
    """
    action_request = _order(visit, is_draft=visit.method != "POST")
    selection = _selected(visit)
    demand(visit.installation.engine, _duty(visit, action_request, selection))
    visit.shows(delivery_ids=visit.ids("id", most=MOST))
    cause = {**CAUSES, **WAITING}.get(visit.text("cause"))
    name = by_code(directory_of(visit), visit.now)
    return page(
        visit,
        "preview.html",
        rows=_rows(visit, selection.deliveries[:_GROUPS], {}),
        deaf=_not_told(visit, action_request, selection),
        contacts=visit.link("/stuck/contacts", **chosen_fields(visit)),
        count=len(selection.deliveries),
        order=action_request,
        reason=action_request.why or (cause.of(visit.lang) if cause else ""),
        act_word=act_word(action_request.act, visit.lang),
        fields=selection.fields,
        to=name(action_request.to) if action_request.to else None,
        successors=_successors(visit, selection) if action_request.act is Act.REDIRECT else [],
        gone=selection.asked - len(selection.deliveries),
        most=MOST_AT_ONCE if selection.asked >= MOST_AT_ONCE else None,
    )


def _successors(request: Visit, selection: Selected) -> list[Named]:
    """Return the successors of the addressed offices, the usual targets of a redirect."""
    directory = directory_of(request)
    records = map(directory.record, {match.delivery.office_id for match in selection.deliveries})
    found = {
        fact.successor_id
        for record in records
        if record is not None
        for fact in record.successions
        if fact.successor_id not in (None, record.office_id)
    }
    name = by_id(directory, request.now)
    return sorted(name(office_id) for office_id in found if office_id)


def _not_told(request: Visit, order: Order, selection: Selected) -> list[str]:
    """Return the names of the selected polling systems, which a retry cannot notify."""
    if order.act is not Act.RETRY:
        return []
    systems = {match.delivery.system_id for match in selection.deliveries} - {None}
    directory = directory_of(request)
    found = polling_systems(request.installation.engine, [key for key in systems if key])
    return [system.name if (system := directory.system(key)) else key for key in found]


def act(visit: Visit) -> Answer:
    """Execute an operator action on the selected deliveries and record it."""
    action_request = _order(visit)
    selection = _selected(visit)
    installation = visit.installation
    admin_command = _duty(visit, action_request, selection)
    begin(
        installation.engine,
        installation.sealer,
        admin_command,
        two_persons=asks_for_two(admin_command.command, installation.settings.people.two_persons),
        now=visit.now,
    )
    result = perform(
        installation.engine,
        installation.sealer,
        action_request,
        selection.ids,
        chosen=dict(selection.arguments),
        act_id=uuid4(),
        now=visit.now,
    )
    matches = {match.delivery.id: match for match in selection.deliveries}
    refused: dict[tuple[str, str], list[Found | None]] = {}
    for key, refusal in result.refused:
        reason = refusal.text(visit.lang), refusal.hint(visit.lang)
        refused.setdefault(reason, []).append(matches.get(key))
    return page(visit, "done.html", order=action_request, done=result, refused=refused, most=_OLDEST)


def _order(request: Visit, *, is_draft: bool = False) -> Order:
    """Parse the requested operator action from the fields of a request.

    A draft may lack the reason and the office to redirect to.

    Raises:
        AxisError: ``http.parameter``: a field is absent or invalid.
        RecipientUnknownError: no office has or ever had the code to redirect to.
    """
    which = request.choice("act", [action.value for action in Act])
    reason = request.text("why", most=500)
    to = request.text("to", most=64)
    if not which:
        raise AxisError("http.parameter", name="act", reason=", ".join(Act))
    if not is_draft and len(reason) < 3:
        raise AxisError("http.parameter", name="why", reason="≥ 3")
    if not is_draft and (which == Act.REDIRECT.value) != bool(to):
        raise AxisError("http.parameter", name="to", reason="redirect")
    if to:
        demand_address(request.installation.engine, to)
    return Order(act=Act(which), who=request.person.name, why=reason, to=to or None)


@dataclass(frozen=True, slots=True, kw_only=True)
class Selected:
    """The deliveries selected for an operator action."""

    ids: Sequence[UUID]
    deliveries: Sequence[Found]  #: the selected deliveries that exist
    asked: int  #: number of deliveries that were checked or that match
    arguments: Mapping[str, object]  #: for the records of the action
    fields: Sequence[tuple[str, str]]  #: the form fields that select them again


def _selected(request: Visit) -> Selected:
    """Return the checked deliveries or, if there are none, all that match the filter.

    Raises:
        AxisError: ``http.parameter``: the request has neither checked deliveries nor a filter, or
            they are invalid.
    """
    engine = request.installation.engine
    ids = request.ids("id", most=MOST)
    if ids:
        found = find_deliveries(engine, Filter(ids=ids), limit=MOST)
        return Selected(
            ids=ids,
            deliveries=found,
            asked=len(ids),
            arguments=Filter(ids=ids).facts(),
            fields=[("id", str(delivery_id)) for delivery_id in ids],
        )
    fields = chosen_fields(request)
    chosen = _filter(request)
    if not chosen.facts():
        raise AxisError("http.parameter", name="id", reason="≥ 1")
    found = find_deliveries(engine, chosen, limit=MOST_AT_ONCE)
    return Selected(
        ids=[match.delivery.id for match in found],
        deliveries=found,
        asked=len(found),
        arguments=fields,
        fields=list(fields.items()),
    )


def _duty(request: Visit, order: Order, selection: Selected) -> Duty:
    command = order.act.value
    arguments = dict(selection.arguments)
    if "ids" in arguments:
        arguments = {"delivery_ids": arguments["ids"]}
    if order.to:
        arguments["to"] = order.to
    return Duty(
        who=request.person.name,
        role=DUTIES[command],
        command=command,
        arguments=arguments,
        why=order.why,
    )


def _rows(request: Visit, matches: Sequence[Found], why: Mapping[UUID, Why]) -> list[Row]:
    name = by_code(directory_of(request), request.now)
    return [
        Row(
            found=match,
            sender=name(match.sender) if match.sender else None,
            addressee=Addressee(
                delivery=match.delivery,
                name=name(match.delivery.address),
                why=why.get(match.delivery.id),
            ),
            waits=request.now - match.delivery.routed_at,
        )
        for match in matches
    ]
