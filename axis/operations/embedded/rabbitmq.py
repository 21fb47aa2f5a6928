"""A private RabbitMQ server.

It is started with the server's own script, not with the wrapper that Debian puts on the PATH. When
run as root, that wrapper switches to another account and drops the environment. Nothing in
``/etc/rabbitmq`` is read. The management plugin creates a virtual host in milliseconds, while each
call of ``rabbitmqctl`` starts an Erlang VM. However, the plugin takes 5 s to stop, so it is off by
default.
"""

from __future__ import annotations

import base64
import http.client
import json
import os
import re
import secrets
import shutil
import socket
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from signal import SIGTERM
from typing import ClassVar
from urllib.parse import quote

from axis.errors import AxisError
from axis.operations.embedded.errors import NoRabbitMQError, ServerCommandError
from axis.operations.embedded.lease import ProgramSpec, ServerLease
from axis.operations.embedded.ports import find_free_ports, is_port_unused
from axis.operations.embedded.server import PrivateServer, list_programs
from axis.trust.file_modes import restrict_to_owner

_INSTALL_PATTERNS = (
    "/usr/lib/rabbitmq/lib/rabbitmq_server-*",
    "/opt/homebrew/opt/rabbitmq",
    "/usr/local/opt/rabbitmq",
    "/home/linuxbrew/.linuxbrew/opt/rabbitmq",
    "/opt/rabbitmq",
    "/opt/rabbitmq_server-*",
    "/usr/local/rabbitmq_server-*",
    "/usr/local/lib/rabbitmq_server-*",
)
_PATH = (
    "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
    ":/opt/homebrew/bin:/home/linuxbrew/.linuxbrew/bin"
)
#: Where ``epmd`` is if it is not on the PATH. Homebrew does not link a versioned Erlang.
_EPMD_PATTERNS = (
    "usr/lib*/erlang/erts-*/bin/epmd",
    "usr/local/lib/erlang/erts-*/bin/epmd",
    "opt/homebrew/opt/erlang*/bin/epmd",
    "usr/local/opt/erlang*/bin/epmd",
    "home/linuxbrew/.linuxbrew/opt/erlang*/bin/epmd",
)
_NODE = "axis@localhost"
_USER = "axis"

_CONFIGURATION = """\
listeners.tcp.default = 127.0.0.1:{amqp}
default_user = {user}
default_pass = {password}
disk_free_limit.absolute = 50MB
log.file.level = info
log.console = false
max_message_size = {max_message_size}
raft.wal_max_size_bytes = {wal_size}
"""
#: In bytes. Notices have a few hundred bytes; only small packages travel inside messages.
_MAX_MESSAGE_SIZE = 4 * 1024 * 1024
#: In bytes. Quorum queues keep the current write-ahead log in memory; RabbitMQ's default of 512 MiB
#: is too much for tests.
_WAL_SIZE = 64 * 1024 * 1024
#: A path in the file of a quorum queue: Erlang strings, or a list of characters.
_DATA_DIR_PATTERN = re.compile(r'(?P<name>\b(?:wal_)?data_dir =>\s*)(?:(?:"[^"]*"\s*)+|\[[^]]*\])')
_MANAGEMENT_CONFIGURATION = """\
management.tcp.ip = 127.0.0.1
management.tcp.port = {management}
management_agent.disable_metrics_collector = true
"""
#: On Linux, RabbitMQ 3 otherwise measures memory in /proc, and crashes without it.
_NO_PROC_CONFIGURATION = """\
vm_memory_calculation_strategy = allocated
total_memory_available_override_value = {memory_bytes}
"""
_TLS_CONFIGURATION = """\
listeners.ssl.default = 127.0.0.1:{tls}
ssl_options.cacertfile = {authority}
ssl_options.certfile = {certificate}
ssl_options.keyfile = {key}
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = false
ssl_options.versions.1 = tlsv1.3
ssl_options.versions.2 = tlsv1.2
auth_mechanisms.1 = EXTERNAL
auth_mechanisms.2 = PLAIN
auth_mechanisms.3 = AMQPLAIN
ssl_cert_login_from = common_name
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class TlsFiles:
    """PEM files for a TLS listener."""

    authority: Path  #: CA that issues client certificates
    certificate: Path  #: certificate of the server
    key: Path


def find_rabbitmq() -> Path:
    """Return the folder that contains the RabbitMQ server scripts.

    Raises:
        NoRabbitMQError: RabbitMQ is neither in the usual folders nor on the PATH.
    """
    return _find_installation()[0]


def build_node_environment(folder: Path) -> dict[str, str]:
    """Return the environment variables that keep all files of a RabbitMQ node in a folder."""
    return {
        "PATH": find_erlang_path(),
        "HOME": f"{folder}/home",
        "LANG": "C.UTF-8",
        "LC_ALL": "C.UTF-8",
        "ERL_CRASH_DUMP_BYTES": "0",
        "RABBITMQ_CONFIG_FILE": f"{folder}/rabbitmq.conf",
        "RABBITMQ_CONFIG_FILES": f"{folder}/conf.d",
        "RABBITMQ_CONF_ENV_FILE": f"{folder}/environment.conf",
        "RABBITMQ_ENABLED_PLUGINS_FILE": f"{folder}/enabled_plugins",
        "RABBITMQ_GENERATED_CONFIG_DIR": f"{folder}/data/generated",
        "RABBITMQ_LOG_BASE": f"{folder}/log",
        "RABBITMQ_MNESIA_BASE": f"{folder}/data",
        "RABBITMQ_PID_FILE": f"{folder}/rabbitmq.pid",
        "RABBITMQ_PLUGINS_EXPAND_DIR": f"{folder}/data/plugins",
    }


def find_erlang_path() -> str:
    """Return the PATH on which RabbitMQ's scripts find the Erlang that was installed with them.

    Raises:
        NoRabbitMQError: RabbitMQ is neither in the usual folders nor on the PATH.
    """
    return os.pathsep.join([_find_installation()[1], _PATH, *os.get_exec_path()])


def _find_installation() -> tuple[Path, str]:
    """Return the folder of the server scripts, and the folders to search first for Erlang."""
    for pattern in _INSTALL_PATTERNS:
        for home in sorted(Path("/").glob(pattern.lstrip("/")), reverse=True):
            if (home / "sbin" / "rabbitmq-server").exists():
                return home / "sbin", _PATH
    for launcher in list_programs("rabbitmq-server"):
        # The launcher is the script itself or, with conda, links to a wrapper beside the script.
        scripts = launcher.resolve().parent
        if (scripts / "rabbitmq-server").exists() and (scripts / "rabbitmq-env").exists():
            return scripts, str(launcher.parent)
    raise NoRabbitMQError


class PrivateRabbitMQ(PrivateServer):
    """An embedded RabbitMQ node that runs from its own folder.

    See :class:`axis.operations.embedded.server.PrivateServer`.
    """

    name: ClassVar[str] = "RabbitMQ"

    def __init__(
        self,
        folder: Path,
        *,
        disposable: bool = False,
        management: bool = False,
        tls: TlsFiles | None = None,
    ) -> None:
        """Configure the server without starting it.

        Args:
            folder: folder for all its files.
            disposable: see :class:`axis.operations.embedded.server.PrivateServer`.
            management: enable the management API.
            tls: add a TLS listener, on which clients can sign in with the common name of their
                certificate (SASL EXTERNAL).
        """
        super().__init__(folder, disposable=disposable)
        self._has_management = management
        self._tls = tls

    @property
    def url(self) -> str:
        """The AMQP URL of the default virtual host."""
        return self._build_url("")

    @property
    def management_url(self) -> str:
        """The management API URL, including the administrator's credentials."""
        return f"http://{_USER}:{self._state['password']}@127.0.0.1:{self._state['management']}"

    @property
    def tls_port(self) -> int:
        """The port of the TLS listener."""
        return int(self._state["tls"])

    @property
    def log(self) -> Path:
        """The path of the RabbitMQ node's log file."""
        return self.folder / "log" / f"{_NODE}.log"

    def add_vhost(self, name: str) -> str:
        """Create an empty virtual host for this server's user and return its AMQP URL.

        Raises:
            ServerCommandError: the server rejected the command.
            AxisError: ``sandbox.stopped``: the server does not run.
        """
        if self._state["management"]:
            self._call_management_api("PUT", f"/api/vhosts/{quote(name, safe='')}", {})
            everything = {"configure": ".*", "write": ".*", "read": ".*"}
            self._call_management_api(
                "PUT", f"/api/permissions/{quote(name, safe='')}/{_USER}", everything
            )
        else:
            self.rabbitmqctl("add_vhost", name)
            self.rabbitmqctl("set_permissions", "-p", name, _USER, ".*", ".*", ".*")
        return self._build_url(name)

    def delete_vhost(self, name: str) -> None:
        """Delete a virtual host with everything in it.

        Raises:
            ServerCommandError: the server rejected the command.
            AxisError: ``sandbox.stopped``: the server does not run.
        """
        if self._state["management"]:
            self._call_management_api("DELETE", f"/api/vhosts/{quote(name, safe='')}", None)
        else:
            self.rabbitmqctl("delete_vhost", name)

    def rabbitmqctl(self, *args: str) -> str:
        """Run ``rabbitmqctl`` and return its output.

        Raises:
            ServerCommandError: the command failed.
            AxisError: ``sandbox.stopped``: the server does not run.
        """
        self._require_running()
        scripts = find_rabbitmq()
        result = subprocess.run(
            [scripts / "rabbitmqctl", *args],
            env=self._build_environment(self.folder),
            cwd=scripts if _has_whitespace(scripts) else self.folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        if result.returncode:
            reason = (result.stderr or result.stdout).strip()
            raise ServerCommandError(server=self.name, command=args[0], reason=reason)
        return result.stdout

    def _launch(self) -> ServerLease:
        scripts = find_rabbitmq()
        restrict_to_owner(self.folder)  # messages hold documents
        home = self.folder / "home"
        for folder in (home, self.folder / "log", self.folder / "data", self.folder / "conf.d"):
            folder.mkdir(exist_ok=True)
        # If Erlang creates the cookie, a node on a busy machine may read it while it is too short.
        cookie = home / ".erlang.cookie"
        if not cookie.exists():
            cookie.touch(mode=0o600)
            cookie.write_text(secrets.token_hex(20))
        amqp, management, dist, epmd, tls = find_free_ports(5)
        former = self._state.get("amqp")
        if former and former not in (management, dist, epmd, tls) and is_port_unused(former):
            amqp = former  # systems that use the AMQP API keep their address
        self._state = {
            "amqp": amqp,
            "management": management if self._has_management else None,
            "tls": tls if self._tls else None,
            "dist": dist,
            "epmd": epmd,
            "password": self._state.get("password") or secrets.token_urlsafe(18),
        }
        self._write_configuration()
        place = self._choose_path()
        _update_queue_paths(place / "data")
        environment = self._build_environment(place)
        # Run our own epmd in the foreground: the system's is not used, and none is left behind.
        programs = [[find_epmd(environment["PATH"])], [str(scripts / "rabbitmq-server")]]
        return ServerLease.start(
            self.folder,
            [
                ProgramSpec(
                    argv=argv,
                    env=environment,
                    folder=str(scripts if _has_whitespace(scripts) else home),
                    output=str(self.folder / "output.log"),
                )
                for argv in programs
            ],
            server=self.name,
            stop_signal=SIGTERM,
            disposable=self.disposable,
            remove=[str(self.folder)] if self.disposable else [],
            temporary=[] if place == self.folder else [str(place.parent)],
        )

    def _write_configuration(self) -> None:
        configuration = self.folder / "rabbitmq.conf"
        configuration.touch(mode=0o600)
        template = _CONFIGURATION + (_MANAGEMENT_CONFIGURATION if self._has_management else "")
        values = {
            **self._state,
            "user": _USER,
            "max_message_size": _MAX_MESSAGE_SIZE,
            "wal_size": _WAL_SIZE,
        }
        if self._tls is not None:
            template += _TLS_CONFIGURATION
            values |= {name: getattr(self._tls, name) for name in TlsFiles.__slots__}
        if sys.platform == "linux" and not Path("/proc/meminfo").exists():
            template += _NO_PROC_CONFIGURATION
            values["memory_bytes"] = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
        configuration.write_text(template.format(**values))
        (self.folder / "environment.conf").touch()
        plugins = ["rabbitmq_management"] if self._has_management else []
        plugins += ["rabbitmq_auth_mechanism_ssl"] if self._tls else []
        (self.folder / "enabled_plugins").write_text(f"[{','.join(plugins)}].\n")

    def _choose_path(self) -> Path:
        """Return the server's folder, or a temporary link to it if RabbitMQ cannot use its path.

        Quorum queues and the management plugin of RabbitMQ 3 fail in a folder like ``Tài liệu``.
        """
        if str(self.folder).isascii():
            return self.folder
        link = Path(tempfile.mkdtemp(prefix="axis-rabbitmq-", dir="/var/tmp"), "server")
        link.symlink_to(self.folder)
        return link

    def _is_ready(self) -> bool:
        """Return whether the AMQP port and the management API (if enabled) respond."""
        try:
            with socket.create_connection(("127.0.0.1", self._state["amqp"]), timeout=5) as probe:
                probe.sendall(b"AMQP\x00\x00\x09\x01")
                if probe.recv(1) != b"\x01":
                    return False
            if self._has_management:
                self._call_management_api("GET", "/api/whoami", None)
        except (OSError, http.client.HTTPException):
            return False
        except ServerCommandError as error:
            raise AxisError(
                "sandbox.not-started",
                server=self.name,
                folder=str(self.folder),
                reason=str(error),
                log=self.read_log_tail(),
            ) from error
        return True

    def _build_url(self, vhost: str) -> str:
        secret, port = self._state["password"], self._state["amqp"]
        return f"amqp://{_USER}:{secret}@127.0.0.1:{port}/{quote(vhost, safe='')}"

    def _call_management_api(self, method: str, path: str, body: object) -> None:
        self._require_running()
        secret = base64.b64encode(f"{_USER}:{self._state['password']}".encode()).decode()
        connection = http.client.HTTPConnection("127.0.0.1", self._state["management"], timeout=60)
        try:
            connection.request(
                method,
                path,
                None if body is None else json.dumps(body),
                {"Authorization": f"Basic {secret}", "Content-Type": "application/json"},
            )
            response = connection.getresponse()
            text = response.read().decode(errors="replace")
        finally:
            connection.close()
        if response.status >= 400:
            raise ServerCommandError(
                server=self.name, command=f"{method} {path}", reason=f"{response.status} {text}"
            )

    def _build_environment(self, folder: Path) -> dict[str, str]:
        loopback = "-kernel inet_dist_use_interface {127,0,0,1}"
        # Without +MIscs and MALLOC_ARENA_MAX, Erlang reserves 2 GB, which "ulimit -v" may forbid.
        return build_node_environment(folder) | {
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(self._state["epmd"]),
            "MALLOC_ARENA_MAX": "2",
            "RABBITMQ_DIST_PORT": str(self._state["dist"]),
            "RABBITMQ_NODENAME": _NODE,
            "RABBITMQ_NODE_PORT": str(self._state["amqp"]),
            "RABBITMQ_SCRIPTS_DIR": "." if _has_whitespace(find_rabbitmq()) else "",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": f"{loopback} +MIscs 256",
        }


def _has_whitespace(scripts: Path) -> bool:
    """Return whether RabbitMQ's scripts must run in their own folder, whose path they split."""
    return any(map(str.isspace, str(scripts)))


def _update_queue_paths(data: Path) -> None:
    """Update the absolute paths stored by quorum queues after their folder was moved.

    After a move or copy, RabbitMQ would otherwise use the old location, and no queue would work.
    """
    for file in data.glob("*/*/*/*/config"):
        text, place = file.read_text(encoding="utf-8"), str(file.parent.parent)
        if f'"{place}"' in text:
            continue
        # A path written as a list of character codes needs no quoting.
        letters = ",".join(str(ord(letter)) for letter in place)
        file.write_text(_DATA_DIR_PATTERN.sub(rf"\g<name>[{letters}]", text), encoding="utf-8")


def find_epmd(path: str) -> str:
    """Return the path of ``epmd``, Erlang's port mapper.

    Raises:
        NoRabbitMQError: ``epmd`` is not installed.
    """
    program = shutil.which("epmd", path=path)
    if program:
        return program
    for pattern in _EPMD_PATTERNS:
        for candidate in sorted(Path("/").glob(pattern), reverse=True):
            return str(candidate)
    raise NoRabbitMQError
