"""The lists in agent.toml are split and checked like those of the axis."""

from adapters.agent.doctor import run_agent_checks
from tests.support.agent import open_office
from tests.support.documents import H41


def test_lists_are_split_and_an_address_that_cannot_apply_is_reported(world, tmp_path):
    lists = {"former": ("H41.98, H41.99",), "crl_urls": ("htp:/ca.crl",)}
    office = open_office(tmp_path / "office", world, H41, "nghean", **lists)
    assert office.agent.settings.former == ("H41.98", "H41.99")
    codes = {each.check: each.codes for each in run_agent_checks(office.home)}
    assert codes["settings"] == ("agent.list-entry",)
