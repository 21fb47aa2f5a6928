"""An HTTP proxy on the loopback address, and an HTTPS server whose name only that proxy knows."""

from __future__ import annotations

import base64
import select
import socket
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import BaseRequestHandler, TCPServer, ThreadingTCPServer
from urllib.parse import urlsplit

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

HOST = "truc.axis.test"
USER, PASSWORD, ENCODED_PASSWORD = "vanthu", "s3cr3t@/#1", "s3cr3t%40%2F%231"
VARIABLES = [
    case(f"{name}_proxy") for name in ("http", "https", "all", "no") for case in (str, str.upper)
]


@dataclass
class Proxy:
    """It sends every request to the loopback address, whatever the host."""

    address: str = ""
    needs_password: bool = False
    status: int | None = None  #: its answer to every request; 0: it closes the connection
    tunnel: bytes | None = None  #: what it sends in a tunnel, instead of connecting to the server
    headers: str = ""  #: additional lines of that answer
    requests: list[str] = field(default_factory=list)  #: the first request of each connection
    seen: bytearray = field(default_factory=bytearray)  #: everything that clients have sent

    @property
    def url(self) -> str:
        return f"http://{self.address}"

    @property
    def login_url(self) -> str:
        return f"http://{USER}:{ENCODED_PASSWORD}@{self.address}"

    def serve(self, client: socket.socket) -> None:
        data = b""
        while b"\r\n\r\n" not in data:
            if not (piece := client.recv(65536)):
                return
            data += piece
        head, _, body = data.partition(b"\r\n\r\n")
        first, *lines = head.decode().split("\r\n")
        method, target, version = first.split()
        self.requests.append(f"{method} {target}")
        self.seen += data
        login = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
        logins = [line for line in lines if line.lower().startswith("proxy-authorization:")]
        is_denied = self.needs_password and not any(line.endswith(login) for line in logins)
        if (status := 407 if is_denied else self.status) is not None:
            if status:
                challenge = 'Proxy-Authenticate: Basic realm="office"\r\n' * (status == 407)
                client.sendall(
                    f"HTTP/1.1 {status} No\r\n{challenge}{self.headers}"
                    "Content-Length: 0\r\nConnection: close\r\n\r\n".encode()
                )
                client.shutdown(socket.SHUT_WR)
                while client.recv(65536):  # unread data would turn the close into a reset
                    pass
            return
        if self.tunnel is not None:
            client.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
            while piece := client.recv(65536):
                self.seen += piece
                client.sendall(self.tunnel)
            return
        url = urlsplit(f"//{target}" if method == "CONNECT" else target)
        with socket.create_connection(("127.0.0.1", url.port)) as server:
            if method == "CONNECT":
                client.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
            else:
                kept = [x for x in lines if x not in logins and not x.startswith("Connection:")]
                path = target.partition(url.netloc)[2]
                start = [f"{method} {path} {version}", *kept, "Connection: close", "", ""]
                server.sendall("\r\n".join(start).encode() + body)
            self._relay(client, server, closes=method != "CONNECT")

    def _relay(self, client: socket.socket, server: socket.socket, *, closes: bool) -> None:
        while True:
            for source in select.select([client, server], [], [])[0]:
                if not (piece := source.recv(65536)):
                    return
                if source is client:
                    self.seen += piece
                elif closes:
                    piece, closes = piece.replace(b"\r\n", b"\r\nConnection: close\r\n", 1), False
                (server if source is client else client).sendall(piece)


@contextmanager
def run_proxy() -> Iterator[Proxy]:
    proxy = Proxy()

    class Handler(BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError):
                proxy.serve(self.request)

    server = ThreadingTCPServer(("127.0.0.1", 0), Handler)
    proxy.address = f"127.0.0.1:{server.server_address[1]}"
    with _serve(server):
        yield proxy


@dataclass
class HttpsServer:
    """It answers every request with ``body``. ``ca`` has issued its and the client's identity."""

    ca: Path
    client_identity: Path
    url: str = ""
    body: bytes = b"{}"
    requests: list[dict[str, str]] = field(default_factory=list)  #: their headers, in lower case


@contextmanager
def run_https_server(
    folder: Path, *, needs_certificate: bool = False, has_key_usage: bool = True
) -> Iterator[HttpsServer]:
    ca = _write_identity(folder / "ca.pem", "ca", has_key_usage=has_key_usage)
    _write_identity(folder / "server.pem", HOST, ca)
    _write_identity(folder / "client.pem", "client", ca)
    site = HttpsServer(folder / "ca.pem", folder / "client.pem")

    class Handler(BaseHTTPRequestHandler):
        def handle(self) -> None:
            with suppress(OSError):
                super().handle()

        def do_GET(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            site.requests.append({name.lower(): value for name, value in self.headers.items()})
            self.send_response(200)
            self.send_header("Content-Length", str(len(site.body)))
            self.end_headers()
            self.wfile.write(site.body)

        do_POST = do_GET  # noqa: N815  the server class demands this name

        def log_message(self, *_: object) -> None:
            return

    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=site.ca)
    context.load_cert_chain(folder / "server.pem")
    context.verify_mode = ssl.CERT_REQUIRED if needs_certificate else ssl.CERT_NONE
    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.socket = context.wrap_socket(
        server.socket, server_side=True, do_handshake_on_connect=False
    )
    site.url = f"https://{HOST}:{server.server_port}"
    with _serve(server):
        yield site


@contextmanager
def _serve(server: TCPServer) -> Iterator[None]:
    server.daemon_threads = True
    thread = threading.Thread(target=server.serve_forever, args=(0.02,))
    thread.start()
    try:
        yield
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


def _write_identity(
    path: Path, name: str, issuer: tuple | None = None, *, has_key_usage: bool = True
) -> tuple:
    """Write a CA's certificate, or a certificate with its key. Return the subject and the key."""
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    subject = x509.Name.from_rfc4514_string(f"CN={name}")
    issuer_name, issuer_key = issuer or (subject, key)
    period = now - timedelta(days=1), now + timedelta(days=1)
    builder = x509.CertificateBuilder(
        issuer_name, subject, key.public_key(), x509.random_serial_number(), *period
    )
    for extension in (
        x509.KeyUsage(True, *[False] * 4, not issuer, *[False] * 3),
        x509.SubjectAlternativeName([x509.DNSName(name)]),
        x509.SubjectKeyIdentifier.from_public_key(key.public_key()),
        x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()),
    )[not has_key_usage :]:
        builder = builder.add_extension(extension, critical=False)
    builder = builder.add_extension(x509.BasicConstraints(not issuer, None), critical=True)
    pem = serialization.Encoding.PEM
    text = builder.sign(issuer_key, hashes.SHA256()).public_bytes(pem)
    secret = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    path.write_bytes(text + secret if issuer else text)
    return subject, key


#: Whether a value of NO_PROXY covers a server. Every client that reads it must agree.
EXCEPTIONS = [
    ("https://truc.example.vn", "*", True),
    ("https://truc.example.vn", "other.vn, example.vn", True),
    ("https://truc.example.vn", ".EXAMPLE.vn", True),
    ("https://truc.example.vn", "*.example.vn", True),
    ("https://example.vn", ".example.vn", True),
    ("https://truc.example.vn", "truc.example.vn:443", True),
    ("https://truc.example.vn:8443", "truc.example.vn:443", False),
    ("https://truc.example.vn", "ample.vn", False),
    ("https://truc.example.vn", ",.,", False),
    ("https://192.0.2.7", "192.0.2.7", True),
    ("https://192.0.2.7", "example.vn 192.0.2.0/29", True),
    ("https://192.0.2.8", "192.0.2.0/29", False),
    ("https://192.0.2.7", "2.7,192.0.2.0/99,2001:db8::/32", False),
    ("https://[2001:db8::7]", "2001:db8::/32", True),
    ("https://[2001:db8::7]:8443", "[2001:db8::7]:8443", True),
    ("https://localhost", "example.vn", True),
    ("https://127.0.0.1", "example.vn", True),
]
