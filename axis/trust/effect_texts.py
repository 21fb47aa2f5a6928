"""Put the effect of an administrative change into sentences, with names instead of ids."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Final

from msgspec import structs

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText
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
    OfficeFact: BilingualText(vi="cơ quan {office_id}", en="the office {office_id}"),
    StandingFact: BilingualText(
        vi="{office_id} có cấp {level}, trạng thái {state}",
        en="{office_id} is {state} at the level {level}",
    ),
    NameFact: BilingualText(vi="{office_id} có tên {name}", en="{office_id} has the name {name}"),
    CodeFact: BilingualText(vi="{office_id} dùng mã {code}", en="{office_id} has the code {code}"),
    ParentFact: BilingualText(
        vi="{office_id} trực thuộc {parent_id}", en="{office_id} is subordinate to {parent_id}"
    ),
    ContactFact: BilingualText(
        vi="{office_id} có địa chỉ liên hệ {email} {phone} {address}",
        en="{office_id} has the contact details {email} {phone} {address}",
    ),
    SystemFact: BilingualText(
        vi="hệ thống {system_id} {name} ({receives_by}, {state})",
        en="the system {system_id} {name} ({receives_by}, {state})",
    ),
    ActingFact: BilingualText(
        vi="hệ thống {system_id} gửi, nhận văn bản cho {office_id}",
        en="the system {system_id} sends and receives for {office_id}",
    ),
    SuccessionFact: BilingualText(
        vi="{successor_id} kế thừa {office_id}", en="{successor_id} succeeds {office_id}"
    ),
    RuleFact: BilingualText(
        vi="quy tắc {kind} {matches} chuyển văn bản của {office_id} tới {successor_id}",
        en="the rule {kind} {matches} sends documents for {office_id} to {successor_id}",
    ),
    GroupFact: BilingualText(
        vi="nhóm {name} ({group_id}) {rule}", en="the group {name} ({group_id}) {rule}"
    ),
    MemberFact: BilingualText(
        vi="nhóm {group_id} gồm {office_id}", en="the group {group_id} includes {office_id}"
    ),
}
_EXCLUSION: Final = BilingualText(
    vi="nhóm {group_id} không gồm {office_id}", en="the group {group_id} excludes {office_id}"
)
_GAINED, _LOST = (
    BilingualText(vi="Thêm: {}", en="Added: {}"),
    BilingualText(vi="Chấm dứt: {}", en="Ended: {}"),
)
_FROM, _UNTIL = (
    BilingualText(vi="từ {:%d/%m/%Y}", en="from {:%d/%m/%Y}"),
    BilingualText(vi="đến {:%d/%m/%Y}", en="until {:%d/%m/%Y}"),
)
_MORE: Final = BilingualText(vi="Danh sách đã được rút gọn.", en="This list has been shortened.")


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
