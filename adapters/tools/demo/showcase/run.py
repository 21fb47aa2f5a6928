"""Create, start and stop the showcase."""

from __future__ import annotations

import fcntl
import logging
import os
import shutil
import sqlite3
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

import sqlalchemy as sa
from msgspec.structs import replace

from adapters.tools.country import issue_tokens
from adapters.tools.demo.showcase import province, registration
from adapters.tools.demo.showcase.country import SYSTEM_OFFICES
from adapters.tools.demo.showcase.documents import DocumentWriter
from adapters.tools.demo.showcase.history import HistorySimulation
from adapters.tools.demo.showcase.mailbox import run_mailbox
from adapters.tools.demo.showcase.problems import APPROVED_COMMAND, schedule_problems
from adapters.tools.demo.showcase.processes import run_processes, shift_clock
from adapters.tools.demo.showcase.registration import AUTHORITY_FOLDER, register_country
from adapters.tools.demo.showcase.replay import ReplayedAxis
from adapters.tools.demo.showcase.signin import (
    SESSION_COOKIE,
    issue_signin_links,
    open_session,
    serve_signin_links,
)
from adapters.tools.demo.showcase.traffic import LiveTraffic, iter_national_documents
from axis.errors import AxisError
from axis.operations.embedded.ports import find_free_ports
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.operations.setup.answers import build_name
from axis.sections import ApprovalSettings, DoctorSettings, MetricSettings
from axis.services.installation.resources import get_console_url, use_database
from axis.settings import (
    AmqpSettings,
    ConsoleSettings,
    HubSettings,
    RelaySettings,
    Settings,
    TrustSettings,
)
from axis.workers.serve.prepare import prepare_installation, write_running_settings

HISTORY_DAYS: Final = 14
#: This file marks a folder as a showcase's, and is locked while the showcase runs. It holds
#: the process ID, by which a checkout's commands find the showcase.
_LOCK_FILE: Final = "showcase.lock"
_CONSOLE_SETTINGS: Final = ConsoleSettings(
    operator="Trung tâm vận hành Trục (dữ liệu mô phỏng – simulated data)",
    notice="Dữ liệu mô phỏng, không có giá trị pháp lý · Simulated data",
    idle_minutes=12 * 60,
    session_hours=12,
)

#: Receives the number of days of history that are complete.
ProgressCallback = Callable[[int], None]


@dataclass(frozen=True, slots=True, kw_only=True)
class Showcase:
    """A running installation of the showcase."""

    settings: Settings
    engine: sa.Engine
    links: Mapping[str, str]  #: the sign-in link of each account, by name
    mailbox_link: str = ""  #: the link that opens the commune's web mailbox once
    province: Showcase | None = None  #: the installation below this one

    @property
    def url(self) -> str:
        """The URL of the console, without a final slash."""
        return get_console_url(self.settings)

    def sign_in(self, account: str) -> dict[str, str]:
        """Start a session for an account, such as ``operator``, and return its cookies."""
        return {SESSION_COOKIE: open_session(self.engine, self.settings, account)}


@contextmanager
def open_showcase(
    home: Path,
    *,
    days: int = HISTORY_DAYS,
    broker_url: str | None = None,
    clock_shift: timedelta = timedelta(0),
    progress: ProgressCallback = lambda _days: None,
) -> Iterator[Showcase]:
    """Run a new showcase until the context ends.

    It starts processes with ``multiprocessing``, so a calling script needs a ``__main__`` guard.

    Args:
        home: its folder. The files of an earlier showcase are deleted.
        days: the length of the history; at least 1.
        broker_url: an empty virtual host; by default, the showcase starts its own RabbitMQ. The
            province needs a second virtual host, so it runs only by default.
        clock_shift: added to the clock of this process and of the axis, for example to show a
            working day at night. It requires the ``time-machine`` package.
        progress: called after each day of the history.

    Raises:
        AxisError: ``showcase.running``: another showcase is running in the folder.
        AxisError: ``showcase.foreign-folder``: the folder contains other files.
        AxisError: ``sandbox.not-started``: a server did not start.
        NoRabbitMQError: there is no RabbitMQ on this machine.
    """
    with ExitStack() as stack:
        stack.enter_context(claim_folder(home))
        stack.enter_context(shift_clock(clock_shift))
        settings = build_settings(home, clock_shift)
        province_url = None
        if broker_url is None:
            # RabbitMQ starts on another core while the history is written.
            broker = PrivateRabbitMQ(home / "rabbitmq", disposable=True, management=True)
            stack.callback(broker.remove)
            started = stack.enter_context(ThreadPoolExecutor(1)).submit(broker.start)
        writer = create_showcase_data(settings, days=days, progress=progress)
        if broker_url is None:
            started.result()
            broker_url, province_url = broker.url, broker.add_vhost(province.PROVINCE_FOLDER)
            settings = replace(settings, hub=HubSettings(management=broker.management_url))
        gateway = replace(settings.gateway, port=find_free_ports(1)[0])
        settings = replace(settings, amqp=AmqpSettings(url=broker_url), gateway=gateway)
        write_running_settings(settings)
        engine = stack.enter_context(use_database(settings.database_url))
        tokens = issue_tokens(engine, settings, SYSTEM_OFFICES)
        sources = [iter_national_documents(writer)]
        if province_url:
            secret = province.register_link(engine, settings)
            sources.append(province.iter_incoming_documents(writer))
        traffic = LiveTraffic(settings, writer, tokens, *sources)
        stack.enter_context(run_processes(engine, settings, traffic, clock_shift))
        mailbox_link = stack.enter_context(run_mailbox(settings, writer, tokens, clock_shift))
        below = None
        if province_url:
            opened = _open_province(settings, province_url, writer, secret, clock_shift)
            below = stack.enter_context(opened)
        stack.enter_context(serve_signin_links(engine, settings))
        links = issue_signin_links(settings.path(""), datetime.now(UTC))
        yield Showcase(
            settings=settings, engine=engine, links=links, mailbox_link=mailbox_link, province=below
        )


@contextmanager
def _open_province(
    national: Settings, broker_url: str, writer: DocumentWriter, key: bytes, clock_shift: timedelta
) -> Iterator[Showcase]:
    """Run the province's installation, from the moment its link shows both problems."""
    (port,), operator = find_free_ports(1), "Văn phòng UBND tỉnh Hà Tĩnh (dữ liệu mô phỏng)"
    settings = replace(
        national,
        home=str(national.path(province.PROVINCE_FOLDER)),
        amqp=AmqpSettings(url=broker_url),
        console=replace(national.console, name=build_name("Hà Tĩnh"), operator=operator),
        # Browsers share cookies between ports, so this console needs a host name of its own.
        gateway=replace(national.gateway, port=port, url=f"http://localhost:{port}"),
        hub=replace(national.hub, prefix="province-"),
        notary=replace(national.notary, origin="ha-tinh.example/ledger"),
        people=ApprovalSettings(),
        peer=replace(national.peer, proxy="none"),
        trust=TrustSettings(),
    )
    prepare_installation(settings)
    write_running_settings(settings)
    with ExitStack() as stack:
        engine = stack.enter_context(use_database(settings.database_url))
        with _open_for_replay(settings) as quick:
            province.create_province_data(quick, settings, national, writer, key)
        tokens = issue_tokens(engine, settings, province.MOVED_OFFICES)
        tokens = {name: tokens[name] for name in tokens.keys() - province.SILENT_SYSTEMS}
        traffic = LiveTraffic(settings, writer, tokens, province.iter_outgoing_documents(writer))
        stack.enter_context(run_processes(engine, settings, traffic, clock_shift))
        province.wait_for_link(engine, settings)
        stack.enter_context(serve_signin_links(engine, settings))
        accounts = registration.PROVINCE_ACCOUNTS
        links = issue_signin_links(settings.path(""), datetime.now(UTC), accounts)
        yield Showcase(settings=settings, engine=engine, links=links)


def build_settings(home: Path, clock_shift: timedelta = timedelta(0)) -> Settings:
    """Return the showcase's settings, which ignore all settings files and environment variables."""
    return Settings(
        home=str(home.absolute()),
        console=_CONSOLE_SETTINGS,
        # A laptop may be busy with other work, and RabbitMQ's clock is never shifted.
        doctor=DoctorSettings(answer_s=20, clock_s=20 + abs(clock_shift.total_seconds())),
        metrics=MetricSettings(port=0),
        people=ApprovalSettings(two_persons=(APPROVED_COMMAND,)),
        relay=RelaySettings(examiners=0),  # saves two processes
        trust=TrustSettings(authority=AUTHORITY_FOLDER),
    )


def create_showcase_data(
    settings: Settings, *, days: int = HISTORY_DAYS, progress: ProgressCallback = lambda _days: None
) -> DocumentWriter:
    """Create an installation with a history that ends now. This needs no server.

    The result can write further documents for the offices.
    """
    end = datetime.now(UTC).replace(microsecond=0)
    start = end - timedelta(days=days)
    prepare_installation(settings)
    with ExitStack() as stack:
        engine = stack.enter_context(_open_for_replay(settings))
        writer = register_country(engine, settings, at=start, history_days=days)
        axis = stack.enter_context(closing(ReplayedAxis(engine, settings, start)))
        history, complete = HistorySimulation(axis, writer, end), 0
        schedule_problems(history)
        for at in history.run():
            if (at - start).days > complete:
                progress(complete := (at - start).days)
    progress(days)
    return writer


@contextmanager
def _open_for_replay(settings: Settings) -> Iterator[sa.Engine]:
    """Open the database for writing a history."""
    with use_database(settings.database_url) as engine, ExitStack() as stack:
        sa.event.listen(engine, "connect", _disable_sync)
        # The scheduler would log a warning for each reminder of the past.
        stack.callback(logging.disable, logging.root.manager.disable)
        logging.disable(logging.WARNING)
        yield engine


def _disable_sync(connection: sqlite3.Connection, _record: object) -> None:
    """Commit without waiting for the disk. After a crash, the next showcase starts afresh."""
    connection.execute("pragma synchronous = off")


@contextmanager
def claim_folder(home: Path) -> Iterator[None]:
    """Lock the showcase's folder and delete the files of an earlier showcase."""
    lock_path = home / _LOCK_FILE
    if home.exists() and not lock_path.exists() and (home.is_file() or any(home.iterdir())):
        raise AxisError("showcase.foreign-folder", folder=str(home))
    home.mkdir(mode=0o700, parents=True, exist_ok=True)
    with lock_path.open("a", encoding="utf-8") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise AxisError("showcase.running", folder=str(home)) from error
        PrivateRabbitMQ(home / "rabbitmq").remove()  # after a crash, it may still be stopping
        for path in set(home.iterdir()) - {lock_path}:
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()
        lock.truncate(0)
        print(os.getpid(), file=lock, flush=True)
        yield
