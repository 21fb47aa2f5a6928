"""REST operations to submit packages and track their state."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Mapping
from typing import Final
from uuid import UUID

import msgspec

from adapters.gateway.refusals import describe, headers_of, problem
from adapters.rest.cursor import decode_place, encode_place
from adapters.rest.headers import ContentDigest, idempotency_key_of, relayed_of, verdict_wait_s
from adapters.rest.operation import BYTES, EDXML, XML
from adapters.rest.request import Call, digest_of
from adapters.rest.response import Answer, as_body, as_json, etag_of, is_known
from adapters.rest.schemas import Fault, Package, PackageList, Steps, package_of, steps_of
from axis.delivery.ids import package_id_of
from axis.errors import AxisError, Lang, Refusal
from axis.services.ledger.receipts import ReceiptsRequest
from axis.services.packages.intake import Ticket
from axis.services.packages.results import (
    AwaitedVerdict,
    Verdict,
    check_body_kept,
    claim_idempotency_key,
    find_awaited,
    find_verdict,
    sent_packages,
)
from axis.services.search.trace.history import find_failure_reasons
from axis.structs import ready

log = logging.getLogger(__name__)

DOOR: Final = "rest"

#: Maximum time (s) that a response waits for the receipts that the caller requested.
RECEIPTS_S: Final = 5.0


class Submissions:
    """The REST handler for submissions, which limits concurrent uploads in one process."""

    def __init__(self, most: int) -> None:
        self._turns = asyncio.Semaphore(most)

    async def submit(self, call: Call) -> Answer:
        """Submit a package, and respond with its verdict if that is ready in time."""
        installation, caller = call.installation, call.caller
        call.demand_media(XML, EDXML, BYTES, "text/xml")
        max_bytes = installation.settings.limits.package_bytes
        if call.length is not None and call.length > max_bytes:
            raise AxisError("http.body-too-large", limit=max_bytes)
        wait_s = verdict_wait_s(call)
        content_digest = ContentDigest(call)
        key = idempotency_key_of(call)
        relayed = relayed_of(call)
        # 1. Check capacity first, so that a sender who must retry does not upload the body in vain.
        if self._turns.locked():
            raise AxisError("http.too-many", retry_after_s=1)
        await installation.check_capacity()
        call.limits.demand_quota(caller.system_id, call.length or 0)

        async def pieces() -> AsyncIterator[bytes]:
            async for piece in call.submitted(limit=max_bytes):
                content_digest.feed(piece)
                yield piece

        async def admit(ticket: Ticket) -> None:
            content_digest.check(ticket.digest)
            if key is not None:
                await installation.in_thread(_claim_key, call, key, ticket.package_id)

        began, wants_receipts = call.now, call.prefers("receipts") is not None
        published = await installation.published() if wants_receipts else None
        # 2. Store the bytes, publish the notice. Crashes: see axis/services/packages/intake.py.
        async with self._turns:
            submitted = await installation.submit(
                pieces(), system_id=caller.system_id, door=DOOR, admit=admit, relayed=relayed
            )
        # 3. Return the verdict if it is ready in time, otherwise the URL to poll.
        clock = asyncio.get_running_loop().time
        until = clock() + wait_s
        verdict = await installation.verdict_of(submitted, timeout_s=wait_s)
        if verdict is None:
            return _still_waiting(call, submitted.ticket)
        receipts = None
        if wants_receipts and verdict.package.accepted:
            timeout_s = min(until - clock(), RECEIPTS_S)
            since = published if verdict.package.received_at >= began else None
            receipts = await _receipts(call, verdict, since, timeout_s=timeout_s)
        return await _verdict_answer(call, verdict, receipts)


async def show(call: Call) -> Answer:
    """Return the state of a package."""
    package_id = call.identifier("package_id")
    installation = call.installation
    expected = installation.verdicts.expect(package_id)
    try:
        verdict = await installation.in_thread(find_verdict, installation.engine, package_id)
        if verdict is None:
            awaited = await installation.in_thread(_awaited, call, package_id)
            wait_s = call.wait_s(installation.settings.gateway.wait_s)
            if wait_s > 0:
                verdict = await installation.verdicts.wait(expected, timeout_s=wait_s)
            if verdict is None:
                return _still_waiting(call, awaited.ticket, status=200, refusal=awaited.refusal)
    finally:
        expected.cancel()
    if verdict.package.system_id != call.caller.system_id:
        raise AxisError("package.unknown", package_id=str(package_id))
    reasons = await installation.in_thread(
        find_failure_reasons, installation.engine, verdict.deliveries
    )
    return as_json(_package(call, verdict, everyone=True, reasons=reasons))


async def sent(call: Call) -> Answer:
    """Return a page of sent packages."""
    limit = call.integer("limit", 100, least=1, most=500)
    cursor = call.text("cursor")
    before = decode_place(cursor) if cursor else None
    only_open = call.flag("open")
    found = await call.installation.in_thread(
        sent_packages,
        call.installation.engine,
        call.caller.system_id,
        before=before,
        only_open=only_open,
        limit=limit + 1,
    )
    items = [_package(call, verdict, everyone=False) for verdict in found[:limit]]
    last = found[limit - 1].package if len(found) > limit else None
    next_cursor = encode_place(last.decided_at, last.id) if last else None
    return as_json(PackageList(items=items, cursor=next_cursor))


async def body(call: Call) -> Answer:
    """Return the exact bytes of a package to the system that sent it."""
    verdict = await own_package(call)
    package = verdict.package
    if is_known(call, etag_of(package.digest)):
        return Answer(status=304, headers={"etag": etag_of(package.digest)})
    await call.installation.in_thread(check_body_kept, call.installation.engine, package.id)
    return await as_body(call, package.digest, package.size_bytes, media_type=EDXML)


async def own_package(call: Call) -> Verdict:
    """Load the verdict on the package in the request path, which the caller must have sent.

    Raises:
        AxisError: ``package.unknown``: there is none, or another system sent it.
    """
    package_id = call.identifier("package_id")
    verdict = await call.installation.in_thread(find_verdict, call.installation.engine, package_id)
    if verdict is None or verdict.package.system_id != call.caller.system_id:
        raise AxisError("package.unknown", package_id=str(package_id))
    return verdict


def fault_of(refusal: Refusal, lang: Lang) -> Fault:
    """Convert a refusal to the REST API's error type in the given language."""
    return msgspec.convert(describe(refusal, lang), ready(Fault))


def _awaited(call: Call, package_id: UUID) -> AwaitedVerdict:
    """Look up a package that the caller submitted and that has no verdict yet.

    Raises:
        AxisError: ``package.unknown``: the caller did not submit the package.
        BodyStoreFullError: it cannot be decided now.
    """
    system_id, bodies = call.caller.system_id, call.installation.bodies
    awaited = find_awaited(call.installation.engine, package_id, system_id)
    if awaited is not None:
        return awaited
    # A new package is not in the database yet: a caller that knows its digest has sent it.
    claimed = call.text("sha256")
    digest = digest_of("sha256", claimed) if claimed is not None else b""
    if package_id_of(system_id, digest) != package_id or not bodies.has(digest):
        raise AxisError("package.unknown", package_id=str(package_id))
    ticket = Ticket(package_id=package_id, digest=digest, size_bytes=bodies.size_of(digest))
    return AwaitedVerdict(ticket=ticket, refusal=None)


def _still_waiting(
    call: Call, ticket: Ticket, *, status: int = 202, refusal: Refusal | None = None
) -> Answer:
    where = call.url(f"/v1/packages/{ticket.package_id}?sha256={ticket.digest.hex()}")
    waiting = Package(
        package_id=ticket.package_id,
        state="waiting",
        sha256=ticket.digest.hex(),
        size_bytes=ticket.size_bytes,
        links={"self": where},
        refusal=fault_of(refusal, call.lang) if refusal else None,
    )
    return as_json(waiting, status, {"location": where, "retry-after": "1"})


async def _receipts(
    call: Call, verdict: Verdict, since: object, *, timeout_s: float
) -> Steps | None:
    """Return the receipts of an accepted package, or None if they cannot be read now."""
    request = ReceiptsRequest(package_id=verdict.package.id, system_id=call.caller.system_id)
    try:
        page = await call.installation.receipts_signed(request, since, timeout_s=timeout_s)
        return steps_of(page)
    except AxisError as error:
        log.warning("an answer goes without its receipts", extra={"code": error.code})
        return None


async def _verdict_answer(call: Call, verdict: Verdict, receipts: Steps | None) -> Answer:
    package = verdict.package
    where = call.url(f"/v1/packages/{package.id}")
    if package.refusal is None:
        accepted = _package(call, verdict, everyone=False)
        headers = {"location": where}
        if receipts is not None:
            accepted = msgspec.structs.replace(accepted, receipts=receipts)
            headers["preference-applied"] = "receipts"
        return as_json(accepted, 201, headers)
    faults = await call.installation.in_thread(call.installation.all_errors, package)
    content = problem(
        package.refusal,
        call.lang,
        also=faults or [package.refusal],
        instance=f"urn:axis:request:{call.scope['state']['request_id']}",
        more={"package_id": package.id, "status": 422},
        prefix=call.installation.settings.gateway.prefix,
    )
    headers = dict(headers_of(package.refusal)) | {"location": where}
    return Answer(status=422, body=content, headers=headers)


def _package(
    call: Call, verdict: Verdict, *, everyone: bool, reasons: Mapping[UUID, str] | None = None
) -> Package:
    record = verdict.package
    here = call.url(f"/v1/packages/{record.id}")
    links = {"self": here, "body": f"{here}/body"}
    if record.accepted:
        links |= {"receipts": f"{here}/receipts", "history": f"{here}/history"}
    return package_of(
        record,
        verdict.deliveries,
        refusal=fault_of(record.refusal, call.lang) if record.refusal else None,
        links=links,
        everyone=everyone,
        reasons=reasons or {},
    )


def _claim_key(call: Call, key: str, package_id: UUID) -> None:
    """Check that an idempotency key was not used for another package, and record it."""
    known = claim_idempotency_key(
        call.installation.engine, call.caller.system_id, key, package_id, now=call.now
    )
    if known != package_id:
        raise AxisError("http.key-reused", package_id=str(known))
