"""Implement each client operation as a generator that performs no network I/O.

Comments mark the steps that matter after a crash or a lost response. Every operation can be
repeated.
"""

from __future__ import annotations

import base64
import hashlib
import math
from collections.abc import Collection, Mapping, Sequence
from datetime import UTC, datetime
from typing import IO, Any, Final
from urllib.parse import quote
from uuid import UUID

import msgspec

from adapters.client.digests import HashedContent
from adapters.client.errors import (
    ForeignOfficeError,
    NotAddressedError,
    ProblemError,
    UnreachableError,
)
from adapters.client.exchange import (
    CHUNK_BYTES,
    ClientRequest,
    ClientResponse,
    DownloadSink,
    RequestFlow,
    UploadSource,
)
from adapters.client.ledger import fetch_verified_receipts
from adapters.client.log_key import LogKey
from adapters.client.problem import refusal_to_problem
from adapters.client.redirection import ROUTING_EVENTS, ProvenRedirection
from adapters.client.state import ClientStateStore
from adapters.client.trust import Trust
from adapters.client.values import (
    ConfirmationResult,
    Delivery,
    DetachedAttachmentInfo,
    LedgerEntryProof,
    LedgerProofPage,
    MailboxPage,
    Received,
    Submission,
    SubmissionPage,
    SystemIdentity,
)
from adapters.client.verification import open_delivered_package
from axis.directory.reach import CONNECTION_CHECK
from axis.directory.values import GroupEntry
from axis.errors import AxisError
from axis.trust.attachments import AttachmentReport, are_final
from axis.trust.values import SignedAttachment

#: Attachments up to this size are sent in one request; larger ones in resumable pieces.
MAX_SINGLE_UPLOAD_BYTES: Final = 4 * 1024 * 1024
UPLOAD_CHUNK_BYTES: Final = 4 * 1024 * 1024
#: An upload is abandoned after this many consecutive interruptions without progress.
MAX_STALLED_ATTEMPTS: Final = 5
#: An axis of release 1.1.0 ignores the first header, and takes the second to mean a retry.
REPAIR_HEADERS: Final = {"Axis-Repair": "true", "Axis-Routed-At": "1970-01-01T00:00:00Z"}
_TUS_HEADERS: Final = {"Tus-Resumable": "1.0.0"}


# --- sending ---


def submit_package(
    package: HashedContent,
    *,
    key: str | None,
    wait_s: float,
    headers: Mapping[str, str] | None = None,
) -> RequestFlow[Submission]:
    """Submit a package and wait up to ``wait_s`` seconds for its verdict.

    If there is no verdict by then, the package's current state is returned.

    Raises:
        ProblemError: the axis refused it; ``problem.errors`` lists all errors.
    """
    digest = package.sha256.hex()
    response = yield ClientRequest(
        method="POST",
        path="/v1/packages",
        headers={
            "Content-Type": "application/vnd.edxml+xml",
            "Content-Digest": _format_digest_header(package.sha256),
            "Idempotency-Key": key or digest,
            "Prefer": f"wait={int(min(wait_s, 60))}",
            **(headers or {}),
        },
        source=UploadSource(what=package.what, length=package.size_bytes),
        wait_s=min(wait_s, 60),
    )
    found = response.read(Submission)
    began = datetime.now(UTC)
    while found.state == "waiting":
        left = wait_s - (datetime.now(UTC) - began).total_seconds()
        if left <= 0:
            return found
        found = yield from fetch_verdict(found.package_id, digest, wait_s=max(1.0, min(left, 20)))
    if found.refusal is not None:
        raise ProblemError(refusal_to_problem(found.refusal))
    return found


def fetch_verdict(
    package_id: UUID, sha256: str | None, *, wait_s: float = 0
) -> RequestFlow[Submission]:
    """Fetch the state of a submitted package.

    ``sha256`` is required until the axis has validated the package.

    Raises:
        ProblemError: the axis has no such package.
    """
    query: dict[str, str | int] = {"wait": int(wait_s)}
    if sha256 is not None:
        query["sha256"] = sha256
    response = yield ClientRequest(
        method="GET",
        path=f"/v1/packages/{package_id}",
        query=query,
        headers={"Prefer": "unknown-outcomes"},
        wait_s=wait_s,
    )
    return response.read(Submission)


def fetch_sent_body(package_id: UUID, file: IO[bytes]) -> RequestFlow[bytes]:
    """Download a sent package to a file and return its bytes.

    Raises:
        ProblemError: the axis has no such package.
    """
    yield ClientRequest(
        method="GET", path=f"/v1/packages/{package_id}/body", sink=DownloadSink(file)
    )
    file.seek(0)
    return file.read()


def find_ledger_entry(
    package_id: UUID, event: str, *, of: str = "packages"
) -> RequestFlow[LedgerEntryProof | None]:
    """Return the first ledger entry of a package, or of a delivery, with an event type, or None.

    Raises:
        ProblemError: there is no such package.
    """
    read, count = 0, 1
    while read < count:
        # The acceptance is the first entry, unless the package was refused before.
        query = {"skip": read, "limit": 100 if read else 1}
        path = f"/v1/{of}/{package_id}/receipts"
        page = (yield ClientRequest(method="GET", path=path, query=query)).read(LedgerProofPage)
        for step in page.items:
            if step.event == event:
                return step
        count = page.count if page.items else 0
        read += len(page.items)
    return None


def fetch_log_name() -> RequestFlow[str]:
    """Fetch the name of the current ledger log.

    The log's key has the same name.
    """
    response = yield ClientRequest(method="GET", path="/v1/ledger/key")
    return response.content.decode("utf-8", "replace").strip().partition("+")[0]


def list_sent_packages(
    cursor: str | None, *, limit: int, open_only: bool
) -> RequestFlow[SubmissionPage]:
    """Return a page of sent packages, newest first."""
    query: dict[str, str | int] = {"limit": limit}
    if cursor:
        query["cursor"] = cursor
    if open_only:
        query["open"] = "true"
    response = yield ClientRequest(method="GET", path="/v1/packages", query=query)
    return response.read(SubmissionPage)


def upload_attachment(part: HashedContent, memory: ClientStateStore) -> RequestFlow[str]:
    """Upload a detached attachment ahead of its package, and return its SHA-256.

    A large attachment is sent in chunks. After an interruption or a restart, the upload continues
    at the offset that the axis reports. The upload's address is kept in ``memory``.

    Raises:
        ProblemError: the axis refused it.
        UnreachableError: several consecutive attempts made no progress.
    """
    digest = part.sha256.hex()
    # 1. Skip the upload if the axis has the attachment already.
    head = yield ClientRequest(method="HEAD", path=f"/v1/parts/{digest}", expected=frozenset({404}))
    if head.status != 404:
        return digest
    if part.size_bytes <= MAX_SINGLE_UPLOAD_BYTES:
        yield ClientRequest(
            method="PUT",
            path=f"/v1/parts/{digest}",
            headers={
                "Content-Type": "application/octet-stream",
                "Content-Digest": _format_digest_header(part.sha256),
            },
            source=UploadSource(what=part.what, length=part.size_bytes),
        )
        return digest
    # 2. Find the offset; an upload that an earlier process began is continued.
    path = memory.upload(digest)
    at = None if path is None else (yield from _fetch_upload_offset(path))
    if path is None or at is None:
        path = yield from _create_upload(part)
        memory.keep_upload(digest, path)
        at = 0
    # 3. Send the chunks. An interruption loses less than one chunk.
    stalls, lost = 0, at == part.size_bytes
    while at < part.size_bytes:
        length = min(UPLOAD_CHUNK_BYTES, part.size_bytes - at)
        try:
            response = yield ClientRequest(
                method="PATCH",
                path=path,
                headers=_TUS_HEADERS
                | {
                    "Content-Type": "application/offset+octet-stream",
                    "Upload-Offset": str(at),
                },
                source=UploadSource(what=part.what, start=at, length=length),
                again=False,
                expected=frozenset({409}),
            )
            new_offset = _parse_upload_offset(response) if response.status != 409 else None
        except UnreachableError:
            new_offset = None
        lost = new_offset is None
        if new_offset is None:
            new_offset = yield from _fetch_upload_offset(path)
            if new_offset is None:  # the axis no longer has the upload: start again
                memory.keep_upload(digest, None)
                return (yield from upload_attachment(part, memory))
        stalls = stalls + 1 if new_offset <= at else 0
        if stalls >= MAX_STALLED_ATTEMPTS:
            raise UnreachableError(url=path, reason=f"the upload stalled at byte {at}")
        at = new_offset
    # 4. All bytes are uploaded. If the last response was lost, the upload may not have been
    #    completed. Completing it again is idempotent.
    if lost:
        yield ClientRequest(
            method="POST",
            path=f"{path}/complete",
            headers=_TUS_HEADERS,
            source=UploadSource(what=b"", length=0),
        )
    memory.keep_upload(digest, None)
    return digest


def _create_upload(part: HashedContent) -> RequestFlow[str]:
    digest = base64.b64encode(part.sha256.hex().encode()).decode()
    response = yield ClientRequest(
        method="POST",
        path="/v1/uploads",
        headers=_TUS_HEADERS
        | {"Upload-Length": str(part.size_bytes), "Upload-Metadata": f"sha256 {digest}"},
        source=UploadSource(what=b"", length=0),
    )
    # The axis may know itself by another host or path prefix than the one we call: use only the id.
    return f"/v1/uploads/{response.headers.get('location', '').rpartition('/')[2]}"


def _fetch_upload_offset(path: str) -> RequestFlow[int | None]:
    absent = frozenset({403, 404, 410})
    response = yield ClientRequest(method="HEAD", path=path, headers=_TUS_HEADERS, expected=absent)
    return None if response.status in absent else _parse_upload_offset(response)


def _parse_upload_offset(response: ClientResponse) -> int:
    text = response.headers.get("upload-offset", "")
    return int(text) if text.isascii() and text.isdecimal() else 0


# --- receiving ---


def poll_mailbox(
    cursor: str | None,
    *,
    wait_s: float,
    limit: int,
    headers: Mapping[str, str] | None = None,
    attachments: bool = False,
) -> RequestFlow[MailboxPage]:
    """Fetch a page of pending deliveries, starting after the cursor if one is given.

    Connection checks are confirmed here and are not returned to the caller.
    """
    while True:
        query: dict[str, str | int] = {"wait": int(wait_s), "limit": limit}
        query["takes"] = CONNECTION_CHECK
        if attachments:
            query["attachments"] = "true"
        if cursor:
            query["cursor"] = cursor
        response = yield ClientRequest(
            method="GET", path="/v1/mailbox", query=query, headers=headers or {}, wait_s=wait_s
        )
        page = response.read(MailboxPage)
        checks = [item for item in page.items if item.kind == CONNECTION_CHECK]
        if not checks:
            return page
        # A check is only offered when the mailbox is otherwise empty. Confirm it and poll again.
        yield from confirm_deliveries([check.delivery_id for check in checks])
        cursor = page.cursor


def list_confirmed_deliveries(since: datetime, cursor: str | None) -> RequestFlow[MailboxPage]:
    """Fetch a page of the deliveries that this system has confirmed since a time."""
    query = {"since": since.isoformat()} | ({"cursor": cursor} if cursor else {})
    response = yield ClientRequest(method="GET", path="/v1/mailbox/confirmed", query=query)
    return response.read(MailboxPage)


def list_attachments(
    path: str, listed: Sequence[AttachmentReport] | None = None
) -> RequestFlow[Sequence[AttachmentReport]]:
    """Fetch the attachment check reports for a package or delivery, given its API path.

    No request is needed if the mailbox has ``listed`` final reports.
    """
    if listed is not None and are_final(listed):
        return list(listed)
    response = yield ClientRequest(method="GET", path=f"{path}/attachments")
    return response.read(_AttachmentList).items


class _AttachmentList(msgspec.Struct):
    items: list[AttachmentReport]


def get_delivery(delivery_id: UUID) -> RequestFlow[Delivery]:
    """Fetch the metadata of one delivery by its id."""
    response = yield ClientRequest(method="GET", path=f"/v1/deliveries/{delivery_id}")
    return response.read(Delivery)


def fetch_package(
    delivery: Delivery, file: IO[bytes], trust: Trust, key: LogKey | None, memory: ClientStateStore
) -> RequestFlow[Received]:
    """Download a package to a file, verify it and return it.

    A delivery whose sender addressed another office is accepted if the ledger proves the
    redirection.

    Raises:
        AxisError: ``client.digest-mismatch``: the bytes do not match the announced digest.
        NotAddressedError, ForeignOfficeError, AxisError: see
            :meth:`Trust.verify`; do not use any of the package's content.
        ReceiptPendingError: the ledger's proof of the redirection is not signed yet; fetch again.
        ProblemError: the axis refused the request.
    """
    sink = DownloadSink(file)
    yield ClientRequest(method="GET", path=f"/v1/deliveries/{delivery.delivery_id}/body", sink=sink)
    file.seek(0)
    body = file.read()
    digest = hashlib.sha256(body).hexdigest()
    if digest != delivery.sha256:
        raise AxisError("client.digest-mismatch", expected=delivery.sha256, got=digest)
    envelope, signature = yield from open_delivered_package(body, delivery, trust, key, memory)
    instead: ProvenRedirection | None = None
    try:
        # Check the address that the sender signed, not the one that the axis states …
        trust.demand_addressed(envelope, delivery)
    except (NotAddressedError, ForeignOfficeError):
        # … unless the axis redirected the delivery and its ledger proves it.
        if key is None:
            raise
        path = f"/v1/deliveries/{delivery.delivery_id}"
        proofs = yield from fetch_verified_receipts(
            path, key, memory, body=body, needed=ROUTING_EVENTS
        )
        instead = trust.instead(envelope, delivery, [proof.verified for proof in proofs])
        if instead is None:
            raise
    return Received(
        delivery=delivery, body=body, envelope=envelope, signature=signature, instead=instead
    )


def list_detached_attachments(delivery_id: UUID) -> RequestFlow[Sequence[DetachedAttachmentInfo]]:
    """Fetch the list of a delivery's detached attachments."""
    response = yield ClientRequest(method="GET", path=f"/v1/deliveries/{delivery_id}/parts")
    return response.read(_DetachedAttachmentList).items


def fetch_detached_attachment(
    delivery_id: UUID, signed: SignedAttachment, file: IO[bytes]
) -> RequestFlow[None]:
    """Download a detached attachment and verify it against its signed digest.

    Raises:
        AxisError: ``client.digest-mismatch``: the bytes do not match the signed digest.
        ProblemError: the axis does not give it out.
    """
    name = quote(signed.content_id, safe="")
    sink = DownloadSink(file)
    yield ClientRequest(method="GET", path=f"/v1/deliveries/{delivery_id}/parts/{name}", sink=sink)
    hasher = hashlib.new(signed.digest_name)
    file.seek(0)
    while piece := file.read(CHUNK_BYTES):
        hasher.update(piece)
    if hasher.digest() != signed.digest:
        raise AxisError(
            "client.digest-mismatch", expected=signed.digest.hex(), got=hasher.hexdigest()
        )


def repeat_fetch(delivery_id: UUID) -> RequestFlow[None]:
    """Fetch the first byte of a stored package, so that an axis that has lost the fetch has one."""
    path = f"/v1/deliveries/{delivery_id}/body"
    yield ClientRequest(method="GET", path=path, headers={"Range": "bytes=0-0"})


def confirm_delivery(delivery_id: UUID) -> RequestFlow[None]:
    """Confirm that a delivery has been stored.

    Repeating the call has no further effect.
    """
    yield ClientRequest(method="POST", path=f"/v1/deliveries/{delivery_id}/confirm", json={})


def confirm_deliveries(
    delivery_ids: Collection[UUID], *, receipts: bool = False, wait_s: float = 0
) -> RequestFlow[list[ConfirmationResult]]:
    """Confirm up to 500 deliveries in one request and return a result for each.

    ``refusal`` gives the reason for each confirmation that failed.
    """
    wanted = [str(delivery_id) for delivery_id in delivery_ids]
    response = yield ClientRequest(
        method="POST",
        path="/v1/deliveries/confirm",
        json={"delivery_ids": wanted},
        query={"receipts": "true", "wait": math.ceil(wait_s)} if receipts else {},
        wait_s=wait_s,
    )
    return response.read(_ConfirmationList).items


def refuse_delivery(delivery_id: UUID, why: str) -> RequestFlow[None]:
    """Report that the system cannot store a delivery."""
    yield ClientRequest(
        method="POST", path=f"/v1/deliveries/{delivery_id}/refuse", json={"why": why}
    )


# --- the directory ---


def search_offices(words: str, *, limit: int, closed: bool) -> RequestFlow[list[dict[str, Any]]]:
    """Search for offices by name or code.

    Names match with or without diacritics, and any of an office's codes matches.
    """
    query: dict[str, str | int] = {"q": words, "limit": limit}
    if closed:
        query["closed"] = "true"
    response = yield ClientRequest(method="GET", path="/v1/offices/search", query=query)
    return response.read(_OfficeSearchResults).items


def fetch_office(code: str, *, at: str | None) -> RequestFlow[dict[str, Any]]:
    """Look up an office by code and date, and report who now receives its documents."""
    response = yield ClientRequest(
        method="GET", path=f"/v1/offices/{quote(code, safe='')}", query={"at": at} if at else {}
    )
    return response.read(dict)


def fetch_office_page(since: int, after: str | None, *, limit: int) -> RequestFlow[OfficePage]:
    """Fetch a page of the office directory, optionally only the changes since a version."""
    query: dict[str, str | int] = {"since": since, "limit": limit}
    if after:
        query["after"] = after
    response = yield ClientRequest(method="GET", path="/v1/offices", query=query)
    return response.read(OfficePage)


def list_groups() -> RequestFlow[list[GroupEntry]]:
    """List the address groups that this system may address.

    The list is empty if the axis is too old to provide it.
    """
    response = yield ClientRequest(method="GET", path="/v1/groups", expected=frozenset({404}))
    return [] if response.status == 404 else response.read(_GroupList).items


def fetch_own_identity() -> RequestFlow[SystemIdentity]:
    """Fetch the authenticated system's id, scopes and credential expiry time."""
    response = yield ClientRequest(method="GET", path="/v1/me")
    return response.read(SystemIdentity)


class OfficePage(msgspec.Struct, frozen=True, kw_only=True):
    """A page of offices, with the directory version to use for incremental updates."""

    items: list[dict[str, Any]]
    version: int  #: of the whole list; pass it as ``since`` once ``next`` is None
    next: str | None = None


class _DetachedAttachmentList(msgspec.Struct, frozen=True):
    items: list[DetachedAttachmentInfo]


class _OfficeSearchResults(msgspec.Struct, frozen=True):
    items: list[dict[str, Any]]


class _GroupList(msgspec.Struct, frozen=True):
    items: list[GroupEntry]


class _ConfirmationList(msgspec.Struct, frozen=True):
    items: list[ConfirmationResult]


def _format_digest_header(sha256: bytes) -> str:
    return f"sha-256=:{base64.b64encode(sha256).decode()}:"
