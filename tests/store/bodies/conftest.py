"""Fixtures for both kinds of body store: a folder, and a private S3 server."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from uuid import uuid4

import pytest

from adapters.tools.servers.swift import PrivateSwift
from axis.operations.embedded.errors import NoSwiftError
from axis.sections import BodiesSettings
from axis.settings import Settings
from axis.store.bodies import BodyStore, open_configured_body_store


@pytest.fixture(scope="session")
def swift(tmp_path_factory: pytest.TempPathFactory) -> Iterator[PrivateSwift]:
    """An S3 server with the bucket ``axis``; skips the test if none is installed."""
    pytest.importorskip("obstore", reason="the extra s3 is not installed")
    server = PrivateSwift(tmp_path_factory.mktemp("swift"), disposable=True)
    try:
        server.start()
    except NoSwiftError as error:
        pytest.skip(f"{error}: the test extra provides one")
    try:
        server.create_bucket("axis")
        yield server
    finally:
        server.remove()


@pytest.fixture
def in_bucket(swift: PrivateSwift, tmp_path: Path) -> Settings:
    """Settings of an installation that stores bodies under its own prefix in the bucket."""
    swift.write_credentials(tmp_path / "credentials")
    return Settings(
        home=str(tmp_path),
        bodies=BodiesSettings(
            url=f"s3://axis/{uuid4().hex}/", endpoint=swift.url, credentials="credentials"
        ),
    )


@pytest.fixture(params=["disk", "s3"])
def bodies(request: pytest.FixtureRequest, tmp_path: Path) -> BodyStore:
    """A body store; every test that uses it runs on both kinds."""
    if request.param == "disk":
        return open_configured_body_store(Settings(home=str(tmp_path)))
    return open_configured_body_store(request.getfixturevalue("in_bucket"))


@pytest.fixture
def damage(request: pytest.FixtureRequest) -> Callable[[BodyStore, bytes, bytes], None]:
    """A function that changes the stored bytes of a body, without using the store."""

    def change(bodies: BodyStore, digest: bytes, instead: bytes) -> None:
        if hasattr(bodies, "get_path"):
            bodies.get_path(digest).write_bytes(instead)
            return
        import obstore

        from axis.store.bodies.s3 import S3BodyStore, build_object_key

        assert isinstance(bodies, S3BodyStore)
        obstore.put(bodies.store, build_object_key(digest), instead)

    return change
