"""Send packages over a VXP link, and poll the other axis for their progress.

That axis keeps every copy. After a lost response, the link therefore looks in the sent list before
it sends a package again.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import re
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from tempfile import SpooledTemporaryFile
from typing import IO, TYPE_CHECKING, Final

from adapters.peer.refusals import is_permanent_refusal_code
from adapters.peer.tasks import run_limited
from adapters.vxp import codes
from adapters.vxp.client import (
    REFUSING_STATUSES,
    VxpClient,
    VxpRefusedError,
    VxpUnreachableError,
    parse_vxp_time,
)
from adapters.vxp.inlining import check_inlined_size, iter_inlined_file
from adapters.vxp.kinds import VXP_MESSAGE_TYPES, to_vxp_message_type
from axis.delivery.states import DeliveryState
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.peers import forwarding, vxp_sending
from axis.services.peers.links import DatabaseUnavailableError
from axis.services.peers.vxp_sending import PackageToSend, SentRow

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.store.bodies import BodyStore
    from axis.store.peers import ForwardedDelivery, ForwardingBundle

log = logging.getLogger(__name__)

#: An urgent package waits for at most one round.
MAX_PACKAGES_PER_ROUND: Final = 100
SPOOLED_BYTES: Final = 256 * 1024
_RECEIVED_WORDS: Final = frozenset({"done", "success", "received"})
_FAILED_WORDS: Final = frozenset({"fail", "failed", "error"})
_PERMANENT_NUMBERS: Final = frozenset({codes.ERROR_INVALID_FILE, codes.ERROR_INVALID_FORMAT})
#: After any other error number, the other axis may have stored the package.
_CERTAIN_NUMBERS: Final = _PERMANENT_NUMBERS | {
    codes.ERROR_RECIPIENT_UNKNOWN,
    codes.ERROR_SENDER_UNKNOWN,
    codes.ERROR_RECIPIENT_LOCKED,
}
#: Another installation of this software ends its description with the code of the error.
_OWN_CODE: Final = re.compile(r"\[([a-z-]+\.[a-z0-9-]+)\]$")


@dataclass(frozen=True, slots=True, kw_only=True)
class VxpSender:
    """A worker that sends one link's packages and follows them."""

    engine: sa.Engine
    bodies: BodyStore
    sealer: EntrySealer
    system_id: str
    package_bytes: int
    clock: Callable[[], datetime]

    async def send_pending(self, client: VxpClient) -> int:
        """Send the packages that are due, and return how many were tried.

        Raises:
            AxisError: the link or our database is down; nothing is lost.
        """
        pending = await asyncio.to_thread(
            forwarding.list_packages_to_forward,
            self.engine,
            self.sealer,
            self.system_id,
            now=self.clock(),
        )
        find = vxp_sending.skip_overtaking_statuses
        pending = await asyncio.to_thread(find, self.engine, self.system_id, pending)
        bundles = {bundle.package_id: bundle for bundle in pending[:MAX_PACKAGES_PER_ROUND]}
        if not bundles:
            return 0
        await client.check_link()  # while it is down, a recall can still stop a package here
        loaded = await asyncio.to_thread(
            vxp_sending.load_packages_to_send, self.engine, self.system_id, bundles
        )
        lost = {p.package.kind for p in loaded.values() if p.last and p.last.is_uncertain}
        sent = {kind: await _read_sent_list(client, kind) for kind in lost}
        # The packages of one office about one document keep their order.
        threads: dict[object, list[PackageToSend]] = defaultdict(list)
        for item in map(loaded.__getitem__, bundles):
            threads[item.package.sender, item.package.sign].append(item)

        async def send_in_order(items: Sequence[PackageToSend]) -> None:
            for item in items:
                rows = sent.get(item.package.kind, ())
                if not await self._send_or_postpone(client, bundles[item.package.id], item, rows):
                    return

        await run_limited(send_in_order, threads.values())
        return len(bundles)

    async def _send_or_postpone(
        self,
        client: VxpClient,
        bundle: ForwardingBundle,
        item: PackageToSend,
        rows: Sequence[SentRow],
    ) -> bool:
        """Return False if the package has been postponed."""
        try:
            await self._send(client, bundle, item, rows)
        except (DatabaseUnavailableError, VxpUnreachableError):
            raise
        except AxisError as error:
            engine, system_id, now = self.engine, self.system_id, self.clock()
            if _is_permanent(error):
                why = f"{error.code}: {error}"
                refuse = forwarding.record_peer_refusal
                await asyncio.to_thread(
                    refuse, engine, self.sealer, system_id, bundle, why, now=now
                )
                return True
            await client.check_link()  # if this works, the trouble concerns only this package
            is_first = item.last is None or not (
                item.last.is_uncertain or item.last.doc_id or item.last.duplicates
            )
            refusal = forwarding.PeerRefusal(
                code=error.code,
                title=error.refusal.text(),
                hint=error.refusal.hint(),
                absent=is_first and _is_certain(error),
            )
            await asyncio.to_thread(
                forwarding.postpone_forwarding, engine, system_id, item.package.id, refusal, now=now
            )
            return False
        return True

    async def _send(
        self,
        client: VxpClient,
        bundle: ForwardingBundle,
        item: PackageToSend,
        rows: Sequence[SentRow],
    ) -> None:
        engine, sealer, package, record = self.engine, self.sealer, item.package, item.last
        if package.kind not in VXP_MESSAGE_TYPES.values():
            raise AxisError("peer.edxml-only", type=package.kind or "")
        check_inlined_size(package.size_bytes, item.parts, limit=self.package_bytes)
        outgoing = await asyncio.to_thread(
            forwarding.begin_forwarding, engine, sealer, self.system_id, bundle, now=self.clock()
        )
        if outgoing is None:
            return
        doc_id = None
        if record is not None and record.is_uncertain:
            find = vxp_sending.find_lost_doc_id
            doc_id = await asyncio.to_thread(find, engine, package, record, rows)
        if record is None or doc_id is None:
            with SpooledTemporaryFile(SPOOLED_BYTES) as file:
                digest = await asyncio.to_thread(self._write_file, item, file)
                # A crash from here on leaves the attempt uncertain, like a lost response.
                attempt, is_partial = await asyncio.to_thread(
                    vxp_sending.begin_attempt,
                    engine,
                    sealer,
                    outgoing,
                    record,
                    digest,
                    now=self.clock(),
                )
                to = [d.address for d in outgoing.bundle.deliveries] if is_partial else []
                kind = to_vxp_message_type(package.kind)
                try:
                    doc_id = await client.send(file, sender=package.sender or "", kind=kind, to=to)
                except AxisError as error:
                    if _is_certain(error):
                        await asyncio.to_thread(vxp_sending.record_failed_attempt, engine, attempt)
                    raise
            record = attempt
        await asyncio.to_thread(
            vxp_sending.record_doc_id, engine, sealer, outgoing, record, doc_id, now=self.clock()
        )

    def _write_file(self, item: PackageToSend, file: IO[bytes]) -> bytes:
        digest, package = hashlib.sha256(), item.package
        for chunk in iter_inlined_file(self.bodies, package.digest, package.size_bytes, item.parts):
            digest.update(chunk)
            file.write(chunk)
        return digest.digest()

    async def poll_progress(self, client: VxpClient) -> int:
        """Ask about the deliveries that are due, and return how many have ended.

        Raises:
            AxisError: the link or our database is down.
        """
        engine, ended = self.engine, 0

        async def poll(forwarded: Sequence[ForwardedDelivery]) -> None:
            nonlocal ended
            describe, record = vxp_sending.describe_forwarded, vxp_sending.record_reported_states
            doc_id, kind = await asyncio.to_thread(describe, engine, forwarded[0])
            states = _find_final_states(await _list_sent(client, kind, doc_id), doc_id)
            count = await asyncio.to_thread(
                record, engine, self.sealer, forwarded, states, now=self.clock()
            )
            ended += count

        due = await asyncio.to_thread(
            forwarding.list_due_status_polls, engine, self.system_id, now=self.clock()
        )
        await run_limited(poll, due.values(), limit=2)
        return ended


async def _list_sent(
    client: VxpClient, kind: str | None, doc_id: str | None = None
) -> list[dict[str, str]]:
    """Return the sent list. It counts as empty if only this request fails, and the link works."""
    with suppress(AxisError):
        return await client.list_sent(to_vxp_message_type(kind), doc_id)
    await client.check_link()
    return []


async def _read_sent_list(client: VxpClient, kind: str | None) -> list[SentRow]:
    names, wanted = (
        ("senderDocId", "fromCode", "toCode", "notation", "title"),
        to_vxp_message_type(kind),
    )
    return [
        SentRow._make(
            (*(row.get(name, "") for name in names), parse_vxp_time(row.get("sentTime", "")))
        )
        for row in await _list_sent(client, kind)
        if row.get("senderDocId")
        and row.get("messageType", wanted).lower() == wanted
        and row.get("sendStatus", "").lower() not in _FAILED_WORDS
    ]


def _find_final_states(
    rows: Sequence[Mapping[str, str]], doc_id: str
) -> dict[str, tuple[DeliveryState, str]]:
    """Interpret the rows of one package. A word that is not known leaves its delivery open."""
    states = {}
    for row in (row for row in rows if row.get("senderDocId") == doc_id):
        code, word = row.get("toCode", ""), row.get("receiveStatus", "").lower()
        if row.get("sendStatus", "").lower() in _FAILED_WORDS:
            states[code] = DeliveryState.REFUSED, row.get("sendStatusDesc", "")[:300]
        elif code and word in _FAILED_WORDS:
            states[code] = DeliveryState.REFUSED, row.get("receiveStatusDesc", "")[:300]
        elif code and word in _RECEIVED_WORDS:
            states[code] = DeliveryState.CONFIRMED, ""
    return states


def _is_certain(error: AxisError) -> bool:
    """Return whether a failed request has certainly left no copy at the other axis."""
    is_refusal = isinstance(error, VxpRefusedError) and (
        error.facts["number"] in _CERTAIN_NUMBERS or error.facts["status"] in REFUSING_STATUSES
    )
    return is_refusal or isinstance(error, VxpUnreachableError)


def _is_permanent(error: AxisError) -> bool:
    if not isinstance(error, VxpRefusedError):
        return error.code in {"peer.edxml-only", "vxp.parts-too-large"}
    if found := _OWN_CODE.search(str(error.facts["reason"])):
        return is_permanent_refusal_code(found[1])
    return error.facts["number"] in _PERMANENT_NUMBERS
