"""Large attachments are streamed, never held in memory."""

from __future__ import annotations

import pytest

from adapters.tools.bench.attachments import run_attachment_bench


@pytest.mark.slow
def test_an_attachment_of_200_mb_costs_less_than_64_mb_of_memory() -> None:
    row = run_attachment_bench(200)
    assert row["bytes"] == 200 * 1024 * 1024
    assert row["peak_over_idle_mib"] < 64
