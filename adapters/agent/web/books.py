"""Download the registers of a period as XLSX or PDF, and a backup of the mailbox."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from datetime import UTC, date, datetime, time, timedelta
from functools import lru_cache

from starlette.background import BackgroundTask
from starlette.responses import FileResponse, Response, StreamingResponse
from starlette.routing import Route

from adapters.agent import register_export as export
from adapters.agent.backup import iter_backup
from adapters.agent.catch_up import INCOMPLETE_KEY, WARNINGS_KEY
from adapters.agent.daily_backup import choose_backup_folder, load_backup_state
from adapters.agent.register import RegisterEntry
from adapters.agent.summary import NamedOffice
from adapters.agent.web.labels import MailboxLabels
from adapters.agent.web.listing import find_office_names, read_period
from adapters.agent.web.numbering import parse_number
from adapters.agent.web.progress import get_incoming_state, load_outgoing_progress
from adapters.agent.web.request import MailboxRequest, create_route, redirect, render_page
from axis import VIETNAM_TIMEZONE
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError
from axis.trust.weaknesses import mark_sender


def build_book_routes() -> list[Route]:
    """Return the routes of the download page."""
    return [
        create_route("/registers", _show_form),
        create_route("/registers/file", _download),
        create_route("/backup", _download_backup, method="POST"),
        create_route("/backup/folder", _choose_backup_folder, method="POST"),
        create_route("/registers/numbers", _set_next_numbers, method="POST"),
        create_route("/backup/warnings", _dismiss_warnings, method="POST"),
    ]


def _show_form(request: MailboxRequest, error: AxisError | None = None) -> Response:
    today = _get_day(datetime.now(UTC))
    return render_page(
        request,
        "registers.html",
        status=422 if error else 200,
        error=error,
        backup=load_backup_state(request.agent, request.spool),
        first_day=request.text("from") or today.replace(day=1).isoformat(),
        last_day=request.text("until") or today.isoformat(),
    )


def _choose_backup_folder(request: MailboxRequest) -> Response:
    try:
        folder = request.fields.get("folder", [""])[0].strip().strip('"')  # as Explorer copies it
        choose_backup_folder(request.agent, request.spool, folder)
    except AxisError as error:
        return _show_form(request, error)
    return redirect("/support?saved=1" if request.text("page") == "support" else "/registers")


def _set_next_numbers(request: MailboxRequest) -> Response:
    try:
        with request.spool.transaction():
            year = parse_number(request.text("year"))
            request.register.set_next_number("in", year, parse_number(request.text("incoming")))
            request.register.set_next_number("out", year, parse_number(request.text("outgoing")))
            request.spool.set_value(INCOMPLETE_KEY, None)  # the clerk has read the notice
    except AxisError as error:
        is_mistyped = error.code == "agent.number-invalid"
        return _show_form(request, AxisError("agent.next-number-invalid") if is_mistyped else error)
    return redirect("/incoming")


def _dismiss_warnings(request: MailboxRequest) -> Response:
    request.spool.set_value(WARNINGS_KEY, None)
    return redirect("/incoming")


def _download(request: MailboxRequest) -> Response:
    try:
        first, last = read_period(request)
    except AxisError as error:
        return _show_form(request, error)
    if first is None or last is None or last < first:
        return _show_form(request, AxisError("agent.period"))
    heading = export.RegisterHeading(
        office_name=request.office_name, first_day=first, last_day=last, lang=request.lang
    )
    start = datetime.combine(first, time.min, VIETNAM_TIMEZONE)
    end = datetime.combine(last + timedelta(days=1), time.min, VIETNAM_TIMEZONE)
    is_incoming = request.text("register") != "outgoing"
    suffix = "pdf" if request.text("format") == "pdf" else "xlsx"
    with ExitStack() as stack:
        folder = stack.enter_context(request.agent.places.open_scratch_folder())
        path = folder / f"so-van-ban-{'den' if is_incoming else 'di'}-{first}-{last}.{suffix}"
        if is_incoming:
            export.write_incoming_register(path, heading, _iter_incoming_rows(request, start, end))
        else:
            export.write_outgoing_register(path, heading, _iter_outgoing_rows(request, start, end))
        cleanup = BackgroundTask(stack.pop_all().close)
    return FileResponse(path, filename=path.name, background=cleanup)


def _download_backup(request: MailboxRequest) -> Response:
    name = f"sao-luu-hop-thu-{_get_day(datetime.now(UTC))}.zip"
    return StreamingResponse(
        iter_backup(request.agent.places, request.agent.settings),
        media_type="application/zip",
        headers={"content-disposition": format_content_disposition(name)},
    )


def _iter_incoming_rows(
    request: MailboxRequest, start: datetime, end: datetime
) -> Iterator[export.IncomingRegisterRow]:
    labels, name = MailboxLabels(request.lang), _create_namer(request)
    for entry in request.register.iter_registered(start, end):
        summary, state = entry.summary, get_incoming_state(request.spool, entry)
        remarks = [labels.priority(summary.priority)] if summary.priority else []
        remarks += (
            [labels.state(state)] if state in ("recalled", "replaced", "02", "cancelled") else []
        )
        remarks += _list_common_remarks(request, entry)
        forwarded_at = entry.registered_at if entry.handler else None
        yield export.IncomingRegisterRow(
            arrived_on=_get_day(entry.at),
            number=entry.number or 0,
            author=mark_sender(name((summary.sender,)), entry.weak, request.lang),
            sign=summary.sign,
            issued_on=summary.issued_on,
            type_name=summary.type_name,
            subject=summary.subject,
            handler=entry.handler,
            forwarded_on=_get_day(forwarded_at) if forwarded_at else None,
            remark="; ".join(remarks),
        )


def _iter_outgoing_rows(
    request: MailboxRequest, start: datetime, end: datetime
) -> Iterator[export.OutgoingRegisterRow]:
    """Yield the documents that the axis has accepted."""
    labels, name = MailboxLabels(request.lang), _create_namer(request)
    for entry in request.register.iter_outgoing(start, end):
        summary, progress = entry.summary, load_outgoing_progress(request.spool, entry)
        if not summary.is_document or not (progress.job.package_id or entry.is_paper):
            continue
        remarks = [labels.priority(summary.priority)] if summary.priority else []
        remarks += [
            f"{labels.state(state)}: {count}"
            for state, count in progress.counts.items()
            if state in ("recalled", "replaced", "failed", "02")
        ]
        remarks += [labels.state("cancelled")] if "cancelled" in progress.counts else []
        remarks += _list_common_remarks(request, entry)
        yield export.OutgoingRegisterRow(
            sign=summary.sign,
            issued_on=summary.issued_on,
            type_name=summary.type_name,
            subject=summary.subject,
            signer=summary.signer,
            recipients=name(summary.recipients),
            sent_on=_get_day(entry.at),
            remark="; ".join(remarks),
        )


def _list_common_remarks(request: MailboxRequest, entry: RegisterEntry) -> list[str]:
    paper = request.say("On paper") if entry.is_paper else ""
    is_pending = request.find_recall_state(entry.id) == "recall-pending"
    recall = MailboxLabels(request.lang).state("recall-pending") if is_pending else ""
    return list(filter(None, (recall, paper, entry.remark)))


def _create_namer(request: MailboxRequest) -> Callable[[tuple[NamedOffice, ...]], str]:
    @lru_cache(maxsize=1024)
    def name(offices: tuple[NamedOffice, ...]) -> str:
        names = find_office_names(request, offices)
        return "; ".join(names.get(office.code, office.name) for office in offices)

    return name


def _get_day(at: datetime) -> date:
    return at.astimezone(VIETNAM_TIMEZONE).date()
