"""Podman with its own storage, and the images that the container tests need."""

from __future__ import annotations

import os
import resource
import shlex
import subprocess
import sys
from pathlib import Path

from tests.support.paths import CHECKOUT
from tests.system.deploy.debian_root import CACHE, get_base_root

FOLDER = CACHE / "podman"
#: A script that runs Podman with the tests' storage and configuration.
PODMAN = FOLDER / "bin" / "podman"
STAND_INS = Path(__file__).with_name("stand_ins")
BASE_IMAGE = "localhost/debian"
COMPOSE_REQUIREMENT = "podman-compose==1.5.0"
#: Variables and files that let pip in a build reach the same package sources as the host.
_PIP_VARIABLES = ("PIP_INDEX_URL", "PIP_CERT", "PIP_DEFAULT_TIMEOUT", "SSL_CERT_FILE")
_PIP_FILES = ("/etc/pip.conf", os.environ.get("PIP_CERT"), os.environ.get("SSL_CERT_FILE"))


def run(
    *words: str | Path, stdin: str = "", check: bool = True, cwd: Path | None = None
) -> subprocess.CompletedProcess[str]:
    """Run a program. With ``check``, fail with its output unless it exits with 0."""
    done = subprocess.run(words, input=stdin, capture_output=True, text=True, check=False, cwd=cwd)
    assert not (check and done.returncode), f"{words}\n{done.stdout[-6000:]}\n{done.stderr[-6000:]}"
    return done


def podman(*words: str | Path, stdin: str = "") -> str:
    """Run Podman and return its standard output."""
    return run(PODMAN, *words, stdin=stdin).stdout.strip()


def configure_podman() -> None:
    """Write the configuration, which also suits machines without systemd or cgroups v2."""
    PODMAN.parent.mkdir(parents=True, exist_ok=True)
    limits = {"nofile": resource.RLIMIT_NOFILE, "nproc": resource.RLIMIT_NPROC}
    hard = {name: resource.getrlimit(limit)[1] for name, limit in limits.items()}
    ulimits = [f"{name}={min(n, 16384)}:{min(n, 16384)}" for name, n in hard.items() if n > 0]
    (FOLDER / "containers.conf").write_text(
        f"[containers]\ndefault_ulimits = {ulimits}\nlog_driver = 'k8s-file'\n"
        "[engine]\nruntime = 'runc'\ncgroup_manager = 'cgroupfs'\nevents_logger = 'file'\n"
        f"lock_type = 'file'\ntmp_dir = '/run/axis-deploy/libpod'\n"
        f"[network]\nnetwork_backend = 'netavark'\nnetwork_config_dir = '{FOLDER}/networks'\n"
    )
    (FOLDER / "storage.conf").write_text(
        f"[storage]\ndriver = 'overlay'\ngraphroot = '{FOLDER}/storage'\n"
        "runroot = '/run/axis-deploy/storage'\n"
    )
    folder = shlex.quote(str(FOLDER))
    PODMAN.write_text(
        f"#!/bin/sh\nexport CONTAINERS_CONF={folder}/containers.conf\n"
        "export DISABLE_HC_SYSTEMD=true\n"  # the tests run the health checks themselves
        f'export CONTAINERS_STORAGE_CONF={folder}/storage.conf\nexec /usr/bin/podman "$@"\n'
    )
    PODMAN.chmod(0o755)


def import_base_image() -> None:
    """Import the Debian root as an image, unless an earlier run has done so."""
    if run(PODMAN, "image", "exists", BASE_IMAGE, check=False).returncode == 0:
        return
    archive = FOLDER / "base.tar"
    paths = [Path(name) for name in _PIP_FILES if name]
    paths += [p for p in Path("/etc/apt/apt.conf.d").glob("*") if b"Acquire::" in p.read_bytes()]
    files = sorted({f".{path}" for path in paths if path.is_file()})
    variables = {name: os.environ[name] for name in _PIP_VARIABLES if name in os.environ}
    variables["PATH"] = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
    try:
        replaced = [f"--exclude={name}" for name in files]
        run("tar", "-cf", archive, "--exclude=*.deb", *replaced, "-C", get_base_root(), ".")
        run("tar", "-rhf", archive, "-C", "/", *files)
        podman(
            "import", *(f"--change=ENV {k}={v}" for k, v in variables.items()), archive, BASE_IMAGE
        )
    finally:
        archive.unlink(missing_ok=True)


def remove_containers() -> None:
    """Remove everything from the tests' storage except the images."""
    podman("pod", "rm", "--all", "--force", "--time=0")
    podman("rm", "--all", "--force", "--time=0")
    podman("volume", "rm", "--all", "--force")
    podman("secret", "rm", "--all")
    podman("network", "prune", "--force")


def build_axis_image(*tags: str) -> None:
    """Build the shipped Containerfile on the Debian root."""
    file = CHECKOUT / "deploy" / "Containerfile"
    before = podman("images", "--quiet", "--no-trunc", tags[0]).split()
    options = [f"--build-arg=BASE={BASE_IMAGE}", f"--file={file}", *(f"--tag={t}" for t in tags)]
    _build(*options, CHECKOUT)
    # Every change of the source would otherwise leave a large image in the cache.
    for image in set(before) - set(podman("images", "--quiet", "--no-trunc", tags[0]).split()):
        podman("rmi", "--force", image)


def build_stand_in(target: str, tag: str) -> None:
    """Build the stand-in ``postgres`` or ``rabbitmq`` under the name of the official image."""
    _build(f"--target={target}", f"--tag={tag}", STAND_INS)


def install_compose() -> Path:
    """Install podman-compose into its own environment, and return the program."""
    environment = FOLDER / COMPOSE_REQUIREMENT
    program = environment / "bin" / "podman-compose"
    if not program.exists():
        run(sys.executable, "-m", "venv", environment)
        run(environment / "bin" / "pip", "install", "-q", COMPOSE_REQUIREMENT)
    return program


def _build(*options: str | Path) -> None:
    podman("build", "--layers", "--force-rm", "--pull-never", "--network=host", *options)
