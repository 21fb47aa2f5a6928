"""The base of all errors: a code for machines, texts for people, and a fault for the relay.

``errors.toml`` has a row for each code. An error has a class of its own only where the program
catches it. Texts are templates over ``facts``, which must not contain secrets or any content of a
document except the invalid field.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from enum import StrEnum
from functools import cache
from pathlib import Path
from typing import Any, Final, Literal

Lang = Literal["en", "vi"]
Fact = str | int | None


class Fault(StrEnum):
    """Who must act before the package can be accepted; the relay branches only on this."""

    INPUT = "input"  #: these bytes can never pass: send a rejection, do not retry
    OUTAGE = "outage"  #: cannot tell yet: retry with backoff, then hold and alert
    AXIS = "axis"  #: our bug or a broken invariant: stop and page


@dataclass(frozen=True, slots=True, kw_only=True)
class Place:
    """The position of an error in a package."""

    xpath: str | None = None  #: with the local names of the elements, e.g. ``/edXML/edXMLEnvelope``
    line: int | None = None  #: 1 is the first line
    column: int | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ErrorEntry:
    """What the catalogue says about a code."""

    fault: Fault
    en: str
    vi: str
    hint_en: str  #: the next step for the person who reads the error
    hint_vi: str
    rule: str | None = None  #: for errors in a package: the source of the requirement
    verdict: str | None = None  #: for problems of an installation: how bad they are
    about: str | None = None  #: the fact that identifies the affected thing; None: the axis

    def text(self, lang: Lang) -> str:
        """Return the template of the text."""
        return self.vi if lang == "vi" else self.en

    def hint(self, lang: Lang) -> str:
        """Return the template of the next step."""
        return self.hint_vi if lang == "vi" else self.hint_en


@dataclass(frozen=True, slots=True, kw_only=True)
class Refusal:
    """An error as a value, which can be stored, sent to other processes and translated."""

    code: str
    fault: Fault
    facts: Mapping[str, Fact] = field(default_factory=dict)
    place: Place | None = None

    def text(self, lang: Lang = "en") -> str:
        """Return the text for people; an unknown code, from a newer version, is returned itself."""
        entry = self._entry()
        return entry.text(lang).format_map(_Spoken(self.facts, lang)) if entry else self.code

    def hint(self, lang: Lang = "en") -> str:
        """Return the next step for the person who reads the error."""
        entry = self._entry()
        return entry.hint(lang).format_map(_Spoken(self.facts, lang)) if entry else self.code

    def title(self, lang: Lang = "en") -> str:
        """Return the text without what differs from case to case, for lists that count them."""
        entry = self._entry()
        text = entry.text(lang) if entry else self.code
        return _FACT.sub("…", _DETAILS.split(text, maxsplit=1)[0])

    def _entry(self) -> ErrorEntry | None:
        """Return the row with the texts; the fact ``problem`` names a more exact one."""
        rows = catalogue()
        return rows.get(str(self.facts.get("problem"))) or rows.get(self.code)


#: In the template of a text: a fact, and where the details begin.
_FACT: Final = re.compile(r"\{\w+\}")
_DETAILS: Final = re.compile(r": | \(|; ")


class AxisError(Exception):
    """An error with a code of the catalogue; the base of the classes for those that are caught.

    Args:
        code: a code of the catalogue; a class has its own.
        place: the position of the error in the package, if it has one.
        facts: the values for the templates, such as ``expected`` and ``got``.
    """

    code: str = "axis.error"

    def __init__(self, code: str = "", /, *, place: Place | None = None, **facts: Fact) -> None:
        self.code = code or self.code
        entry = catalogue()[self.code]
        if entry.rule is not None:
            facts.setdefault("rule", entry.rule)
        super().__init__(self.code, place, facts)
        self.fault = entry.fault
        self.place = place
        self.facts = facts

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if "code" in vars(cls):
            _CLASSES[cls.code] = cls

    def __reduce__(self) -> tuple[object, ...]:
        """Support pickling, for errors from worker processes."""
        return _rebuild, (type(self), self.code, self.place, self.facts)

    def __str__(self) -> str:
        return f"{self.code}: {self.refusal.text('en')}"

    @property
    def refusal(self) -> Refusal:
        """This error as a value."""
        return Refusal(code=self.code, fault=self.fault, facts=self.facts, place=self.place)

    def describe_cause(self) -> dict[str, Any]:
        """Return facts with which another error quotes this one as ``{cause}`` and ``{next}``."""
        refusal = self.refusal
        return {
            "cause_code": str(self.facts.get("problem") or self.code),
            "cause_en": refusal.text("en"),
            "cause_vi": refusal.text("vi"),
            "next_en": refusal.hint("en"),
            "next_vi": refusal.hint("vi"),
        }


#: The classes that have a code of their own.
_CLASSES: Final[dict[str, type[AxisError]]] = {}
_FILES: Final = [Path(__file__).with_name("errors.toml")]


@cache
def catalogue() -> Mapping[str, ErrorEntry]:
    """Return what is known about every code."""
    rows: dict[str, Any] = {}
    for file in _FILES:
        rows |= tomllib.loads(file.read_text(encoding="utf-8"))
    return {
        code: ErrorEntry(**{**row, "fault": Fault(row["fault"])})
        for code, row in sorted(rows.items())
    }


def add_catalogue(file: Path) -> None:
    """Add the codes of a protocol, in the form of ``errors.toml``."""
    _FILES.append(file)
    catalogue.cache_clear()


def error_of(refusal: Refusal) -> AxisError:
    """Convert a refusal to an exception; an unknown code gives an internal error."""
    if refusal.code not in catalogue():
        return AxisError(got=refusal.code)
    return _rebuild(
        _CLASSES.get(refusal.code, AxisError), refusal.code, refusal.place, refusal.facts
    )


def _rebuild(
    cls: type[AxisError], code: str, place: Place | None, facts: Mapping[str, Fact]
) -> AxisError:
    error = cls.__new__(cls)
    AxisError.__init__(error, code, place=place, **facts)
    return error


class _Spoken(dict[str, Fact]):
    """The facts as people read them: instants in Vietnam's time, missing ones as a dash."""

    def __init__(self, facts: Mapping[str, Fact], lang: Lang) -> None:
        super().__init__(facts)
        self.lang = lang

    def __getitem__(self, key: str) -> Fact:
        value = super().__getitem__(key)
        return in_vietnam(value, self.lang) if key in _INSTANTS else value

    def __missing__(self, key: str) -> str:
        """Return the fact in this language, or a dash if an older version did not record it."""
        return str(self.get(f"{key}_{self.lang}", "–"))


#: Facts that the axis writes itself, never text of a document.
_INSTANTS: Final = frozenset(
    {"at", "now", "seen", "since", "until", "closed_at", "signed_at", "start"}
)
_VIETNAM: Final = timezone(timedelta(hours=7))


def in_vietnam(value: Fact, lang: Lang) -> Fact:
    """Return an ISO 8601 instant with an offset in Vietnam's time; other values unchanged."""
    try:
        at = datetime.fromisoformat(str(value))
        if at.tzinfo is None:
            return value
        at = at.astimezone(_VIETNAM)
    except (ValueError, OverflowError):
        return value
    return f"{at:%H:%M %d/%m/%Y} giờ Việt Nam" if lang == "vi" else f"{at:%Y-%m-%d %H:%M} UTC+7"
