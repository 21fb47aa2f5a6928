"""All packages that the offices of the model send."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date
from hashlib import sha256
from typing import Final
from uuid import UUID

from msgspec import structs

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
from adapters.tools.documents import (
    PROMULGATION_DATE,
    build_document_envelope,
    build_status_envelope,
)
from axis.delivery.model.ids import derive_package_id
from axis.envelope.dates import format_edxml_date
from axis.envelope.types.compose import wrap_payload
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    DocumentId,
    OrganId,
    OtherInfo,
    PromulgationInfo,
    ReceiverChange,
    ReceiverType,
    ReplacementInfo,
    ResponseFor,
    StatusCode,
    StatusEnvelope,
    compose_document_id,
)
from axis.envelope.writer import encode_package
from axis.trust.sign import Signer, sign_package
from axis.trust.values import SignatureShape

GROUP_ADDRESS: Final = "nhom.cac-tinh"
LARGE_PACKAGE: Final = "the large letter"
DETACHED_PACKAGE: Final = "the report with a detached attachment"
DETACHED_CONTENT: Final = b"detached attachment"
REVISION: Final = "the revised version"


@dataclass(frozen=True, slots=True, kw_only=True)
class DossierRevision:
    """A revision of the model's only dossier, which is addressed to the ministry."""

    sender: str
    revision: int
    addresses: tuple[str, ...] = (MINISTRY_CODE,)

    def encode(self) -> bytes:
        """Return the revision as an unsigned package."""
        payload = (
            f'<Dossier xmlns="urn:axis:type:dossier:1"><Sender>{self.sender}</Sender>'
            f"<Recipient>{MINISTRY_CODE}</Recipient><Number>HS-1</Number>"
            f"<Revision>{self.revision}</Revision><Step>state</Step>"
            '<Procedure code="1.001193">Đăng ký khai sinh</Procedure><Title>Khai sinh</Title>'
            "<Applicant><Name>Nguyễn Văn Mẫu</Name></Applicant><State>processing</State>"
            "<ChangedAt>2026-03-02T08:15:00+07:00</ChangedAt></Dossier>"
        )
        return wrap_payload(payload.encode(), "dossier", "1")


ModelMessage = DocumentEnvelope | StatusEnvelope | DossierRevision


@dataclass(frozen=True, slots=True, kw_only=True)
class ModelPackage:
    """A signed test package with its name and sending system."""

    name: str  #: name used in reports
    axis: str  #: the axis of its sender
    system: str  #: the system that submits it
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


def _set_due_date(document: DocumentEnvelope, month: int) -> DocumentEnvelope:
    return structs.replace(document, due_date=format_edxml_date(date(2026, month, 15)))


def _build_extension(number: int, of: DocumentEnvelope, month: int) -> DocumentEnvelope:
    """Return an urgent update without attachments that only changes the due date."""
    update = _build_update(number, of, CITY_CODE, TOWN_CODE, added=(), removed=())
    update = structs.replace(update, manifest=(), other_info=OtherInfo(priority=2))
    return _set_due_date(update, month)


def _build_recall_by_number(number: int, of: DocumentEnvelope, *to: str) -> DocumentEnvelope:
    recall = _build_document(number, *to, business=BusinessInfo(doc_type=BusinessType.RECALL))
    reference = ResponseFor(
        organ_id=of.sender.organ_id,
        code=of.code.sign,
        promulgation_date=of.promulgation_info.promulgation_date,
    )
    return structs.replace(recall, response_for=(reference,))


def _issue_next_year(document: DocumentEnvelope) -> DocumentEnvelope:
    day = PROMULGATION_DATE.replace(year=PROMULGATION_DATE.year + 1)
    return structs.replace(
        document,
        document_id=compose_document_id(document.sender.organ_id, day, document.code),
        promulgation_info=PromulgationInfo(
            place="Hà Nội", promulgation_date=format_edxml_date(day)
        ),
    )


def _build_messages() -> Mapping[str, ModelMessage]:
    circular = _set_due_date(_build_document(1, CITY_CODE, TOWN_CODE), month=4)
    revision = _build_update(32, circular, CITY_CODE, TOWN_CODE, added=(), removed=())
    adding_new = _build_update(34, circular, CITY_CODE, added=(NEW_OFFICE,), removed=())
    letter = _build_document(2, CITY_CODE, REMOTE_OFFICE)
    to_group = _build_document(3, GROUP_ADDRESS)
    to_ward = _build_document(4, WARD_CODE)
    from_town = _build_recall(13, circular, TOWN_CODE)
    of_city = build_document_envelope(1, CITY_CODE, [TOWN_CODE])
    under_other_id = structs.replace(circular, document_id=DocumentId("unknown"))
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
        LARGE_PACKAGE: _build_document(6, REMOTE_OFFICE),
        "the letter to the group": to_group,
        "the letter to the ward": to_ward,
        DETACHED_PACKAGE: _build_document(7, CITY_CODE, TOWN_CODE),
        "next year's circular": _issue_next_year(circular),
        "the city's circular": of_city,
        "the city's recall of the ministry's circular": build_document_envelope(
            11,
            CITY_CODE,
            [TOWN_CODE],
            business=BusinessInfo(doc_type=BusinessType.RECALL, document_id=circular.document_id),
        ),
        "the recall by number": _build_recall_by_number(17, circular, CITY_CODE, TOWN_CODE),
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
        "the bare update that adds the town": structs.replace(
            _build_update(28, circular, CITY_CODE, added=(TOWN_CODE,), removed=()), manifest=()
        ),
        "the bare update that adds the new office": structs.replace(
            _build_update(29, circular, CITY_CODE, added=(NEW_OFFICE,), removed=()), manifest=()
        ),
        REVISION: _set_due_date(revision, month=5),
        "the recall of the revised version": _build_recall(18, revision, CITY_CODE, TOWN_CODE),
        "the urgent extension": _build_extension(33, circular, month=6),
        "the bare update that adds the new office and sets a due date": _set_due_date(
            structs.replace(adding_new, manifest=()), month=7
        ),
        "revision 1 of the town": DossierRevision(sender=TOWN_CODE, revision=1),
        "revision 2 of the town": DossierRevision(sender=TOWN_CODE, revision=2),
        "revision 2 of the city": DossierRevision(sender=CITY_CODE, revision=2),
        "revision 3 of the city": DossierRevision(sender=CITY_CODE, revision=3),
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
        "status 02 of the town with another reason": build_status_envelope(
            StatusCode.REFUSED, circular, reporter=TOWN_CODE, text="Gửi nhầm nơi nhận"
        ),
        "status 03 of the town": build_status_envelope(
            StatusCode.REGISTERED, circular, reporter=TOWN_CODE
        ),
        "status 03 of the town by number": build_status_envelope(
            StatusCode.REGISTERED, under_other_id, reporter=TOWN_CODE
        ),
        "status 05 of the town": build_status_envelope(
            StatusCode.PROCESSING, circular, reporter=TOWN_CODE
        ),
        "status 06 of the town": build_status_envelope(
            StatusCode.COMPLETED, circular, reporter=TOWN_CODE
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
_ATTACHMENT_SIZES: Final = {"the letter": 10_000, LARGE_PACKAGE: 60_000}

#: The contents of all packages, by their name in reports.
MESSAGES: Final = _build_messages()


def get_sender(name: str) -> str:
    """Return the code of the office that sends a package."""
    message = MESSAGES[name]
    return message.sender if isinstance(message, DossierRevision) else message.sender.organ_id


def build_attachment(name: str) -> bytes:
    """Return the attachment of a package, which no other package contains."""
    return name.encode().ljust(_ATTACHMENT_SIZES.get(name, 100), b"0")


def _sign_message(name: str, signer: Signer) -> bytes:
    message = MESSAGES[name]
    if isinstance(message, DossierRevision):
        return sign_package(message.encode(), signer)
    if name == DETACHED_PACKAGE:
        digests = {"1": sha256(DETACHED_CONTENT).digest()}
        return sign_package(encode_package(message), signer, SignatureShape.MANIFEST, apart=digests)
    attachments = {"1": build_attachment(name)} if message.manifest else {}
    return sign_package(encode_package(message, attachments), signer)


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
        self.names: dict[UUID, str] = {}  #: by the id that a package has on either axis

    def __getitem__(self, name: str) -> ModelPackage:
        """Return a package by its name."""
        if name not in self._made:
            self._made[name] = self._build_package(name)
        return self._made[name]

    def _build_package(self, name: str) -> ModelPackage:
        sender = get_sender(name)
        body = _sign_message(name, self._country.signers[sender])
        home, system = SYSTEM_BY_OFFICE[sender]
        package = ModelPackage(
            name=name,
            axis=home,
            system=system,
            body=body,
            digest=sha256(body).digest(),
        )
        for axis in self._country.axes.values():
            axis.bodies.put(body)
        for submitter in (system, home):
            self.names[derive_package_id(submitter, package.digest)] = name
        return package
