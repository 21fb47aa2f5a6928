"""List all errors of a refused package with xmlschema, to help the sender fix them.

xmlschema is about two hundred times as slow as libxml2, so it runs only on packages that libxml2
refused, and without the text of attachments.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from lxml import etree

from axis.envelope import cardinality, rules, schema
from axis.envelope.elements import EDXML_PREFIX
from axis.envelope.errors import EnvelopeError
from axis.envelope.limits import DEFAULT_LIMITS, PackageLimits
from axis.envelope.prescan import PrescanResult, prescan_package
from axis.envelope.reader import read_envelope
from axis.envelope.translation import MAX_REPORTED_ERRORS, RawSchemaError, translate_schema_error
from axis.envelope.tree import get_element_path, parse_tree
from axis.envelope.vocabulary import PackageKind, get_schema_path, load_vocabulary
from axis.errors import ErrorLocation, Fact, Refusal

if TYPE_CHECKING:
    import xmlschema

MAX_DIAGNOSED_ELEMENTS: Final = 2_000  #: maximum number of elements that xmlschema validates
MAX_DIAGNOSED_ATTRIBUTES: Final = 200  #: maximum number of attributes that xmlschema validates

#: The libxml2 error type for each xmlschema validator class.
_LIBXML2_ERROR_TYPES: Final = {
    "XsdPatternFacets": "SCHEMAV_CVC_PATTERN_VALID",
    "XsdEnumerationFacets": "SCHEMAV_CVC_ENUMERATION_VALID",
    "XsdMaxLengthFacet": "SCHEMAV_CVC_MAXLENGTH_VALID",
    "XsdMinLengthFacet": "SCHEMAV_CVC_MINLENGTH_VALID",
    "XsdAttributeGroup": "SCHEMAV_CVC_COMPLEX_TYPE_3_2_1",
    "XsdAnyAttribute": "SCHEMAV_CVC_COMPLEX_TYPE_3_2_1",
    "XsdElement": "SCHEMAV_CVC_TYPE_3_1_2",
    "XsdGroup": "SCHEMAV_CVC_COMPLEX_TYPE_2_3",
}


def diagnose_package(
    body: bytes, limits: PackageLimits = DEFAULT_LIMITS, *, attachments_apart: bool | None = None
) -> list[Refusal]:
    """Return all validation errors in a package, sorted by line.

    The list is empty if the package is valid.

    A package that is not well-formed or breaks a limit has only that reason; the rest is not
    checked.
    """
    try:
        scan = prescan_package(body, limits)
        tree = parse_tree(body)
        kind = schema.select_schema_kind(tree)
    except EnvelopeError as error:
        return [error.refusal]
    different: dict[tuple[str | None, int | None, Fact], Refusal] = {}
    for fault in (
        *schema.list_schema_errors(tree),  # always include the error that refused the package
        *find_xmlschema_errors(body, scan, kind),
        *islice(
            _iter_non_schema_errors(tree, kind, limits, attachments_apart), MAX_REPORTED_ERRORS
        ),
    ):
        refusal = fault.refusal
        place = refusal.place or ErrorLocation()
        # Several elements may be missing at one position. Other errors are reported once per
        # position.
        what = refusal.facts.get("expected") if refusal.code == "schema.missing-element" else None
        different.setdefault((place.xpath, place.line, what), refusal)
    return sorted(different.values(), key=_get_line_number)[:MAX_REPORTED_ERRORS]


def find_xmlschema_errors(
    body: bytes, scan: PrescanResult, kind: PackageKind
) -> list[EnvelopeError]:
    """Return the errors that xmlschema finds in a package, ignoring its attachments.

    Packages with very many elements or attributes are skipped, because xmlschema would take minutes
    for a malicious one.
    """
    if scan.elements > MAX_DIAGNOSED_ELEMENTS or scan.attributes > MAX_DIAGNOSED_ATTRIBUTES:
        return []
    tree = parse_tree(_strip_attachments(body, scan))
    errors = islice(_load_schema(kind).iter_errors(tree), MAX_REPORTED_ERRORS)
    return [translate_schema_error(_convert_xmlschema_error(error, kind)) for error in errors]


def _strip_attachments(body: bytes, scan: PrescanResult) -> bytes:
    """Remove the attachment content from a package while preserving line numbers."""
    pieces: list[bytes] = []
    at = 0
    for start, end in scan.attachment_texts:
        pieces += (body[at:start], b"\n" * body.count(b"\n", start, end))
        at = end
    return b"".join((*pieces, body[at:]))


@cache
def _load_schema(kind: PackageKind) -> xmlschema.XMLSchema10:
    import xmlschema  # takes 0.25 s, and most processes never need it

    return xmlschema.XMLSchema10(str(get_schema_path(kind.value)), allow="local", defuse="always")


def _convert_xmlschema_error(error: Any, kind: PackageKind) -> RawSchemaError:
    import xmlschema

    node: etree._Element = error.elem
    if isinstance(error, xmlschema.XMLSchemaChildrenValidationError):
        misplaced: Any = error.invalid_child
        if misplaced is None:
            return RawSchemaError("SCHEMAV_ELEMENT_CONTENT", node, kind)
        return RawSchemaError("SCHEMAV_ELEMENT_CONTENT", misplaced, kind, misplaced=True)
    name = _LIBXML2_ERROR_TYPES.get(type(error.validator).__name__, type(error).__name__)
    return RawSchemaError(name, node, kind, _find_invalid_attribute(node, name, kind))


def _find_invalid_attribute(node: etree._Element, name: str, kind: PackageKind) -> str | None:
    """Return the attribute that caused a schema error, or None if the element's text did."""
    element_type = load_vocabulary(kind).type_at(get_element_path(node))
    if element_type is None:
        return None
    written = list(map(str, node.attrib))
    if name == "SCHEMAV_CVC_COMPLEX_TYPE_3_2_1":
        return next(
            (attribute for attribute in written if attribute not in element_type.attributes), None
        )
    if element_type.members:  # an element with children has no text that could be invalid
        return next(
            (attribute for attribute in written if attribute in element_type.attributes), None
        )
    return None


def _iter_non_schema_errors(
    tree: etree._Element, kind: PackageKind, limits: PackageLimits, attachments_apart: bool | None
) -> Iterator[EnvelopeError]:
    """Yield the errors that an XML schema cannot detect.

    If the envelope cannot be read, its error ends the checks.
    """
    if kind is PackageKind.DOCUMENT:
        for header in tree.iter(EDXML_PREFIX + "MessageHeader"):
            yield from cardinality.iter_cardinality_errors(
                header, cardinality.MESSAGE_HEADER_OCCURS
            )
    if kind is PackageKind.MESSAGE:
        return  # the payload belongs to its message type, which is not available here
    try:
        envelope = read_envelope(tree)
    except EnvelopeError as error:
        yield error
        return
    detached = rules.is_manifest_signed(tree) if attachments_apart is None else attachments_apart
    yield from rules.iter_rule_violations(tree, envelope, limits, attachments_apart=detached)


def _get_line_number(refusal: Refusal) -> int:
    return (refusal.place.line or 0) if refusal.place else 0
