"""Read a form in TOML or JSON that describes a new package, and build its envelope.

The keys are the fields of the classes below; unknown keys are refused.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from datetime import date, datetime, timedelta
from typing import Any, Final, Literal

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.directory.codes import guess_code_scheme, split_codes
from axis.directory.values import CodeScheme
from axis.envelope.dates import EdxmlDate, format_edxml_date, format_edxml_time
from axis.envelope.document_types import complete_document_type
from axis.envelope.errors import EnvelopeError
from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.unzip import choose_content_type
from axis.envelope.values import (
    PRIORITY_LABELS,
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    DocumentId,
    DocumentNumber,
    Envelope,
    EnvelopeOrganization,
    ManifestReference,
    OrganId,
    OtherInfo,
    PromulgationInfo,
    ReceiverChange,
    ReceiverType,
    ReplacementInfo,
    ResponseFor,
    SignerInfo,
    StaffInfo,
    StatusCode,
    StatusEnvelope,
    TraceHeader,
    compose_document_id,
)
from axis.envelope.writer import find_illegal_character
from axis.errors import AxisError, Fact
from axis.formats.days import is_plausible_date, parse_day
from axis.formats.form_text import Repair, iter_texts, remove_invisible_chars
from axis.formats.forms import read_form
from axis.formats.sanitizing import escape_nonprintable
from axis.formats.spelling import clean_up_text

_BUSINESS_TYPES: Final = {
    "new": BusinessType.NEW,
    "recall": BusinessType.RECALL,
    "update": BusinessType.UPDATE,
    "replace": BusinessType.REPLACE,
}
_DOCUMENT_KEYS: Final = ("recipients", "number", "subject", "signer")
#: The keys that each type of form requires, apart from ``sender``.
REQUIRED_KEYS: Final = {
    "new": _DOCUMENT_KEYS,
    "recall": (*_DOCUMENT_KEYS, "reason", "about"),
    "update": (*_DOCUMENT_KEYS, "reason", "about"),
    "replace": (*_DOCUMENT_KEYS, "reason", "replaces"),
    "status": ("status_code", "about"),
}
#: The default reason for a new document, as in the standard's samples.
_NEW_DOCUMENT_REASON: Final = "Văn bản điện tử mới"
#: A document may be dated ahead, but a later date than these is a mistyped year.
MAX_ISSUE_AHEAD: Final = timedelta(days=180)
_MAX_DUE_AHEAD: Final = timedelta(days=100 * 365)
_MAX_REPORTED_REPAIRS: Final = 20


class _FormSection(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The base class for the sections of a package form.

    Unknown keys are rejected.
    """


class OfficeForm(_FormSection, frozen=True):
    """An office in a package form, with its code and optional details."""

    organ_id: str  #: The office's code.
    organization_in_charge: str | None = None  #: The name of its parent office.
    organ_name: str | None = None  #: Its name.
    organ_add: str | None = None  #: Its postal address.
    email: str | None = None  #: Its email address.
    telephone: str | None = None  #: Its telephone number.
    fax: str | None = None  #: Its fax number.
    website: str | None = None  #: Its website.


class DocumentReferenceForm(_FormSection, frozen=True):
    """A reference to an earlier document that the package responds to or concerns."""

    #: The code of the office that issued the document. A status requires it, and goes to this
    #: office, so in status 13 it is the document's recipient.
    organ_id: str | None = None
    #: The document's number and notation. Give this or `document_id`, or both.
    code: str | None = None
    promulgation_date: str | None = None  #: Its date of issue.
    document_id: str | None = None  #: Its `DocumentId`, or in a status, its package's ID.


class ReplacementForm(_FormSection, frozen=True):
    """The form section that names a replaced document and the affected offices."""

    document_id: str  #: The `DocumentId` of the replaced document.
    #: The offices for which it is replaced. By default, all its recipients.
    organ_ids: list[str] = []


class StaffForm(_FormSection, frozen=True):
    """The contact details of the official who sends the package."""

    department: str | None = None  #: The official's department.
    staff: str | None = None  #: The official's name.
    mobile: str | None = None  #: The official's mobile number.
    email: str | None = None  #: The official's email address.


class PackageForm(_FormSection, frozen=True):
    """A form that describes the content of a new package.

    An office is given as a code, or as an object with ``organ_id``.
    """

    sender: OfficeForm | str  #: The sending office. It is always required.
    #: The kind of package. A form with `status_code` is a status.
    type: Literal["new", "recall", "update", "replace", "status"] = "new"
    #: The receiving offices or groups. Required except in a status, which must have none.
    recipients: list[OfficeForm | str] = []
    #: The document's number, alone or with its notation, such as `12/BC-UBND`. Required except in a
    #: status.
    number: str | None = None
    notation: str | None = None  #: The notation, such as `BC-UBND`. Required if `number` lacks it.
    subject: str | None = None  #: The subject (trích yếu). Required except in a status.
    #: The full name of the person who signed. Required except in a status.
    signer: str | None = None
    #: The `DocumentId`. By default, it consists of the sender, the date and the number.
    document_id: str | None = None
    date: str | None = None  #: The date of issue, such as `2027-01-15`. By default, it is today.
    place: str | None = None  #: The place of issue.
    #: The code of the document type. By default, it follows from `type_name`.
    document_type: int | None = None
    #: The document type, such as `Báo cáo`. By default, it follows from the notation.
    type_name: str | None = None
    #: The authority under which the person signed, such as `KT. Chủ tịch`.
    competence: str | None = None
    position: str | None = None  #: The position of the person who signed.
    content: str | None = None  #: A summary of the content.
    due_date: str | None = None  #: The date by which recipients must reply.
    #: The urgency: 0 normal (the default), 1 urgent, 2 very urgent, 3 express, 4 timed express.
    priority: int | Literal["thường", "khẩn", "thượng khẩn", "hỏa tốc", "hỏa tốc hẹn giờ"] = 0
    sphere: str | None = None  #: The scope of circulation.
    pages: int | None = None  #: The number of pages.
    copies: int | None = None  #: The number of issued copies.
    appendixes: list[str] = []  #: The titles of the appendices.
    steering_type: int | None = None  #: The kind of directive, from 0 (none) to 3.
    to_places: list[str] = []  #: The distribution list as printed. It does not affect routing.
    #: The documents that this package answers or changes. A status needs exactly one, and a recall
    #: or update at least one.
    about: list[DocumentReferenceForm] = []
    reason: str | None = None  #: The reason. Required in a recall, update or replacement.
    added: list[str] = []  #: In an update, the codes of further recipients.
    removed: list[str] = []  #: In an update, the codes of the recipients to remove.
    replaces: list[ReplacementForm] = []  #: The replaced documents. Required in a replacement.
    paper: bool | None = None  #: Whether a paper copy is also sent.
    status_code: str | None = None  #: `01` to `06`, `13`, `15` or `16`. Required in a status.
    description: str | None = None  #: In a status, a comment, such as the reason for `02` or `16`.
    staff: StaffForm | None = None  #: The official who sends the package.


#: Keys whose values are office codes. One string may contain several codes.
_OFFICE_CODE_KEYS: Final = ("recipients", "added", "removed")
#: A code after the office's name: ``UBND xã Mẫu (H41.2)``.
_NAMED_CODE: Final = re.compile(r"[^()]*\((?=\S*\d)(\S+)\)")
#: Patterns for the prefix ``Số:``, for ``12 / BC - UBND`` and for ``12/2025/NQ-HĐND``.
_NUMBER_PREFIX: Final = re.compile(r"\s*(?:số\s*:?)?\s*", re.IGNORECASE)
_SPACED_SEPARATOR: Final = re.compile(r"(?:(?<!\s)\s+)?([-/–])\s*")
_NUMBER_WITH_NOTATION: Final = re.compile(r"(\w[-–.\w]*(?:/\d{4})?)/(\d*[^\d/].*)")
#: A question mark in place of a letter that a program could not encode.
_LOST_CHARACTER: Final = re.compile(
    r"[^\W\d_]\?+[^\W\d_](?!\w{0,40}=)"  # inside a word, but not before the query of a URL
    r"|(?<!\S)\?+[a-z]"  # at the start of a word
    r"|\b(?:[Tt][hr]?|[Cc]h?|[Nn]g?h?|[KkPp]h|[bdhlsvx])\?"  # after its initial consonant
)
#: The letters that such a program loses first.
_FRAGILE_LETTER: Final = re.compile("[\u1ea0-\u1ef9]")


def parse_form(
    text: str | bytes,
    overrides: Mapping[str, object],
    *,
    source: str,
    defaults: Mapping[str, object] | None = None,
    is_file: bool = True,
    repairs: list[Repair] | None = None,
) -> PackageForm:
    """Parse a package form from JSON or TOML.

    Text that begins with a brace is parsed as JSON.

    Args:
        text: the content of the form.
        overrides: values that take precedence over the form.
        source: the name of the form, for error messages.
        defaults: values for keys that the form does not set.
        is_file: an editor saved the text, and may have replaced letters with question marks.
        repairs: a list to which the repairs are appended. The caller shows them to the user.

    Raises:
        AxisError: ``envelope.form-invalid``: it cannot be parsed, a key is unknown, or a value has
            the wrong type.
    """
    repairs = [] if repairs is None else repairs
    form = read_form(
        PackageForm,
        text,
        code="envelope.form-invalid",
        source=source,
        defaults=defaults,
        overrides=overrides,
        tidy=True,
        repairs=repairs,
    )
    changed: dict[str, object] = {
        key: _split_codes(getattr(form, key)) for key in _OFFICE_CODE_KEYS
    }
    for key, value in iter_texts(msgspec.to_builtins(form)):
        check_characters(key, value)
        may_be_lossy = is_file and key not in overrides and not _FRAGILE_LETTER.search(value)
        if may_be_lossy and _LOST_CHARACTER.search(value) and "://" not in value:
            raise _build_form_error("form.letters-lost", source=source, key=key, got=value[:80])
    if form.type == "new" and form.status_code:
        changed["type"] = "status"
    if isinstance(form.priority, str):
        changed["priority"] = [label.vi for label in PRIORITY_LABELS].index(form.priority)
    lines = (line.strip(" ") for line in re.split("[\t\r\n]", form.subject or ""))
    subject, (number, notation) = " ".join(filter(None, lines)), _split_document_number(form)
    sign = "/".join(filter(None, (form.number, form.notation)))
    for repair in (
        Repair("subject", (form.subject or "").strip(" \t\r\n"), subject),
        Repair("number", sign, "/".join(filter(None, (number, notation)))),
    ):
        if repair.written != repair.repaired:
            repairs.append(repair)
    if isinstance(form.sender, str):
        changed["sender"] = remove_invisible_chars(form.sender).strip()
    return msgspec.structs.replace(
        form, subject=subject or None, number=number, notation=notation, **changed
    )


def check_characters(key: str, value: str) -> None:
    """Raise ``envelope.unwritable-text`` if a field has a character that XML does not allow."""
    if got := find_illegal_character(value):
        raise AxisError("envelope.unwritable-text", problem="form.character", key=key, got=got)


def describe_repairs(repairs: Sequence[Repair]) -> list[AxisError]:
    """Return the warnings that tell a user about the first repairs of a form."""
    return [
        AxisError(
            "form.repaired", key=key, got=escape_nonprintable(written[:200]), converted=new[:200]
        )
        for key, written, new in repairs[:_MAX_REPORTED_REPAIRS]
    ]


def _split_codes(offices: Sequence[OfficeForm | str]) -> list[OfficeForm | str]:
    """Split strings that contain several office codes, and remove duplicate codes."""
    found: dict[object, OfficeForm | str] = {}
    for place, office in enumerate(offices):
        if isinstance(office, OfficeForm):
            found[place] = office
        for part in dict.fromkeys(split_codes(office)) if isinstance(office, str) else ():
            code = clean_up_text(part).lstrip("-–•* ").rstrip(" .")  # as in a list: ``- H41.``
            code = named[1] if (named := _NAMED_CODE.fullmatch(code)) else code
            code = code if guess_code_scheme(code.upper()) == CodeScheme.OTHER else code.upper()
            if code:
                found[code] = code
        if len(found) > (most := DEFAULT_LIMITS.recipients):
            facts = {"got": f"≥ {len(found)}", "expected": f"≤ {most}"}
            raise EnvelopeError("envelope.too-many-recipients", place=None, **facts)
    return list(found.values())


def _split_document_number(form: PackageForm) -> tuple[str | None, str | None]:
    """Split text such as ``Số: 12/BC-UBND`` into a document number and a notation."""
    number, notation = (
        _SPACED_SEPARATOR.sub(r"\1", remove_invisible_chars(text or ""))
        for text in (form.number, form.notation)
    )
    number, notation = _NUMBER_PREFIX.sub("", number, count=1).strip(" /"), notation.strip(" /")
    whole = _NUMBER_PREFIX.sub("", notation, count=1)
    if not number and whole[:1].isdigit():  # both were entered as the notation
        number, notation = whole, ""
    if notation:
        return number.removesuffix(f"/{notation}"), notation
    both = _NUMBER_WITH_NOTATION.fullmatch(number)
    return (both[1], both[2]) if both else (number, notation)


def _build_form_error(problem: str, **facts: Fact) -> EnvelopeError:
    return EnvelopeError("envelope.form-invalid", place=None, problem=problem, **facts)


def list_missing_keys(form: PackageForm) -> list[str]:
    """Return the keys that a form's type requires, and that are absent or blank."""
    values = {key: getattr(form, key) for key in ("sender", *REQUIRED_KEYS[form.type])}
    if form.number and form.type != "status":
        values["notation"] = form.notation
    if form.about and "about" in values:
        named = (each.document_id or each.code for each in form.about)
        values["about[0].document_id"] = next(filter(None, named), None)
        if form.type == "status":
            values["about[0].organ_id"] = form.about[0].organ_id
    return [key for key, value in values.items() if not value or str(value).isspace()]


def compose_envelope(
    form: PackageForm,
    files: Sequence[tuple[str, str | None, bytes]],
    *,
    now: datetime,
    sender_name: str | None = None,
) -> tuple[Envelope, list[str]]:
    """Build an envelope from a form, and return it with each attachment's ContentId.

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
    if form.type != "recall":
        _check_dates(form, now.astimezone(VIETNAM_TIMEZONE).date())
    sender = _build_organization(form.sender)
    name = sender.organ_name or sender_name or sender.organ_id
    sender = msgspec.structs.replace(sender, organ_name=name)
    if form.type == "status":
        if files:
            raise _build_form_error("form.no-attachments")
        return _build_status_envelope(form, sender, now), []
    manifest = tuple(
        ManifestReference(
            content_id=f"{index:03d}-{digest.hex()[:24]}",
            attachment_name=name,
            content_type=choose_content_type(name, content_type),
            description=name,
        )
        for index, (name, content_type, digest) in enumerate(files, start=1)
    )
    content_ids = [reference.content_id for reference in manifest]
    return _build_document_envelope(form, sender, manifest, now), content_ids


def _build_document_envelope(
    form: PackageForm,
    sender: EnvelopeOrganization,
    manifest: tuple[ManifestReference, ...],
    now: datetime,
) -> DocumentEnvelope:
    code = DocumentNumber(
        number=_require_value(form, "number"), notation=_require_value(form, "notation")
    )
    today = now.astimezone(VIETNAM_TIMEZONE).date()
    issued = _parse_form_date(form.date, "date") or format_edxml_date(today)
    named = form.document_id or compose_document_id(sender.organ_id, issued.date or today, code)
    if not form.recipients:
        raise _build_missing_keys_error(form)
    return DocumentEnvelope(
        sender=sender,
        recipients=tuple(map(_build_organization, form.recipients)),
        document_id=DocumentId(named),
        code=code,
        promulgation_info=PromulgationInfo(place=form.place, promulgation_date=issued),
        document_type=complete_document_type(
            f"{code.number}/{code.notation}", form.type_name, form.document_type
        ),
        subject=_require_value(form, "subject"),
        signer_info=SignerInfo(
            full_name=_require_value(form, "signer"),
            competence=form.competence,
            position=form.position,
        ),
        content=form.content,
        due_date=_parse_form_date(form.due_date, "due_date"),
        other_info=OtherInfo(
            priority=int(form.priority),
            sphere_of_promulgation=form.sphere,
            promulgation_amount=form.copies,
            page_amount=form.pages,
            appendixes=tuple(form.appendixes),
        ),
        response_for=tuple(map(_build_response_for, form.about)),
        steering_type=form.steering_type,
        to_places=tuple(form.to_places),
        trace=(TraceHeader(organ_id=sender.organ_id, timestamp=format_edxml_time(now)),),
        business=_build_business(form),
        manifest=manifest,
    )


def _build_business(form: PackageForm) -> BusinessInfo:
    changes = [(code, ReceiverType.REMOVED) for code in form.removed]
    changes += [(code, ReceiverType.ADDED) for code in form.added]
    update = form.type == "update"
    about = next((earlier.document_id for earlier in form.about if earlier.document_id), None)
    return BusinessInfo(
        doc_type=_BUSINESS_TYPES[form.type],
        reason=form.reason
        or (_NEW_DOCUMENT_REASON if form.type == "new" else _require_value(form, "reason")),
        document_id=DocumentId(about) if about and form.type in {"recall", "update"} else None,
        document_info=not changes if update else None,
        document_receiver=bool(changes) if update else None,
        receivers=tuple(
            ReceiverChange(organ_id=OrganId(code), receiver_type=kind) for code, kind in changes
        ),
        replacements=tuple(
            ReplacementInfo(
                document_id=DocumentId(replacement.document_id),
                organ_ids=tuple(map(OrganId, replacement.organ_ids)),
            )
            for replacement in form.replaces
        ),
        paper=form.paper,
        staff_info=_build_staff_info(form),
    )


def _build_status_envelope(
    form: PackageForm, sender: EnvelopeOrganization, now: datetime
) -> StatusEnvelope:
    written = _require_value(form, "status_code").zfill(2)
    if written == "14":
        raise EnvelopeError("status.code-14", expected="15 | 16", got=written)
    try:
        code = StatusCode(written)
    except ValueError as error:
        expected = " | ".join(StatusCode)
        raise _build_form_error(
            "form.value", key="status_code", got=written, expected=expected
        ) from error
    if not form.about:
        raise _build_missing_keys_error(form)
    if len(form.about) > 1:
        raise _build_form_error("form.value", key="about", got=len(form.about), expected=1)
    return StatusEnvelope(
        sender=sender,
        response_for=_build_response_for(form.about[0]),
        status_code=code,
        description=form.description or form.reason,
        timestamp=format_edxml_time(now),
        staff_info=_build_staff_info(form),
    )


def _build_organization(written: OfficeForm | str) -> EnvelopeOrganization:
    if isinstance(written, str):
        return EnvelopeOrganization(organ_id=OrganId(written))
    known: dict[str, Any] = msgspec.structs.asdict(written)
    return EnvelopeOrganization(**known)


def _build_response_for(written: DocumentReferenceForm) -> ResponseFor:
    return ResponseFor(
        organ_id=OrganId(written.organ_id) if written.organ_id else None,
        code=written.code,
        promulgation_date=_parse_form_date(written.promulgation_date, "promulgation_date"),
        document_id=DocumentId(written.document_id) if written.document_id else None,
    )


def _build_staff_info(form: PackageForm) -> StaffInfo:
    """Build the ``StaffInfo`` element from a form.

    The element is built even if it is empty, because receivers require it.
    """
    return StaffInfo(**msgspec.structs.asdict(form.staff or StaffForm()))


def _parse_form_date(text: str | None, key: str) -> EdxmlDate | None:
    try:
        return format_edxml_date(parse_day(text)) if text and text.strip() else None
    except ValueError:
        raise _build_form_error("form.date", key=key, got=str(text)[:80]) from None


def _check_dates(form: PackageForm, today: date) -> None:
    """Refuse dates that no document bears, unless they identify a document that was sent."""
    days: dict[str, date] = {}
    if form.type == "update":  # only its due date can be new
        form = msgspec.structs.replace(form, date=None, about=[])
    known_ids = " ".join(each.document_id or "" for each in form.about)
    for key, text, ahead in (
        ("date", form.date, MAX_ISSUE_AHEAD),
        ("due_date", form.due_date, _MAX_DUE_AHEAD),
        *(("about.promulgation_date", e.promulgation_date, MAX_ISSUE_AHEAD) for e in form.about),
    ):
        if (parsed := _parse_form_date(text, key)) and parsed.date:
            days[key] = parsed.date
            # In "26/12/01", the year may come first.
            is_guess = parsed.date.year < today.year - 1 and not re.search(r"\d{4}", str(text))
            is_plausible = is_plausible_date(parsed.date, today + ahead) and not is_guess
            if not is_plausible and parsed.raw not in known_ids:
                raise _build_form_error("form.implausible-date", key=key, got=str(text).strip())
    # Recipients ignore a due date that precedes the date of issue.
    earliest = days.get("date", today - timedelta(days=365))
    if form.type != "update" and days.get("due_date", earliest) < earliest:
        raise _build_form_error("form.early-due-date", key="due_date", got=str(days["due_date"]))


def _require_value(form: PackageForm, key: str) -> str:
    value: str | None = getattr(form, key)
    if not value or value.isspace():
        raise _build_missing_keys_error(form)
    return value


def _build_missing_keys_error(form: PackageForm) -> EnvelopeError:
    return _build_form_error("form.incomplete", key=", ".join(list_missing_keys(form)))
