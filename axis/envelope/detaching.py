"""Detach the attachments from an unsigned package, so that they can be sent separately."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from lxml import etree

from axis.envelope.elements import EDXML_PREFIX
from axis.envelope.package import parse_package
from axis.envelope.reader import iter_attachment_bytes
from axis.envelope.values import Attachment, DocumentEnvelope, ManifestReference


@dataclass(frozen=True, slots=True, kw_only=True)
class ManifestAttachment:
    """An attachment that is listed in a package's manifest."""

    reference: ManifestReference
    attachment: Attachment | None  #: None if it is not inside the package

    @property
    def content_id(self) -> str:
        """The attachment's ContentId, without the ``cid:`` prefix."""
        return self.reference.content_id

    @property
    def name(self) -> str | None:
        """The display name of the attachment."""
        return self.reference.attachment_name or (
            self.attachment.attachment_name if self.attachment else None
        )


class UnsignedPackage:
    """A package that is not yet signed.

    Its attachments may be inline or detached.
    """

    def __init__(self, body: bytes) -> None:
        """Parse an unsigned package from its bytes.

        Raises:
            EnvelopeError: the body is not a valid package.
        """
        package = parse_package(body, attachments_apart=True)
        self._tree = package.tree
        envelope = package.envelope
        listed = envelope if isinstance(envelope, DocumentEnvelope) else None
        inside = (
            {attachment.content_id: attachment for attachment in listed.attachments}
            if listed
            else {}
        )
        self.attachments: tuple[ManifestAttachment, ...] = tuple(
            ManifestAttachment(reference=reference, attachment=inside.get(reference.content_id))
            for reference in (listed.manifest if listed else ())
        )

    def content(self, content_id: str) -> Iterator[bytes]:
        """Yield the decoded bytes of an inline attachment in chunks.

        Raises:
            EnvelopeError: ``attachment.missing``: the package does not contain it.
        """
        return iter_attachment_bytes(self._tree, content_id)

    def without_attachments(self) -> bytes:
        """Return the package without the content of its attachments."""
        for encoded in list(self._tree.iterchildren(EDXML_PREFIX + "AttachmentEncoded")):
            before = encoded.getprevious()
            if before is not None:
                before.tail = encoded.tail
            self._tree.remove(encoded)
        return etree.tostring(self._tree.getroottree(), xml_declaration=True, encoding="UTF-8")
