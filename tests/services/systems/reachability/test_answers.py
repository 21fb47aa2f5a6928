"""The client library and the agent answer connection checks by themselves, and nobody sees them."""

from __future__ import annotations

import json
import time
from datetime import UTC, datetime
from pathlib import Path

import httpx
import sqlalchemy as sa
from click.testing import CliRunner

from adapters.agent.spool import SpooledDelivery
from axis.directory.reach import CONNECTION_CHECK
from axis.services.systems.connection_checks import (
    check_all_connections,
    load_unanswered_checks,
    wait_for_check_responses,
)
from axis.store.engine import transaction
from axis.store.systems import list_last_requests
from axis.store.tables.access import SYSTEM_CALL
from axis.store.tables.base import METADATA
from cli import axis
from tests.support.agent import open_office
from tests.support.documents import H41
from tests.support.running_axis import Running


def rows(world: Running) -> dict[str, int]:
    """The number of rows in every table but that of the last calls."""
    with transaction(world.axis.engine) as connection:
        return {
            table.name: connection.scalar(sa.select(sa.func.count()).select_from(table)) or 0
            for table in METADATA.tables.values()
            if table.name not in (SYSTEM_CALL.name, "credential_use")
        }


def check(world: Running, *, systems: int = 1) -> None:
    """Wait until the gateway has written who answers checks, and send each of them one."""
    end = time.monotonic() + 20
    while check_all_connections(world.axis.engine, now=datetime.now(UTC)) < systems:
        assert time.monotonic() < end


def test_client_and_agent_answer_by_themselves_and_nobody_sees_it(
    prompt: None, world: Running, tmp_path: Path
) -> None:
    office = open_office(tmp_path / "nghean", world, H41, "nghean")
    engine = world.axis.engine
    before = rows(world)
    with world.client("vpcp") as client, office.agent.open_receiver() as receiver:
        assert list(client.mailbox(wait_s=0, forever=False)) == []
        receiver.run_once(wait_s=0)
        check(world, systems=2)
        for _ in wait_for_check_responses(engine, within_s=20):
            assert client.waiting().items == []
            receiver.run_once(wait_s=0)
    assert not load_unanswered_checks(engine)
    with transaction(engine) as connection:
        calls = list_last_requests(connection)
    assert calls["vpcp"].answered_at
    assert calls["nghean"].answered_at
    assert office.names("inbox") == []
    with office.agent.open_spool() as spool:
        assert spool.list_all(SpooledDelivery) == []
    assert rows(world) == before


def test_any_system_answers_by_one_call_and_gets_no_check_unless_it_says_so(
    prompt: None, world: Running
) -> None:
    headers = {"authorization": f"Bearer {world.tokens['khac']}"}
    with httpx.Client(base_url=world.url, headers=headers, trust_env=False, timeout=60) as http:
        taking = {"takes": CONNECTION_CHECK}
        assert http.get("/v1/mailbox", params=taking).json()["items"] == []
        check(world)
        end = time.monotonic() + 20
        while not (items := http.get("/v1/mailbox", params=taking).json()["items"]):
            assert time.monotonic() < end
        (item,) = items
        assert (item["kind"], item["size_bytes"]) == (CONNECTION_CHECK, 0)
        assert http.get("/v1/mailbox", params=taking).json()["items"] == []  # not again at once
        answer = http.post(f"/v1/deliveries/{item['delivery_id']}/confirm")
        assert answer.json()["state"] == "confirmed"
        for _ in wait_for_check_responses(world.axis.engine, within_s=20):
            pass
        assert reach_of_khac(world) == {"reached"}
        assert http.get("/v1/mailbox").json()["items"] == []
    end = time.monotonic() + 20
    while check_all_connections(world.axis.engine, now=datetime.now(UTC)):
        assert time.monotonic() < end, "a system that answers no checks gets one"


def reach_of_khac(world: Running) -> set[str]:
    """What the command says about the offices of a system."""
    url = world.axis.engine.url.render_as_string(hide_password=False)
    env = {"AXIS_HOME": world.axis.settings.home, "AXIS_DATABASE_URL": url, "LANG": "C"}
    words = ["reach", "--system", "khac", "--json"]
    result = CliRunner().invoke(axis, words, env=env)
    assert result.exit_code == 0, (result.output, result.exception)
    return {json.loads(line)["state"] for line in result.stdout.splitlines()}
