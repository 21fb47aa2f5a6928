"""The pages on which a clerk enrolls the office and waits for the operator's approval."""

from __future__ import annotations

import logging
from functools import partial
from typing import Final

from starlette.responses import Response
from starlette.routing import Route

from adapters.agent.log_file import describe_error
from adapters.agent.pending_enrollment import ChosenTokenKey, PendingEnrollment, UploadedKey
from adapters.agent.token_discovery import TokenCertificate
from adapters.agent.web.request import MailboxRequest, create_route, redirect, render_page
from adapters.agent.web.support import build_support_routes
from adapters.web.uploads import UploadedFile
from axis.errors import AxisError
from axis.formats.forms import MAX_FORM_BYTES
from axis.trust.certificates import get_common_name
from axis.trust.token_login import MAX_PIN_LENGTH

log = logging.getLogger(__name__)

_KEY_SOURCES: Final = ("new", "file", "token")


def build_enrollment_routes(pending: PendingEnrollment) -> list[Route]:
    """Return the routes that an agent serves until its office is enrolled."""
    return [
        create_route("/", partial(_show_page, pending)),
        create_route("/enroll", partial(_start, pending), method="POST"),
        create_route("/enroll/pin", partial(_unlock_token, pending), method="POST"),
        create_route("/enroll/cancel", partial(_cancel, pending), method="POST"),
        *build_support_routes(is_enrolled=False),
    ]


def _show_page(
    pending: PendingEnrollment, request: MailboxRequest, error: AxisError | None = None
) -> Response:
    state = pending.state
    render = partial(
        render_page, request, status=422 if error else 200, max_pin_length=MAX_PIN_LENGTH
    )
    if state.stage != "new":
        return render("enrollment_status.html", state=state, error=error)
    source = _get_key_source(request)
    certificates: list[TokenCertificate] = []
    if source == "token":
        try:
            certificates = pending.list_token_certificates()
        except AxisError as failure:
            error = failure
    return render(
        "enrollment_form.html",
        error=error,
        source=source,
        certificates=certificates,
        common_name=get_common_name,
    )


def _start(pending: PendingEnrollment, request: MailboxRequest) -> Response:
    try:
        # The bundle's parser refuses an empty or oversized file by its name.
        bundle = request.files.get("bundle") or _get_file(request, "bundle")
        proxy = _get_secret(request, "proxy").strip()
        pending.start(bundle, _read_key_choice(request), lang=request.lang, proxy=proxy)
    except AxisError as error:
        log.warning("the enrollment cannot start", extra=describe_error(error))
        return _show_page(pending, request, error)
    return redirect("/")


def _unlock_token(pending: PendingEnrollment, request: MailboxRequest) -> Response:
    try:
        pending.unlock_token(_get_secret(request, "pin"))
    except AxisError as error:
        return _show_page(pending, request, error)
    return redirect("/")


def _cancel(pending: PendingEnrollment, _request: MailboxRequest) -> Response:
    pending.cancel()
    return redirect("/")


def _read_key_choice(request: MailboxRequest) -> UploadedKey | ChosenTokenKey | None:
    match _get_key_source(request):
        case "file":
            certificate = _get_file(request, "certificate")
            return UploadedKey(
                certificate=certificate,
                key=_get_file(request, "key") if "key" in request.files else certificate,
                password=_get_secret(request, "password"),
            )
        case "token":
            return ChosenTokenKey(id=request.text("token"), pin=_get_secret(request, "pin"))
        case _:
            return None


def _get_key_source(request: MailboxRequest) -> str:
    source = request.text("source")
    return source if source in _KEY_SOURCES else "new"


def _get_file(request: MailboxRequest, name: str) -> UploadedFile:
    file = request.files.get(name)
    if file is None or not 0 < len(file.content) <= MAX_FORM_BYTES:
        raise AxisError("agent.enrollment-file", megabytes=MAX_FORM_BYTES // 2**20)
    return file


def _get_secret(request: MailboxRequest, name: str) -> str:
    """Return a field exactly as it was typed, because spaces in a password are significant."""
    return request.fields.get(name, [""])[0]
