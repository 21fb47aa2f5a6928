"""Convert the spool's jobs and deliveries to the value types of the VXP API."""

from __future__ import annotations

from datetime import datetime
from typing import Final
from uuid import UUID

import msgspec

from adapters.agent.spool import SendJob, SpooledDelivery, StaffNote
from adapters.client import Delivery
from adapters.vxp.backend import RecipientState, VxpPendingDelivery, VxpSentPackage
from adapters.vxp.codes import VxpErrorInfo, format_error_desc, get_vxp_error_number
from adapters.vxp.kinds import get_type_or_default
from axis.delivery.refusals import is_permanent_refusal_code
from axis.delivery.transport.states import DeliveryState
from axis.errors import FaultCategory, Refusal
from axis.structs import prepare_struct_type
from axis.trust.weaknesses import describe_package_weakness

#: Maps the local state of a delivery that was offered to the eOffice to its public state.
_PUBLIC_STATES: Final = {
    "offered": DeliveryState.ROUTED,
    "agreed": DeliveryState.CONFIRMED,
    "confirmed": DeliveryState.CONFIRMED,
    "stored": DeliveryState.CONFIRMED,
    "done": DeliveryState.CONFIRMED,
    "declined": DeliveryState.REFUSED,
    "refused": DeliveryState.REFUSED,
}
VISIBLE_STATES: Final = frozenset(_PUBLIC_STATES)
#: States in which the body of a delivery is still available.
FETCHABLE_STATES: Final = frozenset({"offered", "agreed", "confirmed", "stored"})

_PENDING_TEXTS: Final = {
    "taken": "Đang chờ ký số và gửi lên Trục",
    "ready": "Đã ký số, đang chờ gửi lên Trục",
}


def get_visible_state(delivery: SpooledDelivery) -> DeliveryState:
    """Return the state of a delivery as the eOffice sees it."""
    if delivery.state == "offered" and delivery.given_at is not None:
        return DeliveryState.FETCHED
    return _PUBLIC_STATES[delivery.state]


def to_pending_delivery(delivery: SpooledDelivery, note: str | None = None) -> VxpPendingDelivery:
    """Convert a spooled delivery to the VXP API's pending delivery type."""
    facts = msgspec.convert(delivery.facts, prepare_struct_type(Delivery), strict=False)
    given_at = datetime.fromisoformat(delivery.given_at) if delivery.given_at else None
    assert facts.routed_at is not None  # noqa: S101  the axis always sends it
    return VxpPendingDelivery(
        delivery_id=facts.delivery_id,
        kind=get_type_or_default(facts.kind),
        sender=facts.sender or "",
        address=facts.address,
        state=get_visible_state(delivery),
        routed_at=facts.routed_at,
        fetched_at=given_at,
        note="; ".join(filter(None, (describe_package_weakness(facts.weak, "vi"), note))) or None,
    )


def to_sent_package(job: SendJob) -> VxpSentPackage:
    """Convert a send job to the VXP API's sent package type."""
    at = datetime.fromisoformat(job.made_at)
    refused = get_job_error(job)
    pending_reason = None
    if refused is None and job.package_id is None:
        pending_reason = _PENDING_TEXTS.get(job.state, "")
        if job.told is not None:
            pending_reason += f": {job.told.text} [{job.told.code}]"
    return VxpSentPackage(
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
                state=DeliveryState(recipient["state"]),
                reason=recipient.get("reason"),
                why=recipient.get("why"),
                doubt=recipient.get("doubt"),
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


def get_job_error(job: SendJob) -> VxpErrorInfo | None:
    """Return the VXP error of a permanently refused job, or None."""
    has_ended = job.state == "refused" or (job.state == "done" and job.package_id is None)
    return _note_to_vxp_error(job.told) if (has_ended or job.is_lost) and job.told else None


def can_resubmit_job(job: SendJob) -> bool:
    """Return whether a job was refused for a reason that may have been resolved since."""
    has_ended = job.state == "done" and (job.package_id is None or job.is_lost)
    return has_ended and job.told is not None and not is_permanent_refusal_code(job.told.code)


def _note_to_vxp_error(told: StaffNote) -> VxpErrorInfo:
    number = get_vxp_error_number(Refusal(code=told.code, fault=FaultCategory.INPUT))
    return VxpErrorInfo(number, format_error_desc([told.text, *told.more], told.hint, told.code))
