"""Define a REST operation's route, required scope and documentation in one place."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from email.utils import format_datetime
from typing import Any, Final

from adapters.rest.request import Call
from adapters.rest.response import Answer
from axis.trust.access.values import Scope


@dataclass(frozen=True, slots=True, kw_only=True)
class Parameter:
    """The description of a query parameter or header of a REST operation."""

    name: str
    meaning: str
    schema: Mapping[str, Any] = field(default_factory=lambda: {"type": "string"})
    required: bool = False
    example: Any = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Content:
    """The description of a request or response body of a REST operation."""

    meaning: str
    shape: Any = None  #: a type with a msgspec schema; None for bytes, text or no body
    media: tuple[str, ...] = ("application/json",)  #: empty: no body
    example: Any = None
    headers: Mapping[str, str] = field(default_factory=dict)  #: descriptions by name


@dataclass(frozen=True, slots=True, kw_only=True)
class Operation:
    """A REST operation with its method, path, handler and OpenAPI documentation."""

    method: str
    path: str  #: below the API's prefix, with ``{names}``
    name: str  #: its operationId
    group: str
    summary: str
    handler: Callable[[Call], Awaitable[Answer]]
    answers: Mapping[int, Content]
    scope: Scope | None = None  #: the scope that the credential needs; None: any credential
    public: bool = False  #: no authentication
    query: tuple[Parameter, ...] = ()
    headers: tuple[Parameter, ...] = ()
    path_examples: Mapping[str, Any] = field(default_factory=dict)
    body: Content | None = None
    description: str = ""
    deprecated: Deprecation | None = None  #: when it will be removed


def integer(name: str, meaning: str, *, least: int = 0, most: int, default: int) -> Parameter:
    """Describe an integer query parameter with its range and default."""
    schema = {"type": "integer", "minimum": least, "maximum": most, "default": default}
    return Parameter(name=name, meaning=meaning, schema=schema)


def flag(name: str, meaning: str) -> Parameter:
    """Describe a boolean query parameter that defaults to false."""
    return Parameter(name=name, meaning=meaning, schema={"type": "boolean", "default": False})


BYTES = "application/octet-stream"
XML = "application/xml"
EDXML = "application/vnd.edxml+xml"

#: The shortest time between the first announcement and the removal.
STAYS: Final = timedelta(days=2 * 365)

#: Paths of the policy and of the list, below the API's prefix.
LIST_PATH: Final = "/deprecations"


@dataclass(frozen=True, slots=True, kw_only=True)
class Deprecation:
    """The announcement that an operation will be removed."""

    since: date  #: since when it is announced
    sunset: date  #: from then on it may be removed
    instead: str  #: path of its replacement below the API's prefix, such as ``/packages``

    def __post_init__(self) -> None:
        """Check that the sunset date is at least two years after the announcement.

        Raises:
            ValueError: it would be removed too early.
        """
        if self.sunset - self.since < STAYS:
            raise ValueError(f"gone on {self.sunset}, less than two years after {self.since}")

    def build_headers(self, prefix: str) -> dict[str, str]:
        """Build the Deprecation, Sunset and Link headers for the operation's responses."""
        links = (
            f'<{prefix}/v1{LIST_PATH}>; rel="deprecation"; type="application/json"',
            f'<{prefix}/v1{self.instead}>; rel="successor-version"',
        )
        return {
            "deprecation": f"@{int(_instant(self.since).timestamp())}",
            "sunset": format_datetime(_instant(self.sunset), usegmt=True),
            "link": ", ".join(links),
        }

    @property
    def words(self) -> str:
        """The deprecation notice for the OpenAPI description."""
        return f"Deprecated since {self.since}; gone from {self.sunset}. Use {self.instead}."


def _instant(day: date) -> datetime:
    return datetime.combine(day, time(), UTC)
