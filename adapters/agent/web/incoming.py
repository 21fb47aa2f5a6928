"""The incoming register (văn bản đến), its document page, and the clerk's answers."""

from __future__ import annotations

import math
from datetime import UTC, datetime
from typing import Final

from msgspec.structs import replace
from starlette.responses import Response
from starlette.routing import Route

from adapters.agent.arrivals import find_answer, list_incoming_changes, list_sent_statuses
from adapters.agent.attachment_notes import read_attachment_reports
from adapters.agent.document_folders import find_delivery_folder
from adapters.agent.register import RegisterEntry
from adapters.agent.reporting import (
    MAX_COMMENT_LENGTH,
    create_status_job,
    name_unambiguously,
    queue_status_job,
)
from adapters.agent.spool import SendJob, SpooledDelivery
from adapters.agent.web.drafts import Draft
from adapters.agent.web.files import (
    DocumentFile,
    list_document_files,
    list_folder,
    serve_document_file,
)
from adapters.agent.web.listing import find_office_names, load_register_page
from adapters.agent.web.numbering import correct_entry, read_number, read_short_text
from adapters.agent.web.progress import (
    derive_recall_state,
    find_due_date,
    get_incoming_state,
    list_allowed_statuses,
    list_updates_in_force,
)
from adapters.agent.web.request import MailboxRequest, create_route, redirect, render_page
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import StatusCode
from axis.errors import AxisError

_NEED_A_REASON: Final = frozenset({StatusCode.REFUSED, StatusCode.CHANGE_REFUSED})


def build_incoming_routes() -> list[Route]:
    """Return the routes of the incoming register."""
    return [
        create_route("/incoming", _show_register),
        create_route("/incoming/{id}", _show_document),
        create_route("/incoming/{id}/files/{name}", _serve_file),
        create_route("/incoming/{id}/status", _report_status, method="POST"),
        create_route("/incoming/{id}/correct", _correct, method="POST"),
        create_route("/incoming/register", _register_several, method="POST"),
    ]


def _show_register(request: MailboxRequest, error: AxisError | None = None) -> Response:
    page, spool = load_register_page(request, "in"), request.spool
    unavailable = spool.list_due(SpooledDelivery, ("suspect", "known", "kept"), math.inf)
    return render_page(
        request,
        "incoming.html",
        page=page,
        status=422 if error else 200,
        error=error or page.error,
        rows=[
            (entry, get_incoming_state(spool, entry), find_due_date(spool, entry))
            for entry in page.entries
        ],
        names=find_office_names(request, (entry.summary.sender for entry in page.entries)),
        unavailable=[delivery for delivery in unavailable if delivery.told][-20:],  # the latest
    )


def _show_document(request: MailboxRequest, error: AxisError | None = None) -> Response:
    register, spool, entry = request.register, request.spool, request.get_entry("in")
    if not entry.is_read:
        register.mark_read(entry.id)
        entry = replace(entry, is_read=True)
    statuses = register.list_statuses(entry.id)
    changes = list_incoming_changes(spool, entry)
    related = [*register.list_targets(entry.id), *register.list_followers(entry.id)]
    return render_page(
        request,
        "incoming_document.html",
        status=422 if error else 200,
        error=error,
        entry=entry,
        names=find_office_names(request, [entry.summary.sender]),
        state=get_incoming_state(spool, entry),
        allowed=list_allowed_statuses(spool, entry),
        next_number=register.find_next_number(entry.year),
        files=list_incoming_files(request, entry),
        reports=read_attachment_reports(spool, entry.delivery_id),
        statuses=[(status, spool.find(SendJob, status.id)) for status in statuses],
        related=related,
        due_on=find_due_date(spool, entry),
        updates=list_updates_in_force(spool, entry),
        changes=[(each, find_answer(spool, each)) for each in changes],
    )


def _serve_file(request: MailboxRequest) -> Response:
    files = list_incoming_files(request, request.get_entry("in"))
    name = request.http.path_params["name"]
    return serve_document_file(request, files, name)


def list_incoming_files(request: MailboxRequest, entry: RegisterEntry) -> list[DocumentFile]:
    """Return the files in a document's folder, or the scans of a document on paper."""
    if entry.is_paper:
        return Draft(request.agent.places, entry.id).describe_files()
    delivery = request.spool.find(SpooledDelivery, entry.delivery_id)
    folder = find_delivery_folder(request.agent.places, delivery, entry.folder)
    return list_document_files(list_folder(folder), entry.summary.attachments)


def _correct(request: MailboxRequest) -> Response:
    try:
        with request.spool.transaction():
            correct_entry(request, entry := request.get_entry("in"))
    except AxisError as error:
        return _show_document(request, error)
    return redirect(f"/incoming/{entry.id}")


def _register_several(request: MailboxRequest) -> Response:
    """Register the marked documents in the order of their arrival, or none of them."""
    try:
        with request.spool.transaction():
            entries = [request.get_entry("in", key) for key in set(request.fields.get("entry", ()))]
            if not entries:
                raise AxisError("agent.nothing-marked")
            for entry in sorted(entries, key=lambda each: each.at):
                _queue_status(request, entry, StatusCode.REGISTERED)
                request.register.mark_read(entry.id)
    except AxisError as error:
        request.fields |= {name: [value] for name, value in request.http.query_params.items()}
        return _show_register(request, error)
    return redirect(f"/incoming?{request.http.url.query}".rstrip("?"))


def _report_status(request: MailboxRequest) -> Response:
    try:
        with request.spool.transaction():
            entry = request.get_entry("in")
            for code in (code for code in StatusCode if code == request.text("code")):
                _queue_status(request, entry, code)
    except AxisError as error:
        return _show_document(request, error)
    return redirect(f"/incoming/{entry.id}")


def _queue_status(request: MailboxRequest, entry: RegisterEntry, code: StatusCode) -> None:
    """Queue a status. A repeated click does nothing, but other entries from an old page fail."""
    agent, spool, comment = request.agent, request.spool, request.text("comment")
    recall = derive_recall_state(spool, entry) if code is StatusCode.REGISTERED else ""
    if recall == "recalled":
        raise AxisError("agent.recalled", sign=entry.summary.sign)
    if recall and entry.number is None and request.text("despite_recall") != entry.id:
        raise AxisError("agent.recall-pending", sign=entry.summary.sign)
    if code not in list_allowed_statuses(spool, entry):
        sent = [each.comment for each in list_sent_statuses(spool, entry) if each.code is code]
        saved = {"comment": sent[-1:], "handler": [entry.handler], "number": [str(entry.number)]}
        if not sent or any(request.text(name) not in ("", *saved[name]) for name in saved):
            raise AxisError("agent.entry-changed")
        return
    if len(comment) > MAX_COMMENT_LENGTH or (code in _NEED_A_REASON and not comment):
        raise AxisError("agent.reason-required", expected=MAX_COMMENT_LENGTH)
    if code is StatusCode.REGISTERED:
        number, handler = read_number(request, entry), read_short_text(request, "handler")
        request.register.assign_number(entry.id, number=number, handler=handler)
    job = create_status_job(
        name_unambiguously(spool, _load_delivery(request, entry)),
        code,
        agent.places,
        None,  # the sending thread signs it, as soon as the key is available
        now=datetime.now(UTC),
        said=comment,
        office_name=request.office_name,
    )
    queue_status_job(spool, job, comment)


def _load_delivery(request: MailboxRequest, entry: RegisterEntry) -> SpooledDelivery:
    """Return an entry's delivery with the fields for a status, even if it is a status 13."""
    delivery, summary = request.spool.find(SpooledDelivery, entry.delivery_id), entry.summary
    assert delivery is not None  # noqa: S101  an entry is added after its delivery
    about = {
        "reporter": request.agent.settings.office,
        "to": summary.sender.code,
        "sign": summary.sign,
        "date": format_edxml_date(summary.issued_on).raw if summary.issued_on else None,
        "document_id": summary.document_id,
    }
    return replace(delivery, about=delivery.about or about)
