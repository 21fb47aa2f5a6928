"""An export needs room only beside its output, and says when there is none."""

import shutil
import subprocess
import sys
import tempfile

import pytest

from tests.support.audit_files import WHY
from tests.support.paths import CHECKOUT

MOUNT = 'mount -t tmpfs -o size=$0 tmpfs "$1" && d=$1 && shift && { "$@"; echo $?; ls -A "$d"; }'


@pytest.mark.parametrize("words", [("a.zip",), ("folder", "--format", "xlsx")])
def test_an_export_does_not_use_the_systems_temporary_folder(history, monkeypatch, words):
    (unusable := history.folder / "tmp").touch()
    history.sign()
    monkeypatch.setattr(tempfile, "tempdir", str(unusable))
    assert history.export(*words).exists()


# The disk fills while the rows, the sheets and the finished workbook are written.
@pytest.mark.root
@pytest.mark.parametrize("size", ["100k", "500k", "700k"])
def test_a_full_disk_gives_a_clear_error_and_leaves_nothing(history, size):
    (disk := history.folder / "disk").mkdir()
    mount = ["unshare", "--mount", "sh", "-c", MOUNT, size, str(disk)]
    if not shutil.which("unshare") or subprocess.run([*mount, "true"], check=False).returncode:
        pytest.skip("needs the right to mount a file system")
    history.run("ledger", "key")  # it writes the settings
    config = history.world.axis.settings.path("axis.toml")
    command = [sys.executable, "-m", "cli", "--config", config, "audit", "export", disk / "a.zip"]
    done = subprocess.run(
        [*mount, *command, *WHY], cwd=CHECKOUT, capture_output=True, text=True, check=False
    )
    assert (done.stdout, done.stderr.partition(":")[0]) == ("1\n", "file.unreadable"), done.stderr
    assert len(done.stderr.splitlines()) == 2
