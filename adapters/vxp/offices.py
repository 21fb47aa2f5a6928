"""VXP operations on the office directory, which stream the complete list to clients."""

from __future__ import annotations

import logging
import re
from collections.abc import AsyncIterator, Callable, Sequence
from itertools import islice
from typing import Any, Final

import msgspec

from adapters.rest.response import Answer
from adapters.vxp.backend import Rows
from adapters.vxp.request import Request
from adapters.vxp.responses import accepted, listed
from axis.errors import AxisError
from axis.structs import describe_json_error, ready

log = logging.getLogger(__name__)

CHUNK: Final = 500

_MAIL: Final = re.compile(r"[^@\s]+@[^@\s]+\.[^@\s]+")
_JSON_MOST: Final = 64 * 1024


class Registering(msgspec.Struct):
    """The JSON request body of the VXP ``registerAgency`` operation."""

    code: str = ""
    name: str = ""
    mail: str = ""
    id: str | int | None = None
    pcode: str | None = None
    mobile: str | None = None
    fax: str | None = None


async def agencies(request: Request) -> Answer:
    """Return every addressable office."""
    return await listed(_pages(request, await request.backend.agencies()))


async def agencies_qd20(request: Request) -> Answer:
    """Return the offices that have a Decision 20/2020 code, optionally of one level only."""
    text = request.signed.text("level")
    if text is not None and not (text.isascii() and text.isdecimal() and 1 <= int(text[:3]) <= 9):
        raise AxisError("vxp.parameter", name="level", reason="a whole number from 1 to 9")
    rows = await request.backend.agencies_qd20(int(text) if text else None)
    return await listed(_pages(request, rows))


async def synchronize(request: Request) -> Answer:
    """List all offices including closed ones, or only the changes after ``fromVersion``."""
    text = request.signed.text("fromVersion")
    if text is not None and not (text.isascii() and text.isdecimal() and len(text) <= 18):
        raise AxisError("vxp.parameter", name="fromVersion", reason="a whole number")
    return await listed(_pages(request, await request.backend.units(int(text or 0))))


async def register(request: Request) -> Answer:
    """Handle ``registerAgency``, which succeeds only if the directory already matches.

    Systems cannot change the directory.
    """
    registering = await _registering(request)
    if await _own_name(request, registering.code) != registering.name.strip():
        _note(request, "register", registering.code)
        raise AxisError(
            "vxp.directory-closed", office=registering.code[:64], reason="its name is another"
        )
    return accepted("Don vi da duoc dang ky")


async def delete(request: Request) -> Answer:
    """Handle ``deleteAgency`` by refusing it, because only the operator can close offices."""
    code = request.signed.demand("AgencyCode")
    await _own_name(request, code)
    _note(request, "delete", code)
    raise AxisError(
        "vxp.directory-closed", office=code, reason="it is closed by the axis operator only"
    )


async def _own_name(request: Request, code: str) -> str:
    """Return the name of an office, or raise an error if the caller does not act for it."""
    name = await request.backend.own_name(request.system_id, code)
    if name is None:
        _note(request, "register", code)
        raise AxisError(
            "vxp.directory-closed", office=code[:64], reason="this system does not act for it"
        )
    return name


async def _registering(request: Request) -> Registering:
    body = await request.body(limit=_JSON_MOST)
    try:
        registering = msgspec.json.decode(body, type=ready(Registering))
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise AxisError("vxp.parameter", name="body", reason=describe_json_error(error)) from error
    for name in ("code", "name", "mail"):
        if not getattr(registering, name).strip():
            raise AxisError("vxp.parameter", name=name, reason="it is missing")
    if not _MAIL.fullmatch(registering.mail.strip()):
        raise AxisError("vxp.parameter", name="mail", reason="an e-mail address")
    return registering


def _note(request: Request, action: str, code: str) -> None:
    """Log a system's refused request to change the directory, for the operator."""
    extra = {"system": request.system_id, "asked": action, "office": code[:64]}
    log.info("a system asks for a change of the directory", extra=extra)


async def _pages(request: Request, rows: Rows) -> AsyncIterator[Sequence[dict[str, Any]]]:
    """Yield rows in pages, each built in a thread, so that other requests are served in between."""
    take: Callable[[], list[dict[str, Any]]] = lambda: list(islice(rows, CHUNK))  # noqa: E731
    while page := await request.backend.in_thread(take):
        yield page
