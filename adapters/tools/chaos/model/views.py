"""Describe the visible state of the product and of the reference in the same terms."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from adapters.tools.chaos.model.country import OFFICE_LABELS
from adapters.tools.chaos.model.reference.transport import IN_MAILBOX, ReferenceAxis
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.reconciliation import show_carried_deliveries
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import ChangeOutcome

VERDICT_ASPECT: Final = "verdicts match the reference"
STATE_ASPECT: Final = "delivery states match the reference"
STATUS_ASPECT: Final = "statuses match the reference"
REQUEST_ASPECT: Final = "request outcomes match the reference"
MAILBOX_ASPECT: Final = "mailboxes match the reference"

#: An office can have a request for each of its copies. The first of these outcomes represents it.
OUTCOME_ORDER: Final = ("pending", "refused", "agreed", "stopped", "moot")

#: (aspect, subject) → value
VisibleState = Mapping[tuple[str, str], str]


class _VisibleDelivery(NamedTuple):
    package: str
    address: str
    state: DeliveryState
    status: str | None
    is_resubmission_refused: bool


def describe_product(world: ModelSimulation, axis: str) -> VisibleState:
    """Return what senders and recipients see of an axis's database."""
    records, codes = world.get_records(axis), world.axes[axis].offices
    names = {key: world.packages.by_digest[p.digest].name for key, p in records.packages.items()}
    directory = world.reference.axes[axis].directory
    return _describe(
        verdicts={
            names[key]: package.refusal.code if package.refusal and not package.accepted else None
            for key, package in records.packages.items()
        },
        deliveries=(
            _VisibleDelivery(
                names[delivery.package_id],
                delivery.address,
                _hide_notification(delivery.state),
                delivery.status_code,
                delivery.held_reason == "resubmission-refused",
            )
            for delivery in show_carried_deliveries(list(records.deliveries.values()))
        ),
        requests=(
            (
                names[request.package_id],
                directory.resolve(codes[request.office_id]),
                request.outcome,
            )
            for request in records.requests
        ),
        mailboxes=(
            (delivery.system_id, names[delivery.package_id])
            for delivery in records.deliveries.values()
            if _hide_notification(delivery.state) in IN_MAILBOX
        ),
    )


def describe_reference(axis: ReferenceAxis) -> VisibleState:
    """Return what senders and recipients should see."""
    return _describe(
        verdicts=axis.verdicts,
        deliveries=(
            _VisibleDelivery(
                copy.package, address, copy.state, copy.status, copy.cause == "resubmission-refused"
            )
            for copy in axis.copies
            for address in copy.addresses
        ),
        requests=(
            (request.change, axis.directory.resolve(request.office), request.outcome)
            for request in axis.requests
        ),
        mailboxes=((copy.system, copy.package) for copy in axis.copies if copy.state in IN_MAILBOX),
    )


def list_differences(actual: VisibleState, expected: VisibleState) -> Iterator[tuple[str, str]]:
    """Yield the aspect and a description of each difference between two states."""
    for key in dict.fromkeys([*expected, *actual]):
        found, wanted = actual.get(key, "absent"), expected.get(key, "absent")
        if found != wanted:
            yield key[0], f"{key[1]} is {found}, but should be {wanted}"


def _hide_notification(state: DeliveryState) -> DeliveryState:
    return DeliveryState.ROUTED if state is DeliveryState.OFFERED else state


def _describe(
    *,
    verdicts: Mapping[str, str | None],
    deliveries: Iterable[_VisibleDelivery],
    requests: Iterable[tuple[str, str, ChangeOutcome]],
    mailboxes: Iterable[tuple[str | None, str]],
) -> VisibleState:
    values: defaultdict[tuple[str, str], list[str]] = defaultdict(list)
    for package, error in verdicts.items():
        values[VERDICT_ASPECT, package].append(f"refused ({error})" if error else "accepted")
    for delivery in deliveries:
        subject = f"{delivery.package} at {OFFICE_LABELS[delivery.address]}"
        cause = " (resubmission-refused)" if delivery.is_resubmission_refused else ""
        values[STATE_ASPECT, f"the state of {subject}"].append(delivery.state.value + cause)
        if delivery.status is not None:
            values[STATUS_ASPECT, f"the status of {subject}"].append(delivery.status)
    for change, office, outcome in requests:
        outcomes = values[REQUEST_ASPECT, f"the outcome of {change} at {OFFICE_LABELS[office]}"]
        outcomes[:] = [min([*outcomes, outcome.value], key=OUTCOME_ORDER.index)]
    for system, package in mailboxes:
        values[MAILBOX_ASPECT, f"the mailbox of {system}"].append(f"[{package}]")
    return {key: " ".join(sorted(items)) for key, items in values.items()}
