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
    """Redirect the browser to the provider."""
    begun = openid.begin(_provider(visit))
    where = local(visit.root, visit.text("next", most=2000))
    # Lax, not Strict: the browser returns from the provider's site.
    kept = visit.build_cookie(COOKIE, begun.kept, lives_s=_LIVES_S)
    target = visit.build_cookie(f"{COOKIE}-next", where or "-", lives_s=_LIVES_S)
    return redirect(begun.url, kept, target)


def finish(visit: Visit) -> Answer:
    """Start a session for the returning user, if they have an account here."""
    provider = _provider(visit)
    if visit.text("error"):
        raise AxisError("signin.openid-refused", reason=visit.text("error"))
    person = openid.finish(
        provider,
        visit.cookies.get(COOKIE, ""),
        state=visit.text("state"),
        code=visit.text("code", most=4096),
        now=visit.now,
    )
    account = openid_account(visit.installation.engine, person)
    where = local(visit.root, visit.cookies.get(f"{COOKIE}-next", ""))
    expired = [visit.build_cookie(name, "", lives_s=0) for name in (COOKIE, f"{COOKIE}-next")]
    return enter(visit, account, where, *expired)


def _provider(visit: Visit) -> openid.Provider:
    settings = visit.installation.settings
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
