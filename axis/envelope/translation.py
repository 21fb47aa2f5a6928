"""Translate libxml2's schema errors into errors with rule, position and expected value.

Only the error class and the node are taken from libxml2. All messages for users are derived from
the tree and :mod:`axis.envelope.vocabulary`, never from libxml2's English messages.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import islice
from typing import Final

from lxml import etree

from axis.envelope.cardinality import MESSAGE_HEADER_OCCURS
from axis.envelope.errors import EnvelopeError
from axis.envelope.quoting import quote_untrusted
from axis.envelope.tree import (
    EDXML_NAMESPACE,
    get_element_path,
    get_element_position,
    get_local_name,
)
from axis.envelope.vocabulary import PackageKind, SchemaType, load_vocabulary
from axis.errors import ErrorLocation

MAX_REPORTED_ERRORS: Final = 100  #: maximum number of errors that are reported for one package

_PATH_STEP_PATTERN: Final = re.compile(r"(?:([^:\[\]]+):)?([^:\[\]]+)(?:\[(\d+)\])?")
_ATTRIBUTE_PATTERN: Final = re.compile(r", attribute '([^']{1,80})'")


@dataclass(frozen=True, slots=True)
class RawSchemaError:
    """An XML schema error as reported by libxml2 or xmlschema."""

    name: str  #: libxml2's error class, such as ``SCHEMAV_ELEMENT_CONTENT``
    node: etree._Element
    kind: PackageKind
    attribute: str | None = None
    misplaced: bool = False  #: True if the node is not allowed there; False if it lacks a child

    @property
    def type(self) -> SchemaType | None:
        """The schema type of the invalid XML element."""
        return load_vocabulary(self.kind).type_at(get_element_path(self.node))

    @property
    def parent_type(self) -> SchemaType | None:
        """The schema type of the invalid XML element's parent."""
        return load_vocabulary(self.kind).type_at(get_element_path(self.node)[:-1])

    @property
    def rule(self) -> str:
        """The name of the violated schema type, as shown in error messages."""
        node_type = self.type
        return node_type.rule if node_type else self.kind.value

    @property
    def place(self) -> ErrorLocation:
        """The position of the error, including the attribute name if there is one."""
        place = get_element_position(self.node)
        if self.attribute is None:
            return place
        return ErrorLocation(xpath=f"{place.xpath}/@{self.attribute}", line=place.line)

    @property
    def value(self) -> str:
        """The text of the invalid XML element or attribute."""
        text = self.node.text if self.attribute is None else self.node.get(self.attribute)
        return str(text or "")


def translate_error_log(
    tree: etree._Element, log: etree._ListErrorLog, kind: PackageKind
) -> Iterator[EnvelopeError]:
    """Yield an :class:`EnvelopeError` for each of the first 100 errors in libxml2's log."""
    for entry in islice(log, MAX_REPORTED_ERRORS):
        attribute = _ATTRIBUTE_PATTERN.search(entry.message)
        yield translate_schema_error(
            RawSchemaError(
                name=entry.type_name,
                node=find_error_node(tree, entry.path),
                kind=kind,
                attribute=attribute[1] if attribute else None,
                misplaced="Missing child" not in entry.message,
            )
        )


def translate_schema_error(finding: RawSchemaError) -> EnvelopeError:
    """Convert a schema error to an :class:`EnvelopeError`.

    An unknown error class gives ``schema.violation``.
    """
    return _ERROR_BUILDERS.get(finding.name, _build_generic_error)(finding)


def find_error_node(tree: etree._Element, path: str | None) -> etree._Element:
    """Find the XML element at a libxml2 path such as ``/*/edXML:edXMLEnvelope/*[2]``."""
    node = tree
    for step in (path or "").split("/")[2:]:
        match = _PATH_STEP_PATTERN.fullmatch(step)
        if match is None:
            break
        prefix, name, position = match.groups()
        like = (
            child
            for child in node.iterchildren("*")
            if (name == "*" and prefix is None)
            or (get_local_name(child) == name and child.prefix == prefix)
        )
        found = next(islice(like, int(position or 1) - 1, None), None)
        if found is None:
            break
        node = found
    return node


def _build_content_error(finding: RawSchemaError) -> EnvelopeError:
    """Return the error for an element that is misplaced or lacks a required child."""
    if not finding.misplaced:
        return _build_missing_error(finding.node, finding.type, finding.rule)
    node, parent = finding.node, finding.parent_type
    name = get_local_name(node)
    namespace = etree.QName(node).namespace or ""
    member = parent.members.get(name) if parent else None
    rule = parent.rule if parent else finding.rule
    if member is not None and namespace != member.namespace:
        return EnvelopeError(
            "envelope.wrong-namespace",
            place=finding.place,
            expected=member.namespace,
            got=quote_untrusted(namespace, 120) or "–",
        )
    if member is not None and _is_repeated(node, member.repeats):
        return EnvelopeError(
            "schema.repeated-element",
            place=finding.place,
            rule=rule,
            expected=f"{name} ≤ 1",
            got=name,
        )
    above = node.getparent()
    if (
        member is not None
        and above is not None
        and parent is not None
        and _list_missing_children(above, parent)
    ):
        return _build_missing_error(above, parent, rule)
    return EnvelopeError(
        "schema.unexpected-element",
        place=finding.place,
        rule=rule,
        expected=_join_names(parent.members) if parent else "edXML",
        got=name
        if namespace == EDXML_NAMESPACE
        else quote_untrusted(f"{{{namespace}}}{name}", 160),
    )


def _build_missing_error(
    node: etree._Element, node_type: SchemaType | None, rule: str
) -> EnvelopeError:
    return EnvelopeError(
        "schema.missing-element",
        place=get_element_position(node),
        rule=rule,
        expected=_join_names(_list_missing_children(node, node_type) if node_type else ()),
        got=_join_names(dict.fromkeys(get_local_name(child) for child in node.iterchildren("*"))),
    )


def _list_missing_children(node: etree._Element, node_type: SchemaType) -> list[str]:
    present = {get_local_name(child) for child in node.iterchildren("*")}
    return [name for name in _list_required_children(node_type) if name not in present]


def _list_required_children(node_type: SchemaType) -> list[str]:
    if node_type.rule == "document.xsd MessageHeader":  # see cardinality.py
        return [name for name, (minimum, _) in MESSAGE_HEADER_OCCURS.items() if minimum]
    return [member.name for member in node_type.members.values() if member.required]


def _is_repeated(node: etree._Element, may_repeat: bool) -> bool:
    return not may_repeat and next(node.itersiblings(node.tag, preceding=True), None) is not None


def _build_value_error(finding: RawSchemaError) -> EnvelopeError:
    text = finding.value.strip()
    expected = _describe_expected_value(finding)
    if not text:
        return EnvelopeError(
            "schema.empty-value", place=finding.place, rule=finding.rule, expected=expected, got="–"
        )
    if get_local_name(finding.node) == "StatusCode" and text == "14":
        return EnvelopeError("status.code-14", place=finding.place, expected="15 | 16", got=text)
    return EnvelopeError(
        "schema.invalid-value",
        place=finding.place,
        rule=finding.rule,
        expected=expected,
        got=quote_untrusted(text),
    )


def _build_too_long_error(finding: RawSchemaError) -> EnvelopeError:
    node_type = finding.type
    limit = node_type.most_characters if node_type and finding.attribute is None else None
    limit = limit or load_vocabulary(finding.kind).types["Key"].most_characters
    return EnvelopeError(
        "schema.too-long",
        place=finding.place,
        rule=finding.rule,
        expected=f"≤ {limit}",
        got=len(finding.value),
    )


def _build_empty_error(finding: RawSchemaError) -> EnvelopeError:
    return EnvelopeError(
        "schema.empty-value",
        place=finding.place,
        rule=finding.rule,
        expected=_describe_expected_value(finding),
        got="–",
    )


def _build_text_error(finding: RawSchemaError) -> EnvelopeError:
    texts = [finding.node.text, *(child.tail for child in finding.node)]
    got = next((text.strip() for text in texts if text and text.strip()), "–")
    node_type = finding.type
    return EnvelopeError(
        "schema.unexpected-text",
        place=finding.place,
        rule=finding.rule,
        expected=_join_names(node_type.members) if node_type else "–",
        got=quote_untrusted(got),
    )


def _build_attribute_error(finding: RawSchemaError) -> EnvelopeError:
    node_type = finding.type
    got = finding.attribute or next(iter(map(str, finding.node.attrib)), "–")
    return EnvelopeError(
        "schema.unexpected-attribute",
        place=finding.place,
        rule=finding.rule,
        expected=_join_names(node_type.attributes) if node_type else "–",
        got=got,
    )


def _build_unexpected_child_error(finding: RawSchemaError) -> EnvelopeError:
    child = next(finding.node.iterchildren("*"), finding.node)
    return EnvelopeError(
        "schema.unexpected-element",
        place=get_element_position(child),
        rule=finding.rule,
        expected=_describe_expected_value(finding),
        got=get_local_name(child),
    )


def _build_generic_error(finding: RawSchemaError) -> EnvelopeError:
    return EnvelopeError(
        "schema.violation", place=finding.place, rule=finding.rule, expected="–", got=finding.name
    )


def _describe_expected_value(finding: RawSchemaError) -> str:
    if finding.attribute is not None:
        return "NCName"
    node_type = finding.type
    if node_type is None:
        return "–"
    return node_type.notation or f"1 … {node_type.most_characters}"


def _join_names(names: Iterable[str]) -> str:
    return ", ".join(names) or "–"


_ERROR_BUILDERS: Final[Mapping[str, Callable[[RawSchemaError], EnvelopeError]]] = {
    "SCHEMAV_ELEMENT_CONTENT": _build_content_error,
    "SCHEMAV_CVC_PATTERN_VALID": _build_value_error,
    "SCHEMAV_CVC_ENUMERATION_VALID": _build_value_error,
    "SCHEMAV_CVC_DATATYPE_VALID_1_2_1": _build_value_error,
    "SCHEMAV_CVC_MAXLENGTH_VALID": _build_too_long_error,
    "SCHEMAV_CVC_MINLENGTH_VALID": _build_empty_error,
    "SCHEMAV_CVC_COMPLEX_TYPE_2_3": _build_text_error,
    "SCHEMAV_CVC_COMPLEX_TYPE_2_1": _build_text_error,
    "SCHEMAV_CVC_COMPLEX_TYPE_3_2_1": _build_attribute_error,
    "SCHEMAV_CVC_COMPLEX_TYPE_3_2_2": _build_attribute_error,
    "SCHEMAV_CVC_TYPE_3_1_1": _build_attribute_error,
    "SCHEMAV_CVC_TYPE_3_1_2": _build_unexpected_child_error,
}
