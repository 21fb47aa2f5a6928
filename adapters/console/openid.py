"""Sign-in through the OpenID provider named in the settings."""

from __future__ import annotations

from typing import Final

from adapters.console.request import Visit
from adapters.console.response import Answer, redirect
from adapters.console.signin import enter, local
from axis.errors import AxisError
from axis.formats.decoding import read_text
from axis.services.accounts import openid
from axis.services.accounts.console_accounts import openid_account
from axis.services.installation.resources import console_url

#: Cookie that identifies a pending sign-in when the browser returns, within ten minutes.
COOKIE: Final = "axis-openid"
_LIVES_S: Final = 600


def begin(visit: Visit) -> Answer:
    """Start an OpenID sign-in by redirecting the browser to the provider."""
    pending = openid.begin(_provider(visit))
    next_url = local(visit.root, visit.text("next", most=2000))
    # Lax, not Strict: the browser returns from the provider's site.
    state_cookie = visit.build_cookie(COOKIE, pending.kept, lives_s=_LIVES_S)
    next_cookie = visit.build_cookie(f"{COOKIE}-next", next_url or "-", lives_s=_LIVES_S)
    return redirect(pending.url, state_cookie, next_cookie)


def finish(visit: Visit) -> Answer:
    """Complete an OpenID sign-in and start a session if the user has a console account."""
    provider = _provider(visit)
    if visit.text("error"):
        raise AxisError("signin.openid-refused", reason=visit.text("error"))
    identity = openid.finish(
        provider,
        visit.cookies.get(COOKIE, ""),
        state=visit.text("state"),
        code=visit.text("code", most=4096),
        now=visit.now,
    )
    account = openid_account(visit.installation.engine, identity)
    next_url = local(visit.root, visit.cookies.get(f"{COOKIE}-next", ""))
    expired = [visit.build_cookie(name, "", lives_s=0) for name in (COOKIE, f"{COOKIE}-next")]
    return enter(visit, account, next_url, *expired)


def _provider(request: Visit) -> openid.Provider:
    settings = request.installation.settings
    console = settings.console
    if not console.openid_issuer:
        raise AxisError("http.not-found")
    path = settings.path(console.openid_secret) if console.openid_secret else None
    return openid.Provider(
        issuer=console.openid_issuer,
        client_id=console.openid_client,
        secret=read_text(path) if path else "",
        claim=console.openid_claim,
        callback=f"{console_url(settings)}/openid/callback",
    )
