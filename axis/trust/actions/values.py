"""Define what the declaration of an administrative action states."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, StrEnum, auto
from types import MappingProxyType
from typing import Final, NamedTuple

#: The maximum number of an argument's values that the sentence of an action names.
MAX_VALUES: Final = 10


class AdminRole(StrEnum):
    """A role of an administrator account.

    An account can have several roles. Every role includes ``READER``.
    """

    READER = "reader"  #: documents: search, trace, lists of deliveries; changes nothing
    OPERATOR = "operator"  #: documents and deliveries: send, retry, park, redirect …
    REGISTRAR = "registrar"  #: offices, groups, systems, certificates, policies
    KEEPER = "keeper"  #: keys, credentials, retention and deletion
    ADMINISTRATOR = "administrator"  #: the roles of accounts; changes nothing else


class Approval(Enum):
    """When an action needs a second person. A rule is an entry of ``[people] two_persons``."""

    WITH_RULE = auto()  #: a rule names it, or a rule is invalid and might have meant it
    WITH_VALID_RULE = auto()  #: a typing mistake must not delay sending, receiving or a revocation
    WITH_ANY_RULE = auto()  #: whoever gets an account's credentials can act as a second person
    ALWAYS = auto()


class Action(NamedTuple):
    """A command, or a form without one. With the defaults, it is neither checked nor recorded.

    Its texts are English, and are translated where they are shown. ``BilingualText`` would slow
    down the start of every command.
    """

    role: AdminRole | None = None  #: it changes something, needs this role, and is recorded
    read_role: AdminRole | None = None  #: it shows documents, needs this role, and is logged
    records_answer: bool = False  #: it writes the access log itself, once it knows its answer
    approval: Approval = Approval.WITH_RULE
    includes: tuple[str, ...] = ()  #: it also does the work of these, so their rules apply
    is_reviewed: bool = False  #: it submits all of its changes to the guard
    has_command: bool = True
    marks_entries: bool = False  #: the ledger entries of its changes have its account and reason
    grants_access: bool = False  #: a departure ends its open requests for that person
    issues_credential: bool = False  #: a departure lists what the person has issued with it
    was_redacted: bool = False  #: migration 0023 has removed secrets from its records
    address_error: str = "admin.address-password"  #: for an address that cannot be recorded
    #: It cannot be undone, and has no preview of its own.
    warning: str = ""
    title: str = ""
    sentence: str = ""  #: for the log; arguments without a placeholder follow it
    variants: Mapping[str, str] = MappingProxyType({})  #: the sentence if an argument is present
