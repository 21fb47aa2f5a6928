"""Receive a package from an API, store its body and publish its intake notice."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final
from uuid import UUID

from axis.broker.notices import IntakeNotice, encode_notice
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import get_intake_queue
from axis.delivery.ids import derive_package_id
from axis.services.packages.backpressure import IntakeBackpressure
from axis.services.packages.peer_headers import NO_PEER_HEADERS, PeerHeaders
from axis.services.packages.urgency import SCANNED_BYTES, PriorityScanner
from axis.store.bodies import BodyStore, StoredBody

#: Bodies up to this size (the majority) are assembled in memory and stored in one call. It must be
#: at least the number of bytes that :class:`PriorityScanner` reads.
MAX_BUFFERED_BYTES: Final = 2 * SCANNED_BYTES


@dataclass(frozen=True, slots=True, kw_only=True)
class SubmissionTicket:
    """An unsigned acknowledgement that a package was stored for validation."""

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
) -> SubmissionTicket:
    """Store a package from an authenticated system and queue it for validation.

    A package over ``max_bytes`` is hashed completely but not kept; the relay records its refusal
    like any other. ``admit`` may refuse a package by its digest and size before it is kept.
    ``relayed`` is the ledger entry under which another axis forwarded the package, and
    ``peer`` says why it did so.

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

    async def admit_body(body: StoredBody) -> None:
        if admit is not None:
            await admit(_build_ticket(system_id, body))

    body, stored = await _store_body(pieces, bodies, max_bytes, scanner, admit_body)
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
        stored=stored,
    )
    await publisher.publish(encode_notice(notice), routing_key=get_intake_queue(scanner.lane))
    return replace(ticket, notice=notice)


def _build_ticket(system_id: str, body: StoredBody) -> SubmissionTicket:
    return SubmissionTicket(
        package_id=derive_package_id(system_id, body.digest),
        digest=body.digest,
        size_bytes=body.size_bytes,
    )


async def _store_body(
    chunks: AsyncIterable[bytes],
    bodies: BodyStore,
    max_bytes: int,
    scanner: PriorityScanner,
    admit: Callable[[StoredBody], Awaitable[None]],
) -> tuple[StoredBody, bool]:
    """Store a package body and return its digest and size.

    The second return value is False if the body was too large to be stored.
    """
    # A small body is assembled in memory and stored at once; a large one is streamed.
    buffered: list[bytes] = []
    size = 0
    source = aiter(chunks)
    async for chunk in source:
        scanner.feed(chunk)
        buffered.append(chunk)
        size += len(chunk)
        if size > MAX_BUFFERED_BYTES:
            break
    else:
        if size <= max_bytes:
            whole = b"".join(buffered)
            digest = hashlib.sha256(whole).digest()
            await admit(StoredBody(digest=digest, size_bytes=size))
            return await asyncio.to_thread(bodies.put, whole), True
    with await asyncio.to_thread(bodies.create_writer) as writer:
        is_too_large = False
        async for chunk in _chain_chunks(buffered, source):  # the scanner has read enough
            is_too_large = is_too_large or writer.size_bytes + len(chunk) > max_bytes
            if is_too_large:
                writer.hash_only(chunk)
            else:
                await asyncio.to_thread(writer.write, chunk)
        received = StoredBody(digest=writer.digest, size_bytes=writer.size_bytes)
        await admit(received)
        if is_too_large:
            return received, False
        return await asyncio.to_thread(writer.commit), True


async def _chain_chunks(buffered: list[bytes], rest: AsyncIterable[bytes]) -> AsyncIterator[bytes]:
    while buffered:
        yield buffered.pop(0)
    async for chunk in rest:
        yield chunk
