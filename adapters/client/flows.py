"""Implement each client operation as a generator that performs no network I/O.

Comments mark the steps that matter after a crash or a lost response. Every operation can be
repeated.
"""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Collection, Mapping, Sequence
from datetime import UTC, datetime
from typing import IO, Any, Final
from urllib.parse import quote
from uuid import UUID

import msgspec

from adapters.client.digests import Measured
from adapters.client.errors import NotAddressedError, NotOursError, ProblemError, UnreachableError
from adapters.client.exchange import PIECE, Answer, Flow, Request, Sink, Source
from adapters.client.ledger import LogKey, receipts
from adapters.client.problem import problem_of
from adapters.client.redirection import STEPS, Instead
from adapters.client.state import Memory
from adapters.client.trust import Trust
from adapters.client.values import (
    Bounds,
    Delivery,
    Mailbox,
    Part,
    Proofs,
    Proved,
    Received,
    Sent,
    Stepped,
    Submission,
)
from axis.delivery.reach import CONNECTION_CHECK
from axis.errors import AxisError
from axis.trust.attachments import AttachmentReport
from axis.trust.values import SignedAttachment

#: Attachments up to this size are sent in one request; larger ones in resumable pieces.
WHOLE_BYTES: Final = 4 * 1024 * 1024
PIECE_BYTES: Final = 4 * 1024 * 1024
#: An upload is abandoned after this many consecutive interruptions without progress.
STUCK: Final = 5
_TUS: Final = {"Tus-Resumable": "1.0.0"}


# --- sending ---


def submit(
    package: Measured, *, key: str | None, wait_s: float, headers: Mapping[str, str] | None = None
) -> Flow[Submission]:
    """Submit a package and return its verdict, or its state after ``wait_s`` seconds.

    Raises:
        ProblemError: the axis refused it; ``problem.errors`` lists all errors.
    """
    digest = package.sha256.hex()
    response = yield Request(
        method="POST",
        path="/v1/packages",
        headers={
            "Content-Type": "application/vnd.edxml+xml",
            "Content-Digest": _digest_field(package.sha256),
            "Idempotency-Key": key or digest,
            "Prefer": f"wait={int(min(wait_s, 60))}",
            **(headers or {}),
        },
        source=Source(what=package.what, length=package.size_bytes),
        wait_s=min(wait_s, 60),
    )
    found = response.read(Submission)
    began = datetime.now(UTC)
    while found.state == "waiting":
        left = wait_s - (datetime.now(UTC) - began).total_seconds()
        if left <= 0:
            return found
        found = yield from verdict(found.package_id, digest, wait_s=max(1.0, min(left, 20)))
    if found.refusal is not None:
        raise ProblemError(problem_of(found.refusal))
    return found


def verdict(package_id: UUID, sha256: str | None, *, wait_s: float = 0) -> Flow[Submission]:
    """Fetch the state of a submitted package.

    ``sha256`` is required until the axis has validated the package.

    Raises:
        ProblemError: the axis has no such package.
    """
    query: dict[str, str | int] = {"wait": int(wait_s)}
    if sha256 is not None:
        query["sha256"] = sha256
    response = yield Request(
        method="GET", path=f"/v1/packages/{package_id}", query=query, wait_s=wait_s
    )
    return response.read(Submission)


def sent_body(package_id: UUID, file: IO[bytes]) -> Flow[bytes]:
    """Fetch a sent package into a file, and return its bytes.

    Raises:
        ProblemError: the axis has no such package.
    """
    yield Request(method="GET", path=f"/v1/packages/{package_id}/body", sink=Sink(file))
    file.seek(0)
    return file.read()


def step_of(package_id: UUID, event: str) -> Flow[Proved | None]:
    """Return a package's first ledger entry with the given event type, or None.

    Raises:
        ProblemError: there is no such package.
    """
    read, count = 0, 1
    while read < count:
        # The acceptance is the first entry, unless the package was refused before.
        query = {"skip": read, "limit": 100 if read else 1}
        path = f"/v1/packages/{package_id}/receipts"
        page = (yield Request(method="GET", path=path, query=query)).read(Proofs)
        for step in page.items:
            if step.event == event:
                return step
        count = page.count if page.items else 0
        read += len(page.items)
    return None


def log_name() -> Flow[str]:
    """Fetch the name of the current ledger log, which is also the name of its key."""
    response = yield Request(method="GET", path="/v1/ledger/key")
    return response.content.decode("utf-8", "replace").strip().partition("+")[0]


def sent(cursor: str | None, *, limit: int, open_only: bool) -> Flow[Sent]:
    """Return a page of sent packages, newest first."""
    query: dict[str, str | int] = {"limit": limit}
    if cursor:
        query["cursor"] = cursor
    if open_only:
        query["open"] = "true"
    response = yield Request(method="GET", path="/v1/packages", query=query)
    return response.read(Sent)


def bring(part: Measured, memory: Memory) -> Flow[str]:
    """Upload a detached attachment ahead of its package, and return its SHA-256.

    A large attachment is sent in chunks. After an interruption or a restart, the upload continues
    at the offset that the axis reports. The upload's address is kept in ``memory``.

    Raises:
        ProblemError: the axis refused it.
        UnreachableError: several consecutive attempts made no progress.
    """
    digest = part.sha256.hex()
    # 1. Skip the upload if the axis has the attachment already.
    head = yield Request(method="HEAD", path=f"/v1/parts/{digest}", expected=frozenset({404}))
    if head.status != 404:
        return digest
    if part.size_bytes <= WHOLE_BYTES:
        yield Request(
            method="PUT",
            path=f"/v1/parts/{digest}",
            headers={
                "Content-Type": "application/octet-stream",
                "Content-Digest": _digest_field(part.sha256),
            },
            source=Source(what=part.what, length=part.size_bytes),
        )
        return digest
    # 2. Find the offset; an upload that an earlier process began is continued.
    path = memory.upload(digest)
    at = None if path is None else (yield from _offset(path))
    if path is None or at is None:
        path = yield from _begin(part)
        memory.keep_upload(digest, path)
        at = 0
    # 3. Send the chunks. An interruption loses less than one chunk.
    stalls, lost = 0, at == part.size_bytes
    while at < part.size_bytes:
        length = min(PIECE_BYTES, part.size_bytes - at)
        try:
            response = yield Request(
                method="PATCH",
                path=path,
                headers=_TUS
                | {
                    "Content-Type": "application/offset+octet-stream",
                    "Upload-Offset": str(at),
                },
                source=Source(what=part.what, start=at, length=length),
                again=False,
                expected=frozenset({409}),
            )
            new_offset = _upload_offset(response) if response.status != 409 else None
        except UnreachableError:
            new_offset = None
        lost = new_offset is None
        if new_offset is None:
            new_offset = yield from _offset(path)
            if new_offset is None:  # the axis no longer has the upload: start again
                memory.keep_upload(digest, None)
                return (yield from bring(part, memory))
        stalls = stalls + 1 if new_offset <= at else 0
        if stalls >= STUCK:
            raise UnreachableError(url=path, reason=f"no progress at byte {at}")
        at = new_offset
    # 4. All bytes are uploaded. If the last response was lost, the upload may not have been
    #    completed. Completing it again is idempotent.
    if lost:
        yield Request(
            method="POST", path=f"{path}/complete", headers=_TUS, source=Source(what=b"", length=0)
        )
    memory.keep_upload(digest, None)
    return digest


def _begin(part: Measured) -> Flow[str]:
    digest = base64.b64encode(part.sha256.hex().encode()).decode()
    response = yield Request(
        method="POST",
        path="/v1/uploads",
        headers=_TUS
        | {"Upload-Length": str(part.size_bytes), "Upload-Metadata": f"sha256 {digest}"},
        source=Source(what=b"", length=0),
    )
    # The axis may know itself by another host or path prefix than the one we call: use only the id.
    return f"/v1/uploads/{response.headers.get('location', '').rpartition('/')[2]}"


def _offset(path: str) -> Flow[int | None]:
    absent = frozenset({403, 404, 410})
    response = yield Request(method="HEAD", path=path, headers=_TUS, expected=absent)
    return None if response.status in absent else _upload_offset(response)


def _upload_offset(response: Answer) -> int:
    text = response.headers.get("upload-offset", "")
    return int(text) if text.isascii() and text.isdecimal() else 0


# --- receiving ---


def mailbox(cursor: str | None, *, wait_s: float, limit: int) -> Flow[Mailbox]:
    """Fetch a page of pending deliveries, or only those after a cursor if one is given.

    Connection checks are confirmed here and are not returned to the caller.
    """
    while True:
        query: dict[str, str | int] = {"wait": int(wait_s), "limit": limit}
        query["takes"] = CONNECTION_CHECK
        if cursor:
            query["cursor"] = cursor
        response = yield Request(method="GET", path="/v1/mailbox", query=query, wait_s=wait_s)
        page = response.read(Mailbox)
        checks = [item for item in page.items if item.kind == CONNECTION_CHECK]
        if not checks:
            return page
        # A check is only offered when the mailbox is otherwise empty. Confirm it and poll again.
        yield from confirm_all([check.delivery_id for check in checks])
        cursor = page.cursor


def list_attachments(path: str) -> Flow[Sequence[AttachmentReport]]:
    """Return the reports about the attachments of the package or delivery at an API path."""
    response = yield Request(method="GET", path=f"{path}/attachments")
    return response.read(_AttachmentList).items


class _AttachmentList(msgspec.Struct):
    items: list[AttachmentReport]


def delivery(delivery_id: UUID) -> Flow[Delivery]:
    """Fetch the metadata of one delivery by its id."""
    response = yield Request(method="GET", path=f"/v1/deliveries/{delivery_id}")
    return response.read(Delivery)


def fetch(
    delivery: Delivery, file: IO[bytes], trust: Trust, key: LogKey | None, memory: Memory
) -> Flow[Received]:
    """Fetch a package into a file and return it verified.

    A delivery whose sender addressed another office is accepted if the ledger proves the
    redirection.

    Raises:
        AxisError: ``client.digest-mismatch``: the bytes do not match the announced digest.
        NotAddressedError, NotOursError, AxisError: see
            :meth:`Trust.verify`; do not use any of the package's content.
        NotYetSignedError: the ledger's proof of the redirection is not signed yet; fetch again.
        ProblemError: the axis refused the request.
    """
    sink = Sink(file)
    yield Request(method="GET", path=f"/v1/deliveries/{delivery.delivery_id}/body", sink=sink)
    file.seek(0)
    body = file.read()
    digest = hashlib.sha256(body).hexdigest()
    if digest != delivery.sha256:
        raise AxisError("client.digest-mismatch", expected=delivery.sha256, got=digest)
    at = min(delivery.routed_at or datetime.now(UTC), datetime.now(UTC))
    envelope, signature = trust.open(body, at=at)
    instead: Instead | None = None
    try:
        # Check the address that the sender signed, not the one that the axis states …
        trust.demand_addressed(envelope, delivery)
    except (NotAddressedError, NotOursError):
        # … unless the axis redirected the delivery and its ledger proves it.
        if key is None:
            raise
        path = f"/v1/deliveries/{delivery.delivery_id}"
        proofs = yield from receipts(path, key, memory, body=body, needed=STEPS)
        instead = trust.instead(envelope, delivery, [proof.verified for proof in proofs])
        if instead is None:
            raise
    return Received(
        delivery=delivery, body=body, envelope=envelope, signature=signature, instead=instead
    )


def parts(delivery_id: UUID) -> Flow[Sequence[Part]]:
    """Fetch the list of a delivery's detached attachments."""
    response = yield Request(method="GET", path=f"/v1/deliveries/{delivery_id}/parts")
    return response.read(_Parts).items


def fetch_part(delivery_id: UUID, signed: SignedAttachment, file: IO[bytes]) -> Flow[None]:
    """Fetch a detached attachment and verify it against the digest that its sender signed.

    Raises:
        AxisError: ``client.digest-mismatch``: the bytes do not match the signed digest.
        ProblemError: the axis does not give it out.
    """
    name = quote(signed.content_id, safe="")
    sink = Sink(file)
    yield Request(method="GET", path=f"/v1/deliveries/{delivery_id}/parts/{name}", sink=sink)
    hasher = hashlib.new(signed.digest_name)
    file.seek(0)
    while piece := file.read(PIECE):
        hasher.update(piece)
    if hasher.digest() != signed.digest:
        raise AxisError(
            "client.digest-mismatch", expected=signed.digest.hex(), got=hasher.hexdigest()
        )


def confirm(delivery_id: UUID) -> Flow[None]:
    """Confirm that a delivery has been stored, idempotently."""
    yield Request(method="POST", path=f"/v1/deliveries/{delivery_id}/confirm", json={})


def confirm_all(delivery_ids: Collection[UUID]) -> Flow[list[Stepped]]:
    """Confirm up to 500 deliveries in one request and return a result for each.

    ``refusal`` gives the reason for each confirmation that failed.
    """
    wanted = [str(delivery_id) for delivery_id in delivery_ids]
    response = yield Request(
        method="POST", path="/v1/deliveries/confirm", json={"delivery_ids": wanted}
    )
    return response.read(_Confirmed).items


def refuse(delivery_id: UUID, why: str) -> Flow[None]:
    """Report that the system cannot store a delivery."""
    yield Request(method="POST", path=f"/v1/deliveries/{delivery_id}/refuse", json={"why": why})


# --- the directory ---


def search(words: str, *, limit: int, closed: bool) -> Flow[list[dict[str, Any]]]:
    """Search for offices by words, with or without diacritics, or by any code."""
    query: dict[str, str | int] = {"q": words, "limit": limit}
    if closed:
        query["closed"] = "true"
    response = yield Request(method="GET", path="/v1/offices/search", query=query)
    return response.read(_Items).items


def office(code: str, *, at: str | None) -> Flow[dict[str, Any]]:
    """Return the office that had a code on a given day, and its current receiver."""
    response = yield Request(
        method="GET", path=f"/v1/offices/{quote(code, safe='')}", query={"at": at} if at else {}
    )
    return response.read(dict)


def offices(since: int, after: str | None, *, limit: int) -> Flow[OfficePage]:
    """Return a page of all offices, or of those that changed after a version."""
    query: dict[str, str | int] = {"since": since, "limit": limit}
    if after:
        query["after"] = after
    response = yield Request(method="GET", path="/v1/offices", query=query)
    return response.read(OfficePage)


def me() -> Flow[Bounds]:
    """Fetch the authenticated system's id, scopes and credential expiry time."""
    response = yield Request(method="GET", path="/v1/me")
    return response.read(Bounds)


class OfficePage(msgspec.Struct, frozen=True, kw_only=True):
    """A page of offices, with the directory version to use for incremental updates."""

    items: list[dict[str, Any]]
    version: int  #: of the whole list; pass it as ``since`` once ``next`` is None
    next: str | None = None


class _Parts(msgspec.Struct, frozen=True):
    items: list[Part]


class _Items(msgspec.Struct, frozen=True):
    items: list[dict[str, Any]]


class _Confirmed(msgspec.Struct, frozen=True):
    items: list[Stepped]


def _digest_field(sha256: bytes) -> str:
    return f"sha-256=:{base64.b64encode(sha256).decode()}:"
