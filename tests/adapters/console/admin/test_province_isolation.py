"""Whatever forms a province submits, nothing changes for others and nothing leaks to it.

``ISOLATION_SEEDS=100-200`` runs more sequences.
"""

import os

import pytest

from adapters.console.admin.catalogue import ADMIN_FORMS
from axis.trust.effects import ChangeEffect
from tests.support import two_provinces as two
from tests.support.random_admin import RandomUser

FIRST, LAST = map(int, os.environ.get("ISOLATION_SEEDS", "1-2").split("-"))
STEPS = 4 * len(ADMIN_FORMS)


@pytest.fixture(scope="module")
def untouched(two_provinces, tmp_path_factory):
    return two.observe(two_provinces.copy(tmp_path_factory.mktemp("untouched")))


def run_sequence(two_provinces, untouched, home, seed):
    """Return the user, and every difference or leak that its forms have caused."""
    country = two_provinces.copy(home)
    user = RandomUser(country, seed)
    for form in user.random.sample(ADMIN_FORMS * 4, STEPS):
        user.submit(form)
    leaks, seen = two.list_leaks(country), two.observe(country)
    country.engine.dispose()
    changed = [
        (key, untouched.get(key), seen.get(key))
        for key in seen | untouched
        if seen.get(key) != untouched.get(key)
    ]
    return user, [*leaks, *changed]


def test_the_observer_sees_working_offices(untouched):
    assert untouched["sends", 0] == untouched["sends", 50] == ["accepted", "accepted"]
    assert untouched["logs in"] == 200
    assert untouched["dossiers", 0, two.DIVIDED] == untouched["dossiers", 0, "H14.2"] == ["sys-b"]
    for days, address, systems in (
        (0, "BO", {"vpcp"}),
        (0, two.MOVED, {"sys-b"}),
        (0, two.DIVIDED, {"sys-b"}),
        (50, two.LEAVING, {None}),
        (50, "H14.5", set()),
        (50, two.BORDER_GROUP, {"sys-b"}),
        (0, two.LINKED, {"vdxp"}),
    ):
        _, routes = untouched["receives", days, address]
        assert {system for system, _ in routes.values()} == systems, address


@pytest.mark.slow_after(1)
@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
@pytest.mark.system
def test_no_sequence_of_forms_affects_others(two_provinces, untouched, tmp_path, seed):
    user, violations = run_sequence(two_provinces, untouched, tmp_path, seed)
    assert not violations, "\n".join(map(str, (*violations, *user.log)))
    assert len(user.done) >= 8, user.done


@pytest.mark.slow
def test_the_observer_notices_a_missing_guard(two_provinces, untouched, tmp_path, monkeypatch):
    monkeypatch.setattr(ChangeEffect, "require_within", lambda *_: None)
    assert run_sequence(two_provinces, untouched, tmp_path, 1)[1]
