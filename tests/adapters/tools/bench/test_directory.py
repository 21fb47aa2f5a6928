"""``axis bench directory`` returns its figures."""

from __future__ import annotations

from adapters.tools.bench.directory import run_directory_bench


def test_a_small_directory_is_measured() -> None:
    figures = run_directory_bench({"offices": 1500})
    assert figures["offices"] == 1500
    assert figures["database"] == "sqlite"
    assert len(figures) > 5
