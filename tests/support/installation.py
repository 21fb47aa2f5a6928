"""A small axis for tests: real servers, real certificates, one worker that the test starts."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import unquote
from uuid import UUID

import pytest
import sqlalchemy as sa

from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import PublishUnconfirmedError
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_topology
from axis.delivery.admission.policy import parse_policy
from axis.delivery.model.values import Package
from axis.directory.importing import plan_office_import
from axis.directory.snapshot import Directory
from axis.directory.systems import plan_office_assignment, plan_system_registration
from axis.directory.values import ReceiveMethod
from axis.envelope.limits import PackageLimits
from axis.ledger.entry import EntrySealer
from axis.services.packages.intake import SubmissionTicket, submit_package
from axis.services.packages.reference_data import ReferenceDataCache
from axis.settings import AmqpSettings, DatabaseSettings, RelaySettings, Settings
from axis.store.bodies import DiskBodyStore
from axis.store.directory import load_directory
from axis.store.directory_changes import update_directory
from axis.store.engine import close_after_use, open_engine, transaction
from axis.store.migrate import upgrade_schema
from axis.store.packages import find_package
from axis.store.trust import insert_certificate, insert_certificate_binding
from axis.trust.material import TrustFolder
from axis.trust.pki import KeyKind, init_authority, issue_certificate
from axis.trust.sign import Signer, create_signer, sign_package
from axis.workers.relay.batches import BatchOutcome
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.worker import RelayWorker
from tests.support.installation_template import Template, read_files, read_rows
from tests.support.reuse import Lender

OFFICES = """\
code,name,level,parent_code
000.00.00.G22,Văn phòng Chính phủ,central,
000.00.00.G17,Bộ Xây dựng,central,
000.00.00.A80,Cơ quan thử nghiệm,central,
000.00.00.H41,UBND tỉnh Nghệ An,provincial,
000.00.00.H14,UBND tỉnh Cao Bằng,provincial,
28.22.H17,UBND xã Hòa Sơn,commune,
000.09.09.H41,UBND xã chưa kết nối,commune,000.00.00.H41
"""
SYSTEMS = {
    "vpcp": (ReceiveMethod.POLL, ["000.00.00.G22", "000.00.00.A80"]),
    "nghean": (ReceiveMethod.AMQP, ["000.00.00.H41"]),
    "khac": (ReceiveMethod.POLL, ["000.00.00.H14", "000.00.00.G17", "28.22.H17"]),
}
SIGNING = ("000.00.00.G22", "000.00.00.A80", "000.00.00.H41", "000.00.00.H14")
SYSTEM_OF = {code: system for system, (_, codes) in SYSTEMS.items() for code in codes}


@dataclass
class Installation:
    """One axis; ``worker()`` runs its relay inside the test."""

    settings: Settings
    engine: sa.Engine
    bodies: DiskBodyStore
    sealer: EntrySealer
    signers: dict[str, Signer]
    outcomes: list[BatchOutcome] = field(default_factory=list)
    examiners: PackageInspectors | None = None  #: None examines inside the test

    def sign(self, code: str, package: bytes) -> bytes:
        return sign_package(package, self.signers[code])

    def make_worker(self, clock: Callable[[], datetime] = lambda: datetime.now(UTC)) -> RelayWorker:
        trust = self.settings.trust
        return RelayWorker(
            settings=self.settings,
            engine=self.engine,
            bodies=self.bodies,
            reference=ReferenceDataCache(
                self.engine,
                limits=PackageLimits(package_bytes=self.settings.limits.package_bytes),
                trust=TrustFolder(
                    self.settings.path(trust.anchors),
                    self.settings.path(trust.intermediates),
                    self.settings.path(trust.crls),
                ),
                policy=parse_policy(self.settings.policy.rules),
                grace=timedelta(days=self.settings.directory.grace_days),
                moved_on=self.settings.peer.move_date,
            ),
            inspectors=self.examiners
            or PackageInspectors(
                processes=0,
                limits=PackageLimits(package_bytes=self.settings.limits.package_bytes),
                second_opinion=trust.second_opinion,
                signxml=trust.require_signxml,
            ),
            sealer=self.sealer,
            clock=clock,
            report_outcome=self.outcomes.append,
        )

    @asynccontextmanager
    async def running(self, worker: RelayWorker | None = None) -> AsyncIterator[None]:
        stop = asyncio.Event()
        task = asyncio.create_task((worker or self.make_worker()).run(stop))
        try:
            yield
        finally:
            stop.set()
            await task

    async def submit(
        self, package: bytes, *, system: str, max_bytes: int = 1 << 26
    ) -> SubmissionTicket:
        tickets = await self.submit_all([package], system=system, max_bytes=max_bytes)
        return tickets[0]

    async def submit_all(
        self, packages: Iterable[bytes], *, system: str, max_bytes: int = 1 << 26, **options: int
    ) -> list[SubmissionTicket]:
        async with open_connection(self.settings.amqp.url, name="test door") as connection:
            channel = await open_channel(connection, confirms=True)
            await declare_topology(channel)
            publisher = NoticePublisher(channel, window=50, timeout_s=20)
            return [
                await self._submit(package, system, publisher, max_bytes, **options)
                for package in packages
            ]

    async def _submit(
        self,
        package: bytes,
        system: str,
        publisher: NoticePublisher,
        max_bytes: int,
        **options: int,
    ) -> SubmissionTicket:
        """Submit until RabbitMQ confirms, like every sender: a busy broker may refuse at first."""
        async with asyncio.timeout(60):
            while True:
                try:
                    return await submit_package(
                        _pieces(package),
                        system_id=system,
                        door="test",
                        now=datetime.now(UTC),
                        bodies=self.bodies,
                        publisher=publisher,
                        max_bytes=max_bytes,
                        **options,
                    )
                except PublishUnconfirmedError:
                    await asyncio.sleep(0.2)

    async def verdict(self, package_id: UUID, *, timeout_s: float = 120) -> Package:
        async with asyncio.timeout(timeout_s):
            while True:
                with transaction(self.engine) as connection:
                    package = find_package(connection, package_id)
                if package is not None:
                    return package
                await asyncio.sleep(0.02)

    def count(self, table: str, where: str = "1 = 1") -> int:
        with transaction(self.engine) as connection:
            return int(connection.scalar(sa.text(f"select count(*) from {table} where {where}")))


def build(
    home: Path,
    engine: sa.Engine,
    amqp_url: str,
    *,
    now: datetime,
    batch: int = 50,
    authority: str = "Test",
) -> Installation:
    """Create an installation on a database with a migrated schema.

    Installations with the same ``authority`` have the same keys and certificates.
    """
    url = engine.url.render_as_string(hide_password=False)
    settings = Settings(
        home=str(home),
        database=DatabaseSettings(url=unquote(url) if engine.name == "sqlite" else url),
        amqp=AmqpSettings(url=amqp_url, publish_timeout_s=10),
        relay=RelaySettings(batch=batch),
    )
    template = _TEMPLATES.get(authority)
    if template is None or not timedelta() <= now - template.made_at < timedelta(hours=6):
        template = _TEMPLATES[authority] = _make_template(authority, now)
    template.write(settings.path("certs"), engine, now)
    key = b"k" * 32
    (home / "salt.key").write_bytes(key)
    (home / "salt.key").chmod(0o600)
    return Installation(
        settings=settings,
        engine=engine,
        bodies=DiskBodyStore(settings.path(settings.bodies.path)),
        sealer=EntrySealer(key),
        signers=dict(template.signers),
    )


#: What each authority's installations begin with, made once in each process.
_TEMPLATES: dict[str, Template] = {}


def _make_template(name: str, now: datetime) -> Template:
    """Import the offices, add the systems and certify the offices that sign."""
    with TemporaryDirectory() as folder:
        Path(folder, "axis.db").write_bytes(build_empty_database())
        engine = open_engine(f"sqlite:///{folder}/axis.db")
        new = read_rows(engine)
        _change(
            engine,
            now,
            lambda d: plan_office_import(d, OFFICES.encode(), now, source="test"),
            kind="import",
        )
        for system_id, (receives_by, codes) in SYSTEMS.items():
            _add_system(engine, now, system_id, receives_by, codes)
        authority = Path(folder) / "certs"
        init_authority(authority, now=now, name=name)
        with transaction(engine) as connection:
            directory = load_directory(connection)
        signers = {
            code: certify(engine, authority, code, now=now, directory=directory) for code in SIGNING
        }
        rows = {table: rows for table, rows in read_rows(engine).items() if rows != new.get(table)}
        engine.dispose()
        return Template(made_at=now, rows=rows, files=read_files(authority), signers=signers)


def certify(
    engine: sa.Engine,
    authority: Path,
    code: str,
    *,
    now: datetime,
    register: bool = True,
    directory: Directory | None = None,
) -> Signer:
    """Issue a certificate for an office, register and bind it."""
    key, certificate = issue_certificate(
        authority, name=code, code=code, now=now, kind=KeyKind.P256
    )
    if register:
        with transaction(engine) as connection:
            office = (directory or load_directory(connection)).find(code, now)
            assert office is not None
            insert_certificate(connection, certificate, at=now)
            insert_certificate_binding(
                connection, certificate.sha256, office.office_id, valid_from=now
            )
    return create_signer(key, certificate)


def _add_system(
    engine: sa.Engine,
    now: datetime,
    system_id: str,
    receives_by: ReceiveMethod,
    codes: Sequence[str],
) -> None:
    _change(
        engine,
        now,
        lambda d: plan_system_registration(
            d, system_id, name=system_id, receives_by=receives_by, connected=True
        ),
        kind="system",
    )
    _change(
        engine,
        now,
        lambda d: plan_office_assignment(d, system_id, codes, start=None, now=now),
        kind="system",
    )


def _change(engine: sa.Engine, now: datetime, plan: Callable, *, kind: str) -> None:
    update_directory(engine, plan, kind=kind, by="test", at=now)


async def _pieces(package: bytes) -> AsyncIterator[bytes]:
    for start in range(0, len(package), 65536):
        yield package[start : start + 65536]


def _now() -> datetime:
    return datetime.now(UTC).replace(microsecond=0)


@pytest.fixture
def axis(tmp_path: Path, engine: sa.Engine, amqp_url: str) -> Installation:
    """An installation on SQLite, and one on PostgreSQL."""
    return build(tmp_path, engine, amqp_url, now=_now())


@pytest.fixture
def axis_on_postgresql(tmp_path: Path, postgresql_engine: sa.Engine, amqp_url: str) -> Installation:
    """An installation on PostgreSQL, for tests that do not depend on the database."""
    return build(tmp_path, postgresql_engine, amqp_url, now=_now())


@pytest.fixture(scope="module")
def lend_installation(
    databases: Lender, vhosts: Lender, tmp_path_factory: pytest.TempPathFactory
) -> Callable[[], AbstractContextManager[Installation]]:
    """Provides installations on PostgreSQL for fixtures that a module's tests share."""

    @contextmanager
    def lend() -> Iterator[Installation]:
        with databases.lend_reused() as url, vhosts.lend_reused() as amqp_url:
            engine = open_engine(url)
            with close_after_use(engine):
                yield build(tmp_path_factory.mktemp("axis"), engine, amqp_url, now=_now())

    return lend


def open_empty_database(url: str) -> sa.Engine:
    """Create a SQLite file with all tables, and open it."""
    engine = open_engine(url)
    Path(engine.url.database).write_bytes(build_empty_database())
    return engine


@cache
def build_empty_database() -> bytes:
    """Return a SQLite file with all tables. The migrations run once in each process."""
    with TemporaryDirectory() as folder:
        engine = open_engine(f"sqlite:///{folder}/axis.db")
        upgrade_schema(engine)
        engine.dispose()
        return Path(folder, "axis.db").read_bytes()
