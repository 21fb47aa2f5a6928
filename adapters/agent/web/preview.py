"""Show a draft as it will be sent, and sign and queue it when the clerk confirms."""

from __future__ import annotations

import hashlib
import threading
from datetime import UTC, datetime
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace
from starlette.responses import Response
from starlette.routing import Route

from adapters.agent.compose import PARSE_LIMITS, build_send_job, hash_source_files, queue_send_job
from adapters.agent.folders import write_file_atomically
from adapters.agent.outbox import OutboxItem
from adapters.agent.signature_check import check_attachment
from adapters.agent.spool import SendJob
from adapters.agent.summary import DocumentSummary, summarize_envelope
from adapters.agent.web.compose import (
    find_recipients,
    get_draft,
    load_earlier_document,
    render_form,
)
from adapters.agent.web.doubts import find_doubts
from adapters.agent.web.drafts import Draft, DraftFields, build_package_form
from adapters.agent.web.listing import find_office_names
from adapters.agent.web.request import MailboxRequest, create_route, redirect, render_page
from axis.directory.listing import Entry
from axis.envelope.composing import compose_package
from axis.envelope.document_types import find_type_in_number
from axis.envelope.form import describe_repairs, parse_form
from axis.envelope.package import parse_package
from axis.errors import AxisError
from axis.formats.form_text import Repair

#: A second click waits here until the first has queued the job, and then finds that job.
_SEND_LOCK: Final = threading.Lock()


class _ComposedDraft(NamedTuple):
    """A draft's package form, and the details that a recipient reads from its package."""

    form: bytes
    document: DocumentSummary
    repairs: list[Repair]
    version: str  #: changes with the details and the files, so that only a previewed state is sent


def build_preview_routes() -> list[Route]:
    """Return the routes that preview and send a draft."""
    return [
        create_route("/drafts/{id}/preview", _show_preview),
        create_route("/drafts/{id}/send", _send_draft, method="POST"),
    ]


def _show_preview(request: MailboxRequest, error: AxisError | None = None) -> Response:
    agent, draft = request.agent, get_draft(request)
    fields = draft.load_fields()
    if fields is None or request.spool.find(SendJob, draft.id) is not None:
        return redirect(f"/drafts/{draft.id}")
    if fields.is_paper and not fields.mistyped:
        return redirect(f"/drafts/{draft.id}")
    try:
        _, document, repairs, version = _compose_draft(request, draft, fields)
    except AxisError as problem:
        return render_form(request, draft, fields, problem)
    codes = tuple(office.code for office in document.recipients)
    fields = replace(fields, sign=document.sign, issued_on=document.issued_on, recipients=codes)
    earlier = load_earlier_document(request, fields)
    before = earlier.recipients if earlier and fields.action == "update" else ()
    return render_page(
        request,
        "draft_preview.html",
        status=422 if error else 200,
        error=error,
        draft=draft,
        fields=fields,
        document=document,
        repairs=describe_repairs(repairs),
        version=version,
        earlier=earlier,
        removed=find_office_names(
            request, (e for e in before if e.code not in fields.recipients)
        ).values(),
        stated_type=find_type_in_number(fields.sign),
        unreachable=_list_unreachable(request, fields),
        recipients=find_recipients(request, fields),
        files=draft.describe_files(),
        reports=[check_attachment(p, agent.settings, agent.places) for p in draft.list_files()],
        doubts=find_doubts(request, draft.id, fields),
    )


def _compose_draft(request: MailboxRequest, draft: Draft, fields: DraftFields) -> _ComposedDraft:
    """Write a draft's package as it will be signed, apart from the files, and read it again.

    Raises:
        AxisError: the draft is incomplete or invalid.
    """
    earlier = load_earlier_document(request, fields)
    names = {each.code: each.name for each in find_recipients(request, fields) if each.name}
    keys = build_package_form(fields, earlier, names)
    for text in fields.mistyped.values():
        raise AxisError("agent.date", got=text[:40])
    if not fields.recipients:
        raise AxisError("agent.no-recipients")
    if not (draft.list_files() or fields.action == "recall" or {"added", "removed"} & set(keys)):
        raise AxisError("agent.no-files")
    if fields.due_on and fields.issued_on and fields.due_on < fields.issued_on:
        raise AxisError("agent.due-date")
    data = msgspec.json.format(msgspec.json.encode(keys))
    defaults = {"sender": request.agent.settings.office}
    repairs: list[Repair] = []
    form = parse_form(
        data, {}, source=fields.sign, defaults=defaults, is_file=False, repairs=repairs
    )
    if not form.notation:
        raise AxisError("agent.document-number", got=fields.sign)
    package = compose_package(form, [], PARSE_LIMITS, now=datetime.now(UTC))
    document = summarize_envelope(parse_package(package, PARSE_LIMITS).envelope)
    # The directory may fill in the recipients' names at any time.
    recall = request.find_recall_state(fields.entry_id) if not document.is_change else ""
    shown = (replace(document, recipients=()), fields, draft.compute_version(), recall)
    return _ComposedDraft(
        data, document, repairs, hashlib.sha256(msgspec.json.encode(shown)).hexdigest()
    )


def _list_unreachable(request: MailboxRequest, fields: DraftFields) -> list[Entry]:
    """Return the recipients that are closed or have no system."""
    directory = request.agent.directory
    codes = [each.code for each in directory.find_recipients(fields.recipients).values()]
    return [entry for entry in directory.find_entries(codes).values() if entry.system is None]


def _send_draft(request: MailboxRequest) -> Response:
    draft = get_draft(request)
    try:
        with _SEND_LOCK:
            if request.spool.find(SendJob, draft.id) is None:
                _queue_draft(request, draft)
    except AxisError as error:
        return _show_preview(request, error)
    return redirect(f"/outgoing/{draft.id}")


def _queue_draft(request: MailboxRequest, draft: Draft) -> None:
    """Sign the package and add its job. Until the job is saved, a crash leaves only the draft."""
    agent, fields = request.agent, draft.load_fields()
    composed = _compose_draft(request, draft, fields) if fields else None
    if not (fields and composed and composed.version == request.text("version")):
        raise AxisError("agent.draft-changed")
    if agent.needs_pin:
        agent.unlock_token(request.fields.get("pin", [""])[0])
        request.spool.retry_now()
    write_file_atomically(draft.form_path, composed.form)
    files = tuple(draft.list_files())
    name = fields.sign.replace("/", "-")
    item = OutboxItem(
        name=name, paths=(*files, draft.form_path), form=draft.form_path, others=files
    )
    job = build_send_job(
        item,
        hash_source_files(item, agent.places),
        agent.settings,
        agent.places,
        agent.signer,
        now=datetime.now(UTC),
        office_name=request.spool.find_office_name(agent.settings.office),
    )
    if not queue_send_job(request.spool, agent.places, replace(job, id=draft.id)):
        raise AxisError("agent.draft-changed")
