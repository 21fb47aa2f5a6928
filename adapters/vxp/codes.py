"""Convert refusals to the error numbers and ErrorDesc messages of the VXP API."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from axis.errors import FaultCategory, Refusal

OK: Final = "0"
ERROR_INVALID_FILE: Final = "10"  #: file không hợp lệ
ERROR_AUTHENTICATION: Final = "15"  #: sai SystemId/SecretKey
ERROR_RECIPIENT_UNKNOWN: Final = "18"  #: đơn vị nhận không tồn tại
ERROR_SENDER_UNKNOWN: Final = "19"  #: đơn vị gửi không đăng ký
ERROR_INTERNAL: Final = "20"  #: lỗi hệ thống phía trục
ERROR_PROCESSING_FAILED: Final = "21"  #: lỗi xử lý file
ERROR_INVALID_FORMAT: Final = "22"  #: định dạng edXML không đúng
ERROR_RECIPIENT_LOCKED: Final = "23"  #: đơn vị nhận đã khóa

#: Numbers by error code; a code that ends with a dot is a prefix.
_ERROR_NUMBERS: Final[Mapping[str, str]] = {
    "access.": ERROR_AUTHENTICATION,
    "vxp.headers-differ": ERROR_AUTHENTICATION,
    "vxp.hash-file": ERROR_INVALID_FILE,
    "vxp.document-unknown": ERROR_INVALID_FILE,
    "vxp.": ERROR_PROCESSING_FAILED,
    "recipient.unknown": ERROR_RECIPIENT_UNKNOWN,
    "recipient.not-yet": ERROR_RECIPIENT_LOCKED,
    "recipient.": ERROR_RECIPIENT_UNKNOWN,
    "sender.": ERROR_SENDER_UNKNOWN,
    "certificate.not-for-office": ERROR_SENDER_UNKNOWN,
    "envelope.empty": ERROR_INVALID_FILE,
    "envelope.not-xml": ERROR_INVALID_FILE,
    "envelope.too-large": ERROR_INVALID_FILE,
    "envelope.compressed": ERROR_INVALID_FILE,
    "envelope.": ERROR_INVALID_FORMAT,
    "schema.": ERROR_INVALID_FORMAT,
    "attachment.": ERROR_INVALID_FORMAT,
    "business.": ERROR_INVALID_FORMAT,
    "signature.": ERROR_INVALID_FILE,
    "certificate.": ERROR_INVALID_FILE,
    "http.compressed": ERROR_INVALID_FILE,
    "http.body-too-large": ERROR_INVALID_FILE,
    "http.cut-off": ERROR_INVALID_FILE,
}

#: Maximum number of reasons in one ErrorDesc.
_MAX_REASONS: Final = 10


@dataclass(frozen=True, slots=True)
class VxpErrorInfo:
    """A refusal in the VXP format, with an error number and a description."""

    number: str
    desc: str


def to_vxp_error(refusal: Refusal, also: Sequence[Refusal] = ()) -> VxpErrorInfo:
    """Convert a refusal and any further errors to the VXP error format."""
    return VxpErrorInfo(get_vxp_error_number(refusal), describe_refusal(refusal, also))


def get_vxp_error_number(refusal: Refusal) -> str:
    """Return the VXP error number for a refusal."""
    if refusal.fault is not FaultCategory.INPUT:
        return ERROR_INTERNAL
    if refusal.code in _ERROR_NUMBERS:
        return _ERROR_NUMBERS[refusal.code]
    return _ERROR_NUMBERS.get(f"{refusal.code.partition('.')[0]}.", ERROR_PROCESSING_FAILED)


def describe_refusal(refusal: Refusal, also: Sequence[Refusal] = ()) -> str:
    """Format a refusal's reasons, hint and error code as VXP ErrorDesc text.

    Each reason includes its location in the package.
    """
    reasons = [_format_reason(cause) for cause in (also or (refusal,))]
    return format_error_desc(reasons, refusal.hint("vi"), refusal.code)


def format_error_desc(reasons: Sequence[str], hint: str, code: str) -> str:
    """Join formatted reasons, a hint and an error code into an ErrorDesc text."""
    return f"{' | '.join(reasons[:_MAX_REASONS])} → {hint} [{code}]"


def _format_reason(refusal: Refusal) -> str:
    place = refusal.place
    where = []
    if place is not None and place.xpath:
        where.append(place.xpath)
    if place is not None and place.line:
        column = f", cột {place.column}" if place.column else ""
        where.append(f"dòng {place.line}{column}")
    text = refusal.text("vi")
    return f"{text} ({'; '.join(where)})" if where else text
