"""Build the OpenAPI 3.1 description from the table of operations."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Final

from adapters.gateway.refusals import PROBLEM_MEDIA_TYPE
from adapters.rest.components import build_components
from adapters.rest.operation import ApiContent, ApiOperation, ApiParameter
from adapters.rest.schemas import Problem
from axis import __version__

_PATH_PARAMETER_PATTERN: Final = re.compile(r"\{(\w+)(?::path)?\}")
_PLAIN_SCHEMAS: Final = {"application/json": {"type": "object"}, "text/plain": {"type": "string"}}
_UUID_PARAMETERS: Final = {"package_id", "delivery_id", "entry_id", "upload_id"}
_DEPRECATION_HEADERS: Final = {
    "Deprecation": "Date on which the operation was deprecated (RFC 9745)",
    "Sunset": "Earliest date on which the operation may be removed (RFC 8594)",
    "Link": "Links to the deprecation policy (`deprecation`) and to the replacement operation "
    "(`successor-version`)",
}
_TAG_DESCRIPTIONS: Final = {
    "Sending": "Submit packages and track their delivery",
    "Large attachments": "Upload attachments separately from their package",
    "Receiving": "Fetch and confirm the deliveries in a system's mailbox",
    "Directory": "Look up the offices that can receive documents",
    "Ledger": "Get receipts, checkpoints and proofs from the ledger",
    "Trust": "Get the CA certificates and revocation data that recipients need to verify packages",
    "About": "Get information about the API and the caller",
}


def build_openapi_document(operations: Iterable[ApiOperation], prefix: str = "") -> dict[str, Any]:
    """Build the OpenAPI document for the given operations and public path prefix."""
    table = list(operations)
    requests = [each.body.shape for each in table if each.body]
    responses = [content.shape for each in table for content in each.answers.values()]
    schema_of, components = build_components(
        filter(None, requests), [Problem, *filter(None, responses)]
    )
    examples = json.loads(Path(__file__).with_name("examples.json").read_bytes())
    paths: dict[str, Any] = {}
    for operation in table:
        path = _PATH_PARAMETER_PATTERN.sub(r"{\1}", operation.path)
        described = _describe_operation(operation, schema_of)
        paths.setdefault(path, {})[operation.method.lower()] = described
        for part, values in examples.get(operation.name, {}).items():
            body = described["responses"].get(part) or described["requestBody"]
            for media in body["content"].values():
                media["examples"] = {name: {"value": value} for name, value in values.items()}
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "Document interconnection axis: HTTP API",
            "version": __version__,
            "description": (
                "Use this API to submit signed packages, fetch pending deliveries and get "
                "proof of each step. New fields and paths may be added at any time. A "
                "deprecated part of /v1 remains available for at least two years after its "
                "responses first include the Deprecation (RFC 9745) and Sunset (RFC 8594) "
                "headers."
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
                "certificate": {
                    "type": "mutualTLS",
                    "description": "A client certificate can replace the token.",
                },
            },
        },
    }


def _describe_operation(operation: ApiOperation, schema_of: Mapping[Any, Any]) -> dict[str, Any]:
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
        sentences.append(f"Requires a credential with the `{operation.scope.value}` scope.")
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
    content: ApiContent, schema_of: Mapping[Any, Any], *, going: bool = False
) -> dict[str, Any]:
    described: dict[str, Any] = {"description": content.meaning}
    headers = {**content.headers, **(_DEPRECATION_HEADERS if going else {})}
    if headers:
        described["headers"] = {
            name: {"description": meaning, "schema": {"type": "string"}}
            for name, meaning in headers.items()
        }
    if content.media:
        # Generators treat a body without a schema as absent.
        plain = _PLAIN_SCHEMAS.get(content.media[0], {"type": "string", "format": "binary"})
        media: dict[str, Any] = {"schema": schema_of.get(content.shape, plain)}
        if content.example is not None:
            media["example"] = content.example
        described["content"] = dict.fromkeys(content.media, media)
    return described


def _describe_error_response(schema_of: Mapping[Any, Any]) -> dict[str, Any]:
    return {
        "description": "Refused",
        "content": {PROBLEM_MEDIA_TYPE: {"schema": schema_of[Problem]}},
    }
