"""Parse and evaluate the sending policy, a list of rules that allow or deny messages.

The first matching rule decides. A rule is a line of text::

    deny new,replace from level=commune to level=central because theo quy chế công tác văn thư
    allow any from office=H49.12 to under=H49
    deny any from !under=H49 to office=H49.99

``from`` and ``to`` take terms that must all match: ``any``, ``level=LEVEL``, ``office=CODE``,
``under=CODE`` (that office and all below it), each negated by a leading ``!``. If no rule matches,
the message is allowed. The actions of edXML packages are ``new``, ``recall``, ``update``,
``replace`` and ``status``; other messages are named by type, such as ``type=dossier``. The policy
adds to the checks of :mod:`axis.delivery.admission.signer`, and cannot relax them.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from itertools import islice
from typing import Final

from axis.directory.column_names import find_enum_value
from axis.directory.groups import ExpandedGroup, list_with_ancestors
from axis.directory.resolution import find_code_holder
from axis.directory.snapshot import Directory
from axis.directory.values import Office, OfficeLevel, OfficeState, to_micros
from axis.errors import AxisError


class PolicyAction(StrEnum):
    """A package action that a policy rule can match, such as ``new`` or ``recall``.

    Other messages use ``type=NAME``.
    """

    NEW = "new"
    RECALL = "recall"
    UPDATE = "update"
    REPLACE = "replace"
    STATUS = "status"


_TYPE_PATTERN: Final = re.compile(r"type=[a-z][a-z0-9-]{0,15}")


@dataclass(frozen=True, slots=True)
class PolicyCondition:
    """A condition on the sending or receiving office in a policy rule."""

    kind: str  #: ``any``, ``level``, ``office`` or ``under``
    value: str
    holds: bool  #: False: the term is negated


_ANY: Final = PolicyCondition("any", "", holds=True)


@dataclass(frozen=True, slots=True)
class PolicyRule:
    """A rule of the sending policy that allows or denies matching messages."""

    text: str  #: the line as written
    allows: bool
    types: frozenset[str]  #: empty for all message types
    sender: tuple[PolicyCondition, ...]
    recipient: tuple[PolicyCondition, ...]
    reason: str

    def list_codes(self) -> list[str]:
        """Return the office codes in the rule's conditions."""
        terms = (*self.sender, *self.recipient)
        return [term.value for term in terms if term.kind in ("office", "under")]

    @property
    def is_effective(self) -> bool:
        """Whether no side contradicts itself, and the reason hides no further, mistyped rule."""
        return not re.search(r"(office|under|level)=|\bto any\b", self.reason) and not any(
            len({term.value for term in side if term.holds and term.kind == kind}) > 1
            or any(replace(term, holds=False) in side for term in (*side, _ANY) if term.holds)
            for side in (self.sender, self.recipient)
            for kind in ("office", "level")
        )


@dataclass(frozen=True, slots=True)
class SendingPolicy:
    """An ordered list of rules that control which offices may send to each other."""

    rules: tuple[PolicyRule, ...] = ()


@dataclass(frozen=True, slots=True)
class PolicyDecision:
    """The result of a sending policy check, including the rule that matched.

    If no rule matched, ``rule`` is None and the message is allowed.
    """

    is_allowed: bool
    rule: PolicyRule | None


ALLOW_ALL_POLICY: Final = SendingPolicy()  #: an office may send to any office


def parse_policy(lines: Sequence[str]) -> SendingPolicy:
    """Parse the lines of a sending policy.

    Raises:
        AxisError: ``policy.syntax``: a line is not a valid rule. The error has its number and text.
    """
    return SendingPolicy(tuple(_parse_rule(number, line) for number, line in enumerate(lines, 1)))


def evaluate_policy(
    policy: SendingPolicy,
    sender_id: str,
    recipient_id: str,
    message: str,
    *,
    directory: Directory,
    at: datetime,
) -> PolicyDecision:
    """Return the decision of the first policy rule that matches a message.

    Offices are given by their directory keys.
    """
    for rule in policy.rules:
        if rule.types and message not in rule.types:
            continue
        # The negation of a mistyped code is true of every office, and must not allow anything.
        if rule.allows and not all(map(directory.get_code_holders, rule.list_codes())):
            continue
        if _matches_all(rule.sender, sender_id, directory, at) and _matches_all(
            rule.recipient, recipient_id, directory, at
        ):
            return PolicyDecision(rule.allows, rule)
    return PolicyDecision(True, None)


def enforce_policy(
    policy: SendingPolicy,
    sender_id: str,
    recipient_id: str,
    message: str,
    *,
    directory: Directory,
    at: datetime,
) -> None:
    """Raise an error if the policy forbids an office to send a message to another office.

    Raises:
        AxisError: ``policy.denied``: a rule denies it.
    """
    decision = evaluate_policy(policy, sender_id, recipient_id, message, directory=directory, at=at)
    if not decision.is_allowed and decision.rule is not None:
        raise AxisError(
            "policy.denied",
            sender=_get_office_code(directory, sender_id, at),
            recipient=_get_office_code(directory, recipient_id, at),
            type=message,
            rule=decision.rule.text,
        )


def list_addressable_groups(
    policy: SendingPolicy,
    groups: Sequence[ExpandedGroup],
    system_id: str,
    *,
    directory: Directory,
    at: datetime,
) -> list[ExpandedGroup]:
    """Return the groups to which at least one office of a system may send a new document.

    The policy must allow every member, and the sender must not be the only member.
    """
    # Senders that match the same rules get the same decisions, so each set is evaluated once.
    senders: dict[tuple[PolicyRule, ...], set[str]] = {}
    for office in directory.list_system_offices(system_id, at):
        rules = (r for r in policy.rules if _matches_all(r.sender, office.office_id, directory, at))
        senders.setdefault(tuple(rules), set()).add(office.office_id)

    def can_address(group: ExpandedGroup, office_ids: set[str]) -> bool:
        example = next(iter(office_ids))
        denied = (
            member
            for member in group.members
            if not evaluate_policy(
                policy, example, member, PolicyAction.NEW, directory=directory, at=at
            ).is_allowed
        )
        # A sender gets no delivery through a group, so it may itself be the one denied member.
        first_denied = set(islice(denied, 2))
        if first_denied:
            office_ids = office_ids & first_denied if len(first_denied) == 1 else set()
        return any(member != sender for sender in office_ids for member in group.members)

    return [g for g in groups if any(can_address(g, ids) for ids in senders.values())]


def _matches_all(
    terms: tuple[PolicyCondition, ...], office_id: str, directory: Directory, at: datetime
) -> bool:
    return all(_matches_condition(term, office_id, directory, at) is term.holds for term in terms)


def _matches_condition(
    term: PolicyCondition, office_id: str, directory: Directory, at: datetime
) -> bool:
    office = directory.get_office(office_id, at)
    match term.kind:
        case "any":
            return True
        case "level":
            return office is not None and office.level.value == term.value
        case _:
            if (named := find_named_office(directory, term.value, at)) is None:
                return False
            if term.kind == "office":
                return office_id == named.office_id
            return named.office_id in list_with_ancestors(office_id, directory, at)


def find_named_office(directory: Directory, code: str, at: datetime) -> Office | None:
    """Return the office that a code in a rule stands for, unless it is closed."""
    # A former code still counts, or else a province could escape a rule with a new one.
    holder = find_code_holder(directory.get_code_holders(code), to_micros(at))
    named = directory.get_office(holder.office_id, at) if holder else None
    return named if named and named.state != OfficeState.CLOSED else None


def _parse_rule(number: int, line: str) -> PolicyRule:
    words, _, reason = line.partition(" because ")
    parts = re.sub(r"(?:(?<!\s)\s+)?=\s*", "=", words).split()
    try:
        effect, types, start = parts[0], parts[1], parts.index("from")
        to = parts.index("to", start)
        sender, recipient = parts[start + 1 : to], parts[to + 1 :]
        if effect not in ("allow", "deny") or start != 2 or not sender or not recipient:
            raise ValueError(words)
        chosen = [] if types == "any" else [_parse_message_type(name) for name in types.split(",")]
        return PolicyRule(
            text=line,
            allows=effect == "allow",
            types=frozenset(chosen),
            sender=tuple(map(_parse_condition, sender)),
            recipient=tuple(map(_parse_condition, recipient)),
            reason=reason.strip(),
        )
    except (ValueError, IndexError) as error:
        raise AxisError("policy.syntax", number=number, rule=line) from error


def _parse_message_type(text: str) -> str:
    return text if _TYPE_PATTERN.fullmatch(text) else PolicyAction(text)


def _parse_condition(text: str) -> PolicyCondition:
    holds = not text.startswith("!")
    kind, equals, value = text.removeprefix("!").partition("=")
    if kind == "any" and not equals:
        return PolicyCondition(kind, "", holds)
    if kind not in ("level", "office", "under") or not value:
        raise ValueError(text)
    if kind == "level":
        value = str(find_enum_value(OfficeLevel, value) or OfficeLevel(value))
    return PolicyCondition(kind, value, holds)


def _get_office_code(directory: Directory, office_id: str, at: datetime) -> str:
    office = directory.get_office(office_id, at)
    return office.code if office is not None else office_id
