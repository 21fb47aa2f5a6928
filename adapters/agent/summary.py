"""Extract the details of a package that the registers show."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date

import msgspec

from axis.envelope.dates import discard_early_due_date
from axis.envelope.values import (
    BusinessType,
    CustomMessage,
    DocumentEnvelope,
    Envelope,
    EnvelopeOrganization,
    ReceiverType,
    ResponseFor,
    StatusCode,
    StatusEnvelope,
)

#: The actions that ask recipients to agree to a change of an earlier document.
CHANGE_ACTIONS = frozenset({"recall", "update", "replace"})


class NamedOffice(msgspec.Struct, frozen=True, array_like=True):
    """An office's code, and its name if the package states one."""

    code: str
    name: str = ""


class DocumentSummary(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The details of a document, a recall or another message."""

    action: str = "new"  #: ``new``, ``recall``, ``update``, ``replace``, ``status`` or ``message``
    sender: NamedOffice = NamedOffice("")
    recipients: tuple[NamedOffice, ...] = ()  #: after an update, without the removed offices
    document_id: str = ""
    sign: str = ""  #: the number with its notation
    issued_on: date | None = None
    place: str = ""
    type_name: str = ""
    subject: str = ""
    signer: str = ""
    position: str = ""
    priority: int = 0
    due_on: date | None = None
    reason: str = ""  #: the reason for a change
    #: the ids, or else the numbers, of the documents that it changes or answers
    references: tuple[str, ...] = ()
    attachments: tuple[str, ...] = ()  #: file names, with the main document first

    def __post_init__(self) -> None:
        """Discard a due date before the date of issue, which early releases have stored."""
        due_on = discard_early_due_date(self.due_on, self.issued_on)
        msgspec.structs.force_setattr(self, "due_on", due_on)

    @property
    def is_change(self) -> bool:
        """Whether recipients must answer with status 15 or 16."""
        return self.action in CHANGE_ACTIONS

    @property
    def is_document(self) -> bool:
        """Whether this is a document of its own, which gets a line in the printed register."""
        return self.action in {"new", "replace"}

    @property
    def identity(self) -> tuple[object, ...]:
        """The details that all copies and regenerated files of one document share."""
        return self.sender.code, self.document_id, self.sign, self.issued_on, self.subject


def summarize_envelope(envelope: Envelope) -> DocumentSummary:
    """Return the details of any kind of package."""
    if isinstance(envelope, StatusEnvelope):
        return _summarize_status(envelope)
    common = DocumentSummary(
        action="message",
        sender=_name_office(envelope.sender),
        recipients=tuple(map(_name_office, envelope.recipients)),
        document_id=envelope.document_id,
        sign=envelope.sign or "",
        subject=envelope.title or "",
        priority=envelope.priority,
        due_on=envelope.due_on,
        attachments=tuple(each.attachment_name or "" for each in envelope.manifest),
    )
    if isinstance(envelope, CustomMessage):
        return msgspec.structs.replace(common, type_name=envelope.type)
    return msgspec.structs.replace(
        common,
        action=envelope.does,
        recipients=_list_current_recipients(envelope),
        issued_on=envelope.promulgation_info.promulgation_date.date,
        place=envelope.promulgation_info.place or "",
        type_name=envelope.document_type.type_name or "",
        signer=envelope.signer_info.full_name,
        position=envelope.signer_info.position or "",
        reason=(envelope.business.reason or "") if envelope.is_change else "",
        references=_list_references(envelope),
    )


def _summarize_status(envelope: StatusEnvelope) -> DocumentSummary:
    about, is_recall = envelope.response_for, envelope.status_code is StatusCode.RECALL_REQUESTED
    return DocumentSummary(
        action="recall" if is_recall else "status",
        sender=_name_office(envelope.sender),
        recipients=tuple(map(NamedOffice, envelope.addresses)),
        document_id=about.document_id or "",
        sign=about.code or "",
        issued_on=about.promulgation_date.date if about.promulgation_date else None,
        subject=f"{envelope.status_code}: {envelope.description or ''}".strip(": "),
        reason=envelope.description or "",
        references=_name_documents([about]),
    )


def list_removed_offices(envelope: Envelope) -> set[str]:
    """Return the codes of the offices that an update removes from the recipients."""
    if not isinstance(envelope, DocumentEnvelope):
        return set()
    changes = envelope.business.receivers
    removed = {each.organ_id for each in changes if each.receiver_type is ReceiverType.REMOVED}
    return set(map(str, removed.difference(envelope.added)))


def _list_current_recipients(envelope: DocumentEnvelope) -> tuple[NamedOffice, ...]:
    removed = list_removed_offices(envelope)
    offices = {code: NamedOffice(code) for code in (*envelope.addresses, *envelope.added)}
    offices |= {each.organ_id: _name_office(each) for each in envelope.recipients}
    return tuple(office for code, office in offices.items() if code not in removed)


def _list_references(envelope: DocumentEnvelope) -> tuple[str, ...]:
    """Return the documents that a package refers to, in the order in which the axis looks."""
    business, named = envelope.business, _name_documents(envelope.response_for)
    if business.doc_type is BusinessType.NEW:
        return named
    if business.doc_type is BusinessType.REPLACE:
        return tuple(each.document_id for each in business.replacements)
    return (business.document_id,) if business.document_id else named or (envelope.document_id,)


def _name_documents(references: Iterable[ResponseFor]) -> tuple[str, ...]:
    return tuple(each.name for each in references if each.name)


def _name_office(office: EnvelopeOrganization) -> NamedOffice:
    name = office.organ_name or ""
    return NamedOffice(office.organ_id, "" if name == office.organ_id else name)
