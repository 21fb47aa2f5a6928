"""Read texts, numbers, flags and dates from XML elements, with the position of every error."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, Protocol

from lxml import etree

from axis.envelope.dates import EdxmlDate, EdxmlTimestamp, parse_date, parse_time
from axis.envelope.errors import EnvelopeError
from axis.envelope.fields import FieldNames
from axis.envelope.quoting import quote_untrusted
from axis.envelope.tree import EDXML_NAMESPACE, get_element_position, get_local_name

EDXML_PREFIX: Final = f"{{{EDXML_NAMESPACE}}}"


class TextConverter(Protocol):
    """A callable that converts the non-empty text of an XML element into a value."""

    def __call__(self, text: str, element: etree._Element, /) -> object: ...


_WHITE_SPACE: Final = " \t\r\n"  # white space of XML; a no-break space is part of the text
_BOOLEAN_VALUES: Final = {"0": False, "false": False, "1": True, "true": True}


@dataclass(frozen=True, slots=True)
class FieldMapping:
    """A mapping from the child tags of an XML element to field names and converters."""

    by_tag: Mapping[str, tuple[str, TextConverter | None]]
    required: tuple[tuple[str, str], ...]  #: name of the field, local name of the element


def build_field_mapping(
    names: FieldNames, *, required: str = "", forms: Mapping[str, TextConverter] | None = None
) -> FieldMapping:
    """Build a field mapping for an XML element, with its required fields and converters."""
    known = forms or {}
    return FieldMapping(
        by_tag={EDXML_PREFIX + name: (field, known.get(name)) for name, field in names.items()},
        required=tuple((names[name], name) for name in required.split()),
    )


def read_fields(element: etree._Element, known: FieldMapping) -> dict[str, Any]:
    """Read the children of an XML element into a dict of fields, omitting empty children.

    Raises:
        EnvelopeError: a field is repeated, a required one is missing, or a value is invalid.
    """
    fields: dict[str, Any] = {}
    by_tag = known.by_tag
    for child in element:
        entry = by_tag.get(child.tag)
        if entry is None:
            continue
        text = (child.text or "").strip(_WHITE_SPACE)
        if not text:
            continue
        name, form = entry
        if name in fields:
            raise _build_repeated_error(child)
        fields[name] = text if form is None else form(text, child)
    for name, local in known.required:
        if name not in fields:
            raise EnvelopeError(
                "schema.missing-element",
                place=get_element_position(element),
                expected=local,
                got="–",
            )
    return fields


def index_children(element: etree._Element) -> dict[str, etree._Element]:
    """Return the children of an element by tag.

    Raises:
        EnvelopeError: ``schema.repeated-element``: two children have the same tag.
    """
    children = {child.tag: child for child in element}
    if len(children) != len(element):
        seen: set[str] = set()
        for child in element:
            if child.tag in seen:
                raise _build_repeated_error(child)
            seen.add(child.tag)
    return children


def require_child(element: etree._Element, name: str) -> etree._Element:
    """Return the required child element with the given local name.

    Raises:
        EnvelopeError: ``schema.missing-element``: there is no such child.
    """
    child = find_child(element, EDXML_PREFIX + name)
    if child is None:
        raise EnvelopeError(
            "schema.missing-element", place=get_element_position(element), expected=name, got="–"
        )
    return child


def find_child(element: etree._Element, tag: str) -> etree._Element | None:
    """Return the first child element with the given tag, or None.

    A loop is three times as fast as lxml's search.
    """
    for child in element:
        if child.tag == tag:
            return child
    return None


def find_children(element: etree._Element, tag: str) -> list[etree._Element]:
    """Return all child elements with the given tag."""
    return [child for child in element if child.tag == tag]


def get_text(element: etree._Element | None) -> str | None:
    """Return the stripped text of an element, or None if it is missing or empty."""
    if element is None:
        return None
    return (element.text or "").strip(_WHITE_SPACE) or None


def require_text(element: etree._Element) -> str:
    """Return the text of an element that must not be empty.

    Raises:
        EnvelopeError: ``schema.missing-element``: the element is empty.
    """
    text = get_text(element)
    if text is None:
        raise EnvelopeError(
            "schema.missing-element",
            place=get_element_position(element),
            expected=get_local_name(element),
            got="–",
        )
    return text


def list_child_texts(element: etree._Element | None, name: str) -> tuple[str, ...]:
    """Return the non-empty texts of the child elements with the given local name."""
    if element is None:
        return ()
    tag = EDXML_PREFIX + name
    return tuple(
        text for child in element if child.tag == tag and (text := get_text(child)) is not None
    )


def read_integer(text: str, element: etree._Element) -> int:
    """Parse a non-negative integer of at most nine digits."""
    if not (text.isascii() and text.isdigit() and len(text) <= 9):
        raise build_invalid_value_error(text, element, "0 … 999999999")
    return int(text)


def read_boolean(text: str, element: etree._Element) -> bool:
    """Parse ``0``, ``1``, ``true`` or ``false`` as a boolean."""
    value = _BOOLEAN_VALUES.get(text.lower())
    if value is None:
        raise build_invalid_value_error(text, element, "0 | 1")
    return value


def read_date_element(text: str, element: etree._Element) -> EdxmlDate:
    """Parse an element's text as a date.

    Impossible dates, such as 30 February, are accepted.
    """
    written = parse_date(text)
    if written is None:
        raise build_invalid_value_error(text, element, "yyyy/MM/dd")
    return written


def read_time_element(text: str, element: etree._Element) -> EdxmlTimestamp:
    """Parse an element's text as a timestamp.

    Impossible dates, such as 30 February, are accepted.
    """
    written = parse_time(text)
    if written is None:
        raise build_invalid_value_error(text, element, "yyyy/MM/dd HH:mm:ss")
    return written


def build_invalid_value_error(text: str, element: etree._Element, expected: str) -> EnvelopeError:
    """Return the error for an XML element whose value has the wrong format."""
    return EnvelopeError(
        "schema.invalid-value",
        place=get_element_position(element),
        rule=f"edXML {get_local_name(element)}",
        expected=expected,
        got=quote_untrusted(text),
    )


def _build_repeated_error(child: etree._Element) -> EnvelopeError:
    name = get_local_name(child)
    return EnvelopeError(
        "schema.repeated-element",
        place=get_element_position(child),
        rule=f"edXML {name}",
        expected=f"{name} ≤ 1",
        got=name,
    )
