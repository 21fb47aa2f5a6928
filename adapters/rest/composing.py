"""The REST operation that writes an unsigned package from JSON fields. It stores nothing."""

from __future__ import annotations

import asyncio
import re
from typing import Annotated, Any, Final

import msgspec

from adapters.gateway.request import RestRequest, parse_sha256_parameter
from adapters.gateway.response import EDXML_MEDIA_TYPE, ApiResponse
from adapters.gateway.unpacking import TemporaryContent
from adapters.rest.operation import ApiContent, ApiOperation
from axis.envelope.composing import FileToAttach, compose_package
from axis.envelope.form import PackageForm, parse_form
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError
from axis.formats.forms import MAX_FORM_BYTES
from axis.structs import describe_json_error, prepare_struct_type
from axis.trust.access.values import AccessScope

#: The maximum size of a request apart from large files. It is checked before the JSON is decoded.
_MAX_TEXT_BYTES: Final = 2 * MAX_FORM_BYTES
_LARGE_CONTENT: Final = re.compile(rb'"content"\s*+:\s*+"[^"]{1024,}')


class FileToCompose(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """An attachment with its content, or with its digest if it is uploaded separately."""

    name: Annotated[str, msgspec.Meta(min_length=1)]
    content: bytes | None = None  #: in Base64
    sha256: str | None = None


class Composing(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The fields and attachments of a new package."""

    form: PackageForm
    attachments: list[FileToCompose] = []


class _RawComposing(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    form: msgspec.Raw
    attachments: list[FileToCompose] = []


async def compose(call: RestRequest) -> ApiResponse:
    """Return the unsigned package for a form and its attachments."""
    installation = call.installation
    call.require_media_type("application/json")
    request = TemporaryContent()
    async for piece in call.iter_body(limit=installation.settings.limits.package_bytes):
        try:
            await asyncio.to_thread(request.append, [piece])
        except OSError as error:
            raise AxisError("http.no-temporary-space") from error
    package = await installation.unpacker.run(call.scope, _compose, call, request)
    body = package.stream(installation.in_thread, 0, package.size)
    return ApiResponse(body=body, length=package.size, headers={"content-type": EDXML_MEDIA_TYPE})


def _compose(call: RestRequest, request: TemporaryContent) -> TemporaryContent:
    form, files = _decode_request(request.read(0, request.size))
    code = form.sender if isinstance(form.sender, str) else form.sender.organ_id
    sender = call.installation.offices.current().directory.find(code, call.now)
    limits = PackageLimits(package_bytes=call.installation.settings.limits.package_bytes)
    body = compose_package(
        form, files, limits, now=call.now, sender_name=sender.name if sender else None
    )
    (package := TemporaryContent()).append([body])
    return package


def _decode_request(text: bytes) -> tuple[PackageForm, list[FileToAttach]]:
    sizes = (found.end() - found.start() for found in _LARGE_CONTENT.finditer(text))
    # Counting is much faster than a search that fails at millions of quotation marks.
    if text.count(b'"') > _MAX_TEXT_BYTES or len(text) - sum(sizes) > _MAX_TEXT_BYTES:
        reason = f"expected at most {_MAX_TEXT_BYTES} bytes apart from the content of files"
        raise AxisError("http.parameter", name="body", reason=reason)
    try:
        request = msgspec.json.decode(text, type=prepare_struct_type(_RawComposing))
        if len(request.form) > MAX_FORM_BYTES:
            reason = f"expected at most {MAX_FORM_BYTES} bytes"
            raise AxisError("http.parameter", name="form", reason=reason)
        fields = msgspec.json.decode(request.form, type=dict[str, Any])
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise AxisError("http.parameter", name="body", reason=describe_json_error(error)) from error
    files = []
    for file in request.attachments:
        if (file.content is None) == (file.sha256 is None):
            raise AxisError("http.parameter", name=file.name[:80], reason="give content or sha256")
        digest = None if file.sha256 is None else parse_sha256_parameter("sha256", file.sha256)
        files.append(FileToAttach(file.name, file.content, digest))
    given = {key: value for key, value in fields.items() if value is not None}
    form = parse_form(msgspec.json.encode(given).decode(), {}, source="form", is_file=False)
    if form.type == "status" and form.recipients:
        raise AxisError(
            "http.parameter", name="recipients", reason="a status goes to about.organ_id"
        )
    return form, files


OPERATIONS: Final = (
    ApiOperation(
        method="POST",
        path="/compose",
        name="composePackage",
        group="Sending",
        summary="Write an unsigned package from JSON fields, without storing it",
        description="Before you sign the package, check its recipients, number and attachments.",
        handler=compose,
        scope=AccessScope.SEND,
        body=ApiContent(
            meaning="The keys of `axis envelope new --form`, and the attachments",
            shape=Composing,
            example={
                "form": {
                    "sender": "000.00.00.G22",
                    "recipients": ["000.00.00.H41"],
                    "number": "7816/VPCP-TTĐT",
                    "subject": "V/v kết nối",
                    "signer": "Nguyễn Văn A",
                },
                "attachments": [{"name": "a.txt", "content": "VsSDbiBi4bqjbg=="}],
            },
        ),
        answers={200: ApiContent(meaning="The unsigned package", media=(EDXML_MEDIA_TYPE,))},
    ),
)
