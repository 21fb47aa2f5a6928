"""Use ledger receipts to prove why a delivery goes to an office that was not addressed.

A sender signs the offices that it addresses. The package itself does not show that an administrator
redirected the delivery, that a successor receives it for a closed office, that an update added an
office, or that a recall follows its document. The axis records these cases in the ledger, whose
entries are public and cannot be withdrawn.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from axis.ledger.events import RECEIVER_ADDED, RECEIVER_FACT, RECEIVER_HOLDER, LedgerEvent
from axis.ledger.receipt import VerifiedReceipt

#: Events whose receipts are needed to prove a redirection. The receipt of our own fetch is not.
ROUTING_EVENTS: Final = frozenset(
    event.value
    for event in (
        LedgerEvent.SUBMISSION_ACCEPTANCE,
        LedgerEvent.CONTENT_CONSIGNMENT,
        LedgerEvent.CONSIGNMENT_HELD,
        LedgerEvent.CONSIGNMENT_RELEASED,
        LedgerEvent.CONSIGNMENT_REDIRECTED,
    )
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ProvenRedirection:
    """Ledger evidence that a package was rerouted from its addressee to another office."""

    written: str  #: the office that the sender addressed
    served: str  #: the office that receives it
    at: str  #: when it was decided, as in the ledger entry
    who: str | None = None  #: the user who redirected it, or None if it was not redirected
    why: str | None = None  #: reason given by that person
    #: ``added`` by an update, or ``holder`` of the document that the package is about
    receiver: str | None = None

    @property
    def is_redirected(self) -> bool:
        """Whether an administrator redirected the delivery."""
        return self.who is not None


def find_proven_redirection(
    receipts: Iterable[VerifiedReceipt],
    *,
    delivery_id: UUID,
    address: str,
    named: Collection[str],
    offices: Collection[str],
) -> ProvenRedirection | None:
    """Return a delivery's redirection, or None if the ledger does not fully prove it.

    Args:
        receipts: the delivery's receipts, verified and matched with the package.
        delivery_id: id of the delivery.
        address: the office that the axis states as its addressee.
        named: the offices that the sender addressed.
        offices: our offices' codes; if empty, any receiving office is accepted as ours.
    """
    known = list(receipts)
    # 1. From the receiving office to the delivery's address.
    served, at = address, ""
    if offices and address not in offices:
        redirection = next(
            (
                receipt
                for receipt in known
                if _is_routed_to_office(receipt, delivery_id, address, offices)
            ),
            None,
        )
        if redirection is None:
            return None
        served, at = redirection.values["served"], redirection.leaf.time
    # 2. From that address back over every redirection to an address that the sender signed, or
    #    that another package of the sender has made a receiver.
    unnamed = {
        receipt.values.get("to"): receipt for receipt in known if _get_receiver_reason(receipt)
    }
    steps = {receipt.values.get("served"): receipt for receipt in known if _is_redirection(receipt)}
    written, who, why = address, None, None
    while written not in named and written not in unnamed:
        step = steps.pop(written, None)
        if step is None:
            return None
        written = step.values["to"]
        at, who, why = step.leaf.time, step.values.get("who", ""), step.values.get("why")
    receiver = None
    if written not in named:
        receiver, at = _get_receiver_reason(unnamed[written]), at or unnamed[written].leaf.time
    return ProvenRedirection(
        written=written, served=served, at=at, who=who, why=why, receiver=receiver
    )


def _get_receiver_reason(receipt: VerifiedReceipt) -> str | None:
    """Return the recorded reason for delivering to an office that was not addressed.

    The result is None if the ledger entry gives no such reason.
    """
    reason = (receipt.leaf.facts or {}).get(RECEIVER_FACT)
    return str(reason) if reason in {RECEIVER_ADDED, RECEIVER_HOLDER} else None


def _is_routed_to_office(
    receipt: VerifiedReceipt, delivery_id: UUID, address: str, offices: Collection[str]
) -> bool:
    return (
        receipt.values.get("delivery") == str(delivery_id)
        and receipt.values.get("to") == address
        and receipt.values.get("served") in offices
        and receipt.leaf.event != LedgerEvent.CONSIGNMENT_REDIRECTED.value
    )


def _is_redirection(receipt: VerifiedReceipt) -> bool:
    event = receipt.leaf.event == LedgerEvent.CONSIGNMENT_REDIRECTED.value
    return event and "to" in receipt.values and "served" in receipt.values
