"""Convert a package that only the Government's EdXML102 library reads into one that is valid.

That library ignores namespaces, unknown elements, attributes and the manifest, and takes one of
several repeated elements. The conversion makes the same choices once, so that every later reader
sees one unambiguous package. Its result is validated and verified like any other package.
"""

from __future__ import annotations

import copy
import hashlib
import re
from contextlib import suppress
from typing import Final
from uuid import UUID

from lxml import etree

from axis.envelope.cardinality import OCCURS_BY_PARENT
from axis.envelope.dates import parse_date
from axis.envelope.elements import EDXML_PREFIX, get_text
from axis.envelope.errors import EnvelopeError
from axis.envelope.filenames import shorten_in_the_middle
from axis.envelope.limits import PackageLimits
from axis.envelope.package import parse_package
from axis.envelope.prescan import prescan_package
from axis.envelope.reader import normalize_content_id
from axis.envelope.repair import repair_date
from axis.envelope.rules import UNSAFE_NAME_CHARACTERS, replace_confusable_letters
from axis.envelope.tree import (
    EDXML_NAMESPACE,
    XMLDSIG_NAMESPACE,
    get_element_path,
    get_local_name,
    parse_tree,
)
from axis.envelope.vocabulary import PackageKind, SchemaType, SchemaVocabulary, load_vocabulary
from axis.errors import AxisError
from axis.formats.unicode import normalize_unicode

#: Unclosed markup extends to the end, so that no byte is searched twice.
_CDATA_OR_IGNORED_MARKUP: Final = re.compile(
    rb"(<!\[CDATA\[.*?(?:\]\]>|\Z))|<!--.*?(?:-->|(\Z))|<\?.*?(?:\?>|(\Z))", re.DOTALL
)
_LEGACY_ENCODING: Final = re.compile(
    rb"""<\?xml[^>]{1,99}encoding\s*=\s*["'](iso-8859-1|us-ascii|windows-125[28])["']""",
    re.IGNORECASE,
)
_LEADING_DATE: Final = re.compile(r"\d{4}/\d\d?/\d\d?( \d\d?:\d\d?:\d\d?)?(?!\d)", re.ASCII)
_PARENTS_PREFERRING_FIRST: Final = frozenset(
    {"edXMLEnvelope", "Code", "PromulgationInfo", "DocumentType", "SignerInfo", "OtherInfo"}
    | {"ResponseFor"}
)
#: The largest number of each schema type. Any other value is omitted.
_MAXIMUM_BY_TYPE: Final = {
    "OptionalNumber": 999_999_999,
    "OptionalFlag": 1,
    "OptionalBoolean": 1,
    "Priority": 4,
    "SteeringType": 3,
}
#: An entry of a list is omitted if it lacks this child.
_KEY_BY_ENTRY: Final = {"To": "OrganId", "Receiver": "OrganId", "ReplacementInfo": "DocumentId"}
#: Texts that are not shortened like descriptions, because something refers to them.
_IDENTIFIERS: Final = frozenset(
    {"OrganId", "DocumentId", "Code", "CodeNumber", "CodeNotation", "TaskCode", "ContentId"}
    | {"AttachmentName"}
)
_REFERENCE_FIELDS: Final = ("ContentId", "ContentType", "Description", "AttachmentName")
_HEADER: Final = "{*}edXMLEnvelope/{*}edXMLHeader"


def conform_package(body: bytes, limits: PackageLimits) -> bytes:
    """Return a valid package unchanged, and convert any other as the library would read it.

    The conversion usually invalidates a signature, so it is only for senders whose unsigned
    packages are acceptable. It raises nothing: validating the result reports any remaining fault,
    such as a DOCTYPE, an exceeded limit or a missing sender.
    """
    try:
        parse_package(body, limits, lean=True)
    except AxisError:
        return body if len(body) > limits.package_bytes else _convert_package(body, limits)
    return body


def _convert_package(body: bytes, limits: PackageLimits) -> bytes:
    plain = _remove_ignored_markup(body, limits)
    try:
        prescan_package(plain, limits)
        source = parse_tree(plain)
    except EnvelopeError:
        return plain
    envelope = source.find(EDXML_PREFIX + "edXMLEnvelope")
    message = None if envelope is None else envelope.find("{*}edXMLHeader/{*}MessageHeader")
    if envelope is None or message is None:
        return body
    is_status = message.find("{*}StatusCode") is not None
    vocabulary = load_vocabulary(PackageKind.STATUS if is_status else PackageKind.DOCUMENT)
    tree = etree.Element(EDXML_PREFIX + "edXML", nsmap={None: EDXML_NAMESPACE})  # type: ignore[dict-item]
    _copy_children(source, tree, vocabulary.types[vocabulary.root], vocabulary)
    if not is_status:
        _complete_document(tree, body)
        _rebuild_manifest(tree, limits)
    return etree.tostring(tree, xml_declaration=True, encoding="UTF-8")


def _remove_ignored_markup(body: bytes, limits: PackageLimits) -> bytes:
    """Return a package in UTF-8, without its declaration, comments and processing instructions."""
    with suppress(UnicodeError):
        if body.startswith((b"\xff\xfe", b"\xfe\xff")):
            body = body.decode("utf-16").encode()
        elif declared := _LEGACY_ENCODING.match(body):
            body = body.decode(declared[1].decode()).encode()
    return _CDATA_OR_IGNORED_MARKUP.sub(
        lambda found: found[0] if found.lastindex else b"", body, count=limits.elements
    )


def _copy_children(
    source: etree._Element, target: etree._Element, known: SchemaType, vocabulary: SchemaVocabulary
) -> None:
    """Copy the children that the schema allows, in its order and in the edXML namespace."""
    occurs = OCCURS_BY_PARENT.get(known.name, {})
    for name, member in known.members.items():
        children = list(source.iterchildren(f"{{*}}{name}"))
        if name == "ToPlaces" and children:  # the library joins these lists
            children[-1][:] = [place for listed in children for place in listed]
        if len(children) > 1 and (not member.repeats or occurs.get(name, (0, None))[1] == 1):
            is_first = name == "edXMLEnvelope" or _prefers_first_child(target)
            children = children[:1] if is_first else children[-1:]
        for child in children:
            if name in {"Signature", "DigitalSignature"}:
                _copy_signature(child, target)
                continue
            element = etree.SubElement(target, EDXML_PREFIX + name)
            child_type = vocabulary.types[member.type_name]
            if child_type.members:
                _copy_children(child, element, child_type, vocabulary)
            else:
                text = (child.text or "") + "".join(inner.tail or "" for inner in child)
                element.text = _convert_value(text.strip(" \t\r\n"), child_type.name)
                if child_type.most_characters and name not in _IDENTIFIERS:
                    element.text = _shorten_text(element.text, child_type.most_characters)
            if name in _KEY_BY_ENTRY and not element.findtext(f"{{*}}{_KEY_BY_ENTRY[name]}"):
                target.remove(element)


def _prefers_first_child(element: etree._Element) -> bool:
    """Return whether the library takes the first of an element's repeated children, or the last."""
    path = get_element_path(element)
    return path[-1] in _PARENTS_PREFERRING_FIRST or path[-2:] == ("MessageHeader", "StaffInfo")


def _copy_signature(signature: etree._Element, header: etree._Element) -> None:
    """Copy a signature, so that the package is still known to have had one."""
    copied = copy.deepcopy(signature)
    copied.tail = None
    etree.strip_attributes(copied, "{http://www.w3.org/2001/XMLSchema-instance}*")
    if copied.tag != f"{{{XMLDSIG_NAMESPACE}}}Signature":
        copied.attrib.clear()
        for element in (copied, *copied):
            element.tag = EDXML_PREFIX + get_local_name(element)
    header.append(copied)


def _convert_value(text: str, type_name: str) -> str:
    if type_name in {"OptionalDate", "OptionalTime"}:
        return _convert_date(text, with_time=type_name == "OptionalTime")
    if type_name == "Base64":
        return _convert_base64(text)
    digits = {"true": "1", "false": "0"}.get(text.lower(), text.removeprefix("+"))
    number = int(digits) if digits.isdecimal() and len(digits) <= 10 else None
    if type_name in _MAXIMUM_BY_TYPE:
        if number is None or number > _MAXIMUM_BY_TYPE[type_name]:
            return ""
        return str(bool(number)).lower() if type_name == "OptionalBoolean" else str(number)
    if type_name in {"BussinessDocType", "ReceiverType", "StatusCode"} and text.isdecimal():
        return text if number is None else str(number).zfill(2 if type_name == "StatusCode" else 1)
    return text


def _shorten_text(text: str, most: int) -> str:
    """Cut a text to ``most`` characters, ending with a note for the Vietnamese reader."""
    if len(text) <= most:
        return text
    note = f"… [đã rút gọn {_compute_fingerprint(text)}]"
    return text[: most - len(note)] + note


def _compute_fingerprint(original: str) -> str:
    """Return a mark that keeps different texts different after their conversion."""
    return hashlib.sha256(original.encode()).hexdigest()[:16]


def _convert_date(text: str, *, with_time: bool) -> str:
    """Return a date in a valid format, or nothing. A year at the end follows day and month."""
    if parse_date(text) is not None:
        return text
    if leading := _LEADING_DATE.match(text):
        return re.sub(r"(?<=:)(\d)(?!\d)", r"0\1", leading[0])
    readings = (repair_date(text, order, with_time=with_time) for order in (True, False))
    return next(filter(None, readings), "")


def _convert_base64(text: str) -> str:
    """Restore the standard alphabet and the padding. Any other fault means a damaged file."""
    text = text.translate(str.maketrans("-_", "+/", " \t\r\n")).rstrip("=")
    return text + "=" * (-len(text) % 4)


def _require_element(parent: etree._Element, name: str) -> etree._Element:
    child = parent.find(EDXML_PREFIX + name)
    return etree.SubElement(parent, EDXML_PREFIX + name) if child is None else child


def _complete_document(tree: etree._Element, body: bytes) -> None:
    """Add the identifiers without which a document or a change cannot be stored."""
    [message] = tree.iterfind(f"{_HEADER}/{{*}}MessageHeader")
    own_id = _require_element(message, "DocumentId")
    # The library makes up a random id. This one is the same in every attempt.
    own_id.text = own_id.text or str(UUID(bytes=hashlib.sha256(body).digest()[:16]))
    business = tree.find(f"{_HEADER}/{{*}}TraceHeaderList/{{*}}Bussiness")
    if business is None:
        return
    if business.find(".//{*}Receiver") is None:
        for flag in business.iterfind("{*}BussinessDocumentInfo/{*}DocumentReceiver"):
            flag.text = flag.text and "0"
    answered = [
        text
        for response in message.iterfind("{*}ResponseFor")
        if (text := response.findtext("{*}DocumentId") or response.findtext("{*}Code"))
    ]
    kind, named = business.findtext("{*}BussinessDocType"), business.findtext("{*}DocumentId")
    if kind in {"1", "2"} and not named and not answered:
        _require_element(business, "DocumentId").text = own_id.text
    if kind == "3" and business.find(".//{*}ReplacementInfo") is None:
        listed = _require_element(business, "ReplacementInfoList")
        for name in [named] if named else answered:
            replaced = etree.SubElement(listed, EDXML_PREFIX + "ReplacementInfo")
            _require_element(replaced, "DocumentId").text = name


def _rebuild_manifest(tree: etree._Element, limits: PackageLimits) -> None:
    """List exactly the attachments that are present, each with a unique id and a usable name."""
    [envelope] = tree.iterfind("{*}edXMLEnvelope")
    manifest = _require_element(_require_element(envelope, "edXMLBody"), "edXMLManifest")
    listed = {_get_content_id(each): each.findtext("{*}AttachmentName") for each in manifest}
    manifest.clear()
    attachments = tree.findall("{*}AttachmentEncoded/{*}Attachment")
    ids = [_get_content_id(attachment) for attachment in attachments]
    are_ids_usable = all(ids) and len(set(ids)) == len(ids)
    for number, (attachment, key) in enumerate(zip(attachments, ids, strict=True), 1):
        if not len(attachment):
            next(attachment.iterancestors()).remove(attachment)
            continue
        _require_element(attachment, "ContentId").text = f"cid:{key if are_ids_usable else number}"
        name = _require_element(attachment, "AttachmentName")
        name.text = _convert_file_name(name.text or listed.get(key) or f"tep-{number}", limits)
        reference = etree.SubElement(manifest, EDXML_PREFIX + "Reference")
        for field in _REFERENCE_FIELDS:
            _require_element(reference, field).text = attachment.findtext(f"{{*}}{field}")


def _get_content_id(entry: etree._Element) -> str:
    return normalize_content_id(get_text(entry.find("{*}ContentId")) or "")


def _convert_file_name(name: str, limits: PackageLimits) -> str:
    """Replace control characters and look-alikes, and shorten a name but keep its extension."""
    composed, most = normalize_unicode("NFC", name), limits.attachment_name_bytes
    clean = replace_confusable_letters(UNSAFE_NAME_CHARACTERS.sub("_", name))
    if clean == name and len(composed.encode()) <= most:
        return name
    clean = normalize_unicode("NFC", clean)
    clean = replace_confusable_letters(clean)  # composition can join two words
    stem, dot, extension = clean.rpartition(".")
    if not dot or len(extension) > 10:
        stem, dot, extension = clean, "", ""
    ending = f"~{_compute_fingerprint(name)}{dot}{extension}"
    return shorten_in_the_middle(stem, most, most - len(ending.encode())) + ending
