"""The mailbox and the axis derive the same recall state from random histories.

A recall does not tell its recipient whether the axis expects an answer. The histories therefore
omit a recall of a document that is already recalled, or whose second arrival is still waiting.
"""

from __future__ import annotations

from random import Random
from uuid import UUID

import pytest
from msgspec import structs

from adapters.agent.spool import SpooledDelivery
from adapters.agent.web.progress import (
    derive_recall_state,
    get_incoming_state,
    list_allowed_statuses,
)
from axis.delivery.document_state import ReceptionState
from axis.delivery.model.status_rules import STOPPING_CHANGE_KINDS, ChangeOutcome
from axis.envelope.values import BusinessInfo, BusinessType, ReplacementInfo
from axis.services.documents.reading import read_document_states
from axis.store.engine import transaction
from tests.adapters.agent.exchanges import list_entries, report, send_all
from tests.support.agent import Office, states
from tests.support.documents import G22, H14, document, package
from tests.support.running_axis import Running

SYSTEMS = {G22: "vpcp", H14: "khac"}
RECEPTIONS = {"02": "returned", "recalled": "recalled"}
#: The histories that every run includes. Each step is a method of ``History``.
KNOWN_HISTORIES = (
    "recall fetch resend",
    "fetch recall fetch agree resend recall fetch",
    "fetch register recall recall fetch decline recall fetch agree",
    "namesake fetch update recall replace decline recall_namesake agree",
    "give_back recall resend agree",
    "fetch update give_back recall agree",
)
STEPS = (
    *("recall", "fetch") * 3,
    *("agree", "decline") * 2,
    *("register", "give_back", "resend", "update", "replace", "namesake", "recall_namesake"),
)


class History:
    """A document, and its namesake from another sender, on their way to one office."""

    def __init__(self, world: Running, office: Office, number: int) -> None:
        self.world, self.office, self.letter = world, office, document(number)
        self.sent: dict[str, UUID] = {}  #: the first package of each sender
        self.steps: list[str] = []
        self.original = self.submit(G22)

    def submit(self, sender: str, signed: bytes | None = None, **changes) -> bytes:
        own = document(sender=sender).sender
        envelope = structs.replace(self.letter, sender=own, **changes)
        signed = signed or self.world.axis.sign(sender, package(envelope))
        with self.world.client(SYSTEMS[sender]) as client:
            self.sent.setdefault(sender, client.submit(signed).package_id)
        return signed

    def change(self, sender: str, kind: BusinessType) -> None:
        name, reason = self.letter.document_id, f"lần {len(self.steps)}"
        self.submit(sender, business=BusinessInfo(doc_type=kind, document_id=name, reason=reason))

    def recall(self) -> None:
        if self.read_axis()[G22][0] != "recalled":
            self.change(G22, BusinessType.RECALL)

    def update(self) -> None:
        self.change(G22, BusinessType.UPDATE)

    def replace(self) -> None:
        new = document(f"{self.letter.code.number}{len(self.steps):03}")
        replaced = (ReplacementInfo(document_id=self.letter.document_id),)
        business = BusinessInfo(doc_type=BusinessType.REPLACE, replacements=replaced)
        self.submit(G22, code=new.code, document_id=new.document_id, business=business)

    def resend(self) -> None:
        self.submit(G22, self.original)
        self.fetch()

    def namesake(self) -> None:
        if H14 not in self.sent:
            self.submit(H14)

    def recall_namesake(self) -> None:
        if H14 in self.sent:
            self.change(H14, BusinessType.RECALL)

    def fetch(self) -> None:
        with self.world.client("nghean") as client:
            self.office.take(
                until=lambda: not client.waiting().items and set(states(self.office)) <= {"done"}
            )
        send_all(self.office)

    def list_entries(self, action: str) -> list:
        return [
            entry
            for entry in list_entries(self.office)
            if (entry.summary.action, entry.summary.sign) == (action, self.letter.code.sign)
        ]

    def report(self, action: str, code: str) -> None:
        """Report a status about the latest entry for which the mailbox offers it."""
        self.fetch()
        with self.office.open_spool() as spool:
            entries = self.list_entries(action)
            offered = [e for e in entries if code in list_allowed_statuses(spool, e)][-1:]
            folders = [spool.find(SpooledDelivery, e.delivery_id).target for e in offered]
        for folder in folders:
            report(self.office, self.office.home / "inbox" / folder, code)

    def agree(self) -> None:
        self.report("recall", "15")

    def decline(self) -> None:
        self.report("recall", "16")

    def register(self) -> None:
        self.report("new", "03")

    def give_back(self) -> None:
        self.report("new", "02")

    def read_axis(self) -> dict[str, tuple[str, str]]:
        """Return by sender the state of the recall, and whether the office has the document."""
        with transaction(self.world.axis.engine) as connection:
            found = read_document_states(connection, list(self.sent.values()))
        derived = {}
        for sender, package_id in self.sent.items():
            (recipient,) = found[package_id].recipients
            outcomes = {
                request.outcome
                for request in recipient.requests
                if request.kind in STOPPING_CHANGE_KINDS and not request.is_overridden
            }
            recall = "recall-pending" if ChangeOutcome.PENDING in outcomes else ""
            if recipient.reception is ReceptionState.RECALLED or (
                recipient.reception is ReceptionState.RETURNED and ChangeOutcome.AGREED in outcomes
            ):
                recall = "recalled"
            derived[sender] = recall, recipient.reception.value
        return derived

    def read_mailbox(self) -> dict[str, tuple[str, str]]:
        """Return the same for the latest arrival of each sender's document."""
        derived = dict.fromkeys(self.sent, ("recalled", "recalled"))  # stopped before it arrived
        with self.office.open_spool() as spool:
            for entry in list_entries(self.office):
                if entry.is_document and entry.summary.sign == self.letter.code.sign:
                    state = RECEPTIONS.get(get_incoming_state(spool, entry), "received")
                    derived[entry.summary.sender.code] = derive_recall_state(spool, entry), state
        return derived

    def run(self, steps: list[str]) -> None:
        for step in [*steps, "fetch"]:
            self.steps.append(step)
            getattr(self, step)()
            if step in ("fetch", "resend", "agree", "decline", "register", "give_back"):
                assert self.read_mailbox() == self.read_axis(), " ".join(self.steps)


@pytest.mark.slow
@pytest.mark.system
def test_known_histories_have_one_recall_state(world, receiver):
    for number, steps in enumerate(KNOWN_HISTORIES, 1):
        History(world, receiver, number).run(steps.split())


@pytest.mark.slow_after(1)
@pytest.mark.system
@pytest.mark.parametrize("seed", range(25))
def test_random_histories_have_one_recall_state(world, receiver, seed):
    chance = Random(seed)
    History(world, receiver, 1).run(["fetch"] * (seed % 4 > 0) + chance.choices(STEPS, k=10))
