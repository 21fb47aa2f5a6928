"""Send packages over a VXP link, and poll the other axis for their progress.

That axis keeps every copy. After a lost response, the link therefore looks in the sent list before
it sends a package again.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from http import HTTPStatus
from tempfile import SpooledTemporaryFile
from typing import IO, TYPE_CHECKING, Final

from adapters.peer.tasks import run_limited, send_in_order
from adapters.peer.vxp_words import FAILED_WORDS, RECEIVED_WORDS, WAITING_WORD
from adapters.vxp import codes
from adapters.vxp.client import (
    REFUSING_STATUSES,
    VxpClient,
    VxpRefusedError,
    VxpUnreachableError,
    parse_vxp_time,
)
from adapters.vxp.errors import check_inlined_size
from adapters.vxp.inlining import iter_inlined_file
from adapters.vxp.kinds import VXP_MESSAGE_TYPES, to_vxp_message_type
from axis.delivery.model.document import is_update
from axis.delivery.national.outcomes import begin_upload
from axis.delivery.national.reports import LinkReport
from axis.delivery.national.uploads import RefusedParty, SentRow, UploadFailure
from axis.delivery.refusals import is_permanent_refusal_code
from axis.delivery.transport.causes import VXP_LINK_DOOR, LinkCause
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.peers import forwarding, vxp_progress, vxp_sending
from axis.services.peers.links import DatabaseUnavailableError
from axis.services.peers.vxp_identity import read_envelope, read_meaning
from axis.services.peers.vxp_sending import PackageToSend

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.store.bodies import BodyStore
    from axis.store.peers import ForwardedDelivery, ForwardingBundle

log = logging.getLogger(__name__)

#: An urgent package waits for at most one round.
MAX_PACKAGES_PER_ROUND: Final = 100
SPOOLED_BYTES: Final = 256 * 1024
#: The header ``to`` is sent twice, and servers commonly refuse more than 8 KiB of headers.
_MAX_TO_LENGTH: Final = 1500
_PERMANENT_NUMBERS: Final = frozenset({codes.ERROR_INVALID_FILE, codes.ERROR_INVALID_FORMAT})
#: The other axis's own faults, after which it may have stored the package.
_DOUBTFUL_NUMBERS: Final = frozenset(
    {codes.ERROR_INTERNAL, codes.ERROR_PROCESSING_FAILED, *map(str, range(500, 600))}
)
_REFUSED_PARTIES: Final = {
    codes.ERROR_SENDER_UNKNOWN: RefusedParty.SENDER,
    codes.ERROR_RECIPIENT_UNKNOWN: RefusedParty.RECIPIENT,
    codes.ERROR_RECIPIENT_LOCKED: RefusedParty.RECIPIENT,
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
        if not bundles or await asyncio.to_thread(vxp_sending.is_axis_stopped, self.engine):
            return 0
        await client.check_link()  # while it is down, a recall can still stop a package here
        loaded = await asyncio.to_thread(
            vxp_sending.load_packages_to_send, self.engine, self.system_id, bundles
        )
        lost = {p.package.kind for p in loaded.values() if p.last and p.last.is_uncertain}
        lost |= {p.package.kind for p in loaded.values() if p.forgotten_until}
        sent = {kind: await _read_sent_list(client, kind) for kind in lost}

        async def send(bundle: ForwardingBundle) -> bool:
            item = loaded[bundle.package_id]
            rows = sent.get(item.package.kind, ())
            return await self._send_or_postpone(client, bundle, item, rows)

        await send_in_order(send, bundles.values())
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
        except DatabaseUnavailableError:
            raise
        except AxisError as error:
            engine, system_id, now = self.engine, self.system_id, self.clock()
            cause, package_id = _name_outcome(error), item.package.id
            is_absent = cause is not LinkCause.UNKNOWN and not (
                item.last and item.last.may_have_copy
            )
            party = _REFUSED_PARTIES.get(str(error.facts.get("number")))
            why = _describe_error(error)
            failure = UploadFailure(cause=cause, why=why, is_absent=is_absent, party=party)
            if await asyncio.to_thread(self._record_failure, bundle, failure, now):
                return True
            if isinstance(error, VxpUnreachableError):
                raise
            if cause is LinkCause.UNKNOWN:
                await client.check_link()  # if this works, the trouble concerns only this package
            refusal = forwarding.PeerRefusal(
                code=error.code,
                title=why,
                hint=error.refusal.hint(),
                absent=is_absent,
            )
            await asyncio.to_thread(
                forwarding.postpone_forwarding, engine, system_id, package_id, refusal, now=now
            )
            return False
        return True

    def _record_failure(
        self, bundle: ForwardingBundle, failure: UploadFailure, now: datetime
    ) -> bool:
        named = self._read_addressees(bundle) if failure.cause is LinkCause.REFUSED else ()
        return vxp_sending.record_upload_failure(
            self.engine, self.sealer, self.system_id, bundle, failure, named, now
        )

    def _read_addressees(self, bundle: ForwardingBundle) -> Sequence[str]:
        envelope = read_envelope(partial(self.bodies.read, bundle.digest), self.package_bytes)
        return envelope.addresses if envelope else ()

    async def _send(
        self,
        client: VxpClient,
        bundle: ForwardingBundle,
        item: PackageToSend,
        rows: Sequence[SentRow],
    ) -> None:
        engine, sealer, package, record = self.engine, self.sealer, item.package, item.last
        address = bundle.deliveries[0].address
        if package.door == VXP_LINK_DOOR:  # an upload would reach all its recipients again
            raise AxisError("peer.left-to-other-axis", address=address)
        if package.kind not in VXP_MESSAGE_TYPES.values():
            raise AxisError("peer.edxml-only", type=package.kind or "", address=address)
        check_inlined_size(package.size_bytes, item.parts, limit=self.package_bytes)
        fetch = partial(begin_upload, is_uncertain=record is not None and record.is_uncertain)
        begin = partial(forwarding.begin_forwarding, now=self.clock(), fetch=fetch)
        outgoing = await asyncio.to_thread(begin, engine, sealer, self.system_id, bundle)
        if outgoing is None:
            return
        if record and record.doc_id and not record.is_uncertain:
            rows = await _read_sent_list(client, package.kind, record.doc_id)
        resume = partial(vxp_sending.resume_upload, engine, sealer, item)
        doc_id = await asyncio.to_thread(resume, outgoing.bundle.deliveries, rows, self.clock())
        if record is None or doc_id is None:
            with SpooledTemporaryFile(SPOOLED_BYTES) as file:
                digest, meaning = await asyncio.to_thread(self._write_file, item, file)
                named: Sequence[str] = ()
                if is_update(package):
                    named = await asyncio.to_thread(self._read_addressees, bundle)
                # A crash from here on leaves the attempt uncertain, like a lost response.
                attempt, is_partial = await asyncio.to_thread(
                    vxp_sending.begin_attempt,
                    engine,
                    sealer,
                    outgoing,
                    record,
                    digest,
                    now=self.clock(),
                    meaning=meaning,
                    is_forgotten=item.may_have_forgotten_copy(rows),
                    named=named,
                )
                to = [d.address for d in outgoing.bundle.deliveries] if is_partial else []
                to = to if sum(map(len, to)) <= _MAX_TO_LENGTH else []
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

    def _write_file(self, item: PackageToSend, file: IO[bytes]) -> tuple[bytes, bytes | None]:
        """Write a package with its attachments, and return the digests of its bytes and meaning."""
        digest, package = hashlib.sha256(), item.package
        for chunk in iter_inlined_file(self.bodies, package.digest, package.size_bytes, item.parts):
            digest.update(chunk)
            file.write(chunk)
        return digest.digest(), read_meaning(file, self.package_bytes)

    async def poll_progress(self, client: VxpClient) -> int:
        """Ask about the deliveries that are due, and return how many have changed.

        Raises:
            AxisError: the link or our database is down.
        """
        engine, ended = self.engine, 0

        async def poll(forwarded: Sequence[ForwardedDelivery]) -> None:
            nonlocal ended
            describe, record = vxp_progress.describe_forwarded, vxp_progress.record_reported_states
            doc_id, kind = await asyncio.to_thread(describe, engine, forwarded[0])
            states = _interpret_rows(await _list_sent(client, kind, doc_id), doc_id)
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


async def _read_sent_list(
    client: VxpClient, kind: str | None, doc_id: str | None = None
) -> list[SentRow]:
    names, wanted = (
        ("senderDocId", "fromCode", "toCode", "notation", "title"),
        to_vxp_message_type(kind),
    )
    return [
        SentRow._make(
            (
                *(row.get(name, "") for name in names),
                parse_vxp_time(row.get("sentTime", "")),
                row.get("receiveStatus", "").lower() == WAITING_WORD,
            )
        )
        for row in await _list_sent(client, kind, doc_id)
        if row.get("senderDocId")
        and row.get("messageType", wanted).lower() == wanted
        and row.get("sendStatus", "").lower() not in FAILED_WORDS
    ]


def _interpret_rows(rows: Sequence[Mapping[str, str]], doc_id: str) -> dict[str, LinkReport]:
    """Interpret the rows of one upload. A word that is not known leaves its delivery open."""
    reports: dict[str, LinkReport] = {}
    for row in (row for row in rows if row.get("senderDocId") == doc_id):
        code, word = row.get("toCode", ""), row.get("receiveStatus", "").lower()
        if code and word in RECEIVED_WORDS:
            reports[code] = LinkCause.REPORTED, ""
        elif code in reports and reports[code][0] is LinkCause.REPORTED:
            continue  # a recipient may answer `fail` to its second copy
        elif code and word in FAILED_WORDS:
            reports[code] = LinkCause.FAILURE_REPORTED, row.get("receiveStatusDesc", "")[:300]
        elif row.get("sendStatus", "").lower() in FAILED_WORDS:
            cause = LinkCause.MISSED if code else LinkCause.INVALID
            reports[code] = cause, row.get("sendStatusDesc", "")[:300]
        else:
            reports[code] = LinkCause.HANDED_OVER, ""
    return reports


def _is_certain(error: AxisError) -> bool:
    """Return whether a failed request has certainly left no copy at the other axis."""
    if not isinstance(error, VxpRefusedError):
        return isinstance(error, VxpUnreachableError)
    number, status = error.facts["number"], error.facts["status"]
    is_known = status in REFUSING_STATUSES or number in {*_PERMANENT_NUMBERS, *_REFUSED_PARTIES}
    return is_known or (status == HTTPStatus.OK and number not in _DOUBTFUL_NUMBERS)


def _name_outcome(error: AxisError) -> LinkCause:
    """Return the outcome of a package that could not be handed over."""
    if error.code in {"peer.edxml-only", "vxp.parts-too-large"}:
        return LinkCause.UNSENDABLE
    if error.code == "peer.left-to-other-axis":
        return LinkCause.RETURNED
    if not isinstance(error, VxpRefusedError):
        is_unknown = error.code in {"peer.no-answer", "peer.response-too-large"}
        return LinkCause.UNKNOWN if is_unknown else LinkCause.WAITING
    found = _OWN_CODE.search(str(error.facts["reason"]))
    is_invalid = error.facts["number"] in _PERMANENT_NUMBERS
    if is_permanent_refusal_code(found[1]) if found else is_invalid:
        return LinkCause.INVALID
    return LinkCause.REFUSED if _is_certain(error) else LinkCause.UNKNOWN


def _describe_error(error: AxisError) -> str:
    """Return the reason that the ledger and the sender get. It has no address of the link."""
    if error.code == "peer.left-to-other-axis":
        return ""
    if isinstance(error, VxpRefusedError):
        return f"{error.facts['number']}: {error.facts['reason']}"
    return f"{error.code}: {error.facts['reason'] if 'url' in error.facts else error}"
