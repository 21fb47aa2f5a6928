"""``./run release`` runs each check once, and reports only what has passed on the present code.

The checks are stand-ins here, because the real ones take hours.
"""

from __future__ import annotations

import os
import shutil
import signal
import subprocess

import pytest

from tests.support.mailbox import wait_for
from tests.support.paths import CHECKOUT

pytestmark = pytest.mark.skipif(not shutil.which("git"), reason="Git is not installed")

#: Records its call, and then behaves as the variables say.
CHECK = """#!/bin/sh
echo "$(cat code) $*$PYTEST_ADDOPTS$TEST_SHARD" >>"$CALLS"
echo "1 failed, 13 passed, 2 skipped in 0.50s"
echo "$SKIPS"
case "$*" in
*"$LINGER"*) (trap 'sleep 0.5; rm "$CALLS.pid"; exit' TERM
    touch "$CALLS.pid"; while :; do sleep 0.1; done) ;;
*"$HANG"*) echo $$ >"$CALLS.new" && mv "$CALLS.new" "$CALLS.pid" && exec sleep 300 ;;
*"$FAIL"*) exit 1 ;;
esac
"""


class Project:
    def __init__(self, folder):
        self.checkout, self.calls = folder / "Trục liên thông", folder / "calls"
        for name in (".ci", "tests/system/deploy", "../bin"):
            (self.checkout / name).mkdir(parents=True)
        shutil.copy(CHECKOUT / ".ci/release", self.checkout / ".ci")
        for name, text in (("run", CHECK), ("../bin/id", "#!/bin/sh\necho 0")):
            (self.checkout / name).write_text(text)
            (self.checkout / name).chmod(0o755)
        for name in ("test_one.py", "test_two.py"):
            (self.checkout / "tests/system/deploy" / name).touch()
        (self.checkout / ".gitignore").write_text("/var/\n")
        self.variables = {"PATH": f"{folder}/bin:{os.environ['PATH']}", "CALLS": str(self.calls)}
        self.variables |= dict.fromkeys(["HANG", "FAIL", "LINGER"], "nothing")
        self.git("init")
        self.commit("first")

    def git(self, *words):
        words = ["git", "-c", "user.name=a", "-c", "user.email=a@example.vn", *words]
        subprocess.run(words, cwd=self.checkout, env=self.variables, check=True)

    def commit(self, code):
        (self.checkout / "code").write_text(code)
        self.git("add", ".")
        self.git("commit", "--allow-empty", "-m", code)

    def start(self, *words, **variables):
        self.calls.write_text("")
        words = [self.checkout / ".ci/release", *words]
        return subprocess.Popen(
            words,
            env=self.variables | variables,
            stdout=subprocess.PIPE,
            text=True,
            # Under nohup, the script would inherit an ignored SIGHUP, which it cannot trap.
            preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL),  # noqa: PLW1509
        )

    def run(self, *words, **variables):
        """Return the exit code, the results of the stages that have one, and the checks' calls."""
        with self.start(*words, **variables) as process:
            rows = [line.split() for line in process.stdout][1:]
        results = {row[0]: row[1] for row in rows if len(row) == 6 and row[1] != "-"}
        return process.returncode, results, self.calls.read_text().splitlines()


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_a_failed_stage_stops_no_other_and_only_it_is_repeated(project):
    code, results, calls = project.run("deploy", FAIL="test_one")
    assert (code, results, len(calls)) == (1, {"deploy-one": "failed", "deploy-two": "passed"}, 2)
    code, results, calls = project.run("deploy")
    assert (code, set(results.values())) == (0, {"passed"})
    assert calls == ["first test --deploy tests/system/deploy/test_one.py"]
    assert project.run("--status") == (1, results, [])  # the other stages have not run
    assert project.run("--again", "deploy-two", FAIL="test_two")[1]["deploy-two"] == "failed"


def test_a_result_holds_only_for_the_files_that_were_checked(project):
    passed = {"search-link": "passed"}
    project.run("search-link")
    project.commit("first")
    assert project.run("search-link") == (0, passed, [])
    (project.checkout / "code").write_text("uncommitted")
    code, _, (call,) = project.run("--again", "search-link")
    assert (code, call.split()[0]) == (1, "first")
    project.commit("second")
    assert project.run("--status", "search-link") == (1, {"search-link": "outdated"}, [])
    code, results, (call,) = project.run("search-link")
    assert (code, results, call.split()[0]) == (0, passed, "second")


def test_a_text_that_awaits_a_translator_stops_a_release(project):
    entry = 'msgid "Send"\nmsgstr "Gửi"\n'
    for mark, result in (("#, fuzzy, python-format\n", "failed"), ("", "passed")):
        (project.checkout / "axis.po").write_text(mark + entry, encoding="utf-8")
        project.commit(result)
        assert project.run("translations")[1] == {"translations": result}


def test_the_seed_is_kept_after_a_fix(project):
    (before,) = project.run("search-random", FAIL="--seed")[2]
    project.commit("fixed")
    assert project.run("search-random")[2] == [before.replace("first", "fixed")]
    assert before.partition("--seed")[2].split()[0].isdecimal()


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGHUP, signal.SIGKILL])
def test_an_interrupted_run_continues_with_the_unfinished_stage(project, how):
    with project.start("deploy", HANG="test_two") as process:
        wait_for((record := project.calls.with_suffix(".pid")).exists)
        assert project.run("deploy")[0] == 3
        process.send_signal(how)
    if how == signal.SIGKILL:
        assert project.run("deploy")[0] == 3  # the stage is still running
        os.kill(int(record.read_text()), how)
        subprocess.run(["flock", project.checkout / "var/release/lock", "true"], check=True)
    else:
        with pytest.raises(ProcessLookupError):
            os.kill(int(record.read_text()), 0)
    assert project.run("--status")[1] == {"deploy-one": "passed", "deploy-two": "unfinished"}
    code, _, calls = project.run("deploy")
    assert (code, calls) == (0, ["first test --deploy tests/system/deploy/test_two.py"])


def test_an_interrupted_run_waits_for_all_processes_of_its_stage(project):
    with project.start("deploy-one", LINGER="test_one") as process:
        wait_for((running := project.calls.with_suffix(".pid")).exists)
        process.terminate()
    assert (process.returncode, running.exists()) == (130, False)


def test_a_stage_that_lacked_external_data_has_not_passed(project):
    line = "skipped 5: needs the external test data data/pkits; see tests/external-data.md"
    assert project.run("deploy-one", SKIPS=line)[:2] == (1, {"deploy-one": "partial"})
    assert project.run("deploy-one")[:2] == (0, {"deploy-one": "passed"})


def test_neither_a_variable_nor_an_uncommitted_edit_can_narrow_a_check(project):
    calls = project.run("deploy-one", PYTEST_ADDOPTS="-kx", TEST_SHARD="1/9")[2]
    assert calls == ["first test --deploy tests/system/deploy/test_one.py"]
    script = project.checkout / ".ci/release"
    script.write_text(script.read_text().replace("--depth 4", "--depth 1"))
    project.git("update-index", "--assume-unchanged", ".ci/release")
    assert project.run("search-all") == (3, {}, [])


def test_the_table_counts_the_passed_and_the_skipped_tests(project):
    with project.start("deploy-one") as process:
        (row,) = (line.split() for line in process.stdout if line.startswith("deploy-one"))
    assert row[-2:] == ["13", "2"]


def test_an_unknown_stage_is_refused_before_anything_runs(project):
    assert project.run("deploy", "dep") == (2, {}, [])
