"""Convert the spool's jobs and deliveries to the value types of the VXP API."""

from __future__ import annotations

from datetime import datetime
from typing import Final
from uuid import UUID

import msgspec

from adapters.agent.spool import Delivery, Job, StaffNote
from adapters.client import Delivery as Announced
from adapters.peer.refusals import is_about_bytes
from adapters.vxp.backend import RecipientState, SentPackage, WaitingDelivery
from adapters.vxp.codes import ClientError, number_of, written
from adapters.vxp.kinds import type_of
from axis.delivery.states import State
from axis.errors import Fault, Refusal
from axis.structs import ready

#: Maps the local state of a delivery that was offered to the eOffice to its public state.
_STATES: Final = {
    "offered": State.ROUTED,
    "agreed": State.CONFIRMED,
    "confirmed": State.CONFIRMED,
    "stored": State.CONFIRMED,
    "done": State.CONFIRMED,
    "declined": State.REFUSED,
    "refused": State.REFUSED,
}
SEEN: Final = frozenset(_STATES)
#: States in which the body of a delivery is still available.
GIVEN: Final = frozenset({"offered", "agreed", "confirmed", "stored"})

_WAITS: Final = {
    "taken": "Đang chờ ký và gửi lên trục",
    "ready": "Đã ký, đang chờ gửi lên trục",
}


def state_of(delivery: Delivery) -> State:
    """Return the state of a delivery as the eOffice sees it."""
    if delivery.state == "offered" and delivery.given_at is not None:
        return State.FETCHED
    return _STATES[delivery.state]


def waiting_delivery(delivery: Delivery, note: str | None = None) -> WaitingDelivery:
    """Convert a spooled delivery to the VXP API's pending delivery type."""
    facts = msgspec.convert(delivery.facts, ready(Announced), strict=False)
    given_at = datetime.fromisoformat(delivery.given_at) if delivery.given_at else None
    assert facts.routed_at is not None  # noqa: S101  the axis always sends it
    return WaitingDelivery(
        delivery_id=facts.delivery_id,
        kind=type_of(facts.kind),
        sender=facts.sender or "",
        address=facts.address,
        state=state_of(delivery),
        routed_at=facts.routed_at,
        fetched_at=given_at,
        note=note,
    )


def sent_package(job: Job) -> SentPackage:
    """Convert a send job to the VXP API's sent package type."""
    at = datetime.fromisoformat(job.made_at)
    refused = error_of(job)
    pending_reason = None
    if refused is None and job.package_id is None:
        pending_reason = _WAITS.get(job.state, "")
        if job.told is not None:
            pending_reason += f": {job.told.text} [{job.told.code}]"
    return SentPackage(
        package_id=UUID(job.id),
        kind=job.about.get("kind"),
        sender=job.about.get("sender", ""),
        subject=job.about.get("subject", ""),
        sign=job.about.get("sign", ""),
        received_at=at,
        at=at,
        waits=pending_reason,
        refused=refused,
        recipients=[
            RecipientState(
                delivery_id=UUID(recipient["delivery_id"]),
                address=recipient["address"],
                state=State(recipient["state"]),
                reason=recipient.get("reason"),
                why=recipient.get("why"),
                status_code=recipient["status_code"],
                confirmed_at=(
                    datetime.fromisoformat(recipient["confirmed_at"])
                    if recipient["confirmed_at"]
                    else None
                ),
            )
            for recipient in job.recipients
        ],
    )


def error_of(job: Job) -> ClientError | None:
    """Return the VXP error of a permanently refused job, or None."""
    has_ended = job.state == "refused" or (job.state == "done" and job.package_id is None)
    return _client_error(job.told) if has_ended and job.told is not None else None


def may_pass_now(job: Job) -> bool:
    """Return whether a job was refused for a reason that may have been resolved since."""
    has_ended = job.state == "done" and job.package_id is None
    return has_ended and job.told is not None and not is_about_bytes(job.told.code)


def _client_error(told: StaffNote) -> ClientError:
    number = number_of(Refusal(code=told.code, fault=Fault.INPUT))
    return ClientError(number, written([told.text, *told.more], told.hint, told.code))
