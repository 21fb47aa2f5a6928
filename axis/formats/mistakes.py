"""Repair typing mistakes in forms and settings, and report the ambiguous ones.

Valid settings files in ASCII do not need this module, so most commands do not import it.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping, Set
from contextlib import suppress
from dataclasses import dataclass
from datetime import date, time, timedelta
from difflib import get_close_matches
from typing import Any, Final, Protocol

from msgspec import inspect

from axis.errors import AxisError, Fact
from axis.formats.days import normalize_date
from axis.formats.form_text import CONTROL_CHARS, INVISIBLE_CHARS, Repair
from axis.formats.numbers import DOTTED_THOUSANDS
from axis.formats.spelling import to_comparison_key
from axis.structs import get_type_info

#: The maximum number of characters to parse again. More faulty lines are not typing mistakes.
_MAX_REPARSED_CHARS: Final = 4_000_000
_MAX_LINE_CHARS: Final = 2_000  #: longer lines are not repaired

_DOUBLE_QUOTES, _SINGLE_QUOTES = '"“”„‟″«»', "'‘’‚‛′`"
#: A quoted string, with straight or typographic quotes.
_QUOTED_PATTERN: Final = (
    rf"(?:[{_DOUBLE_QUOTES}][^{_DOUBLE_QUOTES}]*[{_DOUBLE_QUOTES}]|[{_SINGLE_QUOTES}"
    rf"][^{_SINGLE_QUOTES}]*[{_SINGLE_QUOTES}])"
)
_QUOTED_STRING: Final = re.compile(_QUOTED_PATTERN)
_QUOTED_LIST: Final = re.compile(
    rf"(\[?)\s*({_QUOTED_PATTERN}(?:\s*[,;]\s*{_QUOTED_PATTERN})*)\s*[,;]?\s*(\]?)(\s*#.*)?"
)
#: A quoted string that itself contains quotes.
_NESTED_QUOTES: Final = re.compile(
    rf"[{_DOUBLE_QUOTES}](.*)[{_DOUBLE_QUOTES}](\s*#.*)?|[{_SINGLE_QUOTES}](.*)[{_SINGLE_QUOTES}](\s*#.*)?"
)
#: The first and the last line of a string that spans several lines.
_UNTERMINATED_STRING: Final = re.compile(
    rf"(\s*[\w.\-]+\s*[=:]\s*)[{_DOUBLE_QUOTES}]([^{_DOUBLE_QUOTES}]*)"
)
_STRING_END: Final = re.compile(rf"([^{_DOUBLE_QUOTES}=]*)[{_DOUBLE_QUOTES}]\s*")
_MAX_WRAPPED_LINES: Final = 10  #: for a string that an editor wrapped
#: Comment markers of older configuration formats, and the code fence of copied text.
_COMMENT_START: Final = re.compile(r"\s*(?:;|//|```)")
_TRUE_WORDS: Final = frozenset({"có", "yes", "đúng", "x", "on"})
_FALSE_WORDS: Final = frozenset({"không", "no", "sai", "off"})
_UNQUOTED_VALUE: Final = re.compile(rf"[^\[\]{{}}#{_DOUBLE_QUOTES}]+")
_UNQUOTED_LIST: Final = re.compile(rf"\[([^\[\]{{}}#{_DOUBLE_QUOTES}{_SINGLE_QUOTES}]+)\]")
_KEY_VALUE_PAIR: Final = re.compile(
    rf"\s*([{_DOUBLE_QUOTES}{_SINGLE_QUOTES}]?)([\w.\-]+)[{_DOUBLE_QUOTES}{_SINGLE_QUOTES}]?\s*[=:]\s*(\S.*)"
)
#: JSON strings, which are kept, and comments and trailing commas, which JSON does not allow.
_JSON_EXTENSIONS: Final = re.compile(r'("(?:[^"\\\n]|\\.)*"?)|(?<!\S)//[^\n]*|,(?=\s*[}\]])')

#: Addresses contain no comma or space, so one string may safely list several.
_ADDRESS: Final = re.compile(r"[^\s@]+@[^\s@]+|https?://\S+")
#: A date range.
_DATE_RANGE: Final = re.compile(
    r"(?:từ\s+)?(\S.*?)(?<!\s)\s+(?:-|–|→|đến|to)\s+(\S.*)", re.IGNORECASE
)
_MAX_RANGE_DAYS: Final = 60


@dataclass(frozen=True, slots=True)
class FormProblem:
    """An invalid form value, with its error code, message parameters and key path."""

    code: str
    facts: dict[str, Fact]
    path: list[str]


class FormErrorFactory(Protocol):
    """A callable that creates the error for a problem in a form."""

    def __call__(self, problem: str, **facts: Fact) -> AxisError: ...


def parse_with_repairs(
    text: str,
    parse: Callable[[str], dict[str, Any]],
    refuse: FormErrorFactory,
    repairs: list[Repair] | None = None,
) -> dict[str, Any]:
    """Parse TOML or JSON, trying to repair each line that has a syntax error.

    The repaired lines are appended to ``repairs``.

    Raises:
        AxisError: the meaning of a line is unclear.
    """
    is_json = text.lstrip().startswith("{")
    is_trimmed = False
    repaired: set[tuple[int, bool]] = set()
    while True:
        try:
            return parse(text)
        except RecursionError as error:
            raise refuse("form.line", line=1, start="–") from error
        except ValueError as error:
            if is_json and not is_trimmed:
                text, is_trimmed = _JSON_EXTENSIONS.sub(lambda part: part[1] or "", text), True
                continue
            lines = text.split("\n")
            found = re.search(r"\bline (\d+)", str(error))
            last = max((at for at, line in enumerate(lines, 1) if line.strip()), default=1)
            number = int(found[1]) if found else last
            line = lines[number - 1]
            if re.search("overwrite|twice", str(error)):
                raise refuse("form.repeated-key", line=number, key=_extract_key(line)) from error
            new, controls = CONTROL_CHARS.subn(" ", line)
            new, attempt = new if controls else _repair_line(line, is_json), (number, controls > 0)
            if new == line and not is_json and (joined := _close_open_string(lines, number)):
                new = joined
            is_over_limit = len(repaired) * len(text) > _MAX_REPARSED_CHARS
            if new == line or attempt in repaired or is_over_limit:
                raise refuse("form.line", line=number, start=_extract_key(line)) from error
            repaired.add(attempt)
            if repairs is not None:
                repairs.append(Repair(_extract_key(line), line.strip(), new.strip()))
            lines[number - 1] = new
            text = "\n".join(lines)


def _close_open_string(lines: list[str], number: int) -> str | None:
    """Join a line that has an unterminated string with its continuation lines.

    The continuation lines are blanked. If the string does not end below, the missing closing quote
    is added.
    """
    begin = _UNTERMINATED_STRING.fullmatch(lines[number - 1])
    if begin is None or len(begin[0]) > _MAX_LINE_CHARS:
        return None
    parts = [begin[2].strip()]
    for at in range(number, min(len(lines), number + _MAX_WRAPPED_LINES)):
        if end := _STRING_END.fullmatch(lines[at]):
            lines[number : at + 1] = [""] * (at + 1 - number)
            return begin[1] + _quote_string(" ".join([*parts, end[1].strip()]).strip())
        if "=" in lines[at] or not lines[at].strip():
            break
        parts.append(lines[at].strip())
    return begin[1] + _quote_string(parts[0]) if parts[0] else None


def _extract_key(line: str) -> str:
    """Return the key of a settings line, omitting the value because it may be secret."""
    found = re.match(r"\W*([\w.\-]{1,40})", line)
    return found[1] if found else "–"


def _repair_line(line: str, is_json: bool) -> str:
    """Put the value of a settings line in straight quotes.

    An ambiguous line is returned unchanged.
    """
    if len(line) > _MAX_LINE_CHARS:
        return line
    # The soft hyphen is a letter in TCVN3.
    line = line.translate({**INVISIBLE_CHARS, 0xAD: 0xAD}).rstrip()
    if _COMMENT_START.match(line):
        return f"#{line}"
    pair = _KEY_VALUE_PAIR.fullmatch(line)
    if pair is None:
        return _QUOTED_STRING.sub(lambda found: _quote_string(found[0][1:-1]), line)
    quote, key, value = pair.groups()
    comma = "," if is_json and value.endswith(",") else ""
    new = _repair_value(value.removesuffix(comma))
    if new is None:
        return line
    if is_json:
        return f"{_quote_string(key)}: {new}{comma}"
    return f"{_quote_string(key) if quote or not key.isascii() else key} = {new}"


def _repair_value(value: str) -> str | None:
    if (found := _QUOTED_LIST.fullmatch(value)) and bool(found[1]) == bool(found[3]):
        texts = [_quote_string(text[1:-1]) for text in _QUOTED_STRING.findall(found[2])]
        return f"[{', '.join(texts)}]" if found[1] or len(texts) > 1 else texts[0]
    if found := _QUOTED_LIST.fullmatch(value):  # a list that spans several lines
        return _QUOTED_STRING.sub(lambda text: _quote_string(text[0][1:-1]), value)
    if found := _NESTED_QUOTES.fullmatch(value):
        return _quote_string(found[1] if found[1] is not None else found[3])
    if found := _UNQUOTED_LIST.fullmatch(value):
        texts = [text.strip() for text in re.split("[,;]", found[1])]
        return f"[{', '.join(_quote_string(text) for text in texts if text)}]"
    return _quote_string(value) if _UNQUOTED_VALUE.fullmatch(value) else None


def _quote_string(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def coerce_values(values: dict[str, Any], kind: type) -> Any:
    """Coerce values to the field types of a struct where the conversion is unambiguous."""
    return _coerce_value(values, get_type_info(kind))


def _coerce_value(value: Any, kind: inspect.Type) -> Any:
    match kind:
        case inspect.UnionType():
            return _coerce_value(value, _select_union_member(value, kind))
        case inspect.StructType() if isinstance(value, dict):
            fields = {field.encode_name: field.type for field in kind.fields}
            shaped, unused = {}, fields.keys() - value.keys()
            for written, item in value.items():
                key = match_field_name(written, unused)
                if item is None or (item == "" and _is_number_or_bool(fields.get(key))):
                    continue  # treat the key as absent
                shaped[key] = _coerce_value(item, fields[key]) if key in fields else item
            return shaped
        case inspect.ListType() | inspect.VarTupleType():
            items = value if isinstance(value, list | tuple) else [value] if value != "" else []
            parts = [part for item in items for part in _split_list_item(item, kind)]
            return [_coerce_value(part, kind.item_type) for part in parts]
        case inspect.DictType() if isinstance(value, dict):
            return {key: _coerce_value(item, kind.value_type) for key, item in value.items()}
        case inspect.DateType() if isinstance(value, str):
            with suppress(ValueError):
                return normalize_date(value)
            return value
        case inspect.StrType() if isinstance(value, date):
            return value.isoformat().replace("T", " ")
        case inspect.StrType() if isinstance(value, time):
            return value.isoformat()
        case inspect.StrType() if isinstance(value, int) and not isinstance(value, bool):
            return str(value)
        case inspect.IntType() if isinstance(value, str):
            return f"{value} " if DOTTED_THOUSANDS.fullmatch(value) else value.strip()
        case inspect.FloatType() if isinstance(value, str):
            return re.sub(r"^(\d+),(\d{1,2})$", r"\1.\2", value.strip())
        case inspect.BoolType() if isinstance(value, str):
            word = value.strip().lower()
            return True if word in _TRUE_WORDS else False if word in _FALSE_WORDS else value
        case inspect.LiteralType() if isinstance(value, str):
            return _match_choice(value, kind) or value
        case _:
            return value


def _split_list_item(item: Any, kind: inspect.ListType | inspect.VarTupleType) -> list[Any]:
    """Split an item of a setting that contains several addresses, choices, numbers or dates."""
    if not isinstance(item, str) or isinstance(kind, inspect.ListType):  # settings are tuples
        return [item]
    parts = [part.strip() for part in re.split("[,;\n]", item) if part.strip()]
    if isinstance(kind.item_type, inspect.DateType):
        return [day for part in parts for day in _expand_date_range(part)]
    if isinstance(kind.item_type, inspect.LiteralType | inspect.IntType):
        return parts or [item]
    return parts if len(parts) > 1 and all(map(_ADDRESS.fullmatch, parts)) else [item]


def _expand_date_range(text: str) -> list[str]:
    """Expand a date range such as ``14/02/2026 - 22/02/2026``, leaving other text unchanged."""
    found = _DATE_RANGE.fullmatch(text)
    if found is None:
        return [text]
    try:
        first, last = (date.fromisoformat(normalize_date(day)) for day in found.groups())
    except ValueError:
        return [text]
    count = (last - first).days + 1
    if not 0 < count <= _MAX_RANGE_DAYS:
        return [text]
    return [(first + timedelta(days=after)).isoformat() for after in range(count)]


def _match_choice(value: str, kind: inspect.Type) -> Any:
    """Return the allowed value that matches a string, ignoring case and tone placement.

    For example, ``Hoả tốc`` matches ``hỏa tốc``.
    """
    words = kind.values if isinstance(kind, inspect.LiteralType) else ()
    normalized = to_comparison_key(value)
    return next((word for word in words if to_comparison_key(str(word)) == normalized), None)


def _is_number_or_bool(kind: inspect.Type | None) -> bool:
    """Return whether a type is numeric or boolean.

    Values of these types cannot be empty.
    """
    if isinstance(kind, inspect.UnionType):
        kind = _select_union_member("", kind)
    return isinstance(kind, inspect.IntType | inspect.FloatType | inspect.BoolType)


def _select_union_member(value: object, union: inspect.UnionType) -> inspect.Type:
    """Return the member of a union type that best matches a value."""
    kinds = [kind for kind in union.types if not isinstance(kind, inspect.NoneType)]
    is_table = isinstance(value, dict)
    if isinstance(value, str) and (named := [kind for kind in kinds if _match_choice(value, kind)]):
        return named[0]
    return next(
        (kind for kind in kinds if isinstance(kind, inspect.StructType) == is_table), kinds[0]
    )


def match_field_name(written: str, unused_fields: Set[str]) -> str:
    """Return the field name that matches a key, such as ``due_date`` for ``dueDate``."""
    key = re.sub("[-_]", "", written.lower())
    return next((name for name in unused_fields if name.replace("_", "") == key), written)


def get_nested_value(values: object, path: list[str]) -> object:
    """Return the nested value at a key path, or None if there is none."""
    for name in path:
        if isinstance(values, Mapping):
            values = values.get(name)
        elif isinstance(values, list) and name.isdecimal():
            values = values[int(name)]
        else:
            return None
    return values if path else None


def explain_validation_error(
    error: str, values: Mapping[str, Any], struct: type, text: str
) -> FormProblem:
    """Convert a msgspec validation error to a form problem with a line number."""
    message, _, place = error.partition(" - at `$")
    path = re.findall(r"\w[\w\-]*", place)
    kind: inspect.Type = get_type_info(struct)
    for name in path:
        kind = _get_inner_type(kind, name)
    if found := re.match(r"Object (contains unknown|missing required) field `(.+?)`", message):
        key = found[2]
        if isinstance(kind, inspect.UnionType):
            kind = _select_union_member({}, kind)
        names = [field.encode_name for field in getattr(kind, "fields", ())]
        path = [*path, key]
        if found[1] == "missing required":
            return FormProblem("form.missing-key", {"key": ".".join(path)}, path)
        near = get_close_matches(key.lower(), names, n=3) or names
        facts = {"line": _find_key_line(text, path), "key": key, "expected": ", ".join(near)}
        return FormProblem("form.unknown-key", facts, path)
    got = get_nested_value(values, path)
    facts = {
        "line": _find_key_line(text, path),
        "key": ".".join(name for name in path if not name.isdecimal()),
        "expected": _describe_type(kind),
        "got": (str(got)[:60] or '""') if isinstance(got, str | int | float) else "[…]",
    }
    return FormProblem("form.wrong-value", facts, path)


def _get_inner_type(kind: inspect.Type, name: str) -> inspect.Type:
    """Return the type of a field or item within a container type."""
    if isinstance(kind, inspect.UnionType):
        kind = _select_union_member({}, kind)
    if isinstance(kind, inspect.StructType):
        return next((field.type for field in kind.fields if field.encode_name == name), kind)
    if isinstance(kind, inspect.DictType):
        return kind.value_type
    return getattr(kind, "item_type", kind)


def _describe_type(kind: inspect.Type) -> str:
    """Return a language-neutral example of the values that a type accepts."""
    match kind:
        case inspect.UnionType():
            return " | ".join(
                _describe_type(member)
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
            return f"[{_describe_type(kind.item_type)}, …]"
        case inspect.StructType():
            return f"{{{', '.join(field.encode_name for field in kind.fields)}}}"
        case _:
            return "…"


def _find_key_line(text: str, path: list[str]) -> int:
    """Return the approximate line number at which a nested key is defined."""
    at = 0
    for name in path:
        if name.isdecimal():
            continue
        form = rf"(?im)(?:^|[\[{{,.])[\s\[]{{0,99}}[\"']?{re.escape(name)}[\"']?\s*[\].:=]"
        found = re.compile(form).search(text, at)
        if found is None:
            break
        at = found.end()
    return text.count("\n", 0, at) + 1
