"""Define a REST operation's route, required scope and documentation in one place."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from email.utils import format_datetime
from typing import Any, Final

from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse
from axis.trust.access.values import AccessScope


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiParameter:
    """The OpenAPI description of a query parameter or header."""

    name: str
    meaning: str
    schema: Mapping[str, Any] = field(default_factory=lambda: {"type": "string"})
    required: bool = False
    example: Any = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiContent:
    """The OpenAPI description of a request or response body."""

    meaning: str
    shape: Any = None  #: a type with a msgspec schema; None for bytes, text or no body
    media: tuple[str, ...] = ("application/json",)  #: empty: no body
    example: Any = None
    headers: Mapping[str, str] = field(default_factory=dict)  #: descriptions by name


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiOperation:
    """A REST operation with its method, path, handler and OpenAPI documentation."""

    method: str
    path: str  #: below the API's prefix, with ``{names}``
    name: str  #: its operationId
    group: str
    summary: str
    handler: Callable[[RestRequest], Awaitable[ApiResponse]]
    answers: Mapping[int, ApiContent]
    scope: AccessScope | None = None  #: the scope that the credential needs; None: any credential
    public: bool = False  #: no authentication
    query: tuple[ApiParameter, ...] = ()
    headers: tuple[ApiParameter, ...] = ()
    path_examples: Mapping[str, Any] = field(default_factory=dict)
    body: ApiContent | None = None
    description: str = ""
    deprecated: ApiDeprecation | None = None  #: when it will be removed


def make_integer_parameter(
    name: str, meaning: str, *, least: int = 0, most: int, default: int
) -> ApiParameter:
    """Describe an integer query parameter with its range and default."""
    schema = {"type": "integer", "minimum": least, "maximum": most, "default": default}
    return ApiParameter(name=name, meaning=meaning, schema=schema)


def make_boolean_parameter(name: str, meaning: str) -> ApiParameter:
    """Describe a boolean query parameter that defaults to false."""
    return ApiParameter(name=name, meaning=meaning, schema={"type": "boolean", "default": False})


BINARY_MEDIA_TYPE = "application/octet-stream"
XML_MEDIA_TYPE = "application/xml"

#: The shortest time between the first announcement and the removal.
MIN_DEPRECATION_PERIOD: Final = timedelta(days=2 * 365)

#: Paths of the policy and of the list, below the API's prefix.
DEPRECATIONS_PATH: Final = "/deprecations"


@dataclass(frozen=True, slots=True, kw_only=True)
class ApiDeprecation:
    """The announcement that an operation will be removed."""

    since: date  #: since when it is announced
    sunset: date  #: from then on it may be removed
    instead: str  #: path of its replacement below the API's prefix, such as ``/packages``

    def __post_init__(self) -> None:
        """Check that the sunset date is at least two years after the announcement.

        Raises:
            ValueError: it would be removed too early.
        """
        if self.sunset - self.since < MIN_DEPRECATION_PERIOD:
            raise ValueError(
                f"the sunset date {self.sunset} is less than two years after the deprecation "
                f"date {self.since}"
            )

    def build_headers(self, prefix: str) -> dict[str, str]:
        """Build the Deprecation, Sunset and Link headers for the operation's responses."""
        links = (
            f'<{prefix}/v1{DEPRECATIONS_PATH}>; rel="deprecation"; type="application/json"',
            f'<{prefix}/v1{self.instead}>; rel="successor-version"',
        )
        return {
            "deprecation": f"@{int(_to_utc_midnight(self.since).timestamp())}",
            "sunset": format_datetime(_to_utc_midnight(self.sunset), usegmt=True),
            "link": ", ".join(links),
        }

    @property
    def notice_text(self) -> str:
        """The deprecation notice for the OpenAPI description."""
        return (
            f"Deprecated since {self.since}. This operation may be removed on or after "
            f"{self.sunset}. Use {self.instead} instead."
        )


def _to_utc_midnight(day: date) -> datetime:
    return datetime.combine(day, time(), UTC)
