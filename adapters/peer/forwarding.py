"""Forward packages to a peer axis and record its responses.

Every step can be repeated, because the peer also treats the same bytes as the same package. A
package that the peer does not accept now is retried at growing intervals. A delivery is refused
here only if the bytes themselves are at fault.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Final
from uuid import UUID

from adapters.client.asynchronous import AsyncClient
from adapters.client.digests import hash_content
from adapters.client.flows import fetch_log_name, find_ledger_entry, submit_package
from adapters.client.values import Submission
from adapters.peer.refusals import is_permanent_peer_refusal, to_peer_refusal
from adapters.peer.tasks import send_in_order
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.ledger.events import LedgerEvent
from axis.services.packages.peer_headers import format_peer_headers
from axis.services.peers.forwarding import (
    OutgoingPeerPackage,
    begin_forwarding,
    list_packages_to_forward,
    open_body_as_file,
    postpone_forwarding,
    record_peer_acceptance,
    record_peer_refusal,
)
from axis.services.peers.links import DatabaseUnavailableError

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.store.bodies import BodyStore
    from axis.store.peers import ForwardingBundle

log = logging.getLogger(__name__)

#: How long (s) to wait for the other axis's verdict before sending the same bytes again.
VERDICT_TIMEOUT_S: Final = 30.0


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerForwarder:
    """A worker that forwards packages to one peer."""

    engine: sa.Engine
    bodies: BodyStore
    sealer: EntrySealer
    system_id: str
    origin_of: Callable[[int], str]  #: returns the name of our log of a year
    clock: Callable[[], datetime]

    async def run_once(self, client: AsyncClient) -> int:
        """Forward the pending packages and count the deliveries the peer accepted or refused.

        Raises:
            UnreachableError: it does not answer; nothing is lost, and the rest stays queued.
            DatabaseUnavailableError: our database cannot be reached.
        """
        waiting = await asyncio.to_thread(
            list_packages_to_forward, self.engine, self.sealer, self.system_id, now=self.clock()
        )
        if not waiting:
            return 0
        their_origin = await client.run(fetch_log_name())
        answered: list[int] = []

        async def send_on(bundle: ForwardingBundle) -> bool:
            answered.append(await self._send_or_record_error(client, bundle, their_origin))
            return True  # a postponed status may need a later one, such as the registration

        await send_in_order(send_on, waiting)
        return sum(answered)

    async def _send_or_record_error(
        self, client: AsyncClient, bundle: ForwardingBundle, their_origin: str
    ) -> int:
        """Forward one package, recording any package-specific error instead of raising it.

        Raises:
            AxisError: the link or our database is down, which does not concern the package.
        """
        try:
            return await self.send(client, bundle, their_origin)
        except DatabaseUnavailableError:
            raise
        except Exception as error:
            refusal, now = to_peer_refusal(error), self.clock()
            if is_permanent_peer_refusal(error):
                log.error(
                    "a peer refused a package",
                    extra={"peer": self.system_id, "code": refusal.code, "text": refusal.title},
                )
                why = f"{refusal.code}: {refusal.title}"
                await asyncio.to_thread(
                    record_peer_refusal,
                    self.engine,
                    self.sealer,
                    self.system_id,
                    bundle,
                    why,
                    now=now,
                )
                return len(bundle.deliveries)
            await client.me()  # if this fails too, the link is down
            if not isinstance(error, AxisError):
                log.exception(
                    "could not forward a package to a peer", extra={"peer": self.system_id}
                )
            await asyncio.to_thread(
                postpone_forwarding,
                self.engine,
                self.system_id,
                bundle.package_id,
                refusal,
                now=now,
            )
            return 0

    async def send(self, client: AsyncClient, bundle: ForwardingBundle, their_origin: str) -> int:
        """Forward one package to the peer for all recipients that the peer serves.

        Raises:
            AxisError: ``peer.not-judged``: the other axis gave no verdict in time.
            Exception: any other error, here or there.
        """
        # 1. Record the fetch before sending. From now on a recall needs the office's consent.
        outgoing = await asyncio.to_thread(
            begin_forwarding, self.engine, self.sealer, self.system_id, bundle, now=self.clock()
        )
        if outgoing is None:
            return 0
        # 2. Send the detached attachments, then the package. Repeating this is idempotent.
        for digest in outgoing.parts:
            async with open_body_as_file(self.bodies, digest) as part:
                await client.bring(part)
        submission = await self._submit(client, outgoing)
        if submission.state != "accepted":
            raise AxisError("peer.not-judged")
        # 3. Record the ledger entry by which the other axis accepted.
        entry = await self._fetch_acceptance_entry(client, submission.package_id, their_origin)
        now = self.clock()
        await asyncio.to_thread(
            record_peer_acceptance,
            self.engine,
            self.sealer,
            outgoing,
            submission.package_id,
            entry,
            now=now,
        )
        return len(outgoing.bundle.deliveries)

    async def _submit(self, client: AsyncClient, outgoing: OutgoingPeerPackage) -> Submission:
        headers = {"Axis-Relayed": f"{self.origin_of(outgoing.log)} {outgoing.acceptance}"}
        headers |= format_peer_headers(outgoing.headers)
        async with open_body_as_file(self.bodies, outgoing.bundle.digest) as package:
            body = await asyncio.to_thread(hash_content, package)
            return await client.run(
                submit_package(body, key=None, wait_s=VERDICT_TIMEOUT_S, headers=headers)
            )

    async def _fetch_acceptance_entry(
        self, client: AsyncClient, package_id: UUID, their_origin: str
    ) -> str:
        """Fetch a reference to the ledger entry in which the peer accepted a package.

        The reference is the log name and the entry id, separated by a space.
        """
        step = await client.run(
            find_ledger_entry(package_id, LedgerEvent.SUBMISSION_ACCEPTANCE.value)
        )
        if step is None or step.entry_id is None:
            raise AxisError(
                "client.answer-unreadable",
                call=f"the receipts request for package {package_id}",
                reason="the response contains no acceptance entry",
            )
        name, _, latest = their_origin.rpartition("/")
        return f"{name}/{step.log or latest} {step.entry_id}"
