"""A header marks a submission as a repair, which leaves a recall in force."""

from __future__ import annotations

import httpx

from axis.envelope.values import BusinessType
from tests.adapters.agent.exchanges import build_change, sign, submit
from tests.support.documents import document
from tests.support.restorable_axis import RestorableAxis, world
from tests.support.running_axis import axis

__all__ = ["axis", "world"]


def test_only_a_plain_submission_reopens_a_recalled_delivery(world: RestorableAxis) -> None:
    letter = sign(world, document())
    for signed in letter, sign(world, build_change(BusinessType.RECALL)):
        submit(world, signed)

    def post(repair: str) -> dict:
        headers = {"Authorization": f"Bearer {world.tokens['vpcp']}", "Axis-Repair": repair}
        headers |= {"Content-Type": "application/xml", "Prefer": "wait=20"}
        return httpx.post(f"{world.url}/v1/packages", content=letter, headers=headers).json()

    assert post("yes")["code"] == "http.header"
    assert post("true")["recipient_states"] == {"recalled": 1}
    assert "recalled" not in post("false")["recipient_states"]
