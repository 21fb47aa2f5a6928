"""Print the answer of ``axis status`` about the whole axis."""

from __future__ import annotations

from itertools import zip_longest
from typing import Any, Final

import click

from axis.commands.support.language import translate
from axis.commands.support.output import print_json_object, print_paragraph
from axis.commands.support.session import CommandSession
from axis.directory.reach import SystemReachability
from axis.formats.spelling import capitalize_first
from axis.operations.overview import FlowState, Overview, ProvinceTask
from axis.operations.overview_texts import choose_headline, describe_task
from axis.services.deliveries.summary import summarize_all_deliveries
from axis.services.reports.statistics.traffic import count_traffic_of_today

#: The command that shows the details of each finding.
_NEXT_COMMANDS: Final = {
    "restored": "axis recovery status",
    "link-stopped": "axis peer status",
    "link-down": "axis peer status",
    "link-new": "axis peer status",
    "peer-down": "axis peer status",
    "unknown": "axis stuck --cause {detail}",
    "refused": "axis stuck --cause national-refused",
    "held": "axis peer held",
    "delayed": "axis stuck --system {link}",
    "policy-missing": "axis policy signing --help",
    "policy-ending": "axis policy signing --help",
    "sync": "axis peer sync {link}",
    "silent": "axis reach --state offline",
    "paused": "axis system list",
    "unserved": "axis reach --state no-system",
    "failed": "axis stuck --cause {detail}",
    "stuck": "axis stuck",
}
#: Maximum number of alerts that are shown with their texts.
_MAX_ALERTS: Final = 5


def print_overview(session: CommandSession, overview: Overview, *, as_json: bool) -> None:
    """Print the verdict, today's totals and the open problems."""
    lang, now = session.lang, session.resolver.now
    today, refused = count_traffic_of_today(session.engine, now)
    backlog = summarize_all_deliveries(session.engine, session.settings, now=now)
    offices = overview.connections.count_offices(overview.connections.groups)
    offices.pop(SystemReachability.OUTSIDE, 0)
    totals = {
        "documents": today.documents,
        "deliveries": today.deliveries,
        "confirmed": today.confirmed,
        "refused": refused,
        "pending": backlog.pending,
        "offices": offices.total(),
        "connected": offices[SystemReachability.REACHED],
    }
    problems = _list_problems(session, overview)
    headline = choose_headline(overview.flow, overview.health).in_language(lang)
    if as_json:
        flow = overview.flow.name.lower().replace("_", "-")
        components = overview.health.components
        verdict = {"well": flow == "flowing", "flow": flow, "verdict": headline}
        print_json_object(verdict | totals | {"components": components, "problems": problems})
        return
    mark = {FlowState.FLOWING: "✓", FlowState.UNKNOWN: "…"}.get(overview.flow, "✗")
    print_paragraph(f"{mark} {headline}.")
    click.echo()
    for text in (
        translate(
            "Today: {documents} documents accepted, {refused} refused; {confirmed} of {deliveries} "
            "deliveries confirmed."
        ),
        translate("Now: {pending} deliveries pending; {connected} of {offices} offices connected."),
    ):
        print_paragraph(text.format(**totals))
    if problems:
        click.echo()
    hidden = max(0, len(overview.alarms) - _MAX_ALERTS)
    shown = problems[: len(problems) - hidden]
    for problem, following in zip_longest(shown, shown[1:]):
        numbers = f" ({', '.join(problem['documents'])})" if problem["documents"] else ""
        print_paragraph(f"- {problem['text']}{numbers}")
        if problem["next"] and problem["next"] != (following and following["next"]):
            print_paragraph(f"  → {problem['next']}")
    if hidden:
        text = translate("… and {count} more alerts; list them with `axis alert list`")
        print_paragraph(text.format(count=hidden))


def _list_problems(session: CommandSession, overview: Overview) -> list[dict[str, Any]]:
    """Return the findings, the worst first, and then the alerts that they do not cover."""
    lang = session.lang
    tasks = [
        {
            "name": task.name,
            "text": describe_task(task, lang),
            "documents": [package.sign for package in task.documents],
            "next": _get_next_command(task),
        }
        for task in overview.tasks
        if task.name != "alerts"
    ]
    alerts = [
        {
            "name": alarm.refusal.code,
            "text": capitalize_first(alarm.refusal.text(lang)),
            "documents": [],
            "next": alarm.refusal.hint(lang),
        }
        for alarm in overview.alarms
    ]
    return [*tasks, *alerts]


def _get_next_command(task: ProvinceTask) -> str:
    return _NEXT_COMMANDS.get(task.name, "").format(link=task.link_id, detail=task.detail)
