"""The reference's directory of offices, successors and systems."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final

from adapters.tools.chaos.model.packages import GROUP_ADDRESS

#: How long a closed office can still send under its code.
GRACE_PERIOD: Final = timedelta(days=90)


@dataclass(slots=True, kw_only=True)
class ReferenceDirectory:
    """The offices that one axis knows, identified by their codes."""

    systems: dict[str, str]  #: office → the system that serves it
    peer: str  #: the system that is the other axis
    group: tuple[str, ...] = ()  #: members of the only group
    #: closed office → its successors; the first gets documents, and the last other messages
    successors: dict[str, tuple[str, ...]] = field(default_factory=dict)
    closed_at: dict[str, datetime] = field(default_factory=dict)

    def set_successors(self, office: str, successors: tuple[str, ...], now: datetime) -> None:
        """Close an office in favour of its successors, or reopen it if there are none."""
        if successors:
            self.successors[office], self.closed_at[office] = successors, now
        else:
            del self.successors[office], self.closed_at[office]

    def expand(self, addresses: Iterable[str]) -> list[str]:
        """Replace the group's address with the codes of its members, and drop duplicates."""
        members = [self.resolve(code) for code in self.group]
        codes = (members if code == GROUP_ADDRESS else (code,) for code in addresses)
        return list(dict.fromkeys(code for part in codes for code in part))

    def resolve(self, code: str, *, is_document: bool = True) -> str:
        """Return the office that a code leads to."""
        return self.successors.get(code, (code,))[0 if is_document else -1]

    def answers_for(self, office: str, former: str) -> bool:
        """Return whether an office is the other office or one of its successors."""
        return office == former or office in self.successors.get(former, ())

    def inherits_from(self, office: str, former: str) -> bool:
        """Return whether an office is the other office or its default successor."""
        return office in {former, self.resolve(former, is_document=False)}

    def is_divided(self, office: str) -> bool:
        """Return whether an office has several successors."""
        return len(self.successors.get(office, ())) > 1

    def is_remote(self, code: str) -> bool:
        """Return whether a code leads to an office of the peer."""
        return self.systems.get(self.resolve(code)) == self.peer

    def check_sender(
        self, office: str, system: str, now: datetime, *, is_report: bool
    ) -> str | None:
        """Return the error code if a system may not send for an office.

        A successor can always report statuses under the code of a closed office.
        """
        if now - self.closed_at.get(office, now) > GRACE_PERIOD:
            if not is_report:
                return "sender.closed"
            office = self.resolve(office, is_document=False)
        allowed = {self.systems.get(code) for code in (office, *self.successors.get(office, ()))}
        return None if system in allowed else "sender.not-of-system"
