"""The Debian packages and Python wheels that the installation guide needs without a network."""

from __future__ import annotations

import fcntl
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from axis.store.engine import get_head_revision
from tests.support.paths import CHECKOUT
from tests.support.project import committed
from tests.system.deploy.debian_root import CACHE, get_base_root

NSPAWN = ("systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--timezone=off")
_NETWORK_VARIABLES = re.compile(r"(?i)(https?|no)_proxy|PIP_\w+|SSL_CERT_FILE")
#: Every Debian server has the first packages, but a minimal system does not.
_PREPARE_SERVER = """
echo force-unsafe-io > /etc/dpkg/dpkg.cfg.d/unsafe-io
apt-get update -q
apt-get install -y -q --no-install-recommends systemd systemd-sysv dbus procps tzdata netbase
apt-get clean
apt-get satisfy -y -q --download-only "$1"
"""
_BUILD_WHEELS = """
python3 -m venv /tmp/venv
cd /mnt/source
/tmp/venv/bin/pip wheel -q --use-pep517 -c constraints.txt -w /mnt/wheels setuptools .
rm /mnt/wheels/axis-*.whl
"""
#: The next version's migration fails halfway while the database has a table named "obstacle".
_MIGRATION = """\
from alembic import op

revision = "9999_next"
down_revision = "{head}"


def upgrade():
    op.execute("alter table delivery add column note text")
    op.execute("create table obstacle (id integer)")
"""


def get_server_root(suite: str) -> Path:
    """Return an empty Debian server, whose apt cache has the packages that the guides install."""
    page = (CHECKOUT / "docs" / "operate" / "from-source.md").read_text("utf-8")
    control = (CHECKOUT / "deploy" / "debian" / "control").read_text("utf-8")
    (names,) = re.findall(r"^# apt-get install (.*)$", page, re.MULTILINE)
    needs = [*re.findall(r"^(?:Depends|Recommends): (.*)$", control, re.MULTILINE), *names.split()]

    def build(root: Path) -> None:
        subprocess.run(["cp", "-a", get_base_root(suite, ("ca-certificates",)), root], check=True)
        run_online(root, [], _PREPARE_SERVER, ", ".join(needs))

    return get_cached(f"server-{suite}", f"{needs}{_PREPARE_SERVER}".encode(), build)


def build_package(
    source: Path, output: Path, revision: str, python: str | Path = sys.executable
) -> Path:
    """Build the Debian package of a source tree, and return its file."""
    variables = {"PYTHON": str(python), "WHEELS": str(CACHE / "wheels"), "REVISION": revision}
    subprocess.run([source / "deploy/debian/build", output], env=os.environ | variables, check=True)
    (package,) = output.glob(f"axis_*-{revision}_*.deb")
    return package


def build_earlier_package(commit: str, source: Path, output: Path) -> None:
    """Export an earlier release, and build its package with the Python that it was made for."""
    export_revision(commit, source)

    def install(venv: Path) -> None:
        subprocess.run(["/usr/bin/python3", "-m", "venv", venv], check=True)
        pip = venv / "bin/pip", "install", "-q", "-c", "constraints.txt"
        with tempfile.TemporaryDirectory() as folder:  # pip leaves its build folder in the source
            export_revision(commit, copy := Path(folder, "source"))
            subprocess.run([*pip, "setuptools", "wheel", ".[docs]"], cwd=copy, check=True)

    venv = get_cached(f"python-{commit}", commit.encode(), install)
    build_package(source, output, "0", venv / "bin/python")


def build_next_package(output: Path) -> None:
    """Build revision 2 of the working tree's package, which has a further migration."""
    copy_source(source := output / "source")
    migration = _MIGRATION.format(head=get_head_revision())
    (source / "migrations/versions/9999_next.py").write_text(migration)
    build_package(source, output, "2")
    shutil.rmtree(source)


def get_wheels(tree: Path, name: str) -> Path:
    """Return a folder with the wheels of a source tree's dependencies, for Debian 12's Python."""

    def build(wheels: Path) -> None:
        root, source = wheels / "root", wheels / "source"
        wheels.mkdir()
        shutil.copytree(tree, source, symlinks=True)
        subprocess.run(["cp", "-a", get_base_root(), root], check=True)
        binds = [f"--bind={source}:/mnt/source", f"--bind={wheels}:/mnt/wheels"]
        run_online(root, binds, _BUILD_WHEELS)
        shutil.rmtree(root)
        shutil.rmtree(source)

    inputs = b"".join((tree / n).read_bytes() for n in ("constraints.txt", "pyproject.toml"))
    return get_cached(f"systemd-wheels-{name}", inputs, build)


def copy_source(target: Path) -> None:
    """Copy the files of the working tree that Git tracks."""
    for path in committed():
        (copy := target / path.relative_to(CHECKOUT)).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, copy, follow_symlinks=False)


def export_revision(revision: str, target: Path) -> None:
    """Copy the source of a commit."""
    target.mkdir(parents=True)
    archive = subprocess.run(["git", "archive", revision], cwd=CHECKOUT, stdout=-1, check=True)
    subprocess.run(["tar", "-x", "-C", target], input=archive.stdout, check=True)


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


def get_cached(name: str, inputs: bytes, build: Callable[[Path], None]) -> Path:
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


def run_online(root: Path, options: list[str], script: str, *arguments: str) -> None:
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
