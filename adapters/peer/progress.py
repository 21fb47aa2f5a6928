"""Poll a peer axis for the progress of forwarded packages, and record it locally."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Final

from adapters.client.asynchronous import AsyncClient
from adapters.client.errors import ProblemError
from adapters.client.values import RecipientStatus
from adapters.peer.refusals import PACKAGE_UNKNOWN_CODE, to_peer_refusal
from axis.delivery.forwarding import PeerDeliveryReport
from axis.delivery.transport.states import DeliveryState
from axis.ledger.entry import EntrySealer
from axis.services.peers.forwarding import (
    list_due_status_polls,
    record_peer_progress,
    reschedule_status_poll,
    schedule_reforwarding,
)

if TYPE_CHECKING:
    import sqlalchemy as sa

log = logging.getLogger(__name__)

#: Statuses that concern our access and not the package.
_LINK_ERROR_STATUSES: Final = frozenset({401, 403, 429, 502, 503, 504})


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerProgressPoller:
    """A worker that polls one peer for the progress of forwarded deliveries."""

    engine: sa.Engine
    sealer: EntrySealer
    system_id: str
    clock: Callable[[], datetime]

    async def run_once(self, client: AsyncClient) -> int:
        """Poll the peer for the deliveries that are due and return how many have finished.

        If one package's state cannot be read, it is queried again later; the others continue.

        Raises:
            UnreachableError, ProblemError: the other axis gives no answer; all are queried again.
            DatabaseUnavailableError: our database cannot be reached.
        """
        ended, now = 0, self.clock()
        due = await asyncio.to_thread(list_due_status_polls, self.engine, self.system_id, now=now)
        for package_id, deliveries in due.items():
            try:
                peer_states = _resolve_final_states((await client.verdict(package_id)).recipients)
            except ProblemError as error:
                if error.problem.status in _LINK_ERROR_STATUSES:
                    raise
                if error.problem.code == PACKAGE_UNKNOWN_CODE:
                    refusal = to_peer_refusal(error)
                    await asyncio.to_thread(
                        schedule_reforwarding, self.engine, deliveries, refusal, now=self.clock()
                    )
                    continue
                log.warning(
                    "could not get the state of a package from a peer",
                    extra={"peer": self.system_id, "package": str(package_id), "why": str(error)},
                )
                await asyncio.to_thread(
                    reschedule_status_poll, self.engine, deliveries, now=self.clock()
                )
            else:
                ended += await asyncio.to_thread(
                    record_peer_progress,
                    self.engine,
                    self.sealer,
                    deliveries,
                    peer_states,
                    now=self.clock(),
                )
        return ended


def _resolve_final_states(
    recipients: Sequence[RecipientStatus],
) -> Mapping[str, PeerDeliveryReport]:
    """Map each recipient address to the delivery state and hold reason the peer reports.

    After a redirection, the state of the final recipient is used.
    """
    successors = {recipient.redirect_of: recipient for recipient in reversed(recipients)}
    by_id = {recipient.delivery_id: recipient for recipient in recipients}
    for recipient in recipients:  # a redirection back to the first address creates no delivery
        if recipient.redirect_of in by_id:
            successors.setdefault(recipient.delivery_id, by_id[recipient.redirect_of])
    states = {}
    for recipient in reversed(recipients):
        final = recipient
        for _ in recipients:  # bounded, in case the response contains a cycle
            if final.state != DeliveryState.REDIRECTED or final.delivery_id not in successors:
                break
            final = successors[final.delivery_id]
        states[recipient.address] = PeerDeliveryReport(
            state=final.state, cause=final.held_reason, holder=final.address
        )
    return states
