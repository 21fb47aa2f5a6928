"""Processes reuse their freed memory instead of faulting in new pages or growing."""

import platform
import subprocess
import sys

import pytest

HANDLE_PACKAGES = """
import resource, sys
from axis.workers.memory import keep_freed_buffers

if sys.argv[1] == "keep":
    keep_freed_buffers()
before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
for _ in range(100):
    copies = [b"x" * 300_000 for _ in range(8)]
    del copies
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""


def count_page_faults(mode):
    return int(subprocess.check_output([sys.executable, "-c", HANDLE_PACKAGES, mode]))


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="needs the GNU C library")
def test_freed_buffers_are_reused():
    assert count_page_faults("keep") * 10 < count_page_faults("default")


MOVE_TASK = """
import contextlib, re, sys, threading
from pathlib import Path

def read_rss_kib():
    return int(re.search(r"RssAnon:[^0-9]+([0-9]+)", Path("/proc/self/status").read_text())[1])

def work(done):
    body = b"x" * 3_000_000
    pages = [b"x" * 4000 for _ in range(500)]
    kept.append(b"x" * 4000)
    del body, pages
    done.set()
    threading.Event().wait()

if sys.argv[1] == "scheduler":
    from axis.errors import AxisError
    from axis.settings import Settings
    from axis.workers.scheduler.process import run_scheduler

    with contextlib.suppress(AxisError):  # it has no keys, so it ends after its preparations
        run_scheduler(Settings(home=sys.argv[2]))
kept, sizes = [], []
for _ in range(8):
    threading.Thread(target=work, args=[done := threading.Event()], daemon=True).start()
    done.wait()
    sizes.append(read_rss_kib())
print(sizes[-1] - sizes[0])
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="needs the GNU C library")
def test_the_scheduler_does_not_grow_when_a_task_moves_between_threads(tmp_path):
    default, scheduler = (
        int(subprocess.check_output([sys.executable, "-c", MOVE_TASK, mode, tmp_path]))
        for mode in ("default", "scheduler")
    )
    assert scheduler * 10 < default
