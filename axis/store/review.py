"""Let the guard of the current action see each change before the change is written.

Every function that changes the directory, a certificate, a credential or an account calls
:func:`review_change` in its transaction. Without an active guard, nothing is checked: the caller is
a worker, a tool, or a command that needs no approval.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Final, Protocol

import sqlalchemy as sa

from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.directory.change import DirectoryChange
    from axis.directory.scope import ProvinceScope
    from axis.directory.snapshot import Directory
    from axis.trust.effects import RightChange


class ChangeReviewer(Protocol):
    """The guard of an action."""

    scope: ProvinceScope | None  #: the province to which the acting account is limited
    snapshot: Directory | None  #: a recent directory, which saves loading one
    console_account: str | None  #: the acting account, if it is a console account
    may_commit: bool  #: while this is False, a transaction that writes is an error
    is_rehearsal: bool  #: every transaction is rolled back without an error

    def review(
        self,
        connection: sa.Connection,
        change: DirectoryChange | None,
        rights: Sequence[RightChange],
    ) -> None:
        """Return if the change may be written, and raise otherwise."""

    def require_approved(self, commands: Collection[str]) -> None:
        """Raise if the effects of these commands need an approval that the action lacks."""


ACTIVE_GUARD: Final[ContextVar[ChangeReviewer | None]] = ContextVar("guard", default=None)
_WRITES_OPTION: Final = "axis_writes"
#: The verb and the table of a statement that writes, also within or after a ``WITH`` clause.
_WRITE_PATTERN: Final = re.compile(
    r'(?:^|[()])\s*(insert|update|delete|copy)\s+(?:or \w+ )?(?:into\s+|from\s+)?"?(\w+)'
)
#: Write → the command that has this effect, whatever the action has declared. The commands of a
#: directory change are derived from its facts.
_COMMAND_BY_WRITE: Final = {
    "insert signature_policy": "policy signing",
    "update signature_policy": "policy signing",
    "delete signature_policy": "policy signing",
    "insert certificate": "cert register",
    "insert certificate_binding": "cert register",
    "update certificate": "cert revoke",
    "insert access_token": "system token new",
    "insert access_secret": "system secret new",
    "insert access_certificate": "system certificate bind",
    "insert dossier_grant": "system dossiers grant",
    "insert enrollment": "enrollment new",
    "insert console_account": "console account add",
    "insert peer": "peer add",
    "insert webhook": "system webhook set",
}


@contextmanager
def guard_transaction(connection: sa.Connection, guard: ChangeReviewer) -> Iterator[None]:
    """Observe the statements of a transaction, and let it commit only if the guard allows them.

    Raises:
        AxisError: ``admin.unreviewed``: the transaction has written without a review or approval.
    """

    def observe(_connection: object, cursor: Any, statement: str, *_: object) -> None:
        if cursor.rowcount or cursor.description:  # SQLite counts returned rows only later
            note_statement(connection, statement)

    writes: set[str] = set()
    connection.execution_options(**{_WRITES_OPTION: writes})
    sa.event.listen(connection, "after_cursor_execute", observe)
    yield
    if writes and not (guard.may_commit or guard.is_rehearsal):
        raise AxisError("admin.unreviewed", change=", ".join(sorted(writes)))
    if guard.is_rehearsal or not guard.may_commit:
        connection.rollback()
    else:
        guard.require_approved({_COMMAND_BY_WRITE[w] for w in writes if w in _COMMAND_BY_WRITE})


def note_statement(connection: sa.Connection, statement: str) -> None:
    """Add the writes of an SQL statement to those of a guarded transaction."""
    if (writes := connection.get_execution_options().get(_WRITES_OPTION)) is not None:
        for verb, table in _WRITE_PATTERN.findall(statement.lower()):
            writes.add(f"{verb.replace('copy', 'insert')} {table}")


def review_change(
    connection: sa.Connection, *rights: RightChange, change: DirectoryChange | None = None
) -> None:
    """Submit a planned change to the active guard, which raises to refuse it."""
    if (guard := ACTIVE_GUARD.get()) is not None:
        guard.review(connection, change, rights)


def review_sending() -> None:
    """Raise ``admin.unreviewed`` if the current action lacks an approval to send packages."""
    if (guard := ACTIVE_GUARD.get()) is not None:
        guard.require_approved(["send"])


def get_acting_scope() -> ProvinceScope | None:
    """Return the province to which the acting account is limited, or None."""
    guard = ACTIVE_GUARD.get()
    return guard.scope if guard else None


def get_acting_console_account() -> str | None:
    """Return the name of the acting account if it is a console account, or else None."""
    guard = ACTIVE_GUARD.get()
    return guard.console_account if guard else None
