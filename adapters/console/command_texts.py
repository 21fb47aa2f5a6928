"""Name administrative commands and their arguments in the words of the console."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any
from uuid import UUID

from adapters.console.admin.catalogue import ADMIN_FORMS
from adapters.console.admin.forms import AdminForm
from adapters.console.admin.system_access import (
    list_visible_certificates,
    list_visible_systems,
    normalize_fingerprint,
)
from adapters.console.naming import (
    get_current_directory,
    make_office_lookup_by_code,
    make_office_lookup_by_id,
)
from adapters.console.request import ConsoleRequest
from adapters.console.visibility import get_recipient_limit
from axis.errors import Lang
from axis.services.accounts.action_texts import (
    OFFICE_ARGUMENTS,
    get_action_title,
    list_shown_arguments,
)
from axis.services.accounts.argument_labels import find_argument_label
from axis.services.deliveries.stuck import DeliveryFilter, DeliveryMatch, find_deliveries
from axis.trust.certificates import get_common_name


def find_form(command: str, names: Collection[str] = ()) -> AdminForm | None:
    """Return the form of a command that fits the given arguments, or else its most general one."""
    forms = [form for form in ADMIN_FORMS if form.command == command]
    return next((form for form in forms if form.accepts(names)), forms[-1] if forms else None)


def get_command_title(command: str, lang: Lang, names: Collection[str] = ()) -> str:
    """Return a command's title. The names of its arguments choose among several forms."""
    form = find_form(command, names)
    if form and names and form.accepts(names):
        return form.title.in_language(lang)
    return get_action_title(command).in_language(lang)


def describe_arguments(
    request: ConsoleRequest, command: str, arguments: Mapping[str, Any], labels: Mapping[str, str]
) -> list[tuple[str, str]]:
    """Return the label and text of each argument. ``labels`` has the command line's help."""
    form = find_form(command, arguments)
    known = {name: request.say(text) for name in arguments if (text := find_argument_label(name))}
    known |= {field.name: request.say(field.label) for field in (form.fields if form else ())}
    if command.startswith(("cert", "system certificate")):
        known["digest"] = request.say("Certificate")
    if command.startswith("alert"):
        known["code"] = request.say("Alert")
    described = []
    for name, value in list_shown_arguments(arguments).items():
        values = value if isinstance(value, list) else [value]
        texts = [_name_value(request, name, each) for each in values[:20]]
        if name.startswith("delivery_id"):
            chosen = DeliveryFilter(
                ids=tuple(map(UUID, texts)), within=get_recipient_limit(request)
            )
            found = find_deliveries(request.installation.engine, chosen, limit=20)
            texts = [name_delivery(request, each) for each in found] or texts
        label = known.get(name) or labels.get(name) or name.replace("_", " ").capitalize()
        described.append((label, "; ".join(texts) + (f" … ({len(values)})" if values[20:] else "")))
    return described


def name_delivery(request: ConsoleRequest, found: DeliveryMatch) -> str:
    """Return the number of a delivery's document and the name of its recipient."""
    office = _name_value(request, "office", found.delivery.address)
    return f"{found.sign or found.delivery.id} → {office}"


def _name_value(request: ConsoleRequest, name: str, value: Any) -> str:
    """Return a value with the name of what it identifies, if the user may see that."""
    if isinstance(value, Mapping) and "path" in value:
        return f"{value['path']} {value.get('sha256') or ''}"
    directory, text = get_current_directory(request), str(value)
    within = get_recipient_limit(request)
    if OFFICE_ARGUMENTS.fullmatch(name):
        holders = {fact.office_id for fact in directory.get_code_holders(text)}
        office = make_office_lookup_by_code(directory, request.now)(text)
        return str(office) if within is None or holders <= within else text
    system = directory.get_system(text) if name.startswith("system") else None
    if system and system.name and (within is None or text in list_visible_systems(request)):
        return f"{system.name} ({text})"
    for each in list_visible_certificates(request) if name == "digest" else ():
        if each.sha256.hex().startswith(normalize_fingerprint(text) or "-"):
            ids = {b.office_id for b in each.bindings if within is None or b.office_id in within}
            offices = map(make_office_lookup_by_id(directory, request.now), sorted(ids)[:10])
            return f"{', '.join(map(str, offices)) or get_common_name(each.subject)}, {text[:12]}…"
    return request.say("yes") if value is True else text
