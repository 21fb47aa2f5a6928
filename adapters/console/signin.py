"""The console pages for signing in, signing out and changing the user's password."""

from __future__ import annotations

import secrets
from datetime import timedelta
from typing import TYPE_CHECKING, Any, Final

from starlette.types import Scope

from adapters.console.render import get_signin_form_token, render_page
from adapters.console.request import ConsoleRequest
from adapters.gateway.refusals import as_refusal, get_http_status
from adapters.web.response import ConsoleResponse, redirect
from axis.errors import AxisError
from axis.services.accounts.console_accounts import authenticate_with_password, change_password
from axis.services.accounts.errors import PasswordWeakError, SigninDeniedError
from axis.services.accounts.sessions import SessionTimeouts, begin_session, sign_out
from axis.services.accounts.signin_policy import is_password_expired
from axis.settings import Settings

if TYPE_CHECKING:
    from axis.store.console import AccountRecord

LANG_COOKIE: Final = "axis-lang"
#: Cookie that binds the sign-in form to the browser.
FORM_COOKIE: Final = "axis-form"


def get_session_cookie_name(*, secure: bool) -> str:
    """Return the name of the session cookie.

    The name has the ``__Secure-`` prefix only over TLS, because browsers reject it otherwise.
    """
    return "__Secure-axis-console" if secure else "axis-console"


def get_session_timeouts(settings: Settings) -> SessionTimeouts:
    """Return the configured idle timeout and maximum lifetime of console sessions."""
    console = settings.console
    return SessionTimeouts(
        idle=timedelta(minutes=console.idle_minutes),
        whole=timedelta(hours=console.session_hours),
        password=timedelta(days=console.password_expiry_days) or None,
    )


def require_same_origin(scope: Scope) -> None:
    """Reject a form if the ``Sec-Fetch-Site`` header shows that another site sent it.

    Raises:
        AxisError: ``signin.form-forged``: another site sent it.
    """
    for name, value in scope["headers"]:
        if name == b"sec-fetch-site" and value not in (b"same-origin", b"none"):
            raise AxisError("signin.form-forged")


def handle_sign_in(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the sign-in form, or verify the submitted credentials."""
    next_url = sanitize_redirect_target(visit.root, visit.text("next", most=2000))
    secret = visit.cookies.get(FORM_COOKIE) or secrets.token_urlsafe(24)
    values: dict[str, Any] = {
        "token": get_signin_form_token(secret),
        "next": next_url,
        "name": visit.text("name", most=64),
        "is_over": bool(visit.text("over")),
        "refusal": None,
        "has_openid": bool(visit.installation.settings.console.openid_issuer),
    }
    form_cookie = visit.build_cookie(FORM_COOKIE, secret, strict=True)
    if visit.method != "POST":
        response = render_page(visit, "signin.html", **values)
        return ConsoleResponse(body=response.body, headers=(form_cookie,))
    installation = visit.installation
    try:
        account = authenticate_with_password(
            installation.engine,
            visit.text("name", most=64),
            visit.get_password("password"),
            visit.text("code", most=16),
            key=installation.read_access_key,
            now=installation.now(),  # a slowly sent form must not backdate its failure
            address=visit.address,
            policy=installation.settings.console,
        )
    except SigninDeniedError as error:
        record_failure(visit, visit.text("name"), error)
        values |= {"refusal": error.refusal, "is_over": False}
        response = render_page(visit, "signin.html", **values)
        return ConsoleResponse(status=401, body=response.body, headers=(form_cookie,))
    expired = visit.build_cookie(FORM_COOKIE, "", strict=True, lives_s=0)
    return start_user_session(visit, account, next_url, expired)


def record_failure(visit: ConsoleRequest, name: str, error: AxisError) -> None:
    """Record a failed sign-in, or a failed password change if the user is signed in."""
    failures = visit.installation.signin_failures
    failures.record(name, visit.address, error.code, is_change=visit.signed_in is not None)


def start_user_session(
    visit: ConsoleRequest,
    account: AccountRecord,
    where: str,
    *headers: tuple[str, str],
    method: str = "password",
) -> ConsoleResponse:
    """Start a session and redirect to the page that was requested."""
    terms = get_session_timeouts(visit.installation.settings)
    secret = begin_session(
        visit.installation.engine,
        account.name,
        terms=terms,
        now=visit.now,
        address=visit.address,
        method=method,
    )
    name = get_session_cookie_name(secure=visit.secure)
    must_change = account.must_change or is_password_expired(account, terms.password, visit.now)
    return redirect(
        visit.link("/account") if must_change else where or visit.link("/"),
        visit.build_cookie(name, secret, lives_s=int(terms.whole.total_seconds())),
        *headers,
    )


def handle_sign_out(visit: ConsoleRequest) -> ConsoleResponse:
    """End the user's session and redirect to the sign-in page."""
    sign_out(visit.installation.engine, visit.person.secret, address=visit.address)
    expired = visit.build_cookie(get_session_cookie_name(secure=visit.secure), "", lives_s=0)
    return redirect(visit.link("/signin"), expired)


def show_session(visit: ConsoleRequest) -> ConsoleResponse:
    """Confirm that the user is signed in. A page reads this one before it submits a form."""
    return render_page(visit, "session.html")


def handle_account_page(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the user's account page, or change their password."""
    user, policy = visit.person, visit.installation.settings.console
    if visit.method != "POST":
        return render_page(
            visit, "account.html", refusal=None, done=False, least=policy.password_min_length
        )
    new_password = visit.get_password("after")
    error: AxisError | None = None
    if not secrets.compare_digest(new_password.encode(), visit.get_password("again").encode()):
        error = AxisError("signin.passwords-differ")
    else:
        try:
            engine = visit.installation.engine
            old_password = visit.get_password("before")
            change_password(
                engine,
                user.name,
                old_password,
                new_password,
                session=user.secret,
                policy=policy,
                address=visit.address,
            )
        except (SigninDeniedError, PasswordWeakError) as refused:
            error = refused
    if error is not None:
        record_failure(visit, user.name, error)
    elif user.must_change:
        return redirect(visit.link("/"))
    refusal = as_refusal(error) if error else None
    status = get_http_status(refusal) if refusal else 200
    return render_page(
        visit,
        "account.html",
        status=status,
        refusal=refusal,
        done=error is None,
        least=policy.password_min_length,
    )


def sanitize_redirect_target(root: str, where: str) -> str:
    """Return the redirect target if it is a path within the console, or "" otherwise."""
    is_internal = where == root or where.startswith((f"{root}/", f"{root}?"))
    is_plain = where.isascii() and where.isprintable() and not set(where) & set("\\; ")
    return where if is_internal and is_plain and "//" not in where else ""
