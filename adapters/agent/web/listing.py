"""Select the page of a register that a request asks for, and name its offices."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.agent.register import Direction, RegisterEntry
from adapters.agent.summary import NamedOffice
from adapters.agent.web.request import MailboxRequest

_PAGE_SIZE: Final = 50


@dataclass(frozen=True, slots=True, kw_only=True)
class ListedPage:
    """The entries of one page, and the figures for the pager."""

    entries: Sequence[RegisterEntry]
    total: int
    number: int
    last: int


def load_register_page(request: MailboxRequest, direction: Direction) -> ListedPage:
    """Return the page that the parameters ``q`` and ``page`` select."""
    wanted = request.text("page")
    number = max(1, int(wanted)) if wanted.isdecimal() and len(wanted) < 8 else 1
    found = request.register.list_page(
        direction, text=request.text("q")[:200], offset=(number - 1) * _PAGE_SIZE, limit=_PAGE_SIZE
    )
    last = max(1, -(-found.total // _PAGE_SIZE))
    return ListedPage(entries=found.entries, total=found.total, number=number, last=last)


def find_office_names(request: MailboxRequest, offices: Iterable[NamedOffice]) -> dict[str, str]:
    """Return names by code. The directory comes first, because a sender can claim any name."""
    names = {office.code: office.name or office.code for office in offices}
    found = request.agent.directory.find_recipients(list(names))
    return names | {code: office.name for code, office in found.items()}
