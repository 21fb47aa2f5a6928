"""All packages that the offices of the model send."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from hashlib import sha256
from typing import Final
from uuid import UUID

from adapters.tools.chaos.model.country import CITY, FAR, HOME, MINISTRY, TOWN, WARD, YOUNG, Country
from adapters.tools.documents import document, status
from axis.delivery.ids import package_id_of
from axis.envelope.values import (
    Business,
    BusinessType,
    DocumentEnvelope,
    OrganId,
    Receiver,
    ReceiverType,
    Replacement,
    StatusCode,
    StatusEnvelope,
)
from axis.envelope.writer import encode
from axis.trust.sign import sign

GROUP: Final = "nhom.cac-tinh"
Envelope = DocumentEnvelope | StatusEnvelope


@dataclass(frozen=True, slots=True, kw_only=True)
class SignedPackage:
    """A signed package of the model, with its name, sender system and envelope."""

    name: str  #: name used in reports
    axis: str  #: the axis of its sender
    system: str  #: the system that submits it
    envelope: Envelope
    body: bytes
    digest: bytes

    @property
    def id(self) -> UUID:
        """The package id on the sender's axis."""
        return package_id_of(self.system, self.digest)


def _document(
    number: int,
    *to: str,
    subject: str = "V/v thử nghiệm",
    business: Business = Business(),  # noqa: B008  it is immutable
    priority: int = 0,
) -> DocumentEnvelope:
    return document(number, MINISTRY, to, subject=subject, priority=priority, business=business)


def _recall(number: int, of: DocumentEnvelope, *to: str, priority: int = 0) -> DocumentEnvelope:
    business = Business(doc_type=BusinessType.RECALL, document_id=of.document_id)
    return _document(number, *to, business=business, priority=priority, subject="V/v thu hồi")


def _update(
    number: int, of: DocumentEnvelope, *to: str, added: tuple[str, ...], removed: tuple[str, ...]
) -> DocumentEnvelope:
    receivers = [
        Receiver(organ_id=OrganId(code), receiver_type=kind)
        for codes, kind in ((removed, ReceiverType.REMOVED), (added, ReceiverType.ADDED))
        for code in codes
    ]
    business = Business(
        doc_type=BusinessType.UPDATE, document_id=of.document_id, receivers=tuple(receivers)
    )
    return _document(number, *to, business=business, subject="V/v cập nhật")


def _envelopes() -> Mapping[str, Envelope]:
    circular = _document(1, CITY, TOWN)
    letter = _document(2, CITY, FAR)
    to_group = _document(3, GROUP)
    to_ward = _document(4, WARD)
    from_town = _recall(13, circular, TOWN)
    replacement = Business(
        doc_type=BusinessType.REPLACE,
        replacements=(Replacement(document_id=circular.document_id),),
    )
    return {
        "the circular": circular,
        "its corrected copy": _document(1, CITY, TOWN, subject="V/v thử nghiệm (bản đúng)"),
        "the letter": letter,
        "the letter to a new office": _document(5, FAR, YOUNG),
        "the large letter": _document(6, FAR),
        "the letter to the group": to_group,
        "the letter to the ward": to_ward,
        "the recall": _recall(11, circular, CITY, TOWN),
        "the urgent recall": _recall(12, circular, CITY, TOWN, priority=2),
        "the recall from the town": from_town,
        "the recall from the city": _recall(14, circular, CITY),
        "the recall from the group": _recall(15, to_group, GROUP),
        "the recall of the letter": _recall(16, letter, CITY, FAR),
        "the update that lists the town as removed and as added": _update(
            21, circular, CITY, added=(TOWN,), removed=(TOWN,)
        ),
        "the update that adds the town": _update(22, circular, CITY, added=(TOWN,), removed=()),
        "the update that removes the town": _update(23, circular, CITY, added=(), removed=(TOWN,)),
        "the update that adds the ward": _update(24, circular, CITY, added=(WARD,), removed=()),
        "the update of the letter that adds the town": _update(
            25, letter, CITY, FAR, added=(TOWN,), removed=()
        ),
        "the update that adds the far office": _update(
            26, circular, CITY, added=(FAR,), removed=()
        ),
        "the update of the letter that removes the far office": _update(
            27, letter, CITY, added=(), removed=(FAR,)
        ),
        "the replacement": _document(31, CITY, TOWN, business=replacement),
        "status 13 to the town": status(
            StatusCode.RECALL_REQUESTED, circular, reporter=MINISTRY, target=TOWN
        ),
        "status 13 to the city": status(
            StatusCode.RECALL_REQUESTED, circular, reporter=MINISTRY, target=CITY
        ),
        "status 01 of the town": status(StatusCode.ARRIVED, circular, reporter=TOWN),
        "status 02 of the town": status(StatusCode.REFUSED, circular, reporter=TOWN),
        "status 03 of the town": status(StatusCode.REGISTERED, circular, reporter=TOWN),
        "status 03 of the city": status(StatusCode.REGISTERED, circular, reporter=CITY),
        "status 03 of the far office": status(StatusCode.REGISTERED, letter, reporter=FAR),
        "status 15 of the town": status(StatusCode.CHANGE_AGREED, circular, reporter=TOWN),
        "status 16 of the town": status(StatusCode.CHANGE_REFUSED, circular, reporter=TOWN),
        "status 15 of the city": status(StatusCode.CHANGE_AGREED, circular, reporter=CITY),
        "status 15 of the city about the recall from the town": status(
            StatusCode.CHANGE_AGREED, from_town, reporter=CITY
        ),
    }


#: Size of the attachment in bytes, where it matters.
_SIZES: Final = {"the letter": 10_000, "the large letter": 60_000}

#: Envelopes of all packages, by their name in reports.
ENVELOPES: Final = _envelopes()


class SignedPackages:
    """The model's packages by name, each signed when it is first used."""

    def __init__(self, country: Country) -> None:
        """Create a cache that signs with the keys of ``country``.

        Each package is stored in the body stores of both axis instances.
        """
        self._country = country
        self._made: dict[str, SignedPackage] = {}
        self.by_digest: dict[bytes, SignedPackage] = {}

    def __getitem__(self, name: str) -> SignedPackage:
        """Return a package by its name."""
        if name not in self._made:
            self._made[name] = self._make(name)
        return self._made[name]

    def _make(self, name: str) -> SignedPackage:
        envelope = ENVELOPES[name]
        content = b"0" * _SIZES.get(name, 100)
        attachments = {"1": content} if isinstance(envelope, DocumentEnvelope) else {}
        sender = envelope.sender.organ_id
        body = sign(encode(envelope, attachments), self._country.signers[sender])
        home, system = HOME[sender]
        package = SignedPackage(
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
