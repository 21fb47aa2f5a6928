"""Disks of a guest that a test can fill, and a backup share that it can make hang."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.mailbox import wait_for


@contextmanager
def mount_disk(folder: Path) -> Iterator[Path]:
    script = (
        "mkdir $0; truncate -s 4G $0.img; mkfs.ext4 -q $0.img; mount -o loop $0.img $0; rm $0.img"
    )
    subprocess.run(["sh", "-ec", script, folder], check=True)
    try:
        yield folder
    finally:
        subprocess.run(["umount", folder], check=True)


@contextmanager
def mount_share(remote: Path, folder: Path) -> Iterator[subprocess.Popen]:
    """Yield the process that serves ``remote`` at ``folder``. While it is stopped, calls hang."""
    folder.mkdir()
    with subprocess.Popen(["bindfs", "-f", remote, folder]) as server:
        try:
            wait_for(folder.is_mount, 60)
            yield server
        finally:
            server.terminate()
