"""A mailbox poll does not wait while the gateway loads a large change of the directory."""

import threading
from datetime import UTC, datetime

from adapters.gateway import offices
from axis.services.offices.changes import import_offices


async def test_the_previous_directory_serves_while_a_change_is_loading(sqlite_engine, monkeypatch):
    cache, may_load = offices.GatewayDirectoryCache(sqlite_engine), threading.Event()
    assert (await cache.get_recent()).directory.version == 0
    data, reload = b"code,name,level\nG22,A,central", offices.reload_offices
    import_offices(sqlite_engine, data, source="list", by="test", now=datetime.now(UTC))
    monkeypatch.setattr(offices, "reload_offices", lambda *args: may_load.wait() and reload(*args))
    cache.expire()
    try:
        assert (await cache.get_recent()).directory.version == 0
    finally:
        may_load.set()
    assert cache.current().directory.version == (await cache.get_recent()).directory.version == 1
