"""A process that handles packages reuses its buffers instead of faulting in new pages."""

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
