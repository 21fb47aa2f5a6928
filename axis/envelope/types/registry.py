"""The registry of message types and of the offices and systems that accept them.

The registry is immutable and is replaced on every change. A version is accepted only while it is
active, not when it has merely been added or after it is retired. Messages that were accepted while
it was active stay readable.
"""

from __future__ import annotations

import copy
import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from functools import cache, cached_property
from typing import TYPE_CHECKING, Final

import msgspec

from axis.envelope.basics import PORTAL_CALL_TYPE
from axis.envelope.errors import EnvelopeError, TypeUnknownError
from axis.envelope.types.folder import get_bundled_type_folder, read_type_files
from axis.envelope.types.roles import MessageTypeRoles, collect_type_roles
from axis.envelope.types.rules import RULES_FILENAME, MessageTypeRules
from axis.envelope.values import (
    DOCUMENT_MESSAGE_TYPE,
    EDXML_VERSION,
    STATUS_MESSAGE_TYPE,
    CustomMessage,
    Envelope,
)
from axis.structs import prepare_struct_type

if TYPE_CHECKING:
    from lxml import etree

    from axis.envelope.limits import PackageLimits
    from axis.envelope.prescan import PrescanResult
    from axis.envelope.skeleton import PackageSkeleton
    from axis.envelope.types.reader import MessageType


class TypeVersionState(StrEnum):
    """The lifecycle state of a message type version: added, active or retired."""

    ADDED = "added"
    ACTIVE = "active"
    RETIRED = "retired"


@dataclass(frozen=True, slots=True)
class TypeRegistryEntry:
    """A registered version of a message type, with its state and files."""

    state: TypeVersionState
    files: Mapping[str, bytes]


#: The type versions that each office or system accepts, such as ``dossier/1``.
AcceptedTypeMap = Mapping[tuple[str, str], frozenset[str]]
OFFICE_SCOPE: Final = "office"
SYSTEM_SCOPE: Final = "system"

#: The types that have their own reader.
BUILT_IN_TYPES: Final = (DOCUMENT_MESSAGE_TYPE, STATUS_MESSAGE_TYPE)


class TypeRegistry:
    """An immutable snapshot of the registered message types."""

    def __init__(
        self,
        entries: Mapping[tuple[str, str], TypeRegistryEntry] | None = None,
        takes: AcceptedTypeMap | None = None,
    ) -> None:
        self._entries = dict(entries or {})
        self._takes = dict(takes or {})
        self._reads_inactive = False
        self._types: dict[tuple[str, str], MessageType] = {}

    def __reduce__(self) -> tuple[object, ...]:
        """Support pickling of the registered message types.

        The lists of types that offices accept are omitted, because package inspection does not need
        them.
        """
        return TypeRegistry, (self._entries,)

    @cached_property
    def digest(self) -> bytes:
        """A digest of the states and files of all registered message types."""
        hasher = hashlib.sha256()
        for key, entry in sorted(self._entries.items()):
            hasher.update(repr((key, entry.state.value)).encode())
            for name, data in sorted(entry.files.items()):
                hasher.update(name.encode() + hashlib.sha256(data).digest())
        return hasher.digest()

    # --- reading ---------------------------------------------------------------------------------

    def read(
        self,
        tree: etree._Element,
        skeleton: PackageSkeleton | None,
        scan: PrescanResult,
        limits: PackageLimits,
    ) -> CustomMessage:
        """Validate and parse a message of an active message type version.

        Raises:
            TypeUnknownError, AxisError: the type is unknown or not active.
            AxisError: the message breaks the schema or a rule of its type.
        """
        from axis.envelope import schema  # slow to import, and only needed to read packages

        payload = schema.find_payload(tree)
        assert payload is not None  # noqa: S101  the frame's schema requires a payload
        key = (payload.get("type", ""), payload.get("version", ""))
        entry = self._entries.get(key)
        active = ", ".join(self.active())
        if entry is None:
            raise TypeUnknownError(expected=active, got="/".join(key))
        if entry.state is not TypeVersionState.ACTIVE and not self._reads_inactive:
            raise EnvelopeError(
                "type.not-active", type="/".join(key), state=entry.state.value, expected=active
            )
        return self.type_of(*key).read(tree, skeleton, scan, limits)

    def including_inactive(self) -> TypeRegistry:
        """Return a registry that also reads stored messages of versions that have been retired."""
        registry = copy.copy(self)
        registry._reads_inactive = True  # noqa: SLF001  the same class
        return registry

    def type_of(self, name: str, version: str) -> MessageType:
        """Return the given version of a message type, whether or not it is active.

        Raises:
            TypeUnknownError: the version was never added.
        """
        key = (name, version)
        if key not in self._types:
            if key not in self._entries:
                raise TypeUnknownError(expected=", ".join(self.active()), got="/".join(key))
            from axis.envelope.types.reader import MessageType

            self._types[key] = MessageType(self._entries[key].files)
        return self._types[key]

    # --- rules -----------------------------------------------------------------------------------

    def rules_of(self, envelope: Envelope) -> MessageTypeRules:
        """Return the rules for the message type of an envelope."""
        return self.rules(envelope.type, envelope.version)

    def rules(self, name: str, version: str) -> MessageTypeRules:
        """Return the rules of a built-in or registered message type version.

        Raises:
            TypeUnknownError: there is no such version.
        """
        if name in BUILT_IN_TYPES and version == EDXML_VERSION:
            return load_built_in_rules()[name]
        return self.type_of(name, version).rules

    def named(self, name: str) -> list[MessageTypeRules]:
        """Return the rules of all versions of a message type, newest first."""
        if name in BUILT_IN_TYPES:
            return [load_built_in_rules()[name]]
        keys = sorted(
            (key for key in self._entries if key[0] == name),
            key=_get_version_sort_key,
            reverse=True,
        )
        return [self.type_of(*key).rules for key in keys]

    def find(self, type_id: str) -> MessageTypeRules:
        """Return the rules for a message type id such as ``dossier/1``.

        If the id has no version, the newest version is used.

        Raises:
            TypeUnknownError: there is no such type.
        """
        name, _, version = type_id.partition("/")
        if version:
            return self.rules(name, version)
        versions = self.named(name)
        if not versions:
            raise TypeUnknownError(expected=", ".join(self.active()), got=type_id)
        return versions[0]

    def ruling(self, name: str) -> MessageTypeRules:
        """Return the rules for the newest active version of a message type.

        If no version is active, the newest version is used.

        Reports use these rules.

        Raises:
            TypeUnknownError: no version of the type was ever added.
        """
        known = self.named(name)
        if not known:
            raise TypeUnknownError(expected=", ".join(self.active()), got=name)
        active_rules = (rules for rules in known if self._is_active(rules))
        return next(active_rules, known[0])

    def _is_active(self, rules: MessageTypeRules) -> bool:
        entry = self._entries.get((rules.type, rules.version))
        return entry is None or entry.state is TypeVersionState.ACTIVE

    def active(self) -> list[str]:
        """Return the ids of all active message type versions, such as ``dossier/1``.

        The built-in edXML types come first.
        """
        added = (
            key for key, entry in self._entries.items() if entry.state is TypeVersionState.ACTIVE
        )
        ids = [f"{name}/{EDXML_VERSION}" for name in BUILT_IN_TYPES]
        return ids + ["/".join(key) for key in sorted(added, key=_get_version_sort_key)]

    def entries(self) -> Mapping[tuple[str, str], TypeRegistryEntry]:
        """Return all registered message type versions, keyed by name and version."""
        return self._entries

    @cached_property
    def roles(self) -> MessageTypeRoles:
        """The message types that count as documents and as official correspondence."""
        added = (self.type_of(*key).rules for key in self._entries)
        return collect_type_roles((*load_built_in_rules().values(), *added))

    def keeps(self) -> dict[str, str]:
        """Return the retention class of each message type, according to its newest version."""
        names = (*BUILT_IN_TYPES, *(name for name, _ in self._entries))
        return {name: self.named(name)[0].keep for name in names}

    def reminding(self) -> list[MessageTypeRules]:
        """Return the current rules for each active message type that has deadline reminders."""
        names = {
            name
            for (name, _), entry in self._entries.items()
            if entry.state is TypeVersionState.ACTIVE
        }
        newest = (self.ruling(name) for name in sorted(names))
        return [
            rules
            for rules in newest
            if rules.league and rules.deadline and rules.deadline.remind_days
        ]

    # --- acceptance by offices -------------------------------------------------------------------

    def accepts(self, office_id: str, system_id: str | None) -> list[str]:
        """Return the ids of the active message types that an office accepts.

        These are the types that the office or its system declared, and those that need no
        declaration.
        """
        declared = self._takes.get((OFFICE_SCOPE, office_id), frozenset())
        if system_id is not None:
            declared = declared | self._takes.get((SYSTEM_SCOPE, system_id), frozenset())
        return [
            type_id
            for type_id in self.active()
            if type_id in declared or not self._requires_declaration(type_id)
        ]

    def is_accepted(self, rules: MessageTypeRules, office_id: str, system_id: str | None) -> bool:
        """Return whether an office accepts the given message type version."""
        if not rules.receive.declared:
            return True
        return rules.id in self._takes.get((OFFICE_SCOPE, office_id), ()) or (
            system_id is not None and rules.id in self._takes.get((SYSTEM_SCOPE, system_id), ())
        )

    def _requires_declaration(self, type_id: str) -> bool:
        return self.rules(*type_id.split("/")).receive.declared


@cache
def load_built_in_rules() -> Mapping[str, MessageTypeRules]:
    """Return the rules of the built-in edXML message types, whose files need no repairs."""
    return {
        name: msgspec.toml.decode(
            get_bundled_type_folder(name, EDXML_VERSION).joinpath(RULES_FILENAME).read_bytes(),
            type=prepare_struct_type(MessageTypeRules),
        )
        for name in BUILT_IN_TYPES
    }


def _get_version_sort_key(key: tuple[str, str]) -> tuple[str, tuple[int, ...]]:
    return key[0], tuple(int(part) for part in key[1].split("."))


def load_bundled_types(
    names: Iterable[str] = ("dossier", "report", "task", PORTAL_CALL_TYPE),
) -> TypeRegistry:
    """Return a registry with the bundled message types activated."""
    return TypeRegistry({key: entry for name in names for key, entry in _read_bundled_type(name)})


@cache
def _read_bundled_type(name: str) -> list[tuple[tuple[str, str], TypeRegistryEntry]]:
    return [
        ((name, folder.name), TypeRegistryEntry(TypeVersionState.ACTIVE, read_type_files(folder)))
        for folder in sorted(get_bundled_type_folder(name).iterdir())
    ]
