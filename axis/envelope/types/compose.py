"""Wrap a payload in an unsigned package, ready for its sender to sign."""

from __future__ import annotations

import base64
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final
from xml.sax.saxutils import escape, quoteattr

from axis.envelope.tree import EDXML_NAMESPACE, MESSAGE_NAMESPACE

_DECLARATION: Final = re.compile(rb"^(?:\xef\xbb\xbf)?\s*<\?xml[^>]*\?>\s*")


@dataclass(frozen=True, slots=True, kw_only=True)
class MessageAttachmentFile:
    """A file to attach to a custom-type message."""

    content_id: str  #: without ``cid:``; the payload may name it
    name: str  #: the display name
    content_type: str = "application/octet-stream"
    data: bytes | None = None  #: None for a detached attachment, whose digest the signature covers


def wrap_payload(
    payload: bytes, name: str, version: str, files: Sequence[MessageAttachmentFile] = ()
) -> bytes:
    """Return an unsigned package that contains the payload unchanged.

    Args:
        payload: the root element of the type's namespace as XML, with or without a declaration.
        name: the type.
        version: its version.
        files: the attachments, in order.
    """
    listed = "".join(
        f"<Reference><ContentId>cid:{escape(file.content_id)}</ContentId>"
        f"<ContentType>{escape(file.content_type)}</ContentType>"
        f"<AttachmentName>{escape(file.name)}</AttachmentName></Reference>"
        for file in files
    )
    manifest = f'<edXMLManifest version="1.0">{listed}</edXMLManifest>' if files else ""
    inside = "".join(
        f"<Attachment><ContentId>{escape(file.content_id)}</ContentId>"
        f"<AttachmentName>{escape(file.name)}</AttachmentName>"
        f"<ContentType>{escape(file.content_type)}</ContentType><ContentTransferEncoded>"
        f"{base64.b64encode(file.data).decode()}</ContentTransferEncoded></Attachment>"
        for file in files
        if file.data is not None
    )
    attached = f"<AttachmentEncoded>{inside}</AttachmentEncoded>" if inside else ""
    head = (
        f'<?xml version="1.0" encoding="UTF-8"?>\n<edXML xmlns={quoteattr(EDXML_NAMESPACE)}>'
        f"<edXMLEnvelope><edXMLHeader/><edXMLBody>{manifest}"
        f"<m:Payload xmlns:m={quoteattr(MESSAGE_NAMESPACE)} type={quoteattr(name)}"
        f" version={quoteattr(version)}>"
    )
    tail = f"</m:Payload></edXMLBody></edXMLEnvelope>{attached}</edXML>\n"
    return head.encode() + _DECLARATION.sub(b"", payload).strip() + tail.encode()
