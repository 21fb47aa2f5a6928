"""Work out what the sender wants from its own papers, as the delivery reference describes it."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field
from itertools import pairwise, takewhile
from typing import NamedTuple

from adapters.tools.chaos.search.papers import FILES, PAPERS, UPDATES


class Decision(NamedTuple):
    """A paper gives the document to an address, or takes it away."""

    paper: str
    gives: bool
    is_repeated: bool = False  #: the paper was submitted again
    took: frozenset[str] = frozenset()  #: the papers that a withdrawal has taken away


@dataclass
class Intent:
    """The papers of the sender, and its decisions. Addresses are the letters A to C."""

    sent: dict[str, str] = field(default_factory=dict)  #: the addressees of each paper, in order
    decisions: dict[str, tuple[Decision, ...]] = field(default_factory=dict)  #: by address
    #: by address, the papers that it should have, or should have had when it last was a recipient
    meant: dict[str, frozenset[str]] = field(default_factory=dict)
    #: by address, the papers that the sender's present system has ever had carried to it
    offered: dict[str, frozenset[str]] = field(default_factory=dict)
    unrepeated: frozenset[str] = frozenset()  #: the papers that only a former system has sent
    #: addresses and the texts that were submitted again. They may get them, but need not.
    repeated: frozenset[tuple[str, str]] = frozenset()
    #: addresses and the papers that left them out while they were recipients
    left_out: frozenset[tuple[str, str]] = frozenset()
    #: those of ``left_out`` about whose address nothing has been decided since
    stayed: frozenset[tuple[str, str]] = frozenset()
    successor: str = "A"  #: the office to which the address A leads
    is_redirected: bool = False  #: an operator, and no reorganisation, has chosen that office
    #: the withdrawals that name the successor of A, and so A too
    inherited: frozenset[str] = frozenset()
    blocked: frozenset[str] = frozenset()  #: the texts that are in quarantine
    #: the updates that were recalled on their own; None once a resubmission has left that open
    recalled: frozenset[str] | None = frozenset()

    @property
    def wishes(self) -> dict[str, bool]:
        """By address, whether the sender wants it to have the document."""
        return {address: own[-1].gives for address, own in self.decisions.items()}

    @property
    def is_due_date_open(self) -> bool:
        """Whether a withdrawn text was submitted again, so that its due date may count or not."""
        return any(name not in self.meant[address] for address, name in self.repeated)

    def note_paper(self, name: str, addressees: str) -> None:
        """Note the first submission of a paper."""
        paper, self.sent[name] = PAPERS[name], addressees
        for address in self._list_recipients():
            if address in addressees:
                self.meant[address] |= self.list_equal(name)
            elif address not in paper.withdraws:
                self.left_out |= {(address, name)}
                self.stayed |= {(address, name)}
        for address in self.list_given(name):
            self.decide(address, Decision(name, gives=True))
        for address in addressees:
            self._offer(address, name)
        self.note_inheritance(name)
        for address in self.list_withdrawn(name):
            self.decide(address, Decision(name, gives=False))
        if paper.about in UPDATES and self.recalled is not None:
            self._strike_updates(name)

    def note_inheritance(self, name: str) -> None:
        """Note that a withdrawal from the successor of a closed office also takes from that one."""
        named = self.list_withdrawn(name)
        if self.successor in named and "A" not in named and not self.is_redirected:
            self.inherited |= {name}

    def list_given(self, name: str) -> list[str]:
        """Return the addresses to which a paper gives the document. A text gives it to all."""
        paper = PAPERS[name]
        return sorted({*paper.gives, *(self.sent[name] if paper.text else "")})

    def list_withdrawn(self, name: str) -> list[str]:
        """Return the addresses from which a paper takes the document. Only an update lists them."""
        named = self.decisions.keys() if name in UPDATES else {*self.sent[name]}
        return sorted(
            named & {*PAPERS[name].withdraws} | ({"A"} if name in self.inherited else set())
        )

    def _offer(self, address: str, *names: str) -> None:
        self.offered[address] = self.offered.get(address, frozenset()).union(names)

    def decide(self, address: str, decision: Decision) -> None:
        """Note a decision about an address."""
        self.stayed = frozenset(pair for pair in self.stayed if pair[0] != address)
        if decision.gives and not self.wishes.get(address):
            self.meant[address] = self._select_given(address, decision)
            self.offer_current(address)
        elif not decision.gives and self.wishes.get(address):
            decision = decision._replace(took=self.meant[address])
        self.decisions[address] = (*self.decisions.get(address, ()), decision)

    def note_restored(self, addresses: Collection[str]) -> None:
        """Note that what a resubmission gives back to one address may go to the others too."""
        for address in addresses:
            others = {name for other in addresses for name in self.meant[other]}
            others -= self.meant[address]
            self.repeated |= {(address, name) for name in others} - self.left_out

    def offer_current(self, address: str) -> None:
        """Note that an address gets its last text and due date, and a text that is not blocked."""
        decisive = self.list_decisive([address])
        texts = [name for name in decisive if PAPERS[name].text]
        clean = [index for index, name in enumerate(texts) if PAPERS[name].text not in self.blocked]
        dated = [name for name in decisive if PAPERS[name].due_month]
        for name in (*texts[max(clean, default=0) :], *dated[-1:]):
            same = [n for n in self.sent if n in FILES and PAPERS[n].text == PAPERS[name].text]
            # Of equal files it gets the last, unless they are in quarantine.
            chosen = same[0 if PAPERS[name].text in self.blocked else -1 :] or [name]
            self._offer(address, *(n for n in chosen if n not in self.unrepeated))

    def _select_given(self, address: str, decision: Decision) -> frozenset[str]:
        """Return what an address gets when a decision makes it a recipient.

        An addition brings the document as it stands. A text brings nothing that has left the
        address out, and a new text brings no earlier one.
        """
        name, standing = decision.paper, frozenset(self.list_decisive())
        if PAPERS[name].text is None:
            return standing
        missed = {other for other in standing if (address, other) not in self.left_out}
        papers = {*self.meant.get(address, ()), *missed}
        if name in self._list_versions() and not decision.is_repeated:
            later = list(self.sent)[list(self.sent).index(name) :]
            papers = {other for other in papers if PAPERS[other].text is None or other in later}
        return frozenset(papers) | self.list_equal(name)

    def list_equal(self, name: str) -> set[str]:
        """Return a paper, and the file of which it is a copy."""
        return {other for other in self.sent if PAPERS[other] == PAPERS[name]}

    def _strike_updates(self, recall: str) -> None:
        """Recall an update and the later ones, together with the additions that they made."""
        later = list(self.sent)[list(self.sent).index(PAPERS[recall].about) :]
        self.recalled = struck = UPDATES.intersection(later)
        for address in self._list_recipients():
            left: list[Decision] = []
            for decision in self.decisions[address]:
                standing = takewhile(lambda d: not d.gives, reversed(left))
                is_removed = any(d.paper in UPDATES for d in standing)
                if not is_removed if decision.is_repeated else decision.paper not in struck:
                    left.append(decision)
            if not (left and left[-1].gives):
                self.decide(address, Decision(recall, gives=False))
            for decision in reversed(self.decisions[address]):
                if not decision.gives and (decision in left or decision.paper == recall):
                    break
                self.meant[address] |= decision.took  # a removal that is struck has taken nothing

    def list_standing_withdrawals(self, address: str) -> list[str]:
        """Return the papers that have taken the document from an address since it was given."""
        latest_first = reversed(self.decisions[address])
        return [d.paper for d in takewhile(lambda d: not d.gives, latest_first)]

    def list_decisive(self, addresses: Collection[str] | None = None) -> list[str]:
        """Return the papers that decide the text and the due date, oldest first.

        Without ``addresses``, they are those of the document as a whole. An earlier text no longer
        counts for it if no recipient is to have that text.
        """
        names = self._list_versions()
        if addresses is not None:
            return [n for n in names if any(n in self.meant[address] for address in addresses)]
        recipients = self._list_recipients()
        *earlier, last = [name for name in names if PAPERS[name].text]
        earlier += [last] if any((address, last) in self.stayed for address in recipients) else []
        return [
            n
            for n in names
            if n not in earlier or n in self.list_decisive(recipients) or not recipients
        ]

    def _list_recipients(self) -> list[str]:
        return [address for address, wish in self.wishes.items() if wish]

    def _list_versions(self) -> list[str]:
        """Return the files and updates in force. A copy of the previous file says nothing new."""
        files = [name for name in self.sent if name in FILES]
        copies = {b for a, b in pairwise(files) if PAPERS[a] == PAPERS[b]}
        parts = (name for name in self.sent if name in FILES | UPDATES)
        return [name for name in parts if name not in copies and name not in (self.recalled or ())]
