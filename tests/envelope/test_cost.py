"""Memory use of the largest package, and validation in several threads."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from axis.envelope.diagnosis import diagnose_package
from axis.envelope.errors import EnvelopeError
from axis.envelope.package import parse_package
from tests.envelope.hostile import HOSTILE
from tests.envelope.make_bad import SCHEMA
from tests.envelope.measure import peak_in_a_fresh_process
from tests.support.cpu_time import QUICK, assert_bounded_cost
from tests.support.edxml import document, document_bytes

pytestmark = pytest.mark.system


@pytest.mark.skipif(not Path("/proc/self/status").exists(), reason="needs Linux's /proc")
def test_a_package_of_50_mb_takes_less_than_four_times_its_size(tmp_path: Path):
    size_mb, peak_mb = peak_in_a_fresh_process(50_000_000, tmp_path)
    assert size_mb > 47
    assert size_mb < peak_mb < 4 * size_mb


def test_threads_see_only_their_own_faults():
    """lxml stores validation errors on the schema object, so each thread has its own schemas."""
    bad = {name: (code, make()) for name, (code, make) in SCHEMA.items()}
    good = document_bytes()

    def examine(name: str) -> tuple[str, str]:
        assert parse_package(good).envelope == document()
        with pytest.raises(EnvelopeError) as caught:
            parse_package(bad[name][1])
        return name, caught.value.code

    switch = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    try:
        with ThreadPoolExecutor(8) as pool:
            for name, code in pool.map(examine, list(bad) * 5):
                assert code == bad[name][0]
    finally:
        sys.setswitchinterval(switch)


@pytest.mark.parametrize("name", HOSTILE)
@pytest.mark.slow
def test_the_worst_packages_have_a_bounded_cost(name: str):
    body = HOSTILE[name]()
    for work in (parse_package, diagnose_package):

        def examine(work: Callable[[bytes], object] = work) -> None:
            with contextlib.suppress(EnvelopeError):
                work(body)

        assert_bounded_cost(examine, max_ratio=3 * QUICK)
