"""Evaluate the field paths of a message type's rule file on an XML payload."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from lxml import etree


@dataclass(frozen=True, slots=True)
class PathMatch:
    """A text value found in a payload, and the XML element that contains it."""

    text: str
    element: etree._Element


@dataclass(frozen=True, slots=True)
class PayloadPath:
    """A parsed path expression that selects text values in an XML payload."""

    path: str
    tags: tuple[str, ...]
    attribute: str | None

    def find(self, payload: etree._Element) -> Iterator[PathMatch]:
        """Yield the non-empty text values that the path selects, in document order.

        Surrounding white space is removed.
        """
        yield from self._iter_matches(payload, 0)

    def first(self, payload: etree._Element) -> PathMatch | None:
        """Return the first non-empty text value that the path selects, or None."""
        return next(self._iter_matches(payload, 0), None)

    def _iter_matches(self, element: etree._Element, at: int) -> Iterator[PathMatch]:
        if at < len(self.tags):
            tag = self.tags[at]
            for child in element:
                if child.tag == tag:
                    yield from self._iter_matches(child, at + 1)
            return
        text = element.text if self.attribute is None else element.get(self.attribute)
        text = (text or "").strip(" \t\r\n")
        if text:
            yield PathMatch(text, element)


def parse_payload_path(path: str, namespace: str) -> PayloadPath:
    """Parse a field path whose elements are in the given namespace.

    A final attribute has no namespace.
    """
    steps = path.split("/")
    attribute = steps.pop()[1:] if steps[-1].startswith("@") else None
    return PayloadPath(path, tuple(f"{{{namespace}}}{step}" for step in steps), attribute)
