"""Check a ``ds:Signature`` against the signature profile, which allows one exact structure.

This module only reads the tree: anything outside the profile is refused before a reference is
followed or a digest computed. The rules are in ``certs/README.md``, section "The signature".
"""

from __future__ import annotations

import binascii
import re
from collections.abc import Iterator, Sequence
from typing import Final, NoReturn

import msgspec
from lxml import etree

from axis.errors import AxisError, Place
from axis.trust.algorithms import (
    DIGEST_BYTES,
    DIGESTS,
    DS,
    ENVELOPED,
    EXCLUSIVE_C14N,
    METHODS,
    Method,
)
from axis.trust.errors import UnsignedError
from axis.trust.values import Shape

QCVN: Final = "http://www.mic.gov.vn/TBT/QCVN_102_2016"
ROOT: Final = f"{{{QCVN}}}edXML"
ENVELOPE: Final = f"{{{QCVN}}}edXMLEnvelope"
HEADER: Final = f"{{{QCVN}}}edXMLHeader"
SIGNATURE: Final = f"{{{DS}}}Signature"
_ANYTHING: Final = f"{{{DS}}}*"

REFERENCES: Final = 1001  #: the limit: the envelope and a thousand attachments
_SPACE: Final = " \t\r\n"
_ID: Final = re.compile(r"[A-Za-z_][A-Za-z0-9._-]{0,127}")
_IDS: Final = etree.XPath("//@*[translate(local-name(), 'ID', 'id') = 'id']")


class ReferenceClaim(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The parsed content of a Reference element of an XML signature."""

    uri: str
    digest_name: str
    digest: bytes


class Claim(msgspec.Struct, frozen=True, kw_only=True):
    """A parsed XML signature that conforms to the profile but is not verified yet."""

    shape: Shape
    signature: etree._Element
    signed_info: etree._Element
    envelope: etree._Element  #: the one edXMLEnvelope
    algorithm: str
    method: Method
    value: bytes
    certificate_der: bytes
    content: ReferenceClaim  #: reference to the whole document, or to the envelope
    attachments: tuple[ReferenceClaim, ...]  #: the ``cid:`` references, as written


def check_profile(root: etree._Element) -> Claim:
    """Check the signature of a package against the profile, and return its parsed content.

    Raises:
        UnsignedError: there is no signature.
        AxisError: the signature violates the profile; the first fault in document order is
            reported.
    """
    envelope, signature = find_signature(root)
    return read_claim(root, envelope, signature)


def find_signature(root: etree._Element) -> tuple[etree._Element, etree._Element]:
    """Return the envelope and the signature of a package, each of which must be unique.

    Raises:
        UnsignedError: there is no signature.
        AxisError: either element is repeated or misplaced, or the package has comments, processing
            instructions or entities.
    """
    signature = _the_signature(root)
    envelope = _place(root, signature)
    refuse_foreign_nodes(root)
    return envelope, signature


def read_claim(root: etree._Element, envelope: etree._Element, signature: etree._Element) -> Claim:
    """Parse a signature element and check it against the signature profile.

    Raises:
        AxisError: the signature violates the profile.
    """
    parts = _children(signature, "signature.form", ("SignedInfo", "SignatureValue", "KeyInfo"))
    signed_info, signature_value, key_info = parts
    infos = _elements(signed_info, "signature.form")
    if len(infos) < 3 or [_local(info) for info in infos[:2]] != [
        "CanonicalizationMethod",
        "SignatureMethod",
    ]:
        _form(signed_info, "CanonicalizationMethod, SignatureMethod, Reference", _names(infos))
    canonicalization = _algorithm_of(infos[0], "signature.canonicalization")
    if canonicalization != EXCLUSIVE_C14N:
        raise AxisError("signature.canonicalization", place=_at(infos[0]), got=canonicalization)
    algorithm = _algorithm_of(infos[1], "signature.algorithm")
    method = METHODS.get(algorithm)
    if method is None:
        raise AxisError(
            "signature.algorithm", place=_at(infos[1]), got=algorithm, reason="not in the profile"
        )
    shape, content, attachments = _references(root, envelope, infos[2:])
    return Claim(
        shape=shape,
        signature=signature,
        signed_info=signed_info,
        envelope=envelope,
        algorithm=algorithm,
        method=method,
        value=_base64(signature_value, limit=1024),
        certificate_der=_certificate(key_info),
        content=content,
        attachments=attachments,
    )


def _the_signature(root: etree._Element) -> etree._Element:
    signature = next(root.iter(SIGNATURE), None)
    inside = 0 if signature is None else len(list(signature.iter(_ANYTHING)))
    outside = len(list(root.iter(_ANYTHING))) - inside
    if signature is None and not outside:
        raise UnsignedError
    if signature is None or outside or next(signature.iterdescendants(SIGNATURE), None) is not None:
        raise AxisError("signature.more-than-one", got=outside)
    return signature


def _place(root: etree._Element, signature: etree._Element) -> etree._Element:
    """Return the envelope after checking that the signature is in its single header."""
    header = signature.getparent()
    envelope = None if header is None else header.getparent()
    if root.tag != ROOT:
        raise AxisError(
            "signature.misplaced", place=_at(root), reason="the root is not edXML of QCVN 102"
        )
    if header is None or envelope is None or header.tag != HEADER or envelope.tag != ENVELOPE:
        raise AxisError("signature.misplaced", place=_at(signature), reason="it stands elsewhere")
    if envelope.getparent() is not root:
        raise AxisError(
            "signature.misplaced", place=_at(envelope), reason="the envelope is not at the top"
        )
    for kind in (ENVELOPE, HEADER):
        count = sum(1 for _ in root.iter(kind))
        if count != 1:
            raise AxisError(
                "signature.misplaced", reason=f"{count} elements {etree.QName(kind).localname}"
            )
    return envelope


def refuse_foreign_nodes(root: etree._Element) -> None:
    """Refuse XML comments, processing instructions and entities.

    Parsers treat these nodes differently.
    """
    node = next(root.iter(etree.Comment, etree.ProcessingInstruction, etree.Entity), None)
    if node is None:
        node = root.getprevious() if root.getprevious() is not None else root.getnext()
    if node is not None:
        kinds = {etree.Comment: "comment", etree.Entity: "entity reference"}
        raise AxisError(
            "signature.foreign-node",
            place=Place(line=line_of(node)),
            got=kinds.get(node.tag, "processing instruction"),
        )
    if root.getroottree().docinfo.internalDTD is not None:
        raise AxisError("signature.foreign-node", got="document type")


def _references(
    root: etree._Element, envelope: etree._Element, elements: Sequence[etree._Element]
) -> tuple[Shape, ReferenceClaim, tuple[ReferenceClaim, ...]]:
    if len(elements) > REFERENCES:
        raise AxisError("signature.reference", reason=f"over {REFERENCES} of them")
    claims = [_reference(element) for element in elements]
    uris = [reference.uri for reference in claims]
    if uris == [""]:
        return Shape.WHOLE, claims[0], ()
    contents = [reference for reference in claims if reference.uri.startswith("#")]
    attachments = tuple(reference for reference in claims if reference.uri.startswith("cid:"))
    if len(contents) != 1 or len(contents) + len(attachments) != len(claims):
        unexpected = next((u for u in uris if not u.startswith(("#", "cid:"))), "#")
        raise AxisError(
            "signature.reference",
            place=_at(elements[0]),
            reason=f"{len(claims)} references, one of them to {unexpected!r}",
        )
    if len(set(uris)) != len(uris):
        raise AxisError(
            "signature.reference", place=_at(elements[0]), reason="two references to one thing"
        )
    name = envelope.get("Id")
    if name is None or contents[0].uri != f"#{name}" or not _ID.fullmatch(name):
        raise AxisError(
            "signature.reference",
            place=_at(elements[0]),
            reason=f"{contents[0].uri!r} is not the Id of edXMLEnvelope",
        )
    refuse_other_ids(root)
    return Shape.MANIFEST, contents[0], attachments


def refuse_other_ids(root: etree._Element) -> None:
    """Refuse a second attribute that some software could interpret as an Id.

    Raises:
        AxisError: ``signature.ambiguous-id``: there is such an attribute.
    """
    ids = ids_of(root)
    if len(ids) != 1:
        raise AxisError("signature.ambiguous-id", got=len(ids))


def ids_of(root: etree._Element) -> list[str]:
    """Return the values of all attributes that some software could interpret as an Id."""
    return [str(value) for value in _IDS(root)]  # type: ignore[union-attr]


def _reference(element: etree._Element) -> ReferenceClaim:
    if element.tag != f"{{{DS}}}Reference":
        _form(element, "Reference", _local(element))
    attributes = set(element.attrib)
    if "URI" not in attributes or attributes - {"URI", "Id"}:
        raise AxisError(
            "signature.reference",
            place=_at(element),
            reason=f"the attributes are {sorted(attributes)}",
        )
    uri = element.get("URI") or ""
    parts = _elements(element, "signature.reference")
    transforms: list[str] = []
    if parts and _local(parts[0]) == "Transforms":
        _plain_attributes(parts[0], "signature.transforms")
        for transform in _elements(parts[0], "signature.transforms"):
            if _local(transform) != "Transform":
                raise AxisError(
                    "signature.transforms",
                    place=_at(transform),
                    expected="Transform",
                    got=_local(transform),
                )
            transforms.append(_algorithm_of(transform, "signature.transforms"))
        parts = parts[1:]
    expected = [] if uri.startswith("cid:") else [ENVELOPED, EXCLUSIVE_C14N]
    has_list = len(_elements(element, "signature.reference")) != len(parts)
    if transforms != expected or (has_list and not expected):
        raise AxisError(
            "signature.transforms",
            place=_at(element),
            expected=" ".join(expected) or "none",
            got=" ".join(transforms),
        )
    if [_local(part) for part in parts] != ["DigestMethod", "DigestValue"]:
        raise AxisError(
            "signature.reference", place=_at(element), reason=f"it holds {_names(parts)}"
        )
    method = _algorithm_of(parts[0], "signature.algorithm")
    if method not in DIGESTS:
        raise AxisError(
            "signature.algorithm", place=_at(parts[0]), got=method, reason="not in the profile"
        )
    digest = _base64(parts[1], limit=64)
    if len(digest) != DIGEST_BYTES[DIGESTS[method]]:
        raise AxisError("signature.encoding", place=_at(parts[1]), element="DigestValue")
    return ReferenceClaim(uri=uri, digest_name=DIGESTS[method], digest=digest)


def _certificate(key_info: etree._Element) -> bytes:
    _plain_attributes(key_info, "signature.key-info")
    datas = _elements(key_info, "signature.key-info")
    if [_local(data) for data in datas] != ["X509Data"]:
        raise AxisError(
            "signature.key-info", place=_at(key_info), reason=f"it holds {_names(datas)}"
        )
    _plain_attributes(datas[0], "signature.key-info")
    certificates = []
    for element in _elements(datas[0], "signature.key-info"):
        _plain_attributes(element, "signature.key-info")
        match _local(element):
            case "X509Certificate":
                certificates.append(element)
            case "X509SubjectName":
                _no_children(element, "signature.key-info")
            case "X509IssuerSerial":  # accepted and ignored, like the subject's name
                for part in _elements(element, "signature.key-info"):
                    if _local(part) not in ("X509IssuerName", "X509SerialNumber"):
                        raise AxisError(
                            "signature.key-info", place=_at(part), reason=f"it holds {_local(part)}"
                        )
                    _plain_attributes(part, "signature.key-info")
                    _no_children(part, "signature.key-info")
            case name:
                raise AxisError(
                    "signature.key-info", place=_at(element), reason=f"X509Data holds {name}"
                )
    if len(certificates) != 1:
        raise AxisError(
            "signature.key-info", place=_at(datas[0]), reason=f"{len(certificates)} certificates"
        )
    return _base64(certificates[0], limit=16_384)


def _children(element: etree._Element, code: str, names: Sequence[str]) -> list[etree._Element]:
    _plain_attributes(element, code)
    children = _elements(element, code)
    if [_local(child) for child in children] != list(names):
        _form(element, ", ".join(names), _names(children))
    for child in children:
        _plain_attributes(child, code)
    return children


def _elements(element: etree._Element, code: str) -> list[etree._Element]:
    """Return an element's children, requiring the XML-DSig namespace and no text between them."""
    children = list(element)
    for text in _texts(element, children):
        if text and text.strip(_SPACE):
            raise AxisError(
                code, place=_at(element), **_said("elements only", f"text in {_local(element)}")
            )
    for child in children:
        if not isinstance(child.tag, str) or not child.tag.startswith(f"{{{DS}}}"):
            raise AxisError(code, place=_at(element), **_said("elements of ds", str(child.tag)))
    return children


def _texts(element: etree._Element, children: Sequence[etree._Element]) -> Iterator[str | None]:
    yield element.text
    for child in children:
        yield child.tail


def _algorithm_of(element: etree._Element, code: str) -> str:
    """Return the Algorithm of an element that must have no other attribute, child or text."""
    if element.attrib.keys() != ["Algorithm"]:
        raise AxisError(
            code, place=_at(element), **_said("Algorithm only", str(element.attrib.keys()))
        )
    if len(element) or (element.text and element.text.strip(_SPACE)):
        inner = _local(element[0]) if len(element) else "text"
        raise AxisError(code, place=_at(element), **_said("no parameters", inner))
    return element.get("Algorithm") or ""


def _plain_attributes(element: etree._Element, code: str) -> None:
    unexpected = [name for name in element.attrib if name != "Id"]
    if unexpected:
        raise AxisError(code, place=_at(element), **_said("no attributes", str(unexpected[0])))


def _no_children(element: etree._Element, code: str) -> None:
    if len(element):
        raise AxisError(code, place=_at(element), **_said("text only", _names(list(element))))


def _base64(element: etree._Element, *, limit: int) -> bytes:
    """Decode the Base64 text of an element to at most ``limit`` bytes, ignoring white space."""
    name = _local(element)
    if [key for key in element.attrib if key != "Id"] or len(element):
        raise AxisError("signature.encoding", place=_at(element), element=name)
    text = element.text or ""
    packed = "".join(text.split()) if text.isascii() else ""
    try:
        value = binascii.a2b_base64(packed, strict_mode=True)
    except (binascii.Error, ValueError) as error:
        raise AxisError("signature.encoding", place=_at(element), element=name) from error
    # Only the canonical encoding is accepted: unused bits in the last character must be zero.
    if (
        not value
        or len(value) > limit
        or binascii.b2a_base64(value, newline=False) != packed.encode()
    ):
        raise AxisError("signature.encoding", place=_at(element), element=name)
    return value


def _form(element: etree._Element, expected: str, got: str) -> NoReturn:
    raise AxisError("signature.form", place=_at(element), expected=expected, got=got)


def _said(expected: str, got: str) -> dict[str, str]:
    return {"expected": expected, "got": got, "reason": f"expected {expected}, got {got}"}


def _names(elements: Sequence[etree._Element]) -> str:
    return ", ".join(_local(element) for element in elements) or "nothing"


def _local(element: etree._Element) -> str:
    return str(element.tag).rpartition("}")[2]


def _at(element: etree._Element) -> Place:
    path = [_local(ancestor) for ancestor in element.iterancestors()]
    return Place(xpath="/" + "/".join([*reversed(path), _local(element)]), line=line_of(element))


def line_of(element: etree._Element) -> int | None:
    """Return the 1-based source line number of an XML element."""
    line: object = element.sourceline
    return line if isinstance(line, int) else None
