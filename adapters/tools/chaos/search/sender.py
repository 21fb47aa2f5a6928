"""Let the sender of a history send, change and resubmit its letter."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta
from functools import partial

from adapters.tools.chaos.search.oracle import require
from adapters.tools.chaos.search.papers import (
    CODES,
    FILES,
    LETTER,
    PAPERS,
    UPDATES,
    inspect_paper,
)
from adapters.tools.chaos.search.scene import ImpossibleEventError, Scene


class SenderEvents(Scene):
    """The events of the sender. Each returns False if it would make no sense now."""

    def send(self, name: str, *, is_delayed: bool = False, is_urgent: bool = False) -> bool:
        """Send a paper for the first time. A delayed paper is validated after the next one."""
        diary, paper = self.diary, PAPERS[name]
        if name in diary.sent or not (addressees := self._choose_addressees(name)):
            return False
        diary.sent[name], self.is_urgent = addressees, self.is_urgent or is_urgent
        if is_delayed:
            self._delayed = name, self.now
        else:
            self._submit_paper(name, self.now)
            self._validate_delayed()
        diary.wishes |= dict.fromkeys(paper.gives, True)
        self._note_withdrawal(name, {key: False for key in paper.withdraws if key in diary.wishes})
        if paper.about != LETTER and diary.recalled is not None:
            later = list(diary.sent)[list(diary.sent).index(paper.about) :]
            diary.recalled = UPDATES.intersection(later)
            self._read_wishes("".join(PAPERS[other].gives for other in diary.recalled))
        return True

    def send_after_recall(self) -> bool:
        """Recall the letter from A before the axis has carried it, and then send it."""
        if self.diary.sent:
            return False
        self.diary.sent["recall A"] = "A"
        self._submit_paper("recall A", self.now)
        self.now += timedelta(seconds=1)
        return self.send(LETTER)

    def resend(self, name: str) -> bool:
        """Submit the same file again. Whether that is a new decision, the sender must look up."""
        diary, paper = self.diary, PAPERS[name]
        if name not in diary.sent:
            return False
        self._submit_paper(name, self.now)
        if "recall revision" in diary.sent and (name in UPDATES or paper.about != LETTER):
            diary.recalled = None
        withdrawals = [other for other in diary.sent if "A" in PAPERS[other].withdraws]
        office = diary.lead("A")
        is_untouched = not any(diary.has_seen(office, other) for other in FILES | UPDATES)
        is_clear = name == LETTER and is_untouched and withdrawals == ["recall A"]
        is_clear &= (
            len(diary.sent.keys() & FILES) == 1 and not diary.acts and "replace" not in diary.sent
        )
        self._read_wishes(
            "".join(
                address
                for address, wish in diary.wishes.items()
                if (address in paper.withdraws or paper.about != LETTER if wish else paper.text)
                or ("next system" in diary.acts and address in paper.gives)
            )
        )
        if is_clear:
            diary.wishes["A"] = True
        return True

    def repair(self) -> bool:
        """Submit all papers as repairs, the newest first. This is no decision of the sender."""
        if "next system" in self.diary.acts:
            return False  # a system repairs only its own packages
        before = set(self.axis.list_deliveries())
        for name in reversed(self.diary.sent):
            self._submit_paper(name, self.now, is_repair=True)
        require(set(self.axis.list_deliveries()) == before, "once", "a repair changes a delivery")
        return True

    def resend_from_next_system(self) -> bool:
        """Let the sender change its system, which submits the letter again."""
        return self._act("next system", partial(self._connect, "system-next", "S")) and self.resend(
            LETTER
        )

    def _choose_addressees(self, name: str) -> str:
        """Return whom a careful clerk addresses, or nobody if the paper makes no sense now."""
        diary, paper = self.diary, PAPERS[name]
        wanted = {address for address, wish in diary.wishes.items() if wish}
        if "replace" in diary.sent or ("redirect" in diary.acts and paper.gives):
            return ""
        if name in FILES:  # it would leave an added office with the former text
            return "" if "C" in diary.wishes and "rewrite" in {name, *diary.sent} else paper.gives
        is_idle = wanted & set(paper.gives) or (paper.withdraws and not wanted & {*paper.withdraws})
        if paper.about not in diary.sent or is_idle:
            return ""
        if name in UPDATES or name == "replace":
            return "".join(sorted(wanted - set(paper.withdraws)))
        return "".join(sorted(wanted & set(paper.withdraws or diary.sent[paper.about])))

    def _note_withdrawal(self, name: str, wishes: Mapping[str, bool]) -> None:
        diary = self.diary
        diary.wishes |= wishes
        offices = {diary.lead(address) for address in PAPERS[name].withdraws}
        if wishes:
            diary.partial |= {(office, name) for office in offices if diary.is_wanted(office)}

    def _read_wishes(self, addresses: str) -> None:
        _, document = self._read_document()
        for address in addresses:
            code = CODES["C" if "redirect" in self.diary.acts and address == "A" else address]
            entries = (
                a for r in document.recipients.values() for a in r.addresses if a.code == code
            )
            self.diary.wishes[address] = any(entry.is_wanted for entry in entries)

    def _validate_delayed(self) -> None:
        if self._delayed:
            delayed, self._delayed = self._delayed, None
            self.now += timedelta(seconds=1)
            self._submit_paper(*delayed)

    def _submit_paper(self, name: str, received_at: datetime, *, is_repair: bool = False) -> None:
        is_urgent = self.is_urgent and name in FILES
        inspection = inspect_paper(name, self.diary.sent[name], is_urgent=is_urgent)
        refusal = self._submit("S", name, inspection, received_at, is_repair=is_repair)
        is_sound = refusal in {None, "change.content-purged"} or (
            name == "take back A" and self._delayed
        )
        require(is_sound, "able-to-act", f"a sound package is refused with {refusal}")
        if refusal:
            raise ImpossibleEventError
