"""Imitate how the Government's EdXML102 library reads a package and writes it again.

The imitation shares no code with the product. It keeps the library's faults, such as lost dates and
truncated archives. ``tests/envelope/test_library.py`` compares it with the real library.
"""

from __future__ import annotations

import base64
import io
import re
import uuid
import zipfile
import zlib
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple
from xml.sax.saxutils import escape, quoteattr

from lxml import etree

NAMESPACE = "http://www.mic.gov.vn/TBT/QCVN_102_2016"
_PREFIX = "edXML:"
_DECLARATION = f' xmlns:edXML="{NAMESPACE}"'
_UNWRAPPED_FORMATS = {"pdf", "doc", "docx", "xsl", "xslx", "zip"}  # the library's spelling

Element = Any  #: an lxml element, or None if it is absent


class _Node(NamedTuple):
    name: str
    content: str | list[_Node]
    attributes: str = ""


def rebuild(body: bytes) -> bytes:
    """Return a package as the library writes it after reading it. A document gets one more hop.

    Raises:
        ValueError: the library cannot read the package, or cannot write it again.
    """
    try:
        root = etree.fromstring(body, etree.XMLParser(huge_tree=True, resolve_entities=False))
    except etree.XMLSyntaxError as error:
        raise ValueError("the package is not well-formed") from error
    for element in root.iterdescendants("*"):
        default, inherited = (each.nsmap.get(None) for each in (element, element.getparent()))
        if element.prefix and default not in {inherited, etree.QName(element).namespace}:
            raise ValueError("an element with a prefix declares another default namespace")
    header = _first(root.find(f"{{{NAMESPACE}}}edXMLEnvelope"), "edXMLHeader")
    if header is None:
        raise ValueError("the package has no header")
    is_status = b"StatusCode>" in body
    parts = _each(header, "MessageHeader", _status if is_status else _document)[-1:]
    parts += _trace(_last(header, "TraceHeaderList"), adds_hop=not is_status)
    parts += _each(header, "Signature", _signature)[-1:]
    envelope, encoded = _group("edXMLHeader", parts), []
    if not is_status:
        files = [_attachment(each) for each in _children(_last(root, "AttachmentEncoded"))]
        references = [file[0] for file in files if file]
        manifest = _Node(f"{_PREFIX}edXMLManifest", references, ' version="1.0"')
        envelope += _group("edXMLBody", [manifest])
        encoded = [_Node("AttachmentEncoded", [file[1] for file in files if file])]
    content = [_Node(f"{_PREFIX}edXMLEnvelope", envelope, _DECLARATION), *encoded]
    text = _format(_Node("edXML", content, f' xmlns="{NAMESPACE}"'), "")
    text = '<?xml version="1.0" encoding="UTF-8"?>\n' + re.sub("(cid:)+", "cid:", text)
    return text.replace("\n", "\r\n").encode()


# --- reading and writing elements ----------------------------------------------------------------


def _children(parent: Element, name: str = "*") -> list[Element]:
    return [] if parent is None else list(parent.iterchildren(f"{{*}}{name}"))


def _first(parent: Element, name: str) -> Element:
    return next(iter(_children(parent, name)), None)


def _last(parent: Element, name: str) -> Element:
    return next(reversed(_children(parent, name)), None)


def _text(element: Element) -> str:
    return "" if element is None else "".join(element.xpath("text()"))


def _each(parent: Element, name: str, convert: Callable[[Element], list[_Node]]) -> list[_Node]:
    return [node for child in _children(parent, name) for node in convert(child)]


def _leaf(name: str, text: str, prefix: str = _PREFIX) -> list[_Node]:
    return [_Node(prefix + name, text.strip(" \t\r\n"))] if text else []


def _group(name: str, *parts: list[_Node], prefix: str = _PREFIX) -> list[_Node]:
    return [_Node(prefix + name, [node for part in parts for node in part])]


def _copy(
    parent: Element, names: str, pick: Callable[..., Element] = _last, prefix: str = _PREFIX
) -> list[_Node]:
    return [n for name in names.split() for n in _leaf(name, _text(pick(parent, name)), prefix)]


def _copy_all(parent: Element, name: str) -> list[_Node]:
    return _each(parent, name, lambda child: _leaf(name, _text(child)))


def _copy_trimmed(parent: Element, name: str) -> list[_Node]:
    return _leaf(name, _text(_last(parent, name)).strip(" \t\r\n"))


def _optional(parent: Element, name: str, convert: Callable[[Element], list[_Node]]) -> list[_Node]:
    child = _last(parent, name)
    return [] if child is None else _group(name, convert(child))


def _integer(text: str) -> int:
    if not re.fullmatch(r"[+-]?\d+", text) or not -(2**31) <= int(text) < 2**31:
        raise ValueError(f"{text!r} is not a number")
    return int(text)


def _number(parent: Element, name: str, default: int) -> list[_Node]:
    try:
        number = _integer(_text(_first(parent, name)))
    except ValueError:
        number = default
    return _leaf(name, str(number) if number >= 0 else "")


def _date(name: str, text: str, *, has_time: bool = False) -> list[_Node]:
    """Parse as Java's lenient SimpleDateFormat does: fields overflow, and the rest is ignored."""
    pattern = "N/N/N N:N:N" if has_time else "N/N/N"
    found = re.match(pattern.replace("N", r"[ \t]*(\d+)"), text)
    if found is None:
        return []
    year, month, day, hour, minute, second = (*map(int, found.groups()), 0, 0, 0)[:6]
    year, month = divmod(year * 12 + month - 1, 12)
    # Before 1582, Java uses the Julian calendar, which repeats every four years.
    shift = 2000 - year // 4 * 4 if year < 1582 else 0
    at = datetime(year + shift, month + 1, 1, tzinfo=UTC)
    at += timedelta(days=day - 1, hours=hour, minutes=minute, seconds=second)
    return _leaf(name, f"{at.year - shift:04d}/{at:%m/%d}" + (f" {at:%T}" if has_time else ""))


def _format(node: _Node, indent: str) -> str:
    start = f"{indent}<{node.name}{node.attributes}"
    if not node.content:
        return f"{start} />\n"
    if isinstance(node.content, str):
        text = escape(node.content)
        text = re.sub("[\r\U00010000-\U0010ffff]", lambda found: f"&#x{ord(found[0]):x};", text)
        text = text.replace("&#xd;", "&#xD;")
        return f"{start}>{text}</{node.name}>\n"
    inner = "".join(_format(child, indent + "  ") for child in node.content)
    return f"{start}>\n{inner}{indent}</{node.name}>\n"


# --- the header ----------------------------------------------------------------------------------


def _document(header: Element) -> list[_Node]:
    if not _children(header, "To"):
        raise ValueError("the document has no recipient")
    has_id = _last(header, "DocumentId") is not None
    steering = [0, *(_integer(_text(each)) for each in _children(header, "SteeringType"))][-1]
    task = _last(header, "ResponseForTask")
    codes = _each(task, "TaskCode", lambda code: _leaf("TaskCode", _text(code).strip(" \t\r\n")))
    places = [p for listed in _children(header, "ToPlaces") for p in _children(listed, "Place")]
    return _group(
        "MessageHeader",
        _organization("From", _last(header, "From")),
        _each(header, "To", lambda each: _organization("To", each)),
        _copy(header, "DocumentId") if has_id else _leaf("DocumentId", str(uuid.uuid4())),
        _optional(header, "Code", lambda code: _copy(code, "CodeNumber CodeNotation", _first)),
        _optional(header, "PromulgationInfo", lambda info: _dated(info, "Place")),
        _optional(header, "DocumentType", _document_type),
        _copy(header, "Subject Content"),
        _optional(header, "SignerInfo", lambda s: _copy(s, "Competence Position FullName", _first)),
        _date("DueDate", _text(_last(header, "DueDate"))),
        _optional(header, "OtherInfo", _other_info),
        _each(header, "ResponseFor", _response_for),
        _leaf("SteeringType", str(steering) if steering >= 0 else ""),
        _group("ResponseForTask", codes) if _children(task) else [],
        _copy(header, "ApplicationType"),
        _group("ToPlaces", *(_leaf("Place", _text(place)) for place in places)) if places else [],
    )


def _status(header: Element) -> list[_Node]:
    return _group(
        "MessageHeader",
        _organization("From", _last(header, "From")),
        _each(header, "ResponseFor", _response_for)[-1:],
        _optional(header, "StaffInfo", lambda staff: _staff(staff, _first)),
        _copy_trimmed(header, "StatusCode"),
        _copy(header, "Description"),
        _date("Timestamp", _text(_last(header, "Timestamp")).strip(" \t\r\n"), has_time=True),
    )


def _organization(name: str, office: Element) -> list[_Node]:
    names = "OrganId OrganizationInCharge OrganName OrganAdd Email Telephone Fax Website"
    fields = [_copy_trimmed(office, field) for field in names.split()]
    return _group(name, *fields) if _children(office) else []


def _dated(parent: Element, names: str) -> list[_Node]:
    day = _text(_first(parent, "PromulgationDate"))
    return _copy(parent, names, _first) + _date("PromulgationDate", day)


def _response_for(response: Element) -> list[_Node]:
    return _group("ResponseFor", _dated(response, "OrganId Code DocumentId"))


def _document_type(kind: Element) -> list[_Node]:
    numbers = _number(kind, "Type", 2) + _number(kind, "TypeDetail", -1)
    return numbers + _copy(kind, "TypeName", _first)


def _other_info(info: Element) -> list[_Node]:
    listed = _first(info, "Appendixes")
    return [
        *_number(info, "Priority", 0),
        *_copy(info, "SphereOfPromulgation TyperNotation", _first),
        *_number(info, "PromulgationAmount", 1),
        *_number(info, "PageAmount", 1),
        *_copy(info, "ReplyFors", _first),
        *_leaf("Direction", str(_text(_first(info, "Direction")).lower() == "true").lower()),
        *_copy(info, "ReferenceCodes", _first),
        *(
            _group("Appendixes", _copy_all(listed, "Appendix"))
            * bool(_children(listed, "Appendix"))
        ),
    ]


def _staff(staff: Element, pick: Callable[..., Element] = _last) -> list[_Node]:
    return _copy(staff, "Department DepartmentId Staff StaffId Email Mobile", pick)


def _trace(listed: Element, *, adds_hop: bool) -> list[_Node]:
    if listed is None and not adds_hop:
        return []
    now = _leaf("Timestamp", f"{datetime.now(UTC):%Y/%m/%d %T}")
    return _group(
        "TraceHeaderList",
        _optional(listed, "Bussiness", _business),
        _each(listed, "TraceHeader", _hop),
        _group("TraceHeader", now) if adds_hop else [],
    )


def _hop(hop: Element) -> list[_Node]:
    stamp = _date("Timestamp", _text(_last(hop, "Timestamp")), has_time=True)
    return _group("TraceHeader", _copy(hop, "OrganId"), stamp)


def _business(business: Element) -> list[_Node]:
    return [
        *_copy(business, "DocumentId BussinessDocType BussinessDocReason Paper"),
        *_each(business, "BussinessDocumentInfo", _update),
        *_each(business, "ReplacementInfoList", _replacements),
        *_each(business, "StaffInfo", lambda staff: _group("StaffInfo", _staff(staff))),
    ]


def _update(info: Element) -> list[_Node]:
    def receivers(listed: Element) -> list[_Node]:
        found = _children(listed, "Receiver")
        return _group(
            "ReceiverList", *(_group("Receiver", _copy(r, "OrganId ReceiverType")) for r in found)
        )

    flags = _copy(info, "DocumentInfo DocumentReceiver")
    return _group("BussinessDocumentInfo", flags, _each(info, "ReceiverList", receivers))


def _replacements(listed: Element) -> list[_Node]:
    def offices(ids: Element) -> list[_Node]:
        if not _children(ids, "OrganId"):
            raise ValueError("a list of offices is empty")
        return _copy_all(ids, "OrganId")

    def replacement(info: Element) -> list[_Node]:
        document = _copy(info, "DocumentId")
        return _group("ReplacementInfo", document, _optional(info, "OrganIdList", offices))

    return _group("ReplacementInfoList", _each(listed, "ReplacementInfo", replacement))


# --- the signature, which loses its namespace ----------------------------------------------------


def _signature(signature: Element) -> list[_Node]:
    info, key = _last(signature, "SignedInfo"), _last(signature, "KeyInfo")
    parts = [] if info is None else _signed_info(info)
    parts += _copy(signature, "SignatureValue", prefix="")
    if key is not None:
        data = _last(key, "X509Data")
        fields = _copy(data, "X509SubjectName X509Certificate", _first, "")
        parts.append(_Node("KeyInfo", [] if data is None else [_Node("X509Data", fields)]))
    return [_Node("Signature", parts)]


def _signed_info(info: Element) -> list[_Node]:
    if not _children(info, "Reference"):
        raise ValueError("the signature has no reference")
    methods = [
        _algorithm(name, _last(info, name), f"http://www.w3.org/{default}")
        for name, default in (
            ("CanonicalizationMethod", "2001/10/xml-exc-c14n#"),
            ("SignatureMethod", "2000/09/xmldsig#rsa-sha1"),
        )
    ]
    return [_Node("SignedInfo", methods + _each(info, "Reference", _signed_reference))]


def _signed_reference(reference: Element) -> list[_Node]:
    steps = [
        _algorithm("Transform", step)
        for listed in _children(reference, "Transforms")
        for step in _children(listed, "Transform")
    ]
    parts = [_Node("Transforms", steps)] if steps else []
    parts.append(_algorithm("DigestMethod", _last(reference, "DigestMethod")))
    parts += _copy(reference, "DigestValue", prefix="")
    return [_Node("Reference", parts, f" URI={quoteattr(reference.get('URI', ''))}")]


def _algorithm(name: str, element: Element, default: str = "") -> _Node:
    value = default if element is None else element.get("Algorithm")
    return _Node(name, "", f" Algorithm={quoteattr(value)}" if value else "")


# --- attachments ---------------------------------------------------------------------------------


def _attachment(element: Element) -> tuple[_Node, _Node] | None:
    """Return the manifest entry and the attachment. The manifest that was read is ignored."""
    if not _children(element):
        return None
    if any(_last(element, name) is None for name in ("AttachmentName", "ContentTransferEncoded")):
        raise ValueError("an attachment has no name or no content")
    name = _text(_last(element, "AttachmentName")).rstrip("/").rpartition("/")[2]
    extension = name.rpartition(".")[2].removesuffix(">") if "." in name else ""
    extension = _text(_last(element, "Format")) or extension or "unk"
    declared = _last(element, "ContentType")
    kind = "application/zip" if declared is None else _text(declared)
    data = _decode(_text(_last(element, "ContentTransferEncoded")))
    if kind == "application/zip" and extension != "zip":
        data = _unzip(data)
    if extension.lower() in _UNWRAPPED_FORMATS:
        written_kind = f"application/{extension.lower()}"
    else:
        written_kind, data = "application/zip", _zip(data, extension)
    content_id = _text(_last(element, "ContentId")).removeprefix("cid:")
    if not content_id:
        raise ValueError("an attachment has no id")
    reference = _group(
        "Reference",
        _leaf("ContentId", f"cid:{content_id}"),
        _leaf("ContentType", kind),
        _copy(element, "Description AttachmentName"),
    )
    text = base64.b64encode(data).decode()
    attachment = _group(
        "Attachment",
        _leaf("ContentId", f"cid:{content_id}", ""),
        _copy(element, "AttachmentName Description FieldName MimeType", prefix=""),
        _leaf("ContentType", written_kind, ""),
        [_Node(f"{_PREFIX}ContentTransferEncoded", text, _DECLARATION)] if text else [],
        prefix="",
    )
    return reference[0], attachment[0]


def _decode(text: str) -> bytes:
    """Decode as Commons Codec does: it skips foreign characters and stops at the padding."""
    text = text.partition("=")[0].replace("-", "+").replace("_", "/")
    text = re.sub("[^A-Za-z0-9+/]", "", text)
    return base64.b64decode((text[:-1] if len(text) % 4 == 1 else text) + "==")


def _unzip(data: bytes) -> bytes:
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            entry = archive.infolist()[0]
            if not entry.flag_bits & 0x800:  # the library reads every name as UTF-8
                entry.filename.encode("cp437").decode()
            if "/" in entry.filename.rstrip("/"):
                raise ValueError("the first entry of an archive is in a folder")
            return archive.read(entry)
    except (zipfile.BadZipFile, zlib.error, IndexError, RuntimeError) as error:
        raise ValueError("an attachment is declared as an archive, but is none") from error


def _zip(data: bytes, extension: str) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr(f"{uuid.uuid4()}.{extension}", data)
    return file.getvalue()


def mask_random_parts(rebuilt: bytes) -> str:
    """Return a rebuilt package without what differs between runs: new hops, ids and wrappers."""

    def unwrap(found: re.Match[str]) -> str:
        with zipfile.ZipFile(io.BytesIO(base64.b64decode(found[2]))) as archive:
            return found[1] + repr([(name, archive.read(name)) for name in archive.namelist()])

    text = re.sub(r"(ContentTransferEncoded [^>]*>)(UEsDB[^<]*)", unwrap, rebuilt.decode())
    text = re.sub(r"(<edXML:TraceHeader>\s*<edXML:Timestamp>)[^<]*", r"\1", text)
    return re.sub(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "UUID", text)
