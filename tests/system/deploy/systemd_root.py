"""The Debian packages and Python wheels that the installation guide needs without a network."""

from __future__ import annotations

import fcntl
import hashlib
import os
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.paths import CHECKOUT
from tests.system.deploy.debian_root import CACHE, get_base_root

#: Every Debian server has these packages, but a minimal system does not.
SERVER_PACKAGES = ("systemd", "systemd-sysv", "dbus", "procps", "tzdata", "netbase")
NSPAWN = ("systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--timezone=off")
_NETWORK_VARIABLES = re.compile(r"(?i)(https?|no)_proxy|PIP_\w+|SSL_CERT_FILE")
_INSTALL_PACKAGES = r"""
printf '#!/bin/sh\nexit 101\n' > /usr/sbin/policy-rc.d  # do not start services
chmod +x /usr/sbin/policy-rc.d
echo force-unsafe-io > /etc/dpkg/dpkg.cfg.d/unsafe-io
apt-get update -q
apt-get install -y -q --no-install-recommends "$@"
apt-get clean
rm /usr/sbin/policy-rc.d
"""
_BUILD_WHEELS = """
python3 -m venv /tmp/venv
cd /mnt/source
/tmp/venv/bin/pip wheel -q --use-pep517 -c constraints.txt -w /mnt/wheels setuptools .
rm /mnt/wheels/axis-*.whl
"""


def get_server_root() -> Path:
    """Return a Debian system with systemd and the packages named in the installation guide."""
    page = (CHECKOUT / "docs" / "operate" / "install.md").read_text("utf-8")
    (names,) = re.findall(r"^# apt-get install (.*)$", page, re.MULTILINE)
    packages = sorted({*SERVER_PACKAGES, *names.split()})

    def build(root: Path) -> None:
        subprocess.run(["cp", "-a", get_base_root(), root], check=True)
        _run_online(root, [], _INSTALL_PACKAGES, *packages)

    return _get_cached("systemd-root", " ".join(packages).encode(), build)


def get_wheels() -> Path:
    """Return a folder with the wheels of the project's dependencies, for the guest's Python."""

    def build(wheels: Path) -> None:
        root, source = wheels / "root", wheels / "source"
        wheels.mkdir()
        copy_source(source)
        subprocess.run(["cp", "-a", get_base_root(), root], check=True)
        binds = [f"--bind={source}:/mnt/source", f"--bind={wheels}:/mnt/wheels"]
        _run_online(root, binds, _BUILD_WHEELS)
        shutil.rmtree(root)
        shutil.rmtree(source)

    inputs = b"".join((CHECKOUT / n).read_bytes() for n in ("constraints.txt", "pyproject.toml"))
    return _get_cached("systemd-wheels", inputs, build)


def copy_source(target: Path) -> None:
    """Copy the working tree without hidden and generated files."""
    ignored = shutil.ignore_patterns(".*", "var", "build", "__pycache__", "*.egg-info")
    shutil.copytree(CHECKOUT, target, ignore=ignored)


@contextmanager
def create_cgroup(name: str) -> Iterator[list[str]]:
    """Yield a command prefix that runs a program in a new control group.

    Two guests in one control group would manage each other's services.
    """
    if Path("/run/systemd/system").exists():
        yield ["systemd-run", "--quiet", "--scope", "--property=Delegate=yes"]
        return
    top, own = Path("/sys/fs/cgroup"), Path("/proc/self/cgroup").read_text()
    mounts = {"": top / "unified" if (top / "unified").exists() else top}
    mounts["name=systemd"] = top / "systemd"
    groups = [
        mounts[kind] / path / name
        for kind, path in re.findall(r"^\d+:(|name=systemd):/(.*)$", own, re.MULTILINE)
        if (mounts[kind] / "cgroup.procs").exists()
    ]
    try:
        for group in groups:
            group.mkdir()
        joins = "".join(f"echo $$ > '{group}/cgroup.procs'; " for group in groups)
        yield ["sh", "-ec", f'{joins}exec "$@"', "sh"]
    finally:
        for group in groups:
            for child, _, _ in os.walk(group, topdown=False):
                Path(child).rmdir()


def _get_cached(name: str, inputs: bytes, build: Callable[[Path], None]) -> Path:
    """Return a cached folder, after building it if it is missing or its inputs have changed."""
    folder, stamp = CACHE / name, CACHE / f"{name}.done"
    digest = hashlib.sha256(inputs).hexdigest()
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists() or stamp.read_text() != digest:
            stamp.unlink(missing_ok=True)
            shutil.rmtree(folder, ignore_errors=True)
            build(folder)
            stamp.write_text(digest)
    return folder


def _run_online(root: Path, options: list[str], script: str, *arguments: str) -> None:
    """Run a script in ``root`` with this machine's network, proxy, pip and CA settings."""
    variables = {k: v for k, v in os.environ.items() if _NETWORK_VARIABLES.fullmatch(k)}
    shared = [variables.get(name, "") for name in ("PIP_CERT", "SSL_CERT_FILE", "PIP_FIND_LINKS")]
    paths = {p for p in (*shared, "/etc/pip.conf", "/etc/hosts") if os.path.exists(p)}  # noqa: PTH110
    variables |= {"LANG": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}
    with create_cgroup(f"axis-build-{os.getpid()}") as in_cgroup:
        subprocess.run(
            [
                *(*in_cgroup, *NSPAWN, f"--directory={root}", "--as-pid2", "--pipe", *options),
                *(f"--bind-ro={path}" for path in sorted(paths)),
                *(f"--setenv={name}={value}" for name, value in variables.items()),
                *("sh", "-euc", script, "sh", *arguments),
            ],
            stdin=subprocess.DEVNULL,
            check=True,
        )
