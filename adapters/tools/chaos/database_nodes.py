"""Run the etcd, Patroni and backup servers of the simulated cluster with the shipped files."""

from __future__ import annotations

import os
import pwd
import shutil
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path
from typing import Any, Final

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from adapters.tools.chaos.errors import ClusterError
from adapters.tools.chaos.network import SimulatedMachine
from adapters.tools.chaos.nodes import SEARCH_PATH, ServerNode
from adapters.tools.chaos.shipped_files import read_shipped_file
from adapters.tools.servers.postgresql import find_postgresql
from axis.operations.embedded.lease import ProgramSpec

_ENVIRONMENT: Final = {"PATH": SEARCH_PATH, "LANG": "C.UTF-8", "TZ": "UTC"}
_FIRST_ADDRESS: Final = "10.0.0.11"


def find_program(name: str) -> str:
    """Return the path of etcd or Patroni.

    Raises:
        ClusterError: it is not installed.
    """
    path = shutil.which(name, path=f"/opt/patroni/bin:{os.environ.get('PATH', '')}:{SEARCH_PATH}")
    if path is None:
        raise ClusterError(what=name, machine="m1", reason=f"{name} is not installed")
    return path


def get_member_name(machine: SimulatedMachine) -> str:
    """Return a machine's name in the shipped files."""
    return machine.name.replace("m", "axis")


def create_cluster_certificate(folder: Path, machines: list[SimulatedMachine]) -> Path:
    """Create one certificate that all machines use and trust, and return its folder."""
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    name = x509.Name([x509.NameAttribute(x509.NameOID.ORGANIZATION_NAME, "cluster")])
    addresses = [x509.IPAddress(ip_address(machine.address)) for machine in machines]
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + timedelta(days=1))
        .add_extension(x509.SubjectAlternativeName(addresses), critical=False)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .sign(key, hashes.SHA256())
    )
    folder.mkdir()
    for file in ("ca.pem", "node.pem"):
        (folder / file).write_bytes(certificate.public_bytes(Encoding.PEM))
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    (folder / "node.key").write_bytes(pem)
    return folder


class EtcdNode(ServerNode):
    """A member of the etcd cluster in which Patroni elects the primary."""

    name = "etcd"

    def __init__(self, machine: SimulatedMachine, folder: Path, certificates: Path) -> None:
        super().__init__(machine, folder)
        text = read_shipped_file(
            "etcd.env",
            {
                "NAME=axis1": f"NAME={get_member_name(machine)}",
                f"URLS=https://{_FIRST_ADDRESS}": f"URLS=https://{machine.address}",
                "/var/lib/etcd": str(folder),
                "/etc/patroni/tls": str(certificates),
            },
        )
        self._settings = dict(line.split("=", 1) for line in text.splitlines() if line[0] != "#")

    def _list_programs(self) -> list[ProgramSpec]:
        return [self._build_program(find_program("etcd"), env=_ENVIRONMENT | self._settings)]


class PostgreSQLNode(ServerNode):
    """Patroni with its PostgreSQL server, which is the primary or a standby as Patroni decides."""

    name = "Patroni"

    def __init__(
        self, machine: SimulatedMachine, folder: Path, password: str, certificates: Path
    ) -> None:
        super().__init__(machine, folder)
        self.password = password
        account = next((a for a in pwd.getpwall() if a.pw_name == "postgres"), None)
        self._account = account or pwd.getpwnam("nobody")
        os.chown(folder, self._account.pw_uid, self._account.pw_gid)
        # The servers share one file system and one kernel, on which they must leave no trace.
        replacements = {
            "name: axis1": f"name: {get_member_name(machine)}",
            f": {_FIRST_ADDRESS}:": f": {machine.address}:",
            "/etc/patroni/tls": str(certificates),
            "/var/lib/postgresql": str(folder),
            "/usr/lib/postgresql/15/bin": str(find_postgresql()),
            "/var/run/postgresql": "''\n    dynamic_shared_memory_type: mmap",
            "mode: automatic": "mode: 'off'",
            "MAT-KHAU": f"'{password}'",
        }
        (folder / "patroni.yml").write_text(read_shipped_file("patroni.yml", replacements))

    def is_primary(self) -> bool:
        """Return whether the server responds and accepts writes."""
        try:
            return self.execute("select pg_is_in_recovery()") == [(False,)]
        except ClusterError:
            return False

    def list_streaming_standbys(self, *, is_in_quorum: bool = False) -> set[str]:
        """Return the names of the receivers that are streaming from this server."""
        query = "select application_name, sync_state from pg_stat_replication"
        rows = self.execute(f"{query} where state = 'streaming'")
        return {str(name) for name, state in rows if state == "quorum" or not is_in_quorum}

    def execute(self, statement: str) -> list[tuple[Any, ...]]:
        """Execute a statement and return its rows.

        Raises:
            ClusterError: the server does not answer, or refused the statement.
        """
        import psycopg

        try:
            with psycopg.connect(
                host=self.machine.address,
                user="postgres",
                password=self.password,
                dbname="postgres",
                autocommit=True,
                connect_timeout=3,
            ) as connection:
                cursor = connection.execute(statement.encode())
                return cursor.fetchall() if cursor.description else []
        except psycopg.Error as error:
            raise ClusterError(
                what="PostgreSQL", machine=self.machine.name, reason=str(error).strip()
            ) from error

    def _list_programs(self) -> list[ProgramSpec]:
        account = f"--reuid={self._account.pw_uid}", f"--regid={self._account.pw_gid}"
        words = "setpriv", *account, "--clear-groups", find_program("patroni"), "patroni.yml"
        return [self._build_program(*words, env=_ENVIRONMENT | {"HOME": str(self.folder)})]


class BackupReceiver(ServerNode):
    """The service ``axis-wal``, which streams the write-ahead log from the current primary."""

    name = "pg_receivewal"

    def __init__(self, machine: SimulatedMachine, folder: Path, password: str) -> None:
        super().__init__(machine, folder)
        (folder / "wal").mkdir()
        (folder / "services").write_text(read_shipped_file("pg_service.conf", {}))
        self._settings = {"PGSERVICE": "axis", "PGSERVICEFILE": "services", "PGPASSWORD": password}

    def _list_programs(self) -> list[ProgramSpec]:
        command = (
            f"{find_postgresql() / 'pg_receivewal'} --directory=wal --slot=axis_backup"
            " --synchronous --no-password --dbname=application_name=axis_backup"
        )
        loop = f"while :; do {command}; sleep 2; done"  # as systemd restarts it
        return [self._build_program("sh", "-c", loop, env=_ENVIRONMENT | self._settings)]
