"""Repair typing mistakes in forms and settings, and report the ambiguous ones.

This module is used only for files that are not valid TOML or JSON or do not match their type.
"""

from __future__ import annotations

import json
import re
import unicodedata
from collections.abc import Callable, Iterator, Mapping, Set
from contextlib import suppress
from dataclasses import dataclass
from datetime import date, time, timedelta
from difflib import get_close_matches
from typing import Any, Final, Protocol

from msgspec import inspect

from axis.errors import AxisError, Fact
from axis.formats.days import read_day
from axis.formats.numbers import THOUSANDS
from axis.formats.old_fonts import CONVERSIONS, find_conversion, has_foreign_letters, is_unicode
from axis.formats.spelling import comparable
from axis.structs import described

#: The maximum number of characters to parse again. More faulty lines are not typing mistakes.
_PARSED_AGAIN: Final = 4_000_000
_LONGEST_LINE: Final = 2_000  #: longer lines are not repaired

_DOUBLE, _SINGLE = '"“”„‟″«»', "'‘’‚‛′`"
#: A quoted string, with straight or typographic quotes.
_QUOTED: Final = rf"(?:[{_DOUBLE}][^{_DOUBLE}]*[{_DOUBLE}]|[{_SINGLE}][^{_SINGLE}]*[{_SINGLE}])"
_ONE: Final = re.compile(_QUOTED)
_LIST: Final = re.compile(rf"(\[?)\s*({_QUOTED}(?:\s*[,;]\s*{_QUOTED})*)\s*[,;]?\s*(\]?)(\s*#.*)?")
#: A quoted string that itself contains quotes.
_NESTED: Final = re.compile(
    rf"[{_DOUBLE}](.*?)[{_DOUBLE}](\s*#.*)?|[{_SINGLE}](.*?)[{_SINGLE}](\s*#.*)?"
)
#: The first and the last line of a string that spans several lines.
_OPEN: Final = re.compile(rf"(\s*[\w.\-]+\s*[=:]\s*)[{_DOUBLE}]([^{_DOUBLE}]*)")
_END: Final = re.compile(rf"([^{_DOUBLE}=]*)[{_DOUBLE}]\s*")
_MOST_LINES: Final = 10  #: for a string that an editor wrapped
#: Comment markers of older configuration formats, and the code fence of copied text.
_REMARK: Final = re.compile(r"\s*(?:;|//|```)")
_YES: Final = frozenset({"có", "yes", "đúng", "x", "on"})
_NO: Final = frozenset({"không", "no", "sai", "off"})
_BARE: Final = re.compile(rf"[^\[\]{{}}#{_DOUBLE}]+")
_BARE_LIST: Final = re.compile(rf"\[([^\[\]{{}}#{_DOUBLE}{_SINGLE}]+)\]")
_PAIR: Final = re.compile(
    rf"\s*([{_DOUBLE}{_SINGLE}]?)([\w.\-]+)[{_DOUBLE}{_SINGLE}]?\s*[=:]\s*(\S.*)"
)
#: JSON strings, which are kept, and comments and trailing commas, which JSON does not allow.
_BETWEEN: Final = re.compile(r'("(?:[^"\\\n]|\\.)*")|(?<!\S)//[^\n]*|,(?=\s*[}\]])')

#: Addresses contain no comma or space, so one string may safely list several.
_ADDRESS: Final = re.compile(r"[^\s@]+@[^\s@]+|https?://\S+")
#: A date range.
_FROM_TO: Final = re.compile(r"(?:từ\s+)?(\S.*?)\s+(?:-|–|→|đến|to)\s+(\S.*)", re.IGNORECASE)
_MOST_DAYS: Final = 60
#: Invisible spaces and marks that come with text copied from a web page or a chat.
_UNSEEN: Final = str.maketrans(
    {"\u00a0": " ", "\u202f": " "} | dict.fromkeys("\u00ad\u200b\u2060\ufeff")
)
#: Control characters that no document may contain. Word processors use them as line breaks.
_CONTROLS: Final = re.compile("[\0-\x08\x0b\x0c\x0e-\x1f\x7f\u2028\u2029]")


@dataclass(frozen=True, slots=True)
class Problem:
    """An invalid form value, with its error code, message facts and key path."""

    code: str
    facts: dict[str, Fact]
    path: list[str]


class Refuse(Protocol):
    """A callable that creates the error for a problem in a form."""

    def __call__(self, problem: str, **facts: Fact) -> AxisError: ...


def parse_mended(
    text: str, parse: Callable[[str], dict[str, Any]], refuse: Refuse
) -> dict[str, Any]:
    """Parse TOML or JSON, repairing each line at which the parser fails.

    Raises:
        AxisError: the meaning of a line is unclear.
    """
    is_json = text.lstrip().startswith("{")
    is_trimmed = False
    repaired: set[int] = set()
    while True:
        try:
            return parse(text)
        except RecursionError as error:
            raise refuse("form.line", line=1, start="–") from error
        except ValueError as error:
            if is_json and not is_trimmed:
                text, is_trimmed = _BETWEEN.sub(lambda part: part[1] or "", text), True
                continue
            lines = text.split("\n")
            found = re.search(r"\bline (\d+)", str(error))
            last = max((at for at, line in enumerate(lines, 1) if line.strip()), default=1)
            number = int(found[1]) if found else last
            line = lines[number - 1]
            if re.search("overwrite|twice", str(error)):
                raise refuse("form.repeated-key", line=number, key=_start(line)) from error
            new = _mend(line, is_json)
            if new == line and not is_json and (joined := _close(lines, number)):
                new = joined
            is_over_limit = len(repaired) * len(text) > _PARSED_AGAIN
            if new == line or number in repaired or is_over_limit:
                raise refuse("form.line", line=number, start=_start(line)) from error
            repaired.add(number)
            lines[number - 1] = new
            text = "\n".join(lines)


def _close(lines: list[str], number: int) -> str | None:
    """Return a line with its unterminated string joined to the continuation lines below.

    The continuation lines are blanked. If the string does not end below, the missing closing quote
    is added.
    """
    begin = _OPEN.fullmatch(lines[number - 1])
    if begin is None or len(begin[0]) > _LONGEST_LINE:
        return None
    parts = [begin[2].strip()]
    for at in range(number, min(len(lines), number + _MOST_LINES)):
        if end := _END.fullmatch(lines[at]):
            lines[number : at + 1] = [""] * (at + 1 - number)
            return begin[1] + _quote(" ".join([*parts, end[1].strip()]).strip())
        if "=" in lines[at] or not lines[at].strip():
            break
        parts.append(lines[at].strip())
    return begin[1] + _quote(parts[0]) if parts[0] else None


def _start(line: str) -> str:
    """Return only the key of a line, because the rest may be a secret."""
    found = re.match(r"\W*([\w.\-]{1,40})", line)
    return found[1] if found else "–"


def _mend(line: str, is_json: bool) -> str:
    """Return a line with its value in straight quotes, or unchanged if it is ambiguous."""
    if len(line) > _LONGEST_LINE:
        return line
    line = line.translate(_UNSEEN).rstrip()
    if _REMARK.match(line):
        return f"#{line}"
    pair = _PAIR.fullmatch(line)
    if pair is None:
        return _ONE.sub(lambda found: _quote(found[0][1:-1]), line)
    quote, key, value = pair.groups()
    comma = "," if is_json and value.endswith(",") else ""
    new = _mend_value(value.removesuffix(comma))
    if new is None:
        return line
    if is_json:
        return f"{_quote(key)}: {new}{comma}"
    return f"{_quote(key) if quote or not key.isascii() else key} = {new}"


def _mend_value(value: str) -> str | None:
    if (found := _LIST.fullmatch(value)) and bool(found[1]) == bool(found[3]):
        texts = [_quote(text[1:-1]) for text in _ONE.findall(found[2])]
        return f"[{', '.join(texts)}]" if found[1] or len(texts) > 1 else texts[0]
    if found := _LIST.fullmatch(value):  # a list that spans several lines
        return _ONE.sub(lambda text: _quote(text[0][1:-1]), value)
    if found := _NESTED.fullmatch(value):
        return _quote(found[1] if found[1] is not None else found[3])
    if found := _BARE_LIST.fullmatch(value):
        texts = [text.strip() for text in re.split("[,;]", found[1])]
        return f"[{', '.join(_quote(text) for text in texts if text)}]"
    return _quote(value) if _BARE.fullmatch(value) else None


def _quote(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def without_unseen(text: str) -> str:
    """Normalise spaces, compose letters and remove invisible characters."""
    return unicodedata.normalize("NFC", _CONTROLS.sub(" ", text.translate(_UNSEEN)))


def in_unicode(values: Any) -> Any:
    """Convert all strings that use a legacy font encoding or misread UTF-8 to Unicode."""
    texts = "\n".join(_texts(values))
    try:
        name = find_conversion(texts) if has_foreign_letters(texts) else None
    except ValueError:  # text in another language
        name = None
    if name is None:
        return values
    is_mixed = is_unicode(texts)

    def convert(text: str) -> str:
        if text.isascii() or (is_mixed and not has_foreign_letters(text)):
            return text
        try:
            return CONVERSIONS[name](text)
        except ValueError:
            return text

    return _converted(values, convert)


def _texts(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, list | dict):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _texts(item)


def _converted(value: Any, convert: Callable[[str], str]) -> Any:
    match value:
        case dict():
            return {key: _converted(item, convert) for key, item in value.items()}
        case list():
            return [_converted(item, convert) for item in value]
        case str():
            return convert(value)
        case _:
            return value


def shape(values: dict[str, Any], kind: type) -> Any:
    """Coerce values to the field types of a struct where the conversion is unambiguous."""
    return _shape(values, described(kind))


def _shape(value: Any, kind: inspect.Type) -> Any:
    match kind:
        case inspect.UnionType():
            return _shape(value, _member(value, kind))
        case inspect.StructType() if isinstance(value, dict):
            fields = {field.encode_name: field.type for field in kind.fields}
            shaped = {}
            for written, item in value.items():
                key = _key(written, fields.keys() - value.keys())
                if item is None or (item == "" and _is_number(fields.get(key))):
                    continue  # treat the key as absent
                shaped[key] = _shape(item, fields[key]) if key in fields else item
            return shaped
        case inspect.ListType() | inspect.VarTupleType():
            items = value if isinstance(value, list | tuple) else [value] if value != "" else []
            parts = [part for item in items for part in _parts(item, kind.item_type)]
            return [_shape(part, kind.item_type) for part in parts]
        case inspect.DictType() if isinstance(value, dict):
            return {key: _shape(item, kind.value_type) for key, item in value.items()}
        case inspect.DateType() if isinstance(value, str):
            with suppress(ValueError):
                return read_day(value)
            return value
        case inspect.StrType() if isinstance(value, date):
            return value.isoformat().replace("T", " ")
        case inspect.StrType() if isinstance(value, time):
            return value.isoformat()
        case inspect.StrType() if isinstance(value, int) and not isinstance(value, bool):
            return str(value)
        case inspect.IntType() if isinstance(value, str):
            return f"{value} " if THOUSANDS.fullmatch(value) else value.strip()
        case inspect.FloatType() if isinstance(value, str):
            return re.sub(r"^(\d+),(\d{1,2})$", r"\1.\2", value.strip())
        case inspect.BoolType() if isinstance(value, str):
            word = value.strip().lower()
            return True if word in _YES else False if word in _NO else value
        case inspect.LiteralType() if isinstance(value, str):
            return _choice(value, kind) or value
        case _:
            return value


def _parts(item: Any, kind: inspect.Type) -> list[Any]:
    """Split a list item that contains several addresses, dates or date ranges."""
    if not isinstance(item, str):
        return [item]
    parts = [part.strip() for part in re.split("[,;\n]", item) if part.strip()]
    if isinstance(kind, inspect.DateType):
        return [day for part in parts for day in _days_of(part)]
    return parts if len(parts) > 1 and all(map(_ADDRESS.fullmatch, parts)) else [item]


def _days_of(text: str) -> list[str]:
    """Expand a date range such as ``14/02/2026 - 22/02/2026``, leaving other text unchanged."""
    found = _FROM_TO.fullmatch(text)
    if found is None:
        return [text]
    try:
        first, last = (date.fromisoformat(read_day(day)) for day in found.groups())
    except ValueError:
        return [text]
    count = (last - first).days + 1
    if not 0 < count <= _MOST_DAYS:
        return [text]
    return [(first + timedelta(days=after)).isoformat() for after in range(count)]


def _choice(value: str, kind: inspect.Type) -> Any:
    """Return the allowed value that matches a string, such as ``hỏa tốc`` for ``Hoả tốc``."""
    words = kind.values if isinstance(kind, inspect.LiteralType) else ()
    normalized = comparable(value)
    return next((word for word in words if comparable(str(word)) == normalized), None)


def _is_number(kind: inspect.Type | None) -> bool:
    """Return whether a type is numeric or boolean and therefore cannot be empty."""
    if isinstance(kind, inspect.UnionType):
        kind = _member("", kind)
    return isinstance(kind, inspect.IntType | inspect.FloatType | inspect.BoolType)


def _member(value: object, union: inspect.UnionType) -> inspect.Type:
    """Return the member of a union type that best matches a value."""
    kinds = [kind for kind in union.types if not isinstance(kind, inspect.NoneType)]
    is_table = isinstance(value, dict)
    if isinstance(value, str) and (named := [kind for kind in kinds if _choice(value, kind)]):
        return named[0]
    return next(
        (kind for kind in kinds if isinstance(kind, inspect.StructType) == is_table), kinds[0]
    )


def _key(written: str, unused_fields: Set[str]) -> str:
    """Return the field name that matches a key, ignoring case and ``-`` in place of ``_``."""
    key = written.lower().replace("-", "_")
    return key if key in unused_fields else written


def value_at(values: object, path: list[str]) -> object:
    """Return the nested value at a key path, or None if there is none."""
    for name in path:
        if isinstance(values, Mapping):
            values = values.get(name)
        elif isinstance(values, list) and name.isdecimal():
            values = values[int(name)]
        else:
            return None
    return values if path else None


def find_problem(error: str, values: Mapping[str, Any], struct: type, text: str) -> Problem:
    """Convert a msgspec validation error to a form problem with a line number."""
    message, _, place = error.partition(" - at `$")
    path = re.findall(r"\w[\w\-]*", place)
    kind: inspect.Type = described(struct)
    for name in path:
        kind = _inner(kind, name)
    if found := re.match(r"Object (contains unknown|missing required) field `(.+?)`", message):
        key = found[2]
        if isinstance(kind, inspect.UnionType):
            kind = _member({}, kind)
        names = [field.encode_name for field in getattr(kind, "fields", ())]
        path = [*path, key]
        if found[1] == "missing required":
            return Problem("form.missing-key", {"key": ".".join(path)}, path)
        near = get_close_matches(key.lower(), names, n=3) or names
        facts = {"line": _line_of(text, path), "key": key, "expected": ", ".join(near)}
        return Problem("form.unknown-key", facts, path)
    got = value_at(values, path)
    facts = {
        "line": _line_of(text, path),
        "key": ".".join(name for name in path if not name.isdecimal()),
        "expected": _described(kind),
        "got": (str(got)[:60] or '""') if isinstance(got, str | int | float) else "[…]",
    }
    return Problem("form.wrong-value", facts, path)


def _inner(kind: inspect.Type, name: str) -> inspect.Type:
    """Return the type of the named field or item of a container type."""
    if isinstance(kind, inspect.UnionType):
        kind = _member({}, kind)
    if isinstance(kind, inspect.StructType):
        return next((field.type for field in kind.fields if field.encode_name == name), kind)
    if isinstance(kind, inspect.DictType):
        return kind.value_type
    return getattr(kind, "item_type", kind)


def _described(kind: inspect.Type) -> str:
    """Return a language-neutral example of the values that a type accepts."""
    match kind:
        case inspect.UnionType():
            return " | ".join(
                _described(member)
                for member in kind.types
                if not isinstance(member, inspect.NoneType)
            )
        case inspect.IntType() | inspect.FloatType():
            minimum = 0 if kind.ge is None else kind.ge
            return (
                f"{minimum}, {minimum + 1}, {minimum + 2} …"
                if kind.le is None
                else f"{minimum} … {kind.le}"
            )
        case inspect.BoolType():
            return "true | false"
        case inspect.LiteralType():
            return " | ".join(map(str, kind.values))
        case inspect.EnumType():
            return " | ".join(str(member.value) for member in kind.cls)
        case inspect.DateType():
            return '"2026-01-31"'
        case inspect.StrType():
            return f'"{kind.pattern}"' if kind.pattern else '"…"'
        case inspect.ListType() | inspect.VarTupleType():
            return f"[{_described(kind.item_type)}, …]"
        case inspect.StructType():
            return f"{{{', '.join(field.encode_name for field in kind.fields)}}}"
        case _:
            return "…"


def _line_of(text: str, path: list[str]) -> int:
    """Return the approximate line number of the key at a path."""
    at = 0
    for name in path:
        if name.isdecimal():
            continue
        form = rf"(?im)(?:^|[\[{{,.])[\s\[]*[\"']?{re.escape(name)}[\"']?\s*[\].:=]"
        found = re.compile(form).search(text, at)
        if found is None:
            break
        at = found.end()
    return text.count("\n", 0, at) + 1
