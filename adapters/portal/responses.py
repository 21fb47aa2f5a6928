"""Build responses in the form that one-stop systems understand.

Every response has HTTP status 200, because clients discard the body of any other status. Clients
also search the message for certain Vietnamese words, so only the matching responses contain them.
"""

from __future__ import annotations

import json
import re
from typing import Any, Final

from adapters.gateway.response import ApiResponse
from axis.errors import Refusal

SUCCESS_CODE: Final = "0"
#: Clients from 2019 recognize only this code as a success.
EARLY_SUCCESS_CODE: Final = "00"
DUPLICATE_CODE: Final = "3"
FAILURE_CODE: Final = "-1"

SUCCESS_WORDS: Final = "thành công"
DUPLICATE_WORDS: Final = "đã tồn tại"

#: Substitutes for these words in a refusal, which may quote the caller's own text.
_SUBSTITUTES: Final = {SUCCESS_WORDS: "hoàn tất", DUPLICATE_WORDS: "đã có"}
_RESERVED_WORDS: Final = re.compile("|".join(_SUBSTITUTES), re.IGNORECASE)


def make_success_response(code: str = SUCCESS_CODE, **fields: Any) -> ApiResponse:
    """Build the response to a successful call."""
    return _make_response({"error_code": code, "message": f"Xử lý {SUCCESS_WORDS}", **fields})


def make_refusal_response(refusal: Refusal) -> ApiResponse:
    """Build the response to a refused call, with the cause and the next step in Vietnamese."""
    text = _RESERVED_WORDS.sub(
        lambda match: _SUBSTITUTES.get(match[0].lower(), "…"),
        f"{refusal.text('vi')}; {refusal.hint('vi')}",
    )
    if refusal.code == "portal.dossier-exists":
        code, message = DUPLICATE_CODE, f"Hồ sơ {DUPLICATE_WORDS}: {text}"
    else:
        code, message = FAILURE_CODE, text[:1].upper() + text[1:]
    response = _make_response({"error_code": code, "message": message, "code": refusal.code})
    if wait_s := refusal.facts.get("retry_after_s"):
        return ApiResponse(
            body=response.body, headers={**response.headers, "retry-after": str(wait_s)}
        )
    return response


def make_raw_response(body: bytes) -> ApiResponse:
    """Build a response from JSON text."""
    return ApiResponse(body=body, headers={"content-type": "application/json; charset=utf-8"})


def _make_response(fields: dict[str, Any]) -> ApiResponse:
    return make_raw_response(json.dumps(fields, ensure_ascii=False).encode(errors="replace"))
