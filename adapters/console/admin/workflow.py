"""Lead an administration form through its steps: input, preview, approval and result."""

from __future__ import annotations

import base64
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import segno

from adapters.console.admin.actions import (
    MAX_ROWS_SHOWN,
    PlannedAction,
    build_command,
    collect_carried_out,
    plan_action,
)
from adapters.console.admin.forms import (
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
)
from adapters.console.installer import find_installer
from adapters.console.next_steps import find_next_step
from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.gateway.refusals import get_http_status
from adapters.web.response import ConsoleResponse
from adapters.web.uploads import (
    MAX_UPLOAD_BYTES,
    UploadedFile,
    decode_carried_file,
    encode_carried_file,
)
from axis.addresses import redact_values
from axis.bilingual import localize
from axis.errors import AxisError, FaultCategory, Refusal
from axis.formats.problems import TableRefusedError
from axis.services.accounts.admin_actions import (
    authorize_command,
    note_failure,
)

REASON_FIELD: Final = FormField(
    "why",
    localize("Reason"),
    help=localize("The reason is recorded in the ledger with your name."),
    max_length=500,
)


def handle_admin_form(form: AdminForm, request: ConsoleRequest) -> ConsoleResponse:
    """Show a form, preview its effect, or carry it out, depending on the ``step`` field.

    Invalid input leads back to the form, which keeps the values that were entered.
    """
    authorize_command(request.installation.engine, build_command(request, form.command, {}))
    step = request.get_choice("step", ("edit", "preview", "confirm"))
    if request.method != "POST" or step == "edit":
        return _render_form(request, form)
    try:
        given = _read_input(request, form)
        if step == "confirm" and (approver := collect_carried_out(request, form, given)):
            message = request.say(
                "{approver} has approved the request, and it has been carried out.",
                approver=approver,
            )
            return _render_result(request, form, ActionResult(message=message))
        action = plan_action(request, form, given)
        if step != "confirm":
            return _render_preview(action)
        if _get_fingerprint(action) != request.text("plan.fingerprint"):
            return _render_preview(action, is_outdated=True)
        with note_failure(request.installation.engine):
            result = action.apply() if action.begin() else None
        if result is None:
            return _render_preview(action, is_waiting=True)
        return _render_result(request, form, result)
    except AxisError as error:
        if error.fault is not FaultCategory.INPUT:
            raise
        problems = error.problems if isinstance(error, TableRefusedError) else ()
        return _render_form(request, form, error.refusal, problems)


def _get_fingerprint(action: PlannedAction) -> str:
    return action.plan.fingerprint or action.digest.hex()


def _read_input(request: ConsoleRequest, form: AdminForm) -> FormInput:
    values: dict[str, str] = {}
    files: dict[str, UploadedFile] = {}
    for field in (*form.fields, REASON_FIELD):
        if field.kind is not FieldKind.FILE:
            values[field.name] = _read_value(request, field)
        elif file := _find_file(request, field):
            files[field.name] = file
        if field.required and not (values.get(field.name) or field.name in files):
            raise AxisError("console.field-required", field=request.say(field.label))
    why = values.pop(REASON_FIELD.name)
    secret_names = [field.name for field in form.fields if field.kind is FieldKind.SECRET]
    return FormInput(values, files, why, secret_names)


def _read_value(request: ConsoleRequest, field: FormField) -> str:
    known = [value for value, _ in field.choices]
    try:
        if field.kind is FieldKind.DATE:
            day = request.get_date(field.name)
            return day.isoformat() if day else ""
        if field.kind is FieldKind.NUMBER:
            return _read_number(request, field)
        if field.kind is FieldKind.SECRET:
            return request.get_password(field.name)
        if field.kind is FieldKind.CHOICE:
            return request.get_choice(field.name, known)
        if field.kind is FieldKind.CHOICES:
            chosen = _get_entered_text(request, field).split(",")
            return ",".join(value for value in known if value in chosen)
        return request.text(field.name, most=field.max_length)
    except AxisError as error:
        expected = str(error.refusal.facts["reason"])
        raise AxisError(
            "console.field-invalid", field=request.say(field.label), reason=expected
        ) from error


def _read_number(request: ConsoleRequest, field: FormField) -> str:
    text = request.text(field.name, most=20)
    if text and not (text.isascii() and text.isdigit() and 1 <= int(text) <= field.maximum):
        raise AxisError("http.parameter", name=field.name, reason=f"1 … {field.maximum}")
    return text.lstrip("0")


def _get_entered_text(request: ConsoleRequest, field: FormField) -> str:
    """Return a field's text without validating it. A link cannot fill in a secret."""
    linked = None if field.kind is FieldKind.SECRET else request.query.get(field.name)
    text = ",".join(request.form.get(field.name) or linked or ())
    return text if field.kind is FieldKind.SECRET else str(redact_values(text, field.name))


def _find_file(request: ConsoleRequest, field: FormField) -> UploadedFile | None:
    """Return the file that was uploaded now, or else the one carried from the previous step."""
    file = request.files.get(field.name)
    if file is None and (carried := request.form.get(f"{field.name}.carried")):
        file = decode_carried_file(carried[-1])
    return field.extract(file) if file and field.extract else file


def _render_form(
    request: ConsoleRequest,
    form: AdminForm,
    refusal: Refusal | None = None,
    problems: Sequence[Refusal] = (),
) -> ConsoleResponse:
    fields = (*form.fields, REASON_FIELD)
    # A link with a reason repeats an approved request, whose empty fields must stay empty.
    is_new = request.method != "POST" and REASON_FIELD.name not in request.query
    initial = form.prefill(request) if form.prefill and is_new else {}
    files: dict[str, UploadedFile | None] = {}
    for field in fields:
        if field.kind is FieldKind.FILE:
            with suppress(AxisError):  # a refused file is not sent back
                files[field.name] = _find_file(request, field)
    return render_page(
        request,
        "admin/form.html",
        status=get_http_status(refusal) if refusal else 200,
        form=form,
        fields=[(f, _get_entered_text(request, f) or initial.get(f.name, "")) for f in fields],
        files={name: (f.name, encode_carried_file(f)) for name, f in files.items() if f},
        max_megabytes=MAX_UPLOAD_BYTES // 2**20,
        refusal=refusal,
        problems=problems,
        wrong=refusal and _find_wrong_field(request, fields, problems[0] if problems else refusal),
        column_name=_name_column,
        find_step=partial(find_next_step, request),
        most=MAX_ROWS_SHOWN,
    )


def _find_wrong_field(
    request: ConsoleRequest, fields: Sequence[FormField], refusal: Refusal
) -> str:
    """Return the name of the field whose label, name, value or file an error mentions."""
    facts = {str(value).casefold() for value in refusal.facts.values() if value}
    uploads = [field for field in fields if field.name in request.files]
    for field in fields:
        texts = request.say(field.label), field.name, _get_entered_text(request, field).strip()
        if not facts.isdisjoint(text.casefold() for text in texts):
            return field.name
    is_about_file = refusal.place or any(f.name.casefold() in facts for f in request.files.values())
    return uploads[0].name if uploads and is_about_file else ""


def _name_column(number: int | None) -> str:
    """Return a column's letters, as a spreadsheet shows them."""
    if not number:
        return "–"
    rest, last = divmod(number - 1, 26)
    return (_name_column(rest) if rest else "") + chr(ord("A") + last)


def _render_preview(
    action: PlannedAction, *, is_waiting: bool = False, is_outdated: bool = False
) -> ConsoleResponse:
    request, form, given, plan = action.request, action.form, action.given, action.plan
    carried = {f"{name}.carried": encode_carried_file(file) for name, file in given.files.items()}
    return render_page(
        request,
        "admin/preview.html",
        status=202 if is_waiting else 409 if is_outdated else 200,
        form=form,
        plan=plan,
        why=given.why,
        secret_names=given.secret_names,
        hidden={
            **given.values,
            **carried,
            REASON_FIELD.name: given.why,
            "plan.fingerprint": _get_fingerprint(action),
        },
        effect=action.describe_effect(),
        needs_approval=action.needs_approval,
        is_waiting=is_waiting,
        is_outdated=is_outdated,
        most=MAX_ROWS_SHOWN,
    )


def _render_result(
    request: ConsoleRequest, form: AdminForm, result: ActionResult
) -> ConsoleResponse:
    download_url = qr_code_url = ""
    if result.download is not None:
        content = base64.b64encode(result.download.content).decode()
        download_url = f"data:application/octet-stream;base64,{content}"
    if result.qr_code:
        qr_code_url = segno.make(result.qr_code, error="l").svg_data_uri(scale=5, light="white")
    return render_page(
        request,
        "admin/result.html",
        form=form,
        result=result,
        download_url=download_url,
        qr_code_url=qr_code_url,
        installer=find_installer(request) if result.offers_installer else None,
        most=MAX_ROWS_SHOWN,
    )
