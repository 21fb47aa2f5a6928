"""Show a sender the deliveries that others carry, because they go to the same office."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import DeliveryState


def show_carried_deliveries(
    deliveries: Sequence[Delivery], others: Iterable[Delivery] = ()
) -> list[Delivery]:
    """Return deliveries as their sender sees them: a carried one has the state of its carrier.

    ``others`` are the deliveries of other packages that the carriers may be among.
    """
    known = {delivery.id: delivery for delivery in (*others, *deliveries)}
    replacements = {d.redirect_of: d for d in known.values() if d.redirect_of is not None}
    shown = []
    for delivery in deliveries:
        final = known.get(delivery.carried_by or delivery.id, delivery)
        while (
            delivery.carried_by
            and final.state is DeliveryState.REDIRECTED
            and final.id in replacements
        ):
            final = replacements[final.id]
        identity = {name: getattr(delivery, name) for name in _IDENTITY_FIELDS}
        identity["doubt"] = delivery.doubt or final.doubt
        shown.append(delivery if final is delivery else replace(final, **identity))
    return shown


_IDENTITY_FIELDS: Final = ("id", "package_id", "position", "address", "redirect_of", "carried_by")
