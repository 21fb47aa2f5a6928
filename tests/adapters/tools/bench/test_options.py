"""Benchmarks refuse unusable options before they start any server."""

import pytest
from click.testing import CliRunner

from cli import axis


@pytest.mark.parametrize("name", ["fanout", "growth", "http", "portal", "relay", "search"])
def test_a_benchmark_needs_at_least_one_document(name):
    result = CliRunner().invoke(axis, ["bench", name, "--docs", "0"])
    assert result.exit_code == 2
    assert "--docs" in result.output
