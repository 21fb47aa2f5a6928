"""Remove costs that every test would repeat, without changing their results."""

import gettext
import os
import socketserver
import sys
from contextlib import contextmanager
from functools import cache, partial
from types import SimpleNamespace

import httpx._transports.default
import pytest
import sqlalchemy as sa
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from pyhanko.sign.signers import pdf_cms
from pyhanko.sign.timestamps import dummy_client

from axis.services.attachments.inspection.pdf_process import CPU_LIMIT_S, PdfReaderProcess
from tests.support.rsa_keys import generate_rsa_key

_COMPILED = sa.util.LRUCache(20_000)


class _SharedStatements:
    """A cache of compiled SQL for all engines. The first item of a key is an engine's dialect."""

    def get(self, key):
        return _COMPILED.get((type(key[0]), *key[1:]))

    def __setitem__(self, key, compiled):
        _COMPILED[(type(key[0]), *key[1:])] = compiled


@contextmanager
def _share_pdf_reader(patch):
    """Pass the idle child of a closed PDF reader to the next reader with the usual limits."""
    start, close = PdfReaderProcess._start, PdfReaderProcess.close
    spare, python = PdfReaderProcess(), sys.executable

    def is_usual(reader):
        return (reader._cpu_s, sys.executable) == (CPU_LIMIT_S, python)

    def take_spare(reader):
        with spare._lock:
            if is_usual(reader) and spare._child and spare._child.poll() is None:
                reader._child, spare._child = spare._child, None
                return reader._child
        return start(reader)

    def keep_spare(reader):
        with reader._lock, spare._lock:
            if is_usual(reader) and reader._child:
                spare._stop()
                spare._child, reader._child = reader._child, None
        close(reader)

    patch.setattr(PdfReaderProcess, "_start", take_spare)
    patch.setattr(PdfReaderProcess, "close", keep_spare)
    yield
    close(spare)


def _cache_catalogue_search(patch):
    """gettext searches the disk for each text that it translates."""
    find = gettext.find
    search = cache(lambda _variables, *arguments: find(*arguments))

    def find_cached(domain, localedir=None, languages=None, all=False):  # noqa: A002
        variables = tuple(map(os.environ.get, ("LANGUAGE", "LC_ALL", "LC_MESSAGES", "LANG")))
        return search(variables, domain, localedir, languages and tuple(languages), all)

    patch.setattr(gettext, "find", find_cached)


def _skip_rsa_work(patch):
    """Generate keys from known primes, and spare pyHanko a check of the key for each signature."""
    load = partial(serialization.load_der_private_key, unsafe_skip_rsa_key_validation=True)
    unchecked = SimpleNamespace(**vars(serialization) | {"load_der_private_key": load})
    patch.setattr(pdf_cms, "serialization", unchecked)
    patch.setattr(dummy_client, "serialization", unchecked)
    patch.setattr(rsa, "generate_private_key", generate_rsa_key)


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

    with pytest.MonkeyPatch.context() as patch, _share_pdf_reader(patch):
        _skip_rsa_work(patch)
        _cache_catalogue_search(patch)
        patch.setattr(sa.Engine, "_compiled_cache", statements, raising=False)
        patch.setattr(httpx._transports.default, "create_ssl_context", get_context)
        patch.setattr(socketserver.BaseServer.serve_forever, "__defaults__", (0.02,))
        yield
