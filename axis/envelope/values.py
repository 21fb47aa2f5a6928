"""The value types of edXML packages, with the names of QCVN 102:2016 in snake_case.

Values conform to the schema, but are not verified otherwise. Texts are stripped; an optional
element that is absent or empty is None. The number, notation, subject, signer's name, date of issue
and time of a status are empty texts instead. The standard's misspellings (``Bussiness``) occur only
where XML is read and written.
"""

from __future__ import annotations

from datetime import date
from enum import IntEnum, StrEnum
from typing import ClassVar, Final

import msgspec

from axis.bilingual import localize
from axis.envelope.basics import (
    DOCUMENT_MESSAGE_TYPE,
    EDXML_VERSION,
    STATUS_MESSAGE_TYPE,
    TASK_MESSAGE_TYPE,
    Attachment,
    DocumentId,
    EnvelopeOrganization,
    ManifestReference,
    OrganId,
    SignatureKind,
    SystemId,
)
from axis.envelope.dates import EdxmlDate, EdxmlTimestamp, discard_early_due_date
from axis.envelope.message import CustomMessage

__all__ = [
    "DOCUMENT_MESSAGE_TYPE",
    "EDXML_VERSION",
    "STATUS_MESSAGE_TYPE",
    "TASK_MESSAGE_TYPE",
    "Attachment",
    "BusinessInfo",
    "BusinessType",
    "CustomMessage",
    "DocumentEnvelope",
    "DocumentId",
    "DocumentNumber",
    "DocumentType",
    "Envelope",
    "EnvelopeOrganization",
    "ManifestReference",
    "OrganId",
    "OtherInfo",
    "PromulgationInfo",
    "ReceiverChange",
    "ReceiverType",
    "ReplacementInfo",
    "ResponseFor",
    "ResponseForTask",
    "SignatureKind",
    "SignerInfo",
    "StaffInfo",
    "StatusCode",
    "StatusEnvelope",
    "SystemId",
    "TraceHeader",
    "compose_document_id",
]


class BusinessType(IntEnum):
    """Whether a package sends, recalls, updates or replaces a document.

    This is the value of the ``BussinessDocType`` element.
    """

    NEW = 0
    RECALL = 1
    UPDATE = 2
    REPLACE = 3


class StatusCode(StrEnum):
    """The processing status that a status package reports for a document.

    The sender reports 13, and receivers report all other codes.
    """

    ARRIVED = "01"  #: đã đến
    REFUSED = "02"  #: từ chối tiếp nhận
    REGISTERED = "03"  #: đã tiếp nhận, vào sổ
    ASSIGNED = "04"  #: phân công
    PROCESSING = "05"  #: đang xử lý
    COMPLETED = "06"  #: hoàn thành
    RECALL_REQUESTED = "13"  #: yêu cầu lấy lại
    CHANGE_AGREED = "15"  #: đồng ý cập nhật, lấy lại
    CHANGE_REFUSED = "16"  #: từ chối cập nhật, lấy lại


class ReceiverType(IntEnum):
    """Whether an update adds a receiver to a document or removes it."""

    REMOVED = 0
    ADDED = 1


class DocumentNumber(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The number and notation that identify an official document."""

    number: str = ""
    notation: str = ""

    @property
    def sign(self) -> str:
        """The full document number with its notation, such as ``7816/VPCP-TTĐT``."""
        return "/".join(filter(None, (self.number, self.notation)))


class PromulgationInfo(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The place and date at which a document was issued."""

    place: str | None = None
    promulgation_date: EdxmlDate = EdxmlDate("", None)


class DocumentType(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The type of an official document.

    The numeric code is not checked against a list of known types.
    """

    type: int = 2  #: the default is that of the Java SDK
    type_detail: int | None = None
    type_name: str | None = None


class SignerInfo(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The official who signed the document on paper or in the PDF."""

    full_name: str = ""
    competence: str | None = None  #: such as ``KT.`` or ``TL. BỘ TRƯỞNG``
    position: str | None = None


class OtherInfo(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Additional document metadata: urgency, circulation, page counts and appendixes."""

    priority: int = 0  #: 0 normal, 1 urgent, 2 very urgent, 3 express, 4 express at a set hour
    sphere_of_promulgation: str | None = None
    typer_notation: str | None = None
    promulgation_amount: int | None = None
    page_amount: int | None = None
    direction: bool | None = None
    reply_fors: str | None = None
    reference_codes: str | None = None
    appendixes: tuple[str, ...] = ()


class ResponseFor(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A reference to the document that a package responds to or concerns.

    In a document package, all four fields may be empty.
    """

    organ_id: OrganId | None = None
    code: str | None = None  #: the full document number with its notation
    promulgation_date: EdxmlDate | None = None
    document_id: DocumentId | None = None

    @property
    def is_empty(self) -> bool:
        """Whether the document reference has no identifying values."""
        return not (self.organ_id or self.code or self.document_id or self.promulgation_date)

    @property
    def name(self) -> str:
        """The id of the referenced document.

        This falls back to the document number, and then to an empty string.
        """
        return self.document_id or self.code or ""


class StaffInfo(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The contact details of the official who sent a document or reported a status."""

    department: str | None = None
    department_id: str | None = None
    staff: str | None = None
    staff_id: str | None = None
    mobile: str | None = None
    email: str | None = None


class TraceHeader(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """One hop in a package's route, as reported by an earlier system.

    The information is not verified.
    """

    organ_id: OrganId | None
    timestamp: EdxmlTimestamp | None


class ReceiverChange(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A receiver that an update adds or removes."""

    organ_id: OrganId
    receiver_type: ReceiverType


class ReplacementInfo(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A reference to a replaced document, and the offices affected by the replacement.

    An empty ``organ_ids`` means all of its receivers.
    """

    document_id: DocumentId
    organ_ids: tuple[OrganId, ...] = ()


class BusinessInfo(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The ``Bussiness`` element, which describes the action of a document package.

    A package without this element is a new document.
    """

    doc_type: BusinessType = BusinessType.NEW
    reason: str | None = None
    document_id: DocumentId | None = None  #: the document that is recalled or updated
    document_info: bool | None = None  #: an update changes the document's content
    document_receiver: bool | None = None  #: an update changes the list of receivers
    receivers: tuple[ReceiverChange, ...] = ()
    replacements: tuple[ReplacementInfo, ...] = ()
    paper: bool | None = None  #: a paper copy is sent too
    staff_info: StaffInfo | None = None


class ResponseForTask(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The tasks that a document responds to.

    This element is an edXML extension introduced by the Java SDK.
    """

    task_codes: tuple[str, ...] = ()
    application_type: str | None = None


class DocumentEnvelope(
    msgspec.Struct, frozen=True, kw_only=True, gc=False, tag_field="said", tag=DOCUMENT_MESSAGE_TYPE
):
    """The envelope of a package that sends, recalls, updates or replaces a document."""

    type: ClassVar[str] = DOCUMENT_MESSAGE_TYPE
    version: ClassVar[str] = EDXML_VERSION
    is_status: ClassVar[bool] = False
    order_key: ClassVar[str | None] = None
    sender: EnvelopeOrganization
    recipients: tuple[EnvelopeOrganization, ...]  #: at least one, in the order written
    document_id: DocumentId
    code: DocumentNumber
    promulgation_info: PromulgationInfo
    document_type: DocumentType
    subject: str
    signer_info: SignerInfo
    content: str | None = None
    due_date: EdxmlDate | None = None
    other_info: OtherInfo = OtherInfo()
    response_for: tuple[ResponseFor, ...] = ()
    steering_type: int | None = None  #: 0 no directive, 1 directive, 2 report on a directive
    to_places: tuple[str, ...] = ()
    response_for_task: ResponseForTask | None = None
    trace: tuple[TraceHeader, ...] = ()
    business: BusinessInfo = BusinessInfo()
    manifest: tuple[ManifestReference, ...] = ()
    attachments: tuple[Attachment, ...] = ()
    signature: SignatureKind = SignatureKind.NONE

    @property
    def priority(self) -> int:
        """The document's urgency, from 0 (normal) to 4 (most urgent)."""
        return self.other_info.priority

    @property
    def does(self) -> str:
        """The action name that sending policies use (new, recall, update or replace)."""
        return self.business.doc_type.name.lower()

    @property
    def is_change(self) -> bool:
        """Whether the package recalls, updates or replaces an earlier document."""
        return self.business.doc_type is not BusinessType.NEW

    @property
    def addresses(self) -> tuple[OrganId, ...]:
        """The unique recipient codes, in their original order."""
        return tuple(dict.fromkeys(recipient.organ_id for recipient in self.recipients))

    @property
    def added(self) -> tuple[OrganId, ...]:
        """The receivers that the package adds to an earlier document."""
        return tuple(
            receiver.organ_id
            for receiver in self.business.receivers
            if receiver.receiver_type is ReceiverType.ADDED
        )

    @property
    def named(self) -> str:
        """The document id under which the package is stored in the database."""
        return self.document_id

    @property
    def sign(self) -> str:
        """The human-readable document number, including its notation."""
        return self.code.sign

    @property
    def title(self) -> str:
        """The subject of the document."""
        return self.subject

    @property
    def due_on(self) -> date | None:
        """The due date of the document, unless it is missing or before the date of issue."""
        due_on = self.due_date.date if self.due_date else None
        return discard_early_due_date(due_on, self.promulgation_info.promulgation_date.date)

    @property
    def answers(self) -> frozenset[str]:
        """The DocumentIds of the documents that this document responds to.

        This is empty for a recall, update or replacement, whose ResponseFor names the changed
        document.
        """
        if self.is_change:
            return frozenset()
        return frozenset(
            response.document_id for response in self.response_for if response.document_id
        )

    @property
    def stories(self) -> frozenset[tuple[str, str]]:
        """The cases that the document belongs to, one for each task that it responds to."""
        if self.response_for_task is None:
            return frozenset()
        return frozenset(
            (TASK_MESSAGE_TYPE, code) for code in self.response_for_task.task_codes if code
        )


class StatusEnvelope(
    msgspec.Struct, frozen=True, kw_only=True, gc=False, tag_field="said", tag=STATUS_MESSAGE_TYPE
):
    """The envelope of a status package, which reports progress or requests a recall."""

    type: ClassVar[str] = STATUS_MESSAGE_TYPE
    version: ClassVar[str] = EDXML_VERSION
    does: ClassVar[str] = STATUS_MESSAGE_TYPE  #: as policies name it
    is_status: ClassVar[bool] = True
    is_change: ClassVar[bool] = False
    due_on: ClassVar[date | None] = None
    added: ClassVar[tuple[OrganId, ...]] = ()
    answers: ClassVar[frozenset[str]] = frozenset()
    stories: ClassVar[frozenset[tuple[str, str]]] = frozenset()
    manifest: ClassVar[tuple[ManifestReference, ...]] = ()
    attachments: ClassVar[tuple[Attachment, ...]] = ()
    sender: EnvelopeOrganization
    response_for: ResponseFor  #: its organ_id is the office that the status is for
    status_code: StatusCode
    description: str | None
    timestamp: EdxmlTimestamp
    staff_info: StaffInfo | None = None
    trace: tuple[TraceHeader, ...] = ()
    signature: SignatureKind = SignatureKind.NONE

    @property
    def addresses(self) -> tuple[OrganId, ...]:
        """The address of the office that receives this status report.

        This is the office named in ``ResponseFor``.
        """
        return (self.response_for.organ_id or OrganId(""),)

    @property
    def named(self) -> str:
        """The id of the document that the status report refers to.

        The report is stored under this id in the database.
        """
        return self.response_for.document_id or ""

    @property
    def sign(self) -> str | None:
        """The number of the document that the status refers to."""
        return self.response_for.code

    @property
    def title(self) -> str | None:
        """A description of the status."""
        return self.description


Envelope = DocumentEnvelope | StatusEnvelope | CustomMessage


def compose_document_id(organ_id: str, day: date, code: DocumentNumber) -> DocumentId:
    """Build a DocumentId in the standard format ``OrganId,yyyy/MM/dd,Number/Notation``."""
    return DocumentId(f"{organ_id},{day.year:04d}/{day.month:02d}/{day.day:02d},{code.sign}")


#: The name of each Priority (0…4), in English and as printed on Vietnamese documents.
PRIORITY_LABELS: Final = (
    localize("normal", context="urgency"),
    localize("urgent", context="urgency"),
    localize("very urgent", context="urgency"),
    localize("express", context="urgency"),
    localize("express with a deadline", context="urgency"),
)
#: The same names as pairs of English and Vietnamese.
PRIORITY_NAMES: Final = tuple((label.en, label.vi) for label in PRIORITY_LABELS)
