"""Identify a document or status by its meaning, which survives being rebuilt on the way.

The Government's EdXML102 library reorders elements, drops empty ones, adds defaults and hops, wraps
attachments in ZIP files and destroys the signature. None of this changes the meaning. A value that
the library destroys, such as a date with dashes or all but one file of an archive, does change it.
"""

from __future__ import annotations

import hashlib
import io
import json
from contextlib import suppress
from typing import IO, Final

from lxml import etree

from axis.envelope import base64
from axis.envelope.conforming import conform_package
from axis.envelope.dates import normalize_date_text
from axis.envelope.elements import EDXML_PREFIX, find_child, get_text, require_child
from axis.envelope.errors import EnvelopeError
from axis.envelope.limits import PackageLimits
from axis.envelope.package import ParsedPackage, parse_package
from axis.envelope.reader import iter_inline_contents, normalize_content_id
from axis.envelope.tree import XMLDSIG_NAMESPACE, get_local_name
from axis.envelope.unzip import AttachmentUnwrapper, BoundedZipArchive, is_taken_for_wrapper

#: The values of each field, in order. A value is a text, or a list of names and values.
_Description = dict[str, list[object]]

#: The numbers and flags that the library writes for absent elements.
_DEFAULTS: Final = {
    "BussinessDocType": "0",
    "Direction": "0",
    "PageAmount": "1",
    "Priority": "0",
    "PromulgationAmount": "1",
    "SteeringType": "0",
    "Type": "2",
    "TypeDetail": "",
}
_FLAGS: Final = {"true": "1", "false": "0"}
#: The library drops this element, by parent and name.
_DROPPED: Final = ("ResponseForTask", "ApplicationType")


def compute_meaning_digest(body: bytes, limits: PackageLimits) -> bytes:
    """Return the SHA-256 digest of a package's header, business fields and unwrapped attachments.

    Raises:
        AxisError: the package cannot be read as a document or status.
    """
    return hashlib.sha256(json.dumps(_describe(body, limits), sort_keys=True).encode()).digest()


def list_differences(first: bytes, second: bytes, limits: PackageLimits) -> list[str]:
    """Return the names of the fields in which two packages differ, such as ``Code/CodeNumber``.

    The list is empty exactly if their digests are equal. It contains no text of either package.

    Raises:
        AxisError: a package cannot be read as a document or status.
    """
    one, other = _describe(first, limits), _describe(second, limits)
    return sorted(name for name in one.keys() | other.keys() if one.get(name) != other.get(name))


def _describe(body: bytes, limits: PackageLimits) -> _Description:
    try:
        package = parse_package(body, limits, lean=True)
    except EnvelopeError:
        package = parse_package(conform_package(body, limits), limits, lean=True)
    header = require_child(require_child(package.tree, "edXMLEnvelope"), "edXMLHeader")
    fields = _describe_children(require_child(header, "MessageHeader"))
    fields.get("To", []).sort(key=json.dumps)
    trace = find_child(header, EDXML_PREFIX + "TraceHeaderList")
    business = None if trace is None else find_child(trace, EDXML_PREFIX + "Bussiness")
    if business is not None:
        fields |= {f"Bussiness/{name}": v for name, v in _describe_children(business).items()}
    return fields | _describe_attachments(package, header)


def _describe_children(parent: etree._Element) -> _Description:
    """Describe the children that say something. A single group adds its fields to the result."""
    fields: _Description = {}
    groups: dict[str, list[_Description]] = {}
    for child in parent:
        name = get_local_name(child)
        if (get_local_name(parent), name) == _DROPPED:
            continue
        if group := _describe_children(child):
            groups.setdefault(name, []).append(group)
        elif text := _normalize_text(name, get_text(child) or ""):
            fields.setdefault(name, []).append(text)
    for name, members in groups.items():
        if len(members) == 1 and name != "To":
            fields |= {f"{name}/{inner}": values for inner, values in members[0].items()}
        else:
            fields[name] = [sorted(member.items()) for member in members]
    return fields


def _normalize_text(name: str, text: str) -> str:
    if name in _DEFAULTS and text:
        text = str(int(text)) if text.isdecimal() else _FLAGS.get(text.lower(), text)
        return "" if text == _DEFAULTS[name] else text
    if name in {"PromulgationDate", "DueDate", "Timestamp"}:
        return normalize_date_text(text, has_time=name == "Timestamp")
    return text


def _describe_attachments(package: ParsedPackage, header: etree._Element) -> _Description:
    attachments = package.envelope.attachments
    names = {entry.content_id: entry.attachment_name for entry in package.envelope.manifest}
    contents = iter_inline_contents(attachments, package.tree, package.skeleton)
    unwrapper = AttachmentUnwrapper()
    files: list[tuple[str | None, str | None, str]] = []
    for attachment, (_, read) in zip(attachments, contents, strict=True):
        listed_name = names.pop(attachment.content_id, None)
        name = attachment.attachment_name or listed_name or ""
        # This is the library's rule, so the result is the same after it has wrapped the file again.
        digest = attachment.sha256
        if attachment.is_zip and is_taken_for_wrapper(name.lower(), attachment.content_type):
            digest = _hash_wrapped_file(unwrapper, io.BytesIO(b"".join(read()))) or digest
        files.append((name, attachment.description, base64.encode(digest).decode()))
    # Only the signature has the digests of detached files. They are inlined without a description.
    signed = {
        normalize_content_id(reference.get("URI", "")): reference.findtext("{*}DigestValue") or ""
        for reference in header.iter(f"{{{XMLDSIG_NAMESPACE}}}Reference")
    }
    files += [(name, None, signed.get(key, "").strip()) for key, name in names.items()]
    fields = ("AttachmentName", "Description", "ContentTransferEncoded")
    return {f"Attachment/{field}": [file[at] for file in files] for at, field in enumerate(fields)}


def _hash_wrapped_file(unwrapper: AttachmentUnwrapper, wrapper: IO[bytes]) -> bytes | None:
    """Return the digest of an archive's only file, or None if there is no such file."""
    digest = hashlib.sha256()
    with suppress(EnvelopeError):
        for piece in unwrapper.unwrap(wrapper):
            digest.update(piece)
        return digest.digest()
    # Above the limits, the packed data identify the file. Its random name and time must not count.
    with suppress(EnvelopeError):
        archive = BoundedZipArchive(wrapper)
        if len(archive.entries) == 1:
            return b"packed" + archive.hash_packed(archive.entries[0])
    return None
