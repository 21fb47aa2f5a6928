"""Check that an account may run a command now, and record that it did.

A command is recorded before it changes anything, so a command that failed half-way is on record,
and one without a record did not run. Two-person commands are requested once, approved by somebody
else, and then run again unchanged; an approval is valid for one run, for a day.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final
from uuid import UUID, uuid4

import msgspec
import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import Entry, LoggedEntry, Sealer, parse_leaf
from axis.ledger.events import Event
from axis.store.administrators import (
    Act,
    Request,
    acts,
    add_act,
    add_request,
    answer_request,
    give_roles,
    request_of_digest,
    requests_waiting,
    roles_of_all,
    use_request,
)
from axis.store.engine import transaction
from axis.store.ledger import append, entries_of
from axis.trust.roles import Role, may

#: An unanswered request, or an unused approval, expires after this.
REQUEST_LIVES: Final = timedelta(days=1)
#: Commands whose secrets earlier versions recorded; migration 0023 removed them.
_ONCE_WITH_SECRETS: Final = frozenset(
    {
        "cert register",
        "system secret new",
        "system webhook set",
        "admin approve",
        "admin refuse",
    }
)
_CHUNK: Final = 500


@dataclass(frozen=True, slots=True, kw_only=True)
class Order:
    """A command with its arguments and the account that runs it."""

    who: str  #: operating system account
    role: Role  #: the role that the command requires
    command: str  #: such as ``cert revoke``
    arguments: Mapping[str, Any]  #: JSON values without floats; for files their digests
    why: str | None = None
    #: keyed digest of the passwords, keys and addresses that ``arguments`` leave out
    secrets: bytes = b""

    @property
    def digest(self) -> bytes:
        """SHA-256 of account, command, arguments and secrets; an approval applies to it only."""
        said = [self.who, self.command, dict(self.arguments)]
        if self.secrets:
            said.append(self.secrets.hex())
        return hashlib.sha256(encode_canonical(said)).digest()


def demand(engine: sa.Engine, order: Order) -> None:
    """Check that the account has the required role; records nothing.

    Raises:
        AxisError: ``admin.not-permitted``: the account does not have the role.
        DatabaseUnavailableError: the role cannot be checked now.
    """
    with transaction(engine) as connection:
        demand_role(connection, order)


def demand_role(connection: sa.Connection, order: Order) -> None:
    """Do what :func:`demand` does, within a transaction."""
    if not may(roles_of_all(connection), order.who, order.role):
        raise AxisError(
            "admin.not-permitted", account=order.who, command=order.command, role=order.role.value
        )


def begin(
    engine: sa.Engine, sealer: Sealer, order: Order, *, two_persons: bool, now: datetime
) -> Act:
    """Record that a command runs now, in the database and in the ledger.

    Raises:
        AxisError: ``admin.not-permitted``: the account does not have the role.
        AxisError: ``admin.approval-needed``: a second person must approve first; the request is
            recorded.
        DatabaseUnavailableError: nothing was recorded, and the command must not run.
    """
    with transaction(engine) as connection:
        demand_role(connection, order)
        request = _approval(connection, order, now) if two_persons else None
        if not two_persons or (request and request.approved):
            return _record(connection, sealer, order, request, now)
        if request is None:
            request = _ask(connection, order, now)
    raise AxisError("admin.approval-needed", command=order.command, request=str(request.id))


def answer(
    engine: sa.Engine,
    sealer: Sealer,
    request_id: UUID,
    *,
    approved: bool,
    who: str,
    why: str | None,
    now: datetime,
) -> Request:
    """Record a second person's approval or refusal of a request, and return the request.

    Raises:
        AxisError: ``admin.request-unknown``: no such request is open.
        AxisError: ``admin.own-request``: the request is their own.
        AxisError: ``admin.not-permitted``: they do not have the command's role themselves.
    """
    with transaction(engine) as connection:
        waiting = requests_waiting(connection, since=now - REQUEST_LIVES)
        request = next((request for request in waiting if request.id == request_id), None)
        if request is None:
            raise AxisError("admin.request-unknown", request=str(request_id))
        if request.who == who:
            raise AxisError(
                "admin.own-request", account=who, request=str(request_id), role=request.role.value
            )
        command = "admin approve" if approved else "admin refuse"
        arguments = {"request": str(request_id), "digest": request.digest.hex()}
        order = Order(who=who, role=request.role, command=command, arguments=arguments, why=why)
        demand_role(connection, order)
        answer_request(connection, request_id, approved=approved, by=who, now=now)
        _record(connection, sealer, order, None, now)
    return request


def list_acts(
    engine: sa.Engine, *, who: str | None, command: str | None, since: datetime | None, limit: int
) -> Sequence[Act]:
    """Return the commands that people ran, newest first; one word selects all of a noun."""
    with transaction(engine) as connection:
        return acts(connection, who=who, command=command, since=since, limit=limit)


def list_requests(engine: sa.Engine, now: datetime) -> Sequence[Request]:
    """Return the commands that wait for a second person, oldest first."""
    with transaction(engine) as connection:
        return requests_waiting(connection, since=now - REQUEST_LIVES)


def list_roles(engine: sa.Engine) -> Mapping[str, Collection[Role]]:
    """Return account → roles; without any, every account may do everything."""
    with transaction(engine) as connection:
        return roles_of_all(connection)


def set_roles(
    engine: sa.Engine,
    account: str,
    roles: Collection[Role],
    *,
    keep: bool = False,
    by: str,
    now: datetime,
) -> Collection[Role]:
    """Replace the roles of an account, or with ``keep`` add to them; return what it has now.

    Without roles the account is removed.

    Raises:
        AxisError: ``admin.unknown``: the account to remove has no roles.
        AxisError: ``admin.first``: the first account must be an administrator.
        AxisError: ``admin.last``: no administrator would be left.
    """
    with transaction(engine) as connection:
        if keep:
            roles = {*roles, *roles_of_all(connection).get(account, ())}
        replace_roles(connection, account, roles, by=by, now=now)
    return roles


def replace_roles(
    connection: sa.Connection, account: str, roles: Collection[Role], *, by: str, now: datetime
) -> None:
    """Do what :func:`set_roles` does, within a transaction."""
    before = roles_of_all(connection)
    if not roles and account not in before:
        raise AxisError("admin.unknown", account=account)
    after = {**before, account: roles}
    if not any(Role.ADMINISTRATOR in have for have in after.values()):
        raise AxisError("admin.last" if before else "admin.first", account=account)
    give_roles(connection, account, roles, by=by, now=now)


def _approval(connection: sa.Connection, order: Order, now: datetime) -> Request | None:
    request = request_of_digest(connection, order.digest, since=now - REQUEST_LIVES)
    if request is not None and request.approved:
        use_request(connection, request.id, now=now)
    return request


def _ask(connection: sa.Connection, order: Order, now: datetime) -> Request:
    request = Request(
        id=uuid4(),
        at=now,
        who=order.who,
        role=order.role,
        command=order.command,
        arguments=order.arguments,
        digest=order.digest,
        why=order.why,
    )
    add_request(connection, request)
    return request


def record_of_system(
    connection: sa.Connection, sealer: Sealer, order: Order, *, now: datetime
) -> Act:
    """Record a change that a system makes to its own configuration, in the same transaction.

    Its credential authorises it; no operating system account is involved.
    """
    return _record(connection, sealer, order, None, now)


def _record(
    connection: sa.Connection,
    sealer: Sealer,
    order: Order,
    request: Request | None,
    now: datetime,
) -> Act:
    act = Act(
        id=uuid4(),
        at=now,
        who=order.who,
        role=order.role,
        command=order.command,
        arguments=order.arguments,
        why=order.why,
        approved_by=request.answered_by if request else None,
    )
    add_act(connection, act)
    append(connection, [sealer.seal(entry_of(act))])
    return act


def entry_of(act: Act) -> Entry:
    """Return the ledger entry for an act; private values are in it as commitments."""
    said = [
        str(act.id),
        act.at.isoformat(timespec="microseconds"),
        act.who,
        act.role.value,
        act.command,
        dict(act.arguments),
        act.why or "",
        act.approved_by or "",
    ]
    return Entry(
        event=Event.ADMINISTRATIVE_ACT,
        at=act.at,
        package_id=act.id,
        body_sha256=hashlib.sha256(encode_canonical(said)).digest(),
        facts={"command": act.command, "role": act.role.value},
        who=act.who,
        why=act.why,
    )


def changed_acts(engine: sa.Engine) -> Iterator[tuple[str, UUID]]:
    """Yield the recorded commands that are not as the ledger has them, and how.

    An earlier version recorded secrets with a few commands, which were removed since. Of these,
    everything but the arguments is compared.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        recorded = acts(connection, limit=None)
    for start in range(0, len(recorded), _CHUNK):
        chunk = recorded[start : start + _CHUNK]
        with transaction(engine) as connection:
            entries = {
                entry.package_id: entry
                for entry in entries_of(connection, [act.id for act in chunk])
            }
        for act in chunk:
            entry = entries.get(act.id)
            if entry is None:
                yield "act-without-evidence", act.id
            elif not _is_as_recorded(act, entry):
                yield "act-changed", act.id


def _is_as_recorded(act: Act, entry: LoggedEntry) -> bool:
    due, opened = entry_of(act), msgspec.json.decode(entry.opening, type=dict[str, str])
    if act.command in _ONCE_WITH_SECRETS and _lacks_secret(act.arguments):
        facts = parse_leaf(entry.leaf).facts
        return (facts, opened.get("who"), opened.get("why")) == (due.facts, due.who, due.why)
    return due.body_sha256 is not None and opened.get("body") == f"sha256:{due.body_sha256.hex()}"


def _lacks_secret(arguments: object) -> bool:
    """Return whether ``{"removed": true}`` stands anywhere in the arguments."""
    if not isinstance(arguments, Mapping):
        return False
    return arguments.get("removed") is True or any(map(_lacks_secret, arguments.values()))
