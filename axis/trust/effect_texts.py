"""Put the effect of an administrative change into sentences, with names instead of ids."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Final

from msgspec import structs

from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize
from axis.directory.change import FactDifference
from axis.directory.records import get_office_at
from axis.directory.values import (
    ActingFact,
    CodeFact,
    ContactFact,
    GroupFact,
    MemberFact,
    NameFact,
    OfficeFact,
    ParentFact,
    RuleFact,
    StandingFact,
    SuccessionFact,
    SystemFact,
    from_micros,
    to_micros,
)
from axis.errors import Lang
from axis.trust.effects import ChangeEffect

#: The number of sentences that a preview or a request shows.
MAX_SENTENCES: Final = 200

_TEXTS: Final = {
    OfficeFact: localize("the office {office_id}"),
    StandingFact: localize("{office_id} is {state} at the level {level}"),
    NameFact: localize("{office_id} has the name {name}"),
    CodeFact: localize("{office_id} has the code {code}"),
    ParentFact: localize("{office_id} is subordinate to {parent_id}"),
    ContactFact: localize("{office_id} has the contact details {email} {phone} {address}"),
    SystemFact: localize("the system {system_id} {name} ({receives_by}, {state})"),
    ActingFact: localize("the system {system_id} sends and receives for {office_id}"),
    SuccessionFact: localize("{successor_id} succeeds {office_id}"),
    RuleFact: localize(
        "the rule {kind} {matches} sends documents for {office_id} to {successor_id}"
    ),
    GroupFact: localize("the group {name} ({group_id}) {rule}"),
    MemberFact: localize("the group {group_id} includes {office_id}"),
}
_EXCLUSION: Final = localize("the group {group_id} excludes {office_id}")
_GAINED, _LOST = (
    localize("Added: {}"),
    localize("Ended: {}"),
)
_FROM, _UNTIL = (
    localize("from {:%d/%m/%Y}"),
    localize("until {:%d/%m/%Y}"),
)
_MORE: Final = localize("This list has been shortened.")


def describe_effect(effect: ChangeEffect, lang: Lang) -> list[str]:
    """Return the first sentences about an effect."""
    sentences = list(islice(_iter_sentences(effect, lang), MAX_SENTENCES + 1))
    if len(sentences) > MAX_SENTENCES:
        sentences[-1] = _MORE.in_language(lang)
    return sentences


def _iter_sentences(effect: ChangeEffect, lang: Lang) -> Iterator[str]:
    yield from (right.text.in_language(lang) for right in (*effect.rights, *effect.side_effects))
    for difference in effect.differences:
        fact = difference.fact
        is_new = getattr(fact, "office_id", "") in effect.new_office_ids
        is_detail = is_new and isinstance(fact, StandingFact | NameFact | ContactFact)
        is_own_successor = isinstance(fact, SuccessionFact) and fact.successor_id == fact.office_id
        if not (is_detail or is_own_successor):
            yield _describe_difference(effect, difference, lang)


def _describe_difference(effect: ChangeEffect, difference: FactDifference, lang: Lang) -> str:
    fact = difference.fact
    values = structs.asdict(fact)
    for name in values.keys() & {"office_id", "parent_id", "successor_id"}:
        key = values[name] or ""
        record = effect.directory.get_record(key) or effect.after.get_record(key)
        office = get_office_at(record, to_micros(effect.now)) if record else None
        values[name] = f"{office.name} ({office.code})" if office else "–"
    texts = _EXCLUSION if values.get("included") is False else _TEXTS[type(fact)]
    words = texts.in_language(lang).format(**values).split()
    for text, t in zip((_FROM, _UNTIL), difference.period, strict=True):
        if at := from_micros(t):
            words.append(text.in_language(lang).format(at.astimezone(VIETNAM_TIMEZONE)))
    return (_GAINED if difference.is_gained else _LOST).in_language(lang).format(
        " ".join(words)
    ) + "."
