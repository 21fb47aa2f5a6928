"""The reference pages for operators: checks, metrics, delivery states and report columns."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from axis.delivery.transport.causes import DELIVERY_CAUSES, RESPONSIBLE_PARTY_NAMES
from axis.delivery.transport.states import TRANSITIONS, DeliveryEvent
from axis.metrics import PROCESS_METRICS, SCRAPE_TIME_METRICS, MetricDefinition
from axis.operations.doctor.checks import ALL_CHECKS
from axis.services.reports.columns import COLUMN_GROUPS, DAILY_COLUMNS


def format_table(headings: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    """Return a Markdown table, preceded by an empty line."""
    lines = (headings, ["---"] * len(headings), *rows)
    return "\n" + "".join(f"| {' | '.join(map(str, line))} |\n" for line in lines)


def checks_page() -> str:
    """Return the page of the checks that ``axis doctor`` runs."""
    page = "# Health checks\n`axis doctor` runs these checks. "
    page += "[Monitoring](reference/monitoring.md#check-results) explains the results.\n"
    rows = [(f"`{check.name}`", check.description.en, check.why.en) for check in ALL_CHECKS]
    return page + format_table(("Check", "Subject", "Why it matters"), rows)


def metrics_page() -> str:
    """Return the page of all metrics."""
    page = "# Metrics\n`axis metrics` exposes these metrics to [Prometheus](operate/metrics.md). "
    page += "Each histogram has the series `…_bucket`, `…_sum` and `…_count`.\n"
    page += "\n## Process metrics\n" + _format_metrics(PROCESS_METRICS)
    return page + "\n## Database, queue and disk metrics\n" + _format_metrics(SCRAPE_TIME_METRICS)


def _format_metrics(metrics: Sequence[MetricDefinition]) -> str:
    rows = [
        (f"`{m.query_name}`", m.kind, ", ".join(f"`{name}`" for name in m.labels), m.unit, m.en)
        for m in metrics
    ]
    return format_table(("Metric", "Type", "Labels", "Unit", "Description"), rows)


def columns_page() -> str:
    """Return the page of the columns of all reports."""
    page = "# Report columns\nThe keys are the field names in JSON output. "
    page += "[Reports](reference/reports.md) explains how documents are counted.\n"
    for group in (*COLUMN_GROUPS, DAILY_COLUMNS):
        rows = [(f"`{c.key}`", c.heading.en, c.description.en) for c in group.columns]
        page += f"\n## {group.heading.en}\n" + format_table(("Key", "Heading", "Description"), rows)
    return page


def columns_page_vi() -> str:
    """Return the page of the columns of all reports, in Vietnamese."""
    page = "# Các cột trong báo cáo\nKhóa là tên trường khi xuất báo cáo dưới dạng JSON.\n"
    for group in (*COLUMN_GROUPS, DAILY_COLUMNS):
        rows = [(f"`{c.key}`", c.heading.vi, c.description.vi) for c in group.columns]
        page += f"\n## {group.heading.vi}\n" + format_table(("Khóa", "Tên cột", "Ý nghĩa"), rows)
    return page


def states_page() -> str:
    """Return the page of the transitions of a delivery, and of the causes of delays."""
    page = (
        "# Delivery transitions and causes\n"
        "The table shows the state after each event. [Deliveries](reference/delivery.md) explains "
        "the states. An event marked with a dash is refused with `delivery.transition`, or with "
        "`delivery.over` if the delivery has ended.\n"
    )
    transitions = [
        (f"`{state}`", *(row.get(event, "–") for event in DeliveryEvent))
        for state, row in TRANSITIONS.items()
    ]
    page += format_table(("State", *DeliveryEvent), transitions)
    causes = [
        (f"`{code}`", c.owner, c.text.en, c.next_step.en) for code, c in DELIVERY_CAUSES.items()
    ]
    page += "\n## Why a delivery is delayed or has ended\n"
    return page + format_table(("Cause", "Responsible", "Description", "Next step"), causes)


def causes_page_vi() -> str:
    """Return the page of the causes of delays, in Vietnamese."""
    rows = [
        (f"`{code}`", RESPONSIBLE_PARTY_NAMES[cause.owner].vi, cause.text.vi, cause.next_step.vi)
        for code, cause in DELIVERY_CAUSES.items()
    ]
    headings = ("Mã", "Bên xử lý", "Nguyên nhân", "Cách xử lý")
    return "# Nguyên nhân văn bản tồn đọng\n" + format_table(headings, rows)
