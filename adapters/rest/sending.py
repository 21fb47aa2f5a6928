"""REST operations to submit packages and track their state."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Mapping
from functools import partial
from typing import Any, Final
from uuid import UUID

import msgspec

from adapters.gateway.admission import get_ticket
from adapters.gateway.downloads import has_matching_etag, make_body_response
from adapters.gateway.refusals import encode_problem, iter_refusal_headers, refusal_to_dict
from adapters.gateway.request import RestRequest, parse_sha256_parameter
from adapters.gateway.response import (
    EDXML_MEDIA_TYPE,
    PACKAGE_MEDIA_TYPES,
    ApiResponse,
    format_etag,
    make_json_response,
)
from adapters.rest.cursor import decode_list_cursor, encode_list_cursor
from adapters.rest.headers import (
    ContentDigestVerifier,
    get_idempotency_key,
    get_relayed_entry,
    get_routing_headers,
    get_verdict_wait_s,
)
from adapters.rest.schemas import (
    Document,
    Fault,
    Package,
    PackageList,
    Steps,
    to_api_package,
    to_api_receipts,
)
from axis.delivery.model.ids import derive_package_id
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError, Lang, Refusal
from axis.services.documents.history import find_failure_reasons
from axis.services.ledger.gaps import may_have_lost_package
from axis.services.ledger.receipts import ReceiptPage, ReceiptsRequest
from axis.services.packages.intake import SubmissionTicket
from axis.services.packages.results import (
    PendingVerdict,
    VerdictWithDeliveries,
    add_states,
    check_body_retained,
    claim_submission_key,
    find_pending_verdict,
    find_verdict,
    list_sent_verdicts,
)
from axis.services.status.outcome import serialize_document_state
from axis.structs import prepare_struct_type

log = logging.getLogger(__name__)

API_NAME: Final = "rest"

#: Maximum time (s) that a response waits for the receipts that the caller requested.
MAX_RECEIPTS_WAIT_S: Final = 5.0


class RestSubmissionHandler:
    """The REST handler for package submissions."""

    async def submit(self, call: RestRequest) -> ApiResponse:
        """Submit a package and respond with its verdict if one is ready in time."""
        installation, caller = call.installation, call.caller
        call.require_media_type(*PACKAGE_MEDIA_TYPES)
        max_bytes = installation.settings.limits.package_bytes
        if call.length is not None and call.length > max_bytes:
            raise AxisError("http.body-too-large", limit=max_bytes)
        wait_s = get_verdict_wait_s(call)
        content_digest = ContentDigestVerifier(call)
        key = get_idempotency_key(call)
        relayed = get_relayed_entry(call)
        # 1. Check capacity first, so that a sender who must retry does not upload the body in vain.
        get_ticket(call.scope).start_transfer()
        await installation.check_capacity()
        call.limits.enforce_quota(caller.system_id, call.length or 0)

        async def pieces() -> AsyncIterator[bytes]:
            async for piece in call.iter_metered_body(limit=max_bytes):
                content_digest.feed(piece)
                yield piece

        async def admit(ticket: SubmissionTicket) -> None:
            content_digest.check(ticket.digest)
            if key is not None:
                await installation.in_thread(_record_idempotency_key, call, key, ticket.package_id)

        began, wants_receipts = call.now, call.get_preference("receipts") is not None
        # 2. Store the bytes, publish the notice. Crashes: see axis/services/packages/intake.py.
        submitted = await installation.submit(
            pieces(),
            system_id=caller.system_id,
            door=API_NAME,
            admit=admit,
            relayed=relayed,
            peer=get_routing_headers(call),
            will_wait=wait_s > 0,
            awaits_receipt=wants_receipts and wait_s > 0,
        )
        # 3. Return the verdict if it is ready in time, otherwise the URL to poll.
        get_ticket(call.scope).end()
        clock = asyncio.get_running_loop().time
        until = clock() + wait_s
        verdict = await installation.wait_for_verdict(submitted, timeout_s=wait_s)
        if verdict is None:
            return _make_pending_response(call, submitted.ticket)
        receipts = None
        if wants_receipts and verdict.package.accepted:
            timeout_s = min(until - clock(), MAX_RECEIPTS_WAIT_S)
            is_new = verdict.package.received_at >= began
            receipts = await _wait_for_receipts(call, verdict, is_new=is_new, timeout_s=timeout_s)
        return await _make_verdict_response(call, verdict, receipts)


async def get_package(call: RestRequest) -> ApiResponse:
    """Return the state of a package."""
    package_id = call.get_path_uuid("package_id")
    installation = call.installation
    expected = installation.verdicts.expect(package_id)
    try:
        verdict = await installation.in_thread(find_verdict, installation.engine, package_id)
        if verdict is None:
            awaited = await installation.in_thread(_find_pending_package, call, package_id)
            wait_s = call.get_wait_s(installation.settings.gateway.wait_s)
            if wait_s > 0:
                get_ticket(call.scope).leave()
                verdict = await installation.verdicts.wait(expected, timeout_s=wait_s)
            if verdict is None:
                return _make_pending_response(
                    call, awaited.ticket, status=200, refusal=awaited.refusal
                )
    finally:
        expected.cancel()
    if not await _can_read_package(call, verdict):
        raise AxisError("package.unknown", package_id=str(package_id))

    def describe(found: VerdictWithDeliveries) -> Package:
        (found,) = add_states(installation.engine, [found], of_all=True)
        reasons = find_failure_reasons(installation.engine, found.deliveries)
        package = _build_api_package(call, found, everyone=True, reasons=reasons)
        if found.document is None:
            return package
        state = serialize_document_state(found.document)
        _adapt_to_earlier_agents(call, state)
        document = msgspec.convert(state, prepare_struct_type(Document))
        return msgspec.structs.replace(package, document=document)

    return make_json_response(await installation.in_thread(describe, verdict))


def _adapt_to_earlier_agents(call: RestRequest, state: dict[str, Any]) -> None:
    """Show an unknown outcome as an open one to agents up to 1.1.0, which fail on a new value."""
    is_python = (call.get_header("user-agent") or "").startswith("axis-client/")
    if is_python and call.get_preference("unknown-outcomes") is None:
        for recipient in state["recipients"]:
            if recipient["reception"] == "unknown":
                recipient["reception"] = "in-transit"
            for request in recipient["requests"]:
                if request["outcome"] == "unknown":
                    request["outcome"] = "pending"


async def list_sent_packages(call: RestRequest) -> ApiResponse:
    """Return a page of sent packages."""
    limit = call.get_query_int("limit", 100, least=1, most=500)
    cursor = call.get_query_text("cursor")
    before = decode_list_cursor(cursor) if cursor else None
    only_open = call.get_query_flag("open")
    installation, system_id = call.installation, call.caller.system_id

    def read() -> list[VerdictWithDeliveries]:
        return list_sent_verdicts(
            installation.engine,
            system_id,
            former_systems=installation.offices.find_former_systems(system_id, call.now),
            before=before,
            only_open=only_open,
            limit=limit + 1,
        )

    found = await installation.in_thread(read)
    items = [_build_api_package(call, verdict, everyone=False) for verdict in found[:limit]]
    last = found[limit - 1].package if len(found) > limit else None
    next_cursor = encode_list_cursor(last.decided_at, last.id) if last else None
    return make_json_response(PackageList(items=items, cursor=next_cursor))


async def download_package_body(call: RestRequest) -> ApiResponse:
    """Return the exact bytes of a package to its sender."""
    verdict = await load_own_package(call)
    package = verdict.package
    if has_matching_etag(call, format_etag(package.digest)):
        return ApiResponse(status=304, headers={"etag": format_etag(package.digest)})
    await call.installation.in_thread(check_body_retained, call.installation.engine, package.id)
    headers = {"content-disposition": format_content_disposition(f"{package.id}.edxml")}
    return await make_body_response(
        call, package.digest, package.size_bytes, media_type=EDXML_MEDIA_TYPE, headers=headers
    )


async def load_own_package(call: RestRequest) -> VerdictWithDeliveries:
    """Load the verdict on one of the caller's packages, identified by the request path.

    Raises:
        AxisError: ``package.unknown``: there is none, or the caller may not read it.
    """
    package_id = call.get_path_uuid("package_id")
    verdict = await call.installation.in_thread(find_verdict, call.installation.engine, package_id)
    if verdict is None or not await _can_read_package(call, verdict):
        raise AxisError("package.unknown", package_id=str(package_id))
    return verdict


def to_api_error(refusal: Refusal, lang: Lang) -> Fault:
    """Convert a refusal to the REST API's error type in the given language."""
    return msgspec.convert(refusal_to_dict(refusal, lang), prepare_struct_type(Fault))


async def _can_read_package(call: RestRequest, verdict: VerdictWithDeliveries) -> bool:
    """Return whether the caller may read a package. The submitter needs no directory lookup."""
    installation, system_id = call.installation, call.caller.system_id
    return verdict.package.system_id == system_id or await installation.in_thread(
        installation.offices.can_read_package, system_id, verdict.package, at=call.now
    )


def _find_pending_package(call: RestRequest, package_id: UUID) -> PendingVerdict:
    """Look up one of the caller's packages that has no verdict yet.

    Raises:
        AxisError: ``package.unknown``: the caller did not submit the package.
        BodyStoreFullError: it cannot be decided now.
    """
    system_id, bodies = call.caller.system_id, call.installation.bodies
    awaited = find_pending_verdict(call.installation.engine, package_id, system_id)
    if awaited is not None:
        return awaited
    # A new package is not in the database yet: a caller that knows its digest has sent it.
    claimed = call.get_query_text("sha256")
    digest = parse_sha256_parameter("sha256", claimed) if claimed is not None else b""
    is_stored = derive_package_id(system_id, digest) == package_id and bodies.has(digest)
    if not is_stored or may_have_lost_package(call.installation.engine, package_id):
        raise AxisError("package.unknown", package_id=str(package_id))
    ticket = SubmissionTicket(
        package_id=package_id, digest=digest, size_bytes=bodies.get_size(digest)
    )
    return PendingVerdict(ticket=ticket, refusal=None)


def _make_pending_response(
    call: RestRequest,
    ticket: SubmissionTicket,
    *,
    status: int = 202,
    refusal: Refusal | None = None,
) -> ApiResponse:
    where = call.build_url(f"/v1/packages/{ticket.package_id}?sha256={ticket.digest.hex()}")
    waiting = Package(
        package_id=ticket.package_id,
        state="waiting",
        sha256=ticket.digest.hex(),
        size_bytes=ticket.size_bytes,
        links={"self": where},
        refusal=to_api_error(refusal, call.lang) if refusal else None,
    )
    return make_json_response(waiting, status, {"location": where, "retry-after": "1"})


async def _wait_for_receipts(
    call: RestRequest, verdict: VerdictWithDeliveries, *, is_new: bool, timeout_s: float
) -> Steps | None:
    """Return the receipts of an accepted package, or None if they cannot be read now."""
    package, system_id = verdict.package, call.caller.system_id
    is_own = package.system_id == system_id
    request = ReceiptsRequest(package_id=package.id, system_id=system_id, is_own=is_own)
    try:
        load = partial(call.installation.get_sender_receipts, request)
        page = await call.installation.signatures.load_signed(
            load, ReceiptPage.is_signed, timeout_s=timeout_s, is_new=is_new
        )
        return to_api_receipts(page)
    except AxisError as error:
        log.warning(
            "could not load the receipts; responding without them", extra={"code": error.code}
        )
        return None


async def _make_verdict_response(
    call: RestRequest, verdict: VerdictWithDeliveries, receipts: Steps | None
) -> ApiResponse:
    package = verdict.package
    where = call.build_url(f"/v1/packages/{package.id}")
    if package.refusal is None:
        accepted = _build_api_package(call, verdict, everyone=False)
        headers = {"location": where}
        if receipts is not None:
            accepted = msgspec.structs.replace(accepted, receipts=receipts)
            headers["preference-applied"] = "receipts"
        return make_json_response(accepted, 201, headers)
    faults = await call.installation.unpacker.run(
        call.scope, call.installation.list_all_errors, package
    )
    content = encode_problem(
        package.refusal,
        call.lang,
        also=faults or [package.refusal],
        instance=f"urn:axis:request:{call.scope['state']['request_id']}",
        more={"package_id": package.id, "status": 422},
        prefix=call.installation.settings.gateway.prefix,
    )
    headers = dict(iter_refusal_headers(package.refusal)) | {"location": where}
    return ApiResponse(status=422, body=content, headers=headers)


def _build_api_package(
    call: RestRequest,
    verdict: VerdictWithDeliveries,
    *,
    everyone: bool,
    reasons: Mapping[UUID, str] | None = None,
) -> Package:
    record = verdict.package
    here = call.build_url(f"/v1/packages/{record.id}")
    links = {"self": here, "body": f"{here}/body"}
    if record.accepted:
        links |= {"receipts": f"{here}/receipts", "history": f"{here}/history"}
    return to_api_package(
        record,
        verdict.deliveries,
        refusal=to_api_error(record.refusal, call.lang) if record.refusal else None,
        links=links,
        everyone=everyone,
        reasons=reasons or {},
    )


def _record_idempotency_key(call: RestRequest, key: str, package_id: UUID) -> None:
    """Record an idempotency key, or raise an error if it was used for another package."""
    known = claim_submission_key(
        call.installation.engine, call.caller.system_id, key, package_id, now=call.now
    )
    if known != package_id:
        raise AxisError("http.key-reused", package_id=str(known))
