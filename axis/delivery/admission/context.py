"""Define what the rules of admission know about a package besides its content."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta
from types import MappingProxyType
from typing import TYPE_CHECKING, Final

from axis.delivery.admission.policy import ALLOW_ALL_POLICY, SendingPolicy
from axis.delivery.transport.causes import VXP_LINK_DOOR
from axis.directory.groups import NO_GROUPS, OfficeGroups
from axis.directory.snapshot import Directory
from axis.envelope.limits import PackageLimits
from axis.envelope.types.registry import TypeRegistry

if TYPE_CHECKING:  # readers of documents import this module, and need no signature library
    from axis.trust.registry import CertificateRegistry


@dataclass(frozen=True, slots=True, kw_only=True)
class ReferenceData:
    """An immutable snapshot of the reference data that packages are validated against."""

    directory: Directory
    registry: CertificateRegistry
    limits: PackageLimits
    types: TypeRegistry = field(default_factory=TypeRegistry)
    policy: SendingPolicy = ALLOW_ALL_POLICY
    groups: OfficeGroups = NO_GROUPS
    grace: timedelta = timedelta(0)  #: how long a closed office may still sign
    moved_on: date | None = None  #: local offices may report on unknown documents up to this date
    blocked: frozenset[bytes] = frozenset()  #: SHA-256 of the files that an operator has blocked
    vxp_links: frozenset[str] = frozenset()  #: the systems that are links to the national axis
    #: by link, the keys of the codes that have left the national list
    delisted: Mapping[str, Collection[str]] = field(default_factory=dict)
    is_upgraded: bool = False  #: the installation was in use before it inspected attachments


@dataclass(frozen=True, slots=True, kw_only=True)
class UploadedAttachmentInfo:
    """The digest and size of a separately uploaded attachment."""

    sha256: bytes  #: SHA-256 of the exact bytes (32 bytes)
    size_bytes: int


#: Attachments that a system uploaded, by (digest name, digest).
UploadIndex = Mapping[tuple[str, bytes], UploadedAttachmentInfo]
NO_UPLOADS: Final[UploadIndex] = MappingProxyType({})


@dataclass(frozen=True, slots=True, kw_only=True)
class AdmissionContext:
    """The circumstances in which one package is submitted."""

    reference: ReferenceData
    now: datetime  #: everything is checked as of this time, the time of acceptance
    system_id: str  #: the authenticated system that submits it
    api: str
    #: The system's uploads, by the digests that the axis has computed. Finding a signed digest
    #: among them therefore proves that the content matches.
    uploads: UploadIndex
    forwarded_to: Sequence[str]  #: the addresses for which a peer forwards the package
    former_office: str | None  #: a local office that has sent it over a VXP link before its move

    @property
    def is_from_peer(self) -> bool:
        """Whether another axis forwards the package."""
        return self.reference.directory.is_peer(self.system_id)

    @property
    def is_national(self) -> bool:
        """Whether the package comes from the national axis."""
        return self.api == VXP_LINK_DOOR and self.is_from_peer
