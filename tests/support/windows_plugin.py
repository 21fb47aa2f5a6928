"""A pytest plugin with which the small axis of the fixtures serves the tests on Windows.

The server is a Linux program. Only its modules get the substitutes below, so the agent sees Windows
as it is. RabbitMQ and PostgreSQL run outside, and TEST_SERVERS has their ports and passwords.
"""

import builtins
import json
import os
import select
import shutil
import threading
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest

_SERVER_MODULES = (
    *("axis.store", "axis.operations", "axis.commands", "axis.workers"),
    *("adapters.tools", "tests."),
)
_UNIX_MODULES = {
    # Each test has one server process, so nothing competes for its locks.
    "fcntl": SimpleNamespace(flock=lambda *_: None, LOCK_SH=1, LOCK_EX=2, LOCK_NB=4),
    "grp": SimpleNamespace(),
    "pwd": SimpleNamespace(getpwuid=lambda _: None),
}
_FIXTURES_LEFT_OUT = {
    "browser": "Chromium does not run under Wine",
    "syncs": "Windows cannot sync a folder",
}
_TESTS_LEFT_OUT = {
    "Wine cannot create symbolic links": (
        "test_an_empty_mount_point_does_not_count_as_the_backup_disk",
        "test_libraries_come_from_the_system_folder_or_the_environment",
    ),
    "Windows has no file modes": ("test_cleaning_up_keeps_the_staging_folder_and_its_permissions",),
    "Windows has no file names in bytes": ("test_an_empty_folder_and_an_odd_name_are_held",),
    "it imitates Windows on Linux": ("test_every_module_of_the_agent_can_be_imported",),
}


def _import(name, globals=None, *more, _original=builtins.__import__, **options):  # noqa: A002
    if name in _UNIX_MODULES and (globals or {}).get("__name__", "").startswith(_SERVER_MODULES):
        return _UNIX_MODULES[name]
    return _original(name, globals, *more, **options)


def _adapt_server() -> None:
    builtins.__import__ = _import
    # The relay of the fixtures inspects packages in its own process, and needs no fork server.
    with (
        patch("multiprocessing.get_context"),
        patch("multiprocessing.forkserver", create=True),
        patch("multiprocessing.connection.Connection", create=True),
        patch("multiprocessing.context.ForkServerProcess", create=True),
    ):
        import_module("axis.workers.relay.isolation")
    import_module("axis.store.lock").os = SimpleNamespace(**vars(os), O_CLOEXEC=os.O_NOINHERIT)
    disk = import_module("axis.store.bodies.disk")
    disk._NEW_FILE_FLAGS |= os.O_BINARY
    disk._sync_folder = lambda _: None
    disk.os = SimpleNamespace(**vars(os) | {"replace": _move_open_file})
    space = import_module("axis.store.bodies.disk_space")
    space.os = SimpleNamespace(**vars(os), statvfs=_statvfs)
    signals = import_module("axis.store.notary_signal")
    signals._wait_for_input = _wait_for_input
    signals._DatagramSignal = _ThreadSignal
    import_module("axis.operations.embedded.server").PrivateServer.join = _join_server_outside


def _join_server_outside(server) -> bool:
    server.folder.mkdir()
    server._state = json.loads(os.environ["TEST_SERVERS"])[server.name]
    server._require_running = lambda: None
    return True


class _ThreadSignal:
    """Stands in for a Unix socket, because the notary is a thread of the same process."""

    _to_notary, _to_requests = threading.Event(), threading.Event()

    def __init__(self, _engine, *, is_notary) -> None:
        self._own = self._to_notary if is_notary else self._to_requests
        self.send = (self._to_requests if is_notary else self._to_notary).set

    def wait(self, timeout_s) -> bool:
        if is_signalled := self._own.wait(timeout_s):
            self._own.clear()
        return is_signalled

    def close(self) -> None:
        pass


def _wait_for_input(channel, timeout_s) -> bool:
    return bool(select.select([channel], [], [], timeout_s)[0])


def _move_open_file(source, target) -> None:
    with suppress(FileExistsError):  # it is named after its content
        os.link(source, target)
    with suppress(PermissionError):
        Path(source).unlink()


def _statvfs(folder) -> SimpleNamespace:
    return SimpleNamespace(f_bavail=shutil.disk_usage(folder).free, f_frsize=1)


@pytest.fixture(autouse=True)
def _hide_data_streams(request, monkeypatch) -> None:
    """Wine stores the Mark of the Web as a second file, which a folder on NTFS would not list."""
    if "mark_of_the_web" not in request.node.name:
        for module in ("folders", "restore"):
            monkeypatch.setattr(f"adapters.agent.{module}.mark_as_downloaded", lambda _: None)


def pytest_itemcollected(item: pytest.Function) -> None:
    for fixture in _FIXTURES_LEFT_OUT.keys() & item.fixturenames:
        item.add_marker(pytest.mark.skip(reason=_FIXTURES_LEFT_OUT[fixture]))
    for reason, names in _TESTS_LEFT_OUT.items():
        if item.originalname in names:
            item.add_marker(pytest.mark.skip(reason=reason))


_adapt_server()
