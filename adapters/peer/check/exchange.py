"""Send the test packages of ``axis peer check``, collect their copies and confirm them.

The lists of the other axis also have real packages. A row is downloaded only if it must be a test
package, and confirmed only if the download has the mark of this run.
"""

from __future__ import annotations

import asyncio
import io
import re
import time
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final, TypeVar

from adapters.peer.check.observations import Copy, Observations, Probe, Row, Upload
from adapters.peer.check.packages import MAX_CHECK_BYTES, CheckPackageBuilder, read_check_mark
from adapters.peer.vxp_words import CONFIRMED_WORDS
from adapters.vxp.client import VxpClient, VxpUnreachableError
from adapters.vxp.kinds import VXP_MESSAGE_TYPES
from axis.directory.codes import get_equivalent_code, guess_code_scheme
from axis.directory.national_list import get_code_key
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.peers.check_offices import CheckOffices
from axis.trust.pki import issue_self_signed_certificate
from axis.trust.sign import create_signer, sign_package

#: The most uploads of a run, besides one for each office.
MAX_PROBES: Final = len(Probe) - 1
_UNREGISTERED_NUMBER: Final = "19"
#: The time that a run may need besides its two waits. Afterwards, the link confirms what is left.
_MARGIN: Final = timedelta(minutes=15)
_MAX_PAUSE_S: Final = 2.0
_T = TypeVar("_T")


class CheckExchange:
    """One run of the check."""

    def __init__(
        self,
        client: VxpClient,
        offices: CheckOffices,
        sealer: EntrySealer,
        *,
        timeout_s: float,
        list_recent_senders: Callable[[datetime], Collection[str]],
    ) -> None:
        """Prepare a run.

        Args:
            client: the client of the link.
            offices: the local offices that take part.
            sealer: the key of the marks.
            timeout_s: the maximum wait for the copies, and again for the effect of confirming them.
            list_recent_senders: returns the codes of the offices for which the link has sent a
                real package since a time.
        """
        self._client, self._offices, self._sealer = client, offices, sealer
        self._timeout_s, self._list_recent_senders = timeout_s, list_recent_senders
        now = datetime.now(UTC)
        until = now + timedelta(seconds=2 * timeout_s) + _MARGIN
        self._builder = CheckPackageBuilder(sealer=sealer, now=now, until=until)
        self._seen = Observations(notation=self._builder.notation, until=until)
        self._examined: set[str] = set()  #: the ids of rows that need no further look

    async def run(self) -> Observations:
        """Exchange the test packages, and return what was observed.

        Raises:
            AxisError: the received list cannot be read, so nothing was sent.
        """
        seen = self._seen
        self._examined = set(await self._list_received())
        seen.count_error = await _attempt(self._client.check_count())
        codes, unknown = await self._read_office_list()
        try:
            await self._send_probes(codes, unknown)
            await self._wait_until(self._collect_copies)
            await self._collect_copies()  # a copy that was not certain to come may be the last
            await self._read_sent_list()
            seen.words_before = seen.list_sent_words(seen.find(Probe.PLAIN))
        finally:
            await self._confirm_copies()
        await self._wait_until(self._observe_confirmations)
        seen.is_complete = await self._clear_leftovers()
        return seen

    async def _read_office_list(self) -> tuple[list[str], str | None]:
        """Return our offices' codes as the list writes them, and a code that nobody has."""
        rows = await _attempt(self._client.list_offices())
        if isinstance(rows, AxisError) or not rows:
            return [codes[0] for codes in self._offices.codes], None
        listed = {row.get("code", "") for row in rows} - {""}
        keys = set(map(get_code_key, listed))
        pairs = {
            (get_code_key(r.get("code", "")), get_code_key(r.get("oldCode", ""))) for r in rows
        }
        self._seen.repeated_offices = (len(listed) - len(keys)) + sum(
            old in keys and guess_code_scheme(old) != guess_code_scheme(key) for key, old in pairs
        )
        codes = [
            next(
                (code for code in (*own, *map(get_equivalent_code, own)) if code in listed), own[0]
            )
            for own in self._offices.codes
        ]
        return codes, self._offices.find_unknown_code(keys | {old for _, old in pairs})

    async def _send_probes(self, codes: Sequence[str], unknown: str | None) -> None:
        offices = await self._find_registered(codes)
        if not offices:
            return
        sender = offices[0]
        can_address_itself = any(upload.doc_id for upload in self._seen.uploads)
        recipients = [*offices[1:], sender][:2] if can_address_itself else offices[1:] or [sender]
        first = recipients[:1]
        await self._send(Probe.MALFORMED, sender, [], body=b"<connection-test/>")
        if unknown:
            await self._send(Probe.UNKNOWN_SENDER, unknown, first)
            await self._send(Probe.UNKNOWN_RECIPIENT, sender, [unknown])
            await self._send(Probe.PARTLY_UNKNOWN, sender, [*first, unknown])
        if len(recipients) > 1:
            await self._send(Probe.NARROWED, sender, recipients, to=first)
        await self._send(Probe.SIGNED, sender, first)
        # These go last, so a copy of an earlier probe that is missing after them will not come.
        plain = await self._send(Probe.PLAIN, sender, recipients)
        repeated = await self._send(Probe.REPEATED, sender, recipients, body=plain.body)
        repeated.number, repeated.copies = plain.number, plain.copies
        number, about = len(self._seen.uploads) + 1, (sender, plain.number)
        status = self._builder.build_status(number, first[0], about=about)
        await self._send(Probe.STATUS, first[0], [sender], body=status)

    async def _find_registered(self, codes: Sequence[str]) -> list[str]:
        """Leave out the offices whose packages would still go to their former system."""
        uploads = [await self._send(Probe.REGISTRATION, code, [code]) for code in codes]
        if accepted := [upload.sender for upload in uploads if upload.doc_id]:
            return accepted
        # The other axis may refuse every package that an office sends to itself.
        return [
            upload.sender
            for upload in uploads
            if upload.refusal and upload.refusal.facts["number"] != _UNREGISTERED_NUMBER
        ]

    async def _send(
        self,
        probe: Probe,
        sender: str,
        recipients: Sequence[str],
        *,
        body: bytes = b"",
        to: Sequence[str] = (),
    ) -> Upload:
        number, now = len(self._seen.uploads) + 1, datetime.now(UTC)
        body = body or self._builder.build_document(number, sender, recipients)
        if probe is Probe.SIGNED:
            identity = issue_self_signed_certificate("Thử kết nối", now=now)
            body = sign_package(body, create_signer(*identity))
        upload = Upload(
            probe=probe,
            number=number,
            sender=sender,
            recipients=recipients,
            subject=self._builder.format_subject(number, sender),
            body=body,
            at=now,
        )
        self._seen.uploads.append(upload)
        try:
            upload.doc_id = await self._client.send(
                io.BytesIO(body), sender=sender, kind=upload.kind, to=list(to)
            )
        except AxisError as error:
            upload.error = error
        return upload

    async def _wait_until(self, is_done: Callable[[], Awaitable[bool]]) -> None:
        deadline, pause_s = time.monotonic() + self._timeout_s, 0.1
        while not await is_done() and (left_s := deadline - time.monotonic()) > 0:
            await asyncio.sleep(min(pause_s, left_s))
            pause_s = min(2 * pause_s, _MAX_PAUSE_S)

    async def _collect_copies(self) -> bool:
        """Download the new copies, and return whether all that must come are there."""
        listed = await _attempt(self._list_received())
        if isinstance(listed, AxisError):
            return False
        new = {key: rows for key, rows in listed.items() if key not in self._examined}
        own = await self._select_own(new)
        for doc_id in own:
            await self._download(doc_id, new[doc_id])
        has_read_all = self._examined.issuperset(own)
        self._seen.has_unread_rows = not has_read_all
        expected: dict[int, int] = defaultdict(int)
        uploads = {upload.doc_id: upload for upload in self._seen.uploads if upload.doc_id}
        for upload in uploads.values():
            if upload.probe in {Probe.PLAIN, Probe.REPEATED}:
                expected[upload.number] += len(upload.recipients)
            elif upload.probe in {Probe.NARROWED, Probe.SIGNED, Probe.STATUS}:
                expected[upload.number] += 1
        return has_read_all and all(
            upload.count_arrivals() >= expected[upload.number] for upload in uploads.values()
        )

    async def _select_own(self, new: dict[str, list[Row]]) -> list[str]:
        """Return the ids of the new rows that can only be test packages."""
        seen = self._seen
        ours = {upload.doc_id for upload in seen.uploads if upload.doc_id}
        sent = await _attempt(self._list_sent()) if new else []
        origins = {
            row.get("receiverDocId"): row.get("senderDocId")
            for row in ([] if isinstance(sent, AxisError) else sent)
        } | {key: key for key in ours}
        own = [key for key in new if origins.get(key) in ours]
        # For the other rows, only the sender tells a test package from a real one.
        senders = {key: self._identify(rows[0].get("from", "")) for key, rows in new.items()}
        room = self._count_missing_copies()
        doubtful = [key for key in new if key not in origins and senders[key] in room]
        since = self._builder.now - timedelta(seconds=self._timeout_s)
        recent = await asyncio.to_thread(self._list_recent_senders, since) if doubtful else ()
        listed = Counter(senders[key] for key in (*own, *doubtful))
        busy = {*map(self._identify, recent), *(listed - room)}
        seen.has_ambiguous_rows = any(senders[key] in busy for key in doubtful)
        return own + [key for key in doubtful if senders[key] not in busy]

    def _identify(self, code: str) -> str:
        return self._offices.identify(code) or code

    def _count_missing_copies(self) -> Counter[str]:
        """Return for each sender the most copies that its uploads can still have."""
        room = Counter[str]()
        for upload in self._seen.uploads:
            if not upload.refusal and not isinstance(upload.error, VxpUnreachableError):
                known = [code for code in upload.recipients if self._offices.identify(code)]
                room[self._identify(upload.sender)] += len(known)
        room.subtract(self._identify(upload.sender) for upload, _ in self._seen.list_copies())
        return room

    async def _download(self, doc_id: str, rows: Sequence[Row]) -> None:
        """Keep a copy if it has the mark of this run. Each operation is tried until it works."""

        async def stream() -> bytes:
            file = io.BytesIO()
            await self._client.download(doc_id, file, limit=MAX_CHECK_BYTES)
            return file.getvalue()

        seen, mark, body = self._seen, None, b""
        fetch = partial(self._client.fetch, doc_id, limit=MAX_CHECK_BYTES)
        for operation, read in (("downloadEdoc", stream), ("getEdoc", fetch)):
            if mark is None or not seen.downloads.get(operation):
                seen.downloads.setdefault(operation, False)
                with suppress(AxisError):
                    received = await read()
                    if found := read_check_mark(received, self._sealer):
                        seen.downloads[operation], mark, body = True, found, received
                    if found or operation == "getEdoc":  # a stream may be an error page
                        self._examined.add(doc_id)
        if mark and mark.run == self._builder.run:
            identify = self._offices.identify
            codes = [code for row in rows for code in re.findall(r"[\w.-]+", row.get("to", ""))]
            copy = Copy(
                doc_id=doc_id,
                rows=rows,
                sender=identify(rows[0].get("from", "")),
                recipients=frozenset(filter(None, map(identify, codes))),
                body=body,
            )
            seen.uploads[mark.number - 1].copies.append(copy)

    async def _confirm_copies(self) -> None:
        """Answer ``done``, except for the signed document, whose ``fail`` shows another word."""
        for upload, copy in self._seen.list_copies():
            answer = "fail" if upload.probe is Probe.SIGNED else "done"
            with suppress(AxisError):
                await self._client.report(copy.doc_id, answer)
                copy.answer = answer

    async def _read_sent_list(self) -> None:
        seen, plain = self._seen, self._seen.find(Probe.PLAIN)
        ours = {upload.doc_id for upload in seen.uploads if upload.doc_id}
        try:
            seen.sent_rows = [r for r in await self._list_sent() if r.get("senderDocId") in ours]
        except AxisError as error:
            seen.sent_rows = error
        if plain and plain.doc_id:
            seen.sent_rows_by_id = await _attempt(self._client.list_sent("edoc", plain.doc_id))

    async def _observe_confirmations(self) -> bool:
        """Read both lists, and return whether they show the confirmations."""
        seen = self._seen
        await self._read_sent_list()
        listed = await _attempt(self._list_received())
        if isinstance(listed, AxisError):
            seen.confirmed_rows = listed
            return False
        answered = [(upload, copy) for upload, copy in seen.list_copies() if copy.answer]
        seen.confirmed_rows = [row for _, copy in answered for row in listed.get(copy.doc_id, ())]
        return not any(
            listed.get(copy.doc_id) == copy.rows
            or (
                upload.probe in {Probe.PLAIN, Probe.SIGNED}
                and not seen.list_sent_words(upload).isdisjoint(seen.words_before)
            )
            for upload, copy in answered
        )

    async def _clear_leftovers(self) -> bool:
        """Confirm late copies, repeat ineffective answers, and return whether nothing is left."""
        seen, has_all = self._seen, await self._collect_copies()
        rows = () if isinstance(seen.confirmed_rows, AxisError) else seen.confirmed_rows
        still_open = {
            _get_doc_id(row) for row in rows if row.get("status", "").lower() not in CONFIRMED_WORDS
        }
        for _, copy in seen.list_copies():
            if not copy.answer or (copy.answer == "fail" and copy.doc_id in still_open):
                with suppress(AxisError):
                    await self._client.report(copy.doc_id, "done")
                    continue
                has_all = False
        # An upload without an answer may still get a copy.
        is_answered = all(upload.doc_id or upload.refusal for upload in seen.uploads)
        plain = seen.find(Probe.PLAIN)
        return has_all and is_answered and bool(plain and plain.copies)

    async def _list_received(self) -> dict[str, list[Row]]:
        rows: dict[str, list[Row]] = defaultdict(list)
        for kind in VXP_MESSAGE_TYPES:
            for row in await self._client.list_received(kind):
                rows[_get_doc_id(row)].append(row)
        return dict(rows)

    async def _list_sent(self) -> list[dict[str, str]]:
        return [row for kind in VXP_MESSAGE_TYPES for row in await self._client.list_sent(kind)]


def _get_doc_id(row: Row) -> str:
    return row.get("docId") or row.get("id", "")


async def _attempt(request: Awaitable[_T]) -> _T | AxisError:
    try:
        return await request
    except AxisError as error:
        return error
