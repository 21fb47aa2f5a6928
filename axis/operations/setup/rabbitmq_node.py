"""Read and change the files of the RabbitMQ node that Debian installs, even while it is down."""

from __future__ import annotations

import hashlib
import re
import socket
from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Final

from axis.durable import sync_folder
from axis.operations.backup.folder import create_timestamp

_HEADER: Final = "# Written by axis setup. Put your own settings in /etc/rabbitmq/rabbitmq.conf.\n"
_VARIABLES: Final = """\
# Added by axis setup, so that the node keeps its name and accepts no other nodes.
NODENAME={name}
export ERL_INETRC=/etc/rabbitmq/axis.inetrc
export ERL_AFLAGS="-kernel inet_dist_use_interface {{127,0,0,1}}"
"""
#: Erlang resolves the node's host by itself, because /etc/hosts loses it after a renaming.
_RESOLVER: Final = (
    '{{hosts_file, ""}}.\n{{host, {{127,0,0,1}}, ["{host}"]}}.\n{{lookup, [file, native]}}.\n'
)
_EPMD_SOCKET: Final = "[Socket]\nListenStream=\nListenStream=127.0.0.1:4369\n"
_DEFAULTS: Final = {
    "disk_free_limit": "disk_free_limit.absolute = 2GB\n",
    "management.tcp.ip|management.listener": "management.tcp.ip = 127.0.0.1\n",
}
#: These settings prepare a cluster, or move the files that this module reads.
_CUSTOM_LAYOUT: Final = r"cluster_formation|distribution\.|USE_LONGNAME|MNESIA_|CONFIG_FILE"


class RabbitNodeFiles:
    """The settings and the data folder of this machine's RabbitMQ."""

    def __init__(self, root: Path = Path("/")) -> None:
        """Locate the files below the root of a system."""
        self.config, self.data = root / "etc/rabbitmq", root / "var/lib/rabbitmq/mnesia"
        self.epmd_override = root / "etc/systemd/system/epmd.socket.d/axis.conf"
        self.moving = self.data / ".unusable"  #: exists until all data has been set aside
        self._variables = self.config / "rabbitmq-env.conf"
        self._listeners = self.config / "conf.d/51-axis-listeners.conf"

    def find_name(self) -> str:
        """Return the configured name of the node, or else the one that it has used last."""
        pattern = r"(?m)^(?:RABBITMQ_)?NODENAME=[\"']?([\w-]+@[\w.-]+)"
        if names := re.findall(pattern, _read(self._variables)):
            return str(names[-1])
        used = sorted(self.data.glob("*@*/cluster_nodes.config"), key=lambda p: p.stat().st_mtime)
        return used[-1].parent.name if used else f"rabbit@{socket.gethostname().partition('.')[0]}"

    def is_dedicated(self, vhosts: Collection[str], prefix: str) -> bool:
        """Return whether the files show a single node without data of other applications.

        The axis owns ``vhosts``, and those whose name starts with ``prefix``.
        """
        # A folder is named after the hash of its virtual host, so damaged files do not hide it.
        hashes = {
            int.from_bytes(hashlib.md5(name.encode(), usedforsecurity=False).digest())
            for name in (*vhosts, "/")
        }
        stores = list(self.data.glob("*@*/msg_stores/vhosts/*/.vhost"))
        members = map(_read, self.data.glob("*@*/cluster_nodes.config"))
        return not (
            self._has_setting(_CUSTOM_LAYOUT)
            or any(len(set(re.findall(r"[\[,]\s*'?([\w-]+@[\w.-]+)", t))) > 1 for t in members)
            or any(
                int(path.parent.name, 36) not in hashes and not _read(path).startswith(prefix)
                for path in stores
            )
            or any(_read(path) == "/" and any(path.parent.glob("queues/*")) for path in stores)
            or ("/" not in vhosts and any(self.data.glob("*@*/quorum/*/2F_*")))
        )

    def plan_name(self) -> dict[Path, str]:
        """Return the files that must change to pin the node's name, in a safe order."""
        name, text = self.find_name(), _read(self._variables)
        if "axis.inetrc" not in text:
            text += "\n" + _VARIABLES.format(name=name)
        resolver = _RESOLVER.format(host=name.partition("@")[2])
        return _select_changed([(self.config / "axis.inetrc", resolver), (self._variables, text)])

    def plan_listeners(self, *, is_public: bool) -> dict[Path, str]:
        """Return the files that must change to bind the listeners to loopback.

        With ``is_public``, AMQP stays open. The administrator's own settings take precedence.
        """
        defaults, listeners = self.config / "conf.d/50-axis.conf", _HEADER
        missing = "".join(line for key, line in _DEFAULTS.items() if not self._has_setting(key))
        if not is_public and not self._has_setting(r"listeners\.tcp|NODE_IP_ADDRESS|NODE_PORT"):
            listeners += "listeners.tcp.default = 127.0.0.1:5672\n"
        return _select_changed(
            [
                (defaults, missing + _read(defaults)),
                (self._listeners, listeners),
                (self.epmd_override, _EPMD_SOCKET),
            ]
        )

    def set_data_aside(self) -> Path:
        """Move the stopped node's data into a new folder. After a crash, call it again."""
        self.moving.mkdir(mode=0o700, exist_ok=True)
        sync_folder(self.data)
        for path in list(self.data.glob("*@*")):
            # After a power failure, the node has started and created some of its files again.
            target = self.moving / path.name
            while target.exists():
                target = target.with_name(f"{target.name}.new")
            path.rename(target)
        folder = self.moving.rename(self.data / f"unusable-{create_timestamp()}")
        sync_folder(self.data)
        return folder

    def _has_setting(self, pattern: str) -> bool:
        files = {*self.config.glob("*.conf"), *self.config.glob("conf.d/*.conf")}
        text = "\n".join(map(_read, files - {self._listeners}))
        return bool(re.search(rf"(?m)^\s*(export )?(RABBITMQ_)?({pattern})", text))


def _select_changed(files: Iterable[tuple[Path, str]]) -> dict[Path, str]:
    return {path: text for path, text in files if _read(path) != text}


def _read(path: Path) -> str:
    return path.read_text("utf-8", "replace") if path.exists() else ""
