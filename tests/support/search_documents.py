"""Documents that are inserted directly, for the tests of search and statistics."""

from __future__ import annotations

import uuid
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Any

import sqlalchemy as sa

from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.services.search.indexing import SearchIndexer
from axis.services.search.queries import search_documents
from axis.store.deliveries import insert_deliveries
from axis.store.engine import transaction
from axis.store.packages import insert_packages
from axis.store.search import SearchQuery

NOW = datetime(2026, 11, 20, 3, 0, tzinfo=UTC)


@dataclass
class Shelf:
    """Stores documents and searches them."""

    engine: sa.Engine
    count: int = 0

    def __post_init__(self) -> None:
        self.filler = SearchIndexer(self.engine)

    def put(
        self,
        subject: str | None,
        sign: str | None,
        *,
        sender: str = "o-sender",
        to: Sequence[str] = ("o-h41",),
        state: DeliveryState = DeliveryState.ROUTED,
        at: datetime | None = None,
        **other: Any,
    ) -> Package:
        self.count += 1
        at = at or NOW + timedelta(seconds=self.count)
        package = Package(
            id=uuid.uuid4(),
            system_id="s",
            digest=uuid.uuid4().bytes * 2,
            size_bytes=1,
            door="test",
            received_at=at,
            decided_at=at,
            accepted=True,
            kind="document",
            document_id=f"{sender},2026/11/20,{sign}",
            sign=sign,
            subject=subject,
            sender="000.00.00.G22",
            sender_office=sender,
        )
        package = replace(package, **other)
        with transaction(self.engine) as connection:
            insert_packages(connection, [package])
            insert_deliveries(
                connection, [_delivery(package, n, o, state) for n, o in enumerate(to)]
            )
        return package

    def fill(self) -> int:
        return self.filler.run_round(NOW + timedelta(minutes=1))

    def find(self, text: str = "", **wanted: Any) -> list[str | None]:
        page = search_documents(self.engine, SearchQuery(text=text, **wanted))
        return [listed.package.sign for listed in (*page.named, *page.fitting)]


def _delivery(package: Package, position: int, office: str, state: DeliveryState) -> Delivery:
    return Delivery(
        id=uuid.uuid4(),
        package_id=package.id,
        position=position,
        address=office,
        office_id=office,
        system_id="s",
        lane=PriorityLane.NORMAL,
        state=state,
        held_reason=None,
        routed_at=package.decided_at,
        last_entry=uuid.uuid4(),
    )
