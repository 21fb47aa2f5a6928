"""Define what the sender wants one address to have, and what it has asked of that address."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime
from typing import NamedTuple, TypeAlias
from uuid import UUID

from axis.delivery.model.document import SenderDecision
from axis.delivery.model.statements import Statement
from axis.delivery.model.status_rules import STOPPING_CHANGE_KINDS, ChangeKind

#: What a mailbox can list. A file or an update is its index among the document's papers, so that
#: the same bytes are one item whichever system has submitted them. Other packages are their ids.
Item: TypeAlias = int | UUID


class Paper(NamedTuple):
    """A file or an update of a document. A copy of a file directly follows that file."""

    has_text: bool
    due_on: date | None
    changes_recipients: bool = False
    is_quarantined: bool = False
    is_deleted: bool = False  #: its content is no longer stored


@dataclass(slots=True, eq=False)
class Change:
    """A withdrawal, update or replacement, as it concerns one address."""

    statement: Statement
    kind: ChangeKind
    item: Item
    concerned: frozenset[int]  #: the papers that it is about
    is_whole: bool = False  #: it withdraws the document, and not only some updates
    is_gift: bool = False  #: it is an update that makes the address wanted again
    #: the papers that the address has been given after it, with the time
    given_since: dict[int, datetime] = field(default_factory=dict)
    spared: set[int] = field(default_factory=set)  #: other removals, which it is not about
    overridden_at: datetime | None = None  #: when the sender took the withdrawal back

    @property
    def is_withdrawal(self) -> bool:
        """Whether it asks the office to give something back."""
        return self.kind in STOPPING_CHANGE_KINDS

    @property
    def is_recall(self) -> bool:
        """Whether it recalls the document, as opposed to removing the address."""
        return self.statement.is_recall and not self.statement.recalled_update

    def concerns(self, item: Item) -> bool:
        """Return whether it is about an item, even if that has been given again since."""
        if item in self.concerned:
            return True
        # The office may have got a paper that it was never meant to have.
        is_unmeant = isinstance(item, int) and item != self.item and item not in self.given_since
        return self.is_whole and is_unmeant and item not in self.spared

    def find_cancellation(self, item: Item) -> datetime | None:
        """Return when the sender decided that the address shall have a withdrawn item after all."""
        given_at = self.given_since.get(item) if isinstance(item, int) else None
        overridden_at = self.overridden_at if self.is_whole else None
        return (overridden_at or given_at) if self.is_withdrawal else None


@dataclass(slots=True)
class Wish:
    """The result of all statements for one address."""

    is_wanted: bool | None = None  #: None until a statement gives or takes
    is_removed: bool = False  #: it is not wanted, and a resubmission cannot change that
    papers: set[int] = field(default_factory=set)  #: those that it should have
    changes: list[Change] = field(default_factory=list)
    decisions: list[SenderDecision] = field(default_factory=list)
    standing: list[Change] = field(default_factory=list)  #: the withdrawals since it was wanted

    given: set[int] = field(default_factory=set)  #: all papers that it has ever had in ``papers``
    taken: set[int] = field(default_factory=set)  #: its papers when it last stopped being wanted
    left_out: set[int] = field(default_factory=set)  #: papers that passed it by while it was wanted
    stayed: set[int] = field(default_factory=set)  #: those of them since it last became wanted
    text_at: datetime | None = None  #: when a new text last addressed it
    struck: frozenset[int] = frozenset()  #: the statements that no longer count for it
    settled: set[Item] = field(default_factory=set)  #: items whose deliveries stay as they are

    def give(self, papers: Iterable[int], at: datetime) -> None:
        """Add papers to those that the address should have."""
        for paper in set(papers) - self.papers:
            self.papers.add(paper)
            self.given.add(paper)
            for change in self.changes:
                change.given_since.setdefault(paper, at)

    def turn(self, *, is_wanted: bool) -> None:
        """Make the address wanted or not."""
        self.is_wanted = is_wanted
        self.stayed.clear()
        self.settled.clear()
        if is_wanted:
            self.is_removed = False
            self.standing = []

    def override(self, at: datetime) -> None:
        """Take back the standing withdrawals. One that has found nothing to withdraw remains."""
        for change in self.standing:
            if change.concerned or change.statement.presumed:
                change.overridden_at = at

    def find_change(self, package_id: UUID) -> Change | None:
        """Return what a package has asked of the address."""
        return next((c for c in self.changes if c.statement.package_id == package_id), None)

    def put_change(self, change: Change) -> None:
        """Add a change. A repeated one takes the place of the first."""
        if former := self.find_change(change.statement.package_id):
            self.changes.remove(former)
        self.changes.append(change)


def find_last_dated(papers: Sequence[Paper], chosen: Iterable[int]) -> int | None:
    """Return the one of some papers that decides their due date."""
    return max((index for index in chosen if papers[index].due_on), default=None)


def select_current(papers: Sequence[Paper], chosen: Iterable[int]) -> set[int]:
    """Return those of some papers that bring the document as it stands.

    They are the last text, the texts before it back to one that is not in quarantine, the paper
    with the due date, and the later updates that are neither outdated nor about recipients.
    """
    ordered = sorted(chosen)
    texts = [index for index in ordered if papers[index].has_text]
    start = max((index for index in texts if not papers[index].is_quarantined), default=0)
    current = {index for index in texts if index >= start}
    dated = find_last_dated(papers, ordered)
    due_on = None if dated is None else papers[dated].due_on
    for index in ordered if texts else ():
        paper = papers[index]
        if index > texts[-1] and not paper.changes_recipients and paper.due_on in {None, due_on}:
            current.add(index)
    last = find_last_dated(papers, current)
    if dated is not None and (last is None or papers[last].due_on != due_on):
        current.add(dated)
    return current
