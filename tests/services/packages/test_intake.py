"""A package is stored whole, whether it is buffered or streamed, and in bounded memory."""

import hashlib
import random
import tracemalloc

import pytest

from axis.services.packages.intake import MAX_BUFFERED_BYTES

pytestmark = pytest.mark.system


@pytest.mark.parametrize(
    "size", [MAX_BUFFERED_BYTES, MAX_BUFFERED_BYTES + 1, 10 * MAX_BUFFERED_BYTES]
)
async def test_a_package_is_stored_whole_in_bounded_memory(axis_on_postgresql, size):
    body = random.Random(size).randbytes(size)
    tracemalloc.start()
    try:
        ticket = await axis_on_postgresql.submit(body, system="vpcp")
        _, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert ticket.digest == hashlib.sha256(body).digest()
    assert axis_on_postgresql.bodies.read(ticket.digest) == body
    assert peak < 3 * MAX_BUFFERED_BYTES


@pytest.mark.parametrize("size", [MAX_BUFFERED_BYTES, 2 * MAX_BUFFERED_BYTES])
async def test_a_package_over_the_limit_is_hashed_but_not_stored(axis_on_postgresql, size):
    body = random.Random(size).randbytes(size)
    ticket = await axis_on_postgresql.submit(body, system="vpcp", max_bytes=size - 1)
    assert (ticket.digest, ticket.size_bytes) == (hashlib.sha256(body).digest(), size)
    assert not axis_on_postgresql.bodies.has(ticket.digest)
