"""Define the role that each command requires to change data or to show documents."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from enum import StrEnum
from typing import Final


class AdminRole(StrEnum):
    """A role of an administrator account.

    An account can have several roles. Every role includes ``READER``.
    """

    READER = "reader"  #: documents: search, trace, lists of deliveries; changes nothing
    OPERATOR = "operator"  #: documents and deliveries: send, retry, park, redirect …
    REGISTRAR = "registrar"  #: offices, groups, systems, certificates, policies
    KEEPER = "keeper"  #: keys, credentials, retention and deletion
    ADMINISTRATOR = "administrator"  #: the roles of accounts; changes nothing else


#: Action → required role, for the console's forms that have no command.
CONSOLE_ACTIONS: Final = {"alert set": AdminRole.KEEPER, "keys confirm": AdminRole.KEEPER}

#: Command → required role. An unlisted command changes nothing that other users see.
REQUIRED_ROLES: Final[Mapping[str, AdminRole]] = {
    "send": AdminRole.OPERATOR,
    "fetch": AdminRole.OPERATOR,
    "confirm": AdminRole.OPERATOR,
    "retry": AdminRole.OPERATOR,
    "release": AdminRole.OPERATOR,
    "park": AdminRole.OPERATOR,
    "redirect": AdminRole.OPERATOR,
    "give-up": AdminRole.OPERATOR,
    "requeue": AdminRole.OPERATOR,
    "attachment block": AdminRole.OPERATOR,
    "attachment unblock": AdminRole.OPERATOR,
    "attachment recheck": AdminRole.OPERATOR,
    "report correct": AdminRole.OPERATOR,
    "alert ack": AdminRole.OPERATOR,
    "alert silence": AdminRole.OPERATOR,
    "alert end": AdminRole.OPERATOR,
    "alert test": AdminRole.OPERATOR,
    "office import": AdminRole.REGISTRAR,
    "office merge": AdminRole.REGISTRAR,
    "office split": AdminRole.REGISTRAR,
    "office rename": AdminRole.REGISTRAR,
    "office recode": AdminRole.REGISTRAR,
    "office move": AdminRole.REGISTRAR,
    "office close": AdminRole.REGISTRAR,
    "office apply": AdminRole.REGISTRAR,
    "office revoke": AdminRole.REGISTRAR,
    "office rule": AdminRole.REGISTRAR,
    "office suspend": AdminRole.REGISTRAR,
    "office resume": AdminRole.REGISTRAR,
    "office contact": AdminRole.REGISTRAR,
    "group set": AdminRole.REGISTRAR,
    "system add": AdminRole.REGISTRAR,
    "system assign": AdminRole.REGISTRAR,
    "system set": AdminRole.REGISTRAR,
    "system dossiers grant": AdminRole.REGISTRAR,
    "system dossiers revoke": AdminRole.REGISTRAR,
    "policy signing": AdminRole.REGISTRAR,
    "cert trust": AdminRole.REGISTRAR,
    "cert register": AdminRole.REGISTRAR,
    "cert revoke": AdminRole.REGISTRAR,
    "system provision": AdminRole.KEEPER,
    "system webhook set": AdminRole.REGISTRAR,
    "system webhook remove": AdminRole.REGISTRAR,
    "system webhook replay": AdminRole.OPERATOR,
    "system token new": AdminRole.KEEPER,
    "system token revoke": AdminRole.KEEPER,
    "system secret new": AdminRole.KEEPER,
    "system secret revoke": AdminRole.KEEPER,
    "system certificate bind": AdminRole.KEEPER,
    "system certificate release": AdminRole.KEEPER,
    "enrollment new": AdminRole.KEEPER,
    "enrollment approve": AdminRole.KEEPER,
    "enrollment reject": AdminRole.KEEPER,
    "peer add": AdminRole.KEEPER,
    "peer sync": AdminRole.REGISTRAR,
    "peer move": AdminRole.REGISTRAR,
    "peer check": AdminRole.OPERATOR,
    "peer refuse": AdminRole.OPERATOR,
    "peer retry": AdminRole.OPERATOR,
    "type add": AdminRole.REGISTRAR,
    "type activate": AdminRole.REGISTRAR,
    "type retire": AdminRole.REGISTRAR,
    "type accept": AdminRole.REGISTRAR,
    "type decline": AdminRole.REGISTRAR,
    "hold": AdminRole.KEEPER,
    "purge": AdminRole.KEEPER,
    "clock confirm": AdminRole.ADMINISTRATOR,
    "console account add": AdminRole.ADMINISTRATOR,
    "console account remove": AdminRole.ADMINISTRATOR,
    "console account reset": AdminRole.ADMINISTRATOR,
    "notary rotate": AdminRole.ADMINISTRATOR,
    "recovery resume": AdminRole.ADMINISTRATOR,
    "recovery dismiss": AdminRole.ADMINISTRATOR,
    "recovery close": AdminRole.OPERATOR,
    "admin add": AdminRole.ADMINISTRATOR,
    "admin role": AdminRole.ADMINISTRATOR,
    "admin remove": AdminRole.ADMINISTRATOR,
    **CONSOLE_ACTIONS,
}

#: Command → required role, for commands that show documents, their senders and recipients, or the
#: actions taken on them. Each run is recorded.
REQUIRED_READ_ROLES: Final[Mapping[str, AdminRole]] = {
    "inbox": AdminRole.READER,
    "fetch": AdminRole.READER,
    "status": AdminRole.READER,
    "trace": AdminRole.READER,
    "search": AdminRole.READER,
    "stuck": AdminRole.READER,
    "peer held": AdminRole.READER,
    "recovery status": AdminRole.READER,
    "report tasks": AdminRole.READER,
    # Without --yes, these six list deliveries; with it, they are recorded as operator actions.
    "retry": AdminRole.READER,
    "release": AdminRole.READER,
    "park": AdminRole.READER,
    "redirect": AdminRole.READER,
    "give-up": AdminRole.READER,
    "attachment block": AdminRole.READER,
    "reconcile": AdminRole.READER,
    "receipt get": AdminRole.READER,
    "type unsynced": AdminRole.READER,
    "type league": AdminRole.READER,  # shows the offices asked for a report or task
    "ledger list": AdminRole.READER,
    "ledger show": AdminRole.READER,
    "admin acts": AdminRole.READER,  # arguments and reasons name documents and users
    "admin requests": AdminRole.READER,
    "system webhook show": AdminRole.READER,  # the address may be a secret
    "system webhook test": AdminRole.READER,
    "evidence make": AdminRole.KEEPER,
    "admin personal-data": AdminRole.KEEPER,
}


#: Marks the roles that only a console account has. No operating system account has such a name.
CONSOLE_PREFIX: Final = "console:"
_CREDENTIAL_COMMANDS: Final = frozenset({"console account add", "console account reset"})
_ALWAYS_APPROVED: Final = ("notary rotate", "recovery resume", "recovery dismiss")
#: Commands that also do the work of others.
_INCLUDED: Final = {
    "retry": ("release",),
    "system provision": ("system secret new",),
    "peer check": ("send",),
    "attachment block": ("park",),
    "alert set": ("alert test",),
}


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

    Whoever gets an account's credentials can act as a second person. Issuing them therefore
    requires approval as soon as anything does.
    """
    same = (name for command in commands for name in (command, *_INCLUDED.get(command, ())))
    return any(
        (bool(words) and name in _CREDENTIAL_COMMANDS)
        or requires_second_approval(name, (*words, *_ALWAYS_APPROVED))
        for name in same
    )


def list_console_roles(roles: Mapping[str, Collection[AdminRole]], name: str) -> set[AdminRole]:
    """Return a console account's own roles, and those granted to its name on the server."""
    return {*roles.get(name, ()), *roles.get(f"{CONSOLE_PREFIX}{name}", ())}
