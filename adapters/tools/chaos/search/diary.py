"""Note what the sender and the offices have sent, fetched and said. Nothing here is predicted."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from adapters.tools.chaos.search.intent import Intent
from adapters.tools.chaos.search.papers import NAMESAKES, PAPERS


class Copy(NamedTuple):
    """A package that an office's system has downloaded."""

    office: str
    paper: str
    system: str
    is_stored: bool = False  #: the system has confirmed it


@dataclass
class Diary(Intent):
    """The records of the people in one history. Offices and addresses are the letters A to C."""

    copies: tuple[Copy, ...] = ()  #: those that were not given back, in the order of downloading
    seen: frozenset[tuple[str, str]] = frozenset()  #: each office and paper ever downloaded
    #: offices and papers that the office may get again, because it may have given them back
    doubtful: frozenset[tuple[str, str]] = frozenset()
    #: offices and the papers that they had when they downloaded a withdrawal
    asked_back: frozenset[tuple[str, str]] = frozenset()
    #: offices and the papers that they had to download again, and have not
    relisted: frozenset[tuple[str, str]] = frozenset()
    #: offices and withdrawals that named only some of the office's addresses
    partial: frozenset[tuple[str, str]] = frozenset()
    said: dict[tuple[str, str], str] = field(default_factory=dict)  #: the last status about a paper
    agreed: frozenset[str] = frozenset()  #: the withdrawals that stood when A agreed to one
    declined: frozenset[str] = frozenset()  #: those that had been sent when it declined one
    acts: tuple[str, ...] = ()  #: what the operator has done

    def __copy__(self) -> Diary:
        tables: dict[str, Any] = {k: dict(v) for k, v in vars(self).items() if isinstance(v, dict)}
        return replace(self, **tables)

    @property
    def is_reorganised(self) -> bool:
        """Whether A has been merged or divided, even if that has been revoked."""
        return any(act.startswith("reform") for act in self.acts)

    def lead(self, address: str) -> str:
        """Return the office to which an address leads."""
        return self.successor if address == "A" else address

    def get_successor(self, office: str) -> str:
        """Return the office that has an office's files. A redirection does not move them."""
        return office if "redirect" in self.acts else self.lead(office)

    def list_addresses(self, office: str) -> set[str]:
        """Return the sender's addresses that lead to an office."""
        return {address for address in self.wishes if self.lead(address) == office}

    def list_wanted(self, office: str) -> set[str]:
        """Return those of an office's addresses that are to have the document."""
        return {address for address in self.list_addresses(office) if self.wishes[address]}

    def is_due(self, office: str, paper: str) -> bool:
        """Return whether the sender wants an office to have the text of a paper."""
        meant = [name for address in self.list_wanted(office) for name in self.meant[address]]
        meant += [
            name
            for address, name in self.repeated
            if address in self.list_wanted(office) or office == "C"
        ]
        is_meant = any(PAPERS[name].text == PAPERS[paper].text for name in meant)
        return is_meant and paper not in (self.recalled or ())

    def is_wanted(self, office: str) -> bool:
        """Return whether the sender wants an office to have the document."""
        return bool(self.list_wanted(office))

    def list_copies(self, office: str) -> list[Copy]:
        """Return what an office has, including the files of an office that it has succeeded."""
        return [copy for copy in self.copies if self.get_successor(copy.office) == office]

    def list_stored(self, office: str) -> list[str]:
        """Return the papers that an office has stored, in the order of downloading."""
        return [copy.paper for copy in self.list_copies(office) if copy.is_stored]

    def has_letter(self, office: str) -> bool:
        """Return whether an office has stored a text that has the letter's DocumentId."""
        return any(PAPERS[name].text for name in self.list_stored(office) if name in NAMESAKES)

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

    def forget_answer(self, office: str, paper: str) -> None:
        """Note that an office is asked again. Its earlier answer may stand."""
        for key in [
            key for key in self.said if (self.get_successor(key[0]), key[1]) == (office, paper)
        ]:
            del self.said[key]
            self.doubtful |= {key}

    def withdraws(self, paper: str, office: str) -> bool:
        """Return whether a paper asks an office to give back the whole document."""
        addresses, named = self.list_addresses(office), set(PAPERS[paper].withdraws)
        is_kept = any(self.wishes[address] for address in addresses - named)
        return bool(addresses & named) and not is_kept and (office, paper) not in self.partial

    def give_back(self, office: str, papers: set[str], count: int | None = None) -> None:
        """Note that an office no longer has some papers, among its first ``count`` copies."""
        gone = {copy for copy in self.list_copies(office)[:count] if copy.paper in papers}
        self.copies = tuple(copy for copy in self.copies if copy not in gone)

    def get_key(self) -> object:
        """Return a value that is equal for diaries that have the same future."""
        copies = sorted(self.copies, key=lambda copy: self.lead(copy.office))
        notes: tuple[frozenset[tuple[str, str]], ...] = (
            self.seen,
            self.doubtful,
            self.asked_back,
            self.partial,
            self.repeated,
        )
        notes += (self.relisted,)
        sets = [
            *map(sorted, (*notes, self.said.items())),
            sorted(self.agreed),
            sorted(self.declined),
        ]
        recalled = self.recalled and sorted(self.recalled)
        return self.sent, sorted(self.decisions.items()), recalled, copies, *sets, self.acts
