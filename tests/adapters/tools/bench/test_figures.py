"""Flattening, comparing, validating and showing the figures of all measurements."""

from __future__ import annotations

from typing import Any

import pytest
from lxml import html

from adapters.tools.bench.differences import compare_results, flatten_results, parse_results
from adapters.tools.bench.page import render_results_page
from adapters.tools.bench.percentiles import compute_percentiles_ms
from adapters.tools.bench.validity import find_result_problems
from axis.errors import AxisError

FIGURES: dict[str, Any] = {
    "bench": "doors",
    "docs_per_s": 80.0,
    "lost": 0,
    "peak_mib": {"relay-0": 90.5, "<gateway>": 130.0},
    "trips": [
        {"connections": 1, "trips_per_s": 17.0, "submit": {"p50_ms": 51.0}},
        {"connections": 16, "trips_per_s": 65.0, "submit": {"p50_ms": 240.0}},
    ],
    "runs": [79.0, 80.0],
    "machine": {"cores": 2, "processor": "<Xeon>"},
    "series": [{"name": "memory", "unit": "MiB", "at": [0, 1], "lines": {"a": [1, 2]}}],
    "wrong": [],
}
WORDS = dict.fromkeys(("wrong", "machine", "figures", "figure", "before", "now", "change"), "w")


def test_every_figure_has_one_name_and_rows_are_named_by_their_first_field() -> None:
    assert flatten_results(FIGURES) == {
        "docs_per_s": 80.0,
        "lost": 0,
        "peak_mib.relay-0": 90.5,
        "peak_mib.<gateway>": 130.0,
        "trips.connections=1.trips_per_s": 17.0,
        "trips.connections=1.submit.p50_ms": 51.0,
        "trips.connections=16.trips_per_s": 65.0,
        "trips.connections=16.submit.p50_ms": 240.0,
        "runs": "79.0, 80.0",
    }


def test_two_runs_are_compared_figure_by_figure() -> None:
    before = {**FIGURES, "docs_per_s": 64.0, "peak_mib": {}, "lost": 0}
    compared = {
        difference.figure: difference.change for difference in compare_results(before, FIGURES)
    }
    assert compared["docs_per_s"] == "+25.0 %"
    assert compared["lost"] == ""
    assert "peak_mib.relay-0" not in compared
    assert "runs" not in compared


@pytest.mark.parametrize("content", [b"", b"[1]", b"\xff", b'{"bench": "relay"}', b"{}"])
def test_content_that_is_no_run_of_the_same_bench_is_refused(content: bytes) -> None:
    with pytest.raises(AxisError, match=r"^bench\.figures-unreadable:") as caught:
        parse_results(content, bench="doors", source="old.json")
    assert caught.value.code == "bench.figures-unreadable"


def test_the_page_has_charts_and_starts_with_the_warnings() -> None:
    figures = {**FIGURES, "wrong": ["lost: 3 <documents>"]}
    compared = compare_results({**FIGURES, "docs_per_s": 64.0}, figures)
    page = html.fromstring(
        render_results_page(figures, title="axis bench doors", words=WORDS, compared=compared)
    )
    first = page.xpath("//body/*")[1]
    assert "lost: 3 <documents>" in first.text_content()
    assert len(page.xpath("//svg[.//polyline]")) == 1
    assert len(page.xpath("//svg[.//rect]")) == 1
    assert "<gateway>" in page.text_content()
    assert "+25.0 %" in page.text_content()
    assert not page.xpath("//script | //link | //img")


def test_a_run_with_losses_or_an_idle_machine_is_invalid() -> None:
    good = {"lost": 0, "duplicated": 0, "refused": 0, "seconds": 9.0, "busy_share": 0.9}
    assert find_result_problems(good, demands_load=True) == []
    for name in ("lost", "duplicated", "refused"):
        assert find_result_problems({**good, name: 2}, demands_load=False) == [f"{name}: 2"]
    idle = {**good, "busy_share": 0.5}
    assert len(find_result_problems(idle, demands_load=True)) == 1
    assert find_result_problems(idle, demands_load=False) == []
    assert find_result_problems({**idle, "seconds": 0.5}, demands_load=True) == []


def test_percentiles_are_in_milliseconds() -> None:
    assert compute_percentiles_ms([0.001 * number for number in range(101)]) == {
        "p50_ms": 50.0,
        "p99_ms": 99.0,
    }
    assert compute_percentiles_ms([1.0]) == {}
