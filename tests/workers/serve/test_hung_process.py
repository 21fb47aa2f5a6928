"""The supervisor replaces a frozen process, and stores the reason."""

import os
import signal
import threading
from datetime import UTC, datetime

import pytest

from axis.services.installation.process_failures import list_failures
from axis.settings import DatabaseSettings, Settings
from axis.store.engine import transaction
from axis.workers.serve.supervise import ProcessSupervisor
from tests.support.mailbox import wait_for


def rest(_settings):
    threading.Event().wait()


@pytest.mark.slow
def test_only_a_frozen_process_is_replaced(sqlite_engine, tmp_path):
    def list_causes():
        with transaction(sqlite_engine) as connection:
            return [f.facts["cause_code"] for f in list_failures(connection, datetime.now(UTC))]

    settings = Settings(home=str(tmp_path), database=DatabaseSettings(url=str(sqlite_engine.url)))
    supervisor = ProcessSupervisor(settings, {"idle": rest, "frozen": rest}, is_reporting=True)
    supervisor.start()
    before, stop = supervisor.process_ids(), threading.Event()
    os.kill(before["frozen"], signal.SIGSTOP)
    (watch := threading.Thread(target=supervisor.watch, args=[stop])).start()
    try:
        wait_for(lambda: list_causes() == ["process.hung"], 240)
        wait_for(lambda: supervisor.process_ids().get("frozen") not in (None, before["frozen"]))
        assert supervisor.process_ids()["idle"] == before["idle"]
    finally:
        stop.set()
        watch.join()
        supervisor.stop()
