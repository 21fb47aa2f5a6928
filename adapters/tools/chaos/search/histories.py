"""Let a sender, three offices and an operator act on an axis, and note what they do.

Each history starts with a letter to the offices A and B. In the name of an event, A is whoever now
receives for the address A. The scheduler finishes its work after each event.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Mapping
from copy import copy
from datetime import datetime, timedelta
from functools import partial
from hashlib import blake2b
from typing import Final
from uuid import UUID

from adapters.tools.chaos.search import oracle
from adapters.tools.chaos.search.offices import OfficeEvents
from adapters.tools.chaos.search.operations import OperatorEvents
from adapters.tools.chaos.search.oracle import ShownOffice, ShownRecipient, require
from adapters.tools.chaos.search.papers import (
    LETTER,
    PAPERS,
    WITHDRAWALS,
)
from adapters.tools.chaos.search.scene import LABELS, NAMES
from adapters.tools.chaos.search.sender import SenderEvents
from axis.delivery.document_state import derive_document_state
from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.transport.states import (
    FINAL_STATES,
    DeliveryEvent,
    DeliveryState,
    OperatorAction,
)

_EVENT_INTERVAL: Final = timedelta(minutes=5)  #: longer than every tolerance for clocks
_FINAL_EVENTS: Final = (
    "A takes",
    "close old system",
    "B takes",
    "C takes",
    "release",
    "queue works",
)
_MAX_FINAL_STEPS: Final = 200
_SYSTEMS: Final = ("system-a", "system-new", "system-b", "system-c")
_FAILED_STATES: Final = {DeliveryState.REFUSED, DeliveryState.EXPIRED, DeliveryState.UNDELIVERABLE}


class History(SenderEvents, OfficeEvents, OperatorEvents):
    """A sequence of events, which is observed for the oracle."""

    def fork(self) -> History:
        """Return an independent copy."""
        other = copy(self)
        other.axis, other.diary = self.axis.fork(), copy(self.diary)
        return other

    def apply(self, event: str) -> bool:
        """Let an event of :data:`EVENTS` happen, and check what appears in the mailboxes.

        Raises:
            BrokenInvariantError: the event breaks an invariant.
        """
        if not self.diary.sent and event not in OPENINGS:
            self.apply(LETTER)
        if self._delayed and event not in PAPERS:
            return False
        self.now += _EVENT_INTERVAL
        has_overtaken = self._delayed is not None
        if not EVENTS[event](self):
            return False
        if not event.endswith(("takes", "fetches")):
            at = self.now + timedelta(seconds=1)
            has_rested = self.axis.run_scheduler(at, after_revocation=event == "revoke")
            require(has_rested, DeliveryInvariant.REST, "the scheduler never comes to rest")
            self._check_mailboxes(event, has_overtaken=has_overtaken)
        return True

    def finish(self) -> None:
        """Release everything, let all offices empty their mailboxes, and judge the history."""
        self.now += _EVENT_INTERVAL
        if not self.diary.sent:
            self.apply(LETTER)
        if self._delayed:
            self._validate_delayed()
            self.axis.run_scheduler(self.now + timedelta(seconds=1))
            self._check_mailboxes("", has_overtaken=True)
        steps, before = 0, -1
        while steps > before:
            before = steps
            for event in _FINAL_EVENTS:
                while self.apply(event):
                    steps += 1
                    require(
                        steps < _MAX_FINAL_STEPS,
                        DeliveryInvariant.REST,
                        f"{event} can be repeated for ever",
                    )
        self._judge()

    def _check_mailboxes(self, event: str, *, has_overtaken: bool) -> None:
        diary, listed, stalled = self.diary, {}, {DeliveryState.HELD, DeliveryState.PARKED}
        # A package may follow an earlier one that has been set aside, or that has just ended.
        is_stalled = any(delivery.state in stalled for delivery in self.axis.list_deliveries())
        is_stalled |= has_overtaken  # or one that a late withdrawal has just stopped
        is_stalled |= event in {"release", "queue works", "expire", "give up"}
        for system_id in _SYSTEMS:
            ahead: list[str] = []
            for delivery in self.axis.list_mailbox(system_id, self.now):
                new, key = self._describe(delivery), (delivery.id, system_id)
                paper, listed[key] = PAPERS[new.paper], delivery.routed_at
                if key not in self._listed:
                    is_repeated = event == f"resend {new.paper}" or "next system" in diary.acts
                    is_asked = (
                        new.paper in WITHDRAWALS | {"replace", "add A", "add C"} and is_repeated
                    )
                    oracle.check_new_listing(diary, new, ahead, is_asked=is_asked or is_stalled)
                if paper.text and self._listed.get(key) != delivery.routed_at:
                    office = diary.get_successor(new.office)
                    diary.said = {
                        about: word
                        for about, word in diary.said.items()
                        if word != "02" or diary.get_successor(about[0]) != office
                    }
                ahead += [new.paper] * (delivery.state is not DeliveryState.FETCHED)
        self._listed = listed

    def _judge(self) -> None:
        """Give the oracle what the sender reads, in the terms of the diary."""
        (documents, document), diary = self._read_document(), self.diary
        state, deliveries = derive_document_state(documents, document), self.axis.list_deliveries()

        def find_office(office_id: str) -> str:
            return diary.get_successor(self._offices[office_id])

        unfinished = [d for d in deliveries if d.state not in FINAL_STATES]
        require(not unfinished, DeliveryInvariant.REST, "a delivery does not end")
        oracle.check_document(
            diary, NAMES[state.version.id], state.due_on.month if state.due_on else None
        )
        cancelled = set(state.packages) - set(state.in_force) if "give up" in diary.acts else ()
        for office in sorted({diary.lead(address) for address in diary.wishes}):
            recipients = [
                ShownRecipient(
                    is_wanted=r.is_wanted,
                    reception=r.reception.value,
                    version=NAMES[r.version.id] if r.version else None,
                    due_month=r.due_on.month if r.due_on else None,
                    status=r.status_code,
                )
                for r in state.recipients
                if find_office(r.office_id) == office
            ]
            requests = {
                (NAMES[request.package_id], request.outcome.value)
                for request in documents.iter_requests()
                if find_office(request.office_id) == office
                if request.answered_at or not request.cancelled_at
            }
            failed = {
                NAMES[d.package_id]
                for d in deliveries
                if (carrier := documents.get_carrier(d)).state in _FAILED_STATES
                if carrier.held_reason != "superseded"
                if office in {find_office(d.office_id), diary.lead(LABELS[d.address])}
                or documents.packages[d.package_id] in cancelled
            }
            oracle.check_office(diary, office, ShownOffice(recipients, requests, failed))

    def compute_key(self) -> bytes:
        """Hash the state. A time counts only by its place among those that rules compare it to."""
        documents, deliveries = self.axis.read(), self.axis.list_deliveries()
        packages = [p for p in documents.packages.values() if p.status_code not in {"03", "06"}]
        requests = list(documents.iter_requests())
        moments = {
            *self._times,
            *(p.received_at for p in packages),
            *(r.asked_at for r in requests),
        }
        times = sorted(moments.union(delivery.routed_at for delivery in deliveries))

        def rank(*values: datetime | None) -> list[object]:
            return [at and (bisect_left(times, at), at in times) for at in values]

        def number(*keys: UUID | None) -> list[int | None]:
            return [key.int if key else None for key in keys]

        facts = [
            *(
                [NAMES.get(p.id), p.status_code, number(p.about_delivery_id), rank(p.received_at)]
                for p in packages
            ),
            *(
                [
                    number(d.id, d.carried_by),
                    d.office_id,
                    d.system_id,
                    d.state,
                    d.held_reason,
                    d.status_code,
                    d.lane,
                    d.position,
                    rank(d.routed_at, d.fetched_at, d.confirmed_at, d.ended_at),
                ]
                for d in deliveries
            ),
            *(
                [
                    number(r.package_id, r.delivery_id),
                    r.office_id,
                    r.kind,
                    r.outcome,
                    rank(r.asked_at, r.answered_at, r.cancelled_at),
                ]
                for r in requests
            ),
            *(
                [key, address.code, [(k.int, rank(at)) for k, at in address.former_fetches]]
                for document in documents.documents.values()
                for key, recipient in document.recipients.items()
                for address in recipient.addresses
            ),
            *(
                [
                    s.package_id.int,
                    rank(s.at),
                    *map(sorted, (s.to, s.takes, s.stands_for)),
                    sorted(s.omits),
                ]
                for document in documents.documents.values()
                for s in document.statements
            ),
        ]
        notes = self.diary.get_key(), self.is_urgent, self.uses_group, bool(self._delayed)
        purged = sorted(number(*documents.purged), key=repr)
        state = sorted(map(repr, facts)), purged, notes, rank(*self._times)
        return blake2b(repr(state).encode(), digest_size=16).digest()


_FETCH, _CONFIRM = DeliveryEvent.FETCH, DeliveryEvent.CONFIRM

#: The ways in which a history can start. Without one of the others, the first is implied.
OPENINGS: Final = (LETTER, "urgent letter", "group letter", "delay letter", "letter after recall")

#: All events by name.
EVENTS: Final[Mapping[str, Callable[[History], bool]]] = {
    **{name: partial(History.send, name=name) for name in PAPERS},
    "urgent letter": partial(History.send, name=LETTER, is_urgent=True),
    "group letter": History.send_to_group,
    "letter after recall": History.send_after_recall,
    **{
        f"delay {name}": partial(History.send, name=name, is_delayed=True)
        for name in (LETTER, "revise", "recall A", "remove A", "take back A", "correct for A")
    },
    **{f"resend {name}": partial(History.resend, name=name) for name in PAPERS},
    "repair": History.repair,
    "resend from next system": History.resend_from_next_system,
    **{f"{key} takes": partial(lambda k, h: h.receive(k, _FETCH, _CONFIRM), key) for key in "ABC"},
    "A fetches": lambda history: history.receive("A", _FETCH),
    "A refuses": lambda history: history.receive("A", DeliveryEvent.REFUSE),
    "A returns": partial(History.report, code="02"),
    "A registers": partial(History.report, code="03"),
    "A finishes": partial(History.report, code="06"),
    "A agrees": partial(History.answer, code="15"),
    "A agrees about the letter": partial(History.answer, code="15", names_letter=True),
    "A gives it back": partial(History.answer, code="15", skips_updates=True),
    "A keeps it": partial(History.answer, code="16", skips_updates=True),
    "A declines": partial(History.answer, code="16"),
    **{
        action.value.replace("-", " "): partial(History.intervene, action=action)
        for action in OperatorAction
    },
    **{f"block {name}": partial(History.block, name=name) for name in (LETTER, "revise")},
    "purge revise": partial(History.purge, name="revise"),
    "queue fails": partial(History.change_queue, is_working=False),
    "queue works": partial(History.change_queue, is_working=True),
    "expire": History.expire,
    "merge A into B": partial(History.reform, successors="B"),
    "merge A into C": partial(History.reform, successors="C"),
    "split A": partial(History.reform, successors="CB"),
    "revoke": History.revoke,
    "new vendor": History.change_vendor,
    "close old system": History.close_old_system,
}
