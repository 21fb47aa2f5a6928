"""Compose and sign the showcase's documents and statuses."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from random import Random
from typing import Final, NamedTuple

from adapters.client.statuses import build_recall_package, build_status_package
from adapters.tools.demo.showcase import country
from adapters.tools.demo.showcase.country import OFFICES, get_system_id
from adapters.tools.demo.showcase.subjects import (
    CENTRAL_TOPICS,
    PROVINCIAL_TOPICS,
    TYPE_ABBREVIATIONS,
    UPWARD_TOPICS,
    DocumentTopic,
)
from axis import VIETNAM_TIMEZONE
from axis.directory.values import OfficeKind, OfficeLevel
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import (
    DocumentEnvelope,
    DocumentNumber,
    DocumentType,
    EnvelopeOrganization,
    ManifestReference,
    OrganId,
    OtherInfo,
    PromulgationInfo,
    SignerInfo,
    StatusCode,
    compose_document_id,
)
from axis.envelope.writer import encode_package
from axis.trust.certificates import Certificate
from axis.trust.keys import PrivateKey
from axis.trust.sign import create_signer, sign_package

#: The official who signs every document. "Mẫu" means "sample".
SIGNER_NAME: Final = "Nguyễn Văn Mẫu"
_DISCLAIMER: Final = "Văn bản mô phỏng, không có giá trị pháp lý."
_STATUS_TEXTS: Final = {
    StatusCode.REGISTERED: "Đã vào sổ văn bản đến",
    StatusCode.ASSIGNED: "Đã phân công đơn vị chủ trì",
    StatusCode.COMPLETED: "Đã hoàn thành xử lý",
    StatusCode.CHANGE_AGREED: "Đồng ý với đề nghị của nơi gửi",
}
_SIGNER_POSITIONS: Final = {
    OfficeKind.COMMITTEE: "Chủ tịch",
    OfficeKind.DEPARTMENT: "Giám đốc",
    OfficeKind.MINISTRY: "Bộ trưởng",
    OfficeKind.CENTRAL_BODY: "Chủ nhiệm",
}
#: These offices take part only in prepared scenes, and not in the random traffic.
_SPECIAL_OFFICES: Final = frozenset(
    {
        country.UNCONNECTED_OFFICE,
        country.NEVER_CONNECTED_OFFICE,
        country.DIVIDED_OFFICE,
        country.MAILBOX_OFFICE,
        # With all its offices, the linked province would dominate the national history.
        *[code for code, office in OFFICES.items() if office.parent == country.LINKED_PROVINCE][3:],
    }
)
_SUBORDINATES: Final = {
    province: [c for c, o in OFFICES.items() if o.parent == province and c not in _SPECIAL_OFFICES]
    for province in country.PROVINCES
}
#: The number of documents that an office of each level has issued before the showcase begins.
_FIRST_NUMBERS: Final = {
    OfficeLevel.CENTRAL: 8000,
    OfficeLevel.PROVINCIAL: 3000,
    OfficeLevel.COMMUNE: 400,
}
#: A sender, its recipients and the topics that suit them.
DocumentRoute = tuple[str, Sequence[str], Sequence[DocumentTopic]]


class SigningKey(NamedTuple):
    """A private key and its certificate."""

    key: PrivateKey
    certificate: Certificate


@dataclass(frozen=True, slots=True, kw_only=True)
class OutgoingPackage:
    """A signed package and the system that submits it."""

    system_id: str
    content: bytes
    document: DocumentEnvelope | None = None  #: None for a status


class DocumentWriter:
    """A writer of numbered and signed documents for all offices."""

    def __init__(self, seals: Mapping[str, SigningKey], official: SigningKey) -> None:
        """Sign packages with the ``seals`` of the offices, and PDF files also as ``official``."""
        self._seals = seals
        self._official = official
        self._signers = {code: create_signer(*seal) for code, seal in seals.items()}
        self._issued: Counter[str] = Counter()

    def get_seal(self, code: str) -> SigningKey:
        """Return the key and the certificate of an office."""
        return self._seals[code]

    def can_sign(self, code: str, now: datetime) -> bool:
        """Return whether an office has a certificate that has not expired."""
        return code in self._seals and now < self._seals[code].certificate.x509.not_valid_after_utc

    def write_random(
        self, random: Random, now: datetime, *, offline: Collection[str], as_pdf: bool = False
    ) -> OutgoingPackage:
        """Write a typical document from an office whose system is not in ``offline``."""
        while True:
            sender, recipients, topics = _choose_route(random, now)
            if get_system_id(sender) not in offline and self.can_sign(sender, now):
                return self.write(sender, recipients, random.choice(topics), now, as_pdf=as_pdf)

    def write(
        self,
        sender: str,
        recipients: Sequence[str],
        topic: DocumentTopic,
        now: datetime,
        *,
        as_pdf: bool = False,
        file_name: str = "noi-dung.txt",
    ) -> OutgoingPackage:
        """Write a document whose attachment is a text file or, more slowly, a signed PDF file."""
        if as_pdf:
            envelope, content = self.write_letter(sender, recipients, topic, now)
        else:
            attachment = ManifestReference(
                content_id="1", attachment_name=file_name, content_type="text/plain"
            )
            envelope = self._build_envelope(sender, recipients, topic, attachment, now)
            heading = OFFICES[sender].name.upper(), f"Số: {envelope.sign}", envelope.subject
            content = "\n\n".join((*heading, _DISCLAIMER)).encode()
        return OutgoingPackage(
            system_id=get_system_id(sender),
            content=sign_package(encode_package(envelope, {"1": content}), self._signers[sender]),
            document=envelope,
        )

    def write_letter(
        self, sender: str, recipients: Sequence[str], topic: DocumentTopic, now: datetime
    ) -> tuple[DocumentEnvelope, bytes]:
        """Return a document's envelope and its PDF file, signed by the official and the office."""
        from adapters.tools.demo.showcase import letters  # slow to import
        from adapters.tools.signed_pdfs import sign_pdf

        attachment = ManifestReference(
            content_id="1", attachment_name="van-ban.pdf", content_type="application/pdf"
        )
        envelope = self._build_envelope(sender, recipients, topic, attachment, now)
        pdf = letters.create_letter(envelope, _compose_paragraphs(envelope, topic), now)
        pdf = sign_pdf(pdf, *self._official, signed_at=now, box=letters.OFFICIAL_BOX)
        return envelope, sign_pdf(pdf, *self._seals[sender], signed_at=now, box=letters.SEAL_BOX)

    def write_recall(self, sent: OutgoingPackage, reason: str) -> OutgoingPackage:
        """Write the request to recall a document."""
        assert sent.document is not None  # noqa: S101
        signer = self._signers[sent.document.sender.organ_id]
        content = build_recall_package(sent.content, reason, signer)
        return OutgoingPackage(system_id=sent.system_id, content=content)

    def write_status(
        self, about: DocumentEnvelope, reporter: str, code: StatusCode, now: datetime
    ) -> OutgoingPackage:
        """Write the status with which a recipient reports its progress on a document."""
        content = build_status_package(
            about,
            code,
            reporter=reporter,
            signer=self._signers[reporter],
            now=now.astimezone(VIETNAM_TIMEZONE),
            description=_STATUS_TEXTS[code],
        )
        return OutgoingPackage(system_id=get_system_id(reporter), content=content)

    def _build_envelope(
        self,
        sender: str,
        recipients: Sequence[str],
        topic: DocumentTopic,
        attachment: ManifestReference,
        now: datetime,
    ) -> DocumentEnvelope:
        office, day = OFFICES[sender], now.astimezone(VIETNAM_TIMEZONE).date()
        self._issued[sender] += 1
        kind = TYPE_ABBREVIATIONS.get(topic.type_name)
        number = DocumentNumber(
            number=str(
                _FIRST_NUMBERS[office.level]
                + 7 * list(OFFICES).index(sender)
                + self._issued[sender]
            ),
            notation=f"{kind}-{office.abbreviation}" if kind else f"{office.abbreviation}-TH",
        )
        return DocumentEnvelope(
            sender=_build_organization(sender),
            recipients=tuple(map(_build_organization, recipients)),
            document_id=compose_document_id(sender, day, number),
            code=number,
            promulgation_info=PromulgationInfo(
                place=office.place, promulgation_date=format_edxml_date(day)
            ),
            document_type=DocumentType(type=2, type_name=topic.type_name),
            subject=topic.subject.format(month=day.month, year=day.year),
            signer_info=SignerInfo(full_name=SIGNER_NAME, position=_SIGNER_POSITIONS[office.kind]),
            due_date=format_edxml_date(day + timedelta(topic.due_days)) if topic.due_days else None,
            other_info=OtherInfo(priority=topic.priority),
            manifest=(attachment,),
        )


def _compose_paragraphs(envelope: DocumentEnvelope, topic: DocumentTopic) -> list[str]:
    general = f"{envelope.sender.organ_name} gửi văn bản này để các cơ quan biết và phối hợp."
    paragraphs = [topic.text or general]
    if envelope.due_date is not None:
        paragraphs.append(f"Đề nghị gửi báo cáo trước ngày {envelope.due_date.date:%d/%m/%Y}.")
    return [*paragraphs, _DISCLAIMER]


def _build_organization(code: str) -> EnvelopeOrganization:
    name = OFFICES[code].name if code in OFFICES else None
    return EnvelopeOrganization(organ_id=OrganId(code), organ_name=name)


def _choose_route(random: Random, now: datetime) -> DocumentRoute:
    ministry = random.choice(country.MINISTRIES)
    sizes = [len(offices) for offices in _SUBORDINATES.values()]
    (province,) = random.choices(country.PROVINCES, sizes)
    below, local = _SUBORDINATES[province], now.astimezone(VIETNAM_TIMEZONE)
    is_office_time = local.weekday() < 5 and 8 <= local.hour < 17
    routes = (
        (ministry, country.PROVINCES, CENTRAL_TOPICS),
        (ministry, random.sample(country.PROVINCES, random.randint(1, 3)), CENTRAL_TOPICS),
        (province, random.sample(below, random.randint(1, len(below))), PROVINCIAL_TOPICS),
        (random.choice(below), [province], UPWARD_TOPICS),
        (province, [ministry], UPWARD_TOPICS),
    )
    return random.choices(routes, weights=(2 if is_office_time else 0, 12, 32, 37, 17))[0]
