"""Collect what the product's readers show to the senders, in the oracle's terms."""

from __future__ import annotations

from typing import Final

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.country import PROVINCIAL_AXIS
from adapters.tools.chaos.model.intent import TEXTS
from adapters.tools.chaos.model.oracle import (
    SenderView,
    ShownDocument,
    ShownFailure,
    ShownRecipient,
)
from adapters.tools.chaos.model.world import ModelSimulation
from axis.delivery.transport.carriers import show_carried_deliveries
from axis.delivery.transport.causes import SUPERSEDED_CAUSE
from axis.delivery.transport.states import DeliveryState

_FAILED_STATES: Final = {DeliveryState.REFUSED, DeliveryState.EXPIRED, DeliveryState.UNDELIVERABLE}


def read_sender_view(world: ModelSimulation) -> SenderView:
    """Return the traces, tasks, failures and change requests that the national axis shows."""
    axis, records = world.home, world.get_records()
    names = {key: world.packages.names[key] for key in records.packages}
    tasks = product.list_tasks(axis, now=world.now)
    documents = {}
    for key, name in names.items():
        if TEXTS[name].kind in {"original", "replacement"} and records.packages[key].accepted:
            state = product.trace_document(axis, key)
            documents[name] = ShownDocument(
                version=names[state.version.id],
                due_on=state.due_on,
                recipients=[
                    ShownRecipient(
                        axis.offices.get(r.office_id, r.addresses[0]),
                        r.is_wanted,
                        r.reception.value,
                        r.status_code,
                    )
                    for r in state.recipients
                ],
                tasks={
                    axis.offices[task.office_id]: task.due_on
                    for task in tasks
                    if task.package.document == state.document.id
                },
            )
    stuck = {delivery.id for delivery in product.list_stuck(axis, now=world.now)}
    return SenderView(
        now=world.now,
        documents=documents,
        failures=[
            ShownFailure(
                names[d.package_id],
                frozenset({d.address, axis.offices.get(d.office_id, d.address)}),
                d.state.value,
                d.routed_at,
                None if d.held_reason == "resubmission-refused" else d.ended_at,
            )
            for d in show_carried_deliveries(list(records.deliveries.values()))
            if (d.carried_by or d.id) in stuck or d.state in _FAILED_STATES
            if d.held_reason != SUPERSEDED_CAUSE
        ],
        requests=[
            (names[request.package_id], axis.offices[request.office_id], request.outcome.value)
            for request in records.requests
        ],
        expired_at_peer={
            world.packages.names[d.package_id]
            for d in world.get_records(PROVINCIAL_AXIS).deliveries.values()
            if d.state is DeliveryState.EXPIRED
        },
    )
