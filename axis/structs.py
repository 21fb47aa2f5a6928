"""Prepare msgspec types for use by several threads.

msgspec analyses a class when it is first used for decoding. If a second thread uses it at the same
time, the process crashes with SIGSEGV (msgspec 0.22: in nine of twelve attempts with four threads).
So every type used for decoding must first be passed to :func:`prepare_struct_type`, which holds a
lock.
"""

from __future__ import annotations

import re
import threading
from typing import Any, Final, TypeVar, overload

import msgspec
from msgspec import inspect

T = TypeVar("T")

_LOCK: Final = threading.RLock()
_PREPARED_TYPES: Final[set[Any]] = set()
_JSON_TYPE_NAMES: Final = {
    "object": "an object",
    "array": "an array",
    "int": "an integer",
    "float": "a number",
    "bool": "a boolean",
    "null": "null",
}


@overload
def prepare_struct_type(kind: type[T]) -> type[T]: ...
@overload
def prepare_struct_type(kind: Any) -> Any: ...
def prepare_struct_type(kind: Any) -> Any:
    """Prepare a type for thread-safe use with msgspec, and return it.

    The type and its nested types are analysed once, while a lock is held.
    """
    if kind not in _PREPARED_TYPES:
        with _LOCK:
            msgspec.json.Decoder(kind)
            _PREPARED_TYPES.add(kind)
    return kind


def get_type_info(kind: Any) -> inspect.Type:
    """Return msgspec's description of a type.

    A lock is held because msgspec's type inspection is not thread-safe.
    """
    with _LOCK:
        return inspect.type_info(prepare_struct_type(kind))


def describe_json_error(error: Exception) -> str:
    """Describe a JSON decoding error without the parser's internal type names."""
    # msgspec raises the first until version 0.22, and the second from 0.23.
    if isinstance(error, UnicodeError) or str(error).startswith("Invalid UTF-8"):
        return "the text is not UTF-8"
    if isinstance(error, RecursionError):
        return "the JSON is nested too deeply"
    message, _, place = str(error).partition(" - at ")
    if not isinstance(error, msgspec.ValidationError):
        byte = re.search(r"\(byte (\d+)\)", message)
        return (
            f"the JSON has a syntax error at byte {byte[1]}" if byte else "the JSON is incomplete"
        )
    field = place.strip("`$.")
    subject = f"the field {field[:80]}" if field else "the JSON value"
    if found := re.fullmatch(r"Object (missing required|contains unknown) field `(.*)`", message):
        name = ".".join(filter(None, (field, found[2])))[:80]
        return f"the field {name} is {'missing' if found[1].startswith('missing') else 'unknown'}"
    if found := re.fullmatch(r"Expected `([\w |]+)`, got `\w+`", message):
        kinds = dict.fromkeys(
            _JSON_TYPE_NAMES.get(kind, "a string") for kind in found[1].split(" | ")
        )
        return f"{subject} must be {' or '.join(kinds)}"
    return f"{subject} is not a UUID" if "UUID" in message else f"{subject} has an invalid value"
