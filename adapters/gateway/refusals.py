"""Convert refusals to RFC 9457 problem details in the caller's language."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import msgspec

from axis.bilingual import parse_language
from axis.errors import AxisError, FaultCategory, Lang, Refusal

PROBLEM_MEDIA_TYPE: Final = "application/problem+json"

#: HTTP statuses by error code, where the kind of fault does not determine them.
HTTP_STATUS_BY_CODE: Final[Mapping[str, int]] = {
    "access.denied": 401,
    "access.expired": 401,
    "access.scope": 403,
    "access.system-stopped": 403,
    "agent.no-page": 404,
    "agent.session": 401,
    "agent.stale-form": 403,
    "body.store-unavailable": 503,
    "delivery.over": 409,
    "delivery.purged": 410,
    "delivery.transition": 409,
    "delivery.unknown": 404,
    "document.unknown": 404,
    "enrollment.ended": 403,
    "enrollment.rejected": 403,
    "enrollment.unknown": 403,
    "enrollment.used": 409,
    "console.enrollment-unknown": 404,
    "console.installer-missing": 404,
    "console.too-many-downloads": 429,
    "console.file-too-large": 413,
    "http.body-too-large": 413,
    "http.compressed": 415,
    "http.cut-off": 400,
    "http.digest-mismatch": 400,
    "http.head-too-long": 431,
    "http.header": 400,
    "http.key-reused": 422,
    "http.malformed": 400,
    "http.media-type": 415,
    "http.method": 405,
    "http.not-found": 404,
    "http.parameter": 400,
    "http.quota": 429,
    "http.rate": 429,
    "http.too-slow": 408,
    "http.tus-version": 412,
    "ledger.no-checkpoint": 404,
    "ledger.unknown": 404,
    "office.unknown": 404,
    "package.unknown": 404,
    "recovery.item-unknown": 404,
    "signin.account-unknown": 404,
    "signin.denied": 401,
    "signin.forbidden": 403,
    "signin.network": 403,
    "signin.other-province": 403,
    "signin.form-forged": 403,
    "signin.openid-refused": 401,
    "signin.openid-stranger": 403,
    "signin.rate": 429,
    "signin.session-over": 401,
    "admin.not-permitted": 403,
    "part.mismatch": 400,
    "part.not-brought": 404,
    "part.too-large": 413,
    "part.unknown": 404,
    "attachment.no-such-number": 404,
    "part.upload-gone": 404,
    "part.upload-offset": 409,
}

_HTTP_STATUS_BY_FAULT: Final = {
    FaultCategory.INPUT: 422,
    FaultCategory.OUTAGE: 503,
    FaultCategory.AXIS: 500,
}
#: Default Retry-After in seconds, for refusals without their own.
RETRY_AFTER_S: Final = 5


#: Facts shown to callers for errors on our side; others would reveal hosts, files or users.
_PUBLIC_FACTS: Final = frozenset({"retry_after_s", "limit", "got", "expected"})
_UNREDACTED_CODES: Final = frozenset({"intake.busy", "intake.set-aside"})


def redact_refusal(refusal: Refusal) -> Refusal:
    """Remove internal details such as hosts and paths from a refusal before sending it."""
    if refusal.fault is FaultCategory.INPUT or refusal.code in _UNREDACTED_CODES:
        return refusal
    if refusal.code.partition(".")[0] in {"http", "part"}:
        return refusal
    facts = {name: value for name, value in refusal.facts.items() if name in _PUBLIC_FACTS}
    return replace(refusal, facts=facts)


def get_http_status(refusal: Refusal) -> int:
    """Return the HTTP status code for a refusal."""
    return HTTP_STATUS_BY_CODE.get(refusal.code) or _HTTP_STATUS_BY_FAULT[refusal.fault]


def parse_accept_language(header: str | None) -> Lang:
    """Choose Vietnamese or English from an Accept-Language header, defaulting to English."""
    best: tuple[float, Lang] = (0.0, "en")
    for item in (header or "").split(",")[:16]:
        name, _, parameters = item.strip().partition(";")
        primary = name.strip().lower().partition("-")[0]
        if primary not in ("en", "vi"):
            continue
        _, _, weight = parameters.partition("q=")
        try:
            quality = float(weight) if weight else 1.0
        except ValueError:
            continue
        if quality > best[0]:
            best = (quality, parse_language(primary))
    return best[1]


def encode_problem(
    refusal: Refusal,
    lang: Lang,
    *,
    also: Sequence[Refusal] = (),
    instance: str | None = None,
    more: Mapping[str, Any] | None = None,
    prefix: str = "",
) -> bytes:
    """Encode a refusal as an RFC 9457 problem details JSON document.

    Args:
        refusal: the main refusal.
        lang: language of the texts.
        also: all errors of the same package, for the member ``errors``.
        instance: id of the request, for questions to the operator.
        more: additional members.
        prefix: the path under which the axis is published.
    """
    refusal = redact_refusal(refusal)
    members: dict[str, Any] = {
        "type": f"{prefix}/v1/errors/{refusal.code}",
        "title": refusal.text(lang),
        "status": get_http_status(refusal),
        **refusal_to_dict(refusal, lang),
    }
    del members["text"]
    if instance is not None:
        members["instance"] = instance
    if also:
        members["errors"] = [refusal_to_dict(other_refusal, lang) for other_refusal in also]
    return msgspec.json.encode(members | dict(more or {}))


def refusal_to_dict(refusal: Refusal, lang: Lang) -> dict[str, Any]:
    """Convert a refusal to a dict with its code, fault, message, hint and location."""
    refusal = redact_refusal(refusal)
    members: dict[str, Any] = {
        "code": refusal.code,
        "fault": refusal.fault.value,
        "text": refusal.text(lang),
        "hint": refusal.hint(lang),
    }
    if refusal.place is not None:
        place = {
            "xpath": refusal.place.xpath,
            "line": refusal.place.line,
            "column": refusal.place.column,
        }
        members["place"] = {key: value for key, value in place.items() if value is not None}
    return members


def iter_refusal_headers(refusal: Refusal) -> Iterable[tuple[str, str]]:
    """Yield the HTTP headers for an error response."""
    yield "content-type", PROBLEM_MEDIA_TYPE
    status = get_http_status(refusal)
    if status in (429, 503):
        after = refusal.facts.get("retry_after_s")
        yield "retry-after", str(after if isinstance(after, int) else RETRY_AFTER_S)
    if status == 401:
        yield "www-authenticate", 'Bearer realm="axis"'
    if status == 405:
        yield "allow", str(refusal.facts.get("expected", ""))
    if status == 412:
        yield "tus-version", "1.0.0"


def as_refusal(error: Exception) -> Refusal:
    """Convert any exception to a refusal, hiding the details of unexpected errors."""
    return error.refusal if isinstance(error, AxisError) else AxisError().refusal
