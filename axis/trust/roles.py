"""Decide from the declared actions who may run a command, and when a second person must approve."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

from axis.trust.actions import ACTIONS, get_action
from axis.trust.actions.values import AdminRole as AdminRole  # noqa: PLC0414  most code needs both
from axis.trust.actions.values import Approval

#: Command → required role. An unlisted command changes nothing that other users see.
REQUIRED_ROLES: Final[Mapping[str, AdminRole]] = {
    command: action.role for command, action in ACTIONS.items() if action.role
}
#: Command → required role, for commands that show documents or the actions taken on them.
REQUIRED_READ_ROLES: Final[Mapping[str, AdminRole]] = {
    command: action.read_role for command, action in ACTIONS.items() if action.read_role
}
#: Action → required role, for the console's forms that have no command.
CONSOLE_ACTIONS: Final = {
    command: role for command, role in REQUIRED_ROLES.items() if not ACTIONS[command].has_command
}
#: What an entry of ``[people] two_persons`` can name: these commands, and their groups.
RULE_NAMES: Final = frozenset(
    command.rsplit(" ", depth)[0] for command in REQUIRED_ROLES for depth in range(3)
)
#: Marks the roles that only a console account has. No operating system account has such a name.
CONSOLE_PREFIX: Final = "console:"


def has_role(roles: Mapping[str, Collection[AdminRole]], account: str, role: AdminRole) -> bool:
    """Return whether an account has the given role.

    Args:
        roles: account → its roles; while it is empty, every account has every role.
        account: the operating system account, or a console account with ``CONSOLE_PREFIX``.
        role: the role that the command requires.
    """
    name = account.removeprefix(CONSOLE_PREFIX)
    granted = roles.get(account, ()) if name == account else list_console_roles(roles, name)
    return not roles or role in granted or (role is AdminRole.READER and bool(granted))


def requires_second_approval(command: str, words: Iterable[str]) -> bool:
    """Return whether a command requires approval by a second administrator.

    Args:
        command: the command name, such as ``cert revoke``.
        words: the commands, or whole command groups, that require approval.
    """
    return any(command == word or command.startswith(f"{word} ") for word in words)


def requires_approval(commands: Iterable[str], words: Collection[str]) -> bool:
    """Return whether an action with the effects of some commands requires a second person.

    An invalid rule might have meant any command. See :func:`select_rules` for the exceptions.
    """
    same = [name for command in commands for name in (command, *get_action(command).includes)]
    approvals = {get_action(name).approval for name in same}
    return (
        Approval.ALWAYS in approvals
        or (Approval.WITH_ANY_RULE in approvals and bool(words))
        or any(requires_second_approval(name, words) for name in same)
        or (bool(same) and not RULE_NAMES.issuperset(words))
    )


def select_rules(command: str, words: Sequence[str]) -> Sequence[str]:
    """Return the rules that apply to a command and to all of its effects."""
    if get_action(command).approval is Approval.WITH_VALID_RULE:
        return [word for word in words if word in RULE_NAMES]
    return words


def list_console_roles(roles: Mapping[str, Collection[AdminRole]], name: str) -> set[AdminRole]:
    """Return a console account's own roles, and those granted to its name on the server."""
    return {*roles.get(name, ()), *roles.get(f"{CONSOLE_PREFIX}{name}", ())}
