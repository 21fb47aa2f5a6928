"""Only a safe body store is opened; others are refused with a reason."""

from __future__ import annotations

import hashlib
import socket
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from msgspec import structs

from axis.errors import AxisError
from axis.sections import BodiesSettings
from axis.settings import Settings
from axis.store.bodies import DiskBodyStore, open_configured_body_store
from axis.store.bodies.errors import BodyStoreFullError
from axis.store.bodies.opening import check_bucket_safety

TIMEOUT_S = 0.5


def installation(home: Path, **bodies: object) -> Settings:
    (home / "credentials").write_text(
        "[default]\naws_access_key_id = a\naws_secret_access_key = b\n"
    )
    own = {"url": "s3://axis", "credentials": "credentials"} | bodies
    return Settings(home=str(home), bodies=BodiesSettings(**own))  # type: ignore[arg-type]


@contextmanager
def running(handler: type[BaseHTTPRequestHandler]) -> Iterator[str]:
    """Run a local HTTP server and yield its URL."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"http://127.0.0.1:{server.server_address[1]}"
    finally:
        server.shutdown()
        server.server_close()


@contextmanager
def forgetful_service() -> Iterator[str]:
    """A service that ignores the conditions of writes, and accepts every one."""

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_PUT(self) -> None:
            self.rfile.read(int(self.headers["content-length"] or 0))
            self.send_response(200)
            self.send_header("etag", '"0"')
            self.send_header("content-length", "0")
            self.end_headers()

        do_DELETE = do_PUT  # noqa: N815  the name that the library calls

        def log_message(self, format: str, *args: object) -> None:  # noqa: A002
            pass

    with running(Handler) as url:
        yield url


@contextmanager
def slow_service(pieces: list[bytes]) -> Iterator[str]:
    """A service that sends one object slowly in pieces, and does not support ranges."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("etag", '"1"')
            self.send_header("last-modified", "Mon, 02 Mar 2026 01:00:00 GMT")
            self.send_header("content-length", str(sum(map(len, pieces))))
            self.end_headers()
            for piece in pieces:
                self.wfile.write(piece)
                time.sleep(TIMEOUT_S / 10)

        def log_message(self, format: str, *args: object) -> None:  # noqa: A002
            pass

    with running(Handler) as url:
        yield url


def test_without_a_url_bodies_stand_in_the_folder(tmp_path: Path) -> None:
    settings = Settings(home=str(tmp_path))
    check_bucket_safety(settings)
    store = open_configured_body_store(settings)
    assert isinstance(store, DiskBodyStore)
    assert store.root == tmp_path / "bodies"


def test_a_real_store_passes(in_bucket: Settings) -> None:
    check_bucket_safety(in_bucket)


def test_a_store_that_forgets_conditions_is_refused(tmp_path: Path) -> None:
    pytest.importorskip("obstore")
    with forgetful_service() as endpoint:
        with pytest.raises(AxisError, match=r"^body\.store-unsafe:") as caught:
            check_bucket_safety(installation(tmp_path, endpoint=endpoint))
        assert caught.value.code == "body.store-unsafe"


def test_bodies_do_not_travel_in_the_clear(tmp_path: Path) -> None:
    with pytest.raises(AxisError, match=r"^body\.store-unsafe:"):
        check_bucket_safety(installation(tmp_path, endpoint="http://storage.example"))


@pytest.mark.parametrize("listening", [False, True], ids=["refuses", "says nothing"])
@pytest.mark.system
def test_a_store_that_is_away_is_an_outage(tmp_path: Path, listening: bool) -> None:
    pytest.importorskip("obstore")
    with socket.socket() as service:
        service.bind(("127.0.0.1", 0))
        if listening:
            service.listen()
        endpoint = f"http://127.0.0.1:{service.getsockname()[1]}"
        store = open_configured_body_store(
            installation(tmp_path, endpoint=endpoint, timeout_s=TIMEOUT_S)
        )
        for ask in (lambda: store.put(b"x"), lambda: store.read(bytes(32))):
            with pytest.raises(BodyStoreFullError) as caught:
                ask()
            assert caught.value.code == "body.store-unavailable"


@pytest.mark.system
def test_a_body_may_take_much_longer_than_the_service_may_be_silent(tmp_path: Path) -> None:
    """Each piece arrives in time, but all together take longer than the retries of a request."""
    pytest.importorskip("obstore")
    pieces = [bytes([number]) * 1000 for number in range(60)]
    with slow_service(pieces) as endpoint:
        store = open_configured_body_store(
            installation(tmp_path, endpoint=endpoint, timeout_s=TIMEOUT_S)
        )
        body = b"".join(pieces)
        assert b"".join(store.stream(hashlib.sha256(body).digest())) == body


def test_every_write_asks_for_the_configured_encryption(tmp_path: Path) -> None:
    pytest.importorskip("obstore")
    seen = set()

    class Handler(BaseHTTPRequestHandler):
        def do_PUT(self) -> None:
            self.rfile.read(int(self.headers["content-length"]))
            name = "x-amz-server-side-encryption"
            seen.add((self.headers[name], self.headers[f"{name}-aws-kms-key-id"]))
            self.send_error(403)

        def do_HEAD(self) -> None:
            self.send_error(404)

    with running(Handler) as endpoint:
        settings = installation(tmp_path, endpoint=endpoint, encryption="aws:kms", kms_key_id="k1")
        with pytest.raises(AxisError):
            open_configured_body_store(settings).put(b"x")
    assert seen == {("aws:kms", "k1")}


def test_a_bucket_that_is_not_there_is_an_outage(in_bucket: Settings) -> None:
    bodies = structs.replace(in_bucket.bodies, url="s3://nobody-made-this")
    store = open_configured_body_store(structs.replace(in_bucket, bodies=bodies))
    with pytest.raises(BodyStoreFullError):
        store.check_available()
    with pytest.raises(BodyStoreFullError):
        store.put(b"x")


@pytest.mark.parametrize(
    "wrong",
    [
        {"url": "file:///bodies"},
        {"url": "s3://"},
        {"endpoint": "storage.example"},
        {"credentials": "absent"},
        {"credentials": "empty"},
        {"ca": "absent"},
        {"kms_key_id": "without-encryption"},
    ],
)
def test_settings_that_name_no_store_are_refused(tmp_path: Path, wrong: dict[str, str]) -> None:
    pytest.importorskip("obstore")
    (tmp_path / "empty").touch()
    with pytest.raises(AxisError, match=r"^body\.store-settings:") as caught:
        open_configured_body_store(installation(tmp_path, **wrong))
    assert caught.value.code == "body.store-settings"
    assert next(iter(wrong)) in str(caught.value)


def test_a_library_that_is_not_there_is_named(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, "obstore.store", None)
    with pytest.raises(AxisError, match=r"^body\.store-absent:") as caught:
        open_configured_body_store(installation(tmp_path))
    assert caught.value.code == "body.store-absent"
