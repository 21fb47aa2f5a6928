"""Map errors and alarms to console pages, because a browser cannot run suggested commands."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from adapters.console.request import Visit
from axis.errors import Refusal


class _Step(NamedTuple):
    vi: str
    en: str
    path: str = ""  #: path of the page, or empty if there is none
    field: str = ""  #: the query parameter that receives the value of ``fact``
    fact: str = ""


class NextStep(NamedTuple):
    """A suggested next step after an error, with a link to the relevant page."""

    text: str
    link: str | None


_FIND_OFFICE: Final = _Step(
    "Tìm cơ quan theo tên hoặc mã", "Find the office by its name or code", "/offices", "q", "code"
)
_SYSTEMS: Final = _Step("Xem các hệ thống", "Show the systems", "/systems")
_CERTIFICATES: Final = _Step("Xem lịch chứng thư số", "Show the certificates", "/certificates")

_STEPS: Final[Mapping[str, _Step]] = {
    "doctor.certificate-ends": _CERTIFICATES,
    "doctor.certificate-urgent": _CERTIFICATES,
    "doctor.parked-deliveries": _Step(
        "Xem các lượt giao này", "Show these deliveries", "/stuck", "cause", "reason"
    ),
    "doctor.system-failing": _SYSTEMS,
    "doctor.system-quiet": _SYSTEMS,
    "doctor.system-unreached": _Step(
        "Xem các cơ quan mất kết nối", "Show the offices cut off", "/reach", "system", "system"
    ),
    "document.unknown": _Step("Tìm văn bản", "Search documents", "/search", "q", "name"),
    "http.parameter": _Step(
        "Quay lại trang trước và sửa giá trị này.", "Go back and correct this value."
    ),
    "office.unknown": _FIND_OFFICE,
    "recipient.unknown": _FIND_OFFICE,
    "system.unknown": _SYSTEMS,
}


#: Error messages for form fields, keyed by the field's name or by its expected format.
_FIELDS: Final[Mapping[str, tuple[str, str]]] = {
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


def text_of(visit: Visit, refusal: Refusal) -> str:
    """Return a user-facing error message that avoids the names of URL parameters."""
    if refusal.code == "http.parameter":
        for fact in ("reason", "name"):
            if pair := _FIELDS.get(str(refusal.facts.get(fact))):
                return pair[visit.lang == "en"]
    return refusal.text(visit.lang)


def next_step(visit: Visit, refusal: Refusal) -> NextStep | None:
    """Return the suggested next step for an error or alarm, or None if it has only a hint."""
    step = _STEPS.get(refusal.code)
    if step is None:
        return None
    fields = {step.field: str(refusal.facts.get(step.fact) or "")} if step.field else {}
    link = visit.link(step.path, **fields) if step.path else None
    return NextStep(step.vi if visit.lang == "vi" else step.en, link)
