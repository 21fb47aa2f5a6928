"""The letterhead, texts and charts that period reports and audit reports have in common."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from axis.bilingual import VietnameseFirstText, localize
from axis.directory.values import OfficeLevel
from axis.errors import Lang
from axis.formats.reports.document import (
    BarChart,
    Letterhead,
    Paragraph,
    Section,
    TableValue,
    format_value,
)
from axis.formats.spelling import capitalize_first
from axis.services.offices.locations import OfficeSnapshot
from axis.services.reports.columns import LEVEL_NAMES
from axis.services.reports.scope import ReportScope
from axis.settings import Settings

PROVINCE_SUMMARY_TITLE: Final = VietnameseFirstText.from_text(localize("Summary by province"))
PROVINCE_HEADING: Final = VietnameseFirstText.from_text(localize("Province"))
_MAX_BARS: Final = 10


def complete_letterhead(settings: Settings, given: Letterhead | None = None) -> Letterhead:
    """Return a letterhead in which a missing issuer and place come from the settings."""
    given = given or Letterhead()
    return replace(
        given,
        issuer=given.issuer or settings.console.operator,
        place=given.place or settings.reports.place,
    )


def describe_scope(scope: ReportScope, lang: Lang) -> list[str]:
    """Return the line that says which offices a report covers, or no line if it covers all."""
    if scope.place is not None:
        name = f"{scope.place.name} ({scope.place.code})"
        both = localize("{name} and its subordinate offices", name=name)
        text = name if scope.office_id else both.in_language(lang)
    elif scope.level:
        text = LEVEL_NAMES[scope.level].in_language(lang)
    elif scope.name:
        text = scope.name
    elif scope.office_ids is not None:
        text = localize("selected offices").in_language(lang)
    else:
        return []
    return [f"{localize('Scope').in_language(lang)}: {text}"]


def name_province_group(places: Sequence[OfficeSnapshot], lang: Lang) -> str:
    """Return the label of the offices of one province, or of the offices without a province."""
    if places[0].province_id:
        return places[0].province_name
    if all(place.level == OfficeLevel.CENTRAL for place in places):
        return localize("Central offices").in_language(lang)
    return localize("Central and other offices").in_language(lang)


def build_key_figures(figures: Iterable[tuple[str, TableValue]], lang: Lang) -> Section:
    """Return the section that opens a report, with one line for each figure that has a value."""
    lines = [f"{name}: {format_value(value, lang)}" for name, value in figures if value is not None]
    title = localize("Key figures").in_language(lang)
    return Section(title=title, blocks=[Paragraph(line) for line in lines])


def build_bar_chart(title: str, bars: Iterable[tuple[str, int]], lang: Lang) -> list[BarChart]:
    """Return a chart in which the last of many bars are combined, or no chart without bars."""
    shown = [(capitalize_first(label), number) for label, number in bars]
    if len(shown) > _MAX_BARS:
        rest = sum(number for _, number in shown[_MAX_BARS - 1 :])
        shown[_MAX_BARS - 1 :] = [(localize("Other").in_language(lang), rest)]
    return [BarChart(title=title, bars=shown)] if shown else []
