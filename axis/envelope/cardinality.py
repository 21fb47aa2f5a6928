"""Check the occurrence counts of unordered XML elements, which XSD 1.0 cannot express.

The numbers follow the profile in ``docs/reference/edxml.md``; all other cardinalities are in the
schema.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Final

from lxml import etree

from axis.envelope.errors import EnvelopeError
from axis.envelope.tree import EDXML_NAMESPACE, get_element_position, get_local_name

OccurrenceRange = tuple[int, int | None]  #: (minimum, maximum) occurrences; None for unlimited

MESSAGE_HEADER_OCCURS: Final[Mapping[str, OccurrenceRange]] = {
    "From": (1, 1),
    "To": (1, None),
    "Code": (0, 1),
    "PromulgationInfo": (0, 1),
    "DocumentType": (0, 1),
    "Subject": (0, 1),
    "Content": (0, 1),
    "SignerInfo": (0, 1),
    "DueDate": (0, 1),
    "ToPlaces": (0, 1),
    "OtherInfo": (0, 1),
    "ResponseFor": (0, None),
    "SteeringType": (0, 1),
    "DocumentId": (1, 1),
    "ResponseForTask": (0, 1),
    "ApplicationType": (0, 1),
}
TRACE_HEADER_LIST_OCCURS: Final[Mapping[str, OccurrenceRange]] = {
    "TraceHeader": (0, None),
    "Bussiness": (0, 1),
}
BUSINESS_OCCURS: Final[Mapping[str, OccurrenceRange]] = dict.fromkeys(
    ("BussinessDocType", "BussinessDocReason", "DocumentId", "Paper"), (0, 1)
)
DOCUMENT_INFO_OCCURS: Final[Mapping[str, OccurrenceRange]] = dict.fromkeys(
    ("DocumentInfo", "DocumentReceiver"), (0, 1)
)
RESPONSE_FOR_TASK_OCCURS: Final[Mapping[str, OccurrenceRange]] = {
    "TaskCode": (0, None),
    "ApplicationType": (0, 1),
}
#: The tables above, by the name of the parent element.
OCCURS_BY_PARENT: Final = {
    "MessageHeader": MESSAGE_HEADER_OCCURS,
    "TraceHeaderList": TRACE_HEADER_LIST_OCCURS,
    "Bussiness": BUSINESS_OCCURS,
    "BussinessDocumentInfo": DOCUMENT_INFO_OCCURS,
    "ResponseForTask": RESPONSE_FOR_TASK_OCCURS,
}

REQUIRED_HEADER_TAGS: Final = frozenset(
    f"{{{EDXML_NAMESPACE}}}{name}" for name, (least, _) in MESSAGE_HEADER_OCCURS.items() if least
)


def check_cardinality(parent: etree._Element) -> None:
    """Raise an EnvelopeError if a child element occurs too few or too many times."""
    for fault in iter_cardinality_errors(parent, OCCURS_BY_PARENT[get_local_name(parent)]):
        raise fault


def iter_cardinality_errors(
    parent: etree._Element, table: Mapping[str, OccurrenceRange]
) -> Iterator[EnvelopeError]:
    """Yield an error for each child element that occurs too few or too many times."""
    counted = Counter(child.tag for child in parent)
    rule = f"edXML {get_local_name(parent)}"
    for name, (minimum, maximum) in table.items():
        tag = f"{{{EDXML_NAMESPACE}}}{name}"
        got = counted[tag]
        if got < minimum:
            yield EnvelopeError(
                "schema.missing-element",
                place=get_element_position(parent),
                rule=rule,
                expected=name,
                got="–",
            )
        if maximum is not None and got > maximum:
            second = [child for child in parent if child.tag == tag][maximum]
            yield EnvelopeError(
                "schema.repeated-element",
                place=get_element_position(second),
                rule=rule,
                expected=f"{name} ≤ {maximum}",
                got=got,
            )
