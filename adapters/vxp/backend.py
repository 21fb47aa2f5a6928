"""The interface between the VXP operations and their backend, an axis or an agent's spool.

The operations handle the client's headers, ids, vocabulary and quirks. The backend handles
packages, deliveries and offices, and knows nothing about the client.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Any, Final, ParamSpec, Protocol, TypeVar
from uuid import UUID

from starlette.types import Scope

from adapters.gateway.response import ApiResponse
from adapters.vxp.codes import VxpErrorInfo
from adapters.vxp.signature import SignedParameters
from axis.delivery.transport.states import DeliveryState

P = ParamSpec("P")
R = TypeVar("R")

#: The recorded reason of a refusal for which the client gave none.
DEFAULT_REFUSAL_REASON: Final = "updateStatus fail"

#: Offices in the client's format.
OfficeRows = Iterator[dict[str, Any]]


class DeliveryResult(StrEnum):
    """The processing result that a VXP client reports for a delivery."""

    DONE = "done"  #: it has stored the package: confirms the delivery
    FAIL = "fail"  #: it cannot store the package: refuses the delivery
    PROCESSING = "processing"  #: no change


@dataclass(frozen=True, slots=True, kw_only=True)
class VxpSubmissionResult:
    """The result of submitting a package through the VXP API.

    The package was accepted if neither ``waits`` nor ``refused`` is set.
    """

    package_id: UUID
    waits: bool = False  #: stored, but without a verdict yet
    again: bool = False  #: an earlier package of the sender has the same DocumentId
    refused: VxpErrorInfo | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientState:
    """The delivery state of a package for one recipient."""

    delivery_id: UUID
    address: str
    state: DeliveryState
    status_code: str | None
    confirmed_at: datetime | None
    reason: str | None = None  #: why it is held, set aside or ended
    why: str | None = None  #: the reason given by the system or operator that ended it
    doubt: str | None = None  #: what the link to the national axis could not rule out


@dataclass(frozen=True, slots=True, kw_only=True)
class VxpSentPackage:
    """An entry in the VXP list of sent packages, with each recipient's delivery state."""

    package_id: UUID
    kind: str | None  #: the message type; None where it could not be read
    sender: str
    subject: str
    sign: str
    received_at: datetime
    at: datetime  #: time of its verdict, else of receipt; lists are sorted by it
    waits: str | None = None  #: why it has no verdict yet, as text
    refused: VxpErrorInfo | None = None
    recipients: Sequence[RecipientState] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class VxpPendingDelivery:
    """An entry in the VXP list of pending deliveries."""

    delivery_id: UUID
    kind: str
    sender: str
    address: str
    state: DeliveryState
    routed_at: datetime
    fetched_at: datetime | None
    note: str | None = None  #: a note for the receiver, as text


@dataclass(frozen=True, slots=True, kw_only=True)
class VxpBackendOptions:
    """The limits and options that a backend sets for the VXP API."""

    short_ids: bool  #: docIds of 24 hex digits instead of UUIDs
    sent_days: int  #: period of getSentEdocList without dates
    package_bytes: int  #: the largest package
    body_s: float  #: the longest pause (s) within a body


class VxpBackend(Protocol):
    """The interface through which the VXP operations access packages and offices.

    Every method may raise ``AxisError``.
    """

    @property
    def bounds(self) -> VxpBackendOptions:
        """The limits and options of the VXP API."""

    def now(self) -> datetime:
        """Return the current time."""

    async def in_thread(self, function: Callable[P, R], *args: P.args, **kwargs: P.kwargs) -> R:
        """Run a blocking or slow function in a worker thread."""

    async def identify(self, scope: Scope) -> SignedParameters:
        """Authenticate a request with the caller's secret and return its signed parameters.

        Raises:
            AxisError: no valid signature.
            AxisError: ``http.rate``: too many requests, or too many failed attempts from this
                address.
        """

    async def check_capacity(self, system_id: str, size_bytes: int) -> None:
        """Check that a package of this size can be accepted now.

        Raises:
            IntakeBusyError, AxisError: not now; the sender must retry.
        """

    async def submit(
        self, system_id: str, pieces: AsyncIterator[bytes], scope: Scope
    ) -> VxpSubmissionResult:
        """Submit a package.

        The package has been stored durably by the time this method returns.
        """

    async def find_package_ids(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return a system's package ids within the given range."""

    async def find_delivery_ids(self, system_id: str, first: UUID, last: UUID) -> Collection[UUID]:
        """Return a system's delivery ids within the given range."""

    async def get_sent_packages(
        self, system_id: str, package_ids: Sequence[UUID]
    ) -> Sequence[VxpSentPackage]:
        """Return the given sent packages with their current state.

        The results are in the same order as the ids.
        """

    def iter_sent_packages(
        self, system_id: str, since: datetime
    ) -> AsyncIterator[Sequence[VxpSentPackage]]:
        """Yield pages of the packages sent since a given time, newest first."""

    def iter_pending_deliveries(
        self, system_id: str
    ) -> AsyncIterator[Sequence[VxpPendingDelivery]]:
        """Yield a system's pending deliveries in pages.

        They are ordered by urgency and then by age.
        """

    async def count_pending_deliveries(self, system_id: str, kind: str) -> int:
        """Count a system's pending deliveries for one message type."""

    async def fetch(
        self, system_id: str, delivery_id: UUID, scope: Scope
    ) -> tuple[int, ApiResponse]:
        """Mark a delivery as fetched and return its size and content.

        Raises:
            DeliveryUnknownError, DeliveryEndedError, AxisError: it cannot be fetched.
        """

    async def record_result(
        self, system_id: str, delivery_id: UUID, result: DeliveryResult, why: str | None
    ) -> None:
        """Record the result that a client reports for a delivery, idempotently.

        Raises:
            DeliveryUnknownError, DeliveryEndedError, TransitionRefusedError: it is not possible
            now.
        """

    async def list_agencies(self) -> OfficeRows:
        """Return every addressable office."""

    async def list_qd20_agencies(self, level: int | None) -> OfficeRows:
        """Return the offices that have a Decision 20/2020 code, optionally filtered by level."""

    async def list_units(self, since: int) -> OfficeRows:
        """Return the offices that changed after the given directory version.

        Closed offices are included.
        """

    async def find_own_office_name(self, system_id: str, code: str) -> str | None:
        """Return an office's name, or None if the system does not act for that office."""
