"""Show the forms of the downloads page, and start the download that one of them requests."""

from __future__ import annotations

from functools import partial
from typing import Final

from adapters.console.downloads.order import (
    FORMATS,
    GROUPINGS,
    MAX_DAYS,
    MAX_REASON_LENGTH,
    MIN_REASON_LENGTH,
    FileKind,
    read_file_order,
)
from adapters.console.downloads.writers import write_ordered_file
from adapters.console.naming import get_current_directory
from adapters.console.next_steps import get_error_message
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.gateway.refusals import get_http_status
from adapters.web.response import ConsoleResponse, DownloadJob, FileDownload
from axis import VIETNAM_TIMEZONE
from axis.directory.scope import list_provinces
from axis.errors import AxisError, FaultCategory

MEDIA_TYPES: Final = {
    "csv": "text/csv; charset=utf-8",
    "pdf": "application/pdf",
    "xlsx": "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
}
#: The page's script reads this cookie to learn that the file has arrived.
_READY_COOKIE: Final = "axis-download"


def handle_downloads_page(visit: ConsoleRequest) -> ConsoleResponse | FileDownload:
    """Show the page, or return the file that a submitted form requests."""
    if visit.method != "POST":
        return _render_forms(visit)
    kind = FileKind(visit.get_choice("file", tuple(FileKind)) or FileKind.REPORT)
    try:
        order = read_file_order(visit, kind)
    except AxisError as error:
        if error.fault is not FaultCategory.INPUT:
            raise
        return _render_forms(visit, error, submitted=kind)
    return FileDownload(
        prepare=partial(write_ordered_file, visit, order),
        media="application/zip" if kind is FileKind.AUDIT_EXPORT else MEDIA_TYPES[order.form],
        headers=(visit.build_cookie(_READY_COOKIE, kind, lives_s=60, is_for_scripts=True),),
        command=order.command,
        render_error=partial(_render_forms, visit, submitted=kind),
    )


def _render_forms(
    visit: ConsoleRequest,
    error: AxisError | None = None,
    *,
    submitted: FileKind | None = None,
) -> ConsoleResponse:
    """Render the page. A form that was refused keeps its values and shows the error."""
    today = visit.now.astimezone(VIETNAM_TIMEZONE).date()
    defaults = {"day": str(today), "from": str(today.replace(day=1)), "until": str(today)}
    entered = {name: values[-1][:MAX_REASON_LENGTH] for name, values in visit.form.items()}
    refusal = error.refusal if error else None
    return render_page(
        visit,
        "downloads.html",
        status=get_http_status(refusal) if refusal else 200,
        values={kind: entered if kind is submitted else defaults for kind in FileKind},
        submitted=submitted,
        refusal=refusal,
        message=get_error_message(visit, refusal) if refusal else "",
        provinces=[] if visit.scope else list_provinces(get_current_directory(visit), visit.now),
        formats=FORMATS,
        groupings=GROUPINGS,
        max_days=MAX_DAYS,
        max_rows=DownloadJob.max_rows,
        max_seconds=DownloadJob.max_seconds,
        reason_lengths=(MIN_REASON_LENGTH, MAX_REASON_LENGTH),
    )
