"""Check the invariants of the axis against the records before and after one event.

Each function yields a description of every violation. Reports show the name of the function, with
spaces instead of underscores.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from datetime import timedelta
from typing import Final
from uuid import UUID

from adapters.tools.chaos.model import offices
from adapters.tools.chaos.model.change_invariants import (
    check_added_receivers,
    check_change_target,
    check_recall_coverage,
    check_recall_request_delivery,
    check_receiver_can_report,
)
from adapters.tools.chaos.model.country import NATIONAL_AXIS, PROVINCIAL_AXIS, SYSTEM_BY_OFFICE
from adapters.tools.chaos.model.events import TOWN_SYSTEM
from adapters.tools.chaos.model.moment import FETCHABLE_STATES, UNFINISHED_STATES, EventSnapshot
from adapters.tools.chaos.model.packages import GROUP_ADDRESS
from axis.delivery.causes import DELIVERY_CAUSES
from axis.delivery.lanes import PriorityLane
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import ChangeKind, ChangeOutcome
from axis.delivery.values import Delivery
from axis.envelope.values import BusinessType, DocumentEnvelope

LIFETIME_BY_LANE: Final = {
    PriorityLane.EXPRESS: timedelta(days=15),
    PriorityLane.NORMAL: timedelta(days=60),
}
MAX_CLOCK_SKEW: Final = timedelta(days=1)  #: how far a clock may be ahead or behind


InvariantCheck = Callable[[EventSnapshot], Iterator[str]]


def check_all_addressees_routed(moment: EventSnapshot) -> Iterator[str]:
    """Check that each addressee has a delivery, and that each failed delivery has a reason."""
    for axis, records in moment.after.items():
        for package in records.packages.values():
            envelope = moment.get_envelope(package)
            if not package.accepted or not isinstance(envelope, DocumentEnvelope):
                continue
            reached = {delivery.address for delivery in records.list_deliveries(package.id)}
            for address in envelope.addresses:
                is_here = axis == NATIONAL_AXIS or SYSTEM_BY_OFFICE.get(address, ("",))[0] == axis
                if is_here and address != GROUP_ADDRESS and address not in reached:
                    yield (
                        f"no delivery was recorded for recipient {address} of document "
                        f"{package.subject}"
                    )
        replaced = {delivery.redirect_of for delivery in records.deliveries.values()}
        for delivery in records.deliveries.values():
            has_ended = delivery.state not in UNFINISHED_STATES | {DeliveryState.CONFIRMED}
            if (has_ended or delivery.state in {DeliveryState.HELD, DeliveryState.PARKED}) and (
                delivery.held_reason not in DELIVERY_CAUSES
            ):
                state = delivery.state.value
                yield f"the delivery to {delivery.address} is {state}, but no reason is recorded"
            if delivery.state is DeliveryState.REDIRECTED and delivery.id not in replaced:
                yield (
                    f"the delivery to {delivery.address} was redirected, but no replacement "
                    "delivery exists"
                )


def check_no_duplicate_delivery(moment: EventSnapshot) -> Iterator[str]:
    """Check that confirmed deliveries stay confirmed and each address has one delivery.

    A delivery that the office has returned may be reopened.
    """
    due_again = moment.find_reopened()
    for axis, before, after in moment.iter_state_changes():
        if before.state is DeliveryState.CONFIRMED and (axis, before.id) not in due_again:
            yield f"the delivery to {after.address} changed from confirmed to {after.state.value}"
    for records in moment.after.values():
        seen: set[tuple[UUID, str]] = set()
        for delivery in records.deliveries.values():
            if (delivery.package_id, delivery.address) in seen:
                yield f"{delivery.address} has two deliveries of the same package"
            seen.add((delivery.package_id, delivery.address))
            source = records.deliveries.get(delivery.redirect_of) if delivery.redirect_of else None
            if (
                source is not None
                and source.state in FETCHABLE_STATES
                and delivery.state in FETCHABLE_STATES
            ):
                yield (
                    f"both {source.address} and {delivery.address} can fetch the redirected package"
                )


def check_termination_reasons(moment: EventSnapshot) -> Iterator[str]:
    """Check that a delivery ends only for a valid reason.

    It expires after its full lifetime, is refused by its receiver's system, recalled by a request,
    and redirected or given up by an operator.
    """
    for axis, before, delivery in moment.iter_state_changes():
        if before.state not in UNFINISHED_STATES or _has_ended_at_peer(moment, axis, delivery):
            continue
        if delivery.state is DeliveryState.EXPIRED:
            waited = moment.now - moment.available[delivery.id]
            if waited < LIFETIME_BY_LANE[delivery.lane] - MAX_CLOCK_SKEW * (
                1 if moment.is_clock_right else 2
            ):
                yield (
                    f"the delivery to {delivery.address} expired too early, after {waited.days} "
                    "days"
                )
        elif delivery.state is DeliveryState.REFUSED and not moment.effects.by_system:
            yield (
                f"the delivery to {delivery.address} is marked as refused, but the receiving "
                "system did not refuse it"
            )
        elif delivery.state is DeliveryState.RECALLED:
            asked = moment.after[axis].requests
            if not any(
                r.delivery_id == delivery.id and r.outcome is ChangeOutcome.STOPPED for r in asked
            ):
                yield (
                    f"the delivery to {delivery.address} is marked as recalled, but no recall "
                    "request stopped it"
                )
        elif (
            delivery.state in {DeliveryState.UNDELIVERABLE, DeliveryState.REDIRECTED}
            and not moment.effects.by_operator
        ):
            yield (
                f"the delivery to {delivery.address} became {delivery.state.value} without an "
                "operator action"
            )


def _has_ended_at_peer(moment: EventSnapshot, axis: str, delivery: Delivery) -> bool:
    """Return whether a forwarded delivery has ended at the peer or is too large for the peer."""
    if delivery.system_id is None or delivery.system_id not in moment.after:
        return False
    package = moment.after[axis].packages[delivery.package_id]
    if axis == NATIONAL_AXIS and package.size_bytes > moment.package_bytes:
        return True
    there = moment.after[delivery.system_id]
    return any(
        remote.address == delivery.address
        and there.packages[remote.package_id].digest == package.digest
        and remote.state not in UNFINISHED_STATES | {DeliveryState.CONFIRMED}
        for remote in there.deliveries.values()
    )


def check_resubmission_reopens(moment: EventSnapshot) -> Iterator[str]:
    """Check that resubmitting a package reopens the deliveries that did not arrive."""
    for package in moment.iter_validated() if moment.is_clock_right else ():
        if package.id != moment.effects.sent_again or not package.accepted:
            continue
        records = moment.after[NATIONAL_AXIS]
        removed = {r.delivery_id for r in records.requests if r.kind is ChangeKind.REMOVAL}
        for delivery in records.list_deliveries(package.id):
            if delivery.id in removed:
                continue
            is_lost = delivery.state in {DeliveryState.REFUSED, DeliveryState.UNDELIVERABLE}
            if is_lost or (delivery.state is DeliveryState.EXPIRED and delivery.fetched_at is None):
                yield (
                    f"{moment.get_package_name(package)} was resubmitted and accepted, but "
                    f"the delivery to {delivery.address} was not reopened"
                )


def check_fetch_and_confirm(moment: EventSnapshot) -> Iterator[str]:
    """Check that offered deliveries can be fetched and fetched ones can be confirmed."""
    for refused in moment.effects.refused:
        if refused.step == "confirm":
            delivery = moment.after[refused.axis].deliveries[refused.delivery_id]
            state = delivery.state.value
            yield (
                f"{delivery.address} could not confirm a fetched delivery in state {state}: "
                f"{refused.code}"
            )
        elif refused.step == "fetch":
            delivery = moment.after[refused.axis].deliveries[refused.delivery_id]
            yield (
                f"{delivery.address} could not fetch a delivery that was offered to it: "
                f"{refused.code}"
            )


def check_body_availability(moment: EventSnapshot) -> Iterator[str]:
    """Check that no package body is purged while its delivery can still be fetched."""
    for records in moment.after.values():
        for delivery in records.deliveries.values():
            if delivery.state in FETCHABLE_STATES and delivery.package_id in records.purged:
                yield f"{delivery.address} is offered a document whose content has been deleted"


def check_system_assignment(moment: EventSnapshot) -> Iterator[str]:
    """Check that an unfetched delivery is assigned to its office's current system."""
    before, after = moment.before[NATIONAL_AXIS], moment.after[NATIONAL_AXIS]
    for delivery in after.deliveries.values():
        is_new = delivery.id not in before.deliveries and moment.is_clock_right
        package = after.packages[delivery.package_id]
        follows = (
            package.business_type != BusinessType.NEW
        )  # it goes to the offices that have the document
        is_due = moment.effects.clock_worked or (is_new and not follows)
        if (
            delivery.state not in FETCHABLE_STATES - {DeliveryState.PARKED}
            or delivery.fetched_at is not None
            or not is_due
        ):
            continue
        if follows and offices.is_served_by(
            moment.directory, delivery.system_id, delivery.office_id, now=moment.now
        ):
            continue
        envelope = moment.get_envelope(package)
        wanted = offices.resolve_system(
            moment.directory, delivery.address, envelope, now=moment.now
        )
        if wanted != delivery.system_id:
            actual = delivery.system_id
            yield (
                f"the delivery to {delivery.address} is assigned to system {actual} instead of "
                f"{wanted}"
            )


def check_webhook_notification(moment: EventSnapshot) -> Iterator[str]:
    """Check that a working webhook endpoint is notified of every pending delivery."""
    records = moment.after[NATIONAL_AXIS]
    for delivery in records.deliveries.values() if moment.is_clock_right else ():
        waits = delivery.system_id == TOWN_SYSTEM and delivery.state in {
            DeliveryState.ROUTED,
            DeliveryState.OFFERED,
        }
        if (
            moment.effects.pushed
            and waits
            and not records.pushes.get(delivery.id, (False, False))[1]
        ):
            yield (
                f"the webhook endpoint of {delivery.address} was not notified of a pending delivery"
            )


def check_release_date(moment: EventSnapshot) -> Iterator[str]:
    """Check that releasing a held delivery resets its routing date."""
    for _, before, after in moment.iter_state_changes():
        is_released = before.state is DeliveryState.HELD and after.state in {
            DeliveryState.ROUTED,
            DeliveryState.OFFERED,
        }
        if is_released and moment.now - after.routed_at > timedelta(days=1):
            yield (
                f"the delivery to {after.address} was released, but its routing date was not reset"
            )


def check_peer_agreement(moment: EventSnapshot) -> Iterator[str]:
    """Check that both peers agree on documents and delivery states after they synchronise."""
    if not moment.effects.link_worked or not moment.is_clock_right:
        return
    here, there = moment.after[NATIONAL_AXIS], moment.after[PROVINCIAL_AXIS]
    states = {
        (there.packages[delivery.package_id].digest, delivery.address): delivery.state
        for delivery in there.deliveries.values()
    }
    for delivery in here.deliveries.values():
        if delivery.system_id != PROVINCIAL_AXIS:
            continue
        state = states.get((here.packages[delivery.package_id].digest, delivery.address))
        if state is DeliveryState.CONFIRMED and delivery.state is not DeliveryState.CONFIRMED:
            yield (
                f"{delivery.address} has confirmed the delivery, but the sender sees the state "
                f"{delivery.state.value}"
            )
        elif (
            state is None
            and delivery.state in UNFINISHED_STATES - {DeliveryState.HELD, DeliveryState.PARKED}
            and not _targets_only_expired(moment, delivery)
        ):
            yield f"the peer that serves {delivery.address} has not received a pending delivery"


def _targets_only_expired(moment: EventSnapshot, delivery: Delivery) -> bool:
    """Return whether a change request targets only deliveries that expired unfetched."""
    records = moment.after[NATIONAL_AXIS]
    if delivery.address in moment.get_envelope(records.packages[delivery.package_id]).addresses:
        return False
    targets = [
        records.deliveries[request.delivery_id]
        for request in records.requests
        if (request.package_id, request.office_id) == (delivery.package_id, delivery.office_id)
    ]
    return bool(targets) and all(
        target.state is DeliveryState.EXPIRED and target.fetched_at is None for target in targets
    )


#: All invariants by their name in reports.
INVARIANTS: Final[Mapping[str, InvariantCheck]] = {
    "everyone is accounted for": check_all_addressees_routed,
    "nobody gets it twice": check_no_duplicate_delivery,
    "nothing ends on weak evidence": check_termination_reasons,
    "a change concerns what was meant": check_change_target,
    "a second sending is not in vain": check_resubmission_reopens,
    "who has it can be asked for it": check_recall_coverage,
    "who has it is heard": check_receiver_can_report,
    "a request reaches who is asked": check_recall_request_delivery,
    "who fetched may confirm": check_fetch_and_confirm,
    "an update reaches whom it adds": check_added_receivers,
    "what is offered is there": check_body_availability,
    "it waits where the office looks": check_system_assignment,
    "who is served is told": check_webhook_notification,
    "a release begins anew": check_release_date,
    "both axes agree": check_peer_agreement,
}
