"""REST operations to list, search, look up and export the office directory."""

from __future__ import annotations

import hashlib
import threading
from collections.abc import AsyncIterator
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

import msgspec

from adapters.gateway.admission import WorkKind, get_ticket
from adapters.gateway.downloads import has_matching_etag
from adapters.gateway.offices import IndexedDirectory
from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest.operation import (
    BINARY_MEDIA_TYPE,
    ApiContent,
    ApiOperation,
    ApiParameter,
    make_boolean_parameter,
    make_integer_parameter,
)
from adapters.rest.schemas import ApiSchema
from adapters.rest.types import list_accepted_types
from axis.directory.errors import OfficeUnknownError, RecipientNotYetError, RecipientUnknownError
from axis.directory.listing import Entry, build_listing_entry, build_listing_page
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress, ResolvedAddress
from axis.durable import write_durably
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError
from axis.services.offices.signed_list import sign_office_list
from axis.trust.access.values import AccessScope

JSONL_MEDIA_TYPE: Final = "application/jsonl"
#: Entries built in one thread pool call, so that other requests are served in between.
STREAM_BATCH_SIZE: Final = 1000
#: A signed copy is renewed after this time even without changes, because it expires.
SNAPSHOT_MAX_AGE: Final = timedelta(hours=1)
_SNAPSHOT_LOCK: Final = threading.Lock()


class OfficeList(ApiSchema, frozen=True):
    """A page of the office directory, or of the offices changed since a version."""

    items: list[Entry]  #: The offices of this page.
    version: int  #: The directory's version. After the last page, save it as the next `since`.
    #: The `after` parameter for the next page with the same `since`, or null on the last page.
    next: str | None


class Found(ApiSchema, frozen=True):
    """The offices that match a search, best match first."""

    items: list[Entry]  #: The offices.


class Way(ApiSchema, frozen=True, omit_defaults=True):
    """The office that currently receives documents addressed to an office code.

    If an operator must choose the office, the reason and the candidates are given instead.
    """

    served: Entry | None = None  #: The office that receives the documents.
    held: str | None = None  #: The code of the reason if no office can receive them.
    #: The offices among which an operator must choose.
    candidates: list[Entry] = msgspec.field(default_factory=list)


class Lookup(ApiSchema, frozen=True):
    """The result of looking up an office by its current or former code."""

    at: datetime  #: The time for which the code was resolved.
    office: Entry  #: The office that had the code at that time.
    now: Way  #: Where a document with this code goes today.
    accepts: list[str]  #: The message types that the receiving office accepts, such as `dossier/1`.


async def list_offices(call: RestRequest) -> ApiResponse:
    """Return a page of the office directory, optionally only the changes since a version."""
    since = call.get_query_int("since", 0, most=2**53)
    limit = call.get_query_int("limit", 1000, least=1, most=10_000)
    after = call.get_query_text("after")
    if after is not None and not after.partition(".")[0].isdecimal():
        raise AxisError(
            "http.parameter",
            name="after",
            reason="expected the `next` value from the previous page",
        )

    def read() -> tuple[OfficeList, str]:
        directory, touched = call.installation.offices.get_changes_since(since)
        page = build_listing_page(directory, touched, at=call.now, limit=limit, after=after)
        return OfficeList(items=list(page.entries), version=page.version, next=page.next), page.etag

    async with get_ticket(call.scope).take_turn(WorkKind.SCAN):
        page, etag = await call.installation.in_thread(read)
    if has_matching_etag(call, etag):
        return ApiResponse(status=304, headers={"etag": etag})
    return make_json_response(page, headers={"etag": etag, "cache-control": "private, no-cache"})


async def stream_offices(call: RestRequest) -> ApiResponse:
    """Stream all offices as JSON Lines."""
    installation, now = call.installation, call.now
    listed = await installation.in_thread(installation.offices.current)
    tag = f"{listed.directory.version}.{listed.directory.get_period_index(now)}"
    headers = {
        "etag": f'"{hashlib.sha256(tag.encode()).hexdigest()[:32]}"',
        "content-type": JSONL_MEDIA_TYPE,
        "cache-control": "private, no-cache",
        "axis-directory-version": str(listed.directory.version),
    }
    if has_matching_etag(call, headers["etag"]):
        return ApiResponse(status=304, headers=headers)
    return ApiResponse(headers=headers, body=_stream_json_lines(call, listed, now))


async def search_offices(call: RestRequest) -> ApiResponse:
    """Return the offices that match a search query."""
    text = call.get_query_text("q", most=200)
    limit = call.get_query_int("limit", 20, least=1, most=200)
    at, closed = call.get_query_time("at") or call.now, call.get_query_flag("closed")
    if text is None or not text.strip():
        raise AxisError(
            "http.parameter",
            name="q",
            reason="expected an office code or words from an office name",
        )

    def read() -> Found:
        listed = call.installation.offices.current()
        offices = listed.names.search(text, at, limit=limit, closed=closed)
        return Found(items=[_build_entry(listed, office.office_id, at) for office in offices])

    async with get_ticket(call.scope).take_turn(WorkKind.SCAN):
        return make_json_response(await call.installation.in_thread(read))


async def look_up_office(call: RestRequest) -> ApiResponse:
    """Look up an office by current or former code and report who now receives its documents."""
    code, at, now = (
        call.get_path_text("code", most=64),
        call.get_query_time("at") or call.now,
        call.now,
    )

    def read() -> Lookup:
        listed = call.installation.offices.current()
        directory = listed.directory
        office = directory.find(code, at)
        office_id = office.office_id if office else _find_last_code_holder(directory, code, at)
        registry = call.installation.types.get_value()
        routing = _resolve_recipient(listed, code, now)
        return Lookup(
            at=at,
            office=_build_entry(listed, office_id, at),
            now=routing,
            accepts=list_accepted_types(registry, directory, routing.served.office_id, call)
            if routing.served
            else [],
        )

    return make_json_response(await call.installation.in_thread(read))


async def download_snapshot(call: RestRequest) -> ApiResponse:
    """Return a signed snapshot of the office directory, which can be verified offline."""
    path, version = await call.installation.in_thread(_ensure_snapshot, call)
    etag = f'"{path.name}"'
    headers = {
        "etag": etag,
        "content-type": "application/octet-stream",
        "content-disposition": format_content_disposition(f"directory-{version}.axis"),
    }
    if has_matching_etag(call, etag):
        return ApiResponse(status=304, headers=headers)
    size = path.stat().st_size
    return ApiResponse(headers=headers, body=_stream_file(call, path), length=size)


async def _stream_json_lines(
    call: RestRequest, listed: IndexedDirectory, now: datetime
) -> AsyncIterator[bytes]:
    ids = list(listed.touched.items())

    def piece(start: int) -> bytes:
        return b"".join(
            msgspec.json.encode(build_listing_entry(listed.directory, office_id, version, now))
            + b"\n"
            for office_id, version in ids[start : start + STREAM_BATCH_SIZE]
        )

    for start in range(0, len(ids), STREAM_BATCH_SIZE):
        yield await call.installation.in_thread(piece, start)


async def _stream_file(call: RestRequest, path: Path) -> AsyncIterator[bytes]:
    file = await call.installation.in_thread(path.open, "rb")
    with file:
        while piece := await call.installation.in_thread(file.read, 256 * 1024):
            yield piece


def _ensure_snapshot(call: RestRequest) -> tuple[Path, int]:
    """Return the path and version of the signed directory snapshot.

    An outdated snapshot is regenerated first.
    """
    settings, now = call.installation.settings, call.now.replace(microsecond=0)
    listed = call.installation.offices.current()
    version = listed.directory.version
    folder = settings.path("gateway")
    folder.mkdir(parents=True, exist_ok=True)
    hour = int(now.timestamp()) // int(SNAPSHOT_MAX_AGE.total_seconds())
    path = folder / f"directory-{version}-{listed.directory.get_period_index(now)}-{hour}.axis"
    with _SNAPSHOT_LOCK:
        if not path.exists():
            signed = sign_office_list(
                settings, listed.directory, listed.touched, now=now, engine=call.installation.engine
            )
            write_durably(path, signed.data)
            for old in set(folder.glob("directory-*.axis")) - {path}:
                old.unlink(missing_ok=True)
    return path, version


def _build_entry(listed: IndexedDirectory, office_id: str, at: datetime) -> Entry:
    return build_listing_entry(listed.directory, office_id, listed.touched.get(office_id, 0), at)


def _find_last_code_holder(directory: Directory, code: str, at: datetime) -> str:
    """Return the id of the last office that used a code before the given time."""
    try:
        return directory.resolve(code, at).written_office_id
    except (RecipientUnknownError, RecipientNotYetError) as error:
        raise OfficeUnknownError(code=code, at=at.isoformat()) from error


def _resolve_recipient(listed: IndexedDirectory, code: str, now: datetime) -> Way:
    try:
        found: ResolvedAddress | HeldAddress = listed.directory.resolve(code, now)
    except (RecipientUnknownError, RecipientNotYetError) as error:
        return Way(held=error.code)
    if isinstance(found, ResolvedAddress):
        return Way(served=_build_entry(listed, found.office_id, now))
    return Way(
        held=found.reason.value,
        candidates=[_build_entry(listed, office, now) for office in found.candidates],
    )


_AT_PARAMETER: Final = ApiParameter(
    name="at",
    meaning="Date or time at which to query the directory. Defaults to now.",
    example="2025-06-30",
)

OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/offices",
        name="listOffices",
        group="Directory",
        summary="List all offices, or only the offices changed since a directory version",
        handler=list_offices,
        scope=AccessScope.DIRECTORY,
        query=(
            make_integer_parameter(
                "since",
                "Return only changes since this `version` from an earlier response. Use 0 "
                "for all offices.",
                most=2**53,
                default=0,
            ),
            ApiParameter(name="after", meaning="The `next` value from the previous page"),
            make_integer_parameter(
                "limit", "Maximum number of offices per page", least=1, most=10_000, default=1000
            ),
        ),
        answers={
            200: ApiContent(meaning="A page", shape=OfficeList),
            304: ApiContent(meaning="The directory has not changed", media=()),
        },
    ),
    ApiOperation(
        method="GET",
        path="/offices.jsonl",
        name="streamOffices",
        group="Directory",
        summary="Download all offices in one response, one office per line",
        handler=stream_offices,
        scope=AccessScope.DIRECTORY,
        answers={
            200: ApiContent(meaning="The offices in JSON Lines format", media=(JSONL_MEDIA_TYPE,)),
            304: ApiContent(meaning="The directory has not changed", media=()),
        },
    ),
    ApiOperation(
        method="GET",
        path="/offices/search",
        name="searchOffices",
        group="Directory",
        summary="Search for offices by name (with or without diacritics) or by any of their codes",
        handler=search_offices,
        scope=AccessScope.DIRECTORY,
        query=(
            ApiParameter(
                name="q",
                meaning="An office code or words from an office name",
                required=True,
                example="xa hoa tien",
            ),
            make_integer_parameter(
                "limit", "Maximum number of offices to return", least=1, most=200, default=20
            ),
            make_boolean_parameter("closed", "Include closed offices"),
            _AT_PARAMETER,
        ),
        answers={200: ApiContent(meaning="The matching offices, best match first", shape=Found)},
    ),
    ApiOperation(
        method="GET",
        path="/offices/snapshot",
        name="takeDirectory",
        group="Directory",
        summary="Download a signed snapshot of the directory for temporary offline use",
        handler=download_snapshot,
        scope=AccessScope.DIRECTORY,
        answers={
            200: ApiContent(
                meaning="A signed note followed by the offices in JSON Lines format",
                media=(BINARY_MEDIA_TYPE,),
            ),
            304: ApiContent(meaning="The caller's snapshot is up to date", media=()),
        },
    ),
    ApiOperation(
        method="GET",
        path="/offices/{code}",
        name="lookUpOffice",
        group="Directory",
        summary="Look up a current or former office code and the office that now receives its "
        "documents",
        handler=look_up_office,
        scope=AccessScope.DIRECTORY,
        path_examples={"code": "H41"},
        query=(_AT_PARAMETER,),
        answers={200: ApiContent(meaning="The office", shape=Lookup)},
    ),
)
