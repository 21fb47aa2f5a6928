"""The console pages that list stuck deliveries and preview and run operator actions.

An action is equivalent to the command of the same name. It requires the same permission and writes
the same records and ledger entries, under the name of the signed-in user.
"""

from __future__ import annotations

import io
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import timedelta
from hashlib import sha256
from typing import Final
from uuid import UUID, uuid4

from adapters.console.command_texts import name_delivery
from adapters.console.document import AddresseeRow
from adapters.console.labels import get_action_description, get_label
from adapters.console.naming import (
    OfficeLabel,
    get_current_directory,
    make_office_lookup_by_code,
    make_office_lookup_by_id,
)
from adapters.console.paging import sort_rows
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.console.selection import get_action_resolver
from adapters.console.stuck_filter import (
    AGE_FILTER_HOURS,
    FILTERABLE_STATES,
    find_code_holders,
    list_incoming_unrouted,
    parse_delivery_filter,
)
from adapters.console.totals import build_stuck_totals, get_filter_fields
from adapters.console.visibility import get_recipient_limit
from adapters.web.rendering import format_short_datetime
from adapters.web.response import ConsoleResponse, build_download_response
from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize, untranslated
from axis.delivery.labels import BUSINESS_STATUS_LABELS
from axis.delivery.transport.causes import (
    DELIVERY_CAUSES,
    UNROUTED_CAUSES,
    WAITING_CAUSES,
    DeliveryExplanation,
)
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import DeliveryState, OperatorAction
from axis.errors import AxisError, Refusal
from axis.formats.writing import BYTE_ORDER_MARK, write_csv
from axis.services.accounts.admin_actions import (
    AdminCommand,
    authorize_command,
    begin_admin_action,
    note_failure,
    note_partial_result,
)
from axis.services.accounts.console_accounts import ConsoleAccountKind
from axis.services.attachments.inspection.quarantine import list_findings
from axis.services.deliveries.actions import apply_operator_action
from axis.services.deliveries.contacts import OfficeBacklog, list_office_backlogs
from axis.services.deliveries.stuck import (
    DeliveryFilter,
    DeliveryMatch,
    filter_polling_systems,
    find_deliveries,
    list_stuck_deliveries,
    select_unrouted,
)
from axis.services.deliveries.summary import summarize_all_deliveries
from axis.services.deliveries.totals import DeliveryGrouping
from axis.trust.roles import REQUIRED_ROLES, requires_approval

#: The default page size, the maximum that can be selected on a page, and the maximum per action.
DELIVERIES_PER_PAGE: Final = 100
MAX_SELECTED_DELIVERIES: Final = 500
MAX_DELIVERIES_PER_ACTION: Final = 10_000
#: The columns of the list of offices to contact.
_CONTACT_HEADINGS: Final = (
    localize("Province"),
    localize("Code", context="CSV heading"),
    localize("Office"),
    localize("Deliveries", context="console"),
    localize("Urgent"),
    localize("Oldest (time of Vietnam)"),
    localize("Telephone"),
    localize("E-mail"),
    localize("Contact of"),
)
#: Kept for programs written against 1.2.0.
CONTACT_COLUMNS: Final = tuple(
    zip(*((text.en, text.vi) for text in _CONTACT_HEADINGS), strict=True)
)
#: Number of deliveries listed below the totals before a group is opened, or for each error.
_MAX_SAMPLE_DELIVERIES: Final = 10
_MAX_GROUPS: Final = 20
_COUNT_LABEL: Final = localize("Deliveries affected")


@dataclass(frozen=True, slots=True, kw_only=True)
class StuckDeliveryRow:
    """A table row for a stuck delivery."""

    found: DeliveryMatch
    sender: OfficeLabel | None
    addressee: AddresseeRow
    waits: timedelta


def show_stuck_deliveries(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the number of stuck deliveries and list the oldest ones.

    With a filter, the matching deliveries are listed, oldest first.
    """
    by = DeliveryGrouping(visit.get_choice("by", list(DeliveryGrouping)) or DeliveryGrouping.CAUSE)
    engine, settings = visit.installation.engine, visit.installation.settings
    chosen = parse_delivery_filter(visit)
    is_filtered = bool(chosen.to_facts())
    default_limit = DELIVERIES_PER_PAGE if is_filtered else _MAX_SAMPLE_DELIVERIES
    limit = visit.get_integer("limit", default_limit, most=MAX_SELECTED_DELIVERIES) or default_limit
    found = list_stuck_deliveries(
        engine, chosen, settings, now=visit.now, lang=visit.lang, limit=limit + 1
    )
    unrouted = list_incoming_unrouted(visit)
    visit.log_list(each.delivery.package_id for each in found.deliveries[:limit])
    rows = build_delivery_rows(visit, found.deliveries[:limit], found.why)
    if len(found.deliveries) <= limit:  # a sorted part of the list would mislead
        rows = sort_rows(
            visit,
            rows,
            lambda r: (
                r.found.sign,
                r.addressee.name.name,
                get_label(r.found.delivery.state, visit.lang),
                r.waits,
            ),
        )
    return render_page(
        visit,
        "stuck.html",
        rows=rows,
        same_why=_find_common_reason(rows),
        more=len(found.deliveries) > limit,
        most=limit,
        totals=build_stuck_totals(visit, chosen, by, most=_MAX_GROUPS, unrouted=unrouted),
        unrouted=select_unrouted(unrouted, chosen),
        name_of=make_office_lookup_by_code(get_current_directory(visit), visit.now),
        understood=chosen.selection.describe(),
        summary=None
        if is_filtered
        else summarize_all_deliveries(engine, settings, now=visit.now, within=chosen.within),
        ways=list(DeliveryGrouping),
        is_filtered=is_filtered,
        scope=_list_hidden_filters(visit),
        contacts=visit.link("/stuck/contacts", **get_filter_fields(visit)),
        causes={
            code: cause.get_text(visit.lang)
            for code, cause in {**DELIVERY_CAUSES, **WAITING_CAUSES, **UNROUTED_CAUSES}.items()
        },
        states={state: get_label(DeliveryState(state), visit.lang) for state in FILTERABLE_STATES},
        ages=list(AGE_FILTER_HOURS),
        acts=list(OperatorAction),
        wanted=visit.get_choice("act", list(OperatorAction)),
        act_word=lambda act: get_action_description(act, visit.lang),
        reported=lambda code: BUSINESS_STATUS_LABELS.get(code, untranslated(code)).in_language(
            visit.lang
        ),
        under_way=found.under_way,
        may_act=visit.person.has_kind(ConsoleAccountKind.OPERATOR),
    )


def _list_hidden_filters(request: ConsoleRequest) -> list[tuple[str, str, str]]:
    """Return the active filters that have no visible field in the filter form.

    Each item is the field's name, its value and its display label.
    """
    name = make_office_lookup_by_code(get_current_directory(request), request.now)
    return [
        (field, value, str(name(value)) if field != "package" else "")
        for field in ("province", "receiver", "package")
        for value in request.texts(field)
    ]


def _find_common_reason(rows: Sequence[StuckDeliveryRow]) -> DeliveryExplanation | None:
    """Return the delay reason if all rows have the same one, or None.

    A shared reason is shown once instead of in every row.
    """
    reasons = {row.addressee.why for row in rows}
    return reasons.pop() if len(rows) > 1 and len(reasons) == 1 else None


def download_contacts(visit: ConsoleRequest) -> ConsoleResponse:
    """Return a CSV file with the contact details of offices that have pending deliveries."""
    installation, chosen = visit.installation, parse_delivery_filter(visit)
    offices = list_office_backlogs(
        installation.engine,
        chosen,
        installation.settings,
        directory=get_current_directory(visit),
        now=visit.now,
        unrouted=list_incoming_unrouted(visit),
    )
    # The file names no document, but shows the recipients of those that were asked for.
    is_named = visit.text("package") or visit.texts("document", most=255)
    shown = (
        find_deliveries(installation.engine, chosen, limit=MAX_SELECTED_DELIVERIES)
        if is_named
        else ()
    )
    visit.log_access(delivery_ids=[match.delivery.id for match in shown])
    text = io.StringIO(newline="")
    headings = [visit.say(heading) for heading in _CONTACT_HEADINGS]
    write_csv(text, [headings, *(_build_contact_row(office) for office in offices)])
    today = visit.now.astimezone(VIETNAM_TIMEZONE).date()
    name = visit.say("offices-to-contact-{today}.csv", today=today)
    return build_download_response(
        BYTE_ORDER_MARK + text.getvalue(), name, "text/csv; charset=utf-8"
    )


def _build_contact_row(office: OfficeBacklog) -> Sequence[object]:
    place, count, contact = office.place, office.count, office.contact
    return (
        place.province_name,
        place.code,
        place.name,
        count.deliveries,
        count.urgent,
        format_short_datetime(count.oldest),
        contact.phone if contact else "",
        contact.email if contact else "",
        office.contact_of,
    )


def show_action_preview(visit: ConsoleRequest) -> ConsoleResponse:
    """Show which deliveries an operator action would affect, and ask for a reason.

    Nothing is changed. A link to this page selects all deliveries that match a filter. The form on
    the list page selects the checked deliveries.
    """
    action_request = _parse_action_request(
        visit, is_draft=visit.method != "POST" or visit.text("step") == "edit"
    )
    selection = _select_deliveries(visit)
    authorize_command(
        visit.installation.engine, _build_authorization_request(visit, action_request, selection)
    )
    visit.log_list(each.delivery.package_id for each in selection.deliveries[:_MAX_GROUPS])
    by_office = _find_successor_ids(visit, selection)
    target = find_code_holders(visit, action_request.to or "")
    name = make_office_lookup_by_code(get_current_directory(visit), visit.now)
    shown = {match.delivery.package_id for match in selection.deliveries[:_MAX_GROUPS]}
    return render_page(
        visit,
        "preview.html",
        rows=build_delivery_rows(visit, selection.deliveries[:_MAX_GROUPS], {}),
        findings=list_findings(visit.installation.engine, shown),
        deaf=_list_polling_system_names(visit, action_request, selection),
        contacts=visit.link("/stuck/contacts", **get_filter_fields(visit)),
        count=len(selection.deliveries),
        order=action_request,
        seen=selection.digest.hex(),
        is_outdated=bool(visit.text("seen", most=64)),
        is_successor=all(target & ids for ids in by_office),
        act_word=get_action_description(action_request.act, visit.lang),
        fields=selection.fields,
        to=name(action_request.to) if action_request.to else None,
        successors=_name_offices(visit, set().union(*by_office)),
        gone=selection.asked - len(selection.deliveries),
        most=MAX_DELIVERIES_PER_ACTION if selection.asked >= MAX_DELIVERIES_PER_ACTION else None,
    )


def _find_successor_ids(request: ConsoleRequest, selection: DeliverySelection) -> list[set[str]]:
    """Return the ids of the successors of each addressed office."""
    addressed = {match.delivery.office_id for match in selection.deliveries}
    records = map(get_current_directory(request).get_record, addressed)
    return [
        {fact.successor_id for fact in record.successions if fact.successor_id} - addressed
        for record in filter(None, records)
    ]


def _name_offices(request: ConsoleRequest, office_ids: set[str]) -> list[OfficeLabel]:
    name = make_office_lookup_by_id(get_current_directory(request), request.now)
    within = get_recipient_limit(request)
    return sorted(name(key) for key in office_ids if within is None or key in within)


def _list_polling_system_names(
    request: ConsoleRequest, order: ActionRequest, selection: DeliverySelection
) -> list[str]:
    """Return the names of the affected systems that poll for their deliveries.

    A retry cannot notify these systems.
    """
    if order.act is not OperatorAction.RETRY:
        return []
    systems = {match.delivery.system_id for match in selection.deliveries} - {None}
    directory = get_current_directory(request)
    found = filter_polling_systems(request.installation.engine, [key for key in systems if key])
    return [system.name if (system := directory.get_system(key)) else key for key in found]


def handle_operator_action(visit: ConsoleRequest) -> ConsoleResponse:
    """Execute an operator action on the selected deliveries and record it."""
    action_request = _parse_action_request(visit)
    selection = _select_deliveries(visit)
    if visit.text("seen", most=64) not in ("", selection.digest.hex()):
        return show_action_preview(visit)
    installation = visit.installation
    admin_command = _build_authorization_request(visit, action_request, selection)
    with note_failure(installation.engine):
        begin_admin_action(
            installation.engine,
            installation.sealer,
            admin_command,
            two_persons=requires_approval(
                [admin_command.command], installation.settings.people.two_persons
            ),
            now=visit.now,
        )
        result = apply_operator_action(
            installation.engine,
            installation.sealer,
            action_request,
            selection.ids,
            chosen=dict(selection.arguments),
            act_id=uuid4(),
            now=visit.now,
        )
        if result.refused or not result.moved:
            note_partial_result(installation.engine, len(result.moved), len(selection.ids))
    matches = {match.delivery.id: match for match in selection.deliveries}
    refused: dict[tuple[str, str], list[DeliveryMatch | None]] = {}
    for key, refusal in result.refused:
        reason = _describe_action_error(visit, refusal), refusal.hint(visit.lang)
        refused.setdefault(reason, []).append(matches.get(key))
    return render_page(
        visit,
        "done.html",
        order=action_request,
        to=action_request.to
        and make_office_lookup_by_code(get_current_directory(visit), visit.now)(action_request.to),
        done=result,
        refused=refused,
        most=_MAX_SAMPLE_DELIVERIES,
    )


def _describe_action_error(request: ConsoleRequest, refusal: Refusal) -> str:
    """Return an error message with the labels of the action and state instead of their codes."""
    facts = dict(refusal.facts)
    if facts.get("state") in list(DeliveryState):
        action = OperatorAction(request.text("act"))
        facts["state"] = f"“{get_label(DeliveryState(str(facts['state'])), request.lang)}”"
        facts["event"] = f"“{get_label(action, request.lang)}”"
    return replace(refusal, facts=facts).text(request.lang)


def _parse_action_request(request: ConsoleRequest, *, is_draft: bool = False) -> ActionRequest:
    """Parse the requested operator action from the fields of a request.

    A draft may lack the reason and the office to redirect to.

    Raises:
        AxisError: ``http.parameter``: a field is absent or invalid.
        RecipientUnknownError: no office has or ever had the code to redirect to.
        AxisError: ``signin.other-province``: that office is outside the user's province.
    """
    which = request.get_choice("act", [action.value for action in OperatorAction])
    reason = request.text("why", most=500)
    to = request.text("to", most=64)
    if not which:
        raise AxisError("http.parameter", name="act", reason=", ".join(OperatorAction))
    if not is_draft and len(reason) < 3:
        raise AxisError("http.parameter", name="why", reason="expected at least 3 characters")
    if not is_draft and (which == OperatorAction.REDIRECT.value) != bool(to):
        raise AxisError(
            "http.parameter",
            name="to",
            reason="a value is required for a redirect and is not allowed otherwise",
        )
    if to:
        # The service also checks where the code leads now.
        (to,) = get_action_resolver(request).resolve(recipients=[to]).terms[0].values
    return ActionRequest(
        act=OperatorAction(which),
        who=request.person.name,
        why=reason,
        to=to or None,
        scope=request.scope,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliverySelection:
    """The deliveries selected for an operator action."""

    ids: Sequence[UUID]
    deliveries: Sequence[DeliveryMatch]  #: the selected deliveries that exist
    asked: int  #: number of deliveries that were checked or that match
    arguments: Mapping[str, object]  #: for the records of the action
    fields: Sequence[tuple[str, str]]  #: the form fields that select them again

    @property
    def digest(self) -> bytes:
        """Identifies the deliveries, because a filter selects others as time passes."""
        return sha256(b"".join(sorted(key.bytes for key in self.ids))).digest()


def _select_deliveries(request: ConsoleRequest) -> DeliverySelection:
    """Return the deliveries that the user selected, or else all that match the filter.

    Raises:
        AxisError: ``http.parameter``: the request has neither checked deliveries nor a filter, or
            they are invalid. ``signin.other-province``: a checked delivery is not to an office of
            the user's province.
    """
    engine = request.installation.engine
    ids = request.get_uuids("id", most=MAX_SELECTED_DELIVERIES)
    if ids:
        checked = DeliveryFilter(ids=ids, within=get_recipient_limit(request))
        found = find_deliveries(engine, checked, limit=MAX_SELECTED_DELIVERIES)
        # An id can be derived from an address, so unknown and foreign ids get the same answer.
        if request.scope is not None and len(found) < len(ids):
            raise AxisError("signin.other-province", province=request.scope.province.name)
        return DeliverySelection(
            ids=ids,
            deliveries=found,
            asked=len(ids),
            arguments=checked.to_facts(),
            fields=[("id", str(delivery_id)) for delivery_id in ids],
        )
    fields = get_filter_fields(request)
    chosen = parse_delivery_filter(request, is_for_action=True)
    if not chosen.to_facts():
        raise AxisError("http.parameter", name="id", reason="≥ 1")
    found = find_deliveries(engine, chosen, limit=MAX_DELIVERIES_PER_ACTION)
    return DeliverySelection(
        ids=[match.delivery.id for match in found],
        deliveries=found,
        asked=len(found),
        arguments=fields | ({"within": request.scope.province.code} if request.scope else {}),
        fields=[(name, text) for name in fields for text in request.texts(name, most=255)],
    )


def _build_authorization_request(
    request: ConsoleRequest, order: ActionRequest, selection: DeliverySelection
) -> AdminCommand:
    command = order.act.value
    arguments = dict(selection.arguments)
    if "ids" in arguments:
        arguments = {"delivery_ids": arguments["ids"]}
    if order.to:
        arguments["to"] = order.to
    named = [name_delivery(request, each) for each in selection.deliveries[:DELIVERIES_PER_PAGE]]
    return AdminCommand(
        who=request.person.name,
        role=REQUIRED_ROLES[command],
        command=command,
        arguments=arguments,
        why=order.why,
        effect=selection.digest,
        delivery_ids=selection.ids,
        preview={
            lang: {
                "summary": get_action_description(order.act, lang),
                "facts": [(_COUNT_LABEL.in_language(lang), str(len(selection.deliveries)))],
                "effect": named,
            }
            for lang in ("vi", "en")
        },
        is_console=True,
    )


def build_delivery_rows(
    request: ConsoleRequest,
    matches: Sequence[DeliveryMatch],
    why: Mapping[UUID, DeliveryExplanation],
) -> list[StuckDeliveryRow]:
    """Return the table rows of some deliveries, with the explanations in ``why``."""
    name = make_office_lookup_by_code(get_current_directory(request), request.now)
    return [
        StuckDeliveryRow(
            found=match,
            sender=name(match.sender) if match.sender else None,
            addressee=AddresseeRow(
                delivery=match.delivery,
                name=name(match.delivery.address),
                why=why.get(match.delivery.id),
            ),
            waits=request.now - match.delivery.routed_at,
        )
        for match in matches
    ]
