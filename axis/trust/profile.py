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

from axis.errors import AxisError, ErrorLocation
from axis.trust.algorithms import (
    DIGEST_BYTES,
    DIGEST_METHODS,
    ENVELOPED_TRANSFORM,
    EXCLUSIVE_C14N,
    SIGNATURE_METHODS,
    XMLDSIG_NAMESPACE,
    SignatureMethod,
)
from axis.trust.errors import UnsignedPackageError
from axis.trust.values import SignatureShape

QCVN_NAMESPACE: Final = "http://www.mic.gov.vn/TBT/QCVN_102_2016"
ROOT_TAG: Final = f"{{{QCVN_NAMESPACE}}}edXML"
ENVELOPE_TAG: Final = f"{{{QCVN_NAMESPACE}}}edXMLEnvelope"
HEADER_TAG: Final = f"{{{QCVN_NAMESPACE}}}edXMLHeader"
SIGNATURE_TAG: Final = f"{{{XMLDSIG_NAMESPACE}}}Signature"
_ANY_XMLDSIG_TAG: Final = f"{{{XMLDSIG_NAMESPACE}}}*"

MAX_REFERENCES: Final = 1001  #: the limit: the envelope and a thousand attachments
_XML_WHITESPACE: Final = " \t\r\n"
_ID_PATTERN: Final = re.compile(r"[A-Za-z_][A-Za-z0-9._-]{0,127}")
_ID_ATTRIBUTES_XPATH: Final = etree.XPath("//@*[translate(local-name(), 'ID', 'id') = 'id']")


class ParsedReference(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The parsed content of a Reference element of an XML signature."""

    uri: str
    digest_name: str
    digest: bytes


class ParsedSignature(msgspec.Struct, frozen=True, kw_only=True):
    """A parsed XML signature that conforms to the profile but is not verified yet."""

    shape: SignatureShape
    signature: etree._Element
    signed_info: etree._Element
    envelope: etree._Element  #: the one edXMLEnvelope
    algorithm: str
    method: SignatureMethod
    value: bytes
    certificate_der: bytes
    content: ParsedReference  #: reference to the whole document, or to the envelope
    attachments: tuple[ParsedReference, ...]  #: the ``cid:`` references, as written


def check_signature_profile(root: etree._Element) -> ParsedSignature:
    """Check the signature of a package against the profile, and return its parsed content.

    Raises:
        UnsignedPackageError: there is no signature.
        AxisError: the signature violates the profile; the first fault in document order is
            reported.
    """
    envelope, signature = find_signature(root)
    return parse_signature_element(root, envelope, signature)


def find_signature(root: etree._Element) -> tuple[etree._Element, etree._Element]:
    """Return a package's envelope and signature elements, checking that each is unique.

    Raises:
        UnsignedPackageError: there is no signature.
        AxisError: either element is repeated or misplaced, or the package has comments, processing
            instructions or entities.
    """
    signature = _find_single_signature(root)
    envelope = _find_enclosing_envelope(root, signature)
    refuse_foreign_nodes(root)
    return envelope, signature


def parse_signature_element(
    root: etree._Element, envelope: etree._Element, signature: etree._Element
) -> ParsedSignature:
    """Parse a signature element and check it against the signature profile.

    Raises:
        AxisError: the signature violates the profile.
    """
    parts = _require_children(
        signature, "signature.form", ("SignedInfo", "SignatureValue", "KeyInfo")
    )
    signed_info, signature_value, key_info = parts
    infos = _get_xmldsig_children(signed_info, "signature.form")
    if len(infos) < 3 or [_get_local_name(info) for info in infos[:2]] != [
        "CanonicalizationMethod",
        "SignatureMethod",
    ]:
        _raise_form_error(
            signed_info,
            "CanonicalizationMethod, SignatureMethod, Reference",
            _join_local_names(infos),
        )
    canonicalization = _get_algorithm_uri(infos[0], "signature.canonicalization")
    if canonicalization != EXCLUSIVE_C14N:
        raise AxisError(
            "signature.canonicalization",
            place=_get_element_location(infos[0]),
            got=canonicalization,
        )
    algorithm = _get_algorithm_uri(infos[1], "signature.algorithm")
    method = SIGNATURE_METHODS.get(algorithm)
    if method is None:
        raise AxisError(
            "signature.algorithm",
            place=_get_element_location(infos[1]),
            got=algorithm,
            reason="the signature profile does not include this algorithm",
        )
    shape, content, attachments = _parse_references(root, envelope, infos[2:])
    return ParsedSignature(
        shape=shape,
        signature=signature,
        signed_info=signed_info,
        envelope=envelope,
        algorithm=algorithm,
        method=method,
        value=_decode_base64_element(signature_value, limit=1024),
        certificate_der=_extract_certificate(key_info),
        content=content,
        attachments=attachments,
    )


def _find_single_signature(root: etree._Element) -> etree._Element:
    signature = next(root.iter(SIGNATURE_TAG), None)
    inside = 0 if signature is None else len(list(signature.iter(_ANY_XMLDSIG_TAG)))
    outside = len(list(root.iter(_ANY_XMLDSIG_TAG))) - inside
    if signature is None and not outside:
        raise UnsignedPackageError
    if (
        signature is None
        or outside
        or next(signature.iterdescendants(SIGNATURE_TAG), None) is not None
    ):
        raise AxisError("signature.more-than-one", got=outside)
    return signature


def _find_enclosing_envelope(root: etree._Element, signature: etree._Element) -> etree._Element:
    """Return the envelope element that contains the signature.

    The envelope must have exactly one header, and the signature must be in it.
    """
    header = signature.getparent()
    envelope = None if header is None else header.getparent()
    if root.tag != ROOT_TAG:
        raise AxisError(
            "signature.misplaced",
            place=_get_element_location(root),
            reason="the root element is not the edXML element defined by QCVN 102",
        )
    if (
        header is None
        or envelope is None
        or header.tag != HEADER_TAG
        or envelope.tag != ENVELOPE_TAG
    ):
        raise AxisError(
            "signature.misplaced",
            place=_get_element_location(signature),
            reason="the signature is in a different element",
        )
    if envelope.getparent() is not root:
        raise AxisError(
            "signature.misplaced",
            place=_get_element_location(envelope),
            reason="edXMLEnvelope is not a direct child of the root element",
        )
    for kind in (ENVELOPE_TAG, HEADER_TAG):
        count = sum(1 for _ in root.iter(kind))
        if count != 1:
            raise AxisError(
                "signature.misplaced",
                reason=f"found {count} {etree.QName(kind).localname} elements instead of one",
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
            place=ErrorLocation(line=get_source_line(node)),
            got=kinds.get(node.tag, "processing instruction"),
        )
    if root.getroottree().docinfo.internalDTD is not None:
        raise AxisError("signature.foreign-node", got="document type declaration")


def _parse_references(
    root: etree._Element, envelope: etree._Element, elements: Sequence[etree._Element]
) -> tuple[SignatureShape, ParsedReference, tuple[ParsedReference, ...]]:
    if len(elements) > MAX_REFERENCES:
        raise AxisError(
            "signature.reference", reason=f"the signature has more than {MAX_REFERENCES} references"
        )
    claims = [_parse_reference(element) for element in elements]
    uris = [reference.uri for reference in claims]
    if uris == [""]:
        return SignatureShape.WHOLE, claims[0], ()
    contents = [reference for reference in claims if reference.uri.startswith("#")]
    attachments = tuple(reference for reference in claims if reference.uri.startswith("cid:"))
    if len(contents) != 1 or len(contents) + len(attachments) != len(claims):
        unexpected = next((u for u in uris if not u.startswith(("#", "cid:"))), "#")
        raise AxisError(
            "signature.reference",
            place=_get_element_location(elements[0]),
            reason=f"found {len(claims)} references, including one to {unexpected!r}",
        )
    if len(set(uris)) != len(uris):
        raise AxisError(
            "signature.reference",
            place=_get_element_location(elements[0]),
            reason="two references have the same URI",
        )
    name = envelope.get("Id")
    if name is None or contents[0].uri != f"#{name}" or not _ID_PATTERN.fullmatch(name):
        raise AxisError(
            "signature.reference",
            place=_get_element_location(elements[0]),
            reason=f"{contents[0].uri!r} is not the Id of edXMLEnvelope",
        )
    refuse_extra_id_attributes(root)
    return SignatureShape.MANIFEST, contents[0], attachments


def refuse_extra_id_attributes(root: etree._Element) -> None:
    """Raise an error if the XML has any ID-like attribute besides the expected one.

    Raises:
        AxisError: ``signature.ambiguous-id``: there is such an attribute.
    """
    ids = list_id_attributes(root)
    if len(ids) != 1:
        raise AxisError("signature.ambiguous-id", got=len(ids))


def list_id_attributes(root: etree._Element) -> list[str]:
    """Return the values of all attributes that some software could interpret as an Id."""
    return [str(value) for value in _ID_ATTRIBUTES_XPATH(root)]  # type: ignore[union-attr]


def _parse_reference(element: etree._Element) -> ParsedReference:
    if element.tag != f"{{{XMLDSIG_NAMESPACE}}}Reference":
        _raise_form_error(element, "Reference", _get_local_name(element))
    attributes = set(element.attrib)
    if "URI" not in attributes or attributes - {"URI", "Id"}:
        raise AxisError(
            "signature.reference",
            place=_get_element_location(element),
            reason=f"a Reference element has an invalid set of attributes: {sorted(attributes)}",
        )
    uri = element.get("URI") or ""
    parts = _get_xmldsig_children(element, "signature.reference")
    transforms: list[str] = []
    if parts and _get_local_name(parts[0]) == "Transforms":
        _require_no_attributes(parts[0], "signature.transforms")
        for transform in _get_xmldsig_children(parts[0], "signature.transforms"):
            if _get_local_name(transform) != "Transform":
                raise AxisError(
                    "signature.transforms",
                    place=_get_element_location(transform),
                    expected="Transform",
                    got=_get_local_name(transform),
                )
            transforms.append(_get_algorithm_uri(transform, "signature.transforms"))
        parts = parts[1:]
    expected = [] if uri.startswith("cid:") else [ENVELOPED_TRANSFORM, EXCLUSIVE_C14N]
    has_list = len(_get_xmldsig_children(element, "signature.reference")) != len(parts)
    if transforms != expected or (has_list and not expected):
        raise AxisError(
            "signature.transforms",
            place=_get_element_location(element),
            expected=" ".join(expected) or "none",
            got=" ".join(transforms),
        )
    if [_get_local_name(part) for part in parts] != ["DigestMethod", "DigestValue"]:
        raise AxisError(
            "signature.reference",
            place=_get_element_location(element),
            reason=f"a Reference element has unexpected children: {_join_local_names(parts)}",
        )
    method = _get_algorithm_uri(parts[0], "signature.algorithm")
    if method not in DIGEST_METHODS:
        raise AxisError(
            "signature.algorithm",
            place=_get_element_location(parts[0]),
            got=method,
            reason="the signature profile does not include this algorithm",
        )
    digest = _decode_base64_element(parts[1], limit=64)
    if len(digest) != DIGEST_BYTES[DIGEST_METHODS[method]]:
        raise AxisError(
            "signature.encoding", place=_get_element_location(parts[1]), element="DigestValue"
        )
    return ParsedReference(uri=uri, digest_name=DIGEST_METHODS[method], digest=digest)


def _extract_certificate(key_info: etree._Element) -> bytes:
    _require_no_attributes(key_info, "signature.key-info")
    datas = _get_xmldsig_children(key_info, "signature.key-info")
    if [_get_local_name(data) for data in datas] != ["X509Data"]:
        raise AxisError(
            "signature.key-info",
            place=_get_element_location(key_info),
            reason=f"KeyInfo contains {_join_local_names(datas)}",
        )
    _require_no_attributes(datas[0], "signature.key-info")
    certificates = []
    for element in _get_xmldsig_children(datas[0], "signature.key-info"):
        _require_no_attributes(element, "signature.key-info")
        match _get_local_name(element):
            case "X509Certificate":
                certificates.append(element)
            case "X509SubjectName":
                _require_no_children(element, "signature.key-info")
            case "X509IssuerSerial":  # accepted and ignored, like the subject's name
                for part in _get_xmldsig_children(element, "signature.key-info"):
                    if _get_local_name(part) not in ("X509IssuerName", "X509SerialNumber"):
                        raise AxisError(
                            "signature.key-info",
                            place=_get_element_location(part),
                            reason=f"found the unexpected element {_get_local_name(part)}",
                        )
                    _require_no_attributes(part, "signature.key-info")
                    _require_no_children(part, "signature.key-info")
            case name:
                raise AxisError(
                    "signature.key-info",
                    place=_get_element_location(element),
                    reason=f"X509Data contains {name}",
                )
    if len(certificates) != 1:
        raise AxisError(
            "signature.key-info",
            place=_get_element_location(datas[0]),
            reason=f"{len(certificates)} certificates",
        )
    return _decode_base64_element(certificates[0], limit=16_384)


def _require_children(
    element: etree._Element, code: str, names: Sequence[str]
) -> list[etree._Element]:
    _require_no_attributes(element, code)
    children = _get_xmldsig_children(element, code)
    if [_get_local_name(child) for child in children] != list(names):
        _raise_form_error(element, ", ".join(names), _join_local_names(children))
    for child in children:
        _require_no_attributes(child, code)
    return children


def _get_xmldsig_children(element: etree._Element, code: str) -> list[etree._Element]:
    """Return the child elements of an XML signature element.

    The children must be in the XML-DSig namespace and have no text between them.
    """
    children = list(element)
    for text in _iter_text_nodes(element, children):
        if text and text.strip(_XML_WHITESPACE):
            raise AxisError(
                code,
                place=_get_element_location(element),
                **_build_mismatch_facts(
                    "only child elements", f"text in {_get_local_name(element)}"
                ),
            )
    for child in children:
        if not isinstance(child.tag, str) or not child.tag.startswith(f"{{{XMLDSIG_NAMESPACE}}}"):
            raise AxisError(
                code,
                place=_get_element_location(element),
                **_build_mismatch_facts("elements in the XML-DSig namespace", str(child.tag)),
            )
    return children


def _iter_text_nodes(
    element: etree._Element, children: Sequence[etree._Element]
) -> Iterator[str | None]:
    yield element.text
    for child in children:
        yield child.tail


def _get_algorithm_uri(element: etree._Element, code: str) -> str:
    """Return the ``Algorithm`` attribute of an XML element.

    The element must have no other attributes, children or text.
    """
    if element.attrib.keys() != ["Algorithm"]:
        raise AxisError(
            code,
            place=_get_element_location(element),
            **_build_mismatch_facts("only the Algorithm attribute", str(element.attrib.keys())),
        )
    if len(element) or (element.text and element.text.strip(_XML_WHITESPACE)):
        inner = _get_local_name(element[0]) if len(element) else "text"
        raise AxisError(
            code,
            place=_get_element_location(element),
            **_build_mismatch_facts("no parameters", inner),
        )
    return element.get("Algorithm") or ""


def _require_no_attributes(element: etree._Element, code: str) -> None:
    unexpected = [name for name in element.attrib if name != "Id"]
    if unexpected:
        raise AxisError(
            code,
            place=_get_element_location(element),
            **_build_mismatch_facts("no attributes", str(unexpected[0])),
        )


def _require_no_children(element: etree._Element, code: str) -> None:
    if len(element):
        raise AxisError(
            code,
            place=_get_element_location(element),
            **_build_mismatch_facts("only text", _join_local_names(list(element))),
        )


def _decode_base64_element(element: etree._Element, *, limit: int) -> bytes:
    """Decode the Base64 text of an XML element, ignoring white space.

    The decoded value must not exceed ``limit`` bytes.
    """
    name = _get_local_name(element)
    if [key for key in element.attrib if key != "Id"] or len(element):
        raise AxisError("signature.encoding", place=_get_element_location(element), element=name)
    text = element.text or ""
    packed = "".join(text.split()) if text.isascii() else ""
    try:
        value = binascii.a2b_base64(packed, strict_mode=True)
    except (binascii.Error, ValueError) as error:
        raise AxisError(
            "signature.encoding", place=_get_element_location(element), element=name
        ) from error
    # Only the canonical encoding is accepted: unused bits in the last character must be zero.
    if (
        not value
        or len(value) > limit
        or binascii.b2a_base64(value, newline=False) != packed.encode()
    ):
        raise AxisError("signature.encoding", place=_get_element_location(element), element=name)
    return value


def _raise_form_error(element: etree._Element, expected: str, got: str) -> NoReturn:
    raise AxisError(
        "signature.form", place=_get_element_location(element), expected=expected, got=got
    )


def _build_mismatch_facts(expected: str, got: str) -> dict[str, str]:
    return {"expected": expected, "got": got, "reason": f"expected {expected}, got {got}"}


def _join_local_names(elements: Sequence[etree._Element]) -> str:
    return ", ".join(_get_local_name(element) for element in elements) or "nothing"


def _get_local_name(element: etree._Element) -> str:
    return str(element.tag).rpartition("}")[2]


def _get_element_location(element: etree._Element) -> ErrorLocation:
    path = [_get_local_name(ancestor) for ancestor in element.iterancestors()]
    return ErrorLocation(
        xpath="/" + "/".join([*reversed(path), _get_local_name(element)]),
        line=get_source_line(element),
    )


def get_source_line(element: etree._Element) -> int | None:
    """Return the 1-based source line number of an XML element."""
    line: object = element.sourceline
    return line if isinstance(line, int) else None
