"""``axis bench scale``: results agree with measurements, and the page with the results."""

from __future__ import annotations

import json

import pytest
from click.testing import CliRunner

from adapters.tools.bench.scale import (
    NATIONAL_MONTHLY_PACKAGES,
    TrafficVolume,
    compare_with_measurements,
    estimate_resources,
    estimate_utilisation,
    find_bottleneck,
    render_capacity_tables,
)
from cli import axis
from tests.support.paths import CHECKOUT


def test_calculated_values_agree_with_measurements() -> None:
    for name, says, measured in compare_with_measurements():
        assert 0.75 < says / measured < 1.25, name


def test_a_hundred_times_the_traffic_needs_a_hundred_times_the_resources() -> None:
    nation, hundredfold = (
        estimate_resources(TrafficVolume(per_month=NATIONAL_MONTHLY_PACKAGES * times))
        for times in (1, 100)
    )
    for name in ("entries_per_year", "bodies_tb_per_year", "network_mb_per_s_busy"):
        assert hundredfold[name] == pytest.approx(100 * nation[name])
    assert (
        hundredfold["queues"] == nation["queues"]
    )  # depends on the number of systems, not on the traffic
    assert hundredfold["machines_axis"] >= nation["machines_axis"] >= 2


def test_the_first_limit_is_fully_used_at_the_maximum_load() -> None:
    name, most = find_bottleneck(TrafficVolume(per_month=NATIONAL_MONTHLY_PACKAGES))
    used = estimate_utilisation(TrafficVolume(per_month=most))
    assert used[name] == pytest.approx(1.0)
    assert max(used.values()) == used[name]


def test_the_page_has_the_calculated_tables() -> None:
    page = (CHECKOUT / "docs" / "reference" / "capacity.md").read_text()
    needs, limits_, *_ = render_capacity_tables().strip().split("\n\n")
    assert needs in page
    assert limits_ in page


def test_the_command_calculates_for_any_traffic() -> None:
    done = CliRunner().invoke(axis, ["bench", "scale", "--month", "1000000", "--json"])
    assert done.exit_code == 0, done.output
    assert json.loads(done.stdout)["packages_per_day"] == 32258
    assert "PostgreSQL" in CliRunner().invoke(axis, ["bench", "scale"]).output
