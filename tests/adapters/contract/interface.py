"""The interface that the contract test suite needs of every API.

To add an API, write a class with these methods and a function that opens it next to a relay, and
list the function in ``tests/adapters/contract/conftest.py``. The tests are in ``test_contract.py``.
"""

from __future__ import annotations

import abc
from dataclasses import dataclass
from enum import StrEnum

from tests.support.installation import Installation


class Outcome(StrEnum):
    """The result of a submission, in terms that all APIs share."""

    ACCEPTED = "accepted"
    REFUSED = "refused"  #: these bytes can never pass
    LATER = "later"  #: not accepted; send the same again
    WAITING = "waiting"  #: stored, the verdict follows


@dataclass(frozen=True, slots=True, kw_only=True)
class Sent:
    """The answer to a submission."""

    outcome: Outcome
    package: str | None = None  #: the API's id of the package; the same bytes have the same id
    code: str | None = None  #: error code of a refusal


@dataclass(frozen=True, slots=True, kw_only=True)
class Listed:
    """A delivery in a mailbox."""

    id: str
    address: str


class DoorError(Exception):
    """An API refused a request; ``code`` is its error code."""

    def __init__(self, code: str) -> None:
        super().__init__(code)
        self.code = code


class Door(abc.ABC):
    """One API of one installation; its systems are those of ``tests/support/installation.py``."""

    axis: Installation

    #: The error code for an unknown id, and for another system's id.
    unknown: str
    #: The error code for a package over the size limit.
    oversize: str

    #: The sending and the receiving system, and the receiver's office.
    sender = "vpcp"
    sender_office = "000.00.00.G22"
    receiver = "khac"
    receiver_office = "000.00.00.H14"
    #: A system that takes part in no delivery.
    stranger = "nghean"

    @abc.abstractmethod
    async def submit(self, package: bytes, *, system: str | None = None) -> Sent:
        """Send a package and wait for its verdict."""

    @abc.abstractmethod
    async def submit_half(self, package: bytes) -> None:
        """Start to send a package and disconnect before its end."""

    @abc.abstractmethod
    async def mailbox(self, *, system: str | None = None) -> list[Listed]:
        """List the waiting deliveries."""

    @abc.abstractmethod
    async def fetch(self, delivery: str, *, system: str | None = None) -> bytes:
        """Return the bytes of a delivery.

        Raises:
            DoorError: it cannot be fetched.
        """

    @abc.abstractmethod
    async def confirm(self, delivery: str, *, system: str | None = None) -> None:
        """Confirm a delivery.

        Raises:
            DoorError: it cannot be confirmed.
        """
