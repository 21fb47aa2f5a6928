"""The page of stuck deliveries, and the operator's actions on them: preview, confirm, record.

An action does the same as the command of the same name: it demands the same permission and leaves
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

#: Deliveries on the page, the most that can be marked there, and the most in one action.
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
#: Deliveries that are listed below the totals before a group is opened, or for a refusal.
_OLDEST: Final = 10
_GROUPS: Final = 20
_AGES: Final = {"1h": 1, "4h": 4, "1d": 24, "3d": 72, "7d": 168}
_STATES: Final = ("held", "parked", "routed", "offered", "fetched")


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """A stuck delivery."""

    found: Found
    sender: Named | None
    addressee: Addressee
    waits: timedelta


def stuck(visit: Visit) -> Answer:
    """Count the deliveries that need a person; with a filter, list them too, oldest first."""
    by = By(visit.choice("by", list(By)) or By.CAUSE)
    engine, clock = visit.installation.engine, visit.installation.settings.clock
    chosen = _filter(visit)
    is_filtered = bool(chosen.facts())
    usual = ON_A_PAGE if is_filtered else _OLDEST
    most = visit.integer("limit", usual, most=MOST) or usual
    found = list_stuck(engine, chosen, clock, now=visit.now, lang=visit.lang, limit=most + 1)
    visit.shows()
    rows = _rows(visit, found.deliveries[:most], found.why)
    return page(
        visit,
        "stuck.html",
        rows=rows,
        same_why=_same_why(rows),
        more=len(found.deliveries) > most,
        most=most,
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


def _filter(visit: Visit) -> Filter:
    """Return the filter in the fields of a request.

    Raises:
        OfficeUnknownError: it names an office that does not exist.
        AxisError: ``system.unknown``, ``document.unknown``: likewise; an empty list would look as
            if nothing waited. ``http.parameter``: a field is invalid.
    """
    state = visit.choice("state", _STATES)
    package = visit.text("package", most=36)
    age = visit.choice("older", tuple(_AGES))
    document = visit.text("document", most=255)
    if document:
        demand_document(visit.installation.engine, document)
    office = visit.text("office", most=64)
    is_code = bool(directory_of(visit).holders(office))
    chosen = Filter(
        system_id=_system(visit),
        address=office if is_code else None,
        states=(State(state),) if state else (),
        office_ids=_offices(visit, "" if is_code else office),
        cause=visit.choice("cause", (*CAUSES, *WAITING)) or None,
        document=document or None,
        package_id=uuid_of("package", package) if package else None,
        before=visit.now - timedelta(hours=_AGES[age]) if age else None,
    )
    if chosen.facts() and visit.choice("need", ("yes",)):
        return replace(chosen, in_need=in_need(visit.installation.settings.clock, visit.now))
    return chosen


def _scope(visit: Visit) -> list[tuple[str, str, str]]:
    """Return the fields that restrict the page and that its form does not show.

    These are the field, its value, and what it means for people.
    """
    name = by_code(directory_of(visit), visit.now)
    fields = chosen_fields(visit)
    return [
        (field, fields[field], str(name(fields[field])) if field != "package" else "")
        for field in ("province", "receiver", "package")
        if field in fields
    ]


def _same_why(rows: Sequence[Row]) -> Why | None:
    """Return the reason that all rows have in common, which is then said once."""
    reasons = {row.addressee.why for row in rows}
    return reasons.pop() if len(rows) > 1 and len(reasons) == 1 else None


def contacts(visit: Visit) -> Answer:
    """Return a list of the offices whose deliveries wait, with whom to call, for spreadsheets."""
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


def _system(visit: Visit) -> str | None:
    """Return the id of the system that a request names by its id, or by words of its name.

    Raises:
        AxisError: ``system.unknown``: there is no such system, or several.
    """
    text = visit.text("system", most=64)
    systems = directory_of(visit).systems()
    if not text or text in systems:
        return text or None
    found = [key for key, system in systems.items() if fold(text) in fold(system.name)]
    if len(found) == 1:
        return found[0]
    return known_id(visit.installation.engine, text)  # it may be newer than the cached directory


def _offices(visit: Visit, name: str) -> tuple[str, ...]:
    """Return the ids of the offices that a request names, by code, province or words of a name.

    Raises:
        OfficeUnknownError: there is no such office.
    """
    listed = visit.installation.offices.current()
    wanted: list[Collection[str]] = []
    for field in ("receiver", "province"):
        if code := visit.text(field, most=64):
            holders = {holder.office_id for holder in listed.directory.holders(code)}
            is_province = field == "province" and holders
            wanted.append(offices_below(listed.directory, holders) if is_province else holders)
    if name:
        wanted.append(offices_like(listed.names, name, visit.now))
    if not wanted:
        return ()
    if not all(wanted):
        unknown = name or visit.text("receiver", most=64) or visit.text("province", most=64)
        raise OfficeUnknownError(code=unknown, at=visit.now.isoformat())
    # The empty id is that of no office, while no ids at all would mean every office.
    return tuple(sorted(set(wanted[0]).intersection(*wanted[1:]))) or ("",)


def preview(visit: Visit) -> Answer:
    """Show which deliveries an action would affect, and ask for the reason; changes nothing.

    A link to it selects all deliveries that match a filter; the form of the list, the marked ones.
    """
    order = _order(visit, is_draft=visit.method != "POST")
    selected = _selected(visit)
    demand(visit.installation.engine, _duty(visit, order, selected))
    visit.shows(delivery_ids=visit.ids("id", most=MOST))
    cause = {**CAUSES, **WAITING}.get(visit.text("cause"))
    name = by_code(directory_of(visit), visit.now)
    return page(
        visit,
        "preview.html",
        rows=_rows(visit, selected.deliveries[:_GROUPS], {}),
        deaf=_not_told(visit, order, selected),
        contacts=visit.link("/stuck/contacts", **chosen_fields(visit)),
        count=len(selected.deliveries),
        order=order,
        reason=order.why or (cause.of(visit.lang) if cause else ""),
        act_word=act_word(order.act, visit.lang),
        fields=selected.fields,
        to=name(order.to) if order.to else None,
        successors=_successors(visit, selected) if order.act is Act.REDIRECT else [],
        gone=selected.asked - len(selected.deliveries),
        most=MOST_AT_ONCE if selected.asked >= MOST_AT_ONCE else None,
    )


def _successors(visit: Visit, selected: Selected) -> list[Named]:
    """Return the offices that came after the addressed ones, to which most are redirected."""
    directory = directory_of(visit)
    records = map(directory.record, {match.delivery.office_id for match in selected.deliveries})
    found = {
        fact.successor_id
        for record in records
        if record is not None
        for fact in record.successions
        if fact.successor_id not in (None, record.office_id)
    }
    name = by_id(directory, visit.now)
    return sorted(name(office_id) for office_id in found if office_id)


def _not_told(visit: Visit, order: Order, selected: Selected) -> list[str]:
    """Return the names of the systems that fetch by themselves, so that telling is in vain."""
    if order.act is not Act.RETRY:
        return []
    systems = {match.delivery.system_id for match in selected.deliveries} - {None}
    directory = directory_of(visit)
    found = polling_systems(visit.installation.engine, [key for key in systems if key])
    return [system.name if (system := directory.system(key)) else key for key in found]


def act(visit: Visit) -> Answer:
    """Execute an action and record it."""
    order = _order(visit)
    selected = _selected(visit)
    installation = visit.installation
    duty = _duty(visit, order, selected)
    begin(
        installation.engine,
        installation.sealer,
        duty,
        two_persons=asks_for_two(duty.command, installation.settings.people.two_persons),
        now=visit.now,
    )
    done = perform(
        installation.engine,
        installation.sealer,
        order,
        selected.ids,
        chosen=dict(selected.arguments),
        act_id=uuid4(),
        now=visit.now,
    )
    matches = {match.delivery.id: match for match in selected.deliveries}
    refused: dict[tuple[str, str], list[Found | None]] = {}
    for key, refusal in done.refused:
        reason = refusal.text(visit.lang), refusal.hint(visit.lang)
        refused.setdefault(reason, []).append(matches.get(key))
    return page(visit, "done.html", order=order, done=done, refused=refused, most=_OLDEST)


def _order(visit: Visit, *, is_draft: bool = False) -> Order:
    """Return the action; a draft may lack the reason and the office to redirect to.

    Raises:
        AxisError: ``http.parameter``: a field is absent or invalid.
        RecipientUnknownError: no office has or ever had the code to redirect to.
    """
    which = visit.choice("act", [action.value for action in Act])
    reason = visit.text("why", most=500)
    to = visit.text("to", most=64)
    if not which:
        raise AxisError("http.parameter", name="act", reason=", ".join(Act))
    if not is_draft and len(reason) < 3:
        raise AxisError("http.parameter", name="why", reason="≥ 3")
    if not is_draft and (which == Act.REDIRECT.value) != bool(to):
        raise AxisError("http.parameter", name="to", reason="redirect")
    if to:
        demand_address(visit.installation.engine, to)
    return Order(act=Act(which), who=visit.person.name, why=reason, to=to or None)


@dataclass(frozen=True, slots=True, kw_only=True)
class Selected:
    """The deliveries that an action is for."""

    ids: Sequence[UUID]
    deliveries: Sequence[Found]  #: those that exist
    asked: int  #: how many were marked, or match
    arguments: Mapping[str, object]  #: for the records of the action
    fields: Sequence[tuple[str, str]]  #: the form fields that select them again


def _selected(visit: Visit) -> Selected:
    """Return the marked deliveries; without marks, all that match the filter in the request.

    Raises:
        AxisError: ``http.parameter``: neither marks nor a filter are given, or they are invalid.
    """
    engine = visit.installation.engine
    ids = visit.ids("id", most=MOST)
    if ids:
        found = find_deliveries(engine, Filter(ids=ids), limit=MOST)
        return Selected(
            ids=ids,
            deliveries=found,
            asked=len(ids),
            arguments=Filter(ids=ids).facts(),
            fields=[("id", str(delivery_id)) for delivery_id in ids],
        )
    fields = chosen_fields(visit)
    chosen = _filter(visit)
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


def _duty(visit: Visit, order: Order, selected: Selected) -> Duty:
    command = order.act.value
    arguments = dict(selected.arguments)
    if "ids" in arguments:
        arguments = {"delivery_ids": arguments["ids"]}
    if order.to:
        arguments["to"] = order.to
    return Duty(
        who=visit.person.name,
        role=DUTIES[command],
        command=command,
        arguments=arguments,
        why=order.why,
    )


def _rows(visit: Visit, matches: Sequence[Found], why: Mapping[UUID, Why]) -> list[Row]:
    name = by_code(directory_of(visit), visit.now)
    return [
        Row(
            found=match,
            sender=name(match.sender) if match.sender else None,
            addressee=Addressee(
                delivery=match.delivery,
                name=name(match.delivery.address),
                why=why.get(match.delivery.id),
            ),
            waits=visit.now - match.delivery.routed_at,
        )
        for match in matches
    ]
