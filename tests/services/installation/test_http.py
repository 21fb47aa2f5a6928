"""Every outgoing request follows the proxy settings, and keeps its limits."""

import gzip
import socket
import threading
from contextlib import contextmanager, suppress
from datetime import UTC, datetime

import pytest
from click.testing import CliRunner
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from axis.errors import AxisError, describe_io_error, translate_detail
from axis.ledger.note import COSIGNATURE, NoteSigner
from axis.sections import ProxySettings
from axis.services.installation.http import RequestFailedError, send_request
from axis.services.installation.resources import open_database
from axis.services.ledger.cosigning import record_witness_objections
from axis.services.ledger.tilesource import open_tile_source
from axis.services.ledger.timestamping import request_timestamp
from axis.services.systems.webhooks.notice import SignedWebhookRequest
from axis.services.systems.webhooks.transport import WebhookClient, push_alert
from axis.settings import NotarySettings, Settings, WebhookSenderSettings, parse_settings
from axis.trust.tls import create_client_context, get_system_context
from axis.workers.serve.prepare import prepare_installation
from cli import axis
from tests.support.crl_server import site
from tests.support.outgoing_proxy import HOST, VARIABLES, run_https_server, run_proxy
from tests.support.ports import REFUSING

__all__ = ["site"]
LIMITS = {"max_bytes": 100, "timeout_s": 60}
#: The address of a server that only the proxy could find.
REMOTE = f"http://{HOST}:{REFUSING}"


@pytest.fixture
def proxy(monkeypatch):
    for name in VARIABLES:
        monkeypatch.delenv(name, raising=False)
    with run_proxy() as running:
        yield running


@contextmanager
def run_raw_server(start, repeated=b""):
    """Answer one connection with ``start``, and then repeat bytes until the client leaves."""

    def serve():
        with suppress(OSError), listener.accept()[0] as connection:
            connection.recv(65536)
            connection.sendall(start)
            while repeated and not ended.wait(0.01):
                connection.sendall(repeated)

    ended = threading.Event()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(10)
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            yield f"127.0.0.1:{listener.getsockname()[1]}"
        finally:
            ended.set()
            thread.join()


@pytest.mark.parametrize(
    ("scheme", "start", "is_proxied"),
    [
        ("http", b"HTTP/1.1 200 OK\r\nHeader: ", False),
        ("http", b"HTTP/1.1 200 OK\r\n\r\n", False),
        ("http", b"HTTP/1.1 200 OK\r\n\r\n", True),
        ("https", b"\x16\x03\x03\x3f\x00", True),
    ],
)
def test_a_dripping_server_is_stopped_at_the_deadline(proxy, scheme, start, is_proxied):
    get_system_context()  # loading it must not use up the time
    setting = proxy.url if is_proxied else "none"
    with run_raw_server(start, b"x") as address, pytest.raises(RequestFailedError) as caught:
        send_request(
            f"{scheme}://{address}", proxy=setting, max_bytes=10**6, timeout_s=60, total_s=0.2
        )
    assert str(caught.value) == describe_io_error(TimeoutError())


def test_an_endless_body_is_truncated():
    with run_raw_server(b"HTTP/1.1 200 OK\r\n\r\n", b"x" * 64) as address:
        response = send_request(f"http://{address}", proxy="none", **LIMITS)
    assert (response.body, response.is_truncated) == (b"x" * 100, True)


def test_a_response_is_never_decompressed():
    packed = gzip.compress(bytes(10_000))
    with run_raw_server(b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n" + packed) as address:
        assert send_request(f"http://{address}", proxy="none", **LIMITS).body == packed


@pytest.mark.parametrize("url", ["http://", "http://[", "http://127.0.0.1:99999", "ftp://a", ""])
def test_an_invalid_url_fails_like_a_request(url):
    with pytest.raises(RequestFailedError):
        send_request(url, proxy="none", **LIMITS)


def test_the_proxy_is_chosen_again_after_a_redirect(proxy, site):
    site.files["/checkpoint"] = b"text"
    site.redirects["/moved"] = f"http://{HOST}:{site.server.server_port}/checkpoint"
    settings = ProxySettings(url=proxy.url, direct=("127.0.0.0/8",))
    assert send_request(f"{site.url}/moved", proxy=settings, **LIMITS).status == 302
    assert send_request(f"{site.url}/moved", proxy=settings, redirects=1, **LIMITS).body == b"text"
    assert proxy.requests == [f"GET {site.redirects['/moved']}"]


@pytest.mark.parametrize("status", [0, 403, 407])
def test_a_failure_of_the_proxy_is_named_in_both_languages(proxy, status):
    proxy.status = status
    with pytest.raises(AxisError) as caught:
        open_tile_source(
            f"https://{HOST}:{REFUSING}", ProxySettings(url=proxy.login_url)
        ).read_checkpoint()
    reason = caught.value.facts["reason"]
    assert proxy.url in reason
    assert translate_detail("", "reason", reason) != reason


def test_an_invalid_proxy_is_refused_with_the_settings():
    with pytest.raises(AxisError) as caught:
        parse_settings("", {"AXIS_PROXY_URL": "socks5://proxy:1080"}, source="test")
    assert caught.value.code == "client.proxy-invalid"


def test_witnesses_and_timestamps_use_the_setting(proxy, tmp_path):
    proxy.status = 404
    key = NoteSigner("witness.example", Ed25519PrivateKey.generate(), COSIGNATURE).verifier
    notary = NotarySettings(witnesses=(f"{REMOTE}/witness {key}",), tsa_url=f"{REMOTE}/tsa")
    settings = Settings(home=str(tmp_path), notary=notary, proxy=ProxySettings(url=proxy.url))
    prepare_installation(settings)
    with pytest.raises(RequestFailedError):
        request_timestamp(settings, b"checkpoint")
    engine = open_database(settings.database_url)
    record_witness_objections(engine, settings, datetime.now(UTC))
    engine.dispose()
    assert proxy.requests[0] == f"POST {REMOTE}/tsa"
    assert proxy.requests[1].startswith(f"GET {REMOTE}/witness/")


def test_commands_use_the_setting(proxy, tmp_path):
    proxy.status, config, key = 404, tmp_path / "axis.toml", tmp_path / "axis.vkey"
    config.write_text(
        f'home = "{tmp_path}"\n[proxy]\nurl = "{proxy.url}"\n[trust]\ncrl_urls = ["{REMOTE}/crl"]\n'
    )
    key.write_text(str(NoteSigner("axis.example", Ed25519PrivateKey.generate()).verifier))
    prepare_installation(Settings(home=str(tmp_path)))
    for words in (
        "cert fetch",
        f"ledger verify --tiles {REMOTE}/tiles --key {key}",
        f"audit verify {tmp_path} --key {key} --with {REMOTE}/copy",
    ):
        CliRunner().invoke(axis, ["--config", str(config), *words.split()])
    paths = ("crl", "tiles/checkpoint", "copy/checkpoint")
    assert proxy.requests == [f"GET {REMOTE}/{path}" for path in paths]


async def test_an_alert_uses_the_proxy_and_the_webhook_of_a_system_does_not(
    proxy, tmp_path, monkeypatch
):
    resolve = socket.getaddrinfo

    def resolve_without_dns(host, *arguments, **options):
        if host != "127.0.0.1":
            raise socket.gaierror
        return resolve(host, *arguments, **options)

    monkeypatch.setattr(socket, "getaddrinfo", resolve_without_dns)
    monkeypatch.setenv("HTTPS_PROXY", proxy.url)
    with run_https_server(tmp_path) as server:
        request, tls = (
            SignedWebhookRequest(url=server.url, body=b"{}"),
            create_client_context(server.ca),
        )
        assert await push_alert(request, Settings(), tls) == 200
        client = WebhookClient(allow=(), timeout_s=10, ca=server.ca)
        with pytest.raises(AxisError, match=r"^webhook\.failed"):
            await client.push(request)
        await client.close()
    assert len(proxy.requests) == len(server.requests) == 1


async def test_an_alert_is_not_sent_to_a_private_address(proxy, site, monkeypatch):
    request = SignedWebhookRequest(url=site.url.replace("http:", "https:"), body=b"{}")
    settings = Settings(proxy=ProxySettings(url=proxy.url))
    with pytest.raises(AxisError, match=r"^webhook\.address"):
        await push_alert(request, settings, get_system_context())
    assert proxy.requests == []

    # The name has an allowed address when it is checked, and another one when it is used.
    answers = [
        socket.getaddrinfo(f"127.0.0.{n}", site.server.server_port, type=socket.SOCK_STREAM)
        for n in (1, 2)
    ]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: answers.pop())
    settings = Settings(courier=WebhookSenderSettings(allow=("127.0.0.2/32",)))
    with pytest.raises(AxisError, match=r"^webhook\.address") as caught:
        await push_alert(request, settings, get_system_context())
    assert (caught.value.facts["got"], answers) == ("127.0.0.1", [])


def test_an_invalid_header_is_named_in_both_languages():
    response = b"HTTP/1.1 200 OK\r\nCache-Control : no-cache\r\n\r\n"
    with run_raw_server(response) as address, pytest.raises(RequestFailedError) as caught:
        send_request(f"http://{address}", proxy="none", **LIMITS)
    assert "header" in str(caught.value) != translate_detail("", "reason", str(caught.value))
