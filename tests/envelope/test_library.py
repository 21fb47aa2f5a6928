"""Packages keep their fields and files in the Government's EdXML102 library and its imitation."""

from __future__ import annotations

import pytest

from tests.support.rebuilding import mask_random_parts, rebuild


@pytest.mark.parametrize("name", ["signed", "unsigned", "no-place"])
def test_the_imitation_reproduces_recorded_output_of_the_library(shared, name: str):
    before, after = (shared / f"data/rebuilt/{name}.{end}.edxml" for end in ("before", "after"))
    assert mask_random_parts(rebuild(before.read_bytes())) == mask_random_parts(after.read_bytes())
