"""Assemble the mailbox's ASGI application, and apply the checks that every request must pass."""

from __future__ import annotations

import hmac
from collections.abc import Sequence
from importlib.resources import files
from typing import Final

from starlette.applications import Starlette
from starlette.datastructures import Headers, MutableHeaders
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from adapters.agent.web.request import (
    MailboxRequest,
    MailboxSite,
    create_route,
    redirect,
    render_error,
    render_page,
)
from adapters.agent.web.sessions import LOOPBACK_ADDRESS, SESSION_LIFETIME_S
from adapters.web.files import serve_static_file
from adapters.web.response import CONTENT_SECURITY_POLICY, SECURITY_HEADERS
from axis.errors import AxisError

#: The headers that a response gets unless it has its own.
_DEFAULT_HEADERS: Final = dict(SECURITY_HEADERS) | {
    "content-security-policy": f"{CONTENT_SECURITY_POLICY}; frame-src 'self'",
    "x-content-type-options": "nosniff",
    "cache-control": "no-store",
}


def create_app(site: MailboxSite, routes: Sequence[Route]) -> ASGIApp:
    """Return an application with the given pages, the sign-in routes and the static files."""
    app = Starlette(
        routes=[
            *routes,
            create_route("/open", _open_session, is_public=True),
            create_route("/signout", _end_session, method="POST"),
            create_route("/status", lambda request: render_page(request, "mailbox.html")),
            Route("/instance", lambda _: PlainTextResponse(site.instance)),
            create_route("/static/{name}", _serve_console_file, is_public=True),
            create_route("/assets/{name}", _serve_asset, is_public=True),
        ],
        exception_handlers={404: _render_not_found, 405: _render_not_found},
    )
    app.state.site = site

    async def guard(scope: Scope, receive: Receive, send: Send) -> None:
        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                for name, value in _DEFAULT_HEADERS.items():
                    headers.setdefault(name, value)
                if headers.get("location", "").startswith("/"):
                    headers["location"] = scope["mailbox_root"] + headers["location"]
            await send(message)

        root = site.sessions.root
        has_root = hmac.compare_digest(
            scope["path"][: len(root)].encode(errors="replace"), root.encode()
        )
        scope["mailbox_root"] = root if has_root else ""
        scope["path"] = scope["path"][len(scope["mailbox_root"]) :] or "/"
        is_own = _is_own_request(scope, f"{LOOPBACK_ADDRESS}:{site.port}")
        refusal = PlainTextResponse("Open the mailbox from the desktop.", 403)
        await (app if is_own else refusal)(scope, receive, send_with_headers)

    return guard


def _is_own_request(scope: Scope, host: str) -> bool:
    """Return whether a request comes from the mailbox's own pages or from the user.

    The Host header stops DNS rebinding. Cookies do not distinguish ports, so the other headers
    stop the pages of other programs on this machine. They may only link to the sign-in route.
    """
    headers = Headers(scope=scope)
    origin, own_origin = headers.get("origin"), f"http://{host}"
    if headers.get("host") != host:
        return False
    if scope["method"] not in ("GET", "HEAD"):
        return origin == own_origin
    is_foreign = headers.get("sec-fetch-site", "none") not in ("none", "same-origin")
    return origin in (None, own_origin) and (not is_foreign or scope["path"] == "/open")


def _open_session(request: MailboxRequest) -> Response:
    site = request.site
    secret = site.sessions.redeem_ticket(request.text("ticket"))
    if secret is None and not request.is_signed_in:
        raise AxisError("agent.session")
    # A redirect would still count as coming from the site on which the user clicked the link.
    # A script, unlike a browser, shows its cookies to no other program and needs no secret path.
    is_browser = request.http.headers.get("user-agent", "").startswith("Mozilla/")
    root = site.sessions.root if is_browser else ""
    response = Response(media_type="text/html", headers={"refresh": f"0; url={root}/"})
    if secret is not None:
        response.set_cookie(
            site.cookie_name,
            secret,
            max_age=SESSION_LIFETIME_S,
            path=f"{root}/",
            httponly=True,
            samesite="strict",
        )
    return response


def _end_session(request: MailboxRequest) -> Response:
    request.site.sessions.end(request.secret)
    return redirect("/")


def _serve_console_file(request: MailboxRequest) -> Response:
    file = serve_static_file(request.http.path_params["name"])
    return Response(file.body, media_type=file.media, headers=dict(file.headers))


def _serve_asset(request: MailboxRequest) -> Response:
    name = request.http.path_params["name"]
    for asset in files(__package__).joinpath("assets").iterdir():
        if asset.name == name:  # the media types in the Windows registry are often wrong
            media = "text/css" if name.endswith(".css") else "text/javascript"
            return Response(asset.read_bytes(), media_type=media)
    raise AxisError("agent.no-page")


def _render_not_found(http: Request, _error: Exception) -> Response:
    with MailboxRequest(http) as request:
        return render_error(request, AxisError("agent.no-page"))
