"""The sentences of the overview, for the console and ``axis status``."""

from __future__ import annotations

from typing import Final

from axis.bilingual import BilingualText, localize
from axis.errors import Lang
from axis.formats.numbers import convert_separators
from axis.operations.health import AxisHealth
from axis.operations.overview import FlowState, ProvinceTask

FLOW_HEADLINES: Final = {
    FlowState.STOPPED: localize("Documents are not flowing"),
    FlowState.CUT_OFF: localize("Documents are not flowing to or from the national axis"),
    FlowState.UNCONNECTED: localize("The installation is not finished"),
    FlowState.IDLE: localize("No office is connected"),
    FlowState.PARTIAL: localize("Documents are flowing, but there are problems to resolve"),
    FlowState.UNKNOWN: localize("It is not known yet whether documents are flowing"),
    FlowState.FLOWING: localize("Documents are flowing"),
}
_UNOBSERVED_HEADLINE: Final = localize(
    "There are problems to resolve, and it is not known whether documents are flowing"
)

_TASK_TEXTS: Final = {
    "failing": localize(
        "Components of the axis that are failing: {names}. On the server, run `axis doctor`."
    ),
    "unchecked": localize(
        "The axis has not checked itself recently. If this lasts two minutes, run `axis doctor` on "
        "the server."
    ),
    "alerts": localize("Serious alerts: {count}"),
    "link-stopped": localize(
        "The link’s process is not running. Restart the axis service on the server."
    ),
    "link-down": localize(
        "The link has been down since {at}. Outgoing documents are kept and sent later."
    ),
    "link-new": localize("The national axis has not answered yet."),
    "peer-down": localize("The link {names} has not worked since {at}."),
    "unknown": localize("Deliveries that the national axis may not have received: {count}"),
    "refused": localize("Deliveries refused by the national axis: {count}"),
    "held": localize("National packages that have not reached their offices: {count}"),
    "delayed": localize("A document has waited for the link since {at}."),
    "policy-missing": localize(
        "Unsigned national packages will be held, and most of them are unsigned."
    ),
    "policy-ending": localize(
        "The permission for unsigned national packages lasts only until {at}."
    ),
    "sync": localize("The last synchronisation of the offices failed."),
    "silent": localize("Disconnected offices: {count}. Deliveries waiting for them: {waiting}"),
    "paused": localize("Offices whose system is suspended or not ready: {count} ({names})"),
    "unserved": localize(
        "Offices that cannot receive documents, because they have no system: {count}"
    ),
    "failed": localize("Failed deliveries in the last 24 hours: {count} ({names})"),
    "stuck": localize("Deliveries that are overdue, held or failed: {count}"),
    "checklist": localize("Set-up steps left in the console’s checklist: {count}"),
}


def choose_headline(flow: FlowState, health: AxisHealth) -> BilingualText:
    """Return the verdict, which says that documents are flowing only if that was observed."""
    if flow is FlowState.PARTIAL and not health.is_relay_observed:
        return _UNOBSERVED_HEADLINE
    return FLOW_HEADLINES[flow]


def describe_task(task: ProvinceTask, lang: Lang) -> str:
    """Return the sentence for a finding, without the numbers of its documents."""
    if task.name == "restored":
        return f"{task.detail.text(lang)}; {task.detail.hint(lang)}"
    facts = {
        name: convert_separators(f"{value:,}", lang) if isinstance(value, int) else value
        for name, value in task.facts.items()
    }
    return _TASK_TEXTS[task.name].in_language(lang).format_map(facts)
