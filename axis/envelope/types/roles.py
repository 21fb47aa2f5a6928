"""Determine which message types count as documents or correspondence in reports.

Reports and lists use these roles instead of naming types. A type has a role if any of its versions
has it, so that a later version does not remove earlier messages from the counts.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from axis.envelope.types.rules import MessageTypeRules


@dataclass(frozen=True, slots=True, kw_only=True)
class MessageTypeRoles:
    """The sorted names of the message types that count as documents or correspondence."""

    papers: tuple[str, ...]  #: documents: listed, searched, reported on, answered
    letters: tuple[str, ...]  #: official correspondence

    def is_paper(self, kind: str | None) -> bool:
        """Return whether packages of a message type are listed as documents.

        Unreadable packages, whose type is None, are listed.
        """
        return kind is None or kind in self.papers


def collect_type_roles(rules: Iterable[MessageTypeRules]) -> MessageTypeRoles:
    """Determine which message types count as documents and which as correspondence."""
    all_rules = list(rules)
    return MessageTypeRoles(
        papers=tuple(
            sorted({type_rules.type for type_rules in all_rules if type_rules.counts.paper})
        ),
        letters=tuple(
            sorted({type_rules.type for type_rules in all_rules if type_rules.counts.letter})
        ),
    )
