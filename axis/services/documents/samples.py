"""Load a circular for a page: a few of its recipients, each with the number that it stands for."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.document_state import DocumentState
from axis.delivery.model.values import Delivery
from axis.delivery.selection import Selection
from axis.delivery.transport.deadlines import LateThresholds
from axis.delivery.visibility import DocumentScope
from axis.store import recipient_samples as store
from axis.store.documents import find_related_ids
from axis.store.search import DeliveryGroup, group_deliveries
from axis.store.selection import build_address_filter, build_recipient_filter


@dataclass(frozen=True, slots=True, kw_only=True)
class RecipientSampler:
    """Chooses the recipients that a page loads."""

    each: int  #: the number of recipients in the same state that the page can name
    late: LateThresholds
    scope: DocumentScope | None
    selection: Selection = field(default_factory=Selection)  #: its recipients are preferred
    is_wanted: Callable[[str], bool] | None = None  #: so are these addresses

    def sample_offices(self, connection: sa.Connection, ids: Collection[UUID]) -> dict[str, int]:
        """Return a sample of the documents' offices, with the number that each represents."""
        ids = find_related_ids(connection, ids).union(ids)
        marked = build_recipient_filter(self.selection, None)
        if self.is_wanted:
            addresses = store.list_addresses(connection, ids)
            marked &= build_address_filter(list(filter(self.is_wanted, addresses)))
        visible = build_recipient_filter(Selection(), self.scope)
        return store.sample_offices(
            connection, ids, each=self.each, late=self.late, visible=visible, marked=marked
        )

    def sample_deliveries(
        self, connection: sa.Connection, groups: Sequence[DeliveryGroup]
    ) -> Collection[tuple[Delivery, int]]:
        """Return a sample of the groups' deliveries, with the number that each represents.

        If the selection matches some deliveries of a package, only those are counted.
        """
        found: dict[UUID, tuple[Delivery, int]] = {}
        sample = partial(store.sample_deliveries, connection, each=self.each)
        if build_recipient_filter(self.selection, None) is not sa.true():
            chosen = build_recipient_filter(self.selection, self.scope)
            counted = group_deliveries(connection, {group.package_id for group in groups}, chosen)
            kinds = {group[:4] for group in groups}
            selected = [group for own in counted.values() for group in own if group[:4] in kinds]
            found = {each.id: (each, count) for each, count in sample(selected, chosen=chosen)}
        done = {delivery.package_id for delivery, _ in found.values()}
        for each, count in sample(groups, chosen=build_recipient_filter(Selection(), self.scope)):
            found.setdefault(each.id, (each, 0 if each.package_id in done else count))
        return found.values()


def add_counts(state: DocumentState, counts: Mapping[str, int]) -> DocumentState:
    """Return the state with the number of offices that each sampled recipient represents."""
    if not counts:
        return state
    recipients = (replace(each, count=counts.get(each.office_id, 1)) for each in state.recipients)
    return replace(state, recipients=tuple(recipients))
