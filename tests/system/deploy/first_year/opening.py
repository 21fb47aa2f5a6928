"""What exists before the first day: a release, an empty server, and the country's traffic."""

from __future__ import annotations

import ctypes
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import datetime
from pathlib import Path

import time_machine

from axis import VIETNAM_TIMEZONE
from tests.support.crl_server import Site
from tests.support.mail_server import Inbox, mail_server
from tests.support.national_axis import NationalAxis
from tests.support.paths import CHECKOUT
from tests.support.ports import free_port
from tests.support.project import committed
from tests.system.deploy.debian_root import CACHE
from tests.system.deploy.disks import mount_disk, mount_share
from tests.system.deploy.first_year.clock import SharedClock
from tests.system.deploy.first_year.offices import NAMES, Traffic
from tests.system.deploy.first_year.province import Province
from tests.system.deploy.systemd_guest import boot_guest
from tests.system.deploy.systemd_root import build_next_package, get_cached
from tests.system.deploy.windows_computer import build_installer

#: The documents, the database and the queues share one small disk. The backup is on a share.
_MOUNT_DISK = """\
for name in axis postgresql rabbitmq; do
    mkdir /mnt/disk/data/$name /var/lib/$name
    mount --bind /mnt/disk/data/$name /var/lib/$name
done
mkdir /mnt/disk/share/export /srv/backup
mount --bind /mnt/disk/share/export /srv/backup
"""
_ISSUE_TLS = """\
new="openssl req -x509 -newkey rsa:2048 -noenc -days 1500"
$new -subj /CN=CA -addext keyUsage=keyCertSign -keyout ca.key -out ca.pem
$new -subj /CN=localhost -CA ca.pem -CAkey ca.key -keyout server.key -out server.pem \\
    -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:false
cat server.pem server.key > mail.pem
"""


def get_release() -> Path:
    """Return the folder of ``./run dist``, with a later release and the installed Python client."""

    def build(folder: Path) -> None:
        variables = {"PYTHON": sys.executable, "WHEELS": str(CACHE / "wheels"), "REVISION": "1"}
        argv = ["deploy/dist/build", folder, "python"]
        subprocess.run(argv, cwd=CHECKOUT, env=os.environ | variables, check=True)
        build_next_package(folder / "next")
        build_installer(folder / "next", COMPRESSION="zlib", **variables | {"REVISION": "2"})
        subprocess.run([sys.executable, "-m", "venv", folder / "client"], check=True)
        wheel = next(folder.glob("axis_client-*.whl"))
        subprocess.run([folder / "client/bin/pip", "install", "-q", wheel], check=True)

    sources = [path for path in committed() if not path.is_relative_to(CHECKOUT / "tests")]
    return get_cached("release", b"".join(map(Path.read_bytes, sources)), build)


@contextmanager
def join_network(pid: int | str) -> Iterator[None]:
    """Move this thread, and all that it starts, into the network of a process."""
    with Path("/proc/thread-self/ns/net").open() as own, Path(f"/proc/{pid}/ns/net").open() as new:
        assert ctypes.CDLL(None).setns(new.fileno(), 0) == 0
        try:
            yield
        finally:
            assert ctypes.CDLL(None).setns(own.fileno(), 0) == 0


@contextmanager
def open_province(folder: Path, seed: int) -> Iterator[Province]:
    """Start in March of the next year, while all offices still use the national axis."""
    release, year = get_release(), datetime.now(VIETNAM_TIMEZONE).year + 1
    (folder / "tls").mkdir()
    subprocess.run(["sh", "-ec", _ISSUE_TLS], cwd=folder / "tls", check=True, capture_output=True)
    with ExitStack() as stack:
        enter = stack.enter_context
        (disks := folder / "disks").mkdir()
        enter(mount_disk(disks / "data"))
        share = enter(mount_share(enter(mount_disk(disks / "remote")), disks / "share"))
        guest = enter(boot_guest(packages=release, disk=disks))
        stack.callback(share.send_signal, signal.SIGCONT)
        guest.follow(_MOUNT_DISK)
        enter(join_network(guest.init_pid))
        clock = SharedClock(guest.root, enter(time_machine.travel(datetime.now(VIETNAM_TIMEZONE))))
        clock.skip_to(datetime(year, 3, 9, 9, tzinfo=VIETNAM_TIMEZONE))
        listed = [{"code": code, "name": name} for code, name in NAMES.items()]
        traffic = Traffic(enter(NationalAxis(set(), listed)), seed)
        enter(mail_server(folder / "tls/mail.pem", inbox := Inbox(port=free_port())))
        stack.callback((crl_site := Site()).close)
        offices = enter(ExitStack())
        stack.callback(traffic.stop)
        traffic.repeat(traffic.send_letter, 2.0)
        traffic.repeat(traffic.rest_of_country.work)
        yield Province(
            guest, share, clock, traffic, release, folder, inbox, crl_site, offices, year
        )
