"""Read the parts of a message that surround its payload: attachments and signature."""

from __future__ import annotations

from dataclasses import dataclass

from lxml import etree

from axis.envelope.basics import Attachment, ManifestReference, SignatureKind
from axis.envelope.elements import require_child
from axis.envelope.reader import read_attachments, read_manifest, read_signature_kind
from axis.envelope.skeleton import PackageSkeleton


@dataclass(frozen=True, slots=True)
class MessageFrame:
    """The manifest, attachments and signature kind that accompany a message's payload."""

    manifest: tuple[ManifestReference, ...]
    attachments: tuple[Attachment, ...]
    signature: SignatureKind


def read_message_frame(
    tree: etree._Element, skeleton: PackageSkeleton | None = None
) -> MessageFrame:
    """Read the manifest, attachments and signature kind of a custom-type message.

    Raises:
        EnvelopeError: as :func:`read_envelope`.
    """
    envelope = require_child(tree, "edXMLEnvelope")
    return MessageFrame(
        manifest=read_manifest(envelope),
        attachments=read_attachments(tree, skeleton),
        signature=read_signature_kind(require_child(envelope, "edXMLHeader")),
    )
