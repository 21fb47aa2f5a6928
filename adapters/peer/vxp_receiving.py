"""Receive packages over a VXP link.

The other axis lists a package until it is confirmed, so a crash at any step only repeats work. The
link never answers ``fail``. It keeps what it cannot accept, and only an operator gives that up.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import re
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from tempfile import SpooledTemporaryFile
from typing import IO, TYPE_CHECKING, Final

from adapters.peer.check.packages import (
    MAX_CHECK_BYTES,
    CheckMark,
    may_be_check_package,
    read_check_mark,
)
from adapters.peer.tasks import run_limited
from adapters.peer.vxp_office_list import VxpOfficeListReceiver
from adapters.peer.vxp_sending import SPOOLED_BYTES
from adapters.peer.vxp_words import CONFIRMED_WORDS, WAITING_WORD
from adapters.vxp.client import VxpClient, VxpRefusedError, parse_vxp_time
from adapters.vxp.kinds import VXP_MESSAGE_TYPES
from axis.errors import AxisError, Refusal
from axis.services.installation.resources import open_body_store, open_sealer
from axis.services.peers import vxp_confirmations, vxp_held, vxp_receiving
from axis.services.peers.vxp_held import HeldItem, HeldState
from axis.services.peers.vxp_identity import convert_file, read_meaning
from axis.services.peers.vxp_receiving import DownloadedItem, ListedItem

if TYPE_CHECKING:
    from axis.store.bodies import BodyStore

log = logging.getLogger(__name__)

#: Packages that are downloaded and then validated together.
WINDOW_SIZE: Final = 50
_DOC_ID: Final = re.compile(r"[!-~]{1,128}")
_CODE: Final = re.compile(r"[0-9A-Za-z][0-9A-Za-z._-]{0,63}")
_UNUSABLE_ID_PREFIX: Final = "unusable-"
_MOVE_CODES: Final = frozenset({vxp_receiving.NOT_SERVED_CODE, vxp_held.LEFT_CODE})


@dataclass(slots=True, kw_only=True)
class _Round:
    """The packages that one request has listed, and the held ones that it has not."""

    bodies: BodyStore
    is_lenient: bool  #: the link may submit unsigned packages, and thus also converted ones
    held: Mapping[str, HeldItem]  #: as recorded before this round
    listed: Collection[str]
    settled: Collection[str]  #: they have had their effect, and only need to be confirmed
    waiting: dict[str, Refusal]  #: the packages that are unconfirmed now, with the reasons
    places: Mapping[str, tuple[str, int]]  #: the sender of each package, and its place by age
    kept: dict[str, bytes] = field(default_factory=dict)  #: the digests of stored downloads
    tests: set[str] = field(default_factory=set)  #: left to a running ``axis peer check``

    def list_earlier_problems(self, item: ListedItem) -> set[str]:
        sender, place = self.places[item.doc_id]
        return {
            why.code
            for key, why in self.waiting.items()
            if self.places[key][0] == sender and self.places[key][1] < place
        } - _MOVE_CODES


@dataclass(slots=True, kw_only=True)
class VxpReceiver(VxpOfficeListReceiver):
    """A worker that receives one link's packages as well as its office list."""

    _fetching: asyncio.Lock = field(default_factory=asyncio.Lock)
    #: All links share the threads and one lock for reading, so each queues only one package there.
    _reading: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def receive_pending(self, client: VxpClient) -> int:
        """Receive the listed packages, oldest first, and return how many were settled.

        Raises:
            AxisError: the link, our database or our intake is down; nothing is lost.
        """
        engine, system_id = self.engine, self.system_id
        await asyncio.to_thread(vxp_held.hold_undelivered_items, engine, system_id, self.clock())
        await self._hand_back(client)
        rows = [row for kind in VXP_MESSAGE_TYPES for row in await client.list_received(kind)]
        due, state = await asyncio.to_thread(self._plan_round, _merge_rows(rows))
        settled = 0
        for start in range(0, len(due), WINDOW_SIZE):
            settled += await self._receive(client, due[start : start + WINDOW_SIZE], state)
        return settled

    async def _hand_back(self, client: VxpClient) -> None:
        """Ask the other axis to offer packages again, for offices that have moved back."""
        engine, find = self.engine, vxp_held.list_items_to_hand_back
        for item in await asyncio.to_thread(find, engine, self.system_id, self.clock()):
            try:
                await client.report(item.doc_id, WAITING_WORD)
            except VxpRefusedError as error:  # the package stays with the operator
                log.warning(
                    "a package was not taken back", extra={"doc": item.doc_id, "code": error.code}
                )
                await client.check_link()
            await asyncio.to_thread(vxp_held.record_hand_back, engine, item, self.clock())

    def _plan_round(self, listed: Sequence[ListedItem]) -> tuple[list[ListedItem], _Round]:
        """Return the packages that are due. A held one stays so if it is no longer listed."""
        engine, system_id, now = self.engine, self.system_id, self.clock()
        ids = {item.doc_id for item in listed}
        vxp_confirmations.record_departures(engine, self.settings, system_id, listed, now)
        found = vxp_held.follow_moves(engine, system_id, ids, now)
        held = {each.doc_id: each for each in found}
        waiting = {each.doc_id: each.refusal for each in found if each.state is HeldState.HELD}
        items = [_to_listed_item(held[key]) for key in waiting if key not in ids] + list(listed)
        settled = vxp_receiving.find_settled_items(engine, system_id, items)

        def is_due(key: str) -> bool:
            if key in held:
                return key in waiting and held[key].again_at <= now
            # A list may keep confirmed rows, so a confirmation is repeated less and less often.
            at = settled[key].reported_at if key in settled else None
            return at is None or now - at >= at - settled[key].seen_at

        return [item for item in items if is_due(item.doc_id)], _Round(
            bodies=open_body_store(self.settings),
            is_lenient=vxp_receiving.accepts_weak_signatures(engine, system_id, now),
            held=held,
            listed=ids,
            settled=settled.keys(),
            waiting=waiting,
            places={item.doc_id: (item.sender, place) for place, item in enumerate(items)},
        )

    async def _receive(self, client: VxpClient, items: Sequence[ListedItem], state: _Round) -> int:
        engine, system_id, held = self.engine, self.system_id, state.held
        new = [item for item in items if item.doc_id not in state.settled]
        problems = await self._download_and_submit(client, new, state)
        settled: list[str] = []
        cleared = [
            item.doc_id for item in items if item.doc_id in state.tests and item.doc_id in held
        ]
        items = [item for item in items if item.doc_id not in state.tests]

        async def answer_in_order(own: Sequence[ListedItem]) -> None:
            """After a crash, a document is thus never listed again without its later recall."""
            is_blocked = False
            for item in own:
                key, why = item.doc_id, problems.get(item.doc_id)
                if why is None and not is_blocked:
                    why = await _confirm(client, key, is_listed=key in state.listed)
                    is_blocked = why is not None
                    if why is None:
                        settled.append(key)
                        state.waiting.pop(key, None)
                if why is not None:
                    log.warning("an incoming package is held", extra={"doc": key, "code": why.code})
                    state.waiting[key] = why
                    hold = partial(
                        vxp_held.hold_item,
                        now=self.clock(),
                        digest=state.kept.get(key),
                        is_listed=key in state.listed,
                        settings=self.settings,
                    )
                    await asyncio.to_thread(hold, engine, system_id, item, why, held.get(key))

        senders = dict.fromkeys(item.sender for item in items)
        await run_limited(answer_in_order, [[i for i in items if i.sender == s] for s in senders])
        moved = {key for key in held if held[key].refusal.code in _MOVE_CODES}
        confirm = partial(
            vxp_confirmations.record_confirmations,
            late=state.settled,
            doubtful=moved.difference(state.listed),
            now=self.clock(),
        )
        cleared += [key for key in settled if key in held]
        await asyncio.to_thread(confirm, engine, self.settings, system_id, settled)
        await asyncio.to_thread(vxp_held.forget_held_items, engine, system_id, cleared)
        return len(settled)

    async def _download_and_submit(
        self, client: VxpClient, items: Sequence[ListedItem], state: _Round
    ) -> dict[str, Refusal | None]:
        """Return for each package the reason why it must not be confirmed."""
        engine, settings = self.engine, self.settings
        problems: dict[str, Refusal | None] = {}
        meanings: dict[str, bytes | None] = {}
        ordered: list[DownloadedItem] = []
        with ExitStack() as stack:
            files = {
                i.doc_id: stack.enter_context(SpooledTemporaryFile(SPOOLED_BYTES)) for i in items
            }

            async def download(item: ListedItem) -> None:
                try:
                    meanings[item.doc_id] = await self._load(
                        client, item, files[item.doc_id], state
                    )
                    state.waiting.pop(item.doc_id, None)
                except AxisError as error:
                    await client.check_link()  # if this works, only this package is affected
                    problems[item.doc_id] = state.waiting[item.doc_id] = error.refusal

            await run_limited(download, items)
            loaded = [item for item in items if item.doc_id not in problems]
            for item in await asyncio.to_thread(self._order_ties, loaded, files):
                if mark := await self._read_check_mark(files[item.doc_id]):
                    problems[item.doc_id] = None  # it is confirmed only if it has been abandoned
                    if self.clock() < mark.until:
                        state.tests.add(item.doc_id)
                    continue
                file, meaning, original = files[item.doc_id], meanings[item.doc_id], None
                converted = stack.enter_context(SpooledTemporaryFile(SPOOLED_BYTES))
                convert = partial(convert_file, file, converted, settings.limits.package_bytes)
                if meaning and state.is_lenient and await asyncio.to_thread(convert):
                    source, _ = await asyncio.to_thread(_hash_file, file)
                    file, original = converted, (source, _read_chunks(file))
                earlier = state.list_earlier_problems(item)
                file.seek(0)
                if len(earlier) > 0 and await asyncio.to_thread(
                    vxp_receiving.must_wait_for_earlier, engine, settings, file.read, earlier
                ):
                    why = AxisError("peer.awaits-earlier").refusal
                    problems[item.doc_id] = state.waiting[item.doc_id] = why
                    continue
                digests = await asyncio.to_thread(_hash_file, file)
                before = state.held.get(item.doc_id)
                is_repeated = (
                    before is not None and before.refusal.code == vxp_receiving.NOT_SERVED_CODE
                )
                chunks = _read_chunks(file)
                ordered.append(
                    DownloadedItem(item, digests, chunks, is_repeated, meaning, original)
                )
            accept = partial(vxp_receiving.accept_downloads, clock=self.clock)
            refusals = await asyncio.to_thread(accept, engine, settings, self.system_id, ordered)
            problems |= {d.item.doc_id: why for d, why in zip(ordered, refusals, strict=True)}
            for key in (key for key in meanings if problems[key] is not None):
                state.kept[key] = await asyncio.to_thread(_store_file, state.bodies, files[key])
        return problems

    def _order_ties(
        self, items: Sequence[ListedItem], files: Mapping[str, IO[bytes]]
    ) -> list[ListedItem]:
        """Move a change of an unknown document behind its sender's packages of the same time.

        The list has times in seconds, and may begin with its newest row.
        """
        last = {(item.sender, item.created_at): place for place, item in enumerate(items)}

        def get_place(pair: tuple[int, ListedItem]) -> tuple[int, bool]:
            place, item = pair
            end, file = last[item.sender, item.created_at], files[item.doc_id]
            file.seek(0)
            wait = partial(vxp_receiving.must_wait_for_earlier, self.engine, self.settings)
            return (end, True) if place < end and wait(file.read, ()) else (place, False)

        return [item for _, item in sorted(enumerate(items), key=get_place)]

    async def _read_check_mark(self, file: IO[bytes]) -> CheckMark | None:
        file.seek(0)
        if not may_be_check_package(body := file.read(MAX_CHECK_BYTES + 1)):
            return None
        return await asyncio.to_thread(lambda: read_check_mark(body, open_sealer(self.settings)))

    async def _load(
        self, client: VxpClient, item: ListedItem, file: IO[bytes], state: _Round
    ) -> bytes | None:
        """Fill a file with a package, from the store if it was kept, and return its meaning."""
        before = state.held.get(item.doc_id)

        async def read() -> bytes | None:
            async with self._reading:
                limit = self.settings.limits.package_bytes
                return await asyncio.to_thread(read_meaning, file, limit)

        is_kept = before is not None and await asyncio.to_thread(
            _load_file, state.bodies, before, file
        )
        is_package = is_kept or await self._stream(client, item, file)
        meaning = await read() if is_package else None
        if meaning:
            return meaning
        try:  # a stream may be an error page or be cut short, which JSON cannot
            await self._fetch(client, item, file)
        except AxisError:
            if not is_package:
                raise
        meaning = await read()
        if before is not None and is_kept and meaning is None:  # one unreadable copy is enough
            await asyncio.to_thread(_load_file, state.bodies, before, file)
        return meaning

    async def _stream(self, client: VxpClient, item: ListedItem, file: IO[bytes]) -> bool:
        """Download a package with flat memory, and return whether it looks like one."""
        if item.doc_id.startswith(_UNUSABLE_ID_PREFIX):
            raise AxisError("peer.unusable-id")
        try:
            await client.download(item.doc_id, file, limit=self.settings.limits.package_bytes)
        except AxisError as error:
            if error.code not in vxp_receiving.TRANSFER_CODES:  # older servers lack this operation
                raise
            return False
        file.seek(0)
        return re.search(rb"<(?:[\w.-]+:)?edXML[\s>]", file.read(4096)) is not None

    async def _fetch(self, client: VxpClient, item: ListedItem, file: IO[bytes]) -> None:
        async with self._fetching:  # one at a time, because the response is held in memory
            body = await client.fetch(item.doc_id, limit=self.settings.limits.package_bytes)
            file.seek(0)
            file.truncate()
            await asyncio.to_thread(file.write, body)


def _merge_rows(rows: Sequence[Mapping[str, str]]) -> list[ListedItem]:
    items: dict[str, ListedItem] = {}
    for row in rows:
        doc_id, recipients = row.get("docId") or row.get("id", ""), _CODE.findall(row.get("to", ""))
        if row.get("status", "").lower() in CONFIRMED_WORDS:
            continue
        if not _DOC_ID.fullmatch(doc_id):
            names = ("docId", "id", "from", "to", "created_time")
            text = "\n".join(row.get(name, "") for name in names).encode(errors="replace")
            doc_id = _UNUSABLE_ID_PREFIX + hashlib.sha256(text).hexdigest()[:16]
        item = items.get(doc_id) or ListedItem(
            doc_id=doc_id,
            sender=row.get("from", "")[:64],
            recipients=(),
            created_at=parse_vxp_time(row.get("created_time", "")),
        )
        items[doc_id] = replace(item, recipients=(*item.recipients, *recipients))
    found, times, last = list(items.values()), {}, datetime.min.replace(tzinfo=UTC)
    for item in found:  # a row without a usable time stays behind its predecessor
        times[item.doc_id] = last = item.created_at or last
    return sorted(found, key=lambda item: times[item.doc_id])


def _to_listed_item(held: HeldItem) -> ListedItem:
    recipients = tuple(_CODE.findall(held.recipients))
    return ListedItem(
        doc_id=held.doc_id, sender=held.sender, recipients=recipients, created_at=None
    )


async def _confirm(client: VxpClient, doc_id: str, *, is_listed: bool) -> Refusal | None:
    """Report ``done``, and return why that must be repeated. An unlisted id may be unknown."""
    try:
        await client.report(doc_id, "done")
    except AxisError as error:
        await client.check_link()
        return error.refusal if is_listed else None
    return None


def _store_file(bodies: BodyStore, file: IO[bytes]) -> bytes:
    file.seek(0)
    with bodies.create_writer() as writer:
        while chunk := file.read(SPOOLED_BYTES):
            writer.write(chunk)
        return writer.commit().digest


def _load_file(bodies: BodyStore, held: HeldItem, file: IO[bytes]) -> bool:
    """Copy the kept bytes of a package into a file, and return whether they were intact."""
    with suppress(AxisError):
        if held.digest is not None:
            file.seek(0)
            file.truncate()
            for chunk in bodies.stream(held.digest):
                file.write(chunk)
            return True
    file.seek(0)
    file.truncate()
    return False


def _hash_file(file: IO[bytes]) -> tuple[bytes, bytes]:
    left, digest = file.seek(0, 2) - len(b"\r\n"), hashlib.sha256()
    file.seek(0)
    while left > 0 and (chunk := file.read(min(left, SPOOLED_BYTES))):
        digest.update(chunk)
        left -= len(chunk)
    shorter, end = digest.digest(), file.read()
    digest.update(end)
    return digest.digest(), shorter if end == b"\r\n" else digest.digest()


async def _read_chunks(file: IO[bytes]) -> AsyncIterator[bytes]:
    file.seek(0)
    while chunk := file.read(SPOOLED_BYTES):
        yield chunk
