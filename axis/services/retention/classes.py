"""Define how long each class of package body is kept after its deliveries have ended."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from axis.settings import RetentionSettings


@dataclass(frozen=True, slots=True, kw_only=True)
class RetentionRule:
    """The retention period for one kind of package."""

    name: str
    kind: str | None
    accepted: bool
    days: int  #: 0: kept for ever


def build_retention_rules(
    settings: RetentionSettings, keeps: Mapping[str, str]
) -> tuple[RetentionRule, ...]:
    """Return the retention rules, which together cover every package.

    Args:
        settings: how long each class is kept.
        keeps: message type → retention class, from the rules of the type.
    """
    days = {"documents": settings.documents_days, "statuses": settings.statuses_days}
    return (
        *(
            RetentionRule(name=name, kind=kind, accepted=True, days=days[name])
            for kind, name in keeps.items()
        ),
        *(
            RetentionRule(name="refused", kind=kind, accepted=False, days=settings.refused_days)
            for kind in (*keeps, None)
        ),
    )
