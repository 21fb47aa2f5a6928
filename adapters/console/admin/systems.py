"""Add and change systems, and assign offices to them."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Final

from adapters.console.admin.forms import (
    ActionPlan,
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
    SummaryTable,
)
from adapters.console.admin.office_fields import build_office_field
from adapters.console.admin.system_access import require_unreserved_id, require_visible_system
from adapters.console.admin.system_fields import (
    OFFICE_LABEL,
    SYSTEM_FIELD,
    SYSTEM_LABEL,
    build_system_link,
    format_system,
    get_day_start,
    require_own_office,
)
from adapters.console.labels import get_label, list_choices
from adapters.console.naming import get_current_directory, make_office_lookup_by_id
from adapters.console.request import ConsoleRequest
from adapters.web.rendering import format_date
from axis.bilingual import BilingualText, VietnameseFirstText, localize
from axis.directory.systems import (
    NewSystem,
    SystemChangePlan,
    plan_new_system,
    plan_office_assignment,
)
from axis.directory.values import ReceiveMethod, SystemState, to_micros
from axis.errors import AxisError
from axis.services.peers.links import list_vxp_links
from axis.services.systems.dossier_grants import list_dossier_grants, set_dossier_grants
from axis.services.systems.registry import add_system_with_offices, assign_offices, update_system

SECTION: Final = VietnameseFirstText.from_text(localize("Systems"))
_NAME_LABEL: Final = localize("System name")
_METHOD_LABEL: Final = localize("Delivery method")
_STATE_LABEL: Final = localize("Registration state")
_READY_LABEL: Final = localize("Ready to receive documents")
_YES_NO: Final = {"yes": localize("yes"), "no": localize("no", context="not yet")}

_REGISTRATION_NOTICE: Final = localize(
    "Ask the national axis to change the registration of {}. The form “Move offices between the "
    "axes” gives you that list as a file."
)

#: The work on the server without which a delivery method does not function.
SERVER_STEPS: Final[dict[ReceiveMethod, BilingualText]] = {
    ReceiveMethod.AMQP: VietnameseFirstText.from_text(
        localize("The axis operator must create the system’s AMQP account on the server.")
    ),
    ReceiveMethod.WEBHOOK: VietnameseFirstText.from_text(
        localize("The axis operator must set the system’s webhook address on the server.")
    ),
}


def _prepare_add(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, system_id = request.say, given["system_id"]
    new = NewSystem(
        system_id=system_id,
        name=given["name"],
        receives_by=ReceiveMethod(given["receives_by"]),
        connected=not given["not_connected"],
        codes=_read_office_codes(request, given, is_required=request.scope is not None),
        below=bool(given["below"]),
    )
    require_unreserved_id(request, system_id)
    planned = plan_new_system(get_current_directory(request), new, request.now)
    table, warnings = _preview_assignment(request, system_id, planned, request.now)

    def apply() -> ActionResult:
        engine = request.installation.engine
        add_system_with_offices(engine, new, by=request.person.name, now=request.now)
        if new.codes:
            text = say("Next step: issue an access token")
            path = "/admin/token/new"
        else:
            text = say("Next step: assign offices")
            path = "/admin/system/assign"
        return ActionResult(
            message=say("The system {system_id} was added.", system_id=system_id),
            links=[
                (text, request.link(path, system_id=system_id)),
                build_system_link(request, system_id),
            ],
        )

    return ActionPlan(
        apply=apply,
        summary=say("The system {system_id} will be added.", system_id=system_id),
        facts=[
            (say(_NAME_LABEL), new.name or "–"),
            (say(_METHOD_LABEL), get_label(new.receives_by, request.lang)),
            (say(_READY_LABEL), _format_value(request, new.connected)),
        ],
        tables=[table],
        warnings=[*warnings, *_list_server_steps(request, new.receives_by)],
    )


def _prepare_assign(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, now = request.say, request.now
    system = require_visible_system(request, given["system_id"])
    system_id, below = system.system_id, bool(given["below"])
    start = get_day_start(given.get_date("from"))
    codes = _read_office_codes(request, given, is_required=True, start=start)
    planned = plan_office_assignment(
        get_current_directory(request),
        system_id,
        codes,
        start=to_micros(start) if start else None,
        now=now,
        below=below,
    )
    table, warnings = _preview_assignment(request, system_id, planned, start or now)

    def apply() -> ActionResult:
        engine, by = request.installation.engine, request.person.name
        assign_offices(engine, system_id, codes, start=start, below=below, by=by, now=now)
        register = say("Next step: register a signing certificate")
        return ActionResult(
            message=say(
                "The offices were assigned to the system {system_id}.", system_id=system_id
            ),
            links=[
                (register, request.link("/admin/certificate/register", office=codes[0])),
                build_system_link(request, system_id),
            ],
        )

    return ActionPlan(
        apply=apply,
        summary=say(
            "The system {system} will send and receive for the offices below.",
            system=format_system(system),
        ),
        facts=[(say(_FROM_FIELD.label), format_date(start or now))],
        tables=[table],
        warnings=warnings,
    )


def _read_office_codes(
    request: ConsoleRequest, given: FormInput, *, is_required: bool, start: datetime | None = None
) -> list[str]:
    """Check the named offices before planning, because a plan's errors describe them."""
    codes = given.split("office")
    if is_required and not codes:
        raise AxisError("console.field-required", field=request.say(OFFICE_LABEL))
    for code in codes:
        require_own_office(request, code, start)
    return codes


def _preview_assignment(
    request: ConsoleRequest, system_id: str, planned: SystemChangePlan, start: datetime
) -> tuple[SummaryTable, list[str]]:
    """Return an assignment's offices and its warnings."""
    say, directory = request.say, get_current_directory(request)
    office_of = make_office_lookup_by_id(directory, max(start, request.now))
    former = {key: directory.get_office_system(key, start) for key in planned.office_ids}
    table = SummaryTable(
        title=say("Assigned offices"),
        columns=[
            say("Code"),
            say("Office"),
            say("Current system"),
        ],
        rows=sorted(
            (*office_of(key), format_system(system) if system else "–")
            for key, system in former.items()
        ),
    )
    warnings = [say("{code} has no subordinate offices.", code=code) for code in planned.childless]
    if moved := sum(1 for system in former.values() if system and system.system_id != system_id):
        warnings.append(
            say("Offices that will stop using their current system: {moved}.", moved=moved)
        )
    links = {p.system_id for p in list_vxp_links(request.installation.engine)}
    is_outside = {key: bool(s and s.system_id in links) for key, s in former.items()}
    crossing = [office_of(k).code for k in former if is_outside[k] != (system_id in links)]
    if crossing:
        codes = ", ".join(sorted(crossing)[:20]) + ", …" * (len(crossing) > 20)
        warnings.append(say(_REGISTRATION_NOTICE).format(codes))
    return table, warnings


def _prepare_change(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say = request.say
    system = require_visible_system(request, given["system_id"])
    system_id, name = system.system_id, given["name"] or None
    method = ReceiveMethod(given["receives_by"]) if given["receives_by"] else None
    state = SystemState(given["state"]) if given["state"] else None
    connected = given["connected"] == "yes" if given["connected"] else None
    changes = [
        (say(label), f"{_format_value(request, old)} → {_format_value(request, new)}")
        for label, old, new in (
            (_NAME_LABEL, system.name, name),
            (_METHOD_LABEL, system.receives_by, method),
            (_STATE_LABEL, system.state, state),
            (_READY_LABEL, system.connected, connected),
        )
        if new not in (None, old)
    ]
    if not changes:
        raise AxisError("console.system-unchanged", system_id=system_id)
    warnings = _list_server_steps(request, method) if method != system.receives_by else []
    if state not in (None, system.state, SystemState.ACTIVE):
        warnings.append(
            say("The system will be unable to send or receive. Its pending deliveries are kept.")
        )

    def apply() -> ActionResult:
        update_system(
            request.installation.engine,
            system_id,
            name=name,
            receives_by=method,
            state=state,
            connected=connected,
            by=request.person.name,
            now=request.now,
        )
        message = say("The system {system_id} was changed.", system_id=system_id)
        return ActionResult(message=message, links=[build_system_link(request, system_id)])

    summary = say("The system {system} will be changed.", system=format_system(system))
    return ActionPlan(apply=apply, summary=summary, facts=changes, warnings=warnings)


def _prepare_dossier_grant(
    request: ConsoleRequest, given: FormInput, *, is_granted: bool
) -> ActionPlan:
    say, engine, now = request.say, request.installation.engine, request.now
    codes, system_id = _read_office_codes(request, given, is_required=True), given["system_id"]
    if is_granted:
        system_id = require_visible_system(request, system_id).system_id
    grants = [
        (key, office.code, office.name)
        for key, office in list_dossier_grants(engine, now)
        if request.scope is None or office.office_id in request.scope
    ]

    def apply() -> ActionResult:
        set_dossier_grants(engine, system_id, codes, is_granted=is_granted, now=now)
        return ActionResult(message=say("The grant was changed."))

    columns = [say(SYSTEM_LABEL), say("Code"), say("Office")]
    verb = (
        say("be", context="grant of dossiers")
        if is_granted
        else say("no longer be", context="grant of dossiers")
    )
    return ActionPlan(
        apply=apply,
        summary=say(
            "The system {system_id} will {verb} allowed to synchronize the dossiers of {codes}. "
            "Documents are not affected.",
            system_id=system_id,
            verb=verb,
            codes=", ".join(codes),
        ),
        tables=[SummaryTable(title=say("Current grants"), columns=columns, rows=grants)],
    )


def _format_value(request: ConsoleRequest, value: object) -> str:
    if isinstance(value, bool):
        return request.say(_YES_NO["yes" if value else "no"])
    return get_label(value, request.lang) or "–"


def _list_server_steps(request: ConsoleRequest, method: ReceiveMethod | None) -> list[str]:
    return [request.say(SERVER_STEPS[method])] if method in SERVER_STEPS else []


_NAME_FIELD: Final = FormField("name", _NAME_LABEL, required=False)
_METHOD_FIELD: Final = FormField(
    "receives_by",
    _METHOD_LABEL,
    FieldKind.CHOICE,
    choices=list_choices([ReceiveMethod.POLL, ReceiveMethod.AMQP, ReceiveMethod.WEBHOOK]),
)
OFFICES_FIELD: Final = build_office_field(
    "office",
    OFFICE_LABEL,
    is_list=True,
    note=localize("Separate several codes with commas."),
)
_BELOW_FIELD: Final = FormField(
    "below",
    localize("Also assign all subordinate offices"),
    FieldKind.CHECKBOX,
    required=False,
)
_FROM_FIELD: Final = FormField(
    "from",
    localize("Start date"),
    FieldKind.DATE,
    required=False,
    help=localize("Leave this empty to start now.", context="assignment"),
)

FORMS: Final = (
    AdminForm(
        path="/admin/system/add",
        command="system add",
        section=SECTION,
        description=localize(
            "Register an eOffice system and assign the offices that use it. A province’s account "
            "must assign at least one of its offices."
        ),
        fields=(
            FormField(
                "system_id",
                SYSTEM_LABEL,
                help=localize(
                    "Use unaccented letters, digits, dots and hyphens, for example vpubnd-h49."
                ),
            ),
            _NAME_FIELD,
            replace(OFFICES_FIELD, required=False),
            _BELOW_FIELD,
            _METHOD_FIELD,
            FormField(
                "not_connected",
                localize("The system is not ready yet: hold its deliveries"),
                FieldKind.CHECKBOX,
                required=False,
            ),
        ),
        prepare=_prepare_add,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/system/assign",
        command="system assign",
        section=SECTION,
        description=localize(
            "An office uses one system at a time, so this system replaces its current one."
        ),
        fields=(SYSTEM_FIELD, OFFICES_FIELD, _BELOW_FIELD, _FROM_FIELD),
        prepare=_prepare_assign,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/system/set",
        command="system set",
        section=SECTION,
        description=localize("An empty field keeps its current value."),
        fields=(
            SYSTEM_FIELD,
            _NAME_FIELD,
            replace(_METHOD_FIELD, required=False),
            FormField(
                "state",
                _STATE_LABEL,
                FieldKind.CHOICE,
                required=False,
                choices=list_choices([*SystemState]),
            ),
            FormField(
                "connected",
                _READY_LABEL,
                FieldKind.CHOICE,
                required=False,
                help=localize("Deliveries are held until the system is ready."),
                choices=list(_YES_NO.items()),
            ),
        ),
        prepare=_prepare_change,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/system/dossiers/grant",
        command="system dossiers grant",
        section=SECTION,
        description=localize(
            "A one-stop system may synchronize the dossiers of these offices and all below them."
        ),
        fields=(SYSTEM_FIELD, OFFICES_FIELD),
        prepare=partial(_prepare_dossier_grant, is_granted=True),
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/system/dossiers/revoke",
        command="system dossiers revoke",
        section=SECTION,
        description=localize(
            "The system can still synchronize the dossiers of the offices assigned to it."
        ),
        fields=(SYSTEM_FIELD, OFFICES_FIELD),
        prepare=partial(_prepare_dossier_grant, is_granted=False),
        is_scoped=True,
    ),
)
