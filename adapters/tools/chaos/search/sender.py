"""Let the sender of a history send, change and resubmit its letter."""

from __future__ import annotations

from datetime import datetime, timedelta
from functools import partial

from adapters.tools.chaos.search.intent import Decision
from adapters.tools.chaos.search.oracle import require
from adapters.tools.chaos.search.papers import (
    FILES,
    LETTER,
    PAPERS,
    UPDATES,
    WITHDRAWALS,
    inspect_paper,
)
from adapters.tools.chaos.search.scene import ImpossibleEventError, Scene
from axis.delivery.invariant_names import DeliveryInvariant


class SenderEvents(Scene):
    """The events of the sender. Each returns False if it would make no sense now."""

    def send(self, name: str, *, is_delayed: bool = False, is_urgent: bool = False) -> bool:
        """Send a paper for the first time. A delayed paper is validated after the next one."""
        diary, paper = self.diary, PAPERS[name]
        if name in diary.sent or not (addressees := self._choose_addressees(name)):
            return False
        diary.note_paper(name, addressees)
        offices = {diary.lead(address) for address in paper.withdraws}
        diary.partial |= {(office, name) for office in offices if diary.is_wanted(office)}
        self.is_urgent |= is_urgent
        if is_delayed:
            self._delayed = name, self.now
        else:
            self._submit_paper(name, self.now)
            self._validate_delayed()
        return True

    def send_to_group(self) -> bool:
        """Send the letter, and whatever else is for both A and B, to their group."""
        if self.diary.sent:
            return False
        self.uses_group = True
        return self.send(LETTER)

    def send_after_recall(self) -> bool:
        """Recall the letter from A before the axis has carried it, and then send it."""
        if self.diary.sent:
            return False
        self.diary.sent["recall A"] = "A"
        self._submit_paper("recall A", self.now)
        self.now += timedelta(seconds=1)
        return self.send(LETTER)

    def resend(self, name: str) -> bool:
        """Submit the same file again, which may cancel a recall or renew a withdrawal."""
        diary, paper = self.diary, PAPERS[name]
        if name not in diary.sent or self._is_open(name):
            return False
        self._submit_paper(name, self.now)
        if "recall revision" in diary.sent and (name in UPDATES or paper.about != LETTER):
            diary.recalled = None
        wanted = {address for address, wish in diary.wishes.items() if wish}
        is_new = name in diary.unrepeated and name not in FILES  # a change from another system
        if is_new:
            diary.note_inheritance(name)
        for address, wish in diary.wishes.items():
            last = diary.decisions[address][-1]
            if is_new and address in diary.list_withdrawn(name):
                diary.decide(address, Decision(name, gives=False))
            elif is_new and address in diary.list_given(name):
                diary.decide(address, Decision(name, gives=True))
            elif self._renews_withdrawal(name, address) if wish else self._cancels(name, address):
                diary.decide(address, Decision(name, gives=not wish, is_repeated=True))
            if diary.decisions[address][-1] is not last and not diary.wishes[address]:
                diary.forget_answer(diary.lead(address), name)
                diary.relisted |= diary.seen & {(address, name)}
            if paper.text and name in diary.offered[address]:
                diary.repeated |= {(address, name)}
        diary.note_restored({a for a, wish in diary.wishes.items() if wish} - wanted)
        diary.unrepeated -= {name}
        return True

    def _is_open(self, name: str) -> bool:
        """Return whether the diary cannot tell what a resubmission means."""
        diary = self.diary
        if PAPERS[name].about != LETTER:
            return diary.recalled is None
        for address in (a for a, wish in diary.wishes.items() if PAPERS[name].text and not wish):
            office = diary.lead(address)
            # The operator's acts decide which text an added office has been sent.
            if address not in diary.sent[name] and (
                diary.blocked or "give up" in diary.acts or diary.recalled is None
            ):
                return True
            # A download counts only while its system can still confirm it.
            listed = {
                self._describe(d) for d in self.axis.list_deliveries() if d.state == "fetched"
            }
            unsure = {
                c.paper for c in diary.list_copies(office) if not (c.is_stored or c in listed)
            }
            has_returned = diary.get_word(office, LETTER) == "02" and not diary.is_reorganised
            if name in unsure or (diary.is_doubtful(office) and not has_returned):
                return True
            # An agreement counts only if the office had something to give back for this address.
            has_agreed = any(diary.get_word(office, other) == "15" for other in WITHDRAWALS)
            has_agreed |= bool(diary.agreed)
            has_text = any(diary.has_seen(office, other) for other in PAPERS if PAPERS[other].text)
            is_plain = diary.successor == "A" and not self._cancels(name, address)
            if has_agreed and has_text and (diary.is_doubtful(office) or not is_plain):
                return True
        return False

    def _cancels(self, name: str, address: str) -> bool:
        """Return whether a resubmitted text cancels the withdrawals from an address.

        It overrides no removal, and no recall from an office that has the file or its
        replacement, or that has agreed.
        """
        diary, office = self.diary, self.diary.lead(address)
        withdrawals = diary.list_standing_withdrawals(address)
        is_removed = any(w in UPDATES or PAPERS[w].about != LETTER for w in withdrawals)
        is_removed |= address in PAPERS[name].withdraws
        if is_removed or not (PAPERS[name].text and name in diary.offered[address]):
            return False
        has_text = any(copy.paper in {name, "replace"} for copy in diary.list_copies(office))
        # An earlier withdrawal may have made way for another text.
        if diary.list_equal(name).isdisjoint(diary.meant[address]):
            later = list(diary.sent)[list(diary.sent).index(name) :]
            withdrawals += [
                d.paper for d in diary.decisions[address] if not d.gives and d.paper in later
            ]
        has_agreed = office == diary.lead("A") and not diary.agreed.isdisjoint(withdrawals)
        return not (has_text or has_agreed)

    def _renews_withdrawal(self, name: str, address: str) -> bool:
        """Return whether a resubmitted withdrawal applies again. It spares a later text."""
        decisions = self.diary.decisions[address]
        own = [index for index, d in enumerate(decisions) if d.paper == name and not d.gives]
        is_early = name == next(iter(self.diary.sent))  # it has preceded the letter
        return (
            bool(own)
            and not is_early
            and not any(
                d.gives and PAPERS[d.paper].text and not d.is_repeated for d in decisions[own[0] :]
            )
        )

    def repair(self) -> bool:
        """Submit all papers as repairs, the newest first. This is no decision of the sender."""
        if "next system" in self.diary.acts:
            return False  # a system repairs only its own packages
        before = set(self.axis.list_deliveries())
        for name in reversed(self.diary.sent):
            self._submit_paper(name, self.now, is_repair=True)
        require(
            set(self.axis.list_deliveries()) == before,
            DeliveryInvariant.ONCE,
            "a repair changes a delivery",
        )
        return True

    def resend_from_next_system(self) -> bool:
        """Let the sender change its system, which submits the letter again."""
        if not self._act("next system", partial(self._connect, "system-next", "S")):
            return False
        diary = self.diary
        diary.unrepeated = frozenset(diary.sent)
        for address in diary.offered:
            diary.offered[address] = frozenset(n for n in diary.sent if address in diary.sent[n])
        return self.resend(LETTER)

    def _choose_addressees(self, name: str) -> str:
        """Return whom a careful clerk addresses, or nobody if the paper makes no sense now."""
        diary, paper = self.diary, PAPERS[name]
        wanted = {address for address, wish in diary.wishes.items() if wish}
        if "replace" in diary.sent or ("redirect" in diary.acts and paper.gives):
            return ""
        if paper.about in UPDATES and "add A" in diary.sent and diary.repeated:
            return ""  # without the addition, a resubmission might have overridden a recall
        if paper.to:  # these addressees are fixed, even after a withdrawal
            is_early = name == "take back A again" and "take back A" not in diary.sent
            is_sensible = wanted & set(paper.withdraws) and not wanted & set(paper.gives)
            return paper.to if paper.text or (is_sensible and not is_early) else ""
        if name in FILES:  # it would leave an added office with the former text
            return "" if "C" in diary.wishes and "rewrite" in {name, *diary.sent} else paper.gives
        is_idle = wanted & set(paper.gives) or (paper.withdraws and not wanted & {*paper.withdraws})
        if paper.about not in diary.sent or is_idle:
            return ""
        if name in UPDATES or name == "replace":
            return "".join(sorted(wanted - set(paper.withdraws)))
        return "".join(sorted(wanted & set(paper.withdraws or diary.sent[paper.about])))

    def _validate_delayed(self) -> None:
        if self._delayed:
            delayed, self._delayed = self._delayed, None
            self.now += timedelta(seconds=1)
            self._submit_paper(*delayed)

    def _submit_paper(self, name: str, received_at: datetime, *, is_repair: bool = False) -> None:
        is_urgent = self.is_urgent and name in FILES
        addressees = self.diary.sent[name].replace("AB", "G" if self.uses_group else "AB")
        inspection = inspect_paper(name, addressees, is_urgent=is_urgent)
        refusal = self._submit("S", name, inspection, received_at, is_repair=is_repair)
        is_sound = refusal in {None, "change.content-purged"} or (
            PAPERS[name].kind is None and self._delayed
        )
        require(
            is_sound, DeliveryInvariant.ABLE_TO_ACT, f"a sound package is refused with {refusal}"
        )
        if refusal:
            raise ImpossibleEventError
