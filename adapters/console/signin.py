"""The console pages for signing in, signing out and changing the user's password."""

from __future__ import annotations

import secrets
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

from starlette.types import Scope

from adapters.console.render import page, token_of
from adapters.console.request import Visit
from adapters.console.response import Answer, redirect
from adapters.gateway.refusals import as_refusal, status_of
from axis.errors import AxisError
from axis.services.accounts.console_accounts import change_password, prove
from axis.services.accounts.errors import PasswordWeakError, SigninDeniedError
from axis.services.accounts.passwords import LEAST
from axis.services.accounts.sessions import Terms, begin_session, sign_out
from axis.services.installation.key_files import read_key_file
from axis.settings import Settings

if TYPE_CHECKING:
    from axis.store.console import AccountRecord

LANG_COOKIE: Final = "axis-lang"
#: Cookie that binds the sign-in form to the browser.
FORM_COOKIE: Final = "axis-form"


def session_cookie(*, secure: bool) -> str:
    """Return the session cookie's name; browsers accept a ``__Secure-`` name only over TLS."""
    return "__Secure-axis-console" if secure else "axis-console"


def terms_of(settings: Settings) -> Terms:
    """Return the configured idle timeout and maximum lifetime of console sessions."""
    console = settings.console
    return Terms(
        idle=timedelta(minutes=console.idle_minutes), whole=timedelta(hours=console.session_hours)
    )


def demand_origin(scope: Scope) -> None:
    """Reject a form if the ``Sec-Fetch-Site`` header shows that another site sent it.

    Raises:
        AxisError: ``signin.form-forged``: another site sent it.
    """
    for name, value in scope["headers"]:
        if name == b"sec-fetch-site" and value not in (b"same-origin", b"none"):
            raise AxisError("signin.form-forged")


def sign_in(visit: Visit) -> Answer:
    """Show the sign-in form, or verify the submitted credentials."""
    next_url = local(visit.root, visit.text("next", most=2000))
    secret = visit.cookies.get(FORM_COOKIE) or secrets.token_urlsafe(24)
    values: dict[str, Any] = {
        "token": token_of(secret),
        "next": next_url,
        "name": visit.text("name", most=64),
        "is_over": bool(visit.text("over")),
        "refusal": None,
        "has_openid": bool(visit.installation.settings.console.openid_issuer),
    }
    form_cookie = visit.build_cookie(FORM_COOKIE, secret, strict=True)
    if visit.method != "POST":
        response = page(visit, "signin.html", **values)
        return Answer(body=response.body, headers=(form_cookie,))
    installation = visit.installation
    settings = installation.settings
    try:
        account = prove(
            installation.engine,
            visit.text("name", most=64),
            visit.secret("password"),
            visit.text("code", most=16),
            key=lambda: read_key_file(settings.path(settings.access.key)),
            now=visit.now,
        )
    except SigninDeniedError as error:
        values |= {"refusal": error.refusal, "is_over": False}
        response = page(visit, "signin.html", **values)
        return Answer(status=401, body=response.body, headers=(form_cookie,))
    expired = visit.build_cookie(FORM_COOKIE, "", strict=True, lives_s=0)
    return enter(visit, account, next_url, expired)


def enter(visit: Visit, account: AccountRecord, where: str, *headers: tuple[str, str]) -> Answer:
    """Start a session and redirect to the page that was requested."""
    terms = terms_of(visit.installation.settings)
    secret = begin_session(visit.installation.engine, account.name, terms=terms, now=visit.now)
    name = session_cookie(secure=visit.secure)
    return redirect(
        visit.link("/account") if account.must_change else where or visit.link("/"),
        visit.build_cookie(name, secret, lives_s=int(terms.whole.total_seconds())),
        *headers,
    )


def leave(visit: Visit) -> Answer:
    """End the user's session and redirect to the sign-in page."""
    sign_out(visit.installation.engine, visit.person.secret)
    expired = visit.build_cookie(session_cookie(secure=visit.secure), "", lives_s=0)
    return redirect(visit.link("/signin"), expired)


def account(visit: Visit) -> Answer:
    """Show the user's account page, or change their password."""
    user = visit.person
    if visit.method != "POST":
        return page(visit, "account.html", refusal=None, done=False, least=LEAST)
    new_password = visit.secret("after")
    error: AxisError | None = None
    if not secrets.compare_digest(new_password.encode(), visit.secret("again").encode()):
        error = AxisError("signin.passwords-differ")
    else:
        try:
            engine = visit.installation.engine
            old_password = visit.secret("before")
            change_password(engine, user.name, old_password, new_password, session=user.secret)
        except (SigninDeniedError, PasswordWeakError) as refused:
            error = refused
    if error is None and user.must_change:
        return redirect(visit.link("/"))
    refusal = as_refusal(error) if error else None
    status = status_of(refusal) if refusal else 200
    return page(
        visit, "account.html", status=status, refusal=refusal, done=error is None, least=LEAST
    )


def local(root: str, where: str) -> str:
    """Return a redirect target if it is a path within the console, and otherwise ""."""
    is_internal = where == root or where.startswith((f"{root}/", f"{root}?"))
    is_plain = where.isascii() and where.isprintable() and not set(where) & set("\\; ")
    return where if is_internal and is_plain and "//" not in where else ""
