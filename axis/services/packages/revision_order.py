"""Ensure that each revision of a message is accepted once, and only after its predecessor.

Known revisions are read in the transaction that writes the batch. If another relay records the same
revision first, the write fails and the batch is repeated on the new state.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain
from uuid import UUID

import sqlalchemy as sa

from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import CustomMessage
from axis.errors import AxisError
from axis.services.packages.verdicts import ValidatedPackage
from axis.store.messages import MessageRevision, RevisionSeries, list_revisions


@dataclass(slots=True)
class OrderedBatch:
    """A batch of packages in which out-of-order message revisions have been refused."""

    batch: Mapping[UUID, ValidatedPackage]
    after: dict[UUID, int] = field(default_factory=dict)  #: earlier revisions in the batch

    def count_earlier_revisions(self, package: ValidatedPackage) -> int:
        """Return how many earlier revisions of the same message are in the batch."""
        return self.after.get(package.notice.package_id, 0)


def check_revision_order(
    connection: sa.Connection, batch: Sequence[ValidatedPackage], types: TypeRegistry | None
) -> OrderedBatch:
    """Refuse out-of-order message revisions in a batch, and return its packages by id."""
    packages = {package.notice.package_id: package for package in batch}
    ordered = [
        (package, series)
        for package in batch
        if (series := _get_revision_series(package)) is not None
    ]
    if not ordered or types is None:
        return OrderedBatch(packages)
    related = {
        package.notice.package_id: [
            (name, office, key)
            for office in (*sorted(package.inherited), package.successor)
            if office
        ]
        for package, (name, _, key) in ordered
    }
    known = list_revisions(connection, chain((series for _, series in ordered), *related.values()))
    after: dict[UUID, int] = {}
    counts: dict[RevisionSeries, int] = {}
    # Sort by revision, so that a revision may arrive before its predecessor in the same batch.
    for package, series in sorted(ordered, key=lambda pair: _get_message(pair[0]).revision or 0):
        message, package_id = _get_message(package), package.notice.package_id
        accepted = known.setdefault(series, [])
        order = types.rules_of(message).order
        first = order.first if order else 1
        others = [known[other] for other in related[package_id] if known.get(other)]
        try:
            continued = _join_series(accepted, others, message.revision or 0, first=first)
            _check_next_revision(message, continued, first=first, itself=package_id)
        except AxisError as error:
            packages[package_id] = replace(package, admission=None, refusal=error.refusal)
            continue
        accepted.append(MessageRevision(message.revision or 0, package_id, message.content_sha256))
        after[package_id] = counts[series] = counts.get(series, -1) + 1
    return OrderedBatch(packages, after)


def _join_series(
    own: Sequence[MessageRevision],
    others: Sequence[Sequence[MessageRevision]],
    revision: int,
    *,
    first: int,
) -> list[MessageRevision]:
    """Return an office's revisions with those of its predecessors or successor in the same series.

    A successor continues the series of a closed office, unless it starts its own with ``first``.
    """
    if not own and revision == first:
        return []
    joined = list(own)
    while True:
        numbers = [item.number for item in joined] or [revision]
        adjacent = [
            found
            for found in others
            if found[-1].number + 1 == min(numbers)
            or (joined and found[0].number == max(numbers) + 1)
        ]
        if not adjacent:
            return joined or [item for found in others[:1] for item in found]
        joined += adjacent[0]


def _check_next_revision(
    message: CustomMessage, accepted: Sequence[MessageRevision], *, first: int, itself: UUID
) -> None:
    """Check that a message has the next expected revision number.

    A revision that was already recorded for the same package also passes.

    Raises:
        AxisError: ``order.revision-known``: another package with the same content holds this
            revision.
        AxisError: ``order.revision-taken``: another package with other content holds it.
        AxisError: ``order.revision-early``: the revision before it was not accepted yet.
    """
    revision, key = message.revision or 0, message.order_key
    expected = max((earlier.number for earlier in accepted), default=first - 1) + 1
    same = next((earlier for earlier in accepted if earlier.number == revision), None)
    if same is not None and same.package_id != itself:
        if same.content == message.content_sha256:
            raise AxisError(
                "order.revision-known", revision=revision, key=key, package_id=str(same.package_id)
            )
        raise AxisError(
            "order.revision-taken",
            revision=revision,
            key=key,
            package_id=str(same.package_id),
            expected=expected,
        )
    if same is None and revision != expected:
        raise AxisError("order.revision-early", revision=revision, key=key, expected=expected)


def _get_revision_series(validated: ValidatedPackage) -> RevisionSeries | None:
    if validated.admission is None or not isinstance(validated.admission.envelope, CustomMessage):
        return None
    message = validated.admission.envelope
    if message.order_key is None:
        return None
    return message.type, validated.admission.sender_office, message.order_key


def _get_message(validated: ValidatedPackage) -> CustomMessage:
    assert validated.admission is not None  # noqa: S101  only admitted messages have a series
    assert isinstance(validated.admission.envelope, CustomMessage)  # noqa: S101
    return validated.admission.envelope
