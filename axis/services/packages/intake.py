"""Receive a package from an API and publish its intake notice.

A small package may travel inside the notice, and the relay then stores it together with the rest
of its batch. Any other package is stored here before the notice is published.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Iterable
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final, NamedTuple
from uuid import UUID

from axis.broker.notices import IntakeNotice, encode_notice
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import get_intake_queue
from axis.delivery.model.ids import derive_package_id
from axis.services.packages.backpressure import IntakeBackpressure
from axis.services.packages.peer_headers import NO_PEER_HEADERS, PeerHeaders
from axis.services.packages.urgency import PriorityScanner
from axis.store.bodies import BodyStore, StoredBody
from axis.store.bodies.errors import BodyCorruptError

#: Bodies up to this size, which include a typical signed PDF, are assembled in memory and stored
#: in one call.
MAX_BUFFERED_BYTES: Final = 2 * 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class SubmissionTicket:
    """An unsigned acknowledgement that a package was queued for validation."""

    package_id: UUID
    digest: bytes
    size_bytes: int
    notice: IntakeNotice | None = None  #: the intake notice, once it is published


async def submit_package(
    pieces: AsyncIterable[bytes],
    *,
    system_id: str,
    door: str,
    now: datetime,
    bodies: BodyStore,
    publisher: NoticePublisher,
    max_bytes: int,
    reply_to: str | None = None,
    backpressure: IntakeBackpressure | None = None,
    admit: Callable[[SubmissionTicket], Awaitable[None]] | None = None,
    relayed: str | None = None,
    peer: PeerHeaders = NO_PEER_HEADERS,
    inline_bytes: int = 0,
    reads_batches: bool = False,
    awaits_receipt: bool = False,
) -> SubmissionTicket:
    """Store a package from an authenticated system and queue it for validation.

    A package over ``max_bytes`` is hashed completely but not kept; the relay records its refusal
    like any other. ``admit`` may refuse a package by its digest and size before it is kept.
    ``relayed`` is the ledger entry under which another axis forwarded the package, and
    ``peer`` says why it did so. With ``awaits_receipt``, the relay wakes the notary.

    A package of up to ``inline_bytes`` is not stored, but carried in ``ticket.notice``. Unless its
    verdict arrives, the caller must call :func:`store_carried_bodies` before it tells the sender
    that the package is safe.

    Raises:
        IntakeBusyError: ``backpressure`` refuses more packages now; nothing was read or accepted.
        BodyStoreFullError: the body store cannot write; nothing was accepted.
        PublishUnconfirmedError: RabbitMQ did not confirm the notice. The bytes are stored but
            nothing refers to them; the sender sends again.
    """
    # 0. Check the capacity. A sender that must retry later has lost nothing.
    if backpressure is not None:
        await backpressure.check()
    # 1. Store the bytes and hash them meanwhile. A crash leaves a file that nothing refers to.
    scanner = PriorityScanner()

    async def watch_chunks() -> AsyncIterator[bytes]:
        async for chunk in pieces:
            scanner.feed(chunk)
            yield chunk

    async def admit_body(body: StoredBody) -> None:
        if admit is not None:
            await admit(_build_ticket(system_id, body))

    body, stored, content = await _receive_body(
        watch_chunks(), bodies, admit_body, max_bytes=max_bytes, inline_bytes=inline_bytes
    )
    # 2. Publish. The package will now be validated, because RabbitMQ has the notice on disk.
    ticket = _build_ticket(system_id, body)
    notice = IntakeNotice(
        package_id=ticket.package_id,
        system_id=system_id,
        digest=body.digest.hex(),
        size_bytes=body.size_bytes,
        door=door,
        received_at=now,
        reply_to=reply_to,
        relayed=relayed,
        forwarded_to=peer.forwarded_to,
        routed_at=peer.routed_at,
        reports_for=peer.reports_for,
        former_office=peer.former_office,
        sent_at=peer.sent_at,
        stored=stored,
        content=content,
        reads_batches=reads_batches,
        awaits_receipt=awaits_receipt,
    )
    await publisher.publish(encode_notice(notice), routing_key=get_intake_queue(scanner.lane))
    return replace(ticket, notice=notice)


def store_carried_bodies(bodies: BodyStore, notices: Iterable[IntakeNotice]) -> None:
    """Store the packages that these notices carry, so that they survive the loss of a queue.

    Raises:
        BodyStoreFullError: the body store cannot write.
        BodyCorruptError: a notice's content does not have its digest; nothing was stored.
    """
    carried = {}
    for notice in notices:
        if notice.content is not None:
            digest = hashlib.sha256(notice.content).digest()
            if digest.hex() != notice.digest:
                raise BodyCorruptError(digest=notice.digest, got=digest.hex())
            carried[digest] = notice.content
    if carried:
        bodies.put_all(carried)


def _build_ticket(system_id: str, body: StoredBody) -> SubmissionTicket:
    return SubmissionTicket(
        package_id=derive_package_id(system_id, body.digest),
        digest=body.digest,
        size_bytes=body.size_bytes,
    )


class _ReceivedBody(NamedTuple):
    body: StoredBody
    is_kept: bool = True  #: False if it was too large
    content: bytes | None = None  #: set if it is to be carried instead of stored


async def _receive_body(
    source: AsyncIterator[bytes],
    bodies: BodyStore,
    admit: Callable[[StoredBody], Awaitable[None]],
    *,
    max_bytes: int,
    inline_bytes: int,
) -> _ReceivedBody:
    # A small body is assembled in memory and stored at once; a large one is streamed.
    buffered: list[bytes] = []
    size = 0
    async for chunk in source:
        buffered.append(chunk)
        size += len(chunk)
        if size > MAX_BUFFERED_BYTES:
            break
    else:
        if size <= max_bytes:
            whole = b"".join(buffered)
            buffered.clear()  # only one copy waits for the disk
            body = StoredBody(digest=hashlib.sha256(whole).digest(), size_bytes=size)
            await admit(body)
            if 0 < size <= inline_bytes:
                bodies.room.require_space()
                return _ReceivedBody(body, content=whole)
            return _ReceivedBody(await asyncio.to_thread(bodies.put, whole, digest=body.digest))
    with await asyncio.to_thread(bodies.create_writer) as writer:
        is_too_large = False
        async for chunk in _chain_chunks(buffered, source):
            is_too_large = is_too_large or writer.size_bytes + len(chunk) > max_bytes
            if is_too_large:
                writer.hash_only(chunk)
            else:
                await asyncio.to_thread(writer.write, chunk)
        received = StoredBody(digest=writer.digest, size_bytes=writer.size_bytes)
        await admit(received)
        if is_too_large:
            return _ReceivedBody(received, is_kept=False)
        return _ReceivedBody(await asyncio.to_thread(writer.commit))


async def _chain_chunks(buffered: list[bytes], rest: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
    while buffered:
        yield buffered.pop(0)
    async for chunk in rest:
        yield chunk
