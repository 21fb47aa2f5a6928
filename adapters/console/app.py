"""The console's ASGI application, which authenticates users and routes requests to pages.

Page handlers are plain functions that take a request. They run in the console's own threads, so
that a slow search does not slow down the APIs for systems. An account uses one of them for its
pages and one for its forms, and signing in has other threads. Errors are turned into error pages.
"""

from __future__ import annotations

import asyncio
import logging
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from functools import cached_property, partial
from typing import Final

from starlette.types import ASGIApp, Message, Receive, Scope, Send

from adapters.console.download_sender import MAX_STATIC_DOWNLOADS, DownloadSender
from adapters.console.pages import PAGE_ROUTES, PageRoute
from adapters.console.render import render_error_page
from adapters.console.request import ConsoleRequest, parse_cookies
from adapters.console.signin import (
    FORM_COOKIE,
    LANG_COOKIE,
    get_session_cookie_name,
    get_session_timeouts,
    record_failure,
    require_same_origin,
)
from adapters.console.signin_limits import SigninRateLimiter
from adapters.gateway.addresses import get_client_address, is_in_networks, parse_networks
from adapters.gateway.admission import WorkKind, get_ticket
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.gateway.refusals import as_refusal
from adapters.web.files import serve_static_file
from adapters.web.response import ConsoleResponse, FileDownload, redirect
from adapters.web.uploads import parse_form_fields, read_form, read_form_with_files
from axis.bilingual import parse_language
from axis.delivery.visibility import DocumentAccess
from axis.errors import AxisError, FaultCategory
from axis.ledger.entry import EntrySealer
from axis.services.accounts.access_log import record_access
from axis.services.accounts.errors import SessionExpiredError
from axis.services.accounts.sessions import ConsoleUser, authenticate_session, require_csrf_token
from axis.services.installation.commits import use_unblocked_engine
from axis.services.installation.resources import open_sealer_if_readable

log = logging.getLogger(__name__)

#: Maximum number of pages that one process renders concurrently.
RENDER_THREADS: Final = 4
_YEAR_S: Final = 365 * 24 * 3600


def create_console_app(installation: GatewayServices, limits: GatewayRateLimiter) -> ASGIApp:
    """Create the ASGI application for the web console."""
    return ConsoleApp(installation, limits)


class ConsoleApp:
    """The ASGI application that serves the web console in a gateway process."""

    def __init__(self, installation: GatewayServices, limits: GatewayRateLimiter) -> None:
        self._installation = installation
        self._limits = limits
        self._signin_limiter = SigninRateLimiter(
            limits, installation.settings.console.signin_rate, installation.read_access_key
        )
        self._threads = ThreadPoolExecutor(RENDER_THREADS, thread_name_prefix="console")
        self._signin = ThreadPoolExecutor(RENDER_THREADS, thread_name_prefix="console sign-in")
        #: for the short tasks that pages wait for: checks of sessions, and the access log
        self._recorder = ThreadPoolExecutor(RENDER_THREADS, thread_name_prefix="console record")
        patience_s = installation.settings.gateway.body_s
        self._downloads = DownloadSender(patience_s=patience_s)
        self._static_downloads = DownloadSender(patience_s=patience_s, places=MAX_STATIC_DOWNLOADS)
        self._networks = parse_networks(installation.settings.console.networks)
        self._terms = get_session_timeouts(installation.settings)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one HTTP request."""
        with_body = scope["method"] != "HEAD"
        path = scope["path"].removeprefix(scope.get("root_path", "")) or "/"
        if self._networks and not is_in_networks(get_client_address(scope), self._networks):
            request = self._build_request(scope, path)
            refused = AxisError("signin.network", address=request.address[:64])
            await self._build_error_response(request, refused).send(send, with_body=with_body)
            return
        if path.startswith("/static/"):
            if scope["method"] not in ("GET", "HEAD"):
                raise AxisError("http.method", expected="GET, HEAD", got=scope["method"][:20])
            await serve_static_file(path.removeprefix("/static/")).send(send, with_body=with_body)
            return
        commits = self._installation.commits
        if commits.is_blocked and (scope["method"] != "POST" or path in ("/signin", "/signout")):
            await self._fallback(scope, receive, send)
            return
        request = self._build_request(scope, path)
        response: ConsoleResponse | FileDownload
        try:
            request.query = parse_form_fields(scope["query_string"])
            if "lang" in request.query and scope["method"] == "GET":
                response = self._switch_language(request)
            else:
                response = await commits.guard(self._dispatch, request, scope, receive)
        except asyncio.CancelledError:
            raise
        except Exception as error:
            if commits.is_blocked:  # the error page's menu needs a free connection
                request.installation = self._fallback_services
            response = self._build_error_response(request, error)
        if isinstance(response, FileDownload):
            render_error = partial(self._build_error_response, request)
            sender = self._static_downloads if response.is_static else self._downloads
            account = request.signed_in.name if request.signed_in else None
            send = partial(self._send_while_signed_in, request, send)
            with suppress(SessionExpiredError):  # the server closes an incomplete response
                await sender.send(
                    response, receive, send, render_error, with_body=with_body, account=account
                )
        else:
            await response.send(send, with_body=with_body)

    async def _send_while_signed_in(
        self, request: ConsoleRequest, send: Send, message: Message
    ) -> None:
        """Send a part of a download, or raise ``SessionExpiredError`` if its session has ended."""
        if message.get("more_body"):
            engine, secret = self._installation.engine, request.person.secret
            await asyncio.to_thread(
                authenticate_session, engine, secret, terms=self._terms, now=request.now
            )
        await send(message)

    @cached_property
    def _fallback(self) -> ConsoleApp:
        """The console for reading while commits are blocked, with threads of its own."""
        return ConsoleApp(self._fallback_services, self._limits)

    @cached_property
    def _fallback_services(self) -> GatewayServices:
        """Services that commit sessions and the access log on the primary server alone."""
        shared = self._installation
        local = use_unblocked_engine(shared.engine, RENDER_THREADS)
        services = GatewayServices(shared.settings, shared.cleanups.enter_context(local))
        shared.cleanups.push_async_exit(services.cleanups)
        return services

    def _record_access(self, entry: DocumentAccess) -> Future[None]:
        """Write an access log entry in another thread while the page is rendered."""
        installation = self._installation
        return self._recorder.submit(
            record_access, installation.engine, self._sealer, entry, now=installation.now()
        )

    @cached_property
    def _sealer(self) -> EntrySealer | None:
        return open_sealer_if_readable(self._installation.settings)

    def _build_request(self, scope: Scope, path: str) -> ConsoleRequest:
        cookies = parse_cookies(scope)
        settings = self._installation.settings.gateway
        return ConsoleRequest(
            installation=self._installation,
            method=scope["method"],
            path=path,
            now=self._installation.now(),
            lang=parse_language(cookies.get(LANG_COOKIE)),
            address=get_client_address(scope),
            secure=scope.get("scheme") == "https" or settings.url.startswith("https:"),
            cookies=cookies,
            query={},
            request_id=scope["state"].get("request_id", ""),
            record=self._record_access,
            is_permitted=_is_page_permitted,
        )

    async def _dispatch(
        self, request: ConsoleRequest, scope: Scope, receive: Receive
    ) -> ConsoleResponse | FileDownload:
        self._limits.enforce_rate_limit(f"address {request.address}")
        page, path_params = _resolve_page(request.path)
        request.names = path_params
        method = "GET" if request.method == "HEAD" else request.method
        if method not in page.methods:
            raise AxisError(
                "http.method", expected=", ".join(sorted(page.methods)), got=request.method[:20]
            )
        ticket, run = get_ticket(scope), asyncio.get_running_loop().run_in_executor
        patience_s = self._installation.settings.gateway.body_s
        if method == "POST":
            require_same_origin(scope)
            if not page.has_files:
                request.form = await read_form(scope, receive, patience_s=patience_s)
        await ticket.enter(WorkKind.SIGNIN)
        if page.is_public:
            return await run(self._signin, self._handle_public_page, page, request)
        user = await run(self._recorder, self._authorize, page, request)
        if method == "POST" and page.has_files:  # only for users who may send them
            ticket.leave()
            request.form, request.files = await read_form_with_files(
                scope, receive, patience_s=patience_s
            )
        ticket.system_id = f"{method} {user.name}"
        await ticket.enter(WorkKind.CONSOLE)
        return await run(self._threads, self._handle_protected_page, page, request)

    def _handle_public_page(
        self, page: PageRoute, request: ConsoleRequest
    ) -> ConsoleResponse | FileDownload:
        if request.method == "POST":
            require_csrf_token(request.cookies.get(FORM_COOKIE, ""), request.text("form"))
            self._count_attempt(request, request.text("name"))
        elif request.path.startswith("/openid"):
            self._count_attempt(request, "", key=f"openid {request.address}")
        return page.make(request)

    def _count_attempt(self, request: ConsoleRequest, name: str, *, key: str = "") -> None:
        """Apply the sign-in rate limit, and record an attempt that it refuses."""
        try:
            self._signin_limiter.count_attempt(request.address, key or name)
        except AxisError as error:
            record_failure(request, name, error)
            raise

    def _authorize(self, page: PageRoute, request: ConsoleRequest) -> ConsoleUser:
        secret = request.cookies.get(get_session_cookie_name(secure=request.secure))
        engine = self._installation.engine
        user = authenticate_session(engine, secret, terms=self._terms, now=request.now)
        request.signed_in = user
        return request.require_role(*page.kinds) if page.kinds else user

    def _handle_protected_page(
        self, page: PageRoute, request: ConsoleRequest
    ) -> ConsoleResponse | FileDownload:
        user = request.person
        if request.method == "POST":
            user = self._authorize(page, request)  # the session may have ended during the wait
            require_csrf_token(user.secret, request.text("form"))
            if request.path == "/account":  # this form checks the current password
                self._count_attempt(request, user.name)
        if user.must_change and request.path not in ("/account", "/signout"):
            return redirect(request.link("/account"))
        if user.province_id is not None:
            offices = self._installation.offices
            if request.method == "POST":  # a change is never authorised by an outdated directory
                offices.expire()
            request.scope = offices.get_province_scope(user.province_id, request.now)
            if not page.is_scoped:
                raise AxisError("signin.other-province", province=request.scope.province.name)
        for province_id in user.issuing_province_ids if request.path != "/signout" else ():
            # The former province may still have a viewer's credentials.
            scope = self._installation.offices.get_province_scope(province_id, request.now)
            if user.office_id not in scope:
                raise AxisError("signin.office-moved", name=user.name)
        response = page.make(request)
        if request.recorded is not None:
            request.recorded.result()  # no response without an access log entry
        return response

    def _switch_language(self, request: ConsoleRequest) -> ConsoleResponse:
        """Store the chosen language in a cookie and redirect to the same page."""
        lang = parse_language(request.query["lang"][-1])
        language_cookie = request.build_cookie(LANG_COOKIE, lang, lives_s=_YEAR_S)
        return redirect(request.here(), language_cookie)

    def _build_error_response(self, request: ConsoleRequest, error: Exception) -> ConsoleResponse:
        if isinstance(error, SessionExpiredError) and request.method in ("GET", "HEAD"):
            where = request.here() if request.path != "/" else ""
            return redirect(
                request.link("/signin", next=where, over="1" if request.cookies else None)
            )
        if not isinstance(error, AxisError) or error.fault is FaultCategory.AXIS:
            log.exception("failed to serve a console page", extra={"request": request.request_id})
        return render_error_page(request, as_refusal(error))


def _is_page_permitted(user: ConsoleUser, path: str) -> bool:
    page = next((page for page in PAGE_ROUTES if page.match_path(path) is not None), None)
    if page is None or (page.kinds and not user.has_kind(*page.kinds)):
        return False
    return page.is_scoped or user.province_id is None


def _resolve_page(path: str) -> tuple[PageRoute, dict[str, str]]:
    for page in PAGE_ROUTES:
        names = page.match_path(path)
        if names is not None:
            return page, names
    raise AxisError("http.not-found")
