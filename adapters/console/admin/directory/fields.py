"""The fields that several directory forms share, and the functions that read them."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from adapters.console.admin.forms import FieldKind, FormField, FormInput
from adapters.console.admin.office_fields import build_office_field
from adapters.console.request import ConsoleRequest
from axis.bilingual import BilingualText, VietnameseFirstText
from axis.directory.codes import normalize_new_code, normalize_new_name
from axis.directory.values import Office, parse_timestamp

SECTION: Final = VietnameseFirstText(vi="Cơ quan", en="Offices")
REORGANISATION_SECTION: Final = VietnameseFirstText(vi="Sắp xếp tổ chức", en="Reorganisations")
OFFICE_LABEL: Final = VietnameseFirstText(vi="Cơ quan", en="Office")
PARENT_LABEL: Final = VietnameseFirstText(vi="Cơ quan cấp trên", en="Parent office")
LEVEL_LABEL: Final = VietnameseFirstText(vi="Cấp", en="Level")
CODE_LABEL: Final = VietnameseFirstText(vi="Mã định danh", en="Office code")
NAME_LABEL: Final = VietnameseFirstText(vi="Tên cơ quan", en="Name")
DATE_LABEL: Final = VietnameseFirstText(vi="Ngày có hiệu lực", en="Effective date")
BASIS_LABEL: Final = VietnameseFirstText(vi="Căn cứ pháp lý", en="Legal basis")

OFFICE_FIELD: Final = build_office_field("code", OFFICE_LABEL)
START_FIELD: Final = FormField(
    "on",
    DATE_LABEL,
    FieldKind.DATE,
    required=False,
    help=BilingualText(
        vi="Nếu để trống, thay đổi có hiệu lực ngay.",
        en="If you leave this empty, the change takes effect immediately.",
    ),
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
    text = request.say(f"Xem trang của {office.name}", f"View {office.name}")
    return text, request.link(f"/offices/{office.office_id}")
