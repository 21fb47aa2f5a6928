"""Define the base error class and load the catalogue of error codes.

Each error has a machine-readable code, translated messages and a fault category for the relay.
``errors.toml`` has a row for each code. An error has a class of its own only if the program catches
it. Messages are templates that are filled from ``facts``, which must not contain secrets or any
content of a document except the invalid field.
"""

from __future__ import annotations

import errno
import re
import shlex
import tomllib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from enum import StrEnum
from functools import cache
from pathlib import Path
from typing import Any, Final, Literal

from axis import VIETNAM_TIMEZONE
from axis.addresses import redact_passwords, redact_values
from axis.manual import resolve_manual_references
from axis.plurals import inflect_counts

Lang = Literal["en", "vi"]
Fact = str | int | None


class FaultCategory(StrEnum):
    """The category of an error, which determines who must act to resolve it.

    The relay chooses how to handle a failed package from this category alone.
    """

    INPUT = "input"  #: the package can never be accepted: send a rejection, do not retry
    OUTAGE = "outage"  #: a temporary failure: retry with backoff, then hold and alert
    AXIS = "axis"  #: a bug or a broken invariant: stop and page an operator


@dataclass(frozen=True, slots=True, kw_only=True)
class ErrorLocation:
    """The position of an error in a package."""

    xpath: str | None = None  #: with the local names of the elements, e.g. ``/edXML/edXMLEnvelope``
    line: int | None = None  #: 1 is the first line
    column: int | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ErrorEntry:
    """An entry in the error catalogue, with the messages and properties of one error code."""

    fault: FaultCategory
    en: str
    vi: str
    hint_en: str  #: the next step for the person who reads the error
    hint_vi: str
    rule: str | None = None  #: for errors in a package: the source of the requirement
    verdict: str | None = None  #: for problems of an installation: the severity
    about: str | None = None  #: the fact that identifies the affected object; None: the axis
    retired: bool = False  #: the code is no longer raised, but stored errors may have it

    def text(self, lang: Lang) -> str:
        """Return the message template in the given language."""
        return resolve_manual_references(self.vi if lang == "vi" else self.en)

    def hint(self, lang: Lang) -> str:
        """Return the template of the suggested next step in the given language."""
        return resolve_manual_references(self.hint_vi if lang == "vi" else self.hint_en)


@dataclass(frozen=True, slots=True, kw_only=True)
class Refusal:
    """A serialisable description of an error.

    It can be stored, sent to other processes and translated.
    """

    code: str
    fault: FaultCategory
    facts: Mapping[str, Fact] = field(default_factory=dict)
    place: ErrorLocation | None = None

    def text(self, lang: Lang = "en") -> str:
        """Return the error message in the given language.

        If the error code is unknown to this release, return the code itself.
        """
        entry = self._find_entry()
        if entry is None:
            return self.code
        # A caller does not get the internal details that end a message.
        return re.sub(r"(: –)+$", "", self._fill(entry.text(lang), lang))

    def hint(self, lang: Lang = "en") -> str:
        """Return the suggested next step in the given language."""
        entry = self._find_entry()
        return self._fill(entry.hint(lang), lang) if entry else self.code

    def title(self, lang: Lang = "en") -> str:
        """Return the error message without its variable details.

        The result is used to group and count errors.
        """
        entry = self._find_entry()
        text = entry.text(lang) if entry else self.code
        return _PLACEHOLDER.sub("…", _DETAILS_SEPARATOR.split(text, maxsplit=1)[0])

    def summary(self, lang: Lang = "en") -> str:
        """Return the first clause of the error message, which precedes any technical details."""
        entry = self._find_entry()
        if entry is None:
            return self.code
        return self._fill(_DETAILS_SEPARATOR.split(entry.text(lang), maxsplit=1)[0], lang)

    def details(self, lang: Lang = "en") -> str:
        """Return the part of the error message that follows its summary."""
        return self.text(lang).removeprefix(self.summary(lang)).lstrip(":; ")

    def _fill(self, template: str, lang: Lang) -> str:
        facts = _DisplayFacts(self, lang)

        def fill_command(match: re.Match[str]) -> str:
            name = match[0].strip("{}")
            value = str(self.facts.get(f"{name}:id") or facts[name])
            return value if name in _COMMAND_FACTS or name not in facts else shlex.quote(value)

        # Every second piece is a command, which somebody may paste into a shell.
        return "`".join(
            _PLACEHOLDER.sub(fill_command, piece) if place % 2 else piece.format_map(facts)
            for place, piece in enumerate(inflect_counts(template, self.facts).split("`"))
        )

    def _find_entry(self) -> ErrorEntry | None:
        """Return the catalogue entry for this error.

        A more specific error code in ``facts["problem"]`` takes precedence.
        """
        rows = load_error_catalogue()
        return rows.get(str(self.facts.get("problem"))) or rows.get(self.code)


#: A placeholder in a message template, and the punctuation that introduces the details.
_PLACEHOLDER: Final = re.compile(r"\{\w+\}")
_DETAILS_SEPARATOR: Final = re.compile(r": | \(|; ")
#: The facts that are several words of a command, and never contain a user's text.
_COMMAND_FACTS: Final = frozenset({"command", "end", "names", "process"})


class AxisError(Exception):
    """The base class for all errors that have a code in the error catalogue.

    Args:
        code: a code from the catalogue; a subclass supplies its own.
        place: the position of the error in the package, if it has one.
        facts: the values for the templates, such as ``expected`` and ``got``.
    """

    code: str = "axis.error"

    def __init__(
        self, code: str = "", /, *, place: ErrorLocation | None = None, **facts: Fact
    ) -> None:
        self.code = code or self.code
        entry = load_error_catalogue()[self.code]
        facts = redact_values(facts)
        if entry.rule is not None:
            facts.setdefault("rule", entry.rule)
        super().__init__(self.code, place, facts)
        self.fault = entry.fault
        self.place = place
        self.facts = facts
        if self.code != type(self).code:
            declared: type = type(self)
            self.__class__ = _add_code_class(declared, self.code)

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if "code" in vars(cls):
            _ERROR_CLASSES[cls.code] = cls

    def __reduce__(self) -> tuple[object, ...]:
        """Support pickling so that worker processes can return errors."""
        declared = vars(type(self)).get("_declared_class", type(self))
        return _rebuild_error, (declared, self.code, self.place, self.facts)

    def __str__(self) -> str:
        return f"{self.code}: {self.refusal.text('en')}"

    @property
    def refusal(self) -> Refusal:
        """This error as a serialisable value."""
        return Refusal(code=self.code, fault=self.fault, facts=self.facts, place=self.place)

    def describe_cause(self) -> dict[str, Any]:
        """Return the template values for quoting this error in another error's message.

        The other message refers to them as ``{cause}`` and ``{next}``.
        """
        refusal = self.refusal
        return {
            "cause_code": str(self.facts.get("problem") or self.code),
            "cause_en": refusal.text("en"),
            "cause_vi": refusal.text("vi"),
            "next_en": refusal.hint("en"),
            "next_vi": refusal.hint("vi"),
        }


#: The error classes that define their own code, by code.
_ERROR_CLASSES: Final[dict[str, type[AxisError]]] = {}
_CATALOGUE_FILES: Final = [Path(__file__).with_name("errors.toml")]
#: The line that starts an entry in a catalogue file, such as ``["access.denied"]``.
_TABLE_HEADER: Final = re.compile(r"""\n[ \t]*\[ *["']?([^"'\]\s]+)["']? *\]""")


class _ErrorCatalogue(Mapping[str, ErrorEntry]):
    """The catalogue entries by code. Each entry is parsed when it is first read.

    A command needs only a few entries, and parsing all of them would slow it down noticeably.
    """

    def __init__(self, tables: Mapping[str, str]) -> None:
        self._tables = tables
        self._entries: dict[str, ErrorEntry] = {}

    def __getitem__(self, code: str) -> ErrorEntry:
        if code not in self._entries:
            row = tomllib.loads(self._tables[code])
            self._entries[code] = ErrorEntry(**{**row, "fault": FaultCategory(row["fault"])})
        return self._entries[code]

    def __iter__(self) -> Iterator[str]:
        return iter(sorted(self._tables))

    def __len__(self) -> int:
        return len(self._tables)


@cache
def load_error_catalogue() -> Mapping[str, ErrorEntry]:
    """Return the catalogue entries of all error codes."""
    tables: dict[str, str] = {}
    for file in _CATALOGUE_FILES:
        _, *parts = _TABLE_HEADER.split("\n" + file.read_text(encoding="utf-8"))
        tables.update(zip(parts[::2], parts[1::2], strict=True))
    return _ErrorCatalogue(tables)


def register_error_catalogue(file: Path) -> None:
    """Add a protocol's error codes to the catalogue from a TOML file.

    The file has the same format as ``errors.toml``.
    """
    _CATALOGUE_FILES.append(file)
    load_error_catalogue.cache_clear()


@cache
def get_error_class(code: str) -> type[AxisError]:
    """Return an exception class that catches all errors with the given code.

    It stands in for an exception class from an older release.
    """
    error_class: type[AxisError] = type(AxisError.__name__, (AxisError,), {})
    error_class.code = code
    return error_class


@cache
def _add_code_class(declared: type[AxisError], code: str) -> type[AxisError]:
    """Return a subclass of an exception class that can also be caught by its error code.

    The subclass inherits from both ``declared`` and the result of :func:`get_error_class`.
    """
    bases = (get_error_class(code),) if declared is AxisError else (declared, get_error_class(code))
    return type(
        declared.__name__, bases, {"_declared_class": declared, "__module__": declared.__module__}
    )


def refusal_to_error(refusal: Refusal) -> AxisError:
    """Convert a serialised error back to an exception.

    An unknown error code results in an internal error.
    """
    if refusal.code not in load_error_catalogue():
        return AxisError(got=refusal.code)
    return _rebuild_error(
        _ERROR_CLASSES.get(refusal.code, AxisError), refusal.code, refusal.place, refusal.facts
    )


def _rebuild_error(
    cls: type[AxisError], code: str, place: ErrorLocation | None, facts: Mapping[str, Fact]
) -> AxisError:
    error = cls.__new__(cls)
    AxisError.__init__(error, code, place=place, **facts)
    return error


_MAX_CAUSES: Final = 8  #: libraries wrap the operating system's error several times
_TIMED_OUT: Final = "timed out waiting for a response"
_CLOSED: Final = "the server closed the connection without a complete response"
#: The reasons for network errors. Classes are given by name to avoid importing their libraries.
_NETWORK_REASONS: Final[Mapping[str, str]] = {
    "ConnectionRefusedError": "no server accepts connections at this address and port",
    "gaierror": "the host name could not be resolved",
    "TimeoutError": _TIMED_OUT,
    "TimeoutException": _TIMED_OUT,
    "ConnectionError": _CLOSED,
    "IncompleteRead": _CLOSED,
    "SSLEOFError": _CLOSED,
    "BadStatusLine": "the server did not respond with HTTP",
    "InvalidURL": "the URL is not valid",
    "UnsupportedProtocol": "only http and https URLs are allowed",
}


def describe_io_error(error: BaseException) -> str:
    """Return the ``reason`` for a failed network or file operation, without a library's jargon.

    Common causes get a text that ``error_details.toml`` translates. Others keep their own message.
    """
    cause = error
    for _ in range(_MAX_CAUSES):
        if reason := _find_network_reason(cause):
            return reason
        if isinstance(cause, BaseExceptionGroup):  # one error for each address of a host
            cause = cause.exceptions[0]
        else:
            cause = cause.__cause__ or cause.__context__ or cause
    reason = getattr(error, "strerror", None) or str(error) or type(error).__name__
    return redact_passwords(reason)[:300]


def _find_network_reason(error: BaseException) -> str | None:
    if problem := getattr(error, "verify_message", None):
        return f"the server's TLS certificate was not accepted ({problem.rstrip('.')})"
    if getattr(error, "reason", None) in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return "the server does not use TLS on this port"
    if getattr(error, "errno", None) in (errno.ENETUNREACH, errno.EHOSTUNREACH):
        return "there is no network route to the server"
    if type(error).__name__ == "RemoteProtocolError":  # of httpx, with one class for all causes
        if "illegal header line" in str(error):
            return "the server sent a header that is not valid HTTP"
        is_closed = re.search("closed connection|disconnected", str(error))
        return _CLOSED if is_closed else _NETWORK_REASONS["BadStatusLine"]
    return next(filter(None, (_NETWORK_REASONS.get(c.__name__) for c in type(error).__mro__)), None)


class _DisplayFacts(dict[str, Fact]):
    """The values for an error message template, formatted for display.

    Times are shown in Vietnam's time zone, empty values are named, and English details are
    translated. The facts of the refusal do not change.
    """

    def __init__(self, refusal: Refusal, lang: Lang) -> None:
        super().__init__(refusal.facts)
        self.code = refusal.code
        self.lang = lang

    def __getitem__(self, key: str) -> Fact:
        value = super().__getitem__(key)
        if key not in self:
            return value
        if value is None or value == "":
            return "" if key in _OPTIONAL_FACTS else _EMPTY_LABELS[self.lang]
        if value == "–":  # how an error records that there is no such value
            return _ABSENT_LABELS[self.lang]
        if key in _TIMESTAMP_FACTS:
            return format_vietnam_time(value, self.lang)
        if self.lang == "vi" and key in ("hours", "usual"):
            return str(value).replace(".", ",")
        if self.lang == "vi" and isinstance(value, str):
            return translate_detail(self.code, key, value)
        return value

    def __missing__(self, key: str) -> str:
        """Return the translated value for a placeholder, or a dash if there is none.

        An error that was recorded by an older release may lack the value.
        """
        return str(self.get(f"{key}_{self.lang}", "–"))


@cache
def load_detail_translations() -> Mapping[str, Mapping[str, str]]:
    """Return the sections of ``error_details.toml``, each with its longest patterns first."""
    text = Path(__file__).with_name("error_details.toml").read_text(encoding="utf-8")
    return {
        name: dict(sorted(section.items(), key=lambda row: -len(row[0])))
        for name, section in tomllib.loads(text).items()
    }


def translate_detail(code: str, fact: str, text: str) -> str:
    """Return the Vietnamese for the English value of a fact, or the value if there is none."""
    sections = load_detail_translations()
    for name in (f"{code}:{fact}", fact):
        for pattern, vietnamese in sections.get(name, {}).items():
            if (values := _match_pattern(pattern, text)) is not None:
                return vietnamese.format(*values)
    return text


def _match_pattern(pattern: str, text: str) -> list[str] | None:
    """Return the parts of a text that correspond to each ``{}``, or None if it does not match.

    The text may be untrusted, so the search never backtracks.
    """
    if "{}" not in pattern:
        return [] if pattern == text else None
    first, *separators, last = pattern.split("{}")
    if not text.startswith(first) or not text.endswith(last, len(first)):
        return None
    rest = text[len(first) : len(text) - len(last)]
    values = []
    for separator in separators:
        value, found, rest = rest.partition(separator)
        if not found:
            return None
        values.append(value)
    return [*values, rest]


_EMPTY_LABELS: Final = {"en": "(empty)", "vi": "(trống)"}
_ABSENT_LABELS: Final = {"en": "(none)", "vi": "(không có)"}
#: Facts that are shown as nothing when empty: a server's log after a message.
_OPTIONAL_FACTS: Final = frozenset({"log"})
#: Facts that hold timestamps. The axis writes them itself; they never come from a document.
_TIMESTAMP_FACTS: Final = frozenset(
    {"at", "now", "seen", "since", "until", "closed_at", "signed_at", "start"}
)


def format_vietnam_time(value: Fact, lang: Lang) -> Fact:
    """Format an ISO 8601 timestamp in Vietnam time.

    Other values, including timestamps without an offset, are returned unchanged.
    """
    try:
        at = datetime.fromisoformat(str(value))
        if at.tzinfo is None:
            return value
        at = at.astimezone(VIETNAM_TIMEZONE)
    except (ValueError, OverflowError):
        return value
    return f"{at:%H:%M %d/%m/%Y} giờ Việt Nam" if lang == "vi" else f"{at:%Y-%m-%d %H:%M} UTC+7"
