"""Select the page of a register that a request asks for, and name its offices."""

from __future__ import annotations

import math
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, date, datetime, time
from typing import Final

from adapters.agent.register import WORK_LISTS, Direction, RegisterPage
from adapters.agent.summary import NamedOffice
from adapters.agent.web.request import MailboxRequest
from adapters.agent.web.work_lists import refresh_work_lists
from axis import VIETNAM_TIMEZONE
from axis.errors import AxisError
from axis.formats.days import parse_typed_date
from axis.formats.periods import parse_days

_PAGE_SIZE: Final = 50


@dataclass(frozen=True, slots=True, kw_only=True)
class ListedPage(RegisterPage):
    """The entries of one page, and the figures for the pager."""

    number: int
    last: int
    error: AxisError | None = None  #: why the filters cannot be applied


def load_register_page(request: MailboxRequest, direction: Direction) -> ListedPage:
    """Return the page that the parameters select."""
    try:
        return _load_page(request, direction)
    except AxisError as error:
        return ListedPage(entries=(), total=0, number=1, last=1, error=error)


def _load_page(request: MailboxRequest, direction: Direction) -> ListedPage:
    refresh_work_lists(request.spool)
    text, year = request.text("q")[:200], request.text("year")
    firsts, lasts = ([day] for day in read_period(request))
    if year.isdecimal() and len(year) == 4:
        firsts.append(parse_day(f"1/1/{year}"))
        lasts.append(parse_day(f"31/12/{year}"))
    with suppress(ValueError):
        firsts.append(day := parse_typed_date(text))
        lasts.append(day)
        text = ""
    first, last = max(filter(None, firsts), default=None), min(filter(None, lasts), default=None)
    period = (
        datetime.combine(first, time.min, VIETNAM_TIMEZONE).timestamp() if first else -math.inf,
        datetime.combine(last, time.max, VIETNAM_TIMEZONE).timestamp() if last else math.inf,
    )
    wanted = request.text("page")
    number = max(1, int(wanted)) if wanted.isdecimal() and len(wanted) < 8 else 1
    found = request.register.list_page(
        direction,
        text=text,
        period=period,
        work=request.text("work") if request.text("work") in WORK_LISTS else "",
        offset=(number - 1) * _PAGE_SIZE,
        limit=_PAGE_SIZE,
    )
    pages = max(1, -(-found.total // _PAGE_SIZE))
    return ListedPage(
        entries=found.entries, total=found.total, order=found.order, number=number, last=pages
    )


def find_office_names(request: MailboxRequest, offices: Iterable[NamedOffice]) -> dict[str, str]:
    """Return the directory's names by code. A sender can claim any name, so a claim is marked."""
    claim = request.say("{} (self-declared: {})")
    claims = {each.code: each.name for each in offices if each.code}
    found = request.agent.directory.find_recipients(list(claims))
    return {
        code: found[code].name
        if code in found
        else request.spool.find_office_name(code) or (claim.format(code, name) if name else code)
        for code, name in claims.items()
    }


def read_period(request: MailboxRequest) -> tuple[date | None, date | None]:
    """Return the days in the fields ``from`` and ``until``, which may be empty.

    Raises:
        AxisError: ``agent.date`` or ``selection.year``.
    """
    try:
        return parse_days(request.text("from"), request.text("until"), datetime.now(UTC))
    except AxisError as error:
        if error.code != "selection.time":
            raise
        raise AxisError("agent.date", got=str(error.facts["text"])[:40]) from error


def parse_day(text: str) -> date | None:
    """Parse the value of a date field, which may be empty.

    Raises:
        AxisError: ``agent.date``: it is not a plausible date.
    """
    try:
        return parse_typed_date(text) if text else None
    except ValueError as error:
        raise AxisError("agent.date", got=text[:40]) from error
