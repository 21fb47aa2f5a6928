"""The value type for messages of custom types, which edXML itself does not define."""

from __future__ import annotations

from datetime import date, datetime, timedelta
from typing import ClassVar, Final

import msgspec

from axis.envelope.basics import (
    Attachment,
    DocumentId,
    EnvelopeOrganization,
    ManifestReference,
    OrganId,
    SignatureKind,
)

_VIETNAM_UTC_OFFSET: Final = timedelta(hours=7)  # Vietnam has no summer time


class CustomMessage(
    msgspec.Struct, frozen=True, kw_only=True, gc=False, tag_field="said", tag="message"
):
    """A parsed message of a custom type, such as a dossier."""

    is_status: ClassVar[bool] = False
    is_change: ClassVar[bool] = False
    added: ClassVar[tuple[OrganId, ...]] = ()
    type: str  #: such as ``dossier``
    version: str  #: such as ``1``
    sender: EnvelopeOrganization
    recipients: tuple[EnvelopeOrganization, ...]  #: at least one, in the order written
    document_id: DocumentId
    content_sha256: bytes  #: SHA-256 of the canonical payload (32 bytes), without signature
    sign: str | None = None  #: the human-readable reference number
    title: str | None = None  #: the subject
    priority: int = 0  #: 0 normal … 4 express at a set hour
    due_at: datetime | None = None  #: the time at which it is due
    step: str | None = None  #: its step within the business case, such as ``submission``
    answers: frozenset[str] = frozenset()  #: the ids of messages and documents that it answers
    #: (type, key) of the business cases that it belongs to
    stories: frozenset[tuple[str, str]] = frozenset()
    order_key: str | None = None  #: the key that its revisions share, such as a dossier's number
    revision: int | None = None
    facts: tuple[tuple[str, str], ...] = ()  #: additional fields for lists, by name
    manifest: tuple[ManifestReference, ...] = ()
    attachments: tuple[Attachment, ...] = ()
    signature: SignatureKind = SignatureKind.NONE
    may_be_unsigned: bool = False  #: whether its type allows unsigned packages

    @property
    def does(self) -> str:
        """The action name that sending policies use for this message (``type=NAME``)."""
        return f"type={self.type}"

    @property
    def addresses(self) -> tuple[OrganId, ...]:
        """The unique recipient codes, in their original order."""
        return tuple(dict.fromkeys(recipient.organ_id for recipient in self.recipients))

    @property
    def named(self) -> str:
        """The document id under which the message is stored in the database."""
        return self.document_id

    @property
    def due_on(self) -> date | None:
        """The message's due date in Vietnamese time."""
        return None if self.due_at is None else (self.due_at + _VIETNAM_UTC_OFFSET).date()
