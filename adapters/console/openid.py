"""Sign-in through the OpenID provider named in the settings."""

from __future__ import annotations

from typing import Final

from adapters.console.request import ConsoleRequest
from adapters.console.signin import record_failure, sanitize_redirect_target, start_user_session
from adapters.web.response import ConsoleResponse, redirect
from axis.errors import AxisError
from axis.formats.decoding import read_text
from axis.services.accounts import openid
from axis.services.accounts.console_accounts import resolve_openid_account
from axis.services.installation.resources import get_console_url

#: Cookie that identifies a pending sign-in when the browser returns, within ten minutes.
OPENID_COOKIE: Final = "axis-openid"
_COOKIE_MAX_AGE_S: Final = 600


def start_openid_signin(visit: ConsoleRequest) -> ConsoleResponse:
    """Start an OpenID sign-in by redirecting the browser to the provider."""
    pending = openid.start_openid_signin(_build_provider(visit))
    next_url = sanitize_redirect_target(visit.root, visit.text("next", most=2000))
    # Lax, not Strict: the browser returns from the provider's site.
    state_cookie = visit.build_cookie(OPENID_COOKIE, pending.kept, lives_s=_COOKIE_MAX_AGE_S)
    next_cookie = visit.build_cookie(
        f"{OPENID_COOKIE}-next", next_url or "-", lives_s=_COOKIE_MAX_AGE_S
    )
    return redirect(pending.url, state_cookie, next_cookie)


def handle_openid_callback(visit: ConsoleRequest) -> ConsoleResponse:
    """Complete an OpenID sign-in and start a session if the user has a console account."""
    provider = _build_provider(visit)
    name = ""
    try:
        if visit.text("error"):
            raise AxisError("signin.openid-refused", reason=visit.text("error"))
        identity = openid.complete_openid_signin(
            provider,
            visit.cookies.get(OPENID_COOKIE, ""),
            state=visit.text("state"),
            code=visit.text("code", most=4096),
            now=visit.now,
        )
        name = identity.name
        account = resolve_openid_account(visit.installation.engine, identity)
    except AxisError as error:
        record_failure(visit, name, error)
        raise
    next_url = sanitize_redirect_target(visit.root, visit.cookies.get(f"{OPENID_COOKIE}-next", ""))
    expired = [
        visit.build_cookie(name, "", lives_s=0) for name in (OPENID_COOKIE, f"{OPENID_COOKIE}-next")
    ]
    return start_user_session(visit, account, next_url, *expired, method="openid")


def _build_provider(request: ConsoleRequest) -> openid.OpenIDProvider:
    settings = request.installation.settings
    console = settings.console
    if not console.openid_issuer:
        raise AxisError("http.not-found")
    path = settings.path(console.openid_secret) if console.openid_secret else None
    return openid.OpenIDProvider(
        issuer=console.openid_issuer,
        client_id=console.openid_client,
        secret=read_text(path) if path else "",
        claim=console.openid_claim,
        callback=f"{get_console_url(settings)}/openid/callback",
        scopes=console.openid_scopes,
        proxy=settings.proxy,
    )
