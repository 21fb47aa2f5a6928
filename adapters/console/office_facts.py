"""Describe the directory's facts about an office in the user's language."""

from __future__ import annotations

from collections.abc import Callable

from adapters.console.labels import get_label
from adapters.console.naming import OfficeLabel
from adapters.web.rendering import format_date
from axis.bilingual import localize
from axis.directory.records import StoredFact
from axis.directory.values import (
    MAX_TIMESTAMP,
    ActingFact,
    CodeFact,
    CodeScheme,
    ContactFact,
    GroupFact,
    MemberFact,
    NameFact,
    OfficeFact,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    ParentFact,
    RuleFact,
    SplitRuleKind,
    StandingFact,
    SuccessionFact,
    SuccessionKind,
    SystemFact,
    from_micros,
)
from axis.errors import Lang


def describe_contact(fact: ContactFact) -> str:
    """Format an office's email address, telephone number and postal address."""
    return ", ".join(filter(None, (fact.email, fact.phone, fact.address))) or "–"


def describe_rule(fact: RuleFact, lang: Lang, name: Callable[[str], OfficeLabel]) -> str:
    """Format a routing rule of a divided office."""
    text = f"{get_label(SplitRuleKind(fact.kind), lang)} {fact.matches}".strip()
    return f"{text} → {name(fact.successor_id)}" if fact.successor_id else text


def describe_fact(
    fact: StoredFact, lang: Lang, name: Callable[[str], OfficeLabel], system: Callable[[str], str]
) -> str:
    """Format one recorded attribute of an office as a line of text."""
    match fact:
        case OfficeFact():
            pair, text = (
                localize("kind", context="office"),
                get_label(OfficeKind(fact.kind), lang),
            )
        case NameFact():
            pair, text = localize("name"), fact.name
        case StandingFact():
            level, state = (
                get_label(OfficeLevel(fact.level), lang),
                get_label(OfficeState(fact.state), lang),
            )
            pair, text = (
                localize("level and state"),
                f"{level}, {state}",
            )
        case CodeFact():
            pair, text = (
                localize("code", context="office"),
                f"{fact.code} ({get_label(CodeScheme(fact.scheme), lang)})",
            )
        case ParentFact():
            pair, text = (
                localize("parent office"),
                str(name(fact.parent_id)),
            )
        case ActingFact():
            pair, text = localize("system"), system(fact.system_id)
        case ContactFact():
            pair, text = (
                localize("contact"),
                describe_contact(fact),
            )
        case SuccessionFact():
            to = str(name(fact.successor_id)) if fact.successor_id else "–"
            kind = get_label(SuccessionKind(fact.kind), lang)
            pair, text = (
                localize("succession"),
                f"{kind}: {name(fact.office_id)} → {to}",
            )
        case RuleFact():
            pair, text = (
                localize("rule", context="office"),
                describe_rule(fact, lang, name),
            )
        case GroupFact():
            pair, text = (
                localize("group"),
                f"{fact.name} ({fact.group_id}) {fact.rule}".strip(),
            )
        case MemberFact() if fact.included:
            pair, text = (
                localize("member of the group"),
                fact.group_id,
            )
        case MemberFact():
            pair, text = (
                localize("excluded from the group"),
                fact.group_id,
            )
        case _:
            pair, text = localize("system"), fact.name
    span = ""
    for at, word in zip(
        _get_validity_period(fact),
        (localize("from"), localize("until")),
        strict=False,
    ):
        if from_micros(at) is not None:
            span += f", {word.in_language(lang)} {format_date(from_micros(at))}"
    return f"{pair.in_language(lang)}: {text}{span}"


def _get_validity_period(fact: StoredFact) -> tuple[int, ...]:
    if isinstance(fact, (OfficeFact, SystemFact)):
        return ()
    if isinstance(fact, SuccessionFact):
        return fact.effective, MAX_TIMESTAMP
    return fact.start, fact.end
