"""The link, the Portal, the agent and the Python clients behind a real proxy."""

import asyncio
import io
import json
import ssl
import threading
import traceback
from datetime import UTC, datetime

import pytest

from adapters.agent import enrollment
from adapters.agent.pending_enrollment import PendingEnrollment
from adapters.agent.settings import load_agent_settings
from adapters.client import AsyncClient, Client, UnreachableError
from adapters.peer.process import PeerLinkManager, create_vxp_client
from adapters.portal.endpoint import EndpointUnavailableError, PortalEndpoint
from adapters.vxp.client import VxpClient, VxpUnreachableError
from adapters.web.uploads import UploadedFile
from axis.errors import AxisError
from axis.sections import ProxySettings
from axis.services.certificates.crl_download import download_url
from axis.services.peers.links import PeerRecord
from axis.settings import PeerSettings, PortalSettings, Settings
from tests.support.commands import call
from tests.support.crl_server import site
from tests.support.documents import H41, document, package
from tests.support.national_axis import SECRET, SYSTEM, NationalAxis
from tests.support.outgoing_proxy import HOST, VARIABLES, run_https_server, run_proxy
from tests.support.ports import REFUSING

__all__ = ["site"]
ME = json.dumps({"system_id": "vpcp", "scopes": []}).encode()
#: The proxy's answer (0: it closes the connection; None: it is down), and the problem reported.
FAILURES = [
    (None, "proxy.unreachable"),
    (0, "proxy.unreachable"),
    (407, "proxy.authentication"),
    (403, "proxy.refused"),
    (503, "proxy.refused"),
]


@pytest.fixture
def proxy(monkeypatch):
    for name in VARIABLES:
        monkeypatch.delenv(name, raising=False)
    with run_proxy() as running:
        running.needs_password = True
        yield running


@pytest.fixture
def server(tmp_path):
    with run_https_server(tmp_path) as running:
        yield running


def break_proxy(proxy, status):
    proxy.status = status
    proxy.address = f"127.0.0.1:{REFUSING}" if status is None else proxy.address


def assert_problem(error, proxy, problem):
    assert (error.facts["problem"], error.facts["proxy"]) == (problem, proxy.url)
    texts = [
        show(lang) for show in (error.refusal.text, error.refusal.hint) for lang in ("en", "vi")
    ]
    assert proxy.url in texts[0]
    assert "s3cr3t" not in "".join([*texts, repr(error), *traceback.format_exception(error)])


async def test_a_tunnel_carries_a_private_ca_and_a_client_certificate(proxy, tmp_path, monkeypatch):
    (tmp_path / ".netrc").write_text("default login other password other\n")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("HTTPS_PROXY", proxy.login_url)
    with run_https_server(tmp_path, needs_certificate=True) as server:
        server.body, identity = ME, server.client_identity
        options = {"ca": server.ca, "certificate": (identity, identity), "token": "axt_x"}
        with Client(server.url, **options) as client:
            assert client.me().system_id == "vpcp"
        async with AsyncClient(server.url, **options) as client:
            assert (await client.me()).system_id == "vpcp"
    assert proxy.requests == [f"CONNECT {server.url.removeprefix('https://')}"] * 2
    assert b"axt_x" not in proxy.seen
    assert [(r["authorization"], r.get("proxy-authorization")) for r in server.requests] == [
        ("Bearer axt_x", None)
    ] * 2


def count_connections(client):
    transport = client._http._transport
    pools = (transport._synchronous._pool, transport._asynchronous._pool)
    return sum(len(pool.connections) for pool in pools)


async def test_failed_handshakes_leave_nothing_in_a_pool(proxy, server, tmp_path):
    server.body, proxy.tunnel = ME, b"This is not TLS.\r\n"
    options = {"ca": server.ca, "proxy": proxy.login_url, "patience_s": 0}
    link = VxpClient(server.url, SYSTEM, b"secret", ca=str(server.ca), proxy=proxy.login_url)
    portal = open_portal(tmp_path, server, proxy.login_url)
    with Client(server.url, **options) as client:
        async with AsyncClient(server.url, **options) as async_client, link:
            for _ in range(105):  # httpx allows 100 connections
                with pytest.raises(UnreachableError):
                    client.me()
                with pytest.raises(UnreachableError):
                    await async_client.me()
            with pytest.raises(VxpUnreachableError):
                await link.list_offices()
            with pytest.raises(EndpointUnavailableError):
                await portal.log_in("portal")
            assert len(proxy.requests) == 212
            assert list(map(count_connections, (client, async_client, link, portal))) == [0] * 4
            proxy.tunnel = None
            assert client.me().system_id == (await async_client.me()).system_id == "vpcp"
    await portal.close()


async def test_a_cancelled_handshake_leaves_nothing_in_the_pool(proxy, server):
    proxy.tunnel = b""
    async with AsyncClient(server.url, ca=server.ca, proxy=proxy.login_url) as client:
        request = asyncio.create_task(client.me())
        while b"\r\n\r\n\x16\x03" not in proxy.seen:  # the start of a TLS handshake
            await asyncio.sleep(0.01)
        request.cancel()
        with pytest.raises(asyncio.CancelledError):
            await request
        assert count_connections(client) == 0


@pytest.mark.parametrize("is_proxied", [False, True])
async def test_cancelled_waiters_leave_nothing_in_the_pool(proxy, server, is_proxied):
    setting = proxy.login_url if is_proxied else "none"
    async with AsyncClient(server.url, ca=server.ca, proxy=setting) as client:
        pool = getattr(client._http._transport, "_asynchronous", client._http._transport)._pool
        pool._max_connections = 2
        # Connecting hangs, as behind a firewall that drops packets.
        pool._network_backend.connect_tcp = lambda **_: asyncio.Event().wait()
        requests = [asyncio.create_task(client.me()) for _ in range(6)]
        while len(pool._requests) < 6:
            await asyncio.sleep(0.01)
        for request in requests:  # each passes its place to a waiter, which never uses it
            request.cancel()
        await asyncio.wait(requests)
        assert pool.connections == []


async def test_a_client_that_is_cancelled_while_it_closes_leaves_no_connection_open(proxy, server):
    client = AsyncClient(server.url, ca=server.ca, proxy=proxy.login_url)._http
    for _ in range(3):  # an unread response keeps its connection
        await client.send(client.build_request("GET", "/me"), stream=True)
    connections = client._transport._asynchronous._pool.connections
    closing = asyncio.create_task(client.aclose())
    await asyncio.sleep(0)
    closing.cancel()
    with pytest.raises(asyncio.CancelledError):
        await closing
    assert [connection.is_closed() for connection in connections] == [True] * 3


def test_a_ca_without_key_usage_is_accepted(proxy, tmp_path, monkeypatch):
    """Python 3.13 refuses such a CA by default, so its flag is also set on older versions."""
    create = ssl.create_default_context

    def create_strict_context(*arguments, **options):
        context = create(*arguments, **options)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        return context

    with run_https_server(tmp_path, has_key_usage=False) as server:
        monkeypatch.setattr(ssl, "create_default_context", create_strict_context)
        server.body = ME
        with Client(server.url, ca=server.ca, proxy=proxy.login_url, patience_s=0) as client:
            assert client.me().system_id == "vpcp"
        server.body = b'{"state": "approved"}'
        status = enrollment.send_enrollment_request(
            server.url, {}, ca=server.ca.read_text(), lang="vi", patience_s=0, proxy=proxy.login_url
        )
        assert status.state == "approved"
        monkeypatch.setenv("SSL_CERT_FILE", str(server.ca))
        body = download_url(server.url, (), max_bytes=99, timeout_s=10, proxy=proxy.login_url)
        assert body == server.body


async def test_the_link_and_the_portal_fall_back_to_the_general_setting(proxy, server, tmp_path):
    server.body = b'{"system_id": "vpcp", "scopes": [], "error_code": "0", "session": "s1"}'
    general = ProxySettings(url=proxy.login_url)
    peer = describe_peer(tmp_path, server.url, ca_file=str(server.ca))
    manager = PeerLinkManager(None, Settings(home=str(tmp_path), proxy=general), None)
    async with manager.create_client(peer) as client:
        assert (await client.me()).system_id == "vpcp"
    portal = open_portal(tmp_path, server, "", proxy=general)
    assert await portal.log_in("portal") == "s1"
    await portal.close()
    assert len(proxy.requests) == 2


def test_an_untrusted_server_is_not_blamed_on_the_proxy(proxy, server):
    client = Client(server.url, proxy=proxy.login_url, patience_s=0)
    with client, pytest.raises(UnreachableError) as caught:
        client.me()
    assert "problem" not in caught.value.facts
    assert (len(proxy.requests), server.requests) == (1, [])


@pytest.mark.parametrize(("status", "problem"), FAILURES)
async def test_every_caller_names_the_failure_of_the_proxy(
    proxy, server, tmp_path, status, problem
):
    break_proxy(proxy, status)
    patience_s = 60 if status in (403, 407) else 0  # a refusal is not repeated
    client = Client(server.url, proxy=proxy.login_url, patience_s=patience_s)
    assert "s3cr3t" not in repr(client.setup)
    with client, pytest.raises(UnreachableError) as caught:
        client.me()
    assert_problem(caught.value, proxy, problem)
    assert len(proxy.requests) == (status is not None)

    with pytest.raises(UnreachableError) as caught:
        enrollment.send_enrollment_request(
            server.url, {}, ca="", lang="vi", patience_s=0, proxy=proxy.login_url
        )
    assert_problem(caught.value, proxy, problem)

    async with VxpClient(server.url, SYSTEM, b"secret", proxy=proxy.login_url) as link:
        with pytest.raises(VxpUnreachableError) as caught:
            await link.send(io.BytesIO(b"<edXML/>"), sender=H41, kind="edoc", to=[])
    assert_problem(caught.value, proxy, problem)

    portal = open_portal(tmp_path, server, proxy.login_url)
    with pytest.raises(EndpointUnavailableError) as caught:
        await portal.log_in("portal")
    await portal.close()
    assert_problem(caught.value, proxy, problem)
    assert server.requests == []


def open_portal(folder, server, setting, **sections):
    (folder / "password").write_text("password")
    settings = PortalSettings(
        forward_url=f"{server.url}/mapi",
        forward_system="portal",
        forward_user="truc",
        forward_password_file="password",
        forward_ca=str(server.ca),
        forward_proxy=setting,
    )
    return PortalEndpoint(Settings(home=str(folder), portal=settings, **sections))


async def test_a_write_to_the_portal_that_the_proxy_stops_has_a_known_outcome(
    proxy, server, tmp_path, monkeypatch
):
    monkeypatch.setenv("all_proxy", proxy.login_url)
    server.body = b'{"error_code": "0", "session": "s1"}'
    portal = open_portal(tmp_path, server, "")
    assert await portal.log_in("portal") == "s1"
    proxy.status = 503
    with pytest.raises(EndpointUnavailableError):
        await portal.pass_on("mapi/g", "portal", b'{"session":""}', 99, is_write=True, until=None)
    await portal.close()


def describe_peer(folder, url, **fields):
    (folder / "secret").write_text(SECRET)
    fields = {"ca_file": None, "token_file": str(folder / "secret")} | fields
    return PeerRecord(system_id="peer", url=url, added_at=datetime.now(UTC), **fields)


async def test_an_unencrypted_link_follows_the_variables_unless_its_setting_says_otherwise(
    proxy, tmp_path, monkeypatch
):
    async def send(setting):
        settings = Settings(peer=PeerSettings(proxy=setting))
        async with create_vxp_client(settings, peer) as client:
            body = io.BytesIO(package(document(1, sender=H41)))
            await client.send(body, sender=H41, kind="edoc", to=[])
        return len(proxy.requests)

    with NationalAxis({H41}) as nation:
        peer = describe_peer(tmp_path, nation.url, vxp_system_id=SYSTEM)
        monkeypatch.setenv("HTTP_PROXY", proxy.login_url)
        assert await send("") == 0  # the server is on this machine
        monkeypatch.setenv("NO_PROXY", "")
        assert [await send(""), await send("none")] == [1, 1]
        monkeypatch.setenv("NO_PROXY", "*")
        assert await send(proxy.login_url) == 2
        assert len(nation.requests) == 4

        nation.fault = lambda _: "lose"
        with pytest.raises(AxisError) as caught:
            await send(proxy.login_url)
        assert caught.value.code == "peer.no-answer"


@pytest.mark.parametrize(
    ("status", "headers", "stops_list", "stops_upload"),
    [
        (407, "", True, True),
        (503, "X-Squid-Error: ERR_CONNECT_FAIL 111\r\n", True, True),
        (403, "", True, False),
        (403, "Content-Type: application/json\r\n", False, False),
        (504, "X-Squid-Error: ERR_READ_TIMEOUT 0\r\n", False, False),
    ],
)
async def test_an_unencrypted_request_counts_as_not_sent_only_if_the_proxy_says_so(
    proxy, status, headers, stops_list, stops_upload
):
    proxy.status, proxy.headers = status, headers
    url = f"http://{HOST}:{REFUSING}"
    async with VxpClient(url, SYSTEM, b"secret", proxy=proxy.login_url) as link:
        upload = link.send(io.BytesIO(b"<edXML/>"), sender=H41, kind="edoc", to=[])
        errors = await asyncio.gather(link.list_offices(), upload, return_exceptions=True)
    assert ["proxy" in error.facts for error in errors] == [stops_list, stops_upload]


async def test_the_link_to_another_axis_uses_the_setting(proxy, server, tmp_path):
    server.body = ME
    settings = Settings(home=str(tmp_path), peer=PeerSettings(proxy=proxy.login_url))
    peer = describe_peer(tmp_path, server.url, ca_file=str(server.ca))
    async with PeerLinkManager(None, settings, None).create_client(peer) as client:
        assert (await client.me()).system_id == "vpcp"


def test_an_enrollment_in_the_browser_uses_the_proxy_and_saves_it_privately(
    proxy, server, tmp_path
):
    server.body = b'{"state": "approved", "certificate": "PEM"}'
    fields = {"url": server.url, "office": H41, "code": "axe_1", "log_key": "key"}
    text = "".join(
        f"{k} = {json.dumps(v)}\n" for k, v in (fields | {"ca": server.ca.read_text()}).items()
    )
    bundle = UploadedFile(name="bundle.toml", content=text.encode())
    with pytest.raises(AxisError, match=r"^client\.proxy-invalid"):
        PendingEnrollment(tmp_path / "xa").start(bundle, proxy="socks5://p:1")
    PendingEnrollment(tmp_path / "xa").start(bundle, proxy=proxy.login_url)
    assert PendingEnrollment(tmp_path / "xa").wait(threading.Event())
    assert load_agent_settings(tmp_path / "xa").proxy == proxy.login_url
    files = [path for path in (tmp_path / "xa").rglob("*") if path.is_file()]
    (holder,) = (path for path in files if proxy.login_url.encode() in path.read_bytes())
    assert (holder.parent.name, holder.stat().st_mode & 0o077) == ("keys", 0)


def test_revocation_lists_follow_the_same_rule(proxy, server, site, monkeypatch):
    def download(url, setting):
        return download_url(url, (), max_bytes=99, timeout_s=10, proxy=setting), len(proxy.requests)

    site.files["/ca.crl"], server.body = b"list", b"list"
    monkeypatch.setenv("SSL_CERT_FILE", str(server.ca))
    monkeypatch.setenv("NO_PROXY", "*")
    assert download(f"{site.url}/ca.crl", proxy.login_url) == (b"list", 1)
    assert download(server.url, proxy.login_url) == (b"list", 2)
    assert "proxy-authorization" not in server.requests[0]
    monkeypatch.setenv("NO_PROXY", "")
    monkeypatch.setenv("http_proxy", proxy.login_url)
    assert download(f"{site.url}/ca.crl", "none") == (b"list", 2)
    assert download(f"{site.url}/ca.crl", "") == (b"list", 3)


def test_sync_uses_the_proxy_of_the_environment(axis_on_postgresql, monkeypatch):
    axis = axis_on_postgresql
    secret = axis.settings.path("secret")
    secret.write_text(SECRET)
    with NationalAxis(set(), [{"code": "G85", "name": "G85"}]) as nation, run_proxy() as proxy:
        url = nation.url.replace("127.0.0.1", HOST)
        options = ("--protocol", "vxp", "--system-id", SYSTEM, "--secret-file", str(secret))
        call(axis, "peer", "add", "vdxp", "--url", url, *options)
        monkeypatch.setenv("http_proxy", proxy.url)
        monkeypatch.setenv("no_proxy", "other.example")
        assert json.loads(call(axis, "peer", "sync", "vdxp", "--json").stdout)["added"] == 1
    assert proxy.requests == [f"POST {url}/getAgenciesList"]
