"""Write the ordered file with the services that the equivalent command uses."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from adapters.console.downloads.order import FileKind, FileOrder
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.web.response import DownloadJob
from axis.services.audit.archive.create import create_audit_file
from axis.services.audit.archive.plan import AuditOrder
from axis.services.audit.export import export_audit_rows
from axis.services.audit.period_report import create_audit_report
from axis.services.installation.resources import open_audit_database
from axis.services.reports.creation import create_period_report
from axis.services.reports.rendering import ReportFormat
from axis.services.reports.scope import ReportGrouping
from axis.services.reports.statistics.feed import StatisticsGrouping, stream_hourly_statistics
from axis.services.reports.statistics.files import write_statistics_file


def write_ordered_file(visit: ConsoleRequest, order: FileOrder, job: DownloadJob) -> Path:
    """Write a file into the job's folder and return its path.

    Raises:
        AxisError: ``export.too-large``: the file has too many rows.
        AxisError: the service refuses the order or the account.
    """
    path = job.folder / f"{order.stem}.{order.form}"
    return _WRITERS[order.kind](visit, order, path, job)


def _write_report(visit: ConsoleRequest, order: FileOrder, path: Path, _: DownloadJob) -> Path:
    assert order.period is not None  # noqa: S101  every order of this kind has one
    content = create_period_report(
        visit.installation.engine,
        visit.installation.settings,
        order.period,
        form=ReportFormat(order.form),
        now=visit.now,
        lang=visit.lang,
        by=ReportGrouping(order.by),
        office_ids=order.scope.office_ids if order.scope else None,
    )
    path.write_bytes(content)
    return path


def _write_statistics(
    visit: ConsoleRequest, order: FileOrder, path: Path, job: DownloadJob
) -> Path:
    engine, by = visit.installation.engine, StatisticsGrouping(order.by)
    since, until = order.bounds
    rows = stream_hourly_statistics(
        engine,
        get_current_directory(visit),
        since=since,
        until=until,
        by=by,
        offices=order.scope,
        progress=job.raise_if_cancelled,
    )
    write_statistics_file(
        engine,
        path,
        job.iter_rows(rows),
        form=order.form,
        by=by,
        period=(since, until),
        area=order.scope.province.name if order.scope else "",
        operator=visit.installation.settings.console.operator,
        lang=visit.lang,
    )
    return path


def _write_audit_report(
    visit: ConsoleRequest, order: FileOrder, path: Path, _: DownloadJob
) -> Path:
    with open_audit_database(visit.installation.settings, visit.installation.engine) as engine:
        content = create_audit_report(
            engine,
            visit.installation.settings,
            begin=order.first,
            end=order.last,
            form=order.form,
            why=order.why,
            now=visit.now,
            lang=visit.lang,
            who=visit.person.name,
            office_ids=order.scope.office_ids if order.scope else None,
        )
    path.write_bytes(content)
    return path


def _write_audit_export(
    visit: ConsoleRequest, order: FileOrder, path: Path, job: DownloadJob
) -> Path:
    """Write the audit file, or an export in one format, whose folder is packed into a ZIP file."""
    assert order.choice is not None  # noqa: S101  every order of this kind has one
    settings, folder = visit.installation.settings, path.with_name(order.stem)
    progress = job.raise_if_cancelled
    with open_audit_database(settings, visit.installation.engine) as engine:
        if order.form == "zip":
            wanted = AuditOrder(
                choice=order.choice,
                why=order.why,
                who=visit.person.name,
                lang=visit.lang,
                after=order.after,
                references=order.references,
                max_rows=job.max_rows,
            )
            create_audit_file(engine, settings, path, wanted, now=visit.now, progress=progress)
            return path
        export_audit_rows(
            engine,
            settings,
            folder,
            order.choice,
            why=order.why,
            form=order.form,
            now=visit.now,
            lang=visit.lang,
            who=visit.person.name,
            max_rows=job.max_rows,
            progress=progress,
            # People open a workbook on its own, so its name must say what it is.
            stem=folder.name if order.form == "xlsx" else "part",
        )
    return Path(shutil.make_archive(str(folder), "zip", folder.parent, folder.name))


_WRITERS: Final[
    Mapping[FileKind, Callable[[ConsoleRequest, FileOrder, Path, DownloadJob], Path]]
] = {
    FileKind.REPORT: _write_report,
    FileKind.STATISTICS: _write_statistics,
    FileKind.AUDIT_REPORT: _write_audit_report,
    FileKind.AUDIT_EXPORT: _write_audit_export,
}
