"""Sign visitors in to the showcase's console with links instead of passwords.

The links are served by the showcase on a loopback port of its own, so the console has no way to
sign in without a password. Browsers send a host's cookies to all its ports, which lets this server
set the console's session cookie.

A link contains a random token, of which only the digest is stored. It works until it expires or
the showcase stops. Opening it only shows a button, so another site cannot sign a visitor in.
"""

from __future__ import annotations

import hashlib
import re
import secrets
import threading
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import msgspec
import sqlalchemy as sa
from jinja2 import Environment, PackageLoader, StrictUndefined

from adapters.console.signin import get_session_cookie_name, get_session_timeouts
from adapters.tools.demo.showcase import registration
from adapters.tools.demo.showcase.registration import ACCOUNTS, PROVINCE_ACCOUNTS, ShowcaseAccount
from axis.services.accounts.sessions import begin_session
from axis.services.installation.resources import get_console_url
from axis.settings import Settings
from axis.sockets import disable_nagle
from axis.structs import prepare_struct_type

LINK_LIFETIME: Final = timedelta(hours=12)
SESSION_COOKIE: Final = get_session_cookie_name(secure=False)
_LINKS_FOLDER: Final = "links"
#: The file that holds the URL of the sign-in server while it runs.
_ADDRESS_FILE: Final = "signin.url"
_LINK_PATH: Final = re.compile(r"/([\w-]{32})", re.ASCII)
_TEMPLATES: Final = Environment(
    loader=PackageLoader(__package__, "templates"), autoescape=True, undefined=StrictUndefined
)


class _StoredLink(msgspec.Struct, frozen=True):
    account: str
    expires_at: datetime


def issue_signin_links(
    home: Path, now: datetime, accounts: Iterable[str] = ACCOUNTS
) -> dict[str, str]:
    """Return a new link for each account, or no links if the sign-in server has not started."""
    if not (home / _ADDRESS_FILE).exists():
        return {}
    url, links = (home / _ADDRESS_FILE).read_text(encoding="utf-8"), {}
    for name in accounts:
        token = secrets.token_urlsafe(24)
        stored = _StoredLink(name, now + LINK_LIFETIME)
        _get_link_file(home, token).write_bytes(msgspec.json.encode(stored))
        links[name] = f"{url}/{token}"
    return links


def open_session(engine: sa.Engine, settings: Settings, account: str) -> str:
    """Start a console session for an account, and return the value of its cookie."""
    terms = get_session_timeouts(settings)
    return begin_session(engine, account, terms=terms, now=datetime.now(UTC))


@contextmanager
def serve_signin_links(engine: sa.Engine, settings: Settings) -> Iterator[None]:
    """Serve the sign-in links on a free port of the gateway's host until the context ends."""
    settings.path(_LINKS_FOLDER).mkdir(mode=0o700)
    host, address_file = settings.gateway.host, settings.path(_ADDRESS_FILE)
    with ThreadingHTTPServer((host, 0), partial(_SigninHandler, engine, settings)) as server:
        disable_nagle(server.socket)
        threading.Thread(target=server.serve_forever, name="sign-in links", daemon=True).start()
        try:
            name = urlsplit(get_console_url(settings)).hostname  # the cookie belongs to this name
            address_file.write_text(f"http://{name}:{server.server_port}", encoding="utf-8")
            yield
        finally:
            server.shutdown()
            address_file.unlink(missing_ok=True)


def _get_link_file(home: Path, token: str) -> Path:
    return home / _LINKS_FOLDER / hashlib.sha256(token.encode()).hexdigest()


def _find_account(home: Path, path: str, now: datetime) -> ShowcaseAccount | None:
    """Return the account of the link with this URL path, unless it is unknown or has expired."""
    match = _LINK_PATH.fullmatch(path)
    if match is None or not (file := _get_link_file(home, match[1])).exists():
        return None
    link = msgspec.json.decode(file.read_bytes(), type=prepare_struct_type(_StoredLink))
    return (ACCOUNTS | PROVINCE_ACCOUNTS)[link.account] if now < link.expires_at else None


class _SigninHandler(BaseHTTPRequestHandler):
    timeout = 10

    def __init__(self, engine: sa.Engine, settings: Settings, *arguments: Any) -> None:
        self._engine, self._settings, self._home = engine, settings, settings.path("")
        super().__init__(*arguments)

    def do_GET(self) -> None:
        """Show the button that signs in."""
        account = _find_account(self._home, self.path, datetime.now(UTC))
        self._send_page(HTTPStatus.OK if account else HTTPStatus.NOT_FOUND, account)

    def do_POST(self) -> None:
        """Start a session if the visitor pressed the button on the link's own page."""
        account = _find_account(self._home, self.path, datetime.now(UTC))
        origin = (self._home / _ADDRESS_FILE).read_text(encoding="utf-8")
        if account is None:
            self._send_page(HTTPStatus.NOT_FOUND, None)
        elif self.headers["Origin"] != origin:
            self._send_page(HTTPStatus.FORBIDDEN, account)
        else:
            secret = open_session(self._engine, self._settings, account.name)
            cookie = f"{SESSION_COOKIE}={secret}; Path=/console; SameSite=Lax; HttpOnly"
            location = f"{get_console_url(self._settings)}/"
            self._send(HTTPStatus.SEE_OTHER, {"Location": location, "Set-Cookie": cookie})

    def log_message(self, *_arguments: Any) -> None:
        """Log nothing, because the paths contain tokens."""

    def _send_page(self, status: HTTPStatus, account: ShowcaseAccount | None) -> None:
        nonce = secrets.token_urlsafe(12)
        page = _TEMPLATES.get_template("signin.html").render(
            account=account,
            has_samples=account in (registration.REGISTRAR, registration.PROVINCIAL_REGISTRAR),
            console=self._settings.console,
            commune=registration.SAMPLE_COMMUNE,
            certificate=registration.get_sample_certificate(self._home),
            offices=registration.get_sample_list(self._home),
            nonce=nonce,
        )
        policy = f"default-src 'none'; style-src 'nonce-{nonce}'; frame-ancestors 'none'"
        headers = {"Content-Type": "text/html; charset=utf-8", "Content-Security-Policy": policy}
        self._send(status, headers, page.encode())

    def _send(self, status: HTTPStatus, headers: Mapping[str, str], body: bytes = b"") -> None:
        self.send_response(status)
        common = {"Cache-Control": "no-store", "Referrer-Policy": "same-origin"}
        for name, value in {**headers, **common, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)
