"""A province installs the released files, follows the manual, and gets through its first year.

``FIRST_YEAR_SEED`` selects the traffic. A stage that is run alone first runs the earlier ones.
"""

from __future__ import annotations

import os

import pytest

from tests.system.deploy.first_year import accounts, stages
from tests.system.deploy.first_year.opening import get_release, open_province

pytestmark = [
    pytest.mark.timeout(900, func_only=True),
    pytest.mark.filterwarnings("ignore:Session.login_data is deprecated"),
]
SEED = int(os.environ.get("FIRST_YEAR_SEED", "1"))
STAGES = (
    stages.install,
    stages.connect_client,
    stages.move_communes,
    stages.merge_communes,
    stages.renew_certificate,
    stages.lose_national_axis,
    stages.fill_disk,
    stages.fill_backup_disk,
    stages.hang_backup_share,
    stages.replace_administrator,
    stages.change_key,
    stages.restore_last_night,
    stages.upgrade,
    stages.pass_new_year,
    stages.renew_token,
)


@pytest.fixture(scope="module")
def province(tmp_path_factory):
    with open_province(tmp_path_factory.mktemp("year"), SEED) as opened:
        yield opened


@pytest.fixture
def earlier_stages(province, request):
    stage = request.getfixturevalue("stage") if "stage" in request.fixturenames else None
    for earlier in STAGES[: STAGES.index(stage) if stage else None]:
        province.live_through(earlier)


@pytest.mark.timeout(3600)
def test_the_release_and_its_successor_are_built():
    """The files are cached, so this test can run ahead of the year."""
    for folder in (release := get_release(), release / "next"):
        assert len([*folder.glob("axis_*.deb"), *folder.glob("axis-agent-*.exe")]) == 2


@pytest.mark.usefixtures("earlier_stages")
@pytest.mark.parametrize("stage", STAGES, ids=lambda stage: stage.__name__)
def test_every_letter_arrives_and_each_incident_has_one_alert(province, stage):
    province.live_through(stage)


@pytest.mark.usefixtures("earlier_stages")
def test_the_province_can_account_for_the_year(province):
    for name, usage in province.usage.items():
        print(name, usage)
    accounts.check_arrivals(province)
    accounts.check_evidence(province, SEED)
    accounts.check_witness(province)
    accounts.check_growth(province)
    accounts.check_audit_file(province)
