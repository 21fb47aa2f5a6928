"""Signature wrapping attacks."""

from __future__ import annotations

import copy
from collections.abc import Callable

from lxml import etree

from tests.support.signing import DS, Q

ENVELOPE, HEADER = f"{{{Q}}}edXMLEnvelope", f"{{{Q}}}edXMLHeader"

MESSAGE = f"{{{Q}}}MessageHeader"

BODY, ENCODED = f"{{{Q}}}edXMLBody", f"{{{Q}}}AttachmentEncoded"

SIGNATURE, OBJECT = f"{{{DS}}}Signature", f"{{{DS}}}Object"

EVIL = "Kẻ mạo danh"

Wrap = Callable[[etree._Element], None]


def part(root: etree._Element, name: str) -> etree._Element:
    element = next(root.iter(name), None)
    assert element is not None
    return element


def take(root: etree._Element) -> etree._Element:
    """Take the signature out of a tree, its tail apart."""
    signature = part(root, SIGNATURE)
    parent = signature.getparent()
    assert parent is not None
    parent.remove(signature)
    signature.tail = None
    return signature


def forged(root: etree._Element, *, signed: bool = False, same_id: bool = True) -> etree._Element:
    """Return a forged copy of the envelope."""
    evil = copy.deepcopy(part(root, ENVELOPE))
    evil.tail = None
    for name in evil.iter(f"{{{Q}}}OrganName"):
        name.text = EVIL
    if not signed:
        take(evil)
    if not same_id and "Id" in evil.attrib:
        evil.set("Id", "another")
    return evil


def evil_first(root: etree._Element) -> None:
    root.insert(0, forged(root))


def evil_second(root: etree._Element) -> None:
    root.insert(1, forged(root))


def evil_first_with_another_id(root: etree._Element) -> None:
    root.insert(0, forged(root, same_id=False))


def evil_last_with_another_id(root: etree._Element) -> None:
    root.append(forged(root, same_id=False))


def evil_without_id_first(root: etree._Element) -> None:
    evil = forged(root)
    evil.attrib.pop("Id", None)
    root.insert(0, evil)


def evil_with_a_copied_signature(root: etree._Element) -> None:
    root.insert(0, forged(root, signed=True))


def evil_wraps_the_signed(root: etree._Element) -> None:
    evil = forged(root, same_id=False)
    original = part(root, ENVELOPE)
    root.replace(original, evil)
    evil.append(original)


def signed_wraps_the_evil(root: etree._Element) -> None:
    part(root, ENVELOPE).append(forged(root, same_id=False))


def signature_in_the_evil_original_in_an_object(root: etree._Element) -> None:
    """The signature moves, the original hides in its Object."""
    evil = forged(root, same_id=False)
    signature = take(root)
    original = part(root, ENVELOPE)
    root.replace(original, evil)
    part(evil, HEADER).append(signature)
    etree.SubElement(signature, OBJECT).append(original)


def copied_signature_original_in_its_object(root: etree._Element) -> None:
    """The evil has a copy of the signature, whose Object holds the original."""
    evil = forged(root, signed=True, same_id=False)
    original = part(root, ENVELOPE)
    root.replace(original, evil)
    etree.SubElement(part(evil, SIGNATURE), OBJECT).append(original)


def the_whole_original_in_an_object(root: etree._Element) -> None:
    """The enveloped transform takes the signature out of what is signed, and with it its Object."""
    original = copy.deepcopy(root)
    take(original)
    for name in root.iter(f"{{{Q}}}OrganName"):
        name.text = EVIL
    etree.SubElement(part(root, SIGNATURE), OBJECT).append(original)


def the_signed_header_in_an_object(root: etree._Element) -> None:
    original = part(root, MESSAGE)
    evil = copy.deepcopy(original)
    for name in evil.iter(f"{{{Q}}}OrganName"):
        name.text = EVIL
    part(root, HEADER).replace(original, evil)
    etree.SubElement(part(root, SIGNATURE), OBJECT).append(original)


def original_in_a_header_extension(root: etree._Element) -> None:
    evil = forged(root, same_id=False)
    original = part(root, ENVELOPE)
    root.replace(original, evil)
    etree.SubElement(part(evil, HEADER), f"{{{Q}}}Extensions").append(original)


def original_in_the_body(root: etree._Element) -> None:
    evil = forged(root, same_id=False)
    original = part(root, ENVELOPE)
    root.replace(original, evil)
    part(evil, BODY).append(original)


def original_among_the_attachments(root: etree._Element) -> None:
    evil = forged(root, same_id=False)
    original = part(root, ENVELOPE)
    root.replace(original, evil)
    part(root, ENCODED).append(original)


def original_under_a_foreign_element(root: etree._Element) -> None:
    evil = forged(root, same_id=False)
    original = part(root, ENVELOPE)
    root.replace(original, evil)
    etree.SubElement(root, "{urn:x}hidden").append(original)


def a_second_header_before(root: etree._Element) -> None:
    evil = copy.deepcopy(part(root, HEADER))
    take(evil)
    for name in evil.iter(f"{{{Q}}}OrganName"):
        name.text = EVIL
    part(root, ENVELOPE).insert(0, evil)


def a_second_header_after(root: etree._Element) -> None:
    evil = copy.deepcopy(part(root, HEADER))
    take(evil)
    part(root, ENVELOPE).append(evil)


def twice(name: str, *, first: bool) -> Wrap:
    """Put a forged copy of a part beside it."""

    def wrap(root: etree._Element) -> None:
        signed = part(root, f"{{{Q}}}{name}")
        evil = copy.deepcopy(signed)
        for element in evil.iter(f"{{{Q}}}OrganName", f"{{{Q}}}AttachmentName"):
            element.text = EVIL
        (signed.addprevious if first else signed.addnext)(evil)

    return wrap


def contents_exchanged(root: etree._Element) -> None:
    first, second = root.iter(f"{{{Q}}}ContentTransferEncoded")
    first.text, second.text = second.text, first.text


def an_attachment_in_the_body(root: etree._Element) -> None:
    part(root, BODY).append(part(root, f"{{{Q}}}Attachment"))


def the_root_in_a_root(root: etree._Element) -> None:
    inner = copy.deepcopy(root)
    for child in list(root):
        root.remove(child)
    evil = copy.deepcopy(part(inner, ENVELOPE))
    take(evil)
    root.append(evil)
    root.append(inner)


def signature_to(name: str) -> Wrap:
    def wrap(root: etree._Element) -> None:
        signature = take(root)
        (root if name == "edXML" else part(root, f"{{{Q}}}{name}")).append(signature)

    return wrap


def two_signatures(root: etree._Element) -> None:
    part(root, HEADER).append(copy.deepcopy(part(root, SIGNATURE)))


def a_signature_in_an_attachment(root: etree._Element) -> None:
    part(root, f"{{{Q}}}Attachment").append(copy.deepcopy(part(root, SIGNATURE)))


def a_signature_in_the_signature(root: etree._Element) -> None:
    part(root, SIGNATURE).append(copy.deepcopy(part(root, SIGNATURE)))


def two_signed_infos(root: etree._Element) -> None:
    """CVE-2025-29774."""
    signature = part(root, SIGNATURE)
    signature.insert(0, copy.deepcopy(signature[0]))


def two_signed_infos_the_second_after(root: etree._Element) -> None:
    signature = part(root, SIGNATURE)
    signature.append(copy.deepcopy(signature[0]))


def a_signed_info_in_an_object(root: etree._Element) -> None:
    signature = part(root, SIGNATURE)
    etree.SubElement(signature, OBJECT).append(copy.deepcopy(signature[0]))


def a_signed_info_under_a_wrapper(root: etree._Element) -> None:
    signature = part(root, SIGNATURE)
    info = signature[0]
    wrapper = etree.Element("{urn:x}wrapper")
    signature.replace(info, wrapper)
    wrapper.append(info)


def two_values(root: etree._Element) -> None:
    signature = part(root, SIGNATURE)
    signature.insert(1, copy.deepcopy(signature[1]))


def two_digest_values(root: etree._Element) -> None:
    value = part(root, f"{{{DS}}}DigestValue")
    parent = value.getparent()
    assert parent is not None
    parent.append(copy.deepcopy(value))


def a_comment_in_the_digest(root: etree._Element) -> None:
    """CVE-2025-29775."""
    value = part(root, f"{{{DS}}}DigestValue")
    comment = etree.Comment("AAAA")
    comment.tail, value.text = value.text, "x"
    value.append(comment)


def a_child_in_the_digest(root: etree._Element) -> None:
    etree.SubElement(part(root, f"{{{DS}}}DigestValue"), f"{{{DS}}}x")


def another_root(root: etree._Element) -> None:
    root.tag = "{urn:x}edXML"


MISPLACED, MANY = "signature.misplaced", "signature.more-than-one"

DIGEST = "signature.digest-mismatch"

SHAPES: list[tuple[Wrap, str]] = [
    (evil_first, MISPLACED),
    (evil_second, MISPLACED),
    (evil_first_with_another_id, MISPLACED),
    (evil_last_with_another_id, MISPLACED),
    (evil_without_id_first, MISPLACED),
    (evil_with_a_copied_signature, MANY),
    (evil_wraps_the_signed, MISPLACED),
    (signed_wraps_the_evil, MISPLACED),
    (signature_in_the_evil_original_in_an_object, MISPLACED),
    (copied_signature_original_in_its_object, MANY),
    (the_whole_original_in_an_object, MISPLACED),
    (the_signed_header_in_an_object, "signature.form"),
    (original_in_a_header_extension, MISPLACED),
    (original_in_the_body, MISPLACED),
    (original_among_the_attachments, MISPLACED),
    (original_under_a_foreign_element, MISPLACED),
    (a_second_header_before, MISPLACED),
    (a_second_header_after, MISPLACED),
    *[
        (twice(name, first=first), DIGEST)
        for name in ("MessageHeader", "From", "To", "edXMLBody", "edXMLManifest")
        for first in (True, False)
    ],
    (contents_exchanged, DIGEST),
    (an_attachment_in_the_body, DIGEST),
    (the_root_in_a_root, MISPLACED),
    (signature_to("edXML"), MISPLACED),
    (signature_to("edXMLEnvelope"), MISPLACED),
    (signature_to("edXMLBody"), MISPLACED),
    (signature_to("MessageHeader"), MISPLACED),
    (signature_to("AttachmentEncoded"), MISPLACED),
    (two_signatures, MANY),
    (a_signature_in_an_attachment, MANY),
    (a_signature_in_the_signature, MANY),
    (two_signed_infos, "signature.form"),
    (two_signed_infos_the_second_after, "signature.form"),
    (a_signed_info_in_an_object, "signature.form"),
    (a_signed_info_under_a_wrapper, "signature.form"),
    (two_values, "signature.form"),
    (two_digest_values, "signature.reference"),
    (a_comment_in_the_digest, "signature.foreign-node"),
    (a_child_in_the_digest, "signature.encoding"),
    (another_root, MISPLACED),
]
