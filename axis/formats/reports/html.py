"""Render a report as one HTML page without scripts or external resources."""

from __future__ import annotations

from functools import cache, partial

from jinja2 import Environment, PackageLoader, StrictUndefined, Template

from axis.formats.reports.document import (
    SERIES_COLOURS,
    ReportDocument,
    build_heading,
    build_signature_fields,
    format_value,
    list_table_headings,
    list_table_lines,
)
from axis.formats.reports.layout import compute_label_interval, compute_scale
from axis.formats.writing import PROBLEM_COLOUR


def render_html(document: ReportDocument) -> bytes:
    """Render a report as an HTML page in UTF-8."""
    page = _load_template().render(
        document=document,
        heading=build_heading(document),
        signatures=build_signature_fields(document),
        colours=SERIES_COLOURS,
        problem_colour=PROBLEM_COLOUR,
        format_value=partial(format_value, lang=document.lang),
        list_table_headings=list_table_headings,
        list_table_lines=list_table_lines,
        compute_scale=compute_scale,
        compute_label_interval=compute_label_interval,
    )
    return page.encode("utf-8", "replace")


@cache
def _load_template() -> Template:
    environment = Environment(
        loader=PackageLoader("axis.formats.reports"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters["kind"] = lambda block: type(block).__name__
    return environment.get_template("report.html")
