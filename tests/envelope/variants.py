"""Change each element of sample packages in the ways that other systems might."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterator
from functools import partial

from lxml import etree
from msgspec.structs import replace

from axis.envelope.values import BusinessType
from axis.envelope.writer import encode_package
from tests.support import edxml

#: Values that the library keeps, or that neither it nor the axis can use.
_VALUES = ("abc", "7", "+1", "01", "-1", "2015/9/3", "2015/02/30", "2015/09/30 1:2:3 SA")


def _remove(element) -> None:
    element.getparent().remove(element)


def _fill(text: str, element) -> None:
    element[:], element.text = [], text


def _repeat(element) -> None:
    element.addnext(copy.deepcopy(element))
    for leaf in element.getnext().iter():
        if not len(leaf) and leaf.text and leaf.text[-1] in "012":
            leaf.text = leaf.text[:-1] + {"0": "1", "1": "0", "2": "1"}[leaf.text[-1]]


def _rename(namespace: str, element) -> None:
    element.tag = f"{{{namespace}}}{etree.QName(element).localname}"


_CHANGES: dict[str, Callable[..., object]] = {
    "removed": _remove,
    "empty": partial(_fill, ""),
    "blank": partial(_fill, " "),
    "repeated": _repeat,
    "first": lambda element: element.getparent().insert(0, element),
    "last": lambda element: element.getparent().append(element),
    "foreign": partial(_rename, "urn:other"),
    "unknown-child": lambda element: etree.SubElement(element, f"{{{edxml.EDXML}}}Unknown"),
    "attribute": lambda element: element.set("{http://www.w3.org/2001/XMLSchema-instance}nil", "0"),
    "comment": lambda element: element.append(etree.Comment(" <?note ")),
    "instruction": lambda element: element.append(etree.PI("note", "<!--")),
}


def iter_variants() -> Iterator[tuple[str, Callable[[], bytes]]]:
    """Yield names such as ``UPDATE From/OrganId removed``, each with a function to make it."""
    for kind in BusinessType:
        document = edxml.document(kind)
        if kind is BusinessType.RECALL:  # only the business then names the recalled document
            document = replace(document, response_for=())
        body = encode_package(document, {"209": edxml.PDF})
        body = edxml.put(body, "</edXML:edXMLHeader>", edxml.signature())
        # The kinds of document differ only in their business.
        path = ".//*" if kind is BusinessType.UPDATE else ".//{*}Bussiness//*"
        yield from _iter_changes(kind.name, body, path)
    yield from _iter_changes("STATUS", edxml.status_bytes(), ".//*")


def _iter_changes(kind: str, body: bytes, path: str) -> Iterator[tuple[str, Callable[[], bytes]]]:
    def make(index: int, change: Callable[..., object]) -> bytes:
        tree = etree.fromstring(body)
        change(tree.findall(path)[index])
        return etree.tostring(tree, encoding="UTF-8")

    for index, element in enumerate(etree.fromstring(body).findall(path)):
        place = "/".join(etree.QName(each).localname for each in (element.getparent(), element))
        is_coded = (element.text or " ")[0].isdigit() or element.text == "false"
        values = {value: partial(_fill, value) for value in _VALUES if is_coded}
        for name, change in (_CHANGES | values).items():
            yield f"{kind} {place} {name}", partial(make, index, change)
