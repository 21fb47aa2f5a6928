"""Convert a report to tables that all file formats share."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, date, datetime
from typing import Final

from axis.delivery.causes import CAUSES
from axis.delivery.lanes import Lane
from axis.delivery.workdays import VIETNAM
from axis.errors import Fault, Lang, Refusal
from axis.services.reports.columns import (
    DAY,
    LABELS,
    LEVELS,
    PARTS,
    RECEIVING,
    TIMES,
    TYPE,
    Column,
    Part,
)
from axis.services.reports.daily import NUMBERS, UNANSWERED, Day, DayReport
from axis.services.reports.figures import Report
from axis.services.reports.locations import Place
from axis.services.reports.periods import Kind, Period
from axis.services.reports.scope import By, Scope, grouped
from axis.services.reports.tally import SHARES, Tally

Cell = str | int | float | None

_NAMES: Final = {
    Kind.DAILY: ("Báo cáo ngày", "Daily report"),
    Kind.WEEKLY: ("Báo cáo tuần", "Weekly report"),
    Kind.MONTHLY: ("Báo cáo tháng", "Monthly report"),
}
_TOTAL: Final = ("Tổng cộng", "Total")
#: Texts for offices without a province, in both languages.
_NO_PROVINCE: Final = ("Trung ương", "Central")
_TIMES: Final = frozenset(column.key for column in TIMES.columns)
_WAITS: Final = {
    "waits-routed": ("chờ hệ thống nhận", "waits for its system"),
    "waits-fetched": ("đã lấy, chưa xác nhận", "fetched, not confirmed"),
    "waits-held": ("đang giữ", "held"),
    "waits-parked": ("đang để riêng", "set aside"),
    UNANSWERED: ("đã nhận, chưa trả lời", "has it, not answered"),
}
_OWNERS: Final = {
    "axis": ("trục", "axis"),
    "operator": ("vận hành", "operator"),
    "receiver": ("nơi nhận", "receiver"),
    "sender": ("nơi gửi", "sender"),
    "nobody": ("không ai", "nobody"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """A data row or the total row of a report table."""

    labels: dict[str, str]
    values: dict[str, Cell]
    facts: dict[str, object] = field(default_factory=dict)  #: machine-readable values


@dataclass(frozen=True, slots=True, kw_only=True)
class Chart:
    """A bar chart in a report, with a title and labelled values."""

    title: str = ""
    bars: Sequence[tuple[str, int]] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Sheet:
    """A report as tables, ready to be written to a file."""

    lang: Lang
    title: str
    under: list[str]  #: lines below the title: period, scope and date of the data
    facts: dict[str, str | int | bool]  #: the same values in machine-readable form
    as_of: datetime
    labels: Sequence[Column]
    parts: Sequence[Part]
    rows: list[Row]
    total: Row
    notes: list[str] = field(default_factory=list)
    chart: Chart = field(default_factory=Chart)

    @property
    def columns(self) -> list[Column]:
        """All data columns of the report, without the label columns."""
        return [column for part in self.parts for column in part.columns]


def sheet_of(report: Report, period: Period, *, scope: Scope, by: By, lang: Lang) -> Sheet:
    """Convert a weekly or monthly report to tables."""
    groups = [
        (place, Tally.sum(line.tally for line in lines))
        for place, lines in grouped(report.lines, scope, by)
    ]
    if scope.office_id and not groups and scope.place is not None:
        groups = [(scope.place, Tally())]
    total = values_of(Tally.sum(tally for _, tally in groups))
    sheet = _sheet(
        report,
        period,
        [
            Row(labels=_labels(place, by, lang), values=values_of(tally), facts=_facts(place, by))
            for place, tally in groups
        ],
        total,
        scope=scope,
        by=by,
        lang=lang,
        parts=PARTS,
    )
    bars = [
        (column.title(lang), count)
        for column in RECEIVING.columns[2:]  # skip the total and its urgent subset
        if isinstance(count := total[column.key], int) and count
    ]
    title = "Lượt đến theo kết quả" if lang == "vi" else "Deliveries by their outcome"
    return replace(sheet, chart=Chart(title=title, bars=bars))


def day_sheet_of(report: DayReport, period: Period, *, scope: Scope, by: By, lang: Lang) -> Sheet:
    """Convert a daily report to a table, with one row per group and message type."""
    rows, total, by_type = [], Day(), dict[str, Day]()
    for place, lines in grouped(report.lines, scope, by):
        days: dict[str, Day] = {}
        for line in lines:
            days.setdefault(line.type, Day()).add(line.tally)
        for name, day in sorted(days.items()):
            total.add(day)
            by_type.setdefault(name, Day()).add(day)
            labels = _labels(place, by, lang) | {TYPE.key: type_name(report, name, lang)}
            facts = _facts(place, by) | {"type": name, "why": day.why, "owners": day.owners}
            rows.append(Row(labels=labels, values=_values_of_day(day, lang), facts=facts))
    sheet = _sheet(
        report,
        period,
        rows,
        _values_of_day(total, lang),
        scope=scope,
        by=by,
        lang=lang,
        parts=(_without_awaited(DAY) if report.closed else DAY,),
    )
    sums = [_in_short(type_name(report, name, lang), day, lang) for name, day in by_type.items()]
    under = sheet.under if by is By.TYPE else [*sheet.under, *sorted(sums)]
    causes = sorted(total.why.items(), key=lambda item: (-item[1], item[0]))
    chart = Chart(
        title="Chưa xong, theo lý do" if lang == "vi" else "Not done, by cause",
        bars=[(cause_text(name, lang), count) for name, count in causes],
    )
    return replace(sheet, labels=(*sheet.labels, TYPE), under=under, chart=chart)


def _without_awaited(part: Part) -> Part:
    """Return a column group without the "not due yet" column, for a closed report."""
    return replace(
        part, columns=tuple(column for column in part.columns if column.key != "awaited")
    )


def type_name(report: DayReport, name: str, lang: Lang) -> str:
    """Return the name that a message type had when the day was counted."""
    known = report.types.get(name)
    return _sayer(lang)(known) if known else name


def _in_short(name: str, day: Day, lang: Lang) -> str:
    left = day.left + day.backlog
    if lang == "vi":
        awaited = f", chưa đến hạn {day.awaited}" if day.awaited else ""
        return (
            f"{name}: phát sinh {day.arose}, đã nhận {day.delivered}, còn lại {left}; "
            f"đến hạn {day.due}, đúng hạn {day.in_time}, quá hạn {day.late}{awaited}."
        )
    awaited = f", {day.awaited} not due yet" if day.awaited else ""
    return (
        f"{name}: {day.arose} arose, {day.delivered} delivered, {left} left; "
        f"{day.due} due, {day.in_time} in time, {day.late} late{awaited}."
    )


def values_of(tally: Tally) -> dict[str, Cell]:
    """Return the values of a tally by column key."""
    values: dict[str, Cell] = {
        column.key: None if part is TIMES else getattr(tally, column.key)
        for part in PARTS
        for column in part.columns
    }
    for lane in (Lane.NORMAL, Lane.EXPRESS):
        for share in SHARES:
            took = tally.took(lane.value, share)
            values[f"{lane.value}_{share}"] = None if took is None else round(took, 1)
    return values


def span(seconds: float | None, lang: Lang) -> str:
    """Format a duration for display, such as ``2 giờ 05 phút``."""
    if seconds is None:
        return "–"
    vi = lang == "vi"
    if seconds < 60:
        return f"{seconds:.0f} {'giây' if vi else 's'}"
    minutes, hours, days = round(seconds / 60), round(seconds / 60) // 60, 0
    days, hours = divmod(hours, 24)
    if days:
        return f"{days} {'ngày' if vi else 'd'} {hours} {'giờ' if vi else 'h'}"
    if hours:
        return f"{hours} {'giờ' if vi else 'h'} {minutes % 60:02} {'phút' if vi else 'min'}"
    return f"{minutes} {'phút' if vi else 'min'}"


def shown(column: Column, value: Cell, lang: Lang) -> str:
    """Format a cell value for display, with thousands separators or as a duration."""
    if column.key in _TIMES:
        return span(value if isinstance(value, int | float) else None, lang)
    if isinstance(value, int):
        return f"{value:,}".replace(",", "." if lang == "vi" else ",")
    return "" if value is None else str(value)


def _heading(report: Report | DayReport, period: Period, scope: Scope, lang: Lang) -> list[str]:
    """Return the subtitle lines of a report: its dates, its scope and whether it is final."""
    translate = _sayer(lang)
    lines = [_days(period, lang)]
    if scope.place is not None:
        lines.append(f"{scope.place.code} {scope.place.name}".strip())
    elif scope.level:
        lines.append(translate(LEVELS[scope.level]))
    as_of = f"{report.as_of.astimezone(VIETNAM):%H:%M %d/%m/%Y}"
    final = (
        f"Số liệu tính đến {as_of}, giờ Việt Nam.",
        f"Figures as of {as_of}, time of Vietnam.",
    )
    provisional = (
        f"Số liệu TẠM TÍNH đến {as_of}, giờ Việt Nam; kỳ báo cáo chưa chốt.",
        f"PROVISIONAL figures as of {as_of}, time of Vietnam; not closed yet.",
    )
    lines.append(translate(final if report.closed else provisional))
    if report.revision > 1:
        number, why = report.revision - 1, report.why
        lines.append(translate((f"Bản đính chính số {number}: {why}", f"Correction {number}: {why}")))
    return lines


def _sheet(
    report: Report | DayReport,
    period: Period,
    rows: list[Row],
    total: dict[str, Cell],
    *,
    scope: Scope,
    by: By,
    lang: Lang,
    parts: Sequence[Part],
) -> Sheet:
    translate = _sayer(lang)
    notes = []
    if not any(row.values.get(key) for row in rows for key in row.values):
        notes.append(
            translate(("Không có văn bản nào trong kỳ.", "There was no document in this period."))
        )
    first = (*LABELS[by.value], TYPE)[0].key
    as_of_utc = report.as_of.astimezone(UTC).isoformat(timespec="milliseconds")
    return Sheet(
        lang=lang,
        title=f"{translate(_NAMES[period.kind])} {_named(period)}",
        under=_heading(report, period, scope, lang),
        facts={
            "period": period.key,
            "as_of": as_of_utc.replace("+00:00", "Z"),
            "closed": report.closed,
            "revision": report.revision,
        },
        as_of=report.as_of,
        labels=LABELS[by.value],
        parts=parts,
        rows=rows,
        total=Row(labels={first: translate(_TOTAL)}, values=total),
        notes=notes,
    )


def _labels(place: Place, by: By, lang: Lang) -> dict[str, str]:
    translate = _sayer(lang)
    if by is By.TYPE:
        return {}
    level = translate(LEVELS.get(place.level, LEVELS[""]))
    if by is By.LEVEL:
        return {"level": level}
    if by is By.PROVINCE:
        if not place.province_id:
            return {"code": "", "name": translate(_NO_PROVINCE)}
        return {"code": place.province, "name": place.province_name}
    return {
        "code": place.code,
        "name": place.name,
        "level": level,
        "province": place.province_name,
        "remark": _remark(place, lang),
    }


def _facts(place: Place, by: By) -> dict[str, object]:
    if by is By.TYPE:
        return {}
    if by is By.LEVEL:
        return {"level": place.level}
    if by is By.PROVINCE:
        return {"code": place.province, "province": place.province_name or "–"}
    return {
        "code": place.code,
        "office": f"{place.code} {place.name}".strip(),
        "level": place.level,
        "province": place.province,
        "ended_on": str(place.ended_on) if place.ended_on else None,
        "heirs": list(place.successors),
    }


def _remark(place: Place, lang: Lang) -> str:
    if place.ended_on is None:
        return ""
    day = f"{place.ended_on:%d/%m/%Y}"
    successors = ", ".join(place.successors)
    if lang == "vi":
        return f"kết thúc {day}" + (f"; {successors} tiếp nhận" if successors else "")
    return f"ended {day}" + (f"; goes on as {successors}" if successors else "")


def cause_text(name: str, lang: Lang) -> str:
    """Return the text that explains why a message is still open or was refused."""
    translate = _sayer(lang)
    known = CAUSES.get(name)
    if known:
        return known.of(lang)
    if name in _WAITS:
        return translate(_WAITS[name])
    reason = Refusal(code=name, fault=Fault.INPUT).title(lang)
    return translate((f"trục từ chối: {reason}", f"the axis refused it: {reason}"))


def _values_of_day(day: Day, lang: Lang) -> dict[str, Cell]:
    translate = _sayer(lang)

    def owner(name: str) -> str:
        return translate(_OWNERS.get(name, (name, name)))

    numbers: dict[str, Cell] = {name: getattr(day, name) for name in NUMBERS}
    return numbers | {
        "why": _counts(day.why, lambda name: cause_text(name, lang)),
        "owners": _counts(day.owners, owner),
    }


def _counts(counts: dict[str, int], name: Callable[[str], str]) -> str:
    return ", ".join(f"{name(key)}: {count}" for key, count in sorted(counts.items()))


def _named(period: Period) -> str:
    return _day(period.first) if period.kind is Kind.DAILY else period.key


def _days(period: Period, lang: Lang) -> str:
    first, last = _day(period.first), _day(period.last)
    if period.kind is Kind.DAILY:
        before = _day(period.begin.date())
        return f"17:00 {before} – 17:00 {first}"
    return f"Từ {first} đến {last}" if lang == "vi" else f"From {first} to {last}"


def _day(day: date) -> str:
    return f"{day:%d/%m/%Y}"


def _sayer(lang: Lang) -> Callable[[tuple[str, str]], str]:
    return lambda pair: pair[0] if lang == "vi" else pair[1]
