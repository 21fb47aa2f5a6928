"""The fields that several directory forms share, and the functions that read them."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from adapters.console.admin.forms import FieldKind, FormField, FormInput
from adapters.console.admin.office_fields import build_office_field
from adapters.console.request import ConsoleRequest
from axis.bilingual import BilingualText, VietnameseFirstText, localize
from axis.directory.codes import normalize_new_code, normalize_new_name
from axis.directory.values import Office, parse_timestamp

SECTION: Final = VietnameseFirstText.from_text(localize("Offices"))
REORGANISATION_SECTION: Final = VietnameseFirstText.from_text(localize("Reorganisations"))
OFFICE_LABEL: Final = VietnameseFirstText.from_text(localize("Office"))
PARENT_LABEL: Final = VietnameseFirstText.from_text(localize("Parent office"))
LEVEL_LABEL: Final = VietnameseFirstText.from_text(localize("Level"))
CODE_LABEL: Final = VietnameseFirstText.from_text(localize("Office code"))
NAME_LABEL: Final = VietnameseFirstText.from_text(localize("Name"))
DATE_LABEL: Final = VietnameseFirstText.from_text(localize("Effective date"))
BASIS_LABEL: Final = VietnameseFirstText.from_text(localize("Legal basis"))

OFFICE_FIELD: Final = build_office_field("code", OFFICE_LABEL)
START_FIELD: Final = FormField(
    "on",
    DATE_LABEL,
    FieldKind.DATE,
    required=False,
    help=localize("If you leave this empty, the change takes effect immediately."),
)
OPTIONAL_BASIS_FIELD: Final = FormField("basis", BASIS_LABEL, required=False)


def read_start(request: ConsoleRequest, given: FormInput) -> datetime:
    """Return the start of the day in the field ``on``, or the current time if it is empty."""
    return parse_timestamp(given["on"]) if given["on"] else request.now


def read_new_code(request: ConsoleRequest, text: str, label: BilingualText) -> str:
    """Return :func:`normalize_new_code` of a field. The services call that function themselves."""
    return normalize_new_code(text)


def read_name(request: ConsoleRequest, text: str, label: BilingualText) -> str:
    """Return :func:`normalize_new_name` of a field. The services call that function themselves."""
    return normalize_new_name(text)


def format_office(office: Office) -> str:
    """Return an office's name with its code."""
    return f"{office.name} ({office.code})"


def link_office(request: ConsoleRequest, office: Office) -> tuple[str, str]:
    """Return the text and URL of a link to an office's page."""
    text = request.say("View {name}", name=office.name)
    return text, request.link(f"/offices/{office.office_id}")
