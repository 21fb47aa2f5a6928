"""Describe what an administrative change does, and decide who may make it.

An effect says which system receives, which certificate may sign, and who may read. The preview, the
limits of a province and the second person's approval all use it, whichever command or form it
comes from.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from typing import Final

from msgspec import structs

from axis.bilingual import BilingualText, localize
from axis.directory.change import DirectoryChange, FactDifference, list_differences
from axis.directory.change_scope import find_scope_violations
from axis.directory.groups import NO_GROUPS, OfficeGroups
from axis.directory.records import find_valid_fact
from axis.directory.scope import ProvinceScope
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    ActingFact,
    CodeFact,
    ContactFact,
    GroupFact,
    MemberFact,
    OfficeFact,
    OfficeState,
    ParentFact,
    RuleFact,
    StandingFact,
    SuccessionFact,
    SystemFact,
    to_micros,
)
from axis.errors import AxisError
from axis.trust.roles import REQUIRED_ROLES, AdminRole
from axis.trust.values import SignaturePolicy

_CODE_IN_SUBJECT: Final = re.compile(r"(?<![\w.])(?:\d{3}\.\d\d\.\d\d\.)?[A-Z]\d\d(?:\.\w+)*(?!\w)")
_COMMAND_BY_FACT: Final = {
    OfficeFact: "office import",
    ActingFact: "system assign",
    RuleFact: "office rule",
    GroupFact: "group set",
    MemberFact: "group set",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class RightChange:
    """A right to sign, to authenticate or to read that a change grants or ends."""

    commands: tuple[str, ...]  #: the commands that have this effect
    text: BilingualText  #: a sentence
    key: str = ""  #: whatever identifies the right and is not in the text, such as a fingerprint
    office_ids: tuple[str, ...] = ()  #: the offices that it concerns
    system_ids: tuple[str, ...] = ()  #: the systems that it concerns
    #: when the offices must be the province's; None: now
    period: tuple[datetime, datetime | None] | None = None
    is_national: bool = False  #: it concerns all provinces
    other_system_ids: tuple[str, ...] = ()  #: the systems that lose the right
    #: the subject of a certificate that is in use; it may not name only outside offices
    subject: str = ""
    #: the office that registered the certificate first; it decides if the subject names none
    first_holder_id: str = ""


@dataclass(frozen=True, kw_only=True)
class ChangeEffect:
    """The difference between the states before and after a planned change."""

    directory: Directory  #: before the change
    now: datetime
    groups: OfficeGroups = NO_GROUPS
    change: DirectoryChange = DirectoryChange()  # noqa: RUF009  it is immutable
    rights: Sequence[RightChange] = ()
    #: the rights that change with the directory: membership of groups, and access to dossiers
    side_effects: list[RightChange] = field(default_factory=list)

    @cached_property
    def after(self) -> Directory:
        """The directory after the change."""
        change, before = self.change, self.directory
        return before.advance(change, before.version) if change else before

    @cached_property
    def differences(self) -> list[FactDifference]:
        """The differences between the two directories."""
        return list_differences(self.change)

    @cached_property
    def new_office_ids(self) -> frozenset[str]:
        """The offices that exist only before or only after the change."""
        facts = (difference.fact for difference in self.differences)
        return frozenset(fact.office_id for fact in facts if isinstance(fact, OfficeFact))

    @cached_property
    def commands(self) -> frozenset[str]:
        """The commands that have a part of this effect, and whose approval rules apply to it."""
        own = (command for each in self.differences for command in self._iter_commands(each))
        rights = (*self.rights, *self.side_effects)
        return frozenset((*own, *(command for right in rights for command in right.commands)))

    @property
    def roles(self) -> set[AdminRole]:
        """The roles that this effect needs, whichever command or form has it."""
        roles = {REQUIRED_ROLES[command] for right in self.rights for command in right.commands}
        return roles | {AdminRole.REGISTRAR} if self.change else roles

    @cached_property
    def digest(self) -> bytes:
        """A digest that is the same for equal effects, whenever they are planned."""
        lines = [repr((each.is_gained, self._list_values(each))) for each in self.differences]
        for right in (*self.rights, *self.side_effects):
            served = map(self.directory.list_all_system_offices, right.system_ids)
            offices = sorted(record.office_id for records in served for record in records)
            lines.append(repr((right.commands, right.key, right.office_ids, offices)))
        return hashlib.sha256("\n".join(sorted(lines)).encode()).digest() if lines else b""

    def require_within(self, scope: ProvinceScope, link_ids: Sequence[str] = ()) -> None:
        """Check that nothing differs outside a province, whose offices may use these VXP links.

        Raises:
            AxisError: ``signin.other-province``: something does.
        """
        directory = self.directory
        violations = find_scope_violations(
            scope, directory, self.groups, self.change, now=self.now, link_ids=link_ids
        )
        if violations or not all(self._is_within(scope, right) for right in self.rights):
            raise AxisError("signin.other-province", province=scope.province.name)

    def _is_within(self, scope: ProvinceScope, right: RightChange) -> bool:
        start, end = right.period or (self.now, self.now)
        period = to_micros(start), MAX_TIMESTAMP if end is None else to_micros(end)
        named = list_named_offices(self.directory, right.subject)
        named = named or ([right.first_holder_id] if right.first_holder_id else [])
        systems = (*right.system_ids, *right.other_system_ids)
        # A system that the same change creates is checked with the directory.
        known = [key for key in systems if self.directory.get_system(key)]
        return (
            not right.is_national
            and scope.office_ids.issuperset(right.office_ids)
            and (not named or not scope.office_ids.isdisjoint(named))
            and all(scope.holds(key, *period) for key in right.office_ids if right.period)
            and (not known or scope.list_owned_systems(self.directory).issuperset(known))
        )

    def _iter_commands(self, difference: FactDifference) -> Iterator[str]:
        fact = difference.fact
        if command := _COMMAND_BY_FACT.get(type(fact)):
            yield command
        if isinstance(fact, SystemFact):
            yield "system set" if self.directory.get_system(fact.system_id) else "system add"
        elif isinstance(fact, SuccessionFact | RuleFact):
            if isinstance(fact, SuccessionFact):
                yield f"office {fact.kind}"
            systems = (
                self._find_system(k, difference) for k in (fact.office_id, fact.successor_id)
            )
            if next(systems) != (system := next(systems)) and system:
                yield "system assign"  # the documents of an address go to another system
        elif isinstance(fact, StandingFact) and fact.state == OfficeState.SUSPENDED:
            yield "office suspend" if difference.is_gained else "office resume"
        elif isinstance(fact, CodeFact | ParentFact | ContactFact) and difference.is_gained:
            is_new = fact.office_id in self.new_office_ids
            if isinstance(fact, CodeFact):
                if not is_new or self.directory.get_code_holders(fact.code):
                    yield "office recode"
            elif not is_new:
                yield "office move" if isinstance(fact, ParentFact) else "office contact"

    def _find_system(self, office_id: str | None, difference: FactDifference) -> str | None:
        record = (self.after if difference.is_gained else self.directory).get_record(
            office_id or ""
        )
        t = max(difference.period[0], to_micros(self.now))
        acting = find_valid_fact(record.actings, t) if record else None
        return acting.system_id if acting else None

    def _list_values(self, difference: FactDifference) -> list[object]:
        """Return a difference's values without those that depend on the moment of planning."""
        fact = difference.fact
        values: list[object] = [type(fact).__name__]
        if isinstance(fact, SuccessionFact | RuleFact):
            values.append(self._find_system(fact.successor_id, difference))
        for name, value in structs.asdict(fact).items():
            if type(value) is int:  # only the present moment has a fraction of a second
                is_open = value in (MIN_TIMESTAMP, MAX_TIMESTAMP)
                is_now = not is_open and (value % 1_000_000 or value == to_micros(self.now))
                values.append(None if is_now else value)
            elif value in self.new_office_ids:
                record = self.after.get_record(value) or self.directory.get_record(value)
                values.append(record.codes[0].code if record and record.codes else value)
            elif name != "succession_id":
                values.append(str(value))
        return values


def describe_signature_policy(system_id: str, policy: SignaturePolicy) -> RightChange:
    """Return the effect of giving a system a signature policy."""
    text = localize(
        "The system {system_id} gets the signature policy {policy}.",
        system_id=system_id,
        policy=policy,
    )
    # A weak policy admits signers that no registered certificate identifies.
    weak = () if policy is SignaturePolicy.STRICT else ("cert register",)
    return RightChange(commands=("policy signing", *weak), text=text, key=text.en)


def list_named_offices(directory: Directory, subject: str) -> list[str]:
    """Return the ids of the offices whose codes are in a certificate's subject."""
    codes = _CODE_IN_SUBJECT.findall(subject)
    return [fact.office_id for code in codes for fact in directory.get_code_holders(code)]
