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

from axis.envelope.cardinality import MESSAGE_HEADER
from axis.envelope.errors import EnvelopeError
from axis.envelope.quoting import shown
from axis.envelope.tree import EDXML, local_name, path_of, place_of
from axis.envelope.vocabulary import Kind, Type, vocabulary
from axis.errors import Place

MOST: Final = 100  #: maximum number of errors that are reported for one package

_STEP: Final = re.compile(r"(?:([^:\[\]]+):)?([^:\[\]]+)(?:\[(\d+)\])?")
_ATTRIBUTE: Final = re.compile(r", attribute '([^']{1,80})'")


@dataclass(frozen=True, slots=True)
class Finding:
    """A schema error from libxml2 or xmlschema: its class and its node."""

    name: str  #: libxml2's error class, such as ``SCHEMAV_ELEMENT_CONTENT``
    node: etree._Element
    kind: Kind
    attribute: str | None = None
    misplaced: bool = False  #: True if the node is not allowed there; False if it lacks a child

    @property
    def type(self) -> Type | None:
        """The schema type of the node."""
        return vocabulary(self.kind).type_at(path_of(self.node))

    @property
    def parent_type(self) -> Type | None:
        """The schema type of the node's parent."""
        return vocabulary(self.kind).type_at(path_of(self.node)[:-1])

    @property
    def rule(self) -> str:
        """The name of the violated schema type, as shown in error messages."""
        node_type = self.type
        return node_type.rule if node_type else self.kind.value

    @property
    def place(self) -> Place:
        """The position of the error, including the attribute name if there is one."""
        place = place_of(self.node)
        if self.attribute is None:
            return place
        return Place(xpath=f"{place.xpath}/@{self.attribute}", line=place.line)

    @property
    def value(self) -> str:
        """The text of the node or attribute."""
        text = self.node.text if self.attribute is None else self.node.get(self.attribute)
        return str(text or "")


def translate(
    tree: etree._Element, log: etree._ListErrorLog, kind: Kind
) -> Iterator[EnvelopeError]:
    """Yield an :class:`EnvelopeError` for each of the first 100 errors in libxml2's log."""
    for entry in islice(log, MOST):
        attribute = _ATTRIBUTE.search(entry.message)
        yield refusal_of(
            Finding(
                name=entry.type_name,
                node=_resolve(tree, entry.path or "/*"),
                kind=kind,
                attribute=attribute[1] if attribute else None,
                misplaced="Missing child" not in entry.message,
            )
        )


def refusal_of(finding: Finding) -> EnvelopeError:
    """Convert a schema error to an :class:`EnvelopeError`.

    An unknown error class gives ``schema.violation``.
    """
    return _BY_NAME.get(finding.name, _violation)(finding)


def _resolve(tree: etree._Element, path: str) -> etree._Element:
    """Find the node of libxml2's path, such as ``/*/edXML:edXMLEnvelope/*[2]``."""
    node = tree
    for step in path.split("/")[2:]:
        match = _STEP.fullmatch(step)
        if match is None:
            break
        prefix, name, position = match.groups()
        like = [
            child
            for child in node.iterchildren("*")
            if (name == "*" and prefix is None)
            or (local_name(child) == name and child.prefix == prefix)
        ]
        index = int(position or 1) - 1
        if index >= len(like):
            break
        node = like[index]
    return node


def _content(finding: Finding) -> EnvelopeError:
    """Return the error for an element that is misplaced or lacks a required child."""
    if not finding.misplaced:
        return _missing(finding.node, finding.type, finding.rule)
    node, parent = finding.node, finding.parent_type
    name = local_name(node)
    namespace = etree.QName(node).namespace or ""
    member = parent.members.get(name) if parent else None
    rule = parent.rule if parent else finding.rule
    if member is not None and namespace != member.namespace:
        return EnvelopeError(
            "envelope.wrong-namespace",
            place=finding.place,
            expected=member.namespace,
            got=shown(namespace, 120) or "–",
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
    if member is not None and above is not None and parent is not None and _lacks(above, parent):
        return _missing(above, parent, rule)
    return EnvelopeError(
        "schema.unexpected-element",
        place=finding.place,
        rule=rule,
        expected=_list(parent.members) if parent else "edXML",
        got=name if namespace == EDXML else shown(f"{{{namespace}}}{name}", 160),
    )


def _missing(node: etree._Element, node_type: Type | None, rule: str) -> EnvelopeError:
    return EnvelopeError(
        "schema.missing-element",
        place=place_of(node),
        rule=rule,
        expected=_list(_lacks(node, node_type) if node_type else ()),
        got=_list(dict.fromkeys(local_name(child) for child in node.iterchildren("*"))),
    )


def _lacks(node: etree._Element, node_type: Type) -> list[str]:
    present = {local_name(child) for child in node.iterchildren("*")}
    return [name for name in _required(node_type) if name not in present]


def _required(node_type: Type) -> list[str]:
    if node_type.rule == "document.xsd MessageHeader":  # see cardinality.py
        return [name for name, (minimum, _) in MESSAGE_HEADER.items() if minimum]
    return [member.name for member in node_type.members.values() if member.required]


def _is_repeated(node: etree._Element, may_repeat: bool) -> bool:
    return not may_repeat and next(node.itersiblings(node.tag, preceding=True), None) is not None


def _value(finding: Finding) -> EnvelopeError:
    text = finding.value.strip()
    expected = _expected(finding)
    if not text:
        return EnvelopeError(
            "schema.empty-value", place=finding.place, rule=finding.rule, expected=expected, got="–"
        )
    if local_name(finding.node) == "StatusCode" and text == "14":
        return EnvelopeError("status.code-14", place=finding.place, expected="15 | 16", got=text)
    return EnvelopeError(
        "schema.invalid-value",
        place=finding.place,
        rule=finding.rule,
        expected=expected,
        got=shown(text),
    )


def _too_long(finding: Finding) -> EnvelopeError:
    node_type = finding.type
    limit = node_type.most_characters if node_type and finding.attribute is None else None
    limit = limit or vocabulary(finding.kind).types["Key"].most_characters
    return EnvelopeError(
        "schema.too-long",
        place=finding.place,
        rule=finding.rule,
        expected=f"≤ {limit}",
        got=len(finding.value),
    )


def _empty(finding: Finding) -> EnvelopeError:
    return EnvelopeError(
        "schema.empty-value",
        place=finding.place,
        rule=finding.rule,
        expected=_expected(finding),
        got="–",
    )


def _text(finding: Finding) -> EnvelopeError:
    texts = [finding.node.text, *(child.tail for child in finding.node)]
    got = next((text.strip() for text in texts if text and text.strip()), "–")
    node_type = finding.type
    return EnvelopeError(
        "schema.unexpected-text",
        place=finding.place,
        rule=finding.rule,
        expected=_list(node_type.members) if node_type else "–",
        got=shown(got),
    )


def _attribute(finding: Finding) -> EnvelopeError:
    node_type = finding.type
    got = finding.attribute or next(iter(map(str, finding.node.attrib)), "–")
    return EnvelopeError(
        "schema.unexpected-attribute",
        place=finding.place,
        rule=finding.rule,
        expected=_list(node_type.attributes) if node_type else "–",
        got=got,
    )


def _child_of_text(finding: Finding) -> EnvelopeError:
    child = next(finding.node.iterchildren("*"), finding.node)
    return EnvelopeError(
        "schema.unexpected-element",
        place=place_of(child),
        rule=finding.rule,
        expected=_expected(finding),
        got=local_name(child),
    )


def _violation(finding: Finding) -> EnvelopeError:
    return EnvelopeError(
        "schema.violation", place=finding.place, rule=finding.rule, expected="–", got=finding.name
    )


def _expected(finding: Finding) -> str:
    if finding.attribute is not None:
        return "NCName"
    node_type = finding.type
    if node_type is None:
        return "–"
    return node_type.notation or f"1 … {node_type.most_characters}"


def _list(names: Iterable[str]) -> str:
    return ", ".join(names) or "–"


_BY_NAME: Final[Mapping[str, Callable[[Finding], EnvelopeError]]] = {
    "SCHEMAV_ELEMENT_CONTENT": _content,
    "SCHEMAV_CVC_PATTERN_VALID": _value,
    "SCHEMAV_CVC_ENUMERATION_VALID": _value,
    "SCHEMAV_CVC_DATATYPE_VALID_1_2_1": _value,
    "SCHEMAV_CVC_MAXLENGTH_VALID": _too_long,
    "SCHEMAV_CVC_MINLENGTH_VALID": _empty,
    "SCHEMAV_CVC_COMPLEX_TYPE_2_3": _text,
    "SCHEMAV_CVC_COMPLEX_TYPE_2_1": _text,
    "SCHEMAV_CVC_COMPLEX_TYPE_3_2_1": _attribute,
    "SCHEMAV_CVC_COMPLEX_TYPE_3_2_2": _attribute,
    "SCHEMAV_CVC_TYPE_3_1_1": _attribute,
    "SCHEMAV_CVC_TYPE_3_1_2": _child_of_text,
}
