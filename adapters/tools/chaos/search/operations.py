"""Let the operator of a history act on deliveries and change the directory."""

from __future__ import annotations

from collections.abc import Collection
from datetime import timedelta
from functools import partial
from hashlib import sha256
from typing import Final

from adapters.tools.chaos.search.diary import Copy
from adapters.tools.chaos.search.papers import (
    CODES,
    LETTER,
    PAPERS,
)
from adapters.tools.chaos.search.scene import NAMES, Scene
from axis.delivery.transport.causes import QUARANTINED_CAUSE, QUEUE_CAUSES
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import FINAL_STATES, OperatorAction
from axis.directory import systems
from axis.directory.change import DirectoryChange
from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.succession import plan_reorganisation
from axis.directory.values import SuccessionKind, SystemState, to_micros

_LIFETIME: Final = timedelta(days=61)


class OperatorEvents(Scene):
    """The events of the operator. Each returns False if it is impossible now."""

    def intervene(self, action: OperatorAction) -> bool:
        """Apply an action to the first delivery to A that allows it, or release everything."""
        diary = self.diary
        rows = sorted(self.axis.list_deliveries(), key=lambda item: (item.routed_at, item.id))
        rows = [d for d in rows if d.state not in FINAL_STATES]
        if action is OperatorAction.RELEASE:
            rows = [d for d in rows if d.held_reason in {"by-operator", QUARANTINED_CAUSE}]
        else:
            rows = [d for d in rows if diary.lead(self._offices[d.office_id]) == diary.lead("A")][
                :1
            ]
        is_redirection = action is OperatorAction.REDIRECT
        if is_redirection:  # a clerk has mistyped the address, and the letter is still waiting
            is_plain = "C" not in diary.wishes and not diary.acts and diary.wishes["A"]
            is_unseen = not any(office == "A" for office, _ in diary.seen)
            rows = [d for d in rows if is_plain and is_unseen and NAMES[d.package_id] == LETTER]
        to = CODES["C"] if is_redirection else None
        request = ActionRequest(act=action, who="operator", why="search", to=to)
        if not (rows and self.axis.intervene(request, [d.id for d in rows], self.now)):
            return False
        if action is OperatorAction.GIVE_UP:
            diary.doubtful |= diary.relisted & {self._describe(rows[0])[:2]}
        if action is OperatorAction.GIVE_UP and rows[0].fetched_at:
            self._forget_downloads([self._describe(rows[0])])
        if action is OperatorAction.RELEASE:  # it takes a paused download to the successor
            paused = (self._describe(d) for d in rows if d.fetched_at)
            self._forget_downloads([c for c in paused if diary.lead(c.office) != c.office])
        diary.is_redirected |= is_redirection
        name = action.value.replace("-", " ")
        if action in {OperatorAction.REDIRECT, OperatorAction.GIVE_UP} and name not in diary.acts:
            diary.acts, diary.successor = (
                (*diary.acts, name),
                "C" if is_redirection else diary.successor,
            )
        return True

    def _forget_downloads(self, ended: Collection[Copy]) -> None:
        """Note that a download ends with its delivery, unless the system has stored it."""
        kept = (copy for copy in self.diary.copies if copy.is_stored or copy not in ended)
        self.diary.doubtful |= {(c.office, c.paper) for c in ended if not c.is_stored}
        self.diary.copies = tuple(kept)

    def change_queue(self, *, is_working: bool) -> bool:
        """Let the queue of A's first system reject the first notice, or accept notices again."""
        parked = [d for d in self.axis.list_deliveries() if d.held_reason in QUEUE_CAUSES]
        listed = [] if self.diary.acts or parked else self.axis.list_mailbox("system-a", self.now)
        for delivery in (chosen := parked if is_working else listed[:1]):
            self.axis.change_queue(delivery, self.now, is_working=is_working)
        return bool(chosen)

    def block(self, name: str) -> bool:
        """Block the attachment of a paper."""
        digest = sha256((PAPERS[name].text or "").encode()).digest()
        block = partial(self.axis.block, digest, self.now)
        if name not in self.diary.sent or not self._act(f"block {name}", block):
            return False
        self.diary.blocked |= {PAPERS[name].text or ""}
        for address in self.diary.list_wanted("C"):  # the others were sent every text
            self.diary.offer_current(address)
        return True

    def purge(self, name: str) -> bool:
        """Delete the content of a paper whose deliveries have all ended."""
        rows = [d for d in self.axis.list_deliveries() if NAMES[d.package_id] == name]
        if not rows or any(delivery.state not in FINAL_STATES for delivery in rows):
            return False
        return self._act(f"purge {name}", partial(self.axis.purge, rows[0].package_id, self.now))

    def expire(self) -> bool:
        """Let the lifetime of all unfinished deliveries pass."""

        def wait() -> None:
            self.now += _LIFETIME
            self.axis.expire(self.now)
            self._forget_downloads(self.diary.copies)

        is_waiting = any(d.state not in FINAL_STATES for d in self.axis.list_deliveries())
        return is_waiting and self._act("expire", wait)

    def reform(self, successors: str) -> bool:
        """Merge A into an office, or divide it. The first successor receives its documents."""
        if self._reform or self.uses_group or "redirect" in self.diary.acts:
            return False
        codes = [CODES[label] for label in successors]
        act = OfficeReorganisation(
            kind=SuccessionKind.SPLIT if codes[1:] else SuccessionKind.MERGE,
            old=(CODES["A"],),
            new=tuple(SuccessorOffice(code=code) for code in codes),
            default=codes[0] if codes[1:] else "",
            at=to_micros(self.now),
            legal_basis="search",
        )
        self._reform = plan_reorganisation(self.axis.directory, [act], source="search").change
        self.diary.successor = successors[0]
        return self._change_directory(f"reform {successors}", self._reform, "succession")

    def revoke(self) -> bool:
        """Revoke the merger or division, within the time in which the axis corrects deliveries."""
        if self._reform is None or {"revoke", "expire"} & set(self.diary.acts):
            return False
        last = self.diary.decisions["A"][-1]
        if last.paper in self.diary.inherited:
            return False  # the clerk would have gone on to address A, had it been a recipient
        self.diary.inherited = frozenset()
        diary = self.diary  # what the wrong office has got or answered is not judged afterwards
        if diary.is_doubtful(diary.successor):
            diary.doubtful |= {("A", LETTER)}
        wrong = {paper for office, paper in (*diary.seen, *diary.said) if office == diary.successor}
        diary.doubtful |= {(diary.successor, paper) for paper in wrong}
        diary.doubtful |= {
            ("A", name)
            for office, paper in diary.said
            if office == diary.successor
            for name in (paper, LETTER)
        }
        diary.relisted |= diary.seen & {("A", paper) for paper in wrong}
        diary.agreed -= {paper for paper in wrong if ("A", paper) not in diary.said}
        if diary.said.get((diary.successor, LETTER)) == "02":
            del diary.said[diary.successor, LETTER]
        diary.successor = "A"
        change = DirectoryChange(added=self._reform.retired, retired=self._reform.added)
        return self._change_directory("revoke", change, "revoke")

    def change_vendor(self) -> bool:
        """Give A a new system. The old one is switched off, but not yet closed."""
        connect = partial(self._connect, "system-new", "A")
        return self.diary.successor == "A" and self._act("new vendor", connect)

    def close_old_system(self) -> bool:
        """Close the former system of A."""
        if "new vendor" not in self.diary.acts or "close" in self.diary.acts:
            return False
        plan = systems.plan_system_update(self.axis.directory, "system-a", state=SystemState.CLOSED)
        return self._change_directory("close", plan.change, "system")

    def _change_directory(self, name: str, change: DirectoryChange, kind: str) -> bool:
        return self._act(name, partial(self.axis.change_directory, change, kind, self.now))
