"""Read a form in TOML or JSON that describes a new package, and build its envelope.

The keys are the fields of the classes below; unknown keys are refused.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, Final, Literal

import msgspec

from axis.directory.codes import scheme_of, split_codes
from axis.directory.values import Scheme
from axis.envelope.dates import VIETNAM, WrittenDate, parse_date, write_date, write_time
from axis.envelope.errors import EnvelopeError
from axis.envelope.values import (
    PRIORITIES,
    Business,
    BusinessType,
    Code,
    DocumentEnvelope,
    DocumentId,
    DocumentType,
    Envelope,
    ManifestReference,
    OrganId,
    Organization,
    OtherInfo,
    PromulgationInfo,
    Receiver,
    ReceiverType,
    Replacement,
    ResponseFor,
    SignerInfo,
    StaffInfo,
    StatusCode,
    StatusEnvelope,
    TraceHeader,
    compose_document_id,
)
from axis.errors import Fact
from axis.formats.days import read_day
from axis.formats.forms import read_form
from axis.formats.spelling import tidy

_BUSINESS: Final = {
    "new": BusinessType.NEW,
    "recall": BusinessType.RECALL,
    "update": BusinessType.UPDATE,
    "replace": BusinessType.REPLACE,
}
#: The default reason for a new document, as in the standard's samples.
_NEW_REASON: Final = "Văn bản điện tử mới"


class _Part(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The base class of form sections, which rejects unknown keys."""


class OfficeForm(_Part, frozen=True):
    """An office in a package form, with its code and optional details."""

    organ_id: str
    organization_in_charge: str | None = None
    organ_name: str | None = None
    organ_add: str | None = None
    email: str | None = None
    telephone: str | None = None
    fax: str | None = None
    website: str | None = None


class AboutForm(_Part, frozen=True):
    """A reference to an earlier document that the package responds to or concerns."""

    organ_id: str | None = None
    code: str | None = None
    promulgation_date: str | None = None
    document_id: str | None = None


class ReplacementForm(_Part, frozen=True):
    """A replaced document, and the offices for which it is replaced."""

    document_id: str
    organ_ids: list[str] = []


class StaffForm(_Part, frozen=True):
    """The contact details of the official who sends the package."""

    department: str | None = None
    staff: str | None = None
    mobile: str | None = None
    email: str | None = None


class Form(_Part, frozen=True):
    """A form that describes the content of a new package.

    An office is given as a code, or as a table with ``organ_id``.
    """

    sender: OfficeForm | str
    type: Literal["new", "recall", "update", "replace", "status"] = "new"
    recipients: list[OfficeForm | str] = []
    number: str | None = None
    notation: str | None = None
    subject: str | None = None
    signer: str | None = None
    document_id: str | None = None
    date: str | None = None
    place: str | None = None
    document_type: int = 18
    type_name: str = "Công văn"
    competence: str | None = None
    position: str | None = None
    content: str | None = None
    due_date: str | None = None
    priority: int | Literal["thường", "khẩn", "thượng khẩn", "hỏa tốc", "hỏa tốc hẹn giờ"] = 0
    sphere: str | None = None
    pages: int | None = None
    copies: int | None = None
    appendixes: list[str] = []
    steering_type: int | None = None
    to_places: list[str] = []
    about: list[AboutForm] = []
    reason: str | None = None
    added: list[str] = []
    removed: list[str] = []
    replaces: list[ReplacementForm] = []
    paper: bool | None = None
    status_code: str | None = None
    description: str | None = None
    staff: StaffForm | None = None


#: Keys whose values are office codes. One string may contain several codes.
_CODES: Final = ("recipients", "added", "removed")
#: Text that users type around a code: ``- H41.``, ``UBND xã Mẫu (H41.2)``.
_AROUND_CODE: Final = re.compile(r"[-–•*\s]*(?:[^()]*\((?=\S*\d)(\S+)\)|(.*?))[\s.]*")
#: Patterns for the prefix ``Số:``, for ``12 / BC - UBND`` and for ``12/2025/NQ-HĐND``.
_BEFORE_NUMBER: Final = re.compile(r"\s*(?:số\s*:?)?\s*", re.IGNORECASE)
_SPACED_SIGN: Final = re.compile(r"\s*([-/–])\s*")
_WITH_NOTATION: Final = re.compile(r"(\w+(?:/\d{4})?)/(\D.*)")
#: A question mark inside a word, left by a program that could not encode a character.
_LOST: Final = re.compile(r"[^\W\d_]\?+[^\W\d_]")


def parse_form(
    text: str | bytes,
    overrides: Mapping[str, object],
    *,
    source: str,
    defaults: Mapping[str, object] | None = None,
) -> Form:
    """Parse a package form as JSON if it begins with a brace, or otherwise as TOML.

    Args:
        text: the content of the form.
        overrides: values that take precedence over the form.
        source: the name of the form, for error messages.
        defaults: values for keys that the form does not set.

    Raises:
        AxisError: ``envelope.form-invalid``: it cannot be parsed, a key is unknown, or a value has
            the wrong type.
    """
    form = read_form(
        Form,
        text,
        code="envelope.form-invalid",
        source=source,
        defaults=defaults,
        overrides=overrides,
        tidy=True,
    )
    changed: dict[str, object] = {key: _split_codes(getattr(form, key)) for key in _CODES}
    for key, value in msgspec.structs.asdict(form).items():
        if isinstance(value, str) and _LOST.search(value) and "://" not in value:
            raise _invalid("form.letters-lost", source=source, key=key, got=value[:80])
    if form.type == "new" and form.status_code is not None:
        changed["type"] = "status"
    if isinstance(form.priority, str):
        changed["priority"] = [word for _, word in PRIORITIES].index(form.priority)
    if form.subject:
        changed["subject"] = " ".join(form.subject.split())
    changed["number"], changed["notation"] = _number(form)
    return msgspec.structs.replace(form, **changed)


def _split_codes(offices: Sequence[OfficeForm | str]) -> list[OfficeForm | str]:
    """Split strings that contain several office codes, and remove duplicate codes."""
    found: list[OfficeForm | str] = []
    for office in offices:
        if isinstance(office, OfficeForm):
            found.append(office)
            continue
        for part in split_codes(office):
            inner = _AROUND_CODE.fullmatch(tidy(part))
            code = (inner[1] or inner[2]) if inner else part
            code = code if scheme_of(code.upper()) == Scheme.OTHER else code.upper()
            if code and code not in found:
                found.append(code)
    return found


def _number(form: Form) -> tuple[str | None, str | None]:
    """Return a document's number and notation, splitting text such as ``Số: 12/BC-UBND``."""
    notation = _SPACED_SIGN.sub(r"\1", form.notation or "").strip(" /")
    number = _BEFORE_NUMBER.sub("", _SPACED_SIGN.sub(r"\1", form.number or ""), count=1).strip(" /")
    whole = _BEFORE_NUMBER.sub("", notation, count=1)
    if not number and whole[:1].isdigit():  # both were entered as the notation
        number, notation = whole, ""
    if notation:
        return number.removesuffix(f"/{notation}"), notation
    both = _WITH_NOTATION.fullmatch(number)
    return (both[1], both[2]) if both else (number, notation)


def _invalid(problem: str, **facts: Fact) -> EnvelopeError:
    return EnvelopeError("envelope.form-invalid", place=None, problem=problem, **facts)


def compose(
    form: Form,
    files: Sequence[tuple[str, str | None, bytes]],
    *,
    now: datetime,
    sender_name: str | None = None,
) -> tuple[Envelope, list[str]]:
    """Return the envelope that a form describes, and the ContentId of each file.

    Args:
        form: the content; defaults are today's date and a DocumentId in the standard's format.
        files: name, declared type and SHA-256 of each attachment.
        now: the time of sending.
        sender_name: the sender's name, if the form has none. Existing receivers show a sender by
            its name only, so the code is written where the name is unknown.

    Raises:
        EnvelopeError: ``envelope.form-invalid``: a key that this type of package needs is missing,
            or a date or status is invalid.
    """
    sender = _office(form.sender)
    name = sender.organ_name or sender_name or sender.organ_id
    sender = msgspec.structs.replace(sender, organ_name=name)
    if form.type == "status":
        if files:
            raise _invalid("form.no-attachments")
        return _status(form, sender, now), []
    manifest = tuple(
        ManifestReference(
            content_id=f"{index:03d}-{digest.hex()[:24]}",
            attachment_name=name,
            content_type=content_type,
            description=name,
        )
        for index, (name, content_type, digest) in enumerate(files, start=1)
    )
    content_ids = [reference.content_id for reference in manifest]
    return _document(form, sender, manifest, now), content_ids


def _document(
    form: Form,
    sender: Organization,
    manifest: tuple[ManifestReference, ...],
    now: datetime,
) -> DocumentEnvelope:
    code = Code(number=_need(form, "number"), notation=_need(form, "notation"))
    today = now.astimezone(VIETNAM).date()
    issued = _date(form.date, "date") or write_date(today)
    named = form.document_id or compose_document_id(sender.organ_id, issued.date or today, code)
    if not form.recipients:
        raise _missing("recipients")
    return DocumentEnvelope(
        sender=sender,
        recipients=tuple(map(_office, form.recipients)),
        document_id=DocumentId(named),
        code=code,
        promulgation_info=PromulgationInfo(place=form.place, promulgation_date=issued),
        document_type=DocumentType(type=form.document_type, type_name=form.type_name),
        subject=_need(form, "subject"),
        signer_info=SignerInfo(
            full_name=_need(form, "signer"), competence=form.competence, position=form.position
        ),
        content=form.content,
        due_date=_date(form.due_date, "due_date"),
        other_info=OtherInfo(
            priority=int(form.priority),
            sphere_of_promulgation=form.sphere,
            promulgation_amount=form.copies,
            page_amount=form.pages,
            appendixes=tuple(form.appendixes),
        ),
        response_for=tuple(map(_about, form.about)),
        steering_type=form.steering_type,
        to_places=tuple(form.to_places),
        trace=(TraceHeader(organ_id=sender.organ_id, timestamp=write_time(now)),),
        business=_business(form),
        manifest=manifest,
    )


def _business(form: Form) -> Business:
    changes = [(code, ReceiverType.REMOVED) for code in form.removed]
    changes += [(code, ReceiverType.ADDED) for code in form.added]
    update = form.type == "update"
    about = next((earlier.document_id for earlier in form.about if earlier.document_id), None)
    return Business(
        doc_type=_BUSINESS[form.type],
        reason=form.reason or (_NEW_REASON if form.type == "new" else _need(form, "reason")),
        document_id=DocumentId(about) if about and form.type in {"recall", "update"} else None,
        document_info=not changes if update else None,
        document_receiver=bool(changes) if update else None,
        receivers=tuple(
            Receiver(organ_id=OrganId(code), receiver_type=kind) for code, kind in changes
        ),
        replacements=tuple(
            Replacement(
                document_id=DocumentId(replacement.document_id),
                organ_ids=tuple(map(OrganId, replacement.organ_ids)),
            )
            for replacement in form.replaces
        ),
        paper=form.paper,
        staff_info=_staff(form),
    )


def _status(form: Form, sender: Organization, now: datetime) -> StatusEnvelope:
    written = _need(form, "status_code").zfill(2)
    if written == "14":
        raise EnvelopeError("status.code-14", expected="15 | 16", got=written)
    try:
        code = StatusCode(written)
    except ValueError as error:
        expected = " | ".join(StatusCode)
        raise _invalid("form.value", key="status_code", got=written, expected=expected) from error
    if not form.about:
        raise _missing("about")
    if len(form.about) > 1:
        raise _invalid("form.value", key="about", got=len(form.about), expected=1)
    return StatusEnvelope(
        sender=sender,
        response_for=_about(form.about[0]),
        status_code=code,
        description=form.description or form.reason,
        timestamp=write_time(now),
        staff_info=_staff(form),
    )


def _office(written: OfficeForm | str) -> Organization:
    if isinstance(written, str):
        return Organization(organ_id=OrganId(written))
    known: dict[str, Any] = msgspec.structs.asdict(written)
    return Organization(**known)


def _about(written: AboutForm) -> ResponseFor:
    return ResponseFor(
        organ_id=OrganId(written.organ_id) if written.organ_id else None,
        code=written.code,
        promulgation_date=_date(written.promulgation_date, "promulgation_date"),
        document_id=DocumentId(written.document_id) if written.document_id else None,
    )


def _staff(form: Form) -> StaffInfo:
    """Return the ``StaffInfo`` of a form, even if empty, because receivers require it."""
    return StaffInfo(**msgspec.structs.asdict(form.staff or StaffForm()))


def _date(text: str | None, key: str) -> WrittenDate | None:
    if text is None:
        return None
    try:
        written = parse_date(read_day(text.strip()))
    except ValueError:
        written = None
    if written is None or written.date is None:
        raise _invalid("form.date", key=key, got=text)
    return write_date(written.date)


def _need(form: Form, key: str) -> str:
    value: str | None = getattr(form, key)
    if not value:
        raise _missing(key)
    return value


def _missing(key: str) -> EnvelopeError:
    return _invalid("form.incomplete", key=key)
