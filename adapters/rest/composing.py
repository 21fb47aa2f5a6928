"""The REST operation that writes an unsigned package from JSON fields. It stores nothing."""

from __future__ import annotations

import asyncio
import re
from codecs import BOM_UTF8
from typing import Annotated, Final

import msgspec

from adapters.gateway.request import RestRequest, parse_sha256_parameter
from adapters.gateway.response import EDXML_MEDIA_TYPE, ApiResponse
from adapters.gateway.unpacking import TemporaryContent
from adapters.rest.operation import ApiContent, ApiOperation
from axis.envelope.base64 import decode_base64_chunks
from axis.envelope.composing import FileToAttach, compose_package
from axis.envelope.errors import NotBase64Error
from axis.envelope.form import PackageForm, check_characters, list_missing_keys, parse_form
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError
from axis.formats.form_text import Repair
from axis.formats.forms import MAX_FORM_BYTES
from axis.structs import describe_json_error, prepare_struct_type
from axis.trust.access.values import AccessScope

#: The maximum size of a request apart from large files. It is checked before the JSON is decoded.
_MAX_TEXT_BYTES: Final = 2 * MAX_FORM_BYTES
_LARGE_CONTENT: Final = re.compile(rb'"content"\s*+:\s*+"[^"]{1024,}')
_JSON_KEY: Final = re.compile(rb'"(\w{1,40})" ?:')
_DATA_URL_PREFIX: Final = re.compile(r"\Adata:[^,]{0,200};base64,")


class FileToCompose(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """An attachment with its content, or with its digest if it is uploaded separately."""

    name: Annotated[str, msgspec.Meta(min_length=1)]  #: The file name with its extension.
    content: bytes | None = None  #: The file in Base64. Give either this or `sha256`.
    #: The hexadecimal SHA-256 digest of a file that you have uploaded separately.
    sha256: str | None = None


class Composing(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The fields and attachments of a new package."""

    form: PackageForm  #: The fields of the package.
    attachments: list[FileToCompose] = []  #: The files. A status has none.


class _RawFile(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    name: Annotated[str, msgspec.Meta(min_length=1)]
    content: str | None = None
    sha256: str | None = None


class _RawComposing(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    form: msgspec.Raw
    attachments: list[_RawFile] | None = None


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
    repairs: list[Repair] = []
    package = await installation.unpacker.run(call.scope, _compose, call, request, repairs)
    headers = {"content-type": EDXML_MEDIA_TYPE}
    if repairs:
        headers["axis-corrected"] = ", ".join(sorted({each.key for each in repairs}))
    body = package.stream(installation.in_thread, 0, package.size)
    return ApiResponse(body=body, length=package.size, headers=headers)


def _compose(
    call: RestRequest, request: TemporaryContent, repairs: list[Repair]
) -> TemporaryContent:
    form, files = _decode_request(request.read(0, request.size), repairs)
    code = form.sender if isinstance(form.sender, str) else form.sender.organ_id
    sender = call.installation.offices.current().directory.find(code, call.now)
    limits = PackageLimits(package_bytes=call.installation.settings.limits.package_bytes)
    missing = list_missing_keys(form)
    try:
        if "sender" in missing:
            raise AxisError("envelope.form-invalid", problem="form.incomplete")
        body = compose_package(
            form, files, limits, now=call.now, sender_name=sender.name if sender else None
        )
    except AxisError as error:
        if missing and error.facts.get("problem") in ("form.incomplete", "form.field"):
            _name_missing_fields(error, missing)
        raise
    (package := TemporaryContent()).append([body])
    return package


def _name_missing_fields(error: AxisError, keys: list[str]) -> None:
    """Make an error list the form's missing keys as JSON fields. It keeps its code."""
    error.facts |= {
        "problem": "form.incomplete-json",
        "key": ", ".join(f"form.{key}" for key in keys),
    }
    error.place = None


def _decode_request(text: bytes, repairs: list[Repair]) -> tuple[PackageForm, list[FileToAttach]]:
    sizes = (found.end() - found.start() for found in _LARGE_CONTENT.finditer(text))
    # Counting is much faster than a search that fails at millions of quotation marks.
    if text.count(b'"') > _MAX_TEXT_BYTES or len(text) - sum(sizes) > _MAX_TEXT_BYTES:
        reason = f"expected at most {_MAX_TEXT_BYTES} bytes apart from the content of files"
        raise AxisError("http.parameter", name="body", reason=reason)
    try:
        start = len(BOM_UTF8) if text.startswith(BOM_UTF8) else 0
        request = msgspec.json.decode(
            memoryview(text)[start:], type=prepare_struct_type(_RawComposing)
        )
        if len(request.form) > MAX_FORM_BYTES:
            reason = f"expected at most {MAX_FORM_BYTES} bytes"
            raise AxisError("http.parameter", name="form", reason=reason)
        fields = bytes(request.form).decode()
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        # A syntax error, such as half of a truncated emoji, belongs to the last key before it.
        end = int(found[1]) if (found := re.search(r"\(byte (\d+)\)$", str(error))) else 0
        keys = [b"body", *_JSON_KEY.findall(text, max(0, end - MAX_FORM_BYTES), end)]
        name, reason = keys[-1].decode(), describe_json_error(error)
        raise AxisError("http.parameter", name=name, reason=reason) from error
    if not fields.startswith("{"):
        raise AxisError("http.parameter", name="form", reason="the JSON value must be an object")
    files = [_decode_file(f"attachments[{n}]", f) for n, f in enumerate(request.attachments or ())]
    try:
        # With a default, a missing sender is reported together with the other missing fields.
        form = parse_form(
            fields, {}, source="form", defaults={"sender": ""}, is_file=False, repairs=repairs
        )
    except AxisError as error:
        if error.facts.get("problem") == "form.missing-key":
            _name_missing_fields(error, [str(error.facts["key"])])
        raise
    if form.type == "status" and form.recipients:
        raise AxisError(
            "http.parameter", name="recipients", reason="a status goes to about.organ_id"
        )
    return form, files


def _decode_file(field: str, file: _RawFile) -> FileToAttach:
    check_characters(f"{field}.name", file.name)
    if file.sha256 and not file.content:
        return FileToAttach(file.name, None, parse_sha256_parameter(f"{field}.sha256", file.sha256))
    if file.sha256 or file.content is None:
        raise AxisError("http.parameter", name=field, reason="give content or sha256")
    # Encoders differ in line breaks, padding and two letters, and browsers write a data URL.
    text = _DATA_URL_PREFIX.sub("", file.content).replace("-", "+").replace("_", "/").rstrip()
    if not text.endswith("="):
        text += "=" * (-(len(text) - sum(map(text.count, " \t\r\n"))) % 4)
    try:
        return FileToAttach(file.name, b"".join(decode_base64_chunks(text)))
    except NotBase64Error as error:
        raise AxisError(
            "http.parameter", name=f"{field}.content", reason="invalid Base64 encoding"
        ) from error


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
            meaning="The fields of the package, and its attachments",
            shape=Composing,
        ),
        answers={
            200: ApiContent(
                meaning="The unsigned package",
                media=(EDXML_MEDIA_TYPE,),
                headers={"Axis-Corrected": "The fields whose text was corrected, if there are any"},
            )
        },
    ),
)
