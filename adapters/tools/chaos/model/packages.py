"""All packages that the offices of the model send."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from hashlib import sha256
from typing import Final
from uuid import UUID

from adapters.tools.chaos.model.country import (
    CITY_CODE,
    MINISTRY_CODE,
    NEW_OFFICE,
    REMOTE_OFFICE,
    SYSTEM_BY_OFFICE,
    TOWN_CODE,
    WARD_CODE,
    SimulatedCountry,
)
from adapters.tools.documents import build_document_envelope, build_status_envelope
from axis.delivery.ids import derive_package_id
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    OrganId,
    ReceiverChange,
    ReceiverType,
    ReplacementInfo,
    StatusCode,
    StatusEnvelope,
)
from axis.envelope.writer import encode_package
from axis.trust.sign import sign_package

GROUP_ADDRESS: Final = "nhom.cac-tinh"
AnyEnvelope = DocumentEnvelope | StatusEnvelope


@dataclass(frozen=True, slots=True, kw_only=True)
class ModelPackage:
    """A signed test package with its name, sending system and envelope."""

    name: str  #: name used in reports
    axis: str  #: the axis of its sender
    system: str  #: the system that submits it
    envelope: AnyEnvelope
    body: bytes
    digest: bytes

    @property
    def id(self) -> UUID:
        """The package's id in the sender's installation."""
        return derive_package_id(self.system, self.digest)


def _build_document(
    number: int,
    *to: str,
    subject: str = "V/v thử nghiệm",
    business: BusinessInfo = BusinessInfo(),  # noqa: B008  it is immutable
    priority: int = 0,
) -> DocumentEnvelope:
    return build_document_envelope(
        number, MINISTRY_CODE, to, subject=subject, priority=priority, business=business
    )


def _build_recall(
    number: int, of: DocumentEnvelope, *to: str, priority: int = 0
) -> DocumentEnvelope:
    business = BusinessInfo(doc_type=BusinessType.RECALL, document_id=of.document_id)
    return _build_document(number, *to, business=business, priority=priority, subject="V/v thu hồi")


def _build_update(
    number: int, of: DocumentEnvelope, *to: str, added: tuple[str, ...], removed: tuple[str, ...]
) -> DocumentEnvelope:
    receivers = [
        ReceiverChange(organ_id=OrganId(code), receiver_type=kind)
        for codes, kind in ((removed, ReceiverType.REMOVED), (added, ReceiverType.ADDED))
        for code in codes
    ]
    business = BusinessInfo(
        doc_type=BusinessType.UPDATE, document_id=of.document_id, receivers=tuple(receivers)
    )
    return _build_document(number, *to, business=business, subject="V/v cập nhật")


def _build_envelopes() -> Mapping[str, AnyEnvelope]:
    circular = _build_document(1, CITY_CODE, TOWN_CODE)
    letter = _build_document(2, CITY_CODE, REMOTE_OFFICE)
    to_group = _build_document(3, GROUP_ADDRESS)
    to_ward = _build_document(4, WARD_CODE)
    from_town = _build_recall(13, circular, TOWN_CODE)
    replacement = BusinessInfo(
        doc_type=BusinessType.REPLACE,
        replacements=(ReplacementInfo(document_id=circular.document_id),),
    )
    return {
        "the circular": circular,
        "its corrected copy": _build_document(
            1, CITY_CODE, TOWN_CODE, subject="V/v thử nghiệm (bản đúng)"
        ),
        "the letter": letter,
        "the letter to a new office": _build_document(5, REMOTE_OFFICE, NEW_OFFICE),
        "the large letter": _build_document(6, REMOTE_OFFICE),
        "the letter to the group": to_group,
        "the letter to the ward": to_ward,
        "the recall": _build_recall(11, circular, CITY_CODE, TOWN_CODE),
        "the urgent recall": _build_recall(12, circular, CITY_CODE, TOWN_CODE, priority=2),
        "the recall from the town": from_town,
        "the recall from the city": _build_recall(14, circular, CITY_CODE),
        "the recall from the group": _build_recall(15, to_group, GROUP_ADDRESS),
        "the recall of the letter": _build_recall(16, letter, CITY_CODE, REMOTE_OFFICE),
        "the update that lists the town as removed and as added": _build_update(
            21, circular, CITY_CODE, added=(TOWN_CODE,), removed=(TOWN_CODE,)
        ),
        "the update that adds the town": _build_update(
            22, circular, CITY_CODE, added=(TOWN_CODE,), removed=()
        ),
        "the update that removes the town": _build_update(
            23, circular, CITY_CODE, added=(), removed=(TOWN_CODE,)
        ),
        "the update that adds the ward": _build_update(
            24, circular, CITY_CODE, added=(WARD_CODE,), removed=()
        ),
        "the update of the letter that adds the town": _build_update(
            25, letter, CITY_CODE, REMOTE_OFFICE, added=(TOWN_CODE,), removed=()
        ),
        "the update that adds the far office": _build_update(
            26, circular, CITY_CODE, added=(REMOTE_OFFICE,), removed=()
        ),
        "the update of the letter that removes the far office": _build_update(
            27, letter, CITY_CODE, added=(), removed=(REMOTE_OFFICE,)
        ),
        "the replacement": _build_document(31, CITY_CODE, TOWN_CODE, business=replacement),
        "status 13 to the town": build_status_envelope(
            StatusCode.RECALL_REQUESTED, circular, reporter=MINISTRY_CODE, target=TOWN_CODE
        ),
        "status 13 to the city": build_status_envelope(
            StatusCode.RECALL_REQUESTED, circular, reporter=MINISTRY_CODE, target=CITY_CODE
        ),
        "status 01 of the town": build_status_envelope(
            StatusCode.ARRIVED, circular, reporter=TOWN_CODE
        ),
        "status 02 of the town": build_status_envelope(
            StatusCode.REFUSED, circular, reporter=TOWN_CODE
        ),
        "status 03 of the town": build_status_envelope(
            StatusCode.REGISTERED, circular, reporter=TOWN_CODE
        ),
        "status 03 of the city": build_status_envelope(
            StatusCode.REGISTERED, circular, reporter=CITY_CODE
        ),
        "status 03 of the far office": build_status_envelope(
            StatusCode.REGISTERED, letter, reporter=REMOTE_OFFICE
        ),
        "status 15 of the town": build_status_envelope(
            StatusCode.CHANGE_AGREED, circular, reporter=TOWN_CODE
        ),
        "status 16 of the town": build_status_envelope(
            StatusCode.CHANGE_REFUSED, circular, reporter=TOWN_CODE
        ),
        "status 15 of the city": build_status_envelope(
            StatusCode.CHANGE_AGREED, circular, reporter=CITY_CODE
        ),
        "status 15 of the city about the recall from the town": build_status_envelope(
            StatusCode.CHANGE_AGREED, from_town, reporter=CITY_CODE
        ),
    }


#: Size of the attachment in bytes, where it matters.
_ATTACHMENT_SIZES: Final = {"the letter": 10_000, "the large letter": 60_000}

#: Envelopes of all packages, by their name in reports.
ENVELOPES: Final = _build_envelopes()


class ModelPackageCache:
    """A cache of test packages, indexed by name.

    Each package is signed on first use.
    """

    def __init__(self, country: SimulatedCountry) -> None:
        """Create a cache that signs packages with the simulated offices' keys.

        Each package is stored in the body stores of both axis instances.
        """
        self._country = country
        self._made: dict[str, ModelPackage] = {}
        self.by_digest: dict[bytes, ModelPackage] = {}

    def __getitem__(self, name: str) -> ModelPackage:
        """Return a package by its name."""
        if name not in self._made:
            self._made[name] = self._build_package(name)
        return self._made[name]

    def _build_package(self, name: str) -> ModelPackage:
        envelope = ENVELOPES[name]
        content = b"0" * _ATTACHMENT_SIZES.get(name, 100)
        attachments = {"1": content} if isinstance(envelope, DocumentEnvelope) else {}
        sender = envelope.sender.organ_id
        body = sign_package(encode_package(envelope, attachments), self._country.signers[sender])
        home, system = SYSTEM_BY_OFFICE[sender]
        package = ModelPackage(
            name=name,
            axis=home,
            system=system,
            envelope=envelope,
            body=body,
            digest=sha256(body).digest(),
        )
        for axis in self._country.axes.values():
            axis.bodies.put(body)
        self.by_digest[package.digest] = package
        return package
