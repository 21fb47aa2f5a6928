"""Apply operator actions, such as release and redirect, to deliveries.

The ledger records the operator and the reason. An action on many deliveries runs in batches, each
in its own transaction. After an interruption the finished batches stay recorded. Repeating the
action completes the rest, because every step is idempotent.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.causes import EARLIER_VERSION_CAUSE, QUARANTINED_CAUSE
from axis.delivery.operator_actions import (
    ActionContext,
    ActionRequest,
    OperatorAction,
    apply_action,
    redirect_chain,
)
from axis.delivery.transitions import TIMESTAMP_STEP, assign_ordered_times
from axis.delivery.values import Delivery
from axis.delivery.versions import VersionChain, index_version_chains
from axis.envelope.findings import FindingCode
from axis.errors import AxisError, Refusal
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents, save_event
from axis.store.attachments import select_findings
from axis.store.deliveries import (
    find_deliveries_with_bodies,
)
from axis.store.delivery_search import insert_operator_action
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.routing import load_routing_facts

#: The number of deliveries that one transaction changes.
BATCH_SIZE: Final = 200

_RELEASING_ACTIONS: Final = frozenset({OperatorAction.RELEASE, OperatorAction.RETRY})
#: The findings from which a province cannot release a delivery.
_NATIONAL_FINDINGS: Final = frozenset({FindingCode.BLOCKED, FindingCode.MALWARE})


@dataclass(slots=True)
class ActionResult:
    """The outcome of an operator action for each affected delivery."""

    moved: list[UUID] = field(default_factory=list)
    unchanged: list[UUID] = field(default_factory=list)  #: already in the requested state
    refused: list[tuple[UUID, Refusal]] = field(default_factory=list)


def apply_operator_action(
    engine: sa.Engine,
    sealer: EntrySealer,
    order: ActionRequest,
    ids: Sequence[UUID],
    *,
    chosen: dict[str, Any],
    act_id: UUID,
    now: datetime,
) -> ActionResult:
    """Apply an operator action to deliveries and return the result.

    Deliveries that do not allow the action are reported and left unchanged. ``chosen`` is the
    filter or the ids that selected the deliveries, and is recorded with the action.

    Raises:
        DatabaseUnavailableError: finished batches are kept; repeat the action for the rest.
    """
    result = ActionResult()
    with transaction(engine) as connection:
        directory = load_latest_directory(connection)
        insert_operator_action(
            connection,
            act_id=act_id,
            at=now,
            act=order.act.value,
            who=order.who,
            why=order.why,
            chosen=chosen | ({"to": order.to} if order.to else {}),
            deliveries=len(ids),
        )
    for start in range(0, len(ids), BATCH_SIZE):
        with transaction(engine) as connection:
            batch = ids[start : start + BATCH_SIZE]
            packages = {
                found.delivery.package_id
                for found in find_deliveries_with_bodies(connection, batch).values()
            }
            documents = load_documents(connection, sealer, packages)
            locked = list(filter(None, map(documents.find_delivery, batch)))
            facts, changes = load_routing_facts(connection, locked), documents.changes
            chains = index_version_chains(documents, packages)
            findings = select_findings(connection, packages) if order.scope else []
            national = {key for key, _, finding in findings if finding.code in _NATIONAL_FINDINGS}
            for stored, at in assign_ordered_times(locked, now, first=start):
                delivery, entries = changes.get_current(stored), len(changes.entries)
                context = ActionContext(
                    request=order,
                    directory=directory,
                    sealer=sealer,
                    now=at,
                    facts=facts[delivery.package_id],
                )
                chain = chains.get(delivery.id)
                try:
                    order.require_office(delivery.office_id)
                    if order.act is OperatorAction.REDIRECT:
                        if delivery.state is stored.state:  # else it went with another package
                            redirect_chain(documents, delivery, chain, context)
                    elif order.act in _RELEASING_ACTIONS and _is_withheld(delivery, national):
                        raise AxisError("dispatch.national-release", address=delivery.address)
                    elif order.act in _RELEASING_ACTIONS and _is_waiting(delivery, chain):
                        raise AxisError("dispatch.earlier-version", address=delivery.address)
                    else:
                        apply_action(changes, delivery, context, chosen)
                except AxisError as error:
                    result.refused.append((delivery.id, error.refusal))
                    continue
                is_changed = len(changes.entries) > entries or delivery.state is not stored.state
                (result.moved if is_changed else result.unchanged).append(delivery.id)
            save_event(connection, documents, now + TIMESTAMP_STEP * len(ids), screened=batch)
    return result


def _is_withheld(delivery: Delivery, package_ids: Collection[UUID]) -> bool:
    return delivery.package_id in package_ids and delivery.held_reason == QUARANTINED_CAUSE


def _is_waiting(delivery: Delivery, chain: VersionChain | None) -> bool:
    is_parked = delivery.held_reason == EARLIER_VERSION_CAUSE
    return is_parked and chain is not None and chain.must_wait(delivery)
