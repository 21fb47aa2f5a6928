"""Read a request for a file from a form of the downloads page, and name its equivalent command."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date, datetime, time, timedelta
from enum import StrEnum
from typing import Final

from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.console.selection import get_resolver
from axis import VIETNAM_TIMEZONE
from axis.directory.scope import ProvinceScope, build_province_scope, require_province
from axis.errors import AxisError
from axis.services.audit.archive.references import Reference, parse_references
from axis.services.audit.rows import ExportFilter
from axis.services.audit.selection import resolve_export_filter
from axis.services.installation.resources import open_audit_database
from axis.services.reports.periods import PeriodKind, ReportingPeriod, get_period_containing
from axis.services.reports.statistics.feed import MAX_STATISTICS_DAYS


class FileKind(StrEnum):
    """The files that the page offers. Each has its own form."""

    REPORT = "report"
    STATISTICS = "statistics"
    AUDIT_REPORT = "audit-report"
    AUDIT_EXPORT = "audit-export"


FORMATS: Final[Mapping[FileKind, tuple[str, ...]]] = {
    FileKind.REPORT: ("pdf", "xlsx"),
    FileKind.STATISTICS: ("xlsx", "csv"),
    FileKind.AUDIT_REPORT: ("pdf", "xlsx"),
    FileKind.AUDIT_EXPORT: ("zip", "xlsx", "csv", "jsonl", "parquet"),
}
GROUPINGS: Final[Mapping[FileKind, tuple[str, ...]]] = {
    FileKind.REPORT: ("auto", "province", "office", "level"),
    FileKind.STATISTICS: ("office", "level"),
}
MAX_DAYS: Final[Mapping[FileKind, int]] = {
    FileKind.STATISTICS: MAX_STATISTICS_DAYS,
    FileKind.AUDIT_REPORT: 366,
}
MIN_REASON_LENGTH, MAX_REASON_LENGTH = 3, 500


@dataclass(frozen=True, slots=True, kw_only=True)
class FileOrder:
    """A validated request for a file."""

    kind: FileKind
    form: str  #: the file format
    first: date
    last: date  #: included
    scope: ProvinceScope | None  #: None: the whole country
    period: ReportingPeriod | None = None  #: set for a daily, weekly or monthly report
    by: str = ""
    why: str = ""
    choice: ExportFilter | None = None  #: the rows of an audit export
    after: Reference | None = None
    references: Sequence[Reference] = ()

    @property
    def bounds(self) -> tuple[datetime, datetime]:
        """The start of the first day and the end of the last day, in Vietnam time."""
        since = datetime.combine(self.first, time(), VIETNAM_TIMEZONE)
        return since, since + (self.last - self.first) + timedelta(days=1)

    @property
    def stem(self) -> str:
        """The file name without its extension."""
        days = (
            f"{self.period.kind}-{self.period.key}" if self.period else f"{self.first}_{self.last}"
        )
        code = self.scope.province.code if self.scope else ""
        return "-".join(filter(None, (self.kind, days, "".join(filter(str.isalnum, code)))))

    @property
    def command(self) -> str:
        """The command that writes the same file without the limits of a browser."""
        file, days = (
            f"{self.stem}.{self.form}",
            ["--from", str(self.first), "--until", str(self.last)],
        )
        if self.period:
            words = [
                "report",
                self.period.kind,
                "--at",
                self.period.key,
                "--by",
                self.by,
                "-o",
                file,
            ]
        elif self.kind is FileKind.STATISTICS:
            words = ["report", "hours", *days, "--by", self.by, "-o", file]
        elif self.kind is FileKind.AUDIT_REPORT:
            words = ["audit", "report", file, *days, "--why", self.why]
        else:
            words = ["audit", "export", *self._list_export_words(days), "--why", self.why]
        if self.scope:
            words += ["--province", self.scope.province.code]
        return shlex.join(["axis", *words])

    def _list_export_words(self, days: list[str]) -> list[str]:
        words = [f"{self.stem}.zip"] if self.form == "zip" else [self.stem, "--format", self.form]
        words += ["--after", self.after.name] if self.after else days
        for name in {each.name for each in self.references} if not self.after else ():
            words += ["--with", name]
        for term in self.choice.selection.terms if self.choice else ():
            words += [word for value in term.values for word in (f"--{term.name}", value)]
        return words


def read_file_order(visit: ConsoleRequest, kind: FileKind) -> FileOrder:
    """Return the order in a submitted form.

    Raises:
        AxisError: a field is invalid, or the province is not that of the account.
    """
    form = _read_choice(visit, "format", FORMATS[kind])
    by = _read_choice(visit, "by", GROUPINGS[kind]) if kind in GROUPINGS else ""
    scope = _read_scope(visit)
    if kind is FileKind.REPORT:
        if by == "auto":
            by = "office" if scope else "province"
        length = PeriodKind(_read_choice(visit, "period", tuple(PeriodKind)))
        period = get_period_containing(length, _require_days(visit, "day", "day")[0])
        return FileOrder(
            kind=kind,
            form=form,
            first=period.first,
            last=period.last,
            scope=scope,
            period=period,
            by=by,
        )
    first, last = _require_days(visit, "from", "until")
    if kind is FileKind.AUDIT_EXPORT:
        why = _require_reason(visit)
        return _add_export_filter(
            visit, FileOrder(kind=kind, form=form, first=first, last=last, scope=scope, why=why)
        )
    if not 0 <= (last - first).days < MAX_DAYS[kind]:
        raise AxisError("download.period", days=MAX_DAYS[kind])
    why = "" if kind is FileKind.STATISTICS else _require_reason(visit)
    return FileOrder(kind=kind, form=form, first=first, last=last, scope=scope, by=by, why=why)


def _add_export_filter(visit: ConsoleRequest, order: FileOrder) -> FileOrder:
    """Resolve the fields of an audit export as its command resolves the same options."""
    file, is_series = visit.files.get("earlier"), bool(visit.text("after"))
    if (is_series and file is None) or (file and order.form != "zip"):
        raise AxisError("download.earlier-file")
    references = parse_references(file.name, file.content) if file else []
    installation = visit.installation
    with open_audit_database(installation.settings, installation.engine) as engine:
        choice = resolve_export_filter(
            replace(get_resolver(visit), engine=engine),
            why=order.why,
            who=visit.person.name,
            since="" if is_series else str(order.first),
            until="" if is_series else str(order.last),
            provinces=[order.scope.province.code] if order.scope else [],
            offices=visit.texts("office", most=255),
            documents=visit.texts("document", most=255),
        )
    after = references[-1] if is_series else None
    return replace(order, choice=choice, after=after, references=references)


def _read_scope(visit: ConsoleRequest) -> ProvinceScope | None:
    """Return the chosen province. An account that is limited to a province always gets its own."""
    code = visit.text("province", most=64)
    if not code:
        return visit.scope
    directory = get_current_directory(visit)
    province = require_province(directory, code, visit.now)
    if visit.scope is None:
        return build_province_scope(directory, province.office_id, visit.now)
    visit.scope.require_offices([province.office_id])
    return visit.scope


def _read_choice(visit: ConsoleRequest, name: str, known: tuple[str, ...]) -> str:
    return visit.get_choice(name, known) or known[0]


def _require_days(visit: ConsoleRequest, since: str, until: str) -> tuple[date, date]:
    first, last = visit.get_days(since, until)
    if first is None or last is None:
        raise AxisError("http.parameter", name=until if first else since, reason="YYYY-MM-DD")
    return first, last


def _require_reason(visit: ConsoleRequest) -> str:
    why = visit.text("why", most=MAX_REASON_LENGTH)
    if len(why) < MIN_REASON_LENGTH:
        raise AxisError("http.parameter", name="why", reason=f"≥ {MIN_REASON_LENGTH}")
    return why
