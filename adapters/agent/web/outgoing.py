"""The outgoing register (văn bản đi) and its document page."""

from __future__ import annotations

from starlette.responses import Response
from starlette.routing import Route

from adapters.agent.document_folders import find_job_folder
from adapters.agent.register import RegisterEntry
from adapters.agent.sending import list_unsent_items
from adapters.agent.spool import SendJob
from adapters.agent.summary import NamedOffice
from adapters.agent.web.drafts import Draft
from adapters.agent.web.files import (
    DocumentFile,
    list_document_files,
    list_folder,
    serve_document_file,
)
from adapters.agent.web.listing import find_office_names, load_register_page
from adapters.agent.web.numbering import correct_entry
from adapters.agent.web.progress import load_outgoing_progress
from adapters.agent.web.request import MailboxRequest, create_route, redirect, render_page
from axis.delivery.transport.causes import DELIVERY_CAUSES
from axis.errors import AxisError


def build_outgoing_routes() -> list[Route]:
    """Return the routes of the outgoing register."""
    return [
        create_route("/outgoing", _show_register),
        create_route("/outgoing/{id}", _show_document),
        create_route("/outgoing/{id}/files/{name}", _serve_file),
        create_route("/outgoing/{id}/dismiss", _dismiss_problems, method="POST"),
        create_route("/outgoing/{id}/correct", _correct, method="POST"),
    ]


def _show_register(request: MailboxRequest) -> Response:
    request.agent.tracking_requested.set()
    page = load_register_page(request, "out")
    first_recipients = (each for entry in page.entries for each in entry.summary.recipients[:1])
    _, blocked = list_unsent_items(request.agent.places, request.spool)
    return render_page(
        request,
        "outgoing.html",
        page=page,
        error=page.error,
        rows=[load_outgoing_progress(request.spool, entry) for entry in page.entries],
        names=find_office_names(request, first_recipients),
        blocked=blocked,
    )


def _show_document(request: MailboxRequest, error: AxisError | None = None) -> Response:
    register, entry = request.register, request.get_entry("out")
    register.request_tracking(entry.id)
    request.agent.tracking_requested.set()
    progress = load_outgoing_progress(request.spool, entry)
    reached = [NamedOffice(each.code, each.name) for each in progress.recipients]
    followers = register.list_followers(entry.id)
    changes = [load_outgoing_progress(request.spool, e) for e in followers if e.direction == "out"]
    return render_page(
        request,
        "outgoing_document.html",
        status=422 if error else 200,
        error=error,
        entry=entry,
        progress=progress,
        names=find_office_names(request, [*reached, *entry.summary.recipients]),
        causes=DELIVERY_CAUSES,
        doubts=progress.doubts,
        has_new_problems=register.has_new_problems(entry),
        changes=changes,
        answers=[(c.entry.summary.action, {r.code: r for r in c.recipients}) for c in changes],
        related=[*register.list_targets(entry.id), *(e for e in followers if e.direction == "in")],
        files=_list_files(request, entry),
    )


def _serve_file(request: MailboxRequest) -> Response:
    files = _list_files(request, request.get_entry("out"))
    name = request.http.path_params["name"]
    return serve_document_file(request, files, name)


def _list_files(request: MailboxRequest, entry: RegisterEntry) -> list[DocumentFile]:
    """Return the files in the job's result folder, or its source files while it is waiting."""
    places, job = request.agent.places, request.spool.find(SendJob, entry.id)
    if job is None:  # a document on paper
        return Draft(places, entry.id).describe_files()
    paths = list_folder(find_job_folder(places, job))
    if not paths and job.state != "done":
        paths = [places.home / source.path for source in job.sources]
    return list_document_files(paths, entry.summary.attachments)


def _correct(request: MailboxRequest) -> Response:
    try:
        with request.spool.transaction():
            correct_entry(request, entry := request.get_entry("out"))
    except AxisError as error:
        return _show_document(request, error)
    return redirect(f"/outgoing/{entry.id}")


def _dismiss_problems(request: MailboxRequest) -> Response:
    request.register.dismiss_problems(request.get_entry("out").id)
    return redirect("/outgoing")
