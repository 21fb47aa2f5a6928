"""List the deprecated operations of the REST API and state the deprecation policy.

A deprecation is announced in every response, in the OpenAPI description and in a list. An operation
is removed no earlier than two years after its first announcement (docs/reference/rest.md, section
"How this API changes"). The headers are ``Deprecation`` (RFC 9745), ``Sunset`` (RFC 8594) and
``Link``.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime
from typing import Final

from adapters.rest.operation import ApiOperation, _to_utc_midnight
from adapters.rest.schemas import ApiSchema

DEPRECATION_POLICY: Final = (
    "A deprecated part of /v1 remains available for at least two years after its responses "
    "first include the Deprecation (RFC 9745) and Sunset (RFC 8594) headers. New fields "
    "and paths may be added at any time."
)


class Going(ApiSchema, frozen=True):
    """A deprecated API operation that is scheduled for removal."""

    operation: str  #: Its `operationId`.
    method: str  #: Its HTTP method.
    path: str  #: Its path.
    deprecated_at: datetime  #: When it was deprecated.
    sunset_at: datetime  #: The earliest time of its removal.
    instead: str  #: The path of its replacement.


class Deprecations(ApiSchema, frozen=True):
    """The deprecation policy and the list of deprecated API operations."""

    policy: str  #: How long deprecated operations remain available.
    items: list[Going]  #: The deprecated operations.


def list_deprecations(operations: Iterable[ApiOperation]) -> Deprecations:
    """Return the deprecated API operations, ordered by removal date."""
    marked = [
        (operation, operation.deprecated)
        for operation in operations
        if operation.deprecated is not None
    ]
    return Deprecations(
        policy=DEPRECATION_POLICY,
        items=[
            Going(
                operation=operation.name,
                method=operation.method,
                path=f"/v1{operation.path}",
                deprecated_at=_to_utc_midnight(deprecation.since),
                sunset_at=_to_utc_midnight(deprecation.sunset),
                instead=f"/v1{deprecation.instead}",
            )
            for operation, deprecation in sorted(
                marked, key=lambda pair: (pair[1].sunset, pair[0].name)
            )
        ],
    )
