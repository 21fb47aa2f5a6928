"""Receive packages over a VXP link.

The other axis lists a package until it is confirmed, so a crash at any step only repeats work. The
rules in :mod:`axis.delivery.national` decide each step, and this module makes its requests.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import re
from collections import defaultdict
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, replace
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
from axis.delivery.national import downloads as rules
from axis.delivery.national.records import LinkDownload, ListedItem
from axis.delivery.national.submissions import ReadDownload
from axis.errors import AxisError, Refusal
from axis.services.installation.resources import open_body_store, open_sealer
from axis.services.packages.intake_connection import IntakeConnection, PackageSubmitter
from axis.services.peers import vxp_held, vxp_receiving
from axis.services.peers.vxp_downloads import review_link, save_downloads
from axis.services.peers.vxp_identity import convert_file, read_meaning
from axis.services.peers.vxp_moves import check_uploads
from axis.services.peers.vxp_receiving import DownloadedFile, DownloadSubmitter

if TYPE_CHECKING:
    from axis.store.bodies import BodyStore

log = logging.getLogger(__name__)

#: Packages that are downloaded and then validated together.
WINDOW_SIZE: Final = 50
_DOC_ID: Final = re.compile(r"[!-~]{1,128}")
_CODE: Final = re.compile(r"[0-9A-Za-z][0-9A-Za-z._-]{0,63}")
_UNUSABLE_ID_PREFIX: Final = "unusable-"


@dataclass(slots=True, kw_only=True)
class _Round:
    """What the windows of one round share."""

    submitter: DownloadSubmitter
    is_lenient: bool  #: the link may submit unsigned packages, and thus also converted ones
    places: Mapping[str, int]  #: of each id, by age
    #: by sender and id, why a package is held
    obstacles: dict[str, dict[str, set[str]]] = field(default_factory=lambda: defaultdict(dict))

    def note(self, download: LinkDownload) -> LinkDownload:
        if codes := rules.list_obstacles(download):
            self.obstacles[download.sender][download.doc_id] = codes
        else:
            self.obstacles[download.sender].pop(download.doc_id, None)
        return download

    def list_earlier_obstacles(self, download: LinkDownload) -> set[str]:
        place, own = self.places[download.doc_id], self.obstacles[download.sender]
        return {code for key, codes in own.items() if self.places[key] < place for code in codes}


@dataclass(slots=True, kw_only=True)
class VxpReceiver(VxpOfficeListReceiver):
    """A worker that receives one link's packages as well as its office list."""

    submit: PackageSubmitter | None = None  #: the link's publisher; else each round opens one
    _fetching: asyncio.Lock = field(default_factory=asyncio.Lock)
    #: All links share the threads and one lock for reading, so each queues only one package there.
    _reading: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def receive_pending(self, client: VxpClient) -> int:
        """Receive the listed packages, oldest first, and return how many were confirmed.

        Raises:
            AxisError: the link, our database or our intake is down; nothing is lost.
        """
        downloads = await self._review(client)
        if stranded := list(filter(rules.needs_hand_back, downloads)):
            for download in stranded:
                await self._hand_back(client, download)
            downloads = await self._review(client)
        listed_at = self.clock()
        confirmed = await self._receive(client, downloads)
        await asyncio.to_thread(
            check_uploads, self.engine, self.settings, self.system_id, listed_at
        )
        return confirmed

    async def _receive(self, client: VxpClient, downloads: Sequence[LinkDownload]) -> int:
        now, confirmed = self.clock(), 0
        if not (due := [download for download in downloads if rules.is_due(download, now)]):
            return 0
        async with IntakeConnection(self.engine, self.settings, name="axis link") as own:
            state = await asyncio.to_thread(self._begin_round, downloads, self.submit or own.submit)
            for start in range(0, len(due), WINDOW_SIZE):
                tried = await self._download_and_submit(
                    client, due[start : start + WINDOW_SIZE], state
                )
                confirmed += await self._report(client, tried, state)
        return confirmed

    async def _review(self, client: VxpClient) -> list[LinkDownload]:
        review = partial(review_link, self.engine, self.settings, self.system_id)
        try:
            rows = [row for kind in VXP_MESSAGE_TYPES for row in await client.list_received(kind)]
        except AxisError:  # the operator must see failed deliveries during an outage too
            await asyncio.to_thread(review, None, self.clock())
            raise
        return await asyncio.to_thread(review, _merge_rows(rows), self.clock())

    def _begin_round(self, downloads: Sequence[LinkDownload], submit: PackageSubmitter) -> _Round:
        engine, system_id = self.engine, self.system_id
        state = _Round(
            submitter=DownloadSubmitter(
                engine=engine,
                settings=self.settings,
                bodies=open_body_store(self.settings),
                system_id=system_id,
                submit=submit,
                clock=self.clock,
            ),
            is_lenient=vxp_receiving.accepts_weak_signatures(engine, system_id, self.clock()),
            places={download.doc_id: place for place, download in enumerate(downloads)},
        )
        for download in downloads:
            state.note(download)
        return state

    async def _save(self, *downloads: LinkDownload, is_tried: bool = False) -> list[LinkDownload]:
        save = partial(save_downloads, self.engine, self.settings, is_tried=is_tried)
        return await asyncio.to_thread(save, downloads, self.clock())

    async def _hand_back(self, client: VxpClient, download: LinkDownload) -> None:
        """Ask the other axis to offer a package again, for an office that has moved back."""
        if not (begun := await self._save(rules.begin_hand_back(download))):
            return
        if (error := await _send_report(client, download, WAITING_WORD)) is None:
            await self._save(rules.finish_hand_back(begun[0]))
        elif error.code == VxpRefusedError.code:  # the package stays with the operator
            await self._save(rules.finish_hand_back(download))

    async def _report(self, client: VxpClient, tried: Sequence[LinkDownload], state: _Round) -> int:
        """Store the effects of a window, and only then report them. Count the accepted reports."""
        now, confirmed = self.clock(), list[str]()
        words = {download.doc_id: rules.choose_report(download, now) for download in tried}
        saved = await self._save(*(rules.begin_report(d) if words[d.doc_id] else d for d in tried))
        results = {download.doc_id: download for download in saved}

        async def report_in_order(sender: str) -> None:
            """After a restore, a document is thus never listed again without its later recall."""
            for download in (each for each in saved if each.sender == sender):
                if word := words[download.doc_id]:
                    why = await _send_report(client, download, word)
                    results[download.doc_id] = rules.finish_report(download, why, self.clock())
                    if why and download.is_listed:
                        return
                    confirmed.append(download.doc_id)

        try:
            await run_limited(report_in_order, dict.fromkeys(each.sender for each in saved))
        except AxisError:
            await self._save(*map(results.__getitem__, confirmed))
            raise
        for download in map(state.note, await self._save(*results.values(), is_tried=True)):
            if download.held and rules.is_open(download):
                facts = {"doc": download.doc_id, "code": download.held.refusal.code}
                log.warning("an incoming package is held", extra=facts)
        return len(confirmed)

    async def _download_and_submit(
        self, client: VxpClient, window: Sequence[LinkDownload], state: _Round
    ) -> list[LinkDownload]:
        """Return the ids of a window after their waiting copies have been tried."""
        results = {download.doc_id: download for download in window if not download.waiting}
        wanted, bodies = [each for each in window if each.waiting], state.submitter.bodies
        meanings: dict[str, bytes | None] = {}
        ready: list[DownloadedFile] = []

        def conclude(download: LinkDownload, why: Refusal | None) -> None:
            results[download.doc_id] = state.note(rules.record_problem(download, why))

        with ExitStack() as stack:
            files = {
                d.doc_id: stack.enter_context(SpooledTemporaryFile(SPOOLED_BYTES)) for d in wanted
            }

            async def load(each: LinkDownload) -> None:
                try:
                    meanings[each.doc_id] = await self._load(
                        client, each, files[each.doc_id], bodies
                    )
                    state.obstacles[each.sender].pop(each.doc_id, None)
                except AxisError as error:
                    await client.check_link()  # if this works, only this package is affected
                    conclude(each, error.refusal)

            await run_limited(load, wanted)
            loaded = [each for each in wanted if each.doc_id in meanings]
            for each in await asyncio.to_thread(self._order_ties, loaded, files):
                file, meaning = files[each.doc_id], meanings[each.doc_id]
                if (mark := await self._read_check_mark(file)) is None:
                    prepare = partial(self._prepare_file, each, meaning, stack, state)
                    if prepared := await asyncio.to_thread(prepare, file):
                        ready.append(prepared)
                    else:
                        conclude(each, AxisError("peer.awaits-earlier").refusal)
                elif mark.until <= self.clock():  # `axis peer check` has abandoned it
                    conclude(each, None)
                elif each.held:
                    forget = partial(vxp_held.forget_held_items, self.engine, self.system_id)
                    await asyncio.to_thread(forget, [each.doc_id])
            results |= {each.doc_id: each for each in await state.submitter.submit_files(ready)}
            for key in (key for key in meanings if key in results and results[key].waiting):
                kept = await asyncio.to_thread(_store_file, bodies, files[key])
                results[key] = replace(results[key], kept=kept)
        return [results[each.doc_id] for each in window if each.doc_id in results]

    def _prepare_file(
        self,
        download: LinkDownload,
        meaning: bytes | None,
        stack: ExitStack,
        state: _Round,
        file: IO[bytes],
    ) -> DownloadedFile | None:
        """Convert a package if necessary. Return None if it must wait for an earlier one."""
        converted, original = stack.enter_context(SpooledTemporaryFile(SPOOLED_BYTES)), None  # noqa: SIM115
        limit, earlier = self.settings.limits.package_bytes, state.list_earlier_obstacles(download)
        if meaning and state.is_lenient and convert_file(file, converted, limit):
            file, original = converted, (_hash_file(file)[0], _read_chunks(file))
        file.seek(0)
        wait = partial(vxp_receiving.must_wait_for_earlier, self.engine, self.settings)
        if earlier and wait(file.read, earlier):
            return None
        digests = _hash_file(file)
        read = ReadDownload(download, digests, meaning or digests[-1])
        return DownloadedFile(read, _read_chunks(file), original)

    def _order_ties(
        self, items: Sequence[LinkDownload], files: Mapping[str, IO[bytes]]
    ) -> list[LinkDownload]:
        """Move a change of an unknown document behind its sender's packages of the same time.

        The list has times in seconds, and may begin with its newest row.
        """
        last = {(item.sender, item.created_at): place for place, item in enumerate(items)}

        def get_place(pair: tuple[int, LinkDownload]) -> tuple[int, bool]:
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
        self, client: VxpClient, item: LinkDownload, file: IO[bytes], bodies: BodyStore
    ) -> bytes | None:
        """Fill a file with a package, from the store if it was kept, and return its meaning."""
        kept = item.kept or (item.record.digest if item.record and not item.is_listed else None)

        async def read() -> bytes | None:
            async with self._reading:
                limit = self.settings.limits.package_bytes
                return await asyncio.to_thread(read_meaning, file, limit)

        is_kept = kept is not None and await asyncio.to_thread(_load_file, bodies, kept, file)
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
        if kept and is_kept and meaning is None:  # one unreadable copy is enough
            await asyncio.to_thread(_load_file, bodies, kept, file)
        return meaning

    async def _stream(self, client: VxpClient, item: LinkDownload, file: IO[bytes]) -> bool:
        """Download a package with flat memory, and return whether it looks like one."""
        if item.doc_id.startswith(_UNUSABLE_ID_PREFIX):
            raise AxisError("peer.unusable-id")
        try:
            await client.download(item.doc_id, file, limit=self.settings.limits.package_bytes)
        except AxisError as error:
            if error.code not in rules.TRANSFER_CODES:  # older servers lack this operation
                raise
            return False
        file.seek(0)
        return re.search(rb"<(?:[\w.-]+:)?edXML[\s>]", file.read(4096)) is not None

    async def _fetch(self, client: VxpClient, item: LinkDownload, file: IO[bytes]) -> None:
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
    return list(items.values())


async def _send_report(client: VxpClient, download: LinkDownload, word: str) -> Refusal | None:
    """Report the state of an id, and return why the other axis has not accepted that."""
    try:
        await client.report(download.doc_id, word)
    except AxisError as error:
        log.warning("a report was not accepted", extra={"doc": download.doc_id, "code": error.code})
        await client.check_link()  # if this works, only this package is affected
        return error.refusal
    return None


def _store_file(bodies: BodyStore, file: IO[bytes]) -> bytes:
    file.seek(0)
    with bodies.create_writer() as writer:
        while chunk := file.read(SPOOLED_BYTES):
            writer.write(chunk)
        return writer.commit().digest


def _load_file(bodies: BodyStore, digest: bytes, file: IO[bytes]) -> bool:
    """Copy the kept bytes of a package into a file, and return whether they were intact."""
    with suppress(AxisError):
        file.seek(0)
        file.truncate()
        for chunk in bodies.stream(digest):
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
