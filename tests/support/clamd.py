"""ClamAV's daemon with a single signature."""

import shutil
import socket
import subprocess
import time
from contextlib import contextmanager

import pytest

from axis.services.attachments.inspection.scanner_samples import build_samples

PROGRAM = shutil.which("clamd") or shutil.which("clamd", path="/usr/sbin")


@contextmanager
def running_clamd(folder, options=""):
    """Run the daemon with a signature for the standard test file, and yield it and its address."""
    if PROGRAM is None:
        pytest.skip("needs clamd from clamav-daemon")
    address = str(folder / "socket")
    for name in ("db", "tmp"):
        (folder / name).mkdir()
    (folder / "db/test.ndb").write_text(f"Test:0:*:{build_samples()['plain'].hex()}\n")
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
