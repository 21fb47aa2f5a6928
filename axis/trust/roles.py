"""Define the role that each command requires to change data or to show documents."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from enum import StrEnum
from typing import Final


class Role(StrEnum):
    """A role of an administrator account.

    An account can have several roles. Every role includes ``READER``.
    """

    READER = "reader"  #: documents: search, trace, lists of deliveries; changes nothing
    OPERATOR = "operator"  #: documents and deliveries: send, retry, park, redirect …
    REGISTRAR = "registrar"  #: offices, groups, systems, certificates, policies
    KEEPER = "keeper"  #: keys, credentials, retention and deletion
    ADMINISTRATOR = "administrator"  #: the roles of accounts; changes nothing else


#: Command → required role. An unlisted command changes nothing that other users see.
DUTIES: Final[Mapping[str, Role]] = {
    "send": Role.OPERATOR,
    "fetch": Role.OPERATOR,
    "confirm": Role.OPERATOR,
    "retry": Role.OPERATOR,
    "release": Role.OPERATOR,
    "park": Role.OPERATOR,
    "redirect": Role.OPERATOR,
    "give-up": Role.OPERATOR,
    "requeue": Role.OPERATOR,
    "attachment block": Role.OPERATOR,
    "attachment unblock": Role.OPERATOR,
    "report correct": Role.OPERATOR,
    "alert ack": Role.OPERATOR,
    "alert silence": Role.OPERATOR,
    "alert end": Role.OPERATOR,
    "alert test": Role.OPERATOR,
    "office import": Role.REGISTRAR,
    "office merge": Role.REGISTRAR,
    "office split": Role.REGISTRAR,
    "office rename": Role.REGISTRAR,
    "office recode": Role.REGISTRAR,
    "office move": Role.REGISTRAR,
    "office close": Role.REGISTRAR,
    "office apply": Role.REGISTRAR,
    "office revoke": Role.REGISTRAR,
    "office rule": Role.REGISTRAR,
    "office suspend": Role.REGISTRAR,
    "office resume": Role.REGISTRAR,
    "office contact": Role.REGISTRAR,
    "group set": Role.REGISTRAR,
    "system add": Role.REGISTRAR,
    "system assign": Role.REGISTRAR,
    "system set": Role.REGISTRAR,
    "policy signing": Role.REGISTRAR,
    "cert register": Role.REGISTRAR,
    "cert revoke": Role.REGISTRAR,
    "system provision": Role.KEEPER,
    "system webhook set": Role.REGISTRAR,
    "system webhook remove": Role.REGISTRAR,
    "system webhook replay": Role.OPERATOR,
    "system token new": Role.KEEPER,
    "system token revoke": Role.KEEPER,
    "system secret new": Role.KEEPER,
    "system secret revoke": Role.KEEPER,
    "system certificate bind": Role.KEEPER,
    "system certificate release": Role.KEEPER,
    "enrollment new": Role.KEEPER,
    "enrollment approve": Role.KEEPER,
    "enrollment reject": Role.KEEPER,
    "peer add": Role.KEEPER,
    "type add": Role.REGISTRAR,
    "type activate": Role.REGISTRAR,
    "type retire": Role.REGISTRAR,
    "type accept": Role.REGISTRAR,
    "type decline": Role.REGISTRAR,
    "hold": Role.KEEPER,
    "purge": Role.KEEPER,
    "console account add": Role.ADMINISTRATOR,
    "console account remove": Role.ADMINISTRATOR,
    "console account reset": Role.ADMINISTRATOR,
    "admin add": Role.ADMINISTRATOR,
    "admin role": Role.ADMINISTRATOR,
    "admin remove": Role.ADMINISTRATOR,
}

#: Command → required role, for commands that show documents, their senders and recipients, or the
#: actions taken on them. Each run is recorded.
READS: Final[Mapping[str, Role]] = {
    "inbox": Role.READER,
    "fetch": Role.READER,
    "trace": Role.READER,
    "search": Role.READER,
    "stuck": Role.READER,
    # Without --yes, these six list deliveries; with it, they are recorded as operator actions.
    "retry": Role.READER,
    "release": Role.READER,
    "park": Role.READER,
    "redirect": Role.READER,
    "give-up": Role.READER,
    "attachment block": Role.READER,
    "reconcile": Role.READER,
    "receipt get": Role.READER,
    "type unsynced": Role.READER,
    "type league": Role.READER,  # shows the offices asked for a report or task
    "ledger list": Role.READER,
    "ledger show": Role.READER,
    "admin acts": Role.READER,  # arguments and reasons name documents and users
    "admin requests": Role.READER,
    "system webhook show": Role.READER,  # the address may be a secret
    "system webhook test": Role.READER,
    "evidence make": Role.KEEPER,
    "admin personal-data": Role.KEEPER,
}


def may(roles: Mapping[str, Collection[Role]], account: str, role: Role) -> bool:
    """Return whether an account has the given role.

    Args:
        roles: account → its roles; while it is empty, every account has every role.
        account: the operating system account.
        role: the role that the command requires.
    """
    granted = roles.get(account, ())
    return not roles or role in granted or (role is Role.READER and bool(granted))


def asks_for_two(command: str, words: Iterable[str]) -> bool:
    """Return whether a command requires approval by a second administrator.

    Args:
        command: the command name, such as ``cert revoke``.
        words: the commands, or whole command groups, that require approval.
    """
    return any(command == word or command.startswith(f"{word} ") for word in words)
