"""Task messages for the tests of rankings."""

from __future__ import annotations

import sqlalchemy as sa

from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.states import DeliveryState
from axis.envelope.types.folder import get_bundled_type_folder, read_type_files
from axis.envelope.types.registry import TypeVersionState
from axis.store.engine import transaction
from axis.store.messages import MessageRecord, insert_messages, insert_package_cases
from axis.store.types import save_message_type, update_type_state
from tests.support.report_rows import at, delivery, keep, package

KEY = "VPCP-2026-00127"


def added(engine: sa.Engine, *names: str) -> None:
    with transaction(engine) as connection:
        for name in names:
            save_message_type(
                connection,
                name,
                "1",
                read_type_files(get_bundled_type_folder(name, "1")),
                at=at("01 08:00"),
            )
            update_type_state(connection, name, "1", TypeVersionState.ACTIVE, at=at("01 08:00"))


def said(
    engine: sa.Engine, step: str, by: str, to: tuple[str, ...], when: str, due: str = ""
) -> tuple[Package, list[Delivery]]:
    """A message of the task, which every receiver has confirmed at once."""
    own = package(by, at(when), kind="task", business_type=None, sign=KEY)
    sent = [
        delivery(own, one, place, confirmed_at=at(when), state=DeliveryState.CONFIRMED)
        for place, one in enumerate(to)
    ]
    keep(engine, own, *sent)
    message = MessageRecord(
        package_id=own.id,
        type="task",
        version="1",
        sender_office=by,
        content=own.digest,
        step=step,
        order_key=f"{KEY} {own.id}",
        revision=1,
        due_at=at(due) if due else None,
    )
    with transaction(engine) as connection:
        insert_messages(connection, [message])
        insert_package_cases(connection, {own.id: [("task", KEY)]})
    return own, sent
