"""Read hand-edited forms and settings files in TOML or JSON.

Unambiguous deviations are tolerated: any Unicode encoding and Windows-1258, typographic or missing
quotes, a number in place of a string, and a single value in place of a list. The text of valid JSON
is never converted. Any other file is refused with a line number and a message that requires no
knowledge of TOML.
"""

from __future__ import annotations

import codecs
import json
import re
import tomllib
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec

from axis.errors import AxisError, Fact, load_error_catalogue
from axis.formats.file_types import detect_file_type
from axis.formats.numbers import DOTTED_THOUSANDS
from axis.structs import prepare_struct_type

if TYPE_CHECKING:
    from axis.formats.form_text import Repair

T = TypeVar("T")

MAX_FORM_BYTES: Final = 1024 * 1024  #: the maximum size of a form or settings file
#: One value may list thousands of offices, so the limits of single fields apply only later.
MAX_VALUE_CHARS: Final = 128 * 1024
_MAX_VALUES: Final = 50_000
_MAX_DEPTH: Final = 16
#: A quoted Windows path, whose backslashes TOML and JSON would treat as escapes. Comment lines
#: match without groups, so that they stay unchanged.
_WINDOWS_PATH: Final = re.compile(
    r'(?m)^[ \t]*#.*|([=:\[{,]\s*)"((?:[A-Za-z]:|\\\\[\w.\-]+)\\(?!\\)[^"\n]*)"'
)
#: A line of TOML with a comment, which is the first group.
_COMMENTED_LINE: Final = re.compile(r"""(?:[^"'#]|"(?:[^"\\]|\\.)*"|'[^']*')*(#.*)""")
#: Half of a character, which JSON can escape but no encoding can store.
_SURROGATE: Final = re.compile("[\ud800-\udfff]")
#: The magic bytes of Word and Excel files.
_MS_OFFICE_MAGIC: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
#: Two e-mail addresses in one string.
_MULTIPLE_EMAILS: Final = re.compile(r'@[^"\s,;@]+[,;]\s*[^"\s,;]+@')


def read_form(
    kind: type[T],
    data: bytes | str,
    *,
    code: str,
    source: str,
    defaults: Mapping[str, object] | None = None,
    overrides: Mapping[str, object] | None = None,
    prefix: str = "",
    tidy: bool = False,
    repairs: list[Repair] | None = None,
) -> T:
    """Parse a form or settings file into a struct.

    Args:
        kind: the struct; its field names are the keys.
        data: the content of the file.
        code: the error code of a refusal; the fact ``problem`` is the code of the exact reason.
        source: the name of the file, for error messages.
        defaults: values for keys that the file does not set; sections are merged key by key.
        overrides: values that take precedence over the file.
        prefix: the prefix of the environment variables that supplied the overrides.
        tidy: the values are a document's text. They are normalised, and none is taken for a path.
        repairs: a list to which the repaired lines and values are appended.

    Raises:
        AxisError: ``code``: the file cannot be parsed, or a key or value is invalid.
    """
    refuse = _FormErrorBuilder(code, source)
    text, is_unicode = (data, True) if isinstance(data, str) else _decode_form(data, refuse)
    text = re.sub("\r\n?", "\n", text.removeprefix("\ufeff"))
    is_json = text.lstrip().startswith("{")
    if "\\" in text and not (tidy or is_json):
        text = _escape_windows_paths(text)
    is_plain = not (DOTTED_THOUSANDS.search(text) or _MULTIPLE_EMAILS.search(text))

    def parse(text: str) -> dict[str, Any]:
        _check_sizes(values := _parse_toml_or_json(text), refuse)
        return values

    def merged(values: Mapping[str, Any]) -> dict[str, Any]:
        return _merge_values(_merge_values(defaults or {}, values), overrides or {})

    # 1. Parse strictly. This is enough for most files, and most commands read a file.
    if text.isascii() and is_plain and not tidy:
        with suppress(ValueError, RecursionError):
            return msgspec.convert(merged(parse(text)), prepare_struct_type(kind), strict=False)
    # 2. Parse leniently, repairing typing mistakes.
    from axis.formats import form_text, mistakes

    repairs = [] if repairs is None else repairs
    written = mistakes.parse_with_repairs(text, parse, refuse, repairs)
    # 3. Correct the text. Valid JSON and the overrides are only normalised.
    values = written
    if repairs or not (is_json and is_unicode):
        values = form_text.convert_legacy_text(values, refuse if tidy else None)
        values = form_text.normalize_texts(values, is_typed=True) if tidy else values
    values = merged(values)
    if tidy:
        values = form_text.normalize_texts(values, is_typed=False)
        repairs += form_text.list_repairs(merged(written), values)
    # 4. Convert the values to their types.
    if is_plain:
        with suppress(msgspec.ValidationError):
            return msgspec.convert(values, prepare_struct_type(kind), strict=False)
    shaped = mistakes.coerce_values(values, kind)
    try:
        return msgspec.convert(shaped, prepare_struct_type(kind), strict=False)
    except msgspec.ValidationError as error:
        problem = mistakes.explain_validation_error(str(error), shaped, kind, text)
        if prefix and mistakes.get_nested_value(overrides or {}, problem.path) is not None:
            refuse = _FormErrorBuilder(code, prefix + "_".join(problem.path).upper())
            problem.facts["line"] = 1
        raise refuse(problem.code, **problem.facts) from error


def _escape_windows_paths(text: str) -> str:
    return _WINDOWS_PATH.sub(lambda at: at[1] + json.dumps(at[2]) if at[1] else at[0], text)


def edit_settings(data: bytes, changes: Mapping[str, Any], *, code: str, source: str) -> bytes:
    """Return a settings file with changed values, as TOML in UTF-8 with its comments and layout.

    Sections are merged key by key, and None removes a key. The errors are those of
    :func:`read_form`.
    """
    import tomlkit

    from axis.formats import mistakes

    original, _ = _decode_form(data, refuse := _FormErrorBuilder(code, source))
    text = re.sub("\r\n?", "\n", original.removeprefix("\ufeff"))

    def parse(candidate: str) -> dict[str, Any]:
        nonlocal text
        text = candidate  # the last candidate has all repairs
        return _parse_toml_or_json(candidate)

    def apply(table: Any, values: Mapping[str, Any]) -> None:
        written = {mistakes.match_field_name(key, values.keys()): key for key in table}
        for name, value in values.items():
            key = written.get(name, name)
            if value is None:
                table.pop(key, None)
            elif isinstance(value, Mapping):
                apply(table.setdefault(key, {}), value)
            elif table.get(key) != value:
                table[key] = value

    if text.lstrip().startswith("{"):
        apply(document := tomlkit.document(), mistakes.parse_with_repairs(text, parse, refuse))
    else:
        mistakes.parse_with_repairs(_escape_windows_paths(text), parse, refuse)
        document = tomlkit.parse(text)
    new = {
        name: value
        for name, value in changes.items()
        if value is not None and not isinstance(value, Mapping)
        if all(mistakes.match_field_name(key, changes.keys()) != name for key in document)
    }
    apply(document, {name: value for name, value in changes.items() if name not in new})
    edited = _add_top_level_keys(_keep_removed_comments(text, document.as_string()), new)
    edited = edited.replace("\n", "\r\n") if "\r\n" in original else edited
    return edited.encode("utf-8-sig" if data.startswith(codecs.BOM_UTF8) else "utf-8")


def _add_top_level_keys(text: str, values: Mapping[str, Any]) -> str:
    """Add keys above the first section's comment, which tomlkit would separate from its section."""
    import tomlkit

    if not values:
        return text
    text = text if text.endswith("\n") or not text else f"{text}\n"
    for section in re.finditer(r"^\n*(?:[ \t]*#.*\n)*[ \t]*\[", text, re.MULTILINE):
        with suppress(tomllib.TOMLDecodeError):  # the bracket is inside a value
            tomllib.loads(head := text[: section.start()])
            return head + tomlkit.dumps(values) + text[section.start() :]
    return text + tomlkit.dumps(values)


def _keep_removed_comments(before: str, after: str) -> str:
    """Put back the comments that disappeared with their key or section."""
    from difflib import ndiff

    lines = []
    for entry in ndiff(before.split("\n"), after.split("\n")):
        mark, line = entry[0], entry[2:]
        found = _COMMENTED_LINE.match(line)
        if mark in " +":
            lines.append(line)
        elif mark == "-" and found and before.count(found[1]) > after.count(found[1]):
            lines.append(line if line.lstrip().startswith("#") else f"# {line}")
    return "\n".join(lines)


def resolve_saved_path(path: Path) -> Path:
    """Return a file's path, falling back to the ``.txt`` name that Notepad may have used."""
    renamed = path.with_name(f"{path.name}.txt")
    return renamed if not path.exists() and renamed.is_file() else path


def read_form_bytes(path: Path) -> bytes:
    """Read a form or settings file, up to the size limit plus one byte.

    Raises:
        OSError: the file cannot be read.
    """
    with path.open("rb") as file:
        return file.read(MAX_FORM_BYTES + 1)


class _FormErrorBuilder:
    """A factory that creates errors for a form or settings file."""

    def __init__(self, code: str, source: str) -> None:
        self._code = code
        self._source = source

    def __call__(self, problem: str, **facts: Fact) -> AxisError:
        facts = {"source": self._source, "problem": problem, **facts}
        facts["reason"] = load_error_catalogue()[problem].en.format_map(facts)
        return AxisError(self._code, place=None, **facts)


def _decode_form(data: bytes, refuse: _FormErrorBuilder) -> tuple[str, bool]:
    """Return a file's text, and whether the file has a Unicode encoding."""
    if len(data) > MAX_FORM_BYTES:
        raise refuse("form.too-large", expected=f"≤ {MAX_FORM_BYTES // 1024} kB")
    if data.startswith(_MS_OFFICE_MAGIC) or detect_file_type(data):
        raise refuse("form.other-file", kind=detect_file_type(data) or "Word, Excel, ZIP")
    if b"\0" not in data:
        try:
            return data.decode("utf-8"), True
        except UnicodeDecodeError:
            pass
    from axis.formats.decoding import UndecodableError, decode_text

    try:
        decoded = decode_text(data)
    except UndecodableError as error:
        raise refuse("form.encoding") from error
    is_unicode = decoded.encoding.startswith("UTF-")
    if not is_unicode and re.search("[\x80-\x9f]", decoded.text):  # an unrecognised code page
        raise refuse("form.encoding")
    return decoded.text, is_unicode


def _parse_toml_or_json(text: str) -> dict[str, Any]:
    """Parse text as JSON if it begins with a brace, and as TOML otherwise.

    Decimal numbers are kept as strings, so that 1.10 does not become 1.1.
    """
    if text.lstrip().startswith("{"):
        values: dict[str, Any] = json.loads(text, parse_float=str)
        return values
    return tomllib.loads(text, parse_float=str)


def _check_sizes(values: Mapping[str, Any], refuse: _FormErrorBuilder) -> None:
    """Limit the length, number and nesting of a form's values before any of them is interpreted."""
    pending = [(key, value, 1) for key, value in values.items()]
    for key, value, depth in pending:
        if isinstance(value, dict | list):
            items = value.values() if isinstance(value, dict) else value
            pending += [(key, item, depth + 1) for item in items]
        if half := _SURROGATE.search(key + value if isinstance(value, str) else key):
            raise refuse("form.character", key=ascii(key[:80])[1:-1], got=f"U+{ord(half[0]):04X}")
        length = len(value) if isinstance(value, str) else 0
        sizes = (length, MAX_VALUE_CHARS), (len(pending), _MAX_VALUES), (depth, _MAX_DEPTH)
        for got, most in sizes:
            if got > most:
                raise refuse("form.value-too-large", key=key[:80], got=got, expected=f"≤ {most}")


def _merge_values(base: Mapping[str, Any], overrides: Mapping[str, Any]) -> dict[str, Any]:
    """Merge two nested mappings, giving precedence to ``overrides``."""
    merged = dict(base)
    for key, value in overrides.items():
        section = merged.get(key)
        if isinstance(section, Mapping) and isinstance(value, Mapping):
            merged[key] = {**section, **value}
        else:
            merged[key] = value
    return merged
