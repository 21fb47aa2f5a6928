"""ClamAV's daemon with a single signature."""

import shutil
import socket
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from axis.services.attachments.inspection.scanner_samples import build_samples

PROGRAM = shutil.which("clamd") or shutil.which("clamd", path="/usr/sbin")


@contextmanager
def open_clamd_folder():
    """Yield a new folder in /tmp, because Debian's AppArmor profile keeps clamd out of /var/tmp."""
    with TemporaryDirectory(prefix="axis-clamd-", dir="/tmp") as name:
        yield Path(name)


@pytest.fixture
def clamd_folder():
    with open_clamd_folder() as folder:
        yield folder


@contextmanager
def running_clamd(folder, options="", *, malware=None):
    """Yield a daemon that detects ``malware`` or the standard test file, and its address."""
    if PROGRAM is None:
        pytest.skip("needs clamd from clamav-daemon")
    address = str(folder / "socket")
    for name in ("db", "tmp"):
        (folder / name).mkdir(exist_ok=True)
    signature = (malware or build_samples()["plain"]).hex()
    (folder / "db/test.ndb").write_text(f"Test:0:*:{signature}\n")
    (folder / "clamd.conf").write_text(
        f"LocalSocket {address}\nDatabaseDirectory {folder}/db\nTemporaryDirectory {folder}/tmp\n"
        f"Foreground yes\n{options}"
    )
    words = [PROGRAM, "--config-file", folder / "clamd.conf"]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL) as process:
        try:
            with socket.socket(socket.AF_UNIX) as probe:
                while probe.connect_ex(address):
                    assert process.poll() is None
                    time.sleep(0.02)
            yield process, address
        finally:
            process.kill()
