"""Each supporting service fails in three ways, and the axis behaves as the manual's table says."""

from __future__ import annotations

import re
import time
from collections import Counter
from contextlib import ExitStack
from itertools import chain, product

import pytest

from tests.support.paths import CHECKOUT
from tests.support.running_axis import axis
from tests.system.faults.supporting_services import SupportedAxis

__all__ = ["axis"]

_PAGE = (CHECKOUT / "docs/reference/monitoring.md").read_text("utf-8")
_ROW = r"(?m)^\| (.+) \| (Still delivered|Delayed) \|.*`(\S+)` \|$"
#: For each service: whether local documents flow, and the code of its alert.
TABLE = {
    name: (documents == "Still delivered", code)
    for name, documents, code in re.findall(_ROW, _PAGE)
}
#: An alert takes minutes with the shipped settings, so independent services fail together.
GROUPS = {
    "ledger": ("Backup share", "Mail server", "Witness", "Timestamp authority"),
    "outside": ("Alert webhook", "Revocation server", "National axis (VDXP)", "Portal"),
    "scanner": ("Virus scanner",),
    "proxy": ("Outgoing proxy",),
}
PATIENCE_S = 300


def test_the_groups_cover_the_table():
    assert sorted(chain(*GROUPS.values())) == sorted(TABLE)


@pytest.mark.slow
@pytest.mark.timeout(1500)
@pytest.mark.parametrize(
    ("group", "failure"), list(product(GROUPS, ["hanging", "refusing", "absent"]))
)
def test_an_outage_sends_one_alert_and_ends_by_itself(axis, group, failure):
    def wait_until(condition) -> None:
        while not condition():
            assert time.monotonic() < since + PATIENCE_S, province.list_alarms()
            time.sleep(3)

    def switch(mode: str) -> None:
        for name, service in province.services.items():
            service.switch(mode if name in GROUPS[group] else "working")

    flows, codes = zip(*(TABLE[name] for name in GROUPS[group]), strict=True)
    with ExitStack() as stack:
        province = SupportedAxis(axis, stack, has_proxy=group == "proxy")
        switch("absent" if failure == "absent" else "working")
        province.start()
        switch(failure)
        since = time.monotonic()
        province.send()
        raised = Counter(product(["raised"], codes))
        wait_until(lambda: any(each >= raised for each in province.count_notifications()))
        print(f"the alerts came after {time.monotonic() - since:.0f} s")
        since = time.monotonic()
        province.send()
        wait_until(lambda: province.have_documents_arrived() == all(flows))
        assert province.does_console_answer()

        switch("working")
        since = time.monotonic()
        expected = Counter(product(["raised", "over"], codes))
        wait_until(lambda: all(each >= expected for each in province.count_notifications()))
        wait_until(lambda: province.have_documents_arrived() and province.have_dossiers_arrived())
        wait_until(lambda: not province.list_alarms())
        assert province.count_notifications() == (expected, expected)
