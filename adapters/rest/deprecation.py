"""Deprecated operations: announced in every answer, in the description and in a list.

Policy: an operation is removed no earlier than two years after its first announcement
(docs/integrate/rest.md, part "How this API changes"). Headers: ``Deprecation`` (RFC 9745),
``Sunset`` (RFC 8594), ``Link``.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from email.utils import format_datetime
from typing import TYPE_CHECKING, Final

from adapters.rest.shapes import Shape

if TYPE_CHECKING:
    from adapters.rest.operation import Operation

#: The shortest time between the first announcement and the removal.
STAYS: Final = timedelta(days=2 * 365)
#: Paths of the policy and of the list, below the API's prefix.
LIST_PATH: Final = "/deprecations"
POLICY: Final = (
    "Nothing is taken away from /v1 for two years after its answers first carried Deprecation "
    "(RFC 9745) and Sunset (RFC 8594). Fields and paths are added at any time."
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Deprecation:
    """The announcement that an operation will be removed."""

    since: date  #: since when it is announced
    sunset: date  #: from then on it may be removed
    instead: str  #: path of its replacement below the API's prefix, such as ``/packages``

    def __post_init__(self) -> None:
        """Check the policy.

        Raises:
            ValueError: it would be removed too early.
        """
        if self.sunset - self.since < STAYS:
            raise ValueError(f"gone on {self.sunset}, less than two years after {self.since}")

    def build_headers(self, prefix: str) -> dict[str, str]:
        """Return the headers to add to every answer of an axis that is published under a path."""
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
        """The text for the description."""
        return f"Deprecated since {self.since}; gone from {self.sunset}. Use {self.instead}."


class Going(Shape, frozen=True):
    """An operation that goes."""

    operation: str  #: its operationId
    method: str
    path: str
    deprecated_at: datetime
    sunset_at: datetime
    instead: str  #: the path of what takes its place


class Deprecations(Shape, frozen=True):
    """What goes, and the policy."""

    policy: str
    items: list[Going]


def going(operations: Iterable[Operation]) -> Deprecations:
    """Return the deprecated operations of a table, the earliest removal first."""
    marked = [
        (operation, operation.deprecated)
        for operation in operations
        if operation.deprecated is not None
    ]
    return Deprecations(
        policy=POLICY,
        items=[
            Going(
                operation=operation.name,
                method=operation.method,
                path=f"/v1{operation.path}",
                deprecated_at=_instant(deprecation.since),
                sunset_at=_instant(deprecation.sunset),
                instead=f"/v1{deprecation.instead}",
            )
            for operation, deprecation in sorted(
                marked, key=lambda pair: (pair[1].sunset, pair[0].name)
            )
        ],
    )


def _instant(day: date) -> datetime:
    return datetime.combine(day, time(), UTC)
