"""Let the offices of a history fetch, refuse and answer what they are sent."""

from __future__ import annotations

from adapters.tools.chaos.search import oracle
from adapters.tools.chaos.search.diary import Copy
from adapters.tools.chaos.search.oracle import require
from adapters.tools.chaos.search.papers import (
    FILES,
    LETTER,
    NAMESAKES,
    PAPERS,
    UPDATES,
    WITHDRAWALS,
    inspect_status,
)
from adapters.tools.chaos.search.scene import Scene
from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.transport.states import DeliveryEvent, DeliveryState


class OfficeEvents(Scene):
    """The events of the offices. Each returns False if it is impossible now."""

    def receive(self, address: str, *steps: DeliveryEvent) -> bool:
        """Let an office's present system work on the first item of its mailbox."""
        diary, office = self.diary, self.diary.lead(address)
        system = self.axis.directory.get_office_system(self._office_ids[office], self.now)
        listed = self.axis.list_mailbox(system.system_id, self.now) if system else []
        if not listed and address == "A":  # a closed office's system finishes what it has fetched
            former = "system-new" if "new vendor" in diary.acts else "system-a"
            listed = self.axis.list_mailbox(former, self.now)
        is_fetched = bool(listed) and listed[0].state is DeliveryState.FETCHED
        if not listed or (is_fetched and steps == (DeliveryEvent.FETCH,)):
            return False
        new = self._describe(listed[0])
        known = [c for c in diary.copies if c._replace(is_stored=False) == new]
        if DeliveryEvent.REFUSE in steps:
            diary.copies = tuple(c for c in diary.copies if c not in known)
            diary.doubtful |= {(c.office, c.paper) for c in known if c.is_stored}
        elif is_fetched:
            diary.copies = tuple(
                c._replace(is_stored=True) if c in known else c for c in diary.copies
            )
        else:
            self._note_download(new, known, is_stored=DeliveryEvent.CONFIRM in steps)
        for step in steps:
            self.axis.take_step(listed[0], step, self.now)
        if steps != (DeliveryEvent.FETCH,):
            self._listed = {key: at for key, at in self._listed.items() if key[0] != listed[0].id}
        return True

    def _note_download(self, new: Copy, known: list[Copy], *, is_stored: bool) -> None:
        diary, key = self.diary, (new.office, new.paper)
        oracle.check_download(diary, new)
        is_stored |= any(copy.is_stored for copy in known)
        diary.copies = (
            *(c for c in diary.copies if c not in known),
            new._replace(is_stored=is_stored),
        )
        diary.seen |= {key}
        diary.asked_back -= {key}
        if is_stored:
            diary.relisted -= {key, *((o, new.paper) for o in "ABC" if diary.lead(o) == new.office)}
        if new.paper in WITHDRAWALS:
            had = diary.list_copies(diary.get_successor(new.office))
            diary.asked_back |= {(c.office, c.paper) for c in had if c.paper != new.paper}
        if new.paper not in FILES:
            diary.forget_answer(*key)
        if diary.said.get((new.office, LETTER)) == "02":
            self._return_letter(diary.lead(new.office))

    def _return_letter(self, office: str) -> None:
        """Note that an office has returned the document, with all versions sent up to then."""
        texts = {name for name in self.diary.sent if PAPERS[name].text}
        self.diary.give_back(office, texts)
        self.diary.doubtful |= {(office, name) for name in texts}

    def report(self, code: str) -> bool:
        """Let A report its progress with the letter."""
        diary, office = self.diary, self.diary.lead("A")
        previous = {"06": "03"}.get(code)
        if not diary.has_letter(office) or diary.get_word(office, LETTER) != previous:
            return False
        if code == "02" and diary.is_doubtful(office, LETTER) and "revoke" in diary.acts:
            return False  # its former successor may have registered the letter for it
        if diary.is_doubtful(office, LETTER) and diary.agreed:
            return False  # it may have given the letter back
        self._submit_status(office, code, LETTER, LETTER)
        own = [c for c in diary.list_copies(office) if c.office == office and c.paper in FILES]
        if code == "02" and not own and diary.wishes.get(office):
            # It has returned the copy of its predecessor, and its own is still to come.
            diary.said["A", LETTER] = diary.said.pop((office, LETTER))
        if code == "02":
            self._return_letter(office)
        else:  # it may have registered a text that its system has not confirmed
            unsure = [c for c in diary.list_copies(office) if not c.is_stored]
            unsure = [c for c in unsure if c.paper in NAMESAKES and PAPERS[c.paper].text]
            diary.doubtful |= {(office, copy.paper) for copy in unsure}
            diary.copies = tuple(
                c._replace(is_stored=True) if c in unsure else c for c in diary.copies
            )
        return True

    def answer(self, code: str, *, names_letter: bool = False, skips_updates: bool = False) -> bool:
        """Let A answer the oldest change that it has stored and not answered.

        With ``skips_updates``, its system answers only withdrawals, and merely labels updates.
        """
        diary, office = self.diary, self.diary.lead("A")
        copies = [copy.paper for copy in diary.list_copies(office)]
        changes = [p for p in dict.fromkeys(copies) if p not in FILES]
        changes = [p for p in changes if not diary.get_word(office, p)]
        if skips_updates:
            # Only a withdrawal that asks for something is preferred to a replacement.
            last = max(
                (i for i, p in enumerate(diary.sent) if p in changes and p in WITHDRAWALS),
                default=0,
            )
            texts = [p for p in list(diary.sent)[:last] if p in copies and PAPERS[p].text]
            is_asked = any((office, p) in diary.asked_back for p in texts)
            is_rival = "replace" in changes and not (is_asked and not diary.is_wanted(office))
            # If it asks for nothing, the answer is taken to be about an update.
            is_asked &= office == "A" and diary.declined.isdisjoint(changes)
            is_rival |= not is_asked and any("A" not in PAPERS[p].withdraws for p in changes)
            changes = [p for p in changes if "A" in PAPERS[p].withdraws and not is_rival]
        about = next((paper for paper in changes if paper in diary.list_stored(office)), None)
        names_letter |= about in NAMESAKES
        # A change that the system has refused after an earlier download may be meant as well.
        others = [p for p in diary.sent if diary.has_seen(office, p) and p not in {*FILES, *copies}]
        others = [p for p in others if not diary.get_word(office, p)]
        if about is None or (office, about) in {(diary.lead(o), p) for o, p in diary.relisted}:
            return False  # it answers when it has downloaded the change again
        if names_letter and len(changes + others) > 1:
            return False
        is_first_text = not any(PAPERS[name].text for name in copies[: copies.index(about)])
        if (
            about in UPDATES
            and is_first_text
            and any(diary.has_seen(office, p) for p in set(diary.sent) - FILES - {about})
        ):
            return (
                False  # the update asks for nothing, so the answer would count for another change
            )
        if not self._submit_status(office, code, about, LETTER if names_letter else about):
            return False
        had = copies[: copies.index(about)]
        had += [LETTER] * (diary.is_doubtful(office, LETTER) and diary.has_seen(office, LETTER))
        had = [name for name in had if name in diary.offered["A"] and not PAPERS[name].withdraws]
        settled = {about, *diary.list_standing_withdrawals("A")}  # one answer settles all
        if code == "16" and PAPERS[about].withdraws:
            diary.declined |= WITHDRAWALS.intersection(diary.sent)
        elif about in diary.declined:  # its first answer may stand
            diary.doubtful |= {(office, paper) for paper in copies}
            return True
        elif PAPERS[about].withdraws and any(PAPERS[name].text for name in had):
            diary.agreed |= settled
        later = list(diary.sent)[list(diary.sent).index(about) :]
        earlier = set(copies[: copies.index(about)]) & (FILES.difference(later) | UPDATES)
        if code == "15" and (PAPERS[about].withdraws or about == "recall revision"):
            named = PAPERS[about].withdraws if about in UPDATES else diary.sent[about]
            is_whole = diary.list_addresses(office) <= set(named)
            is_whole &= office == "A" or about in diary.list_standing_withdrawals("A")
            is_whole &= not (PAPERS[about].text and diary.is_wanted(office))  # it keeps the text
            returned = earlier if is_whole and diary.withdraws(about, office) else set()
            if about == "recall revision":
                returned = (
                    earlier & set(list(diary.sent)[list(diary.sent).index("revise") :]) - FILES
                )
            diary.doubtful |= {(office, paper) for paper in set(copies) - returned - {about}}
            diary.doubtful |= {(office, about)} if PAPERS[about].text else set()
            diary.give_back(office, returned, copies.index(about))
        return True

    def _submit_status(self, office: str, code: str, about: str, named: str) -> bool:
        inspection = inspect_status(code, named, office)
        refusal = self._submit(office, f"status {self.now}", inspection, self.now)
        # One answer settles several recalls, so the opposite answer to the next one is refused.
        is_settled = refusal == "status.answered-before" and bool(
            PAPERS[about].withdraws or self.diary.is_doubtful(office, about)
        )
        require(
            is_settled or not refusal,
            DeliveryInvariant.ABLE_TO_ACT,
            f"status {code} is refused with {refusal}",
        )
        self.diary.said[office, about] = code
        return not refusal
