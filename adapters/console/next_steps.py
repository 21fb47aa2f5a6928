"""Map errors and alarms to console pages, because a browser cannot run suggested commands."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from adapters.console.request import ConsoleRequest
from axis.errors import Refusal


class _NextStepTemplate(NamedTuple):
    vi: str
    en: str
    path: str = ""  #: path of the page, or empty if there is none
    field: str = ""  #: the query parameter that receives the value of ``fact``
    fact: str = ""


class NextStepLink(NamedTuple):
    """A suggested next step after an error, with a link to the relevant page."""

    text: str
    link: str | None


_FIND_OFFICE_STEP: Final = _NextStepTemplate(
    "Tìm cơ quan theo tên hoặc mã", "Find the office by its name or code", "/offices", "q", "code"
)
_SHOW_SYSTEMS_STEP: Final = _NextStepTemplate("Xem các hệ thống", "Show the systems", "/systems")
_SHOW_CERTIFICATES_STEP: Final = _NextStepTemplate(
    "Xem lịch chứng thư số", "Show the certificates", "/certificates"
)

_STEPS_BY_ERROR_CODE: Final[Mapping[str, _NextStepTemplate]] = {
    "doctor.certificate-ends": _SHOW_CERTIFICATES_STEP,
    "doctor.certificate-urgent": _SHOW_CERTIFICATES_STEP,
    "doctor.parked-deliveries": _NextStepTemplate(
        "Xem các lượt giao này", "Show these deliveries", "/stuck", "cause", "reason"
    ),
    "doctor.system-failing": _SHOW_SYSTEMS_STEP,
    "doctor.system-quiet": _SHOW_SYSTEMS_STEP,
    "doctor.system-unreached": _NextStepTemplate(
        "Xem các cơ quan mất kết nối", "Show the offices cut off", "/reach", "system", "system"
    ),
    "document.unknown": _NextStepTemplate(
        "Tìm văn bản", "Search documents", "/search", "q", "name"
    ),
    "http.parameter": _NextStepTemplate(
        "Quay lại trang trước và sửa giá trị này.", "Go back and correct this value."
    ),
    "office.unknown": _FIND_OFFICE_STEP,
    "recipient.unknown": _FIND_OFFICE_STEP,
    "system.unknown": _SHOW_SYSTEMS_STEP,
}


#: Error messages for form fields, keyed by the field's name or by its expected format.
_FIELD_ERROR_MESSAGES: Final[Mapping[str, tuple[str, str]]] = {
    "YYYY-MM-DD": ("ngày này không có trong lịch", "there is no such day"),
    "redirect": (
        "nhập mã cơ quan nhận thay khi chuyển hướng, và chỉ khi chuyển hướng",
        "give the code of another office for a redirection, and only for that",
    ),
    "id": ("chưa chọn lượt giao nào", "no delivery is marked"),
    "act": ("chưa chọn việc cần làm", "nothing is chosen to be done"),
    "why": ("lý do phải có từ 3 đến 500 ký tự", "the reason must have 3 to 500 characters"),
    "from": (
        "ngày đầu phải trước ngày cuối, nhiều nhất 92 ngày",
        "the first day must be before the last one, by 92 days at most",
    ),
}


def get_error_message(visit: ConsoleRequest, refusal: Refusal) -> str:
    """Return an error message for console users.

    The message avoids mentioning URL parameter names.
    """
    if refusal.code == "http.parameter":
        for fact in ("reason", "name"):
            if pair := _FIELD_ERROR_MESSAGES.get(str(refusal.facts.get(fact))):
                return pair[visit.lang == "en"]
    return refusal.text(visit.lang)


def find_next_step(visit: ConsoleRequest, refusal: Refusal) -> NextStepLink | None:
    """Return the suggested next step for an error or alarm, or None if none is defined."""
    step = _STEPS_BY_ERROR_CODE.get(refusal.code)
    if step is None:
        return None
    fields = {step.field: str(refusal.facts.get(step.fact) or "")} if step.field else {}
    link = visit.link(step.path, **fields) if step.path else None
    return NextStepLink(step.vi if visit.lang == "vi" else step.en, link)
