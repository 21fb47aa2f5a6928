"""Validate packages against the XSD 1.0 schemas with libxml2, and translate its errors.

The schemas are compiled once per thread: lxml stores the errors of a validation on the schema
object, so two threads must not share one.
"""

from __future__ import annotations

import threading
from typing import Any, Final

from lxml import etree

from axis.envelope import rules
from axis.envelope.elements import EDXML_PREFIX, find_child
from axis.envelope.errors import EnvelopeError
from axis.envelope.parsing import ParsedPackage, ParsingOptions, XmlPackage
from axis.envelope.quoting import quote_untrusted
from axis.envelope.reader import is_status_header, read_envelope
from axis.envelope.translation import translate_error_log
from axis.envelope.tree import (
    EDXML_NAMESPACE,
    MESSAGE_NAMESPACE,
    get_element_position,
    get_local_name,
)
from axis.envelope.values import Envelope
from axis.envelope.vocabulary import PackageKind, get_schema_path

PAYLOAD_TAG: Final = f"{{{MESSAGE_NAMESPACE}}}Payload"

_XSI: Final = "http://www.w3.org/2001/XMLSchema-instance"
_DOCUMENT_ID_PATH: Final = "/".join(
    EDXML_PREFIX + name for name in ("edXMLEnvelope", "edXMLHeader", "MessageHeader", "DocumentId")
)


def validate_envelope(package: XmlPackage, options: ParsingOptions) -> ParsedPackage:
    """Validate a package against its schema and the rules of edXML, and read its fields.

    Raises:
        AxisError: the first violation, with its position.
    """
    body, scan, skeleton, tree = package
    try:
        kind = validate_schema(tree)
        envelope: Envelope
        if kind is PackageKind.MESSAGE:
            # The payload of another message type has a schema of its own, which xmlschema checks.
            envelope = options.types.read(tree, skeleton, scan, options.limits)
        else:
            envelope = read_envelope(tree, skeleton)
        # These are the rules that a schema cannot express.
        may_detach = options.attachments_apart
        if may_detach is None:
            may_detach = rules.is_manifest_signed(tree)
        rules.check_package_rules(tree, envelope, options.limits, attachments_apart=may_detach)
    except EnvelopeError as error:
        # The DocumentId links a refused package to its corrected version.
        error.document_id = (tree.findtext(_DOCUMENT_ID_PATH) or "").strip()[:255] or None
        raise
    return ParsedPackage(tree, envelope, scan, skeleton, body)


def validate_schema(tree: etree._Element) -> PackageKind:
    """Validate a package against the matching XML schema, and return the package kind.

    For messages of custom types, only the frame is validated.

    Raises:
        EnvelopeError: the first error, with its XPath, line, rule, and expected and actual values.
    """
    kind = select_schema_kind(tree)
    schema = _SCHEMA_CACHE.schemas[kind]
    if not schema.validate(tree):
        unexplained = EnvelopeError(
            "schema.violation", place=get_element_position(tree), expected="–", got="libxml2"
        )
        raise next(translate_error_log(tree, schema.error_log, kind), unexplained)
    return kind


class _SchemaCache(threading.local):
    """A per-thread cache of the compiled XML schemas."""

    def __init__(self) -> None:
        self.schemas = {
            kind: etree.XMLSchema(file=str(get_schema_path(kind.value))) for kind in PackageKind
        }
        self._instance = etree.XPath("descendant-or-self::*/@xsi:*", namespaces={"xsi": _XSI})

    def refuse_instance_attributes(self, tree: etree._Element) -> None:
        """Reject a package that contains ``xsi`` attributes.

        libxml2 would otherwise follow ``xsi:schemaLocation``.
        """
        attributes: Any = self._instance(tree)
        for attribute in attributes:
            got = f"xsi:{str(attribute.attrname).rpartition('}')[2]}"
            raise EnvelopeError(
                "envelope.schema-instance",
                place=get_element_position(attribute.getparent()),
                expected="–",
                got=got,
            )


_SCHEMA_CACHE: Final = _SchemaCache()


def list_schema_errors(tree: etree._Element) -> list[EnvelopeError]:
    """Return every schema error that libxml2 finds in a package, in document order."""
    try:
        kind = select_schema_kind(tree)
    except EnvelopeError as refusal:
        return [refusal]
    schema = _SCHEMA_CACHE.schemas[kind]
    return [] if schema.validate(tree) else list(translate_error_log(tree, schema.error_log, kind))


def detect_package_kind(tree: etree._Element) -> PackageKind:
    """Return whether a package is a document, a status or a custom-type message.

    A package that has neither a MessageHeader nor a payload is treated as a document.
    """
    element: etree._Element | None = tree
    for name in ("edXMLEnvelope", "edXMLHeader", "MessageHeader"):
        element = None if element is None else find_child(element, EDXML_PREFIX + name)
    if element is not None:
        return PackageKind.STATUS if is_status_header(element) else PackageKind.DOCUMENT
    return PackageKind.DOCUMENT if find_payload(tree) is None else PackageKind.MESSAGE


def find_payload(tree: etree._Element) -> etree._Element | None:
    """Return the payload element of a custom-type message, or None."""
    element: etree._Element | None = tree
    for tag in (EDXML_PREFIX + "edXMLEnvelope", EDXML_PREFIX + "edXMLBody", PAYLOAD_TAG):
        element = None if element is None else find_child(element, tag)
    return element


def select_schema_kind(tree: etree._Element) -> PackageKind:
    """Check that a package is safe to validate, and return which schema applies to it.

    Raises:
        EnvelopeError: the package is not edXML, or has an xsi attribute.
    """
    if tree.tag != EDXML_PREFIX + "edXML":
        if get_local_name(tree) != "edXML":
            raise EnvelopeError(
                "envelope.wrong-root",
                place=get_element_position(tree),
                expected="edXML",
                got=quote_untrusted(get_local_name(tree)),
            )
        got = etree.QName(tree).namespace or "–"
        raise EnvelopeError(
            "envelope.wrong-namespace",
            place=get_element_position(tree),
            expected=EDXML_NAMESPACE,
            got=quote_untrusted(got, 120),
        )
    _SCHEMA_CACHE.refuse_instance_attributes(tree)
    return detect_package_kind(tree)
