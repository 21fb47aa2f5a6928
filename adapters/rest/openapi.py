"""Build the OpenAPI 3.1 description from the table of operations."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

import msgspec

from adapters.gateway.refusals import PROBLEM_MEDIA_TYPE
from adapters.rest.operation import ApiContent, ApiOperation, ApiParameter
from adapters.rest.schemas import Problem
from axis import __version__

_PATH_PARAMETER_PATTERN: Final = re.compile(r"\{(\w+)(?::path)?\}")
_SCHEMA_REF_TEMPLATE: Final = "#/components/schemas/{name}"
_UUID_PARAMETERS: Final = {"package_id", "delivery_id", "entry_id", "upload_id"}
_DEPRECATION_HEADERS: Final = {
    "Deprecation": "since when it is deprecated (RFC 9745)",
    "Sunset": "from when on it may be gone (RFC 8594)",
    "Link": "`deprecation`: the policy; `successor-version`: what takes its place",
}
_TAG_DESCRIPTIONS: Final = {
    "Sending": "Submitting packages, and following what was sent",
    "Large attachments": "Attachments that travel apart from their envelope",
    "Receiving": "The mailbox of a system",
    "Directory": "Who can be addressed",
    "Ledger": "What proves what happened",
    "Trust": "The authorities and the revocation data with which a receiver verifies packages",
    "About": "The API itself",
}


def build_openapi_document(operations: Iterable[ApiOperation], prefix: str = "") -> dict[str, Any]:
    """Build the OpenAPI document for the given operations and public path prefix."""
    table = list(operations)
    shapes = _collect_schema_types(table)
    schemas, components = msgspec.json.schema_components(shapes, ref_template=_SCHEMA_REF_TEMPLATE)
    schema_of = dict(zip(map(id, shapes), schemas, strict=True))
    paths: dict[str, Any] = {}
    for operation in table:
        path = _PATH_PARAMETER_PATTERN.sub(r"{\1}", operation.path)
        paths.setdefault(path, {})[operation.method.lower()] = _describe_operation(
            operation, schema_of
        )
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "axis: the HTTP API",
            "version": __version__,
            "description": (
                "Submit signed packages, take what waits, prove what happened. Fields and paths "
                "are added at any time; nothing is taken away from /v1 for two years after an "
                "answer first carried Deprecation (RFC 9745) and Sunset (RFC 8594)."
            ),
            "license": {"name": "Apache-2.0", "identifier": "Apache-2.0"},
        },
        "servers": [{"url": f"{prefix}/v1"}],
        "security": [{"bearer": []}, {"certificate": []}],
        "tags": [{"name": name, "description": text} for name, text in _TAG_DESCRIPTIONS.items()],
        "paths": paths,
        "components": {
            "schemas": components,
            "securitySchemes": {
                "bearer": {"type": "http", "scheme": "bearer", "bearerFormat": "axt_…"},
                "certificate": {"type": "mutualTLS"},
            },
        },
    }


def _collect_schema_types(table: Iterable[ApiOperation]) -> list[Any]:
    found: dict[int, Any] = {id(Problem): Problem}
    for operation in table:
        for content in (*operation.answers.values(), operation.body):
            if content is not None and content.shape is not None:
                found[id(content.shape)] = content.shape
    return list(found.values())


def _describe_operation(operation: ApiOperation, schema_of: Mapping[int, Any]) -> dict[str, Any]:
    described: dict[str, Any] = {
        "operationId": operation.name,
        "tags": [operation.group],
        "summary": operation.summary,
        "parameters": [
            *(
                _describe_path_parameter(name, operation)
                for name in _PATH_PARAMETER_PATTERN.findall(operation.path)
            ),
            *(_describe_parameter(parameter, "query") for parameter in operation.query),
            *(_describe_parameter(parameter, "header") for parameter in operation.headers),
        ],
        "responses": {
            str(status): _describe_content(
                content, schema_of, going=operation.deprecated is not None
            )
            for status, content in operation.answers.items()
        }
        | {"default": _describe_error_response(schema_of)},
    }
    sentences = [operation.description] if operation.description else []
    if operation.deprecated is not None:
        described["deprecated"] = True
        sentences.append(operation.deprecated.notice_text)
    if operation.public:
        described["security"] = []
    elif operation.scope is not None:
        sentences.append(f"The credential must be for `{operation.scope.value}`.")
    if sentences:
        described["description"] = " ".join(sentences)
    if operation.body is not None:
        described["requestBody"] = _describe_content(operation.body, schema_of) | {"required": True}
    return described


def _describe_path_parameter(name: str, operation: ApiOperation) -> dict[str, Any]:
    schema: dict[str, Any] = {"type": "string", "minLength": 1}
    if name in _UUID_PARAMETERS:
        schema = {"type": "string", "format": "uuid"}
    elif name == "sha256":
        schema = {"type": "string", "pattern": "^[0-9a-fA-F]{64}$"}
    described = {"name": name, "in": "path", "required": True, "schema": schema}
    if name in operation.path_examples:
        described["example"] = operation.path_examples[name]
    return described


def _describe_parameter(parameter: ApiParameter, where: str) -> dict[str, Any]:
    described: dict[str, Any] = {
        "name": parameter.name,
        "in": where,
        "description": parameter.meaning,
        "schema": dict(parameter.schema),
        "required": parameter.required,
    }
    if parameter.example is not None:
        described["example"] = parameter.example
    return described


def _describe_content(
    content: ApiContent, schema_of: Mapping[int, Any], *, going: bool = False
) -> dict[str, Any]:
    described: dict[str, Any] = {"description": content.meaning}
    headers = {**content.headers, **(_DEPRECATION_HEADERS if going else {})}
    if headers:
        described["headers"] = {
            name: {"description": meaning, "schema": {"type": "string"}}
            for name, meaning in headers.items()
        }
    if content.media:
        media: dict[str, Any] = {}
        if content.shape is not None:
            media["schema"] = schema_of[id(content.shape)]
        if content.example is not None:
            media["example"] = content.example
        described["content"] = dict.fromkeys(content.media, media)
    return described


def _describe_error_response(schema_of: Mapping[int, Any]) -> dict[str, Any]:
    return {
        "description": "Refused",
        "content": {PROBLEM_MEDIA_TYPE: {"schema": schema_of[id(Problem)]}},
    }
