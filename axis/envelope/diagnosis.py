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
from axis.envelope.elements import Q
from axis.envelope.errors import EnvelopeError
from axis.envelope.limits import DEFAULT, Limits
from axis.envelope.prescan import Scan, prescan
from axis.envelope.reader import read
from axis.envelope.translation import MOST, Finding, refusal_of
from axis.envelope.tree import parse_tree, path_of
from axis.envelope.vocabulary import Kind, schema_path, vocabulary
from axis.errors import Fact, Place, Refusal

if TYPE_CHECKING:
    import xmlschema

MOST_ELEMENTS: Final = 2_000  #: maximum number of elements that xmlschema validates
MOST_ATTRIBUTES: Final = 200  #: maximum number of attributes that xmlschema validates

#: The libxml2 error type for each xmlschema validator class.
_NAMES: Final = {
    "XsdPatternFacets": "SCHEMAV_CVC_PATTERN_VALID",
    "XsdEnumerationFacets": "SCHEMAV_CVC_ENUMERATION_VALID",
    "XsdMaxLengthFacet": "SCHEMAV_CVC_MAXLENGTH_VALID",
    "XsdMinLengthFacet": "SCHEMAV_CVC_MINLENGTH_VALID",
    "XsdAttributeGroup": "SCHEMAV_CVC_COMPLEX_TYPE_3_2_1",
    "XsdAnyAttribute": "SCHEMAV_CVC_COMPLEX_TYPE_3_2_1",
    "XsdElement": "SCHEMAV_CVC_TYPE_3_1_2",
    "XsdGroup": "SCHEMAV_CVC_COMPLEX_TYPE_2_3",
}


def diagnose(
    body: bytes, limits: Limits = DEFAULT, *, attachments_apart: bool | None = None
) -> list[Refusal]:
    """Return every reason to refuse a package, sorted by line; empty if it is valid.

    A package that is not well-formed or breaks a limit has only that reason; the rest is not
    checked.
    """
    try:
        scan = prescan(body, limits)
        tree = parse_tree(body)
        kind = schema.kind_for_schema(tree)
    except EnvelopeError as error:
        return [error.refusal]
    different: dict[tuple[str | None, int | None, Fact], Refusal] = {}
    for fault in (
        *schema.faults(tree),  # always include the error that refused the package
        *schema_faults(body, scan, kind),
        *islice(_faults_beyond_schema(tree, kind, limits, attachments_apart), MOST),
    ):
        refusal = fault.refusal
        place = refusal.place or Place()
        # Several elements may be missing at one position. Other errors are reported once per
        # position.
        what = refusal.facts.get("expected") if refusal.code == "schema.missing-element" else None
        different.setdefault((place.xpath, place.line, what), refusal)
    return sorted(different.values(), key=_line)[:MOST]


def schema_faults(body: bytes, scan: Scan, kind: Kind) -> list[EnvelopeError]:
    """Return the errors that xmlschema finds in a package, ignoring its attachments.

    Packages with very many elements or attributes are skipped, because xmlschema would take minutes
    for a malicious one.
    """
    if scan.elements > MOST_ELEMENTS or scan.attributes > MOST_ATTRIBUTES:
        return []
    tree = parse_tree(_without_attachments(body, scan))
    errors = islice(_schema(kind).iter_errors(tree), MOST)
    return [refusal_of(_finding(error, kind)) for error in errors]


def _without_attachments(body: bytes, scan: Scan) -> bytes:
    """Remove the text of attachments, but keep its line breaks for the line numbers."""
    pieces: list[bytes] = []
    at = 0
    for start, end in scan.attachment_texts:
        pieces += (body[at:start], b"\n" * body.count(b"\n", start, end))
        at = end
    return b"".join((*pieces, body[at:]))


@cache
def _schema(kind: Kind) -> xmlschema.XMLSchema10:
    import xmlschema  # takes 0.25 s, and most processes never need it

    return xmlschema.XMLSchema10(str(schema_path(kind.value)), allow="local", defuse="always")


def _finding(error: Any, kind: Kind) -> Finding:
    import xmlschema

    node: etree._Element = error.elem
    if isinstance(error, xmlschema.XMLSchemaChildrenValidationError):
        misplaced: Any = error.invalid_child
        if misplaced is None:
            return Finding("SCHEMAV_ELEMENT_CONTENT", node, kind)
        return Finding("SCHEMAV_ELEMENT_CONTENT", misplaced, kind, misplaced=True)
    name = _NAMES.get(type(error.validator).__name__, type(error).__name__)
    return Finding(name, node, kind, _attribute(node, name, kind))


def _attribute(node: etree._Element, name: str, kind: Kind) -> str | None:
    """Return the attribute that a schema error refers to, or None if it refers to text."""
    element_type = vocabulary(kind).type_at(path_of(node))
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


def _faults_beyond_schema(
    tree: etree._Element, kind: Kind, limits: Limits, attachments_apart: bool | None
) -> Iterator[EnvelopeError]:
    """Yield the errors that an XML schema cannot detect.

    If the envelope cannot be read, its error ends the checks.
    """
    if kind is Kind.DOCUMENT:
        for header in tree.iter(Q + "MessageHeader"):
            yield from cardinality.faults(header, cardinality.MESSAGE_HEADER)
    if kind is Kind.MESSAGE:
        return  # the payload belongs to its message type, which is not available here
    try:
        envelope = read(tree)
    except EnvelopeError as error:
        yield error
        return
    detached = rules.is_manifest_signed(tree) if attachments_apart is None else attachments_apart
    yield from rules.faults(tree, envelope, limits, attachments_apart=detached)


def _line(refusal: Refusal) -> int:
    return (refusal.place.line or 0) if refusal.place else 0
