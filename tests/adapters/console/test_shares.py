"""However many slow pages an account opens, others can sign in and get theirs."""

import asyncio
import threading
from dataclasses import replace

import httpx

from adapters.console import app as console
from adapters.console.pages import PAGE_ROUTES
from adapters.gateway.admission import AdmissionTicket, create_shares
from adapters.web.response import ConsoleResponse
from axis.settings import GatewaySettings


async def test_an_account_holds_one_thread_and_signing_in_needs_none(own_troubles, monkeypatch):
    started, release = [], threading.Event()

    def block(visit):
        started.append(visit.person.name)
        assert release.wait(120)
        return ConsoleResponse()

    routes = [replace(page, make=block) if page.path == "/tasks" else page for page in PAGE_ROUTES]
    monkeypatch.setattr(console, "PAGE_ROUTES", routes)
    *users, other = own_troubles.users.values()
    shares = create_shares(GatewaySettings())

    async def serve(scope, receive, send):
        ticket = AdmissionTicket(shares, bool)
        try:
            await other.app(scope | {"state": {"ticket": ticket}}, receive, send)
        finally:
            ticket.end()

    async def get(path, user=None):
        cookies = {"axis-console": user.session} if user else {}
        transport = httpx.ASGITransport(serve)
        async with httpx.AsyncClient(transport=transport, cookies=cookies) as client:
            return (await client.get(f"http://console{path}")).status_code

    async def open_tabs(some):
        tabs.extend(asyncio.create_task(get("/tasks", user)) for user in some for _ in range(6))
        while len(started) < len(tabs) // 6:
            await asyncio.sleep(0.01)

    tabs = []
    try:
        async with asyncio.timeout(60):
            await open_tabs(users[:1])
            assert await get("/search", other) == 200
            await open_tabs(users[1:])
            assert len(set(started)) == len(started) == console.RENDER_THREADS
            assert await get("/signin") == 200
    finally:
        release.set()
    assert set(await asyncio.gather(*tabs)) == {200}
