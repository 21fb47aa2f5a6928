"""Errors for invalid message type folders."""

from __future__ import annotations

from collections.abc import Sequence

from axis.errors import AxisError, Refusal

# --- messages ------------------------------------------------------------------------------------


# --- the registry --------------------------------------------------------------------------------


class TypeRefusedError(AxisError):
    """The files that define a message type are invalid.

    ``problems`` lists all the reasons.
    """

    code = "type.refused"

    def __init__(self, *, type_id: str, problems: Sequence[Refusal]) -> None:
        super().__init__(type=type_id, count=len(problems))
        self.problems = tuple(problems)


class TypeNameError(AxisError):
    """A message type's name, version, namespace or root element is inconsistent or in use.

    For example, the folder and the rule file name different types, or another type has the same
    namespace.
    """

    code = "type.name"
