"""REST operations that return a package's header as JSON and its attachments as plain files."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from datetime import date, datetime, timedelta
from functools import partial
from typing import Any, Final, NamedTuple
from uuid import UUID

from adapters.gateway.admission import get_ticket
from adapters.gateway.downloads import has_matching_etag, make_body_response
from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, format_etag, make_json_response
from adapters.gateway.unpacking import UnpackedPackage
from adapters.rest.operation import (
    BINARY_MEDIA_TYPE,
    ApiContent,
    ApiOperation,
    make_integer_parameter,
)
from adapters.rest.schemas import ApiSchema
from adapters.rest.sending import load_own_package
from adapters.rest.sending_table import BODY_RESPONSES
from axis.delivery.transport.states import DeliveryEvent
from axis.envelope.filenames import format_content_disposition
from axis.envelope.values import (
    CustomMessage,
    DocumentEnvelope,
    Envelope,
    EnvelopeOrganization,
    ReceiverType,
    ResponseFor,
)
from axis.errors import AxisError
from axis.services.packages.results import check_body_retained
from axis.trust.access.values import AccessScope
from axis.trust.attachments import PENDING_STATUS, AttachmentReport

#: A request waits for signature reports only while the package is younger than this.
_REPORTS_EXPECTED_WITHIN: Final = timedelta(seconds=30)
_REPORT_POLL_INTERVAL_S: Final = 0.25


class NamedOffice(ApiSchema, frozen=True):
    """An office or address group in a package."""

    code: str  #: The code of the office or group.
    name: str | None  #: Its name in the directory, or else as the sender wrote it.


class DocumentReference(ApiSchema, frozen=True):
    """An earlier document that a package answers, changes or reports on."""

    organ_id: str | None = None  #: The code of the office that issued the document.
    code: str | None = None  #: The document's number and notation.
    promulgation_date: date | None = None  #: Its date of issue.
    document_id: str | None = None  #: Its `DocumentId`.


class PlainFile(ApiSchema, frozen=True):
    """An attachment without its Base64 encoding and ZIP wrapper."""

    name: str | None  #: The name as the sender wrote it. Never use it as a path.
    file_name: str  #: A name that is safe on every platform, and unique within the package.
    content_type: str | None  #: The media type that the sender has declared. Do not rely on it.
    description: str | None  #: The sender's description of the file.
    sha256: str  #: The SHA-256 digest of the content, in lower-case hexadecimal.
    size_bytes: int  #: The size of the content in bytes.
    href: str  #: The path from which to download the file.
    #: The results of the axis's checks, or null for a refused package.
    report: AttachmentReport | None


class Header(ApiSchema, frozen=True):
    """The fields of a package. Those that its kind does not have are null or empty."""

    package_id: UUID  #: The ID of the package.
    kind: str  #: `document`, `status`, or the name of another message type.
    sender: NamedOffice  #: The sending office.
    recipients: list[NamedOffice]  #: The addressees as the sender wrote them.
    document_id: str | None  #: The `DocumentId`. Different documents can have the same one.
    sign: str | None  #: The document's number and notation, such as `12/BC-UBND`.
    subject: str | None  #: The subject of a document, or the description of a status.
    attachments: list[PlainFile]  #: The files, including detached ones.
    business_type: str | None = None  #: For a document: `new`, `recall`, `update` or `replace`.
    number: str | None = None  #: The document's number without its notation.
    notation: str | None = None  #: The notation, such as `BC-UBND`.
    issued_on: date | None = None  #: The date of issue.
    place: str | None = None  #: The place of issue.
    type_name: str | None = None  #: The document type, such as `Báo cáo`.
    content: str | None = None  #: The summary of the content.
    signer: str | None = None  #: The full name of the person who signed.
    position: str | None = None  #: The position of that person.
    #: The urgency: 0 normal, 1 urgent, 2 very urgent, 3 express, 4 express at a set hour.
    priority: int = 0
    due_on: date | None = None  #: The date by which recipients must reply.
    #: The documents that the package answers, changes or reports on.
    about: Sequence[DocumentReference] = ()
    reason: str | None = None  #: The reason for a recall, update or replacement.
    added: Sequence[str] = ()  #: The codes of the recipients that an update adds.
    removed: Sequence[str] = ()  #: The codes of the recipients that an update removes.
    status_code: str | None = None  #: For a status, its code, such as `03`.
    #: The weakness of the package's signature, such as `legacy-unsigned`, or null.
    weak: str | None = None


class _ReadablePackage(NamedTuple):
    """A package that the caller may read now."""

    package_id: UUID
    digest: bytes
    path: str
    since: datetime
    weak: str | None
    delivery_id: UUID | None = None


_Finder = Callable[[RestRequest], Awaitable[_ReadablePackage]]


async def _find_delivery(call: RestRequest) -> _ReadablePackage:
    key = call.get_path_uuid("delivery_id")
    found = await call.installation.find_body(call.caller.system_id, key)
    delivery = found.delivery
    path = f"/v1/deliveries/{key}"
    return _ReadablePackage(
        delivery.package_id, found.digest, path, delivery.routed_at, found.weak, key
    )


async def _find_sent_package(call: RestRequest) -> _ReadablePackage:
    package = (await load_own_package(call)).package
    await call.installation.in_thread(check_body_retained, call.installation.engine, package.id)
    path = f"/v1/packages/{package.id}"
    return _ReadablePackage(package.id, package.digest, path, package.received_at, package.weak)


async def _record_fetch(call: RestRequest, found: _ReadablePackage) -> None:
    """Record the fetch, which fails if the delivery has been recalled or held meanwhile."""
    if found.delivery_id is not None and call.scope["method"] != "HEAD":
        system_id = call.caller.system_id
        await call.installation.apply_delivery_step(
            system_id, found.delivery_id, DeliveryEvent.FETCH
        )


async def _get_header(find: _Finder, call: RestRequest) -> ApiResponse:
    wait = timedelta(seconds=call.get_wait_s(call.installation.settings.gateway.wait_s))
    found = await find(call)
    unpack = call.installation.unpacker.unpack
    package = await unpack(call.scope, found.package_id, found.digest, with_files=False)
    until = min(call.now + wait, found.since + _REPORTS_EXPECTED_WITHIN)
    while True:
        reports = await call.installation.attachment_reports.submit(found.package_id)
        if call.now >= until or all(report.status != PENDING_STATUS for report in reports):
            break
        get_ticket(call.scope).leave()
        await asyncio.sleep(_REPORT_POLL_INTERVAL_S)
    header = _build_header(found, package, reports, call.build_url(found.path))
    await _record_fetch(call, found)
    return make_json_response(header)


async def _download_file(find: _Finder, call: RestRequest) -> ApiResponse:
    number, found = call.get_path_text("number"), await find(call)
    unpack = call.installation.unpacker.unpack
    package = await unpack(call.scope, found.package_id, found.digest, with_files=True)
    file = {str(n): file for n, file in enumerate(package.files, 1)}.get(number)
    if file is None:
        raise AxisError("attachment.no-such-number", got=number, count=len(package.files))
    if has_matching_etag(call, format_etag(file.digest)):
        return ApiResponse(status=304, headers={"etag": format_etag(file.digest)})
    headers = {
        "content-disposition": format_content_disposition(file.file_name),
        "content-security-policy": "sandbox; default-src 'none'",
    }
    response = await make_body_response(
        call,
        file.digest,
        file.size_bytes,
        media_type=BINARY_MEDIA_TYPE,
        headers=headers,
        source=None if file.offset is None else (package.content, file.offset),
    )
    if response.status in (200, 206):
        await _record_fetch(call, found)
    return response


def _build_header(
    found: _ReadablePackage, package: UnpackedPackage, reports: Sequence[AttachmentReport], url: str
) -> Header:
    envelope, by_id = package.envelope, {report.content_id: report for report in reports}
    written: Sequence[EnvelopeOrganization] = getattr(envelope, "recipients", ())
    names = {office.organ_id: office.organ_name for office in (*written, envelope.sender)}

    def name(code: Any) -> NamedOffice:
        return NamedOffice(code=code, name=package.office_names.get(code) or names.get(code))

    files = [
        PlainFile(
            name=file.name,
            file_name=file.file_name,
            content_type=file.content_type,
            description=file.description,
            sha256=file.digest.hex(),
            size_bytes=file.size_bytes,
            href=f"{url}/files/{number}",
            report=by_id.get(file.content_id),
        )
        for number, file in enumerate(package.files, 1)
    ]
    return Header(
        package_id=found.package_id,
        kind=envelope.type,
        sender=name(envelope.sender.organ_id),
        recipients=list(map(name, envelope.addresses)),
        document_id=envelope.named or None,
        sign=envelope.sign,
        subject=envelope.title,
        due_on=envelope.due_on,
        attachments=files,
        weak=found.weak,
        **_list_fields_of_kind(envelope),
    )


def _list_fields_of_kind(envelope: Envelope) -> dict[str, Any]:
    if isinstance(envelope, CustomMessage):
        about = [DocumentReference(document_id=key) for key in sorted(envelope.answers)]
        return {"priority": envelope.priority, "about": about}
    if not isinstance(envelope, DocumentEnvelope):
        about = [_to_reference(envelope.response_for)]
        return {"status_code": envelope.status_code.value, "about": about}
    business = envelope.business
    about = [_to_reference(each) for each in envelope.response_for if not each.is_empty]
    changed = (business.document_id, *(each.document_id for each in business.replacements))
    named = {None, *(each.document_id for each in about)}
    about += [
        DocumentReference(document_id=key)
        for key in dict.fromkeys(changed)
        if envelope.is_change and key not in named
    ]
    removed = [r.organ_id for r in business.receivers if r.receiver_type is ReceiverType.REMOVED]
    return {
        "business_type": envelope.does,
        "number": envelope.code.number,
        "notation": envelope.code.notation,
        "issued_on": envelope.promulgation_info.promulgation_date.date,
        "place": envelope.promulgation_info.place,
        "type_name": envelope.document_type.type_name,
        "content": envelope.content,
        "signer": envelope.signer_info.full_name,
        "position": envelope.signer_info.position,
        "priority": envelope.priority,
        "about": about,
        "reason": business.reason if envelope.is_change else None,
        "added": list(envelope.added),
        "removed": removed,
    }


def _to_reference(written: ResponseFor) -> DocumentReference:
    return DocumentReference(
        organ_id=written.organ_id,
        code=written.code,
        promulgation_date=written.promulgation_date.date if written.promulgation_date else None,
        document_id=written.document_id,
    )


def _build_operations(
    find: _Finder, path: str, key: str, noun: str, **common: Any
) -> tuple[ApiOperation, ...]:
    common |= {"method": "GET"}
    example: dict[str, str] = {key: "77b1f0de-52c1-5c39-8f0e-2a1f4d3c9b10"}
    wait = "Maximum number of seconds to wait for the signature reports of a new package"
    return (
        ApiOperation(
            path=f"{path}/{{{key}}}/header",
            name=f"read{noun}Header",
            summary=f"Get the fields and attachments of a {noun.lower()} as JSON",
            handler=partial(_get_header, find),
            query=(make_integer_parameter("wait", wait, most=3600, default=0),),
            path_examples=example,
            answers={200: ApiContent(meaning="The header", shape=Header)},
            **common,
        ),
        ApiOperation(
            path=f"{path}/{{{key}}}/files/{{number}}",
            name=f"read{noun}File",
            summary=f"Download an attachment of a {noun.lower()} as a plain file, counting from 1",
            handler=partial(_download_file, find),
            path_examples=example | {"number": "1"},
            answers=BODY_RESPONSES
            | {
                status: ApiContent(meaning=meaning, media=(BINARY_MEDIA_TYPE,))
                for status, meaning in ((200, "The file"), (206, "The requested byte range"))
            },
            **common,
        ),
    )


OPERATIONS: Final = (
    *_build_operations(
        _find_sent_package,
        *("/packages", "package_id", "Package"),
        group="Sending",
        scope=AccessScope.SEND,
    ),
    *_build_operations(
        _find_delivery,
        *("/deliveries", "delivery_id", "Delivery"),
        group="Receiving",
        scope=AccessScope.RECEIVE,
        description="Like a download of the body, this marks the delivery as fetched.",
    ),
)
