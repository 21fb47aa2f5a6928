"""A package is stored whole, whether it is buffered or streamed, and in bounded memory."""

import asyncio
import hashlib
import random

import pytest

from axis.services.packages.intake import MAX_BUFFERED_BYTES
from tests.support.memory import measure_peak_bytes

pytestmark = pytest.mark.system


@pytest.mark.parametrize(
    "size", [MAX_BUFFERED_BYTES, MAX_BUFFERED_BYTES + 1, 10 * MAX_BUFFERED_BYTES]
)
async def test_a_package_is_stored_whole_in_bounded_memory(axis_on_postgresql, size):
    bodies = [random.Random(size + run).randbytes(size) for run in range(2)]
    loop, tickets = asyncio.get_running_loop(), []

    def submit():
        submission = axis_on_postgresql.submit(bodies[len(tickets)], system="vpcp")
        tickets.append(asyncio.run_coroutine_threadsafe(submission, loop).result())

    assert await asyncio.to_thread(measure_peak_bytes, submit) < 3 * MAX_BUFFERED_BYTES
    for body, ticket in zip(bodies, tickets, strict=True):
        assert ticket.digest == hashlib.sha256(body).digest()
        assert axis_on_postgresql.bodies.read(ticket.digest) == body


@pytest.mark.parametrize("size", [MAX_BUFFERED_BYTES, 2 * MAX_BUFFERED_BYTES])
async def test_a_package_over_the_limit_is_hashed_but_not_stored(axis_on_postgresql, size):
    body = random.Random(size).randbytes(size)
    ticket = await axis_on_postgresql.submit(body, system="vpcp", max_bytes=size - 1)
    assert (ticket.digest, ticket.size_bytes) == (hashlib.sha256(body).digest(), size)
    assert not axis_on_postgresql.bodies.has(ticket.digest)
