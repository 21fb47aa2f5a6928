"""Parse packages with a hardened XML parser that opens no files and loads no DTD."""

from __future__ import annotations

import threading
from typing import Final, cast

from lxml import etree

from axis.envelope import basics, counting
from axis.envelope.errors import EnvelopeError
from axis.errors import ErrorLocation

EDXML_NAMESPACE: Final = basics.EDXML_NAMESPACE
XMLDSIG_NAMESPACE: Final = "http://www.w3.org/2000/09/xmldsig#"
MESSAGE_NAMESPACE: Final = (
    "urn:axis:message:1"  #: namespace of the frame around payloads of other types
)

_THREAD_LOCAL: Final = (
    threading.local()
)  # lxml serialises calls of one parser: each thread has its own


def parse_tree(body: bytes, *, whole: bytes | None = None) -> etree._Element:
    """Parse a package's XML and return the root element.

    The package must have passed the prescan.

    ``huge_tree`` removes libxml2's limit of 10 MB per text, which inline attachments exceed. That
    is safe only after the prescan, which limits bytes, depth and counts and refuses a DOCTYPE.

    Args:
        body: the bytes to parse.
        whole: the package, if ``body`` is its skeleton; errors give positions in it.

    Raises:
        EnvelopeError: the package is not well-formed; the code gives the reason.
    """
    try:
        return etree.fromstring(body, _get_parser())
    except etree.XMLSyntaxError as error:
        raise _build_syntax_error(whole or body, error.lineno) from error
    except ValueError as error:  # lxml raises this for bodies that it does not recognise as XML
        raise _build_syntax_error(whole or body, None) from error


def get_xpath(element: etree._Element) -> str:
    """Return the XPath of an element.

    The path uses local names, with an index where a name repeats.
    """
    steps: list[str] = []
    node: etree._Element | None = element
    while node is not None:
        steps.append(_format_xpath_step(node))
        node = node.getparent()
    return "/" + "/".join(reversed(steps))


def get_element_path(element: etree._Element) -> tuple[str, ...]:
    """Return the local names of the XML elements from the root down to the given element."""
    names = [get_local_name(element), *(get_local_name(above) for above in element.iterancestors())]
    return tuple(reversed(names))


def get_element_position(element: etree._Element) -> ErrorLocation:
    """Return the position of an element for error messages."""
    return ErrorLocation(xpath=get_xpath(element), line=cast("int | None", element.sourceline))


def get_local_name(element: etree._Element) -> str:
    """Return an element's name without its namespace."""
    return str(element.tag).rpartition("}")[2]


def _format_xpath_step(node: etree._Element) -> str:
    name = get_local_name(node)
    same = f"{{*}}{name}"
    before = sum(1 for _ in node.itersiblings(same, preceding=True))
    if before == 0 and next(node.itersiblings(same), None) is None:
        return name
    return f"{name}[{before + 1}]"


def _get_parser() -> etree.XMLParser:
    parser: etree.XMLParser | None = getattr(_THREAD_LOCAL, "parser", None)
    if parser is None:
        parser = _THREAD_LOCAL.parser = etree.XMLParser(
            resolve_entities=False,
            load_dtd=False,
            no_network=True,
            huge_tree=True,
            recover=False,
            collect_ids=False,
        )
    return parser


def _build_syntax_error(body: bytes, line: int | None) -> Exception:
    """Build the exception for malformed XML, using expat to locate the problem."""
    refusal = counting.find_well_formedness_error(body)
    if refusal is not None:
        return refusal
    return EnvelopeError(
        "envelope.not-well-formed",
        place=ErrorLocation(line=line),
        expected="XML 1.0",
        got=f"line {line or 1}",
    )
