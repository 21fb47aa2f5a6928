"""The VXP request object, with the caller, signed parameters, body and backend."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from starlette.types import Receive, Scope

from adapters.gateway.request_body import get_content_length, read_body_chunks
from adapters.vxp.backend import VxpBackend
from adapters.vxp.ids import format_doc_id, parse_doc_id
from adapters.vxp.kinds import DEFAULT_VXP_TYPE, VXP_MESSAGE_TYPES
from adapters.vxp.signature import SignedParameters
from axis import VIETNAM_TIMEZONE
from axis.errors import AxisError
from axis.formats.days import add_duration_clamped

#: A function that returns the deliveries or packages with an id in a range.
IdRangeLookup = Callable[[str, UUID, UUID], Awaitable[Collection[UUID]]]

#: Date formats of different makers' clients.
_DATE_FORMATS: Final = ("%d/%m/%Y", "%Y/%m/%d", "%Y-%m-%d", "%d-%m-%Y", "%Y%m%d")
#: Formats of the time after a date, each with the length of the period that it names.
_TIME_FORMATS: Final = {
    "": timedelta(days=1),
    " %H:%M:%S": timedelta(seconds=1),
    "T%H:%M:%S": timedelta(seconds=1),
    " %H:%M": timedelta(minutes=1),
}

MAX_PAGE_SIZE: Final = 1000


@dataclass(frozen=True, slots=True)
class VxpRequest:
    """A VXP request whose header signature has been verified."""

    scope: Scope
    receive: Receive
    backend: VxpBackend
    signed: SignedParameters

    @property
    def system_id(self) -> str:
        """The caller's system id."""
        return self.signed.system_id

    @property
    def length(self) -> int | None:
        """The declared length of the request body in bytes, or None."""
        return get_content_length(self.scope)

    def iter_body(self, *, limit: int) -> AsyncIterator[bytes]:
        """Yield the request body in chunks, enforcing size and time limits.

        See :func:`adapters.gateway.request_body.read_body_chunks`.
        """
        return read_body_chunks(
            self.scope, self.receive, limit=limit, patience_s=self.backend.bounds.body_s
        )

    async def read_body(self, *, limit: int) -> bytes:
        """Read a small request body into memory.

        Raises:
            AxisError: see :meth:`iter_body`.
        """
        return b"".join([piece async for piece in self.iter_body(limit=limit)])

    def format_id(self, value: UUID) -> str:
        """Format a package or delivery id for VXP clients."""
        return format_doc_id(value, short=self.backend.bounds.short_ids)

    async def resolve_doc_id(self, between: IdRangeLookup) -> UUID:
        """Resolve the ``docId`` parameter to a package id or a delivery id.

        Only the caller's own packages and deliveries are searched.

        Raises:
            AxisError: it is missing, or came with two values.
            AxisError: ``vxp.document-unknown``: there is none, or it belongs to another system.
        """
        text = self.signed.get_required("docId")
        span = parse_doc_id(text)
        found = await between(self.system_id, span.first, span.last)
        if len(found) != 1:
            raise AxisError("vxp.document-unknown", doc_id=text[:64])
        return next(iter(found))

    def get_message_type(self) -> str:
        """Return the message type given in the ``messagetype`` parameter.

        Raises:
            AxisError: ``vxp.parameter``: it is neither ``edoc`` nor ``status``.
        """
        word = (self.signed.get_optional("messagetype") or DEFAULT_VXP_TYPE).lower()
        if word not in VXP_MESSAGE_TYPES:
            raise AxisError(
                "vxp.parameter", name="messagetype", reason=" or ".join(VXP_MESSAGE_TYPES)
            )
        return VXP_MESSAGE_TYPES[word]

    def get_time_range(self) -> tuple[datetime | None, datetime | None]:
        """Return the time range from the start of ``fromDate`` to the end of ``toDate``.

        Raises:
            AxisError: ``vxp.parameter``: one of them is invalid.
        """
        return self._parse_time("fromDate", end=False), self._parse_time("toDate", end=True)

    def get_offset_and_limit(self) -> tuple[int, int | None]:
        """Return the offset and limit for pagination.

        The limit is None if the request has no page size.

        Raises:
            AxisError: ``vxp.parameter``: they are not whole numbers.
        """
        size = self._parse_number("pageSize", most=MAX_PAGE_SIZE)
        if size is None:
            return 0, None
        index = self._parse_number("pageIndex", most=10**6) or 1
        return (index - 1) * size, size

    def _parse_number(self, name: str, *, most: int) -> int | None:
        text = self.signed.get_optional(name)
        if text is None:
            return None
        if not text.isascii() or not text.isdecimal() or not 1 <= int(text[:9]) <= most:
            raise AxisError(
                "vxp.parameter", name=name, reason=f"expected a whole number from 1 to {most}"
            )
        return int(text)

    def _parse_time(self, name: str, *, end: bool) -> datetime | None:
        text = self.signed.get_optional(name)
        if text is None:
            return None
        for day in _DATE_FORMATS:
            for time, length in _TIME_FORMATS.items():
                try:
                    at = datetime.strptime(text, day + time).replace(tzinfo=VIETNAM_TIMEZONE)
                except (ValueError, OverflowError):
                    continue
                return add_duration_clamped(at, length if end else timedelta(0))
        raise AxisError(
            "vxp.parameter", name=name, reason="expected a date such as 30/09/2026 or 2026-09-30"
        )
