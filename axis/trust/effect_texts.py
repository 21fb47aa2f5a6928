"""Put the effect of an administrative change into sentences, with names instead of ids."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Final

from msgspec import structs

from axis import VIETNAM_TIMEZONE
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
    OfficeFact: ("cơ quan {office_id}", "the office {office_id}"),
    StandingFact: (
        "{office_id} có cấp {level}, trạng thái {state}",
        "{office_id} is {state} at the level {level}",
    ),
    NameFact: ("{office_id} có tên {name}", "{office_id} has the name {name}"),
    CodeFact: ("{office_id} dùng mã {code}", "{office_id} has the code {code}"),
    ParentFact: ("{office_id} trực thuộc {parent_id}", "{office_id} is subordinate to {parent_id}"),
    ContactFact: (
        "{office_id} có địa chỉ liên hệ {email} {phone} {address}",
        "{office_id} has the contact details {email} {phone} {address}",
    ),
    SystemFact: (
        "hệ thống {system_id} {name} ({receives_by}, {state})",
        "the system {system_id} {name} ({receives_by}, {state})",
    ),
    ActingFact: (
        "hệ thống {system_id} gửi, nhận văn bản cho {office_id}",
        "the system {system_id} sends and receives for {office_id}",
    ),
    SuccessionFact: ("{successor_id} kế thừa {office_id}", "{successor_id} succeeds {office_id}"),
    RuleFact: (
        "quy tắc {kind} {matches} chuyển văn bản của {office_id} tới {successor_id}",
        "the rule {kind} {matches} sends documents for {office_id} to {successor_id}",
    ),
    GroupFact: ("nhóm {name} ({group_id}) {rule}", "the group {name} ({group_id}) {rule}"),
    MemberFact: ("nhóm {group_id} gồm {office_id}", "the group {group_id} includes {office_id}"),
}
_EXCLUSION: Final = (
    "nhóm {group_id} không gồm {office_id}",
    "the group {group_id} excludes {office_id}",
)
_GAINED, _LOST = ("Thêm: {}", "Added: {}"), ("Chấm dứt: {}", "Ended: {}")
_FROM, _UNTIL = ("từ {:%d/%m/%Y}", "from {:%d/%m/%Y}"), ("đến {:%d/%m/%Y}", "until {:%d/%m/%Y}")
_MORE: Final = ("Danh sách đã được rút gọn.", "This list has been shortened.")


def describe_effect(effect: ChangeEffect, lang: Lang) -> list[str]:
    """Return the first sentences about an effect."""
    sentences = list(islice(_iter_sentences(effect, lang), MAX_SENTENCES + 1))
    if len(sentences) > MAX_SENTENCES:
        sentences[-1] = _MORE[lang == "en"]
    return sentences


def _iter_sentences(effect: ChangeEffect, lang: Lang) -> Iterator[str]:
    yield from (right.text[lang == "en"] for right in effect.rights)
    for difference in effect.differences:
        fact = difference.fact
        is_new = getattr(fact, "office_id", "") in effect.new_office_ids
        is_detail = is_new and isinstance(fact, StandingFact | NameFact | ContactFact)
        is_own_successor = isinstance(fact, SuccessionFact) and fact.successor_id == fact.office_id
        if not (is_detail or is_own_successor):
            yield _describe_difference(effect, difference, lang)


def _describe_difference(effect: ChangeEffect, difference: FactDifference, lang: Lang) -> str:
    fact, index = difference.fact, lang == "en"
    values = structs.asdict(fact)
    for name in values.keys() & {"office_id", "parent_id", "successor_id"}:
        key = values[name] or ""
        record = effect.directory.get_record(key) or effect.after.get_record(key)
        office = get_office_at(record, to_micros(effect.now)) if record else None
        values[name] = f"{office.name} ({office.code})" if office else "–"
    texts = _EXCLUSION if values.get("included") is False else _TEXTS[type(fact)]
    words = texts[index].format(**values).split()
    for text, t in zip((_FROM, _UNTIL), difference.period, strict=True):
        if at := from_micros(t):
            words.append(text[index].format(at.astimezone(VIETNAM_TIMEZONE)))
    return (_GAINED if difference.is_gained else _LOST)[index].format(" ".join(words)) + "."
