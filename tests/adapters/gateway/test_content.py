"""Downloads share one verified copy of a file."""

from __future__ import annotations

import asyncio
import hashlib
import random

import pytest

from adapters.gateway import content
from axis.errors import AxisError
from axis.store.bodies import DiskBodyStore


@pytest.fixture
def bodies(tmp_path):
    return DiskBodyStore(tmp_path)


async def download(cache, body, first=0, end=None):
    digest = hashlib.sha256(body).digest()
    await cache.verify(digest, len(body))
    return b"".join([piece async for piece in cache.stream(digest, first, end or len(body))])


@pytest.mark.parametrize("size", [5000, 1_000_000, content.MAX_CACHED_FILE_BYTES + 1])
async def test_a_file_is_verified_once_and_again_when_it_changes(bodies, size, monkeypatch):
    chance, reads = random.Random(size), []
    body, cache = chance.randbytes(size), content.ContentCache(bodies, asyncio.to_thread)
    bodies.put(body)
    for name in ("read", "check"):
        read = getattr(DiskBodyStore, name)
        monkeypatch.setattr(
            DiskBodyStore, name, lambda *args, read=read: reads.append(1) or read(*args)
        )
    ranges = [sorted(chance.sample(range(size), 2)) for _ in range(8)]
    found = await asyncio.gather(*(download(cache, body, *each) for each in ranges))
    assert found == [body[first:end] for first, end in ranges]
    assert await download(cache, body) == body
    assert len(reads) == 1

    path = bodies.get_local_path(hashlib.sha256(body).digest())
    path.chmod(0o600)
    with path.open("r+b") as file:
        file.write(bytes([body[0] ^ 1]))
    with pytest.raises(AxisError) as raised:
        await download(cache, body)
    assert raised.value.code == "body.corrupt"


async def test_a_download_continues_after_its_file_has_left_the_cache(bodies, monkeypatch):
    monkeypatch.setattr(content, "MAX_CACHE_BYTES", 500_000)
    first, second = (random.Random(seed).randbytes(400_000) for seed in (1, 2))
    cache, digest = content.ContentCache(bodies, asyncio.to_thread), hashlib.sha256(first).digest()
    bodies.put(first)
    bodies.put(second)
    await cache.verify(digest, len(first))
    pieces = cache.stream(digest, 0, len(first))
    start = await anext(pieces)
    assert await download(cache, second) == second
    assert start + b"".join([piece async for piece in pieces]) == first


async def test_a_download_is_cut_short_if_its_file_changes(bodies):
    body, cache = (
        bytes(content.MAX_CACHED_FILE_BYTES + 1),
        content.ContentCache(bodies, asyncio.to_thread),
    )
    digest = bodies.put(body).digest
    await cache.verify(digest, len(body))
    pieces = cache.stream(digest, 0, len(body))
    start = await anext(pieces)
    bodies.get_local_path(digest).touch()
    assert len(start) + sum([len(piece) async for piece in pieces]) < len(body)
