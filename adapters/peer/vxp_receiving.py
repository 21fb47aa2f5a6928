"""Receive packages and the office list over a VXP link.

The other axis lists a package until it is confirmed, so a crash at any step only repeats work.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
import re
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field, fields, replace
from datetime import datetime, timedelta
from functools import partial
from itertools import takewhile
from tempfile import SpooledTemporaryFile
from typing import IO, TYPE_CHECKING, Final

from adapters.peer.refusals import is_permanent_refusal_code
from adapters.peer.tasks import run_limited
from adapters.peer.vxp_sending import SPOOLED_BYTES
from adapters.vxp.client import VxpClient, parse_vxp_time
from adapters.vxp.kinds import VXP_MESSAGE_TYPES
from axis.directory.national_list import ListedOffice
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError, Refusal
from axis.services.peers import office_list, vxp_receiving
from axis.services.peers.office_list import OfficeListState
from axis.services.peers.vxp_receiving import DownloadedItem, ListedItem
from axis.settings import Settings

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.store.vxp_links import HeldItem

log = logging.getLogger(__name__)

#: Packages that are downloaded and then validated together.
WINDOW_SIZE: Final = 50
#: The office list is read at most this often for unknown senders, and after a failure.
MIN_SYNC_INTERVAL: Final = timedelta(minutes=5)
_DOC_ID: Final = re.compile(r"[!-~]{1,128}")
_CODE: Final = re.compile(r"[0-9A-Za-z][0-9A-Za-z._-]{0,63}")
_NOT_SERVED_CODE: Final = "peer.not-served"
_LIMIT_CODES: Final = frozenset(limit.metadata["code"] for limit in fields(PackageLimits))
#: Refusals after which a newer office list may help.
_DIRECTORY_CODES: Final = frozenset({"sender.unknown-office", "sender.not-of-system"})


@dataclass(frozen=True, slots=True)
class _Round:
    """The packages that one request has listed, oldest first."""

    items: Sequence[ListedItem]
    held: Mapping[str, HeldItem]  #: as recorded before this round
    waiting: dict[str, Refusal]  #: the packages that are unconfirmed now, with the reasons

    def list_earlier_problems(self, item: ListedItem) -> set[str]:
        earlier = takewhile(lambda other: other is not item, self.items if self.waiting else ())
        own = (other.doc_id for other in earlier if other.sender == item.sender)
        return {self.waiting[key].code for key in own if key in self.waiting} - {_NOT_SERVED_CODE}


@dataclass(slots=True, kw_only=True)
class VxpReceiver:
    """A worker that receives one link's packages and office list."""

    engine: sa.Engine
    settings: Settings
    system_id: str
    clock: Callable[[], datetime]
    _fetching: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def receive_pending(self, client: VxpClient) -> int:
        """Receive the listed packages, oldest first, and return how many were settled.

        Raises:
            AxisError: the link, our database or our intake is down; nothing is lost.
        """
        rows = [row for kind in VXP_MESSAGE_TYPES for row in await client.list_received(kind)]
        items = _merge_rows(rows)
        found = await asyncio.to_thread(vxp_receiving.list_held_items, self.engine, self.system_id)
        held, now = {item.doc_id: item for item in found}, self.clock()
        gone = list(held.keys() - {item.doc_id for item in items})
        await asyncio.to_thread(vxp_receiving.forget_held_items, self.engine, self.system_id, gone)
        waiting = {key: each.refusal for key, each in held.items() if key not in gone}
        due = [
            item for item in items if item.doc_id not in held or held[item.doc_id].again_at <= now
        ]
        state, settled = _Round(items, held, waiting), 0
        for start in range(0, len(due), WINDOW_SIZE):
            settled += await self._receive(client, due[start : start + WINDOW_SIZE], state)
        return settled

    async def _receive(self, client: VxpClient, items: Sequence[ListedItem], state: _Round) -> int:
        engine, system_id, held = self.engine, self.system_id, state.held
        is_lenient = await asyncio.to_thread(
            vxp_receiving.accepts_weak_signatures, engine, system_id, self.clock()
        )
        # A streamed package may be an error page, so it is read from JSON before it is failed.
        exact = {
            item.doc_id
            for item in items
            if item.doc_id in held and _is_invalid(held[item.doc_id].refusal, is_lenient=is_lenient)
        }
        problems = await self._download_and_submit(client, items, state, exact)
        settled: list[str] = []

        async def answer_in_order(own: Sequence[ListedItem]) -> None:
            """After a crash, a document is thus never listed again without its later recall."""
            for item in own:
                why, has_failed = problems[item.doc_id], False
                if why is None or (
                    item.doc_id in exact and _is_invalid(why, is_lenient=is_lenient)
                ):
                    try:
                        await client.report(item.doc_id, "fail" if why else "done")
                        settled.append(item.doc_id)
                        state.waiting.pop(item.doc_id, None)
                        continue
                    except AxisError as error:
                        await client.check_link()
                        why, has_failed = error.refusal, True
                extra = {"doc": item.doc_id, "code": why.code}
                log.warning("an incoming package is held", extra=extra)
                before, now, state.waiting[item.doc_id] = held.get(item.doc_id), self.clock(), why
                await asyncio.to_thread(
                    vxp_receiving.hold_item, engine, system_id, item, why, before, now=now
                )
                if has_failed:
                    return

        senders = dict.fromkeys(item.sender for item in items)
        await run_limited(answer_in_order, [[i for i in items if i.sender == s] for s in senders])
        cleared = [doc_id for doc_id in settled if doc_id in held]
        await asyncio.to_thread(vxp_receiving.forget_held_items, engine, system_id, cleared)
        return len(settled)

    async def _download_and_submit(
        self, client: VxpClient, items: Sequence[ListedItem], state: _Round, exact: set[str]
    ) -> dict[str, Refusal | None]:
        """Return for each package the reason why it must not be confirmed."""
        engine, settings = self.engine, self.settings
        problems: dict[str, Refusal | None] = {}
        ordered: list[DownloadedItem] = []
        with ExitStack() as stack:
            files = {
                i.doc_id: stack.enter_context(SpooledTemporaryFile(SPOOLED_BYTES)) for i in items
            }

            async def download(item: ListedItem) -> None:
                file = files[item.doc_id]
                try:
                    if item.doc_id in exact or not await self._stream(client, item, file):
                        exact.add(item.doc_id)
                        await self._fetch(client, item, file)
                    state.waiting.pop(item.doc_id, None)
                except AxisError as error:
                    await client.check_link()  # if this works, only this package is affected
                    problems[item.doc_id] = state.waiting[item.doc_id] = error.refusal

            await run_limited(download, items)
            for item in (item for item in items if item.doc_id not in problems):
                file, earlier = files[item.doc_id], state.list_earlier_problems(item)
                file.seek(0)
                if len(earlier) > 0 and await asyncio.to_thread(
                    vxp_receiving.must_wait_for_earlier, engine, settings, file.read, earlier
                ):
                    why = AxisError("peer.awaits-earlier").refusal
                    problems[item.doc_id] = state.waiting[item.doc_id] = why
                    continue
                digests = await asyncio.to_thread(_hash_file, file)
                before = state.held.get(item.doc_id)
                is_repeated = before is not None and before.refusal.code == _NOT_SERVED_CODE
                ordered.append(DownloadedItem(item, digests, _read_chunks(file), is_repeated))
            accept = partial(vxp_receiving.accept_downloads, clock=self.clock)
            refusals = await asyncio.to_thread(accept, engine, settings, self.system_id, ordered)
        return problems | {d.item.doc_id: why for d, why in zip(ordered, refusals, strict=True)}

    async def _stream(self, client: VxpClient, item: ListedItem, file: IO[bytes]) -> bool:
        """Download a package with flat memory, and return whether it looks like one."""
        try:
            await client.download(item.doc_id, file, limit=self.settings.limits.package_bytes)
        except AxisError as error:
            if error.code not in {"peer.no-answer", "peer.refused"}:  # older servers lack it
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

    async def sync_offices_if_due(self, client: VxpClient) -> int:
        """Synchronise the office list if it is old, or if a package needs a newer one."""
        engine, system_id, now = self.engine, self.system_id, self.clock()
        last = await asyncio.to_thread(office_list.load_office_list_state, engine, system_id)
        if last.tried_at is not None:
            held = await asyncio.to_thread(vxp_receiving.list_held_items, engine, system_id)
            waiting = [item.since for item in held if item.refusal.code in _DIRECTORY_CODES]
            interval = timedelta(hours=self.settings.peer.offices_every_h)
            if last.failure or waiting:  # the longer a package waits, the less a new list will help
                age = min((now - since for since in waiting), default=timedelta(0))
                interval = min(interval, max(MIN_SYNC_INTERVAL, age / 2))
            if now - last.tried_at < interval:
                return 0
        with suppress(AxisError):  # it is recorded, and documents keep flowing
            await self.sync_offices(client, by=system_id)
        return 0

    async def sync_offices(
        self, client: VxpClient, *, by: str, accept_short: bool = False
    ) -> OfficeListState:
        """Bring the other axis's office list into the directory.

        Raises:
            AxisError: the list could not be read or is too short; this has been recorded.
        """
        engine, system_id = self.engine, self.system_id
        try:
            listed = await asyncio.to_thread(_to_listed_offices, await client.list_offices())
            return await asyncio.to_thread(
                office_list.apply_office_list,
                engine,
                system_id,
                listed,
                by=by,
                clock=self.clock,
                accept_short=accept_short,
            )
        except AxisError as error:
            record = office_list.record_office_list_failure
            await asyncio.to_thread(record, engine, system_id, str(error), self.clock())
            raise


def _merge_rows(rows: Sequence[Mapping[str, str]]) -> list[ListedItem]:
    items: dict[str, ListedItem] = {}
    for row in rows:
        doc_id, recipients = row.get("docId") or row.get("id", ""), _CODE.findall(row.get("to", ""))
        if not _DOC_ID.fullmatch(doc_id):
            log.warning("the other axis lists a package without a usable id")
            continue
        item = items.get(doc_id) or ListedItem(
            doc_id=doc_id,
            sender=row.get("from", "")[:64],
            recipients=(),
            created_at=parse_vxp_time(row.get("created_time", "")),
        )
        items[doc_id] = replace(item, recipients=(*item.recipients, *recipients))
    if all(item.created_at for item in items.values()):
        return sorted(items.values(), key=lambda item: item.created_at or datetime.min)  # noqa: DTZ901
    return list(items.values())


def _to_listed_offices(rows: Sequence[Mapping[str, str]]) -> list[ListedOffice]:
    codes = {row["id"]: row.get("code", "") for row in rows if row.get("id")}
    return [
        ListedOffice(
            row.get("code", ""),
            row.get("name", ""),
            codes.get(row.get("pid", ""), row.get("pid", "")),
            row.get("oldCode", ""),
        )
        for row in rows
    ]


def _is_invalid(refusal: Refusal, *, is_lenient: bool) -> bool:
    """Return whether the bytes are at fault, and not a limit or the link's signature policy."""
    is_policy = refusal.code.startswith("signature.") and not is_lenient
    is_correctable = is_policy or refusal.code in {*_LIMIT_CODES, "signature.missing"}
    return is_permanent_refusal_code(refusal.code) and not is_correctable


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
