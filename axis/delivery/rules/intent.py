"""Read a document's statements in order, and derive what each address should have (rules 1-5)."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final
from uuid import UUID

from msgspec import structs

from axis.delivery.model.document import DecisionKind, SenderDecision
from axis.delivery.model.statements import Statement, StatementKind
from axis.delivery.model.status_rules import ChangeKind
from axis.delivery.rules.wishes import Change, Item, Paper, Wish, find_last_dated, select_current

_WITHDRAWAL_KINDS: Final = {
    StatementKind.UPDATE: ChangeKind.REMOVAL,
    StatementKind.RECALL: ChangeKind.RECALL,
    StatementKind.TAKE_BACK: ChangeKind.TAKE_BACK,
}


class Intent:
    """What the sender of a document wants, according to all its statements."""

    def __init__(
        self, papers: Sequence[Paper], indexes: Mapping[UUID, int], statements: Iterable[Statement]
    ) -> None:
        """Read the statements. ``indexes`` has the place of each package among the papers."""
        self.papers = papers
        self.indexes = indexes
        self.wishes: dict[str, Wish] = defaultdict(Wish)  #: by address
        self.in_force: set[int] = set()  #: the papers that were not recalled on their own
        self._past: list[Statement] = []  #: all but the recalls of updates
        self._revived: list[frozenset[str]] = []  #: for each, its addressees that were not wanted
        self._struck = frozenset[int]()  #: the places in ``_past`` that count for nobody
        self._replays: dict[tuple[frozenset[int], int], Intent] = {}
        # Rule 1: statements count in the order of their arrival.
        for statement in sorted(
            statements, key=lambda s: (*s.place[:2], indexes.get(s.package_id, 0), s.key)
        ):
            self._read(statement)

    def get_item(self, package_id: UUID) -> Item:
        """Return the item that a package is."""
        return self.indexes.get(package_id, package_id)

    def list_standing(self, codes: Collection[str] | None = None) -> set[int]:
        """Return the papers in force, without the texts that no recipient is to have.

        The last text stands even so, unless a recipient that it left out keeps an earlier one.
        """
        wishes = self.wishes.values() if codes is None else (self.wishes[code] for code in codes)
        wanted = [wish for wish in wishes if wish.is_wanted]
        texts = {index for index in self.in_force if self.papers[index].has_text}
        if not (wanted and texts):
            return set(self.in_force)
        if not any(max(texts) in wish.stayed for wish in wanted):
            texts.remove(max(texts))
        return self.in_force - texts.difference(*(wish.papers for wish in wanted))

    def _read(self, statement: Statement) -> None:
        """Apply rule 2: a statement gives, takes or notes, for each address."""
        if statement.kind is StatementKind.SETTLEMENT:
            for code in statement.to:
                self.wishes[code].settled.add(self.get_item(statement.package_id))
            return
        if statement.recalled_update:
            self._strike(statement, self.indexes[statement.recalled_update])
        else:
            statement = self._limit(statement) if statement.is_repeated else statement
            self._revived.append(frozenset(c for c in statement.to if not self.wishes[c].is_wanted))
            self._past.append(statement)
            taken = statement.expand(statement.takes)
            self._ask(statement, taken)
            if statement.package_id in self.indexes:
                self._send(statement, self.indexes[statement.package_id], taken)
            for code in taken:
                self._take(statement, self.wishes[code])
        for code in statement.to if statement.is_recall else ():  # it arrives even without effect
            if not self.wishes[code].find_change(statement.package_id):
                self._withdraw(statement, self.wishes[code], frozenset())

    def _limit(self, statement: Statement) -> Statement:
        """Apply rule 5: limit a resubmission to the addresses for which it says something."""
        index, first_at = self.indexes.get(statement.package_id), statement.first_at or statement.at
        has_text = self._has_text(self.get_item(statement.package_id))

        def may_give(wish: Wish) -> bool:
            """Only a text overrides a withdrawal, and it overrides no removal."""
            if wish.is_wanted is None:
                return not has_text
            return wish.is_wanted or (has_text and not wish.is_removed)

        def may_take(wish: Wish) -> bool:
            """A withdrawal applies again where it was overridden, but spares a later text."""
            return bool(wish.is_wanted) and (wish.text_at or first_at) <= first_at

        named = statement.expand(statement.takes)
        takes = frozenset(code for code in named if may_take(self.wishes[code]))
        to = {code for code in statement.to - named if may_give(self.wishes[code])}
        to |= statement.to & (takes | statement.adds)
        stands_for = {k: v for k, v in statement.stands_for.items() if k in takes}
        to |= statement.to.intersection(stands_for.values()) if index is None else set()
        return structs.replace(statement, to=frozenset(to), takes=takes, stands_for=stands_for)

    def _ask(self, statement: Statement, taken: frozenset[str]) -> None:
        """Note which addresses must answer an update or a replacement."""
        item = self.get_item(statement.package_id)
        if statement.kind is StatementKind.UPDATE:
            kind, codes = ChangeKind.UPDATE, statement.expand(statement.to | statement.adds) - taken
        elif statement.kind is StatementKind.REPLACE:
            kind, codes = ChangeKind.REPLACE, statement.expand(statement.lists)
        else:
            return
        for code in (codes or list(self.wishes)) if kind is ChangeKind.REPLACE else codes:
            wish = self.wishes[code]
            is_new = not statement.is_repeated and item not in wish.given
            if is_new and wish.given and not (wish.is_removed and kind is ChangeKind.UPDATE):
                gives = code in statement.adds or self._has_text(item)
                is_gift = kind is ChangeKind.UPDATE and gives and not wish.is_wanted
                wish.put_change(
                    Change(statement, kind, item, frozenset(wish.given), is_gift=is_gift)
                )

    def _has_text(self, item: Item) -> bool:
        return isinstance(item, int) and self.papers[item].has_text

    def _send(self, statement: Statement, index: int, taken: frozenset[str]) -> None:
        """Apply rule 3: append a paper to the lists of the addresses that it is for."""
        has_text, codes = self.papers[index].has_text, (statement.to | statement.adds) - taken
        is_original = statement.kind is StatementKind.FILE and index == 0
        if is_original and index not in self.in_force and not statement.is_forwarded:
            # An update has added these addresses before the original arrived.
            codes |= {code for code, w in self.wishes.items() if w.is_wanted and w.decisions}
        standing = self.list_standing()
        left = standing - {self.indexes.get(key) for key in statement.omits}
        standing = left if any(map(self._has_text, left)) else standing
        # What this statement gives back to one address stands for the others too.
        restored = (self.wishes[c] for c in codes - statement.adds if not self.wishes[c].is_wanted)
        standing |= self.in_force & set[int]().union(*(w.taken for w in restored if has_text))
        if not statement.is_repeated:
            for code in self.wishes.keys() - statement.expand(codes) - taken:
                if (wish := self.wishes[code]).is_wanted and index not in wish.papers:
                    wish.left_out.add(index)
                    wish.stayed.add(index)
            self.in_force.add(index)
        for code in codes:
            wish, is_added = self.wishes[code], code in statement.adds
            self.in_force.add(index)
            wish.settled.discard(index)
            if code in statement.redirected or (not wish.is_wanted and (is_added or has_text)):
                self._give(statement, index, code, standing)
            else:
                wish.give([index], statement.at)
            if has_text and not statement.is_repeated:
                wish.text_at = statement.at
            for change in wish.changes:  # a recalled update that is sent again counts again
                if self.indexes.get(change.statement.recalled_update or UUID(int=0)) == index:
                    change.overridden_at = change.overridden_at or statement.at
            if statement.package_id in statement.omits:
                self.in_force.discard(index)
                wish.papers.discard(index)

    def _give(self, statement: Statement, index: int, code: str, standing: set[int]) -> None:
        """Make an address wanted, and give it the document as it stands."""
        papers, wish, is_added = self.papers, self.wishes[code], code in statement.adds
        is_new_text = papers[index].has_text and not statement.is_repeated
        is_relayed = statement.is_forwarded or code in statement.relayed
        if not is_added:
            # A text brings nothing that has left the address out, and a new one no earlier text.
            standing = (
                standing & wish.given if is_relayed else standing - (wish.left_out - wish.taken)
            )
            standing -= {i for i in standing if is_new_text and i < index and papers[i].has_text}
        elif code in statement.relayed and papers[index].has_text:
            # Another axis would take an earlier update for the latest one.
            updates = (s.package_id for s in self._past if s.kind is StatementKind.UPDATE)
            standing = standing - set(filter(self._has_text, map(self.get_item, updates)))
        own = set() if statement.package_id in statement.omits else {index}
        brought = select_current(papers, standing | own)
        if is_added and papers[index].has_text and not (wish.given or statement.is_forwarded):
            # The attachments may only supplement the text that the other recipients have.
            earlier = select_current(papers, standing - {index})
            dated = find_last_dated(papers, earlier) if papers[index].due_on else None
            texts = [i for i in earlier if papers[i].has_text]
            brought |= earlier - ({dated} if texts and dated != max(texts) else set())
        if code in statement.to or wish.given or not any(papers[i].has_text for i in brought):
            brought.add(index)
        if wish.is_wanted is False or (is_added and statement.kind is StatementKind.UPDATE):
            wish.decisions.append(_describe_gift(statement, is_added=is_added))
        if not is_new_text:  # otherwise the withdrawal has made way for this text, and remains
            wish.override(statement.at)
        wish.turn(is_wanted=True)
        wish.give(brought, statement.at)

    def _take(self, statement: Statement, wish: Wish) -> None:
        """Empty the list of an address."""
        if any(change.item == self.get_item(statement.package_id) for change in wish.standing):
            return  # the sender's next system has submitted the same removal
        wish.taken = wish.papers if wish.is_wanted else wish.taken
        wish.papers = set()
        self._end(statement, wish, is_removal=statement.kind is StatementKind.UPDATE)

    def _end(self, statement: Statement, wish: Wish, *, is_removal: bool) -> None:
        """Withdraw the whole document from an address."""
        kind = DecisionKind.REMOVE if is_removal else DecisionKind.RECALL
        wish.decisions.append(SenderDecision(kind, statement.package_id, statement.at))
        wish.turn(is_wanted=False)
        wish.is_removed |= is_removal
        change = self._withdraw(statement, wish, frozenset(wish.given))
        change.is_whole = True
        wish.standing.append(change)

    def _withdraw(self, statement: Statement, wish: Wish, papers: frozenset[int]) -> Change:
        item = self.get_item(statement.package_id)
        change = Change(statement, _WITHDRAWAL_KINDS[statement.kind], item, papers - {item})
        for earlier in wish.changes:  # no earlier change concerns this withdrawal
            if isinstance(item, int) and item not in earlier.concerned:
                earlier.spared.add(item)
            other = earlier.item  # nor does it concern an earlier removal without a text
            if isinstance(other, int) and other not in papers and not self._has_text(other):
                change.spared.add(other)
        wish.put_change(change)
        return change

    def _strike(self, recall: Statement, named: int) -> None:
        """Apply rule 4: read the past again without an update and the later ones."""
        until = recall.first_at or recall.at
        places = frozenset(
            place
            for place, statement in enumerate(self._past)
            if statement.kind is StatementKind.UPDATE
            and self.indexes[statement.package_id] >= named
            and (statement.first_at or statement.at) <= until
        )
        updates = frozenset(self.indexes[self._past[place].package_id] for place in places)
        codes = recall.expand(recall.takes)
        if not any(
            code not in codes and self.wishes[code].is_wanted and named in self.wishes[code].papers
            for place in places
            if self.indexes[(update := self._past[place]).package_id] == named
            if not update.is_repeated
            for code in update.to
            if code not in update.adds
        ):  # it addresses all recipients of the update, and so counts for everybody
            self._struck |= places
            self.in_force -= updates
            codes |= {code for code, wish in self.wishes.items() if wish.is_wanted}
        for code in codes:
            wish = self.wishes[code]
            wish.struck |= places
            result = self._replay(wish.struck | self._struck).wishes[code]
            lost, wish.papers = wish.papers - result.papers, wish.papers & result.papers
            if wish.is_wanted and not result.is_wanted:
                self._end(recall, wish, is_removal=True)
            elif lost or not (recall.is_repeated or code not in recall.expand(recall.takes)):
                self._withdraw(recall, wish, updates)
                wish.settled.clear()
            if result.is_wanted and wish.is_wanted:  # a later text has followed a struck removal
                for change in wish.changes:
                    if change.is_whole and change.item in updates:
                        change.overridden_at = change.overridden_at or recall.at
            if result.is_wanted and not wish.is_wanted:
                if wish.standing and updates.isdisjoint(change.item for change in wish.standing):
                    continue  # the recall of its removal has not addressed it
                wish.decisions.append(
                    SenderDecision(DecisionKind.SEND, recall.package_id, recall.at)
                )
                wish.override(recall.at)
                wish.turn(is_wanted=True)
                wish.give(result.papers, recall.at)
            # An address that has stayed a recipient needs no outdated paper.
            wish.give(select_current(self.papers, result.papers), recall.at)

    def _replay(self, struck: frozenset[int]) -> Intent:
        key = struck, len(self._past)
        if key not in self._replays:
            left = [
                structs.replace(
                    s, to=self._revived[place], takes=frozenset(), omits=s.omits | {s.package_id}
                )
                if place in struck
                else s
                for place, s in enumerate(self._past)
                if place not in struck or s.is_repeated  # it has still overridden a withdrawal
            ]
            self._replays[key] = Intent(self.papers, self.indexes, left)
        return self._replays[key]


def _describe_gift(statement: Statement, *, is_added: bool) -> SenderDecision:
    kind = DecisionKind.ADD if statement.kind is StatementKind.UPDATE else DecisionKind.SEND
    if statement.is_repeated and not is_added:
        kind = DecisionKind.RESEND
    return SenderDecision(kind, statement.package_id, statement.at)
