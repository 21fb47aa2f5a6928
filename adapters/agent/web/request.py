"""Turn handlers into routes that require a session, and render their pages."""

from __future__ import annotations

import hmac
import logging
import re
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cache, cached_property
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode

from jinja2 import Environment, PackageLoader
from starlette.concurrency import run_in_threadpool
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import Route

from adapters.agent.catch_up import list_restore_warnings
from adapters.agent.compose import build_staff_note
from adapters.agent.daily_backup import find_backup_problem
from adapters.agent.folders import AgentFolders
from adapters.agent.register import RANK_ALARM, DocumentRegister, RegisterEntry
from adapters.agent.restore import find_restore_notice
from adapters.agent.spool import AgentSpool
from adapters.agent.web.labels import MailboxLabels
from adapters.agent.web.progress import derive_recall_state
from adapters.agent.web.sessions import SessionStore, derive_form_token
from adapters.agent.web.work_lists import refresh_work_lists
from adapters.gateway.refusals import get_http_status
from adapters.web.files import get_static_url
from adapters.web.rendering import create_template_environment
from adapters.web.uploads import UploadedFile, read_form_with_files
from axis.bilingual import localize, parse_language
from axis.directory.values import OfficeState
from axis.errors import AxisError
from axis.formats.sanitizing import strip_control_chars

if TYPE_CHECKING:
    from adapters.agent.register import Direction
    from adapters.agent.services import AgentServices

log = logging.getLogger(__name__)

REQUEST_TIMEOUT_S: Final = 60.0
_LANGUAGE_COOKIE: Final = "axis-mailbox-language"
_MAX_URGENT_NOTICES: Final = 3
_DIRECTORY_AGE_S: Final = 300.0  #: its maximum age while a page is open
#: A path in a template. Users' text cannot match, because its quotation marks are escaped.
_OWN_PATH: Final = re.compile(r' (?:href|action|src)="(?=/)')


@dataclass(frozen=True, slots=True, kw_only=True)
class MailboxSite:
    """The objects that all requests share."""

    places: AgentFolders
    port: int
    instance: str
    sessions: SessionStore
    agent: AgentServices | None  #: None until the office is enrolled

    @property
    def cookie_name(self) -> str:
        """The name of the session cookie, which differs between the agents of one machine."""
        return f"axis-mailbox-{self.port}"


class MailboxRequest(ExitStack):
    """A request with its form fields. As a context manager, it closes its spool connection."""

    def __init__(self, http: Request) -> None:
        super().__init__()
        self.http = http
        self.site: MailboxSite = http.app.state.site
        self.secret = http.cookies.get(self.site.cookie_name, "")
        self.is_signed_in = self.site.sessions.is_valid(self.secret)
        self.fields = {name: [value] for name, value in http.query_params.items()}
        self.files: dict[str, UploadedFile] = {}
        default = self.site.agent.settings.lang if self.site.agent else "vi"
        chosen = http.query_params.get("lang") or http.cookies.get(_LANGUAGE_COOKIE) or default
        self.lang = parse_language(chosen)

    @property
    def agent(self) -> AgentServices:
        """The running agent. Enrollment pages must not use it."""
        assert self.site.agent is not None  # noqa: S101  only an enrolled agent has such routes
        return self.site.agent

    @cached_property
    def spool(self) -> AgentSpool:
        """A spool connection for the handler's thread."""
        return self.enter_context(self.agent.open_spool())

    @cached_property
    def register(self) -> DocumentRegister:
        """The incoming and outgoing registers."""
        return DocumentRegister(self.spool)

    @property
    def office_name(self) -> str:
        """The name of the agent's office, or its code until the axis has reported the name."""
        code = self.agent.settings.office
        return self.spool.find_office_name(code) or code

    def say(self, text: str, /, **arguments: Any) -> str:
        """Pass an English text to ``localize``, and return it in the page's language."""
        return localize(text, **arguments).in_language(self.lang)

    def text(self, name: str) -> str:
        """Return a form field or query parameter as one line without control characters."""
        return strip_control_chars(" ".join(self.fields.get(name, [""])[0].split()))

    def here(self, **changes: object) -> str:
        """Return the URL of this page with some query parameters changed."""
        path = self.http.url.path if self.http.method == "GET" else "/"
        return f"{path}?{urlencode({**self.http.query_params, **changes})}"

    def get_entry(self, direction: Direction, entry_id: str | None = None) -> RegisterEntry:
        """Return a register entry, by default the one that the path names.

        Raises:
            AxisError: ``agent.no-page``: the register has no such entry.
        """
        entry = self.register.find(self.http.path_params["id"] if entry_id is None else entry_id)
        if entry is None or entry.direction != direction:
            raise AxisError("agent.no-page")
        return entry

    def find_recall_state(self, entry_id: str) -> str:
        """Return the recall state of an entry, which is empty if there is no such entry."""
        entry = self.register.find(entry_id)
        return derive_recall_state(self.spool, entry) if entry else ""


def create_route(
    path: str,
    handler: Callable[[MailboxRequest], Response],
    *,
    method: str = "GET",
    is_public: bool = False,
    read_body: Callable[[MailboxRequest], Awaitable[None]] | None = None,
) -> Route:
    """Return a route that checks the session and the form token, and runs a handler in a thread.

    An AxisError from the handler is shown as an error page.

    Args:
        path: the path, with Starlette's placeholders.
        handler: produces the response.
        method: GET or POST.
        is_public: no session is required.
        read_body: consumes a body that is not a form. The form token is then expected in the
            ``X-Form-Token`` header, and is checked first.
    """

    def respond(request: MailboxRequest, failure: Exception | None) -> Response:
        with request:
            try:
                response = _explain_failure(request, failure) if failure else handler(request)
            except Exception as error:
                response = _explain_failure(request, error)
        if "lang" in request.http.query_params:
            response.set_cookie(_LANGUAGE_COOKIE, request.lang, httponly=True, samesite="strict")
        return response

    async def endpoint(http: Request) -> Response:
        request, failure = MailboxRequest(http), None
        try:
            if not (is_public or request.is_signed_in):
                raise AxisError("agent.session")
            if read_body is not None:
                _check_form_token(request, http.headers.get("x-form-token", ""))
                await read_body(request)
            elif method == "POST":
                request.fields, request.files = await read_form_with_files(
                    http.scope, http.receive, patience_s=REQUEST_TIMEOUT_S
                )
                _check_form_token(request, request.text("form"))
        except (AxisError, OSError) as error:
            failure = error
        return await run_in_threadpool(respond, request, failure)

    return Route(path, endpoint, methods=[method])


def _check_form_token(request: MailboxRequest, token: str) -> None:
    expected = derive_form_token(request.secret)
    if not hmac.compare_digest(token.encode(errors="replace"), expected.encode()):
        raise AxisError("agent.stale-form")


def _explain_failure(request: MailboxRequest, error: Exception) -> Response:
    agent = request.site.agent
    known = (agent.places.explain_file_error(error) if agent else None) or error
    if isinstance(known, AxisError):
        return render_error(request, known)
    log.error("a request to the web mailbox failed", exc_info=error)
    return render_error(request, AxisError())


def render_error(request: MailboxRequest, error: AxisError) -> Response:
    """Render a page that explains an error and the next step."""
    status = get_http_status(error.refusal)
    return render_page(request, "mailbox_error.html", status=status, error=error)


def render_page(
    request: MailboxRequest, template: str, *, status: int = 200, **values: Any
) -> Response:
    """Render a template that extends ``mailbox.html``."""
    agent = request.site.agent if request.is_signed_in else None
    shared: dict[str, Any] = {"error": None}
    if agent is not None:
        refresh_work_lists(request.spool)
        agent.directory.expire(_DIRECTORY_AGE_S)
        own = agent.directory.find_entries([agent.settings.office]).get(agent.settings.office)
        shared |= {
            "is_office_closed": own is not None and own.state == OfficeState.CLOSED,
            "backup_problem": find_backup_problem(agent, request.spool, datetime.now(UTC)),
            "restore_notice": find_restore_notice(request.spool),
            "restore_warnings": list_restore_warnings(request.spool),
            "unread_count": request.register.count_awaiting(),
            "problem_count": request.register.count("out", up_to_rank=RANK_ALARM),
            "urgent": request.register.list_urgent(limit=_MAX_URGENT_NOTICES),
        }
    page = _get_environment().get_template(template)
    text = page.render(
        request=request,
        agent=agent,
        lang=request.lang,
        say=request.say,
        labels=MailboxLabels(request.lang),
        explain=lambda error: build_staff_note(error, request.lang),
        file=get_static_url,
        site=request.say("Document mailbox"),
        site_operator="",
        form_token=derive_form_token(request.secret) if request.is_signed_in else "",
        now=datetime.now(UTC),
        **shared | values,
    )
    text = _OWN_PATH.sub(rf"\g<0>{request.http.scope.get('mailbox_root', '')}", text)
    return HTMLResponse(text.encode(errors="replace"), status)


def redirect(path: str) -> Response:
    """Send the browser to another page of the mailbox."""
    return RedirectResponse(path, status_code=303)


@cache
def _get_environment() -> Environment:
    return create_template_environment(PackageLoader(__package__))
