"""The console's ASGI application, which authenticates users and routes requests to pages.

Page handlers are plain functions that take a request. They run in the console's own threads, so
that a slow search does not slow down the APIs for systems. Errors are turned into error pages.
"""

from __future__ import annotations

import asyncio
import logging
from concurrent.futures import Future, ThreadPoolExecutor
from functools import cached_property
from typing import Final

from starlette.types import ASGIApp, Receive, Scope, Send

from adapters.console.files import file_named
from adapters.console.pages import PAGES, Page
from adapters.console.render import refusal_page
from adapters.console.request import Visit, cookies_of, fields_of, form_of
from adapters.console.response import Answer, redirect
from adapters.console.signin import (
    FORM_COOKIE,
    LANG_COOKIE,
    demand_origin,
    session_cookie,
    terms_of,
)
from adapters.console.signin_limits import Tries
from adapters.gateway.identity import client_address
from adapters.gateway.installation import Installation
from adapters.gateway.limits import Limits
from adapters.gateway.refusals import as_refusal
from axis.errors import AxisError, Fault, Lang
from axis.ledger.entry import Sealer
from axis.services.accounts.access_log import Look, record_look
from axis.services.accounts.errors import SessionOverError
from axis.services.accounts.sessions import demand_token, person_of
from axis.services.installation.resources import open_sealer_if_readable

log = logging.getLogger(__name__)

#: Maximum number of pages that one process renders concurrently.
THREADS: Final = 4
_YEAR_S: Final = 365 * 24 * 3600


def make_app(installation: Installation, limits: Limits) -> ASGIApp:
    """Create the ASGI application of the web console."""
    return ConsoleApp(installation, limits)


class ConsoleApp:
    """The ASGI application of the web console in one gateway process."""

    def __init__(self, installation: Installation, limits: Limits) -> None:
        self._installation = installation
        self._limits = limits
        self._tries = Tries(limits, installation.settings.console.signin_rate)
        self._threads = ThreadPoolExecutor(THREADS, thread_name_prefix="console")
        self._recorder = ThreadPoolExecutor(THREADS, thread_name_prefix="console record")
        self._terms = terms_of(installation.settings)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one HTTP request."""
        with_body = scope["method"] != "HEAD"
        path = scope["path"].removeprefix(scope.get("root_path", "")) or "/"
        if path.startswith("/static/"):
            if scope["method"] not in ("GET", "HEAD"):
                raise AxisError("http.method", expected="GET, HEAD", got=scope["method"][:20])
            await file_named(path.removeprefix("/static/")).send(send, with_body=with_body)
            return
        request = self._visit(scope, path)
        try:
            request.query = fields_of(scope["query_string"])
            if "lang" in request.query and scope["method"] == "GET":
                response = self._speak(request)
            else:
                response = await self._answer(request, scope, receive)
        except asyncio.CancelledError:
            raise
        except Exception as error:
            response = self._refused(request, error)
        await response.send(send, with_body=with_body)

    def _record(self, entry: Look) -> Future[None]:
        """Write an access log entry in another thread while the page is rendered."""
        installation = self._installation
        return self._recorder.submit(
            record_look, installation.engine, self._sealer, entry, now=installation.now()
        )

    @cached_property
    def _sealer(self) -> Sealer | None:
        return open_sealer_if_readable(self._installation.settings)

    def _visit(self, scope: Scope, path: str) -> Visit:
        cookies = cookies_of(scope)
        settings = self._installation.settings.gateway
        return Visit(
            installation=self._installation,
            method=scope["method"],
            path=path,
            now=self._installation.now(),
            lang="en" if cookies.get(LANG_COOKIE) == "en" else "vi",
            address=client_address(scope),
            secure=scope.get("scheme") == "https" or settings.url.startswith("https:"),
            cookies=cookies,
            query={},
            request_id=scope["state"].get("request_id", ""),
            record=self._record,
        )

    async def _answer(self, request: Visit, scope: Scope, receive: Receive) -> Answer:
        self._limits.demand_rate(f"address {request.address}")
        page, path_params = _page_of(request.path)
        request.names = path_params
        method = "GET" if request.method == "HEAD" else request.method
        if method not in page.methods:
            raise AxisError(
                "http.method", expected=", ".join(sorted(page.methods)), got=request.method[:20]
            )
        if method == "POST":
            demand_origin(scope)
            patience_s = self._installation.settings.gateway.body_s
            request.form = await form_of(scope, receive, patience_s=patience_s)
        if page.is_public:
            return await self._in_thread(self._open, page, request)
        return await self._in_thread(self._closed, page, request)

    def _open(self, page: Page, request: Visit) -> Answer:
        if request.method == "POST":
            demand_token(request.cookies.get(FORM_COOKIE, ""), request.text("form"))
            self._tries.count(request.address, request.text("name"))
        elif request.path.startswith("/openid"):
            self._tries.count(request.address, f"openid {request.address}")
        return page.make(request)

    def _closed(self, page: Page, request: Visit) -> Answer:
        secret = request.cookies.get(session_cookie(secure=request.secure))
        engine = self._installation.engine
        user = person_of(engine, secret, terms=self._terms, now=request.now)
        request.signed_in = user
        if request.method == "POST":
            demand_token(user.secret, request.text("form"))
            if request.path == "/account":  # this form checks the current password
                self._tries.count(request.address, user.name)
        if page.kinds:
            request.demand(*page.kinds)
        if user.must_change and request.path not in ("/account", "/signout"):
            return redirect(request.link("/account"))
        response = page.make(request)
        if request.recorded is not None:
            request.recorded.result()  # no response without an access log entry
        return response

    async def _in_thread(self, handler: object, page: Page, request: Visit) -> Answer:
        loop = asyncio.get_running_loop()
        return await loop.run_in_executor(self._threads, handler, page, request)  # type: ignore[arg-type]

    def _speak(self, request: Visit) -> Answer:
        """Store the chosen language in a cookie and redirect to the same page."""
        lang: Lang = "en" if request.query["lang"][-1] == "en" else "vi"
        language_cookie = request.build_cookie(LANG_COOKIE, lang, lives_s=_YEAR_S)
        return redirect(request.here(), language_cookie)

    def _refused(self, request: Visit, error: Exception) -> Answer:
        if isinstance(error, SessionOverError) and request.method in ("GET", "HEAD"):
            where = request.here() if request.path != "/" else ""
            return redirect(request.link("/signin", next=where, over="1" if request.cookies else None))
        if not isinstance(error, AxisError) or error.fault is Fault.AXIS:
            log.exception("a page failed", extra={"request": request.request_id})
        return refusal_page(request, as_refusal(error))


def _page_of(path: str) -> tuple[Page, dict[str, str]]:
    for page in PAGES:
        names = page.names_in(path)
        if names is not None:
            return page, names
    raise AxisError("http.not-found")
