"""Note what the sender and the offices have sent, fetched and said. Nothing here is predicted."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from itertools import pairwise
from typing import NamedTuple

from adapters.tools.chaos.search.papers import FILES, PAPERS, UPDATES


class Copy(NamedTuple):
    """A package that an office's system has downloaded."""

    office: str
    paper: str
    system: str
    is_stored: bool = False  #: the system has confirmed it


@dataclass
class Diary:
    """The records of the people in one history. Offices and addresses are the letters A to C."""

    sent: dict[str, str] = field(default_factory=dict)  #: the addressees of each paper, in order
    wishes: dict[str, bool] = field(default_factory=dict)  #: by address, the sender's last decision
    #: the updates that were recalled on their own; None once a resubmission has left that open
    recalled: frozenset[str] | None = frozenset()
    successor: str = "A"  #: the office to which the address A leads
    copies: tuple[Copy, ...] = ()  #: those that were not given back, in the order of downloading
    seen: frozenset[tuple[str, str]] = frozenset()  #: each office and paper ever downloaded
    #: offices and papers that the office may get again, because it may have given them back
    doubtful: frozenset[tuple[str, str]] = frozenset()
    #: offices and withdrawals that named only some of the office's addresses
    partial: frozenset[tuple[str, str]] = frozenset()
    said: dict[tuple[str, str], str] = field(default_factory=dict)  #: the last status about a paper
    acts: tuple[str, ...] = ()  #: what the operator has done

    def __copy__(self) -> Diary:
        return replace(self, sent=dict(self.sent), wishes=dict(self.wishes), said=dict(self.said))

    def lead(self, address: str) -> str:
        """Return the office to which an address leads."""
        return self.successor if address == "A" else address

    def get_successor(self, office: str) -> str:
        """Return the office that has an office's files. A redirection does not move them."""
        return office if "redirect" in self.acts else self.lead(office)

    def list_addresses(self, office: str) -> set[str]:
        """Return the sender's addresses that lead to an office."""
        return {address for address in self.wishes if self.lead(address) == office}

    def is_wanted(self, office: str) -> bool:
        """Return whether the sender wants an office to have the document."""
        return any(self.wishes[address] for address in self.list_addresses(office))

    def list_copies(self, office: str) -> list[Copy]:
        """Return what an office has, including the files of an office that it has succeeded."""
        return [copy for copy in self.copies if self.get_successor(copy.office) == office]

    def list_stored(self, office: str) -> list[str]:
        """Return the papers that an office has stored, in the order of downloading."""
        return [copy.paper for copy in self.list_copies(office) if copy.is_stored]

    def has_seen(self, office: str, paper: str) -> bool:
        """Return whether an office or its predecessor has ever downloaded a paper."""
        return any(
            (self.get_successor(other), name) == (office, paper) for other, name in self.seen
        )

    def is_doubtful(self, office: str, paper: str | None = None) -> bool:
        """Return whether an office may have given back a paper, or any paper."""
        return any(self.lead(o) == office and paper in {p, None} for o, p in self.doubtful)

    def get_word(self, office: str, paper: str) -> str | None:
        """Return the last status of an office or its predecessor about a paper."""
        inherited = self.said.get(("A", paper)) if office == self.successor else None
        return self.said.get((office, paper), inherited)

    def withdraws(self, paper: str, office: str) -> bool:
        """Return whether a paper asks an office to give back the whole document."""
        addresses, named = self.list_addresses(office), set(PAPERS[paper].withdraws)
        is_kept = any(self.wishes[address] for address in addresses - named)
        return bool(addresses & named) and not is_kept and (office, paper) not in self.partial

    def list_decisive(self) -> list[str]:
        """Return the papers that decide the text and the due date, oldest first.

        A regenerated file that repeats the previous file says nothing new.
        """
        files = [name for name in self.sent if name in FILES]
        copies = {b for a, b in pairwise(files) if PAPERS[a] == PAPERS[b]}
        parts = (name for name in self.sent if name in FILES | UPDATES)
        return [name for name in parts if name not in copies and name not in (self.recalled or ())]

    def give_back(self, office: str, papers: set[str], count: int | None = None) -> None:
        """Note that an office no longer has some papers, among its first ``count`` copies."""
        gone = {copy for copy in self.list_copies(office)[:count] if copy.paper in papers}
        self.copies = tuple(copy for copy in self.copies if copy not in gone)

    def get_key(self) -> object:
        """Return a value that is equal for diaries that have the same future."""
        copies = sorted(self.copies, key=lambda copy: self.lead(copy.office))
        sets = map(sorted, (self.seen, self.doubtful, self.partial, self.said.items()))
        recalled = self.recalled and sorted(self.recalled)
        return self.sent, sorted(self.wishes.items()), recalled, copies, *sets, self.acts
