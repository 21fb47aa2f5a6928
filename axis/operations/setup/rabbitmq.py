"""Configure a RabbitMQ that the axis has to itself, and rebuild it if its data is unusable."""

from __future__ import annotations

import asyncio
import json
import os
import pwd
import re
import shutil
import socket
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final
from urllib.parse import unquote, urlsplit

from axis.broker.management import parse_vhost
from axis.broker.topology import get_amqp_account_name
from axis.directory.values import ReceiveMethod
from axis.drill import BROKER_NAME
from axis.durable import open_durably, write_durably
from axis.errors import AxisError
from axis.operations.backup.confirmation import LOOPBACK
from axis.operations.setup.machine import is_successful, run_program
from axis.operations.setup.rabbitmq_node import RabbitNodeFiles
from axis.operations.setup.servers import create_virtual_host, import_definitions
from axis.privileges import act_as
from axis.services.deliveries.requeue import requeue_deliveries
from axis.services.deliveries.stuck import count_unconfirmed_messages
from axis.services.installation.resources import use_database
from axis.services.packages.pending import PackageResubmitter
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.errors import SchemaOutdatedError
from axis.store.notifications import select_systems_by_method

UNIT: Final = "rabbitmq-server"
_LOG: Final = Path("/var/log/rabbitmq/rabbitmq-server.error.log")
_TRIAL_OVERRIDE: Final = Path(f"/run/systemd/system/{UNIT}.service.d/axis-trial.conf")
#: These files tell the next run what an interrupted one has left to do.
_RESTART_DUE: Final = Path("/run/axis-rabbitmq-restart")
_REQUEUE_DUE: Final = Path("/etc/axis/requeue-due")
#: Other users were seen while the node ran. The files of a stopped node do not show them.
_SHARED: Final = Path("/etc/axis/rabbitmq-shared")


class LocalBroker:
    """This machine's RabbitMQ. A shared or clustered one only gets the axis's account."""

    def __init__(self, settings: Settings) -> None:
        """Read the AMQP systems from the database."""
        self.systems = _list_amqp_systems(settings)
        self._files = RabbitNodeFiles()
        self._url, self._vhost = urlsplit(settings.amqp.url), parse_vhost(settings.amqp.url)
        self._manager = urlsplit(settings.hub.management or settings.amqp.url)
        self._prefix = get_amqp_account_name("", settings.hub.prefix)

    def start(self, confirm_rebuild: Callable[[str], bool]) -> Path | None:
        """Start the node. Return the folder of its former data, if that had to be set aside.

        Raises:
            AxisError: ``setup.broker-data``: the rebuild was not confirmed.
                ``setup.broker-failed``: the cause is not the data, or the node is shared.
        """
        self._end_trial()
        is_dedicated = self._has_only_own_files() and not _SHARED.exists()
        if not self._files.moving.exists():
            self._keep_former_name()
            if not (reason := _try_start()):
                return None
            if not is_dedicated:
                raise AxisError("setup.broker-failed", reason=reason)
            if not (reason := self._diagnose_data()):
                return None
            if not confirm_rebuild(reason):
                raise AxisError("setup.broker-data", reason=reason)
        run_program("systemctl", "stop", UNIT)
        folder = self._files.set_data_aside()
        _require_start()
        return folder

    def restrict(self) -> bool:
        """Pin the running node's name and bind its listeners. Return False if it is shared."""
        self._keep_former_name()
        if not self._has_only_own_files() or self._has_other_users():
            _SHARED.touch()
            return False
        _SHARED.unlink(missing_ok=True)
        if changes := self._files.plan_name() | self._plan_listeners():
            run_program("rabbitmq-plugins", "enable", "--offline", "rabbitmq_management")
            _write_files(changes)
        if _RESTART_DUE.exists():
            run_program("systemctl", "stop", UNIT)
            run_program("systemctl", "daemon-reload")
            if not self._shares_port_mapper():
                run_program("systemctl", "stop", "epmd.socket", "epmd.service")
            _require_start()
            _RESTART_DUE.unlink()
        return True

    def create_accounts(self, *, is_dedicated: bool) -> None:
        """Create the axis's account, and let it provision AMQP systems on a dedicated node."""
        definitions = _query("export_definitions", "-")
        if self._vhost not in {vhost["name"] for vhost in definitions["vhosts"]}:
            write_durably(_REQUEUE_DUE, b"")
        users = {user["name"] for user in definitions["users"]}
        if is_dedicated and users == {"guest"} and self._url.username not in (None, "guest"):
            run_program("rabbitmqctl", "delete_user", "guest")
        create_virtual_host(self._url.geturl())
        name, password = (
            unquote(self._manager.username or ""),
            unquote(self._manager.password or ""),
        )
        is_missing = name not in users and self._manager.username != self._url.username
        if is_dedicated and password and (self.systems or is_missing):
            import_definitions(
                users=[{"name": name, "password": password, "tags": "administrator"}]
            )

    def _plan_listeners(self) -> dict[Path, str]:
        changes = self._files.plan_listeners(is_public=bool(self.systems))
        if self._shares_port_mapper():
            changes.pop(self._files.epmd_override, None)
        return changes

    def _keep_former_name(self) -> None:
        """Pin the name if the machine has been renamed, because no command would find the node."""
        host = self._files.find_name().partition("@")[2]
        is_renamed = host != socket.gethostname().partition(".")[0]
        if is_renamed and self._has_only_own_files() and not _SHARED.exists():
            _write_files(self._files.plan_name())

    def _has_only_own_files(self) -> bool:
        vhosts = [self._vhost, BROKER_NAME, *(self._prefix + system for system in self.systems)]
        return self._files.is_dedicated(vhosts, self._prefix)

    def _has_other_users(self) -> bool:
        """Return whether the running node has other nodes, accounts, queues or remote clients."""
        definitions = _query("export_definitions", "-")
        status = _query("cluster_status", "--formatter=json")
        own = {unquote(url.username or "guest") for url in (self._url, self._manager)}
        others = {user["name"] for user in definitions["users"]} - own - {"guest", BROKER_NAME}
        others |= {q["vhost"] for q in definitions["queues"] if not q["name"].startswith("axis.")}
        clients = run_program("rabbitmqctl", "list_connections", "-s", "user", "peer_host")
        for user, _, host in (line.partition("\t") for line in clients.splitlines()):
            if user in own | {"guest"} and not (user in own and host in LOOPBACK):
                others.add(user)
        is_cluster = len(status["disk_nodes"] + status["ram_nodes"]) > 1
        return is_cluster or any(not name.startswith(self._prefix) for name in others)

    def _shares_port_mapper(self) -> bool:
        """Return whether another Erlang program is registered with epmd."""
        with suppress(AxisError):
            names = re.findall(r"(?m)^name (?!rabbitmqcli)(\S+)", run_program("epmd", "-names"))
            return bool(set(names) - {self._files.find_name().partition("@")[0]})
        return False

    def _diagnose_data(self) -> str | None:
        """Return why the data is unusable, or None if the node has started with it after all.

        The data is at fault only if the same unit starts with an empty folder, and then fails again
        with its own. Invalid settings, a busy port or a full disk also make the first start fail.
        """
        run_program("systemctl", "stop", UNIT)
        run_program("chown", "-RH", "rabbitmq:", self._files.data)
        override = f"[Service]\nEnvironment=RABBITMQ_MNESIA_BASE={self._files.data}/.trial\n"
        try:
            write_durably(_TRIAL_OVERRIDE, override.encode())
            run_program("systemctl", "daemon-reload")
            _require_start()
        finally:
            self._end_trial()
            # systemd keeps trying, so the node returns by itself when the cause has ended.
            is_successful("systemctl", "start", "--no-block", UNIT)
        return _try_start()

    def _end_trial(self) -> None:
        if _TRIAL_OVERRIDE.exists():
            run_program("systemctl", "stop", UNIT)
            _TRIAL_OVERRIDE.unlink()
        run_program("systemctl", "daemon-reload")
        shutil.rmtree(self._files.data / ".trial", ignore_errors=True)


def refill_queues(settings: Settings, report: Callable[[list[str]], None]) -> None:
    """Requeue if the virtual host is new, and report the AMQP systems, whose accounts are lost."""
    if not _REQUEUE_DUE.exists():
        return
    amqp, clock = settings.amqp, partial(datetime.now, UTC)
    with act_as(pwd.getpwnam("axis")), use_database(settings.database_url) as engine:
        systems, _ = count_unconfirmed_messages(engine, ())
        asyncio.run(PackageResubmitter(engine=engine, amqp=amqp, clock=clock).resubmit_all(None))
        for result in asyncio.run(requeue_deliveries(engine, amqp, systems, clock=clock)):
            if result.untold:
                raise AxisError(
                    "bus.publish-unconfirmed", routing_key=result.system_id, reason="requeue"
                )
    report(_list_amqp_systems(settings))
    _REQUEUE_DUE.unlink()


def _list_amqp_systems(settings: Settings) -> list[str]:
    with (
        suppress(SchemaOutdatedError),  # a new database has no tables yet
        act_as(pwd.getpwnam("axis")),
        use_database(settings.database_url) as engine,
        transaction(engine) as connection,
    ):
        return sorted(select_systems_by_method(connection, ReceiveMethod.AMQP))
    return []


def _write_files(files: Mapping[Path, str]) -> None:
    for path, text in files.items():
        _RESTART_DUE.touch()
        old = path.stat() if path.exists() else None  # the administrator may keep secrets in it
        with open_durably(path, mode=old.st_mode & 0o777 if old else 0o644) as file:
            file.write(text.encode())
            if old:
                os.fchown(file.fileno(), old.st_uid, old.st_gid)


def _query(*words: str) -> Any:
    return json.loads(run_program("rabbitmqctl", "--quiet", *words))


def _try_start() -> str | None:
    """Start the node and its virtual hosts, and return the reason if that fails."""
    offset = _LOG.stat().st_size if _LOG.exists() else 0
    try:
        run_program("systemctl", "start", UNIT)
        run_program("rabbitmq-diagnostics", "--quiet", "check_virtual_hosts")
    except AxisError as error:
        logged = _LOG.read_bytes()[offset:].decode(errors="replace") if _LOG.exists() else ""
        return " ".join((logged.strip() or str(error.facts["reason"])).split())[:400] or UNIT
    return None


def _require_start() -> None:
    if reason := _try_start():
        raise AxisError("setup.broker-failed", reason=reason)
