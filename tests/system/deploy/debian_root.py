"""A minimal Debian system in a folder, as the base of virtual machines and container images."""

from __future__ import annotations

import fcntl
import os
import re
import shutil
import subprocess
from pathlib import Path

SUITES = ("bookworm", "trixie")
#: Kept between runs, because it takes minutes to build. Delete it to get newer packages.
CACHE = Path(os.environ.get("AXIS_DEPLOY_CACHE", "/var/tmp/axis-deploy"))
PACKAGES = ("ca-certificates", "python3", "python3-venv")


def find_mirror() -> str | None:
    """Return the Debian mirror that this machine uses, if it has one."""
    lists = [Path("/etc/apt/sources.list"), *Path("/etc/apt/sources.list.d").glob("*")]
    text = "\n".join(path.read_text() for path in lists if path.is_file())
    found = re.search(r"^(?:URIs:|deb) .*?(https?://\S+/debian)/?(?: |$)", text, re.MULTILINE)
    return found[1] if found else None


def get_base_root(suite: str = SUITES[0], packages: tuple[str, ...] = PACKAGES) -> Path:
    """Return the folder of a minimal Debian system. Copy it before changing it."""
    root = CACHE / "-".join((suite, *packages))
    done = CACHE / f"{root.name}.done"
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists():
            shutil.rmtree(root, ignore_errors=True)
            options = ["--variant=minbase", f"--include={','.join(packages)}"]
            mirror = filter(None, [find_mirror()])
            subprocess.run(["debootstrap", *options, suite, root, *mirror], check=True)
            done.touch()
    return root
