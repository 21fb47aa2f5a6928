"""The compose form, with its recipient search and its attachments."""

from __future__ import annotations

import dataclasses
import os
import shutil
import threading
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final
from uuid import uuid4

from msgspec.structs import replace
from starlette.concurrency import run_in_threadpool
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from adapters.agent.completeness import find_file_problem
from adapters.agent.compose import MAX_FILE_BYTES
from adapters.agent.file_names import make_safe_file_name
from adapters.agent.folders import open_regular_file
from adapters.agent.offices import RecipientChoice
from adapters.agent.spool import SendJob
from adapters.agent.summary import CHANGE_ACTIONS, DocumentSummary
from adapters.agent.web.doubts import find_doubts
from adapters.agent.web.drafts import Draft, DraftFields, list_drafts
from adapters.agent.web.files import serve_document_file
from adapters.agent.web.incoming import list_incoming_files
from adapters.agent.web.listing import parse_day
from adapters.agent.web.numbering import save_paper_entry
from adapters.agent.web.progress import get_incoming_state
from adapters.agent.web.request import (
    REQUEST_TIMEOUT_S,
    MailboxRequest,
    create_route,
    redirect,
    render_page,
)
from adapters.gateway.request_body import get_content_length, read_body_chunks
from axis import VIETNAM_TIMEZONE
from axis.durable import open_durably
from axis.envelope.document_types import DOCUMENT_TYPES, derive_document_type
from axis.envelope.limits import PackageLimits
from axis.envelope.values import PRIORITY_LABELS, StatusCode
from axis.errors import AxisError

_REFERRING_ACTIONS: Final = CHANGE_ACTIONS | {"reply"}
_PAPER_ACTIONS: Final = frozenset({"paper-in", "paper-out"})
_MAX_PASTED_NAMES: Final = 100
_SEARCHED_DIRECTORY_AGE_S: Final = 10.0
_SAVE_LOCK: Final = threading.Lock()
#: The agent needs room for the upload, its copy in the spool, and its copy in ``sent``.
_COPIES_ON_DISK: Final = 3


def build_compose_routes() -> list[Route]:
    """Return the routes of the compose form."""
    return [
        create_route("/compose", _show_new_form),
        create_route("/type", lambda r: PlainTextResponse(derive_document_type(r.text("sign")))),
        create_route("/recipients", _search_recipients),
        create_route("/drafts/{id}", _show_saved_form),
        create_route("/drafts/{id}", _save_form, method="POST"),
        create_route("/drafts/{id}/save", partial(_save_form, is_automatic=True), method="POST"),
        create_route("/incoming/{id}/forward", _forward, method="POST"),
        create_route("/drafts/{id}/files/first", _move_file, method="POST"),
        create_route("/drafts/{id}/delete", _delete_draft, method="POST"),
        create_route("/drafts/{id}/files", _show_files, method="POST", read_body=_receive_file),
        create_route("/drafts/{id}/files/remove", _remove_file, method="POST"),
        create_route("/drafts/{id}/files/{name}", _serve_file),
    ]


def get_draft(request: MailboxRequest) -> Draft:
    """Return the draft that the path names."""
    return Draft(request.agent.places, request.http.path_params["id"])


def load_earlier_document(request: MailboxRequest, fields: DraftFields) -> DocumentSummary | None:
    """Return the details of the document that a draft refers to, after its latest update.

    Raises:
        AxisError: ``agent.no-page``: there is no such document, or the axis has not accepted it.
    """
    if fields.action not in _REFERRING_ACTIONS:
        return None
    entry = request.get_entry("in" if fields.action == "reply" else "out", fields.entry_id)
    if fields.action == "reply":
        return entry.summary
    changes = request.register.list_followers(entry.id)
    versions = [
        entry,
        *(e for e in changes if e.direction == "out" and e.summary.action == "update"),
    ]
    jobs = [(each, request.spool.find(SendJob, each.id)) for each in versions]
    accepted = [each.summary for each, job in jobs if job and job.package_id]
    if not accepted:
        raise AxisError("agent.no-page")
    # An update would bring the document back to an office from which it was recalled.
    state = jobs[0][1].document_state if jobs[0][1] and fields.action == "update" else ()
    recalled = {code for each in state if not each["wanted"] for code in each["addresses"]}
    recipients = tuple(each for each in accepted[-1].recipients if each.code not in recalled)
    return replace(accepted[-1], recipients=recipients)


def find_recipients(request: MailboxRequest, fields: DraftFields) -> list[RecipientChoice]:
    """Return a draft's recipients with the names that the directory has for them."""
    found = request.agent.directory.find_recipients(fields.recipients)
    return [
        dataclasses.replace(found[code], code=code)
        if code in found
        else RecipientChoice(code=code, name="")
        for code in fields.recipients
    ]


def render_form(
    request: MailboxRequest, draft: Draft, fields: DraftFields, error: AxisError | None = None
) -> Response:
    """Render the compose form, with an error if the entries were refused."""
    others, saved = list_drafts(request.agent.places, request.spool), draft.load_fields()
    free = shutil.disk_usage(request.agent.places.home).free
    return render_page(
        request,
        "compose.html",
        status=422 if error else 200,
        error=error,
        draft=draft,
        fields=fields,
        base=saved.version if saved else "",
        tab=uuid4().hex,
        registered=request.register.find(draft.id),
        doubts=find_doubts(request, draft.id, fields) if error and fields.is_paper else None,
        next_number=request.register.suggest_outgoing_number(),
        max_bytes=min(MAX_FILE_BYTES, free // _COPIES_ON_DISK),
        earlier=load_earlier_document(request, fields),
        recipients=find_recipients(request, fields),
        files=draft.describe_files(),
        types=dict.fromkeys(filter(None, [*sorted(DOCUMENT_TYPES), fields.type_name])),
        derived_type=derive_document_type(fields.sign),
        priorities=range(len(PRIORITY_LABELS)),
        drafts=[each for each in others if each[0].id != draft.id],
    )


def _show_new_form(request: MailboxRequest) -> Response:
    return render_form(request, Draft(request.agent.places, uuid4().hex), _prefill(request))


def _prefill(request: MailboxRequest) -> DraftFields:
    """Return the initial entries for a new document, a reply, a change or a second attempt."""
    action, entry_id = request.text("action"), request.text("entry")
    if action == "again":
        entry = request.get_entry("out", entry_id)
        for target in request.register.list_targets(entry.id):
            action = entry.summary.action if entry.summary.is_change else "reply"
            return _copy_details(entry.summary, DraftFields(action=action, entry_id=target.id))
        return _copy_details(entry.summary, DraftFields())
    fields = DraftFields(action=action, entry_id=entry_id)
    earlier = load_earlier_document(request, fields)
    today = datetime.now(UTC).astimezone(VIETNAM_TIMEZONE).date()
    if action == "paper-in":
        return DraftFields(action=action, booked_on=today)
    if earlier is not None and action != "reply":
        fields = replace(_copy_details(earlier, fields), reason="")
        successor = replace(fields, sign="", type_name="", issued_on=today)
        return successor if action == "replace" else fields
    latest = request.register.find_latest("out")
    usual = latest.summary if latest else DocumentSummary()
    fields = DraftFields(
        issued_on=today, place=usual.place, signer=usual.signer, position=usual.position
    )
    if earlier is None:
        return replace(fields, action=action, booked_on=today) if action == "paper-out" else fields
    return replace(fields, action=action, entry_id=entry_id, recipients=(earlier.sender.code,))


def _copy_details(summary: DocumentSummary, fields: DraftFields) -> DraftFields:
    names = ("sign", "issued_on", "place", "subject", "signer", "position", "due_on", "reason")
    is_derived = summary.type_name == derive_document_type(summary.sign)
    return replace(
        fields,
        recipients=tuple(office.code for office in summary.recipients),
        type_name="" if is_derived else summary.type_name,
        priority=summary.priority,
        **{name: getattr(summary, name) for name in names},
    )


def _show_saved_form(request: MailboxRequest) -> Response:
    draft = get_draft(request)
    if request.spool.find(SendJob, draft.id) is not None:
        return redirect(f"/outgoing/{draft.id}")
    return render_form(request, draft, draft.load_fields() or _prefill(request))


def _save_form(request: MailboxRequest, *, is_automatic: bool = False) -> Response:
    """Save whatever was typed. When the clerk submits it, go on to the preview or the register."""
    draft, fields = _get_unsent_draft(request), _read_fields(request)
    try:
        with _SAVE_LOCK:
            saved = draft.load_fields()
            if (
                saved
                and fields.tab not in ("", saved.tab)
                and request.text("base") != saved.version
            ):
                raise AxisError("agent.other-tab")
            draft.save_fields(fields)
        if is_automatic:
            return Response(status_code=204)
        if fields.is_paper and not fields.mistyped:
            return save_paper_entry(request, draft, fields)
    except AxisError as error:
        return render_form(request, draft, fields, error)
    return redirect(f"/drafts/{draft.id}/preview")


def _read_fields(request: MailboxRequest) -> DraftFields:
    texts = ("sign", "type_name", "place", "subject", "signer", "position", "reason")
    action, levels = request.text("action"), [str(n) for n in range(len(PRIORITY_LABELS))]
    days, mistyped = {}, {}
    for name in ("issued_on", "due_on", "booked_on"):
        try:
            days[name] = parse_day(request.text(name))
        except AxisError:
            mistyped[name] = request.text(name)
    fields = DraftFields(
        action=action if action in _REFERRING_ACTIONS | _PAPER_ACTIONS else "new",
        entry_id=request.text("entry"),
        recipients=tuple(dict.fromkeys(request.text("recipients").split())),
        priority=int(request.text("priority")) if request.text("priority") in levels else 0,
        mistyped=mistyped,
    )
    typed = {name: request.text(name) for name in (*texts, "offices", "number", "handler", "tab")}
    fields = replace(fields, **typed, **days)
    earlier = load_earlier_document(request, fields)
    if earlier is not None and fields.action in ("recall", "update"):
        mistyped.pop("issued_on", None)  # the clerk cannot edit it, and a recall has no due date
        if fields.action == "recall":
            fields, mistyped = replace(fields, due_on=None), {}
        return replace(fields, sign=earlier.sign, issued_on=earlier.issued_on, mistyped=mistyped)
    return fields


def _forward(request: MailboxRequest) -> Response:
    """Start a new document that carries the current attachments of an incoming one."""
    entry, places = request.get_entry("in"), request.agent.places
    draft, summary = Draft(places, uuid4().hex), entry.summary
    updates = [
        each
        for each in request.register.list_followers(entry.id)
        if (each.direction, each.summary.action) == ("in", "update")
        and get_incoming_state(request.spool, each) != StatusCode.CHANGE_REFUSED
    ]
    versions = (
        [file for file in list_incoming_files(request, each) if file.is_attachment]
        for each in (*reversed(updates), entry)
    )
    for file in next(filter(None, versions), []):
        with places.open_scratch_folder() as folder:
            with (
                open_regular_file(file.path, places.home) as source,
                open_durably(Path(folder, "copy")) as copy,
            ):
                shutil.copyfileobj(source, copy)
            draft.add_file(Path(folder, "copy"), file.name)
    subject = f"Chuyển văn bản số {summary.sign}: {summary.subject}"
    details = {"subject": subject, "entry_id": entry.id, "priority": summary.priority}
    draft.save_fields(replace(_prefill(request), **details))
    return redirect(f"/drafts/{draft.id}")


def _delete_draft(request: MailboxRequest) -> Response:
    _get_unsent_draft(request).delete()
    return redirect("/compose")


def _search_recipients(request: MailboxRequest) -> Response:
    """Suggest recipients for one name, or for each name of a pasted list."""
    agent, text = request.agent, request.text("q")

    def search(text: str, limit: int) -> list[RecipientChoice]:
        return agent.directory.search_recipients(text, limit=limit, near=agent.settings.office)

    parts = [text]
    if ";" in text or ("," in text and not search(text, 1)):
        parts = [part.strip(" -.") for part in text.split(";" if ";" in text else ",")]
    parts = list(filter(None, parts))
    limit = 3 if len(parts) > 1 else 20
    found = {part: search(part, limit) for part in parts[:_MAX_PASTED_NAMES]}
    if not all(found.values()) and not agent.connection.outage:  # the office may be new
        agent.directory.expire(_SEARCHED_DIRECTORY_AGE_S)
        agent.refresh_directory()
        found = {part: choices or search(part, limit) for part, choices in found.items()}
    return render_page(
        request,
        "recipient_choices.html",
        choices=list(dict.fromkeys(choice for choices in found.values() for choice in choices)),
        missing=[part for part in parts if not found.get(part)] if len(parts) > 1 else [],
        is_empty=agent.directory.is_empty,
    )


async def _receive_file(request: MailboxRequest) -> None:
    """Stream the request's body into the draft, with constant memory."""
    places, http = request.agent.places, request.http
    name = make_safe_file_name(request.text("name"), otherwise="tep")
    draft = await run_in_threadpool(_check_upload, request, name)
    with places.open_scratch_folder() as folder:
        path = Path(folder, name)
        with await run_in_threadpool(path.open, "wb") as file:
            async for chunk in read_body_chunks(
                http.scope, http.receive, limit=MAX_FILE_BYTES, patience_s=REQUEST_TIMEOUT_S
            ):
                await run_in_threadpool(file.write, chunk)
            file.flush()
            await run_in_threadpool(os.fsync, file.fileno())
        if (problem := await run_in_threadpool(find_file_problem, path)) is not None:
            raise AxisError("agent.upload-damaged", name=name) from problem
        await run_in_threadpool(draft.add_file, path, name)


def _check_upload(request: MailboxRequest, name: str) -> Draft:
    """Refuse a file that exceeds a limit before any of it is read."""
    draft, size = _get_unsent_draft(request), get_content_length(request.http.scope) or 0
    if size > MAX_FILE_BYTES:
        raise AxisError(
            "agent.file-too-large", name=name, got=size >> 20, expected=MAX_FILE_BYTES >> 20
        )
    if (count := len(draft.list_files())) >= PackageLimits().attachments:
        raise AxisError("attachment.too-many", expected=f"≤ {count}", got=count + 1)
    if (free := shutil.disk_usage(request.agent.places.home).free) < _COPIES_ON_DISK * size:
        raise AxisError("agent.no-room", got=free, expected=_COPIES_ON_DISK * size)
    return draft


def _get_unsent_draft(request: MailboxRequest) -> Draft:
    draft = get_draft(request)
    with request.agent.open_spool() as spool:  # an upload calls this from another thread
        if spool.find(SendJob, draft.id) is not None:
            raise AxisError("agent.already-sent")
    return draft


def _remove_file(request: MailboxRequest) -> Response:
    _get_unsent_draft(request).remove_file(request.text("name"))
    return _show_files(request)


def _move_file(request: MailboxRequest) -> Response:
    _get_unsent_draft(request).move_to_front(request.text("name"))
    return _show_files(request)


def _show_files(request: MailboxRequest) -> Response:
    return render_page(request, "draft_files.html", files=get_draft(request).describe_files())


def _serve_file(request: MailboxRequest) -> Response:
    files = get_draft(request).describe_files()
    name = request.http.path_params["name"]
    return serve_document_file(request, files, name)
