"""Fixtures for all tests: private servers, empty databases and virtual hosts, a fixed time.

The servers are started when a test first needs them, once for a whole run: the workers of
pytest-xdist share them, and they end with the last process that holds them.

=====================  =============================================================================
``shared``             the folder of external test data; the test is skipped if its set is missing
``real_rebuild``       the Government's Java library; the test is skipped without AXIS_EDXML_JARS
``now``                a fixed time
``same_hour``          keeps the end of an hour, and thus of any reporting period, out of the test
``rabbitmq``           the private RabbitMQ, shared by all tests: never stop it
``amqp_url``           a virtual host whose standard queues are empty; see ``fresh_vhost``
``postgresql``         the private PostgreSQL, shared by all tests: never stop it
``postgresql_url``     an empty database for this test alone
``engine``             runs the test twice, with SQLite and with PostgreSQL, with all tables
``sqlite_engine``      only SQLite, for tests where the kind of database does not matter
``postgresql_engine``  only PostgreSQL; see ``fresh_database``
``tmp_path``           a folder in memory, except for tests that are marked ``disk`` or ``system``
``own_rabbitmq``       a private RabbitMQ for this test alone, which may kill and restart it
``own_postgresql``     a private PostgreSQL for this test alone, which may kill and restart it
``readable_program``   lets root continue as another account, even below a folder of mode 700
``syncs``              tells whether a file that the test has written would survive a power failure
``uncalled_url``       a server that nothing may connect to; the test fails if something does
=====================  =============================================================================

A worker's tests use one virtual host and one PostgreSQL database in turn. A test that changes more
than their contents fails, unless the marker ``fresh_vhost`` or ``fresh_database`` gives it its own.
"""

from __future__ import annotations

import fcntl
import gc
import os
import random
import re
import shutil
import socket
import tempfile
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa
from hypothesis import settings
from hypothesis.internal.conjecture import providers

from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.broker.management import parse_vhost
from axis.operations.embedded.errors import NoPostgreSQLError, NoRabbitMQError
from axis.operations.embedded.lease import is_keeper_running, wait_for_keeper_exit
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.operations.embedded.server import PrivateServer
from axis.services.installation.resources import use_database
from axis.store.engine import open_engine
from axis.store.migrate import upgrade_schema
from tests.support.clamd import clamd_folder
from tests.support.edxml_library import real_rebuild
from tests.support.external_data import shared
from tests.support.installation import (
    axis,
    axis_on_postgresql,
    build_empty_database,
    lend_installation,
)
from tests.support.markers import mark_test
from tests.support.passwords import cheap_passwords, make_database_login_cheap
from tests.support.paths import CHECKOUT
from tests.support.readable_program import program_copies, readable_program
from tests.support.reuse import Lender
from tests.support.reused_database import ReusedDatabase
from tests.support.reused_vhost import ReusedVirtualHost
from tests.support.shards import ShardPlugin
from tests.support.shortcuts import shortcuts
from tests.support.skips import SkipPlugin
from tests.support.surroundings import UMASK, normalize_surroundings
from tests.support.syncs import syncs

__all__ = [
    "axis",
    "axis_on_postgresql",
    "cheap_passwords",
    "clamd_folder",
    "lend_installation",
    "program_copies",
    "readable_program",
    "real_rebuild",
    "shared",
    "shortcuts",
    "syncs",
]

#: Renamed, because the axis refuses unknown variables that start with AXIS_.
os.environ["TEST_SHARED"] = (
    os.environ.pop("AXIS_SHARED", None)
    or os.environ.get("TEST_SHARED")
    or str(CHECKOUT.parent / "shared")
)
if "AXIS_EDXML_JARS" in os.environ:
    os.environ["TEST_EDXML_JARS"] = os.environ.pop("AXIS_EDXML_JARS")
# The user's settings must not reach the tests, least of all those of a real installation.
for _name in [name for name in os.environ if name.startswith("AXIS_")]:
    if _name != "AXIS_DEPLOY_CACHE":
        del os.environ[_name]
normalize_surroundings()

# The same examples in every run, and no limit on wall-clock time.
settings.register_profile("seeded", derandomize=True, database=None, deadline=None)
settings.load_profile("seeded")
# Hypothesis would also draw the literals of all imported modules, which depend on earlier tests.
pytest.MonkeyPatch().setattr(providers, "is_local_module_file", lambda _: False)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--require-servers",
        action="store_true",
        help="fail, do not skip, where RabbitMQ or PostgreSQL is not installed",
    )
    parser.addoption("--shuffle", type=int, metavar="SEED", help="run the tests in a random order")
    parser.addoption(
        "--portal-dossiers",
        type=int,
        default=24,
        help="number of dossiers that each client synchronizes in the test of Portal faults",
    )


def pytest_configure(config: pytest.Config) -> None:
    gc.set_threshold(20_000)
    config.pluginmanager.register(SkipPlugin(is_strict=bool(os.environ.get("TEST_STRICT_SKIPS"))))
    if shard := os.environ.get("TEST_SHARD"):
        config.pluginmanager.register(ShardPlugin(shard))
    if not hasattr(config, "workerinput"):
        earlier = [*DISK.parent.glob(f"{DISK.name}-*"), *MEMORY.parent.glob(f"{MEMORY.name}-*")]
        for folder in earlier if os.name == "posix" else ():  # signal 0 is Ctrl+C on Windows
            if not _is_alive(int(folder.name.rpartition("-")[2])):  # left by a run that was killed
                shutil.rmtree(folder, ignore_errors=True)
        place = MEMORY if _has_memory() else DISK
        config.stash[SERVERS] = place.with_name(f"{place.name}-{os.getpid()}")
        config.stash[SERVERS].mkdir(parents=True)
    else:
        config.stash[SERVERS] = Path(config.workerinput["servers"])


def pytest_itemcollected(item: pytest.Function) -> None:
    mark_test(item)


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Shuffle the modules and the tests in each, so that module fixtures are still built once."""
    if (seed := config.getoption("--shuffle")) is not None:
        random.Random(seed).shuffle(items)
        items.sort(key=lambda item: random.Random(f"{seed} {item.nodeid.split('::')[0]}").random())


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Exclude the modules and tests, which stay until the end, from garbage collection."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


@pytest.hookimpl(optionalhook=True)
def pytest_configure_node(node: Any) -> None:
    """Tell a worker of pytest-xdist where the servers are."""
    node.workerinput["servers"] = str(node.config.stash[SERVERS])


def pytest_unconfigure(config: pytest.Config) -> None:
    """Wait until the servers have ended, which they do when the last worker has released them."""
    if hasattr(config, "workerinput") or SERVERS not in config.stash:
        return
    folder = config.stash[SERVERS]
    for name in ("rabbitmq", "postgresql"):
        if is_keeper_running(folder / name):
            wait_for_keeper_exit(folder / name)
    shutil.rmtree(folder, ignore_errors=True)


SERVERS = pytest.StashKey[Path]()

#: Folders for the data of the shared servers. No test kills these, so memory is safe enough, and
#: thousands of small databases are created faster there. Servers that tests kill are on disk.
DISK = CHECKOUT / "var" / "test" / "servers"
MEMORY = Path("/dev/shm/axis-test")
_NEEDED_BYTES = 6 * 1024**3
#: The markers of tests that judge a disk, or that may write more than memory should hold.
ON_DISK = ("disk", "system")


@pytest.fixture(autouse=True)
def _same_umask() -> Iterator[None]:
    """Undo what a process of the axis does at its start, where a test runs it in this process."""
    yield
    os.umask(UMASK)


@pytest.fixture
def tmp_path(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Path]:
    """A temporary folder in memory, which is moved to pytest's usual place if the test fails."""
    name = re.sub(r"\W", "_", request.node.name)[:30]
    servers = request.config.stash[SERVERS]
    if servers.parent != MEMORY.parent or any(map(request.node.get_closest_marker, ON_DISK)):
        yield tmp_path_factory.mktemp(name)
        return
    folder, failures = Path(tempfile.mkdtemp(prefix=name, dir=servers)), request.session.testsfailed
    yield folder
    if request.session.testsfailed > failures:
        with suppress(OSError):  # sockets and pipes cannot be copied
            shutil.copytree(folder, tmp_path_factory.mktemp(name), True, dirs_exist_ok=True)
    shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture
def now() -> datetime:
    """A fixed time."""
    return datetime(2026, 3, 2, 1, 0, tzinfo=UTC)


@pytest.fixture
def same_hour() -> None:
    """Wait for the next hour if less than a minute of this one is left."""
    while (left_s := -time.time() % 3600) < 60:
        time.sleep(left_s)


@pytest.fixture(scope="session")
def rabbitmq(pytestconfig: pytest.Config) -> Iterator[PrivateRabbitMQ]:
    """The private RabbitMQ of this run."""
    folder = pytestconfig.stash[SERVERS]
    server = PrivateRabbitMQ(folder / "rabbitmq", disposable=True, management=True)
    with _running(server, folder, pytestconfig):
        yield server


@pytest.fixture(scope="session")
def _background() -> Iterator[ThreadPoolExecutor]:
    """A thread that deletes databases and virtual hosts in the background."""
    with ThreadPoolExecutor(1, thread_name_prefix="background") as background:
        yield background


@pytest.fixture(scope="session")
def vhosts(rabbitmq: PrivateRabbitMQ, _background: ThreadPoolExecutor) -> Iterator[Lender]:
    """The virtual hosts of this worker."""
    lender = Lender(
        "fresh_vhost",
        create=lambda: rabbitmq.add_vhost(f"test-{uuid.uuid4().hex[:12]}"),
        remove=lambda url: _background.submit(rabbitmq.delete_vhost, parse_vhost(url)),
        reuse=lambda url: ReusedVirtualHost(url, rabbitmq.management_url),
    )
    yield lender
    lender.close()


@pytest.fixture
def amqp_url(request: pytest.FixtureRequest, vhosts: Lender) -> Iterator[str]:
    """The URL of a virtual host without messages. With ``fresh_vhost``, it has no queues either."""
    with vhosts.lend(request.node) as url:
        yield url


@pytest.fixture(scope="session")
def postgresql(pytestconfig: pytest.Config) -> Iterator[PrivatePostgreSQL]:
    """The private PostgreSQL of this run."""
    folder = pytestconfig.stash[SERVERS]
    server = PrivatePostgreSQL(folder / "postgresql", disposable=True)
    with _running(server, folder, pytestconfig):
        with _locked(folder, "login"):
            make_database_login_cheap(server.url)
        yield server


@pytest.fixture(scope="session")
def postgresql_template(pytestconfig: pytest.Config, postgresql: PrivatePostgreSQL) -> str:
    """The name of a template database with all tables."""
    name = "axis_template"
    folder = pytestconfig.stash[SERVERS]
    with _locked(folder, "template"):
        # In the folder of the server, so that it is deleted together with the template.
        done = postgresql.folder / "template.done"
        if not done.exists():
            postgresql.drop_database(name)
            _migrate(postgresql.create_database(name))
            done.touch()
    return name


@pytest.fixture
def postgresql_url(postgresql: PrivatePostgreSQL, _background: ThreadPoolExecutor) -> Iterator[str]:
    """The URL of an empty database for this test alone."""
    name = _new_name()
    yield postgresql.create_database(name)
    _background.submit(postgresql.drop_database, name)


@pytest.fixture(scope="session")
def databases(
    postgresql: PrivatePostgreSQL, postgresql_template: str, _background: ThreadPoolExecutor
) -> Iterator[Lender]:
    """The databases of this worker, with all tables."""
    lender = Lender(
        "fresh_database",
        create=lambda: postgresql.create_database(_new_name(), template=postgresql_template),
        remove=lambda url: _background.submit(postgresql.drop_database, url.rpartition("/")[2]),
        reuse=ReusedDatabase,
    )
    yield lender
    lender.close()


@pytest.fixture(scope="session")
def sqlite_template(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A template SQLite file with all tables."""
    path = tmp_path_factory.mktemp("sqlite") / "template.db"
    path.write_bytes(build_empty_database())
    return path


@pytest.fixture
def sqlite_engine(tmp_path: Path, sqlite_template: Path) -> Iterator[sa.Engine]:
    """A SQLite database with all tables for this test alone."""
    path = tmp_path / "axis.db"
    shutil.copyfile(sqlite_template, path)
    engine = open_engine(f"sqlite:///{path}")
    yield engine
    engine.dispose()


@pytest.fixture
def postgresql_engine(request: pytest.FixtureRequest, databases: Lender) -> Iterator[sa.Engine]:
    """A PostgreSQL database with all tables and their initial rows."""
    with databases.lend(request.node) as url, use_database(url) as engine:
        yield engine


@pytest.fixture(params=["sqlite", "postgresql"])
def engine(request: pytest.FixtureRequest) -> sa.Engine:
    """A SQLite and then a PostgreSQL database, with all tables."""
    chosen: sa.Engine = request.getfixturevalue(f"{request.param}_engine")
    return chosen


@pytest.fixture
def own_rabbitmq(tmp_path: Path, pytestconfig: pytest.Config) -> Iterator[PrivateRabbitMQ]:
    """A running RabbitMQ that this test may kill, stop and restart."""
    try:
        with PrivateRabbitMQ(tmp_path / "rabbitmq", disposable=True) as server:
            yield server
    except NoRabbitMQError as error:
        _skip_or_fail(pytestconfig, error)


@pytest.fixture
def own_postgresql(tmp_path: Path, pytestconfig: pytest.Config) -> Iterator[PrivatePostgreSQL]:
    """A running PostgreSQL without tables that this test may kill, stop and restart."""
    try:
        with PrivatePostgreSQL(tmp_path / "postgresql", disposable=True) as server:
            yield server
    except NoPostgreSQLError as error:
        _skip_or_fail(pytestconfig, error)


@pytest.fixture
def uncalled_url() -> Iterator[str]:
    """The URL of a server on this machine that nothing may connect to."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        yield f"http://127.0.0.1:{server.getsockname()[1]}"
        with pytest.raises(BlockingIOError):
            server.accept()


def _migrate(url: str) -> None:
    engine = open_engine(url)
    try:
        upgrade_schema(engine)
    finally:
        engine.dispose()


def _new_name() -> str:
    return f"test_{uuid.uuid4().hex[:12]}"


@contextmanager
def _running(server: PrivateServer, folder: Path, config: pytest.Config) -> Iterator[None]:
    """Start the server, or join it if another worker has started it; release it at the end."""
    try:
        with _locked(folder, server.folder.name):
            if not server.join():
                server.start()
        yield
    except (NoPostgreSQLError, NoRabbitMQError) as error:
        _skip_or_fail(config, error)
    finally:
        server.leave()


@contextmanager
def _locked(folder: Path, name: str) -> Iterator[None]:
    """Lock out the other workers, so that only the first one starts the server."""
    with (folder / f"{name}.turn").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _has_memory() -> bool:
    if not MEMORY.parent.is_dir() or shutil.disk_usage(MEMORY.parent).free < _NEEDED_BYTES:
        return False
    if os.statvfs(MEMORY.parent).f_flag & os.ST_NOEXEC:  # some tests write programs
        return False
    if not Path("/proc/meminfo").exists():
        return False
    given = dict(line.split(":") for line in Path("/proc/meminfo").read_text().splitlines())
    return int(given["MemAvailable"].split()[0]) * 1024 > 2 * _NEEDED_BYTES


def _is_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return True


def _skip_or_fail(config: pytest.Config, error: Exception) -> None:
    if config.getoption("--require-servers"):
        pytest.fail(str(error), pytrace=False)
    pytest.skip(str(error))
