"""An agent tells the axis its version and its last backup when it polls its mailbox."""

import threading
from datetime import UTC, datetime, timedelta

import httpx
import pytest

from adapters.agent import daily_backup, get_agent_version
from adapters.gateway import calls
from axis.services.systems.calls import list_agent_reports
from tests.adapters.agent.commands import call
from tests.support.agent import open_office
from tests.support.documents import H41
from tests.support.mailbox import wait_for


@pytest.mark.rabbitmq
def test_a_running_receiver_reports_each_new_backup(monkeypatch, request, tmp_path):
    monkeypatch.setattr(calls, "FLUSH_INTERVAL_S", 0.05)
    world = request.getfixturevalue("world")
    office = open_office(tmp_path / "xa", world, H41, "nghean", backup_folder=str(tmp_path))
    agent, yesterday = office.agent, datetime.now(UTC) - timedelta(days=1)

    def wait_for_report(system_id, matches):
        def is_reported():
            reports = list_agent_reports(world.axis.engine)
            return any(key[0] == system_id and matches(r) for key, (_, r) in reports.items())

        wait_for(is_reported)

    with agent.open_receiver() as receiver, agent.open_spool() as spool:
        receiver.run_once(wait_s=0)
        wait_for_report("nghean", lambda r: (r.version, r.backup_at) == (get_agent_version(), None))
        daily_backup.back_up_if_due(agent, spool, yesterday, threading.Event())
        receiver.run_once(wait_s=0)
        wait_for_report("nghean", lambda r: r.backup_at == yesterday)
        call(None, "agent", "backup", str(tmp_path / "a.zip"), "--folder", str(office.home))
        receiver.run_once(wait_s=0)
        wait_for_report("nghean", lambda r: r.backup_at > yesterday)

    headers = {"authorization": f"Bearer {world.tokens['khac']}", "axis-agent-version": "1.0.0"}
    response = httpx.get(
        f"{world.url}/v1/mailbox", headers=headers | {"axis-agent-backup": "<" * 4000}
    )
    assert response.status_code == 200
    wait_for_report("khac", lambda r: (r.version, r.backup_at) == ("1.0.0", None))
