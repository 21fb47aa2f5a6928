"""REST operations that return the caller's identity and limits and explain error codes."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest.operation import ApiContent, ApiOperation
from adapters.rest.schemas import ApiSchema
from axis import __version__
from axis.errors import AxisError, Refusal, load_error_catalogue


class Me(ApiSchema, frozen=True):
    """The caller's identity, permissions and limits."""

    system_id: str  #: The ID of the calling system.
    proof: str  #: How it has authenticated: `token` or `certificate`.
    credential: str  #: The ID of that token or certificate.
    scopes: list[str]  #: The credential's scopes, such as `send` and `receive`.
    rate: str  #: The rate limit for requests, such as `600/minute`.
    quota: str  #: The limit for submissions, such as `100000/day`.
    quota_bytes: int  #: The limit for the bytes submitted in a day.
    package_bytes: int  #: The maximum size of a package.
    part_bytes: int  #: The maximum size of a detached attachment.
    wait_s: int  #: The longest wait for a validation result, in seconds.
    poll_s: int  #: The longest wait for a delivery, in seconds.
    axis: str  #: The version of the axis.
    expires_at: datetime | None = None  #: When the credential expires.


class Explained(ApiSchema, frozen=True):
    """The explanation of an error code in English and Vietnamese."""

    code: str  #: The error code.
    #: `input` (correct the request), `outage` (retry later) or `axis` (tell the operator).
    fault: str
    meaning: str  #: A short explanation.
    en: str  #: The English message, with placeholders in braces.
    vi: str  #: The Vietnamese message.
    hint_en: str  #: The next step in English.
    hint_vi: str  #: The next step in Vietnamese.


async def get_caller_info(call: RestRequest) -> ApiResponse:
    """Return the caller's identity and limits."""
    settings, caller = call.installation.settings, call.caller
    gateway = settings.gateway
    return make_json_response(
        Me(
            system_id=caller.system_id,
            proof=caller.proof.value,
            credential=caller.credential,
            scopes=sorted(scope.value for scope in caller.scopes),
            rate=gateway.rate,
            quota=gateway.quota,
            quota_bytes=gateway.quota_bytes,
            package_bytes=settings.limits.package_bytes,
            part_bytes=settings.parts.part_bytes,
            wait_s=int(gateway.wait_s),
            poll_s=int(gateway.poll_s),
            axis=__version__,
            expires_at=caller.until,
        )
    )


async def explain_error_code(call: RestRequest) -> ApiResponse:
    """Explain an error code."""
    code = call.get_path_text("code")
    known = await call.installation.in_thread(load_error_catalogue)
    refusal = known.get(code)
    if refusal is None:
        raise AxisError("http.not-found")
    return make_json_response(
        Explained(
            code=code,
            fault=refusal.fault.value,
            meaning=Refusal(code=code, fault=refusal.fault).title(),
            en=refusal.en,
            vi=refusal.vi,
            hint_en=refusal.hint_en,
            hint_vi=refusal.hint_vi,
        )
    )


OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/me",
        name="showMe",
        group="About",
        summary="Get the caller's identity, scopes and limits",
        handler=get_caller_info,
        answers={200: ApiContent(meaning="The caller's identity, scopes and limits", shape=Me)},
    ),
    ApiOperation(
        method="GET",
        path="/errors/{code}",
        name="explainError",
        group="About",
        summary="Explain an error code in English and Vietnamese",
        handler=explain_error_code,
        public=True,
        path_examples={"code": "http.digest-mismatch"},
        answers={200: ApiContent(meaning="The explanation of the error code", shape=Explained)},
    ),
)
