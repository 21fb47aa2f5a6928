"""List, check, add, activate and retire versions of message types."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from itertools import count
from typing import Final

import sqlalchemy as sa

from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.prescan import prescan_package
from axis.envelope.tree import parse_tree
from axis.envelope.types import check as type_check
from axis.envelope.types.check import AcceptedMessageSample
from axis.envelope.types.errors import TypeRefusedError
from axis.envelope.types.reader import MessageType
from axis.envelope.types.registry import TypeRegistry, TypeVersionState, load_built_in_rules
from axis.envelope.types.rules import MessageTypeRules
from axis.errors import AxisError
from axis.services.installation.cache import CachedValue
from axis.settings import Settings
from axis.store.bodies import open_configured_body_store
from axis.store.bodies.errors import BodyMissingError
from axis.store.engine import transaction
from axis.store.types import (
    MessageTypeRecord,
    count_stored_messages,
    list_stored_messages,
    list_type_records,
    list_type_subscribers,
    load_type_registry,
    save_message_type,
    select_types_version,
    update_type_state,
)

#: For each target state, the states from which a version can enter it.
_ALLOWED_SOURCE_STATES: Final = {
    TypeVersionState.ACTIVE: (TypeVersionState.ADDED, TypeVersionState.RETIRED),
    TypeVersionState.RETIRED: (TypeVersionState.ACTIVE,),
}
_BUILT_IN: Final = "built in"
#: The maximum number of stored messages that are read again when a version's files change.
_MAX_STORED_MESSAGES: Final = 100_000


@dataclass(frozen=True, slots=True, kw_only=True)
class MessageTypeSummary:
    """A version of a message type, with its state and subscribers."""

    rules: MessageTypeRules
    state: str  #: ``added``, ``active``, ``retired`` or ``built in``
    takers: Sequence[tuple[str, str]] | None = None  #: kind and id; None: all accept it
    record: MessageTypeRecord | None = None  #: when its state changed; only in lists of added types
    messages: int | None = None  #: how many were accepted; only in lists of added types


def create_type_cache(engine: sa.Engine) -> CachedValue[TypeRegistry]:
    """Create a message type cache that reloads whenever a type changes."""
    version = -1

    def reload(types: TypeRegistry | None) -> TypeRegistry:
        nonlocal version
        with transaction(engine) as connection:
            newest = select_types_version(connection)
            if types is None or newest != version:
                types, version = load_type_registry(connection), newest
        return types

    return CachedValue(reload)


def list_message_types(engine: sa.Engine) -> list[MessageTypeSummary]:
    """Return all versions of all message types, starting with the built-in types.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    types = [
        MessageTypeSummary(rules=rules, state=_BUILT_IN) for rules in load_built_in_rules().values()
    ]
    with transaction(engine) as connection:
        registry = load_type_registry(connection)
        for record in list_type_records(connection):
            rules = registry.rules(record.type, record.version)
            types.append(
                MessageTypeSummary(
                    rules=rules,
                    state=record.state.value,
                    takers=_list_subscribers(connection, rules),
                    record=record,
                    messages=count_stored_messages(connection, record.type, record.version),
                )
            )
    return types


def describe_message_type(engine: sa.Engine, type_id: str) -> MessageTypeSummary:
    """Return a summary of a message type version (default: the newest version).

    Raises:
        TypeUnknownError: there is no such type.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        registry = load_type_registry(connection)
        rules = registry.find(type_id)
        return MessageTypeSummary(
            rules=rules,
            state=_get_type_state(registry, rules),
            takers=_list_subscribers(connection, rules),
        )


def find_message_type(engine: sa.Engine, type_id: str) -> MessageType:
    """Return a custom message type and its files (default: the newest version).

    Raises:
        TypeUnknownError: no such type was added.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        registry = load_type_registry(connection)
    rules = registry.find(type_id)
    return registry.type_of(rules.type, rules.version)


def check_message_type(
    engine: sa.Engine,
    settings: Settings,
    files: Mapping[str, bytes],
    *,
    name: str,
    version: str,
    progress: Callable[[int, int], None] = lambda done, size: None,
) -> MessageType:
    """Validate a message type's files against the other types and its stored messages.

    Args:
        engine: the database.
        settings: the settings that locate the body store.
        files: the files of the type's folder, by name.
        name: the name that the type must have.
        version: the version that it must have.
        progress: called with the number of stored messages read so far, and the total.

    Raises:
        TypeRefusedError: the files have problems; the error has all of them.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        registry = load_type_registry(connection)
        size = min(count_stored_messages(connection, name, version), _MAX_STORED_MESSAGES)
        accepted = (
            list(list_stored_messages(connection, name, version, most=_MAX_STORED_MESSAGES))
            if size
            else []
        )
    numbers = count(1)
    message_type, problems = type_check.check_message_type(
        files,
        name=name,
        version=version,
        others=[
            *load_built_in_rules().values(),
            *(registry.rules(*key) for key in registry.entries()),
        ],
        stored=_iter_stored_messages(settings, registry, (name, version), accepted)
        if accepted
        else (),
        progress=lambda: progress(next(numbers), size),
    )
    if problems or message_type is None:
        raise TypeRefusedError(type_id=f"{name}/{version}", problems=problems)
    return message_type


def add_message_type(
    engine: sa.Engine,
    settings: Settings,
    files: Mapping[str, bytes],
    *,
    name: str,
    version: str,
    now: datetime,
    dry_run: bool = False,
    progress: Callable[[int, int], None] = lambda done, size: None,
) -> bool | None:
    """Validate and add a message type version, replacing its files if it already exists.

    The check is that of :func:`check_message_type`. Return whether the version is new, or None for
    ``dry_run``, which only checks.

    Raises:
        TypeRefusedError: the files have problems; nothing was changed.
        AxisError: ``type.state``: the type is built in.
        DatabaseUnavailableError: the database cannot be reached.
    """
    check_message_type(engine, settings, files, name=name, version=version, progress=progress)
    if name in load_built_in_rules():
        raise AxisError(
            "type.state",
            type=f"{name}/{version}",
            state=_BUILT_IN,
            wanted=TypeVersionState.ADDED.value,
        )
    if dry_run:
        return None
    with transaction(engine) as connection:
        return save_message_type(connection, name, version, files, at=now)


def change_type_state(
    engine: sa.Engine, type_id: str, state: TypeVersionState, *, now: datetime
) -> MessageTypeRules:
    """Activate or retire a message type version and return its rules.

    Raises:
        TypeUnknownError: there is no such type.
        AxisError: ``type.state``: it is built in, or cannot enter this state from its current one.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        registry = load_type_registry(connection)
        rules = registry.find(type_id)
        before = _get_type_state(registry, rules)
        if before not in _ALLOWED_SOURCE_STATES[state]:
            raise AxisError("type.state", type=rules.id, state=before, wanted=state.value)
        update_type_state(connection, rules.type, rules.version, state, at=now)
    return rules


def _get_type_state(registry: TypeRegistry, rules: MessageTypeRules) -> str:
    entry = registry.entries().get((rules.type, rules.version))
    return entry.state.value if entry else _BUILT_IN


def _list_subscribers(
    connection: sa.Connection, rules: MessageTypeRules
) -> Sequence[tuple[str, str]] | None:
    return (
        list_type_subscribers(connection, rules.type, rules.version)
        if rules.receive.declared
        else None
    )


def _iter_stored_messages(
    settings: Settings,
    registry: TypeRegistry,
    key: tuple[str, str],
    accepted: Sequence[tuple[str, bytes]],
) -> Iterator[AcceptedMessageSample]:
    """Yield the stored messages of a given type.

    Each message is parsed with the rules that were used to relay it.
    """
    bodies = open_configured_body_store(settings)
    before = registry.type_of(*key)
    for package_id, digest in accepted:
        try:
            body = bodies.read(digest)
        except BodyMissingError:
            continue  # purged since the list was read
        yield AcceptedMessageSample(
            package_id,
            body,
            before.read(parse_tree(body), None, prescan_package(body), DEFAULT_LIMITS),
        )
