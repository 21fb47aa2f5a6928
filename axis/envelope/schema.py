"""Validate packages against the XSD 1.0 schemas with libxml2, and translate its errors.

The schemas are compiled once per thread: lxml stores the errors of a validation on the schema
object, so two threads must not share one.
"""

from __future__ import annotations

import threading
from typing import Any, Final

from lxml import etree

from axis.envelope.elements import Q, first
from axis.envelope.errors import EnvelopeError
from axis.envelope.quoting import shown
from axis.envelope.reader import is_status
from axis.envelope.translation import translate
from axis.envelope.tree import EDXML, MESSAGE, local_name, place_of
from axis.envelope.vocabulary import Kind, schema_path

PAYLOAD: Final = f"{{{MESSAGE}}}Payload"

_XSI: Final = "http://www.w3.org/2001/XMLSchema-instance"


class _Gate(threading.local):
    """A per-thread cache of the compiled XML schemas."""

    def __init__(self) -> None:
        self.schemas = {kind: etree.XMLSchema(file=str(schema_path(kind.value))) for kind in Kind}
        self._instance = etree.XPath("descendant-or-self::*/@xsi:*", namespaces={"xsi": _XSI})

    def refuse_instance_attributes(self, tree: etree._Element) -> None:
        """Reject ``xsi`` attributes, because libxml2 would follow ``xsi:schemaLocation``."""
        attributes: Any = self._instance(tree)
        for attribute in attributes:
            got = f"xsi:{str(attribute.attrname).rpartition('}')[2]}"
            raise EnvelopeError(
                "envelope.schema-instance",
                place=place_of(attribute.getparent()),
                expected="–",
                got=got,
            )


_GATE: Final = _Gate()


def validate(tree: etree._Element) -> Kind:
    """Validate a package against the schema of its kind, and return the kind.

    For messages of custom types, only the frame is validated.

    Raises:
        EnvelopeError: the first error, with its XPath, line, rule, and expected and actual values.
    """
    kind = kind_for_schema(tree)
    schema = _GATE.schemas[kind]
    if not schema.validate(tree):
        unexplained = EnvelopeError(
            "schema.violation", place=place_of(tree), expected="–", got="libxml2"
        )
        raise next(translate(tree, schema.error_log, kind), unexplained)
    return kind


def faults(tree: etree._Element) -> list[EnvelopeError]:
    """Return every schema error that libxml2 finds in a package, in document order."""
    try:
        kind = kind_for_schema(tree)
    except EnvelopeError as refusal:
        return [refusal]
    schema = _GATE.schemas[kind]
    return [] if schema.validate(tree) else list(translate(tree, schema.error_log, kind))


def kind_of(tree: etree._Element) -> Kind:
    """Return whether a package is a document, a status or a custom-type message.

    A package that has neither a MessageHeader nor a payload is treated as a document.
    """
    element: etree._Element | None = tree
    for name in ("edXMLEnvelope", "edXMLHeader", "MessageHeader"):
        element = None if element is None else first(element, Q + name)
    if element is not None:
        return Kind.STATUS if is_status(element) else Kind.DOCUMENT
    return Kind.DOCUMENT if payload_of(tree) is None else Kind.MESSAGE


def payload_of(tree: etree._Element) -> etree._Element | None:
    """Return the payload element of a custom-type message, or None."""
    element: etree._Element | None = tree
    for tag in (Q + "edXMLEnvelope", Q + "edXMLBody", PAYLOAD):
        element = None if element is None else first(element, tag)
    return element


def kind_for_schema(tree: etree._Element) -> Kind:
    """Check that a package is safe to validate, and return which schema applies to it.

    Raises:
        EnvelopeError: the package is not edXML, or has an xsi attribute.
    """
    if tree.tag != Q + "edXML":
        if local_name(tree) != "edXML":
            raise EnvelopeError(
                "envelope.wrong-root",
                place=place_of(tree),
                expected="edXML",
                got=shown(local_name(tree)),
            )
        got = etree.QName(tree).namespace or "–"
        raise EnvelopeError(
            "envelope.wrong-namespace", place=place_of(tree), expected=EDXML, got=shown(got, 120)
        )
    _GATE.refuse_instance_attributes(tree)
    return kind_of(tree)
