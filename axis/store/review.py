"""Let the guard of the current action see each change before the change is written.

Every function that changes the directory, a certificate, a credential or an account calls
:func:`review_change` in its transaction. Without an active guard, nothing is checked: the caller is
a worker, a tool, or a command that needs no approval.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextvars import ContextVar
from typing import TYPE_CHECKING, Final, Protocol

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.directory.change import DirectoryChange
    from axis.directory.scope import ProvinceScope
    from axis.directory.snapshot import Directory
    from axis.trust.effects import RightChange


class ChangeReviewer(Protocol):
    """The guard of an action."""

    scope: ProvinceScope | None  #: the province to which the acting account is limited
    snapshot: Directory | None  #: a recent directory, which saves loading one
    console_account: str | None  #: the acting account, if it is a console account
    may_commit: bool  #: while this is False, every transaction is rolled back

    def review(
        self,
        connection: sa.Connection,
        change: DirectoryChange | None,
        rights: Sequence[RightChange],
    ) -> None:
        """Return if the change may be written, and raise otherwise."""


ACTIVE_GUARD: Final[ContextVar[ChangeReviewer | None]] = ContextVar("guard", default=None)


def review_change(
    connection: sa.Connection, *rights: RightChange, change: DirectoryChange | None = None
) -> None:
    """Submit a planned change to the active guard, which raises to refuse it."""
    if (guard := ACTIVE_GUARD.get()) is not None:
        guard.review(connection, change, rights)


def get_acting_scope() -> ProvinceScope | None:
    """Return the province to which the acting account is limited, or None."""
    guard = ACTIVE_GUARD.get()
    return guard.scope if guard else None


def get_acting_console_account() -> str | None:
    """Return the name of the acting account if it is a console account, or else None."""
    guard = ACTIVE_GUARD.get()
    return guard.console_account if guard else None
