"""Check the occurrence counts of unordered XML elements, which XSD 1.0 cannot express.

The numbers follow the profile in ``docs/edxml.md``; all other cardinalities are in the schema.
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
    "Code": (1, 1),
    "PromulgationInfo": (1, 1),
    "DocumentType": (1, 1),
    "Subject": (1, 1),
    "Content": (0, 1),
    "SignerInfo": (1, 1),
    "DueDate": (0, 1),
    "ToPlaces": (0, 1),
    "OtherInfo": (0, 1),
    "ResponseFor": (0, None),
    "SteeringType": (0, 1),
    "DocumentId": (1, 1),
    "ResponseForTask": (0, 1),
}
TRACE_HEADER_LIST_OCCURS: Final[Mapping[str, OccurrenceRange]] = {
    "TraceHeader": (0, None),
    "Bussiness": (0, 1),
}
RESPONSE_FOR_TASK_OCCURS: Final[Mapping[str, OccurrenceRange]] = {
    "TaskCode": (0, None),
    "ApplicationType": (0, 1),
}

REQUIRED_HEADER_TAGS: Final = frozenset(
    f"{{{EDXML_NAMESPACE}}}{name}" for name, (least, _) in MESSAGE_HEADER_OCCURS.items() if least
)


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
