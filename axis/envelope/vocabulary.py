"""Look up which elements, attributes and formats the edXML schemas allow.

Errors use it to state what was expected in a notation that needs no translation: names of elements,
formats such as ``yyyy/MM/dd``, and numbers.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import cache
from importlib.resources import files
from pathlib import Path
from typing import Final

from lxml import etree

from axis.envelope.tree import EDXML_NAMESPACE

_XS: Final = "{http://www.w3.org/2001/XMLSchema}"
_SHARED_SCHEMA_FILE: Final = "types.xsd"


class PackageKind(Enum):
    """The kind of a package, which determines the XML schema that applies to it."""

    DOCUMENT = "document.xsd"
    STATUS = "status.xsd"
    MESSAGE = "message.xsd"  #: the frame of all other types; their payload has its own schema


@dataclass(frozen=True, slots=True)
class SchemaMember:
    """A child element that the XML schema allows inside another element."""

    name: str
    type_name: str
    required: bool
    repeats: bool
    namespace: str = EDXML_NAMESPACE


@dataclass(frozen=True, slots=True)
class SchemaType:
    """An XML schema type, which defines the content that an element may have."""

    name: str
    file: str
    members: Mapping[str, SchemaMember] = field(default_factory=dict)
    attributes: tuple[str, ...] = ()
    notation: str | None = None  #: the form of a text, such as ``yyyy/MM/dd``
    most_characters: int | None = None

    @property
    def rule(self) -> str:
        """The schema type's name in error messages, such as ``document.xsd Organization``."""
        return f"{self.file} {self.name}"


@dataclass(frozen=True, slots=True)
class SchemaVocabulary:
    """All XML schema types for one kind of package."""

    root: str  #: the type of the root element ``edXML``
    types: Mapping[str, SchemaType]

    def type_at(self, path: Sequence[str]) -> SchemaType | None:
        """Return the schema type of the element at the given path.

        The path is a sequence of local names that starts with ``edXML``.
        """
        if not path or path[0] != "edXML":
            return None
        element_type = self.types.get(self.root)
        for name in path[1:]:
            member = None if element_type is None else element_type.members.get(name)
            if member is None:
                return None
            element_type = self.types.get(member.type_name)
        return element_type


def get_schema_path(name: str) -> Path:
    """Return the path of a bundled edXML schema file."""
    return Path(str(files("xsd").joinpath("edxml", "1.0", name)))


@cache
def load_vocabulary(kind: PackageKind) -> SchemaVocabulary:
    """Load the XML schema types for one kind of package."""
    schemas = {
        name: etree.fromstring(get_schema_path(name).read_bytes())
        for name in (_SHARED_SCHEMA_FILE, kind.value)
    }
    groups = {
        group.get("name", ""): tuple(_list_attribute_names(group))
        for schema in schemas.values()
        for group in schema.iterchildren(_XS + "attributeGroup")
    }
    types: dict[str, SchemaType] = {}
    for file, schema in schemas.items():
        for element in schema:
            name = element.get("name", "")
            if element.tag == _XS + "complexType":
                types[name] = _parse_complex_type(element, name, file, groups)
            elif element.tag == _XS + "simpleType":
                types[name] = _parse_simple_type(element, name, file)
    root = next(schemas[kind.value].iterchildren(_XS + "element"))
    return SchemaVocabulary(root.get("type", ""), types)


def _parse_complex_type(
    element: etree._Element, name: str, file: str, groups: Mapping[str, tuple[str, ...]]
) -> SchemaType:
    attributes = list(_list_attribute_names(element))
    for reference in element.iterchildren(_XS + "attributeGroup"):
        attributes.extend(groups[reference.get("ref", "")])
    members = [_parse_member(member) for member in element.iter(_XS + "element")]
    return SchemaType(name, file, {member.name: member for member in members}, tuple(attributes))


def _parse_member(element: etree._Element) -> SchemaMember:
    parent = element.getparent()
    choice = parent is not None and parent.tag == _XS + "choice"
    reference = element.get("ref")
    return SchemaMember(
        name=element.get("name", "") if reference is None else reference.partition(":")[2],
        type_name=element.get("type", ""),
        required=not choice and element.get("minOccurs", "1") != "0",
        repeats=choice or element.get("maxOccurs", "1") != "1",
        namespace=EDXML_NAMESPACE if reference is None else _resolve_namespace(element, reference),
    )


def _resolve_namespace(element: etree._Element, reference: str) -> str:
    return element.nsmap.get(reference.partition(":")[0], EDXML_NAMESPACE)


def _parse_simple_type(element: etree._Element, name: str, file: str) -> SchemaType:
    notation = element.find(f"{_XS}annotation/{_XS}appinfo")
    length = element.find(f"{_XS}restriction/{_XS}maxLength")
    return SchemaType(
        name,
        file,
        notation=None if notation is None else notation.text,
        most_characters=None if length is None else int(length.get("value", "0")),
    )


def _list_attribute_names(element: etree._Element) -> list[str]:
    return [attribute.get("name", "") for attribute in element.iterchildren(_XS + "attribute")]
