"""The letterhead, texts and charts that period reports and audit reports have in common."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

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
from axis.services.reports.columns import LEVEL_NAMES
from axis.services.reports.locations import OfficeSnapshot
from axis.services.reports.scope import ReportScope
from axis.settings import Settings

PROVINCE_SUMMARY_TITLE: Final = ("Tổng hợp theo tỉnh, thành phố", "Summary by province")
PROVINCE_HEADING: Final = ("Tỉnh, thành phố", "Province")
_MAX_BARS: Final = 10


def choose_text(texts: tuple[str, str], lang: Lang) -> str:
    """Return the Vietnamese or the English text of a pair."""
    return texts[0] if lang == "vi" else texts[1]


def capitalize_first(text: str) -> str:
    """Return a text with a capital first letter, and its other letters unchanged."""
    return text[:1].upper() + text[1:]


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
        both = (f"{name} và các cơ quan trực thuộc", f"{name} and its subordinate offices")
        text = name if scope.office_id else choose_text(both, lang)
    elif scope.level:
        text = choose_text(LEVEL_NAMES[scope.level], lang)
    elif scope.office_ids is not None:
        text = choose_text(("các cơ quan được chọn", "selected offices"), lang)
    else:
        return []
    return [f"{choose_text(('Phạm vi', 'Scope'), lang)}: {text}"]


def name_province_group(places: Sequence[OfficeSnapshot], lang: Lang) -> str:
    """Return the label of the offices of one province, or of the offices without a province."""
    if places[0].province_id:
        return places[0].province_name
    if all(place.level == OfficeLevel.CENTRAL for place in places):
        return choose_text(("Cơ quan trung ương", "Central offices"), lang)
    return choose_text(("Cơ quan trung ương và cơ quan khác", "Central and other offices"), lang)


def build_key_figures(figures: Iterable[tuple[str, TableValue]], lang: Lang) -> Section:
    """Return the section that opens a report, with one line for each figure that has a value."""
    lines = [f"{name}: {format_value(value, lang)}" for name, value in figures if value is not None]
    title = choose_text(("Số liệu chính", "Key figures"), lang)
    return Section(title=title, blocks=[Paragraph(line) for line in lines])


def build_bar_chart(title: str, bars: Iterable[tuple[str, int]], lang: Lang) -> list[BarChart]:
    """Return a chart in which the last of many bars are combined, or no chart without bars."""
    shown = [(capitalize_first(label), number) for label, number in bars]
    if len(shown) > _MAX_BARS:
        rest = sum(number for _, number in shown[_MAX_BARS - 1 :])
        shown[_MAX_BARS - 1 :] = [(choose_text(("Khác", "Other"), lang), rest)]
    return [BarChart(title=title, bars=shown)] if shown else []
