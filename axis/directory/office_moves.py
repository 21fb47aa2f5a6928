"""Plan the assignments that move offices from a VXP link to a local system, or back."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import partial

from axis.directory.change import DirectoryChange
from axis.directory.codes import guess_code_scheme
from axis.directory.inheritance import find_inherited_offices
from axis.directory.records import OfficeRecord, find_valid_fact, get_office_at
from axis.directory.snapshot import Directory
from axis.directory.systems import plan_office_assignment
from axis.directory.values import CodeScheme, Office, OfficeLevel, OfficeState, to_micros
from axis.errors import AxisError


@dataclass(frozen=True, slots=True)
class OfficeMove:
    """An order to move offices. It has either ``system_id`` or ``back``."""

    link_id: str
    system_id: str | None = None
    back: bool = False
    codes: Sequence[str] = ()
    province_code: str | None = None  #: also select the communes of this province


@dataclass(frozen=True, slots=True)
class OfficeMovePlan:
    """The planned effect of a move. The offices are sorted by code."""

    change: DirectoryChange
    system_id: str  #: the local system, or the link for a move back
    moved: Sequence[Office]
    unchanged: Sequence[Office]  #: they use that system already
    skipped: Sequence[Office]  #: they use a third system

    def summary(self) -> dict[str, object]:
        """Return the summary that is stored with the directory change."""
        return {"system_id": self.system_id, "offices": len(self.moved)}


def plan_office_move(directory: Directory, move: OfficeMove, now: datetime) -> OfficeMovePlan:
    """Return the change that moves the selected offices, and those below a moving commune.

    An office that never had a system is recorded as having used the link until ``now``.

    Raises:
        AxisError: ``peer.move-*``, or see :func:`plan_office_assignment`.
    """
    if bool(move.system_id) == move.back or not (move.codes or move.province_code):
        raise AxisError("peer.move-options")
    target, t = move.system_id or move.link_id, to_micros(now)
    system = directory.get_system(target)
    if system and not move.back and (directory.is_peer(target) or system.state == "closed"):
        raise AxisError("peer.move-system", system_id=target)

    def get_system_id(office: Office) -> str:
        current = directory.get_office_system(office.office_id, now)
        return current.system_id if current else "" if move.back else move.link_id

    def is_at_origin(office: Office) -> bool:
        key = get_system_id(office)
        return not directory.is_peer(key) if move.back else key == move.link_id

    def select_with_units(is_wanted: Callable[[Office], bool]) -> set[Office]:
        found = set(filter(is_wanted, selected))
        communes = {office.office_id for office in found if office.level is OfficeLevel.COMMUNE}
        return found.union(filter(is_wanted, _iter_offices_below(directory, communes, now)))

    selected = {_require_open_office(directory, code, now) for code in move.codes}
    selected |= _select_communes(directory, move.province_code, now)
    moved = select_with_units(is_at_origin)
    unchanged = select_with_units(lambda office: get_system_id(office) == target)
    by_code = partial(sorted, key=lambda office: office.code)
    draft, codes = directory.create_draft(), sorted(office.code for office in moved)
    new = [o.code for o in moved if (r := draft.get_record(o.office_id)) and not r.actings]
    draft.apply(plan_office_assignment(draft, move.link_id, new, start=None, now=now).change)
    draft.apply(plan_office_assignment(draft, target, codes, start=t, now=now).change)
    groups = map(by_code, (moved, unchanged, selected - moved - unchanged))
    return OfficeMovePlan(draft.get_net_change(), target, *groups)


def _require_open_office(directory: Directory, code: str, now: datetime) -> Office:
    fact = find_valid_fact(directory.get_code_holders(code), to_micros(now))
    office = directory.get_office(fact.office_id, now) if fact else None
    if office is None or office.state is OfficeState.CLOSED:
        raise AxisError("peer.move-office", code=code)
    return office


def _select_communes(directory: Directory, code: str | None, now: datetime) -> set[Office]:
    if not code:
        return set()
    province = _require_open_office(directory, code, now)
    tops = {province.office_id, *find_inherited_offices(directory, province.office_id, now)}
    below = _iter_offices_below(directory, tops, now)
    communes = {office for office in below if office.level is OfficeLevel.COMMUNE}
    if not communes or province.level is not OfficeLevel.PROVINCIAL:
        raise AxisError("peer.move-no-communes", code=code)
    return communes


def _iter_offices_below(
    directory: Directory, top_ids: Collection[str], now: datetime
) -> Iterator[Office]:
    """Yield the open offices below some offices. An office without a parent is placed by code."""
    t, queue, seen = to_micros(now), list(top_ids), set(top_ids)
    orphans: dict[tuple[str, ...], list[str]] = {}
    for record in directory.iter_records() if top_ids else ():
        for path in () if record.parents else _iter_code_paths(record):
            for length in range(1, len(path)):
                orphans.setdefault(path[:length], []).append(record.office_id)
    for record in filter(None, map(directory.get_record, queue)):  # the queue grows meanwhile
        by_code = (key for path in _iter_code_paths(record) for key in orphans.get(path, ()))
        found = {*directory.iter_children(record.office_id, now), *by_code} - seen
        seen |= found
        queue += found
        office = get_office_at(record, t)
        is_open = office.state in (OfficeState.ACTIVE, OfficeState.SUSPENDED)
        if is_open and record.office_id not in top_ids:
            yield office


def _iter_code_paths(record: OfficeRecord) -> Iterator[tuple[str, ...]]:
    """Yield the parts of each code from the top: H41, 12 for ``H41.12`` and ``000.00.12.H41``."""
    for fact in record.codes:
        scheme, parts = guess_code_scheme(fact.code), [p.lstrip("0") for p in fact.code.split(".")]
        if scheme is CodeScheme.QCVN102:
            yield tuple(".".join(reversed(parts)).rstrip(".").split("."))
        elif scheme is CodeScheme.QD20:
            yield tuple(parts)
