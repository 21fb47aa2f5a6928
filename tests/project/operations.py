"""The reference pages for operators: checks, metrics, states of deliveries, columns of reports."""

from __future__ import annotations

from collections.abc import Sequence

from axis.delivery.causes import DELIVERY_CAUSES
from axis.delivery.states import TRANSITIONS, DeliveryEvent
from axis.metrics import PROCESS_METRICS, SCRAPE_TIME_METRICS, MetricDefinition
from axis.operations.doctor.checks import ALL_CHECKS
from axis.services.reports.columns import COLUMN_GROUPS, DAILY_COLUMNS


def checks_page() -> str:
    """Return the page of the checks that ``axis doctor`` makes."""
    page = "# Checks of axis doctor · Các mục kiểm tra\n"
    page += "`axis doctor --list` prints them; [verdicts](operate/doctor.md).\n"
    page += "\n| check | looks at | why | xem xét |\n|---|---|---|---|\n"
    page += "".join(f"| `{c.name}` | {c.en} | {c.why_en} | {c.vi} |\n" for c in ALL_CHECKS)
    return page


def metrics_page() -> str:
    """Return the page of all metrics."""
    page = "# Metrics · Số liệu\n"
    page += "What `axis metrics` shows to Prometheus ([metrics](operate/metrics.md)).\n"
    page += "A histogram has `…_bucket`, `…_sum` and `…_count`.\n"
    page += "\n## What processes count\n" + _metrics(PROCESS_METRICS)
    page += "\n## What records, RabbitMQ and disks show\n" + _metrics(SCRAPE_TIME_METRICS)
    return page


def _metrics(metrics: Sequence[MetricDefinition]) -> str:
    table = "| metric | kind | labels | unit | meaning |\n|---|---|---|---|---|\n"
    for metric in metrics:
        labels = ", ".join(f"`{name}`" for name in metric.labels)
        table += (
            f"| `{metric.query_name}` | {metric.kind} | {labels} | {metric.unit} | {metric.en} |\n"
        )
    return table


def columns_page() -> str:
    """Return the page of the columns of all reports."""
    page = "# Columns of reports · Các cột của báo cáo\n"
    page += "Names in `code` are the keys in JSON. [Reports](operate/reports.md) has the rules of\n"
    page += "counting.\n"
    for part in (*COLUMN_GROUPS, DAILY_COLUMNS):
        page += f"\n## {part.en} · {part.vi}\n| column | cột | is | là |\n|---|---|---|---|\n"
        page += "".join(
            f"| `{c.key}` {c.en} | {c.vi} | {c.about_en} | {c.about_vi} |\n" for c in part.columns
        )
    return page


def states_page() -> str:
    """Return the page of the steps that a delivery may take, and of the causes why it waits."""
    page = "# Steps of a delivery · Các bước của một lượt phát\n"
    page += "The state after each event; the states are explained in [deliveries](delivery.md).\n"
    page += "A dash is refused with `delivery.transition`, or with `delivery.over` where the\n"
    page += "delivery has ended.\n"
    page += f"\n| | {' | '.join(DeliveryEvent)} |\n|---|{'---|' * len(DeliveryEvent)}\n"
    for state, row in TRANSITIONS.items():
        page += f"| `{state}` | {' | '.join(row.get(event, '–') for event in DeliveryEvent)} |\n"
    page += "\n## Why a delivery waits or ended · Vì sao văn bản chờ hoặc kết thúc\n"
    page += "| cause | owner | means | next | là | tiếp theo |\n|---|---|---|---|---|---|\n"
    for code, cause in DELIVERY_CAUSES.items():
        texts = (cause.owner, cause.en, cause.next_en, cause.vi, cause.next_vi)
        page += f"| `{code}` | {' | '.join(texts)} |\n"
    return page
