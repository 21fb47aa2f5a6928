"""Compute the exclusive C14N of a tree without its signature (XML Signature §6.6.4).

The enveloped-signature transform removes one element from the digested content. Here it is cut out
of the canonical bytes instead of the tree. That is equivalent, because exclusive C14N without a
prefix list declares a namespace only where it is used, so removing an element changes nothing
outside it. It is safe, because in canonical bytes ``<`` always starts a tag. The tree is neither
modified nor copied.
"""

from __future__ import annotations

from lxml import etree

from axis.errors import AxisError


def canonicalize_element(element: etree._Element, *, exclusive: bool = True) -> bytes:
    """Return the canonical form of an element, without comments.

    Raises:
        AxisError: ``signature.relative-namespace``: C14N does not define a form for the element.
    """
    try:
        return etree.tostring(element, method="c14n", exclusive=exclusive, with_comments=False)
    except etree.C14NError as error:
        raise AxisError("signature.relative-namespace") from error


def canonicalize_unsigned(
    element: etree._Element, signature: etree._Element
) -> tuple[memoryview, memoryview]:
    """Canonicalise an element and return the bytes before and after its signature.

    Raises:
        AxisError: ``signature.more-than-one``, as for :func:`split_around_signature`.
    """
    return split_around_signature(canonicalize_element(element), element, signature)


def split_around_signature(
    whole: bytes, element: etree._Element, signature: etree._Element
) -> tuple[memoryview, memoryview]:
    """Split a canonicalised element into the bytes before and after its signature.

    ``signature`` must be a descendant of ``element``, and the only one with its name and namespace.

    Raises:
        AxisError: ``signature.more-than-one``: another element has the same prefixed name.
    """
    require_unique_name(element, signature)
    name = etree.QName(signature).localname
    tag = (f"{signature.prefix}:{name}" if signature.prefix else name).encode()
    # The declaration of its namespace follows the name, unless an ancestor uses that namespace.
    start = whole.find(b"<" + tag + b" ")
    if start < 0:
        start = whole.index(b"<" + tag + b">")
    close = b"</" + tag + b">"
    end = whole.index(close, start) + len(close)
    return memoryview(whole)[:start], memoryview(whole)[end:]


def require_unique_name(element: etree._Element, signature: etree._Element) -> None:
    """Raise ``signature.more-than-one`` if another element has the signature's prefixed name."""
    name = etree.QName(signature).localname
    same_prefix_count = sum(
        candidate.prefix == signature.prefix for candidate in element.iter(f"{{*}}{name}")
    )
    if same_prefix_count != 1:
        raise AxisError("signature.more-than-one", got=same_prefix_count - 1)
