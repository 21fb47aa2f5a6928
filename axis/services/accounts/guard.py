"""Authorize an action by its effect: within the account's province and roles, and approved.

The services submit each planned change in the transaction that writes it. The guard computes the
effect on the locked directory, so nothing can change between the check and the write.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Final

import sqlalchemy as sa

from axis.directory.change import DirectoryChange
from axis.directory.scope import ProvinceScope, build_province_scope
from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.accounts.admin_actions import (
    AdminCommand,
    authorize_command,
    begin_admin_action,
    is_way_back,
    list_roles,
    note_failure,
    record_if_approved,
    require_role,
)
from axis.services.accounts.side_effects import iter_side_effects
from axis.store.directory import load_latest_directory, refresh_directory
from axis.store.directory_changes import lock_directory
from axis.store.directory_groups import load_office_groups
from axis.store.dossiers import select_dossier_grants
from axis.store.engine import transaction
from axis.store.peers import select_vxp_link_ids
from axis.store.review import ACTIVE_GUARD
from axis.store.signature_policies import select_weak_system_ids
from axis.trust.actions import list_actions
from axis.trust.effect_texts import describe_effect
from axis.trust.effects import ChangeEffect, RightChange
from axis.trust.roles import AdminRole, has_role, requires_approval, select_rules

#: The commands that submit all of their changes to the guard.
REVIEWED_COMMANDS: Final = list_actions(lambda action: action.is_reviewed)


class _InterruptedError(Exception):
    """Ends an action before its first write. No service or command handles it."""

    def __init__(self, effect: ChangeEffect) -> None:
        super().__init__("the action was interrupted before its first change")
        self.effect = effect


@dataclass(slots=True, kw_only=True)
class EffectGuard:
    """Computes the effect of each change, and refuses it beyond the account's province or roles."""

    scope: ProvinceScope | None = None
    snapshot: Directory | None = None
    console_account: str | None = None
    command: AdminCommand | None = None  #: its account must have the roles that each effect needs
    now: datetime | None = None
    may_commit: bool = False
    is_rehearsal: bool = False
    rules: Sequence[str] = ()  #: ``[people] two_persons``, as long as the action has no approval
    previewed: ChangeEffect | None = None  #: has just been checked, which is slow if it is large
    #: called with each effect that is within the scope; it raises to refuse the change
    accept: Callable[[sa.Connection, ChangeEffect], None] = lambda *_: None

    def review(
        self,
        connection: sa.Connection,
        change: DirectoryChange | None,
        rights: Sequence[RightChange],
    ) -> None:
        """Return if a change may be written, and raise otherwise."""
        lock_directory(connection)
        directory = self.snapshot = (
            refresh_directory(connection, self.snapshot)
            if self.snapshot
            else load_latest_directory(connection)
        )
        check = self._prepare_check(connection, directory, change or DirectoryChange(), rights)
        self.accept(connection, effect := check())
        if self.rules:
            self.require_approved(effect.commands)
        self.may_commit = True

    def require_approved(self, commands: Collection[str]) -> None:
        """Raise if the effects of these commands need an approval that the action lacks."""
        if self.rules and requires_approval(commands, self.rules):
            raise AxisError("admin.unreviewed", change=", ".join(sorted(commands)))

    def preview(
        self, engine: sa.Engine, directory: Directory, change: DirectoryChange
    ) -> ChangeEffect:
        """Return the effect of a planned change, or raise as :meth:`review` would."""
        with transaction(engine) as connection:
            check = self._prepare_check(connection, directory, change, ())
        return check()  # after the transaction, which would block other requests on SQLite

    def _prepare_check(
        self,
        connection: sa.Connection,
        directory: Directory,
        change: DirectoryChange,
        rights: Sequence[RightChange],
    ) -> Callable[[], ChangeEffect]:
        """Check the roles, and return the rest of the check, which needs no database."""
        now, groups = self.now or datetime.now(UTC), load_office_groups(connection)
        effect = ChangeEffect(
            directory=directory, now=now, groups=groups, change=change, rights=rights
        )
        for role in sorted(effect.roles):
            if self.command is not None:
                require_role(connection, replace(self.command, role=role))
        links, grants = select_vxp_link_ids(connection), select_dossier_grants(connection)
        weak = select_weak_system_ids(connection, now)

        def check() -> ChangeEffect:
            known = (
                None if rights or not self.previewed or self.previewed.rights else self.previewed
            )
            if known and (known.directory.version, known.change) == (directory.version, change):
                return known
            if self.scope is not None:
                scope = build_province_scope(directory, self.scope.province.office_id, now)
                shared = frozenset(
                    grant.system_id
                    for grant in grants
                    if scope.office_ids.isdisjoint((grant.office_id, grant.province_id))
                )
                effect.require_within(replace(scope, shared_system_ids=shared), sorted(links))
            effect.side_effects.extend(dict.fromkeys(iter_side_effects(effect, grants, weak)))
            return effect

        return check

    def rehearse(self, action: Callable[[], object]) -> ChangeEffect | None:
        """Return the effect of an action without changing anything, or None if it has none."""

        def interrupt(_connection: sa.Connection, effect: ChangeEffect) -> None:
            raise _InterruptedError(effect)

        try:
            with replace(self, is_rehearsal=True, accept=interrupt).activate():
                action()
        except _InterruptedError as interruption:
            return interruption.effect
        return None

    @contextmanager
    def expect(self, digest: bytes) -> Iterator[None]:
        """Let a block make the change with the given effect. For a province, nothing else commits.

        Raises:
            AxisError: ``admin.request-lapsed``: the effect is another one by now.
        """
        pending = [digest]

        def compare(_connection: sa.Connection, effect: ChangeEffect) -> None:
            if pending and pending.pop() != effect.digest:
                raise AxisError("admin.request-lapsed")

        with replace(self, may_commit=self.scope is None, accept=compare).activate():
            yield

    @contextmanager
    def activate(self) -> Iterator[None]:
        """Make this the guard of all changes within a block."""
        token = ACTIVE_GUARD.set(self)
        try:
            yield
        finally:
            ACTIVE_GUARD.reset(token)


def is_reviewed(command: str) -> bool:
    """Return whether a command's changes are submitted to the guard."""
    return command in REVIEWED_COMMANDS


@contextmanager
def guard_command(
    engine: sa.Engine, sealer: EntrySealer, command: AdminCommand, rules: Sequence[str]
) -> Iterator[None]:
    """Authorize and record the command that a block runs. ``rules`` is ``[people] two_persons``.

    If its effect may need approval, the command is recorded together with its first change.

    Raises:
        AxisError: ``admin.not-permitted`` or ``admin.approval-needed``; nothing was changed.
    """
    if is_way_back(engine, command):  # nobody may be left who could approve it
        command, rules = replace(command, arguments={**command.arguments, "way_back": True}), ()
    with note_failure(engine):
        yield from _guard_command(engine, sealer, command, select_rules(command.command, rules))


def _guard_command(
    engine: sa.Engine, sealer: EntrySealer, command: AdminCommand, rules: Sequence[str]
) -> Iterator[None]:
    is_named = requires_approval([command.command], rules)
    recorded: list[bool] = []  # whether each record has an approval
    if rules and is_reviewed(command.command):
        authorize_command(engine, command)
    else:
        begin_admin_action(engine, sealer, command, two_persons=is_named, now=datetime.now(UTC))
        recorded.append(is_named)
    roles = list_roles(engine)
    if not rules and all(has_role(roles, command.account, role) for role in AdminRole):
        yield
        return

    def accept(connection: sa.Connection, effect: ChangeEffect) -> None:
        is_protected = is_named or (bool(rules) and requires_approval(effect.commands, rules))
        if not recorded or (is_protected and not any(recorded)):
            bound = replace(command, effect=effect.digest) if is_protected else command
            if not record_if_approved(connection, sealer, bound, is_protected, effect.now):
                raise _InterruptedError(effect)
            recorded.append(is_protected)
        if is_protected:
            guard.rules = ()

    unmet = () if any(recorded) else rules
    guard = EffectGuard(command=command, may_commit=True, rules=unmet, accept=accept)
    try:
        with guard.activate():
            yield
    except _InterruptedError as interruption:
        effect = interruption.effect
        known = command.preview or {}
        preview = {
            "vi": {**known.get("vi", {}), "effect": describe_effect(effect, "vi")},
            "en": {**known.get("en", {}), "effect": describe_effect(effect, "en")},
        }
        bound = replace(command, effect=effect.digest, preview=preview)
        begin_admin_action(engine, sealer, bound, two_persons=True, now=effect.now)
        raise AxisError("admin.request-lapsed") from None  # it was approved in this instant
    except AxisError:
        if not recorded:  # a failed attempt is on record too
            with suppress(AxisError):
                begin_admin_action(
                    engine, sealer, command, two_persons=False, now=datetime.now(UTC)
                )
        raise
    if not recorded:
        begin_admin_action(engine, sealer, command, two_persons=False, now=datetime.now(UTC))
