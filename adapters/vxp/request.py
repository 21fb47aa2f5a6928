"""The VXP request object, with the caller, signed parameters, body and backend."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from starlette.types import Receive, Scope

from adapters.gateway.request_body import length_of, read_pieces
from adapters.vxp.backend import Backend
from adapters.vxp.ids import parse_doc_id, write_doc_id
from adapters.vxp.kinds import TYPES, USUAL
from adapters.vxp.signature import Signed
from axis.directory.values import VIETNAM
from axis.errors import AxisError
from axis.formats.days import add_clamped

#: A function that returns the deliveries or packages with an id in a range.
Between = Callable[[str, UUID, UUID], Awaitable[Collection[UUID]]]

#: Date formats of different makers' clients.
_DAYS: Final = ("%d/%m/%Y", "%Y/%m/%d", "%Y-%m-%d", "%d-%m-%Y", "%Y%m%d")
#: Formats of the time after a date, each with the length of the period that it names.
_TIMES: Final = {
    "": timedelta(days=1),
    " %H:%M:%S": timedelta(seconds=1),
    "T%H:%M:%S": timedelta(seconds=1),
    " %H:%M": timedelta(minutes=1),
}

PAGE_MOST: Final = 1000


@dataclass(frozen=True, slots=True)
class Request:
    """A VXP request whose header signature has been verified."""

    scope: Scope
    receive: Receive
    backend: Backend
    signed: Signed

    @property
    def system_id(self) -> str:
        """The caller's system id."""
        return self.signed.system_id

    @property
    def length(self) -> int | None:
        """The body's announced length in bytes, or None."""
        return length_of(self.scope)

    def pieces(self, *, limit: int) -> AsyncIterator[bytes]:
        """Yield the request body in chunks, enforcing size and time limits.

        See :func:`adapters.gateway.request_body.read_pieces`.
        """
        return read_pieces(
            self.scope, self.receive, limit=limit, patience_s=self.backend.bounds.body_s
        )

    async def body(self, *, limit: int) -> bytes:
        """Read a small request body into memory.

        Raises:
            AxisError: see :meth:`pieces`.
        """
        return b"".join([piece async for piece in self.pieces(limit=limit)])

    def write_id(self, value: UUID) -> str:
        """Return an id in the format that this installation's clients use."""
        return write_doc_id(value, short=self.backend.bounds.short_ids)

    async def find(self, between: Between) -> UUID:
        """Resolve the ``docId`` parameter to the id of one of the caller's packages or deliveries.

        Raises:
            AxisError: it is missing, or came with two values.
            AxisError: ``vxp.document-unknown``: there is none, or it belongs to another system.
        """
        text = self.signed.demand("docId")
        span = parse_doc_id(text)
        found = await between(self.system_id, span.first, span.last)
        if len(found) != 1:
            raise AxisError("vxp.document-unknown", doc_id=text[:64])
        return next(iter(found))

    def kind(self) -> str:
        """Return the message type that ``messagetype`` names.

        Raises:
            AxisError: ``vxp.parameter``: it is neither ``edoc`` nor ``status``.
        """
        word = (self.signed.text("messagetype") or USUAL).lower()
        if word not in TYPES:
            raise AxisError("vxp.parameter", name="messagetype", reason=" or ".join(TYPES))
        return TYPES[word]

    def span(self) -> tuple[datetime | None, datetime | None]:
        """Return the time range from the start of ``fromDate`` to the end of ``toDate``.

        Raises:
            AxisError: ``vxp.parameter``: one of them is invalid.
        """
        return self._instant("fromDate", end=False), self._instant("toDate", end=True)

    def page(self) -> tuple[int, int | None]:
        """Return the row offset and the row limit, which is None if there is no page size.

        Raises:
            AxisError: ``vxp.parameter``: they are not whole numbers.
        """
        size = self._number("pageSize", most=PAGE_MOST)
        if size is None:
            return 0, None
        index = self._number("pageIndex", most=10**6) or 1
        return (index - 1) * size, size

    def _number(self, name: str, *, most: int) -> int | None:
        text = self.signed.text(name)
        if text is None:
            return None
        if not text.isascii() or not text.isdecimal() or not 1 <= int(text[:9]) <= most:
            raise AxisError("vxp.parameter", name=name, reason=f"a whole number from 1 to {most}")
        return int(text)

    def _instant(self, name: str, *, end: bool) -> datetime | None:
        text = self.signed.text(name)
        if text is None:
            return None
        for day in _DAYS:
            for time, length in _TIMES.items():
                try:
                    at = datetime.strptime(text, day + time).replace(tzinfo=VIETNAM)
                except (ValueError, OverflowError):
                    continue
                return add_clamped(at, length if end else timedelta(0))
        raise AxisError("vxp.parameter", name=name, reason="a day such as 30/09/2026 or 2026-09-30")
