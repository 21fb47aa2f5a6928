"""Version 1.2.0 writes no statements, yet it can change a document that this version plans."""

import json
import os
import random
import subprocess
import sys
from datetime import timedelta

import pytest

from adapters.tools.chaos.search.explore import EVENT_SETS, replay_history
from adapters.tools.chaos.search.histories import History
from adapters.tools.chaos.search.papers import FILES, PAPERS
from adapters.tools.chaos.search.walks import choose_history
from axis.delivery.events import process_events
from axis.services.documents.events import load_documents, save_event
from axis.store.engine import transaction
from tests.adapters.tools.chaos.stored_axis import SEALER, StoredAxis
from tests.support.releases import unpack_source

#: It runs in the release's own source tree, and records each package that a line of input names.
RELAY = """
import json, sys
from datetime import datetime
from adapters.tools.chaos.search.papers import CODES, inspect_paper
from adapters.tools.chaos.search.scene import Scene
from axis.store.directory import load_directory
from axis.store.engine import open_engine, transaction
from tests.adapters.tools.chaos.stored_axis import StoredAxis

for line in sys.stdin:
    url, name, addressees, is_urgent, received_at, now = json.loads(line)
    scene, engine = object.__new__(Scene), open_engine(url)
    scene.axis, scene.now = StoredAxis(engine), datetime.fromisoformat(now)
    with transaction(engine) as connection:
        scene.axis.directory = load_directory(connection)
    scene._office_ids = {"S": scene._find_office(CODES["S"])}
    inspection = inspect_paper(name, addressees, is_urgent=is_urgent)
    refusal = scene._submit("S", name, inspection, datetime.fromisoformat(received_at))
    engine.dispose()
    print(json.dumps(refusal), flush=True)
"""
#: Version 1.2.0 has faults of its own after a merger, a late validation or a repeated removal.
EVENTS = [
    *(name for name in EVENT_SETS["all"] if name in PAPERS),
    *("resend letter", "resend revise", "resend extend", "resend add C", "resend recall A"),
    *("A takes", "B takes", "C takes", "A fetches", "A refuses", "A agrees", "A declines"),
]
SEEDS = [*range(10), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(10, 60))]


@pytest.fixture(scope="module")
def old_relay(tmp_path_factory):
    tree = unpack_source("ff58e70", tmp_path_factory.mktemp("release"))
    with subprocess.Popen(
        [sys.executable, "-c", RELAY],
        cwd=tree,
        env=os.environ | {"PYTHONPATH": str(tree)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        yield process


class MixedHistory(History):
    """The earlier release records the sender's packages for which ``is_old`` returns true."""

    def __init__(self, engine, relay, is_old):
        super().__init__(StoredAxis(engine))
        self._relay, self._is_old = relay, is_old

    def _submit(self, office, name, inspection, received_at, **others):
        if office != "S" or not self._is_old():
            return super()._submit(office, name, inspection, received_at, **others)
        url = self.axis.engine.url.render_as_string(hide_password=False)
        paper = name, self.diary.sent[name], self.is_urgent and name in FILES
        line = json.dumps([url, *paper, received_at.isoformat(), self.now.isoformat()])
        print(line, file=self._relay.stdin, flush=True)
        return json.loads(self._relay.stdout.readline())


@pytest.mark.parametrize("seed", SEEDS)
def test_both_versions_can_change_one_document(engine, old_relay, seed):
    chance, events = random.Random(seed), choose_history(EVENTS, 8, seed)
    history = MixedHistory(engine, old_relay, lambda: chance.random() < 0.5)
    assert replay_history(events, history) is None


@pytest.mark.parametrize("seed", SEEDS)
def test_the_conversion_sends_and_stops_nothing(sqlite_engine, old_relay, seed):
    history = MixedHistory(sqlite_engine, old_relay, lambda: True)
    events = choose_history([name for name in EVENTS if "agrees" not in name], 8, seed)
    for event in events:
        history.apply(event)
    before = history.axis.list_deliveries()
    with transaction(sqlite_engine) as connection:
        documents = load_documents(connection, SEALER, {d.package_id for d in before})
        process_events(documents, [], history.now + timedelta(minutes=1))
        save_event(connection, documents)
    with transaction(sqlite_engine) as connection:
        documents = load_documents(connection, SEALER, {d.package_id for d in before})
        documents.concerned.update(dict.fromkeys(documents.documents))
        process_events(documents, [], history.now + timedelta(minutes=2))
        save_event(connection, documents)
    states = {(d.id, d.state) for d in history.axis.list_deliveries()}
    assert states == {(d.id, d.state) for d in before}, events
