"""Value types shared by all packages: organizations, attachments and signature kinds."""

from __future__ import annotations

from enum import Enum
from typing import Final, NewType

import msgspec

OrganId = NewType("OrganId", str)  #: code of an office: an opaque key, compared as written
DocumentId = NewType("DocumentId", str)  #: the sender's id of a document
SystemId = NewType("SystemId", str)  #: id of an eOffice installation

#: The names of edXML's two message types, and of the type that documents can respond to.
DOCUMENT_MESSAGE_TYPE: Final = "document"
STATUS_MESSAGE_TYPE: Final = "status"
TASK_MESSAGE_TYPE: Final = "task"
EDXML_VERSION: Final = "1.0"
EDXML_NAMESPACE: Final = "http://www.mic.gov.vn/TBT/QCVN_102_2016"
#: The message type that carries a call to the National Public Service Portal.
PORTAL_CALL_TYPE: Final = "portal-call"


class SignatureKind(Enum):
    """The kind of Signature element that a package contains.

    The signature itself is verified by :mod:`axis.trust`.
    """

    NONE = "none"
    PLACEHOLDER = "placeholder"  #: ``Signature`` or ``DigitalSignature`` in the edXML namespace
    XMLDSIG = "xmldsig"  #: ``ds:Signature``


class EnvelopeOrganization(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The sending or receiving organization of a package (``From`` or ``To``)."""

    organ_id: OrganId
    organization_in_charge: str | None = None
    organ_name: str | None = None
    organ_add: str | None = None
    email: str | None = None
    telephone: str | None = None
    fax: str | None = None
    website: str | None = None


class ManifestReference(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """An entry in the envelope's manifest that describes one attachment."""

    content_id: str  #: without ``cid:``
    attachment_name: str | None = None  #: display name; never a path
    content_type: str | None = None  #: content type as declared; unreliable
    description: str | None = None


class Attachment(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The metadata and digest of an attachment that is embedded in a package.

    The reader yields its bytes separately.
    """

    content_id: str  #: without ``cid:``
    sha256: bytes  #: SHA-256 of the decoded bytes (32 bytes)
    size_bytes: int  #: size after decoding
    is_zip: bool = False  #: starts with ``PK\\x03\\x04``: the Java SDK wraps each file so
    attachment_name: str | None = None
    content_type: str | None = None
    description: str | None = None
