"""Handle ``POST /enroll``, where an office enrolls, gets its credentials and renews them."""

from __future__ import annotations

from datetime import datetime
from typing import Final

import msgspec
from cryptography.hazmat.primitives.serialization import Encoding
from starlette.types import ASGIApp, Receive, Scope, Send

from adapters.gateway.identity import client_address
from adapters.gateway.installation import Installation
from adapters.gateway.limits import Limits
from adapters.gateway.request_body import read_whole
from axis.errors import AxisError
from axis.services.systems.enrollment.renewal import renew
from axis.services.systems.enrollment.request import ValidRequest, fingerprint_of, read_request
from axis.services.systems.enrollment.steps import Collected, submit_request
from axis.settings import Settings
from axis.structs import describe_json_error, ready
from axis.trust.access.tokens import PREFIX as TOKEN_PREFIX
from axis.trust.certificates import Certificate, read_der
from axis.trust.pki import renew_certificate

_MOST_BYTES: Final = 64 * 1024


class RequestBody(msgspec.Struct, frozen=True, kw_only=True):
    """The JSON body of an enrollment or renewal request."""

    code: str  #: the one-time code or, for a renewal, the current token
    at: str
    proof: str
    algorithm: str
    request: str | None = None
    certificate: str | None = None
    token_sha256: str = ""  #: hash of the secret part of the token that the office generated


class Standing(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The status of an enrollment, including the certificate once it is approved.

    It also includes a token if the office did not generate its own.
    """

    state: str  #: requested or approved; for a renewal, renewed or current
    fingerprint: str
    certificate: str = ""
    token: str = ""


def make_app(installation: Installation, limits: Limits) -> ASGIApp:
    """Create the ASGI application of the enrollment API."""

    async def app(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["method"] != "POST":
            raise AxisError("http.method", expected="POST", got=scope["method"])
        # Failures are counted separately, so that an office can enroll from the same address as a
        # system that uses a wrong secret.
        rate_limit_key = (client_address(scope), "/enroll")
        limits.refuse_guessing(*rate_limit_key)
        try:
            request = _read(await _body_of(scope, receive, installation))
            result = await installation.in_thread(_answer, installation, request)
        except AxisError:
            limits.demand_anonymous(*rate_limit_key)  # slows down guessing of codes
            raise
        body = msgspec.json.encode(result)
        status = 200 if result.certificate else 202
        headers = [
            (b"content-type", b"application/json"),
            (b"content-length", str(len(body)).encode()),
        ]
        await send({"type": "http.response.start", "status": status, "headers": headers})
        await send({"type": "http.response.body", "body": body})

    return app


def _answer(installation: Installation, request: RequestBody) -> Standing:
    now, days = installation.now(), installation.settings.access.token_days

    def read() -> ValidRequest:
        return read_request(**msgspec.structs.asdict(request), now=now)

    if request.code.startswith(TOKEN_PREFIX):
        renewed = renew(
            installation.engine,
            request.code,
            read,
            now=now,
            token_days=days,
            certify=lambda *given: _certify(installation.settings, *given, now=now),
        )
        state = "renewed" if renewed.is_new else "current"
        return Standing(state=state, fingerprint="", certificate=_pem(renewed.certificate))
    found = submit_request(installation.engine, request.code, read, now=now, token_days=days)
    if isinstance(found, Collected):
        certificate = _pem(read_der(found.certificate_der))
        return Standing(
            state="approved", fingerprint="", certificate=certificate, token=found.token
        )
    return Standing(state=found.state, fingerprint=fingerprint_of(found.spki or b""))


def _certify(
    settings: Settings, certificate: Certificate, code: str, *, now: datetime
) -> Certificate | None:
    if not settings.trust.authority:
        return None
    folder = settings.path(settings.trust.authority)
    return renew_certificate(folder, certificate, name=code, now=now)


def _pem(certificate: Certificate) -> str:
    return certificate.x509.public_bytes(Encoding.PEM).decode()


def _read(body: bytes) -> RequestBody:
    try:
        return msgspec.json.decode(body, type=ready(RequestBody))
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise AxisError("http.parameter", name="body", reason=describe_json_error(error)) from error


async def _body_of(scope: Scope, receive: Receive, installation: Installation) -> bytes:
    patience_s = installation.settings.gateway.body_s
    return await read_whole(scope, receive, limit=_MOST_BYTES, patience_s=patience_s)
