"""Remove costs that libraries would repeat for every test, without changing their results."""

import socketserver
from functools import cache

import httpx._transports.default
import pytest
import sqlalchemy as sa

_COMPILED = sa.util.LRUCache(20_000)


class _SharedStatements:
    """A cache of compiled SQL for all engines. The first item of a key is an engine's dialect."""

    def get(self, key):
        return _COMPILED.get((type(key[0]), *key[1:]))

    def __setitem__(self, key, compiled):
        _COMPILED[(type(key[0]), *key[1:])] = compiled


@pytest.fixture(scope="session", autouse=True)
def shortcuts():
    """Compile each statement once, load the system's CAs once, and stop HTTP servers at once."""
    create_context = httpx._transports.default.create_ssl_context
    get_default_context = cache(create_context)
    statements = property(lambda _: _SharedStatements(), lambda *_: None)

    def get_context(verify, cert, trust_env):
        if verify is True and cert is None:
            return get_default_context()
        return create_context(verify=verify, cert=cert, trust_env=trust_env)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sa.Engine, "_compiled_cache", statements, raising=False)
        patch.setattr(httpx._transports.default, "create_ssl_context", get_context)
        patch.setattr(socketserver.BaseServer.serve_forever, "__defaults__", (0.02,))
        yield
