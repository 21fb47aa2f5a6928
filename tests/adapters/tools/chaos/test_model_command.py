"""``axis chaos model`` exits 0 if all invariants hold, else 1 with the history of events."""

import json

import pytest
from click.testing import CliRunner

from axis.services.packages import commit
from cli import axis


@pytest.mark.slow
def test_consecutive_seeds_that_keep_every_promise_exit_0():
    done = CliRunner().invoke(
        axis, ["chaos", "model", "--seed", "1", "--count", "2", "--length", "5"]
    )
    assert (done.exit_code, done.stdout) == (0, "")
    assert " 4 " in done.stderr, "two sequences for each seed"


@pytest.mark.slow
def test_a_walk_that_breaks_a_promise_exits_1_and_prints_its_history(monkeypatch):
    def dies(*_args, **_words):
        raise ValueError("a mistake of the relay")

    monkeypatch.setattr(commit, "_commit_once", dies)
    done = CliRunner().invoke(axis, ["chaos", "model", "--seed", "1", "--length", "8"])
    assert done.exit_code == 1
    report, link_report = map(json.loads, done.stdout.splitlines())
    assert (link_report["seed"], len(link_report["history"])) == (1, 1)
    assert report["promise"] == "Rest"
    assert report["seed"] == 1
    assert len(report["history"]) == 1
