"""Use the console's administration pages in this process, without a browser or a broker."""

from __future__ import annotations

import asyncio
import secrets
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import httpx
import sqlalchemy as sa
from lxml import html
from msgspec import structs

from adapters.console.app import ConsoleApp
from adapters.console.signin import get_session_timeouts
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from axis.services.accounts.console_accounts import ConsoleAccountKind, add_account
from axis.services.accounts.sessions import begin_session
from axis.services.installation.key_files import write_key_file
from tests.support.installation import Installation, build


@dataclass
class Page:
    """A page that the console returned."""

    client: Client
    status: int
    text: str
    content: bytes = b""

    @property
    def codes(self) -> list[str]:
        """The error codes on the page."""
        return self.find("//*[@role='alert' or self::td]//*[@class='code']/text()") or [
            text.split()[0] for text in self.find("//article//small[@class='code']/text()")
        ]

    @property
    def secrets(self) -> list[str]:
        return self.find("//dl[@class='secrets']//code/text()")

    def find(self, xpath: str) -> list[Any]:
        return html.fromstring(self.text).xpath(xpath)

    def submit(self, files: dict[str, tuple[str, bytes]] | None = None, **values: Any) -> Page:
        """Submit the page's first form with the given changes, as a browser would."""
        form = self.find("//main//form[@method='post']")[0]
        data = dict(form.form_values()) | values
        path = form.action.removeprefix("/console")
        if form.get("enctype") != "multipart/form-data":
            return self.client.request("POST", path, data=data)
        parts = {name: (None, value.encode()) for name, value in data.items()}
        return self.client.request("POST", path, files=parts | (files or {}))

    def confirm(self) -> Page:
        assert self.find("//button[@value='confirm']"), self.codes
        return self.submit(step="confirm")


@dataclass
class Client:
    """A user who is signed in."""

    app: ConsoleApp
    session: str
    lang: str = "en"

    def get(self, path: str, **query: str) -> Page:
        return self.request("GET", path, params=query or None)

    def preview(self, path: str, **values: Any) -> Page:
        """Fill in a form. ``files`` maps a field to a file's name and content."""
        return self.get(path).submit(**{"why": "test", **values})

    def carry_out(self, path: str, **values: Any) -> Page:
        """Fill in a form, confirm it and return the result."""
        result = self.preview(path, **values).confirm()
        assert result.status == 200, result.codes
        return result

    def request(self, method: str, path: str, **options: Any) -> Page:
        async def call_app(scope, receive, send):
            await self.app(scope | {"state": {}}, receive, send)

        async def exchange() -> httpx.Response:
            cookies = {"axis-console": self.session, "axis-lang": self.lang}
            async with httpx.AsyncClient(
                transport=httpx.ASGITransport(call_app), base_url="http://console", cookies=cookies
            ) as client:
                return await client.request(method, path, **options)

        response = asyncio.run(exchange())
        if response.status_code == 303:
            return self.get(response.headers["location"].removeprefix("/console"))
        return Page(self, response.status_code, response.text, response.content)


@dataclass
class AdminConsole:
    """An installation and its console."""

    axis: Installation
    services: GatewayServices
    app: ConsoleApp

    def sign_in(
        self,
        name: str,
        kind: str = "registrar",
        *,
        province: str | None = None,
        office: str | None = None,
    ) -> Client:
        """Create an account and start a session for it."""
        engine, now = self.axis.engine, datetime.now(UTC)
        add_account(
            engine,
            name,
            ConsoleAccountKind(kind),
            office=office,
            province=province,
            key=None,
            by="test",
            now=now,
        )
        terms = get_session_timeouts(self.axis.settings)
        return Client(self.app, begin_session(engine, name, terms=terms, now=now))

    def require_approval(self, *commands: str) -> None:
        settings = self.services.settings
        people = structs.replace(settings.people, two_persons=commands)
        self.services.settings = structs.replace(settings, people=people)


def build_admin_console(home: Path, engine: sa.Engine) -> AdminConsole:
    """Create the standard test installation and its console. Nothing connects to a broker."""
    return open_admin_console(build(home, engine, "amqp://broker.invalid/", now=datetime.now(UTC)))


def open_admin_console(axis: Installation) -> AdminConsole:
    """Create the console of an existing test installation."""
    gateway = structs.replace(axis.settings.gateway, rate="100000/minute")
    settings = axis.settings = structs.replace(axis.settings, gateway=gateway)
    write_key_file(settings.path(settings.access.key), secrets.token_bytes(32))
    services = GatewayServices(settings, axis.engine)
    return AdminConsole(axis, services, ConsoleApp(services, GatewayRateLimiter(gateway)))
