"""Apply operator actions, such as release and redirect, to deliveries.

The ledger records the operator and the reason. An action on many deliveries runs in batches, each
in its own transaction. After an interruption the finished batches stay recorded. Repeating the
action completes the rest, because every step is idempotent.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.events import OperatorIntervention, process_event
from axis.delivery.transport.operator_actions import ActionRequest, ActionResult
from axis.delivery.transport.transitions import TIMESTAMP_STEP
from axis.envelope.findings import FindingCode
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents, save_event
from axis.store.administrators import insert_operator_action
from axis.store.attachments import select_findings
from axis.store.deliveries import (
    find_deliveries_with_bodies,
)
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.routing import load_routing_facts

#: The number of deliveries that one transaction changes.
BATCH_SIZE: Final = 200

#: The findings from which a province cannot release a delivery.
_NATIONAL_FINDINGS: Final = frozenset({FindingCode.BLOCKED, FindingCode.MALWARE})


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
            locked = filter(None, map(documents.find_delivery, batch))
            findings = select_findings(connection, packages) if order.scope else []
            event = OperatorIntervention(
                request=order,
                delivery_ids=batch,
                chosen=chosen,
                directory=directory,
                facts=load_routing_facts(connection, locked),
                restricted={key for key, _, item in findings if item.code in _NATIONAL_FINDINGS},
            )
            done = process_event(documents, event, now + TIMESTAMP_STEP * start)
            save_event(connection, documents)
        result.moved += done.moved
        result.unchanged += done.unchanged
        result.refused += done.refused
    return result
