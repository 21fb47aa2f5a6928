"""Compare what an office should have with what it has got, and list the difference (rule 6).

The rule looks only at the order in which items have entered a mailbox. A fetch therefore changes no
plan, and a system that skips an item gets nothing twice.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum, auto
from typing import Final, NamedTuple
from uuid import UUID

from axis.delivery.model.status_rules import ChangeKind
from axis.delivery.rules.wishes import Change, Item, Paper, Wish, find_last_dated

_NEVER: Final = datetime.min.replace(tzinfo=UTC)
SOON: Final = datetime.max.replace(tzinfo=UTC)  #: the time of an item that is about to be queued


class Fate(StrEnum):
    """What has become of an attempt."""

    QUEUED = auto()
    STALLED = auto()  #: held or parked
    RECEIVED = auto()
    FAILED = auto()  #: expired, refused, or returned with status 02
    CANCELLED = auto()  #: by an operator
    REDIRECTED = auto()
    SUPERSEDED = auto()
    STOPPED = auto()
    GIVEN_BACK = auto()  #: with status 15


WAITING_FATES: Final = frozenset({Fate.QUEUED, Fate.STALLED})
#: The sender or an operator knows of these ends, and must ask for another attempt.
_FINAL_FATES: Final = frozenset({Fate.FAILED, Fate.CANCELLED})


@dataclass(slots=True, eq=False, kw_only=True)
class Attempt:
    """One attempt to hand an item to an office."""

    delivery_id: UUID
    item: Item
    has_text: bool
    codes: Collection[str]  #: the addresses that it serves
    office_id: str
    system_id: str | None
    fate: Fate
    entered_at: datetime  #: when it entered the mailbox
    fetched_at: datetime | None
    may_be_held: bool  #: the office may have fetched it, and has not returned it with status 02
    fetched_by: str | None = None  #: the office that fetched it, if it has moved on since
    is_returned: bool = False  #: the office has returned its document with status 02
    is_replaced: bool = False  #: the office has agreed to a replacement of it
    is_overtaken: bool = False  #: it is a replacement, and the office has one that replaces it
    is_former: bool = False  #: its delivery has been started again since
    is_retried: bool = False  #: the sender has just asked for another attempt
    is_final: bool = False  #: a peer or another document's plan has stopped it
    is_firm: bool = False  #: it cannot be taken out of the mailbox


class Share(NamedTuple):
    """An address that leads to an office, and a wish that it serves."""

    code: str
    source: str  #: the address of the wish; another one after a redirection
    wish: Wish
    skipped: Collection[int] = ()  #: the papers that have stayed with that other address
    is_redirected: bool = False  #: it gets only what addresses it


class Need(NamedTuple):
    """An item that an address should get."""

    item: Item
    code: str
    receipt: Attempt | None  #: the attempt that has brought it, if that still counts
    is_due: bool  #: whether an attempt must be under way
    was_recalled: bool = False  #: the office had it, and has been asked to give it back
    is_notice: bool = False  #: it is needed as a withdrawal
    after: datetime = _NEVER  #: a withdrawal must enter the mailbox after this time


def plan_mailbox(
    papers: Sequence[Paper], office_id: str, shares: Sequence[Share], attempts: Iterable[Attempt]
) -> list[Need]:
    """Return what an office should get, in order. An attempt that fits no need is unwanted."""
    return _Mailbox(papers, office_id, shares, attempts).plan()


def find_notice_code(change: Change, code: str) -> str:
    """Return the address whose delivery brings a change to the office of an address."""
    statement = change.statement
    named = statement.stands_for.get(code, code)
    return named if named in statement.to and code not in statement.to else code


def has_given_back(attempts: Iterable[Attempt]) -> bool:
    """Return whether an office has given back or returned all the texts that it has got."""
    fates = {Fate.GIVEN_BACK if a.is_returned else a.fate for a in attempts if a.has_text}
    return Fate.GIVEN_BACK in fates and fates.isdisjoint({Fate.RECEIVED, *WAITING_FATES})


class _Mailbox:
    def __init__(
        self,
        papers: Sequence[Paper],
        office_id: str,
        shares: Sequence[Share],
        attempts: Iterable[Attempt],
    ) -> None:
        self._papers, self._office_id, self._shares = papers, office_id, shares
        self._attempts = list(attempts)
        self._by_item: dict[Item, list[Attempt]] = defaultdict(list)
        for attempt in self._attempts:
            self._by_item[attempt.item].append(attempt)
        self._should: dict[Item, list[Share]] = defaultdict(list)
        for share in shares:
            for index in share.wish.papers:
                if index not in share.skipped:
                    self._should[index].append(share)
        self._indexes = sorted(item for item in self._should if isinstance(item, int))
        self._places: dict[Item, int] = defaultdict(int)  #: by replacement, its last paper
        #: by address, the copies that the office has been asked to give back
        self._recalled: dict[str, set[Attempt]] = defaultdict(set)

    def plan(self) -> list[Need]:
        """List the withdrawals, then the document's papers, and then its replacements."""
        changes = [(change, share) for share in self._shares for change in share.wish.changes]
        changes.sort(key=lambda pair: pair[0].statement.at)
        needs = [
            need
            for change, share in changes
            if change.is_withdrawal and (need := self._plan_withdrawal(change, share))
        ]
        for change, share in changes:
            if change.kind is ChangeKind.REPLACE and isinstance(change.item, UUID):
                self._should[change.item].append(share)
                self._places[change.item] = max(self._places[change.item], *change.concerned)
        items = [*self._indexes, *self._places]
        first = [need for need in needs if need.item not in self._should]
        last = [need for need in needs if need.item in self._should]
        return [*first, *self._plan_papers(items), *last]

    def _plan_withdrawal(self, change: Change, share: Share) -> Need | None:
        """Return the need for a withdrawal, and note which copies it has asked back."""
        statement, code = change.statement, find_notice_code(change, share.code)
        if all(other.code != code for other in self._shares):
            code = share.code  # the change names the office that has got its packages instead
        own = self._list_own(share.code)
        held = [
            attempt
            for attempt in own
            if attempt.may_be_held and change.concerns(attempt.item)
            if change.find_cancellation(attempt.item) is None
            # What the office has fetched since then, it has fetched for another address.
            if attempt.item not in self._should or (attempt.fetched_at or _NEVER) < statement.at
        ]
        notices = self._list_visible(change.item, code)
        received = [notice for notice in notices if notice.fate is Fate.RECEIVED]
        need, told = None, [(notice.office_id, notice.entered_at) for notice in received]
        # A system may act on a withdrawal that it has fetched and not confirmed.
        stalled = (n for n in notices if n.may_be_held and n not in received)
        told += [
            (n.fetched_by or n.office_id, min(n.entered_at, n.fetched_at))
            for n in stalled
            if n.fetched_at
        ]
        is_redirected = share.source != code and any(code in notice.codes for notice in notices)
        is_redirected &= change.item not in share.wish.given  # redirected as a version only
        is_named = code in statement.to or code in statement.presumed or is_redirected
        is_firm = any(notice.is_firm and notice.fate in WAITING_FATES for notice in notices)
        if held or (is_named and not self._is_overridden(change)) or is_firm:
            # The withdrawal must follow all that it asks for.
            times = [a.entered_at for a in held if a.item not in self._should]
            if statement.first_at and any(a.fate is not Fate.GIVEN_BACK for a in held):
                times.append(statement.at)
            after = max(times, default=_NEVER)
            receipt = next((notice for notice in received if notice.entered_at >= after), None)
            is_due = not (receipt or self._has_ended(change.item, code, _NEVER))
            if code in statement.unlisted:
                is_due = False
            need = Need(change.item, code, receipt, is_due, is_notice=True, after=after)
            queued = (
                n.entered_at for n in notices if n.fate in WAITING_FATES and n.entered_at >= after
            )
            told += [(self._office_id, min(queued, default=SOON))] if is_due else []
        if change.item in self._should:
            # The office needs this update anyway. It was a removal only before the sender said so.
            until = change.find_cancellation(change.item) or _NEVER
            told = [
                (n.office_id, n.entered_at) for n in received if (n.fetched_at or until) < until
            ]
            need = need and need._replace(is_due=False)
        for attempt in self._attempts:
            is_named = attempt.item in change.concerned or change.is_whole
            is_earlier = any(
                attempt.entered_at < at and office_id in {attempt.office_id, self._office_id}
                for office_id, at in told
            )
            if (
                is_named
                and is_earlier
                and isinstance(attempt.item, int)
                and attempt.item != change.item
            ):
                # The address's own copy is gone for all addresses of the office.
                for other in self._shares if share.code in attempt.codes else [share]:
                    self._recalled[other.code].add(attempt)
        return need

    def _is_overridden(self, change: Change) -> bool:
        """Return whether a withdrawal is overridden for the addresses that it has taken from."""
        others = (share.wish.find_change(change.statement.package_id) for share in self._shares)
        same = [change] if change.concerned else filter(None, others)
        return any(other.overridden_at for other in same)

    def _plan_papers(self, items: Sequence[Item]) -> Iterator[Need]:
        """Yield the needs for papers. One that has entered before an earlier one is due again."""
        latest: dict[str, datetime] = defaultdict(lambda: _NEVER)  #: by address and by office
        due: set[str] = set()  #: the addresses to which a text is on its way
        for item in items:
            needs = []
            for share in self._should[item]:
                if isinstance(item, UUID) and not self._gets_replacement(item, share, due):
                    continue
                after = max(latest[share.code], latest[self._office_id])
                if need := self._plan_paper(item, share, latest[share.code], after):
                    needs.append(need)
            for need in needs:
                yield need
                if need.is_due and need.item in (self._list_texts()[1:] or items):
                    due.add(need.code)
                if attempt := self._find_last(need):
                    at = _NEVER if attempt.fate is Fate.STALLED else attempt.entered_at
                    keys = need.code, attempt.office_id
                else:
                    at = SOON if need.is_due and self._is_available(item) else _NEVER
                    keys = need.code, self._office_id
                for key in keys:
                    latest[key] = max(latest[key], at)

    def _gets_replacement(self, item: UUID, share: Share, due: Collection[str]) -> bool:
        """Return whether a replacement names an address, or follows a copy that it has or gets."""
        change = next(change for change in share.wish.changes if change.item == item)
        sent = [a for a in self._by_item[item] if share.code in a.codes]
        is_named = share.code in change.statement.to or share.wish.is_wanted
        if any(a.is_final for a in sent) or (share.wish.is_wanted is None and not sent):
            return False  # the replacement was recalled, or the address has only got a note
        if share.code in due or (share.wish.is_wanted and share.source in change.statement.to):
            return True
        if any(is_named or a.may_be_held or a.is_firm for a in sent):
            return True
        copies = [a for a in self._list_own(share.code) if change.concerns(a.item)]
        held = [a for a in copies if a.may_be_held and a.fate in {Fate.RECEIVED, *WAITING_FATES}]
        return bool(held) and not has_given_back(copies)

    def _plan_paper(
        self, item: Item, share: Share, own_after: datetime, after: datetime
    ) -> Need | None:
        code = share.code
        attempts = self._list_visible(item, code)
        kept = [attempt for attempt in attempts if self._is_kept(attempt, code)]
        for attempt in sorted(
            kept, key=lambda a: (a.is_former, a.office_id != self._office_id, code not in a.codes)
        ):
            is_here = attempt.office_id == self._office_id
            if attempt.entered_at > (after if is_here else own_after):
                return Need(item, code, attempt, is_due=False)
        current = [a for a in attempts if code in a.codes and not a.is_former]
        waiting = next((attempt for attempt in current if attempt.fate in WAITING_FATES), None)
        if isinstance(item, UUID):  # the replacement's own document decides on the rest
            is_sent = any(attempt.fate is not Fate.STOPPED for attempt in attempts)
            is_due = bool(kept or waiting or not (is_sent or share.is_redirected))
            return Need(item, code, None, is_due)
        if not any(a.is_retried for a in current) and self._is_superseded(item, code, waiting):
            return None
        is_due = not self._has_ended(item, code, after) and bool(current or not share.is_redirected)
        if self._papers[item].is_deleted and not waiting:
            is_due &= item == max(self._list_texts()) or item == self._find_dated()
        return Need(
            item,
            code,
            None,
            is_due,
            any(a.fate is Fate.RECEIVED and a not in kept for a in attempts),
        )

    def _is_superseded(self, index: int, code: str, waiting: Attempt | None) -> bool:
        """Return whether the office has a later text or a replacement, and needs no due date."""
        if waiting and waiting.fate is Fate.STALLED:
            return False  # it is judged when it is released
        later: list[Item] = [other for other in self._list_texts() if other > index]
        if index == self._find_dated():
            later = []
        if later and any(a.fate is Fate.SUPERSEDED for a in self._list_visible(index, code)):
            return waiting is None or self._has_any(later, code, waiting)
        later += [item for item, place in self._places.items() if place >= index]
        return self._papers[index].has_text and self._has_any(later, code, waiting)

    def _has_any(self, items: Iterable[Item], code: str, waiting: Attempt | None) -> bool:
        """Return whether the office has one of some items, in the system that waits for another."""
        return any(
            waiting is None
            or (attempt.office_id, attempt.system_id) == (waiting.office_id, waiting.system_id)
            for item in items
            for attempt in self._list_visible(item, code)
            if self._is_kept(attempt, code) or (attempt.is_overtaken and item in self._places)
        )

    def _has_ended(self, item: Item, code: str, after: datetime) -> bool:
        """Return whether an item has failed for an address, and nothing calls for a new attempt."""
        current = [a for a in self._by_item[item] if code in a.codes and not a.is_former]
        if self._is_redirected(item, code):
            return True
        if any(attempt.fate in WAITING_FATES or attempt.is_retried for attempt in current):
            return False
        return any(
            attempt.entered_at > after if attempt.fate is Fate.FAILED else True
            for attempt in current
            if attempt.fate in _FINAL_FATES or attempt.is_final
        )

    def _is_redirected(self, item: Item, code: str) -> bool:
        """Return whether an item has gone elsewhere. That includes copies from another system."""
        own = (a for a in self._by_item[item] if code in a.codes)
        return any(a.fate is Fate.REDIRECTED and not a.is_retried for a in own)

    def _list_own(self, code: str) -> list[Attempt]:
        return [attempt for attempt in self._attempts if code in attempt.codes]

    def _list_visible(self, item: Item, code: str) -> list[Attempt]:
        """Return the attempts for an address, and those for the office that it leads to now."""
        return [a for a in self._by_item[item] if code in a.codes or a.office_id == self._office_id]

    def _find_last(self, need: Need) -> Attempt | None:
        """Return the attempt that will be the last to bring an item."""
        receipt, attempts = need.receipt, self._list_visible(need.item, need.code)
        if self._is_redirected(need.item, need.code):
            return None
        for attempt in (attempt for attempt in attempts if attempt.fate in WAITING_FATES):
            # A copy that the same office has received carries it, unless it has its own status.
            is_apart = attempt.may_be_held and not attempt.fetched_at
            if (
                not receipt
                or receipt.is_former
                or receipt.office_id != attempt.office_id
                or is_apart
            ):
                return attempt
        return receipt

    def _is_kept(self, attempt: Attempt, code: str) -> bool:
        return attempt.fate is Fate.RECEIVED and attempt not in self._recalled[code]

    def _is_available(self, item: Item) -> bool:
        paper = self._papers[item] if isinstance(item, int) else None
        return paper is None or not (paper.is_deleted or paper.is_quarantined)

    def _list_texts(self) -> list[int]:
        return [-1, *(index for index in self._indexes if self._papers[index].has_text)]

    def _find_dated(self) -> int | None:
        return find_last_dated(self._papers, self._indexes)
