"""VXP operations on the office directory, which stream the complete list to clients."""

from __future__ import annotations

import logging
import re
from collections.abc import AsyncIterator, Callable, Sequence
from itertools import islice
from typing import Any, Final

import msgspec

from adapters.gateway.admission import WorkKind, get_ticket
from adapters.gateway.response import ApiResponse
from adapters.vxp.backend import OfficeRows
from adapters.vxp.request import VxpRequest
from adapters.vxp.responses import make_list_response, make_success_response
from axis.errors import AxisError
from axis.structs import describe_json_error, prepare_struct_type

log = logging.getLogger(__name__)

PAGE_SIZE: Final = 500

_EMAIL_PATTERN: Final = re.compile(r"[^@\s]+@[^@\s]+\.[^@\s]+")
_MAX_JSON_BYTES: Final = 64 * 1024


class RegisterAgencyRequest(msgspec.Struct):
    """The JSON request body of the VXP ``registerAgency`` operation."""

    code: str = ""
    name: str = ""
    mail: str = ""
    id: str | int | None = None
    pcode: str | None = None
    mobile: str | None = None
    fax: str | None = None


async def list_agencies(request: VxpRequest) -> ApiResponse:
    """Return every addressable office."""
    return await make_list_response(_iter_pages(request, await request.backend.list_agencies()))


async def list_qd20_agencies(request: VxpRequest) -> ApiResponse:
    """Return the offices that have a Decision 20/2020 code, optionally filtered by level."""
    text = request.signed.get_optional("level")
    if text is not None and not (text.isascii() and text.isdecimal() and 1 <= int(text[:3]) <= 9):
        raise AxisError("vxp.parameter", name="level", reason="expected a whole number from 1 to 9")
    rows = await request.backend.list_qd20_agencies(int(text) if text else None)
    return await make_list_response(_iter_pages(request, rows))


async def synchronize_units(request: VxpRequest) -> ApiResponse:
    """List all offices, or only those that changed after ``fromVersion``.

    Closed offices are included.
    """
    text = request.signed.get_optional("fromVersion")
    if text is not None and not (text.isascii() and text.isdecimal() and len(text) <= 18):
        raise AxisError("vxp.parameter", name="fromVersion", reason="expected a whole number")
    async with get_ticket(request.scope).take_turn(WorkKind.SCAN):
        rows = await request.backend.list_units(int(text or 0))
    return await make_list_response(_iter_pages(request, rows))


async def register_agency(request: VxpRequest) -> ApiResponse:
    """Handle ``registerAgency``, which succeeds only if the office is already registered.

    Systems cannot change the directory.
    """
    registering = await _parse_registration(request)
    if await _require_own_office_name(request, registering.code) != registering.name.strip():
        _log_change_request(request, "register", registering.code)
        raise AxisError(
            "vxp.directory-closed",
            office=registering.code[:64],
            reason="the office is registered under a different name",
        )
    return make_success_response("Don vi da duoc dang ky")


async def delete_agency(request: VxpRequest) -> ApiResponse:
    """Refuse a ``deleteAgency`` request, because only the operator can close offices."""
    code = request.signed.get_required("AgencyCode")
    await _require_own_office_name(request, code)
    _log_change_request(request, "delete", code)
    raise AxisError(
        "vxp.directory-closed", office=code, reason="only the axis operator can close an office"
    )


async def _require_own_office_name(request: VxpRequest, code: str) -> str:
    """Return the name of an office, or raise an error if the caller does not act for it."""
    name = await request.backend.find_own_office_name(request.system_id, code)
    if name is None:
        _log_change_request(request, "register", code)
        raise AxisError(
            "vxp.directory-closed",
            office=code[:64],
            reason="the system is not assigned to this office",
        )
    return name


async def _parse_registration(request: VxpRequest) -> RegisterAgencyRequest:
    body = await request.read_body(limit=_MAX_JSON_BYTES)
    try:
        registering = msgspec.json.decode(body, type=prepare_struct_type(RegisterAgencyRequest))
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise AxisError("vxp.parameter", name="body", reason=describe_json_error(error)) from error
    for name in ("code", "name", "mail"):
        if not getattr(registering, name).strip():
            raise AxisError("vxp.parameter", name=name, reason="a value is required")
    if not _EMAIL_PATTERN.fullmatch(registering.mail.strip()):
        raise AxisError("vxp.parameter", name="mail", reason="expected an email address")
    return registering


def _log_change_request(request: VxpRequest, action: str, code: str) -> None:
    """Log a refused directory change request so that the operator can review it."""
    extra = {"system": request.system_id, "asked": action, "office": code[:64]}
    log.info("a system requested a directory change", extra=extra)


async def _iter_pages(
    request: VxpRequest, rows: OfficeRows
) -> AsyncIterator[Sequence[dict[str, Any]]]:
    """Yield rows in pages without blocking other requests.

    Each page is built in a worker thread.
    """
    take: Callable[[], list[dict[str, Any]]] = lambda: list(islice(rows, PAGE_SIZE))  # noqa: E731
    while page := await request.backend.in_thread(take):
        yield page
